//! The checksum at the end of a snapshot.
//!
//! It only detects damage; a certificate protects against forgery. Certifying already hashes the state, so
//! newer snapshots use a CRC.

use crate::crypto::digest::hasher;
use sha256::Sha256;

/// The first snapshot version that ends in a CRC-32C.
const CRC_VERSION: u8 = 12;

/// A checksum that is being computed.
pub(crate) enum Checksum {
    Sha256(Box<Sha256>),
    Crc32c(u32),
}

impl Checksum {
    /// Starts the checksum of a snapshot of this version.
    pub(crate) fn new(version: u8) -> Checksum {
        match version {
            ..CRC_VERSION => Checksum::Sha256(Box::new(hasher("snapshot"))),
            _ => Checksum::Crc32c(0),
        }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        match self {
            Checksum::Sha256(hash) => hash.update(bytes),
            Checksum::Crc32c(crc) => *crc = crc32c::crc32c_append(*crc, bytes),
        }
    }

    pub(crate) fn finish(self) -> Vec<u8> {
        match self {
            Checksum::Sha256(hash) => hash.finalize().to_vec(),
            Checksum::Crc32c(crc) => crc.to_be_bytes().to_vec(),
        }
    }

    /// A snapshot without its checksum; `None` if it is too short, or if `check` is set and the checksum is
    /// wrong.
    pub(crate) fn strip(snapshot: &[u8], check: bool) -> Option<&[u8]> {
        let mut checksum = Checksum::new(*snapshot.first()?);
        let length = match checksum {
            Checksum::Sha256(_) => 32,
            Checksum::Crc32c(_) => 4,
        };
        let (content, stored) = snapshot.split_at(snapshot.len().checked_sub(length)?);
        if !check {
            return Some(content);
        }
        checksum.update(content);
        (checksum.finish() == stored).then_some(content)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crypto::digest::digest;

    #[test]
    fn each_version_has_its_checksum_and_detects_damage() {
        let (old, new) = (b"\x0b some state", b"\x0c some state");
        for (content, expected) in [
            (old, digest("snapshot", old).0.to_vec()),
            (new, crc32c::crc32c(new).to_be_bytes().to_vec()),
        ] {
            let mut checksum = Checksum::new(content[0]);
            content.chunks(5).for_each(|part| checksum.update(part));
            assert_eq!(checksum.finish(), expected);
            let snapshot = [&content[..], &expected].concat();
            for check in [false, true] {
                assert_eq!(Checksum::strip(&snapshot, check), Some(&content[..]));
            }
            for place in 0..snapshot.len() {
                let mut damaged = snapshot.clone();
                damaged[place] ^= 7;
                assert_eq!(Checksum::strip(&damaged, true), None, "byte {place}");
                assert_eq!(Checksum::strip(&snapshot[..place], true), None, "{place} bytes");
            }
        }
    }
}
