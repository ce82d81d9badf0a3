//! Counts the clusters of all running tests, so that a test of timing can wait until it has the machine.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::wait::{SOON, eventually};

static CLUSTERS: AtomicUsize = AtomicUsize::new(0);

/// Counts a cluster until it is dropped.
#[derive(Debug)]
pub struct Counted(());

impl Counted {
    pub fn begin() -> Self {
        CLUSTERS.fetch_add(1, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        CLUSTERS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Waits until no test has a cluster. It doesn't hold back tests that start later, so only the module
/// `timing` calls it.
pub fn wait_for_other_tests() {
    eventually("the other tests' clusters have ended", 5 * SOON, || {
        (CLUSTERS.load(Ordering::Relaxed) == 0).then_some(())
    });
}
