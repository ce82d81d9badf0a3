//! Prints sentences that contain commands and text from users' files.

use terminal::printable;

use super::Failure;

/// Prints a line to standard error.
pub(in crate::cli) fn note(line: &str) {
    terminal::errln!("{}", printable(line));
}

/// Prints a line that may contain other parties' ids to standard output.
pub(in crate::cli) fn say(line: &str) {
    terminal::outln!("{}", printable(line));
}

/// The same failure with a printable message, which keeps its line breaks.
pub(in crate::cli) fn printable_failure(mut failure: Failure) -> Failure {
    let (Failure::Refused(message)
    | Failure::Usage(message)
    | Failure::Unavailable(message)
    | Failure::Broken(message)) = &mut failure;
    *message = message.lines().map(printable).collect::<Vec<_>>().join("\n");
    failure
}
