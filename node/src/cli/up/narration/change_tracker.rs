//! Remembers what has been said about a cluster, and turns each new observation into the lines that are news.
//! No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use local_cluster::log_path;
use protocol::response::node::certificate::named;
use protocol::response::node::status::Status;
use server::fault_injection::FaultState;
use session::leader;
use tokio::time::Instant;

use super::blocks::{Batch, Copies};
use crate::cli::fault_wording::{self, subject};

/// How long a node may take to respond, or to confirm and sign a block, before that is reported.
const GRACE: Duration = Duration::from_secs(3);
/// The time over which a busy cluster's blocks are summed up.
const SUMMARY: Duration = Duration::from_secs(3);

/// What has been said to be wrong with a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Trouble {
    Silent,
    Alarm,
    NoMajority,
    Behind,
}

#[derive(Default)]
pub(super) struct ChangeTracker {
    data: PathBuf,
    faults: FaultState,
    /// The newest term that had a leader, and that leader.
    leadership: Option<(u64, u64)>,
    has_lost_majority: bool,
    voters: Vec<u64>,
    /// The log index as of which `voters` are known.
    voters_at: u64,
    silent_since: BTreeMap<u64, Instant>,
    troubles: BTreeMap<u64, BTreeSet<Trouble>>,
    /// The newest blocks that were reported, or are about to be.
    batch: Option<Batch>,
    is_batch_unreported: bool,
    awaits_certificate: bool,
    next_summary: Option<Instant>,
}

fn has_majority(status: &Status) -> bool {
    status.majority && leader::is_serving(status)
}

/// The term and id of the newest leader. One that is cut off still believes that it leads, but in an earlier
/// term.
fn leadership(statuses: &[Status]) -> Option<(u64, u64)> {
    let leaders = statuses
        .iter()
        .filter(|status| status.leads() && has_majority(status));
    leaders.map(|status| (status.term, status.node)).max()
}

/// The voters and learners, according to the node that has applied the most.
fn members(statuses: &[Status]) -> Option<Vec<u64>> {
    let newest = statuses.iter().max_by_key(|status| status.applied)?;
    Some([&newest.voters[..], &newest.learners[..]].concat())
}

/// Leaves out the nodes that were removed or haven't joined, which lack blocks and a majority for good
/// reason.
fn of_members(statuses: &[Status]) -> Vec<Status> {
    let members = members(statuses).unwrap_or_default();
    statuses
        .iter()
        .filter(|status| members.contains(&status.node))
        .cloned()
        .collect()
}

impl ChangeTracker {
    pub(super) fn new(data: &Path) -> ChangeTracker {
        ChangeTracker {
            data: data.to_owned(),
            ..ChangeTracker::default()
        }
    }

    /// Takes the present leader and blocks as known.
    pub(super) fn begin(&mut self, statuses: &[Status], now: Instant) {
        self.leadership = leadership(statuses);
        self.membership(statuses);
        self.batch = Batch::after(None, statuses, now);
    }

    /// The lines on faults that have begun or ended. `nodes` are those that `up` still has.
    pub(super) fn faults(&mut self, mut faults: FaultState, nodes: &[u64]) -> Vec<String> {
        // A removed node's faults go with it, but it doesn't start again.
        for state in [&mut self.faults, &mut faults] {
            state.nodes.retain(|node, _| nodes.contains(node));
        }

        let lines = fault_wording::changes(&self.faults, &faults);
        self.faults = faults;
        lines
    }

    /// The lines on voters that have come or gone.
    pub(super) fn membership(&mut self, statuses: &[Status]) -> Vec<String> {
        let Some(newest) = statuses.iter().max_by_key(|status| status.applied) else {
            return Vec::new();
        };
        if newest.changing || newest.voters.is_empty() || newest.applied < self.voters_at {
            return Vec::new();
        }
        let earlier = std::mem::replace(&mut self.voters, newest.voters.clone());
        self.voters_at = newest.applied;
        if earlier.is_empty() {
            return Vec::new();
        }

        let voters = named(&self.voters);
        let mut lines = Vec::new();
        for node in self.voters.iter().filter(|node| !earlier.contains(node)) {
            lines.push(format!(
                "Node {node} has joined. The cluster now consists of {voters}."
            ));
        }
        for node in earlier.iter().filter(|node| !self.voters.contains(node)) {
            lines.push(format!(
                "Node {node} has left. The cluster now consists of {voters}."
            ));
        }
        lines
    }

    /// The lines on silent nodes, alarms, the majority and the leader.
    pub(super) fn nodes(&mut self, statuses: &[Status], silent: &[u64], now: Instant) -> Vec<String> {
        if let Some(batch) = &mut self.batch {
            batch.note_restarts(statuses);
        }
        let mut silent = silent.to_vec();
        if let Some(members) = members(statuses) {
            silent.retain(|node| members.contains(node));
        }
        let statuses = of_members(statuses);

        let mut lines = self.silences(&silent, now);
        for status in &statuses {
            lines.extend(self.alarm(status));
        }
        lines.extend(self.majority(&statuses));
        lines.extend(self.election(&statuses));
        lines
    }

    /// Records a node's trouble, and returns whether that is news.
    fn record(&mut self, node: u64, trouble: Trouble) -> bool {
        self.troubles.entry(node).or_default().insert(trouble)
    }

    fn silences(&mut self, silent: &[u64], now: Instant) -> Vec<String> {
        self.silent_since.retain(|node, _| silent.contains(node));

        let mut lines = Vec::new();
        for &node in silent {
            let since = *self.silent_since.entry(node).or_insert(now);
            if self.faults.is_silenced(node) {
                // The fault's own line has said so.
                self.record(node, Trouble::Silent);
            } else if now - since >= GRACE && self.record(node, Trouble::Silent) {
                lines.push(format!(
                    "Node {node} doesn't respond. See {}.",
                    log_path(&self.data, node).display()
                ));
            }
        }
        lines
    }

    fn alarm(&mut self, status: &Status) -> Option<String> {
        let node = status.node;
        let Some(alarm) = status.alarms.first() else {
            // Only a restart clears an alarm. If the new process raises one too, that is news again.
            if self.troubles.get_mut(&node)?.remove(&Trouble::Alarm) {
                self.record(node, Trouble::Behind);
            }
            return None;
        };
        if !self.record(node, Trouble::Alarm) {
            return None;
        }

        let cause = if status.actors.matched {
            alarm
        } else {
            "its actors and its ledger disagree"
        };
        let log = log_path(&self.data, node);
        Some(format!(
            "ALARM on node {node}: {cause}, so it has stopped signing. See {}.",
            log.display()
        ))
    }

    fn majority(&mut self, statuses: &[Status]) -> Option<String> {
        if self.has_lost_majority {
            if !statuses.iter().any(has_majority) {
                return None;
            }
            self.has_lost_majority = false;
            return Some("The cluster has a majority again, and accepts writes.".to_owned());
        }

        let isolated = Vec::from_iter(statuses.iter().filter(|status| !status.majority));
        if !isolated.is_empty() && isolated.len() == statuses.len() {
            self.has_lost_majority = true;
            return Some(
                "The cluster has lost its majority, so it accepts no writes and seals nothing.".to_owned(),
            );
        }

        let mut news = Vec::new();
        for status in isolated {
            if self.record(status.node, Trouble::NoMajority) {
                news.push(status.node);
            }
        }
        if news.is_empty() {
            return None;
        }
        Some(format!(
            "{} writes, for lack of a majority.",
            subject(&news, "refuses", "refuse")
        ))
    }

    fn election(&mut self, statuses: &[Status]) -> Option<String> {
        let (term, node) = leadership(statuses)?;
        if Some((term, node)) <= self.leadership {
            return None;
        }

        Some(match self.leadership.replace((term, node)) {
            Some((_, former)) if former != node => {
                format!("Node {node} leads instead of node {former}, in term {term}.")
            }
            _ => format!("Node {node} leads, in term {term}."),
        })
    }

    /// The block whose copies [`ChangeTracker::blocks`] needs.
    pub(super) fn followed_block(&self) -> Option<u64> {
        self.batch.as_ref().map(|batch| batch.newest.index)
    }

    /// The next blocks to [follow](ChangeTracker::follow), if it is time for them.
    pub(super) fn next_batch(&self, statuses: &[Status], now: Instant, is_urgent: bool) -> Option<Batch> {
        let is_due = is_urgent || self.next_summary.is_none_or(|due| due <= now);
        if self.is_batch_unreported || !is_due {
            return None;
        }
        Batch::after(self.batch.as_ref(), statuses, now)
    }

    pub(super) fn follow(&mut self, batch: Batch) {
        self.batch = Some(batch);
        self.is_batch_unreported = true;
    }

    /// The lines on the followed blocks, and on the nodes that have caught up with them.
    pub(super) fn blocks(
        &mut self,
        statuses: &[Status],
        copies: &Copies,
        now: Instant,
        is_urgent: bool,
    ) -> Vec<String> {
        let statuses = of_members(statuses);
        if self.is_batch_unreported {
            return Vec::from_iter(self.report(&statuses, copies, now, is_urgent));
        }

        let mut lines = Vec::from_iter(self.recoveries(&statuses, copies));
        if let Some(batch) = &self.batch
            && self.awaits_certificate
            && batch.compare(&statuses, copies).is_certified
        {
            self.awaits_certificate = false;
            lines.push(format!("Block {} is now certified.", batch.newest.index));
        }
        lines
    }

    /// Reports the batch, once the working nodes have had their time to confirm and sign it.
    fn report(
        &mut self,
        statuses: &[Status],
        copies: &Copies,
        now: Instant,
        is_urgent: bool,
    ) -> Option<String> {
        let batch = self.batch.as_ref()?;
        let comparison = batch.compare(statuses, copies);
        let is_complete = if is_urgent {
            comparison.behind.iter().all(|node| !copies.contains_key(node))
        } else {
            comparison.is_certified
                && comparison
                    .behind
                    .iter()
                    .all(|node| self.troubles.contains_key(node))
        };
        if !is_complete && now - batch.found < GRACE {
            return None;
        }

        let line = batch.describe(&comparison, statuses);
        self.is_batch_unreported = false;
        self.awaits_certificate = !comparison.is_certified;
        self.next_summary = Some(now + SUMMARY);
        for node in comparison.behind.into_iter().chain(comparison.differing) {
            self.record(node, Trouble::Behind);
        }
        Some(line)
    }

    fn recoveries(&mut self, statuses: &[Status], copies: &Copies) -> Option<String> {
        let is_well = |status: &&Status| {
            let has_blocks = self
                .batch
                .as_ref()
                .is_none_or(|batch| batch.is_shared_by(status, copies));
            has_blocks && status.is_ready() && has_majority(status)
        };
        let well = Vec::from_iter(statuses.iter().filter(is_well).map(|status| status.node));
        let recovered = Vec::from_iter(
            well.iter()
                .copied()
                .filter(|node| self.troubles.contains_key(node)),
        );
        if recovered.is_empty() {
            return None;
        }
        self.troubles.retain(|node, _| !recovered.contains(node));

        let nodes = subject(&recovered, "has", "have");
        let all_agree = members(statuses)?.iter().all(|node| well.contains(node));
        Some(match self.followed_block() {
            Some(block) if all_agree => {
                format!("{nodes} caught up, and all nodes agree up to block {block}.")
            }
            _ => format!("{nodes} caught up."),
        })
    }
}
