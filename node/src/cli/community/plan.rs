//! `gridseal community plan`: compares the file with the cluster.

use std::path::PathBuf;

use causes::Failure;
use clap::Args;
use community_manager::deployment::{Deployment, FILE};
use community_manager::directions;
use community_manager::plan::Comparison;
use gridseal_client::Connector;
use ledger::Role;
use protocol::response::books::community::CommunityLayout;
use session::{Session, refusals};
use terminal::text::{self, say};

use super::differences;
use super::target::Target;
use crate::cli::printed_commands::Printed as _;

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
        let (session, deployment) = self.target.open(&self.file, Role::Operator, connector).await?;
        let comparison = Comparison::of(&session, &deployment, &deployment.operation.series()?).await?;
        comparison.keep_default_meters(&deployment)?;
        differences::print(&comparison, &deployment);
        if !comparison.plan.is_empty() {
            if let Some(names) = comparison.exposed_names(&deployment) {
                text::note(&format!("warning: {names}"));
            }
            print_signers(&session, &deployment, &comparison);
            say(&format!(
                "To make these changes: {}",
                deployment.command("apply").printed()
            ));
        }
        for line in directions::lines_to_add(&session, &deployment, comparison.observed.unbilled()).await {
            say(&line);
        }
        Ok(())
    }
}

/// Prints who must sign the changes.
fn print_signers(session: &Session, deployment: &Deployment, comparison: &Comparison) {
    let CommunityLayout {
        operators,
        admins,
        development,
        ..
    } = &comparison.layout;
    let operator = format!("an operator of `{}`", deployment.ids.scope());
    let author = match session.signer() {
        None if *development => return say("Nobody must sign: this is a development cluster."),
        Some(key) if operators.contains(&key) => format!("you, as {operator}"),
        _ if operators.is_empty() => {
            let scope = deployment.ids.scope().to_string();
            let grant = refusals::how_to_grant(Role::Operator, Some(&scope), session.signer().as_ref());
            format!("{operator}. No key has that role yet; {}", grant.printed())
        }
        _ => format!("{operator}, with --key"),
    };
    say(&format!("Must sign: {author}"));
    for action in &comparison.plan.approvals {
        say(&format!(
            "Must sign after `apply`: {admins} of the admins, with: {}",
            causes::Command::new("approve")
                .operand(action.digest())
                .option("key", "data/admin.key")
                .printed()
        ));
    }
}
