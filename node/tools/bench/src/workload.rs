//! Runs one workload: starts a cluster, loads it, kills all nodes under load, and checks the ledger.

use std::sync::Arc;
use std::time::Duration;

use causes::Failure;
use futures::future::try_join_all;
use gridseal_client::ApiRequest;
use gridseal_client::stream::StreamClient;
use protocol::Call;
use protocol::request::{asset, contract};
use raft::DiskWork;
use session::Session;
use tokio::time::{Instant, sleep, sleep_until};

use super::cluster::{Cluster, Setup};
use super::latency::Latencies;
use super::load::{Load, LoadResult, LoadSpec};
use super::payload::{self, Encoding};
use super::plan::{PopulationKind, Workload};
use super::population::Population;
use super::report::{CpuShares, Row, Seals};
use super::sealer::Sealer;
use super::throttle::{RateLimit, Throttle};
use super::{check, reader};

/// Streams that the clients of a load share.
const STREAMS: usize = 8;
/// Assets or contracts in one batch.
const SETUP_BATCH: usize = 5_000;
/// How long the nodes run on under load after the measurement, before they are killed.
const BEFORE_THE_CRASH: Duration = Duration::from_millis(100);

/// The kinds of reads that are timed while epochs are sealed.
const CONSISTENCIES: [&str; 2] = ["linearizable", "local"];

/// A timestamped sample of all processes' resource usage.
struct Usage {
    at: Instant,
    nodes: Vec<f64>,
    driver: f64,
    disk: DiskWork,
}

impl Usage {
    async fn take(cluster: &Cluster) -> Result<Self, Failure> {
        Ok(Self {
            disk: cluster.disk_work().await?,
            at: Instant::now(),
            nodes: cluster.cpu_s()?,
            driver: platform::cpu_seconds(std::process::id())
                .map_err(|error| Failure::broken(format!("can't read the CPU time: {error}")))?,
        })
    }
}

/// Runs a workload at `rate` settlements per second, or as fast as possible, and returns its results.
///
/// # Errors
/// If the cluster refuses the load, loses an acknowledged settlement, or the nodes disagree.
pub(super) async fn run(setup: &Setup, workload: &Workload, rate: Option<u32>) -> Result<Row, Failure> {
    let mut cluster = Cluster::start(setup).await?;
    let population = Arc::new(match workload.population {
        PopulationKind::Flat(meters) => Population::flat(meters),
        PopulationKind::Grid(assets, contracts) => Population::grid(assets, contracts),
        PopulationKind::Year(meters) => Population::year(meters),
    });
    prepare(&cluster.client, &population).await?;
    let encoder = payload::encoder(workload.form, &cluster.client, &population, workload.batch).await?;
    let term = term(&cluster).await?;
    let leader = cluster.leader().await?;
    let streams = match workload.form {
        Encoding::Stream => streams(&cluster.client, leader).await?,
        Encoding::Lines | Encoding::Packed => Vec::new(),
    };

    let parts = if workload.by_town {
        population.towns().map(Some).collect()
    } else {
        vec![None]
    };
    let sealer = workload
        .seals()
        .then(|| Sealer::start(Arc::clone(&cluster.client), parts));
    let rate_limit = rate.map(|rate| {
        let limit = RateLimit::default();
        limit.set(rate.into());
        limit
    });
    let mut load = Load::start(LoadSpec {
        client: Arc::clone(&cluster.client),
        population: Arc::clone(&population),
        encoder,
        batch: workload.batch,
        clients: workload.clients,
        target: workload.target,
        leader,
        complete: sealer.as_ref().map(|sealer| sealer.epochs.clone()),
        throttle: Throttle {
            rate_limit,
            ..Throttle::default()
        },
        streams,
    });
    let begun = Instant::now();
    let progress = load.progress();
    let (marks, reads) = tokio::select! {
        marks = async {
            sleep_until(begun + workload.warm_up).await;
            let from = Usage::take(&cluster).await?;
            let until = from.at + workload.measured;
            let end = async {
                // Wait for at least one acknowledgement, so that even a slow machine yields a sample.
                tokio::join!(sleep_until(until), progress.notified());
                Usage::take(&cluster).await
            };
            let (client, asset) = (&cluster.client, population.meter(0));
            let readers = CONSISTENCIES.into_iter().filter(|_| workload.seals());
            let readers = readers.map(|consistency| reader::time_reads(client, asset, consistency == "local", until));
            let (to, reads) = tokio::try_join!(end, try_join_all(readers))?;
            Ok::<_, Failure>(((from, to), reads))
        } => marks?,
        failure = load.failed() => return Err(failure),
    };
    let peak_rss = cluster.peak_rss()?;
    let elections = self::term(&cluster).await?.saturating_sub(term);
    let seals = match sealer {
        Some(sealer) => sealer.stop().await?,
        None => Seals::default(),
    };

    // Kill all nodes while requests are in flight.
    sleep(BEFORE_THE_CRASH).await;
    load.expect_crash();
    let restart = async {
        let restart = cluster.crash().await;
        (restart, load.stop().await)
    };
    let (restart, sent) = restart.await;
    let restart = restart?;
    let sent = sent?;
    let checked = check::check(&cluster.client, &population, &sent, workload.check).await?;
    cluster.agreed().await?;
    drop(cluster);
    Ok(Row {
        elections,
        restart,
        checked,
        seals,
        reads: CONSISTENCIES.into_iter().zip(reads).collect(),
        ..measured(workload, marks, &sent, peak_rss)
    })
}

/// Binary streams to a node.
async fn streams(client: &Session, node: usize) -> Result<Vec<StreamClient>, Failure> {
    let mut streams = Vec::new();
    for _ in 0..STREAMS {
        let stream = StreamClient::connect_with(client.connector(), client.address(node)).await;
        streams.push(stream.map_err(|error| Failure::unavailable(error.to_string()))?);
    }
    Ok(streams)
}

/// Computes the results for the time between two usage samples.
fn measured(workload: &Workload, (from, to): (Usage, Usage), sent: &LoadResult, peak_rss: u64) -> Row {
    let within = |at: Instant| at >= from.at && at < to.at;
    let mut latencies = Latencies::default();
    let mut settlements = 0u64;
    for one in sent.acknowledged.iter().filter(|one| within(one.at)) {
        latencies.add(one.took);
        settlements += one.slice.len as u64;
    }
    let nodes: Vec<f64> = to
        .nodes
        .iter()
        .zip(&from.nodes)
        .map(|(later, earlier)| later - earlier)
        .collect();
    let driver = to.driver - from.driver;
    let seconds = (to.at - from.at).as_secs_f64();
    let each = |amount: f64| {
        if settlements == 0 {
            0.0
        } else {
            amount / settlements as f64
        }
    };
    Row {
        name: workload.name.clone(),
        batch: workload.batch,
        clients: workload.clients,
        settlements_per_s: settlements as f64 / seconds,
        p50_us: latencies.at(0.5),
        p99_us: latencies.at(0.99),
        p999_us: latencies.at(0.999),
        samples: latencies.len(),
        cpu_s_per_million: each((nodes.iter().sum::<f64>() + driver) * 1e6),
        bytes_per_settlement: each(to.disk.bytes.saturating_sub(from.disk.bytes) as f64),
        peak_rss,
        fsyncs: to.disk.syncs.saturating_sub(from.disk.syncs),
        pushed_back: sent.pushed_back,
        shares: CpuShares {
            nodes: nodes.iter().map(|used| used / seconds).collect(),
            driver: driver / seconds,
        },
        ..Row::default()
    }
}

/// Sets up rules, then contracts.
pub(super) async fn prepare(client: &Session, population: &Population) -> Result<(), Failure> {
    let (assets, contracts) = population.prepare();
    send_batched(client, &assets, asset::UpsertMany).await?;
    send_batched(client, &contracts, contract::AddMany).await
}

async fn send_batched<Item: Clone, Batch: Call>(
    client: &Session,
    items: &[Item],
    batch: fn(Vec<Item>) -> Batch,
) -> Result<(), Failure> {
    for (number, chunk) in items.chunks(SETUP_BATCH).enumerate() {
        let ask = ApiRequest::of(&batch(chunk.to_vec())).with_key(format!("{}-{number}", Batch::NAME));
        client.call(number, &ask).await?.ok(Batch::NAME)?;
    }
    Ok(())
}

/// The leader's Raft term, which each election increases.
async fn term(cluster: &Cluster) -> Result<u64, Failure> {
    let leader = cluster.leader().await?;
    Ok(cluster.status(leader).await?.term)
}
