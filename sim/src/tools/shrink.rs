//! `sim shrink`: minimizes a failing case by removing every step, node, client and operation that the failure doesn't need.
//!
//! It uses delta debugging: chunks are removed, largest first, as long as the same checker still reports a violation, or the same
//! expectation still fails. Each candidate runs in a child process, exactly as a replay would. The search has a time budget.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use crate::case::{Case, Expect};
use crate::faults::Fault;
use crate::support::child::{self, Judged};
use crate::support::output;
use crate::workload::Mix;

/// Minimizes a failing seed or case.
#[derive(Args, Clone, Debug)]
pub struct ShrinkArgs {
    /// A failing case file.
    #[arg(required_unless_present = "seed")]
    pub file: Option<PathBuf>,
    /// A failing seed.
    #[arg(long, conflicts_with = "file")]
    pub seed: Option<u64>,
    /// With --seed: the number of nodes; by default chosen by the seed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9))]
    pub nodes: Option<u64>,
    /// With --seed: virtual seconds until the last fault ends.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub virtual_s: u64,
    /// With --seed: makes every disk acknowledge syncs without performing them, to demonstrate shrinking.
    #[arg(long)]
    pub lying_disks: bool,
    /// With --seed: a jointly founded cluster, as in `gridseal-sim run --parties`.
    #[arg(long, conflicts_with = "file")]
    pub parties: bool,
    /// Output file; by default `failed-<seed>.toml`.
    #[arg(long)]
    pub out: Option<PathBuf>,
    /// Time budget, in real seconds.
    #[arg(long, default_value_t = 600)]
    pub budget_s: u64,
    /// Maximum number of candidates; unlimited by default. The same limit gives the same result on any machine.
    #[arg(long, default_value_t = u64::MAX, hide_default_value = true)]
    pub tries: u64,
}

impl ShrinkArgs {
    /// The case to be shrunk.
    pub fn case(&self) -> io::Result<Case> {
        match (&self.file, self.seed) {
            (Some(file), _) => crate::case::load(file).map_err(io::Error::other),
            (None, seed) => {
                let seed = seed.unwrap_or(0);
                let nodes = self.nodes.unwrap_or_else(|| Case::founders(seed));
                Ok(Case {
                    lying_disks: self.lying_disks,
                    ..match self.parties {
                        true => Case::of_parties(seed, self.nodes, self.virtual_s * 1_000),
                        false => Case::of_seed(seed, nodes, self.virtual_s * 1_000),
                    }
                })
            }
        }
    }

    /// Shrinks it, writes it, and says where. `None` if it does not fail at all.
    pub fn run(&self) -> io::Result<Option<(Case, PathBuf)>> {
        let mut case = self.case()?;

        let out = self
            .out
            .clone()
            .unwrap_or_else(|| format!("failed-{}.toml", case.seed).into());
        output::can_write(Some(&out))?;
        let draft = out.with_extension("draft");
        #[expect(
            clippy::disallowed_methods,
            reason = "bounds real time; what is run does not depend on it"
        )]
        let began = std::time::Instant::now();
        let budget = Duration::from_secs(self.budget_s);
        eprintln!("running the original case");
        let first = attempt(&case, &draft, budget)?;
        let Some(mut goal) = Goal::of(&case, &first) else {
            // There may be no draft, if even the first could not be written.
            let _ = std::fs::remove_file(&draft);
            return Ok(None);
        };
        eprintln!("shrinking to what is needed to {goal}");
        let at_ms = goal.reached(&case, &first).unwrap_or(case.duration_ms);
        let first = first.outcome;
        case.expect = vec![goal.expectation()];
        if let Goal::Unmet { needs_faults, .. } = &mut goal {
            *needs_faults = holds_without_faults(&case, &draft, budget)?;
        }
        // A candidate that takes much longer than the whole did has hung, which is another failure.
        let limit = Duration::from_secs_f64(first.wall_s * 3.0 + 20.0);
        let mut error = None;
        let (mut tried, mut stopped_early) = (0, false);
        let mut fails = |candidate: &Case| {
            if began.elapsed() >= budget || tried >= self.tries || error.is_some() {
                stopped_early = true;
                return None;
            }
            tried += 1;
            match goal.reproduce(candidate, &draft, limit) {
                Ok(at_ms) => at_ms,
                Err(e) => {
                    error = Some(e);
                    None
                }
            }
        };
        let operations = first.counts.get("operations").copied().unwrap_or(0);
        let mut small = smaller(case, at_ms, operations, &mut fails);
        let _ = std::fs::remove_file(&draft);
        if let Some(e) = error {
            return Err(e);
        }
        eprintln!("{tried} candidates in {:.0} s", began.elapsed().as_secs_f64());

        if stopped_early {
            eprintln!(
                "stopped by --budget-s or --tries; shrink {} to continue",
                out.display()
            );
        }
        if small.about.is_empty() {
            small.about = format!("Shrunk from {}, to {goal}.", small.title);
        }
        std::fs::write(&out, small.to_toml())?;
        Ok(Some((small, out)))
    }
}

/// The failure that every candidate must keep.
enum Goal {
    /// This checker reports a violation.
    Violation(String),
    /// All guarantees hold, but an expectation fails.
    Unmet {
        expect: Expect,
        /// The reason, without its numbers.
        reason: String,
        /// Whether the faults cause it. If so, they must in a candidate too: an expected write is also missing if no client writes.
        needs_faults: bool,
    },
}

impl Goal {
    /// A violation takes precedence: it ends the run early, which fails expectations as a side effect.
    fn of(case: &Case, run: &Judged) -> Option<Goal> {
        if let Some(violation) = run.outcome.violations.first() {
            return Some(Goal::Violation(violation.checker.clone()));
        }
        let mut expectations = case.expect.iter().filter(|expect| expect.broken().is_none());
        expectations.find_map(|expect| {
            Some(Goal::Unmet {
                reason: reason_of(expect, run)?,
                expect: expect.clone(),
                needs_faults: false,
            })
        })
    }

    fn expectation(&self) -> Expect {
        match self {
            Goal::Violation(checker) => Expect::Breaks(checker.clone()),
            Goal::Unmet { expect, .. } => expect.clone(),
        }
    }

    /// When the run showed this failure, if it did.
    fn reached(&self, case: &Case, run: &Judged) -> Option<u64> {
        let violations = &run.outcome.violations;
        match self {
            Goal::Violation(checker) => {
                Some(violations.iter().find(|found| found.checker == *checker)?.at_ms)
            }
            Goal::Unmet { expect, reason, .. } => {
                (violations.is_empty() && reason_of(expect, run)? == *reason).then_some(case.duration_ms)
            }
        }
    }

    fn reproduce(&self, case: &Case, draft: &Path, limit: Duration) -> io::Result<Option<u64>> {
        let at_ms = self.reached(case, &attempt(case, draft, limit)?);
        let controlled = at_ms.is_some()
            && matches!(
                self,
                Goal::Unmet {
                    needs_faults: true,
                    ..
                }
            );
        let trivial = controlled && !holds_without_faults(case, draft, limit)?;
        Ok(at_ms.filter(|_| !trivial))
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Goal::Violation(checker) => write!(f, "violate {checker}"),
            Goal::Unmet { expect, .. } => write!(f, "fail `{expect}`"),
        }
    }
}

/// The words without digits in the reason why an expectation failed, up to any list of details.
fn reason_of(expect: &Expect, run: &Judged) -> Option<String> {
    let prefix = format!("{expect}: ");
    let reason = run.unmet.iter().find_map(|unmet| unmet.strip_prefix(&prefix))?;
    let words = reason.split('{').next()?.split(' ');
    Some(
        words
            .filter(|word| !word.contains(|c: char| c.is_ascii_digit()))
            .collect(),
    )
}

fn holds_without_faults(case: &Case, draft: &Path, limit: Duration) -> io::Result<bool> {
    let mut calm = Case {
        drawn: false,
        rough: false,
        ..case.clone()
    };
    calm.steps.retain(|(_, fault)| fault.is_order());
    let run = attempt(&calm, draft, limit)?;
    Ok(run.unmet.is_empty() && run.outcome.violations.is_empty())
}

fn attempt(case: &Case, draft: &Path, limit: Duration) -> io::Result<Judged> {
    std::fs::write(draft, case.to_toml())?;
    let me = std::env::current_exe()?;
    child::run_case(&me, &[OsString::from("replay"), draft.into()], limit)
}

/// Takes away what it can. `fails` says when the candidate breaks the same promise, if it does; a `None` for want of
/// time ends everything soon, since nothing fails from then on.
pub fn smaller(
    mut case: Case,
    at_ms: u64,
    operations: u64,
    fails: &mut dyn FnMut(&Case) -> Option<u64>,
) -> Case {
    // What makes everything well at the end is added to every plan; only now and then a fault stands there, too.
    let mut without = case.clone();
    without.steps.retain(|(at, _)| *at < case.duration_ms);
    let at_ms = match fails(&without) {
        Some(at_ms) => {
            case = without;
            at_ms
        }
        None => at_ms,
    };
    let mut shrink = Shrink { case, at_ms, fails };
    shrink.shorter();
    loop {
        let before = shrink.case.clone();
        shrink.fewer_steps();
        shrink.calmer();
        shrink.fewer_nodes();
        shrink.fewer_clients();
        shrink.shorter();
        shrink.simpler_times();
        if shrink.case == before {
            break;
        }
    }
    shrink.fewer_operations(operations);
    shrink.case
}

struct Shrink<'a> {
    case: Case,
    /// When it broke the promise, as it is now.
    at_ms: u64,
    fails: &'a mut dyn FnMut(&Case) -> Option<u64>,
}

impl Shrink<'_> {
    /// Takes the candidate if it fails as well.
    fn try_it(&mut self, what: &str, candidate: Case) -> bool {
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

    fn edited(&mut self, what: &str, edit: impl FnOnce(&mut Case)) -> bool {
        let mut candidate = self.case.clone();
        edit(&mut candidate);
        self.try_it(what, candidate)
    }

    /// Ends soon after the failure, or much earlier.
    fn shorter(&mut self) {
        let now = self.case.duration_ms;
        let mut ends = vec![now / 4, now / 2, now * 3 / 4];
        if self.at_ms < now {
            ends.insert(0, self.at_ms + 1);
        }
        for end in ends {
            let end = end.max(1_000);
            if end < self.case.duration_ms
                && self.edited("shorter", |case| {
                    case.duration_ms = end;
                    case.steps.retain(|(at, _)| *at < end);
                })
            {
                return;
            }
        }
    }

    fn fewer_steps(&mut self) {
        let steps = self.case.steps.clone();
        fewer(steps, |left| {
            self.edited("fewer steps", |case| case.steps = left.to_vec())
        });
    }

    /// Without bad links and wrong clocks, drawn faults, and one kind of operation after the other.
    fn calmer(&mut self) {
        self.edited("perfect links", |case| case.rough = false);
        self.edited("no generated faults", |case| case.drawn = false);
        self.edited("no Byzantine node", |case| case.corrupt.clear());
        for (kind, _) in Mix::default().weights().filter(|(kind, _)| *kind != "settle") {
            self.edited(&format!("no {kind}"), |case| case.mix[kind] = 0);
        }
    }

    fn fewer_nodes(&mut self) {
        for nodes in [1, 3, 4, 5, 6, 7] {
            if nodes < self.case.nodes
                && self.edited("fewer nodes", |case| {
                    case.nodes = nodes;
                    let joiners = case.joiners();
                    case.steps.retain_mut(|(_, fault)| fits(fault, nodes, &joiners));
                    let tolerated_faulty = Case::tolerated_faulty(nodes);
                    let wrong = std::mem::take(&mut case.corrupt).into_iter();
                    case.corrupt = wrong
                        .filter(|(node, _)| *node <= nodes)
                        .take(tolerated_faulty)
                        .collect();
                })
            {
                return;
            }
        }
    }

    fn fewer_clients(&mut self) {
        for clients in [1, 2, 3] {
            if clients < self.case.clients && self.edited("fewer clients", |case| case.clients = clients) {
                return;
            }
        }
    }

    /// Whole seconds rather than odd milliseconds, and short pauses.
    fn simpler_times(&mut self) {
        for i in 0..self.case.steps.len() {
            for unit in [1_000, 100] {
                let round = |case: &mut Case| {
                    case.steps[i].0 = case.steps[i].0 / unit * unit;
                    case.steps.sort_by_key(|(at, _)| *at);
                };
                if self.edited("rounder times", round) {
                    break;
                }
            }
            self.edited("shorter pause", |case| {
                if let Fault::Pause(_, ms) = &mut case.steps[i].1 {
                    *ms = (*ms / 2).max(100);
                }
            });
        }
    }

    /// Mutes operations of clients. Keys that no client comes to are muted at no cost and not kept.
    fn fewer_operations(&mut self, operations: u64) {
        let most = operations.min(2_000);
        let keys: Vec<String> = (1..=self.case.clients)
            .flat_map(|client| (1..=most).map(move |n| format!("c{client}-{n}")))
            .collect();
        let already = self.case.mute.clone();
        fewer(keys.clone(), |left| {
            let left: BTreeSet<&String> = left.iter().collect();
            self.edited("fewer operations", |case| {
                case.mute = keys
                    .iter()
                    .filter(|key| !left.contains(key))
                    .cloned()
                    .chain(already.clone())
                    .collect();
            })
        });
    }
}

/// Whether a fault can strike in a cluster of so many founders and these others; partitions lose the members that are gone.
fn fits(fault: &mut Fault, nodes: u64, joiners: &BTreeSet<u64>) -> bool {
    let there = |node: &u64| *node <= nodes || joiners.contains(node);
    match fault {
        Fault::Partition(side) => {
            side.retain(there);
            !side.is_empty() && u64::try_from(side.len()).is_ok_and(|n| n < nodes)
        }
        Fault::Ends(cut) => fits(cut, nodes, joiners),
        other => other.nodes().iter().all(there),
    }
}

/// Leaves out chunk after chunk, large ones first, as long as `enough` says that the rest is.
fn fewer<T: Clone>(mut items: Vec<T>, mut enough: impl FnMut(&[T]) -> bool) {
    let mut chunk = items.len();
    while chunk > 0 && !items.is_empty() {
        let mut at = 0;
        while at < items.len() {
            let end = (at + chunk).min(items.len());
            let rest: Vec<T> = items[..at].iter().chain(&items[end..]).cloned().collect();
            if enough(&rest) {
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

    #[test]
    fn what_matters_stays_and_all_else_goes() {
        let case = Case::of_seed(3, 5, 30_000);
        assert!(case.steps.len() > 8);
        let crash = Fault::crash(2, None);
        let mut steps = case.steps.clone();
        steps.insert(0, (3_123, crash.clone()));
        let mut runs = 0;
        // Fails if node 2 is killed while at least two clients settle and seal, whatever else there is; and needs c2-7.
        let mut fails = |candidate: &Case| {
            runs += 1;
            let needed = !candidate.mute.contains("c2-7")
                && candidate.clients >= 2
                && candidate.nodes >= 3
                && candidate.mix["seal"] > 0
                && candidate.duration_ms > 3_500;
            candidate
                .steps
                .iter()
                .find(|(_, fault)| *fault == crash)
                .filter(|_| needed)
                .map(|_| 40_000)
        };
        let wrong = ByzantineConfig {
            from: 77,
            what: Misbehaviour::Books,
        };
        let corrupt = [(2, wrong)].into();
        let small = smaller(
            Case {
                steps,
                corrupt,
                ..case
            },
            40_000,
            40,
            &mut fails,
        );
        let kinds: Vec<&Fault> = small.steps.iter().map(|(_, fault)| fault).collect();
        assert_eq!(kinds, [&crash]);
        assert_eq!(small.steps[0].0 % 1_000, 0, "its time is a round one");
        assert_eq!((small.nodes, small.clients, small.rough), (3, 2, false));
        assert!(small.corrupt.is_empty(), "of no consequence");
        assert!(small.duration_ms < 8_000, "{}", small.duration_ms);
        assert_eq!(
            (small.mix["read"], small.mix["trade"], small.mix["seal"]),
            (0, 0, Mix::default()["seal"])
        );
        assert_eq!(small.mute.len(), 2 * 40 - 1, "all operations but one are muted");
        assert!(runs < 400, "{runs} runs");
    }

    #[test]
    fn nothing_is_taken_when_nothing_smaller_fails() {
        let case = Case::of_seed(5, 5, 30_000);
        assert_eq!(smaller(case.clone(), 100, 5, &mut |_| None), case);
    }

    #[test]
    fn faults_fit_into_smaller_clusters() {
        let mut partition = Fault::Partition([1, 5].into());
        let none = BTreeSet::new();
        assert!(fits(&mut partition, 3, &none));
        assert_eq!(partition, Fault::Partition([1].into()));
        assert!(!fits(&mut Fault::Partition([4, 5].into()), 3, &none));
        assert!(!fits(&mut Fault::OneWay(1, 4), 3, &none));
        assert!(fits(&mut Fault::Heal, 1, &none));
        assert!(fits(&mut Fault::Promote(6), 3, &[6].into()));
        assert!(!fits(&mut Fault::Promote(5), 3, &[6].into()));
    }
}
