//! Describes injected faults, for `break` and `up`. No I/O.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use protocol::response::node::certificate::named;

use server::fault_injection::wire::FaultReport;
use server::fault_injection::{Delays, FaultKind, FaultState};

/// Blocked links, as (sender, receiver).
type Links = BTreeSet<(u64, u64)>;

/// All faults that are in force.
#[derive(Default)]
pub(super) struct Faults {
    pub(super) state: FaultState,
    pub(super) delays: Delays,
}

/// What to say when a fault begins and when it ends, without full stops.
struct Wording {
    begun: String,
    ended: String,
}

impl From<FaultReport> for Faults {
    fn from(report: FaultReport) -> Faults {
        Faults {
            state: FaultState {
                nodes: report.nodes,
                links: report.links,
            },
            delays: report.delays,
        }
    }
}

impl Faults {
    pub(super) fn is_down(&self, node: u64) -> bool {
        self.state.has(node, FaultKind::Stop) || self.state.has(node, FaultKind::Kill)
    }

    /// One line for each fault.
    pub(super) fn list(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (node, kinds) in &self.state.nodes {
            let kinds = Vec::from_iter(kinds.iter().map(|kind| format!("{kind:?}").to_lowercase()));
            lines.push(format!("Node {node} has injected faults: {}.", kinds.join(", ")));
        }
        let links = of_links(self.state.links.clone()).into_iter();
        lines.extend(
            links
                .chain(self.delays.iter().map(of_delay))
                .map(|fault| fault.begun + "."),
        );

        if lines.is_empty() {
            lines.push("No faults are injected.".to_owned());
        }
        lines
    }

    /// One line for each fault that has ended or begun.
    pub(super) fn changes_since(&self, earlier: &Faults) -> Vec<String> {
        let ended = earlier
            .beyond(self)
            .into_iter()
            .map(|fault| fault.ended + " (fault ended).");
        let begun = self
            .beyond(earlier)
            .into_iter()
            .map(|fault| fault.begun + " (injected).");
        ended.chain(begun).collect()
    }

    /// The faults that `other` lacks.
    fn beyond(&self, other: &Faults) -> Vec<Wording> {
        let mut faults = Vec::new();
        for (&node, kinds) in &self.state.nodes {
            let kinds = kinds.iter().filter(|kind| !other.state.has(node, **kind));
            faults.extend(kinds.filter_map(|kind| of_node(node, *kind)));
        }

        faults.extend(of_links(&self.state.links - &other.state.links));
        faults.extend(
            self.delays
                .iter()
                .filter(|delay| !other.delays.contains(delay))
                .map(of_delay),
        );
        faults
    }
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
        FaultKind::Delay | FaultKind::Mend | FaultKind::Heal => return None,
    };
    Some(Wording {
        begun: format!("Node {node} {begun}"),
        ended: format!("Node {node} {ended}"),
    })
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

    use super::*;

    #[test]
    fn each_faulty_node_and_blocked_link_gets_one_line() {
        let mut faults = Faults::default();
        assert_eq!(faults.list(), [Only(phrase!("No faults are injected."))]);

        faults.state.nodes = [(2, [FaultKind::Cut, FaultKind::Slow].into())].into();
        faults.state.links = [(1, 2), (2, 1), (3, 1)].into();
        assert_eq!(
            faults.list(),
            [
                Only(phrase!("Node 2 has injected faults: cut, slow.")),
                Only(phrase!("Nodes 1 and 2 can't reach each other.")),
                Only(phrase!("Node 1 receives nothing from node 3.")),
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
