//! Reads the key files that `gridseal keys` writes.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use causes::Command;
use ed25519_dalek::SigningKey;
use ledger::crypto::jws::base64url_decode;

/// The first word of a key file, which prevents mistaking another file for one.
#[doc(hidden)]
pub const KEY_MAGIC: &str = "gridseal-ed25519-secret-v1";

/// Why a key file can't be used.
#[derive(Debug, thiserror::Error)]
pub enum KeyFileError {
    /// The file can't be read or parsed.
    #[error("{}: {what}", path.display())]
    Unreadable {
        /// The key file.
        path: PathBuf,
        /// A description of the error.
        what: String,
    },
    /// Other users have access to the file.
    #[error("{}: others can read this key (mode {mode:o}); run: chmod 600 {}", path.display(), path.display())]
    Exposed {
        /// The key file.
        path: PathBuf,
        /// The file's permission bits.
        mode: u32,
    },
}

/// Reads a secret key, for [`Client::with_key`](crate::Client::with_key).
///
/// # Errors
/// The file can't be read, is group- or world-readable, or isn't a key file.
pub fn read(path: &Path) -> Result<SigningKey, KeyFileError> {
    let unreadable = |what: &dyn std::fmt::Display| KeyFileError::Unreadable {
        path: path.to_owned(),
        what: what.to_string(),
    };
    let metadata = fs::metadata(path).map_err(|error| unreadable(&error))?;
    let mode = metadata.permissions().mode() & 0o777;
    if mode & 0o077 != 0 {
        let path = path.to_owned();
        return Err(KeyFileError::Exposed { path, mode });
    }
    let text = fs::read_to_string(path).map_err(|error| unreadable(&error))?;
    let seed = text
        .trim_end()
        .strip_prefix(KEY_MAGIC)
        .and_then(|rest| base64url_decode(rest.trim_start()))
        .and_then(|bytes| <[u8; 32]>::try_from(bytes).ok())
        .ok_or_else(|| unreadable(&format!("not a key file of `{}`", Command::new("keys"))))?;
    Ok(SigningKey::from_bytes(&seed))
}
