//! Chooses the smaller cases to try. It runs nothing itself.

use std::collections::BTreeSet;

use crate::faults::Fault;
use crate::scenario::RunSpec;
use crate::scenario::mix::{Kind, Operation};

/// Minimizes a case that fails at `at_ms` and performs `operations` client operations. `fails` runs a
/// candidate and returns the time at which it shows the same failure, if it does. To stop the search, `fails`
/// can return `None` from then on: no further candidate is accepted, so the search ends quickly.
pub(super) fn minimize_case(
    mut case: RunSpec,
    at_ms: u64,
    operations: u64,
    fails: &mut dyn FnMut(&RunSpec) -> Option<u64>,
) -> RunSpec {
    // Try dropping the steps at the very end. Most of them heal faults and are added to every plan anyway,
    // but some may be real faults.
    let mut trimmed = case.clone();
    trimmed.steps.retain(|(at, _)| *at < case.duration_ms);
    let at_ms = match fails(&trimmed) {
        Some(at_ms) => {
            case = trimmed;
            at_ms
        }
        None => at_ms,
    };
    let mut shrinker = Shrinker { case, at_ms, fails };
    shrinker.shorten();
    loop {
        let before = shrinker.case.clone();
        shrinker.remove_steps();
        shrinker.simplify_environment();
        shrinker.remove_nodes();
        shrinker.remove_clients();
        shrinker.shorten();
        shrinker.simplify_times();
        if shrinker.case == before {
            break;
        }
    }
    shrinker.mute_operations(operations);
    shrinker.case
}

struct Shrinker<'a> {
    case: RunSpec,
    /// The time at which the current `case` fails.
    at_ms: u64,
    fails: &'a mut dyn FnMut(&RunSpec) -> Option<u64>,
}

impl Shrinker<'_> {
    /// Adopts the candidate if it still fails, and returns whether it did.
    fn try_candidate(&mut self, what: &str, candidate: RunSpec) -> bool {
        if candidate == self.case {
            return false;
        }
        let Some(at_ms) = (self.fails)(&candidate) else {
            return false;
        };
        self.at_ms = at_ms;
        self.case = candidate;
        eprintln!(
            "  {what}: {} steps, {} nodes, {} clients, {} ms",
            self.case.steps.len(),
            self.case.nodes,
            self.case.clients,
            self.case.duration_ms
        );
        true
    }

    fn try_edit(&mut self, what: &str, edit: impl FnOnce(&mut RunSpec)) -> bool {
        let mut candidate = self.case.clone();
        edit(&mut candidate);
        self.try_candidate(what, candidate)
    }

    /// Tries to end the run just after the failure, or else at a fraction of its duration.
    fn shorten(&mut self) {
        // Once it is mended, a program needs its whole time.
        if self.case.has_programs() {
            return;
        }
        let current = self.case.duration_ms;
        let mut ends = vec![current / 4, current / 2, current * 3 / 4];
        if self.at_ms < current {
            ends.insert(0, self.at_ms + 1);
        }
        let min_ms = self
            .case
            .trade
            .as_ref()
            .map_or(1_000, |trade| trade.last_ms() + 1);
        for end in ends {
            let end = end.max(min_ms);
            if end < self.case.duration_ms
                && self.try_edit("shorter", |case| {
                    case.duration_ms = end;
                    case.steps.retain(|(at, _)| *at < end);
                })
            {
                return;
            }
        }
    }

    fn remove_steps(&mut self) {
        let steps = self.case.steps.clone();
        minimize(steps, |remaining| {
            self.try_edit("fewer steps", |case| case.steps = remaining.to_vec())
        });
    }

    /// Tries to remove bad links and clock skew, generated faults, Byzantine nodes, and each kind of
    /// operation in turn.
    fn simplify_environment(&mut self) {
        self.try_edit("no generated logs", |case| case.mix.generated_logs = false);
        self.try_edit("no faults in the final checks", |case| case.mix.thorough = false);
        self.try_edit("perfect links", |case| case.rough = false);
        self.try_edit("no generated faults", |case| case.drawn = false);
        self.try_edit("no Byzantine node", |case| {
            case.corrupt.clear();
            case.steps.retain(|(_, fault)| !matches!(fault, Fault::Wrong(_)));
        });
        self.try_edit("no adoption of the newest rules", |case| {
            case.mix.adopts_newest = false;
            case.mix.disable_unusable_market(case.rules);
        });
        for kind in Kind::all().filter(|kind| *kind != Operation::Settle.into()) {
            self.try_edit(&format!("no {}", kind.name()), |case| {
                case.mix.disable(kind, case.rules)
            });
        }
    }

    fn remove_nodes(&mut self) {
        // A program may rely on each of its addresses, and a trade's meters have their nodes.
        if self.case.has_programs() || self.case.trade.is_some() {
            return;
        }
        for nodes in [1, 3, 4, 5, 6, 7] {
            if nodes < self.case.nodes
                && self.try_edit("fewer nodes", |case| {
                    case.nodes = nodes;
                    let joiners = case.joiners();
                    case.steps
                        .retain_mut(|(_, fault)| fit_to_cluster(fault, nodes, &joiners));
                    let tolerated_faulty = RunSpec::tolerated_faulty(nodes);
                    let byzantine = std::mem::take(&mut case.corrupt).into_iter();
                    case.corrupt = byzantine
                        .filter(|(node, _)| *node <= nodes)
                        .take(tolerated_faulty)
                        .collect();
                    case.steps.retain(|(_, fault)| match fault {
                        Fault::Wrong(node) => case.corrupt.contains_key(node),
                        _ => true,
                    });
                })
            {
                return;
            }
        }
    }

    fn remove_clients(&mut self) {
        for clients in [1, 2, 3] {
            if clients < self.case.clients && self.try_edit("fewer clients", |case| case.clients = clients) {
                return;
            }
        }
    }

    /// Tries to round the times of steps down to seconds or tenths of a second, and to halve pauses.
    fn simplify_times(&mut self) {
        for i in 0..self.case.steps.len() {
            for unit in [1_000, 100] {
                let round = |case: &mut RunSpec| {
                    case.steps[i].0 = case.steps[i].0 / unit * unit;
                    case.steps.sort_by_key(|(at, _)| *at);
                };
                if self.try_edit("rounder times", round) {
                    break;
                }
            }
            self.try_edit("shorter pause", |case| {
                if let Fault::Pause(_, ms) = &mut case.steps[i].1 {
                    *ms = (*ms / 2).max(100);
                }
            });
        }
    }

    /// Mutes as many client operations as possible. Muting a key that no client reaches has no effect on the
    /// run.
    fn mute_operations(&mut self, operations: u64) {
        let max_per_client = operations.min(2_000);
        let keys: Vec<String> = (1..=self.case.clients)
            .flat_map(|client| (1..=max_per_client).map(move |n| format!("c{client}-{n}")))
            .collect();
        let already_muted = self.case.mute.clone();
        minimize(keys.clone(), |remaining| {
            let remaining: BTreeSet<&String> = remaining.iter().collect();
            self.try_edit("fewer operations", |case| {
                case.mute = keys
                    .iter()
                    .filter(|key| !remaining.contains(key))
                    .cloned()
                    .chain(already_muted.clone())
                    .collect();
            })
        });
    }
}

/// Whether a fault still applies to a cluster of `nodes` founders and these `joiners`. Removes nodes that no
/// longer exist from a partition.
fn fit_to_cluster(fault: &mut Fault, nodes: u64, joiners: &BTreeSet<u64>) -> bool {
    let exists = |node: &u64| *node <= nodes || joiners.contains(node);
    match fault {
        Fault::Partition(side) | Fault::TunnelMtu(side, _) => {
            side.retain(exists);
            !side.is_empty() && u64::try_from(side.len()).is_ok_and(|n| n < nodes)
        }
        Fault::Ends(cut) => fit_to_cluster(cut, nodes, joiners),
        other => other.nodes().iter().all(exists),
    }
}

/// Removes chunks of `items`, largest first, whenever `still_fails` accepts the remaining items.
fn minimize<T: Clone>(mut items: Vec<T>, mut still_fails: impl FnMut(&[T]) -> bool) {
    let mut chunk = items.len();
    while chunk > 0 && !items.is_empty() {
        let mut at = 0;
        while at < items.len() {
            let end = (at + chunk).min(items.len());
            let rest: Vec<T> = items[..at].iter().chain(&items[end..]).cloned().collect();
            if still_fails(&rest) {
                items = rest;
            } else {
                at = end;
            }
        }
        chunk /= 2;
    }
}

#[cfg(test)]
mod tests {
    use server::byzantine::{ByzantineConfig, Misbehaviour};

    use super::*;
    use crate::scenario::Mix;

    #[test]
    fn shrinking_keeps_only_what_the_failure_needs() {
        let case = RunSpec::of_seed(3, 5, 30_000);
        assert!(case.steps.len() > 8);
        let crash = Fault::crash(2, None);
        let mut steps = case.steps.clone();
        steps.insert(0, (3_123, crash.clone()));
        let mut runs = 0;
        // The failure needs a crash of node 2, at least three nodes, two clients, seal operations, 3.5 s, and
        // operation c2-7.
        let mut fails = |candidate: &RunSpec| {
            runs += 1;
            let needed = !candidate.mute.contains("c2-7")
                && candidate.clients >= 2
                && candidate.nodes >= 3
                && candidate.mix.has(Operation::Seal)
                && candidate.duration_ms > 3_500;
            candidate
                .steps
                .iter()
                .find(|(_, fault)| *fault == crash)
                .filter(|_| needed)
                .map(|_| 40_000)
        };
        let byzantine = ByzantineConfig {
            from: 77,
            what: Misbehaviour::Books,
        };
        let corrupt = [(2, byzantine)].into();
        let minimized = minimize_case(
            RunSpec {
                steps,
                corrupt,
                ..case
            },
            40_000,
            40,
            &mut fails,
        );
        let kinds: Vec<&Fault> = minimized.steps.iter().map(|(_, fault)| fault).collect();
        assert_eq!(kinds, [&crash]);
        assert_eq!(minimized.steps[0].0 % 1_000, 0, "the crash time is rounded");
        assert_eq!(
            (minimized.nodes, minimized.clients, minimized.rough),
            (3, 2, false)
        );
        assert!(minimized.corrupt.is_empty(), "the Byzantine node is not needed");
        assert!(minimized.duration_ms < 8_000, "{}", minimized.duration_ms);
        assert!(!minimized.mix.has(Operation::Read));
        assert!(!minimized.mix.has(Operation::Trade));
        assert_eq!(
            minimized.mix.weight(Operation::Seal),
            Mix::default().weight(Operation::Seal)
        );
        assert_eq!(
            minimized.mute.len(),
            2 * 40 - 1,
            "all operations but one are muted"
        );
        assert!(runs < 400, "{runs} runs");
    }

    #[test]
    fn a_case_is_unchanged_if_no_smaller_one_fails() {
        let case = RunSpec::of_seed(5, 5, 30_000);
        assert_eq!(minimize_case(case.clone(), 100, 5, &mut |_| None), case);
    }

    #[test]
    fn faults_are_adapted_to_smaller_clusters() {
        let mut partition = Fault::Partition([1, 5].into());
        let none = BTreeSet::new();
        assert!(fit_to_cluster(&mut partition, 3, &none));
        assert_eq!(partition, Fault::Partition([1].into()));
        assert!(!fit_to_cluster(&mut Fault::Partition([4, 5].into()), 3, &none));
        assert!(!fit_to_cluster(&mut Fault::OneWay(1, 4), 3, &none));
        assert!(fit_to_cluster(&mut Fault::Heal, 1, &none));
        assert!(fit_to_cluster(&mut Fault::Promote(6), 3, &[6].into()));
        assert!(!fit_to_cluster(&mut Fault::Promote(5), 3, &[6].into()));
    }
}
