//! Finds out how far many epochs are sealed, and seals them, with few requests.

use std::collections::BTreeSet;

use causes::Failure;
use gridseal_client::{ApiRequest, Client};
use proofs::epoch_text;
use protocol::Call as _;
use protocol::request::balancing::{DueForCaps, Epochs, SealEpoch, SealEpochs};
use protocol::response::books::epoch::EpochSummary;
use protocol::response::books::seal::EpochResult;
use serde_json::json;

use crate::epoch_clock::EpochClock;
use crate::held;
use crate::idempotency::random_key;

/// The most that `balancing.epochs` returns.
const PAGE: usize = 1_000;

/// The progress of some epochs.
#[derive(Default)]
pub struct EpochList {
    /// Those in which anything is booked.
    pub used: Vec<EpochSummary>,
    /// The node that answered last. The read was linearizable, so its local state is at least as recent.
    pub node: String,
}

impl EpochList {
    /// Lists these epochs, which must be ascending.
    pub async fn read(client: &Client, mut epochs: &[u64]) -> Result<Self, Failure> {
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

    /// Those that have been sealed.
    pub fn sealed(&self) -> BTreeSet<u64> {
        let sealed = self.used.iter().filter(|listed| match &listed.counts {
            Some(counts) => counts.seals > 0,
            None => listed.archived || listed.all_sealed == Some(true),
        });
        sealed.map(|listed| listed.epoch).collect()
    }

    /// Those that need no new seal.
    pub fn up_to_date(&self) -> BTreeSet<u64> {
        let known = self.used.iter().filter(|listed| listed.up_to_date == Some(true));
        known.map(|listed| listed.epoch).collect()
    }
}

/// Those of these consecutive epochs that need no seal, including empty ones.
pub async fn needing_no_seal(client: &Client, epochs: &[u64]) -> Result<BTreeSet<u64>, Failure> {
    let mut found = BTreeSet::new();
    for page in epochs.chunks(PAGE) {
        let end = page[page.len() - 1] + 1;
        let request = Epochs::new().before(end).limit(page.len()).empty(true);
        let listed = client.fetch(0, &request).await?;
        let up_to_date = listed.iter().filter(|listed| listed.up_to_date == Some(true));
        found.extend(up_to_date.map(|listed| listed.epoch));
    }
    Ok(found)
}

/// Seals ascending epochs, and returns those in which there was anything to seal. `key` is the idempotency
/// key.
///
/// # Errors
/// `Refused` if an epoch can't be sealed completely.
pub async fn seal_epochs(
    client: &Client,
    node: usize,
    mut epochs: &[u64],
    key: &str,
) -> Result<Vec<u64>, Failure> {
    let mut sealed = Vec::new();
    while !epochs.is_empty() {
        let done = seal_some(client, node, epochs, key).await?;
        for result in &done {
            require_complete(client, result).await?;
            sealed.extend((result.seals != 0).then_some(result.epoch));
        }
        epochs = &epochs[done.len()..];
    }
    Ok(sealed)
}

/// The next epochs that need a seal because of a lifetime cap. The request then continues after them.
pub async fn next_due_for_caps(client: &Client, request: &mut DueForCaps) -> Result<Vec<u64>, Failure> {
    let response = client.call(0, &ApiRequest::of(&*request)).await?;
    let epochs: Vec<u64> = response.parse(DueForCaps::NAME)?;
    request.after = epochs.last().copied();
    Ok(epochs)
}

/// Seals the epochs whose lifetime caps have changed, and returns the number that got new seals.
pub async fn seal_changed_caps(client: &Client, node: usize) -> Result<usize, Failure> {
    let mut request = DueForCaps::new();
    let mut sealed = 0;
    loop {
        let epochs = next_due_for_caps(client, &mut request).await?;
        if epochs.is_empty() {
            return Ok(sealed);
        }
        sealed += seal_epochs(client, node, &epochs, &random_key()?).await?.len();
    }
}

/// Fails if the epoch has assets that could not be sealed.
pub async fn require_complete(client: &Client, result: &EpochResult) -> Result<(), Failure> {
    if result.held.is_empty() {
        return Ok(());
    }

    let epoch_ms = EpochClock::fetch(client).await?.epoch_ms;
    Err(Failure::Refused(format!(
        "the epoch at {} could not be sealed completely: {}",
        epoch_text::start(result.epoch, epoch_ms),
        held::describe(&result.held, result.epoch, epoch_ms)
    )))
}

/// Seals as many of these epochs as the node takes in one request, and returns their results. `epochs` must
/// not be empty.
pub async fn seal_some(
    client: &Client,
    node: usize,
    epochs: &[u64],
    key: &str,
) -> Result<Vec<EpochResult>, Failure> {
    let results = client.write(node, &SealEpochs::new(epochs.to_vec()), key).await?;
    let covered: Vec<u64> = results.iter().map(|result| result.epoch).collect();
    if covered.is_empty() || !epochs.starts_with(&covered) {
        return Err(Failure::Broken(format!(
            "{}: unexpected answer: {}",
            SealEpochs::NAME,
            json!(results)
        )));
    }
    Ok(results)
}

/// Seals one epoch, or its part `under` an asset, and returns the result in the form of
/// `balancing.sealEpochs`.
pub async fn seal_one(
    client: &Client,
    node: usize,
    epoch: u64,
    under: Option<&str>,
    key: &str,
) -> Result<EpochResult, Failure> {
    let mut request = SealEpoch::new(epoch).brief(true);
    request.under = under.map(str::to_owned);
    let sealed = client.write(node, &request, format!("{key}-{epoch}")).await?;
    Ok(EpochResult {
        epoch,
        index: sealed.index,
        seals: sealed.seals.len(),
        held: sealed.held,
    })
}
