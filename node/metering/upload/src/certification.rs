//! Waits until the epochs of an import are sealed and certified.

use std::collections::BTreeSet;
use std::time::Duration;

use meters::Clock;
use protocol::response::books::epoch::EpochSummary;
use session::Session;
use session::poll::Poll;
use session::sealing::EpochList;

use crate::Error;

const PAUSE: Duration = Duration::from_millis(250);
/// How long to wait while the cluster certifies none of them.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);

/// Reports the progress, and fails if none of the epochs is certified for two minutes.
pub async fn wait(session: &Session, mut epochs: BTreeSet<u64>, clock: &Clock) -> Result<(), Error> {
    remove_certified(session, &mut epochs).await?;
    let progress = session
        .reporter()
        .progress("quarter-hours certified", epochs.len() as u64);
    let mut poll = Poll::new(PAUSE, STALL_TIMEOUT);
    while let Some(first) = epochs.first() {
        if !poll.again().await {
            return Err(Error::Uncertified {
                epochs: epochs.len(),
                from: clock.moment(*first),
            });
        }
        let before = epochs.len();
        remove_certified(session, &mut epochs).await?;
        if epochs.len() < before {
            progress.add((before - epochs.len()) as u64);
            poll = Poll::new(PAUSE, STALL_TIMEOUT);
        }
    }
    progress.finish();
    Ok(())
}

async fn remove_certified(session: &Session, epochs: &mut BTreeSet<u64>) -> Result<(), Error> {
    let list = EpochList::read(session, &Vec::from_iter(epochs.iter().copied())).await?;
    for listed in list.used.iter().filter(|listed| is_certified(listed)) {
        epochs.remove(&listed.epoch);
    }
    Ok(())
}

/// `certified` alone is about the seals that exist, and is also set while late values wait for theirs.
fn is_certified(listed: &EpochSummary) -> bool {
    let is_none_open = listed.counts.as_ref().is_some_and(|counts| counts.open == 0);
    listed.certified && (listed.archived || is_none_open || listed.all_sealed == Some(true))
}
