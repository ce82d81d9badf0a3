//! Chooses the smaller cases to try. It runs nothing itself.

use std::collections::BTreeSet;

use ledger::state::rules_version::NEWEST;

use crate::faults::syntax::{self, TimedStep};
use crate::faults::{Ending, Fault, Partition, Step, schedule};
use crate::scenario::RunSpec;
use crate::scenario::mix::{Kind, Operation};
use crate::scenario::trade::EPOCH_INTERVAL_MS;

/// Faults are shortened to whole multiples of this time.
const GRID_MS: u64 = 100;

/// Minimizes a case that fails at `at_ms` and performs `operations` client operations. `fails` runs a
/// candidate and returns the time at which it shows the same failure, if it does. To stop the search, `fails`
/// can return `None` from then on: no further candidate is accepted, so the search ends quickly.
pub(super) fn minimize_case(
    case: RunSpec,
    at_ms: u64,
    operations: u64,
    fails: &mut dyn FnMut(&RunSpec) -> Option<u64>,
) -> RunSpec {
    let mut shrinker = Shrinker {
        case,
        at_ms,
        fails,
        rejected: Vec::new(),
        shortest: Vec::new(),
    };
    shrinker.remove_idle_endings();
    shrinker.shorten_run();

    // Each change can make another fault needless, so only a round without any change is the last.
    loop {
        let before = shrinker.case.clone();
        shrinker.remove_faults();
        shrinker.simplify_environment();
        shrinker.remove_nodes();
        shrinker.remove_clients();
        shrinker.shorten_run();
        if shrinker.case == before {
            shrinker.simplify_crashes();
            shrinker.shorten_faults();
        }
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
    /// The candidates that didn't fail. Each round proposes many of them again.
    rejected: Vec<RunSpec>,
    /// The faults that could not be shortened any further.
    shortest: Vec<TimedStep>,
}

impl Shrinker<'_> {
    /// Adopts the candidate if it still fails, and returns whether it did.
    fn try_candidate(&mut self, what: &str, candidate: RunSpec) -> bool {
        if candidate == self.case || self.rejected.contains(&candidate) {
            return false;
        }
        let Some(at_ms) = (self.fails)(&candidate) else {
            self.rejected.push(candidate);
            return false;
        };
        self.at_ms = at_ms;
        self.case = candidate;
        eprintln!(
            "  {what}: {} faults, {} nodes, {} clients, {} ms",
            self.faults().len(),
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

    fn faults(&self) -> Vec<TimedStep> {
        schedule::faults(&self.case.steps)
    }

    fn try_faults(&mut self, what: &str, faults: &[TimedStep]) -> bool {
        self.try_edit(what, |case| set_faults(case, faults))
    }

    /// Tries to replace one of the `faults`, and updates them if that succeeds.
    fn try_replacing(
        &mut self,
        what: &str,
        faults: &mut [TimedStep],
        position: usize,
        new: TimedStep,
    ) -> bool {
        let old = std::mem::replace(&mut faults[position], new);
        let still_fails = self.try_faults(what, faults);
        if !still_fails {
            faults[position] = old;
        }
        still_fails
    }

    /// Tries to end the run just after the failure, or else at a fraction of its duration.
    fn shorten_run(&mut self) {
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
            .map_or(1_000, |trade| trade.last_ms() + EPOCH_INTERVAL_MS);
        for end in ends {
            let end = end.max(min_ms);
            if end < self.case.duration_ms && self.try_edit("shorter", |case| end_at(case, end)) {
                return;
            }
        }
    }

    /// A generated plan has dozens of steps that end nothing.
    fn remove_idle_endings(&mut self) {
        let mut faults = self.faults();
        faults.retain(|timed| !timed.step.is_ending() || timed.step == Step::End(Ending::Smooth));
        self.try_faults("fewer steps", &faults);
    }

    /// A fault goes together with its end, since removing only that would make the fault last longer.
    fn remove_faults(&mut self) {
        let (kept, removable): (Vec<_>, Vec<_>) = self
            .faults()
            .into_iter()
            .partition(|timed| timed.step == Step::End(Ending::Smooth) && self.case.rough);
        minimize(removable, |remaining| {
            self.try_faults("fewer faults", &[remaining, &kept].concat())
        });
    }

    /// Tries to remove bad links and clock skew, Byzantine nodes, older rules, and each kind of operation in
    /// turn.
    fn simplify_environment(&mut self) {
        self.try_edit("no generated logs", |case| case.mix.generated_logs = false);
        self.try_edit("no faults in the final checks", |case| case.mix.thorough = false);
        self.try_edit("perfect links", |case| case.rough = false);
        self.try_edit("no Byzantine node", |case| {
            case.corrupt.clear();
            case.steps
                .retain(|(_, step)| !matches!(step, Step::Inject(Fault::Wrong { .. })));
        });
        self.try_edit("no adoption of the newest rules", |case| {
            case.mix.adopts_newest = false;
            case.mix.disable_unusable_market(case.rules);
        });
        // Real processes have only the newest rules.
        self.try_edit("the newest rules", |case| case.rules = NEWEST);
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
                        .retain_mut(|(_, step)| fit_to_cluster(step, nodes, &joiners));
                    let tolerated_faulty = RunSpec::tolerated_faulty(nodes);
                    let byzantine = std::mem::take(&mut case.corrupt).into_iter();
                    case.corrupt = byzantine
                        .filter(|(node, _)| *node <= nodes)
                        .take(tolerated_faulty)
                        .collect();
                    case.steps.retain(|(_, step)| match step {
                        Step::Inject(Fault::Wrong { node }) => case.corrupt.contains_key(node),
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

    /// Tries a `kill` for each crash that also loses writes. It is milder, and real processes have it.
    fn simplify_crashes(&mut self) {
        let mut faults = self.faults();
        for position in 0..faults.len() {
            if let Step::Inject(Fault::Crash {
                node, loss: Some(_), ..
            }) = faults[position].step
            {
                let kill = TimedStep {
                    step: Step::Inject(Fault::crash(node, None)),
                    ..faults[position].clone()
                };
                self.try_replacing("a milder fault", &mut faults, position, kill);
            }
        }
    }

    /// Lets each fault end as early as it can, and then begin as late. It stays within its own time.
    fn shorten_faults(&mut self) {
        let end_ms = self.case.duration_ms;
        let mut faults = self.faults();
        for position in 0..faults.len() {
            let original = faults[position].clone();
            let Some(length_ms) = original.length_ms(end_ms) else {
                continue;
            };
            if self.shortest.contains(&original) {
                continue;
            }
            let from_ms = original.at_ms;
            let between = |at_ms: u64, until_ms: u64| {
                TimedStep {
                    at_ms,
                    ..original.clone()
                }
                .lasting(until_ms - at_ms)
            };

            let mut until_ms = end_ms.min(from_ms + length_ms);
            let earlier_ends = Vec::from_iter(grid(from_ms, until_ms).rev());
            let earliest_end = furthest(&earlier_ends, |until_ms| {
                self.try_replacing(
                    "a shorter fault",
                    &mut faults,
                    position,
                    between(from_ms, until_ms),
                )
            });
            until_ms = earliest_end.unwrap_or(until_ms);

            let later_starts = Vec::from_iter(grid(from_ms, until_ms));
            furthest(&later_starts, |at_ms| {
                self.try_replacing("a later fault", &mut faults, position, between(at_ms, until_ms))
            });
            self.shortest.push(faults[position].clone());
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

fn set_faults(case: &mut RunSpec, faults: &[TimedStep]) {
    let honest_at_first = case.wrong_from_ms();
    case.steps = syntax::steps(faults);

    // Without its fault `wrong`, a node in `corrupt` would be dishonest from the start.
    let remaining = case.wrong_from_ms();
    case.corrupt
        .retain(|node, _| remaining.contains_key(node) || !honest_at_first.contains_key(node));
}

/// Ends the run earlier, and with it the faults that are then in force.
fn end_at(case: &mut RunSpec, end_ms: u64) {
    let mut faults = schedule::faults(&case.steps);
    faults.retain(|timed| timed.at_ms < end_ms);
    for timed in &mut faults {
        let left_ms = end_ms - timed.at_ms;
        if timed.length_ms(end_ms) > Some(left_ms) {
            *timed = timed.lasting(left_ms);
        }
    }

    case.duration_ms = end_ms;
    set_faults(case, &faults);
}

/// The round times between two others, without those.
fn grid(after_ms: u64, before_ms: u64) -> impl DoubleEndedIterator<Item = u64> {
    (after_ms / GRID_MS + 1..before_ms.div_ceil(GRID_MS)).map(|step| step * GRID_MS)
}

/// Finds the last of the times that `still_fails` accepts, by bisection. Each accepted one is further along than
/// the one before.
fn furthest(mut times_ms: &[u64], mut still_fails: impl FnMut(u64) -> bool) -> Option<u64> {
    let mut furthest_ms = None;
    while !times_ms.is_empty() {
        let middle = times_ms.len() / 2;
        if still_fails(times_ms[middle]) {
            furthest_ms = Some(times_ms[middle]);
            times_ms = &times_ms[middle + 1..];
        } else {
            times_ms = &times_ms[..middle];
        }
    }
    furthest_ms
}

/// Whether a fault still applies to a cluster of `nodes` founders and these `joiners`. Removes nodes that no
/// longer exist from a partition.
fn fit_to_cluster(step: &mut Step, nodes: u64, joiners: &BTreeSet<u64>) -> bool {
    let exists = |node: &u64| *node <= nodes || joiners.contains(node);
    if let Step::Inject(fault) | Step::End(Ending::HealOne(fault)) = step
        && let Fault::Partition(Partition::Split { side }) | Fault::TunnelMtu { side, .. } = fault
    {
        side.retain(exists);
        return !side.is_empty() && u64::try_from(side.len()).is_ok_and(|n| n < nodes);
    }
    step.nodes().iter().all(exists)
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
    use crate::faults::Order;
    use crate::scenario::Mix;

    #[test]
    fn shrinking_keeps_only_what_the_failure_needs() {
        let case = RunSpec::of_seed(3, 5, 30_000);
        assert!(case.steps.len() > 8);
        let crash = Step::Inject(Fault::crash(2, None));
        let mut steps = case.steps.clone();
        steps.push((3_123, crash.clone()));
        steps.sort_by_key(|(at_ms, _)| *at_ms);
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
                .find(|(_, step)| *step == crash)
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
        let [timed] = &schedule::faults(&minimized.steps)[..] else {
            panic!("{:?}", minimized.steps);
        };
        assert_eq!(timed.step, crash);
        assert!(
            timed.length_ms(minimized.duration_ms) <= Some(GRID_MS),
            "{timed:?}"
        );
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
    fn faults_shrink_to_the_time_that_the_failure_needs_and_never_grow() {
        let text = "nodes = 3\nduration = '8s'\nmeter = [{ name = 'pv', node = 1, wh = -5 }]\nfault = [
            { at = '1230ms', do = 'power-cut', node = 1, for = '5s' },
            { at = '1500ms', do = 'wrong', node = 3 },
            { at = '2s', do = 'partition', node = 3 },
            { at = '2570ms', do = 'pause', node = 2, for = '4s' }]";
        let case = RunSpec::parse("s.toml", text).unwrap();
        let time_of = |case: &RunSpec, node: u64| {
            let mut faults = schedule::faults(&case.steps).into_iter();
            let timed = faults.find(|timed| timed.step.nodes() == [node])?;
            Some(timed.at_ms..timed.at_ms + timed.length_ms(case.duration_ms)?)
        };

        // The failure needs nodes 1 and 2 to be out from 3.45 s to 4.55 s.
        let mut fails = |candidate: &RunSpec| {
            assert!(candidate.corrupt_from_start().is_empty());
            for node in [1, 2] {
                let original = time_of(&case, node).unwrap();
                let time = time_of(candidate, node)?;
                assert!(
                    original.start <= time.start && time.end <= original.end,
                    "{time:?}"
                );
                if time.start > 3_450 || time.end < 4_550 {
                    return None;
                }
            }
            Some(8_000)
        };

        let minimized = minimize_case(case.clone(), 8_000, 0, &mut fails);
        let expected = [
            (3_400, Step::Inject(Fault::crash(1, None))),
            (
                3_400,
                Step::Inject(Fault::Pause {
                    node: 2,
                    lasts_ms: 1_200,
                }),
            ),
            (4_600, Step::End(Ending::Start { node: 1 })),
        ];
        assert_eq!(minimized.steps, expected);
        assert!(
            minimized
                .to_toml()
                .contains("do = \"kill\"\nnode = 1\nfor = \"1200ms\"")
        );
    }

    #[test]
    fn a_case_is_unchanged_if_no_smaller_one_fails() {
        let case = RunSpec::of_seed(5, 5, 30_000);
        assert_eq!(minimize_case(case.clone(), 100, 5, &mut |_| None), case);
    }

    #[test]
    fn faults_are_adapted_to_smaller_clusters() {
        let mut partition = Step::from(Partition::Split { side: [1, 5].into() });
        let none = BTreeSet::new();
        assert!(fit_to_cluster(&mut partition, 3, &none));
        assert_eq!(partition, Step::from(Partition::around(1)));
        assert!(!fit_to_cluster(
            &mut Step::from(Partition::Split { side: [4, 5].into() }),
            3,
            &none
        ));
        assert!(!fit_to_cluster(
            &mut Step::from(Partition::OneWay { from: 1, to: 4 }),
            3,
            &none
        ));
        assert!(fit_to_cluster(&mut Step::End(Ending::Heal), 1, &none));
        assert!(fit_to_cluster(
            &mut Step::Order(Order::Promote { node: 6 }),
            3,
            &[6].into()
        ));
        assert!(!fit_to_cluster(
            &mut Step::Order(Order::Promote { node: 5 }),
            3,
            &[6].into()
        ));
    }
}
