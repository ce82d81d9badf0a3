//! Measures the time to seal a whole epoch, from a thousand assets to a million.
//!
//! The meters have no rules or contracts and one settlement each, so only the number of statements grows. The time runs from
//! the request until a node reports the epoch as sealed, to exclude building a response with a million seals. It is the
//! median of several epochs, each sealed after the previous one is certified. The cost per seal leaves out what the request costs by
//! itself, which is the time for an epoch of one asset.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::super::super::Failure;
use super::super::super::table::thousands;
use super::super::cluster::{Cluster, Setup};
use super::super::payload::{self, Encoder, Encoding};
use super::super::population::{FIRST_EPOCH, Population, Slice};
use super::super::sealer::certified_everywhere;
use super::Finding;
use server::client::{ApiRequest, Client};

/// Assets of the epochs that are sealed.
const SIZES: [usize; 4] = [1_000, 10_000, 100_000, 1_000_000];
/// Epochs sealed per size: more of the small ones, whose times vary more.
const EPOCHS: std::ops::RangeInclusive<usize> = 5..=101;
/// Settlements a request.
const BATCH: usize = 8_000;
/// Between two looks.
const PAUSE: Duration = Duration::from_millis(1);
/// How long an epoch may take.
const TIMEOUT: Duration = Duration::from_secs(300);

pub(super) async fn run(setup: &Setup) -> Result<Finding, Failure> {
    let mut sizes = Vec::new();
    let mut words = Vec::new();
    let request = median(setup, 1).await?;
    words.push(format!("the request alone {:.4} s", request.as_secs_f64()));
    for size in SIZES {
        let took = median(setup, size).await?;
        let each = took.saturating_sub(request).as_secs_f64() * 1e6 / size as f64;
        sizes.push(
            json!({"assets": size, "seconds": took.as_secs_f64(), "us_each": (each * 100.0).round() / 100.0}),
        );
        words.push(format!(
            "{} in {:.3} s ({each:.1} µs each)",
            thousands(i128::try_from(size).unwrap_or(0)),
            took.as_secs_f64()
        ));
    }
    Ok(Finding {
        json: Value::Array(sizes),
        text: words.join(", "),
    })
}

/// The median time to seal an epoch of so many assets, in a fresh cluster.
async fn median(setup: &Setup, size: usize) -> Result<Duration, Failure> {
    let cluster = Cluster::start(setup).await?;
    let population = Population::flat(size);
    let encoder = payload::encoder(Encoding::Packed, &cluster.client, &population, BATCH).await?;
    let epochs = (200_000 / size).clamp(*EPOCHS.start(), *EPOCHS.end());
    let mut times = Vec::new();
    for epoch in (FIRST_EPOCH..).take(epochs) {
        times.push(seal(&cluster, &population, &*encoder, epoch).await?);
    }
    cluster.agreed().await?;
    times.sort();
    Ok(times[times.len() / 2])
}

/// Settles one epoch and seals it; how long the latter took.
async fn seal(
    cluster: &Cluster,
    population: &Population,
    encoder: &dyn Encoder,
    epoch: u64,
) -> Result<Duration, Failure> {
    let (client, leader) = (&cluster.client, cluster.leader().await?);
    let size = population.len();
    for first in (0..size).step_by(BATCH) {
        let slice = Slice {
            epoch,
            first,
            len: BATCH.min(size - first),
        };
        let ask = encoder.encode(population, &slice);
        client.call(leader, &ask).await?.ok(&ask.action)?;
    }
    let begun = Instant::now();
    let call = tokio::spawn(ask_to_seal(Arc::clone(client), leader, epoch));
    let last = ApiRequest::new(
        "balancing.isSealed",
        &json!({"assetId": population.meter(size - 1), "epoch": epoch}),
    )
    .local();
    while client.call(leader, &last).await?.ok(&last.action)? != Value::Bool(true) {
        if begun.elapsed() > TIMEOUT {
            return Err(Failure::Broken(format!(
                "an epoch of {size} assets isn't sealed after {} s",
                TIMEOUT.as_secs()
            )));
        }
        sleep(PAUSE).await;
    }
    let took = begun.elapsed();
    call.abort();
    let status = cluster.status(leader).await?;
    let block = status["newest_block"]["index"].as_u64();
    let block = block.ok_or_else(|| Failure::Broken(format!("the leader reports no block: {status}")))?;
    certified_everywhere(client, block).await?;
    Ok(took)
}

/// The answer may be late or too long; what counts is what the ledger says.
async fn ask_to_seal(client: Arc<Client>, node: usize, epoch: u64) {
    let ask = ApiRequest::once(
        "balancing.sealEpoch",
        &json!({"epoch": epoch, "brief": true}),
        format!("seal-{epoch}"),
    );
    let _ = client.send(node, &ask).await;
}
