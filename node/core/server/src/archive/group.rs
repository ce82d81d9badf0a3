//! The files of a group of epochs.
//!
//! Names are `FIRST-LAST-statements-HHHHHHHHHHHHHHHH.parquet` and `…-seals-…`, with the first and last epoch. Each is the
//! [concatenation](Concatenation) of the files that its epochs would have alone ([`super::format`]): one table to other tools,
//! while the node reads and checks only one epoch's slice. Metadata keys: `gridseal.format` (2), `.table`, `.cluster`, and
//! `.epochs`, which lists `EPOCH:START:END`, the byte range of each epoch's file, separated by commas.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use gridseal_table::{Concatenation, Table};
use ledger::state::archive::{ArchivedEpoch, Extent, GroupPart, Slice};
use ledger::{ClusterId, Digest, Epoch};
use raft::Attachment;

use super::format::{self, Names, TABLES};

const FORMAT: &str = "2";

/// A group's files, and each epoch's part of them.
pub(super) struct Encoded {
    pub(super) files: Vec<(Attachment, Bytes)>,
    pub(super) parts: Vec<GroupPart>,
}

/// Encodes scanned epochs, in ascending order, as one group.
pub(super) fn encode(epochs: &[ArchivedEpoch], cluster: ClusterId, names: &Names) -> io::Result<Encoded> {
    let (Some(first), Some(last)) = (epochs.first(), epochs.last()) else {
        return Err(io::Error::other("a group has no epochs"));
    };
    let prefix = format!("{:0>13}-{:0>13}", first.epoch(), last.epoch());
    let layouts = format::layouts()?;
    let mut joined = [0, 1].map(|table| {
        let capacity = epochs
            .iter()
            .map(|archived| format::capacities(archived)[table])
            .sum();
        (TABLES[table], Concatenation::new("epoch", capacity), Vec::new())
    });
    let mut parts = Vec::with_capacity(epochs.len());
    for archived in epochs {
        let tables = format::tables(layouts, archived, None, cluster, names)?;
        for ((_, file, ranges), table) in joined.iter_mut().zip(tables) {
            ranges.push(file.push(table)?);
        }
        parts.push(GroupPart {
            slices: Vec::with_capacity(TABLES.len()),
            extent: Extent::of(archived),
        });
    }
    let mut files = Vec::new();
    for (table, file, ranges) in joined {
        let listed = epochs.iter().zip(&ranges);
        let listed =
            listed.map(|(archived, range)| format!("{}:{}:{}", archived.epoch(), range.start, range.end));
        let content = file.finish(vec![
            ("format", FORMAT.to_owned()),
            ("table", table.to_owned()),
            ("cluster", cluster.to_string()),
            ("epochs", listed.collect::<Vec<_>>().join(",")),
        ])?;
        for (part, slice) in parts.iter_mut().zip(slices(&content, &ranges)) {
            part.slices.push(slice);
        }
        files.push(format::named(&prefix, table, content.into()));
    }
    Ok(Encoded { files, parts })
}

/// The last slice includes the footer, so that reading all epochs finds any damage to the file.
fn slices(content: &[u8], tables: &[Range<usize>]) -> Vec<Slice> {
    let ends = tables
        .iter()
        .skip(1)
        .map(|next| next.start)
        .chain([content.len()]);
    let contents: Vec<&[u8]> = tables
        .iter()
        .zip(ends)
        .map(|(table, end)| &content[table.start..end])
        .collect();
    let hashed = contents.iter().zip(sha256::digest_many(&contents));
    let slices = tables.iter().zip(hashed).map(|(table, (content, digest))| Slice {
        offset: table.start as u64,
        bytes: content.len() as u64,
        table_bytes: table.len() as u64,
        digest: Digest(digest),
    });
    slices.collect()
}

/// An epoch's table out of a whole archive file, which may be a group's.
pub(super) fn table_of(epoch: Epoch, content: &Bytes) -> io::Result<Bytes> {
    let table = Table::open(content.clone())?;
    if table.metadata("format") != Some(FORMAT) {
        return Ok(content.clone());
    }
    let prefix = format!("{epoch}:");
    let mut listed = table.metadata("epochs").unwrap_or_default().split(',');
    let range = listed.find_map(|entry| {
        let (start, end) = entry.strip_prefix(&prefix)?.split_once(':')?;
        let range: Range<usize> = start.parse().ok()?..end.parse().ok()?;
        content.get(range.clone()).map(|_| range)
    });
    let range = range.ok_or_else(|| io::Error::other(format!("the group doesn't hold epoch {epoch}")))?;
    Ok(content.slice(range))
}
