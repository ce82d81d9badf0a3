//! Tells the checker of [lasting situations](checkers::consensus::lasting) which voters are healthy and
//! linked, and what they achieve.

use std::collections::BTreeSet;

use checkers::consensus::lasting::{Ending, Lasting, Period, Sample, Write};
use checkers::consensus::situation::{Condition, Grade, MAX_SYNC_MS, Situation};
use server::backend::Reads as _;
use server::node_backend::NodeBackend;

use super::Observer;
use super::connectivity::linked;
use crate::env::host::Host;
use crate::env::world::World;
use crate::faults::timeline::{self, Attempt, AttemptResult, Event, EventKind};
use crate::harness::cluster::ClusterView;
use crate::scenario::timing::limits_percent;
use crate::scenario::trade::CHANGE_CLIENT;
use crate::support::rng::PerMillion;

/// The interval between samples while no fault is injected.
const INTERVAL_MS: u64 = 100;
/// How long after an admin's order has ended a change of leader may still be its effect.
const ORDER_MS: u64 = 1_000;
/// The longest read with which a disk counts as sound.
const MAX_READ_MS: u64 = 20;

/// The shortest request timeout within which a write passes disks that are [`Condition::Slow`]. It may wait
/// for several syncs.
const MIN_REQUEST_MS: u64 = 5 * MAX_SYNC_MS;

/// The checker, and what is needed to notice the changes that leave the situation as it was.
#[derive(Default)]
pub(super) struct LastingWatch {
    pub(super) checker: Lasting,
    /// When the next sample is due.
    next_ms: u64,
    /// The number of faults and exits in [`World::story`].
    fault_log_len: usize,
    /// The sum of the nodes' boot numbers.
    boots: u64,
    leader: Option<u64>,
    /// When an admin's order was last seen to be outstanding.
    ordered_ms: Option<u64>,
    /// How many events of the timeline have been read.
    cursor: usize,
}

impl LastingWatch {
    /// Records the sum of the nodes' boot numbers, and returns whether a node has restarted since the last
    /// sample.
    fn note_boots(&mut self, boots: u64) -> bool {
        let has_restart = boots != self.boots;
        self.boots = boots;
        has_restart
    }

    /// Records the leader, and returns whether an admin's order may have changed it since the last sample.
    fn note_leader(&mut self, now_ms: u64, leader: Option<u64>) -> bool {
        let has_changed = leader != self.leader;
        self.leader = leader;
        has_changed && self.ordered_ms.is_some_and(|at_ms| now_ms <= at_ms + ORDER_MS)
    }
}

impl Observer {
    /// The situations that have lasted long enough for the promises of progress.
    pub(crate) fn lasting_periods(&self) -> Vec<Period> {
        self.lasting.checker.periods()
    }

    /// Checks the promises of progress until the faults end. The recovery checker takes over then.
    pub(super) fn check_lasting(&mut self, world: &World, view: &ClusterView) {
        let now = world.now_ms();
        let has_fault = world.story().len() != self.lasting.fault_log_len;
        self.lasting.fault_log_len = world.story().len();
        if now >= world.quiet_from_ms() || (now < self.lasting.next_ms && !has_fault) {
            return;
        }

        let situation = self.situation(world, view);
        let sample = self.sample(world, view);
        let lasting = &mut self.lasting;
        lasting.next_ms = now + INTERVAL_MS;
        if self.roster.lock().open > 0 {
            lasting.ordered_ms = Some(now);
        }

        let boots = world.nodes().iter().map(|host| view.life(host.id())).sum();
        let has_restart = lasting.note_boots(boots);
        // An admin may have handed leadership to a node that lacks links.
        let has_transfer = lasting.note_leader(now, sample.leader);

        let checker = &mut lasting.checker;
        checker.limits_percent = Some(limits_percent(self.grace_ms));
        checker.closed_to_clients = world.undiallable_nodes();
        if has_fault || has_restart || has_transfer || !checker.is_in(&situation) {
            checker.begin(situation, sample);
        }
        checker.note_star(self.star.checker.promised_server());

        timeline::read_new(&mut lasting.cursor, |event| {
            if let Some(write) = write_of(event) {
                checker.note(write);
                if let Some(change) = refused_change(event) {
                    checker.note_refused_change(&change.key, &change.action, write);
                }
            }
        });
        for (checker, what) in checker.look(sample) {
            self.watch.complain(now, checker, Some(what));
        }
    }

    /// The backends of the running nodes whose ledgers compute correctly.
    fn sound_backends<'a>(&self, world: &World, view: &'a ClusterView) -> Vec<&'a NodeBackend> {
        let running = world.nodes().iter().filter(|host| host.is_running());
        let sound = running.filter(|host| !self.corrupt_ledgers.contains(&host.id()));
        sound.filter_map(|host| view.backend(host.id())).collect()
    }

    /// The leader, and how far any node with a correct ledger has come.
    fn sample(&self, world: &World, view: &ClusterView) -> Sample {
        let mut sample = Sample {
            at_ms: world.now_ms(),
            leader: view.leader(),
            ..Sample::default()
        };
        for backend in self.sound_backends(world, view) {
            let ledger = backend.ledger().read();
            sample.newest_block = sample
                .newest_block
                .max(ledger.head().map(|block| block.header.index));
            sample.certified = sample.certified.max(ledger.certified());
        }
        sample
    }

    /// The condition of the voters and their links. It is empty while no progress is promised, such as during
    /// a change of voters.
    fn situation(&self, world: &World, view: &ClusterView) -> Situation {
        let backends = self.sound_backends(world, view).into_iter();
        let newest = backends.max_by_key(|backend| backend.ledger().read().applied());
        let Some(newest) = newest else {
            return Situation::default();
        };
        let [voters] = &self.configs[..] else {
            return Situation::default();
        };

        // Until an admin has endorsed the voters, a node that needs a snapshot may be unable to catch up.
        let rules = newest.ledger().read().rules();
        if rules >= ledger::checkpoint::RULES && newest.health().report().unendorsed > 0 {
            return Situation::default();
        }

        let survey = Survey {
            world,
            view,
            newest,
            voters,
            hosts: world
                .nodes()
                .iter()
                .filter(|host| voters.contains(&host.id()))
                .collect(),
            doubtful: self.doubtful_nodes(world, view, voters, newest),
        };
        let conditions = survey
            .hosts
            .iter()
            .map(|host| (host.id(), survey.condition(host)))
            .collect();

        let is_linked = linked(world);
        let pairs = voters
            .iter()
            .flat_map(|&a| voters.range(a + 1..).map(move |&b| (a, b)));
        let cuts = pairs.filter(|&(a, b)| !is_linked(a, b)).collect();

        let machines = Vec::from_iter(survey.hosts.iter().map(|host| host.ip()));
        let network = if self.lines_suit_timing(world) {
            world.net().worst_grade(&machines)
        } else {
            Grade::Unsupported
        };
        Situation {
            voters: conditions,
            cuts,
            network,
        }
    }

    /// The nodes that can't be relied on: those that are damaged or dishonest, and voters whose key isn't the
    /// one in the `newest` ledger.
    fn doubtful_nodes(
        &self,
        world: &World,
        view: &ClusterView,
        voters: &BTreeSet<u64>,
        newest: &NodeBackend,
    ) -> BTreeSet<u64> {
        let mut doubtful: BTreeSet<u64> = voters - &self.healthy_members();
        doubtful.extend(&self.dishonest);
        doubtful.extend(world.corruptions().iter().map(|corruption| corruption.node));

        let ledger = newest.ledger().read();
        let keys = ledger.node_keys();
        doubtful.extend(
            voters
                .iter()
                .filter(|node| view.signing_key(**node) != keys.get(*node)),
        );
        doubtful
    }
}

/// What the condition of each voter is derived from.
struct Survey<'a> {
    world: &'a World,
    view: &'a ClusterView,
    /// The node that has applied the most entries.
    newest: &'a NodeBackend,
    voters: &'a BTreeSet<u64>,
    /// The voters' machines.
    hosts: Vec<&'a Host>,
    doubtful: BTreeSet<u64>,
}

impl Survey<'_> {
    /// The worst condition that applies to a voter.
    fn condition(&self, host: &Host) -> Condition {
        let world = self.world;
        let node = host.id();
        let responds = host.is_awake(world.now_ms()) && self.view.backend(node).is_some();
        // Among several voters, every linked majority has a node that clients can reach.
        let serves_nobody = self.voters.len() == 1 && !world.net().is_diallable(host.ip());

        if !responds || host.is_newer() || serves_nobody {
            Condition::Unreachable
        } else if self.doubtful.contains(&node) || !has_sound_disk(host) {
            Condition::Doubtful
        } else if host.disk().is_hung() {
            Condition::Hung
        } else if world.net().is_behind_tunnel(host.ip()) {
            Condition::BehindTunnel
        } else if world.net().loses_large_packets(host.ip()) {
            Condition::SmallMtu
        } else if host.disk().faults().slow_sync == PerMillion::NEVER {
            Condition::Healthy
        } else if self.newest.health().report().timing.request_ms >= MIN_REQUEST_MS {
            Condition::Slow
        } else {
            Condition::Doubtful
        }
    }
}

/// Whether a disk is neither very slow, full nor lying. It may hang.
fn has_sound_disk(host: &Host) -> bool {
    let faults = host.disk().faults();
    let has_long_syncs = faults.slow_sync != PerMillion::NEVER && *faults.slow_sync_ms.end() > MAX_SYNC_MS;
    let is_slow = has_long_syncs || faults.hangs_ms > 0 || *faults.read_ms.end() > MAX_READ_MS;
    !is_slow && faults.capacity.is_none() && !faults.lies
}

/// The attempt, if a node has told the client of a trade's change to try again later.
fn refused_change(event: &Event) -> Option<&Attempt> {
    let EventKind::Attempt(attempt) = &event.what else {
        return None;
    };
    let is_refused = attempt.heard == AttemptResult::Unsure(503);
    (is_refused && attempt.key.starts_with(CHANGE_CLIENT)).then_some(attempt)
}

/// A client's request as the checker needs it, unless its result says nothing about progress.
fn write_of(event: &Event) -> Option<Write> {
    let EventKind::Attempt(attempt) = &event.what else {
        return None;
    };
    let ending = match attempt.heard {
        AttemptResult::Done => Ending::Acknowledged,
        AttemptResult::Unsure(503 | 504) => Ending::GivenUp,
        AttemptResult::NoResponse => Ending::Unanswered,
        AttemptResult::Refused(..) | AttemptResult::Unsure(_) => return None,
    };
    Some(Write {
        node: attempt.node,
        sent_ms: attempt.asked_ms,
        ended_ms: event.at_ms,
        ending,
    })
}
