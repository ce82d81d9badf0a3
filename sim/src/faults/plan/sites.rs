//! Generates faults of separately operated sites: a node that can't be dialled, and lost files.

use std::collections::BTreeSet;

use super::Plan;
use crate::faults::{Ending, Fault, FileKind, Partition, Step};
use crate::support::rng::{PerMillion, Rng};

const START_MS: u64 = 3_000;
/// The maximum duration of a file loss and the partitions around it.
const FILE_LOSS_MS: u64 = 6_000;

/// When further faults may start: after any `CornerLeader`, which the checkers can judge only while no other
/// fault is active.
pub(super) fn start_ms(plan: &Plan) -> u64 {
    let corners = plan.steps.iter().filter_map(|(at, step)| match step {
        Step::Inject(Fault::CornerLeader { lasts_ms }) => Some(at + lasts_ms),
        _ => None,
    });
    corners.max().unwrap_or(START_MS)
}

/// Adds this seed's faults of these classes to a plan.
pub(super) fn add_to(plan: &mut Plan, seed: u64, nodes: u64, end_ms: u64) {
    let start_ms = start_ms(plan);
    if nodes < 3 || end_ms <= start_ms + FILE_LOSS_MS {
        return;
    }
    let span = start_ms..=end_ms - FILE_LOSS_MS - 1;

    let rng = &mut Rng::fork(seed, "faults of class undiallable nodes");
    if rng.chance(PerMillion::percent(30)) {
        let at = rng.within(span.clone());
        let ms = rng.within(4_000..=18_000).min(end_ms - at);
        if rng.chance(PerMillion::percent(60)) {
            plan.add(at, Fault::UndiallableLeader { lasts_ms: ms });
        } else {
            let fault = Fault::Undiallable {
                node: rng.within(1..=nodes),
            };
            plan.add(at, fault.clone());
            plan.add(at + ms, fault.ends());
        }
    }

    // A lost file may disable the node permanently, and the cluster tolerates only one such loss.
    let rng = &mut Rng::fork(seed, "faults of class lost files");
    if rng.chance(PerMillion::percent(25)) && plan.at_risk().is_empty() {
        let at = rng.within(span);
        plan.steps.extend(lost_file(rng, nodes, at));
    }
}

/// A minority falls behind. Then another node loses a file and is left alone with that minority.
fn lost_file(rng: &mut Rng, nodes: u64, at: u64) -> [(u64, Step); 8] {
    let mut ids: Vec<u64> = (1..=nodes).collect();
    rng.shuffle(&mut ids);
    let node = ids[0];

    // Two minorities without that node: one misses entries, and the other has them but is cut off when the
    // file is lost.
    let minority = (ids.len() - 1) / 2;
    let cut = |side: &[u64]| Partition::Split {
        side: BTreeSet::from_iter(side[..minority].iter().copied()),
    };
    let behind = cut(&ids[1..]);
    let ahead = cut(&ids[1 + minority..]);

    let file = match rng.below(8) {
        0 => FileKind::Snapshot,
        1 => FileKind::Signed,
        _ => FileKind::Log,
    };
    let loss = rng
        .pick(&[
            Step::Inject(Fault::LoseFile { node, file }),
            Step::Inject(Fault::ShortenFile { node, file }),
        ])
        .clone();
    let lost = at + rng.within(1_500..=3_000);
    let restarted = lost + rng.within(1..=300);
    let healed = lost + rng.within(1_500..=3_000);

    [
        // A restart begins a new log segment, so that an older one survives the loss.
        (at, Step::Inject(Fault::crash(node, None))),
        (at + 1, Step::End(Ending::Start { node })),
        (at, behind.clone().into()),
        (lost, loss),
        (lost, ahead.clone().into()),
        (lost, Fault::from(behind).ends()),
        (restarted, Step::End(Ending::Start { node })),
        (healed, Fault::from(ahead).ends()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_hundred_seeds_lose_and_shorten_logs_and_have_undiallable_leaders() {
        let kinds: [fn(&Step) -> bool; 3] = [
            |step| {
                matches!(
                    step,
                    Step::Inject(Fault::LoseFile {
                        file: FileKind::Log,
                        ..
                    })
                )
            },
            |step| {
                matches!(
                    step,
                    Step::Inject(Fault::ShortenFile {
                        file: FileKind::Log,
                        ..
                    })
                )
            },
            |step| matches!(step, Step::Inject(Fault::UndiallableLeader { .. })),
        ];
        let plans =
            Vec::from_iter((0..2_000).map(|seed| Plan::draw_with_operations(seed, 3 + seed % 5, 30_000)));
        let counts = |plans: &[Plan]| {
            kinds.map(|is_kind| {
                plans
                    .iter()
                    .filter(|plan| plan.steps.iter().any(|(_, step)| is_kind(step)))
                    .count()
            })
        };
        println!("of {} seeds: {:?}", plans.len(), counts(&plans));
        for hundred in plans.chunks(100) {
            assert!(!counts(hundred).contains(&0), "{:?}", counts(hundred));
        }
    }
}
