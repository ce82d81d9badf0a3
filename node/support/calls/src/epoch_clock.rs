//! Tells which epoch it is, for `last` and for warnings.

use gridseal_client::{ApiRequest, Client, simulated_nodes};
use protocol::request::cluster;
use protocol::response::node::cluster::Genesis;

use crate::cli::Failure;
use server::base::seams::{Clock as _, SystemClock};

/// The word for the newest epoch that has ended.
pub(in crate::cli) const LAST: &str = "last";

/// The cluster's epoch length and the current time, in milliseconds.
#[derive(Clone, Copy)]
pub(in crate::cli) struct EpochClock {
    pub(in crate::cli) epoch_ms: u64,
    pub(in crate::cli) now: u64,
}

impl EpochClock {
    pub(in crate::cli) async fn fetch(client: &Client) -> Result<Self, Failure> {
        let response = client.call(0, &ApiRequest::of(&cluster::Genesis::new())).await?;
        // An idle ledger's time lags, so it is used only in a simulation, where this machine's clock means
        // nothing.
        let simulated = response.now.filter(|_| simulated_nodes().is_some());
        let genesis: Genesis = response.parse("cluster.genesis")?;
        Ok(Self {
            epoch_ms: genesis.epoch_ms.max(1),
            now: simulated.unwrap_or_else(|| SystemClock.now().get()),
        })
    }

    pub(in crate::cli) fn current(self) -> u64 {
        self.now / self.epoch_ms
    }

    /// The newest epoch that has ended.
    pub(in crate::cli) fn last(self) -> Option<u64> {
        self.current().checked_sub(1)
    }
}
