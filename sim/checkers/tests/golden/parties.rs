//! Several parties: on generated logs, the ledger and the oracle agree, also after restores, and no party's
//! past bookings change without consent.

use std::collections::{BTreeMap, BTreeSet};

use checkers::consensus::replay::{self, Files, Snapshots};
use checkers::oracle::comparison::Payload;
use checkers::oracle::invariants;
use checkers::oracle::subject::Subject as _;
use loggen::Log;

use super::oracle::histories;
use super::product::Product;

const LIMITS: [&str; 3] = ["beyond_horizon", "over_budget", "budget_busy"];

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_ledger_and_the_oracle_agree_on_authorization() {
    let (mut seen, mut codes) = (BTreeMap::<&str, u64>::new(), BTreeSet::new());
    for seed in 0..histories() {
        let log = Log::parties(seed, 120);
        let (mut ledger, mut snapshots) = (Product::new(), Snapshots::new());
        for (index, payload) in &log.entries {
            let Payload::App(bytes) = payload else { continue };
            for result in ledger.apply(*index, bytes).answers {
                // These use up no nonce, so they aren't among the first answers.
                for code in LIMITS.into_iter().filter(|code| result.answer.contains(code)) {
                    *seen.entry(code).or_default() += 1;
                }
            }
            if index % 50 == seed % 50 {
                snapshots.insert(*index, vec![(*index, ledger.snapshot().into())]);
            }
        }
        let (comparison, restored) = replay::check::<Product>(&log.entries, &snapshots, &Files::new());
        assert_eq!(invariants::check(&comparison.book), [], "seed {seed}");
        assert_eq!(comparison.differences.first(), None, "seed {seed}");
        assert_eq!(restored, [""; 0], "seed {seed}");
        for (state, times) in comparison.seen {
            *seen.entry(state).or_default() += times;
        }
        codes.extend(
            comparison
                .first_answers
                .into_iter()
                .filter_map(|first| first.code),
        );
    }
    for state in [
        "a pending action",
        "an action of the admins' majority",
        "a proposal confirmed",
        "a contract changed by both sides",
        "the past changed with the counterparties' consent",
        "the past changed with the admins' consent",
        "a past delivery changed",
        "a grant revoked",
        "a change deferred",
        "a deferred change brought forward",
        "a member's link ended",
        "a key replaced",
        "the admins replaced",
        "an envelope of a revoked key refused",
        "an epoch sealed by a node's key",
        "a contract served",
        "a billing run recorded",
        "billed terms changed",
    ]
    .into_iter()
    .chain(LIMITS)
    {
        assert!(seen.get(state) >= Some(&10), "few logs reach {state}: {seen:?}");
    }
    for code in [
        "missing_role",
        "needs_both_sides",
        "terms_differ",
        "not_admin",
        "not_due",
        "epoch_not_ended",
        "key_taken",
        "last_admin",
        "unknown_grant",
        "unknown_key",
        "unknown_pending",
        "too_many_pending",
        "proposal_lapsed",
        "foreign_id",
        "no_reading",
        "record_conflict",
        "run_unconfirmed",
    ] {
        assert!(codes.contains(code), "no log has the refusal {code}: {codes:?}");
    }
}
