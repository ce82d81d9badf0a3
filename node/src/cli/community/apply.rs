//! `gridseal community apply`: makes the cluster match the file.

use std::path::PathBuf;

use causes::Failure;
use clap::Args;
use gridseal_client::Connector;
use ledger::Role;
use operation::apply::{conflict, execute};
use operation::plan::Comparison;
use operation::session::FILE;
use terminal::text::say;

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
        let session = self.target.open(&self.file, Role::Operator, connector).await?;
        let series = session.operation.series()?;
        let comparison = Comparison::of(&session, &series).await?;
        comparison.keep_default_meters(&session)?;
        if let Some(names) = comparison.exposed_names(&session).filter(|_| !self.allow_names) {
            return Err(Failure::Usage(format!(
                "{}: nothing was applied: {names}",
                self.file.display()
            )));
        }
        comparison.print(&session);
        if comparison.plan.is_empty() {
            return Ok(());
        }
        execute(&session, &comparison.plan).await?;
        if !Comparison::of(&session, &series).await?.plan.is_empty() {
            return Err(conflict(&session));
        }
        say(&format!("Applied: the cluster matches {}.", self.file.display()));
        Ok(())
    }
}
