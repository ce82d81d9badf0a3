//! Transfers leadership, but only to a voter that can win the election.
//!
//! During a transfer the leader sends no heartbeats and refuses proposals, and a failed one costs an election
//! timeout and an election. So the successor is checked first.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::{BoxFuture, try_join, try_join3};
use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::timeout;

use super::Replica;
use crate::error::ChangeError;
use crate::status::{Role, Status};
use crate::transport::{Cause, Query, is_quorum};

/// The maximum time that a shutdown looks for a successor. The other nodes may be shutting down too.
const SHUTDOWN_SEARCH: Duration = Duration::from_secs(2);
/// The maximum time that it then waits for the successor to take over.
const SHUTDOWN_HANDOVER: Duration = Duration::from_secs(3);

/// A leader that can't replicate delays its own campaigns for this many append timeouts. That is enough for
/// an election among slow disks. It must not be for ever, because the others may yet fail, and its log may
/// then be the only one that can win.
const GIVE_WAY_APPENDS: u32 = 5;
/// Stands for the leader in a set of voters whose majority must be reached without it.
const NOBODY: u64 = u64::MAX;

/// The links that a successor needs with a majority.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    /// It can dial them, which wins an election.
    Outbound,
    /// They can also dial it, and so forward their clients' requests.
    TwoWay,
    /// It can dial a majority that doesn't include the leader. It then needs neither the leader's newest
    /// entries nor its vote.
    WithoutLeader,
}

impl Replica {
    /// On the leader: transfers leadership to `to`, or to any voter, and returns the new leader. The
    /// successor must have all committed entries and be able to dial a majority. During its election,
    /// proposals fail with `NotLeader`.
    ///
    /// # Errors
    /// `Refused` if there is no such voter, in which case this node keeps leading; `Unknown` if no other
    /// leader was elected in time.
    pub fn transfer_leader(&self, to: Option<u64>) -> BoxFuture<'_, Result<u64, ChangeError>> {
        Box::pin(async move {
            let status = self.leader_status()?;
            if to == Some(status.id) {
                return Ok(status.id);
            }

            let successor = self.find_successor(&status, to, Reach::Outbound).await;
            let successor = successor.map_err(ChangeError::Refused)?;
            match to {
                Some(_) => self.hand_over(successor).await,
                None => self.resign(successor, self.timing().append).await,
            }
        })
    }

    /// Like [`Replica::transfer_leader`], to any voter that has two-way links with a majority. Such a
    /// successor has no reason to hand back, whatever links this node has. It refuses if it finds that a
    /// majority can dial this node.
    pub fn transfer_to_diallable_voter(&self) -> BoxFuture<'_, Result<u64, ChangeError>> {
        Box::pin(async move {
            let status = self.leader_status()?;
            let successor = self.find_successor(&status, None, Reach::TwoWay).await;
            let successor = successor.map_err(ChangeError::Refused)?;
            self.resign(successor, self.timing().append).await
        })
    }

    /// On a leader whose entries don't arrive: stops leading, if the other voters can elect one of them. The
    /// entries that only this node has are lost then; none of them was committed.
    ///
    /// # Errors
    /// As [`Replica::transfer_leader`].
    pub fn give_way(&self) -> BoxFuture<'_, Result<u64, ChangeError>> {
        Box::pin(async move {
            let status = self.leader_status()?;
            let failing = self.failing_voters(&status);
            let successor = self.find_successor(&status, None, Reach::WithoutLeader).await;
            let successor = successor.map_err(ChangeError::Refused)?;

            if self.is_outage_over(&failing).await {
                return Err(ChangeError::Refused(
                    "the leader can connect to more voters again".into(),
                ));
            }

            // A successor that lacks entries ignores the transfer. But the heartbeats stop, so an ordinary
            // election follows.
            self.resign(successor, GIVE_WAY_APPENDS * self.timing().append)
                .await
        })
    }

    /// On a slow leader: like [`Replica::transfer_leader`], but the successor must be able to win without
    /// this node, whose vote may come too late.
    pub fn give_way_to(&self, to: u64) -> BoxFuture<'_, Result<u64, ChangeError>> {
        Box::pin(async move {
            let status = self.leader_status()?;
            let has_links = self.find_successor(&status, Some(to), Reach::WithoutLeader).await;
            has_links.map_err(ChangeError::Refused)?;

            let has_log = self.check_log(&status, to).await;
            has_log.map_err(|why| ChangeError::Refused(format!("node {to} {why}")))?;

            self.resign(to, self.timing().append).await
        })
    }

    /// On a leader that is to leave: finds one of the future `voters` that has all committed entries, and
    /// could be elected by them without this node. It may still be a learner.
    ///
    /// # Errors
    /// `Refused` if there is none, with the reason for each.
    pub fn find_future_leader<'a>(
        &'a self,
        voters: &'a BTreeSet<u64>,
    ) -> BoxFuture<'a, Result<u64, ChangeError>> {
        Box::pin(async move {
            let status = self.leader_status()?;
            let status = &status;
            let check = |node| async move {
                let links = self.check_links(std::slice::from_ref(voters), node);
                try_join(links, self.check_log(status, node)).await.map(drop)
            };

            // A node that only dials out comes last, because it would soon hand over to a better connected
            // one, which may be this node.
            let (undiallable, diallable) = voters.iter().partition(|node| self.only_dials_out(**node));
            let mut reasons = Vec::new();
            for candidates in [diallable, undiallable] {
                match first_to_pass(candidates, check).await {
                    Ok(node) => return Ok(node),
                    Err(more) => reasons.extend(more),
                }
            }
            Err(ChangeError::Refused(reasons.join("; ")))
        })
    }

    /// Reports whether this node's disk hangs. While it does, a transfer neither chooses this node nor counts
    /// on its vote.
    pub fn set_disk_hung(&self, is_hung: bool) {
        self.0.context.disk_hung.store(is_hung, Ordering::Relaxed);
    }

    /// Tries to transfer leadership. If that fails, the others elect a leader once this node is gone.
    pub(super) async fn hand_over_before_shutdown(&self) {
        let Ok(status) = self.leader_status() else { return };

        let found = timeout(
            SHUTDOWN_SEARCH,
            self.find_successor(&status, None, Reach::Outbound),
        )
        .await;
        let successor = match found {
            Ok(checked) => checked.ok(),
            // Try the most up-to-date voter anyway, rather than leave the others to an election timeout.
            Err(_timed_out) => self.status().likely_successor(),
        };

        if let Some(successor) = successor {
            let _ = timeout(SHUTDOWN_HANDOVER, self.hand_over(successor)).await;
        }
    }

    /// The status, or `NotLeader` if this node doesn't lead.
    pub(super) fn leader_status(&self) -> Result<Status, ChangeError> {
        let status = self.status();
        match status.role {
            Role::Leader => Ok(status),
            _ => Err(ChangeError::NotLeader {
                leader: status.leader,
            }),
        }
    }

    /// The first voter that passes the check, or why each failed it. With `to`, only that one is checked.
    async fn find_successor(&self, status: &Status, to: Option<u64>, reach: Reach) -> Result<u64, String> {
        let mut candidates: BTreeSet<u64> = status.voters.iter().flatten().copied().collect();
        candidates.retain(|node| *node != status.id && to.is_none_or(|to| to == *node));
        if candidates.is_empty() {
            return Err(match to {
                Some(to) => format!("node {to} is not a voter, so it can't lead"),
                None => "there is no other voter".into(),
            });
        }

        let check = |node| self.check_successor(status, node, reach);
        first_to_pass(candidates, check)
            .await
            .map_err(|reasons| reasons.join("; "))
    }

    /// Checks that `node` can take over. Here and in the checks below, the error continues a sentence that
    /// begins with the node's name.
    async fn check_successor(&self, status: &Status, node: u64, reach: Reach) -> Result<(), String> {
        if reach == Reach::WithoutLeader {
            return self.check_links(&voters_without_leader(status), node).await;
        }

        let two_way = async {
            match reach {
                Reach::Outbound | Reach::WithoutLeader => Ok(()),
                Reach::TwoWay => self.check_two_way_links(status, node).await,
            }
        };
        let checks = try_join3(
            self.check_links(&status.voters, node),
            two_way,
            self.check_log(status, node),
        );
        checks.await.map(drop)
    }

    /// Checks that `node` is able to lead, and can get the votes of a majority of each set of `voters`.
    async fn check_links(&self, voters: &[BTreeSet<u64>], node: u64) -> Result<(), String> {
        match self.survey().ask(node, Query::Majority(voters.to_vec())).await {
            Err(error) => Err(format!("can't be reached ({error})")),
            Ok(Some(report)) if !report.can_lead => Err(
                "is in quarantine, has a hung disk, has reported a fault or has just given way as the leader"
                    .into(),
            ),
            Ok(Some(report)) if !is_quorum(voters, &report.reached) => {
                let voters: BTreeSet<u64> = voters.iter().flatten().copied().collect();
                let lacking = voters.difference(&report.reached);
                let lacking = Vec::from_iter(lacking.filter(|voter| **voter != NOBODY));
                Err(format!(
                    "can't win an election, because it can't get the votes of nodes {lacking:?}"
                ))
            }
            Ok(_) => Ok(()),
        }
    }

    /// Checks that `node` has two-way links with a majority, and that this node still lacks them.
    async fn check_two_way_links(&self, status: &Status, node: u64) -> Result<(), String> {
        let survey = self.survey();
        let answer = survey
            .ask(node, Query::TwoWayMajority(status.voters.clone()))
            .await;
        let reached = match answer {
            Ok(Some(report)) if is_quorum(&status.voters, &report.reached) => report.reached,
            _ => return Err("reports no two-way links with a majority".into()),
        };

        // It has dialled this node, whose fault may have ended during the search.
        if reached.contains(&status.id) {
            let query = Query::TwoWayMajority(status.voters.clone());
            if is_quorum(&status.voters, &survey.answer(status.id, query).await.reached) {
                return Err("isn't needed, because a majority can dial the leader again".into());
            }
        }
        Ok(())
    }

    /// Checks that `node` has all committed entries, or gets them within the timeout of an append.
    async fn check_log(&self, status: &Status, node: u64) -> Result<(), String> {
        let needed = status.committed.max(status.applied);
        let has_synced = |now: &Status| now.matched.get(&node).is_some_and(|matched| *matched >= needed);

        let mut watch = self.watch_status();
        let catching_up = timeout(self.timing().append, watch.wait_for(has_synced));
        if has_synced(status) || matches!(catching_up.await, Ok(Ok(_))) {
            return Ok(());
        }
        Err("lacks committed entries: it is still catching up, or its disk is slow".into())
    }

    /// Hands over, and stays out of the election for `hold`. It would otherwise win again whenever the
    /// others' disks are slower.
    async fn resign(&self, to: u64, hold: Duration) -> Result<u64, ChangeError> {
        // The search for a successor took time. A node that has been deposed meanwhile must remain free to
        // campaign.
        self.leader_status()?;

        self.0.context.pacing.hold(hold);
        self.hand_over(to).await
    }

    /// Transfers leadership without checking the successor.
    pub(crate) async fn hand_over(&self, to: u64) -> Result<u64, ChangeError> {
        let Status { id: me, term, .. } = self.leader_status()?;

        self.0.context.election_cause.note(Cause::HandedOver);
        let transfer = self
            .0
            .seeds
            .scope(self.0.raft.trigger().transfer_leader(to))
            .await;
        transfer.map_err(|_| ChangeError::Stopped)?;

        let deadline = 3 * self.timing().election_max;
        let mut watch = self.watch_status();
        let done =
            watch.wait_for(|status| status.term > term && status.leader.is_some_and(|leader| leader != me));
        match timeout(deadline, done).await {
            Ok(Ok(status)) => Ok(status.leader.unwrap_or(to)),
            Ok(Err(_)) => Err(ChangeError::Stopped),
            Err(_) => Err(ChangeError::Unknown(format!(
                "node {to} did not take over in time"
            ))),
        }
    }
}

/// The first candidate that passes a check, or why each failed it. All are checked at once, so that an
/// unreachable one doesn't delay the others.
async fn first_to_pass<F: Future<Output = Result<(), String>>>(
    candidates: BTreeSet<u64>,
    check: impl Fn(u64) -> F,
) -> Result<u64, Vec<String>> {
    let mut checks = FuturesUnordered::new();
    for node in candidates {
        let checking = check(node);
        checks.push(async move { (node, checking.await) });
    }

    let mut reasons = Vec::new();
    while let Some((node, checked)) = checks.next().await {
        match checked {
            Ok(()) => return Ok(node),
            Err(why) => reasons.push(format!("node {node} {why}")),
        }
    }

    reasons.sort();
    Err(reasons)
}

/// The sets of voters with [`NOBODY`] in the leader's place. Removing the leader instead would make a
/// majority smaller.
fn voters_without_leader(status: &Status) -> Vec<BTreeSet<u64>> {
    let replace = |voter: &u64| if *voter == status.id { NOBODY } else { *voter };
    status
        .voters
        .iter()
        .map(|set| set.iter().map(replace).collect())
        .collect()
}
