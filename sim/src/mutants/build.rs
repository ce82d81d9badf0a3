//! Builds the simulator from a copy of the sources with all bugs' patches applied.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::support::cargo;

/// Builds it, and says where it is.
///
/// # Errors
/// A bug no longer fits the sources, there is no cargo, or it fails; what it says goes to standard error.
pub(super) fn build() -> io::Result<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let target = root.join("target/mutants");
    let copy = target.join("sources");
    let mut changed = planted::patch::apply(&root).map_err(io::Error::other)?;
    for manifest in manifests(&root, &changed) {
        let text = fs::read_to_string(root.join(&manifest))?;
        let asks = "[dependencies]\nplanted = { workspace = true, features = [\"applied\"] }\n";
        changed.insert(manifest, text.replace("[dependencies]\n", asks));
    }
    fs::create_dir_all(&copy)?;
    write(&root, &copy, &changed)?;
    // The selection is the tests' on purpose, a test included: crates of the registry then have the features that they have
    // for the tests, and whoever has built those can copy them here instead of building them again (as `.ci/release` does).
    let manifest = copy.join("Cargo.toml").to_string_lossy().into_owned();
    let mut selection = vec!["--manifest-path", &manifest];
    selection.extend("--quiet --config checked.toml --workspace --bin sim --test fits".split(' '));
    cargo::build(&selection, &target)?;
    Ok(target.join("debug/sim"))
}

/// The manifests of the crates to which these files belong.
fn manifests(root: &Path, files: &BTreeMap<String, String>) -> Vec<String> {
    let of = |file: &String| {
        let dirs = Path::new(file).ancestors().skip(1);
        let mut manifests = dirs.map(|dir| dir.join("Cargo.toml"));
        manifests.find(|manifest| root.join(manifest).exists())
    };
    let found = files.keys().filter_map(of);
    let mut found: Vec<String> = found.map(|path| path.to_string_lossy().into_owned()).collect();
    found.dedup();
    found
}

/// Makes the copy: the sources, apart from what is `changed`. What is the same already is not written again, so that cargo
/// builds only what must be built.
fn write(root: &Path, copy: &Path, changed: &BTreeMap<String, String>) -> io::Result<()> {
    let files = files(root, Path::new(""))?;
    for file in &files {
        let content = match changed.get(&*file.to_string_lossy()) {
            Some(changed) => changed.clone().into_bytes(),
            None => fs::read(root.join(file))?,
        };
        let place = copy.join(file);
        if fs::read(&place).ok().as_ref() != Some(&content) {
            fs::create_dir_all(place.parent().unwrap_or(copy))?;
            fs::write(place, content)?;
        }
    }
    for gone in self::files(copy, Path::new(""))?.difference(&files) {
        fs::remove_file(copy.join(gone))?;
    }
    Ok(())
}

/// The files below `root/dir`, without what is hidden, built, or data of nodes.
fn files(root: &Path, dir: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(root.join(dir))? {
        let entry = entry?;
        let path = dir.join(entry.file_name());
        let left_out = path.starts_with("target") || path.starts_with("data");
        if left_out || entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        match entry.file_type()?.is_dir() {
            true => files.extend(self::files(root, &path)?),
            false => files.extend([path]),
        }
    }
    Ok(files)
}
