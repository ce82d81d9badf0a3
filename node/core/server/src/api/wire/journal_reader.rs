//! Reads a prefix of a journal in batches.
//!
//! A journal is append-only, so reading its first `len` statements in batches while others are booked gives
//! the same result as reading them at once.

use std::borrow::Cow;
use std::ops::Range;

use ledger::{AssetId, Epoch, Ledger, Statement};
use protocol::response::books::statement::Booking;

use super::records;
use crate::api::http::ApiError;
use crate::api::http::json_writer::JsonWriter;
use crate::api::http::request::ledger_at;
use crate::backend::Backend;

/// The maximum number of statements read at once, during which the ledger is locked.
const AT_ONCE: usize = 1_000;
/// The limit for an archived epoch, which other requests may evict before the next chunk is read.
const ARCHIVED_AT_ONCE: usize = 50_000;

/// A selection from a prefix of a journal.
#[derive(Debug)]
pub(crate) struct JournalPrefix {
    pub(crate) asset: AssetId,
    pub(crate) epoch: Epoch,
    pub(crate) len: usize,
    /// The number of statements held in memory at once while reading.
    pub(crate) at_once: usize,
    /// A copy of all statements if they fit into one batch; otherwise empty.
    few: Vec<Statement>,
}

impl JournalPrefix {
    pub(crate) fn of(ledger: &Ledger, asset: &AssetId, epoch: Epoch, len: usize) -> JournalPrefix {
        let few = match len {
            0..=AT_ONCE => read(ledger, asset, epoch, 0..len),
            _ => Vec::new(),
        };
        JournalPrefix {
            asset: asset.clone(),
            epoch,
            len,
            at_once: len.min(at_once(ledger, epoch)),
            few,
        }
    }

    /// Selects all statements that the journal currently has.
    pub(crate) fn all(ledger: &Ledger, asset: &AssetId, epoch: Epoch) -> JournalPrefix {
        JournalPrefix::of(ledger, asset, epoch, ledger.journal_len(asset, epoch))
    }

    /// Writes the statements at `places` as a list. `annotate` also gets each statement's position in the
    /// journal.
    pub(crate) async fn write(
        &self,
        backend: &dyn Backend,
        places: Range<usize>,
        out: &mut JsonWriter,
        annotate: impl Fn(usize, &Statement, &mut Booking),
    ) -> Result<(), ApiError> {
        out.begin(b'[');
        let mut parts = self.read(backend, places);
        while let Some((begin, part)) = parts.next().await? {
            for (place, statement) in (begin..).zip(&*part) {
                let mut booking = records::statement(statement);
                annotate(place, statement, &mut booking);
                out.item(&booking);
                out.flush_if_full().await?;
            }
        }
        out.end(b']');
        Ok(())
    }

    pub(crate) fn read<'a>(&'a self, backend: &'a dyn Backend, places: Range<usize>) -> Batches<'a> {
        Batches {
            prefix: self,
            backend,
            places,
        }
    }
}

pub(crate) struct Batches<'a> {
    prefix: &'a JournalPrefix,
    backend: &'a dyn Backend,
    places: Range<usize>,
}

impl<'a> Batches<'a> {
    /// The next chunk and the index of its first statement; `None` after the last chunk.
    pub(crate) async fn next(&mut self) -> Result<Option<(usize, Cow<'a, [Statement]>)>, ApiError> {
        let begin = self.places.start;
        if self.places.is_empty() {
            return Ok(None);
        }
        let prefix = self.prefix;
        if let Some(few) = prefix.few.get(self.places.clone()) {
            self.places.start = self.places.end;
            return Ok(Some((begin, few.into())));
        }
        let ledger = ledger_at(self.backend, prefix.epoch).await?;
        let end = self.places.end.min(begin + at_once(&ledger, prefix.epoch));
        let part = read(&ledger, &prefix.asset, prefix.epoch, begin..end);
        self.places.start = end;
        Ok(Some((begin, part.into())))
    }
}

fn at_once(ledger: &Ledger, epoch: Epoch) -> usize {
    match ledger.archived_bytes(epoch) {
        Some(_) => ARCHIVED_AT_ONCE,
        None => AT_ONCE,
    }
}

fn read(ledger: &Ledger, asset: &AssetId, epoch: Epoch, places: Range<usize>) -> Vec<Statement> {
    let page = ledger.journal_page(asset, epoch, places.start, places.len());
    page.unwrap_or_default().statements
}
