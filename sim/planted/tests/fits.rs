//! Fails, with instructions, if a source change keeps a planted bug's patch from applying.

use std::path::Path;

#[test]
fn every_bug_can_be_made_in_the_sources_as_they_are() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    if let Err(misfits) = planted::patch::apply(&root) {
        panic!("{misfits}");
    }
}
