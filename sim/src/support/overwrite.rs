//! Keeps a run's output from replacing or deleting its input.

use std::io;
use std::path::PathBuf;

use super::history_file;

/// Refuses a run if one of its outputs, or the file of `--history`, is one of its inputs.
pub(crate) fn check(inputs: &[PathBuf], mut outputs: Vec<PathBuf>) -> io::Result<()> {
    outputs.extend(history_file::path());
    let Some(input) = study::overwritten_input(inputs, &outputs) else {
        return Ok(());
    };
    let what = format!(
        "{}: the run reads this file, and its output would replace or delete it; nothing was written. Choose another place for the \
         output, or rename the file",
        input.display()
    );
    Err(io::Error::new(io::ErrorKind::InvalidInput, what))
}
