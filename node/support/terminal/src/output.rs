//! Printing that ignores EPIPE, so `gridseal … | head` finishes and keeps its exit code.

use std::fmt::Arguments;
use std::io::{self, ErrorKind, Write as _};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::RwLock;

/// What the long commands of an unoptimised build say, so that nobody takes its speed for the product's.
pub const UNOPTIMISED: &str =
    "This build is unoptimised, and several times slower than that of `cargo install --locked --path .`";

/// Standard output or standard error.
#[derive(Clone, Copy, Debug)]
pub enum Stream {
    /// Standard output.
    Out,
    /// Standard error.
    Error,
}

type Sink = Box<dyn Fn(Stream, &str) + Send + Sync>;

static SINK: RwLock<Option<Sink>> = RwLock::new(None);
static HAS_FAILED: AtomicBool = AtomicBool::new(false);

/// Passes all further lines to a function instead of printing them, for a process that must not block. `None`
/// ends that.
pub fn divert(sink: Option<Sink>) {
    *SINK.write() = sink;
}

/// Like `println!`, but ignores a closed pipe and adds no second newline.
#[macro_export]
macro_rules! outln {
    ($($args:tt)*) => {
        $crate::output::print_line(::std::format_args!($($args)*))
    };
}

/// Like `eprintln!`, but ignores write errors.
#[macro_export]
macro_rules! errln {
    ($($args:tt)*) => {
        $crate::output::eprint_line(::std::format_args!($($args)*))
    };
}

/// The implementation of [`errln!`](crate::errln!).
pub fn eprint_line(args: Arguments<'_>) {
    if let Some(sink) = &*SINK.read() {
        return sink(Stream::Error, &format!("{args}\n"));
    }

    // If writing to standard error fails, there is nowhere to report it.
    let _ = writeln!(io::stderr().lock(), "{args}");
}

/// The implementation of [`outln!`](crate::outln!).
///
/// The first failure is reported on standard error. The program goes on, so that it finishes its writes to
/// the cluster and stops its child processes.
pub fn print_line(args: Arguments<'_>) {
    if let Err(error) = print_text(args.to_string()) {
        report_failure(&error);
    }
}

/// Records that a line of standard output is lost, and says so the first time.
pub fn report_failure(error: &io::Error) {
    if HAS_FAILED.swap(true, Ordering::Relaxed) {
        return;
    }

    // A sink may be the caller, so this bypasses it.
    let called = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    let program = called.file_name().unwrap_or_default().display();
    let _ = writeln!(io::stderr().lock(), "{program}: standard output: {error}");
}

/// Whether [`outln!`](crate::outln!) has lost a line. The program must then exit with an error, or a full
/// disk would look like an empty result.
pub fn has_failed() -> bool {
    HAS_FAILED.load(Ordering::Relaxed)
}

/// Prints a text and its final newline in one write, as other processes may share the terminal.
///
/// # Errors
/// Writing fails for any reason but a closed pipe.
pub fn print_text(mut text: String) -> io::Result<()> {
    if !text.ends_with('\n') {
        text.push('\n');
    }
    if let Some(sink) = &*SINK.read() {
        sink(Stream::Out, &text);
        return Ok(());
    }

    match io::stdout().lock().write_all(text.as_bytes()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}
