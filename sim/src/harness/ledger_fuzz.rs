//! The ledger alone, on logs that no cluster would write.
//!
//! What lies in the log of a run is what honest gateways asked for and a leader let pass. The ledger must also do the right thing
//! with everything else, and in states that a run seldom comes to. So each run also draws a few [`drawn::Log`]s and
//! holds the ledger against the oracle on them, goes on from snapshots taken anywhere, and compares it with one whose
//! epochs are archived and come back.

use checkers::oracle::invariants;
use checkers::oracle::comparison::Payload;
use checkers::consensus::replay::{self, Files, Snapshots};
use drawn::{Archiving, Dice, Log};

use crate::harness::product::Product;

/// What the ledger got wrong, with the checker that complains; at most so much as the first log shows that has anything.
pub(crate) fn judge(seed: u64) -> Vec<(&'static str, String)> {
    Log::of_run(seed)
        .map(|(seed, log)| judge_log(seed, &log))
        .find(|found| !found.is_empty())
        .unwrap_or_default()
}

fn judge_log(seed: u64, drawn: &Log) -> Vec<(&'static str, String)> {
    let (snapshots, mut found) = archived(drawn, &mut Dice(seed));
    let (judgement, differences) = replay::check::<Product>(&drawn.entries, &snapshots, &Files::new());
    found.extend(differences.into_iter().map(|what| ("replay", what)));
    let parted = judgement.differences.iter();
    found.extend(parted.map(|d| (d.kind.checker(), format!("at {}: {}", d.index, d.what))));
    found.extend(invariants::check(&judgement.book));
    for (_, what) in &mut found {
        *what = format!("in log {seed} of those drawn for the ledger alone: {what}");
    }
    found
}

/// Applies a log to a ledger that keeps everything and to one whose epochs are archived and which restarts now and then;
/// gives snapshots of the first.
fn archived(drawn: &Log, dice: &mut Dice) -> (Snapshots, Vec<(&'static str, String)>) {
    let mut plain = ledger::Ledger::new();
    let mut archiving = Archiving::default();
    let (mut snapshots, mut found) = (Snapshots::new(), Vec::new());
    for (index, payload) in &drawn.entries {
        match payload {
            Payload::App(bytes) => {
                if plain.apply_raw(*index, bytes) != archiving.apply(*index, bytes) {
                    found.push((
                        "replay",
                        format!("at {index} a ledger that archives gives another answer"),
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
                format!("at {index} a ledger that archives has another running digest"),
            ));
            break;
        }
        match dice.below(8) {
            0 => drop(archiving.freeze()),
            1..=3 => while archiving.freeze() {},
            4 => {
                if let Err(what) = archiving.restart() {
                    found.push(("replay", format!("at {index}, of a ledger that archives: {what}")));
                    break;
                }
            }
            _ => {}
        }
        if dice.chance(8) {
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
        assert_eq!(archived(&Log::draw(seed, 60), &mut Dice(seed)).1, []);
    }

    #[test]
    fn nothing_is_wrong_with_the_ledger() {
        for seed in 0..20 {
            assert_eq!(judge(seed), []);
        }
    }
}
