//! What a cluster must be like to take quarter-hour totals, and how many fit into a request.

use protocol::request::cluster;

use crate::{Error, Session};

/// The maximum number of totals in one request.
pub const BATCH: usize = 4_000;

const QUARTER_HOUR_MS: u64 = 15 * 60 * 1_000;

/// Refuses a cluster whose epochs aren't quarter-hours.
pub async fn check_quarter_hours(session: &Session) -> Result<(), Error> {
    let epoch_ms = session.fetch(0, &cluster::Genesis::new()).await?.epoch_ms;
    if epoch_ms != QUARTER_HOUR_MS {
        return Err(Error::NoQuarterHours { epoch_ms });
    }
    Ok(())
}
