//! An epoch's table after it was read: a Parquet file of its own, or its rows of a [compact](super::group)
//! table.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use gridseal_table::{Table, Text};
use ledger::base::canonical::Canonical as _;
use ledger::state::archive::BlockLeaves;
use ledger::{Digest, Epoch};

/// The value of `gridseal.format` in a file that holds one epoch.
pub(super) const EPOCH_FORMAT: &str = "1";
/// The same in a compact table.
pub(super) const COMPACT_FORMAT: &str = "3";

/// The columns that a node reads, by their type.
struct ColumnNames {
    longs: &'static [&'static str],
    numbers: &'static [&'static str],
    texts: &'static [&'static str],
    optional_texts: &'static [&'static str],
}

const STATEMENT_COLUMNS: ColumnNames = ColumnNames {
    longs: &["index", "energy_wh", "co2eq_g"],
    numbers: &[
        "position",
        "from_number",
        "to_number",
        "kind_number",
        "subject_number",
    ],
    texts: &[],
    optional_texts: &["label"],
};

const SEAL_COLUMNS: ColumnNames = ColumnNames {
    longs: &["block"],
    numbers: &["leaf", "booked", "asset_number"],
    texts: &["digest", "content"],
    optional_texts: &["frontier"],
};

/// One of an archived epoch's tables, whose checksum is verified.
#[derive(Clone)]
pub(crate) enum Content {
    Own(Bytes),
    Compact(Arc<CompactTable>),
}

impl Content {
    /// The number of bytes that are still to be decoded.
    pub(super) fn encoded_bytes(&self) -> usize {
        match self {
            Content::Own(bytes) => bytes.len(),
            Content::Compact(_) => 0,
        }
    }

    /// The leaves that a compact table of seals holds for all its epochs.
    pub(super) fn leaves(&self) -> &BlockLeaves {
        static NONE: BlockLeaves = BlockLeaves::new();
        match self {
            Content::Own(_) => &NONE,
            Content::Compact(table) => &table.leaves,
        }
    }

    /// The epoch's rows, if this is the table of that name and has the epoch.
    pub(super) fn open(&self, name: &str, epoch: Epoch) -> io::Result<EpochTable<'_>> {
        match self {
            Content::Own(bytes) => {
                let table = Table::open(bytes.clone())?;
                expect("format", table.metadata("format"), EPOCH_FORMAT)?;
                expect("table", table.metadata("table"), name)?;
                expect("epoch", table.metadata("epoch"), &epoch.to_string())?;
                Ok(EpochTable::Own(table))
            }
            Content::Compact(table) => {
                expect("table", Some(&table.name), name)?;
                let absent = || io::Error::other(format!("the group doesn't hold epoch {epoch}"));
                let part = table.epochs.get(&epoch).ok_or_else(absent)?;
                Ok(EpochTable::Compact(table, part))
            }
        }
    }
}

fn expect(key: &str, found: Option<&str>, expected: &str) -> io::Result<()> {
    let found = found.unwrap_or_default();
    if found != expected {
        return Err(io::Error::other(format!(
            "its {key} is {found:?}, not {expected:?}"
        )));
    }
    Ok(())
}

type Columns<T> = BTreeMap<&'static str, Vec<T>>;

/// A compact table, decoded.
pub(crate) struct CompactTable {
    name: String,
    epochs: BTreeMap<Epoch, EpochPart>,
    longs: Columns<i64>,
    numbers: Columns<u32>,
    texts: Columns<Text>,
    optional_texts: Columns<Option<Text>>,
    leaves: BlockLeaves,
}

/// What a compact table has of one epoch.
pub(super) struct EpochPart {
    rows: Range<usize>,
    rest: Vec<u8>,
}

impl CompactTable {
    pub(super) fn decode(bytes: Bytes) -> io::Result<CompactTable> {
        let table = Table::open(bytes)?;
        expect("format", table.metadata("format"), COMPACT_FORMAT)?;

        let name = table.metadata("table").unwrap_or_default();
        let has_seals = name == "seals";
        let names = if has_seals {
            SEAL_COLUMNS
        } else {
            STATEMENT_COLUMNS
        };
        let mut decoded = CompactTable {
            name: name.to_owned(),
            epochs: epoch_parts(&table)?,
            longs: columns(names.longs, |name| table.longs(name))?,
            numbers: columns(names.numbers, |name| table.numbers(name))?,
            texts: columns(names.texts, |name| table.texts(name))?,
            optional_texts: columns(names.optional_texts, |name| table.optional_texts(name))?,
            leaves: BlockLeaves::new(),
        };

        if has_seals {
            let stored = BlockLeaves::from_bytes(&base64(table.metadata("leaves"))?);
            decoded.leaves = decoded.complete_leaves(stored.map_err(io::Error::other)?)?;
        }
        Ok(decoded)
    }

    /// Adds the leaves of the other blocks, all of whose seals are rows of this table.
    fn complete_leaves(&self, mut leaves: BlockLeaves) -> io::Result<BlockLeaves> {
        let mut blocks = BTreeMap::<u64, BTreeMap<u32, Digest>>::new();
        let places = self.longs["block"].iter().zip(&self.numbers["leaf"]);
        for ((block, leaf), digest) in places.zip(&self.texts["digest"]) {
            let digest = Digest(digest.data().try_into().map_err(io::Error::other)?);
            blocks
                .entry(block.cast_unsigned())
                .or_default()
                .insert(*leaf, digest);
        }

        blocks.retain(|index, _| !leaves.contains_key(index));
        for (index, digests) in blocks {
            if !digests.keys().copied().eq((0..).take(digests.len())) {
                return Err(io::Error::other(format!("block {index} lacks leaves")));
            }
            leaves.insert(index, digests.into_values().collect());
        }
        Ok(leaves)
    }
}

fn columns<T>(names: &[&'static str], read: impl Fn(&str) -> io::Result<Vec<T>>) -> io::Result<Columns<T>> {
    names.iter().map(|name| Ok((*name, read(name)?))).collect()
}

/// Divides the rows among the listed epochs. An epoch with only clearings has no rows.
fn epoch_parts(table: &Table) -> io::Result<BTreeMap<Epoch, EpochPart>> {
    let column = table.longs("epoch")?;
    let mut rests = table.metadata("rests").unwrap_or_default().split(',');
    let mut parts = BTreeMap::new();
    let mut start = 0;
    for listed in table.metadata("epochs").unwrap_or_default().split(',') {
        let number: u64 = listed.parse().map_err(io::Error::other)?;
        let own = column[start..]
            .iter()
            .take_while(|epoch| epoch.cast_unsigned() == number);
        let end = start + own.count();
        let part = EpochPart {
            rows: start..end,
            rest: base64(rests.next())?,
        };
        parts.insert(Epoch::new(number).map_err(io::Error::other)?, part);
        start = end;
    }

    if start < column.len() {
        return Err(io::Error::other("its rows don't follow its list of epochs"));
    }
    Ok(parts)
}

fn base64(text: Option<&str>) -> io::Result<Vec<u8>> {
    BASE64_STANDARD
        .decode(text.unwrap_or_default())
        .map_err(io::Error::other)
}

impl EpochPart {
    fn of<'a, T: Clone>(&self, columns: &'a Columns<T>, name: &str) -> io::Result<Cow<'a, [T]>> {
        let values = columns.get(name).and_then(|column| column.get(self.rows.clone()));
        let values = values.ok_or_else(|| io::Error::other(format!("column `{name}` lacks values")))?;
        Ok(Cow::Borrowed(values))
    }
}

/// The rows of one epoch. They are read like a [`Table`].
pub(super) enum EpochTable<'a> {
    Own(Table),
    Compact(&'a CompactTable, &'a EpochPart),
}

impl<'a> EpochTable<'a> {
    pub(super) fn longs(&self, name: &str) -> io::Result<Cow<'a, [i64]>> {
        match self {
            EpochTable::Own(table) => table.longs(name).map(Cow::Owned),
            EpochTable::Compact(table, part) => part.of(&table.longs, name),
        }
    }

    pub(super) fn numbers(&self, name: &str) -> io::Result<Cow<'a, [u32]>> {
        match self {
            EpochTable::Own(table) => table.numbers(name).map(Cow::Owned),
            EpochTable::Compact(table, part) => part.of(&table.numbers, name),
        }
    }

    pub(super) fn texts(&self, name: &str) -> io::Result<Cow<'a, [Text]>> {
        match self {
            EpochTable::Own(table) => table.texts(name).map(Cow::Owned),
            EpochTable::Compact(table, part) => part.of(&table.texts, name),
        }
    }

    pub(super) fn optional_texts(&self, name: &str) -> io::Result<Cow<'a, [Option<Text>]>> {
        match self {
            EpochTable::Own(table) => table.optional_texts(name).map(Cow::Owned),
            EpochTable::Compact(table, part) => part.of(&table.optional_texts, name),
        }
    }

    pub(super) fn groups(&self) -> usize {
        match self {
            EpochTable::Own(table) => table.groups(),
            EpochTable::Compact(..) => 1,
        }
    }

    pub(super) fn optional_texts_in(&self, name: &str, group: usize) -> io::Result<Cow<'a, [Option<Text>]>> {
        match self {
            EpochTable::Own(table) => table.optional_texts_in(name, group).map(Cow::Owned),
            EpochTable::Compact(..) => self.optional_texts(name),
        }
    }

    /// The epoch's [rest](ledger::state::archive::ArchivedEpoch::rest), which a table of seals has.
    pub(super) fn rest(&self) -> io::Result<Vec<u8>> {
        match self {
            EpochTable::Own(table) => base64(table.metadata("rest")),
            EpochTable::Compact(_, part) => Ok(part.rest.clone()),
        }
    }
}
