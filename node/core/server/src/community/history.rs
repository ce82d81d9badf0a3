//! Where a run reads past epochs: from a node's archive, an audit's scratch file, or memory.

use std::collections::BTreeMap;
use std::ops::Deref;

use ledger::state::archive::{ArchivedEpoch, Row};
use ledger::{Epoch, Label, Ledger, Outstanding};

use super::records::RunError;

/// An epoch's statements, in booking order.
#[derive(Debug, Default)]
pub(crate) struct EpochRows {
    pub(super) rows: Vec<Row>,
    /// The labels, by the `subject` of metered rows.
    labels: BTreeMap<u32, Label>,
}

impl EpochRows {
    pub(crate) fn of(epoch: Option<ArchivedEpoch>) -> EpochRows {
        let mut rows = EpochRows::default();
        if let Some(epoch) = epoch {
            rows.extend(epoch.rows().map(|row| (row, epoch.label(&row).cloned())));
        }
        rows
    }

    pub(crate) fn extend(&mut self, rows: impl Iterator<Item = (Row, Option<Label>)>) {
        self.rows.extend(rows.map(|(row, label)| {
            if let Some(label) = label {
                self.labels.entry(row.subject).or_insert(label);
            }
            row
        }));
    }

    /// The rows up to and including a log entry.
    pub(super) fn as_of(&self, entry: u64) -> EpochRows {
        EpochRows {
            rows: self.rows[..self.rows.partition_point(|row| row.index <= entry)].to_vec(),
            labels: self.labels.clone(),
        }
    }

    pub(super) fn label(&self, row: &Row) -> &str {
        self.labels.get(&row.subject).map_or("", Label::as_str)
    }
}

/// A ledger, which may move on meanwhile, with its archived epochs.
pub(crate) trait History: Sync {
    /// Hold it briefly, and never across an await.
    fn ledger(&self) -> impl Deref<Target = Ledger>;

    fn rows(&self, epoch: Epoch) -> impl Future<Output = Result<EpochRows, RunError>> + Send;

    /// The predicted result of sealing the epoch; `None` if that is unknown.
    fn due_seals(&self, epoch: Epoch) -> impl Future<Output = Result<Option<Outstanding>, RunError>> + Send {
        std::future::ready(Ok(self
            .ledger()
            .dry_run(epoch, None)
            .and_then(|run| run.run().ok())))
    }
}

/// A ledger without an archive.
pub(crate) struct Resident(pub(crate) Ledger);

impl History for Resident {
    fn ledger(&self) -> impl Deref<Target = Ledger> {
        &self.0
    }

    async fn rows(&self, epoch: Epoch) -> Result<EpochRows, RunError> {
        match self.0.resident_epoch(epoch) {
            None if self.0.archived_bytes(epoch).is_some() => {
                Err(RunError::Damaged(format!("epoch {epoch} is archived")))
            }
            resident => Ok(EpochRows::of(resident)),
        }
    }
}
