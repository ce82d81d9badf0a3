//! Reads one asset's journals over many epochs, for a bill.
//!
//! Archived epochs are neither loaded nor cached: a group's files are read once, and only the asset's rows
//! become statements. The ledger is locked for one epoch at a time.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use ledger::base::canonical::Canonical as _;
use ledger::model::seal::Seal;
use ledger::query::archive_rows::{clearings, shared_leaves};
use ledger::state::journal::SealRecord;
use ledger::{Digest, Epoch};
use raft::{AttachmentError, AttachmentReader};
use tokio::time::Instant;

use super::content::Content;
use super::source::{Source, attachment};
use super::{Archive, format};
use crate::bill::{Draft, Journal, Proof, Query, TooLarge};

/// The maximum number of bytes of archived epochs that one bill may read.
pub(super) const MAX_BYTES: u64 = 2 << 30;

/// A group's file up to this size is read at once, and a larger one slice by slice.
const WHOLE_FILE_BYTES: u64 = 32 << 20;

/// The files of the group that was read last, by their place among an epoch's tables.
pub(super) type GroupFiles = BTreeMap<usize, (Digest, Bytes)>;

/// Lets other tasks run during a long series of epochs. Yielding after each small one would cost as much as
/// reading it. It measures time, because on a busy machine a fixed number of epochs can outlast an election
/// timeout.
pub(super) struct TimeSlice(Instant);

impl TimeSlice {
    const LENGTH: Duration = Duration::from_millis(1);

    pub(super) fn start() -> TimeSlice {
        TimeSlice(Instant::now())
    }

    pub(super) async fn yield_if_used(&mut self) {
        // A simulated clock stands still during the work, and there other tasks should interleave after every
        // epoch.
        let elapsed = self.0.elapsed();
        if elapsed >= Self::LENGTH || elapsed.is_zero() {
            tokio::task::yield_now().await;
            *self = TimeSlice::start();
        }
    }
}

impl Archive {
    /// The proof of a bill, without confirmations; `None` before the genesis.
    pub(crate) async fn bill(
        &self,
        query: Query,
    ) -> Result<Result<Option<Proof>, TooLarge>, AttachmentError> {
        let (epochs, number, bytes, keys) = {
            let ledger = self.view.read();
            let epochs = query.epochs(&ledger);
            let bytes: u64 = epochs
                .iter()
                .filter_map(|epoch| ledger.archived_bytes(*epoch))
                .sum();
            (
                epochs,
                ledger.asset_number(&query.asset),
                bytes,
                ledger.block_keys().clone(),
            )
        };
        if bytes > MAX_BYTES {
            let max = MAX_BYTES >> 20;
            let needed = bytes >> 20;
            let why = format!("a bill may read {max} MiB of the archive, and this one needs {needed}");
            return Ok(Err(TooLarge(why)));
        }

        let mut draft = Draft::new(query, keys);
        let mut group = GroupFiles::new();
        let mut slice = TimeSlice::start();
        for epoch in epochs {
            let found = {
                let ledger = self.view.read();
                match Source::all(&ledger, epoch).zip(number) {
                    Some((tables, number)) => Err((self.hold(&tables), tables, number)),
                    None => Ok(draft.copy(&ledger, epoch)),
                }
            };
            let journal = match found {
                Ok(journal) => journal,
                Err((_held, tables, number)) => {
                    let contents = self.read_grouped(&tables, &mut group).await?;
                    let is_large = contents.iter().map(Content::encoded_bytes).sum::<usize>() > 1 << 20;
                    threads::block_in_place_if(is_large, || self.journal(&draft, epoch, number, &contents))?
                }
            };
            let is_large = journal.weight() > 10_000;
            if let Err(too_large) = threads::block_in_place_if(is_large, || draft.add(journal)) {
                return Ok(Err(too_large));
            }
            slice.yield_if_used().await;
        }

        Ok(Ok(threads::block_in_place(|| draft.finish(&self.view.read()))))
    }

    pub(super) async fn read_grouped(
        &self,
        tables: &[Source],
        group: &mut GroupFiles,
    ) -> Result<Vec<Content>, AttachmentError> {
        let mut contents = Vec::with_capacity(tables.len());
        for (place, table) in tables.iter().enumerate() {
            let file = &table.file;
            let Some(range) = table.range().filter(|_| file.bytes <= WHOLE_FILE_BYTES) else {
                break;
            };
            let whole = match group.get(&place) {
                Some((digest, whole)) if *digest == file.digest => whole.clone(),
                _ => {
                    self.attachments
                        .read(&attachment(file), AttachmentReader::Guest)
                        .await?
                }
            };
            // Slicing can't panic: the read has verified the file's length, and all ranges lie within it.
            contents.push(Content::Own(whole.slice(range)));
            group.insert(place, (file.digest, whole));
        }

        let rest = &tables[contents.len()..];
        contents.extend(self.read(rest, AttachmentReader::Guest).await?);
        Ok(contents)
    }

    /// The journal of the asset with this number, out of an epoch's tables and those of its supplement.
    fn journal(&self, draft: &Draft, epoch: Epoch, asset: u32, contents: &[Content]) -> io::Result<Journal> {
        let mut rows = Vec::new();
        let mut seals = Vec::new();
        let mut leaves = BTreeMap::new();
        let mut newest = None;
        // The rows that show which members of a market have values.
        let mut metered = Vec::new();
        let may_trade = !self
            .view
            .read()
            .fill_epochs(&draft.query.asset, epoch.get()..epoch.get() + 1)
            .is_empty();
        for [statements, sealed] in contents.as_chunks::<2>().0 {
            let table = statements.open("statements", epoch)?;
            for (row, label) in format::rows(&table)? {
                if may_trade && row.is_metered() {
                    metered.push(row);
                }
                if row.from == asset || row.to == asset {
                    rows.push((row, label));
                }
            }
            let table = sealed.open("seals", epoch)?;
            let digests = table.texts("digest")?;
            let contents = table.texts("content")?;
            let blocks = table.longs("block")?;
            let places = table.numbers("leaf")?;
            for (at, &owner) in table.numbers("asset_number")?.iter().enumerate() {
                let digest = Digest(digests[at].data().try_into().map_err(io::Error::other)?);
                let index = blocks[at].cast_unsigned();
                let leaf = places[at];
                leaves.insert((index, leaf), digest);
                if owner == asset {
                    let seal = Seal::from_bytes(contents[at].data())
                        .map_err(io::Error::other)?
                        .into();
                    // Bills don't use `booked`, so it is left at 0.
                    seals.push(SealRecord {
                        seal,
                        digest,
                        index,
                        leaf,
                        booked: 0,
                    });
                }
            }
            newest = Some(table);
        }
        let block = draft.lacks_leaves(&seals);
        let rest = match newest.filter(|_| block.is_some() || may_trade) {
            Some(table) => table.rest()?,
            None => Vec::new(),
        };
        let leaves_of = |block: u64| {
            let own = leaves
                .range((block, 0)..=(block, u32::MAX))
                .map(|(_, digest)| *digest);
            let of_group = || Some(contents.get(1)?.leaves().get(&block)?.to_vec());
            shared_leaves(&rest, block)
                .or_else(of_group)
                .unwrap_or_else(|| own.collect())
        };
        let records = if may_trade {
            clearings(&rest)
        } else {
            Some(Vec::new())
        };
        let records =
            records.ok_or_else(|| io::Error::other(format!("epoch {epoch} has an invalid clearing")))?;
        let record = records.into_iter().find(|record| draft.query.has_traded(record));
        let traded = record.map(|record| (leaves_of(record.index), record));
        let leaves = block.map(leaves_of).unwrap_or_default();
        let ledger = self.view.read();
        let trade =
            traded.map(|(leaves, record)| draft.query.trade(&ledger, record, leaves, metered.into_iter()));
        let statements = rows
            .into_iter()
            .map(|(row, label)| ledger.statement_of_row(epoch, row, label));
        let statements = statements.collect::<Option<_>>();
        let statements =
            statements.ok_or_else(|| io::Error::other(format!("epoch {epoch} has an invalid statement")))?;
        Ok(Journal {
            epoch,
            statements,
            seals,
            leaves,
            trade,
        })
    }
}
