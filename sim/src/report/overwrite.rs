//! Keeps a run's output from replacing or deleting its input, or any file that isn't as a run has left it.

use std::io;
use std::path::{Component, Path, PathBuf};

use crate::clients::history_file;
use crate::support::written;

/// Refuses a run if one of its outputs, or the file of `--history`, is one of its inputs or another file of
/// the user's.
pub(crate) fn check(inputs: &[PathBuf], mut outputs: Vec<PathBuf>) -> io::Result<()> {
    outputs.extend(history_file::path());
    let outputs = Vec::from_iter(outputs.iter().map(PathBuf::as_path).map(without_detours));
    check_inputs(inputs, &outputs)?;

    let foreign = outputs.iter().filter(|path| is_foreign(path));
    let foreign = formatting::list(foreign.map(|path| path.display()));
    if foreign.is_empty() {
        return Ok(());
    }
    let what = format!(
        "the output would replace or delete {foreign}, which no run has written, or which was edited since; nothing was \
         written. Choose another place for the output, or move what is yours"
    );
    Err(io::Error::new(io::ErrorKind::InvalidInput, what))
}

/// Refuses a run if one of these outputs is one of its inputs.
pub(crate) fn check_inputs(inputs: &[PathBuf], outputs: &[PathBuf]) -> io::Result<()> {
    match study::overwritten_input(inputs, outputs) {
        Some(input) => Err(refusal(input)),
        None => Ok(()),
    }
}

/// Whether a path is a file with something other than a run's output.
fn is_foreign(path: &Path) -> bool {
    let is_empty = path.metadata().is_ok_and(|file| file.len() == 0);
    written::is_file(path) && !is_empty && !written::is_unchanged(path)
}

/// Refuses a run that would delete an existing folder with one of its inputs.
pub(crate) fn check_removal(inputs: &[PathBuf], folder: &Path) -> io::Result<()> {
    let folder = folder.canonicalize()?;
    for input in inputs {
        if input.canonicalize().is_ok_and(|file| file.starts_with(&folder)) {
            return Err(refusal(input));
        }
    }
    Ok(())
}

/// Removes each `new/..` from a path. It leads nowhere yet, but will once the run has created the folder
/// `new`.
fn without_detours(path: &Path) -> PathBuf {
    let mut direct = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir && direct.file_name().is_some() && !direct.exists() {
            direct.pop();
        } else {
            direct.push(component);
        }
    }
    direct
}

fn refusal(input: &Path) -> io::Error {
    let what = format!(
        "{}: the run reads this file, and its output would replace or delete it; nothing was written. Choose another place for the \
         output, or rename the file",
        input.display()
    );
    io::Error::new(io::ErrorKind::InvalidInput, what)
}
