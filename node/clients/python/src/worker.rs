//! Runs long work on its own thread, without the GIL, while the calling thread waits for the result or for
//! Ctrl-C.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;
use study::Error;

/// How often Python's signal handlers get to run.
const POLL: Duration = Duration::from_millis(50);
/// That of a main thread on Linux.
const STACK_BYTES: usize = 8 << 20;

/// Whether the caller has stopped waiting.
#[derive(Default)]
pub(crate) struct Interrupt(Mutex<bool>);

impl Interrupt {
    /// Fails if the caller has stopped waiting.
    pub(crate) fn check(&self) -> Result<(), Error> {
        self.defer(|| Ok(()))
    }

    /// Does `work` completely or not at all. An interrupted caller waits for it.
    pub(crate) fn defer(&self, work: impl FnOnce() -> Result<(), Error>) -> Result<(), Error> {
        let is_interrupted = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if *is_interrupted {
            Err(Error::Interrupted)
        } else {
            work()
        }
    }
}

/// Returns the result of `work`, or the exception of a signal handler. In that case the work ends at its next
/// check.
pub(crate) fn run<T: Send + 'static>(
    py: Python<'_>,
    work: impl FnOnce(&Interrupt) -> Result<T, Error> + Send + 'static,
) -> PyResult<T> {
    let interrupt = Arc::new(Interrupt::default());
    let (sender, receiver) = mpsc::channel();
    let shared = Arc::clone(&interrupt);
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    thread.spawn(move || drop(sender.send(work(&shared))))?;
    py.detach(move || {
        loop {
            match receiver.recv_timeout(POLL) {
                Ok(result) => return result.map_err(crate::raised),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(PyRuntimeError::new_err(
                        "an internal error in gridseal; see standard error",
                    ));
                }
            }
            if let Some(Err(exception)) = Python::try_attach(|py| py.check_signals()) {
                *interrupt.0.lock().unwrap_or_else(PoisonError::into_inner) = true;
                return Err(exception);
            }
        }
    })
}
