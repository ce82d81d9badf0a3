//! Tells which epoch it is, for `last` and for warnings.

use gridseal_client::{ApiRequest, simulated_nodes};
use jiff::Timestamp;
use protocol::request::cluster;
use protocol::response::node::cluster::Genesis;

use crate::{Error, Session};

/// The word for the newest epoch that has ended.
pub const LAST: &str = "last";

/// The cluster's epoch length and the current time, in milliseconds.
#[derive(Clone, Copy)]
pub struct EpochClock {
    /// The length of an epoch.
    pub epoch_ms: u64,
    /// The Unix time.
    pub now: u64,
}

impl EpochClock {
    /// Asks a node for the epoch length, and notes the time.
    pub async fn fetch(session: &Session) -> Result<Self, Error> {
        let response = session.call(0, &ApiRequest::of(&cluster::Genesis::new())).await?;
        // An idle ledger's time lags, so it is used only in a simulation, where this machine's clock means
        // nothing.
        let simulated = response.now.filter(|_| simulated_nodes().is_some());
        let genesis: Genesis = response.parse("cluster.genesis")?;
        Ok(Self {
            epoch_ms: genesis.epoch_ms.max(1),
            now: simulated.unwrap_or_else(|| Timestamp::now().as_millisecond().max(0).cast_unsigned()),
        })
    }

    /// The epoch that is running.
    pub fn current(self) -> u64 {
        self.now / self.epoch_ms
    }

    /// The newest epoch that has ended.
    pub fn last(self) -> Option<u64> {
        self.current().checked_sub(1)
    }
}
