//! The archive's sections of a snapshot.
//!
//! From version 16 on they have an entry for each run of epochs with the same files, which is a day if that
//! is small. Earlier versions have one for each epoch, and are still written while older builds may read
//! them. No checkpoint's digest covers these sections.

use super::asset_bitmap::AssetBitmap;
use super::file::ArchiveFile;
use super::group::{Extent, Group, Groups, Placement, Slice};
use super::{Archive, ArchivedEpochRef};
use crate::base::canonical::{Canonical, Decoder, Encoder};
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::state::snapshot::{BEFORE_ARCHIVE_RUNS, SnapshotError, inconsistent};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Archive {
    /// Encodes the references to archived epochs without their digests, and the counts of archived leaves.
    pub(crate) fn encode(&self, version: u8, out: &mut Encoder) {
        let mut previous: Option<&ArchivedEpochRef> = None;
        if version > BEFORE_ARCHIVE_RUNS {
            out.count(self.epochs.runs().count());
            for (first, reference, digests) in self.epochs.runs() {
                first.encode(out);
                out.count(digests.len());
                let has_other_files = previous.is_none_or(|previous| previous.files != reference.files);
                out.optional(has_other_files.then_some(&reference.files));
                reference
                    .bitmap
                    .encode(previous.map(|previous| &previous.bitmap), out);
                previous = Some(reference);
            }
        } else {
            out.count(self.epochs.len());
            for (epoch, reference, _) in self.epochs.iter() {
                epoch.encode(out);
                reference.files.encode(out);
                reference
                    .bitmap
                    .encode(previous.map(|previous| &previous.bitmap), out);
                previous = Some(reference);
            }
        }
        self.leaves.encode(out);
    }

    pub(crate) fn decode(version: u8, from: &mut Decoder<'_>) -> Result<Archive, SnapshotError> {
        let mut archive = Archive::default();
        let mut previous: Option<ArchivedEpochRef> = None;
        for _ in 0..from.count()? {
            let first = Epoch::decode(from)?;
            let (len, files) = if version > BEFORE_ARCHIVE_RUNS {
                (from.count()?, Canonical::decode(from)?)
            } else {
                (1, Some(Canonical::decode(from)?))
            };

            // Each epoch's digest follows later, so a short snapshot can't claim much memory.
            if version > BEFORE_ARCHIVE_RUNS && archive.epochs.len() + len > from.remaining() {
                return Err(inconsistent("number of archived epochs"));
            }

            let files = files.or_else(|| Some(Arc::clone(&previous.as_ref()?.files)));
            let reference = ArchivedEpochRef {
                files: files.ok_or(inconsistent("files of archived epochs"))?,
                bitmap: AssetBitmap::decode(previous.as_ref().map(|previous| &previous.bitmap), from)?,
            };
            let reference = reference.sharing_with(previous.as_ref());
            for epoch in run_after(archive.epochs.last_epoch(), first, len)? {
                archive.epochs.insert(epoch, reference.clone(), None);
            }
            previous = Some(reference);
        }

        archive.epochs.shrink();
        archive.leaves = Canonical::decode(from)?;
        Ok(archive)
    }
}

impl Groups {
    /// Epochs refer to their group by its position in the list of files.
    pub(crate) fn encode(&self, version: u8, out: &mut Encoder) {
        out.count(self.written.len());
        self.written.values().for_each(|group| group.files.encode(out));
        let positions: BTreeMap<&Epoch, u32> = self.written.keys().zip(0..).collect();

        if version > BEFORE_ARCHIVE_RUNS {
            out.count(self.parts.runs().count());
            for (first, placement, extents) in self.parts.runs() {
                first.encode(out);
                positions[&placement.group].encode(out);
                placement.slices.encode(out);
                encode_extents(extents, out);
            }
        } else {
            out.count(self.parts.len());
            for (epoch, placement, extent) in self.parts.iter() {
                epoch.encode(out);
                positions[&placement.group].encode(out);
                placement.slices.encode(out);
                extent.encode(out);
            }
        }
        self.released.encode(out);
    }

    pub(crate) fn decode(version: u8, from: &mut Decoder<'_>) -> Result<Groups, SnapshotError> {
        let files = Vec::<Arc<[ArchiveFile]>>::decode(from)?;
        let mut groups = Groups::default();
        let mut first_epochs = BTreeMap::new();
        for _ in 0..from.count()? {
            let first = Epoch::decode(from)?;
            let position = u32::decode(from)?;
            let slices = Arc::<[Slice]>::decode(from)?;
            let extents = if version > BEFORE_ARCHIVE_RUNS {
                decode_extents(from)?
            } else {
                vec![Extent::decode(from)?]
            };

            let files = files.get(position as usize).filter(|files| fit(&slices, files));
            let files = files.ok_or(inconsistent("groups of archived epochs"))?;
            let group = *first_epochs.entry(position).or_insert(first);
            let epochs = run_after(groups.parts.last_epoch(), first, extents.len())?;
            for (epoch, extent) in epochs.into_iter().zip(extents) {
                let slices = Arc::clone(&slices);
                groups.parts.insert(epoch, Placement { group, slices }, extent);

                let files = Arc::clone(files);
                groups.written.insert(group, Group { files, last: epoch });
            }
        }

        if groups.written.len() != files.len() {
            return Err(inconsistent("groups of archived epochs"));
        }
        groups.parts.shrink();
        groups.released = Canonical::decode(from)?;
        Ok(groups)
    }
}

/// The `len` epochs from `first` on, which must follow all that were read before.
fn run_after(newest: Option<Epoch>, first: Epoch, len: usize) -> Result<Vec<Epoch>, SnapshotError> {
    let epochs = Vec::from_iter((first.get()..).take(len).flat_map(Epoch::new));
    if newest >= Some(first) || epochs.is_empty() || epochs.len() < len {
        return Err(inconsistent("order of archived epochs"));
    }
    Ok(epochs)
}

/// Whether there is one slice within each file.
fn fit(slices: &[Slice], files: &[ArchiveFile]) -> bool {
    let is_inside = |(slice, file): (&Slice, &ArchiveFile)| {
        slice.table_bytes <= slice.bytes && slice.offset.saturating_add(slice.bytes) <= file.bytes
    };
    slices.len() == files.len() && slices.iter().zip(files).all(is_inside)
}

/// Only clearings and approvals make the rests of a compact group differ, so a repeated one is omitted.
fn encode_extents(extents: &[Extent], out: &mut Encoder) {
    out.count(extents.len());
    let mut previous = None;
    for extent in extents {
        extent.statements.encode(out);
        extent.block.encode(out);
        out.optional((previous != Some(extent.rest)).then_some(&extent.rest));
        previous = Some(extent.rest);
    }
}

fn decode_extents(from: &mut Decoder<'_>) -> Result<Vec<Extent>, SnapshotError> {
    let mut extents = Vec::<Extent>::new();
    for _ in 0..from.count()? {
        let statements = u64::decode(from)?;
        let block = u64::decode(from)?;
        let rest = Option::<Digest>::decode(from)?.or(extents.last().map(|previous| previous.rest));
        extents.push(Extent {
            statements,
            block,
            rest: rest.ok_or(inconsistent("groups of archived epochs"))?,
        });
    }
    Ok(extents)
}
