//! Shows the nodes' agreement: each node's newest block and its PPAs' deliveries before, during and after
//! each fault, and at the end. The check itself is in [`checkers::consensus::agreement`].

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::consensus::agreement::all_equal;
use checkers::evidence::Evidence;
use serde::{Deserialize, Serialize};

use super::uncertified::Uncertified;
use crate::faults::spans::Span;
use crate::faults::timeline::{Event, EventKind, Timeline};
use crate::outcome::deliveries::{Deliveries, Ppa};
use crate::support::trace::Origin;

/// A node's newest block at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Newest {
    /// The block's log index; `None` before the node's first block.
    pub(crate) block: Option<u64>,
    /// After an alarm it is given only if it differs from the others', because the node no longer vouches for
    /// theirs.
    pub(crate) digest: Option<String>,
    /// Whether the node has raised an alarm, and so stopped signing.
    pub(crate) alarm: bool,
    /// Whether the node is running. If not, the block is the last that it had.
    pub(crate) running: bool,
    /// The energy that its sealed PPAs have delivered; `None` in a run without deliveries, and without a
    /// digest.
    pub(crate) delivered_wh: Option<i64>,
}

/// The newest block of each node that has started so far.
pub(crate) type Blocks = BTreeMap<u64, Newest>;

/// The nodes' blocks around a fault.
#[derive(Debug, Serialize)]
pub(crate) struct AroundFault {
    /// Descriptions of the faults, which began and ended together.
    pub(crate) faults: Vec<String>,
    /// All of them in one phrase.
    #[serde(skip)]
    pub(crate) description: String,
    pub(crate) from_ms: u64,
    pub(crate) until_ms: u64,
    pub(crate) seals_made: u64,
    pub(crate) uncertified: Option<Uncertified>,
    /// Just before the fault began.
    pub(crate) before: Blocks,
    /// Just before it ended.
    pub(crate) during: Blocks,
    /// When the nodes had caught up with each other, or else at the end of the run.
    pub(crate) after: Blocks,
    pub(crate) after_ms: u64,
}

/// What the nodes sealed, and how far they agreed.
#[derive(Debug, Serialize)]
pub(crate) struct Agreement {
    pub(crate) seals_made: u64,
    /// The seals that at least two healthy nodes computed alike.
    pub(crate) seals_compared: u64,
    /// The deliveries that were compared with the oracle.
    pub(crate) deliveries_compared: u64,
    /// Empty if none delivered, or if there are many.
    pub(crate) ppas: Vec<Ppa>,
    pub(crate) lasting: Vec<LastingDeliveries>,
    pub(crate) faults: Vec<AroundFault>,
    pub(crate) at_end: Blocks,
}

/// What the PPAs delivered while the nodes and their links stayed as they were.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LastingDeliveries {
    /// The start of the [`Period`](checkers::consensus::lasting::Period).
    pub(crate) from_ms: u64,
    pub(crate) delivered_wh: i64,
}

impl Agreement {
    /// Returns `None` if no node had a block, or if this kind of run doesn't record blocks.
    pub(crate) fn of(timeline: &Timeline, evidence: &Evidence, deliveries: &Deliveries) -> Option<Self> {
        let is_relevant = |event: &&Event| {
            matches!(
                event.what,
                EventKind::NewestBlock { .. }
                    | EventKind::Up
                    | EventKind::Down
                    | EventKind::Stopped(_)
                    | EventKind::Alarm(_)
            )
        };
        let events: Vec<&Event> = timeline.events.iter().filter(is_relevant).collect();
        let is_block = |event: &&Event| matches!(event.what, EventKind::NewestBlock { .. });
        if !events.iter().any(is_block) {
            return None;
        }

        let left_out = evidence.left_out_of(Checker::Agreement);
        let around = |span| AroundFault::new(span, timeline, &events, &left_out, deliveries);
        let lasting = timeline.events.iter().filter_map(|event| match &event.what {
            EventKind::Lasting(period) => Some(LastingDeliveries {
                from_ms: period.from_ms,
                delivered_wh: deliveries.during(period, &left_out),
            }),
            _ => None,
        });
        Some(Agreement {
            seals_made: seals_made(&events),
            seals_compared: evidence.seals_compared,
            deliveries_compared: evidence.deliveries_compared,
            ppas: deliveries.ppas.clone(),
            lasting: lasting.collect(),
            faults: timeline.spans().into_iter().map(around).collect(),
            at_end: shown(blocks_after(&events), &events, deliveries, u64::MAX),
        })
    }
}

impl AroundFault {
    fn new(
        span: Span,
        timeline: &Timeline,
        events: &[&Event],
        left_out: &[u64],
        deliveries: &Deliveries,
    ) -> Self {
        let position = |ms: u64| events.partition_point(|event| event.at_ms < ms);
        let start = position(span.lasts.start);
        let end = position(span.lasts.end);
        let before = blocks_after(&events[..start]);
        let during = blocks_after(&events[..end]);

        // The nodes must get at least as far as any had, or those that restart without blocks would agree.
        let compared = during.iter().filter(|(node, _)| !left_out.contains(node));
        let reached = compared.filter_map(|(_, newest)| newest.block).max();
        let mut after = during.clone();
        let mut after_ms = span.lasts.end;
        let mut seen_until_ms = after_ms;
        for simultaneous in events[end..].chunk_by(|a, b| a.at_ms == b.at_ms) {
            if have_converged(&after, left_out, reached) {
                break;
            }
            for event in simultaneous {
                update(&mut after, event);
            }
            after_ms = simultaneous[0].at_ms;
            seen_until_ms = after_ms + 1;
        }

        AroundFault {
            faults: span.faults.iter().map(ToString::to_string).collect(),
            description: span.describe(),
            from_ms: span.lasts.start,
            until_ms: span.lasts.end,
            seals_made: seals_made(&events[start..end]),
            uncertified: Uncertified::during(&timeline.events, &span.lasts),
            before: shown(before, events, deliveries, span.lasts.start),
            during: shown(during, events, deliveries, span.lasts.end),
            after: shown(after, events, deliveries, seen_until_ms),
            after_ms,
        }
    }
}

/// Whether all nodes except those `left_out` are running and have the same newest block, which is not before
/// `reached`.
fn have_converged(blocks: &Blocks, left_out: &[u64], reached: Option<u64>) -> bool {
    let compared = blocks.iter().filter(|(node, _)| !left_out.contains(node));
    let compared: Vec<&Newest> = compared.map(|(_, newest)| newest).collect();
    have_same_block(&compared) && compared.first().is_none_or(|first| first.block >= reached)
}

/// Whether these nodes are all running, and have the same newest block.
pub(super) fn have_same_block(nodes: &[&Newest]) -> bool {
    nodes.iter().all(|newest| newest.running) && all_equal(nodes.iter().map(|newest| &newest.digest))
}

fn blocks_after(events: &[&Event]) -> Blocks {
    let mut blocks = Blocks::new();
    for event in events {
        update(&mut blocks, event);
    }
    blocks
}

/// Adds what each node had delivered just before a time, and withholds the results that a node with an alarm
/// only seems to share.
fn shown(mut blocks: Blocks, events: &[&Event], deliveries: &Deliveries, at_ms: u64) -> Blocks {
    for (node, newest) in &mut blocks {
        let is_of_other = |event: &&Event| {
            event.who != Origin::Node(*node)
                && matches!(&event.what, EventKind::NewestBlock { digest, .. } if Some(digest) == newest.digest.as_ref())
        };
        if newest.alarm && events.iter().any(is_of_other) {
            newest.digest = None;
        }
        if newest.digest.is_some() {
            newest.delivered_wh = deliveries.before(*node, at_ms);
        }
    }
    blocks
}

fn update(blocks: &mut Blocks, event: &Event) {
    let Origin::Node(node) = event.who else { return };
    let newest = blocks.entry(node).or_default();
    match &event.what {
        EventKind::NewestBlock { index, digest, .. } => {
            newest.block = Some(*index);
            newest.digest = Some(digest.clone());
        }
        // A new process has no blocks until it has read its disk.
        EventKind::Up => {
            *newest = Newest {
                running: true,
                alarm: newest.alarm,
                ..Newest::default()
            }
        }
        EventKind::Alarm(_) => newest.alarm = true,
        _ => newest.running = false,
    }
}

fn seals_made(events: &[&Event]) -> u64 {
    let seals = events.iter().map(|event| match event.what {
        EventKind::NewestBlock { new_seals, .. } => new_seals,
        _ => 0,
    });
    seals.sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::{Fault, Partition};
    use crate::report::test_events::newest_block;

    #[test]
    fn a_cut_off_node_lags_during_the_fault_and_agrees_after_it() {
        let n1 = Origin::Node(1);
        let n2 = Origin::Node(2);
        let partition = Partition::around(2);
        let events = [
            (0, n1, EventKind::Up),
            (0, n2, EventKind::Up),
            (5, n1, newest_block(3, 4)),
            (6, n2, newest_block(3, 0)),
            (10, Origin::World, EventKind::Step(partition.clone().into())),
            (15, n1, newest_block(7, 2)),
            (20, Origin::World, EventKind::Step(Fault::from(partition).ends())),
            (21, n1, newest_block(8, 1)),
            (25, n2, newest_block(8, 0)),
            (30, n1, newest_block(9, 1)),
        ];
        let timeline = Timeline {
            events: events.map(|(at_ms, who, what)| Event { at_ms, who, what }).into(),
            begun: Vec::new(),
        };
        let mut deliveries = Deliveries::default();
        for (at_ms, node, wh) in [
            (5, 1, 10),
            (6, 2, 10),
            (15, 1, 30),
            (21, 1, 40),
            (25, 2, 40),
            (30, 1, 50),
        ] {
            deliveries.note(at_ms, node, wh);
        }
        let agreement = Agreement::of(&timeline, &Evidence::default(), &deliveries).unwrap();
        let indexes = |blocks: &Blocks| Vec::from_iter(blocks.values().filter_map(|newest| newest.block));
        let [fault] = &agreement.faults[..] else {
            panic!("{agreement:?}")
        };
        assert_eq!(
            (agreement.seals_made, fault.seals_made, fault.after_ms),
            (8, 2, 25)
        );
        assert_eq!(
            [&fault.before, &fault.during, &fault.after, &agreement.at_end].map(indexes),
            [[3, 3], [7, 3], [8, 8], [9, 8]]
        );
        let energy =
            |blocks: &Blocks| Vec::from_iter(blocks.values().filter_map(|newest| newest.delivered_wh));
        assert_eq!(
            [&fault.before, &fault.during, &fault.after, &agreement.at_end].map(energy),
            [[10, 10], [30, 10], [40, 40], [50, 40]]
        );
    }
}
