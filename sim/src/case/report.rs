//! The result of a run, as JSON and as a short text.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use checkers::Violation;
use serde::Serialize;

use crate::env::world::{AMID_CHANGE, World};
use crate::faults::timeline::Timeline;
use crate::mutants;
use crate::support::trace;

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
    /// How often the code of each planted bug was reached, whether or not it was enabled. Empty in a build without planted bugs.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub bugs: BTreeMap<&'static str, u64>,
    /// The events that the text and HTML reports show.
    #[serde(skip)]
    pub timeline: Timeline,
    /// The last lines of the trace.
    #[serde(skip)]
    pub recent: Vec<String>,
}

impl Report {
    /// Creates a report from the current state of `world`. The caller adds the checkers' violations.
    pub fn new(seed: u64, world: &World) -> Self {
        let (segments, bytes) = world.net().work();
        let mut report = Report {
            seed,
            ok: true,
            trace: String::new(),
            events: 0,
            virtual_s: seconds(world.now_ms()),
            wall_s: 0.0,
            violations: Vec::new(),
            counts: BTreeMap::new(),
            story: world.story().to_vec(),
            reached: BTreeMap::new(),
            faults: BTreeMap::new(),
            bugs: BTreeMap::new(),
            timeline: Timeline::default(),
            recent: Vec::new(),
        };
        report.count("segments", segments);
        report.count("network_bytes", bytes);
        report.count(
            "syncs",
            world.nodes().iter().map(|host| host.disk().work().0).sum(),
        );
        report.count("stops", world.stops().len() as u64);
        report.count("a process ended when asked", world.ended());
        for (state, dir) in [
            ("a crash amid a change to the archive", "archive"),
            ("a crash amid a change to the log's segments", "log"),
            ("a crash amid a change to the snapshots", "snapshot"),
            ("a crash amid a change of voters", AMID_CHANGE),
        ] {
            let interrupted = world.cut_short().iter().filter(|path| path.starts_with(dir));
            report.count(state, interrupted.count() as u64);
        }
        for fault_stats in world.nodes().iter().map(|host| host.disk().fault_stats()) {
            let outside_log = fault_stats
                .unsynced
                .iter()
                .filter(|path| !path.starts_with("log"));
            report.count("a sync beside the log failed", outside_log.count() as u64);
            report.count("a full disk had no room", fault_stats.full);
            report.count("a write went astray", fault_stats.astray);
        }
        report
    }

    /// Adds `n` to the counter named `what`.
    pub fn count(&mut self, what: &'static str, n: u64) {
        *self.counts.entry(what).or_default() += n;
    }

    /// Completes the report with the trace's summary and the elapsed real time, and sets `ok`.
    pub fn finish(&mut self, summary: trace::Summary, wall_s: f64) {
        self.trace = summary.digest;
        self.events = summary.events;
        self.recent = summary.recent;
        self.wall_s = wall_s;
        self.bugs = mutants::reached();
        self.ok = self.violations.is_empty();
    }

    /// Formats the summary; after a failure also the faults, the last events and the violations.
    pub fn to_text(&self) -> String {
        let mut out = String::new();
        let mut line = |args: std::fmt::Arguments<'_>| {
            // Writing to a string can't fail.
            let _ = writeln!(out, "{args}");
        };
        let speed = self.virtual_s / self.wall_s.max(0.001);
        let verdict = if self.ok {
            "all checks passed"
        } else {
            "CHECK FAILED"
        };
        line(format_args!("seed {}: {verdict}", self.seed));
        line(format_args!(
            "{:.1} virtual seconds in {:.1} s ({speed:.0} ×), {} events, trace {}",
            self.virtual_s, self.wall_s, self.events, self.trace
        ));
        let counts: Vec<String> = self
            .counts
            .iter()
            .map(|(what, n)| format!("{what} {n}"))
            .collect();
        line(format_args!("{}", counts.join(", ")));
        if self.ok {
            return out;
        }
        line(format_args!("\nInjected faults:"));
        for (at, what) in &self.story {
            line(format_args!("{:>8.3} s  {what}", seconds(*at)));
        }
        line(format_args!("\nLast events:"));
        for event in self.recent.iter().rev().take(60).rev() {
            line(format_args!("{event}"));
        }
        line(format_args!("\nViolations:"));
        for Violation { at_ms, checker, what } in &self.violations {
            line(format_args!("{:>8.3} s  {checker}: {what}", seconds(*at_ms)));
        }
        out
    }
}

#[expect(clippy::cast_precision_loss, reason = "display only")]
fn seconds(ms: u64) -> f64 {
    ms as f64 / 1_000.0
}
