//! Measures a node's memory per settlement of an open epoch.
//!
//! Divides the growth of resident memory by the settlements booked meanwhile. That includes the ledger's
//! journals, the actors' copies, and allocator overhead. The meters exist before the first sample.

use std::sync::Arc;
use std::time::Duration;

use causes::Failure;
use formatting::thousands;
use serde_json::json;

use super::Finding;
use crate::cluster::{Cluster, Setup};
use crate::load::{Load, LoadSpec};
use crate::population::Population;

/// The number of meters. Each reports once per epoch.
const METERS: usize = 100_000;
/// The numbers of booked settlements at which memory is sampled.
const BEFORE: u64 = 200_000;
const UNTIL: u64 = 4_200_000;
const BATCH: usize = 8_000;
const CLIENTS: usize = 4;
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(20);

pub(super) async fn run(setup: &Setup) -> Result<Finding, Failure> {
    let cluster = Cluster::start(setup).await?;
    let population = Arc::new(Population::flat(METERS));
    let mut load = Load::start(LoadSpec::packed(&cluster, &population, BATCH, CLIENTS).await?);
    reach(&mut load, BEFORE).await?;
    let first = load.acknowledged();
    let rss_before = cluster.rss()?;
    reach(&mut load, UNTIL).await?;
    let sent = load.stop().await?;
    cluster.agreed().await?;
    let settled = sent.settlements() - first;
    let rss_after = cluster.rss()?;
    drop(cluster);
    let each = rss_after.saturating_sub(rss_before) as f64 / settled.max(1) as f64;
    Ok(Finding {
        json: json!({"settlements": settled, "rss_bytes": rss_after, "bytes_each": each.round()}),
        text: format!(
            "{each:.0} bytes of resident memory for each of {} open settlements ({} MiB)",
            thousands(settled.into()),
            rss_after >> 20
        ),
    })
}

/// Waits until `goal` settlements are acknowledged.
pub(super) async fn reach(load: &mut Load, goal: u64) -> Result<(), Failure> {
    while load.acknowledged() < goal {
        load.run_for(PAUSE).await?;
    }
    Ok(())
}
