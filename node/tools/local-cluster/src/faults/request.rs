//! Reads an [`Injection`] as faults or as a remedy.

use std::ops::RangeInclusive;

use ledger::NodeId;
use server::fault_injection::wire::Injection;
use server::fault_injection::{FaultKind, Slowdown};

use super::{Partition, duration};

const DEFAULT_DELAY_MS: u64 = 50;
const DELAY_MS: RangeInclusive<u64> = 1..=60_000;
/// The times that a scenario accepts too.
const SLOWDOWN_MS: RangeInclusive<u64> = 1..=10_000;
const LASTS_MS: RangeInclusive<u64> = 1..=1_000 * 3_600_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// A fault that needs no more than its node.
    Node(NodeId, FaultKind),
    Partition(Partition),
    /// Delays the responses on the links that this partition would cut.
    Delay {
        links: Partition,
        ms: u64,
    },
    Slowdown(Slowdown),
}

/// What a remedy applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Cluster,
    Node(NodeId),
    Link(NodeId, NodeId),
}

impl Place {
    pub(super) fn has_node(self, node: NodeId) -> bool {
        self == Place::Cluster || self == Place::Node(node)
    }

    pub(super) fn has_link(self, from: NodeId, to: NodeId) -> bool {
        self.has_node(from)
            || self.has_node(to)
            || [Place::Link(from, to), Place::Link(to, from)].contains(&self)
    }
}

#[derive(Debug)]
pub(super) enum Request {
    Inject(Vec<Fault>),
    /// Ends all faults there.
    Mend(Place),
    /// Ends the faults there that block links.
    Heal(Place),
}

/// Reads a request to a cluster of these `nodes`, or says why it can't be carried out.
pub(super) fn read(injection: &Injection, nodes: &[NodeId]) -> Result<Request, String> {
    let harm = injection.harm;
    let named = injection.named();
    check_nodes(injection, nodes)?;
    check_times(injection)?;

    if !harm.is_remedy() {
        let faults = faults(harm, &named, injection.ms, nodes)?;
        return Ok(Request::Inject(faults));
    }

    let place = match named[..] {
        [] => Place::Cluster,
        [node] => Place::Node(node),
        [node, other] => Place::Link(node, other),
        _ => return Err(miscounted(harm, &named)),
    };
    if harm == FaultKind::Mend {
        Ok(Request::Mend(place))
    } else {
        Ok(Request::Heal(place))
    }
}

fn check_nodes(injection: &Injection, nodes: &[NodeId]) -> Result<(), String> {
    let harm = injection.harm;
    let named = injection.named();
    if let Some(node) = named.iter().find(|node| !nodes.contains(node)) {
        let nodes = Vec::from_iter(nodes.iter().map(ToString::to_string));
        return Err(format!("there is no node {node}, only {}", nodes.join(", ")));
    }

    if injection.other.is_some() && !harm.applies_to_links() {
        return Err(format!("{harm} doesn't apply to a link between two nodes"));
    }
    if let [node, other] = named[..]
        && node == other
        && harm.applies_to_links()
    {
        return Err(format!("node {node} has no link to itself"));
    }
    if let [node] = nodes
        && matches!(harm, FaultKind::Delay | FaultKind::RoundTrip)
    {
        return Err(format!("node {node} is the only one, so it has no link to delay"));
    }
    Ok(())
}

fn check_times(injection: &Injection) -> Result<(), String> {
    let harm = injection.harm;
    let check = |what: &str, ms: u64, allowed: RangeInclusive<u64>| {
        if allowed.contains(&ms) {
            return Ok(());
        }
        let (shortest, longest) = allowed.into_inner();
        Err(format!(
            "{what} is {}; expected {} to {}",
            duration(ms),
            duration(shortest),
            duration(longest)
        ))
    };

    if let Some(ms) = injection.ms {
        let allowed = match harm {
            FaultKind::Delay => DELAY_MS,
            FaultKind::RoundTrip | FaultKind::SlowLink | FaultKind::SlowDisk => SLOWDOWN_MS,
            _ => {
                return Err(
                    "only a delay, round-trip, slow-link or slow-disk is slower by a time".to_owned(),
                );
            }
        };
        check(&format!("the time of the {harm}"), ms, allowed)?;
    }

    if let Some(ms) = injection.for_ms {
        if harm.is_remedy() || harm == FaultKind::Restart {
            return Err(format!("{harm} can't be undone, so it has no duration"));
        }
        check("the fault's duration", ms, LASTS_MS)?;
    }
    Ok(())
}

fn faults(
    harm: FaultKind,
    named: &[NodeId],
    ms: Option<u64>,
    nodes: &[NodeId],
) -> Result<Vec<Fault>, String> {
    use FaultKind::{
        Bridge, Cut, Deaf, Delay, Kill, Lose, Mute, OneWay, Pause, Restart, Ring, RoundTrip, Slow, SlowDisk,
        SlowLink, Stop, Wrong,
    };

    let cut = |partition: Partition| match partition.why_it_misses(nodes) {
        Some(why) => Err(format!("a {harm} would have no effect: {why}")),
        None => Ok(vec![Fault::Partition(partition)]),
    };
    let delay = |links| {
        let ms = ms.unwrap_or(DEFAULT_DELAY_MS);
        Ok(vec![Fault::Delay { links, ms }])
    };
    let slow_down = |nodes: &[NodeId], build: &dyn Fn(NodeId) -> Slowdown| {
        Ok(nodes.iter().map(|node| Fault::Slowdown(build(*node))).collect())
    };

    match (harm, named) {
        (FaultKind::Partition, [_, ..]) => cut(Partition::Split {
            side: named.iter().copied().collect(),
        }),
        (Cut, &[node, other]) => cut(Partition::Cut { node, other }),
        (Mute | OneWay, &[from, to]) | (Deaf, &[to, from]) => cut(Partition::OneWay { from, to }),
        (Ring, []) => cut(Partition::Ring),
        (Bridge, &[node]) => cut(Partition::Bridge { node }),

        (Delay, &[node]) => delay(Partition::around(node)),
        (Delay, &[node, other]) => delay(Partition::Cut { node, other }),
        (RoundTrip, _) => {
            let ms = ms.ok_or("a round-trip needs its time")?;
            let slowed = if named.is_empty() { nodes } else { named };
            slow_down(slowed, &|node| Slowdown::RoundTrip { node, ms })
        }
        (SlowLink, &[from, to]) => Ok(vec![Fault::Slowdown(Slowdown::SlowLink { from, to, ms })]),
        (SlowDisk, [_, ..]) => slow_down(named, &|node| Slowdown::SlowDisk { node, ms }),

        (Cut | Deaf | Mute, [_]) | (Slow | Wrong | Stop | Kill | Lose | Pause | Restart, [_, ..]) => {
            Ok(named.iter().map(|node| Fault::Node(*node, harm)).collect())
        }
        _ => Err(miscounted(harm, named)),
    }
}

fn miscounted(harm: FaultKind, named: &[NodeId]) -> String {
    format!("{harm} doesn't take {} node(s)", named.len())
}
