//! The last header that this node signed, made durable before the signature is sent.
//!
//! It keeps a node from signing blocks of two chains, even after a crash and whatever it is sent. Two slots
//! are written in turn, each with a checksum and a sequence number, so a torn write never destroys the newest
//! synced slot.
//!
//! ```text
//! slot, at 0 and 4096:  magic "GSSIGND2" | sequence u64 | index u64 | header digest 32 | first u64 | CRC32C u32
//! ```
//!
//! Older builds wrote the magic `GSSIGNED` and no `first`.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use ledger::Digest;
use ledger::log::block::Header;
use raft::{Disk, DiskFile};

const DIR: &str = "signed";
const FILE: &str = "signed/last";
const MAGIC: &[u8; 8] = b"GSSIGND2";
const OLD_MAGIC: &[u8; 8] = b"GSSIGNED";
/// The size of a slot, in bytes. Each slot has its own page, so that writing one can't tear the other.
const SLOT: u64 = 4096;
const LENGTH: usize = OLD_LENGTH + 8;
const OLD_LENGTH: usize = 8 + 8 + 8 + 32 + 4;

/// A header that was signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Signed {
    /// The index of the header's block.
    pub(crate) index: u64,
    pub(crate) header: Digest,
    /// The index from which this node has signed every block.
    pub(crate) first: u64,
}

/// The contiguous range of blocks that this node verified and signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SignedRange {
    /// The index of the first signed block.
    pub(crate) first: u64,
    /// The index of the last signed block, whose header digest is `header`.
    last: u64,
    header: Digest,
}

impl SignedRange {
    /// The range described by a stored record.
    pub(crate) fn of(signed: &Signed) -> SignedRange {
        SignedRange {
            first: signed.first,
            last: signed.index,
            header: signed.header,
        }
    }

    /// Extends the range by the next verified header. After a gap (an installed snapshot) a new range starts,
    /// since this node never computed the skipped blocks.
    pub(crate) fn and(before: Option<SignedRange>, header: &Header) -> SignedRange {
        let next = SignedRange {
            first: header.index,
            last: header.index,
            header: header.digest(),
        };
        match before {
            // After a restart, the node recomputes the blocks since the newest snapshot, which the range
            // already covers.
            Some(own) if header.index <= own.last => own,
            Some(own) if header.previous == own.header => SignedRange {
                first: own.first,
                ..next
            },
            _ => next,
        }
    }

    /// Whether the block at this index is in the range.
    pub(crate) fn contains(&self, index: u64) -> bool {
        (self.first..=self.last).contains(&index)
    }

    /// The index of the last signed block.
    pub(crate) fn last(&self) -> u64 {
        self.last
    }
}

/// The on-disk record of the last signed header.
pub(crate) struct LastSigned {
    disk: Arc<dyn Disk>,
    /// The length of the file that this process has recorded in the manifest.
    required: u64,
    file: Arc<dyn DiskFile>,
    sequence: u64,
    last: Option<Signed>,
}

impl LastSigned {
    /// Reads the record, or creates an empty one.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the file has been written but no slot is readable. The last signed
    /// header is then unknown, so nothing may be signed.
    pub(crate) async fn open(disk: Arc<dyn Disk>) -> io::Result<Self> {
        disk.create_dir(DIR).await?;
        disk.open(FILE, true).await?;
        // After a failed sync, the name or the newest slot may be in the page cache only. The next write
        // would then overwrite the only durable slot.
        raft::rewrite_dir(&*disk, DIR, |name| name == "last").await?;
        let file = disk.open(FILE, false).await?;
        match newest_slot(&*file).await? {
            Some((sequence, signed)) => {
                // Repairs the other slot if it is torn, and records the file in the manifest.
                let mut record = LastSigned {
                    disk,
                    required: 0,
                    file,
                    sequence,
                    last: None,
                };
                record.put(signed).await?;
                Ok(record)
            }
            // The very first write may have been torn: it was not synced, so no signature was sent.
            None if file.size().await? > SLOT => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("{FILE}: both slots are corrupt, so the last signed block is unknown"),
            )),
            None => Ok(LastSigned {
                disk,
                required: 0,
                file,
                sequence: 0,
                last: None,
            }),
        }
    }

    /// The last signed header, if any.
    pub(crate) fn last(&self) -> Option<Signed> {
        self.last
    }

    /// Records a header as signed; when this returns, it is durable.
    ///
    /// # Errors
    /// Returns any disk error. Nothing may be signed afterwards, because it is unknown which slots are
    /// durable.
    pub(crate) async fn put(&mut self, signed: Signed) -> io::Result<()> {
        self.sequence += 1;
        let slot = slot_of(self.sequence);
        self.file
            .write_and_sync(slot, encode(self.sequence, signed))
            .await?;
        self.last = Some(signed);
        let end = slot + LENGTH as u64;
        if end > self.required {
            raft::require_file(&*self.disk, FILE, end).await?;
            self.required = end;
        }
        Ok(())
    }
}

/// Reads the last signed header without taking over the record, which the signer may be writing.
pub(crate) async fn read(disk: &dyn Disk) -> io::Result<Option<Signed>> {
    match disk.open(FILE, false).await {
        Ok(file) => Ok(newest_slot(&*file).await?.map(|(_, signed)| signed)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// The sequence number and the content of the newest intact slot.
async fn newest_slot(file: &dyn DiskFile) -> io::Result<Option<(u64, Signed)>> {
    let mut newest: Option<(u64, Signed)> = None;
    for slot in [0, SLOT] {
        let bytes = file.read_at(slot, LENGTH).await?;
        if let Some(found) = parse(&bytes)
            && newest.is_none_or(|(sequence, _)| found.0 > sequence)
        {
            newest = Some(found);
        }
    }
    Ok(newest)
}

/// The first record goes into the first slot, so that a torn one can be told from two damaged ones by the
/// size.
fn slot_of(sequence: u64) -> u64 {
    (sequence.wrapping_sub(1) % 2) * SLOT
}

fn encode(sequence: u64, signed: Signed) -> Bytes {
    let mut bytes = Vec::with_capacity(LENGTH);
    bytes.extend_from_slice(MAGIC);
    bytes.extend_from_slice(&sequence.to_be_bytes());
    bytes.extend_from_slice(&signed.index.to_be_bytes());
    bytes.extend_from_slice(&signed.header.0);
    bytes.extend_from_slice(&signed.first.to_be_bytes());
    bytes.extend_from_slice(&crc32c::crc32c(&bytes).to_be_bytes());
    bytes.into()
}

fn parse(bytes: &[u8]) -> Option<(u64, Signed)> {
    let old = bytes.starts_with(OLD_MAGIC);
    let bytes = if old { bytes.get(..OLD_LENGTH)? } else { bytes };
    let (body, crc) = bytes.split_last_chunk::<4>()?;
    let (magic, rest) = body.split_first_chunk::<8>()?;
    let (sequence, rest) = rest.split_first_chunk::<8>()?;
    let (index, rest) = rest.split_first_chunk::<8>()?;
    let (header, rest) = rest.split_first_chunk::<32>()?;
    let first = if old {
        index
    } else {
        <&[u8; 8]>::try_from(rest).ok()?
    };
    ((old || magic == MAGIC) && crc32c::crc32c(body) == u32::from_be_bytes(*crc)).then(|| {
        let signed = Signed {
            index: u64::from_be_bytes(*index),
            header: Digest(*header),
            first: u64::from_be_bytes(*first),
        };
        (u64::from_be_bytes(*sequence), signed)
    })
}

#[cfg(test)]
mod tests {
    use ledger::ClusterId;

    use super::*;

    fn signed(index: u64) -> Signed {
        Signed {
            index,
            header: Digest([u8::try_from(index).expect("small"); 32]),
            first: 1,
        }
    }

    #[test]
    fn the_record_format_of_older_builds_is_read() {
        let mut old = [&b"GSSIGNED"[..], &[0; 7], &[5], &[0; 7], &[9], &[9; 32]].concat();
        old.extend(crc32c::crc32c(&old).to_be_bytes());
        // Pad the old, shorter record to the current length.
        old.extend([0; 8]);
        let signed = Signed {
            first: 9,
            ..signed(9)
        };
        assert_eq!(parse(&old), Some((5, signed)));
        old[20] ^= 1;
        assert_eq!(parse(&old), None);
    }

    #[tokio::test]
    async fn the_newest_intact_slot_is_used() {
        let dir = tempfile::tempdir().expect("a directory");
        let disk: Arc<dyn Disk> = Arc::new(raft::FileDisk::new(dir.path()));
        let mut record = LastSigned::open(Arc::clone(&disk)).await.expect("a fresh record");
        assert_eq!(record.last(), None);
        for index in 1..=3 {
            record.put(signed(index)).await.expect("a write");
        }
        drop(record);
        assert_eq!(
            LastSigned::open(Arc::clone(&disk))
                .await
                .expect("it reopens")
                .last(),
            Some(signed(3))
        );

        // Each start rewrites the newest record, so the first slot holds sequence 5 and the second 4. With
        // the first one torn nothing is lost.
        let path = dir.path().join(FILE);
        let mut bytes = std::fs::read(&path).expect("the file");
        bytes[20] ^= 1;
        std::fs::write(&path, &bytes).expect("a write");
        assert_eq!(
            LastSigned::open(Arc::clone(&disk))
                .await
                .expect("it reopens")
                .last(),
            Some(signed(3))
        );

        // With both slots damaged, the last signed header is unknown, and opening must fail.
        bytes[4096 + 20] ^= 1;
        std::fs::write(&path, &bytes).expect("a write");
        let error = LastSigned::open(Arc::clone(&disk))
            .await
            .map(|_| ())
            .expect_err("no slot is intact");
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);

        std::fs::write(&path, vec![0; bytes.len()]).expect("a write");
        assert!(
            LastSigned::open(disk).await.is_err(),
            "a zeroed record is not a new one"
        );
    }

    fn header(index: u64, previous: Digest) -> Header {
        Header {
            cluster: ClusterId::default(),
            index,
            count: 1,
            root: Digest::default(),
            previous,
            state: Digest::default(),
            voters: Digest::default(),
        }
    }

    #[test]
    fn the_signed_range_covers_only_consecutive_blocks() {
        let first = header(10, Digest([7; 32]));
        let second = header(14, first.digest());
        let own = [&first, &second]
            .into_iter()
            .fold(None, |own, header| Some(SignedRange::and(own, header)));
        let own = own.expect("two blocks");
        let within = |own: &SignedRange| [9, 10, 12, 14, 15].map(|index| own.contains(index));
        assert_eq!(within(&own), [false, true, true, true, false]);
        let recorded = Signed {
            index: 14,
            header: second.digest(),
            first: 10,
        };
        assert_eq!(
            SignedRange::of(&recorded),
            own,
            "after a start it vouches for as much"
        );
        // After installing a snapshot up to index 90, the next block doesn't follow the last one that this
        // node computed.
        let beyond = header(95, Digest([8; 32]));
        let own = SignedRange::and(Some(own), &beyond);
        assert_eq!(
            [14, 60, 95].map(|index| own.contains(index)),
            [false, false, true]
        );
        assert_eq!(own.last(), 95);
        // Recomputing a block after a restart leaves the range unchanged.
        assert_eq!(SignedRange::and(Some(own), &second), own);
    }
}
