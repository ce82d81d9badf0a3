//! Checks archive files that another node wrote.
//!
//! An epoch's digest covers only what the ledger reads from its files, while bills and other tools read
//! further columns. So the files are encoded again from the checked epochs and compared: byte for byte, or
//! row by row if another release wrote them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use gridseal_table::Table;
use ledger::state::archive::{ArchiveFile, ArchivedEpoch, GroupPart, Slice};
use ledger::{Digest, Epoch, Ledger};
use parking_lot::RwLock;
use raft::Attachment;
use sha256::Sha256;

use super::content::{CompactTable, Content};
use super::format::{self, Grouped, Names};
use super::group;
use super::source::attachment;

/// The contents of files, by their SHA-256.
type Contents = BTreeMap<Digest, Bytes>;

/// Says that the epoch with this number is archived with this digest, in exactly these files. Without the
/// digest, the files could be those of another version of the epoch.
pub(crate) type FileClaim = (u64, Option<[u8; 32]>, Vec<Attachment>);

/// Whether a claim holds for this ledger.
pub(crate) fn confirms(ledger: &Ledger, (epoch, digest, files): &FileClaim) -> bool {
    let archived = Epoch::new(*epoch)
        .ok()
        .and_then(|epoch| ledger.archived_epoch(epoch));
    let Some((own_files, Some(own_digest))) = archived else {
        return false;
    };
    *digest == Some(own_digest.0) && own_files.iter().map(attachment).eq(files.iter().cloned())
}

/// The files of a group with its supplements, or of one epoch without a group.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FileSet {
    group: Vec<ArchiveFile>,
    epochs: Vec<StoredEpoch>,
}

#[derive(Debug, PartialEq, Eq)]
struct StoredEpoch {
    epoch: Epoch,
    part: Option<GroupPart>,
    /// Its files besides the group's.
    own: Vec<ArchiveFile>,
    /// An epoch of a group may be in memory again.
    is_archived: bool,
    digest: Option<Digest>,
}

impl StoredEpoch {
    fn lacks_digest(&self) -> bool {
        self.is_archived && self.digest.is_none()
    }
}

impl FileSet {
    /// All files of a ledger, by each set's first epoch.
    pub(crate) fn all(ledger: &Ledger) -> BTreeMap<Epoch, FileSet> {
        let archived = ledger.archived_epochs().map(|(epoch, _)| epoch);
        let mut sets = BTreeMap::<Epoch, FileSet>::new();
        let mut firsts = BTreeMap::new();
        for epoch in archived.chain(ledger.grouped_epochs()).collect::<BTreeSet<_>>() {
            let (group, part) = ledger.group_of(epoch).unzip();
            // The epochs of a group share one list of files, so the list's address identifies the group.
            let first = group.map_or(epoch, |files| *firsts.entry(files.as_ptr()).or_insert(epoch));
            let group = group.unwrap_or_default();
            let (files, digest) = ledger.archived_epoch(epoch).unzip();
            let set = sets.entry(first).or_insert_with(|| FileSet {
                group: group.to_vec(),
                epochs: Vec::new(),
            });
            set.epochs.push(StoredEpoch {
                epoch,
                part,
                own: files
                    .and_then(|files| files.get(group.len()..))
                    .unwrap_or_default()
                    .to_vec(),
                is_archived: files.is_some(),
                digest: digest.flatten(),
            });
        }
        sets
    }

    pub(crate) fn files(&self) -> Vec<&ArchiveFile> {
        self.group
            .iter()
            .chain(self.epochs.iter().flat_map(|stored| &stored.own))
            .collect()
    }

    /// The archived epochs that differ from those of an `earlier` state of this group. `None` unless both
    /// sets have the same group.
    pub(crate) fn changes_since(&self, earlier: &FileSet) -> Option<Vec<FileClaim>> {
        if self.group.is_empty() || self.group != earlier.group || self.epochs.len() != earlier.epochs.len() {
            return None;
        }

        let mut changes = Vec::new();
        for (stored, before) in self.epochs.iter().zip(&earlier.epochs) {
            if stored.epoch != before.epoch || stored.part != before.part {
                return None;
            }
            if stored.is_archived && stored != before {
                let files = self.group.iter().chain(&stored.own).map(attachment);
                let digest = stored.digest.map(|digest| digest.0);
                changes.push((stored.epoch.get(), digest, files.collect()));
            }
        }
        Some(changes)
    }

    pub(crate) fn lacks_digests(&self) -> bool {
        self.epochs.iter().any(StoredEpoch::lacks_digest)
    }

    /// Gives the ledger the digests that these epochs lack.
    pub(crate) fn add_digests(&self, ledger: &RwLock<Ledger>, contents: &Contents) -> io::Result<()> {
        let bounds = ledger.read().bounds();
        let compact = self.compact_tables(contents)?;
        for stored in self.epochs.iter().filter(|stored| stored.lacks_digest()) {
            let archived = format::decode(
                stored.epoch,
                bounds,
                &self.tables(stored, compact.as_deref(), contents),
            )?;
            ledger
                .write()
                .add_epoch_digest(&archived, &[&self.group[..], &stored.own[..]].concat());
        }
        Ok(())
    }

    fn is_compact(&self) -> bool {
        let mut parts = self.epochs.iter().flat_map(|stored| &stored.part);
        parts.any(|part| part.is_compact(&self.group))
    }

    /// The group's tables if it is compact.
    fn compact_tables(&self, contents: &Contents) -> io::Result<Option<Vec<Content>>> {
        if !self.is_compact() {
            return Ok(None);
        }

        let mut tables = Vec::new();
        for file in &self.group {
            let table = CompactTable::decode(contents[&file.digest].clone())?;
            tables.push(Content::Compact(Arc::new(table)));
        }
        Ok(Some(tables))
    }

    /// An epoch's tables in the group's files, then its own files.
    fn tables(&self, stored: &StoredEpoch, compact: Option<&[Content]>, contents: &Contents) -> Vec<Content> {
        let mut tables = compact.map(<[Content]>::to_vec).unwrap_or_else(|| {
            let slices = stored
                .part
                .iter()
                .flat_map(|part| self.group.iter().zip(&*part.slices));
            let slices = slices.map(|(file, slice)| table(&contents[&file.digest], slice));
            slices.map(Content::Own).collect()
        });

        let own = stored.own.iter().map(|file| contents[&file.digest].clone());
        tables.extend(own.map(Content::Own));
        tables
    }

    /// Checks the files against a certified ledger that nothing else uses.
    pub(crate) fn check(&self, shared: &RwLock<Ledger>, contents: &Contents) -> io::Result<()> {
        let ledger = shared.read();
        let compact = self.compact_tables(contents)?;
        let mut grouped = Vec::new();
        for stored in &self.epochs {
            let decode = |tables: &[Content]| format::decode(stored.epoch, ledger.bounds(), tables);
            let in_group = stored.part.as_ref().map(|part| Grouped::of(&self.group, part));
            let encode = |whole: &ArchivedEpoch| {
                format::encode(
                    whole,
                    in_group,
                    ledger.cluster(),
                    &names(std::slice::from_ref(whole), shared),
                )
            };
            let mut tables = self.tables(stored, compact.as_deref(), contents);
            let read = decode(&tables)?;
            match ledger.resident_epoch(stored.epoch) {
                None => ledger.check_archived(&read).map_err(io::Error::other)?,
                // The epoch is in memory, and evicting it will write only the rows that its group lacks.
                // Check that the group's rows and those together reproduce it.
                Some(resident) => {
                    let mut resident = resident.scan();
                    ledger.add_leaves(&mut resident);
                    if !in_group.is_some_and(|in_group| in_group.has_all_of(&resident)) {
                        tables.extend(
                            encode(&resident)?
                                .into_iter()
                                .map(|(_, bytes)| Content::Own(bytes)),
                        );
                    }
                    ensure(
                        decode(&tables)?.digest() == resident.digest(),
                        "the part of an epoch in memory",
                    )?;
                    ledger
                        .check_leaves(std::slice::from_ref(&read))
                        .map_err(io::Error::other)?;
                }
            }
            if stored.own.is_empty() {
                grouped.push(read);
                continue;
            }
            // Builds without archive groups numbered the labels across all epochs, so that column may differ
            // in an ungrouped file.
            let ignored = in_group.is_none().then_some("subject_number");
            compare(&stored.own, &encode(&read)?, contents, ignored)?;
            if in_group.is_some() {
                grouped.push(decode(&tables[..self.group.len()])?);
            }
        }
        if grouped.is_empty() {
            return Ok(());
        }

        let is_compact = ledger.is_compact_group(&grouped);
        ensure(is_compact == compact.is_some(), "the layout of a group")?;
        let expected = group::encode(&grouped, is_compact, ledger.cluster(), &names(&grouped, shared))?;
        self.compare_group(&expected, contents)
    }

    fn compare_group(&self, expected: &group::Encoded, contents: &Contents) -> io::Result<()> {
        compare(&self.group, &expected.files, contents, None)?;

        let is_compact = self.is_compact();
        for (stored, expected_part) in self.epochs.iter().zip(&expected.parts) {
            let part = stored
                .part
                .as_ref()
                .filter(|part| part.extent == expected_part.extent);
            let part = part.ok_or_else(|| io::Error::other("the extent of an epoch is wrong"))?;
            for (place, (file, slice)) in self.group.iter().zip(&*part.slices).enumerate() {
                if is_compact {
                    let whole = group::compact_slice(&attachment(file), self.epochs.len());
                    ensure(*slice == whole, "the slice of an epoch")?;
                    continue;
                }

                let (expected_file, expected_content) = &expected.files[place];
                let expected_slice = &expected_part.slices[place];
                if file.digest.0 == expected_file.digest && slice == expected_slice {
                    continue;
                }
                let content = &contents[&file.digest];
                let found = table(content, slice);
                let fits = Sha256::digest(range(content, slice.offset, slice.bytes)) == slice.digest.0
                    && group::table_of(stored.epoch, content)? == found
                    && same_table(&found, &table(expected_content, expected_slice), None)?;
                ensure(fits, "the slice of an epoch")?;
            }
        }
        Ok(())
    }
}

/// Compares files with those that this build would have written.
fn compare(
    files: &[ArchiveFile],
    expected: &[(Attachment, Bytes)],
    contents: &Contents,
    ignored: Option<&str>,
) -> io::Result<()> {
    ensure(files.len() == expected.len(), "the number of files")?;
    for (file, (expected, content)) in files.iter().zip(expected) {
        let name = expected.name.replace(
            &hex::encode(&expected.digest[..8]),
            &hex::encode(&file.digest.0[..8]),
        );
        ensure(file.name == name, "the name of a file")?;
        ensure(
            same_table(&contents[&file.digest], content, ignored)?,
            &format!("a row of {name}"),
        )?;
    }
    Ok(())
}

fn same_table(found: &Bytes, expected: &Bytes, ignored: Option<&str>) -> io::Result<bool> {
    if found == expected {
        return Ok(true);
    }
    let found = Table::open(found.clone())?;
    let expected = Table::open(expected.clone())?;
    let same_note = |key: &&str| found.metadata(key) == expected.metadata(key);
    Ok(["format", "table", "cluster", "rest", "rests", "leaves"]
        .iter()
        .all(same_note)
        && found.has_rows_of(&expected, ignored)?)
}

fn names(epochs: &[ArchivedEpoch], ledger: &RwLock<Ledger>) -> Names {
    let mut names = Names::meet(epochs);
    names.learn(ledger);
    names
}

fn table(content: &Bytes, slice: &Slice) -> Bytes {
    range(content, slice.offset, slice.table_bytes)
}

/// The ledger accepts only slices within their file's length, which was checked when the file was read.
fn range(content: &Bytes, offset: u64, bytes: u64) -> Bytes {
    content.slice(offset as usize..(offset + bytes) as usize)
}

fn ensure(holds: bool, what: &str) -> io::Result<()> {
    holds
        .then_some(())
        .ok_or_else(|| io::Error::other(format!("{what} is wrong")))
}
