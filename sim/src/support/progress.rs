//! A counter on standard error. A terminal sees it advance in place; a pipe or a file gets only its last state.

use std::io::{self, IsTerminal as _, Write as _};

use parking_lot::Mutex;

/// Prints its last state as a line of its own when it is dropped.
pub(crate) struct Counter {
    is_terminal: bool,
    text: Mutex<String>,
}

impl Counter {
    pub(crate) fn new() -> Counter {
        Counter {
            is_terminal: io::stderr().is_terminal(),
            text: Mutex::default(),
        }
    }

    pub(crate) fn show(&self, text: String) {
        let mut shown = self.text.lock();
        self.erase(&shown);
        if self.is_terminal {
            write(&text);
        }
        *shown = text;
    }

    /// Prints a line that stays. The counter returns with its next state.
    pub(crate) fn print_above(&self, line: &str) {
        self.erase(&self.text.lock());
        write(&format!("{line}\n"));
    }

    fn erase(&self, shown: &str) {
        if self.is_terminal {
            write(&format!("\r{:width$}\r", "", width = shown.chars().count()));
        }
    }
}

impl Drop for Counter {
    fn drop(&mut self) {
        let text = self.text.lock();
        if !text.is_empty() {
            self.erase(&text);
            write(&format!("{text}\n"));
        }
    }
}

/// A failure to print progress must not stop the work.
fn write(text: &str) {
    let _ = io::stderr().write_all(text.as_bytes());
}
