//! `sim bench`: measures virtual seconds per real second, and the work per virtual second.

use std::{fmt, io};

use clap::Args;
use serde::Serialize;

use crate::harness::run::OutputArgs;
use crate::harness::scenario;
use crate::scenario::RunSpec;
use crate::scenario::settings::NodeSettings;

/// The target speed for five nodes under client load, in virtual seconds per second.
pub(crate) const TARGET: f64 = 20.0;

/// Measures the speed of the simulation.
#[derive(Args, Clone, Debug)]
pub(crate) struct BenchArgs {
    /// Virtual seconds of load.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub virtual_s: u64,
    /// Number of nodes.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=9))]
    pub nodes: u64,
    /// Numbers of concurrent clients; one run for each.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 2, 4], value_parser = clap::value_parser!(u64).range(1..=64))]
    pub clients: Vec<u64>,
    /// The seed.
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
    /// Also injects faults.
    #[arg(long)]
    pub faults: bool,
    /// Prints a JSON array with one object per run.
    #[arg(long)]
    pub json: bool,
}

/// The measurements of one run.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Speed {
    /// The number of concurrent clients.
    pub clients: u64,
    /// Virtual seconds per real second.
    pub speed: f64,
    /// The elapsed virtual time in seconds, including the final checks.
    pub virtual_s: f64,
    /// The elapsed real time in seconds.
    pub wall_s: f64,
    /// The CPU time in seconds, if the system reports it. Unlike `wall_s`, it excludes time that other
    /// processes used.
    pub cpu_s: Option<f64>,
    /// Virtual seconds per CPU second.
    pub cpu_speed: Option<f64>,
    /// Trace events per virtual second.
    pub events_per_s: f64,
    /// Network segments per virtual second.
    pub segments_per_s: f64,
    /// Syncs on all disks per virtual second.
    pub syncs_per_s: f64,
    /// Client operations per virtual second.
    pub operations_per_s: f64,
    /// Whether all checks passed.
    pub ok: bool,
}

/// Runs the workload with `clients` clients and measures its speed.
pub(crate) fn run(args: &BenchArgs, clients: u64) -> io::Result<Speed> {
    let case = RunSpec {
        seed: args.seed,
        nodes: args.nodes,
        clients,
        duration_ms: args.virtual_s * 1_000,
        drawn: args.faults.into(),
        rough: args.faults,
        settings: NodeSettings::Drawn,
        ..RunSpec::default()
    };
    let before_s = platform::thread_cpu_seconds().ok();
    let run = || scenario::run(&case, &[]);
    let report = OutputArgs::with_json(args.json).run(args.seed, run)?;
    let cpu_s = platform::thread_cpu_seconds()
        .ok()
        .zip(before_s)
        .map(|(after, before)| after - before);
    #[expect(clippy::cast_precision_loss, reason = "display only")]
    let per_second = |n: u64| n as f64 / report.virtual_s.max(0.001);
    let counter_per_second = |what: &str| per_second(report.counts.get(what).copied().unwrap_or(0));
    Ok(Speed {
        clients,
        speed: report.virtual_s / report.wall_s.max(0.001),
        virtual_s: report.virtual_s,
        wall_s: report.wall_s,
        cpu_s,
        cpu_speed: cpu_s.map(|cpu_s| report.virtual_s / cpu_s.max(0.001)),
        events_per_s: per_second(report.events),
        segments_per_s: counter_per_second("segments"),
        syncs_per_s: counter_per_second("syncs"),
        operations_per_s: counter_per_second("operations"),
        ok: report.ok,
    })
}

impl fmt::Display for Speed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{}: {:.1} virtual seconds per second ({:.1} in {:.1} s)",
            formatting::counted(self.clients, "client"),
            self.speed,
            self.virtual_s,
            self.wall_s
        )?;
        if let (Some(cpu_s), Some(cpu_speed)) = (self.cpu_s, self.cpu_speed) {
            writeln!(
                f,
                "{cpu_speed:.1} virtual seconds per CPU second ({cpu_s:.1} s of one core)"
            )?;
        }
        writeln!(
            f,
            "per virtual second: {:.0} client operations, {:.0} segments, {:.0} syncs, {:.0} events",
            self.operations_per_s, self.segments_per_s, self.syncs_per_s, self.events_per_s
        )?;
        let speed = self.cpu_speed.unwrap_or(self.speed);
        let verdict = if speed >= TARGET { "reached" } else { "missed" };
        let checks = if self.ok {
            "all checks passed"
        } else {
            "CHECK FAILED"
        };
        writeln!(f, "the target of {TARGET:.0} is {verdict}; {checks}")
    }
}
