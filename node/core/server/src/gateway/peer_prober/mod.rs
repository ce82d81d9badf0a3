//! Probes every other member regularly for its clock, its entry version, and whether this node was removed.
//!
//! The leader stamps entries by these clocks ([`super::timestamp`]). Followers probe too, to report lag and
//! skew and to know the time as soon as they lead.

mod member_versions;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use config::Sealing;
use futures::stream::{FuturesUnordered, StreamExt as _};
use ledger::log::entry::NEWEST;
use ledger::{Action, Ledger, NodeId, SealPolicy, Timestamp};
use parking_lot::{Mutex, RwLock};
use raft::{CallError, Disk, Rejection, Replica, Status};
use tokio::sync::Notify;
use tokio::time::{Instant, MissedTickBehavior};

use self::member_versions::MemberVersions;
pub(crate) use self::member_versions::copy_seen_version;
use super::cadence;
use super::peer_protocol::{self, Report, Request, Response};
use super::timestamp::{Clocks, TimePolicy, majority_time, millis};
use crate::backend::{HealthReport, Registry, RequestError};
use crate::base::seams::Clock;
use crate::runtime::link_stats::LinkStats;
use crate::runtime::status::{CachedCount, StatusCell};

/// The interval between probes of an unresponsive member; for the others see [`cadence::probe`].
const EVERY: Duration = Duration::from_secs(1);
/// The timeout of a probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the response to a probe stays valid.
const VALID: Duration = Duration::from_secs(5);

/// Probes the other members and holds the results.
pub(crate) struct PeerProber {
    node: NodeId,
    clock: Arc<dyn Clock>,
    ledger: Arc<RwLock<Ledger>>,
    status_cell: StatusCell,
    sealing: Sealing,
    registry: CachedCount<Arc<Registry>>,
    policy: CachedCount<Option<SealPolicy>>,
    state: Mutex<State>,
    /// Notified when `state` may have changed.
    probed: Notify,
}

#[derive(Default)]
struct State {
    /// Raft's voter configurations: one, or two during a membership change.
    configs: Vec<BTreeSet<NodeId>>,
    members: BTreeSet<NodeId>,
    /// Each member's last answer.
    answers: BTreeMap<NodeId, Answer>,
    /// Why the last probe failed, if it did.
    unreachable: BTreeMap<NodeId, String>,
    links: LinkStats,
    versions: MemberVersions,
    /// Whether this node was removed. It is never reset, because node ids are not reused.
    removed: bool,
}

struct Answer {
    received: Instant,
    /// The member's report; `None` if it is too old to send one.
    report: Option<Report>,
}

impl State {
    /// A member's last answer, unless it has expired.
    fn fresh(&self, node: NodeId) -> Option<&Answer> {
        let answer = self.answers.get(&node)?;
        (answer.received.elapsed() <= VALID).then_some(answer)
    }

    /// A member's clock according to its last answer. The response's transit time is ignored, so this
    /// underestimates it.
    fn clock_of(&self, node: NodeId) -> Option<Timestamp> {
        let answer = self.fresh(node)?;
        let read = Timestamp::ZERO.plus(answer.report?.clock_ms);
        Some(read.plus(millis(answer.received.elapsed())))
    }

    /// The responding members that may have seen an unreachable one read the newest entry version.
    fn possible_informants(&self) -> Vec<NodeId> {
        if self.unreachable.is_empty() || self.versions.seen() == NEWEST {
            return Vec::new();
        }

        let is_upgraded = |node: &NodeId| {
            let report = self.fresh(*node).and_then(|answer| answer.report);
            report.is_some_and(|report| report.entry_version >= NEWEST)
        };
        self.members.iter().copied().filter(is_upgraded).collect()
    }
}

impl PeerProber {
    pub(crate) fn new(
        node: NodeId,
        clock: Arc<dyn Clock>,
        ledger: Arc<RwLock<Ledger>>,
        status_cell: StatusCell,
        sealing: Sealing,
    ) -> Arc<PeerProber> {
        Arc::new(PeerProber {
            node,
            clock,
            ledger,
            status_cell,
            sealing,
            registry: CachedCount::default(),
            policy: CachedCount::default(),
            state: Mutex::default(),
            probed: Notify::new(),
        })
    }

    /// Probes until the replica is gone.
    pub(crate) async fn run(self: Arc<Self>, replica: Replica, disk: Arc<dyn Disk>) {
        // These run side by side, because a slow disk must not let the readings of the members' clocks
        // expire.
        tokio::select! {
            biased;
            Err(error) = self.persist_versions(&*disk) => replica.disk_failed(&error),
            () = self.probe_members(&replica) => {}
            never = self.follow_seen_versions(&replica) => match never {},
        }
    }

    /// Keeps the version that all members were seen to read on the disk, until that is the newest one.
    async fn persist_versions(&self, disk: &dyn Disk) -> io::Result<()> {
        let mut stored = member_versions::load(disk).await?;
        self.state.lock().versions.note_seen(stored);
        self.probed.notify_waiters();

        while stored < NEWEST {
            let probed = self.probed.notified();
            let seen = self.seen_version();
            if seen <= stored {
                probed.await;
                continue;
            }

            match member_versions::store(disk, seen).await {
                Ok(()) => stored = seen,
                // The log has reserved its space, so the node can go on.
                Err(error) if error.kind() == io::ErrorKind::StorageFull => tokio::time::sleep(VALID).await,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// While a member is unreachable, asks the others what they have seen, before a request needs it. After a
    /// recovery only one node knows, and that one may fail next.
    async fn follow_seen_versions(&self, replica: &Replica) -> ! {
        // A member that has answered isn't asked again, because the outage may last long.
        let mut informants = BTreeSet::new();
        while self.seen_version() < NEWEST {
            tokio::time::sleep(EVERY).await;

            let mut asked = self.state.lock().possible_informants();
            asked.retain(|node| !informants.contains(node));
            for node in asked {
                if self.ask_seen_version(replica, node).await.is_ok() {
                    informants.insert(node);
                }
            }
        }
        std::future::pending().await
    }

    /// Probes each other member whenever its last answer is about to become too old, with at most one probe
    /// under way for each.
    async fn probe_members(&self, replica: &Replica) {
        let mut status = replica.watch_status();
        let mut known_status = Status::default();
        let mut probes = FuturesUnordered::new();
        let mut under_way = BTreeSet::new();
        let mut tick = tokio::time::interval(EVERY);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            // Probe at once after an election or a membership change: a new leader needs the members' clocks
            // before it can serve.
            let has_changed = |now: &Status| {
                now.leader != known_status.leader || now.membership_at != known_status.membership_at
            };
            let change = async { status.wait_for(has_changed).await.is_ok() };
            let answered = tokio::select! {
                biased;
                Some(answered) = probes.next() => Some(answered),
                is_running = change => if is_running { None } else { return },
                _ = tick.tick() => None,
            };

            if let Some((node, answer)) = answered {
                under_way.remove(&node);
                self.note(node, answer);
            } else {
                let max_age = if has_changed(&status.borrow()) {
                    Duration::ZERO
                } else {
                    cadence::probe(replica.timing()).saturating_sub(EVERY)
                };
                known_status = status.borrow().clone();
                self.set_members(&known_status);

                for &node in known_status.addrs.keys() {
                    let is_due = node != self.node && !self.answered_within(node, max_age);
                    if is_due && under_way.insert(node) {
                        probes.push(async move { (node, self.timed_probe(replica, node).await) });
                    }
                }
            }

            self.probed.notify_waiters();
            self.notice_removal(refusals_as_removed(replica));
        }
    }

    pub(crate) fn answered_within(&self, node: NodeId, time: Duration) -> bool {
        let state = self.state.lock();
        state
            .answers
            .get(&node)
            .is_some_and(|answer| answer.received.elapsed() < time)
    }

    async fn timed_probe(&self, replica: &Replica, node: NodeId) -> Result<Option<Report>, CallError> {
        let sent = Instant::now();
        let report = probe(replica, node).await?;
        self.state.lock().links.probed(node, sent.elapsed());
        Ok(report)
    }

    fn set_members(&self, status: &Status) {
        let mut state = self.state.lock();
        state.links.observe(status);
        state.configs.clone_from(&status.voters);

        let members = status.addrs.keys().copied().collect();
        state.versions.note_members(&members, self.node);
        state.members = members;
        state.answers.retain(|node, _| status.addrs.contains_key(node));
        state
            .unreachable
            .retain(|node, _| status.addrs.contains_key(node));
    }

    /// Records the result of a probe.
    fn note(&self, node: NodeId, answer: Result<Option<Report>, CallError>) {
        let mut state = self.state.lock();
        match answer {
            Ok(report) => {
                let received = Instant::now();
                state.answers.insert(node, Answer { received, report });
                state.versions.note_answer(node, report);
                state.unreachable.remove(&node);
            }
            Err(error) => {
                state.unreachable.insert(node, error.to_string());
            }
        }
    }

    /// Detects this node's removal from the reports of most responding members, since a node that was offline
    /// never receives that entry. With TLS, members report it in the handshake; `refusals` counts those.
    fn notice_removal(&self, refusals: usize) {
        let in_ledger = self.registry().removed.contains(&self.node);
        let mut state = self.state.lock();

        let reports = state.members.iter().filter_map(|node| state.fresh(*node)?.report);
        let (agree, deny): (Vec<Report>, Vec<Report>) = reports.partition(|report| report.asker_removed);
        let is_voter = state.configs.iter().any(|voters| voters.contains(&self.node));
        let is_removed = (in_ledger && !is_voter) || agree.len() + refusals > deny.len();

        if is_removed && !state.removed {
            state.removed = true;
            tracing::warn!(
                "this node was removed from the cluster: stop it and delete it from the cluster files"
            );
        }
    }

    /// This node's answer to a probe.
    pub(super) fn report(&self, asker: NodeId) -> Report {
        let in_ledger = self.registry().removed.contains(&asker);
        let state = self.state.lock();
        Report {
            clock_ms: self.clock.now().get(),
            entry_version: NEWEST,
            asker_removed: in_ledger && !state.members.contains(&asker),
            all_upgraded: true,
        }
    }

    /// Checks that every member can decode a log entry with this action.
    pub(crate) fn check_readable(&self, action: &Action) -> Result<(), RequestError> {
        self.state.lock().versions.check(action)
    }

    /// Like [`Self::check_readable`], but first waits for the members' first responses, as is necessary just
    /// after startup.
    pub(super) async fn await_readable(
        &self,
        action: &Action,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        // Ordinary writes return here, so that they don't contend for the lock inside `probed`.
        if self.check_readable(action).is_ok() {
            return Ok(());
        }

        let probes_done = deadline.min(Instant::now() + PROBE_TIMEOUT);
        loop {
            let probed = self.probed.notified();
            let checked = self.check_readable(action);
            let until = match checked {
                Err(RequestError::NoLeader) => deadline,
                Err(RequestError::MemberVersionUnknown { .. }) => probes_done,
                _ => return checked,
            };
            if tokio::time::timeout_at(until, probed).await.is_err() {
                return checked;
            }
        }
    }

    /// Probes these members out of turn, since they may have been upgraded after their last answer.
    pub(super) async fn probe_again(&self, replica: &Replica, nodes: &[NodeId]) {
        let probe = |&node| async move { self.note(node, self.timed_probe(replica, node).await) };
        futures::future::join_all(nodes.iter().map(probe)).await;

        self.probed.notify_waiters();
    }

    /// The newest entry version that all members were once seen to read.
    pub(super) fn seen_version(&self) -> u8 {
        self.state.lock().versions.seen()
    }

    /// Asks the responding members what they have seen, since this node may have joined while a member was
    /// down.
    pub(super) async fn learn_seen_version(&self, replica: &Replica) {
        let mut responding = self.state.lock().members.clone();
        responding.retain(|node| self.answered_within(*node, VALID));

        let ask = |node| self.ask_seen_version(replica, node);
        futures::future::join_all(responding.into_iter().map(ask)).await;
    }

    async fn ask_seen_version(&self, replica: &Replica, node: NodeId) -> Result<(), CallError> {
        let request = peer_protocol::encode(&Request::SeenVersion);
        let answer = replica.call(node, request, PROBE_TIMEOUT).await?;

        if let Some(Response::SeenVersion(version)) = peer_protocol::decode(&answer) {
            self.state.lock().versions.note_seen(version);
        }
        Ok(())
    }

    fn clocks(&self) -> Clocks {
        let own = self.clock.now();
        let state = self.state.lock();

        let clock = |node| {
            if node == self.node {
                Some(own)
            } else {
                state.clock_of(node)
            }
        };

        Clocks {
            own,
            majority: majority_time(&state.configs, clock),
        }
    }

    /// How this node, as the leader, would advance the ledger's time from `now`.
    pub(super) fn policy(&self, now: Timestamp) -> TimePolicy {
        self.clocks().policy(now)
    }

    /// The majority's time, or without a majority this node's. It is never before the ledger's.
    pub(crate) fn estimated_time(&self) -> Timestamp {
        let clocks = self.clocks();
        clocks
            .majority
            .unwrap_or(clocks.own)
            .max(self.status_cell.get().now)
    }

    /// Whether this node, as the leader, may serve clients at its ledger's present time.
    pub(super) fn is_on_time(&self) -> bool {
        self.policy(self.status_cell.get().now).serves()
    }

    /// The members that last answered with an unsupported release.
    pub(crate) fn too_old(&self) -> Vec<NodeId> {
        self.state.lock().versions.too_old()
    }

    /// Makes entries of any newer version wait for the members, as those of a future version will.
    #[cfg(test)]
    pub(crate) fn assume_common_version(&self, version: u8) {
        self.state.lock().versions.common = version;
    }

    /// Records an answer of a member that is too old.
    #[cfg(test)]
    pub(crate) fn assume_too_old(&self, node: NodeId) {
        self.note(node, Ok(None));
    }

    pub(crate) fn is_unreachable(&self, node: NodeId) -> bool {
        self.state.lock().unreachable.contains_key(&node)
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.state.lock().removed
    }

    /// The ledger's registry, or the last known one if the ledger is busy.
    pub(crate) fn registry(&self) -> Arc<Registry> {
        let copy = |ledger: &Ledger, _| Arc::new(Registry::of(ledger));
        self.registry.count(&self.ledger, copy)
    }

    /// The sealing policy in the log, or the last known one if the ledger is busy.
    fn sealing_policy(&self) -> Option<SealPolicy> {
        self.policy
            .count(&self.ledger, |ledger, _| ledger.access().policy())
    }

    pub(crate) fn health(&self) -> HealthReport {
        let sealing = self.sealing_policy().map_or(self.sealing, |policy| Sealing {
            auto: policy.auto,
            grace_epochs: policy.grace_epochs,
        });

        // These come before the lock on the state, because `clocks` takes that too.
        let clocks = self.clocks();
        let ledger = self.status_cell.get();
        let registry = self.registry();

        let minus = |a: Timestamp, b: Timestamp| a.get().cast_signed() - b.get().cast_signed();
        let state = self.state.lock();
        let clock_ahead_ms = |node: &NodeId| Some((*node, minus(state.clock_of(*node)?, clocks.own)));
        HealthReport {
            clocks_ahead_ms: state.members.iter().filter_map(clock_ahead_ms).collect(),
            removed: state.removed,
            registry,
            unreachable: state.unreachable.clone(),
            round_trips: state.links.round_trips(),
            recent_elections: state.links.recent_elections(),
            sealing,
            lag_ms: match clocks.majority {
                Some(time) if ledger.begun => Some(minus(time, ledger.now)),
                _ => None,
            },
            skew_ms: clocks.majority.map(|time| minus(clocks.own, time)),
            too_old: state.versions.too_old(),
            ..HealthReport::default()
        }
    }
}

/// The number of peers that refuse connections with this node because it was removed.
fn refusals_as_removed(replica: &Replica) -> usize {
    let rejections = replica.rejections();
    let by_peer = rejections.borrow();
    by_peer.values().filter(|why| **why == Rejection::Removed).count()
}

/// Asks a member for its report; `None` if it answers with anything else.
async fn probe(replica: &Replica, node: NodeId) -> Result<Option<Report>, CallError> {
    let answer = replica
        .call(node, peer_protocol::encode(&Request::PROBE), PROBE_TIMEOUT)
        .await?;
    Ok(match peer_protocol::decode(&answer) {
        Some(Response::Report(report)) => Some(report),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use raft::PeerAddr;

    use super::*;

    const DAY: u64 = 86_400_000;

    struct Stopped(u64);

    impl Clock for Stopped {
        fn now(&self) -> Timestamp {
            Timestamp::ZERO.plus(self.0)
        }
    }

    /// Node 1 of three, whose clock shows day 9.
    fn prober() -> Arc<PeerProber> {
        let clock = Arc::new(Stopped(9 * DAY));
        let prober = PeerProber::new(1, clock, Arc::default(), StatusCell::new(), Sealing::default());
        prober.set_members(&Status {
            voters: vec![[1, 2, 3].into()],
            addrs: (1..=3).map(|node| (node, PeerAddr(String::new()))).collect(),
            ..Status::default()
        });
        prober
    }

    fn report(clock_ms: u64, asker_removed: bool) -> Option<Report> {
        Some(Report {
            clock_ms,
            entry_version: NEWEST,
            asker_removed,
            all_upgraded: true,
        })
    }

    #[tokio::test(start_paused = true)]
    async fn batches_need_every_member_to_be_known_as_new_enough() {
        let (prober, batch) = (
            prober(),
            Action::AddContracts {
                contracts: Vec::new(),
            },
        );
        prober.assume_common_version(2);
        let checked = || prober.await_readable(&batch, Instant::now() + VALID);
        let unknown = |nodes: &[NodeId]| Err(RequestError::MemberVersionUnknown { nodes: nodes.into() });
        assert_eq!(checked().await, unknown(&[2, 3]));
        prober.note(2, Ok(None));
        assert_eq!(
            checked().await,
            Err(RequestError::MemberTooOld { nodes: vec![2] })
        );
        prober.note(2, Ok(report(DAY, false)));
        assert_eq!(checked().await, unknown(&[3]));
        // Node 2 has seen node 3, which is down now.
        prober.state.lock().versions.note_seen(NEWEST);
        assert_eq!(checked().await, Ok(()));
        // A member's own response overrides what others report about it.
        prober.note(3, Ok(None));
        assert_eq!(
            checked().await,
            Err(RequestError::MemberTooOld { nodes: vec![3] })
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_that_is_too_old_is_reported_also_after_it_has_halted() {
        let prober = prober();
        let older = report(DAY, false).map(|report| Report {
            entry_version: 9,
            ..report
        });
        prober.note(2, Ok(report(DAY, false)));
        prober.note(3, Ok(older));
        assert_eq!(prober.health().too_old, [3]);

        tokio::time::advance(2 * VALID).await;
        assert_eq!(prober.health().too_old, [3]);
        prober.note(3, Ok(report(DAY, false)));
        assert!(prober.health().too_old.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn time_jumps_only_while_a_majoritys_clocks_are_known() {
        let (prober, at) = (prober(), |ms| Timestamp::ZERO.plus(ms));
        assert_eq!(prober.policy(at(0)), TimePolicy::Wait);
        prober.note(2, Ok(None));
        assert_eq!(prober.policy(at(0)), TimePolicy::Wait);
        prober.note(2, Ok(report(DAY, false)));
        tokio::time::advance(VALID).await;
        assert_eq!(prober.policy(at(0)), TimePolicy::Jump(at(DAY + 5_000)));
        tokio::time::advance(EVERY).await;
        assert_eq!(prober.policy(at(0)), TimePolicy::Wait, "the readings are too old");
    }

    #[tokio::test]
    async fn a_removal_is_believed_only_if_most_responding_members_report_it() {
        let prober = prober();
        prober.note(2, Ok(report(DAY, true)));
        prober.note(3, Ok(report(DAY, false)));
        prober.notice_removal(0);
        assert!(!prober.is_removed());
        prober.note(3, Ok(report(DAY, true)));
        prober.notice_removal(0);
        assert!(prober.is_removed());
    }
}
