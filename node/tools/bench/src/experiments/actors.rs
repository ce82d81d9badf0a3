//! Measures the speedup from adding a hashing actor on a single node.
//!
//! The ledger seals an epoch first. The balancing actor then recomputes it, and hashing actors help with the
//! digests. So the time from the request until the block is certified is split where the node reports the
//! entry as applied.

use std::time::Duration;

use causes::Failure;
use gridseal_client::ApiRequest;
use protocol::request::balancing::{IsSealed, SealEpoch};
use serde_json::{Value, json};
use session::Session;
use session::poll::Poll;
use tokio::time::Instant;

use super::Finding;
use crate::cluster::{Cluster, Layout, Setup, metric_value};
use crate::latency::Latencies;
use crate::payload::{self, Encoding};
use crate::population::{FIRST_EPOCH, Population, Slice};
use crate::workload;

/// Meters, each with a contract.
const METERS: usize = 20_000;
/// Epochs per cluster. Together they stay below the default of `archive.keep_seals`, so that archiving takes
/// no core.
const EPOCHS: u64 = 7;
/// Settlements per request.
const BATCH: usize = 8_000;
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(2);
/// How long an epoch may take.
const TIMEOUT: Duration = Duration::from_secs(120);

pub(super) async fn run(setup: &Setup) -> Result<Finding, Failure> {
    let population = Population::grid(METERS, METERS);
    let mut rows = Vec::new();
    let mut words = Vec::new();
    let rules = setup.rules;
    for actors in [1, 2] {
        let layout = Layout {
            keeps_log: false,
            nodes: 1,
            rules,
            options: format!("[actors]\nbalancing = {actors}\n"),
        };
        let cluster = Cluster::start_as(setup, &layout).await?;
        let [recomputed, certified] = measure(&cluster.client, &population).await?;
        cluster.agreed().await?;
        rows.push(json!({"rules": rules, "actors": actors, "meters": METERS,
            "recomputed_ms": recomputed, "certified_ms": certified}));
        words.push(format!(
            "rules {rules}, balancing = {actors}: certified {certified:.0} ms after the request, {recomputed:.0} ms after the ledger"
        ));
    }
    Ok(Finding {
        json: Value::Array(rows),
        text: words.join("; "),
    })
}

/// The median milliseconds until an epoch is certified: from when the ledger has sealed it, and from the
/// request.
async fn measure(client: &Session, population: &Population) -> Result<[f64; 2], Failure> {
    workload::prepare(client, population).await?;
    let encoder = payload::encoder(Encoding::Packed, client, population, BATCH).await?;
    let mut recomputed = Latencies::default();
    let mut certified = Latencies::default();
    for epoch in FIRST_EPOCH..FIRST_EPOCH + EPOCHS {
        for first in (0..METERS).step_by(BATCH) {
            let len = BATCH.min(METERS - first);
            let ask = encoder.encode(population, &Slice { epoch, first, len });
            client.call(0, &ask).await?.ok(&ask.action)?;
        }
        wait_for(client, "gridseal_actor_backlog ", |waiting| waiting == 0).await?;
        let before = metric(client, "gridseal_certified_index ").await?;
        let ask = ApiRequest::of(&SealEpoch::new(epoch).brief(true)).with_key(format!("seal-{epoch}"));
        let begun = Instant::now();
        let watch = async {
            let sealed = ApiRequest::of(&IsSealed::new(population.meter(0), epoch)).local();
            let poll = Poll::new(PAUSE, TIMEOUT);
            while !client.call(0, &sealed).await?.parse::<bool>(&sealed.action)? {
                pause(&poll, "a sealed epoch").await?;
            }
            let applied = Instant::now();
            wait_for(client, "gridseal_certified_index ", |index| index > before).await?;
            recomputed.add(applied.elapsed());
            certified.add(begun.elapsed());
            Ok::<_, Failure>(())
        };
        let call = async { Ok::<_, Failure>(client.call(0, &ask).await?) };
        let ((), answer) = tokio::try_join!(watch, call)?;
        answer.ok(&ask.action)?;
    }
    Ok([recomputed, certified].map(|mut times| times.at(0.5) as f64 / 1e3))
}

async fn wait_for(client: &Session, name: &str, holds: impl Fn(u64) -> bool) -> Result<(), Failure> {
    let poll = Poll::new(PAUSE, TIMEOUT);
    while !holds(metric(client, name).await?) {
        pause(&poll, name.trim_end()).await?;
    }
    Ok(())
}

async fn pause(poll: &Poll, awaited: &str) -> Result<(), Failure> {
    if !poll.again().await {
        let seconds = TIMEOUT.as_secs();
        return Err(Failure::broken(format!(
            "still waiting for {awaited} after {seconds} s"
        )));
    }
    Ok(())
}

async fn metric(client: &Session, name: &str) -> Result<u64, Failure> {
    let metrics = client.send(0, &ApiRequest::get("/metrics")).await?;
    let text = metrics.map_err(Failure::unavailable)?.body;
    metric_value(&String::from_utf8_lossy(&text), name)
        .ok_or_else(|| Failure::broken(format!("/metrics has no {name}")))
}
