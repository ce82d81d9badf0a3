//! The records of a kept log, and the chunks that hold them.
//!
//! A record is its log index, a tag and its content, in the ledger's canonical encoding. A chunk is a run of
//! records in gzip.

use std::collections::BTreeSet;
use std::io::{self, Read as _, Write as _};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use ledger::NodeId;
use ledger::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use ledger::log::generation::{Cosignatures, Recovery};
use raft::Payload;

/// The uncompressed size in bytes at which a chunk ends, after the record that reaches it. All nodes thus
/// write the same chunks.
pub(super) const CHUNK_BYTES: usize = 1 << 20;
/// The maximum uncompressed size of a chunk, in bytes. It allows for the few entries by which a chunk exceeds
/// `CHUNK_BYTES`.
const MAX_BYTES: u64 = 32 << 20;
/// The minimum size of a record in bytes: its index and its tag.
pub(super) const MIN_BYTES: usize = 9;
/// The maximum number of records in a chunk: about twice the number of minimal records that fill one.
const MAX_RECORDS: usize = 250_000;

/// The change of the ledger at one log index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// A committed log entry.
    Entry(Payload),
    /// The start of a new generation.
    Recovery(Box<Recovery>, Cosignatures),
}

impl Record {
    /// Encodes the record for this index.
    pub fn encode(&self, index: u64) -> Vec<u8> {
        let mut out = Encoder::new();
        out.uint(index);
        match self {
            Record::Entry(Payload::Blank) => out.byte(0),
            Record::Entry(Payload::App(bytes)) => {
                out.byte(1);
                out.count(bytes.len());
                out.raw(bytes);
            }
            Record::Entry(Payload::Membership(configs)) => {
                out.byte(2);
                configs.encode(&mut out);
            }
            Record::Recovery(recovery, cosignatures) => {
                out.byte(3);
                recovery.encode(&mut out);
                cosignatures.encode(&mut out);
            }
        }
        out.into_bytes()
    }

    fn decode(from: &mut Decoder<'_>) -> Result<(u64, Record), DecodeError> {
        let index = from.uint()?;
        let record = match from.byte()? {
            0 => Record::Entry(Payload::Blank),
            1 => {
                let length = from.count()?;
                Record::Entry(Payload::App(Bytes::copy_from_slice(from.raw(length)?)))
            }
            2 => Record::Entry(Payload::Membership(Vec::<BTreeSet<NodeId>>::decode(from)?)),
            3 => Record::Recovery(Box::new(Canonical::decode(from)?), Canonical::decode(from)?),
            _ => {
                return Err(DecodeError::Invalid {
                    what: "kind of record",
                });
            }
        };
        Ok((index, record))
    }
}

/// Compresses encoded records into a chunk.
///
/// # Errors
/// Compression failed.
pub(crate) fn pack(records: &[Bytes]) -> io::Result<Bytes> {
    let mut out = GzEncoder::new(Vec::new(), Compression::new(3));
    records.iter().try_for_each(|record| out.write_all(record))?;
    Ok(out.finish()?.into())
}

/// The records of a chunk, each with its index.
///
/// # Errors
/// The chunk is damaged or too large.
pub fn unpack(chunk: &[u8]) -> io::Result<Vec<(u64, Record)>> {
    let mut bytes = Vec::new();
    GzDecoder::new(chunk)
        .take(MAX_BYTES + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(io::Error::other("it unpacks to more than 32 MiB"));
    }
    let mut from = Decoder::new(&bytes);
    let mut records = Vec::new();
    while from.remaining() > 0 {
        if records.len() == MAX_RECORDS {
            return Err(io::Error::other(format!(
                "it has more than {MAX_RECORDS} records"
            )));
        }
        records.push(Record::decode(&mut from).map_err(io::Error::other)?);
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;
    use phrases::{Says as _, phrase};
    use proptest::prelude::*;

    fn records() -> Vec<(u64, Record)> {
        let payloads = [
            Payload::Membership(vec![[1, 2].into(), [2].into()]),
            Payload::Blank,
            Payload::App("entry".into()),
        ];
        (0..).zip(payloads.map(Record::Entry)).collect()
    }

    fn encoded() -> Vec<Bytes> {
        records()
            .iter()
            .map(|(index, record)| record.encode(*index).into())
            .collect()
    }

    #[test]
    fn a_chunk_round_trips_and_a_truncated_one_is_refused() {
        let chunk = pack(&encoded()).expect("in memory");
        assert_eq!(unpack(&chunk).expect("intact"), records());
        assert!((1..chunk.len()).all(|length| unpack(&chunk[..length]).is_err()));
    }

    #[test]
    fn a_chunk_that_decompresses_beyond_the_limits_is_refused() {
        for (bytes, expected) in [
            (9 * (MAX_RECORDS + 1), phrase!("250000 records")),
            (33 << 20, phrase!("32 MiB")),
        ] {
            let chunk = pack(&[vec![0; bytes].into()]).expect("in memory");
            assert!(
                unpack(&chunk).is_err_and(|error| error.to_string().says(expected)),
                "{expected}"
            );
        }
    }

    proptest! {
        #[test]
        fn a_changed_byte_is_refused_or_gives_other_records(place in any::<prop::sample::Index>(), change in 1..=255u8) {
            let mut bytes = encoded().concat();
            *place.get_mut(&mut bytes) ^= change;
            let chunk = pack(&[bytes.into()]).expect("in memory");
            prop_assert_ne!(unpack(&chunk).ok(), Some(records()));
        }
    }
}
