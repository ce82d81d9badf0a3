//! Connects to a cluster that can take quarter-hour totals, for `import` and `study --certify`.

use std::time::Duration;

use gridseal_client::Client;
use meters::EPOCH_SECONDS;
use protocol::request::cluster;

use super::Failure;
use super::support::client;

/// How long to wait for an answer.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of totals in one request.
pub(in crate::cli) const BATCH: usize = 4_000;

/// A client of a cluster whose epochs are quarter-hours.
pub(in crate::cli) async fn connect(
    nodes: Vec<String>,
    credentials: &client::Credentials,
) -> Result<Client, Failure> {
    client::check_listening(&nodes).await?;
    let client = credentials.client(nodes, TIMEOUT)?;
    check_quarter_hours(&client).await?;
    Ok(client)
}

/// Refuses a cluster whose epochs aren't quarter-hours.
pub(in crate::cli) async fn check_quarter_hours(client: &Client) -> Result<(), Failure> {
    let epoch_ms = client.fetch(0, &cluster::Genesis::new()).await?.epoch_ms;
    if epoch_ms != EPOCH_SECONDS.unsigned_abs() * 1_000 {
        return Err(Failure::Refused(format!(
            "this cluster's epochs are {} s long; meter values need quarter-hour epochs (900 s)",
            epoch_ms / 1_000
        )));
    }
    Ok(())
}
