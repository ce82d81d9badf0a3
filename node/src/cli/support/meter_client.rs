//! Connects to a cluster that can take quarter-hour totals, for `import` and `study --certify`.

use std::time::Duration;

use admin::reachability;
use causes::Failure;
use session::Session;
use session::totals::check_quarter_hours;

use super::client;

/// How long to wait for an answer.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A client of a cluster whose epochs are quarter-hours.
pub(in crate::cli) async fn connect(
    nodes: reachability::Nodes,
    credentials: &client::Credentials,
) -> Result<Session, Failure> {
    reachability::check_listening(&nodes).await?;
    let client = credentials.client(nodes, TIMEOUT)?;
    check_quarter_hours(&client).await?;
    Ok(client)
}
