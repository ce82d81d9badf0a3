//! Remembers which files the simulator has written, so that a later run replaces only those that nobody has
//! edited since.
//!
//! Each folder with outputs has a hidden record of their digests. It moves with its folder.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};
use sha256::Sha256;

const RECORD: &str = ".gridseal-sim-outputs.json";

/// By the name of a file.
type Record = BTreeMap<String, Content>;

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Content {
    /// A run is writing the file, or was interrupted at it.
    Unfinished,
    Sha256(String),
}

/// Whether writing to a path would destroy a file's content. Writing to a terminal or a pipe destroys
/// nothing, and `/dev/stdout` is whatever the user has redirected it to.
pub(crate) fn is_file(path: &Path) -> bool {
    let streams = ["/dev/stdout", "/dev/stderr", "/dev/fd"];
    path.is_file() && !streams.iter().any(|stream| path.starts_with(stream))
}

/// Whether a file is as a run has left it.
pub(crate) fn is_unchanged(path: &Path) -> bool {
    let compare = || {
        let place = Place::of(path)?;
        let mut file = File::open(place.folder.join(RECORD))?;
        file.lock_shared()?;

        io::Result::Ok(match read(&mut file)?.get(&place.name) {
            Some(Content::Unfinished) => true,
            Some(recorded) => *recorded == digest(path)?,
            None => false,
        })
    };
    compare().unwrap_or(false)
}

/// Records a file that this run is still writing.
pub(crate) fn begin(path: &Path) {
    note(path, |_| Ok(Content::Unfinished));
}

/// Records a file that this run has written completely.
pub(crate) fn finish(path: &Path) {
    note(path, digest);
}

/// A failure only makes the next run refuse to replace the file, so it doesn't fail this one.
fn note(path: &Path, content_of: fn(&Path) -> io::Result<Content>) {
    if !is_file(path) {
        return;
    }

    if let Err(error) = content_of(path).and_then(|content| update(&Place::of(path)?, content)) {
        terminal::errln!(
            "warning: can't list {} in {RECORD} beside it, so no later run will replace it: {error}",
            path.display()
        );
    }
}

/// Where a file really is, whichever links lead to it.
struct Place {
    folder: PathBuf,
    name: String,
}

impl Place {
    fn of(path: &Path) -> io::Result<Place> {
        let mut folder = path.canonicalize()?;
        let name = folder.file_name().unwrap_or_default().display().to_string();
        folder.pop();
        Ok(Place { folder, name })
    }
}

fn update(place: &Place, content: Content) -> io::Result<()> {
    // In a shared folder, a link of this name could lead to any file.
    let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let mode = Mode::from_raw_mode(0o666);
    let mut file = File::from(rustix::fs::open(place.folder.join(RECORD), flags, mode)?);
    // Parallel runs share the record.
    file.lock()?;

    let mut record = read(&mut file)?;
    record.retain(|name, _| place.folder.join(name).exists());
    record.insert(place.name.clone(), content);

    let text = serde_json::to_vec_pretty(&record)?;
    file.rewind()?;
    file.write_all(&text)?;
    file.set_len(text.len() as u64)
}

/// A new or damaged record lists nothing, which protects every file.
fn read(file: &mut File) -> io::Result<Record> {
    let mut text = Vec::new();
    file.read_to_end(&mut text)?;
    Ok(serde_json::from_slice(&text).unwrap_or_default())
}

fn digest(path: &Path) -> io::Result<Content> {
    // A trace can have gigabytes.
    let mut file = BufReader::new(File::open(path)?);
    let mut hasher = Sha256::new();
    loop {
        let bytes = file.fill_buf()?;
        if bytes.is_empty() {
            return Ok(Content::Sha256(hex::encode(hasher.finalize())));
        }

        let length = bytes.len();
        hasher.update(bytes);
        file.consume(length);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_that_is_as_a_run_left_it_is_unchanged() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("results");
        std::fs::create_dir(&folder).unwrap();
        let [page, trace, copy] = ["page.html", "trace", "copy.html"].map(|name| folder.join(name));
        for path in [&page, &trace, &copy] {
            std::fs::write(path, "first").unwrap();
        }

        finish(&page);
        begin(&trace);
        std::fs::write(&trace, "first, and more until the interruption").unwrap();
        assert!(is_unchanged(&page) && is_unchanged(&trace) && !is_unchanged(&copy));

        finish(&trace);
        std::fs::write(&trace, "the user's remark").unwrap();
        assert!(!is_unchanged(&trace));

        let moved = root.path().join("moved");
        std::fs::rename(&folder, &moved).unwrap();
        assert!(is_unchanged(&moved.join("page.html")));
    }
}
