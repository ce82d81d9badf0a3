//! Writes the history of requests and their outcomes as JSON lines, for `--history`.
//!
//! Like the trace, it is thread-local and records nothing until it is started. It doesn't affect the run.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::output::write_error;
use crate::support::{trace, written};

thread_local! {
    /// The history, or the first error in writing it.
    static CURRENT: RefCell<Option<io::Result<History>>> = const { RefCell::new(None) };
}

struct History {
    path: PathBuf,
    file: BufWriter<File>,
    has_begun: bool,
}

impl History {
    /// The file is emptied only at its first use, because the command may yet find that it is one of its
    /// inputs.
    fn writer(&mut self) -> io::Result<&mut BufWriter<File>> {
        if !self.has_begun && self.path.is_file() {
            self.file.get_ref().set_len(0)?;
            written::begin(&self.path);
        }
        self.has_begun = true;
        Ok(&mut self.file)
    }
}

/// Runs a command, and writes the requests that it sends to `path`, if there is one.
pub(crate) fn record<T>(path: Option<&Path>, command: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let Some(path) = path else { return command() };
    let file = File::options().create(true).append(true).open(path);
    CURRENT.set(Some(Ok(History {
        path: path.to_owned(),
        file: BufWriter::new(file.map_err(|e| write_error(path, &e))?),
        has_begun: false,
    })));

    let result = command();
    let history = CURRENT.take();
    if result.is_ok()
        && let Some(history) = history
    {
        let flushed = history.and_then(|mut history| history.writer()?.flush());
        flushed.map_err(|e| write_error(path, &e))?;
        written::finish(path);
    }
    result
}

/// Where the history is being written.
pub(crate) fn path() -> Option<PathBuf> {
    CURRENT.with_borrow(|current| match current {
        Some(Ok(history)) => Some(history.path.clone()),
        _ => None,
    })
}

/// Runs `work` without recording its requests.
pub(crate) fn suspended<T>(work: impl FnOnce() -> T) -> T {
    let file = CURRENT.take();
    let result = work();
    CURRENT.set(file);
    result
}

/// Whether a history is being written.
pub(crate) fn is_recording() -> bool {
    CURRENT.with_borrow(Option::is_some)
}

/// A request under way. Its line is written when it is dropped, so that a request that its client abandons
/// has one too.
pub(crate) struct Request(Value);

impl Request {
    /// Begins the line of a request that is sent now. Returns `None` if no history is being written.
    pub(crate) fn begin(
        client: &str,
        node: u64,
        action: &str,
        key: Option<&str>,
        body: &Value,
    ) -> Option<Self> {
        is_recording().then(|| {
            Request(json!({
                "sent_ms": trace::current().0, "node": node, "action": action, "key": key, "request": body,
                "client": client, "outcome": "unknown", "status": null, "response": null,
            }))
        })
    }

    /// Ends the request with an outcome and, if a response arrived, its status and body.
    pub(crate) fn end(mut self, outcome: &str, response: Option<(u16, &Value)>) {
        self.0["outcome"] = json!(outcome);
        if let Some((status, body)) = response {
            self.0["status"] = json!(status);
            self.0["response"] = body.clone();
        }
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        self.0["ended_ms"] = json!(trace::current().0);
        CURRENT.with_borrow_mut(|current| {
            if let Some(Ok(history)) = current
                && let Err(e) = history.writer().and_then(|file| writeln!(file, "{}", self.0))
            {
                *current = Some(Err(e));
            }
        });
    }
}
