//! Fails, with instructions, if a source change keeps a planted bug's patch from applying.

use std::path::Path;

#[test]
#[ignore = "fails after harmless edits of the patched lines: run by `.ci/run`"]
fn planted_patches_apply_to_the_sources() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    if let Err(errors) = planted::patch::apply(&root) {
        panic!("{errors}");
    }
}
