//! Scenarios in which a study's community trades under faults, and what the faults cost each member
//! (docs/guides/outages.md).
//!
//! - The input: `read` parses the file, `programs` its programs, and `expect` its expectations. A
//!   [sweep](crate::search::sweep) repeats it with other `settings`.
//! - The run: `simulation` drives the cluster, while `clients` report the members' values and `cluster`
//!   follows changes of its nodes. `market` is the auction that the cluster clears, and `sites` lets the
//!   agents that bid in it read their meters and operate their batteries.
//! - The result: `run` has `costs` bill and check the seals, and `compression` finds the runs that compressed
//!   time distorts. `final_seals` tells when each quarter-hour was right. `command` presents the costs as
//!   `sentences`, `tables` and a `page`.

mod clients;
mod cluster;
pub(crate) mod command;
pub(crate) mod compression;
pub(crate) mod costs;
mod expect;
mod fault_free_cache;
pub(crate) mod figure;
mod final_seals;
pub(crate) mod market;
mod page;
mod programs;
pub(crate) mod read;
mod run;
pub(crate) mod sentences;
pub(crate) mod settings;
mod simulation;
mod sites;
pub(crate) mod tables;

use std::path::PathBuf;
use std::sync::Arc;

use study::Replay;

pub(crate) use self::command::{Output, execute, sibling_folder};
pub(crate) use self::read::{is_scenario, load};
pub(crate) use self::settings::Settings;
use crate::faults::clock;
use crate::scenario::RunSpec;

/// A scenario file with a `[community]` table.
#[derive(Clone)]
pub(crate) struct Scenario {
    /// The cluster, and the faults in virtual time.
    pub(crate) case: RunSpec,
    /// The text of the scenario file.
    text: String,
    /// The files that the scenario, its study and its programs read.
    pub(crate) inputs: Vec<PathBuf>,
    variant: String,
    /// The simulated period, such as `9 June 2016 00:00 to 10 June 2016 00:00`.
    period: String,
    pub(crate) replay: Replay,
    /// With the cluster's market: the day before the period, as far as the study has it. Agents forecast from
    /// its values.
    past: Option<Arc<Replay>>,
    /// The study's warnings about the meter values and this variant.
    pub(crate) warnings: Vec<String>,
    pub(crate) clock: clock::Clock,
    pub(crate) grace_epochs: u64,
    pub(crate) market: Option<market::Market>,
    /// By member: the node that it reports through.
    nodes: Vec<u64>,
    /// The expectations about bills and deliveries, each with the quantity to measure for it.
    quantities: Vec<(String, expect::Quantity)>,
}

impl Scenario {
    pub(crate) fn print_warnings(&self) {
        for warning in &self.warnings {
            eprintln!("warning: {}", warning.replace(char::is_control, " "));
        }
    }

    /// Returns the same scenario without faults, or `None` if it has none.
    fn without_faults(&self) -> Option<Scenario> {
        if !self.is_disturbed_throughout() && self.case.steps.is_empty() {
            return None;
        }

        let mut scenario = self.clone();
        scenario.case.rough = false;
        scenario.case.steps.clear();
        scenario.case.corrupt.clear();
        Some(scenario)
    }

    fn is_disturbed_throughout(&self) -> bool {
        self.case.rough || !self.case.corrupt.is_empty()
    }

    /// Returns the virtual time until which a run is undisturbed.
    fn first_fault_ms(&self) -> u64 {
        if self.is_disturbed_throughout() {
            return 0;
        }
        let starts_ms = self.case.steps.iter().map(|(at_ms, _)| *at_ms);
        starts_ms.min().unwrap_or(u64::MAX)
    }

    /// Returns the virtual time of an epoch's gate. That of the study's auction is the epoch's start.
    fn gate_ms(&self, epoch: u64) -> u64 {
        match &self.market {
            Some(market) => market.gate_ms(&self.clock, epoch),
            None => self.clock.start_ms(epoch),
        }
    }

    /// Whether a program places a member's orders.
    fn has_agent(&self, member: usize) -> bool {
        self.market
            .as_ref()
            .is_some_and(|market| market.has_program[member])
    }

    pub(crate) fn into_case(self) -> RunSpec {
        self.case
    }
}

/// The maximum number of names that an error message lists.
const MAX_LISTED_NAMES: usize = 20;

/// Lists names for an error message.
fn format_names<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    let more = if names.len() > MAX_LISTED_NAMES {
        ", …"
    } else {
        ""
    };
    let names: Vec<String> = names
        .take(MAX_LISTED_NAMES)
        .map(|name| format!("{name:?}"))
        .collect();
    names.join(", ") + more
}
