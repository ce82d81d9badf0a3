//! Seals copies of epochs, to find one in which a PPA would deliver more.

use std::time::Duration;

use ledger::{ContractId, DryRun, Epoch, Refusal};
use raft::AttachmentError;
use tokio::time::Instant;

use super::active_ppa::ActivePpa;
use super::source::Source;

/// How long one round of dry runs may take.
pub(super) const MAX_ROUND_TIME: Duration = Duration::from_secs(5);

pub(super) enum Search {
    Found(Epoch),
    NotFound,
    /// The time ran out, or a dry run failed.
    Unfinished,
}

/// Finds an epoch in which a PPA would deliver more. A seal's reason `fulfilled` stays even where there was
/// nothing to deliver, so only a dry run can tell.
pub(super) async fn find_epoch(
    source: &dyn Source,
    ppa: &ActivePpa<'_>,
    epochs: &[Epoch],
    deadline: Instant,
    delivers_more: fn(DryRun, &ContractId) -> Result<bool, Refusal>,
) -> Result<Search, AttachmentError> {
    for &epoch in epochs {
        if Instant::now() >= deadline {
            return Ok(Search::Unfinished);
        }

        let run = source.copy_epoch(epoch).await?;
        match threads::block_in_place(|| delivers_more(run?, &ppa.terms.id).ok()) {
            None => return Ok(Search::Unfinished),
            Some(true) => return Ok(Search::Found(epoch)),
            Some(false) => tokio::task::yield_now().await,
        }
    }
    Ok(Search::NotFound)
}
