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
    /// The tables of statements and seals, and then those of a supplement.
    Archived(&'a [Content]),
}

type Visitor<'a> = dyn FnMut(Epoch, EpochData<'_>) -> io::Result<()> + Send + 'a;

impl Archive {
    /// The epochs must be ascending, so that each group's files are read once.
    pub(super) async fn pass(
        &self,
        epochs: Vec<Epoch>,
        visit: &mut Visitor<'_>,
    ) -> Result<(), AttachmentError> {
        let mut group = GroupFiles::new();
        let mut slice = TimeSlice::start();
        for epoch in epochs {
            let archived = {
                let ledger = self.view.read();
                let tables = Source::all(&ledger, epoch);
                if tables.is_none() {
                    visit(epoch, EpochData::Resident(&ledger))?;
                }
                tables.map(|tables| (self.hold(&tables), tables))
            };

            if let Some((_held, tables)) = archived {
                let contents = self.read_grouped(&tables, &mut group).await?;
                let is_large = contents.iter().map(Content::encoded_bytes).sum::<usize>() > 1 << 20;
                raft::block_in_place_if(is_large, || visit(epoch, EpochData::Archived(&contents)))?;
            }
            slice.yield_if_used().await;
        }
        Ok(())
    }
}
