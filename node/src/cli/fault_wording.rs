//! Describes injected faults, for `break` and `up`. No I/O.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::Display;

use protocol::response::node::certificate::named;
use server::fault_injection::{FaultKind, FaultState};

/// Blocked links, as (sender, receiver).
type Links = BTreeSet<(u64, u64)>;

/// What to say when a fault begins and when it ends, without full stops.
struct Wording {
    begun: String,
    ended: String,
}

/// One line for each fault.
pub(super) fn list(faults: &FaultState) -> Vec<String> {
    let mut lines = Vec::new();
    for (node, kinds) in &faults.nodes {
        let kinds = Vec::from_iter(kinds.iter().map(|kind| kind.name()));
        lines.push(format!("Node {node} has injected faults: {}.", kinds.join(", ")));
    }

    let others = further_faults(faults, &FaultState::default());
    lines.extend(others.into_iter().map(|fault| fault.begun + "."));

    if lines.is_empty() {
        lines.push("No faults are injected.".to_owned());
    }
    lines
}

/// One line for each fault that has ended or begun.
pub(super) fn changes(earlier: &FaultState, later: &FaultState) -> Vec<String> {
    let ended = beyond(earlier, later).map(|fault| fault.ended + " (fault ended).");
    let begun = beyond(later, earlier).map(|fault| fault.begun + " (injected).");
    ended.chain(begun).collect()
}

/// The `faults` that `other` lacks.
fn beyond(faults: &FaultState, other: &FaultState) -> impl Iterator<Item = Wording> {
    let mut of_nodes = Vec::new();
    for (&node, kinds) in &faults.nodes {
        let kinds = kinds.iter().filter(|kind| !other.has(node, **kind));
        of_nodes.extend(kinds.filter_map(|kind| of_node(node, *kind)));
    }
    of_nodes.into_iter().chain(further_faults(faults, other))
}

/// The `faults` that `other` lacks, apart from those that are listed by node.
fn further_faults(faults: &FaultState, other: &FaultState) -> Vec<Wording> {
    let mut wordings = Vec::from_iter(faults.shapes.difference(&other.shapes).map(of_cluster));
    wordings.extend(of_links(&faults.links - &other.links));

    let delays = faults.delays.iter().filter(|delay| !other.delays.contains(delay));
    wordings.extend(delays.map(of_delay));
    wordings.extend(faults.slowdowns.difference(&other.slowdowns).map(of_cluster));
    wordings
}

/// Begins a sentence, as in "Nodes 4 and 5 are".
pub(super) fn subject(nodes: &[u64], singular: &str, plural: &str) -> String {
    let verb = if nodes.len() == 1 { singular } else { plural };
    format!("{} {verb}", named(nodes).replacen('n', "N", 1))
}

fn of_node(node: u64, kind: FaultKind) -> Option<Wording> {
    let (begun, ended) = match kind {
        FaultKind::Cut => ("is cut off from the others", "is no longer cut off"),
        FaultKind::Deaf => ("receives nothing from the others", "can receive again"),
        FaultKind::Mute => ("can send nothing to the others", "can send again"),
        FaultKind::Slow => ("has a slow disk", "no longer has a slow disk"),
        FaultKind::Wrong => (
            "restarts with a ledger that miscalculates its seals",
            "restarts with a correct ledger",
        ),
        FaultKind::Stop => ("is stopped", "starts again"),
        FaultKind::Kill => ("is killed", "starts again"),
        FaultKind::Lose => ("drops its responses to new writes", "responds to writes again"),
        FaultKind::Pause => ("is paused", "continues"),
        FaultKind::Restart => ("stops for a restart", "starts again"),
        // The state has the others elsewhere, with their details.
        _ => return None,
    };
    Some(Wording {
        begun: format!("Node {node} {begun}"),
        ended: format!("Node {node} {ended}"),
    })
}

fn of_cluster(fault: &impl Display) -> Wording {
    Wording {
        begun: format!("There is {fault}"),
        ended: format!("There is no longer {fault}"),
    }
}

fn of_delay((a, b, ms): &(u64, u64, u64)) -> Wording {
    Wording {
        begun: format!("Round trips between nodes {a} and {b} take {ms} ms longer"),
        ended: format!("Round trips between nodes {a} and {b} lose their delay of {ms} ms"),
    }
}

fn of_links(mut links: Links) -> Vec<Wording> {
    let mut faults = Vec::new();
    while let Some((group, others)) = take_partition(&mut links) {
        let nodes = subject(&group, "is", "are");
        let begun = match (&group[..], &others[..]) {
            ([a], [b]) => format!("Nodes {a} and {b} can't reach each other"),
            _ => format!("{nodes} cut off from {}", named(&others)),
        };
        let ended = format!("{nodes} no longer cut off from {}", named(&others));
        faults.push(Wording { begun, ended });
    }

    faults.extend(links.into_iter().map(|(from, to)| Wording {
        begun: format!("Node {to} receives nothing from node {from}"),
        ended: format!("Node {to} can receive from node {from} again"),
    }));
    faults
}

/// Finds two groups between which all links are blocked in both directions, and removes those links.
fn take_partition(links: &mut Links) -> Option<(Vec<u64>, Vec<u64>)> {
    let nodes = BTreeSet::from_iter(links.iter().map(|(from, _)| *from));
    let is_cut = |a: u64, b: u64| links.contains(&(a, b)) && links.contains(&(b, a));
    let cut_from = |node: &u64| Vec::from_iter(nodes.iter().copied().filter(|other| is_cut(*node, *other)));
    let others = nodes
        .iter()
        .map(cut_from)
        .min_by_key(|others| Reverse(others.len()))?;
    if others.is_empty() {
        return None;
    }
    let group = Vec::from_iter(nodes.iter().copied().filter(|node| cut_from(node) == others));

    let crosses = |a: &u64, b: &u64| group.contains(a) && others.contains(b);
    links.retain(|(from, to)| !crosses(from, to) && !crosses(to, from));
    Some((group, others))
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};
    use server::fault_injection::{Shape, Slowdown};

    use super::*;

    #[test]
    fn each_faulty_node_and_blocked_link_gets_one_line() {
        let mut faults = FaultState::default();
        assert_eq!(list(&faults), [Only(phrase!("No faults are injected."))]);

        faults.nodes = [(2, [FaultKind::Cut, FaultKind::Slow].into())].into();
        faults.links = [(1, 2), (2, 1), (3, 1)].into();
        assert_eq!(
            list(&faults),
            [
                Only(phrase!("Node 2 has injected faults: cut, slow.")),
                Only(phrase!("Nodes 1 and 2 can't reach each other.")),
                Only(phrase!("Node 1 receives nothing from node 3.")),
            ]
        );
    }

    #[test]
    fn shapes_and_slowdowns_are_named_when_they_begin_and_end() {
        let earlier = FaultState {
            shapes: [Shape::Bridge { node: 2 }].into(),
            ..FaultState::default()
        };
        let later = FaultState {
            nodes: [(3, [FaultKind::Pause].into())].into(),
            slowdowns: [Slowdown::SlowDisk {
                node: 1,
                ms: Some(80),
            }]
            .into(),
            ..FaultState::default()
        };
        assert_eq!(
            changes(&earlier, &later),
            [
                Only(phrase!(
                    "There is no longer a bridge, so that only node 2 reaches both halves (fault ended)."
                )),
                Only(phrase!("Node 3 is paused (injected).")),
                Only(phrase!(
                    "There is a slow disk at node 1, with 40 to 80 ms for each sync (injected)."
                )),
            ]
        );
    }

    #[test]
    fn the_partitions_and_the_rest_are_exactly_the_blocked_links() {
        let pairs = (1..=4).flat_map(|from| (1..=4).map(move |to| (from, to)));
        let all = Vec::from_iter(pairs.filter(|(from, to)| from != to));
        for bits in 0..1 << all.len() {
            let blocked = Vec::from_iter(
                (0..all.len())
                    .filter(|bit| (bits >> bit) & 1 == 1)
                    .map(|bit| all[bit]),
            );
            let mut rest = Links::from_iter(blocked.clone());
            let mut described = Vec::new();
            while let Some((group, others)) = take_partition(&mut rest) {
                for a in group {
                    described.extend(others.iter().flat_map(|&b| [(a, b), (b, a)]));
                }
            }

            described.extend(rest);
            described.sort_unstable();
            assert_eq!(described, blocked);
        }
    }
}
