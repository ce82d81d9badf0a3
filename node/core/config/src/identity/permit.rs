//! The permit to found a cluster: a file beside a node's key, with that key's public half.
//!
//! Keys and a genesis look the same before a cluster's first start and after the loss of all its disks. The
//! permit tells them apart, because it is written only together with the key, and the node deletes it once its
//! log has an entry.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use ed25519_dalek::SigningKey;
use ledger::Genesis;

use super::key_file::{Fill, ensure_key, read_key, replace};
use super::{IdentityError, key_x, parse_key_x, public};

/// The name of the file.
pub const PERMIT: &str = "founding-permit";

/// The permit that belongs to the node's key in this file.
#[must_use]
pub fn permit_path(key_file: &Path) -> PathBuf {
    key_file.with_file_name(PERMIT)
}

/// Reads a node's key. If there is none, creates it with its permit.
///
/// # Errors
/// As [`ensure_key`].
pub fn ensure_node_key(path: &Path, fill: Fill<'_>) -> Result<SigningKey, IdentityError> {
    if path.exists() {
        return read_key(path);
    }
    let mut seed = [0; 32];
    fill(&mut seed).map_err(|error| IdentityError::file(path, error))?;

    // The permit comes first, because repeating an interrupted command writes none for a key that exists.
    let permit = permit_path(path);
    let text = key_x(&public(&SigningKey::from_bytes(&seed))) + "\n";
    replace(&permit, &permit.with_extension("next"), text.as_bytes(), 0o600)?;
    ensure_key(path, &mut |bytes| {
        bytes.copy_from_slice(&seed);
        Ok(())
    })
}

/// Whether the node with this key file may found the cluster. A key that was made to replace a lost one has a
/// permit too, but isn't in the genesis.
///
/// # Errors
/// The permit exists and can't be read.
pub fn has_permit(key_file: &Path, genesis: &Genesis) -> Result<bool, IdentityError> {
    let path = permit_path(key_file);
    let text = match fs::read(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(IdentityError::file(&path, error)),
    };

    let permitted = parse_key_x(String::from_utf8_lossy(&text).trim());
    Ok(permitted.is_ok_and(|permitted| genesis.nodes.iter().any(|(_, key)| *key == permitted)))
}
