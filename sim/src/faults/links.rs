//! What a fault does to links, in the simulated network and between real processes alike.

use super::{Fault, LineProperty, LinkKind};

impl Fault {
    /// The property of a line that this fault sets. A link's fixed delay counts as half of a round trip.
    pub(crate) fn line_value(&self) -> Option<(LineProperty, u64)> {
        match *self.effect() {
            Fault::Line(_, property, value) => Some((property, value)),
            Fault::Link(.., LinkKind::Delayed(ms)) => Some((LineProperty::RoundTrip, ms.saturating_mul(2))),
            _ => None,
        }
    }

    /// Whether this fault blocks the direction from one of the `nodes` to another.
    pub(crate) fn blocks(&self, nodes: &[u64], from: u64, to: u64) -> bool {
        match self {
            _ if from == to => false,
            Fault::Partition(side) => side.contains(&from) != side.contains(&to),
            Fault::OneWay(a, b) => (*a, *b) == (from, to),
            Fault::Cut(a, b) => (*a, *b) == (from, to) || (*b, *a) == (from, to),
            Fault::Shatter => true,
            Fault::Ring => {
                let mut neighbours = nodes.iter().zip(nodes.iter().cycle().skip(1));
                !neighbours.any(|pair| pair == (&from, &to) || pair == (&to, &from))
            }
            Fault::Bridge(bridge) => {
                let others = Vec::from_iter(nodes.iter().copied().filter(|node| node != bridge));
                let first_half = &others[..others.len() / 2];
                from != *bridge && to != *bridge && first_half.contains(&from) != first_half.contains(&to)
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_blocks_its_links() {
        let nodes = [1, 2, 3, 4];
        for (fault, expected) in [
            (Fault::Partition([1].into()), vec![12, 13, 14, 21, 31, 41]),
            (Fault::OneWay(3, 2), vec![32]),
            (Fault::Cut(3, 2), vec![23, 32]),
            (Fault::Ring, vec![13, 24, 31, 42]),
            (Fault::Bridge(1), vec![23, 24, 32, 42]),
        ] {
            let links = nodes.into_iter().flat_map(|from| nodes.map(|to| (from, to)));
            let blocked = links.filter(|(from, to)| fault.blocks(&nodes, *from, *to));
            assert_eq!(
                Vec::from_iter(blocked.map(|(from, to)| 10 * from + to)),
                expected,
                "{fault}"
            );
        }
    }
}
