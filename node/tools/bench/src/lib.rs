//! `gridseal bench`: measures a cluster's throughput and latency on this machine.
//!
//! Each workload gets a fresh cluster of three node processes in its own directory, with real syncs, and
//! loads it through HTTP. It ends with kill -9 of all nodes under load; after a restart the ledger is
//! compared with what was sent ([`check`]). CPU time and memory come from Linux's accounting ([`platform`]);
//! CPU time includes the load generator.
//!
//! Not supported: nodes on other machines, mean latencies, and any access but the public API.

mod baseline;
mod check;
mod cluster;
mod experiments;
mod latency;
mod load;
mod machine;
mod payload;
mod plan;
mod population;
mod reader;
mod report;
mod sealer;
mod throttle;
mod workload;

use std::path::{Path, PathBuf};
use std::time::Duration;

use causes::Failure;
use clap::Args;
use ledger::state::rules_version::NEWEST;
use serde_json::{Value, json};
use terminal::outln;

use self::baseline::Baseline;
use self::machine::Machine;

/// Load a fresh cluster of three nodes on this machine, verify the ledger, and print throughput and latency.
///
/// Every workload starts three nodes in a directory of its own, settles through HTTP with real syncs, kills
/// all nodes with -9 under load, starts them again, and compares the ledger with what was acknowledged. CPU
/// seconds are those of all processes, this one included; bytes are those that the nodes sent to the disk;
/// RSS is the largest node's peak. Use a release build, and an idle machine.
#[derive(Debug, Args)]
pub struct Bench {
    /// Run a short selection of the workloads, in about a minute.
    #[arg(long)]
    quick: bool,
    /// Only workloads whose name contains this; may be given several times.
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// How long each workload is measured, in seconds, after a shorter warm-up.
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    seconds: Option<Duration>,
    /// Offer this many settlements a second instead of as many as possible, to compare builds under the same
    /// load. Latency then counts from the moment at which a request was due.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// The directory for the nodes' data. On tmpfs nothing is durable, so the figures are too good.
    #[arg(long, value_name = "DIR", default_value_os_t = std::env::temp_dir())]
    dir: PathBuf,
    /// Measure this build of gridseal instead of the running one, to compare releases from 0.13.0 on.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// The rules that the clusters follow. With --program, name rules that the other build knows.
    #[arg(long, value_name = "N", default_value_t = NEWEST, value_parser = clap::value_parser!(u32).range(1..=i64::from(NEWEST)))]
    rules: u32,
    /// Encrypt as between hosts: with TLS between the nodes, and HTTPS for the clients.
    #[arg(long)]
    tls: bool,
    /// Print JSON: {machine, floor, workloads: [...]}, and {experiments: {...}} if there were any.
    #[arg(long)]
    json: bool,
    /// Print the names of the workloads and exit.
    #[arg(long)]
    list: bool,
    #[command(flatten)]
    experiments: experiments::Experiments,
}

impl Bench {
    /// Runs the selected workloads and experiments, and prints their figures.
    pub async fn run(self) -> Result<(), Failure> {
        let plan = if self.quick {
            plan::quick(self.seconds)
        } else {
            plan::full(self.seconds)
        };
        let instead = self.experiments.any() && !self.quick && self.only.is_empty();
        let plan: Vec<plan::Workload> = plan
            .into_iter()
            .filter(|_| !instead)
            .filter(|workload| {
                self.only.is_empty() || self.only.iter().any(|name| workload.name.contains(name.as_str()))
            })
            .collect();
        if self.list {
            plan.iter().for_each(|workload| outln!("{}", workload.name));
            return Ok(());
        }
        if plan.is_empty() && !instead {
            return Err(Failure::usage(
                "no workload matches --only; --list prints the names".to_owned(),
            ));
        }
        tokio::select! {
            outcome = self.measure(&plan) => outcome,
            // Dropping the measurement kills the nodes and removes their directory.
            _ = tokio::signal::ctrl_c() => Err(Failure::unavailable("interrupted".to_owned())),
        }
    }

    async fn measure(&self, plan: &[plan::Workload]) -> Result<(), Failure> {
        std::fs::create_dir_all(&self.dir)
            .map_err(|error| Failure::usage(format!("{}: {error}", self.dir.display())))?;
        let setup = cluster::Setup::new(&self.dir, self.program.as_deref(), self.rules, self.tls)?;
        let machine = Machine::inspect(&self.dir)?;
        eprintln!("{}", machine.line());
        if cfg!(debug_assertions) {
            eprintln!("{}", terminal::output::UNOPTIMISED);
        }
        if !machine.is_durable {
            eprintln!(
                "Warning: {} is on tmpfs, where nothing is durable and syncs cost nothing. To measure a disk, choose a directory on it with --dir",
                self.dir.display()
            );
        }
        let baseline = measure_baseline(self.dir.clone()).await?;
        baseline.lines().iter().for_each(|line| eprintln!("{line}"));

        let mut rows = Vec::new();
        for workload in plan {
            let row = workload::run(&setup, workload, self.rate)
                .await
                .map_err(|failure| report::in_workload(&workload.name, failure))?;
            eprintln!("{}", row.note());
            rows.push(row);
        }
        let found = self.experiments.run(&setup, self.seconds).await?;
        if self.json {
            let workloads: Vec<Value> = rows.iter().map(report::Row::json).collect();
            let mut all =
                json!({"machine": machine.json(), "floor": baseline.json(), "workloads": workloads});
            if !found.is_empty() {
                all["experiments"] = Value::Object(found);
            }
            return terminal::output::print_text(format!("{all:#}"))
                .map_err(|error| Failure::broken(format!("standard output: {error}")));
        }
        if !rows.is_empty() {
            outln!("{}", report::render(&rows));
        }
        Ok(())
    }
}

/// Measuring blocks, so it runs on its own thread.
async fn measure_baseline(dir: PathBuf) -> Result<Baseline, Failure> {
    let measured = tokio::task::spawn_blocking(move || in_own_directory(&dir)).await;
    measured
        .map_err(|error| Failure::broken(format!("measuring the baseline: {error}")))?
        .map_err(|error| Failure::usage(format!("measuring the baseline: {error}")))
}

fn in_own_directory(dir: &Path) -> std::io::Result<Baseline> {
    let own = dir.join(format!("baseline-{}", std::process::id()));
    std::fs::create_dir_all(&own)?;
    let baseline = Baseline::measure(&own);
    std::fs::remove_dir_all(&own)?;
    baseline
}

fn seconds(text: &str) -> Result<Duration, String> {
    text.parse::<f64>()
        .ok()
        .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok())
        .filter(|duration| !duration.is_zero())
        .ok_or_else(|| "expected a positive number of seconds".to_owned())
}
