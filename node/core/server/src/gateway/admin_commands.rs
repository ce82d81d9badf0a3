//! Executes admin commands on this node, each at most once.

use std::collections::BTreeMap;
use std::time::Duration;

use ledger::{Digest, Timestamp};
use parking_lot::Mutex;
use raft::{ChangeError, Replica, WaitError};

use crate::runtime::admin_command::{AdminError, AdminOutcome, AdminTask};

/// The timeout for a requested snapshot.
const SNAPSHOT_PATIENCE: Duration = Duration::from_secs(60);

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

/// Executes a command's task.
pub(super) async fn execute(replica: &Replica, task: AdminTask) -> Result<AdminOutcome, AdminError> {
    match task {
        AdminTask::Transfer { to } => {
            let leader = replica
                .transfer_leader(Some(to))
                .await
                .map_err(|error| match error {
                    ChangeError::NotLeader { leader } => AdminError::NotLeader { leader },
                    ChangeError::Refused(_) => {
                        AdminError::Impossible(format!("node {to} is not a voter, so it can't lead"))
                    }
                    ChangeError::Unknown(why) => AdminError::Unknown(why),
                    ChangeError::Stopped => AdminError::Stopping,
                })?;
            Ok(AdminOutcome::Leads(leader))
        }
        AdminTask::Snapshot {} => {
            let waited = |error| {
                match error {
                WaitError::Deadline => AdminError::Unknown(
                    "the snapshot timed out; it may still be running, or waiting for all blocks to be certified".to_owned(),
                ),
                WaitError::Stopped => AdminError::Stopping,
            }
            };
            let covered = replica
                .trigger_snapshot(SNAPSHOT_PATIENCE)
                .await
                .map_err(waited)?;
            if let Some(index) = covered {
                replica.purge(index).await.map_err(waited)?;
            }
            Ok(AdminOutcome::Snapshot(covered))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_counts_once_and_is_forgotten_when_its_time_has_passed() {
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
