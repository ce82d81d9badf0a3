//! The canonical bytes of what is recorded or hashed: a version byte, then the value in the postcard wire format.
//!
//! Fields and variants are encoded by position. Changing them, or any result of the billing rules, needs a new version.

use ledger::Digest;
use ledger::crypto::digest::digest;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Error;

/// Appends a value, without the version.
pub(crate) fn append(value: &impl Serialize, bytes: &mut Vec<u8>) {
    postcard::to_io(value, bytes).expect("all lists have a known length, and a vector can grow");
}

/// A value with exactly one encoding.
pub trait Stored: Serialize + DeserializeOwned {
    /// The domain of its digests.
    const KIND: &'static str;
    /// Whether it has a version 2, which adds a list as the last field. A value in which that list is empty is stored as version 1.
    const IS_EXTENDED: bool = false;

    /// Whether that list has entries.
    fn has_extension(&self) -> bool {
        false
    }

    /// Returns the canonical bytes.
    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = vec![1 + u8::from(self.has_extension())];
        append(self, &mut bytes);
        if Self::IS_EXTENDED && !self.has_extension() {
            // The empty list's length.
            bytes.pop();
        }
        bytes
    }

    /// Decodes canonical bytes, and refuses all others.
    fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let invalid = || Error::Encoding(format!("the bytes are not a valid {} record", Self::KIND));
        let (version, rest) = bytes.split_first().ok_or_else(invalid)?;
        let newest = 1 + u8::from(Self::IS_EXTENDED);
        if *version > newest {
            return Err(Error::Encoding(format!(
                "the {} record has version {version}, but this build reads only up to version {newest}",
                Self::KIND
            )));
        }
        let empty_list: &[u8] = if *version < newest { &[0] } else { &[] };
        let value: Self = postcard::from_bytes(&[rest, empty_list].concat()).map_err(|_| invalid())?;
        (value.to_bytes() == bytes).then_some(value).ok_or_else(invalid)
    }

    /// Returns the digest of the canonical bytes.
    fn digest(&self) -> Digest {
        digest(Self::KIND, &self.to_bytes())
    }
}
