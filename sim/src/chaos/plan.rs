//! The fault plan: which fault hits which node and when, derived from the seed before the run.
//!
//! Each fault has a duration, and all end by [`FaultPlan::quiet_from_ms`]. The leader isn't known in advance, so a fault can
//! target "the leader".

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;

use crate::support::rng::{PerMillion, Rng};

/// A kind of faults, as `--faults` names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FaultClass {
    /// kill -9 of one, the leader, or all.
    Kill,
    /// SIGSTOP, and SIGCONT some time later.
    Stop,
    /// What a proxy between the nodes can do to connections.
    Proxy,
    /// Nodes in network namespaces: cuts and loss of packets by nftables.
    Netns,
    /// Disks of their own that lose what was not synced.
    Powercut,
    /// Syncs that fail or take long.
    Fsync,
    /// Disks without room.
    Fulldisk,
    /// Clocks that jump.
    Clock,
}

impl FaultClass {
    pub(super) const ALL: [FaultClass; 8] = [
        FaultClass::Kill,
        FaultClass::Stop,
        FaultClass::Proxy,
        FaultClass::Netns,
        FaultClass::Powercut,
        FaultClass::Fsync,
        FaultClass::Fulldisk,
        FaultClass::Clock,
    ];

    /// Reads names, and whether they were "all".
    pub(super) fn parse(names: &[String]) -> Result<(Vec<FaultClass>, bool), String> {
        if names.iter().any(|name| name == "all") {
            return Ok((Self::ALL.to_vec(), true));
        }
        let mut chosen = BTreeSet::new();
        for name in names {
            let found = Self::ALL.into_iter().find(|class| class.to_string() == *name);
            chosen.insert(found.ok_or_else(|| {
                let known: Vec<String> = Self::ALL.iter().map(FaultClass::to_string).collect();
                format!("--faults {name}: expected all, or some of {}", known.join(","))
            })?);
        }
        Ok((chosen.into_iter().collect(), false))
    }
}

impl fmt::Display for FaultClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FaultClass::Kill => "kill",
            FaultClass::Stop => "stop",
            FaultClass::Proxy => "proxy",
            FaultClass::Netns => "netns",
            FaultClass::Powercut => "powercut",
            FaultClass::Fsync => "fsync",
            FaultClass::Fulldisk => "fulldisk",
            FaultClass::Clock => "clock",
        })
    }
}

/// The nodes that a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// This node.
    Node(u64),
    /// Whoever leads by then.
    Leader,
    /// Every node.
    All,
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Node(id) => write!(f, "n{id}"),
            Target::Leader => f.write_str("the leader"),
            Target::All => f.write_str("every node"),
        }
    }
}

/// A fault of the links between nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LinkFault {
    /// These links, from the first to the second, carry nothing.
    Cut(BTreeSet<(u64, u64)>),
    /// The leader's links, both ways.
    IsolateLeader,
    /// So many milliseconds more from the first to the second.
    Delay(u64, u64, u64),
    /// So many bytes a second from the first to the second.
    Slow(u64, u64, u64),
    /// Connections of the first to the second are refused.
    Refuse(u64, u64),
    /// What is under way between two breaks, after so many more bytes.
    Reset(u64, u64, u64),
    /// So many of a hundred packets to this node are lost.
    Loss(u64, u64),
}

impl fmt::Display for LinkFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LinkFault::Cut(links) => {
                f.write_str("cut:")?;
                links
                    .iter()
                    .try_for_each(|(from, to)| write!(f, " n{from}>n{to}"))
            }
            LinkFault::IsolateLeader => f.write_str("the leader is cut off"),
            LinkFault::Delay(from, to, ms) => write!(f, "n{from}>n{to} delays by {ms} ms"),
            LinkFault::Slow(from, to, rate) => write!(f, "n{from}>n{to} carries {rate} bytes/s"),
            LinkFault::Refuse(from, to) => write!(f, "n{to} refuses connections from n{from}"),
            LinkFault::Reset(a, b, bytes) => {
                write!(f, "connections between n{a} and n{b} reset within {bytes} bytes")
            }
            LinkFault::Loss(node, percent) => write!(f, "n{node} loses {percent} % of its packets"),
        }
    }
}

/// A temporary fault of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeFault {
    /// kill -9, and a start behind it.
    Kill,
    /// SIGSTOP, and SIGCONT behind it.
    Stop,
    /// The power of its machine fails.
    PowerCut,
    /// A sync fails, and the node must stop; behind that it is started.
    FailSync,
    /// Each sync takes so many milliseconds longer.
    SlowSync(u64),
    /// Its disk has no room left.
    FullDisk,
    /// Its clock is so many milliseconds ahead.
    Clock(i64),
}

impl fmt::Display for NodeFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeFault::Kill => f.write_str("kill -9"),
            NodeFault::Stop => f.write_str("SIGSTOP"),
            NodeFault::PowerCut => f.write_str("a power cut"),
            NodeFault::FailSync => f.write_str("a failing sync"),
            NodeFault::SlowSync(by) => write!(f, "syncs that take {by} ms longer"),
            NodeFault::FullDisk => f.write_str("a full disk"),
            NodeFault::Clock(ahead) => write!(f, "a clock that jumps by {ahead} ms"),
        }
    }
}

/// One fault of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PlannedFault {
    /// To nodes.
    Node(Target, NodeFault),
    /// To their links.
    Link(LinkFault),
}

/// What happens when.
#[derive(Clone, Debug)]
pub(super) struct FaultPlan {
    /// In order of time: at which millisecond of the run, what, and for how many.
    pub(super) steps: Vec<(u64, PlannedFault, u64)>,
    /// Nothing goes wrong from here on.
    pub(super) quiet_from_ms: u64,
}

impl FaultPlan {
    /// Draws faults of these classes for nodes 1 to `nodes`.
    pub(super) fn draw(
        seed: u64,
        nodes: u64,
        from_ms: u64,
        quiet_from_ms: u64,
        classes: &[FaultClass],
    ) -> Self {
        let rng = &mut Rng::fork(seed, "chaos");
        let mut steps = Vec::new();
        // The community is founded in peace.
        let mut at = from_ms + rng.within(2_000..=4_000);
        let mut turn = Vec::new();
        while at < quiet_from_ms && !classes.is_empty() {
            // Each class in turn, in an order drawn anew: a short run has them all.
            if turn.is_empty() {
                turn.extend(classes);
                rng.shuffle(&mut turn);
            }
            let (fault, lasts) = fault(rng, turn.pop().unwrap_or(FaultClass::Kill), nodes);
            let ms = rng.within(lasts).min(quiet_from_ms - at);
            steps.push((at, fault, ms));
            at += rng.within(300..=4_000);
        }
        FaultPlan { steps, quiet_from_ms }
    }
}

/// A fault of this class, and how many milliseconds it may last.
fn fault(rng: &mut Rng, class: FaultClass, nodes: u64) -> (PlannedFault, RangeInclusive<u64>) {
    // How often it strikes all at once, in percent.
    let (what, all, lasts) = match class {
        FaultClass::Kill => (NodeFault::Kill, 12, 0..=8_000),
        FaultClass::Stop => (NodeFault::Stop, 5, 50..=6_000),
        FaultClass::Powercut => (NodeFault::PowerCut, 25, 0..=5_000),
        FaultClass::Fsync if rng.chance(PerMillion::percent(50)) => (NodeFault::FailSync, 0, 0..=4_000),
        FaultClass::Fsync => (NodeFault::SlowSync(rng.within(20..=400)), 0, 1_000..=6_000),
        FaultClass::Fulldisk => (NodeFault::FullDisk, 5, 2_000..=8_000),
        FaultClass::Clock => {
            let jumps = [-3_600_000, -5_000, -300, 300, 5_000, 3_600_000];
            (NodeFault::Clock(*rng.pick(&jumps)), 10, 500..=10_000)
        }
        FaultClass::Proxy | FaultClass::Netns => {
            let link_fault = match class {
                FaultClass::Proxy => through_proxy(rng, nodes),
                _ if rng.chance(PerMillion::percent(35)) => {
                    LinkFault::Loss(rng.within(1..=nodes), rng.within(5..=30))
                }
                _ => cut(rng, nodes),
            };
            return (PlannedFault::Link(link_fault), 500..=10_000);
        }
    };
    let target = if rng.chance(PerMillion::percent(all)) {
        Target::All
    } else if rng.chance(PerMillion::percent(35)) {
        Target::Leader
    } else {
        Target::Node(rng.within(1..=nodes))
    };
    (PlannedFault::Node(target, what), lasts)
}

fn through_proxy(rng: &mut Rng, nodes: u64) -> LinkFault {
    let from = rng.within(1..=nodes);
    let to = other(rng, nodes, from);
    match rng.below(10) {
        0 => LinkFault::Delay(from, to, rng.within(20..=800)),
        1 => LinkFault::Slow(from, to, rng.within(2_000..=200_000)),
        2 => LinkFault::Refuse(from, to),
        3 | 4 => LinkFault::Reset(from, to, rng.within(0..=300)),
        _ => cut(rng, nodes),
    }
}

fn other(rng: &mut Rng, nodes: u64, than: u64) -> u64 {
    if nodes < 2 {
        return than;
    }
    1 + (than - 1 + rng.within(1..=nodes - 1)) % nodes
}

/// Any of the shapes in which networks fall apart.
fn cut(rng: &mut Rng, nodes: u64) -> LinkFault {
    let all: Vec<u64> = (1..=nodes).collect();
    let pairs = |apart: &dyn Fn(u64, u64) -> bool| {
        let pairs = all.iter().flat_map(|&a| all.iter().map(move |&b| (a, b)));
        LinkFault::Cut(pairs.filter(|&(a, b)| a != b && apart(a, b)).collect())
    };
    match rng.below(5) {
        0 => LinkFault::IsolateLeader,
        1 => {
            let from = rng.within(1..=nodes);
            let to = other(rng, nodes, from);
            pairs(&|a, b| (a, b) == (from, to))
        }
        // Each talks to its neighbours alone.
        2 => pairs(&|a, b| !matches!(a.abs_diff(b), 1) && a.abs_diff(b) != nodes - 1),
        // One node is the only way between two halves.
        3 => {
            let bridge = rng.within(1..=nodes);
            let half = |node: u64| node <= nodes / 2;
            pairs(&|a, b| a != bridge && b != bridge && half(a) != half(b))
        }
        _ => {
            let mut ids = all.clone();
            rng.shuffle(&mut ids);
            let side = usize::try_from(rng.within(1..=(nodes / 2).max(1))).unwrap_or(1);
            let side: BTreeSet<u64> = ids.into_iter().take(side).collect();
            pairs(&|a, b| side.contains(&a) != side.contains(&b))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_one_plan_and_plans_end_in_time() {
        for seed in 0..200 {
            let draw = || FaultPlan::draw(seed, 5, 1_000, 61_000, &FaultClass::ALL);
            let plan = draw();
            assert_eq!(plan.steps, draw().steps);
            assert!(plan.steps.is_sorted_by_key(|(at, ..)| *at));
            for (at, fault, ms) in &plan.steps {
                let in_time = *at >= 3_000 && at + ms <= plan.quiet_from_ms;
                assert!(in_time, "seed {seed}: {fault:?} at {at}");
            }
        }
    }

    #[test]
    fn only_what_was_asked_for_is_drawn_and_all_of_it_within_half_a_minute() {
        for seed in 0..100 {
            let plan = FaultPlan::draw(seed, 3, 0, 30_000, &[FaultClass::Kill, FaultClass::Netns]);
            let is_kill = |fault: &PlannedFault| matches!(fault, PlannedFault::Node(_, NodeFault::Kill));
            let kills = plan.steps.iter().filter(|(_, fault, _)| is_kill(fault)).count();
            // All else needs a proxy.
            let is_weather = |fault: &PlannedFault| match fault {
                PlannedFault::Link(of) => {
                    matches!(
                        of,
                        LinkFault::Cut(_) | LinkFault::IsolateLeader | LinkFault::Loss(..)
                    )
                }
                PlannedFault::Node(..) => false,
            };
            let link_fault = plan
                .steps
                .iter()
                .filter(|(_, fault, _)| is_weather(fault))
                .count();
            assert_eq!(kills + link_fault, plan.steps.len(), "seed {seed}");
            assert!(kills > 0 && kills.abs_diff(link_fault) <= 1, "seed {seed}");
            assert_eq!(plan.steps.iter().filter(|(at, ..)| *at >= 30_000).count(), 0);
        }
        assert!(FaultPlan::draw(1, 3, 0, 30_000, &[]).steps.is_empty());
    }

    #[test]
    fn every_shape_is_drawn_and_no_node_is_cut_from_itself() {
        let rng = &mut Rng::new(1);
        let mut one_way = 0;
        for _ in 0..500 {
            if let LinkFault::Cut(links) = cut(rng, 5) {
                assert!(
                    links
                        .iter()
                        .all(|(a, b)| a != b && (1..=5).contains(a) && (1..=5).contains(b))
                );
                one_way += usize::from(links.len() == 1);
            }
        }
        assert!((50..200).contains(&one_way), "{one_way} of 500");
        // One node has nobody to be cut off from.
        for _ in 0..100 {
            assert!(!matches!(cut(rng, 1), LinkFault::Cut(links) if !links.is_empty()));
        }
    }

    #[test]
    fn names_are_read_and_wrong_ones_named() {
        let names = |list: &[&str]| list.iter().map(|&name| name.to_owned()).collect::<Vec<_>>();
        assert_eq!(
            FaultClass::parse(&names(&["stop", "kill"])),
            Ok((vec![FaultClass::Kill, FaultClass::Stop], false))
        );
        assert_eq!(
            FaultClass::parse(&names(&["all"])),
            Ok((FaultClass::ALL.to_vec(), true))
        );
        let error = FaultClass::parse(&names(&["kil"])).expect_err("it is none");
        assert!(error.contains("kil:") && error.contains("powercut"), "{error}");
    }
}
