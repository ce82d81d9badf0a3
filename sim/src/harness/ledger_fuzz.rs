//! Fuzzes the ledger without a cluster.
//!
//! A simulated cluster's log holds only what honest gateways sent and a leader accepted. So each run also generates a few [`Log`]s,
//! compares the ledger with the oracle on them, resumes from snapshots at random indexes, and compares it with a ledger that archives.

use checkers::consensus::replay::{self, Files, Snapshots};
use checkers::oracle::comparison::Payload;
use checkers::oracle::invariants;
use loggen::{Archiving, Log, Rng};

use crate::harness::product::Product;

/// Returns the violations in the first log that has any, each with its checker.
pub(crate) fn judge(seed: u64) -> Vec<(&'static str, String)> {
    Log::of_run(seed)
        .map(|(seed, log)| judge_log(seed, &log))
        .find(|found| !found.is_empty())
        .unwrap_or_default()
}

fn judge_log(seed: u64, log: &Log) -> Vec<(&'static str, String)> {
    let (snapshots, mut found) = archived(log, &mut Rng(seed));
    let (comparison, differences) = replay::check::<Product>(&log.entries, &snapshots, &Files::new());
    found.extend(differences.into_iter().map(|what| ("replay", what)));
    let parted = comparison.differences.iter();
    found.extend(parted.map(|d| (d.kind.checker(), format!("at {}: {}", d.index, d.what))));
    found.extend(invariants::check(&comparison.book));
    for (_, what) in &mut found {
        *what = format!("ledger fuzzing, generated log {seed}: {what}");
    }
    found
}

/// Applies a log to a ledger that keeps everything and to one whose epochs are archived and which restarts now and then;
/// gives snapshots of the first.
fn archived(log: &Log, rng: &mut Rng) -> (Snapshots, Vec<(&'static str, String)>) {
    let mut plain = ledger::Ledger::new();
    let mut archiving = Archiving::default();
    let (mut snapshots, mut found) = (Snapshots::new(), Vec::new());
    for (index, payload) in &log.entries {
        match payload {
            Payload::App(bytes) => {
                if plain.apply_raw(*index, bytes) != archiving.apply(*index, bytes) {
                    found.push((
                        "replay",
                        format!("at {index} the archiving ledger returns a different result"),
                    ));
                    break;
                }
            }
            Payload::Membership(configs) => {
                plain.apply_membership(*index, configs.clone());
                archiving.ledger.apply_membership(*index, configs.clone());
            }
            Payload::Blank => {
                plain.apply_blank(*index);
                archiving.ledger.apply_blank(*index);
            }
        }
        if plain.state() != archiving.ledger.state() {
            found.push((
                "replay",
                format!("at {index} the archiving ledger has a different running digest"),
            ));
            break;
        }
        match rng.below(8) {
            0 => drop(archiving.evict()),
            1..=3 => while archiving.evict() {},
            4 => {
                if let Err(what) = archiving.restart() {
                    found.push(("replay", format!("at {index}, the archiving ledger: {what}")));
                    break;
                }
            }
            _ => {}
        }
        if rng.chance(8) {
            let node = 1 + snapshots.len() as u64;
            snapshots.insert(*index, vec![(node, plain.snapshot().into())]);
        }
    }
    (snapshots, found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_of_the_root_holds_from_the_same_epoch_when_others_are_archived() {
        let seed = 13_521_651_386_281_220_760;
        assert_eq!(archived(&Log::draw(seed, 60), &mut Rng(seed)).1, []);
    }

    #[test]
    #[ignore = "slow: run by `.ci/release sim`"]
    fn nothing_is_wrong_with_the_ledger() {
        for seed in 0..20 {
            assert_eq!(judge(seed), []);
        }
    }
}
