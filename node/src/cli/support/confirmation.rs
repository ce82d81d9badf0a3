//! Asks before a step that can't be undone.

use std::io::{self, IsTerminal as _};

use causes::Failure;
use terminal::errln;

/// Fails unless the user at the terminal types yes.
pub(in crate::cli) fn ask(question: &str) -> Result<(), Failure> {
    if !io::stdin().is_terminal() {
        return Err(Failure::usage(
            "nothing was changed; to go ahead, run the same command with --yes".to_owned(),
        ));
    }

    errln!("\n{question} Type yes:");
    let mut answer = String::new();
    if io::stdin().read_line(&mut answer).is_ok() && answer.trim().eq_ignore_ascii_case("yes") {
        Ok(())
    } else {
        Err(Failure::refused("nothing was changed".to_owned()))
    }
}
