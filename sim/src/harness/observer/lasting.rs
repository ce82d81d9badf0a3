//! Tells the checker of [lasting situations](checkers::consensus::lasting) which voters are healthy and linked, and what they achieve.

use std::collections::BTreeSet;

use checkers::consensus::lasting::{Ending, Lasting, Period, Sample, Write};
use checkers::consensus::situation::{Condition, Grade, MAX_SYNC_MS, Situation};
use server::gateway::{Backend as _, Gateway};

use super::Observer;
use super::connectivity::{gets_through, linked};
use crate::case::timing::limits_percent;
use crate::env::host::Host;
use crate::env::world::World;
use crate::faults::timeline::{self, AttemptResult, Event, EventKind};
use crate::harness::cluster::ClusterView;
use crate::support::rng::PerMillion;

/// The interval between samples while no fault is injected.
const INTERVAL_MS: u64 = 100;
/// How long after an admin's order has ended a change of leader may still be its effect.
const ORDER_MS: u64 = 1_000;
/// The longest read with which a disk counts as sound.
const MAX_READ_MS: u64 = 20;

/// The shortest request timeout within which a write passes disks that are [`Condition::Slow`]. It may wait for several syncs.
const MIN_REQUEST_MS: u64 = 5 * MAX_SYNC_MS;

/// The checker, and what is needed to notice the changes that leave the situation as it was.
#[derive(Default)]
pub(super) struct LastingWatch {
    pub(super) checker: Lasting,
    next_ms: u64,
    story_len: usize,
    /// The sum of the nodes' boot numbers.
    boots: u64,
    leader: Option<u64>,
    /// When an admin's order was last seen to be outstanding.
    ordered_ms: Option<u64>,
    /// How many events of the timeline have been read.
    cursor: usize,
}

impl Observer {
    /// The situations that have lasted long enough for the promises of progress.
    pub(crate) fn lasting_periods(&self) -> Vec<Period> {
        self.lasting.checker.periods()
    }

    /// Checks the promises of progress until the faults end. The recovery checker takes over then.
    pub(super) fn check_lasting(&mut self, world: &World, view: &ClusterView) {
        let (now, story_len) = (world.now_ms(), world.story().len());
        let has_fault = std::mem::replace(&mut self.lasting.story_len, story_len) != story_len;
        if now >= world.quiet_from_ms() || (now < self.lasting.next_ms && !has_fault) {
            return;
        }
        let (situation, sample) = (self.situation(world, view), self.sample(world, view));
        let lasting = &mut self.lasting;
        lasting.next_ms = now + INTERVAL_MS;
        if self.roster.lock().open > 0 {
            lasting.ordered_ms = Some(now);
        }
        let boots = world.nodes().iter().map(|host| view.life(host.id())).sum();
        let has_restart = std::mem::replace(&mut lasting.boots, boots) != boots;
        // An admin may have handed leadership to a node that lacks links.
        let has_transfer = std::mem::replace(&mut lasting.leader, sample.leader) != sample.leader
            && lasting.ordered_ms.is_some_and(|at_ms| now <= at_ms + ORDER_MS);
        let checker = &mut lasting.checker;
        checker.limits_percent = Some(limits_percent(self.grace_ms));
        checker.closed_to_clients = world.undiallable_nodes();
        if has_fault || has_restart || has_transfer || !checker.is_in(&situation) {
            checker.begin(situation, sample);
        }
        timeline::read_new(&mut lasting.cursor, |event| {
            write_of(event).into_iter().for_each(|write| checker.note(write));
        });
        for (checker, what) in checker.look(sample) {
            self.watch.complain(now, checker, Some(what));
        }
    }

    /// The gateways of the running nodes whose ledgers compute correctly.
    fn sound_gateways<'a>(&self, world: &World, view: &'a ClusterView) -> Vec<&'a Gateway> {
        let running = world.nodes().iter().filter(|host| host.is_running());
        let sound = running.filter(|host| !self.corrupt_ledgers.contains(&host.id()));
        sound.filter_map(|host| view.gateway(host.id())).collect()
    }

    fn sample(&self, world: &World, view: &ClusterView) -> Sample {
        let mut sample = Sample {
            at_ms: world.now_ms(),
            leader: view.leader(),
            ..Sample::default()
        };
        for gateway in self.sound_gateways(world, view) {
            let ledger = gateway.ledger().read();
            sample.newest_block = sample
                .newest_block
                .max(ledger.head().map(|block| block.header.index));
            sample.certified = sample.certified.max(ledger.certified());
        }
        sample
    }

    fn situation(&self, world: &World, view: &ClusterView) -> Situation {
        let gateways = self.sound_gateways(world, view).into_iter();
        let newest = gateways.max_by_key(|gateway| gateway.ledger().read().applied());
        let ([voters], Some(newest)) = (&self.configs[..], newest) else {
            return Situation::default();
        };
        let (keys, rules) = {
            let ledger = newest.ledger().read();
            (ledger.node_keys().clone(), ledger.rules())
        };
        // Until an admin has endorsed the voters, a node that needs a snapshot may be unable to catch up.
        if rules >= ledger::checkpoint::RULES && newest.health().unendorsed > 0 {
            return Situation::default();
        }
        let mut doubtful: BTreeSet<u64> = voters - &self.healthy_members();
        doubtful.extend(&self.dishonest);
        doubtful.extend(world.corruptions().iter().map(|corruption| corruption.node));
        doubtful.extend(
            voters
                .iter()
                .filter(|node| view.signing_key(**node) != keys.get(*node)),
        );

        let hosts = Vec::from_iter(world.nodes().iter().filter(|host| voters.contains(&host.id())));
        let gets_through = gets_through(world);
        let condition = |host: &&Host| {
            let responds = host.is_awake(world.now_ms()) && view.gateway(host.id()).is_some();
            // Among several voters, every linked majority has a node that clients can reach.
            let serves_nobody = voters.len() == 1 && !world.net().is_diallable(host.ip());
            // Without call-backs, a link may work for only one of its ends. It can then carry entries, but no signatures.
            let has_half_link = hosts
                .iter()
                .any(|peer| gets_through(host.id(), peer.id()) && !gets_through(peer.id(), host.id()));
            let is_called = hosts
                .iter()
                .any(|peer| peer.id() != host.id() && gets_through(peer.id(), host.id()));

            let condition = if !responds || host.is_newer() || serves_nobody || (has_half_link && !is_called)
            {
                Condition::Unreachable
            } else if doubtful.contains(&host.id()) || !has_sound_disk(host) || has_half_link {
                Condition::Doubtful
            } else if host.disk().is_hung() {
                Condition::Hung
            } else if world.net().is_behind_tunnel(host.ip()) {
                Condition::BehindTunnel
            } else if world.net().loses_large_packets(host.ip()) {
                Condition::SmallMtu
            } else if host.disk().faults().slow_sync == PerMillion::NEVER {
                Condition::Healthy
            } else if newest.health().timing.request_ms >= MIN_REQUEST_MS {
                Condition::Slow
            } else {
                Condition::Doubtful
            };
            (host.id(), condition)
        };
        let is_linked = linked(world);
        let pairs = voters
            .iter()
            .flat_map(|&a| voters.range(a + 1..).map(move |&b| (a, b)));
        let machines = Vec::from_iter(hosts.iter().map(|host| host.ip()));
        Situation {
            voters: hosts.iter().map(condition).collect(),
            cuts: pairs.filter(|&(a, b)| !is_linked(a, b)).collect(),
            network: match self.lines_suit_timing(world) {
                true => world.net().worst_grade(&machines),
                false => Grade::Unsupported,
            },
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
