//! What a cluster must be like to take quarter-hour totals, and how many fit into a request.

use causes::Failure;
use gridseal_client::Client;
use protocol::request::cluster;

/// The maximum number of totals in one request.
pub const BATCH: usize = 4_000;

const QUARTER_HOUR_MS: u64 = 15 * 60 * 1_000;

/// Refuses a cluster whose epochs aren't quarter-hours.
pub async fn check_quarter_hours(client: &Client) -> Result<(), Failure> {
    let epoch_ms = client.fetch(0, &cluster::Genesis::new()).await?.epoch_ms;
    if epoch_ms != QUARTER_HOUR_MS {
        return Err(Failure::Refused(format!(
            "this cluster's epochs are {} s long; meter values need quarter-hour epochs (900 s)",
            epoch_ms / 1_000
        )));
    }
    Ok(())
}
