//! Bounds the memory of a replay: old sealed epochs move to a scratch file, and come back for late values.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use ledger::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use ledger::state::archive::{ArchiveFile, ArchivedEpoch, BlockLeaves, EvictionPolicy, Row, SealRow};
use ledger::{Digest, Epoch, Label, Ledger};

pub(super) struct Spill {
    file: File,
    end: u64,
    policy: EvictionPolicy,
    places: BTreeMap<Epoch, Place>,
    /// The leaves of the blocks that epochs share, which are written once.
    shared_blocks: BTreeMap<u64, Place>,
}

/// A range of the scratch file.
#[derive(Clone, Copy)]
struct Place {
    offset: u64,
    length: usize,
}

impl Spill {
    pub(super) fn new(file: File, policy: EvictionPolicy) -> Spill {
        Spill {
            file,
            end: 0,
            policy,
            places: BTreeMap::new(),
            shared_blocks: BTreeMap::new(),
        }
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<Place> {
        let place = Place {
            offset: self.end,
            length: bytes.len(),
        };
        self.file.write_all_at(bytes, self.end)?;
        self.end += bytes.len() as u64;
        Ok(place)
    }

    fn read(&self, place: Place) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; place.length];
        self.file.read_exact_at(&mut bytes, place.offset)?;
        Ok(bytes)
    }

    /// Evicts every epoch that the policy selects.
    pub(super) fn evict(&mut self, ledger: &mut Ledger) -> io::Result<()> {
        while let Some(epoch) = ledger.evictable(&self.policy) {
            let Some(archived) = ledger.snapshot_epoch(epoch) else {
                break;
            };
            let mut archived = archived.scan();
            ledger.add_leaves(&mut archived);

            for (block, leaves) in archived.shared_blocks() {
                if !self.shared_blocks.contains_key(&block) {
                    let place = self.append(&leaves.to_bytes())?;
                    self.shared_blocks.insert(block, place);
                }
            }
            let place = self.append(&encode(&archived))?;
            self.places.insert(epoch, place);

            // `evict` requires a file reference. A placeholder will do, because the epoch is read back from
            // the spill file.
            let file = ArchiveFile {
                name: String::new(),
                bytes: 0,
                digest: Digest::ZERO,
            };
            if !ledger.evict(&archived, vec![file]) {
                break;
            }
        }
        Ok(())
    }

    /// The statements of an evicted epoch; none for any other.
    pub(super) fn rows(&self, epoch: Epoch) -> io::Result<Vec<(Row, Option<Label>)>> {
        let Some(&place) = self.places.get(&epoch) else {
            return Ok(Vec::new());
        };
        let bytes = self.read(place)?;
        list(&mut Decoder::new(&bytes), decode_row).map_err(io::Error::other)
    }

    /// Loads an evicted epoch back into the ledger.
    pub(super) fn load(&mut self, ledger: &mut Ledger, epoch: Epoch) -> io::Result<()> {
        let missing = || io::Error::other(format!("epoch {epoch} is not in the scratch file"));
        let place = self.places.remove(&epoch).ok_or_else(missing)?;
        let bytes = self.read(place)?;

        let mut from = Decoder::new(&bytes);
        let rows = list(&mut from, decode_row).map_err(io::Error::other)?;
        let seals = list(&mut from, decode_seal).map_err(io::Error::other)?;
        let mut leaves = BlockLeaves::new();
        for block in Vec::<u64>::decode(&mut from).map_err(io::Error::other)? {
            let stored = self.read(*self.shared_blocks.get(&block).ok_or_else(missing)?)?;
            leaves.insert(block, Canonical::from_bytes(&stored).map_err(io::Error::other)?);
        }

        let rest = &bytes[bytes.len() - from.remaining()..];
        let archived = ArchivedEpoch::restore(
            ledger.bounds(),
            epoch,
            rows.into_iter(),
            seals.into_iter(),
            rest,
            &leaves,
        );
        ledger.load(&archived.map_err(io::Error::other)?);
        Ok(())
    }
}

fn encode(archived: &ArchivedEpoch) -> Vec<u8> {
    let mut out = Encoder::new();
    out.count(archived.rows().count());
    for row in archived.rows() {
        out.uint(row.index);
        for number in [row.position, row.from, row.to, row.subject] {
            out.raw(&number.to_be_bytes());
        }
        out.int(row.energy);
        out.int(row.co2eq);
        out.byte(row.kind);
        out.optional(archived.label(&row));
    }
    let seals: Vec<SealRow> = archived.seals().collect();
    out.count(seals.len());
    for seal in seals {
        seal.asset.encode(&mut out);
        seal.record.encode(&mut out);
        seal.frontier.encode(&mut out);
    }
    Vec::from_iter(archived.shared_blocks().map(|(block, _)| block)).encode(&mut out);
    out.raw(&archived.rest_without_leaves());
    out.into_bytes()
}

fn list<T>(
    from: &mut Decoder<'_>,
    item: fn(&mut Decoder<'_>) -> Result<T, DecodeError>,
) -> Result<Vec<T>, DecodeError> {
    (0..from.count()?).map(|_| item(from)).collect()
}

fn decode_row(from: &mut Decoder<'_>) -> Result<(Row, Option<Label>), DecodeError> {
    let number = |from: &mut Decoder<'_>| from.array().map(u32::from_be_bytes);
    let row = Row {
        index: from.uint()?,
        position: number(from)?,
        from: number(from)?,
        to: number(from)?,
        subject: number(from)?,
        energy: from.int()?,
        co2eq: from.int()?,
        kind: from.byte()?,
    };
    Ok((row, Canonical::decode(from)?))
}

fn decode_seal(from: &mut Decoder<'_>) -> Result<SealRow, DecodeError> {
    Ok(SealRow {
        asset: Canonical::decode(from)?,
        record: Canonical::decode(from)?,
        frontier: Canonical::decode(from)?,
    })
}
