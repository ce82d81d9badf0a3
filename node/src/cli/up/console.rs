//! Keeps a pipe that nobody reads from blocking `up`, which must go on supervising its nodes.
//!
//! All output is queued, because once the narration has filled the pipe, any other message would block too.

use std::cell::Cell;
use std::io::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

use causes::Failure;
use host::log_queue::LogQueue;
use terminal::output::{self, Stream};

/// How long an exiting `up` waits for each blocked stream.
const LAST_LINES: Duration = Duration::from_secs(1);

/// Bounded queues in front of standard output and standard error.
pub(super) struct Console {
    out: Arc<LogQueue>,
    error: Arc<LogQueue>,
    /// Until then, a detached `up` diverts the output to its starter.
    is_in_use: Cell<bool>,
}

impl Console {
    pub(super) fn new() -> Result<Console, Failure> {
        let broken = |error| Failure::broken(format!("can't start a thread for the output: {error}"));
        Ok(Console {
            out: LogQueue::start(io::stdout()).map_err(broken)?,
            error: LogQueue::start(io::stderr()).map_err(broken)?,
            is_in_use: Cell::new(false),
        })
    }

    /// Queues whatever this process prints, until the console is dropped.
    pub(super) fn queue_output(&self) {
        self.is_in_use.set(true);
        let out = Arc::clone(&self.out);
        let error = Arc::clone(&self.error);
        output::divert(Some(Box::new(move |stream, text| {
            let mut queue: &LogQueue = match stream {
                Stream::Out => &out,
                Stream::Error => &error,
            };
            // A full queue drops the line, and doesn't fail.
            let _ = queue.write_all(text.as_bytes());
        })));
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        self.out.drain(LAST_LINES);
        self.error.drain(LAST_LINES);
        if self.is_in_use.get() {
            output::divert(None);
        }
    }
}
