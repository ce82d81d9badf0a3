//! Checks on the source tree itself.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// A crate's tests are one program, so a file that no `mod` line names would never run.
#[test]
fn every_file_of_tests_is_part_of_its_program() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for package in [
        "",
        "node/core/allocation",
        "node/core/ledger",
        "node/metering/meters",
        "node/research/study",
        "sim",
    ] {
        check(&root.join(package).join("tests/main.rs"));
    }
}

/// Checks that `parent`, a `main.rs` or `mod.rs`, declares every module beside it, and likewise in
/// subfolders.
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

/// `test = false` and `doctest = false` save a compilation where a crate has no such tests, but Cargo would
/// also skip a new one.
#[test]
fn no_library_has_tests_that_its_manifest_turns_off() {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--format-version=1"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("cargo runs");
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let packages = metadata["packages"].as_array().expect("packages");
    let targets = packages
        .iter()
        .flat_map(|package| package["targets"].as_array().expect("targets"));
    let libraries = Vec::from_iter(targets.filter(|target| target["kind"][0] == "lib"));
    assert!(libraries.len() > 20, "{libraries:?}");
    for library in libraries {
        let root = Path::new(library["src_path"].as_str().expect("a path"));
        for file in sources(root.parent().expect("a folder")) {
            let text = fs::read_to_string(&file).expect("a source file");
            for (setting, has_tests) in [("test", has_unit_test(&text)), ("doctest", has_doctest(&text))] {
                assert!(
                    library[setting] == true || !has_tests,
                    "the tests in {} never run: remove `{setting} = false` from its Cargo.toml",
                    file.display()
                );
            }
        }
    }
}

#[test]
fn tests_are_recognised_in_source_text() {
    assert!(has_doctest(
        "/// ```text\n/// a\n/// ```\n    //! ```\n    //! f();\n    //! ```"
    ));
    assert!(has_doctest("/// ```no_run\n/// f();\n/// ```"));
    assert!(!has_doctest(
        "//! ```text\n//! a\n//! ```\nconst FENCE: &str = \"```\";"
    ));
    assert!(has_unit_test("#[test]") && has_unit_test("    #[tokio::test(start_paused = true)]"));
    assert!(!has_unit_test("/// The latest test."));
}

fn sources(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).expect("a directory") {
        let path = entry.expect("a file").path();
        if path.is_dir() {
            files.extend(sources(&path));
        } else if path.extension().is_some_and(|kind| kind == "rs") {
            files.push(path);
        }
    }
    files
}

fn has_unit_test(source: &str) -> bool {
    source.contains("#[test]") || source.contains("#[tokio::test")
}

/// Whether a doc comment has a fenced block that isn't marked as another language.
fn has_doctest(source: &str) -> bool {
    let fences = source.lines().filter_map(|line| {
        let line = line.trim_start();
        let comment = line.strip_prefix("///").or_else(|| line.strip_prefix("//!"))?;
        comment.trim().strip_prefix("```")
    });
    // Every second fence closes a block.
    fences
        .step_by(2)
        .any(|language| !["text", "sh", "toml", "json"].contains(&language))
}
