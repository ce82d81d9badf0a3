//! Generates the extra fault classes, which only some seeds have. Each has its own random stream, so adding a
//! class doesn't change the others.

use std::ops::RangeInclusive;

use super::Plan;
use super::class::{Bounds, Class};
use crate::faults::{Ending, Fault, LinkKind, Loss, Order, Partition, Step};
use crate::support::rng::{PerMillion, Rng};

/// The classes, each with the percentage of the seeds that have it.
///
/// Their order matters: simultaneous steps are injected in it, and the last two classes look at the steps of
/// those before them.
const CLASSES: &[Class] = &[
    Class::new("partial cuts", 50, partial_cut),
    Class::new("lost connections", 30, lost_connections),
    Class::new("shattered networks", 30, shattered_network),
    Class::new("flapping", 20, flapping_node),
    Class::new("stranded leaders", 50, stranded_leaders),
    Class::new("deaf followers", 35, deaf_follower),
    Class::new("bad ways", 50, bad_links),
    Class::new("slow nodes", 30, slow_node),
    Class::new("crash loops", 35, crash_loop),
    Class::new("crashes at files", 35, crashes_at_files),
    Class::new("blinking leaders", 35, blinking_leaders),
    Class::new("late disks", 30, late_disks),
    Class::new("hanging leaders", 30, hanging_leaders),
    Class::new("full disks", 10, full_disk),
    Class::new("damaged disks", 30, damaged_disk),
    Class::new("stalled followers", 30, stalled_followers),
    Class::new("restarted followers", 40, restarted_followers),
    Class::new("damaged archives", 20, damaged_archives),
    Class::new("cornered leaders", 35, cornered_leader),
];

/// How long a stranded leader receives nothing: long enough for the others to elect a new one, but below the
/// two-second timeout of its connections, so that they still deliver the delayed messages.
const STRANDED_MS: RangeInclusive<u64> = 900..=1_400;

/// How long a leader is cornered: somewhat longer than the time allowed for an undisturbed majority to commit
/// one write.
const CORNERED_MS: RangeInclusive<u64> = 10_500..=14_000;

/// How long all nodes are isolated: each range exceeds one of the two request timeouts that seeds use.
const SHATTERED_MS: [RangeInclusive<u64>; 2] = [1_200..=2_500, 10_500..=13_000];

/// Ranges for the maximum sync latency: below the leader lease, above it, and above the append timeout.
const LATE_MS: [RangeInclusive<u64>; 3] = [50..=350, 350..=1_000, 1_000..=4_000];

/// How long a leader's disk hangs: longer than the leader is isolated.
const HANGS_MS: RangeInclusive<u64> = 1_700..=4_000;

/// How long all followers pause: around each of the two request timeouts that seeds use.
const STALLS_MS: [RangeInclusive<u64>; 3] = [500..=3_000, 900..=1_500, 8_000..=13_000];

/// How long the other followers pause while one shuts down: longer than that one waits for its pending
/// requests.
const RESTARTED_MS: RangeInclusive<u64> = 3_000..=4_900;

/// Adds this seed's extra faults to a plan.
pub(super) fn add_to(plan: &mut Plan, seed: u64, bounds: Bounds) {
    if bounds.nodes < 3 {
        return;
    }

    for class in CLASSES {
        class.add_to(plan, seed, "faults", bounds);
    }
}

/// Cuts some links, so that nodes still reach each other through others.
fn partial_cut(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let at = bounds.draw_time(rng);
    let (node, other) = two_nodes(rng, bounds);
    let partition = match rng.below(3) {
        0 => Partition::Ring,
        1 => Partition::Bridge { node },
        _ => Partition::Cut { node, other },
    };

    plan.add(at, partition);
    plan.add(bounds.draw_after(rng, at, 500..=20_000), Ending::Heal);
}

fn lost_connections(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    for _ in 0..rng.within(1..=6) {
        let (node, other) = two_nodes(rng, bounds);
        plan.add(bounds.draw_time(rng), Fault::Lose { node, other });
    }
}

fn shattered_network(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let mut at = bounds.draw_time(rng);
    let lasts = rng.pick(&SHATTERED_MS).clone();

    // Each repetition is another chance to interrupt a request that the leader has accepted but not answered.
    for _ in 0..rng.within(1..=4) {
        let heals = at + rng.within(lasts.clone());
        if at < bounds.end_ms {
            plan.add(at, Partition::Shatter);
            plan.add(heals.min(bounds.end_ms), Ending::Heal);
        }
        at = heals + rng.within(1_500..=4_000);
    }
}

/// Cuts one node off briefly, several times.
fn flapping_node(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let node = one_node(rng, bounds);
    let mut at = bounds.draw_time(rng);

    for _ in 0..rng.within(3..=8) {
        plan.add(at.min(bounds.end_ms), Partition::around(node));
        plan.add(bounds.draw_after(rng, at, 100..=800), Ending::Heal);
        at += rng.within(1_000..=2_000);
    }
}

fn stranded_leaders(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let third_ms = (bounds.last_ms - bounds.start_ms) / 3;
    let series = Series {
        fault: |lasts_ms| Fault::StrandLeader { lasts_ms },
        first_ms: bounds.start_ms..=bounds.start_ms + third_ms,
        times: 2..=8,
        lasts_ms: STRANDED_MS,
        pause_ms: 1_500..=4_000,
    };
    series.add_to(plan, rng, bounds);
}

/// Lets a follower send but not receive. Its forwarded requests are committed and purged from the log before
/// it receives the entries, so its waiting clients are answered after a snapshot is installed.
fn deaf_follower(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let deaf = one_node(rng, bounds);
    let at = bounds.draw_time(rng);
    let purged = at + rng.within(500..=1_500);
    let heals = at + rng.within(2_500..=4_000);
    if heals >= bounds.end_ms {
        return;
    }

    for other in (1..=bounds.nodes).filter(|other| *other != deaf) {
        let cut = Partition::OneWay {
            from: other,
            to: deaf,
        };
        plan.add(at, cut.clone());
        plan.add(purged, Order::Snapshot { node: other });
        plan.add(heals, Fault::from(cut).ends());
    }

    // Sometimes the follower crashes while it installs that snapshot.
    if rng.chance(PerMillion::percent(50)) {
        plan.add(heals, Fault::CrashAtFile { node: deaf });
    }
}

fn bad_links(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    for _ in 0..rng.within(1..=3) {
        let (from, to) = two_nodes(rng, bounds);
        let kind = *rng.pick(&[LinkKind::Slow, LinkKind::Lossy, LinkKind::Breaking]);
        let at = bounds.draw_time(rng);
        let until = rng.within(at..=bounds.end_ms);

        plan.add(at, Fault::Link { from, to, kind });
        plan.add(until, Ending::GoodLink { from, to });
    }
}

fn slow_node(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let node = one_node(rng, bounds);
    let at = bounds.draw_time(rng);
    let until = rng.within(at..=bounds.end_ms);

    plan.add(at, Fault::SlowNode { node });
    plan.add(until, Ending::QuickNode { node });
}

/// Crashes either the same node each time or a random one, and restarts it before its peers time out.
fn crash_loop(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let mut node = one_node(rng, bounds);
    let mut at = bounds.draw_time(rng);
    let vary_node = rng.chance(PerMillion::percent(50));

    for _ in 0..rng.within(3..=6) {
        if vary_node {
            node = one_node(rng, bounds);
        }
        let loss = *rng.pick(&[None, Some(Loss::Everything), Some(Loss::Some)]);
        plan.add(at.min(bounds.end_ms), Fault::crash(node, loss));
        plan.add(bounds.draw_after(rng, at, 1..=300), Ending::Start { node });
        at += rng.within(200..=2_000);
    }
}

fn crashes_at_files(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let mut at = bounds.draw_time(rng);
    for _ in 0..rng.within(2..=6) {
        let node = one_node(rng, bounds);
        plan.add(at.min(bounds.last_ms), Fault::CrashAtFile { node });

        // File operations are rare otherwise, so force a snapshot.
        if rng.chance(PerMillion::percent(50)) {
            plan.add(at.min(bounds.last_ms), Order::Snapshot { node });
        }
        at += rng.within(200..=5_000);
    }
}

fn blinking_leaders(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let mut at = bounds.draw_time(rng);
    for _ in 0..rng.within(2..=6) {
        let down_ms = rng.within(1..=400);
        plan.add(at.min(bounds.end_ms), Fault::BlinkLeader { lasts_ms: down_ms });
        at += rng.within(500..=3_000);
    }
}

/// Slows down every sync of some or all nodes for a while.
fn late_disks(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let latency_ms = rng.pick(&LATE_MS).clone();
    let at = bounds.draw_time(rng);
    let late_count = rng.within(1..=bounds.nodes);
    let mut ids: Vec<u64> = (1..=bounds.nodes).collect();
    rng.shuffle(&mut ids);
    let recovers = bounds.draw_after(rng, at, 3_000..=15_000);

    for node in ids.into_iter().take(late_count as usize) {
        let sync_ms = rng.within(latency_ms.clone());
        plan.add(at, Fault::LateDisk { node, sync_ms });
        plan.add(recovers, Ending::QuickDisk { node });
    }
}

fn hanging_leaders(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let series = Series {
        fault: |lasts_ms| Fault::HangLeader { lasts_ms },
        first_ms: bounds.start_ms..=bounds.last_ms,
        times: 1..=3,
        lasts_ms: HANGS_MS,
        pause_ms: 1_500..=6_000,
    };
    series.add_to(plan, rng, bounds);
}

fn full_disk(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let node = one_node(rng, bounds);
    let at = bounds.draw_time(rng);
    let until = bounds.draw_after(rng, at, 1_000..=10_000);

    plan.add(at, Fault::FullDisk { node });
    plan.add(until, Ending::FreeDisk { node });
}

fn damaged_disk(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let (node, other) = two_nodes(rng, bounds);
    let at = bounds.draw_time(rng);
    let damage = match rng.below(6) {
        0 | 5 => Fault::Rot { node },
        1 => Fault::Latent { node },
        2 => Fault::Misdirect { node },
        3 => Fault::EmptyDisk { node },
        _ => Fault::WrongDisk { node, other },
    };
    plan.add(at, damage);

    // Damage is detected when the disk is read, so restart the process.
    let killed = bounds.draw_after(rng, at, 0..=5_000);
    plan.add(killed, Fault::crash(node, None));
    plan.add(bounds.draw_after(rng, killed, 1..=3_000), Ending::Start { node });
}

fn stalled_followers(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let mut at = bounds.draw_time(rng);
    for _ in 0..rng.within(1..=4) {
        let stall = rng.pick(&STALLS_MS).clone();
        let ms = rng.within(stall).min(bounds.end_ms.saturating_sub(at));
        if ms > 0 {
            plan.add(at, Fault::StallFollowers { lasts_ms: ms });
        }
        at += ms + rng.within(2_000..=6_000);
    }
}

fn restarted_followers(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let series = Series {
        fault: |lasts_ms| Fault::RestartFollower { lasts_ms },
        first_ms: bounds.start_ms..=bounds.last_ms,
        times: 1..=3,
        lasts_ms: RESTARTED_MS,
        pause_ms: 2_000..=6_000,
    };
    series.add_to(plan, rng, bounds);
}

fn damaged_archives(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    // A node whose archive can't be repaired may halt permanently. The cluster tolerates only one such loss.
    if !plan.damaged().is_empty() {
        return;
    }

    // With five nodes, two can lose a file and still fetch it from the rest. The pair is chosen so that each
    // asks the other either first or last.
    let both = bounds.nodes >= 5 && rng.chance(PerMillion::percent(50));
    let (node, other) = if both {
        *rng.pick(&[(1, 2), (bounds.nodes - 1, bounds.nodes)])
    } else {
        two_nodes(rng, bounds)
    };

    // Nothing is archived before clients have worked for a while.
    let from = bounds.start_ms + (bounds.last_ms - bounds.start_ms) / 4;
    for _ in 0..rng.within(2..=5) {
        let at = rng.within(from..=bounds.last_ms);
        plan.add(at, Fault::DamageArchive { node });
        if both {
            plan.add(at, Fault::DamageArchive { node: other });
        }

        // Data that was already read is cached, so most of it is read again only after a restart.
        if rng.chance(PerMillion::percent(70)) {
            let loss = *rng.pick(&[None, Some(Loss::Some)]);
            let killed = bounds.draw_after(rng, at, 0..=3_000);
            plan.add(killed, Fault::crash(node, loss));
            plan.add(bounds.draw_after(rng, killed, 1..=3_000), Ending::Start { node });
        }
    }
}

fn cornered_leader(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let lasts = rng.within(CORNERED_MS);
    let until = bounds.start_ms + lasts;
    if bounds.nodes < 4 || until > bounds.end_ms {
        return;
    }

    // The majority's recovery can be checked only if no other fault hinders it, so usually drop all earlier
    // steps, provided that the plan still has a crash.
    let is_later_crash =
        |(at, step): &(u64, Step)| *at >= until && matches!(step, Step::Inject(Fault::Crash { .. }));
    if plan.steps.iter().any(is_later_crash) && rng.chance(PerMillion::percent(70)) {
        plan.steps.retain(|(at, _)| *at >= until);
    }
    plan.add(bounds.start_ms, Fault::CornerLeader { lasts_ms: lasts });
}

/// A fault that is repeated with pauses in between.
struct Series {
    /// Builds the fault from its duration.
    fault: fn(u64) -> Fault,
    /// When it is first injected.
    first_ms: RangeInclusive<u64>,
    times: RangeInclusive<u64>,
    lasts_ms: RangeInclusive<u64>,
    pause_ms: RangeInclusive<u64>,
}

impl Series {
    /// Adds the repetitions, except those that would last beyond the fault phase.
    fn add_to(self, plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
        let mut at = rng.within(self.first_ms);
        for _ in 0..rng.within(self.times) {
            let ms = rng.within(self.lasts_ms.clone());
            if at + ms < bounds.end_ms {
                plan.add(at, (self.fault)(ms));
            }
            at += ms + rng.within(self.pause_ms.clone());
        }
    }
}

/// Draws two distinct nodes.
fn two_nodes(rng: &mut Rng, bounds: Bounds) -> (u64, u64) {
    let first = bounds.draw_node(rng);
    let distance = rng.within(1..=bounds.nodes - 1);
    let second = 1 + (first - 1 + distance) % bounds.nodes;
    debug_assert_ne!(first, second, "the distance is less than the number of nodes");
    (first, second)
}

/// Draws one node. Unlike [`Bounds::draw_node`], it takes two numbers from the stream, and saved seeds depend
/// on that.
fn one_node(rng: &mut Rng, bounds: Bounds) -> u64 {
    let (node, _) = two_nodes(rng, bounds);
    node
}
