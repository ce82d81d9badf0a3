//! Pages through `balancing.epochs`.

use std::collections::BTreeSet;

use protocol::request::balancing::Epochs;
use protocol::response::books::epoch::EpochSummary;

use crate::cli::Failure;
use server::client::{ApiRequest, Client};

/// The most that `balancing.epochs` returns.
const PAGE: usize = 1_000;

/// The progress of some epochs.
#[derive(Default)]
pub(in crate::cli) struct EpochList {
    /// Those in which anything is booked.
    pub(in crate::cli) used: Vec<EpochSummary>,
    /// The node that answered last. The read was linearizable, so its local state is at least as recent.
    pub(in crate::cli) node: String,
}

impl EpochList {
    /// Lists these epochs, which must be ascending.
    pub(in crate::cli) async fn read(client: &Client, mut epochs: &[u64]) -> Result<Self, Failure> {
        let mut list = Self::default();
        while let Some(last) = epochs.last() {
            let ask = ApiRequest::of(&Epochs::new().before(last + 1).limit(PAGE));
            let answer = client.call(0, &ask).await?;
            list.node.clone_from(&answer.node);
            let page: Vec<EpochSummary> = answer.parse(&ask.action)?;
            let oldest = page.get(PAGE - 1).map_or(0, |listed| listed.epoch);
            list.used.extend(
                page.into_iter()
                    .filter(|listed| epochs.binary_search(&listed.epoch).is_ok()),
            );
            epochs = &epochs[..epochs.partition_point(|epoch| *epoch < oldest)];
        }
        Ok(list)
    }

    /// Those in which sealing would change nothing.
    pub(in crate::cli) fn up_to_date(&self) -> BTreeSet<u64> {
        let known = self.used.iter().filter(|listed| listed.up_to_date == Some(true));
        known.map(|listed| listed.epoch).collect()
    }
}
