//! `gridseal community apply`: makes the cluster match the file.

use std::path::PathBuf;

use causes::Failure;
use clap::Args;
use community_manager::apply::{conflict, execute};
use community_manager::deployment::FILE;
use community_manager::plan::Comparison;
use gridseal_client::Connector;
use ledger::Role;
use terminal::text::say;

use super::differences;
use super::target::Target;

/// Make the cluster match the file: members, meters, agreements, sharing and prices.
///
/// It is safe to repeat, and continues after an interruption. If a billed month changes, it first asks for
/// the admins' approval and exits with 1; run it again once they have signed.
#[derive(Debug, Args)]
pub(super) struct Command {
    /// The community file.
    #[arg(default_value = FILE)]
    file: PathBuf,
    /// Use the names of members without `id` or `meters` as ids. The ledger can't erase them.
    #[arg(long)]
    allow_names: bool,
    #[command(flatten)]
    target: Target,
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let (session, deployment) = self.target.open(&self.file, Role::Operator, connector).await?;
        let series = deployment.operation.series()?;
        let comparison = Comparison::of(&session, &deployment, &series).await?;
        comparison.keep_default_meters(&deployment)?;
        if let Some(names) = comparison
            .exposed_names(&deployment)
            .filter(|_| !self.allow_names)
        {
            return Err(Failure::usage(format!(
                "{}: nothing was applied: {names}",
                self.file.display()
            )));
        }
        differences::print(&comparison, &deployment);
        if comparison.plan.is_empty() {
            return Ok(());
        }
        execute(&session, &deployment, &comparison.plan).await?;
        if !Comparison::of(&session, &deployment, &series)
            .await?
            .plan
            .is_empty()
        {
            return Err(conflict(&deployment).into());
        }
        say(&format!("Applied: the cluster matches {}.", self.file.display()));
        Ok(())
    }
}
