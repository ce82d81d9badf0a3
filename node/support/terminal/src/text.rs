//! Prints sentences that contain commands and text from users' files.

use formatting::printable;

/// Prints a line to standard error.
pub fn note(line: &str) {
    crate::errln!("{}", printable(line));
}

/// Prints a line that may contain other parties' ids to standard output.
pub fn say(line: &str) {
    crate::outln!("{}", printable(line));
}
