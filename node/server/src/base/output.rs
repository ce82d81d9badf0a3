//! Standard output, whose reader may have seen enough (`| head`): what was begun is finished, and the exit code counts.

use std::fmt::Arguments;
use std::io::{self, ErrorKind, Write as _};

#[doc(hidden)]
pub use crate::compat::output_names::*;

/// Prints as `println!` does, unless nobody reads any more; what ends a line already gets no second end.
#[macro_export]
macro_rules! outln {
    ($($args:tt)*) => {
        $crate::base::output::print_line(::std::format_args!($($args)*))
    };
}

/// Prints as `eprintln!` does, for people; if it can't be printed, it isn't.
#[macro_export]
macro_rules! errln {
    ($($args:tt)*) => {
        $crate::base::output::eprint_line(::std::format_args!($($args)*))
    };
}

/// What [`errln!`](crate::errln!) does.
pub fn eprint_line(args: Arguments<'_>) {
    // Nobody is left to be told.
    let _ = writeln!(io::stderr().lock(), "{args}");
}

/// What [`outln!`](crate::outln!) does.
///
/// # Panics
/// Standard output can't be written to: a full disk must not look like an empty result.
pub fn print_line(args: Arguments<'_>) {
    if let Err(error) = print_text(args.to_string()) {
        panic!("standard output: {error}");
    }
}

/// Prints a text, with the end of its last line, in one write: other threads and processes may write to the same terminal.
///
/// # Errors
/// Standard output can't be written to, for another reason than that nobody reads it any more.
pub fn print_text(mut text: String) -> io::Result<()> {
    if !text.ends_with('\n') {
        text.push('\n');
    }
    match io::stdout().lock().write_all(text.as_bytes()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}
