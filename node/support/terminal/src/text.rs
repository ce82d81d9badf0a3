//! Prints sentences that contain commands and text from users' files.

use causes::Failure;
use formatting::printable;

/// Prints a line to standard error.
pub fn note(line: &str) {
    crate::errln!("{}", printable(line));
}

/// Prints a line that may contain other parties' ids to standard output.
pub fn say(line: &str) {
    crate::outln!("{}", printable(line));
}

/// The same failure with a printable message, which keeps its line breaks.
pub fn printable_failure(mut failure: Failure) -> Failure {
    let lines = Vec::from_iter(failure.message.lines().map(printable));
    failure.message.text = lines.join("\n");
    failure
}
