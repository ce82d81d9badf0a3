//! Finds and writes the files of bills and invoices. They show when people are at home, and their bank
//! accounts, so only their owner can read new ones.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// The extension of a file that is still being written.
pub(crate) const PARTIAL: &str = "partial";

/// A file or folder that can't be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {why}", path.display())]
pub struct FileError {
    /// As the user has named it.
    pub path: PathBuf,
    /// What is wrong with it.
    pub why: String,
}

pub(crate) fn at<Why: Display>(path: &Path) -> impl Fn(Why) -> FileError {
    move |why| FileError {
        path: path.to_owned(),
        why: why.to_string(),
    }
}

/// The folder in which a file lies; `None` for standard input.
pub fn folder_of(file: &Path) -> Option<&Path> {
    if file == Path::new("-") {
        return None;
    }
    match file.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => Some(folder),
        _ => Some(Path::new(".")),
    }
}

/// Whether both paths lead to the same existing file.
pub fn is_same(one: &Path, other: &Path) -> bool {
    one.canonicalize()
        .is_ok_and(|one| other.canonicalize().is_ok_and(|other| one == other))
}

/// The regular and complete files directly in a folder, by name.
pub(crate) fn files_in(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_file() && path.extension().is_none_or(|ending| ending != PARTIAL) {
            files.push(path);
        }
    }

    files.sort();
    Ok(files)
}

/// Creates a file that only its owner can read.
fn create_private(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(content)
}

/// Writes all files under temporary names before it renames any, so that a full disk leaves the old ones as
/// they were.
pub fn write_together(files: &[(&Path, &[u8])]) -> Result<(), FileError> {
    let partial = |path: &Path| path.with_added_extension(PARTIAL);
    let remove_partials = || {
        for (path, _) in files {
            let _ = fs::remove_file(partial(path));
        }
    };
    let write = || {
        for &(path, content) in files {
            create_private(&partial(path), content).map_err(at(path))?;
        }
        for &(path, _) in files {
            fs::rename(partial(path), path).map_err(at(path))?;
        }
        Ok(())
    };

    // What an interrupted command has left may be readable by others.
    remove_partials();
    write().inspect_err(|_| remove_partials())
}

impl causes::Explain for FileError {
    fn explain(&self) -> causes::Failure {
        causes::Failure::usage(self.to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn only_the_owner_can_read_a_file_whatever_it_replaces() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("bill.txt");
        for old in [path.clone(), path.with_added_extension(PARTIAL)] {
            fs::write(&old, "old").expect("written");
            fs::set_permissions(&old, fs::Permissions::from_mode(0o644)).expect("opened to all");
        }

        write_together(&[(&path, b"new")]).expect("written");

        assert_eq!(fs::read(&path).expect("the file"), b"new");
        assert_eq!(
            path.metadata().expect("the file").permissions().mode() & 0o777,
            0o600
        );
    }
}
