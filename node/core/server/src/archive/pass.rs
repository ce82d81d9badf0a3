//! Visits many epochs in turn. Like a bill, it reads archived epochs without loading them.

use std::io;

use ledger::{Epoch, Ledger};
use raft::AttachmentError;

use super::Archive;
use super::content::Content;
use super::journals::{GroupFiles, TimeSlice};
use super::source::Source;

pub(super) enum EpochData<'a> {
    /// The epoch is in this ledger, which stays locked during the visit.
    Resident(&'a Ledger),
    Archived(&'a ArchivedTables),
}

/// Each kind has the epoch's table, and then that of its supplement, if there is one.
#[derive(Default)]
pub(super) struct ArchivedTables {
    pub(super) statements: Vec<Content>,
    /// Empty unless they are wanted.
    pub(super) seals: Vec<Content>,
}

impl ArchivedTables {
    fn of(contents: Vec<Content>, wanted: Wanted) -> ArchivedTables {
        let mut tables = ArchivedTables::default();
        let mut contents = contents.into_iter();
        while let Some(statements) = contents.next() {
            tables.statements.push(statements);
            if wanted == Wanted::StatementsAndSeals {
                tables.seals.extend(contents.next());
            }
        }
        tables
    }
}

/// The tables that a pass reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wanted {
    Statements,
    StatementsAndSeals,
}

type Visitor<'a> = dyn FnMut(Epoch, EpochData<'_>) -> io::Result<()> + Send + 'a;

impl Archive {
    /// The epochs must be ascending, so that each group's files are read once.
    pub(super) async fn pass(
        &self,
        epochs: Vec<Epoch>,
        wanted: Wanted,
        visit: &mut Visitor<'_>,
    ) -> Result<(), AttachmentError> {
        let mut group = GroupFiles::new();
        let mut slice = TimeSlice::start();
        for epoch in epochs {
            let archived = {
                let ledger = self.view.read();
                let tables = match wanted {
                    Wanted::Statements => Source::statements(&ledger, epoch),
                    Wanted::StatementsAndSeals => Source::all(&ledger, epoch),
                };
                if tables.is_none() {
                    visit(epoch, EpochData::Resident(&ledger))?;
                }
                tables.map(|tables| (self.hold(&tables), tables))
            };

            if let Some((_held, tables)) = archived {
                let contents = self.read_grouped(&tables, &mut group).await?;
                let is_large = contents.iter().map(Content::encoded_bytes).sum::<usize>() > 1 << 20;
                let tables = ArchivedTables::of(contents, wanted);
                threads::block_in_place_if(is_large, || visit(epoch, EpochData::Archived(&tables)))?;
            }
            slice.yield_if_used().await;
        }
        Ok(())
    }
}
