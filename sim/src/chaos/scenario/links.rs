//! The partitions that are in force between real processes.

use std::collections::BTreeSet;

use local_cluster::Proxy;

use crate::faults::Fault;

/// The direction from one node to another.
type Direction = (u64, u64);

pub(super) struct Links {
    proxy: Proxy,
    nodes: Vec<u64>,
    /// Each partition with the directions that it blocks, oldest first.
    cuts: Vec<(Fault, Vec<Direction>)>,
}

impl Links {
    pub(super) fn new(proxy: Proxy, nodes: Vec<u64>) -> Self {
        Links {
            proxy,
            nodes,
            cuts: Vec::new(),
        }
    }

    /// Blocks the links of `shape` until `fault` ends. Returns whether there are any.
    pub(super) fn cut(&mut self, fault: &Fault, shape: &Fault) -> bool {
        let all = self
            .nodes
            .iter()
            .flat_map(|from| self.nodes.iter().map(|to| (*from, *to)));
        let blocked = Vec::from_iter(all.filter(|(from, to)| shape.blocks(&self.nodes, *from, *to)));
        if blocked.is_empty() {
            return false;
        }

        for &(from, to) in &blocked {
            self.proxy.cut(from, to);
            if *shape == Fault::Shatter {
                self.reset(from, to);
            }
        }
        self.cuts.push((fault.clone(), blocked));
        true
    }

    /// Ends the oldest such partition, and returns whether there was one.
    pub(super) fn end(&mut self, fault: &Fault) -> bool {
        let Some(position) = self.cuts.iter().position(|(cut, _)| cut == fault) else {
            return false;
        };
        let (_, blocked) = self.cuts.remove(position);
        for (from, to) in blocked {
            self.proxy.mend(from, to);
        }
        true
    }

    pub(super) fn heal(&mut self) {
        for (from, to) in self.cuts.drain(..).flat_map(|(_, blocked)| blocked) {
            self.proxy.mend(from, to);
        }
    }

    pub(super) fn reset(&self, a: u64, b: u64) {
        self.proxy.reset(a, b, 0);
    }

    /// The pairs of nodes that get no response from each other, for which one blocked direction is enough.
    pub(super) fn blocked(&self) -> BTreeSet<Direction> {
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
