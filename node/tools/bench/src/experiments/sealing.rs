//! Measures the time to seal a whole epoch, from a thousand assets to a million.
//!
//! The meters have no rules or contracts and one settlement each, so only the number of statements grows. The
//! time is that of `balancing.sealEpochs`, whose response doesn't list the seals; for builds without it,
//! listing them is included. It is the median of several epochs, each sealed after the previous one is
//! certified. The cost per seal leaves out what the request costs by itself, which is the time for an epoch
//! of one asset.
//!
//! The cluster has one node. With more nodes than cores, the time would depend on whether the leader has to
//! share its core.

use std::time::Duration;

use causes::Failure;
use formatting::thousands;
use serde_json::{Value, json};
use session::sealing::seal_epochs;
use tokio::time::Instant;

use super::Finding;
use crate::cluster::{Cluster, Layout, Setup};
use crate::payload::{self, Encoder, Encoding};
use crate::population::{FIRST_EPOCH, Population, Slice};
use crate::sealer::certified_everywhere;

/// Assets of the epochs that are sealed.
const SIZES: [usize; 4] = [1_000, 10_000, 100_000, 1_000_000];
/// Epochs sealed per size: more of the small ones, whose times vary more.
const EPOCHS: std::ops::RangeInclusive<usize> = 5..=101;
/// Settlements per request.
const BATCH: usize = 8_000;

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
    let layout = Layout {
        keeps_log: false,
        nodes: 1,
        rules: setup.rules,
        options: String::new(),
    };
    let cluster = Cluster::start_as(setup, &layout).await?;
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

/// Books and seals one epoch, and returns the time that sealing took.
async fn seal(
    cluster: &Cluster,
    population: &Population,
    encoder: &dyn Encoder,
    epoch: u64,
) -> Result<Duration, Failure> {
    let client = &cluster.client;
    let leader = cluster.leader().await?;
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
    let sealed = seal_epochs(client, leader, &[epoch], &format!("seal-{epoch}")).await?;
    let took = begun.elapsed();
    if sealed != [epoch] {
        return Err(Failure::broken(format!("epoch {epoch} had nothing to seal")));
    }
    let status = cluster.status(leader).await?;
    let block = status.newest_block.as_ref().map(|block| block.index);
    let block =
        block.ok_or_else(|| Failure::broken(format!("the leader reports no block: {}", json!(status))))?;
    certified_everywhere(client, block).await?;
    Ok(took)
}
