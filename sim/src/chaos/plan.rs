//! The fault plan: which fault hits which node and when, derived from the seed before the run.
//!
//! Each fault has a duration, and all end by [`FaultPlan::quiet_from_ms`]. The leader isn't known in advance, so a fault can
//! target "the leader".

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;

use crate::support::rng::{PerMillion, Rng};

/// A class of faults, as named in `--faults`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FaultClass {
    /// SIGKILL for one node, the leader, or all nodes.
    Kill,
    /// SIGSTOP, and SIGCONT some time later.
    Stop,
    /// Connection faults injected by a proxy between the nodes.
    Proxy,
    /// Cuts and packet loss injected by nftables, with the nodes in network namespaces.
    Netns,
    /// Power cuts, in which a node's own disk loses its unsynced data.
    Powercut,
    /// Syncs that fail or are slow.
    Fsync,
    /// Full disks.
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

    /// Parses the values of `--faults`. Returns the classes, and whether `all` was given.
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
    /// The node that is the leader when the fault is injected.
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
    /// These one-way links, given as `(from, to)`, drop all traffic.
    Cut(BTreeSet<(u64, u64)>),
    /// All links of the leader are cut in both directions.
    IsolateLeader,
    /// `(from, to, ms)`: the link has `ms` of extra latency.
    Delay(u64, u64, u64),
    /// `(from, to, rate)`: the link is limited to `rate` bytes per second.
    Slow(u64, u64, u64),
    /// `(from, to)`: connections from `from` to `to` are refused.
    Refuse(u64, u64),
    /// `(a, b, bytes)`: the open connections between the two nodes are reset after at most `bytes` more bytes.
    Reset(u64, u64, u64),
    /// `(node, percent)`: that percentage of the packets to the node is lost.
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
    /// The node gets SIGKILL, and is restarted later.
    Kill,
    /// The node gets SIGSTOP, and SIGCONT later.
    Stop,
    /// The node's machine loses power.
    PowerCut,
    /// A sync fails and the node must exit. It is restarted later.
    FailSync,
    /// Each sync takes this many milliseconds longer.
    SlowSync(u64),
    /// The node's disk is full.
    FullDisk,
    /// The node's clock is this many milliseconds ahead.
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
    /// A fault of one or more nodes.
    Node(Target, NodeFault),
    /// A fault of the links between nodes.
    Link(LinkFault),
}

/// The schedule of a run's faults.
#[derive(Clone, Debug)]
pub(super) struct FaultPlan {
    /// The faults in chronological order, as `(start_ms, fault, duration_ms)`. Times count from the start of the run.
    pub(super) steps: Vec<(u64, PlannedFault, u64)>,
    /// The time at which all faults have ended.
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
        // Leave the clients a few seconds without faults to set up the community.
        let mut at = from_ms + rng.within(2_000..=4_000);
        let mut round = Vec::new();
        while at < quiet_from_ms && !classes.is_empty() {
            // Each round uses every class once, in a new random order, so that even a short run has them all.
            if round.is_empty() {
                round.extend(classes);
                rng.shuffle(&mut round);
            }
            let (fault, lasts) = fault(rng, round.pop().unwrap_or(FaultClass::Kill), nodes);
            let ms = rng.within(lasts).min(quiet_from_ms - at);
            steps.push((at, fault, ms));
            at += rng.within(300..=4_000);
        }
        FaultPlan { steps, quiet_from_ms }
    }

    /// Moves each fault that only the proxy can inject to a link that ends at one of the `proxied` nodes.
    pub(super) fn aim_at(&mut self, proxied: &[u64], seed: u64, nodes: u64) {
        let rng = &mut Rng::fork(seed, "proxied links");
        for (_, fault, _) in &mut self.steps {
            if let PlannedFault::Link(
                LinkFault::Delay(from, to, _)
                | LinkFault::Slow(from, to, _)
                | LinkFault::Refuse(from, to)
                | LinkFault::Reset(from, to, _),
            ) = fault
                && !proxied.contains(to)
            {
                *to = *rng.pick(proxied);
                *from = other_node(rng, nodes, *to);
            }
        }
    }
}

/// Draws a fault of this class, and returns it with the range of its possible durations in milliseconds.
fn fault(rng: &mut Rng, class: FaultClass, nodes: u64) -> (PlannedFault, RangeInclusive<u64>) {
    // `all_percent` is the probability that the fault hits all nodes at once.
    let (what, all_percent, lasts) = match class {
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
                FaultClass::Proxy => proxy_fault(rng, nodes),
                _ if rng.chance(PerMillion::percent(35)) => {
                    LinkFault::Loss(rng.within(1..=nodes), rng.within(5..=30))
                }
                _ => cut(rng, nodes),
            };
            return (PlannedFault::Link(link_fault), 500..=10_000);
        }
    };
    let target = if rng.chance(PerMillion::percent(all_percent)) {
        Target::All
    } else if rng.chance(PerMillion::percent(35)) {
        Target::Leader
    } else {
        Target::Node(rng.within(1..=nodes))
    };
    (PlannedFault::Node(target, what), lasts)
}

fn proxy_fault(rng: &mut Rng, nodes: u64) -> LinkFault {
    let from = rng.within(1..=nodes);
    let to = other_node(rng, nodes, from);
    match rng.below(10) {
        0 => LinkFault::Delay(from, to, rng.within(20..=800)),
        1 => LinkFault::Slow(from, to, rng.within(2_000..=200_000)),
        2 => LinkFault::Refuse(from, to),
        3 | 4 => LinkFault::Reset(from, to, rng.within(0..=300)),
        _ => cut(rng, nodes),
    }
}

fn other_node(rng: &mut Rng, nodes: u64, except: u64) -> u64 {
    if nodes < 2 {
        return except;
    }
    1 + (except - 1 + rng.within(1..=nodes - 1)) % nodes
}

/// Draws a partition: an isolated leader, a single one-way link, a ring, a bridge, or two sides.
fn cut(rng: &mut Rng, nodes: u64) -> LinkFault {
    let all: Vec<u64> = (1..=nodes).collect();
    let pairs = |is_cut: &dyn Fn(u64, u64) -> bool| {
        let pairs = all.iter().flat_map(|&a| all.iter().map(move |&b| (a, b)));
        LinkFault::Cut(pairs.filter(|&(a, b)| a != b && is_cut(a, b)).collect())
    };
    match rng.below(5) {
        0 => LinkFault::IsolateLeader,
        1 => {
            let from = rng.within(1..=nodes);
            let to = other_node(rng, nodes, from);
            pairs(&|a, b| (a, b) == (from, to))
        }
        // In a ring, each node reaches only its two neighbours.
        2 => pairs(&|a, b| !matches!(a.abs_diff(b), 1) && a.abs_diff(b) != nodes - 1),
        // A bridge node is the only connection between two halves.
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
    fn a_seed_determines_the_plan_and_all_faults_end_in_time() {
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
    fn a_short_plan_has_all_requested_classes_and_no_others() {
        for seed in 0..100 {
            let plan = FaultPlan::draw(seed, 3, 0, 30_000, &[FaultClass::Kill, FaultClass::Netns]);
            let is_kill = |fault: &PlannedFault| matches!(fault, PlannedFault::Node(_, NodeFault::Kill));
            let kills = plan.steps.iter().filter(|(_, fault, _)| is_kill(fault)).count();
            // The other link faults need a proxy.
            let is_netns_fault = |fault: &PlannedFault| match fault {
                PlannedFault::Link(link) => {
                    matches!(
                        link,
                        LinkFault::Cut(_) | LinkFault::IsolateLeader | LinkFault::Loss(..)
                    )
                }
                PlannedFault::Node(..) => false,
            };
            let link_faults = plan
                .steps
                .iter()
                .filter(|(_, fault, _)| is_netns_fault(fault))
                .count();
            assert_eq!(kills + link_faults, plan.steps.len(), "seed {seed}");
            assert!(kills > 0 && kills.abs_diff(link_faults) <= 1, "seed {seed}");
            assert_eq!(plan.steps.iter().filter(|(at, ..)| *at >= 30_000).count(), 0);
        }
        assert!(FaultPlan::draw(1, 3, 0, 30_000, &[]).steps.is_empty());
    }

    #[test]
    fn the_proxys_faults_are_aimed_at_the_nodes_behind_it() {
        let mut plan = FaultPlan::draw(1, 5, 0, 600_000, &[FaultClass::Proxy]);
        plan.aim_at(&[2, 4], 1, 5);

        let mut targets = BTreeSet::new();
        for (_, fault, _) in plan.steps {
            if let PlannedFault::Link(
                LinkFault::Delay(from, to, _)
                | LinkFault::Slow(from, to, _)
                | LinkFault::Refuse(from, to)
                | LinkFault::Reset(from, to, _),
            ) = fault
            {
                assert_ne!(from, to);
                targets.insert(to);
            }
        }
        assert_eq!(targets, [2, 4].into());
    }

    #[test]
    fn one_way_cuts_are_drawn_and_no_node_is_cut_from_itself() {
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
        // A single node has no links to cut.
        for _ in 0..100 {
            assert!(!matches!(cut(rng, 1), LinkFault::Cut(links) if !links.is_empty()));
        }
    }

    #[test]
    fn class_names_are_parsed_and_an_unknown_one_is_reported() {
        let names = |list: &[&str]| list.iter().map(|&name| name.to_owned()).collect::<Vec<_>>();
        assert_eq!(
            FaultClass::parse(&names(&["stop", "kill"])),
            Ok((vec![FaultClass::Kill, FaultClass::Stop], false))
        );
        assert_eq!(
            FaultClass::parse(&names(&["all"])),
            Ok((FaultClass::ALL.to_vec(), true))
        );
        let error = FaultClass::parse(&names(&["kil"])).expect_err("the name is unknown");
        assert!(error.contains("kil:") && error.contains("powercut"), "{error}");
    }
}
