//! Gives billing runs the statements of past epochs. Archived ones are neither loaded nor cached, and their
//! seals aren't read.

use std::fmt::Display;
use std::ops::Deref;

use ledger::{Epoch, Ledger, Outstanding};
use raft::AttachmentReader;

use super::source::Source;
use super::{Archive, format};
use crate::community::{EpochRows, History, RunError};

impl History for Archive {
    fn ledger(&self) -> impl Deref<Target = Ledger> {
        self.view.read()
    }

    async fn rows(&self, epoch: Epoch) -> Result<EpochRows, RunError> {
        // Yield now and then, so that the billing run can be cancelled even if no epoch needs I/O.
        tokio::task::coop::consume_budget().await;
        let (resident, _held, tables) = {
            let ledger = self.view.read();
            let tables = Source::statements(&ledger, epoch).unwrap_or_default();
            (ledger.resident_epoch(epoch), self.hold(&tables), tables)
        };
        let mut rows = EpochRows::of(resident);
        for content in self
            .read(&tables, AttachmentReader::Guest)
            .await
            .map_err(damaged)?
        {
            let table = content.open("statements", epoch).map_err(damaged)?;
            rows.extend(format::rows(&table).map_err(damaged)?);
        }
        Ok(rows)
    }

    async fn due_seals(&self, epoch: Epoch) -> Result<Option<Outstanding>, RunError> {
        tokio::task::yield_now().await;
        let (run, revision) = self.dry_run(epoch).await.map_err(damaged)?;
        Ok(self.outstanding(epoch, run, revision))
    }
}

fn damaged(why: impl Display) -> RunError {
    RunError::Damaged(why.to_string())
}
