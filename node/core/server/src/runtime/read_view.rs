//! Gives queries the ledger, or a copy of it while the state machine holds it for a long step.
//!
//! The copy is the state just before that step, and is withdrawn before anything of the step becomes visible.
//! A reader therefore can't tell it from the ledger. As with the ledger, a reader must not take a second
//! guard while it holds one.

use std::sync::Arc;
use std::time::Duration;

use ledger::Ledger;
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use tokio::sync::watch;

use super::status::MOMENT;

/// How often a waiting reader checks for a copy.
const READ_ATTEMPT: Duration = Duration::from_millis(10);
/// A writer checks less often, because new readers overtake it each time.
const WRITE_ATTEMPT: Duration = Duration::from_millis(250);

/// A handle for reading the ledger or its copy. Clones share both.
#[derive(Clone)]
pub(crate) struct ReadView {
    ledger: Arc<RwLock<Ledger>>,
    /// The copy that readers use during a long step; otherwise an empty ledger.
    copy: Arc<RwLock<Ledger>>,
    /// Whether a copy is available. Changes only while `copy` is locked for writing.
    has_copy: watch::Sender<bool>,
}

impl ReadView {
    pub(crate) fn new(ledger: Arc<RwLock<Ledger>>) -> ReadView {
        ReadView {
            ledger,
            copy: Arc::default(),
            has_copy: watch::Sender::new(false),
        }
    }

    /// The ledger itself.
    pub(crate) fn ledger(&self) -> &Arc<RwLock<Ledger>> {
        &self.ledger
    }

    /// Runs a long step on the locked ledger, and serves readers from a copy meanwhile. Blocks.
    pub(crate) fn with_copy<T>(&self, ledger: &mut Ledger, step: impl FnOnce(&mut Ledger) -> T) -> T {
        self.replace_copy(Some(ledger.read_copy()));
        let result = step(ledger);
        self.replace_copy(None);
        result
    }

    /// Returns the previous copy, so that it is freed outside the lock.
    fn replace_copy(&self, new: Option<Ledger>) -> Ledger {
        let mut copy = self.copy.write();
        self.has_copy.send_replace(new.is_some());
        std::mem::replace(&mut copy, new.unwrap_or_default())
    }

    /// The state for a query, with the limits of [`Ledger::read_copy`]. Not for actors, which can't leave
    /// their thread.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Ledger> {
        self.lock(READ_ATTEMPT, RwLock::try_read_for)
    }

    /// Like [`Self::read`], but locks for writing, to cache an archived epoch. What is cached in the copy is
    /// dropped with it.
    pub(crate) fn write_cache(&self) -> RwLockWriteGuard<'_, Ledger> {
        self.lock(WRITE_ATTEMPT, RwLock::try_write_for)
    }

    /// The ledger itself. During a long step this yields, so that other futures of the same task continue.
    pub(crate) async fn read_original(&self) -> RwLockReadGuard<'_, Ledger> {
        loop {
            {
                let ledger = self.read();
                if !self.has_copy() {
                    return ledger;
                }
            }
            // The sender lives as long as `self`.
            let _ = self.watch_copy().wait_for(|has_copy| !has_copy).await;
        }
    }

    /// Follows whether readers are given a copy.
    pub(crate) fn watch_copy(&self) -> watch::Receiver<bool> {
        self.has_copy.subscribe()
    }

    fn has_copy(&self) -> bool {
        *self.has_copy.borrow()
    }

    /// Locks the ledger or the copy. Attempts time out, because a long step may begin or end while it waits.
    fn lock<'a, G>(
        &'a self,
        timeout: Duration,
        try_lock: impl Fn(&'a RwLock<Ledger>, Duration) -> Option<G>,
    ) -> G {
        let attempt = |timeout| {
            if self.has_copy() {
                try_lock(&self.copy, timeout).filter(|_| self.has_copy())
            } else {
                try_lock(&self.ledger, timeout)
            }
        };
        attempt(MOMENT).unwrap_or_else(|| {
            threads::block_in_place(|| {
                loop {
                    if let Some(guard) = attempt(timeout) {
                        return guard;
                    }
                }
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn readers_see_the_state_before_a_long_step_until_it_ends() {
        let view = ReadView::new(Arc::default());
        let mut ledger = view.ledger().write();
        ledger.apply_blank(1);
        let (sender, seen) = mpsc::channel();
        let reader = view.clone();
        std::thread::spawn(move || sender.send(reader.read().applied()));
        let mut original = Box::pin(view.read_original());
        view.with_copy(&mut ledger, |ledger| {
            ledger.apply_blank(2);
            assert_eq!(seen.recv_timeout(Duration::from_secs(10)), Ok(Some(1)));
            assert_eq!(view.write_cache().applied(), Some(1));
            assert!(original.as_mut().now_or_never().is_none());
        });
        drop(ledger);
        assert_eq!(view.read().applied(), Some(2));
        assert_eq!(
            original.now_or_never().and_then(|ledger| ledger.applied()),
            Some(2)
        );
    }
}
