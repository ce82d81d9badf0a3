//! Reports fatal errors, which stop the replica. The first one reported wins.

use std::io;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

use crate::error::{FatalError, FatalErrorKind};

/// Reports fatal errors. Clones share their state.
#[derive(Clone)]
pub(crate) struct FatalReporter(Arc<watch::Sender<Option<FatalError>>>);

impl FatalReporter {
    pub(crate) fn new() -> Self {
        FatalReporter(Arc::new(watch::Sender::new(None)))
    }

    /// Reports a fault, unless there is one already.
    pub(crate) fn report(&self, fault: FatalError) {
        self.0.send_if_modified(|known| {
            let first = known.is_none();
            if first {
                tracing::error!(%fault, "fatal error; stopping the replica");
                *known = Some(fault);
            }
            first
        });
    }

    /// Reports a disk error.
    pub(crate) fn disk(&self, error: &io::Error) {
        self.report(FatalError::disk(error));
    }

    /// Reports a panic in a component.
    pub(crate) fn panic(&self, what: &str) {
        self.report(FatalError {
            kind: FatalErrorKind::Core,
            message: format!("{what} panicked"),
        });
    }

    /// Waits for a fault.
    pub(crate) async fn any(&self) {
        // Waiting on the channel can't fail, because `self` owns its sender.
        let _ = self.0.subscribe().wait_for(Option::is_some).await;
    }

    /// Waits for a fault, and returns it.
    pub(crate) async fn first(&self) -> Option<FatalError> {
        self.any().await;
        self.0.borrow().clone()
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Option<FatalError>> {
        self.0.subscribe()
    }
}

/// A mutex that stops the replica if a thread panics while holding it, since the value may be inconsistent.
pub(crate) struct FatalOnPanic<T> {
    value: Mutex<T>,
    what: &'static str,
    faults: FatalReporter,
}

impl<T> FatalOnPanic<T> {
    pub(crate) fn new(value: T, what: &'static str, faults: FatalReporter) -> Self {
        let value = Mutex::new(value);
        FatalOnPanic { value, what, faults }
    }

    pub(crate) fn lock(&self) -> FatalOnPanicGuard<'_, T> {
        let value = self.value.lock();
        FatalOnPanicGuard { value, of: self }
    }

    /// Like [`Self::lock`], for a task that may have to wait long. It waits off the executor, so that
    /// heartbeats continue.
    pub(crate) fn lock_off_executor(&self) -> FatalOnPanicGuard<'_, T> {
        let wait = || threads::block_in_place(|| self.value.lock());
        let value = self.value.try_lock().unwrap_or_else(wait);
        FatalOnPanicGuard { value, of: self }
    }
}

/// The lock guard of a [`FatalOnPanic`].
pub(crate) struct FatalOnPanicGuard<'a, T> {
    value: MutexGuard<'a, T>,
    of: &'a FatalOnPanic<T>,
}

impl<T> Deref for FatalOnPanicGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for FatalOnPanicGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.value
    }
}

impl<T> Drop for FatalOnPanicGuard<'_, T> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.of.faults.panic(self.of.what);
        }
    }
}
