//! The options that all subcommands have.

use std::path::Path;
use std::time::Duration;

use causes::Failure;
use clap::Args;
use community_manager::deployment::Deployment;
use gridseal_client::Connector;
use ledger::Role;
use protocol::request::cluster;
use session::{Session, rules, totals};

use crate::cli::printed_commands::Printed as _;
use crate::cli::support::client::Connection;

const TIMEOUT: Duration = Duration::from_secs(60);

// This has no doc comment, because clap would use it as the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct Target {
    /// The variant of the file to operate; by default `variant` in its `[operation]`, or else none.
    #[arg(long, value_name = "NAME")]
    variant: Option<String>,
    #[command(flatten)]
    pub(super) connection: Connection,
}

impl Target {
    /// `role` is the one that the command needs in the community.
    pub(super) async fn open(
        &self,
        file: &Path,
        role: Role,
        connector: &Connector,
    ) -> Result<(Session, Deployment), Failure> {
        let deployment = Deployment::read(file, self.variant.as_deref())?;
        let scope = match role {
            Role::Metering => format!("{}meter/", deployment.ids.scope()),
            _ => deployment.ids.scope().to_string(),
        };

        let session = self
            .connection
            .connect(TIMEOUT, connector)
            .await?
            .needing(role, Some(&scope));
        totals::check_quarter_hours(&session).await?;
        let status = session.fetch(0, &cluster::Status::new()).await?;
        let in_force = status.rules_in_force();
        if in_force < 3 {
            let remedy = rules::hint(&status.rules).printed();
            return Err(Failure::refused(format!(
                "a community needs rules 3, but this cluster uses rules {in_force}.{remedy}"
            )));
        }
        Ok((session, deployment))
    }
}
