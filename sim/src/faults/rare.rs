//! Generates the rarer fault classes. Each has its own random stream, so adding a class doesn't change the others.

use std::ops::RangeInclusive;

use super::{Fault, LinkKind, Plan};
use crate::faults::Loss;
use crate::support::rng::{PerMillion, Rng};

/// Adds this seed's rare faults to a plan.
pub(super) fn add_to(plan: &mut Plan, seed: u64, nodes: u64, start_ms: u64, end_ms: u64) {
    if nodes < 3 {
        return;
    }
    let draw = |class: &str, percent: u32, add: &mut dyn FnMut(&mut Rng)| {
        let rng = &mut Rng::fork(seed, &format!("faults of class {class}"));
        if rng.chance(PerMillion::percent(percent)) {
            add(rng);
        }
    };
    let last = end_ms.saturating_sub(1).max(start_ms);
    let steps = &mut plan.steps;
    draw("partial cuts", 50, &mut |rng| {
        let at = rng.within(start_ms..=last);
        let (a, b) = two_nodes(rng, nodes);
        let fault = match rng.below(3) {
            0 => Fault::Ring,
            1 => Fault::Bridge(a),
            _ => Fault::Cut(a, b),
        };
        steps.push((at, fault));
        steps.push(((at + rng.within(500..=20_000)).min(end_ms), Fault::Heal));
    });
    draw("lost connections", 30, &mut |rng| {
        for _ in 0..rng.within(1..=6) {
            let (a, b) = two_nodes(rng, nodes);
            steps.push((rng.within(start_ms..=last), Fault::Lose(a, b)));
        }
    });
    draw("shattered networks", 30, &mut |rng| {
        let mut at = rng.within(start_ms..=last);
        let lasts = rng.pick(&SHATTERED_MS).clone();
        // Each repetition is another chance to interrupt a request that the leader has accepted but not answered.
        for _ in 0..rng.within(1..=4) {
            let heals = at + rng.within(lasts.clone());
            if at < end_ms {
                steps.push((at, Fault::Shatter));
                steps.push((heals.min(end_ms), Fault::Heal));
            }
            at = heals + rng.within(1_500..=4_000);
        }
    });
    draw("flapping", 20, &mut |rng| {
        let (a, _) = two_nodes(rng, nodes);
        let mut at = rng.within(start_ms..=last);
        for _ in 0..rng.within(3..=8) {
            steps.push((at.min(end_ms), Fault::Partition([a].into())));
            steps.push(((at + rng.within(100..=800)).min(end_ms), Fault::Heal));
            at += rng.within(1_000..=2_000);
        }
    });
    draw("stranded leaders", 50, &mut |rng| {
        let first = start_ms..=start_ms + (last - start_ms) / 3;
        repeated(rng, first, 2..=8, STRANDED_MS, 1_500..=4_000, end_ms, |at, ms| {
            steps.push((at, Fault::StrandLeader(ms)));
        });
    });
    draw("deaf followers", 35, &mut |rng| {
        // The follower's forwarded requests are committed and purged from the log before it receives the entries, so its waiting
        // clients are answered after a snapshot is installed.
        let (deaf, _) = two_nodes(rng, nodes);
        let at = rng.within(start_ms..=last);
        let (purged, heals) = (at + rng.within(500..=1_500), at + rng.within(2_500..=4_000));
        if heals < end_ms {
            for other in (1..=nodes).filter(|other| *other != deaf) {
                steps.push((at, Fault::OneWay(other, deaf)));
                steps.push((purged, Fault::Snapshot(other)));
                steps.push((heals, Fault::OneWay(other, deaf).ends()));
            }
            // Sometimes the follower crashes while it installs that snapshot.
            if rng.chance(PerMillion::percent(50)) {
                steps.push((heals, Fault::CrashAtFile(deaf)));
            }
        }
    });
    draw("bad ways", 50, &mut |rng| {
        for _ in 0..rng.within(1..=3) {
            let (from, to) = two_nodes(rng, nodes);
            let kind = *rng.pick(&[LinkKind::Slow, LinkKind::Lossy, LinkKind::Breaking]);
            let at = rng.within(start_ms..=last);
            steps.push((at, Fault::Link(from, to, kind)));
            steps.push((rng.within(at..=end_ms), Fault::Link(from, to, LinkKind::Good)));
        }
    });
    draw("slow nodes", 30, &mut |rng| {
        let (node, _) = two_nodes(rng, nodes);
        let at = rng.within(start_ms..=last);
        steps.push((at, Fault::SlowNode(node, true)));
        steps.push((rng.within(at..=end_ms), Fault::SlowNode(node, false)));
    });
    draw("crash loops", 35, &mut |rng| {
        let (mut node, _) = two_nodes(rng, nodes);
        let mut at = rng.within(start_ms..=last);
        // Crash either the same node each time or a random one, and restart it before its peers time out.
        let vary_node = rng.chance(PerMillion::percent(50));
        for _ in 0..rng.within(3..=6) {
            if vary_node {
                (node, _) = two_nodes(rng, nodes);
            }
            let loss = *rng.pick(&[None, Some(Loss::Everything), Some(Loss::Some)]);
            steps.push((at.min(end_ms), Fault::crash(node, loss)));
            steps.push(((at + rng.within(1..=300)).min(end_ms), Fault::Start(node)));
            at += rng.within(200..=2_000);
        }
    });
    draw("crashes at files", 35, &mut |rng| {
        let mut at = rng.within(start_ms..=last);
        for _ in 0..rng.within(2..=6) {
            let (node, _) = two_nodes(rng, nodes);
            steps.push((at.min(last), Fault::CrashAtFile(node)));
            // File operations are rare otherwise, so force a snapshot.
            if rng.chance(PerMillion::percent(50)) {
                steps.push((at.min(last), Fault::Snapshot(node)));
            }
            at += rng.within(200..=5_000);
        }
    });
    draw("blinking leaders", 35, &mut |rng| {
        let mut at = rng.within(start_ms..=last);
        for _ in 0..rng.within(2..=6) {
            steps.push((at.min(end_ms), Fault::BlinkLeader(rng.within(1..=400))));
            at += rng.within(500..=3_000);
        }
    });
    draw("late disks", 30, &mut |rng| {
        let ms = rng.pick(&LATE_MS).clone();
        let (at, late_count) = (rng.within(start_ms..=last), rng.within(1..=nodes));
        let mut ids: Vec<u64> = (1..=nodes).collect();
        rng.shuffle(&mut ids);
        let recovers = (at + rng.within(3_000..=15_000)).min(end_ms);
        for node in ids.into_iter().zip(0..late_count).map(|(node, _)| node) {
            steps.push((at, Fault::LateDisk(node, rng.within(ms.clone()))));
            steps.push((recovers, Fault::SlowDisk(node, false)));
        }
    });
    draw("hanging leaders", 30, &mut |rng| {
        repeated(
            rng,
            start_ms..=last,
            1..=3,
            HANGS_MS,
            1_500..=6_000,
            end_ms,
            |at, ms| {
                steps.push((at, Fault::HangLeader(ms)));
            },
        );
    });
    draw("full disks", 10, &mut |rng| {
        let (node, _) = two_nodes(rng, nodes);
        let at = rng.within(start_ms..=last);
        steps.push((at, Fault::FullDisk(node, true)));
        let free = (at + rng.within(1_000..=10_000)).min(end_ms);
        steps.push((free, Fault::FullDisk(node, false)));
    });
    draw("damaged disks", 30, &mut |rng| {
        let (node, other) = two_nodes(rng, nodes);
        let at = rng.within(start_ms..=last);
        let damage = match rng.below(6) {
            0 | 5 => Fault::Rot(node),
            1 => Fault::Latent(node),
            2 => Fault::Misdirect(node),
            3 => Fault::EmptyDisk(node),
            _ => Fault::WrongDisk(node, other),
        };
        steps.push((at, damage));
        // Damage is detected when the disk is read, so restart the process.
        let read = (at + rng.within(0..=5_000)).min(end_ms);
        steps.push((read, Fault::crash(node, None)));
        steps.push(((read + rng.within(1..=3_000)).min(end_ms), Fault::Start(node)));
    });
    draw("stalled followers", 30, &mut |rng| {
        let mut at = rng.within(start_ms..=last);
        for _ in 0..rng.within(1..=4) {
            let stall = rng.pick(&STALLS_MS).clone();
            let ms = rng.within(stall).min(end_ms.saturating_sub(at));
            if ms > 0 {
                steps.push((at, Fault::StallFollowers(ms)));
            }
            at += ms + rng.within(2_000..=6_000);
        }
    });
    draw("restarted followers", 40, &mut |rng| {
        repeated(
            rng,
            start_ms..=last,
            1..=3,
            RESTARTED_MS,
            2_000..=6_000,
            end_ms,
            |at, ms| {
                steps.push((at, Fault::RestartFollower(ms)));
            },
        );
    });
    // A node whose archive can't be repaired may halt permanently. The cluster tolerates only one such loss.
    let no_disk_damage = plan.damaged().is_empty();
    let steps = &mut plan.steps;
    draw("damaged archives", 20, &mut |rng| {
        if !no_disk_damage {
            return;
        }
        // With five nodes, two can lose a file and still fetch it from the rest. The pair is chosen so that each asks the other either
        // first or last.
        let both = nodes >= 5 && rng.chance(PerMillion::percent(50));
        let (node, other) = match both {
            true => *rng.pick(&[(1, 2), (nodes - 1, nodes)]),
            false => two_nodes(rng, nodes),
        };
        // Nothing is archived before clients have worked for a while.
        let from = start_ms + (last - start_ms) / 4;
        for _ in 0..rng.within(2..=5) {
            let at = rng.within(from..=last);
            steps.push((at, Fault::DamageArchive(node)));
            if both {
                steps.push((at, Fault::DamageArchive(other)));
            }
            // Data that was already read is cached, so most of it is read again only after a restart.
            if rng.chance(PerMillion::percent(70)) {
                let loss = *rng.pick(&[None, Some(Loss::Some)]);
                let read = (at + rng.within(0..=3_000)).min(end_ms);
                steps.push((read, Fault::crash(node, loss)));
                steps.push(((read + rng.within(1..=3_000)).min(end_ms), Fault::Start(node)));
            }
        }
    });
    draw("cornered leaders", 35, &mut |rng| {
        let lasts = rng.within(CORNERED_MS);
        if nodes < 4 || start_ms + lasts > end_ms {
            return;
        }
        // The majority's recovery can be checked only if no other fault hinders it, so usually drop all earlier steps, provided that
        // the plan still has a crash.
        let is_later = |(at, _): &(u64, Fault)| *at >= start_ms + lasts;
        let mut later = plan.steps.iter().filter(|step| is_later(step));
        let crashes = later.any(|(_, fault)| matches!(fault, Fault::Crash { .. }));
        if crashes && rng.chance(PerMillion::percent(70)) {
            plan.steps.retain(is_later);
        }
        plan.steps.push((start_ms, Fault::CornerLeader(lasts)));
    });
}

/// Repeats a fault `times` times, starting within `first_ms`. Skips repetitions that would last beyond `end_ms`.
fn repeated(
    rng: &mut Rng,
    first_ms: RangeInclusive<u64>,
    times: RangeInclusive<u64>,
    lasts_ms: RangeInclusive<u64>,
    pause_ms: RangeInclusive<u64>,
    end_ms: u64,
    mut inject: impl FnMut(u64, u64),
) {
    let mut at = rng.within(first_ms);
    for _ in 0..rng.within(times) {
        let ms = rng.within(lasts_ms.clone());
        if at + ms < end_ms {
            inject(at, ms);
        }
        at += ms + rng.within(pause_ms.clone());
    }
}

/// How long a stranded leader receives nothing: long enough for the others to elect a new one, but below the two-second timeout of its
/// connections, so that they still deliver the delayed messages.
const STRANDED_MS: RangeInclusive<u64> = 900..=1_400;

/// How long a leader is cornered: somewhat longer than the time allowed for an undisturbed majority to commit one write.
const CORNERED_MS: RangeInclusive<u64> = 10_500..=14_000;

/// How long all nodes are isolated: each range exceeds one of the two request timeouts that seeds use.
const SHATTERED_MS: [RangeInclusive<u64>; 2] = [1_200..=2_500, 10_500..=13_000];

/// Ranges for the maximum sync latency: below the leader lease, above it, and above the append timeout.
const LATE_MS: [RangeInclusive<u64>; 3] = [50..=350, 350..=1_000, 1_000..=4_000];

/// How long a leader's disk hangs: longer than the leader is isolated.
const HANGS_MS: RangeInclusive<u64> = 1_700..=4_000;

/// How long all followers pause: around each of the two request timeouts that seeds use.
const STALLS_MS: [RangeInclusive<u64>; 3] = [500..=3_000, 900..=1_500, 8_000..=13_000];

/// How long the other followers pause while one shuts down: longer than that one waits for its pending requests.
const RESTARTED_MS: RangeInclusive<u64> = 3_000..=4_900;

/// Draws two distinct nodes.
fn two_nodes(rng: &mut Rng, nodes: u64) -> (u64, u64) {
    let a = rng.within(1..=nodes);
    let b = 1 + (a - 1 + rng.within(1..=nodes - 1)) % nodes;
    (a, b)
}
