//! Keeps the compact tables that were used last, so that reading a group's epochs one by one reads and
//! decodes its files once.
//!
//! The cache must not hide damage, because reads are what gets a file repaired. So asking for an epoch again
//! checks the file again.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;

use ledger::Epoch;
use parking_lot::Mutex;
use raft::{Attachment, AttachmentError, AttachmentReader, Attachments};

use super::content::CompactTable;

/// The tables of four groups, which take about 10 MB at most.
const MAX_TABLES: usize = 8;

/// The tables, least recently used first.
#[derive(Default)]
pub(super) struct CompactCache(Mutex<VecDeque<Cached>>);

struct Cached {
    digest: [u8; 32],
    table: Arc<CompactTable>,
    /// The epochs that were asked for since the file was last checked.
    served: BTreeSet<Epoch>,
}

impl CompactCache {
    /// The table in this file, for reading one epoch.
    pub(super) async fn read(
        &self,
        file: &Attachment,
        epoch: Epoch,
        attachments: &Attachments,
        reader: AttachmentReader,
    ) -> Result<Arc<CompactTable>, AttachmentError> {
        // The entry is out of the cache while its file is checked, and stays out if that is damaged.
        let known = {
            let mut tables = self.0.lock();
            let place = tables.iter().position(|cached| cached.digest == file.digest);
            let mut known = place.and_then(|place| tables.remove(place));
            if let Some(mut cached) = known.take_if(|cached| !cached.served.contains(&epoch)) {
                let table = Arc::clone(&cached.table);
                cached.served.insert(epoch);
                tables.push_back(cached);
                return Ok(table);
            }
            known
        };

        let bytes = attachments.read(file, reader).await?;
        let table = match known {
            Some(cached) => cached.table,
            None => {
                let decoded = threads::block_in_place(|| CompactTable::decode(bytes));
                Arc::new(decoded.map_err(|error| invalid(file, &error))?)
            }
        };

        let mut tables = self.0.lock();
        // Another reader may have added the same file meanwhile.
        tables.retain(|cached| cached.digest != file.digest);
        if tables.len() == MAX_TABLES {
            tables.pop_front();
        }
        tables.push_back(Cached {
            digest: file.digest,
            table: Arc::clone(&table),
            served: BTreeSet::from([epoch]),
        });
        Ok(table)
    }
}

fn invalid(file: &Attachment, error: &io::Error) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("archive/{}: {error}", file.name),
    )
}
