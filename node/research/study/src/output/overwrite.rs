//! Keeps results from replacing or deleting the study's inputs, or any file that no study has written.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use super::manifest::{self, Manifest};
use super::{line_quarters, used_series, used_trades};
use crate::input::community::trades::USED_TABLE;
use crate::{Error, Study, digest};

/// Lists the files of a run while it writes them and they have no manifest, so that the next run can replace
/// those of an interrupted one.
const UNFINISHED: &str = "manifest.partial";

/// The tables and the other files that a study writes or removes, and that its manifest lists.
const TABLES: [&str; 6] = [
    "variants",
    "members",
    "quarters",
    "flows",
    "member_quarters",
    line_quarters::NAME,
];
const FILES: [&str; 4] = [
    manifest::FILE,
    manifest::TERMS,
    manifest::REPORT,
    used_series::FILE,
];
/// The files of a certification, besides its bills. They can outlive the manifest that they belong to.
const CERTIFICATION: [&str; 3] = [manifest::ORDERS, "certificates.ndjson", "certificates.partial"];

/// A folder whose results may be replaced. If it is dropped, the folder stays marked as unfinished.
pub(crate) struct Claim {
    marker: PathBuf,
}

impl Claim {
    /// Refuses a folder in which an input of the study, or another file of the user's, has the name of a
    /// result.
    pub(crate) fn new(study: &Study, folder: &Path) -> Result<Claim, Error> {
        let mut listed = Vec::from(FILES.map(str::to_owned));
        listed.extend(TABLES.into_iter().flat_map(table_files));
        let mut unlisted = Vec::from(CERTIFICATION.map(str::to_owned));
        unlisted.extend(table_files(manifest::BILLS));
        for attached in &study.values.sources.attached {
            unlisted.extend(
                attached
                    .file_name()
                    .map(|name| name.to_string_lossy().into_owned()),
            );
        }

        let trades = table_files(USED_TABLE);
        let names = listed.iter().chain(&unlisted).chain(&trades);
        check_inputs(study, &Vec::from_iter(names.map(|name| folder.join(name))))?;

        let earlier = Earlier::read(folder);
        if used_trades::exists(study) || earlier.lists(&trades[0]) {
            listed.extend(trades);
        }
        // In a study's folder, a file with such a name is taken to be left over from an older run.
        unlisted.retain(|name| !earlier.exists() || earlier.lists(name));
        listed.extend(unlisted);

        let is_foreign = |name: &&String| folder.join(name).is_file() && !earlier.wrote(name);
        let foreign = Vec::from_iter(listed.iter().filter(is_foreign).cloned());
        if !foreign.is_empty() {
            return Err(Error::ForeignFiles {
                folder: folder.to_owned(),
                names: foreign,
            });
        }

        manifest::write(folder, UNFINISHED, &listed.join("\n"))?;
        Ok(Claim {
            marker: folder.join(UNFINISHED),
        })
    }

    /// Removes the mark, once the manifest lists the results.
    pub(crate) fn finish(self) -> Result<(), Error> {
        std::fs::remove_file(&self.marker).map_err(|error| Error::File(self.marker, error.into()))
    }
}

fn table_files(table: &str) -> [String; 2] {
    ["csv", "parquet"].map(|extension| format!("{table}.{extension}"))
}

/// What the last study in a folder has written.
struct Earlier<'a> {
    folder: &'a Path,
    /// The files of an interrupted run.
    unfinished: BTreeSet<String>,
    manifest: Option<Manifest>,
    manifest_digest: String,
}

impl<'a> Earlier<'a> {
    fn read(folder: &'a Path) -> Self {
        let unfinished = manifest::read(folder, UNFINISHED).unwrap_or_default();
        let text = manifest::read(folder, manifest::FILE).unwrap_or_default();
        Earlier {
            folder,
            unfinished: unfinished.lines().map(str::to_owned).collect(),
            manifest: serde_json::from_str(&text).ok(),
            manifest_digest: digest::of_bytes(text.as_bytes()),
        }
    }

    fn exists(&self) -> bool {
        self.manifest.is_some() || !self.unfinished.is_empty()
    }

    fn lists(&self, name: &str) -> bool {
        self.manifest
            .as_ref()
            .is_some_and(|manifest| manifest.files.contains_key(name))
    }

    /// Whether a file is as that study left it.
    fn wrote(&self, name: &str) -> bool {
        if self.unfinished.contains(name) {
            return true;
        }
        let Some(manifest) = &self.manifest else {
            return false;
        };

        let found = match name {
            manifest::FILE => return true,
            manifest::REPORT => manifest.report_digest(self.folder, &self.manifest_digest),
            _ => digest::of_file(&self.folder.join(name)),
        };
        found.is_ok_and(|found| manifest.files.get(name) == Some(&found))
    }
}

fn check_inputs(study: &Study, outputs: &[PathBuf]) -> Result<(), Error> {
    let inputs = study.input_files();
    let Some(input) = overwritten_input(&inputs, outputs) else {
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
