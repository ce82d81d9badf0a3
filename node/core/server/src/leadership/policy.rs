//! Decides when a leader tries to hand over. It reads no clock and does no I/O.
//!
//! # Leadership comes to rest
//!
//! The replica checks every successor. It refuses one with an alarm or a hung disk, and replaces an
//! undiallable leader only by a node that a majority can dial, so none of these faults is passed on. A
//! handover for [`Reason::Links`] raises a rank. A handover can also fail, which is paced here by counts that
//! outlast terms. No check foresees that a successor is [`Reason::Stalled`] too, so a node that gave way
//! stays out until some leader has committed an entry. The nodes behind one faulty path then lead at most
//! once each. Only if the whole network loses large packets does each leader give way in turn, after
//! [`Limits::stall`].

use std::collections::BTreeSet;
use std::time::Duration;

use ledger::NodeId;
use raft::Candidacy;

use super::lag::{Applying, Lag, QuickerVoter};

/// How long a hung disk has been reported before the leader hands over. That lets the requests in flight
/// finish: the node can't store its vote for a successor, so it won't learn their outcomes later.
const HUNG_GRACE: Duration = Duration::from_millis(500);
/// The pause after no successor was found for a leader with a fault. Each attempt tests the links of all
/// voters.
const RETRY: Duration = Duration::from_millis(500);
/// The first and the longest pause after a leader with a fault has handed over, and was elected again.
const AFTER_FAULT: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(4));

/// The most stall periods for which a node withdraws. Its own fault may have ended, and a stalled leader may
/// have no other successor.
const MAX_WITHDRAWN_STALLS: u32 = 6;
/// How long a node that lagged as the leader must keep up before it accepts a handover.
const PROBATION: Duration = Duration::from_secs(20);
/// How long a node says why it gave way. Its fault may not show while it follows.
const EXPLAIN_FOR: Duration = Duration::from_secs(600);

/// How long a node lacks a link before it looks for a successor, if it leads. Restarts and short outages
/// cause no election.
const FIRST_SEARCH: Duration = Duration::from_secs(10);
/// The first and the longest pause between searches. A member that gets entries again after a handover needs
/// the first to notice a hung disk. Each search tests all links, and the member may simply be down.
const AFTER_SEARCH: (Duration, Duration) = (Duration::from_secs(6), Duration::from_secs(60));
/// The first and the longest pause after a handover for better links, if this node leads again and gets no
/// certificates.
const WITHOUT_CERTIFICATES: (Duration, Duration) = (Duration::from_secs(6), Duration::from_secs(24));
/// The same if it gets them. A handover then interrupts a working cluster.
const WITH_CERTIFICATES: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(86_400));
/// The pause after a search or a handover, if this node and a member both only dial out. That member gets no
/// log while this node leads, and no wait will bring their link about, so the pause hardly grows.
const WHILE_UNLINKABLE: (Duration, Duration) = (AFTER_SEARCH.0, FIRST_SEARCH);
/// How long all links must work before those handovers are forgotten.
const FORGET_AFTER: Duration = Duration::from_secs(600);

/// Why a leader hands over. All but the last are faults of its own, and are tried in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// Its entries reach no majority. This comes first, because the others need a successor that has its
    /// entries.
    Stalled,
    Alarm,
    HungDisk,
    /// It reaches a majority, but no majority can call it. Raft needs only the leader's connections, so it
    /// would stay in office while no follower could forward a request.
    Undiallable,
    /// It applies committed entries much later than another voter. It answers requests only once it has
    /// applied them.
    Lagging,
    /// It lacks a link that another voter may have. Nodes don't relay.
    Links,
}

impl Reason {
    pub(super) const FAULTS: [Reason; 5] = [
        Reason::Stalled,
        Reason::Alarm,
        Reason::HungDisk,
        Reason::Undiallable,
        Reason::Lagging,
    ];
}

/// How an attempt ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// There was no successor, and the leader went on serving.
    Stayed,
    /// The leader stopped serving, whether or not the successor then won.
    Resigned,
}

/// The times that depend on the cluster's timing.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// How long nothing is committed before a leader whose appends fail gives way. Certification counts as
    /// stopped once a block has waited this long while no other was certified.
    pub(super) stall: Duration,
    /// How long followers may need to call again after a start, a pause or a partition.
    pub(super) reconnect: Duration,
}

/// What a node knows at one moment.
#[derive(Clone, Debug, Default)]
pub(super) struct Observation {
    pub(super) term: u64,
    /// Whether this node leads, and there is another voter.
    pub(super) leads: bool,
    pub(super) follows: bool,
    /// Whether another node's heartbeats arrive.
    pub(super) hears_leader: bool,
    /// The term of the last applied entry.
    pub(super) applied_term: u64,
    pub(super) applying: Applying,
    pub(super) has_alarm: bool,
    pub(super) is_disk_hung: bool,
    /// Whether a majority has answered recently, but no majority has called.
    pub(super) is_uncalled: bool,
    /// Whether appends time out, break off or get no connection, and the voters that remain are no majority.
    pub(super) has_failed_appends: bool,
    /// Whether the voters that this node can't connect to are a majority. They may be able to elect a leader,
    /// but can't be asked to.
    pub(super) is_majority_undiallable: bool,
    /// The index of the first entry that isn't committed yet.
    pub(super) first_uncommitted: Option<u64>,
    /// The members that this node can't call, or that don't call it.
    pub(super) unlinked: BTreeSet<NodeId>,
    /// Whether one of them can never have a link with this node, because both only dial out.
    pub(super) has_unlinkable_member: bool,
    /// Whether the other members are a signing quorum.
    pub(super) has_signers: bool,
    /// The index of the first block that isn't certified yet.
    pub(super) first_uncertified: Option<u64>,
    /// How the running attempt has ended since the last observation.
    pub(super) outcome: Option<Outcome>,
}

/// What the node does next.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Decision {
    /// The leader's faults that have lasted long enough to be believed.
    pub(super) faults: Vec<Reason>,
    /// The attempt to begin. It replaces a running one.
    pub(super) attempt: Option<Reason>,
    /// The possible successors for [`Reason::Lagging`].
    pub(super) quicker_voters: Vec<QuickerVoter>,
    /// Whether to ask the other voters how far they have applied the log.
    pub(super) asks_voters: bool,
    /// Whether to leave gaps in the heartbeats, in which the others can hold an election.
    pub(super) interrupts_heartbeats: bool,
    pub(super) candidacy: Candidacy,
    /// Why this node has recently given way, if that was for a lack of progress.
    pub(super) gave_way: Option<Reason>,
}

/// What [`decide`] remembers. Times are counted from any fixed moment.
#[derive(Clone, Debug, Default)]
pub(super) struct State {
    uncommitted: Since<(u64, u64)>,
    uncertified: Since<u64>,
    hung: Since<()>,
    uncalled: Since<()>,
    lag: Lag,
    gave_way: Option<GaveWay>,
    /// The running attempt, and the term in which it began.
    running: Option<(Reason, u64)>,
    /// The last term in which this node resigned. It may seem to lead on in it, if it can't hear or store its
    /// successor's vote.
    resigned_in: Option<u64>,
    /// For each of [`Reason::FAULTS`], when it may be tried again.
    retry_at: [Duration; Reason::FAULTS.len()],
    /// The resignations for a fault since this node last followed another.
    fault_handovers: Backoff,
    links: Links,
}

/// The one decision about handing over: from what is remembered and what is seen at `now`, to what is
/// remembered next and what to do.
pub(super) fn decide(
    mut state: State,
    seen: &Observation,
    limits: Limits,
    now: Duration,
) -> (State, Decision) {
    state.observe(seen, now);
    state.review_candidacy(seen, limits, now);

    let quicker_voters = state.lag.quicker_voters(now);
    let in_office = seen.leads && state.resigned_in != Some(seen.term);
    let has_lasted = |reason: &Reason| match reason {
        Reason::Stalled => seen.has_failed_appends && state.uncommitted.has_lasted(limits.stall, now),
        Reason::Alarm => seen.has_alarm,
        Reason::HungDisk => state.hung.has_lasted(HUNG_GRACE, now),
        Reason::Undiallable => state.uncalled.has_lasted(limits.reconnect, now),
        Reason::Lagging => !quicker_voters.is_empty(),
        Reason::Links => false,
    };
    let mut faults = Vec::from_iter(Reason::FAULTS.into_iter().filter(has_lasted));
    faults.retain(|_| in_office);

    let running = state.running.map(|(reason, _)| reason);
    let attempt = if faults.is_empty() {
        let certifies = seen.has_signers && !state.uncertified.has_lasted(limits.stall, now);
        let is_sound =
            !(seen.has_failed_appends || seen.is_disk_hung || seen.is_uncalled || state.lag.is_overtaken());
        let is_due = in_office && is_sound && running.is_none() && state.links.is_due(seen, certifies, now);
        is_due.then_some(Reason::Links)
    } else {
        // A search for better links takes seconds, so a fault interrupts it. The fault that has waited
        // longest is next.
        let is_free =
            matches!(running, None | Some(Reason::Links)) && state.fault_handovers.is_over(AFTER_FAULT, now);
        let retry_at = |reason: &Reason| state.retry_at[*reason as usize];
        let next = faults.iter().copied().min_by_key(retry_at);
        next.filter(|reason| is_free && now >= retry_at(reason))
    };
    state.running = attempt.map(|reason| (reason, seen.term)).or(state.running);

    let gave_way = state.gave_way.as_ref();
    let decision = Decision {
        asks_voters: in_office && state.lag.is_waiting(now),
        interrupts_heartbeats: faults.contains(&Reason::Stalled) && seen.is_majority_undiallable,
        candidacy: gave_way.map_or(Candidacy::Full, |gave_way| gave_way.candidacy),
        gave_way: gave_way.map(|gave_way| gave_way.reason),
        faults,
        attempt,
        quicker_voters,
    };
    (state, decision)
}

impl State {
    fn observe(&mut self, seen: &Observation, now: Duration) {
        let uncommitted = seen.first_uncommitted.filter(|_| seen.leads);
        self.uncommitted
            .observe(uncommitted.map(|index| (seen.term, index)), now);
        self.uncertified.observe(seen.first_uncertified, now);
        self.hung.observe(seen.is_disk_hung.then_some(()), now);
        self.uncalled
            .observe((seen.leads && seen.is_uncalled).then_some(()), now);
        self.lag.observe(&seen.applying, seen.term, now);

        if let Some(outcome) = seen.outcome
            && let Some((reason, term)) = self.running.take()
        {
            let has_resigned = outcome == Outcome::Resigned;
            if has_resigned {
                self.resigned_in = Some(term);
                self.gave_way = GaveWay::after(reason, term, now);
            }
            match reason {
                Reason::Links => self.links.searched(has_resigned, now),
                _ if has_resigned => self.fault_handovers.add(now),
                _ => self.retry_at[reason as usize] = now + RETRY,
            }
        }
        if seen.follows {
            self.fault_handovers = Backoff::default();
        }
        self.links.observe(&seen.unlinked, seen.term, now);
    }

    /// Lets a node that gave way lead again, once that is due.
    fn review_candidacy(&mut self, seen: &Observation, limits: Limits, now: Duration) {
        let Some(gave_way) = &mut self.gave_way else {
            return;
        };
        gave_way
            .leaderless
            .observe((!seen.hears_leader).then_some(()), now);
        gave_way
            .keeps_up
            .observe((!self.lag.is_waiting(now)).then_some(()), now);
        if gave_way.may_return(seen, limits, now) {
            gave_way.candidacy = Candidacy::Full;
        }

        let leads_again = seen.leads && seen.term > gave_way.term;
        let is_past = gave_way.candidacy == Candidacy::Full && now >= gave_way.at + EXPLAIN_FOR;
        if leads_again || is_past {
            self.gave_way = None;
        }
    }
}

/// A resignation for a fault that the check of a successor can't see, so that the node itself must keep the
/// leadership from returning.
#[derive(Clone, Debug)]
struct GaveWay {
    reason: Reason,
    term: u64,
    at: Duration,
    candidacy: Candidacy,
    leaderless: Since<()>,
    keeps_up: Since<()>,
}

impl GaveWay {
    fn after(reason: Reason, term: u64, now: Duration) -> Option<GaveWay> {
        let candidacy = match reason {
            // Its log is the longest, so it would win elections too.
            Reason::Stalled => Candidacy::Withdrawn,
            // A slow leader is better than none.
            Reason::Lagging => Candidacy::ElectionOnly,
            Reason::Alarm | Reason::HungDisk | Reason::Undiallable | Reason::Links => return None,
        };
        Some(GaveWay {
            reason,
            term,
            at: now,
            candidacy,
            leaderless: Since::default(),
            keeps_up: Since::default(),
        })
    }

    fn may_return(&self, seen: &Observation, limits: Limits, now: Duration) -> bool {
        if self.reason == Reason::Lagging {
            return self.keeps_up.has_lasted(PROBATION, now);
        }

        let has_successor_committed = seen.applied_term > self.term;
        // If the others elect nobody, this node's log may be the only one that can win.
        let is_needed = self.leaderless.has_lasted(limits.stall, now);
        has_successor_committed || is_needed || now >= self.at + MAX_WITHDRAWN_STALLS * limits.stall
    }
}

/// Paces the searches for a better connected voter, and the handovers that they lead to.
///
/// Followers keep track of their links too. A leader that was only a step towards a better one therefore
/// hands over without delay.
#[derive(Clone, Debug, Default)]
struct Links {
    unlinked: BTreeSet<NodeId>,
    unlinked_since: Duration,
    /// When a link was last seen to be broken.
    broken_at: Duration,
    term: u64,
    /// The searches since the links or the term changed.
    searches: Backoff,
    /// Neither a new term nor a link that comes and goes resets this.
    handovers: Backoff,
}

impl Links {
    fn observe(&mut self, unlinked: &BTreeSet<NodeId>, term: u64, now: Duration) {
        // Another link that comes and goes must not postpone the search.
        if unlinked.is_disjoint(&self.unlinked) {
            self.unlinked_since = now;
        }
        if *unlinked != self.unlinked || term != self.term {
            self.unlinked = unlinked.clone();
            self.term = term;
            self.searches.count = 0;
        }
        if !unlinked.is_empty() {
            self.broken_at = now;
        } else if now >= self.broken_at + FORGET_AFTER {
            self.handovers = Backoff::default();
        }
    }

    fn is_due(&self, seen: &Observation, certifies: bool, now: Duration) -> bool {
        if now < self.unlinked_since + FIRST_SEARCH {
            return false;
        }
        // Each handover also counts as a search.
        if seen.has_unlinkable_member {
            return self.searches.is_over(WHILE_UNLINKABLE, now);
        }

        let pauses = if certifies {
            WITH_CERTIFICATES
        } else {
            WITHOUT_CERTIFICATES
        };
        self.searches.is_over(AFTER_SEARCH, now) && self.handovers.is_over(pauses, now)
    }

    fn searched(&mut self, has_resigned: bool, now: Duration) {
        self.searches.add(now);
        if has_resigned {
            self.handovers.add(now);
        }
    }
}

/// Counts events, after each of which the pause doubles.
#[derive(Clone, Copy, Debug, Default)]
struct Backoff {
    count: u32,
    last: Option<Duration>,
}

impl Backoff {
    fn add(&mut self, now: Duration) {
        self.count = self.count.saturating_add(1);
        self.last = Some(now);
    }

    fn is_over(self, (first, longest): (Duration, Duration), now: Duration) -> bool {
        let factor = 2u32.saturating_pow(self.count.saturating_sub(1));
        let pause = longest.min(first.saturating_mul(factor));
        self.last.is_none_or(|last| now >= last + pause)
    }
}

/// A value, and since when every observation has had it.
#[derive(Clone, Debug, Default)]
struct Since<T>(Option<(T, Duration)>);

impl<T: PartialEq> Since<T> {
    fn observe(&mut self, value: Option<T>, now: Duration) {
        if self.0.as_ref().map(|(known, _)| known) != value.as_ref() {
            self.0 = value.map(|value| (value, now));
        }
    }

    fn has_lasted(&self, time: Duration, now: Duration) -> bool {
        self.0.as_ref().is_some_and(|(_, since)| now >= *since + time)
    }
}
