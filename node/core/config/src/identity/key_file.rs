//! Key files: one secret key each, readable only by the owner.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use ed25519_dalek::SigningKey;
use gridseal_client::key_file::{self, KEY_MAGIC, KeyFileError};
use ledger::crypto::jws::base64url;

use super::IdentityError;

/// Fills a buffer with secure random data.
pub type Fill<'a> = &'a mut dyn FnMut(&mut [u8]) -> io::Result<()>;

/// Reads the key in `path`, generating it first if the file doesn't exist.
///
/// # Errors
/// The file can't be read or written, other users can read it, or `fill` fails.
pub fn ensure_key(path: &Path, fill: Fill<'_>) -> Result<SigningKey, IdentityError> {
    if path.exists() {
        return read_key(path);
    }
    let mut seed = [0; 32];
    fill(&mut seed).map_err(|error| IdentityError::file(path, error))?;
    let key = SigningKey::from_bytes(&seed);
    write_new(
        path,
        format!("{KEY_MAGIC} {}\n", base64url(&seed)).as_bytes(),
        0o600,
    )?;
    Ok(key)
}

/// Replaces the key in `path` with a new one, and keeps the old key next to it as `….old`. Only the ledger
/// knows which key is registered, so an earlier `….old` is kept too, as `….old-1`, `….old-2` and so on.
///
/// # Errors
/// There is no key to replace, the file can't be read or written, or `fill` fails.
pub fn renew_key(path: &Path, fill: Fill<'_>) -> Result<SigningKey, IdentityError> {
    read_key(path)?;
    let next = path.with_extension("next");
    // A `.next` key that a crash left behind was never registered, so it can be deleted.
    if next.exists() {
        fs::remove_file(&next).map_err(|error| IdentityError::file(&next, error))?;
    }
    let key = ensure_key(&next, fill)?;
    let old = path.with_extension("old");
    let replace = || {
        if old.exists() {
            let number = numbered_keys(path)?
                .last_key_value()
                .map_or(0, |(number, _)| *number);
            fs::rename(
                &old,
                path.with_extension(format!("old-{}", u64::from(number) + 1)),
            )?;
        }
        // Linking and then renaming keeps a key at `path` at all times. The new key is durable before it is
        // registered.
        fs::hard_link(path, &old)?;
        fs::rename(&next, path)?;
        // If the sync fails, restore the old key, because the caller won't learn of the new one.
        sync_parent(path).inspect_err(|_| drop(fs::rename(&old, path)))
    };
    replace().map_err(|error| IdentityError::file(path, error))?;
    Ok(key)
}

/// The files in which [`renew_key`] has kept the earlier keys of `path`, newest first.
#[must_use]
pub fn earlier_key_paths(path: &Path) -> Vec<PathBuf> {
    let old = Some(path.with_extension("old")).filter(|old| old.exists());
    let numbered = numbered_keys(path).unwrap_or_default();
    old.into_iter().chain(numbered.into_values().rev()).collect()
}

/// The files `….old-N` beside `path`, by their numbers.
fn numbered_keys(path: &Path) -> io::Result<BTreeMap<u32, PathBuf>> {
    let mut numbered = BTreeMap::new();
    for entry in fs::read_dir(parent(path))? {
        let file = path.with_file_name(entry?.file_name());
        let ending = file.extension().and_then(|ending| ending.to_str());
        let number = ending.and_then(|ending| ending.strip_prefix("old-")?.parse().ok());
        if let Some(number) = number.filter(|_| file.file_stem() == path.file_stem()) {
            numbered.insert(number, file);
        }
    }
    Ok(numbered)
}

/// Reads a key file.
///
/// # Errors
/// The file can't be read, is group- or world-readable, or isn't a key file.
pub fn read_key(path: &Path) -> Result<SigningKey, IdentityError> {
    key_file::read(path).map_err(|error| match error {
        KeyFileError::Exposed { path, mode } => IdentityError::Exposed { path, mode },
        KeyFileError::Unreadable { path, what } => IdentityError::File { path, what },
    })
}

/// Fills `bytes` with randomness from the operating system, for key generation.
///
/// # Errors
/// The operating system's random source failed.
pub fn os_entropy(bytes: &mut [u8]) -> io::Result<()> {
    getrandom::fill(bytes).map_err(|error| io::Error::other(format!("no randomness: {error}")))
}

/// Creates a directory and its missing parents durably, accessible to their owner only. Existing ones keep
/// their mode.
///
/// # Errors
/// Returns any I/O error from the file system.
pub fn create_private_dir(path: &Path) -> io::Result<()> {
    use std::os::unix::fs::DirBuilderExt as _;
    let is_missing = |dir: &&Path| !dir.as_os_str().is_empty() && !dir.exists();
    let created: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    let synced = created.iter().copied().try_for_each(sync_parent);
    synced.inspect_err(|_| drop(created.iter().try_for_each(fs::remove_dir)))
}

fn parent(path: &Path) -> &Path {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

fn sync_parent(path: &Path) -> io::Result<()> {
    File::open(parent(path))?.sync_all()
}

/// Replaces `path` atomically and durably, by way of the file `next`, which a crash may have left behind.
pub(super) fn replace(path: &Path, next: &Path, content: &[u8], mode: u32) -> Result<(), IdentityError> {
    if let Err(error) = fs::remove_file(next)
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(IdentityError::file(next, error));
    }
    write_new(next, content, mode)?;

    let replaced = fs::rename(next, path).and_then(|()| sync_parent(path));
    replaced.map_err(|error| IdentityError::file(path, error))
}

/// Creates `path` with `content` atomically and durably. Never replaces an existing file.
pub(super) fn write_new(path: &Path, content: &[u8], mode: u32) -> Result<(), IdentityError> {
    let write = || -> io::Result<()> {
        let directory = path.parent().unwrap_or(Path::new("."));
        create_private_dir(directory)?;
        let draft = path.with_extension("draft");
        // A temporary file that a crash left behind was never used, so it can be deleted.
        if let Err(error) = fs::remove_file(&draft)
            && error.kind() != io::ErrorKind::NotFound
        {
            return Err(error);
        }
        let mut file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(mode)
            .open(&draft)?;
        file.write_all(content)?;
        file.sync_all()?;
        // A link, unlike a rename, fails if the name is taken.
        fs::hard_link(&draft, path)?;
        fs::remove_file(&draft)?;
        // If the sync fails, remove the file, because a retry would assume that an existing file is durable.
        sync_parent(path).inspect_err(|_| drop(fs::remove_file(path)))
    };
    write().map_err(|error| IdentityError::file(path, error))
}
