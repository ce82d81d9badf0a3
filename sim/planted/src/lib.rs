//! Planted bugs: small, named mistakes in the product's code, which show that the simulator's checkers detect real defects.
//!
//! The product's sources don't contain them. Each is a [`patch`] in `bugs/`. `sim mutants` applies all patches to a copy of the sources
//! and builds a simulator from it. The patched code calls [`is`], so one build holds all bugs.
//!
//! At most one bug is enabled per process, before anything runs, so each run needs its own process.
//!
//! `sim/src/mutants/list.rs` lists the bugs and the checkers that must detect each.

pub mod patch;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

static PLANTED: OnceLock<String> = OnceLock::new();
static ASKED: Mutex<BTreeMap<&'static str, u64>> = Mutex::new(BTreeMap::new());
static TURNS: AtomicU64 = AtomicU64::new(0);

/// Plants a bug in this process. `false` if one was planted before, or this build has none.
pub fn plant(name: &str) -> bool {
    cfg!(feature = "applied") && PLANTED.set(name.to_owned()).is_ok()
}

/// Whether this bug is planted here; the wrong code asks, and it is counted.
pub fn is(name: &'static str) -> bool {
    *ASKED
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .entry(name)
        .or_default() += 1;
    PLANTED.get().is_some_and(|planted| planted == name)
}

/// How often the code of each bug was reached, planted or not. A run that never reaches a bug's code is the same
/// with the bug as without.
pub fn reached() -> BTreeMap<&'static str, u64> {
    ASKED.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// A number that is another one each time, in an order that repeats: for bugs that do it a little differently
/// on each node, as a hash map does that draws its keys at random.
pub fn turn() -> u64 {
    TURNS.fetch_add(1, Ordering::Relaxed)
}
