//! The raw result of a run, which the [harness](crate::harness) produces and the [reports](crate::report)
//! judge and present.
//!
//! A [`Report`] has the violations, the counters, the timeline, the PPAs' `deliveries`, the bills of a
//! `trade`, and a `followed_seal`.

pub(crate) mod awaited_seal;
pub(crate) mod deliveries;
pub(crate) mod followed_seal;
pub(crate) mod only_simulated;
pub(crate) mod trade;

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::Violation;
use checkers::consensus::lasting::Period;
use checkers::evidence::Evidence;
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

use crate::action_logs::Recording;
use crate::env::world::{AMID_BATCH, AMID_CHANGE, World};
use crate::faults::timeline::program_report::ProgramReport;
use crate::faults::timeline::{Event, EventKind, Timeline};
use crate::outcome::awaited_seal::AwaitedSeal;
use crate::outcome::deliveries::Deliveries;
use crate::outcome::followed_seal::FollowedSeal;
use crate::outcome::trade::TradeResult;
use crate::scenario::settings::DrawnSetting;
use crate::support::trace::{self, Origin};
use crate::support::warnings::Warnings;

/// The counters of a promise of progress.
#[derive(Clone, Copy)]
pub(crate) struct PromiseCounters {
    /// The lasting situations in which it was given.
    pub(crate) promised: &'static str,
    /// Those among them in which progress was seen.
    pub(crate) went_on: &'static str,
}

pub(crate) const WRITE_COUNTERS: PromiseCounters = PromiseCounters {
    promised: "writes were promised under lasting conditions",
    went_on: "promised writes went on",
};
const CERTIFICATE_COUNTERS: PromiseCounters = PromiseCounters {
    promised: "certificates were promised under lasting conditions",
    went_on: "promised certificates went on",
};
pub(crate) const PROMISE_COUNTERS: [PromiseCounters; 2] = [WRITE_COUNTERS, CERTIFICATE_COUNTERS];

/// The counter of the situations that lasted long enough for those promises.
pub(crate) const LASTED: &str = "conditions lasted";
/// The counter of those in which a PPA delivered energy.
pub(crate) const DELIVERED: &str = "PPAs delivered under lasting conditions";
/// The counter of the seals that at least two nodes computed alike.
pub(crate) const COMPARED: &str = "seals compared";

/// The counter of the bytes that the nodes exchanged until the faults ended.
pub(crate) const PEER_BYTES: &str = "peer_bytes";

/// The counter of the nodes that were real processes. A simulated run doesn't have it.
pub(crate) const REAL_PROCESSES: &str = "real processes";

/// The result of a run.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    /// The run's seed.
    pub seed: u64,
    /// Whether all checks passed.
    pub ok: bool,
    /// The SHA-256 digest of all trace events.
    pub trace: String,
    /// The number of events in the trace.
    pub events: u64,
    /// The elapsed virtual time, in seconds.
    pub virtual_s: f64,
    /// The elapsed real time, in seconds. This is the only field that differs between two runs of a seed.
    pub wall_s: f64,
    /// The violations, in the order in which they were detected.
    pub violations: Vec<Violation>,
    /// Named counters of the work done and the states reached.
    pub counts: BTreeMap<&'static str, u64>,
    /// The injected faults: the virtual time in milliseconds, and a description.
    pub story: Vec<(u64, String)>,
    /// How often each state of [`checkers::coverage::STATES`] was reached.
    pub reached: BTreeMap<&'static str, u64>,
    /// How often each kind of fault was injected.
    pub faults: BTreeMap<&'static str, u64>,
    /// How often the code of each planted bug was reached, whether or not it was enabled. Empty in a build
    /// without planted bugs.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub bugs: BTreeMap<&'static str, u64>,
    /// The events that the text and HTML reports show. Only the lasting situations are serialized.
    #[serde(flatten, serialize_with = "serialize_timeline")]
    pub(crate) timeline: Timeline,
    /// The last lines of the trace.
    #[serde(skip)]
    pub(crate) recent: Vec<String>,
    /// The exit code and output of each of the scenario's programs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) programs: Vec<ProgramReport>,
    /// Only if the case [follows](crate::scenario::RunSpec::follows) a seal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) followed_seal: Option<FollowedSeal>,
    #[serde(skip)]
    pub(crate) deliveries: Deliveries,
    /// In the order of their epochs. Empty without a trade or a community, and if the run ended early.
    #[serde(skip)]
    pub(crate) awaited_seals: Vec<AwaitedSeal>,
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

impl Report {
    /// Creates a report from the current state of `world`. The caller adds the checkers' violations.
    pub(crate) fn new(seed: u64, world: &World) -> Self {
        let mut report = Report::empty(seed, world.now_ms());
        report.story = world.story().to_vec();

        let (segments, bytes) = world.net().work();
        report.count("segments", segments);
        report.count("network_bytes", bytes);
        report.count("stops", world.stops().len() as u64);
        report.count("a process ended when asked", world.ended());

        for (state, dir) in [
            ("a crash amid a change to the archive", "archive"),
            ("a crash amid a change to the log's segments", "log"),
            ("a crash amid a change to the snapshots", "snapshot"),
            ("a crash amid a change of voters", AMID_CHANGE),
            ("a power cut amid a batch of archive files", AMID_BATCH),
        ] {
            let interrupted = world.cut_short().iter().filter(|path| path.starts_with(dir));
            report.count(state, interrupted.count() as u64);
        }

        let mut syncs = 0;
        for host in world.nodes().iter() {
            let (disk_syncs, _) = host.disk().work();
            syncs += disk_syncs;

            let fault_stats = host.disk().fault_stats();
            let outside_log = fault_stats
                .unsynced
                .iter()
                .filter(|path| !path.starts_with("log"));
            report.count("a sync beside the log failed", outside_log.count() as u64);
            report.count("a full disk had no room", fault_stats.full);
            report.count("a write went astray", fault_stats.astray);
        }
        report.count("syncs", syncs);
        report
    }

    /// A report without findings, of a run that ended at `end_ms`.
    pub(crate) fn empty(seed: u64, end_ms: u64) -> Self {
        Report {
            seed,
            ok: true,
            trace: String::new(),
            events: 0,
            virtual_s: seconds(end_ms),
            wall_s: 0.0,
            violations: Vec::new(),
            counts: BTreeMap::new(),
            story: Vec::new(),
            reached: BTreeMap::new(),
            faults: BTreeMap::new(),
            bugs: BTreeMap::new(),
            timeline: Timeline::default(),
            recent: Vec::new(),
            programs: Vec::new(),
            followed_seal: None,
            deliveries: Deliveries::default(),
            awaited_seals: Vec::new(),
            warnings: Warnings::new(),
            trade: None,
            drawn_settings: Vec::new(),
            action_logs: None,
        }
    }

    /// Whether the nodes were real processes, and all times are real.
    pub(crate) fn is_real(&self) -> bool {
        self.counts.contains_key(REAL_PROCESSES)
    }

    /// Whether the nodes have a ledger, which those of `sim raft` don't.
    pub(crate) fn has_ledger(&self) -> bool {
        self.counts.contains_key("rules")
    }

    /// Adds `n` to the counter named `what`.
    pub(crate) fn count(&mut self, what: &'static str, n: u64) {
        *self.counts.entry(what).or_default() += n;
    }

    /// Records that a checker examined `count` of `what`; see [`Evidence::add`]. Without this, its guarantee
    /// is not reported as met.
    pub(crate) fn checked(&mut self, checker: Checker, count: u64, what: impl Into<String>) {
        let mut evidence = Evidence::default();
        evidence.add(checker, count, what.into());
        self.add_evidence(evidence);
    }

    /// Adds the situations that lasted long enough for the promises of progress.
    pub(crate) fn add_lasting(&mut self, periods: Vec<Period>) {
        let has_delivered = |period: &&Period| self.deliveries.during(period, &[]) > 0;
        let delivering = periods.iter().filter(has_delivered).count();
        self.count(LASTED, periods.len() as u64);
        self.count(DELIVERED, delivering as u64);

        for period in periods {
            for (progress, counters) in [
                (period.writes, WRITE_COUNTERS),
                (period.certificates, CERTIFICATE_COUNTERS),
            ] {
                self.count(counters.promised, progress.promised.into());
                self.count(counters.went_on, (progress.promised && progress.went_on).into());
            }
            self.add_event(EventKind::Lasting(Box::new(period)));
        }
    }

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
        self.checked(Checker::Program, succeeded, "program(s) exited with code 0");
        self.checked(Checker::Lockstep, requests, "request(s) of programs relayed");
        self.programs.extend(programs);
    }

    /// Records that the run ended early, so that these checkers could not finish.
    pub(crate) fn end_early(&mut self, unfinished: &[Checker]) {
        let mut evidence = Evidence::default();
        evidence.end_early(unfinished);
        self.add_evidence(evidence);
    }

    /// Records the evidence of several checkers.
    pub(crate) fn add_evidence(&mut self, evidence: Evidence) {
        if evidence.seals_compared > 0 {
            self.count(COMPARED, evidence.seals_compared);
        }
        self.add_event(EventKind::Checked(Box::new(evidence)));
    }

    /// Adds an event at the end of the run.
    pub(crate) fn add_event(&mut self, what: EventKind) {
        self.timeline.events.push(Event {
            at_ms: self.end_ms(),
            who: Origin::World,
            what,
        });
    }

    /// All recorded evidence.
    pub(crate) fn evidence(&self) -> Evidence {
        let mut all = Evidence::default();
        for event in &self.timeline.events {
            if let EventKind::Checked(evidence) = &event.what {
                all.merge(evidence);
            }
        }
        all
    }

    /// The elapsed virtual time, in milliseconds.
    #[expect(clippy::cast_sign_loss, reason = "time is not negative")]
    pub(crate) fn end_ms(&self) -> u64 {
        (self.virtual_s * 1_000.0).round() as u64
    }

    /// When the final checks began, or else when the run ended.
    pub(crate) fn faults_end_ms(&self) -> u64 {
        self.timeline.quiet_ms().unwrap_or(self.end_ms())
    }

    /// Completes the report with the trace's summary and the elapsed real time, and sets `ok`.
    pub(crate) fn finish(&mut self, summary: trace::Summary, wall_s: f64) {
        self.trace = summary.digest;
        self.events = summary.events;
        self.recent = summary.recent;
        self.wall_s = wall_s;
        self.bugs = planted::reached();
        self.ok = self.violations.is_empty();
    }
}

fn serialize_timeline<S: Serializer>(timeline: &Timeline, serializer: S) -> Result<S::Ok, S::Error> {
    let lasting = Vec::from_iter(timeline.events.iter().filter_map(|event| match &event.what {
        EventKind::Lasting(period) => Some(period),
        _ => None,
    }));

    let mut map = serializer.serialize_map(None)?;
    if !lasting.is_empty() {
        map.serialize_entry("lasting", &lasting)?;
    }
    map.end()
}

#[expect(clippy::cast_precision_loss, reason = "display only")]
fn seconds(ms: u64) -> f64 {
    ms as f64 / 1_000.0
}
