//! A cache file with the epochs that need no seal, so that a restart doesn't repeat their dry runs.
//!
//! The file counts only for the state that it names, which the node passes again as it replays its log. If it
//! is missing, damaged or older than the snapshot, the node does the dry runs. So it is never synced, and no
//! error stops the node.

use std::io;
use std::time::Duration;

use ledger::state::ledger::CheckedEpochs;
use raft::{Disk, Replica};
use tokio::time::timeout;

use super::setup::Setup;
use super::state::SharedState;

const DIR: &str = "cache";
const FILE: &str = "cache/checked-epochs";
const DRAFT: &str = "cache/checked-epochs.new";
/// Enough for a million separate ranges of epochs.
const MAX_BYTES: u64 = 16 << 20;
/// How often the task checks whether the file is out of date.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What the last write put in the file.
struct Written {
    /// The index of the newest snapshot at that time.
    snapshot: Option<u64>,
    epochs: CheckedEpochs,
}

/// The file's content, if it is intact.
pub(super) async fn read(setup: &Setup) -> Option<CheckedEpochs> {
    let file = setup.home.directory.as_ref()?.open(FILE, false).await.ok()?;
    let size = usize::try_from(file.size().await.ok()?.min(MAX_BYTES)).ok()?;
    CheckedEpochs::from_file(&file.read_at(0, size).await.ok()?)
}

/// Starts the task that rewrites the file when the epochs have changed, and after each snapshot.
pub(super) fn keep(setup: &Setup, state: &SharedState, replica: Replica) {
    let Some(home) = setup.home.directory.clone() else {
        return;
    };
    let view = state.view.clone();
    let mut stopping = state.supervisor.stopping();

    state.supervisor.spawn_once("cache writer", async move {
        let mut written: Option<Written> = None;
        while !*stopping.borrow() {
            let _ = timeout(CHECK_INTERVAL, stopping.changed()).await;

            // In this order, the state is never older than the snapshot.
            let snapshot = replica.status().snapshot;
            let Some(epochs) = view.read().checked_epochs() else {
                continue;
            };
            let is_current = written
                .as_ref()
                .is_some_and(|written| written.snapshot == snapshot && written.epochs.has_epochs_of(&epochs));
            if is_current {
                continue;
            }

            if let Err(error) = write(&*home, &epochs).await {
                tracing::debug!(%error, "can't write {FILE}; a restart will check those epochs again");
            }
            written = Some(Written { snapshot, epochs });
        }
    });
}

async fn write(home: &dyn Disk, epochs: &CheckedEpochs) -> io::Result<()> {
    home.create_dir(DIR).await?;
    let draft = home.open(DRAFT, true).await?;
    draft.truncate(0).await?;
    draft.write_at(0, epochs.to_file().into()).await?;
    home.rename(DRAFT, FILE).await
}
