//! `sim shrink`: minimizes a failing case. It removes every fault, node, client and operation that the failure
//! doesn't need, and shortens the faults that are left.
//!
//! `minimize` proposes smaller cases, and each is kept if it has the failure of the `goal`. Each candidate runs
//! in a child process, exactly as a replay would. The search has a time budget.

mod goal;
mod minimize;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use self::goal::{FaultFreeRuns, Goal, run_candidate};
use self::minimize::minimize_case;
use crate::report::overwrite;
use crate::scenario::parameters::read_parameter;
use crate::scenario::{Drawn, RunSpec};
use crate::support::output;

/// Minimizes a failing seed or case.
#[derive(Args, Clone, Debug)]
pub(crate) struct ShrinkArgs {
    /// A failing case file, or the name of a built-in example.
    #[arg(required_unless_present = "seed")]
    pub file: Option<PathBuf>,
    /// A failing seed. With a file, it replaces the file's.
    #[arg(long)]
    pub seed: Option<u64>,
    /// The number of nodes; by default the file's, or else chosen by the seed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9))]
    pub nodes: Option<u64>,
    /// Replaces a value in the scenario's table `parameters`. May be repeated.
    #[arg(long = "parameter", value_name = "NAME=VALUE", value_parser = read_parameter, requires = "file")]
    pub parameters: Vec<(String, String)>,
    /// Without a file: virtual seconds until the last fault ends.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub virtual_s: u64,
    /// Without a file: makes every disk acknowledge syncs without performing them, to demonstrate shrinking.
    #[arg(long)]
    pub lying_disks: bool,
    /// Without a file: a jointly founded cluster, as in `gridseal-sim run --parties`.
    #[arg(long, conflicts_with = "file")]
    pub parties: bool,
    /// Output file; by default `failed-<seed>.toml`, or `failed-<seed>-shrunk.toml` if that is the input.
    #[arg(long)]
    pub out: Option<PathBuf>,
    /// Time budget, in real seconds.
    #[arg(long, default_value_t = 600)]
    pub budget_s: u64,
    /// Maximum number of candidates; unlimited by default. The same limit gives the same result on any
    /// machine.
    #[arg(long, default_value_t = u64::MAX, hide_default_value = true)]
    pub tries: u64,
}

impl ShrinkArgs {
    /// Returns the case to shrink, loaded from the file or generated from the seed.
    fn case(&self) -> io::Result<RunSpec> {
        match (&self.file, self.seed) {
            (Some(file), seed) => {
                let mut case = RunSpec::load(file, self.nodes, &self.parameters).map_err(io::Error::other)?;
                case.seed = seed.unwrap_or(case.seed);

                // This changes nothing in the run, but only listed faults can be removed one by one.
                if case.drawn.is_on() {
                    case.steps = case.plan().steps;
                    case.drawn = Drawn::Nothing;
                }
                Ok(case)
            }
            (None, seed) => {
                let seed = seed.unwrap_or(0);
                let nodes = self.nodes.unwrap_or_else(|| RunSpec::founders(seed));
                Ok(RunSpec {
                    lying_disks: self.lying_disks,
                    ..if self.parties {
                        RunSpec::of_parties(seed, self.nodes, self.virtual_s * 1_000)
                    } else {
                        RunSpec::of_seed(seed, nodes, self.virtual_s * 1_000)
                    }
                }
                .with_steady_phase())
            }
        }
    }

    /// Chooses the file for the result, and checks that it can be written and is none of the case's inputs.
    fn output_file(&self, case: &RunSpec) -> io::Result<PathBuf> {
        let mut inputs = Vec::from_iter(self.file.clone());
        inputs.extend(case.input_files());

        let usual = PathBuf::from(format!("failed-{}.toml", case.seed));
        let out = if let Some(out) = &self.out {
            out.clone()
        } else if study::overwritten_input(&inputs, std::slice::from_ref(&usual)).is_some() {
            // A search that stopped early is continued by shrinking its result, which must work without
            // further options.
            PathBuf::from(format!("failed-{}-shrunk.toml", case.seed))
        } else {
            usual
        };

        overwrite::check(&inputs, vec![out.clone()])?;
        output::can_write(Some(&out))?;
        Ok(out)
    }

    /// Shrinks the case, writes the result to a file, and returns both the result and the path. Returns
    /// `None` if the case doesn't fail.
    pub(crate) fn shrink(&self) -> io::Result<Option<(RunSpec, PathBuf)>> {
        let mut case = self.case()?;
        let out = self.output_file(&case)?;

        // Any name beside the output could be that of a user's file.
        let drafts = tempfile::Builder::new().prefix("gridseal-shrink-").tempdir()?;
        let draft = drafts.path().join("candidate.toml");
        #[expect(
            clippy::disallowed_methods,
            reason = "only limits the search's real time; no run depends on it"
        )]
        let began = std::time::Instant::now();
        let budget = Duration::from_secs(self.budget_s);
        eprintln!("running the original case");
        let first = run_candidate(&case, &draft, budget)?;
        if let Some(refusal) = first.outcome.refusal() {
            return Err(io::Error::other(format!("the scenario {refusal}")));
        }
        let Some(goal) = Goal::of(&case, &first) else {
            if case.trade.is_some()
                && let Some(why) = first.unmet.first()
            {
                return Err(io::Error::other(format!("this failure can't be shrunk: {why}")));
            }
            return Ok(None);
        };
        terminal::errln!("shrinking to what is needed to {goal}");
        let at_ms = goal.failed_at(&case, &first).unwrap_or(case.duration_ms);
        let original = std::mem::replace(&mut case.expect, vec![goal.expectation()]);
        let mut fault_free = FaultFreeRuns::default();
        let needs_faults = goal.can_fail_trivially(&case) && fault_free.passes(&case, &draft, budget)?;
        // A candidate that takes much longer than the original has hung, which is a different failure.
        let limit = Duration::from_secs_f64(first.outcome.wall_s * 3.0 + 20.0);

        let mut smallest = goal.regression_test(&case, &original, &first);
        let save = |test: &RunSpec| output::replace(&out, &test.to_toml_for(&out));
        terminal::errln!("each smaller case is saved to {}", out.display());

        let mut error = None;
        let mut tried = 0;
        let mut stopped_early = false;
        let mut try_candidate = |candidate: &RunSpec| -> io::Result<Option<u64>> {
            let run = run_candidate(candidate, &draft, limit)?;
            let at_ms = goal.failed_at(candidate, &run);
            if at_ms.is_none() || (needs_faults && !fault_free.passes(candidate, &draft, limit)?) {
                return Ok(None);
            }

            smallest = goal.regression_test(candidate, &original, &run);
            save(&smallest)?;
            Ok(at_ms)
        };
        let mut fails = |candidate: &RunSpec| {
            if began.elapsed() >= budget || tried >= self.tries || error.is_some() {
                stopped_early = true;
                return None;
            }

            tried += 1;
            try_candidate(candidate).unwrap_or_else(|e| {
                error = Some(e);
                None
            })
        };

        let operations = first.outcome.counts.get("operations").copied().unwrap_or(0);
        minimize_case(case, at_ms, operations, &mut fails);
        if let Some(error) = error {
            return Err(error);
        }

        eprintln!("{tried} candidates in {:.0} s", began.elapsed().as_secs_f64());
        if stopped_early {
            terminal::errln!(
                "stopped by --budget-s or --tries; shrink {} to continue",
                out.display()
            );
        }

        save(&smallest)?;
        Ok(Some((smallest, out)))
    }
}
