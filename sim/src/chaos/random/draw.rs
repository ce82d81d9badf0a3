//! Draws the faults of a random run from its seed.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use crate::chaos::fault_class::FaultClass;
use crate::faults::syntax::TimedStep;
use crate::faults::{Fault, LineProperty, LinkKind, Loss, Partition, Step, Target};
use crate::support::rng::{PerMillion, Rng};

/// Draws faults of these classes, which all end by `end_ms`. Those that only the proxy can inject are aimed
/// at the `proxied` nodes.
pub(super) fn faults(
    seed: u64,
    nodes: u64,
    end_ms: u64,
    classes: &[FaultClass],
    proxied: &[u64],
) -> Vec<TimedStep> {
    let mut rng = Rng::fork(seed, "chaos");
    let mut draw = Draw {
        // Leave the clients a few seconds without faults to set up the community.
        at_ms: rng.within(2_000..=4_000),
        rng,
        nodes,
        proxied,
        end_ms,
        busy_until_ms: BTreeMap::new(),
        faults: Vec::new(),
    };

    // Each round uses every class once, in a new random order, so that even a short run has them all.
    let mut round = Vec::new();
    while draw.at_ms < end_ms {
        if round.is_empty() {
            round.extend(classes);
            draw.rng.shuffle(&mut round);
        }
        let Some(class) = round.pop() else { break };

        draw.add_of_class(class);
        draw.at_ms += draw.rng.within(300..=4_000);
    }
    draw.faults
}

struct Draw<'a> {
    rng: Rng,
    nodes: u64,
    proxied: &'a [u64],
    at_ms: u64,
    end_ms: u64,
    /// When each node's last fault of its process or disk ends.
    busy_until_ms: BTreeMap<Target, u64>,
    faults: Vec<TimedStep>,
}

impl Draw<'_> {
    fn add_of_class(&mut self, class: FaultClass) {
        match class {
            FaultClass::Kill => self.add_on_nodes(12, 0..=8_000, |node, _| Fault::crash(node, None)),
            FaultClass::Stop => {
                self.add_on_nodes(5, 50..=6_000, |node, lasts_ms| Fault::Pause { node, lasts_ms })
            }
            FaultClass::Powercut => {
                self.add_on_nodes(25, 0..=5_000, |node, _| Fault::power_cut(node, Loss::Everything))
            }
            FaultClass::Fsync if self.chance(50) => {
                self.add_on_nodes(0, 4_000..=4_000, |node, _| Fault::FailSync { node })
            }
            FaultClass::Fsync => {
                let sync_ms = self.rng.within(20..=400);
                self.add_on_nodes(0, 1_000..=6_000, |node, _| Fault::LateDisk { node, sync_ms });
            }
            FaultClass::Fulldisk => self.add_on_nodes(5, 2_000..=8_000, |node, _| Fault::FullDisk { node }),
            FaultClass::Clock => {
                let by_ms = *self.rng.pick(&[-3_600_000, -5_000, -300, 300, 5_000, 3_600_000]);
                let lasts_ms = self.duration_ms(500..=10_000);
                for node in self.targets(10, Vec::from_iter(1..=self.nodes)) {
                    self.add(Fault::Clock { node, by_ms }, lasts_ms);
                }
            }
            FaultClass::Proxy | FaultClass::Netns => {
                let fault = self.network_fault(class);
                let lasts_ms = self.duration_ms(500..=10_000);
                self.add(fault, lasts_ms);
            }
        }
    }

    /// Adds a fault of a process or a disk, which `build` makes from a node and a duration. A node has one
    /// such fault at a time.
    fn add_on_nodes(
        &mut self,
        all_percent: u32,
        lasts_ms: RangeInclusive<u64>,
        build: impl Fn(Target, u64) -> Fault<Target>,
    ) {
        let lasts_ms = self.duration_ms(lasts_ms);
        let free =
            (1..=self.nodes).filter(|node| self.busy_until_ms.get(&Target::Node(*node)) < Some(&self.at_ms));

        for node in self.targets(all_percent, free.collect()) {
            self.busy_until_ms.insert(node, self.at_ms + lasts_ms);
            self.add(build(node, lasts_ms), lasts_ms);
        }
    }

    /// Draws all of the `candidates`, one of them, or the leader.
    fn targets(&mut self, all_percent: u32, candidates: Vec<u64>) -> Vec<Target> {
        if candidates.is_empty() || self.chance(all_percent) {
            candidates.into_iter().map(Target::Node).collect()
        } else if self.chance(35) {
            vec![Target::Leader]
        } else {
            vec![Target::Node(*self.rng.pick(&candidates))]
        }
    }

    fn add(&mut self, fault: Fault<Target>, lasts_ms: u64) {
        let step = Step::Inject(fault);
        let lasts_ms = step.undone_by().map(|_| lasts_ms);

        self.faults.push(TimedStep {
            at_ms: self.at_ms,
            step: step.planned(lasts_ms),
            until_ms: lasts_ms.map(|ms| self.at_ms + ms),
        });
    }

    fn network_fault(&mut self, class: FaultClass) -> Fault<Target> {
        if class == FaultClass::Netns && self.chance(35) {
            let per_million = self.rng.within(5..=30) * 10_000;
            return Fault::Line {
                node: self.node().into(),
                property: LineProperty::PacketLoss,
                value: per_million,
            };
        }
        // A single node has no link, which the report then says.
        if self.nodes == 1 {
            return Fault::Partition(Partition::Ring);
        }
        if class == FaultClass::Netns || self.chance(50) {
            return Fault::Partition(self.partition());
        }

        let receiver = *self.rng.pick(self.proxied);
        let from = Target::Node(self.node_except(receiver));
        let to = Target::Node(receiver);
        match self.rng.below(5) {
            0 => Fault::Link {
                from,
                to,
                kind: LinkKind::Delayed(self.rng.within(20..=800)),
            },
            1 => Fault::Line {
                node: from,
                property: LineProperty::Bandwidth,
                value: self.rng.within(16..=1_600) * 1_000,
            },
            2 => Fault::Refuse { from, to },
            _ => Fault::Reset {
                node: from,
                other: to,
            },
        }
    }

    fn partition(&mut self) -> Partition<Target> {
        let node = self.node();
        match self.rng.below(5) {
            0 => Partition::around(Target::Leader),
            1 => Partition::OneWay {
                from: node.into(),
                to: self.node_except(node).into(),
            },
            2 if self.nodes > 3 => Partition::Ring,
            3 if self.nodes > 2 => Partition::Bridge { node: node.into() },
            _ => {
                let mut all = Vec::from_iter(1..=self.nodes);
                self.rng.shuffle(&mut all);
                all.truncate(1 + self.rng.index(all.len() / 2));
                Partition::Split {
                    side: all.into_iter().map(Target::Node).collect(),
                }
            }
        }
    }

    fn node(&mut self) -> u64 {
        self.rng.within(1..=self.nodes)
    }

    fn node_except(&mut self, other: u64) -> u64 {
        1 + (other + self.rng.below(self.nodes - 1)) % self.nodes
    }

    fn duration_ms(&mut self, range: RangeInclusive<u64>) -> u64 {
        self.rng.within(range).min(self.end_ms - self.at_ms)
    }

    fn chance(&mut self, percent: u32) -> bool {
        self.rng.chance(PerMillion::percent(percent))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_class_has_its_faults_and_those_of_the_proxy_are_aimed_at_the_nodes_behind_it() {
        let words = [
            "kill",
            "pause",
            "partition one-way ring bridge slow-link bandwidth refuse reset",
            "partition one-way ring bridge packet-loss",
            "power-cut",
            "fail-sync slow-disk",
            "full-disk",
            "clock-jump",
        ];
        for (class, words) in FaultClass::ALL.into_iter().zip(words) {
            let drawn = faults(1, 5, 600_000, &[class], &[2, 4]);
            assert_eq!(
                BTreeSet::from_iter(drawn.iter().map(|timed| timed.step.name())),
                words.split(' ').collect()
            );
            assert!(drawn.len() > 250, "{class}: {}", drawn.len());

            for timed in drawn {
                if let Step::Inject(
                    Fault::Link { to, .. } | Fault::Refuse { to, .. } | Fault::Reset { other: to, .. },
                ) = timed.step
                {
                    assert!([2, 4].contains(&to));
                }
            }
        }
    }

    #[test]
    fn a_short_run_has_all_requested_classes() {
        for seed in 0..100 {
            let drawn = faults(seed, 3, 9_000, &[FaultClass::Kill, FaultClass::Clock], &[]);
            assert_eq!(
                BTreeSet::from_iter(drawn.iter().map(|timed| timed.step.name())),
                ["clock-jump", "kill"].into()
            );
        }
    }
}
