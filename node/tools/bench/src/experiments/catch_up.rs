//! Measures how fast a restarted follower catches up, relative to the cluster's write rate.
//!
//! Two runs: at full speed, where the load stops before the restart because it would leave no core for
//! catching up; and at the fixed rate of the European Union's meters, where it continues. The time runs from
//! the follower's start until it has caught up with the leader.

use std::sync::Arc;
use std::time::Duration;

use causes::Failure;
use formatting::thousands;
use serde_json::{Value, json};
use session::poll::Poll;
use tokio::time::Instant;

use super::{EUROPE, Finding};
use crate::cluster::{Cluster, Setup};
use crate::load::{Load, LoadSpec};
use crate::population::Population;
use crate::throttle::{RateLimit, Throttle};

/// The number of meters that the load books for.
const METERS: usize = 10_000;
const BATCH: usize = 1_000;
const CLIENTS: usize = 16;
/// How long the follower is down.
const AWAY: Duration = Duration::from_secs(10);
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(10);
/// The time limit for catching up.
const TIMEOUT: Duration = Duration::from_secs(120);

pub(super) async fn run(setup: &Setup) -> Result<Finding, Failure> {
    let at_full_speed = return_after(setup, None).await?;
    let evenly = return_after(setup, Some(EUROPE)).await?;
    Ok(Finding {
        text: format!(
            "{}; {}",
            at_full_speed.text("load stopped"),
            evenly.text("load continuing")
        ),
        json: json!({"at_full_speed": at_full_speed.json(), "evenly": evenly.json()}),
    })
}

/// The measurements of one catch-up.
struct CatchUp {
    /// The settlements that were acknowledged while the follower was down.
    missed: u64,
    away: Duration,
    /// The settlements that the follower applied to catch up.
    applied: u64,
    took: Duration,
}

impl CatchUp {
    fn live(&self) -> f64 {
        self.missed as f64 / self.away.as_secs_f64()
    }

    fn rate(&self) -> f64 {
        self.applied as f64 / self.took.as_secs_f64()
    }

    fn times_live(&self) -> f64 {
        self.rate() / self.live()
    }

    fn json(&self) -> Value {
        json!({"missed": self.missed, "live_per_s": self.live().round(), "caught_up_per_s": self.rate().round(),
            "level_after_s": self.took.as_secs_f64(), "times_live": (self.times_live() * 100.0).round() / 100.0})
    }

    fn text(&self, then: &str) -> String {
        format!(
            "{} settlements missed at {:.0} /s live, {then}: caught up after {:.1} s, start included, at {:.0} /s, {:.1} × live",
            thousands(self.missed.into()),
            self.live(),
            self.took.as_secs_f64(),
            self.rate(),
            self.times_live()
        )
    }
}

/// Kills a follower under load and restarts it. With `even_rate` the load continues; otherwise it stops
/// before the restart.
async fn return_after(setup: &Setup, even_rate: Option<f64>) -> Result<CatchUp, Failure> {
    let mut cluster = Cluster::start(setup).await?;
    let leader = cluster.leader().await?;
    let follower = (leader + 1) % cluster.client.len();
    let population = Arc::new(Population::flat(METERS));
    let rate_limit = RateLimit::default();
    if let Some(per_second) = even_rate {
        rate_limit.set(per_second);
    }
    let plan = LoadSpec {
        throttle: Throttle {
            rate_limit: Some(rate_limit),
            ..Throttle::default()
        },
        ..LoadSpec::packed(&cluster, &population, BATCH, CLIENTS).await?
    };
    let mut load = Load::start(plan);
    cluster.kill([follower]).await;
    let begun = Instant::now();
    let before = load.acknowledged();
    load.run_for(AWAY).await?;
    let missed = load.acknowledged() - before;
    let away = begun.elapsed();
    let mut running = Some(load);
    if even_rate.is_none()
        && let Some(load) = running.take()
    {
        load.stop().await?;
    }
    let started = Instant::now();
    cluster.spawn(follower)?;
    level(&cluster, leader, follower).await?;
    let took = started.elapsed();
    let mut applied = missed;
    if let Some(load) = running {
        applied = load.acknowledged() - before;
        load.stop().await?;
    }
    cluster.agreed().await?;
    drop(cluster);
    Ok(CatchUp {
        missed,
        away,
        applied,
        took,
    })
}

/// Waits until the follower has applied all that the leader had a moment before.
async fn level(cluster: &Cluster, leader: usize, follower: usize) -> Result<(), Failure> {
    let poll = Poll::new(PAUSE, TIMEOUT);
    loop {
        let goal = cluster.status(leader).await?.applied;
        // The follower doesn't respond until it has started.
        let answer = cluster.status(follower).await.ok();
        let applied = answer.map(|status| status.applied);
        if applied >= Some(goal) {
            return Ok(());
        }
        if !poll.again().await {
            return Err(Failure::broken(format!(
                "a follower has applied {applied:?} of {goal} entries after {} s",
                TIMEOUT.as_secs()
            )));
        }
    }
}
