//! What holds for the sources themselves.

use std::fs;
use std::path::Path;

/// A crate's tests are one program, so a file that it does not name would never run.
#[test]
fn every_file_of_tests_is_part_of_its_program() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for dir in [
        "tests",
        "node/deal/tests",
        "node/ledger/tests",
        "node/meters/tests",
        "node/study/tests",
        "sim/tests",
    ] {
        let program = fs::read_to_string(root.join(dir).join("main.rs")).expect("the program");
        for file in fs::read_dir(root.join(dir)).expect("a directory") {
            let file = file.expect("a file").path();
            let name = file
                .file_stem()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned();
            let listed = name == "main" || program.contains(&format!("mod {name};"));
            assert!(
                file.extension().is_none_or(|kind| kind != "rs") || listed,
                "add `mod {name};` to {dir}/main.rs, or {name}.rs never runs"
            );
        }
    }
}
