//! Expands wildcards, and records what a study was computed from, for the manifest. Files are hashed in the
//! background.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, LazyLock};

use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization as _;

use crate::{CommunityError, Error, digest};

/// A file that a study has read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct InputFile {
    /// `meters`, `layout`, `series`, `schedule`, `bids`, `forecast` or `trades`.
    pub(crate) kind: String,
    /// Relative to the community file, unless that names it by an absolute path.
    pub(crate) path: String,
    /// `None` for what can be read only once, such as a pipe.
    pub(crate) sha256: Option<String>,
}

type Hashed = Result<Vec<InputFile>, (PathBuf, String)>;
/// Waits for a thread when it is first used.
type Pending = LazyLock<Hashed, Box<dyn FnOnce() -> Hashed + Send>>;

/// The terms and the input files of a study.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sources {
    /// The text of the community file; `None` if the caller has assembled the study.
    pub(crate) terms: Option<String>,
    /// The name of the community file, if the terms came from one.
    pub(crate) terms_file: Option<String>,
    /// Temporary input files, which are copied into the results.
    pub(crate) attached: BTreeSet<PathBuf>,
    /// The paths by which the community file and the files that it names were opened.
    pub(crate) paths: BTreeSet<PathBuf>,
    meter_files: Option<Arc<Pending>>,
    other_files: Option<Arc<Pending>>,
}

impl Sources {
    /// Starts hashing meter files. Their paths include `folder`.
    pub(crate) fn add_meter_files<'a>(&mut self, folder: &Path, paths: impl Iterator<Item = &'a PathBuf>) {
        self.meter_files = self.start(folder, paths.map(|path| ("meters", path.clone())).collect());
    }

    /// Records the terms, and starts hashing the other files that the variants name. Both replace those of an
    /// earlier study of the same meter values.
    pub(crate) fn add_terms(&mut self, text: &str, folder: &Path, files: BTreeSet<(&'static str, PathBuf)>) {
        self.terms = Some(text.to_owned());
        self.terms_file = None;
        let files = files.into_iter().flat_map(|(kind, path)| {
            let matches = (kind == "series")
                .then(|| series_paths(folder, &path))
                .and_then(Result::ok);
            matches
                .unwrap_or_else(|| vec![folder.join(path)])
                .into_iter()
                .map(move |path| (kind, path))
        });
        self.other_files = self.start(folder, files.collect());
    }

    fn start(&mut self, folder: &Path, files: Vec<(&'static str, PathBuf)>) -> Option<Arc<Pending>> {
        if files.is_empty() {
            return None;
        }
        self.paths.extend(files.iter().map(|(_, path)| path.clone()));
        let folder = without_dots(folder);
        let hash = move |(kind, path): (&str, PathBuf)| {
            let sha256 = path.is_file().then(|| digest::of_file(&path)).transpose();
            let full = without_dots(&path);
            Ok(InputFile {
                kind: kind.to_owned(),
                path: full.strip_prefix(&folder).unwrap_or(&full).display().to_string(),
                sha256: sha256.map_err(|error| (path, error.to_string()))?,
            })
        };
        let thread = std::thread::spawn(move || files.into_iter().map(hash).collect::<Hashed>());
        let wait = move || thread.join().expect("a hashing thread panicked");
        Some(Arc::new(Pending::new(Box::new(wait))))
    }

    /// Waits until all files are hashed, and returns them.
    pub(crate) fn files(&self) -> Result<Vec<InputFile>, Error> {
        let mut all = Vec::new();
        for pending in self.meter_files.iter().chain(&self.other_files) {
            let files = Pending::force(pending).clone();
            all.extend(files.map_err(|(path, why)| Error::File(path, std::io::Error::other(why).into()))?);
        }
        Ok(all)
    }
}

fn without_dots(path: &Path) -> PathBuf {
    let parts = path.components();
    parts.filter(|part| *part != Component::CurDir).collect()
}

/// Returns the files that a path with wildcards matches, in order. There is at least one.
pub(crate) fn expand_glob(folder: &Path, path: &Path) -> Result<Vec<PathBuf>, Error> {
    let invalid = |message: String| CommunityError::about(&path.to_string_lossy(), message);
    let matches = |path: &Path| {
        let pattern = Path::new(&glob::Pattern::escape(&folder.to_string_lossy())).join(path);
        let paths = glob::glob(&pattern.to_string_lossy())
            .map_err(|error| invalid(format!("{}: {error}", pattern.display())))?;
        Ok::<_, CommunityError>(Vec::from_iter(paths.filter_map(Result::ok)))
    };

    // A Mac writes the accents in a file's name as characters of their own, and keyboards don't.
    let mut paths = matches(path)?;
    let typed = path.to_string_lossy();
    for form in [String::from_iter(typed.nfc()), String::from_iter(typed.nfd())] {
        if paths.is_empty() {
            paths = matches(Path::new(&form))?;
        }
    }

    paths.sort();
    if paths.is_empty() {
        return Err(invalid(format!("no file matches {}", folder.join(path).display())).into());
    }
    Ok(paths)
}

/// Returns the files of a series. A path without `*` is taken literally.
pub(super) fn series_paths(folder: &Path, path: &Path) -> Result<Vec<PathBuf>, Error> {
    let literal = folder.join(path);
    if path.to_string_lossy().contains('*') && !literal.exists() {
        expand_glob(folder, path)
    } else {
        Ok(vec![literal])
    }
}
