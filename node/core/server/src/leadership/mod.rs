//! The actor that makes a leader hand over by itself. Only an admin's command and a shutdown also do that.
//!
//! It observes the node four times a second, asks the pure [`policy`] what to do, and runs one [`attempt`] at
//! a time. Observing causes traffic only while a committed entry waits to be applied.

mod attempt;
mod lag;
mod notices;
mod policy;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, ActorFutureExt as _, AsyncContext as _, Context, SpawnHandle, fut};
use ledger::{Ledger, NodeId};
use parking_lot::RwLock;
use raft::{ChangeError, FailingVoters, Replica, Role, Status};
use tokio::time::Instant;

use self::lag::{Applying, QuickerVoter};
use self::policy::{Limits, Observation, Outcome, Reason, State};
use crate::gateway::{Callers, Gateway, PeerProber, has_majority};
use crate::health::unlinkable;
use crate::runtime::alarm::Alarms;
use crate::runtime::disk_watchdog::DiskWatchdog;
use crate::runtime::notices::Notices;
use crate::runtime::status::StatusCell;

/// The interval between observations.
const INTERVAL: Duration = Duration::from_millis(250);
/// A leader whose appends fail gives way once it has committed nothing for this many append timeouts.
const STALL_APPENDS: u32 = 5;

/// What the actor observes and acts on.
pub(crate) struct Sources {
    pub(crate) replica: Replica,
    pub(crate) ledger: Arc<RwLock<Ledger>>,
    pub(crate) gateway: Gateway,
    pub(crate) status_cell: StatusCell,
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
    /// The voters that have yet to say how far they have applied the log.
    asked: BTreeSet<NodeId>,
    /// Their answers since the last observation.
    reports: BTreeMap<NodeId, u64>,
    signing: Signing,
    logged: LoggedRefusals,
}

/// The ledger's part of an [`Observation`], as of when its lock was last free.
#[derive(Default)]
struct Signing {
    has_signers: bool,
    first_uncertified: Option<u64>,
}

/// The reasons for which the lack of a successor has been logged in a term.
#[derive(Default)]
struct LoggedRefusals {
    term: u64,
    reasons: Vec<Reason>,
}

impl LoggedRefusals {
    /// Adds a reason, and returns whether it is new in this term.
    fn insert(&mut self, term: u64, reason: Reason) -> bool {
        if self.term != term {
            self.term = term;
            self.reasons.clear();
        }
        if self.reasons.contains(&reason) {
            return false;
        }

        self.reasons.push(reason);
        true
    }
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
            asked: BTreeSet::new(),
            reports: BTreeMap::new(),
            signing: Signing::default(),
            logged: LoggedRefusals::default(),
        }
    }

    /// Observes, decides and acts. `outcome` is that of the attempt which has just ended.
    fn step(&mut self, outcome: Option<Outcome>, ctx: &mut Context<Self>) {
        let status = self.sources.replica.status();
        let failing = self.sources.replica.failing_voters(&status);
        let observation = self.observe(&status, &failing, outcome);

        let state = std::mem::take(&mut self.state);
        let (state, decision) = policy::decide(state, &observation, self.limits, self.started.elapsed());
        self.state = state;

        notices::update(&self.sources.notices, status.id, &decision, &failing);
        self.sources.replica.set_candidacy(decision.candidacy);
        self.sources
            .replica
            .interrupt_heartbeats(decision.interrupts_heartbeats);
        if decision.asks_voters {
            self.ask_voters(&status, ctx);
        }
        if let Some(reason) = decision.attempt {
            self.start_attempt(status.term, reason, decision.quicker_voters, ctx);
        }
    }

    /// Asks each other voter how far it has applied the log, unless its last answer is outstanding.
    fn ask_voters(&mut self, status: &Status, ctx: &mut Context<Self>) {
        for &voter in status.voters.iter().flatten() {
            if voter == status.id || !self.asked.insert(voter) {
                continue;
            }

            let gateway = self.sources.gateway.clone();
            let question = fut::wrap_future(async move { gateway.ask_applied(voter).await });
            ctx.spawn(question.map(move |answer, this: &mut Self, _| {
                this.asked.remove(&voter);
                if let Some(applied) = answer {
                    this.reports.insert(voter, applied);
                }
            }));
        }
    }

    fn start_attempt(
        &mut self,
        term: u64,
        reason: Reason,
        quicker_voters: Vec<QuickerVoter>,
        ctx: &mut Context<Self>,
    ) {
        // Cancel first, so that the policy never takes an old attempt's outcome for the new one's.
        if let Some(interrupted) = self.running.take() {
            ctx.cancel_future(interrupted);
        }

        let attempt = fut::wrap_future(attempt::run(self.sources.replica.clone(), reason, quicker_voters));
        let attempt = attempt.map(move |result, this: &mut Self, ctx| {
            // Clear the handle before the step, which may start the next attempt.
            this.running = None;
            let outcome = this.conclude(term, reason, result);
            this.step(Some(outcome), ctx);
        });
        self.running = Some(ctx.spawn(attempt));
    }

    fn observe(&mut self, status: &Status, failing: &FailingVoters, outcome: Option<Outcome>) -> Observation {
        let callers = self.sources.callers.within(self.limits.reconnect);
        let prober = &self.sources.prober;
        let linked = self_and_peers(status, |node| {
            callers.contains(&node) && !prober.is_unreachable(node)
        });
        let members = status.addrs.keys().copied();
        let unlinked = members.filter(|node| !linked.contains(node)).collect();

        self.observe_signing(&linked);

        // A sole voter has nobody to hand over to.
        let has_other_voters = status.voters.iter().flatten().any(|voter| *voter != status.id);
        let leads = status.role == Role::Leader && has_other_voters;

        let live_leader = self.sources.replica.live_leader();

        Observation {
            term: status.term,
            leads,
            follows: status.leader.is_some_and(|leader| leader != status.id),
            hears_leader: live_leader.is_some_and(|leader| leader != status.id),
            applied_term: self.sources.status_cell.applied_term(),
            applying: self.observe_applying(status),
            has_alarm: self.sources.alarms.raised(),
            is_disk_hung: self.sources.disk_watchdog.is_hung(),
            is_uncalled: leads && self.is_uncalled(status, &callers),
            has_failed_appends: self.has_failed_appends(status, failing),
            is_majority_undiallable: is_majority(status, &failing.undiallable),
            first_uncommitted: first_uncommitted(status),
            unlinked,
            has_unlinkable_member: !unlinkable(status, &self.sources.prober.registry()).is_empty(),
            has_signers: self.signing.has_signers,
            first_uncertified: self.signing.first_uncertified,
            outcome,
        }
    }

    fn observe_applying(&mut self, status: &Status) -> Applying {
        // Raft reports whole batches only, while the other voters report single entries.
        let in_ledger = self.sources.status_cell.get().applied;
        Applying {
            committed: status.committed.unwrap_or(0),
            applied: status.applied.unwrap_or(0).max(in_ledger),
            reports: std::mem::take(&mut self.reports),
        }
    }

    fn observe_signing(&mut self, linked: &BTreeSet<NodeId>) {
        // A large seal holds the lock for long, and the other faults must be noticed meanwhile.
        let Some(ledger) = self.sources.ledger.try_read() else {
            return;
        };

        let after_certified = ledger.certified().map_or(0, |index| index.saturating_add(1));
        self.signing = Signing {
            has_signers: ledger.voters().certified_by(linked),
            first_uncertified: ledger.block_sizes(after_certified).next().map(|(index, _)| index),
        };
    }

    /// Whether a majority answers this node's calls, although no majority calls it.
    fn is_uncalled(&self, status: &Status, callers: &BTreeSet<NodeId>) -> bool {
        let calling = self_and_peers(status, |node| callers.contains(&node));
        if is_majority(status, &calling) {
            return false;
        }

        let prober = &self.sources.prober;
        let answering = self_and_peers(status, |node| prober.answered_within(node, self.limits.reconnect));
        is_majority(status, &answering)
    }

    /// Whether appends to some voter fail, and the remaining reachable voters are no majority.
    fn has_failed_appends(&self, status: &Status, failing: &FailingVoters) -> bool {
        let failed = &failing.undiallable | &failing.losing_entries;
        if failed.is_empty() {
            return false;
        }

        let prober = &self.sources.prober;
        let remaining = self_and_peers(status, |node| {
            !failed.contains(&node) && !prober.is_unreachable(node)
        });
        !is_majority(status, &remaining)
    }

    /// Logs the result of an attempt.
    fn conclude(&mut self, term: u64, why: Reason, result: Option<Result<NodeId, ChangeError>>) -> Outcome {
        let reason = notices::describe(why);

        match result {
            // This node may not hear of its successor, or be unable to store its vote.
            Some(result @ (Ok(_) | Err(ChangeError::Unknown(_)))) => {
                tracing::warn!(term, reason, successor = result.ok(), "gave up leadership");
                return Outcome::Resigned;
            }
            Some(Err(ChangeError::Refused(error))) => {
                // The attempt is repeated while the fault lasts, so only the first refusal is a warning.
                if self.logged.insert(term, why) {
                    tracing::warn!(term, reason, error, "can't hand leadership over");
                } else {
                    tracing::debug!(term, reason, error, "can't hand leadership over");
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

/// This node, and the other members that pass a test.
fn self_and_peers(status: &Status, test: impl Fn(NodeId) -> bool) -> BTreeSet<NodeId> {
    let members = status.addrs.keys().copied();
    members.filter(|node| *node == status.id || test(*node)).collect()
}

/// During a change of membership, a majority of both the old and the new voters is needed.
fn is_majority(status: &Status, nodes: &BTreeSet<NodeId>) -> bool {
    status.voters.iter().all(|voters| has_majority(voters, nodes))
}

fn first_uncommitted(status: &Status) -> Option<u64> {
    if status.last_log <= status.committed {
        return None;
    }
    Some(status.committed.map_or(0, |index| index + 1))
}
