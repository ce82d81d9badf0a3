//! Measures whether memory and restart time grow with history, while epochs are settled, sealed and archived.
//!
//! Each meter reports a hundred times per epoch; the next epoch starts while one is sealed. The first phase
//! runs at full speed, where latency is queueing. The second runs at a sustainable fixed rate, and shows the
//! delay from sealing, archiving and snapshots. No node is killed meanwhile, so any election is spurious.

use std::sync::Arc;
use std::time::Duration;

use causes::Failure;
use formatting::thousands;
use protocol::request::balancing::Balance;
use serde_json::json;
use tokio::time::Instant;

use super::{EUROPE, Finding, memory};
use crate::check;
use crate::cluster::{Cluster, Setup};
use crate::latency::Latencies;
use crate::load::{Load, LoadResult, LoadSpec};
use crate::population::{FIRST_EPOCH, Population};
use crate::sealer::Sealer;
use crate::throttle::{RateLimit, Throttle};
use crate::workload::prepare;

const BATCH: usize = 4_000;
const CLIENTS: usize = 4;
const METERS: usize = 4_000;
/// Settlements per meter and epoch.
const ROUNDS: u64 = 100;
/// Epochs that may be open at once.
const AHEAD: u64 = 2;
/// The duration of the fixed-rate phase. Its rate is [`EUROPE`], or half the measured maximum if that is
/// lower. Latencies during the first [`SETTLING`] are ignored, because they include requests of the
/// full-speed phase.
const EVENLY: Duration = Duration::from_secs(30);
const SETTLING: Duration = Duration::from_secs(1);
/// The number of archived epochs that are read.
const READS: u64 = 50;
/// How often memory and disk use are sampled.
const LOOKS: u64 = 10;
/// How long the check may take.
const CHECK: Duration = Duration::from_secs(30);

pub(super) async fn run(setup: &Setup, settlements: u64) -> Result<Finding, Failure> {
    let mut cluster = Cluster::start(setup).await?;
    let population = Arc::new(Population::grid(METERS, 0));
    prepare(&cluster.client, &population).await?;
    let before = term(&cluster).await?;
    let sealer = Sealer::start(Arc::clone(&cluster.client), vec![None]);
    let rate_limit = RateLimit::default();
    let mut load = Load::start(LoadSpec {
        complete: Some(sealer.epochs.clone()),
        throttle: Throttle {
            rounds: ROUNDS,
            ahead: Some((sealer.sealed.clone(), AHEAD)),
            rate_limit: Some(rate_limit.clone()),
        },
        ..LoadSpec::packed(&cluster, &population, BATCH, CLIENTS).await?
    });
    let begun = Instant::now();
    let mut looks = Vec::new();
    for look in 1..=LOOKS {
        memory::reach(&mut load, settlements * look / LOOKS).await?;
        let done = load.acknowledged();
        let rss = cluster.rss()?;
        let stored = cluster.stored()?;
        eprintln!(
            "    {} settlements in {:.0} s: {} MiB resident, {} MiB on the disk",
            thousands(done.into()),
            begun.elapsed().as_secs_f64(),
            rss >> 20,
            stored >> 20
        );
        looks.push(
            json!({"settlements": done, "seconds": begun.elapsed().as_secs_f64().round(),
            "rss_bytes": rss, "stored_bytes": stored}),
        );
    }
    let fast = load.acknowledged() as f64 / begun.elapsed().as_secs_f64();
    let even_rate = EUROPE.min(fast / 2.0);
    let evenly = Instant::now();
    rate_limit.set(even_rate);
    load.run_for(EVENLY).await?;
    let elections = term(&cluster).await? - before;
    let seals = sealer.stop().await?;
    load.expect_crash();
    let killed = Instant::now();
    let restart = cluster.crash().await?;
    let sent = load.stop().await?;
    let fast_acks = acks(&sent, begun, evenly);
    let even_acks = acks(&sent, evenly + SETTLING, killed);
    let rss = cluster.rss()?;
    let peak = cluster.peak_rss()?;

    let mut reads = Latencies::default();
    let sealed = seals.epochs.len() as u64;
    for (turn, read) in (0..READS).enumerate() {
        let epoch = FIRST_EPOCH + sealed * read / READS;
        let meter = population.meter(turn * 389 % population.len());
        let asked = Instant::now();
        let balance = cluster.client.fetch(0, &Balance::new(meter, epoch)).await?;
        reads.add(asked.elapsed());
        if balance.totals().epoch != epoch {
            return Err(Failure::broken(format!(
                "unexpected balance for epoch {epoch}: {}",
                json!(balance)
            )));
        }
    }
    let checked = check::check(&cluster.client, &population, &sent, CHECK).await?;
    cluster.agreed().await?;
    drop(cluster);
    let p50 = reads.at(0.5);
    let max = reads.at(1.0);
    let [ack_p50, ack_p99, ack_p999, ack_max] = fast_acks;
    let [even_p50, even_p99, even_p999, even_max] = even_acks;
    let ms = |micros: [u64; 4]| {
        let [p50, p99, p999, max] = micros.map(|micros| micros as f64 / 1_000.0);
        format!("{p50:.1} / {p99:.1} / {p999:.1} / {max:.1} ms")
    };
    Ok(Finding {
        json: json!({"settlements": sent.settlements(), "epochs_sealed": seals.epochs.len(), "looks": looks,
            "elections": elections, "restart_s": restart.as_secs_f64(), "rss_after_restart_bytes": rss, "peak_rss_after_restart_bytes": peak,
            "ack_p50_us": ack_p50, "ack_p99_us": ack_p99, "ack_p999_us": ack_p999, "ack_most_us": ack_max,
            "even_rate": even_rate.round(), "even_ack_p50_us": even_p50, "even_ack_p99_us": even_p99,
            "even_ack_p999_us": even_p999, "even_ack_most_us": even_max,
            "old_read_p50_us": p50, "old_read_most_us": max, "compared": checked.compared}),
        text: format!(
            "{} settlements, {} epochs sealed; at {} a second acknowledged in {} (p50 / p99 / p99.9 / max), at a fixed rate of {} in {}; \
             {elections} elections; ready {:.1} s after kill -9 of all, then {} MiB resident; a balance of \
             an old epoch is read in {:.1} / {:.1} ms (p50 / max); {} statements compared",
            thousands(sent.settlements().into()),
            seals.epochs.len(),
            thousands(fast.round() as i128),
            ms(fast_acks),
            thousands(even_rate.round() as i128),
            ms(even_acks),
            restart.as_secs_f64(),
            rss >> 20,
            p50 as f64 / 1_000.0,
            max as f64 / 1_000.0,
            thousands(checked.compared.into())
        ),
    })
}

/// The newest term that a node knows: each election begins one.
async fn term(cluster: &Cluster) -> Result<u64, Failure> {
    let mut newest = 0;
    for node in 0..cluster.client.len() {
        newest = newest.max(cluster.status(node).await?.term);
    }
    Ok(newest)
}

/// How long acknowledgements between two moments took, in microseconds: p50, p99, p99.9 and most.
fn acks(sent: &LoadResult, from: Instant, to: Instant) -> [u64; 4] {
    let mut acks = Latencies::default();
    let within = sent
        .acknowledged
        .iter()
        .filter(|one| one.at >= from && one.at < to);
    within.for_each(|one| acks.add(one.took));
    [0.5, 0.99, 0.999, 1.0].map(|share| acks.at(share))
}
