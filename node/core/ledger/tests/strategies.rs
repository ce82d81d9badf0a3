//! Strategies that several property tests share.

use ledger::state::rules_version::NEWEST;
use proptest::prelude::*;

/// Mostly the newest rules, and otherwise older ones, under which stored logs are still replayed.
pub fn mostly_newest_rules() -> impl Strategy<Value = u32> {
    prop_oneof![2 => Just(NEWEST), 1 => 1..NEWEST]
}
