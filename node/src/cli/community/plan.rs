//! `gridseal community plan`: compares the file with the cluster.

use std::path::PathBuf;

use causes::Failure;
use clap::Args;
use gridseal_client::Connector;
use ledger::Role;
use operation::directions;
use operation::plan::{Comparison, command};
use operation::session::FILE;
use terminal::text::{self, say};

use super::target::Target;

/// Show what `apply` would change in the cluster, who must sign, and which directions a final run lacks. It
/// changes nothing.
#[derive(Debug, Args)]
pub(super) struct Command {
    /// The community file.
    #[arg(default_value = FILE)]
    file: PathBuf,
    #[command(flatten)]
    target: Target,
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.target.open(&self.file, Role::Operator, connector).await?;
        let comparison = Comparison::of(&session, &session.operation.series()?).await?;
        comparison.keep_default_meters(&session)?;
        comparison.print(&session);
        if !comparison.plan.is_empty() {
            if let Some(names) = comparison.exposed_names(&session) {
                text::note(&format!("warning: {names}"));
            }
            comparison.print_signers(&session);
            say(&format!("To make these changes: {}", command(&session, "apply")));
        }
        for line in directions::lines_to_add(&session, comparison.observed.unbilled()).await {
            say(&line);
        }
        Ok(())
    }
}
