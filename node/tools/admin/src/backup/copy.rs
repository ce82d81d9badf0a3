//! Copies the disk of a node that may be running.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raft::FileDisk;
use raft::offline::{self, Image};
use server::cluster::recovery;
use session::poll::Poll;

use super::acknowledged::Acknowledged;
use super::error::Error;
use super::repair::Repairer;

/// How long the node may take to have on its disk what the cluster had committed when the backup began.
const CATCH_UP: Duration = Duration::from_secs(10);

/// The pause between two copies of a disk that is behind. A node persists its commit index within this time.
const PAUSE: Duration = Duration::from_millis(150);

/// How often a backup asks for repairs. More than one round is needed only if the node takes a snapshot
/// meanwhile.
const MAX_REPAIR_ROUNDS: u32 = 3;

/// Copies the disk until the copy has all that was acknowledged, or the node has had its time to catch up.
pub async fn up_to(
    disk: &Path,
    to: &Path,
    goal: Option<Acknowledged>,
    repairer: &Repairer<'_>,
) -> Result<Image, Error> {
    let mut poll = None;
    loop {
        let image = copy_once(disk, to, repairer).await?;
        let may_catch_up =
            matches!(goal, Some(goal @ Acknowledged::Committed(_)) if goal.missing_from(&image).is_some());
        // The time limit starts after the first copy, which may be slow.
        let poll = poll.get_or_insert_with(|| Poll::new(PAUSE, CATCH_UP));
        if !may_catch_up || !poll.again().await {
            return Ok(image);
        }
    }
}

/// Copies the disk, after having the node repair the archive files that turn out to be damaged.
async fn copy_once(disk: &Path, to: &Path, repairer: &Repairer<'_>) -> Result<Image, Error> {
    let source = Arc::new(FileDisk::read_only(disk));
    let target = Arc::new(FileDisk::new(to));
    let mut rounds = 0;
    loop {
        let error = match recovery::back_up(source.clone(), target.clone()).await {
            Ok(image) => return Ok(image),
            Err(error) => error,
        };

        // If the search fails too, the copy's own error is the one to report.
        let damaged = offline::damaged_attachments(source.clone(), target.clone()).await;
        let damaged = damaged.unwrap_or_default();
        if damaged.is_empty() || rounds == MAX_REPAIR_ROUNDS {
            return Err(Error::Uncopied {
                disk: disk.to_owned(),
                source: error,
            });
        }

        repairer.repair(disk, &damaged).await?;
        rounds += 1;
    }
}
