//! The reference to an archive file.

use crate::base::canonical::canonical_struct;
use crate::crypto::digest::Digest;

/// One file of an archived epoch or of a group of epochs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveFile {
    /// The file's name.
    pub name: String,
    /// The file's length in bytes.
    pub bytes: u64,
    /// The file's SHA-256 digest.
    pub digest: Digest,
}

canonical_struct!(ArchiveFile { name, bytes, digest });
