//! Executes admin commands on this node, each at most once.

use std::collections::BTreeMap;
use std::time::Duration;

use causes::{Command, message};
use ledger::{Digest, Ledger, NodeId, Timestamp};
use parking_lot::{Mutex, RwLock};
use protocol::response::node::certificate::AwaitedCertificate;
use raft::{ChangeError, Replica, Role, WaitError};

use crate::gateway::roll_call;
use crate::runtime::admin_command::{AdminError, AdminOutcome, AdminTask};
use crate::runtime::checkpoints::Checkpoints;
use crate::runtime::status;

/// The timeout for a requested snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a requested snapshot waits while no block gets its certificate. Clients wait longer than this for
/// the response.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(11);
/// How long a repair may take before the client has to ask again. The transfer goes on meanwhile.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);

/// The commands received, until they expire.
#[derive(Debug, Default)]
pub(crate) struct SeenCommands(Mutex<BTreeMap<Digest, Timestamp>>);

impl SeenCommands {
    /// Records an admin command. Returns `false` if it is a replay. `now` is the ledger's time.
    pub(crate) fn is_new(&self, order: Digest, not_after: Timestamp, now: Timestamp) -> bool {
        let mut seen_commands = self.0.lock();
        seen_commands.retain(|_, until| *until >= now);
        seen_commands.insert(order, not_after).is_none()
    }
}

/// Transfers leadership. Succeeds only if `to` leads afterwards.
async fn transfer(replica: &Replica, to: NodeId) -> Result<(), AdminError> {
    if replica.status().role == Role::Leader {
        // The successor must then sync a new entry, which exposes a hung disk even in an idle cluster. A
        // leader that can't commit one may still hand over.
        let _ = tokio::time::timeout(replica.timing().append, roll_call(replica, |_| true)).await;
    }

    Err(match replica.transfer_leader(Some(to)).await {
        Ok(leader) if leader == to => return Ok(()),
        Ok(leader) => AdminError::Impossible(
            format!("node {to} did not win the election; node {leader} leads now").into(),
        ),
        Err(ChangeError::NotLeader { leader }) => AdminError::NotLeader { leader },
        Err(ChangeError::Refused(why)) => AdminError::Impossible(message!(
            "{why}. Leadership was not transferred; choose a voter that `{status}` shows as healthy";
            status = Command::new("status")
        )),
        Err(ChangeError::Unknown(why)) => AdminError::Unknown(why.into()),
        Err(ChangeError::Stopped) => AdminError::Stopping,
    })
}

/// Executes a command's task.
pub(super) async fn execute(
    replica: &Replica,
    checkpoints: &Checkpoints,
    ledger: &RwLock<Ledger>,
    task: AdminTask,
) -> Result<AdminOutcome, AdminError> {
    match task {
        AdminTask::Transfer { to } => transfer(replica, to).await.map(|()| AdminOutcome::Leads(to)),
        AdminTask::Snapshot {} => snapshot(replica, checkpoints, ledger)
            .await
            .map(AdminOutcome::Snapshot),
        AdminTask::Repair { file } => repair(replica, file).await.map(|()| AdminOutcome::Intact),
    }
}

async fn repair(replica: &Replica, file: Digest) -> Result<(), AdminError> {
    match tokio::time::timeout(REPAIR_TIMEOUT, replica.repair_attachment(file.0)).await {
        Ok(repaired) => repaired.map_err(|error| AdminError::Impossible(error.to_string().into())),
        Err(_) => Err(AdminError::Unknown("the file is still being fetched".into())),
    }
}

/// Takes a snapshot and deletes the log entries that it covers. Returns the index of the last one.
async fn snapshot(
    replica: &Replica,
    checkpoints: &Checkpoints,
    ledger: &RwLock<Ledger>,
) -> Result<Option<u64>, AdminError> {
    let covered = tokio::select! {
        biased;
        covered = replica.trigger_snapshot(SNAPSHOT_TIMEOUT) => covered.map_err(snapshot_error)?,
        why = checkpoints.stalled() => return Err(AdminError::Unknown(message!("the snapshot is still waiting: {why}"; why = why))),
        why = stalled_certificate(ledger) => return Err(AdminError::Unknown(format!("the snapshot is still waiting, because {why}").into())),
    };

    if let Some(index) = covered {
        replica.purge(index).await.map_err(snapshot_error)?;
    }
    Ok(covered)
}

fn snapshot_error(error: WaitError) -> AdminError {
    match error {
        WaitError::Deadline => AdminError::Unknown(
            "the snapshot timed out; it may still be running, or waiting for all blocks to be certified"
                .into(),
        ),
        WaitError::Stopped => AdminError::Stopping,
    }
}

/// Waits until certification has made no progress for a while, and returns what it lacks. The replica holds a
/// snapshot back meanwhile, without a checkpoint whose certifier could report that.
async fn stalled_certificate(ledger: &RwLock<Ledger>) -> AwaitedCertificate {
    let mut stalled_at = None;
    loop {
        let (certified, awaited) = {
            let ledger = status::read_async(ledger).await;
            (ledger.certified(), ledger.head().and_then(AwaitedCertificate::of))
        };
        match awaited {
            Some(awaited) if stalled_at == Some(certified) => return awaited,
            Some(_) => stalled_at = Some(certified),
            None => stalled_at = None,
        }
        tokio::time::sleep(CERTIFICATE_TIMEOUT).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replayed_command_is_detected_until_it_expires() {
        let seen_commands = SeenCommands::default();
        let at = |ms| Timestamp::ZERO.plus(ms);
        let one = Digest([1; 32]);
        assert!(seen_commands.is_new(one, at(50), at(0)));
        assert!(!seen_commands.is_new(one, at(50), at(50)));
        assert!(seen_commands.is_new(Digest([2; 32]), at(50), at(10)));
        assert!(
            seen_commands.is_new(one, at(90), at(51)),
            "it would be refused as expired before"
        );
    }
}
