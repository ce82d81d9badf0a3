//! Injects the faults of the network between real processes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use local_cluster::Proxy;

use super::effect::Effect;
use crate::chaos::netns::Namespaces;
use crate::chaos::testbed::Testbed;
use crate::faults::{Ending, Fault, LineProperty, LinkKind, Partition, Step};
use crate::support::rng::Rng;

/// The mean delay of a simulated `slow-link` without `by`.
const SLOW_LINK_MS: u64 = 175;
/// A reset lets up to this many queued bytes pass, so that it can occur within a frame.
const MAX_BYTES_BEFORE_RESET: usize = 300;

/// The direction from one node to another.
type Direction = (u64, u64);

pub(super) struct Links {
    proxy: Proxy,
    proxied: Vec<u64>,
    namespaces: Option<Namespaces>,
    nodes: Vec<u64>,
    rng: Rng,
    /// Each partition or refusal with the directions that it blocks, oldest first. A refusal blocks none.
    cuts: Vec<(Fault, Vec<Direction>)>,
    delays_ms: BTreeMap<Direction, u64>,
    lines: BTreeMap<(u64, LineProperty), u64>,
}

impl Links {
    pub(super) fn new(testbed: &Testbed, seed: u64) -> Self {
        Links {
            proxy: testbed.proxy.clone(),
            proxied: testbed.proxied.clone(),
            namespaces: testbed.namespaces.clone(),
            nodes: testbed.layout.ids(),
            rng: Rng::fork(seed, "resets"),
            cuts: Vec::new(),
            delays_ms: BTreeMap::new(),
            lines: BTreeMap::new(),
        }
    }

    pub(super) async fn apply(&mut self, step: &Step) -> io::Result<Effect> {
        match step {
            Step::Inject(fault) => self.inject(fault).await,
            Step::End(ending) => self.undo(ending).await,
            Step::Order(_) | Step::OnLeader { .. } => unreachable!("`Steps` handles `{}`", step.name()),
        }
    }

    async fn inject(&mut self, fault: &Fault) -> io::Result<Effect> {
        if self.bypasses_proxy(fault) {
            return Ok(Effect::Missed("none of its links passes through the proxy"));
        }

        match *fault {
            Fault::Partition(ref partition) => return self.cut(fault, partition).await,
            Fault::Reset { node, other } => self.reset(node, other),
            Fault::Refuse { from, to } => {
                self.proxy.refuse(from, to, true);
                self.reset(from, to);
                self.cuts.push((fault.clone(), Vec::new()));
            }
            Fault::Link {
                from,
                to,
                kind: LinkKind::Delayed(ms),
            } => self.set_delay(from, to, ms),
            Fault::Link {
                from,
                to,
                kind: LinkKind::Slow,
            } => self.set_delay(from, to, SLOW_LINK_MS),
            Fault::Line {
                node,
                property,
                value,
            } => self.set_line(node, property, value).await?,
            _ => unreachable!("{fault:?} has a mechanism, but no arm here or in `Processes::apply`"),
        }
        Ok(Effect::Injected)
    }

    async fn undo(&mut self, ending: &Ending) -> io::Result<Effect> {
        match *ending {
            Ending::Heal => self.heal().await?,
            Ending::HealOne(ref fault) => return self.end(fault).await,
            Ending::GoodLink { from, to } => self.set_delay(from, to, 0),
            Ending::RestoreLine { node, property } => self.set_line(node, property, 0).await?,
            _ => return Ok(Effect::Needless),
        }
        Ok(Effect::Injected)
    }

    fn bypasses_proxy(&self, fault: &Fault) -> bool {
        match fault {
            Fault::Refuse { to, .. } => !self.proxied.contains(to),
            Fault::Link { from: a, to: b, .. } | Fault::Reset { node: a, other: b } => {
                !self.proxied.contains(a) && !self.proxied.contains(b)
            }
            Fault::Line {
                property: LineProperty::RoundTrip | LineProperty::Bandwidth,
                ..
            } => self.proxied.is_empty() || self.nodes.len() == 1,
            _ => false,
        }
    }

    fn directions(&self) -> impl Iterator<Item = Direction> {
        self.nodes
            .iter()
            .flat_map(|from| self.nodes.iter().map(|to| (*from, *to)))
    }

    /// Blocks the links of a partition until `fault` ends. A link may pass through the proxy or the bridge, so
    /// it is cut in both.
    pub(super) async fn cut(&mut self, fault: &Fault, partition: &Partition) -> io::Result<Effect> {
        let blocked = partition.links(&self.nodes);
        if blocked.is_empty() {
            return Ok(Effect::Missed("it cuts no link in this cluster"));
        }
        if self.proxied.is_empty() && self.namespaces.is_none() {
            return Ok(Effect::Missed("`--faults` names neither proxy nor netns"));
        }

        for &(from, to) in &blocked {
            self.proxy.cut(from, to);
            if partition.resets_connections() {
                self.proxy.reset(from, to, 0);
            }
        }
        if let Some(namespaces) = &self.namespaces {
            namespaces.cut(&blocked).await?;
        }

        self.cuts.push((fault.clone(), blocked));
        Ok(Effect::Injected)
    }

    /// Ends the oldest such partition or refusal.
    async fn end(&mut self, fault: &Fault) -> io::Result<Effect> {
        let Some(position) = self.cuts.iter().position(|(cut, _)| cut == fault) else {
            return Ok(Effect::Needless);
        };
        let (_, blocked) = self.cuts.remove(position);

        if let Fault::Refuse { from, to } = *fault {
            self.proxy.refuse(from, to, false);
        }
        for &(from, to) in &blocked {
            self.proxy.mend(from, to);
        }
        if let Some(namespaces) = &self.namespaces {
            namespaces.mend(&blocked).await?;
        }
        Ok(Effect::Injected)
    }

    async fn heal(&mut self) -> io::Result<()> {
        for (fault, _) in self.cuts.clone() {
            self.end(&fault).await?;
        }
        Ok(())
    }

    pub(super) async fn end_all(&mut self) -> io::Result<()> {
        for (node, property) in self.lines.clone().into_keys() {
            self.set_line(node, property, 0).await?;
        }

        self.delays_ms.clear();
        self.update_delays();
        self.heal().await
    }

    fn reset(&mut self, a: u64, b: u64) {
        self.proxy.reset(a, b, self.rng.index(MAX_BYTES_BEFORE_RESET + 1));
    }

    fn set_delay(&mut self, from: u64, to: u64, ms: u64) {
        self.delays_ms.insert((from, to), ms);
        self.update_delays();
    }

    async fn set_line(&mut self, node: u64, property: LineProperty, value: u64) -> io::Result<()> {
        self.lines.insert((node, property), value);

        match (property, &self.namespaces) {
            (LineProperty::RoundTrip, _) => self.update_delays(),
            (LineProperty::Bandwidth, _) => {
                self.proxy
                    .limit_uplink(node, &self.nodes, (value > 0).then_some(value / 8))
            }
            (LineProperty::PacketLoss, Some(namespaces)) => {
                namespaces.set_packet_loss(node, value / 10_000).await?
            }
            _ => {}
        }
        Ok(())
    }

    /// As in the simulator, a direction takes its own delay plus half of the round trip of its worse end.
    fn update_delays(&self) {
        let round_trip_ms = |node| {
            self.lines
                .get(&(node, LineProperty::RoundTrip))
                .copied()
                .unwrap_or(0)
        };
        for (from, to) in self.directions() {
            let own_ms = self.delays_ms.get(&(from, to)).copied().unwrap_or(0);
            let line_ms = round_trip_ms(from).max(round_trip_ms(to)).div_ceil(2);
            self.proxy.delay(from, to, own_ms + line_ms);
        }
    }

    /// The pairs of nodes in which the first gets no response from the second. A refused node is called back,
    /// unless it refuses too.
    pub(super) fn unanswered(&self) -> BTreeSet<Direction> {
        let is_refused = |from, to| {
            self.cuts
                .iter()
                .any(|(fault, _)| *fault == Fault::Refuse { from, to })
        };

        let mut pairs = self.blocked();
        for (from, to) in self.directions() {
            if is_refused(from, to) && is_refused(to, from) {
                pairs.insert((from, to));
            }
        }
        pairs
    }

    /// The pairs of nodes that get no response from each other, for which one blocked direction is enough.
    fn blocked(&self) -> BTreeSet<Direction> {
        let directions = self.cuts.iter().flat_map(|(_, blocked)| blocked);
        directions
            .flat_map(|&(from, to)| [(from, to), (to, from)])
            .collect()
    }

    /// The nodes that can't reach a majority, even through other nodes.
    pub(super) fn cut_off(&self) -> BTreeSet<u64> {
        let blocked = self.blocked();
        let is_cut_off = |node: &u64| {
            let mut reached = BTreeSet::new();
            let mut frontier = vec![*node];
            while let Some(from) = frontier.pop() {
                if reached.insert(from) {
                    frontier.extend(self.nodes.iter().filter(|to| !blocked.contains(&(from, **to))));
                }
            }
            2 * reached.len() <= self.nodes.len()
        };
        self.nodes.iter().copied().filter(is_cut_off).collect()
    }
}
