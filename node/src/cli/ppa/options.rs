//! The options that all writes have.

use std::time::Duration;

use causes::Failure;
use clap::Args;
use gridseal_client::Connector;
use ledger::Role;
use ppa::editor::Editor;

use crate::cli::support::client::Connection;
use crate::cli::support::zone::ZoneOption;

pub(in crate::cli) const TIMEOUT: Duration = Duration::from_secs(20);

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct Options {
    /// The first day (2026-11-01), time (2026-11-01T06:00) or epoch that is affected; by default the next
    /// epoch. `last` is the newest epoch that has ended. For `change` and `end`, `start` is the PPA's first
    /// epoch.
    #[arg(long, value_name = "WHEN")]
    from: Option<String>,
    #[command(flatten)]
    pub(in crate::cli) zone: ZoneOption,
    /// Do it even if it overlaps or undoes something else, and withdraw your waiting requests that conflict
    /// with it. The refusal without it says what.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    pub(in crate::cli) connection: Connection,
}

impl Options {
    pub(super) async fn open(&self, connector: &Connector) -> Result<Editor<'_>, Failure> {
        let session = self.connection.connect(TIMEOUT, connector).await?;
        let session = self.zone.apply(session.needing(Role::Operator, None));
        Ok(Editor::open(session, self.from.as_deref(), self.force).await?)
    }
}
