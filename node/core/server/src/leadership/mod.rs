//! The actor that makes a leader hand over by itself. Only an admin's command and a shutdown also do that.
//!
//! It observes the node four times a second, asks the pure [`policy`] what to do, and runs one [`attempt`] at a time. Observing causes
//! no traffic.

mod attempt;
mod policy;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, ActorFutureExt as _, AsyncContext as _, Context, SpawnHandle, fut};
use ledger::{Ledger, NodeId};
use parking_lot::RwLock;
use raft::{ChangeError, Replica, Role, Status};
use tokio::time::Instant;

use self::policy::{Limits, Observation, Outcome, Reason, State};
use crate::gateway::{Callers, PeerProber, has_majority};
use crate::runtime::alarm::Alarms;
use crate::runtime::disk_watchdog::DiskWatchdog;
use crate::runtime::notices::Notices;

/// The interval between observations.
const INTERVAL: Duration = Duration::from_millis(250);
/// A leader whose appends time out gives way once it has committed nothing for this many append timeouts.
const STALL_APPENDS: u32 = 5;

/// What the actor observes and acts on.
pub(crate) struct Sources {
    pub(crate) replica: Replica,
    pub(crate) ledger: Arc<RwLock<Ledger>>,
    pub(crate) prober: Arc<PeerProber>,
    pub(crate) callers: Callers,
    pub(crate) disk_watchdog: DiskWatchdog,
    pub(crate) alarms: Alarms,
    pub(crate) notices: Notices,
}

/// The actor. It holds all state of the decision.
pub(crate) struct Leadership {
    sources: Sources,
    limits: Limits,
    started: Instant,
    state: State,
    running: Option<SpawnHandle>,
    /// [`Observation::has_signers`] and [`Observation::first_uncertified`], as of when the ledger was last free.
    signing: (bool, Option<u64>),
    /// The term and the reasons for which the lack of a successor has been logged.
    logged: (u64, Vec<Reason>),
}

impl Leadership {
    pub(crate) fn new(sources: Sources) -> Leadership {
        let timing = sources.replica.timing();
        Leadership {
            limits: Limits {
                stall: STALL_APPENDS * timing.append,
                reconnect: Callers::window(timing),
            },
            sources,
            started: Instant::now(),
            state: State::default(),
            running: None,
            signing: (false, None),
            logged: (0, Vec::new()),
        }
    }

    fn step(&mut self, outcome: Option<Outcome>, ctx: &mut Context<Self>) {
        let status = self.sources.replica.status();
        let (seen, state) = (self.observe(&status, outcome), std::mem::take(&mut self.state));
        let (state, decision) = policy::decide(state, &seen, self.limits, self.started.elapsed());
        self.state = state;
        self.show(status.id, &decision.faults);
        let Some(reason) = decision.attempt else { return };
        if let Some(interrupted) = self.running.take() {
            ctx.cancel_future(interrupted);
        }
        let attempt = fut::wrap_future(attempt::run(self.sources.replica.clone(), reason));
        self.running = Some(ctx.spawn(attempt.map(move |result, this: &mut Self, ctx| {
            this.running = None;
            let outcome = this.conclude(status.term, reason, result);
            this.step(Some(outcome), ctx);
        })));
    }

    fn observe(&mut self, status: &Status, outcome: Option<Outcome>) -> Observation {
        let Sources { replica, prober, .. } = &self.sources;
        let members = |test: &dyn Fn(NodeId) -> bool| -> BTreeSet<NodeId> {
            let members = status.addrs.keys().copied();
            members.filter(|node| *node == status.id || test(*node)).collect()
        };
        let is_majority = |nodes| status.voters.iter().all(|voters| has_majority(voters, &nodes));
        let window = Callers::window(replica.timing());
        let callers = self.sources.callers.within(window);
        let linked = members(&|node| callers.contains(&node) && !prober.is_unreachable(node));
        if let Some(ledger) = self.sources.ledger.try_read() {
            let first = ledger.certified().map_or(0, |index| index.saturating_add(1));
            let uncertified = ledger.block_sizes(first).next().map(|(index, _)| index);
            self.signing = (ledger.voters().certified_by(&linked), uncertified);
        }
        let mut voters = status.voters.iter().flatten();
        let leads = status.role == Role::Leader && voters.any(|voter| *voter != status.id);
        let timed_out = replica.timed_out_members(status.term);
        Observation {
            term: status.term,
            leads,
            follows: status.leader.is_some_and(|leader| leader != status.id),
            has_alarm: self.sources.alarms.raised(),
            is_disk_hung: self.sources.disk_watchdog.is_hung(),
            is_uncalled: leads
                && !is_majority(members(&|node| callers.contains(&node)))
                && is_majority(members(&|node| prober.answered_within(node, window))),
            has_timeouts: status
                .voters
                .iter()
                .flatten()
                .any(|voter| timed_out.contains(voter))
                && !is_majority(members(&|node| {
                    !timed_out.contains(&node) && !prober.is_unreachable(node)
                })),
            first_uncommitted: (status.last_log > status.committed)
                .then(|| status.committed.map_or(0, |index| index + 1)),
            unlinked: status
                .addrs
                .keys()
                .copied()
                .filter(|node| !linked.contains(node))
                .collect(),
            has_signers: self.signing.0,
            first_uncertified: self.signing.1,
            outcome,
        }
    }

    /// Keeps a notice for each fault of the network, which nothing else would name while this node has to stay the leader.
    fn show(&self, node: NodeId, faults: &[Reason]) {
        let undiallable = faults.contains(&Reason::Undiallable).then(|| {
            format!(
                "no majority can connect to the peer address of node {node}, which leads until another node can win an election. Check \
                 its firewall, port forwarding and DNS name"
            )
        });
        let stalled = faults.contains(&Reason::Stalled).then(|| {
            format!(
                "the log entries of node {node} time out before a majority has them. It leads until the others can elect a leader \
                 without it. Check the MTU of the network between them, and their disks"
            )
        });
        self.sources.notices.set("undiallable", undiallable);
        self.sources.notices.set("stalled", stalled);
    }

    /// Logs the result of an attempt.
    fn conclude(&mut self, term: u64, why: Reason, result: Option<Result<NodeId, ChangeError>>) -> Outcome {
        let reason = match why {
            Reason::Stalled => "its log entries reach no majority",
            Reason::Alarm => "it has raised an alarm",
            Reason::HungDisk => "its disk hangs",
            Reason::Undiallable => "no majority can connect to it",
            Reason::Links => "another node has more links",
        };
        match result {
            // This node may not hear of its successor, or be unable to store its vote.
            Some(result @ (Ok(_) | Err(ChangeError::Unknown(_)))) => {
                tracing::warn!(term, reason, successor = result.ok(), "gave up leadership");
                return Outcome::Resigned;
            }
            Some(Err(ChangeError::Refused(error))) => {
                if self.logged.0 != term {
                    self.logged = (term, Vec::new());
                }
                if self.logged.1.contains(&why) {
                    tracing::debug!(term, reason, error, "can't hand leadership over");
                } else {
                    tracing::warn!(term, reason, error, "can't hand leadership over");
                    self.logged.1.push(why);
                }
            }
            Some(Err(ChangeError::NotLeader { .. } | ChangeError::Stopped)) | None => {}
        }
        Outcome::Stayed
    }
}

impl Actor for Leadership {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.run_interval(INTERVAL, |this, ctx| this.step(None, ctx));
    }
}
