//! Finds out how far many epochs are sealed, and seals them, with few requests.

use std::collections::BTreeSet;

use gridseal_client::ApiRequest;
use protocol::Call as _;
use protocol::request::balancing::{DueForCaps, Epochs, SealEpoch, SealEpochs};
use protocol::response::books::epoch::EpochSummary;
use protocol::response::books::seal::EpochResult;
use serde_json::json;

use crate::epoch_clock::EpochClock;
use crate::idempotency::random_key;
use crate::{Error, Session};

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
    pub async fn read(session: &Session, mut epochs: &[u64]) -> Result<Self, Error> {
        let mut list = Self::default();
        while let Some(last) = epochs.last() {
            let ask = ApiRequest::of(&Epochs::new().before(last + 1).limit(PAGE));
            let answer = session.call(0, &ask).await?;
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
pub async fn needing_no_seal(session: &Session, epochs: &[u64]) -> Result<BTreeSet<u64>, Error> {
    let mut found = BTreeSet::new();
    for page in epochs.chunks(PAGE) {
        let end = page[page.len() - 1] + 1;
        let request = Epochs::new().before(end).limit(page.len()).empty(true);
        let listed = session.fetch(0, &request).await?;
        let up_to_date = listed.iter().filter(|listed| listed.up_to_date == Some(true));
        found.extend(up_to_date.map(|listed| listed.epoch));
    }
    Ok(found)
}

/// Seals ascending epochs, and returns those in which there was anything to seal. `key` is the idempotency
/// key.
///
/// # Errors
/// [`Error::Held`] if an epoch can't be sealed completely.
pub async fn seal_epochs(
    session: &Session,
    node: usize,
    mut epochs: &[u64],
    key: &str,
) -> Result<Vec<u64>, Error> {
    let mut sealed = Vec::new();
    while !epochs.is_empty() {
        let done = seal_some(session, node, epochs, key).await?;
        for result in &done {
            require_complete(session, result).await?;
            sealed.extend((result.seals != 0).then_some(result.epoch));
        }
        epochs = &epochs[done.len()..];
    }
    Ok(sealed)
}

/// The next epochs that need a seal because of a lifetime cap. The request then continues after them.
pub async fn next_due_for_caps(session: &Session, request: &mut DueForCaps) -> Result<Vec<u64>, Error> {
    let epochs = session.fetch(0, &*request).await?;
    request.after = epochs.last().copied();
    Ok(epochs)
}

/// Seals the epochs whose lifetime caps have changed, and returns the number that got new seals.
pub async fn seal_changed_caps(session: &Session, node: usize) -> Result<usize, Error> {
    let mut request = DueForCaps::new();
    let mut sealed = 0;
    loop {
        let epochs = next_due_for_caps(session, &mut request).await?;
        if epochs.is_empty() {
            return Ok(sealed);
        }
        sealed += seal_epochs(session, node, &epochs, &random_key()?).await?.len();
    }
}

/// Fails if the epoch has assets that could not be sealed.
pub async fn require_complete(session: &Session, result: &EpochResult) -> Result<(), Error> {
    if result.held.is_empty() {
        return Ok(());
    }

    let epoch_ms = EpochClock::fetch(session).await?.epoch_ms;
    Err(Error::Held {
        epoch: result.epoch,
        epoch_ms,
        assets: result.held.clone(),
    })
}

/// Seals as many of these epochs as the node takes in one request, and returns their results. `epochs` must
/// not be empty.
pub async fn seal_some(
    session: &Session,
    node: usize,
    epochs: &[u64],
    key: &str,
) -> Result<Vec<EpochResult>, Error> {
    let results = session
        .write(node, &SealEpochs::new(epochs.to_vec()), key)
        .await?;
    let covered: Vec<u64> = results.iter().map(|result| result.epoch).collect();
    if covered.is_empty() || !epochs.starts_with(&covered) {
        return Err(Error::UnexpectedAnswer {
            action: SealEpochs::NAME,
            answer: json!(results).to_string(),
        });
    }
    Ok(results)
}

/// Seals one epoch, or its part `under` an asset, and returns the result in the form of
/// `balancing.sealEpochs`.
pub async fn seal_one(
    session: &Session,
    node: usize,
    epoch: u64,
    under: Option<&str>,
    key: &str,
) -> Result<EpochResult, Error> {
    let mut request = SealEpoch::new(epoch).brief(true);
    request.under = under.map(str::to_owned);
    let sealed = session.write(node, &request, format!("{key}-{epoch}")).await?;
    Ok(EpochResult {
        epoch,
        index: sealed.index,
        seals: sealed.seals.len(),
        held: sealed.held,
    })
}
