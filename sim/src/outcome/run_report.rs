//! The whole result of a run, and its conversion from and to the public [`Report`], which can't gain fields.

use checkers::Checker;
use serde::Serialize;

use super::Report;
use super::deliveries::Deliveries;
use super::trade::TradeResult;
use crate::action_logs::Recording;
use crate::faults::timeline::EventKind;
use crate::faults::timeline::program_report::ProgramReport;
use crate::outcome::followed_seal::FollowedSeal;
use crate::scenario::settings::DrawnSetting;
use crate::support::warnings::Warnings;

/// The result of a run.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct RunReport {
    #[serde(flatten)]
    pub(crate) report: Report,
    /// The exit code and output of each of the scenario's programs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) programs: Vec<ProgramReport>,
    /// Only if the case [follows](crate::scenario::RunSpec::follows) a seal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) followed_seal: Option<FollowedSeal>,
    #[serde(skip)]
    pub(crate) deliveries: Deliveries,
    #[serde(skip)]
    pub(crate) warnings: Warnings,
    #[serde(skip)]
    pub(crate) trade: Option<TradeResult>,
    #[serde(skip)]
    pub(crate) drawn_settings: Vec<DrawnSetting>,
    /// Only if the command shows the nodes' logs.
    #[serde(skip)]
    pub(crate) action_logs: Option<Recording>,
}

impl RunReport {
    /// Adds the programs' reports, and what they are evidence of.
    pub(crate) fn add_programs(&mut self, programs: Vec<ProgramReport>) {
        if programs.is_empty() {
            return;
        }

        let succeeded = programs
            .iter()
            .filter(|program| program.exit_code == Some(0))
            .count() as u64;
        let requests = programs.iter().map(|program| program.requests).sum();
        let report = &mut self.report;
        report.checked(Checker::Program, succeeded, "program(s) exited with code 0");
        report.checked(Checker::Lockstep, requests, "request(s) of programs relayed");
        self.programs.extend(programs);
    }
}

impl From<Report> for RunReport {
    fn from(mut report: Report) -> Self {
        let programs = report.programs().cloned().collect();
        let events = &mut report.timeline.events;
        events.retain(|event| !matches!(event.what, EventKind::Program(_)));
        RunReport {
            report,
            programs,
            followed_seal: None,
            deliveries: Deliveries::default(),
            warnings: Warnings::new(),
            trade: None,
            drawn_settings: Vec::new(),
            action_logs: None,
        }
    }
}

impl From<RunReport> for Report {
    fn from(run: RunReport) -> Self {
        let mut report = run.report;
        for program in run.programs {
            report.add_event(EventKind::Program(Box::new(program)));
        }
        report
    }
}
