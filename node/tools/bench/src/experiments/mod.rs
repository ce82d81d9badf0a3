//! Measurements that don't fit the throughput table, one per file.

mod actors;
mod billing;
mod catch_up;
mod failover;
mod forward;
mod history;
mod hostile_key;
mod import;
mod market;
mod memory;
mod ppas;
mod sealing;
mod study;

use std::time::Duration;

use causes::Failure;
use clap::Args;
use serde_json::{Map, Value};

use super::cluster::Setup;
use super::report::in_workload;

/// Settlements per second if the European Union's 300 million metering points each report every 15 minutes.
const EUROPE: f64 = 333_333.0;

/// The experiments to run. Without --quick or --only they run instead of the workloads.
#[derive(Debug, Clone, Args)]
pub(super) struct Experiments {
    /// Kill the leader with -9 under load, ten times, and measure the time until the next write is
    /// acknowledged.
    #[arg(long)]
    failover: bool,
    /// Measure how fast a follower that was down under load catches up, relative to the write rate.
    #[arg(long)]
    catch_up: bool,
    /// Seal whole epochs of 1 000 to 1 000 000 assets, and measure the time per asset.
    #[arg(long)]
    seal_cost: bool,
    /// Seal epochs on a single node with and without a hashing actor, and measure the time until they are
    /// certified.
    #[arg(long)]
    actors: bool,
    /// Measure a node's memory per settlement of an open epoch.
    #[arg(long)]
    memory: bool,
    /// Let a key with roles do its worst for five minutes, or --seconds; measure the nodes' memory and disks,
    /// and another key's latency.
    #[arg(long)]
    hostile_key: bool,
    #[command(flatten)]
    study: study::StudyOptions,
    /// Settle, seal and archive this many settlements; measure memory, disk use, restart time, latency, and
    /// reads of old epochs.
    #[arg(long, value_name = "SETTLEMENTS")]
    history: Option<u64>,
    /// Import and seal a meter file, twice; measure the time, disk use, archive files, restarts and a
    /// checkpoint. By default it has 30 days.
    #[arg(long, value_name = "DAYS", num_args = 0..=1, default_missing_value = "30", value_parser = clap::value_parser!(u64).range(1..=3_660))]
    import: Option<u64>,
    /// Import a roof and its buyers with a PPA each instead, correct 30 days of one buyer, and bill it for
    /// the whole period.
    #[arg(long, requires = "import")]
    import_ppas: bool,
    /// The meters of that import. With --import-ppas, the default is 3.
    #[arg(long, value_name = "N", default_value_t = 200, default_value_if("import_ppas", "true", "3"), requires = "import", value_parser = clap::value_parser!(u64).range(1..=1_000))]
    import_meters: u64,
    /// Measure a forwarder's backlog of 30 days by default, and its memory and CPU time with live meters for
    /// a minute, or --seconds.
    #[arg(long, value_name = "DAYS", num_args = 0..=1, default_missing_value = "30", value_parser = clap::value_parser!(u64).range(1..=366))]
    forward: Option<u64>,
    /// The meters of that backlog. Ten times as many report live.
    #[arg(long, value_name = "N", default_value_t = 100, requires = "forward", value_parser = clap::value_parser!(u64).range(2..=1_000))]
    forward_meters: u64,
    #[command(flatten)]
    billing: billing::BillingOptions,
    #[command(flatten)]
    auctions: market::MarketOptions,
}

/// An experiment's result, as JSON and as text.
#[derive(Debug)]
struct Finding {
    json: Value,
    text: String,
}

impl Experiments {
    /// Whether any experiment is selected.
    pub(super) fn any(&self) -> bool {
        self.failover
            || self.catch_up
            || self.seal_cost
            || self.actors
            || self.memory
            || self.hostile_key
            || self.history.is_some()
            || self.import.is_some()
            || self.forward.is_some()
            || self.billing.members.is_some()
            || self.auctions.market.is_some()
            || self.study.homes.is_some()
    }

    /// Runs the selected experiments, and prints each result as soon as it is known.
    ///
    /// # Errors
    /// If the cluster can't be started, refuses, or loses anything.
    pub(super) async fn run(
        &self,
        setup: &Setup,
        seconds: Option<Duration>,
    ) -> Result<Map<String, Value>, Failure> {
        let mut found = Map::new();
        let mut take = |name: &str, outcome: Result<Finding, Failure>| {
            let finding = outcome.map_err(|failure| in_workload(name, failure))?;
            eprintln!("  {name}: {}", finding.text);
            found.insert(name.to_owned(), finding.json);
            Ok::<_, Failure>(())
        };
        if let Some(homes) = self.study.homes {
            take(
                "study",
                study::run(&setup.dir, &setup.program, homes, &self.study).await,
            )?;
        }
        if self.failover {
            take("failover", failover::run(setup).await)?;
        }
        if self.catch_up {
            take("catch_up", catch_up::run(setup).await)?;
        }
        if self.seal_cost {
            take("seal_cost", sealing::run(setup).await)?;
        }
        if self.actors {
            take("actors", actors::run(setup).await)?;
        }
        if self.memory {
            take("memory", memory::run(setup).await)?;
        }
        if self.hostile_key {
            take("hostile_key", hostile_key::run(setup, seconds).await)?;
        }
        if let Some(settlements) = self.history {
            take("history", history::run(setup, settlements).await)?;
        }
        if let Some(days) = self.import {
            if self.import_ppas {
                take("import_ppas", ppas::run(setup, days, self.import_meters).await)?;
            } else {
                take("import", import::run(setup, days, self.import_meters).await)?;
            }
        }
        if let Some(days) = self.forward {
            take(
                "forward",
                forward::run(setup, days, self.forward_meters, seconds).await,
            )?;
        }
        if let Some(members) = self.billing.members {
            take("billing", billing::run(setup, members, &self.billing).await)?;
        }
        if let Some(members) = self.auctions.market {
            take("market", market::run(setup, members, &self.auctions).await)?;
        }
        Ok(found)
    }
}
