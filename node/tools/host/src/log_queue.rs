//! Writes the log on a thread of its own, so that a blocked standard error costs log lines instead of
//! stopping the node.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// New lines are dropped while this many bytes are queued.
const MAX_BYTES: usize = 1 << 20;

/// A bounded queue of lines in front of a stream.
#[derive(Default)]
pub struct LogQueue {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    waiting: Vec<u8>,
    is_writing: bool,
    dropped: u64,
}

impl LogQueue {
    /// Starts the thread that writes to `out`.
    pub fn start(out: impl Write + Send + 'static) -> io::Result<Arc<LogQueue>> {
        let queue = Arc::new(LogQueue::default());
        let shared = Arc::clone(&queue);
        std::thread::Builder::new()
            .name("log-output".into())
            .spawn(move || shared.copy_to(out))?;
        Ok(queue)
    }

    fn copy_to(&self, mut out: impl Write) {
        let mut reported = 0;
        loop {
            let (bytes, dropped) = {
                let mut state = self.state.lock();
                state.is_writing = false;
                self.changed.notify_all();
                self.changed
                    .wait_while(&mut state, |state| state.waiting.is_empty());
                state.is_writing = true;
                (std::mem::take(&mut state.waiting), state.dropped)
            };
            // There is nowhere to report a failure.
            let _ = out.write_all(&bytes);
            if dropped > reported {
                tracing::warn!(
                    lines = dropped - reported,
                    "dropped log lines while standard error was blocked"
                );
                reported = dropped;
            }
        }
    }

    /// The number of lines dropped so far.
    pub(crate) fn dropped(&self) -> u64 {
        self.state.lock().dropped
    }

    /// Waits until all lines are written, or until the timeout.
    pub fn drain(&self, within: Duration) {
        let is_busy = |state: &mut State| state.is_writing || !state.waiting.is_empty();
        self.changed
            .wait_while_for(&mut self.state.lock(), is_busy, within);
    }
}

impl Write for &LogQueue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut state = self.state.lock();
        if state.waiting.len() < MAX_BYTES {
            state.waiting.extend_from_slice(line);
        } else {
            state.dropped += 1;
        }
        self.changed.notify_all();
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufRead as _;

    use super::*;

    #[test]
    fn a_blocked_pipe_drops_whole_lines_and_counts_them() {
        let (reader, writer) = io::pipe().expect("a pipe");
        let (queue, line) = (LogQueue::start(writer).expect("a thread"), "x".repeat(999));
        let log = |line: &str| {
            (&*queue)
                .write_all(format!("{line}\n").as_bytes())
                .expect("queued")
        };
        (0..5000).for_each(|_| log(&line));
        let kept = 5000 - queue.dropped() as usize;
        assert!((1000..4000).contains(&kept), "{kept}");
        let mut lines = io::BufReader::new(reader).lines().map_while(Result::ok);
        assert!(lines.by_ref().take(kept).all(|read| read == line));
        log("again");
        assert_eq!(lines.next().as_deref(), Some("again"));
    }
}
