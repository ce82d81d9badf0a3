//! Samples what each node had sealed over time, and whether its digests were those of the others.

use std::collections::{BTreeMap, BTreeSet};

use checkers::consensus::agreement::MajorityDigests;

use super::deception::Deception;
use crate::faults::timeline::{Event, EventKind};
use crate::outcome::deliveries::Deliveries;
use crate::support::trace::Origin;

/// About one for each pixel, so that a long run doesn't make a large picture.
const SAMPLES: u64 = 1_000;
/// A shorter lag is the usual delay of replication, or of polling real nodes.
const MIN_LAG_MS: u64 = 250;

/// How a node's newest block relates to those of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    Current,
    Behind,
    /// Its digest differs, however small the difference in energy is.
    Differs,
    /// It has raised an alarm, and no longer signs what its ledger has.
    Alarmed,
    /// It has applied a forged entry, although no block of it differs yet.
    Deceived,
    /// The node is down, or hasn't read its disk yet.
    Absent,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) at_ms: u64,
    /// The sealed energy in watt-hours, or in a run without deliveries the newest block.
    pub(super) value: u64,
    pub(super) standing: Standing,
}

#[derive(Default)]
struct NodeState {
    is_present: bool,
    block: Option<u64>,
    differs: bool,
    differs_from_forger: bool,
    has_alarm: bool,
}

/// The value to plot for a node.
pub(super) fn plotted(delivered_wh: Option<i64>, block: Option<u64>) -> u64 {
    delivered_wh.map(i64::unsigned_abs).or(block).unwrap_or(0)
}

/// Each node's samples up to `end_ms`. The digests of the nodes that are `left_out` don't count as evidence
/// of what is right.
pub(super) fn sample(
    events: &[Event],
    deliveries: &Deliveries,
    left_out: &[u64],
    deception: &Deception,
    end_ms: u64,
) -> BTreeMap<u64, Vec<Sample>> {
    let references = References {
        of_forgers: majority_digests(events, |node| deception.forgers.contains(&node)),
        of_compared: majority_digests(events, |node| !left_out.contains(&node)),
    };
    let mut events = events.iter().peekable();
    let mut states: BTreeMap<u64, NodeState> = BTreeMap::new();
    let mut newest = None;
    let mut series: BTreeMap<u64, Vec<Sample>> = BTreeMap::new();

    for at_ms in (0..=SAMPLES).map(|step| end_ms * step / SAMPLES) {
        while let Some(event) = events.next_if(|event| event.at_ms <= at_ms) {
            if let Origin::Node(node) = event.who {
                let state = states.entry(node).or_default();
                state.update(&event.what, &references);
                if !state.differs && !deception.has_deceived(node, at_ms) {
                    newest = newest.max(state.block);
                }
            }
        }
        for (node, state) in &states {
            series.entry(*node).or_default().push(Sample {
                at_ms,
                value: plotted(deliveries.before(*node, at_ms + 1), state.block),
                standing: state.standing(newest, deception.has_deceived(*node, at_ms)),
            });
        }
    }

    for samples in series.values_mut() {
        ignore_short_lags(samples);
    }
    series
}

/// The digests with which a node's are compared.
struct References<'a> {
    /// Where a forger has a block, that is the right one; see [`Deception::forgers`].
    of_forgers: MajorityDigests<'a>,
    of_compared: MajorityDigests<'a>,
}

impl NodeState {
    fn update(&mut self, event: &EventKind, references: &References) {
        match event {
            EventKind::Up => self.is_present = self.block.is_none(),
            EventKind::Down | EventKind::Stopped(_) => self.is_present = false,
            EventKind::Alarm(_) => self.has_alarm = true,
            EventKind::NewestBlock { index, digest, .. } => {
                self.is_present = true;
                self.block = Some(*index);
                if let Some(differs) = references.of_forgers.differs(*index, digest) {
                    self.differs = differs;
                    self.differs_from_forger = differs;
                } else if let Some(differs) = references.of_compared.differs(*index, digest) {
                    // Nodes that were deceived alike agree with each other.
                    self.differs = differs || self.differs_from_forger;
                }
            }
            _ => {}
        }
    }

    fn standing(&self, newest: Option<u64>, is_deceived: bool) -> Standing {
        if !self.is_present {
            Standing::Absent
        } else if self.differs {
            Standing::Differs
        } else if self.has_alarm {
            Standing::Alarmed
        } else if is_deceived {
            Standing::Deceived
        } else if self.block < newest {
            Standing::Behind
        } else {
            Standing::Current
        }
    }
}

/// By block: the digest of more than half of the counted nodes that had it, if there is one.
fn majority_digests(events: &[Event], is_counted: impl Fn(u64) -> bool) -> MajorityDigests<'_> {
    let mut seen: BTreeMap<u64, BTreeSet<(u64, &str)>> = BTreeMap::new();
    for event in events {
        if let (EventKind::NewestBlock { index, digest, .. }, Origin::Node(node)) = (&event.what, event.who)
            && is_counted(node)
        {
            seen.entry(*index).or_default().insert((node, digest));
        }
    }
    MajorityDigests::of(&seen)
}

fn ignore_short_lags(samples: &mut [Sample]) {
    let mut previous = Standing::Current;
    for run in samples.chunk_by_mut(|a, b| a.standing == b.standing) {
        let lasted_ms = run[run.len() - 1].at_ms - run[0].at_ms;
        // A node that returns has been behind for as long as it was absent.
        if run[0].standing == Standing::Behind && previous == Standing::Current && lasted_ms < MIN_LAG_MS {
            for sample in run.iter_mut() {
                sample.standing = Standing::Current;
            }
        }
        previous = run[0].standing;
    }
}

#[cfg(test)]
mod tests {
    use super::Standing::{Absent, Behind, Current, Deceived, Differs};
    use super::*;

    fn block(index: u64, digest: &str) -> EventKind {
        EventKind::NewestBlock {
            index,
            digest: digest.to_owned(),
            new_seals: 0,
        }
    }

    #[test]
    fn only_the_deceived_nodes_differ_even_if_they_are_the_majority_or_make_no_block() {
        let events = [
            (0, 5, block(3, "a")),
            (100, 1, block(5, "true")),
            (100, 2, block(5, "true")),
            (100, 3, block(5, "forged")),
            (100, 4, block(5, "forged")),
            (500, 3, block(7, "forged too")),
            (500, 4, block(7, "forged too")),
        ];
        let events = events.map(|(at_ms, node, what)| Event {
            at_ms,
            who: Origin::Node(node),
            what,
        });
        let deception = Deception {
            forgers: [1].into(),
            deceived_ms: [(3, 90), (4, 90), (5, 90)].into(),
        };

        let series = sample(&events, &Deliveries::default(), &[1], &deception, 1_000);
        let at_end = series.values().map(|samples| samples[samples.len() - 1].standing);
        assert_eq!(
            Vec::from_iter(at_end),
            [Current, Current, Differs, Differs, Deceived]
        );
    }

    #[test]
    fn digests_decide_the_standing_and_a_line_can_fall_or_break() {
        let events = [
            (0, 1, block(3, "a")),
            (0, 2, block(3, "a")),
            (0, 3, block(3, "a")),
            (100, 1, block(5, "wrong")),
            (110, 2, block(5, "b")),
            (500, 3, EventKind::Down),
            (600, 3, EventKind::Up),
            (700, 3, block(5, "b")),
        ];
        let events = events.map(|(at_ms, node, what)| Event {
            at_ms,
            who: Origin::Node(node),
            what,
        });
        let mut deliveries = Deliveries::default();
        for (at_ms, node, wh) in [
            (0, 1, 90),
            (0, 2, 90),
            (0, 3, 90),
            (100, 1, 70),
            (110, 2, 70),
            (700, 3, 70),
        ] {
            deliveries.note(at_ms, node, wh);
        }

        let series = sample(&events, &deliveries, &[], &Deception::default(), 1_000);
        let course = |node: u64| {
            let mut course =
                Vec::from_iter(series[&node].iter().map(|sample| (sample.value, sample.standing)));
            course.dedup();
            course
        };
        assert_eq!(course(1), [(90, Current), (70, Differs)]);
        assert_eq!(course(2), [(90, Current), (70, Current)]);
        assert_eq!(
            course(3),
            [(90, Current), (90, Behind), (90, Absent), (70, Current)]
        );
    }
}
