//! Reads meters' values from an archived epoch's table of statements, without loading the epoch or reading
//! its seals.

use std::collections::BTreeSet;
use std::io;

use ledger::{AssetId, Epoch, Statement};
use raft::{AttachmentError, AttachmentReader};

use super::source::Source;
use super::{Archive, format};

/// A larger epoch is left to the read cache, which bounds the memory and decodes it once for all requests.
const MAX_BYTES: u64 = 1 << 20;

impl Archive {
    /// The meters' own statements, in booking order; `None` if the epoch is in memory or large.
    pub(crate) async fn metered(
        &self,
        epoch: Epoch,
        meters: &BTreeSet<AssetId>,
    ) -> Result<Option<Vec<Statement>>, AttachmentError> {
        let (_held, tables) = {
            let ledger = self.view.read();
            let is_small = ledger.archived_bytes(epoch) <= Some(MAX_BYTES);
            let Some(tables) = Source::statements(&ledger, epoch).filter(|_| is_small) else {
                return Ok(None);
            };
            (self.hold(&tables), tables)
        };
        let mut rows = Vec::new();
        for content in self.read(&tables, AttachmentReader::Guest).await? {
            let table = content.open("statements", epoch)?;
            rows.extend(format::rows(&table)?.filter(|(row, _)| row.is_metered()));
        }
        let ledger = self.view.read();
        let mut own = Vec::new();
        for (row, label) in rows {
            let statement = ledger
                .statement_of_row(epoch, row, label)
                .ok_or_else(|| io::Error::other(format!("epoch {epoch} has an invalid statement")))?;
            if statement.meter().is_some_and(|meter| meters.contains(meter)) {
                own.push(statement);
            }
        }
        Ok(Some(own))
    }
}
