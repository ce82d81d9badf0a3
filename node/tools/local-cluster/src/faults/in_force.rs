//! The faults that are in force under `gridseal up`.
//!
//! Each fault is kept as it was asked for, and the [`FaultState`] is derived from all of them and the present
//! nodes. So the end of one fault ends no other, and a partition also covers a node that is added later.

use std::collections::BTreeMap;

use ledger::NodeId;
use server::fault_injection::wire::Injection;
use server::fault_injection::{FaultKind, FaultState, Shape, Slowdown};

use super::Partition;
use super::request::{self, Fault, Place, Request};

/// Identifies the faults that one request has injected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct InjectionId(u64);

#[derive(Clone, Debug)]
struct Entry {
    id: InjectionId,
    /// The word that it was asked for by.
    harm: FaultKind,
    fault: Fault,
    /// Where a fault of several links has been ended already.
    mended: Vec<Place>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct InForce {
    /// In ascending order, which decides a ring's neighbours and a bridge's halves.
    nodes: Vec<NodeId>,
    /// Oldest first.
    entries: Vec<Entry>,
    newest: InjectionId,
}

impl InForce {
    pub(crate) fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    pub(crate) fn add_node(&mut self, node: NodeId) {
        if let Err(position) = self.nodes.binary_search(&node) {
            self.nodes.insert(position, node);
        }
    }

    /// Forgets a node, and the faults that are nothing without it.
    pub(crate) fn remove_node(&mut self, node: NodeId) {
        self.nodes.retain(|other| *other != node);
        self.entries.retain(|entry| entry.outlasts(node, &self.nodes));
    }

    /// Carries out a request, or changes nothing and says why not.
    pub(crate) fn apply(&mut self, injection: &Injection) -> Result<InjectionId, String> {
        self.newest.0 += 1;
        match request::read(injection, &self.nodes)? {
            Request::Inject(faults) => {
                self.check_processes(injection)?;
                self.entries.extend(faults.into_iter().map(|fault| Entry {
                    id: self.newest,
                    harm: injection.harm,
                    fault,
                    mended: Vec::new(),
                }));
            }
            Request::Mend(place) => self.mend(place, |_| true),
            Request::Heal(place) => self.mend(place, blocks_links),
        }
        Ok(self.newest)
    }

    fn check_processes(&self, injection: &Injection) -> Result<(), String> {
        let state = self.state();
        let named = injection.named();

        if injection.harm == FaultKind::Restart
            && let Some(node) = named.iter().find(|node| state.is_silenced(**node))
        {
            return Err(format!(
                "node {node} isn't running, so it can't restart; mend it instead"
            ));
        }

        // Requests arrive through a node's API, so one node must keep answering.
        let running = Vec::from_iter(self.nodes.iter().filter(|node| !state.is_silenced(**node)));
        if !injection.harm.silences() || running.iter().any(|node| !named.contains(node)) {
            return Ok(());
        }
        Err(match running[..] {
            [node] => format!("node {node} is the last one running: start another one first"),
            _ => "one node must keep running, to take the next command; name fewer nodes".to_owned(),
        })
    }

    fn mend(&mut self, place: Place, is_meant: fn(&Fault) -> bool) {
        for mut entry in std::mem::take(&mut self.entries) {
            let is_over = is_meant(&entry.fault) && entry.mend(place, &self.nodes);
            if !is_over {
                self.entries.push(entry);
            }
        }
    }

    /// Ends what is left of one request's faults.
    pub(crate) fn end(&mut self, id: InjectionId) {
        self.entries.retain(|entry| entry.id != id);
    }

    /// Ends a node's restart, because its old process has gone.
    pub(crate) fn end_restart(&mut self, node: NodeId) {
        self.entries
            .retain(|entry| entry.fault != Fault::Node(node, FaultKind::Restart));
    }

    pub(crate) fn state(&self) -> FaultState {
        let mut state = FaultState::default();
        let mut delays_ms = BTreeMap::new();
        for entry in &self.entries {
            if let Some((node, kind)) = entry.of_one_node(&self.nodes) {
                if kind == FaultKind::Slow {
                    state
                        .slowdowns
                        .retain(|earlier| slowed_disk(*earlier) != Some(node));
                }
                state.nodes.entry(node).or_default().insert(kind);
                continue;
            }

            match &entry.fault {
                Fault::Partition(partition) => {
                    let links = entry.links(partition, &self.nodes);
                    if links == partition.links(&self.nodes) {
                        state.shapes.extend(shape(entry.harm, partition));
                    }
                    state.links.extend(links);
                }
                Fault::Delay { links, ms } => {
                    let links = entry.links(links, &self.nodes).into_iter();
                    delays_ms.extend(links.filter(|(low, high)| low < high).map(|link| (link, *ms)));
                }
                Fault::Slowdown(slowdown) => slow_down(&mut state, *slowdown),
                Fault::Node(..) => {}
            }
        }

        state.delays = delays_ms
            .into_iter()
            .map(|((low, high), ms)| (low, high, ms))
            .collect();
        state
    }
}

impl Entry {
    /// The node that this fault belongs to. A partition that sets one node apart is that node's `cut`, so that
    /// mending another node leaves it cut off.
    fn of_one_node(&self, nodes: &[NodeId]) -> Option<(NodeId, FaultKind)> {
        let side = match &self.fault {
            Fault::Node(node, kind) => return Some((*node, *kind)),
            Fault::Partition(Partition::Split { side }) if self.mended.is_empty() => side,
            _ => return None,
        };

        let (inside, outside): (Vec<NodeId>, Vec<NodeId>) =
            nodes.iter().partition(|node| side.contains(node));
        match (&inside[..], &outside[..]) {
            ([node], _) | (_, [node]) => Some((*node, FaultKind::Cut)),
            _ => None,
        }
    }

    /// The links of its `partition` on which it is still in force.
    fn links(&self, partition: &Partition, nodes: &[NodeId]) -> Vec<(NodeId, NodeId)> {
        let mut links = partition.links(nodes);
        links.retain(|(from, to)| !self.mended.iter().any(|place| place.has_link(*from, *to)));
        links
    }

    /// Whether it still does anything to the `remaining` nodes.
    fn outlasts(&self, removed: NodeId, remaining: &[NodeId]) -> bool {
        match &self.fault {
            Fault::Partition(Partition::Bridge { node }) if *node == removed => false,
            Fault::Partition(partition) | Fault::Delay { links: partition, .. } => {
                !self.links(partition, remaining).is_empty()
            }
            Fault::Slowdown(slowdown) => !slowdown.affects(removed),
            Fault::Node(node, _) => *node != removed,
        }
    }

    /// Ends the part of the fault that is at `place`, and returns whether nothing is left.
    fn mend(&mut self, place: Place, nodes: &[NodeId]) -> bool {
        if let Some((node, _)) = self.of_one_node(nodes) {
            return place.has_node(node);
        }

        match &self.fault {
            Fault::Partition(partition) | Fault::Delay { links: partition, .. } => {
                let links = self.links(partition, nodes);
                if links.iter().any(|(from, to)| place.has_link(*from, *to)) {
                    self.mended.push(place);
                }
                self.links(partition, nodes).is_empty()
            }
            Fault::Slowdown(Slowdown::SlowLink { from, to, .. }) => place.has_link(*from, *to),
            Fault::Slowdown(Slowdown::RoundTrip { node, .. } | Slowdown::SlowDisk { node, .. })
            | Fault::Node(node, _) => place.has_node(*node),
        }
    }
}

fn blocks_links(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Partition(_) | Fault::Node(_, FaultKind::Cut | FaultKind::Deaf | FaultKind::Mute)
    )
}

/// The name of a partition that was asked for by the word `harm`.
#[deny(clippy::wildcard_enum_match_arm)]
fn shape(harm: FaultKind, partition: &Partition) -> Option<Shape> {
    match *partition {
        Partition::OneWay { from, to } => (harm == FaultKind::OneWay).then_some(Shape::OneWay { from, to }),
        Partition::Ring => Some(Shape::Ring),
        Partition::Bridge { node } => Some(Shape::Bridge { node }),
        Partition::Split { .. } | Partition::Cut { .. } | Partition::Shatter => None,
    }
}

/// Of two faults that set the same speed, the later one applies while it lasts, as in a scenario.
fn slow_down(state: &mut FaultState, slowdown: Slowdown) {
    let setting = |slowdown| match slowdown {
        Slowdown::RoundTrip { node, .. } => (FaultKind::RoundTrip, node, None),
        Slowdown::SlowLink { from, to, .. } => (FaultKind::SlowLink, from, Some(to)),
        Slowdown::SlowDisk { node, .. } => (FaultKind::SlowDisk, node, None),
    };
    state
        .slowdowns
        .retain(|earlier| setting(*earlier) != setting(slowdown));
    state.slowdowns.insert(slowdown);

    if let Some(node) = slowed_disk(slowdown)
        && let Some(kinds) = state.nodes.get_mut(&node)
    {
        kinds.remove(&FaultKind::Slow);
        state.nodes.retain(|_, kinds| !kinds.is_empty());
    }
}

fn slowed_disk(slowdown: Slowdown) -> Option<NodeId> {
    match slowdown {
        Slowdown::SlowDisk { node, .. } => Some(node),
        Slowdown::RoundTrip { .. } | Slowdown::SlowLink { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use FaultKind::{
        Bridge, Cut, Deaf, Delay, Heal, Kill, Mend, Mute, OneWay, Pause, Restart, Ring, RoundTrip, Slow,
        SlowDisk, SlowLink, Stop,
    };

    use super::*;

    fn cluster(count: NodeId) -> InForce {
        let mut faults = InForce::default();
        (1..=count).for_each(|node| faults.add_node(node));
        faults
    }

    fn timed(harm: FaultKind, named: &[NodeId], ms: Option<u64>) -> Injection {
        Injection {
            ms,
            ..Injection::new(harm, named)
        }
    }

    #[track_caller]
    fn apply(faults: &mut InForce, harm: FaultKind, named: &[NodeId]) -> InjectionId {
        faults
            .apply(&Injection::new(harm, named))
            .expect("it is accepted")
    }

    /// Each blocked link as the digits of its sender and its receiver.
    fn links(faults: &InForce) -> Vec<NodeId> {
        faults
            .state()
            .links
            .iter()
            .map(|(from, to)| 10 * from + to)
            .collect()
    }

    #[test]
    fn the_end_of_any_fault_leaves_exactly_the_other() {
        let injections = [
            timed(FaultKind::Partition, &[1, 2], None),
            timed(FaultKind::Partition, &[1], None),
            timed(Cut, &[1], None),
            timed(Cut, &[1, 3], None),
            timed(OneWay, &[1, 3], None),
            timed(Ring, &[], None),
            timed(Bridge, &[2], None),
            timed(Kill, &[1], None),
            timed(Pause, &[1, 2], None),
            timed(Delay, &[1], Some(10)),
            timed(Delay, &[1, 2], Some(20)),
            timed(RoundTrip, &[], Some(10)),
            timed(RoundTrip, &[1], Some(20)),
            timed(SlowLink, &[1, 2], None),
            timed(SlowLink, &[1, 2], Some(20)),
            timed(Slow, &[1], None),
            timed(SlowDisk, &[1], Some(20)),
        ];
        for kept in &injections {
            let mut alone = cluster(5);
            alone.apply(kept).expect("valid");
            assert_ne!(alone.state(), FaultState::default());

            for ended in &injections {
                let mut both = cluster(5);
                let earlier = both.apply(ended).expect("valid");
                both.apply(kept).expect("valid");
                let later = both.apply(ended).expect("valid");
                both.end(earlier);
                both.end(later);
                assert_eq!(both.state(), alone.state(), "{kept:?} {ended:?}");

                apply(&mut both, Mend, &[]);
                assert!(both.entries.is_empty(), "{kept:?}");
            }
        }
    }

    #[test]
    fn the_later_of_two_speeds_applies() {
        let mut faults = cluster(2);
        apply(&mut faults, Slow, &[1]);
        for ms in [90, 30] {
            faults.apply(&timed(SlowDisk, &[1], Some(ms))).expect("valid");
        }
        let slowdowns = BTreeSet::from([Slowdown::SlowDisk {
            node: 1,
            ms: Some(30),
        }]);
        assert_eq!(
            faults.state(),
            FaultState {
                slowdowns,
                ..FaultState::default()
            }
        );

        apply(&mut faults, Slow, &[1]);
        assert!(faults.state().has(1, Slow) && faults.state().slowdowns.is_empty());
    }

    #[test]
    fn what_is_refused_changes_nothing_and_one_node_keeps_running() {
        let mut faults = cluster(3);
        apply(&mut faults, Pause, &[1]);
        let before = faults.state();
        let lasting = |harm, ms| Injection {
            for_ms: Some(ms),
            ..Injection::new(harm, &[2])
        };
        let of_link = Injection {
            other: Some(1),
            ..Injection::new(Stop, &[2])
        };

        for refused in [
            timed(Stop, &[2, 3], None),
            timed(Pause, &[2, 3], None),
            timed(Kill, &[2, 4], None),
            timed(Restart, &[2, 1], None),
            timed(Cut, &[2, 2], None),
            timed(Cut, &[2], Some(5)),
            timed(Ring, &[], None),
            timed(OneWay, &[2], None),
            timed(RoundTrip, &[2], None),
            timed(SlowDisk, &[2], Some(10_001)),
            lasting(Cut, 0),
            lasting(Cut, u64::MAX),
            lasting(Restart, 5),
            lasting(Mend, 5),
            of_link,
        ] {
            assert!(faults.apply(&refused).is_err(), "{refused:?}");
            assert_eq!(faults.state(), before, "{refused:?}");
        }

        apply(&mut faults, Mend, &[1]);
        apply(&mut faults, Stop, &[2, 3]);
    }

    #[test]
    fn a_link_is_cut_in_either_direction_and_restored_alone_or_with_all_links_of_its_node() {
        let mut faults = cluster(4);
        for (harm, named, expected) in [
            (Deaf, &[3, 1][..], &[13][..]),
            (Mute, &[3, 2], &[13, 32]),
            (Mend, &[1, 3], &[32]),
            (Cut, &[1, 2], &[12, 21, 32]),
            (Mend, &[2], &[]),
            (FaultKind::Partition, &[1, 2], &[13, 14, 23, 24, 31, 32, 41, 42]),
            (Heal, &[3, 1], &[14, 23, 24, 32, 41, 42]),
            (Heal, &[4], &[23, 32]),
        ] {
            apply(&mut faults, harm, named);
            assert_eq!(links(&faults), expected, "{harm} {named:?}");
        }
    }

    #[test]
    fn an_added_node_is_on_the_other_side_of_a_partition() {
        let mut faults = cluster(3);
        apply(&mut faults, FaultKind::Partition, &[1, 2]);
        apply(&mut faults, Heal, &[1]);
        assert_eq!(faults.state().nodes, [(3, [Cut].into())].into());

        faults.add_node(4);
        assert!(faults.state().nodes.is_empty());
        assert_eq!(links(&faults), [13, 14, 23, 24, 31, 32, 41, 42]);
    }
}
