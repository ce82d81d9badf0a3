//! Planted bugs: small, named mistakes in the product's code, which show that the simulator's checkers detect
//! real defects.
//!
//! The product's sources don't contain them. Each is a [`patch`] in `bugs/`. `sim mutants` applies all
//! patches to a copy of the sources and builds a simulator from it. The patched code calls [`is`], so one
//! build holds all bugs.
//!
//! At most one bug is enabled per process, before anything runs, so each run needs its own process.
//!
//! `sim/src/search/mutants/list.rs` lists the bugs and the checkers that must detect each.

pub mod patch;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

static PLANTED: OnceLock<String> = OnceLock::new();
static REACHED: Mutex<BTreeMap<&'static str, u64>> = Mutex::new(BTreeMap::new());
static TURNS: AtomicU64 = AtomicU64::new(0);
/// The node whose code is running, or 0.
static NODE: AtomicU64 = AtomicU64::new(0);

/// Enables a bug in this process. Returns `false` if a bug is already enabled, or if this build has no
/// planted bugs.
pub fn plant(name: &str) -> bool {
    cfg!(feature = "applied") && PLANTED.set(name.to_owned()).is_ok()
}

/// Whether the named bug is enabled. The patched code calls this, and each call is counted for [`reached`].
pub fn is(name: &'static str) -> bool {
    *REACHED
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .entry(name)
        .or_default() += 1;
    PLANTED.get().is_some_and(|planted| planted == name)
}

/// Returns how often the code of each bug was reached, whether or not it was enabled. A run that never
/// reaches a bug's code is the same with and without the bug.
pub fn reached() -> BTreeMap<&'static str, u64> {
    REACHED.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// Returns a different number on each call, in a reproducible sequence. It serves bugs that must behave
/// slightly differently on each node, as a randomly keyed hash map would.
pub fn turn() -> u64 {
    TURNS.fetch_add(1, Ordering::Relaxed)
}

/// Records which node's code runs from now on, if any.
pub fn enter(node: Option<u64>) {
    NODE.store(node.unwrap_or(0), Ordering::Relaxed);
}

/// Returns the node whose code is running. It serves bugs of a single node in code that doesn't know its
/// node, such as the ledger.
pub fn node() -> Option<u64> {
    Some(NODE.load(Ordering::Relaxed)).filter(|node| *node > 0)
}
