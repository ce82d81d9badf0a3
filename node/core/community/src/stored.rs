//! The canonical bytes of what is recorded or hashed: a version byte, then the value in the postcard wire
//! format.
//!
//! Fields and variants are encoded by position. Changing them, or any result of the billing rules, needs a
//! new version.

use ledger::Digest;
use ledger::crypto::digest::digest;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Error;

/// Appends a value, without the version.
pub(crate) fn append(value: &impl Serialize, bytes: &mut Vec<u8>) {
    postcard::to_extend(value, bytes).expect("all lists have a known length, and a vector can grow");
}

/// The version of a value that is followed by its [supplement](Stored::supplement).
const SUPPLEMENTED: u8 = 3;

/// A value with exactly one encoding.
pub trait Stored: Serialize + DeserializeOwned {
    /// The domain of its digests.
    const KIND: &'static str;
    /// Whether it has a version 2, which adds a list as the last field. A value in which that list is empty
    /// is stored as version 1.
    const IS_EXTENDED: bool = false;

    /// Whether the value needs version 2.
    fn has_extension(&self) -> bool {
        false
    }

    /// The encoding of the fields that serde skips, or nothing if they have their defaults. With it the value
    /// is stored as version 3.
    fn supplement(&self) -> Vec<u8> {
        Vec::new()
    }

    /// Sets those fields. Invalid bytes may be ignored, since decoding compares the result with them.
    fn restore(&mut self, _supplement: &[u8]) {}

    /// Returns the canonical bytes.
    fn to_bytes(&self) -> Vec<u8> {
        let version = if self.has_extension() { 2 } else { 1 };
        let mut bytes = vec![version];
        let supplement = self.supplement();
        append(self, &mut bytes);

        if !supplement.is_empty() {
            bytes[0] = SUPPLEMENTED;
            bytes.extend(supplement);
        } else if Self::IS_EXTENDED && !self.has_extension() {
            // Version 1 lacks the last field, so drop the empty list's length.
            bytes.pop();
        }
        bytes
    }

    /// Decodes canonical bytes, and refuses all others.
    fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let invalid = || Error::Encoding(format!("the bytes are not a valid {} record", Self::KIND));
        let (version, rest) = bytes.split_first().ok_or_else(invalid)?;
        if *version > SUPPLEMENTED {
            return Err(Error::Encoding(format!(
                "the {} record has version {version}, which this build can't read; upgrade it",
                Self::KIND
            )));
        }

        // The zero stands for a last field that version 1 lacks.
        let padded = [rest, &[0]].concat();
        let (mut value, supplement) = postcard::take_from_bytes::<Self>(&padded).map_err(|_| invalid())?;
        if *version == SUPPLEMENTED {
            value.restore(supplement);
        }

        // Encoding it again refuses trailing bytes, a wrong version, and any other form of the value.
        if value.to_bytes() != bytes {
            return Err(invalid());
        }
        Ok(value)
    }

    /// Returns the digest of the canonical bytes.
    fn digest(&self) -> Digest {
        digest(Self::KIND, &self.to_bytes())
    }
}
