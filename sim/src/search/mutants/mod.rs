//! `sim mutants`: shows that the checkers detect planted bugs.
//!
//! [`list`] names the bugs (see the crate `planted`) and the checkers that must detect each. [`build`] builds
//! a simulator from a patched copy of the sources. [`search`] runs that simulator, one process per seed:
//! first without a bug, where no checker may fire, and then with each bug until it is caught.

mod build;
mod cases;
mod list;
mod search;

use std::path::PathBuf;
use std::{fmt, io};

use checkers::Checker;
use clap::Args;

pub(crate) use list::{MUTANTS, Mutant};
pub(crate) use search::{Control, Verdict};

/// Checks that planted bugs are detected.
#[derive(Args, Clone, Debug)]
pub(crate) struct Options {
    /// Run only these bugs.
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
    /// Run only the first bug of each family.
    #[arg(long)]
    pub families: bool,
    /// Maximum number of seeds per bug.
    #[arg(long, default_value_t = 20)]
    pub max_seeds: u64,
    /// Number of parallel runs.
    #[arg(long, default_value_t = 2)]
    pub jobs: usize,
    /// A simulator built with the bugs; by default one is built.
    #[arg(long)]
    pub binary: Option<PathBuf>,
    /// Prints a JSON list.
    #[arg(long)]
    pub json: bool,
}

impl Options {
    pub(crate) fn validate(&self) -> io::Result<()> {
        check_names(&self.only)
    }
}

/// Refuses a name that no planted bug has.
pub(crate) fn check_names(names: &[String]) -> io::Result<()> {
    list::choose(names, false).map(drop)
}

/// The result of `sim mutants`.
#[derive(Clone, Debug)]
pub(crate) struct Outcome {
    /// One verdict per bug, in the order of [`MUTANTS`].
    pub verdicts: Vec<Verdict>,
    /// The control runs: the same seeds without a bug.
    pub control: Control,
}

impl Outcome {
    /// Whether every bug was detected by one of its expected checkers, and no checker fired in a control run.
    pub(crate) fn ok(&self) -> bool {
        self.control.fired.is_empty() && self.verdicts.iter().all(|verdict| verdict.caught)
    }
}

/// Searches for the selected bugs, and calls `on_verdict` with each verdict.
pub(crate) fn run(options: &Options, on_verdict: impl Fn(&Verdict) + Sync) -> io::Result<Outcome> {
    if !crate::support::program::is_in_checkout() {
        return Err(io::Error::other(
            "`mutants` needs a checkout of GridSeal's sources and Rust; run `cargo run --release -p sim -- mutants` in one",
        ));
    }
    let chosen = list::choose(&options.only, options.families)?;
    let binary = match &options.binary {
        Some(binary) => binary.clone(),
        None => build::build()?,
    };
    let bugs_of = |case| -> Vec<_> {
        chosen
            .iter()
            .copied()
            .filter(|mutant| cases::of(mutant.name) == case)
            .collect()
    };
    let run = |run, plant: Option<&str>| search::run(&binary, run, plant);
    let mut outcome = search::all(
        run,
        &bugs_of(None),
        0..options.max_seeds,
        options.jobs,
        &on_verdict,
    )?;
    for &(case, _) in cases::CASES {
        let found = search::in_case(&binary, case, &bugs_of(Some(case)), options, &on_verdict)?;
        outcome.verdicts.extend(found.verdicts);
        outcome.control.merge(case, found.control);
    }
    let position = |verdict: &Verdict| MUTANTS.iter().position(|mutant| mutant.name == verdict.name);
    outcome.verdicts.sort_by_key(position);
    Ok(outcome)
}

/// Enables the named bug in this process and returns its entry in [`MUTANTS`].
///
/// # Errors
/// No bug has that name, a bug is already enabled, or this simulator was built without planted bugs.
pub(crate) fn plant(name: &str) -> Result<&'static Mutant, String> {
    let Some(mutant) = MUTANTS.iter().find(|mutant| mutant.name == name) else {
        return Err(format!("unknown bug {name}; see sim/src/search/mutants/list.rs"));
    };
    if planted::plant(mutant.name) {
        Ok(mutant)
    } else {
        Err(
            "this simulator was built without planted bugs (`sim mutants` builds one with them), or a bug is already enabled".into(),
        )
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let checker = self.checker.map_or("nobody", Checker::name);
        let run = match cases::of(self.name) {
            Some(case) => format!("seed {} of case {case}", self.seed),
            None => format!("seed {}", self.seed),
        };
        if self.caught {
            write!(
                f,
                "{:<30} caught: {run}, {:.1} s, by \"{checker}\"",
                self.name, self.virtual_s
            )?;
        } else {
            let expected =
                Vec::from_iter(self.expected.iter().map(|checker| checker.name())).join("\" or \"");
            write!(f, "{:<30} MISSED up to {run}: expected \"{expected}\"", self.name)?;
        }
        if !self.others.is_empty() {
            let others: Vec<&str> = self.others.iter().map(|checker| checker.name()).collect();
            write!(f, " (others: {})", others.join(", "))?;
        }
        if !self.caught {
            write!(f, "; its code was reached in {}", self.reached)?;
        }
        Ok(())
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let caught = self.verdicts.iter().filter(|verdict| verdict.caught).count();
        writeln!(
            f,
            "{caught} of {} bugs caught by a checker named for them",
            self.verdicts.len()
        )?;
        let mut seeds: Vec<u64> = self
            .verdicts
            .iter()
            .filter(|v| v.caught)
            .map(|v| v.reached)
            .collect();
        seeds.sort_unstable();
        if let Some(median) = seeds.get(seeds.len() / 2) {
            writeln!(
                f,
                "runs per bug: median {median}, most {}",
                seeds.last().unwrap_or(median)
            )?;
        }
        writeln!(
            f,
            "without a bug, on the same {} seeds: {} fired",
            self.control.seeds.len(),
            self.control.fired.len()
        )?;
        for (seed, checkers) in &self.control.fired {
            writeln!(f, "  seed {seed}: {checkers:?}")?;
        }
        Ok(())
    }
}
