//! Builds the simulator from a copy of the sources with all bugs' patches applied.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::support::cargo;

/// Builds the simulator with the planted bugs and returns the path of the binary.
///
/// # Errors
/// A patch no longer applies to the sources, or cargo is missing or fails. Cargo's messages go to standard
/// error.
pub(super) fn build() -> io::Result<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let target = root.join("target/mutants");
    let copy = target.join("sources");
    let mut changed = planted::patch::apply(&root).map_err(io::Error::other)?;
    for manifest in manifests(&root, &changed) {
        let text = fs::read_to_string(root.join(&manifest))?;
        let with_planted = "[dependencies]\nplanted = { workspace = true, features = [\"applied\"] }\n";
        changed.insert(manifest, text.replace("[dependencies]\n", with_planted));
    }
    fs::create_dir_all(&copy)?;
    write(&root, &copy, &changed)?;
    // This deliberately selects the same targets as the tests, including one test target. The dependencies
    // then get the same features as in a test build, so their compiled artifacts can be copied here instead
    // of rebuilt (as `.ci/release` does).
    let manifest = copy.join("Cargo.toml").to_string_lossy().into_owned();
    let mut selection = vec!["--manifest-path", &manifest];
    selection.extend("--quiet --config checked.toml --workspace --bin sim --test fits".split(' '));
    cargo::build(&selection, &target)?;
    Ok(target.join("debug/sim"))
}

/// Returns the manifests of the crates that contain these files.
fn manifests(root: &Path, files: &BTreeMap<String, String>) -> Vec<String> {
    let manifest_of = |file: &String| {
        let dirs = Path::new(file).ancestors().skip(1);
        let mut manifests = dirs.map(|dir| dir.join("Cargo.toml"));
        manifests.find(|manifest| root.join(manifest).exists())
    };
    let found = files.keys().filter_map(manifest_of);
    let mut found: Vec<String> = found.map(|path| path.to_string_lossy().into_owned()).collect();
    found.dedup();
    found
}

/// Copies the sources from `root` to `copy`, using the contents in `changed` where given. Files that are
/// already up to date are not rewritten, so that cargo rebuilds only what is necessary.
fn write(root: &Path, copy: &Path, changed: &BTreeMap<String, String>) -> io::Result<()> {
    let files = files(root, Path::new(""))?;
    for file in &files {
        let content = match changed.get(&*file.to_string_lossy()) {
            Some(changed) => changed.clone().into_bytes(),
            None => fs::read(root.join(file))?,
        };
        let destination = copy.join(file);
        if fs::read(&destination).ok().as_ref() != Some(&content) {
            fs::create_dir_all(destination.parent().unwrap_or(copy))?;
            fs::write(destination, content)?;
        }
    }
    for stale in self::files(copy, Path::new(""))?.difference(&files) {
        fs::remove_file(copy.join(stale))?;
    }
    Ok(())
}

/// Lists the files below `root/dir`, except for hidden files, build output and the nodes' data.
fn files(root: &Path, dir: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(root.join(dir))? {
        let entry = entry?;
        let path = dir.join(entry.file_name());
        let is_excluded = path.starts_with("target") || path.starts_with("data");
        if is_excluded || entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        if entry.file_type()?.is_dir() {
            files.extend(self::files(root, &path)?)
        } else {
            files.extend([path])
        }
    }
    Ok(files)
}
