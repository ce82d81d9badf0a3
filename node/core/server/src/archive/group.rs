//! The files of a group of epochs.
//!
//! Names are `FIRST-LAST-statements-HHHHHHHHHHHHHHHH.parquet` and `…-seals-…`, with the first and last epoch.
//! To other tools each is one table with the [usual columns](super::format), sorted by epoch. Both have the
//! metadata keys `gridseal.format`, `.table`, `.cluster` and `.epochs`. The ledger chooses one of two
//! layouts.
//!
//! # Format 2: a table for each epoch
//!
//! The file is the [concatenation](Concatenation) of the files that its epochs would have alone, so the node
//! reads and checks only one epoch's slice. `epochs` lists `EPOCH:START:END`, the byte range of each epoch's
//! file, separated by commas.
//!
//! # Format 3: compact
//!
//! Small epochs share their row groups and their footer, and the node reads the whole file. `epochs` lists
//! them, separated by commas. The seals have two more keys, in base64. `rests` lists each epoch's
//! [rest](ArchivedEpoch::rest) without leaves. `leaves` has the leaves of those blocks that also have
//! clearings or other groups' seals; the rows have those of all others.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use gridseal_table::{Concatenation, Table};
use ledger::base::canonical::Canonical as _;
use ledger::state::archive::{ArchivedEpoch, BlockLeaves, Extent, GroupPart, Slice};
use ledger::{ClusterId, Digest, Epoch};
use raft::Attachment;

use super::content::{COMPACT_FORMAT, CompactTable, Content};
use super::format::{self, Names, TABLES};

const SLICED_FORMAT: &str = "2";

/// A group's files, and each epoch's part of them.
pub(super) struct Encoded {
    pub(super) files: Vec<(Attachment, Bytes)>,
    pub(super) parts: Vec<GroupPart>,
}

/// Encodes scanned epochs, in ascending order, as one group.
pub(super) fn encode(
    epochs: &[ArchivedEpoch],
    is_compact: bool,
    cluster: ClusterId,
    names: &Names,
) -> io::Result<Encoded> {
    let (Some(first), Some(last)) = (epochs.first(), epochs.last()) else {
        return Err(io::Error::other("a group has no epochs"));
    };

    let prefix = format!("{:0>13}-{:0>13}", first.epoch(), last.epoch());
    if is_compact {
        return encode_compact(epochs, &prefix, cluster, names);
    }
    encode_sliced(epochs, &prefix, cluster, names)
}

fn encode_compact(
    epochs: &[ArchivedEpoch],
    prefix: &str,
    cluster: ClusterId,
    names: &Names,
) -> io::Result<Encoded> {
    let list = |item: fn(&ArchivedEpoch) -> String| Vec::from_iter(epochs.iter().map(item)).join(",");
    let [statement_notes, mut seal_notes] = TABLES.map(|table| {
        vec![
            ("format", COMPACT_FORMAT.to_owned()),
            ("table", table.to_owned()),
            ("cluster", cluster.to_string()),
            ("epochs", list(|archived| archived.epoch().to_string())),
        ]
    });
    seal_notes.push((
        "rests",
        list(|archived| BASE64_STANDARD.encode(archived.rest_without_leaves())),
    ));
    seal_notes.push((
        "leaves",
        BASE64_STANDARD.encode(incomplete_blocks(epochs).to_bytes()),
    ));

    let layouts = format::layouts()?;
    let tables = [
        format::statements(&layouts[0], epochs, 0, statement_notes, names)?,
        format::seals(&layouts[1], epochs, None, seal_notes)?,
    ];
    let named = TABLES.into_iter().zip(tables);
    let files = Vec::from_iter(named.map(|(table, file)| format::named(prefix, table, file.content.into())));

    let slice = |(file, _): &(Attachment, Bytes)| compact_slice(file, epochs.len());
    let slices: Arc<[Slice]> = files.iter().map(slice).collect();
    let part = |archived| GroupPart {
        slices: Arc::clone(&slices),
        extent: Extent::compact(archived),
    };
    let parts = epochs.iter().map(part).collect();
    Ok(Encoded { files, parts })
}

/// The blocks that have more leaves than these epochs have seals in them.
fn incomplete_blocks(epochs: &[ArchivedEpoch]) -> BlockLeaves {
    let mut seals = BTreeMap::<u64, usize>::new();
    for (_, record, _) in epochs.iter().flat_map(ArchivedEpoch::borrowed_seals) {
        *seals.entry(record.index).or_default() += 1;
    }

    epochs
        .iter()
        .flat_map(ArchivedEpoch::shared_blocks)
        .filter(|(index, leaves)| seals.get(index) != Some(&leaves.len()))
        .map(|(index, leaves)| (index, Arc::clone(leaves)))
        .collect()
}

/// The slice that each epoch has of a compact table.
pub(super) fn compact_slice(file: &Attachment, epochs: usize) -> Slice {
    Slice {
        offset: 0,
        bytes: file.bytes,
        table_bytes: file.bytes / epochs as u64,
        digest: Digest(file.digest),
    }
}

fn encode_sliced(
    epochs: &[ArchivedEpoch],
    prefix: &str,
    cluster: ClusterId,
    names: &Names,
) -> io::Result<Encoded> {
    let layouts = format::layouts()?;
    let mut joined = [0, 1].map(|table| {
        let capacity = format::capacity(epochs, table);
        (TABLES[table], Concatenation::new("epoch", capacity), Vec::new())
    });
    for archived in epochs {
        let tables = format::tables(layouts, archived, None, cluster, names)?;
        for ((_, file, ranges), table) in joined.iter_mut().zip(tables) {
            ranges.push(file.push(table)?);
        }
    }

    let mut files = Vec::new();
    let mut slices_by_epoch = vec![Vec::new(); epochs.len()];
    for (table, file, ranges) in joined {
        let listed = epochs.iter().zip(&ranges);
        let listed =
            listed.map(|(archived, range)| format!("{}:{}:{}", archived.epoch(), range.start, range.end));
        let content = file.finish(vec![
            ("format", SLICED_FORMAT.to_owned()),
            ("table", table.to_owned()),
            ("cluster", cluster.to_string()),
            ("epochs", listed.collect::<Vec<_>>().join(",")),
        ])?;
        for (own, slice) in slices_by_epoch.iter_mut().zip(slices(&content, &ranges)) {
            own.push(slice);
        }
        files.push(format::named(prefix, table, content.into()));
    }

    let part = |(archived, slices): (&ArchivedEpoch, Vec<Slice>)| GroupPart {
        slices: slices.into(),
        extent: Extent::of(archived),
    };
    let parts = epochs.iter().zip(slices_by_epoch).map(part).collect();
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
pub(super) fn content_of(epoch: Epoch, file: &Bytes) -> io::Result<Content> {
    if Table::open(file.clone())?.metadata("format") == Some(COMPACT_FORMAT) {
        return Ok(Content::Compact(Arc::new(CompactTable::decode(file.clone())?)));
    }
    table_of(epoch, file).map(Content::Own)
}

/// Like [`content_of`], for a file that isn't compact.
pub(super) fn table_of(epoch: Epoch, content: &Bytes) -> io::Result<Bytes> {
    let table = Table::open(content.clone())?;
    if table.metadata("format") != Some(SLICED_FORMAT) {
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
