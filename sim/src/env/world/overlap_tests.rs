//! Every pair of overlapping faults is in force for the times that the scenario names, and for exactly those
//! that the report gives.
//!
//! Only the schedule runs here; no process is ever polled.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::inject::quality;
use super::{Setup, World};
use crate::env::clock::EPOCH_MS;
use crate::env::host::ip;
use crate::env::network::Quality;
use crate::faults::spans::Span;
use crate::faults::syntax::{self, TimedStep, WrittenStep};
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Ending, Fault, LineProperty, Partition, Plan, Step};
use crate::support::rng::PerMillion;
use crate::support::trace::{self, Origin};

const NODES: u64 = 4;
const DURATION_MS: u64 = 5_000;
/// Every fault and every part of one begins and ends at a multiple of this.
const TICK_MS: u64 = 50;
const SAMPLE_MS: u64 = 250;

/// The faults that last, all aimed at node 1, which is also the leader.
const FAULTS: &[&str] = &[
    "do = 'partition', nodes = [1]",
    "do = 'partition', nodes = ['leader']",
    "do = 'one-way', from = 2, to = 1",
    "do = 'cut', node = 1, other = 2",
    "do = 'ring'",
    "do = 'shatter'",
    "do = 'bridge', node = 2",
    "do = 'undiallable', node = 1",
    "do = 'isolate-leader'",
    "do = 'undiallable-leader'",
    "do = 'blink-leader'",
    "do = 'hang-leader'",
    "do = 'strand-leader'",
    "do = 'corner-leader'",
    "do = 'stall-followers'",
    "do = 'slow-link', from = 1, to = 2",
    "do = 'slow-link', from = 1, to = 2, by = '70ms'",
    "do = 'refuse', from = 1, to = 2",
    "do = 'lossy-link', from = 1, to = 2",
    "do = 'breaking-link', from = 'leader', to = 2",
    "do = 'round-trip', node = 1, by = '300ms'",
    "do = 'round-trip', node = 'leader', by = '20ms'",
    "do = 'packet-loss', node = 1, by = '1%'",
    "do = 'bandwidth', node = 1, by = '2Mbit/s'",
    "do = 'mtu', node = 1, by = '1400 bytes'",
    "do = 'tunnel-mtu', nodes = ['leader', 3], by = '600 bytes'",
    "do = 'kill', node = 1",
    "do = 'kill', node = 'leader'",
    "do = 'crash', node = 2",
    "do = 'power-cut', node = 1",
    "do = 'pause', node = 1",
    "do = 'slow-node', node = 1",
    "do = 'clock-jump', node = 1, by = '1h'",
    "do = 'newer-build', node = 1",
    "do = 'hang-disk', node = 1",
    "do = 'slow-disk', node = 1",
    "do = 'slow-disk', node = 1, by = '10s'",
    "do = 'slow-disk', node = 'leader', by = '1s'",
    "do = 'full-disk', node = 1",
    "do = 'empty-disk', node = 1",
    "do = 'wrong-disk', node = 1, other = 3",
    "do = 'lose-file', node = 1",
    "do = 'shorten-file', node = 1",
];

/// One way in which the world differs from a healthy one. Those without a node concern node 1, or its link to
/// node 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Cut(u64, u64),
    /// The node is down or paused.
    Still(u64),
    Undiallable,
    Refused,
    /// Node 3 is behind a tunnel.
    Tunnel,
    Link,
    Line(LineProperty),
    SlowNode,
    Clock,
    NewerBuild,
    HungDisk,
    StalledDisk,
    SlowDisk,
    FullDisk,
}

/// The effects in force, each with its nonzero value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Effects(BTreeMap<Effect, u64>);

impl Effects {
    /// Clock jumps add up, and any other value replaces an earlier one.
    fn add(&mut self, effect: Effect, value: impl Into<u64>) {
        let value = value.into();
        if value > 0 {
            let known = self.0.entry(effect).or_default();
            *known = value + if effect == Effect::Clock { *known } else { 0 };
        }
    }

    fn of(world: &World) -> Self {
        let (mut effects, net, host) = (Effects::default(), world.net(), &world.nodes()[0]);
        let (cuts, disk) = (net.cuts(), host.disk().faults());
        links().for_each(|(a, b)| effects.add(Effect::Cut(a, b), cuts.contains(&(ip(a), ip(b)))));
        for host in world.nodes() {
            effects.add(Effect::Still(host.id()), !host.is_awake(world.now_ms()));
        }
        for property in [
            LineProperty::RoundTrip,
            LineProperty::PacketLoss,
            LineProperty::Bandwidth,
            LineProperty::Mtu,
        ] {
            effects.add(Effect::Line(property), net.line(ip(1), property));
        }
        effects.add(Effect::Undiallable, !net.is_diallable(ip(1)));
        effects.add(Effect::Refused, !net.admits(ip(1), ip(2)));
        effects.add(Effect::Tunnel, net.loses_large_packets(ip(3)));
        effects.add(Effect::Link, badness(&net.quality(ip(1), ip(2))));
        effects.add(Effect::SlowNode, world.slow.contains(&1));
        effects.add(Effect::Clock, host.clock().now_ms() - EPOCH_MS - world.now_ms());
        effects.add(Effect::NewerBuild, host.is_newer());
        effects.add(Effect::HungDisk, host.disk().is_hung());
        effects.add(Effect::StalledDisk, disk.hangs_ms > 0);
        if disk.slow_sync != PerMillion::NEVER {
            effects.add(Effect::SlowDisk, *disk.slow_sync_ms.end());
        }
        effects.add(Effect::FullDisk, disk.capacity.is_some());
        effects
    }

    /// What a reader of the report takes to be in force.
    fn reported(spans: &[Span], at_ms: u64) -> Self {
        let mut effects = Effects::default();
        let current = spans.iter().filter(|span| span.lasts.contains(&at_ms));
        for fault in current.flat_map(|span| &span.faults) {
            links().for_each(|(a, b)| effects.add(Effect::Cut(a, b), cuts(fault, a, b)));
            match *fault {
                Fault::Crash { node, .. }
                | Fault::Pause { node, .. }
                | Fault::EmptyDisk { node }
                | Fault::WrongDisk { node, .. }
                | Fault::LoseFile { node, .. }
                | Fault::ShortenFile { node, .. } => effects.add(Effect::Still(node), true),
                Fault::StallFollowers { .. } => {
                    (2..=NODES).for_each(|node| effects.add(Effect::Still(node), true))
                }
                Fault::Undiallable { .. } | Fault::UndiallableLeader { .. } => {
                    effects.add(Effect::Undiallable, true)
                }
                Fault::Refuse { .. } => effects.add(Effect::Refused, true),
                Fault::Link { kind, .. } => effects.add(Effect::Link, badness(&quality(kind))),
                Fault::Line { property, value, .. } => effects.add(Effect::Line(property), value),
                Fault::TunnelMtu { .. } => effects.add(Effect::Tunnel, true),
                Fault::SlowNode { .. } => effects.add(Effect::SlowNode, true),
                Fault::Clock { by_ms, .. } => effects.add(Effect::Clock, by_ms.cast_unsigned()),
                Fault::NewerBuild { .. } => effects.add(Effect::NewerBuild, true),
                Fault::HangDisk { .. } => effects.add(Effect::HungDisk, true),
                Fault::HangLeader { .. } => effects.add(Effect::StalledDisk, true),
                Fault::SlowDisk { .. } => effects.add(Effect::SlowDisk, 200_u64),
                Fault::LateDisk { sync_ms, .. } => effects.add(Effect::SlowDisk, sync_ms),
                Fault::FullDisk { .. } => effects.add(Effect::FullDisk, true),
                _ => {}
            }
        }
        effects
    }
}

fn links() -> impl Iterator<Item = (u64, u64)> {
    let pairs = (1..=NODES).flat_map(|a| (1..=NODES).map(move |b| (a, b)));
    pairs.filter(|(a, b)| a != b)
}

/// Whether a fault cuts the link from `a` to `b`. The larger faults of the leader report their cuts one by
/// one.
fn cuts(fault: &Fault, a: u64, b: u64) -> bool {
    match fault {
        Fault::Partition(partition) => partition.links(&Vec::from_iter(1..=NODES)).contains(&(a, b)),
        Fault::IsolateLeader => a == 1 || b == 1,
        _ => false,
    }
}

/// A number that differs for each kind of link, and is 0 for a good one.
fn badness(link: &Quality) -> u64 {
    link.latency_ms.end() - Quality::default().latency_ms.end() + u64::from(link.loss.0 + link.reset.0)
}

fn read(fault: &str, at_ms: u64, lasts_ms: Option<u64>) -> Option<TimedStep> {
    let lasts = lasts_ms.map(|ms| format!(", for = '{ms}ms'")).unwrap_or_default();
    let text = format!("step = {{ at = '{at_ms}ms', {fault}{lasts} }}");
    let steps: BTreeMap<String, WrittenStep> = toml::from_str(&text).expect(&text);
    steps["step"].read(NODES, &BTreeSet::new()).ok()?.pop()
}

/// One world for all schedules, which also shows that each of them leaves nothing behind.
struct Stage {
    world: World,
    leader: Rc<Cell<u64>>,
}

impl Stage {
    fn new() -> Self {
        let leader = Rc::new(Cell::new(1));
        let current = Rc::clone(&leader);
        let world = World::new(Setup {
            seed: 1,
            nodes: NODES,
            node: Rc::new(|_| Box::pin(std::future::pending())),
            clients: None,
            leader: Rc::new(move || Some(current.get())),
            leader_of_change: Rc::new(|| None),
            new_key: Rc::new(|_| {}),
            plan: Plan::default(),
            rough: false,
        });
        let world = world.expect("a runtime");
        Stage { world, leader }
    }

    /// Plays the faults, with node 2 as the leader from `change_ms` on. Returns the effects at each sample,
    /// and the report's spans.
    fn play(&mut self, faults: &[&TimedStep], change_ms: u64) -> (Vec<Effects>, Vec<Span>) {
        let world = &mut self.world;
        let zero_ms = world.now_ms();
        let steps = syntax::steps(&Vec::from_iter(faults.iter().copied().cloned())).into_iter();
        let mut plan = Plan {
            steps: steps.map(|(at_ms, fault)| (zero_ms + at_ms, fault)).collect(),
            quiet_from_ms: zero_ms + DURATION_MS,
        };
        plan.finish(NODES);
        (world.plan, world.quiet_from_ms) = (plan.steps.into_iter().peekable(), plan.quiet_from_ms);
        trace::begin(None);
        timeline::begin();
        let mut samples = vec![Effects::default()];
        for ms in (TICK_MS..=DURATION_MS).step_by(TICK_MS as usize) {
            self.leader.set(1 + u64::from(ms >= change_ms));
            world.time.set(zero_ms + ms);
            trace::enter(zero_ms + ms, Origin::World);
            world.inject_due(zero_ms + ms).expect("a runtime");
            samples.extend(ms.is_multiple_of(SAMPLE_MS).then(|| Effects::of(world)));
        }
        trace::end();
        let mut left = samples.pop().expect("a sample at the end");
        // A clock that jumped without a duration stays shifted.
        let shift_ms = left.0.remove(&Effect::Clock).unwrap_or(0);
        world.nodes()[0].clock().jump(-shift_ms.cast_signed());
        assert_eq!(left, Effects::default(), "after {faults:?}");
        world.fault_log.clear();
        let mut recorded = timeline::end();
        // Without processes, nothing ever runs into these.
        recorded.events.retain(|event| {
            !matches!(
                &event.what,
                EventKind::Missed {
                    step: Step::Inject(
                        Fault::HangDisk { .. }
                            | Fault::FullDisk { .. }
                            | Fault::TunnelMtu { .. }
                            | Fault::Line { .. }
                    ),
                    ..
                }
            )
        });
        let mut spans = recorded.spans();
        for span in &mut spans {
            span.lasts = span.lasts.start - zero_ms..span.lasts.end - zero_ms;
        }
        (samples, spans)
    }

    /// Plays each fault of [`FAULTS`] that can be written with these times by itself.
    fn alone(&mut self, at_ms: u64, lasts_ms: Option<u64>) -> Vec<(&'static str, TimedStep, Vec<Effects>)> {
        let faults = FAULTS
            .iter()
            .filter_map(|text| Some((*text, read(text, at_ms, lasts_ms)?)));
        let played = faults.map(|(text, fault)| {
            let (samples, _) = self.play(&[&fault], u64::MAX);
            let has_effect = samples.iter().any(|effects| !effects.0.is_empty());
            assert_eq!(has_effect, at_ms < DURATION_MS, "{text}");
            (text, fault, samples)
        });
        played.collect()
    }
}

/// Plays every fault from 500 ms on together with every fault that begins later.
fn check_all_pairs(first_lasts_ms: Option<u64>, second_at_ms: u64, second_lasts_ms: Option<u64>) {
    let mut stage = Stage::new();
    let seconds = stage.alone(second_at_ms, second_lasts_ms);
    for (_, first, of_first) in stage.alone(500, first_lasts_ms) {
        for (text, second, of_second) in &seconds {
            let (samples, spans) = stage.play(&[&first, second], u64::MAX);
            // Such a fault waits for a leader that runs, or depends on which nodes do.
            let needs_nodes = text.contains("'leader'") || text.contains("corner");
            let is_changed = needs_nodes && is_any_down(&first);
            for (n, effects) in samples.iter().enumerate() {
                let at_ms = n as u64 * SAMPLE_MS;
                let reported = Effects::reported(&spans, at_ms);
                assert_eq!(
                    *effects, reported,
                    "at {at_ms} ms of {first:?} and {second:?}: {spans:?}"
                );
                let mut both = of_first[n].clone();
                of_second[n]
                    .0
                    .iter()
                    .for_each(|(effect, value)| both.add(*effect, *value));
                assert!(
                    is_changed || *effects == both,
                    "at {at_ms} ms of {first:?} and {second:?}: {effects:?}, expected {both:?}"
                );
            }
        }
    }
}

fn is_any_down(timed: &TimedStep) -> bool {
    let step = timed.step.effect();
    matches!(step, Step::Inject(Fault::BlinkLeader { .. }))
        || matches!(step.undone_by(), Some(Step::End(Ending::Start { .. })))
}

#[test]
fn a_short_fault_within_a_long_one() {
    check_all_pairs(Some(3_000), 1_000, Some(750));
}

#[test]
fn a_fault_that_outlasts_an_earlier_one() {
    check_all_pairs(Some(1_000), 1_000, Some(2_500));
}

#[test]
fn a_short_fault_within_one_that_has_no_end() {
    check_all_pairs(None, 1_000, Some(750));
}

#[test]
fn a_fault_that_has_no_end_begins_within_a_short_one() {
    check_all_pairs(Some(1_000), 1_000, None);
}

#[test]
fn a_fault_that_begins_at_the_very_end_is_undone() {
    check_all_pairs(Some(DURATION_MS - 500), DURATION_MS, None);
}

#[test]
fn every_fault_that_can_last_is_in_the_list() {
    let fields = ["", ", node = 1", ", node = 1, other = 2", ", from = 1, to = 2"];
    for name in syntax::names() {
        let faults = fields.map(|fields| read(&format!("do = '{name}'{fields}"), 0, Some(1)));
        let can_last = faults.iter().flatten().any(|timed| !timed.step.is_ending());
        let is_listed = FAULTS
            .iter()
            .any(|fault| fault.starts_with(&format!("do = '{name}'")));
        // Its restart needs a process. It pauses the other followers as `stall-followers` does.
        assert!(is_listed || !can_last || name == "restart-follower", "{name}");
    }
}

#[test]
fn nested_isolations_of_the_leader_each_end_on_their_own_node() {
    let [long, short] = [(500, 3_000), (1_000, 750)]
        .map(|(at_ms, lasts_ms)| read("do = 'isolate-leader'", at_ms, Some(lasts_ms)).expect("a fault"));
    let (samples, spans) = Stage::new().play(&[&long, &short], 1_000);
    let isolated = |node| vec![Fault::Partition(Partition::around(node))];
    assert_eq!(
        Vec::from_iter(spans.iter().map(|span| (span.lasts.clone(), span.faults.clone()))),
        [(500..3_500, isolated(1)), (1_000..1_750, isolated(2))]
    );
    for (n, effects) in samples.iter().enumerate() {
        assert_eq!(*effects, Effects::reported(&spans, n as u64 * SAMPLE_MS));
    }
}
