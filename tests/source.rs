//! Checks on the source tree itself.

use std::fs;
use std::path::Path;

/// A crate's tests are one program, so a file that no `mod` line names would never run.
#[test]
fn every_file_of_tests_is_part_of_its_program() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for package in [
        "",
        "node/core/allocation",
        "node/core/ledger",
        "node/offline/meters",
        "node/offline/study",
        "sim",
    ] {
        check(&root.join(package).join("tests/main.rs"));
    }
}

/// Checks that `parent`, a `main.rs` or `mod.rs`, declares every module beside it, and likewise in subfolders.
fn check(parent: &Path) {
    let declared = fs::read_to_string(parent).expect("a module");
    for entry in fs::read_dir(parent.with_file_name("")).expect("a directory") {
        let path = entry.expect("a file").path();
        if path.join("mod.rs").exists() {
            check(&path.join("mod.rs"));
        } else if path == parent || path.extension().is_none_or(|kind| kind != "rs") {
            continue;
        }
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        assert!(
            declared.contains(&format!("mod {name};")),
            "add `mod {name};` to {}, or its tests never run",
            parent.display()
        );
    }
}
