//! Handles a node that was started from a copy of its disk, or without one of its files.
//!
//! The process that starts the node detects the copy and calls [`mark`]. The node then starts in Raft's
//! quarantine ([`raft::StartOptions::quarantine`]), and shows a notice until an operator deletes the
//! mark or recovers the cluster.
//!
//! Copies may lack certified seals, so those of a production cluster never elect a leader by themselves. Those
//! of a development cluster do, so that its folder can be moved.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use causes::{Command, Message, message};
use raft::offline::Image;
use raft::{Disk, Quarantine, Replica};
use tokio::time::Instant;

use crate::runtime::events::Events;
use crate::runtime::notices::Notices;

/// The directory of the mark, which is an empty file named after the [`State`].
const DIR: &str = "copy";
/// The start of the name of a second empty file, which ends with the index that [`shared_up_to`] returns.
const SHARED: &str = "shared-up-to-";
/// The interval between checks of the mark, while it exists.
const EVERY: Duration = Duration::from_millis(500);

/// The progress of a node that was started from a copy of its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The node must not vote yet.
    Quarantined,
    /// At least half of the voters are copies, and are about to elect a leader.
    Restoring,
    /// The node takes part like any other node.
    Joined,
}

impl State {
    fn path(self) -> String {
        match self {
            State::Quarantined => format!("{DIR}/quarantined"),
            State::Restoring => format!("{DIR}/restoring"),
            State::Joined => format!("{DIR}/joined"),
        }
    }

    /// The quarantine that a node in this state starts in.
    pub(crate) fn quarantine(self, disk: &Arc<dyn Disk>, is_development: bool) -> Option<Quarantine> {
        let disk = Arc::clone(disk);
        let record = async move { change(&*disk, State::Quarantined, State::Restoring).await };
        match self {
            State::Quarantined | State::Restoring if !is_development => Some(Quarantine::UntilLeader),
            State::Quarantined => Some(Quarantine::Undecided(Box::pin(record))),
            State::Restoring => Some(Quarantine::Restoring),
            State::Joined => None,
        }
    }

    fn notice(self, node: u64, advice: &Message) -> Message {
        let mark = format!("node-{node}/disk/{DIR} in its data directory");
        match self {
            State::Quarantined => message!(
                "node {node} was started from a copy of its data, and doesn't vote until the other nodes have a leader without it. \
                 To end the wait, delete {mark}, but only if the copy was taken after the old node had stopped for good{advice}";
                advice = advice
            ),
            State::Restoring | State::Joined => message!(
                "node {node} was started from a copy of its data. If a majority was restored that way, what was sealed after the copy \
                 can be certified again with other figures: stop all nodes and run `{recover}`, which starts a new generation. \
                 If nothing was lost, delete {mark} to dismiss this notice";
                recover = Command::new("recover")
            ),
        }
    }
}

/// Marks a disk as a copy, before the node is started on it.
///
/// # Errors
/// Returns any I/O error from the disk.
pub async fn mark(disk: Arc<dyn Disk>, state: State) -> io::Result<()> {
    // Errors are ignored here, because the node reports a damaged log when it starts.
    let image = Image::open(Arc::clone(&disk)).await;
    let committed = image.ok().and_then(|image| image.committed()).unwrap_or(0);
    disk.create_dir(DIR).await?;
    disk.open(&format!("{DIR}/{SHARED}{committed}"), true).await?;
    disk.open(&state.path(), true).await?;
    disk.sync_dir(DIR).await
}

/// Makes the mark durable, in case its last sync failed.
pub(crate) async fn make_durable(disk: &dyn Disk) -> io::Result<()> {
    let is_mark =
        |name: &str| name.starts_with(SHARED) || matches!(name, "quarantined" | "restoring" | "joined");
    raft::rewrite_dir(disk, DIR, is_mark).await
}

async fn names(disk: &dyn Disk) -> io::Result<Vec<String>> {
    match disk.list(DIR).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        names => names,
    }
}

/// Reads the mark; `None` if the disk has none.
pub(crate) async fn state(disk: &dyn Disk) -> io::Result<Option<State>> {
    let names = names(disk).await?;
    let is_marked = |state: &State| names.iter().any(|name| format!("{DIR}/{name}") == state.path());
    Ok([State::Quarantined, State::Restoring, State::Joined]
        .into_iter()
        .find(is_marked))
}

/// The last log index that a copy certainly shares with the disk it was made from.
pub(crate) async fn shared_up_to(disk: &dyn Disk) -> io::Result<u64> {
    let index = |name: String| name.strip_prefix(SHARED)?.parse().ok();
    Ok(names(disk)
        .await?
        .into_iter()
        .filter_map(index)
        .min()
        .unwrap_or(0))
}

/// The sentences to append to the notice of a node that waits for a leader. Empty if it has one, or hasn't
/// had the time to find one.
fn recovery_advice(replica: &Replica, started: Instant) -> Message {
    if replica.live_leader().is_some() || started.elapsed() < replica.timing().append {
        return Message::default();
    }
    message!(
        ". Only if nothing else ends the wait, because a majority is lost for good or runs on older copies, or the others all only dial \
         out, stop all nodes and run `{recover}`";
        recover = Command::new("recover")
    )
}

/// Keeps the mark and the notice up to date, until the mark is deleted.
pub(crate) async fn run(disk: Arc<dyn Disk>, replica: Replica, notices: Notices, events: Events) {
    let node = replica.status().id;
    let started = Instant::now();
    while replica.fault().borrow().is_none() && replica.status().role != raft::Role::Stopped {
        match advance(&*disk, &replica).await {
            Ok(Some(state)) => {
                notices.advise(DIR, Some(state.notice(node, &recovery_advice(&replica, started))))
            }
            Ok(None) => {
                replica.end_quarantine();
                events.set_rollback(None);
                return notices.set(DIR, None);
            }
            Err(error) => return replica.disk_failed(&error),
        }
        tokio::time::sleep(EVERY).await;
    }
}

/// Shows a notice until a node that has lost a file has caught up.
pub(crate) async fn report_loss(replica: Replica, notices: Notices) {
    const TOPIC: &str = "data loss";
    let node = replica.status().id;
    let started = Instant::now();
    while let Some(loss) = replica.data_loss()
        && replica.status().role != raft::Role::Stopped
    {
        let notice = message!(
            "node {node} has lost data ({loss}), and doesn't vote until it has caught up with a leader that has a majority without \
             it{advice}";
            advice = recovery_advice(&replica, started)
        );
        notices.advise(TOPIC, Some(notice));
        tokio::time::sleep(EVERY).await;
    }
    notices.set(TOPIC, None);
}

async fn advance(disk: &dyn Disk, replica: &Replica) -> io::Result<Option<State>> {
    match state(disk).await? {
        Some(state) if state != State::Joined && !replica.is_quarantined() => {
            change(disk, state, State::Joined).await?;
            Ok(Some(State::Joined))
        }
        state => Ok(state),
    }
}

async fn change(disk: &dyn Disk, from: State, to: State) -> io::Result<()> {
    let changing = async {
        disk.rename(&from.path(), &to.path()).await?;
        disk.sync_dir(DIR).await
    };
    match changing.await {
        // The operator has just deleted the mark.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        changed => changed,
    }
}
