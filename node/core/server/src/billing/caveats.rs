//! Finds the epochs of a bill that await a seal, with dry runs.

use std::time::Duration;

use ledger::Ledger;
use proofs::bill::{Caveats, Query, Reason};
use raft::AttachmentError;
use tokio::time::Instant;

use crate::archive::Archive;

/// How long the node that makes a bill spends on dry runs, and how long a voter does.
const CHECKING: Duration = Duration::from_secs(5);
const RECHECKING: Duration = Duration::from_secs(2);

/// The caveats of a bill. `ledger` has the state of the query.
pub(super) async fn find(
    archive: &Archive,
    ledger: &Ledger,
    query: &Query,
) -> Result<Caveats, AttachmentError> {
    let (mut caveats, unchecked) = Caveats::begin(ledger, &query.asset, &query.period);
    caveats.add_open_trades(ledger, &query.asset, &query.period);

    let deadline = Instant::now() + CHECKING;
    for epoch in unchecked {
        if Instant::now() >= deadline {
            caveats.set(epoch, Reason::Unchecked);
            continue;
        }
        let (run, revision) = archive.dry_run(epoch).await?;
        if run.booked_after(&query.asset, query.entry) {
            // The bill lacks a correction that was made meanwhile.
            caveats.set(epoch, Reason::Due);
        } else {
            caveats.add(&query.asset, epoch, archive.outstanding(epoch, run, revision));
        }
        tokio::task::yield_now().await;
    }

    add_caps(&mut caveats, archive, ledger, query).await?;
    Ok(caveats)
}

/// Adds the epochs after the first one whose seal would change a lifetime cap of the period.
async fn add_caps(
    caveats: &mut Caveats,
    archive: &Archive,
    ledger: &Ledger,
    query: &Query,
) -> Result<(), AttachmentError> {
    let caps = ledger.cap_dependencies(Some(&query.asset), query.period.range());
    let deadline = Instant::now() + CHECKING;
    for &epoch in &caps.doubtful {
        let (run, revision) = archive.dry_run(epoch).await?;
        let reason = if Instant::now() >= deadline {
            Some(Reason::Unchecked)
        } else if run.changed_after(query.entry) {
            // The bill lacks the effects of a seal that was made meanwhile.
            Some(Reason::Due)
        } else {
            Reason::of_later_caps(&caps, archive.outstanding(epoch, run, revision).as_ref())
        };

        if let Some(reason) = reason {
            caveats.add_dependent(&caps, epoch, reason);
            break;
        }
        tokio::task::yield_now().await;
    }
    Ok(())
}

/// What a voter finds beside the `claimed` caveats. It skips the epochs that have changed since the query.
pub(super) async fn find_others(
    archive: &Archive,
    ledger: &Ledger,
    query: &Query,
    claimed: &Caveats,
) -> Result<Caveats, AttachmentError> {
    let (mut found, mut unchecked) = Caveats::begin(ledger, &query.asset, &query.period);
    unchecked.retain(|epoch| {
        !claimed.contains(*epoch)
            && !ledger.is_as_restored(*epoch)
            && !ledger.is_unsealed(&query.asset, *epoch)
    });

    let deadline = Instant::now() + RECHECKING;
    for epoch in unchecked {
        if Instant::now() >= deadline {
            break;
        }
        let (run, revision) = archive.dry_run(epoch).await?;
        if !run.changed_after(query.entry) {
            found.add(&query.asset, epoch, archive.outstanding(epoch, run, revision));
        }
        tokio::task::yield_now().await;
    }

    let caps = ledger.cap_dependencies(Some(&query.asset), query.period.range());
    for &epoch in caps
        .doubtful
        .iter()
        .filter(|epoch| !ledger.is_as_restored(**epoch))
    {
        let is_claimed = caps.dependent_on(epoch).all(|later| claimed.contains(later));
        if is_claimed || Instant::now() >= deadline {
            break;
        }
        let (run, revision) = archive.dry_run(epoch).await?;
        if !run.changed_after(query.entry)
            && let Some(reason) =
                Reason::of_later_caps(&caps, archive.outstanding(epoch, run, revision).as_ref())
        {
            found.add_dependent(&caps, epoch, reason);
            break;
        }
        tokio::task::yield_now().await;
    }
    Ok(found)
}
