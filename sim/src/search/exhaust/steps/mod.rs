//! `sim exhaust --steps`: follows one seal in a run without faults, and repeats the run with each fault at
//! each step of that seal.
//!
//! A fault changes nothing before it is injected, so the first run tells what every node has done at that
//! moment.

mod page;
mod step_fault;
mod table;
mod text;

use std::io;
use std::path::Path;

use terminal::outln;

use self::step_fault::{StepFault, fault_ms};
use self::table::{Cell, Failure, Row, Seal, Table};
use super::Arguments;
use super::deadlines::{self, Promises};
use super::scenario::Template;
use super::single_cell::{self, WriteCommand};
use crate::outcome::followed_seal::FollowedSeal;
use crate::scenario::{RunSpec, SealChoice};
use crate::search::child::CaseOutcome;
use crate::support::output;

/// How long a run goes on after its fault has ended, at least.
const MARGIN_MS: u64 = 1_000;

/// Runs all cells, prints the table, and returns whether all passed.
pub(super) fn run(
    args: &Arguments,
    template: &Template,
    choice: SealChoice,
    drafts: &Path,
) -> io::Result<bool> {
    let mut runner = Runner {
        args,
        drafts,
        calm: template.case().clone(),
    };
    runner.check(choice)?;
    runner.calm.print_source_notes();

    let outcome = runner.run_calm(choice)?;
    if let Some(name) = &args.write {
        let followed = outcome.followed_seal.ok_or_else(|| runner.no_seal(choice))?;
        return runner.write_cell(&followed, name);
    }

    let calm = deadlines::judge(&runner.calm, &outcome, Promises::all_if(true));
    let calm_failure = runner.keep_failure(&runner.calm, calm.failure, &runner.calm_file_name())?;
    let mut seal = None;
    // A guarantee that is violated without any fault would only fail every cell.
    if outcome.outcome.violations.is_empty() {
        let followed = outcome.followed_seal.ok_or_else(|| runner.no_seal(choice))?;
        seal = Some(Seal {
            rows: runner.run_cells(&followed)?,
            followed,
        });
    }

    let table = Table {
        template,
        calm_failure,
        seal,
    };
    if args.json {
        outln!("{}", table.to_json());
    } else {
        outln!("{}", text::render(&table));
    }
    if let Some(path) = &args.html {
        output::write(path, page::render(&table, &WriteCommand::of(args)))?;
    }
    Ok(table.is_ok())
}

struct Runner<'a> {
    args: &'a Arguments,
    drafts: &'a Path,
    /// The case without faults.
    calm: RunSpec,
}

impl Runner<'_> {
    fn refusal(&self, what: &str) -> io::Error {
        let file = self.args.file.as_deref().unwrap_or(Path::new("")).display();
        io::Error::new(io::ErrorKind::InvalidInput, format!("{file}: {what}"))
    }

    fn check(&self, choice: SealChoice) -> io::Result<()> {
        let Some(trade) = &self.calm.trade else {
            return Err(self.refusal("--steps follows a seal of a trade; expected a scenario with the lists `meter` and `ppa`, such as `ppa-partition`"));
        };
        if let SealChoice::Epoch(epoch) = choice
            && !(1..=trade.epochs).contains(&epoch)
        {
            let what = format!(
                "the trade has no epoch {epoch}; expected --steps=1 to --steps={}",
                trade.epochs
            );
            return Err(self.refusal(&what));
        }
        self.args
            .check_outputs(&self.calm, [self.calm_file_name()].into_iter())
    }

    fn no_seal(&self, choice: SealChoice) -> io::Error {
        match choice {
            SealChoice::FirstDelivery => {
                self.refusal("no request sealed an epoch after epoch 1 in which a PPA delivers; choose an epoch, as in --steps=1")
            }
            SealChoice::Epoch(epoch) => self.refusal(&format!("no request made a seal in epoch {epoch}; choose another epoch")),
        }
    }

    fn calm_file_name(&self) -> String {
        format!("{}-voters-no-fault.toml", self.calm.nodes)
    }

    fn file_name(&self, at_ms: u64, fault: StepFault) -> String {
        format!("{}-voters-{}.toml", self.calm.nodes, fault.name_at(at_ms))
    }

    fn replay(&self, case: &RunSpec, name: &str, choice: SealChoice) -> io::Result<CaseOutcome> {
        let option = match choice {
            SealChoice::FirstDelivery => "--follow-seal".to_owned(),
            SealChoice::Epoch(epoch) => format!("--follow-seal={epoch}"),
        };
        self.args.replay(case, &self.drafts.join(name), &[option])
    }

    /// Runs the case without faults, and extends its duration until a fault at the last step fits in.
    fn run_calm(&mut self, choice: SealChoice) -> io::Result<CaseOutcome> {
        loop {
            let outcome = self.replay(&self.calm, &self.calm_file_name(), choice)?;
            let last_step_ms = outcome
                .followed_seal
                .as_ref()
                .and_then(|seal| seal.steps_ms().pop_last());
            let ends_ms = last_step_ms.map_or(0, |at_ms| at_ms + fault_ms(&self.calm));
            if ends_ms < self.calm.duration_ms {
                return Ok(outcome);
            }

            // The steps are taken from a new run, because the final checks may have begun amid them.
            self.calm.duration_ms = ends_ms + MARGIN_MS;
        }
    }

    fn write_cell(&self, seal: &FollowedSeal, name: &str) -> io::Result<bool> {
        for at_ms in seal.steps_ms() {
            for fault in StepFault::all(self.calm.nodes) {
                if fault.name_at(at_ms) == name {
                    let case = fault.scenario(&self.calm, at_ms);
                    return single_cell::write(self.args, &case, &self.file_name(at_ms, fault));
                }
            }
        }

        let first_ms = seal.steps_ms().pop_first().unwrap_or(seal.requested_ms);
        Err(single_cell::unknown(
            name,
            &StepFault::CutOff(1).name_at(first_ms),
        ))
    }

    fn run_cells(&self, seal: &FollowedSeal) -> io::Result<Vec<Row>> {
        let faults = StepFault::all(self.calm.nodes);
        let steps_ms = seal.steps_ms();
        let places = steps_ms
            .iter()
            .flat_map(|at_ms| faults.iter().map(|fault| (*at_ms, *fault)));
        let places = Vec::from_iter(places);
        let names = places.iter().map(|(at_ms, fault)| self.file_name(*at_ms, *fault));
        self.args.check_outputs(&self.calm, names)?;

        let run_cell = |(at_ms, fault)| self.run_cell(seal, at_ms, fault);
        let cells = self
            .args
            .run_all(places, "runs", run_cell, |cell| cell.failure.is_some())?;

        let mut cells = cells.into_iter();
        let mut rows = Vec::new();
        for at_ms in steps_ms {
            rows.push(Row {
                at_ms,
                cells: cells.by_ref().take(faults.len()).collect(),
            });
        }
        Ok(rows)
    }

    fn run_cell(&self, calm_seal: &FollowedSeal, at_ms: u64, fault: StepFault) -> io::Result<Cell> {
        let name = self.file_name(at_ms, fault);
        let mut case = fault.scenario(&self.calm, at_ms);
        let outcome = self.replay(&case, &name, SealChoice::Epoch(calm_seal.epoch))?;

        // Three or more voters go on without any one of them.
        let judged = deadlines::judge(&case, &outcome, Promises::all_if(fault != StepFault::Blackout));
        deadlines::remove_excused(&mut case, &judged.standings);

        let mut cell = Cell::new(fault, calm_seal, &outcome, judged.standings);
        let why = judged
            .failure
            .or_else(|| cell.lack_of_evidence().map(str::to_owned));
        cell.failure = self.keep_failure(&case, why, &name)?;
        Ok(cell)
    }

    /// Saves a case if there is a reason `why` it failed.
    fn keep_failure(&self, case: &RunSpec, why: Option<String>, name: &str) -> io::Result<Option<Failure>> {
        let Some(why) = why else {
            return Ok(None);
        };

        let file = self.args.out().join(name);
        self.args.save(case, &file)?;
        Ok(Some(Failure { why, file }))
    }
}
