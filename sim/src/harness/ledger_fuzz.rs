//! Fuzzes the ledger without a cluster.
//!
//! A simulated cluster's log holds only what honest gateways sent and a leader accepted. So a random seed
//! also generates a few [`Log`]s, compares the ledger with the oracle on them, resumes from snapshots at
//! random indexes, and compares it with a ledger that archives.

use checkers::Checker;
use checkers::consensus::replay::{self, Files, Snapshots};
use checkers::history::services::Services;
use checkers::market;
use checkers::oracle::comparison::Payload;
use checkers::oracle::invariants;
use ledger::Ledger;
use loggen::{Archiving, Log, Rng};

use crate::harness::product::Product;

/// Returns the violations in the first log that has any, each with its checker.
pub(crate) fn check(seed: u64) -> Vec<(Checker, String)> {
    Log::of_run(seed)
        .map(|(seed, log)| check_log(seed, &log))
        .find(|violations| !violations.is_empty())
        .unwrap_or_default()
}

fn check_log(seed: u64, log: &Log) -> Vec<(Checker, String)> {
    let (snapshots, mut violations) = compare_with_archiving(log, &mut Rng(seed));

    let (comparison, differences) = replay::check::<Product>(&log.entries, &snapshots, &Files::new());
    violations.extend(differences.into_iter().map(|what| (Checker::Replay, what)));
    let mismatches = comparison.differences.iter();
    violations.extend(mismatches.map(|d| (d.kind.checker(), format!("at entry {}, {}", d.index, d.what))));
    violations.extend(invariants::check(&comparison.book));
    let broken = market::check::<Product>(&comparison.book.markets, &Services::default());
    violations.extend(broken.into_iter().map(|what| (Checker::Market, what)));

    for (_, what) in &mut violations {
        *what = format!("ledger fuzzing, generated log {seed}: {what}");
    }
    violations
}

/// Applies a log to two ledgers and compares them: one keeps everything in memory, the other archives epochs
/// and restarts at random. Returns snapshots of the first ledger, and the violations.
fn compare_with_archiving(log: &Log, rng: &mut Rng) -> (Snapshots, Vec<(Checker, String)>) {
    let mut in_memory = Ledger::new();
    let mut archiving = Archiving::default();
    let mut snapshots = Snapshots::new();
    let mut violations = Vec::new();

    for (index, payload) in &log.entries {
        if let Some(difference) = apply_to_both(&mut in_memory, &mut archiving, *index, payload) {
            violations.push((
                Checker::Replay,
                format!("at entry {index} the archiving ledger {difference}"),
            ));
            break;
        }

        match rng.below(8) {
            0 => drop(archiving.evict()),
            1..=3 => while archiving.evict() {},
            4 => {
                if let Err(what) = archiving.restart() {
                    violations.push((
                        Checker::Replay,
                        format!("at entry {index}, the archiving ledger: {what}"),
                    ));
                    break;
                }
            }
            _ => {}
        }

        if rng.chance(8) {
            if !has_valid_checkpoint(&archiving.ledger, &in_memory) {
                violations.push((
                    Checker::Replay,
                    format!("at entry {index} the archiving ledger's checkpoint would be refused"),
                ));
            }

            // Each snapshot counts as that of another node.
            let node = 1 + snapshots.len() as u64;
            snapshots.insert(*index, vec![(node, in_memory.snapshot().into())]);
        }
    }
    (snapshots, violations)
}

/// Applies an entry to both ledgers, and says how the archiving one differs, if it does.
fn apply_to_both(
    in_memory: &mut Ledger,
    archiving: &mut Archiving,
    index: u64,
    payload: &Payload,
) -> Option<&'static str> {
    match payload {
        Payload::App(bytes) => {
            if in_memory.apply_raw(index, bytes) != archiving.apply(index, bytes) {
                return Some("returns a different result");
            }
        }
        Payload::Membership(configs) => {
            in_memory.apply_membership(index, configs.clone());
            archiving.ledger.apply_membership(index, configs.clone());
        }
        Payload::Blank => {
            in_memory.apply_blank(index);
            archiving.ledger.apply_blank(index);
        }
    }

    if in_memory.state() != archiving.ledger.state() {
        return Some("has a different running digest");
    }
    None
}

/// Whether a node would accept the archiving ledger's checkpoint: its digest, if it has one, is right, and so
/// is its derived state.
fn has_valid_checkpoint(archiving: &Ledger, in_memory: &Ledger) -> bool {
    let digest = |ledger: &Ledger| Some(ledger.checkpoint()?.digest(&[], &mut Default::default()));
    let differs = digest(archiving).is_some_and(|found| Some(found) != digest(in_memory));
    !differs && archiving.check_derived().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archiving_does_not_change_the_epoch_from_which_a_root_rule_applies() {
        let seed = 13_521_651_386_281_220_760;
        assert_eq!(compare_with_archiving(&Log::draw(seed, 60), &mut Rng(seed)).1, []);
    }

    #[test]
    #[ignore = "slow: run by `.ci/release sim`"]
    fn generated_logs_cause_no_violations() {
        for seed in 0..20 {
            assert_eq!(check(seed), []);
        }
    }
}
