//! `gridseal community plan`: compares the file with the cluster.

use std::path::PathBuf;

use causes::Failure;
use clap::Args;
use community_manager::deployment::FILE;
use community_manager::directions;
use community_manager::plan::{Comparison, command};
use gridseal_client::Connector;
use ledger::Role;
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
        let deployment = self.target.open(&self.file, Role::Operator, connector).await?;
        let comparison = Comparison::of(&deployment, &deployment.operation.series()?).await?;
        comparison.keep_default_meters(&deployment)?;
        comparison.print(&deployment);
        if !comparison.plan.is_empty() {
            if let Some(names) = comparison.exposed_names(&deployment) {
                text::note(&format!("warning: {names}"));
            }
            comparison.print_signers(&deployment);
            say(&format!(
                "To make these changes: {}",
                command(&deployment, "apply")
            ));
        }
        for line in directions::lines_to_add(&deployment, comparison.observed.unbilled()).await {
            say(&line);
        }
        Ok(())
    }
}
