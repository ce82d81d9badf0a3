//! Keeps results from replacing or deleting the files that they were computed from.

use std::io;
use std::path::{Path, PathBuf};

use super::{line_quarters, manifest, used_series};
use crate::input::community::trades::USED_TABLE;
use crate::{Error, Study};

/// The tables that a study or its certification writes or removes.
const TABLES: [&str; 8] = [
    "variants",
    "members",
    "quarters",
    "flows",
    "member_quarters",
    line_quarters::NAME,
    USED_TABLE,
    manifest::BILLS,
];
/// The other such files.
const FILES: [&str; 7] = [
    manifest::FILE,
    manifest::TERMS,
    manifest::REPORT,
    manifest::ORDERS,
    used_series::FILE,
    "certificates.ndjson",
    "certificates.partial",
];

/// Refuses a folder of results in which an input of the study has the name of a result.
pub(crate) fn check(study: &Study, folder: &Path) -> Result<(), Error> {
    let mut outputs = Vec::from(FILES.map(|name| folder.join(name)));
    for table in TABLES {
        outputs.extend(["csv", "parquet"].map(|extension| folder.join(table).with_extension(extension)));
    }
    for attached in &study.values.sources.attached {
        outputs.extend(attached.file_name().map(|name| folder.join(name)));
    }

    let inputs = study.input_files();
    let Some(input) = overwritten_input(&inputs, &outputs) else {
        return Ok(());
    };
    let why = io::Error::other(
        "the study reads this file, and its results would replace or delete it; nothing was written. Choose another folder for the \
         results, or rename the file",
    );
    Err(Error::File(input.to_owned(), why.into()))
}

/// The first input that is also one of the outputs, under whichever path or link.
pub fn overwritten_input<'a>(inputs: &'a [PathBuf], outputs: &[PathBuf]) -> Option<&'a Path> {
    let existing: Vec<_> = outputs.iter().filter_map(|path| identity(path)).collect();
    let mut inputs = inputs.iter().map(PathBuf::as_path);
    inputs.find(|input| identity(input).is_some_and(|file| existing.contains(&file)))
}

/// What all paths of a regular file have in common. Writing to a terminal or a pipe destroys nothing.
#[cfg(unix)]
fn identity(path: &Path) -> Option<(u64, u64)> {
    use std::os::unix::fs::MetadataExt as _;

    let file = path.metadata().ok()?;
    file.is_file().then(|| (file.dev(), file.ino()))
}

#[cfg(not(unix))]
fn identity(path: &Path) -> Option<PathBuf> {
    path.canonicalize().ok().filter(|path| path.is_file())
}
