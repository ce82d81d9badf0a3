//! The name of this program, for commands that it prints, and the checkout that it was built from.

use std::path::{Path, PathBuf};

/// Returns the name by which the program was invoked, quoted for a shell.
pub(crate) fn name() -> String {
    let called = std::env::args_os().next();
    called.map_or_else(
        || "sim".to_owned(),
        |called| formatting::shell_word(&called.to_string_lossy()),
    )
}

/// Whether the program or the working directory is inside the checkout that the program was built from. An
/// installed program must not touch that path, even where it exists.
pub(crate) fn is_in_checkout() -> bool {
    let Ok(root) = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").canonicalize() else {
        return false;
    };
    let places: [std::io::Result<PathBuf>; 2] = [std::env::current_exe(), std::env::current_dir()];
    places.into_iter().flatten().any(|place| place.starts_with(&root))
}
