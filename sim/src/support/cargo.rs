//! Runs `cargo build`, for the simulator with planted bugs and for the product binary.

use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

/// Runs `cargo build` with the arguments in `selection` and the target directory `target`.
///
/// # Errors
/// Fails if cargo can't be started or the build fails. Cargo's messages go to standard error.
pub(crate) fn build(selection: &[&str], target: &Path) -> io::Result<()> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let status = Command::new(cargo)
        .arg("build")
        .args(selection)
        .arg("--target-dir")
        .arg(target)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .status()?;
    if status.success() {
        Ok(())
    } else {
        Err(io::Error::other(format!(
            "cargo build {}: {status}",
            selection.join(" ")
        )))
    }
}
