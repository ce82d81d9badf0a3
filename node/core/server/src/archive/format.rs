//! The files of an archived epoch: two Parquet tables, readable by other tools and by the ledger.
//!
//! # Format, version 1
//!
//! Names are `EEEEEEEEEEEEE-statements-HHHHHHHHHHHHHHHH.parquet` and `…-seals-…`: the epoch and the first
//! eight bytes of the file's SHA-256. All nodes of one release that archive an epoch in the same state write
//! the same bytes.
//!
//! Statements, in booking order: `index`, `position` (together the id), `from`, `to`, `epoch`, `energy_wh`,
//! `co2eq_g`, `kind` (metered, residual, contract, counter, market), and where they apply `label`, `meter`,
//! `contract_id`, `value_micro`. A reversal has negative amounts, so sums give what was delivered.
//!
//! Seals, by asset (in order of first use) and version: every figure of the seal; `digest`, `previous` and
//! `root` (32 bytes); the `block`'s index and the seal's `leaf` in it; and `content`, the canonical bytes
//! that were hashed.
//!
//! The columns `…_number`, `booked` and `frontier` are internal. Metadata keys: `gridseal.format`, `.table`,
//! `.cluster`, `.epoch`, `.rest` ([`ArchivedEpoch::rest`], base64).
//!
//! Most epochs have these files only as parts of their [group](super::group)'s. When such an epoch changes
//! and the group isn't [written again](super::rewriter), it gets a supplement,
//! `EEEEEEEEEEEEE-late-statements-…` and `…-late-seals-…`: the same tables with only the rows that the group
//! lacks. Its `rest` and frontiers supersede the group's, but `rest` doesn't repeat the leaves that a compact
//! group has.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::sync::OnceLock;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use gridseal_table::{BATCH, File, Layout, Text, Writer, batches, shared_texts};
use ledger::base::canonical::{Canonical, Encoder};
use ledger::crypto::merkle::Frontier;
use ledger::model::contract::Terms;
use ledger::model::seal::Seal;
use ledger::model::statement::MeterSide;
use ledger::state::archive::{ArchiveFile, ArchivedEpoch, Extent, GroupPart, Row, SealRow};
use ledger::state::journal::SealRecord;
use ledger::state::snapshot::Bounds;
use ledger::{ClusterId, Digest, Epoch, Label, Ledger};
use parking_lot::RwLock;
use raft::Attachment;
use sha256::Sha256;

use super::content::{Content, EPOCH_FORMAT, EpochTable};

/// Rows per row group. One group at a time is held in memory twice.
const GROUP: usize = 1 << 14;

/// The size of an epoch's files from which decoding them is worth a second thread.
const PARALLEL_BYTES: usize = 1 << 20;

/// The tables of an epoch, in the order of its files.
pub(super) const TABLES: [&str; 2] = ["statements", "seals"];

const STATEMENTS: &str = "message statement {
    required int64 index;
    required int32 position (INTEGER(32, false));
    required binary from (STRING);
    required binary to (STRING);
    required int64 epoch;
    required int64 energy_wh;
    required int64 co2eq_g;
    required binary kind (STRING);
    optional binary label (STRING);
    optional binary meter (STRING);
    optional binary contract_id (STRING);
    optional int64 value_micro;
    required int32 from_number (INTEGER(32, false));
    required int32 to_number (INTEGER(32, false));
    required int32 kind_number (INTEGER(32, false));
    required int32 subject_number (INTEGER(32, false));
}";

const SEALS: &str = "message seal {
    required binary asset (STRING);
    required int64 epoch;
    required int32 version (INTEGER(32, false));
    required int64 watermark;
    required int64 residual_wh;
    required int64 position_wh;
    required int64 energy_in_wh;
    required int64 energy_out_wh;
    required int64 co2_in_g;
    required int64 co2_out_g;
    required binary upstream_from (STRING);
    required binary upstream_to (STRING);
    required binary digest;
    required binary previous;
    required binary root;
    required int64 block;
    required int32 leaf (INTEGER(32, false));
    required binary content;
    required int32 booked (INTEGER(32, false));
    required int32 asset_number (INTEGER(32, false));
    optional binary frontier;
}";

/// The number of names resolved per lock of the ledger, to keep each lock short.
const NAMED: usize = 1024;

/// The typical upper bounds on the size of a statement and of a seal in their files, in bytes.
const STATEMENT_BYTES: usize = 32;
const SEAL_BYTES: usize = 512;
/// The corresponding bound for page headers and footers, in bytes.
const FOOTER_BYTES: usize = 8192;

/// The metadata of a table.
type Notes = Vec<(&'static str, String)>;

/// What a group's files hold of an epoch.
#[derive(Clone, Copy)]
pub(super) struct Grouped {
    extent: Extent,
    is_compact: bool,
}

impl Grouped {
    pub(super) fn of(files: &[ArchiveFile], part: &GroupPart) -> Grouped {
        Grouped {
            extent: part.extent,
            is_compact: part.is_compact(files),
        }
    }

    /// Whether the epoch needs no supplement.
    pub(super) fn has_all_of(self, archived: &ArchivedEpoch) -> bool {
        if self.is_compact {
            return self.extent == Extent::compact(archived);
        }
        self.extent == Extent::of(archived)
    }
}

/// Both files of an epoch; or of its supplement, if its group holds it up to `grouped`.
///
/// # Errors
/// Returns any error from the encoder.
pub(super) fn encode(
    archived: &ArchivedEpoch,
    grouped: Option<Grouped>,
    cluster: ClusterId,
    names: &Names,
) -> io::Result<Vec<(Attachment, Bytes)>> {
    let late = if grouped.is_some() { "-late" } else { "" };
    let prefix = format!("{:0>13}{late}", archived.epoch());
    let tables = TABLES
        .into_iter()
        .zip(tables(layouts()?, archived, grouped, cluster, names)?);
    Ok(tables
        .map(|(table, file)| named(&prefix, table, file.content.into()))
        .collect())
}

/// The layouts of the [`TABLES`], which are parsed once.
pub(super) fn layouts() -> io::Result<&'static [Layout; 2]> {
    static LAYOUTS: OnceLock<[Layout; 2]> = OnceLock::new();
    if let Some(layouts) = LAYOUTS.get() {
        return Ok(layouts);
    }

    let layouts = [
        Layout::lean(STATEMENTS, &["from", "to", "kind", "label"], &[], "epoch")?,
        Layout::lean(SEALS, &[], &["digest", "root"], "epoch")?,
    ];
    Ok(LAYOUTS.get_or_init(|| layouts))
}

/// A size that one of the [`TABLES`] of these epochs rarely exceeds.
pub(super) fn capacity(epochs: &[ArchivedEpoch], table: usize) -> usize {
    let bytes = |archived: &ArchivedEpoch| {
        let rows = [
            archived.len() * STATEMENT_BYTES,
            archived.seal_count() * SEAL_BYTES,
        ];
        rows[table] + FOOTER_BYTES
    };
    epochs.iter().map(bytes).sum()
}

/// The contents of an epoch's or a supplement's files.
pub(super) fn tables(
    layouts: &[Layout; 2],
    archived: &ArchivedEpoch,
    grouped: Option<Grouped>,
    cluster: ClusterId,
    names: &Names,
) -> io::Result<[File; 2]> {
    let extent = grouped.map(|grouped| grouped.extent);
    let skipped = usize::try_from(extent.map_or(0, |extent| extent.statements)).map_err(io::Error::other)?;
    let block = extent.map(|extent| extent.block);
    let rest = match grouped {
        Some(grouped) if grouped.is_compact => archived.rest_after(grouped.extent.block),
        _ => archived.rest(),
    };

    let statement_notes = notes("statements", cluster, archived.epoch());
    let mut seal_notes = notes("seals", cluster, archived.epoch());
    seal_notes.push(("rest", BASE64_STANDARD.encode(rest)));

    let epochs = std::slice::from_ref(archived);
    Ok([
        statements(&layouts[0], epochs, skipped, statement_notes, names)?,
        seals(&layouts[1], epochs, block, seal_notes)?,
    ])
}

pub(super) fn named(prefix: &str, table: &str, content: Bytes) -> (Attachment, Bytes) {
    let digest = Sha256::digest(&content);
    let attachment = Attachment {
        name: format!("{prefix}-{table}-{}.parquet", hex::encode(&digest[..8])),
        bytes: content.len() as u64,
        digest,
    };
    (attachment, content)
}

fn notes(table: &str, cluster: ClusterId, epoch: Epoch) -> Notes {
    vec![
        ("format", EPOCH_FORMAT.to_owned()),
        ("table", table.to_owned()),
        ("cluster", cluster.to_string()),
        ("epoch", epoch.to_string()),
    ]
}

/// The names of the numbers used in an epoch's statements.
#[derive(Default)]
pub(super) struct Names {
    assets: NumberTable<Text>,
    contracts: NumberTable<Option<(Text, Terms)>>,
}

impl Names {
    /// Collects the numbers in use, in linear time and without locking the ledger.
    pub(super) fn meet(epochs: &[ArchivedEpoch]) -> Names {
        let mut names = Names::default();
        for row in epochs.iter().flat_map(ArchivedEpoch::rows) {
            names.assets.meet(row.from);
            names.assets.meet(row.to);
            row.contract()
                .into_iter()
                .for_each(|contract| names.contracts.meet(contract));
        }
        names
    }

    /// Resolves the numbers, locking the ledger only briefly each time.
    pub(super) fn learn(&mut self, ledger: &RwLock<Ledger>) {
        self.assets.learn(ledger, |ledger, numbers| {
            let ids = numbers.iter().map(|number| ledger.asset_numbered(*number));
            shared_texts(&Vec::from_iter(
                ids.map(|id| id.map_or("", |id| id.as_str()).as_bytes()),
            ))
        });
        self.contracts.learn(ledger, |ledger, numbers| {
            let terms = || numbers.iter().map(|number| ledger.terms_numbered(*number));
            let ids = terms().map(|terms| terms.map_or("", |terms| terms.id.as_str()).as_bytes());
            let named = shared_texts(&Vec::from_iter(ids)).into_iter().zip(terms());
            named.map(|(id, terms)| Some((id, terms?.clone()))).collect()
        });
    }

    fn asset(&self, number: u32) -> Text {
        self.assets.get(number).cloned().unwrap_or_default()
    }

    fn contract(&self, row: &Row) -> Option<&(Text, Terms)> {
        self.contracts.get(row.contract()?)?.as_ref()
    }
}

/// The numbers in order of first use, and what each stands for. The ledger assigns them densely.
struct NumberTable<T> {
    /// The index of each number plus one; zero for a number that has not been seen.
    places: Vec<u32>,
    numbers: Vec<u32>,
    meanings: Vec<T>,
}

impl<T> Default for NumberTable<T> {
    fn default() -> Self {
        NumberTable {
            places: Vec::new(),
            numbers: Vec::new(),
            meanings: Vec::new(),
        }
    }
}

impl<T> NumberTable<T> {
    fn meet(&mut self, number: u32) {
        let at = number as usize;
        if self.places.len() <= at {
            self.places.resize(at + 1, 0);
        }
        if self.places[at] == 0 {
            self.numbers.push(number);
            // The conversion can't fail, because the list holds distinct `u32` values.
            self.places[at] = u32::try_from(self.numbers.len()).unwrap_or(0);
        }
    }

    fn learn(&mut self, ledger: &RwLock<Ledger>, meanings: impl Fn(&Ledger, &[u32]) -> Vec<T>) {
        self.meanings.reserve_exact(self.numbers.len());
        for numbers in self.numbers.chunks(NAMED) {
            self.meanings.extend(meanings(&ledger.read(), numbers));
        }
    }

    fn get(&self, number: u32) -> Option<&T> {
        let place = self.places.get(number as usize)?.checked_sub(1)?;
        self.meanings.get(place as usize)
    }
}

/// One table of these epochs' statements, after the first `skipped` of each.
pub(super) fn statements(
    layout: &Layout,
    epochs: &[ArchivedEpoch],
    skipped: usize,
    notes: Notes,
    names: &Names,
) -> io::Result<File> {
    let kind = |row: &Row| Text::from(Bytes::from_static(row.kind_name().as_str().as_bytes()));
    let out = Vec::with_capacity(capacity(epochs, 0));
    let mut writer = Writer::with(layout, notes, out)?;

    let all = epochs
        .iter()
        .flat_map(|archived| archived.rows().skip(skipped).map(move |row| (archived, row)));
    for batch in batches(all, GROUP) {
        let rows = || batch.iter().map(|(_, row)| row);
        let signed = || rows().map(|row| row.signed());
        writer.group(|group| {
            group.longs(rows().map(|row| row.index.cast_signed()))?;
            group.numbers(rows().map(|row| row.position))?;
            group.texts(signed().map(|row| names.asset(row.from)))?;
            group.texts(signed().map(|row| names.asset(row.to)))?;
            group.longs(batch.iter().map(|(archived, _)| epoch_number(archived.epoch())))?;
            group.longs(signed().map(|row| row.energy))?;
            group.longs(signed().map(|row| row.co2eq))?;
            group.texts(rows().map(kind))?;
            let mut labels = BTreeMap::new();
            group.optional_texts(batch.iter().map(|(archived, row)| {
                let label = archived.label(row)?;
                let text = labels
                    .entry((archived.epoch(), row.subject))
                    .or_insert_with(|| Text::from(label.as_str()));
                Some(text.clone())
            }))?;
            group.optional_texts(rows().map(|row| {
                row.meter().map(|side| match side {
                    MeterSide::From => names.asset(row.from),
                    MeterSide::To => names.asset(row.to),
                })
            }))?;
            group.optional_texts(rows().map(|row| names.contract(row).map(|(id, _)| id.clone())))?;
            group.optional_longs(rows().map(|row| {
                let (_, terms) = names.contract(row)?;
                row.value(terms)
            }))?;
            group.numbers(signed().map(|row| row.from))?;
            group.numbers(signed().map(|row| row.to))?;
            group.numbers(rows().map(|row| u32::from(row.kind)))?;
            group.numbers(rows().map(|row| row.subject))
        })?;
    }
    writer.into_file()
}

/// One table of these epochs' seals in blocks after `block`.
pub(super) fn seals(
    layout: &Layout,
    epochs: &[ArchivedEpoch],
    block: Option<u64>,
    notes: Notes,
) -> io::Result<File> {
    let out = Vec::with_capacity(capacity(epochs, 1));
    let mut writer = Writer::with(layout, notes, out)?;

    let all = epochs.iter().flat_map(ArchivedEpoch::borrowed_seals);
    let newer = all.filter(|(_, record, _)| Some(record.index) > block);
    for rows in batches(newer, GROUP) {
        let records = || rows.iter().map(|(_, record, _)| *record);
        let contents: Vec<&Seal> = records().map(|record| &*record.seal).collect();
        let seals = || contents.iter().copied();
        writer.group(|group| {
            group.borrowed(seals().map(|seal| seal.asset.as_str().as_bytes()))?;
            group.longs(seals().map(|seal| epoch_number(seal.epoch)))?;
            group.numbers(seals().map(|seal| seal.version))?;
            group.longs(seals().map(|seal| seal.watermark.cast_signed()))?;
            group.longs(seals().map(|seal| seal.residual.get()))?;
            group.longs(seals().map(|seal| seal.position.get()))?;
            group.longs(seals().map(|seal| seal.energy_in.get()))?;
            group.longs(seals().map(|seal| seal.energy_out.get()))?;
            group.longs(seals().map(|seal| seal.co2_in.get()))?;
            group.longs(seals().map(|seal| seal.co2_out.get()))?;
            group.borrowed(seals().map(|seal| seal.upstream_from.as_str().as_bytes()))?;
            group.borrowed(seals().map(|seal| seal.upstream_to.as_str().as_bytes()))?;
            group.borrowed(records().map(|record| &record.digest.0[..]))?;
            group.borrowed(seals().map(|seal| &seal.previous.0[..]))?;
            group.borrowed(seals().map(|seal| &seal.root.0[..]))?;
            group.longs(records().map(|record| record.index.cast_signed()))?;
            group.numbers(records().map(|record| record.leaf))?;
            group.texts(encoded(seals().map(Some)).flatten())?;
            group.numbers(records().map(|record| record.booked))?;
            group.numbers(rows.iter().map(|(asset, ..)| *asset))?;
            group.optional_texts(encoded(rows.iter().map(|(.., frontier)| *frontier)))
        })?;
    }
    writer.into_file()
}

/// The canonical bytes of these values. Each batch shares one buffer.
fn encoded<'a, T: Canonical + 'a>(
    values: impl Iterator<Item = Option<&'a T>>,
) -> impl Iterator<Item = Option<Text>> {
    batches(values, BATCH).flat_map(|values| {
        let mut out = Encoder::with_capacity(values.len() * 2 * size_of::<T>());
        let mut length = |value: &T| {
            let start = out.as_bytes().len();
            value.encode(&mut out);
            out.as_bytes().len() - start
        };
        let lengths: Vec<Option<usize>> = values.iter().map(|value| value.map(&mut length)).collect();
        let mut rest = Bytes::from(out.into_bytes());
        lengths
            .into_iter()
            .map(move |length| Some(Text::from(rest.split_to(length?))))
    })
}

fn epoch_number(epoch: Epoch) -> i64 {
    // Epochs are below 2^40, so the cast can't wrap.
    epoch.get().cast_signed()
}

/// The epoch that these tables hold: its statements and seals, then those of its supplement, if it has one.
///
/// # Errors
/// They are not such tables, or contradict one another.
pub(crate) fn decode(epoch: Epoch, bounds: Bounds, files: &[Content]) -> io::Result<ArchivedEpoch> {
    let (pairs @ ([_] | [_, _]), []) = files.as_chunks::<2>() else {
        return Err(io::Error::other(
            "expected two or four archive files for an epoch",
        ));
    };
    let mut statements = Vec::new();
    let mut seals = Vec::new();
    for [first, second] in pairs {
        statements.push(first.open("statements", epoch)?);
        seals.push(second.open("seals", epoch)?);
    }
    let rest = seals
        .last()
        .map(EpochTable::rest)
        .transpose()?
        .unwrap_or_default();
    let all_rows = || statements.iter().map(rows).collect::<io::Result<Vec<_>>>();
    let (rows, seals) = if files.iter().map(Content::encoded_bytes).sum::<usize>() < PARALLEL_BYTES {
        (all_rows(), Ok(merged_seal_rows(&seals)))
    } else {
        // Decode the seals, which take more than half of the time, on a second thread, because a request or
        // an entry is waiting.
        std::thread::scope(|scope| {
            let seals = scope.spawn(|| merged_seal_rows(&seals));
            (all_rows(), seals.join())
        })
    };
    let seals = seals.map_err(|_| io::Error::other("reading the seals panicked"))?;
    let rows = rows?.into_iter().flatten();
    ArchivedEpoch::restore(bounds, epoch, rows, seals?.into_iter(), &rest, files[1].leaves())
        .map_err(io::Error::other)
}

/// The seals of an epoch and its supplement, by asset and version. Only an asset's newest keeps its frontier.
fn merged_seal_rows(tables: &[EpochTable<'_>]) -> io::Result<Vec<SealRow>> {
    if let [only] = tables {
        return seal_rows(only);
    }
    let mut rows = Vec::new();
    for table in tables {
        rows.append(&mut seal_rows(table)?);
    }
    // Later tables have later versions, so the stable sort keeps each asset's seals in version order.
    rows.sort_by_key(|row| row.asset);
    for versions in rows.chunk_by_mut(|a, b| a.asset == b.asset) {
        let older = versions.iter_mut().rev().skip(1);
        older.for_each(|row| row.frontier = None);
    }
    Ok(rows)
}

/// The net energy that the asset with this number received from each other asset, from the epoch's statement
/// tables.
pub(super) fn nets(epoch: Epoch, statements: &[Content], asset: u32) -> io::Result<BTreeMap<u32, i128>> {
    let mut nets = BTreeMap::new();
    for content in statements {
        let table = content.open("statements", epoch)?;
        let from = table.numbers("from_number")?;
        let to = table.numbers("to_number")?;
        let energy = table.longs("energy_wh")?;
        for ((&from, &to), &energy) in from.iter().zip(to.iter()).zip(energy.iter()) {
            if to == asset {
                *nets.entry(from).or_default() += i128::from(energy);
            } else if from == asset {
                *nets.entry(to).or_default() -= i128::from(energy);
            }
        }
    }
    Ok(nets)
}

pub(super) fn rows<'a>(
    table: &EpochTable<'a>,
) -> io::Result<impl Iterator<Item = (Row, Option<Label>)> + use<'a>> {
    let index = table.longs("index")?;
    let position = table.numbers("position")?;
    let from = table.numbers("from_number")?;
    let to = table.numbers("to_number")?;
    let energy = table.longs("energy_wh")?;
    let co2eq = table.longs("co2eq_g")?;
    let kind = table.numbers("kind_number")?;
    let subject = table.numbers("subject_number")?;
    // Store each label once. Most rows share a few labels, and a string per row would take more memory than
    // all other columns.
    let mut labels = BTreeMap::new();
    let mut numbers = subject.iter();
    for group in 0..table.groups() {
        for (label, number) in table.optional_texts_in("label", group)?.iter().zip(&mut numbers) {
            if let Some(label) = label
                && let Entry::Vacant(place) = labels.entry(*number)
            {
                let label = label.as_utf8().map_err(io::Error::other)?;
                place.insert(Label::try_from(label).map_err(io::Error::other)?);
            }
        }
    }
    Ok((0..index.len()).map(move |at| {
        let row = Row {
            index: index[at].cast_unsigned(),
            position: position[at],
            from: from[at],
            to: to[at],
            energy: energy[at],
            co2eq: co2eq[at],
            kind: u8::try_from(kind[at]).unwrap_or(u8::MAX),
            subject: subject[at],
        }
        .signed();
        let label = row.is_metered().then(|| labels.get(&row.subject).cloned());
        (row, label.flatten())
    }))
}

fn seal_rows(table: &EpochTable<'_>) -> io::Result<Vec<SealRow>> {
    let digest = table.texts("digest")?;
    let content = table.texts("content")?;
    let block = table.longs("block")?;
    let leaf = table.numbers("leaf")?;
    let booked = table.numbers("booked")?;
    let asset = table.numbers("asset_number")?;
    let frontier = table.optional_texts("frontier")?;
    let mut rows = Vec::with_capacity(digest.len());
    for at in 0..digest.len() {
        let digest: [u8; 32] = digest[at].data().try_into().map_err(io::Error::other)?;
        let seal = Seal::from_bytes(content[at].data()).map_err(io::Error::other)?;
        let frontier = frontier[at]
            .as_ref()
            .map(|bytes| Frontier::from_bytes(bytes.data()));
        rows.push(SealRow {
            asset: asset[at],
            record: SealRecord {
                seal: std::sync::Arc::new(seal),
                digest: Digest(digest),
                index: block[at].cast_unsigned(),
                leaf: leaf[at],
                booked: booked[at],
            },
            frontier: frontier.transpose().map_err(io::Error::other)?,
        });
    }
    Ok(rows)
}
