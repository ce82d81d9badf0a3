//! Lets the final checks wait for the cluster to come to rest, which only the harness can see.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// A state of the cluster that the final checks wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// No request is under way, and the nodes agree and have nothing left to write.
    Drained,
    /// The nodes have deleted everything that their snapshots make obsolete.
    Compacted,
}

type Waiter = (Goal, oneshot::Sender<()>);

/// Shared by the clients and the harness. If no harness watches, as with real processes, every wait lasts
/// until its limit.
#[derive(Clone, Default)]
pub(crate) struct Rest(Arc<Mutex<Option<Waiter>>>);

impl Rest {
    /// Waits for `goal`, and returns whether it was reached within `limit`.
    pub(super) async fn wait(&self, goal: Goal, limit: Duration) -> bool {
        let (sender, reached) = oneshot::channel();
        *self.0.lock() = Some((goal, sender));
        let result = tokio::time::timeout(limit, reached).await;
        *self.0.lock() = None;
        result == Ok(Ok(()))
    }

    /// Ends the current wait, if there is one and its goal is reached.
    pub(crate) fn release_if(&self, is_reached: impl FnOnce(Goal) -> bool) {
        if let Some((_, sender)) = self.0.lock().take_if(|(goal, _)| is_reached(*goal)) {
            // The receiver is gone only if the clients' process is.
            let _ = sender.send(());
        }
    }
}
