//! The wait until a node that has returned has the newest block.

use std::collections::BTreeMap;

use checkers::consensus::agreement::FirstDigests;

use super::{Measured, Measurement, last_ms};
use crate::faults::moments::Moments;
use crate::faults::timeline::{EventKind, Timeline};
use crate::report::availability::Wait;
use crate::scenario::RunSpec;
use crate::support::trace::Origin;

/// The blocks that honest nodes had.
#[derive(Default)]
struct Seen<'a> {
    /// By index: when the first node had the block.
    first_ms: BTreeMap<u64, u64>,
    digests: FirstDigests<&'a str>,
}

/// Measures from a node's last start or the end of its last fault, whichever is later, until it has the
/// newest block that another honest node had at that moment. That block needs no certificate, because there
/// may be no quorum for one until the node has caught up.
pub(in crate::report) fn catch_up(case: &RunSpec, timeline: &Timeline, node: u64) -> Measured {
    // Later starts don't count, because the final checks may cut the node's power again.
    let starts = timeline
        .of(node)
        .filter(|event| event.what == EventKind::Up && event.at_ms <= case.duration_ms);
    let up_ms = starts.map(|event| event.at_ms).last().unwrap_or(0);
    let from_ms = up_ms.max(timeline.hindered_until_ms(node));

    let blocks = blocks_of_others(case, timeline, node);
    let Some((&needed, _)) = blocks.first_ms.iter().rfind(|(_, at_ms)| **at_ms <= from_ms) else {
        let from = Moments::of(&timeline.events).as_written(from_ms);
        return Ok(Measurement {
            wait: Wait::between(from_ms, from_ms, false).into(),
            name: "the wait for the newest block".to_owned(),
            detail: format!("no other honest node had a block at {from}"),
            inconclusive: None,
        });
    };
    let measurement = |until_ms: u64, ongoing: bool, detail: &str| Measurement {
        wait: Wait::between(from_ms, until_ms.max(from_ms), ongoing).into(),
        name: format!("the wait for block {needed}"),
        detail: detail.to_owned(),
        inconclusive: None,
    };

    // Since when the node's current process has had the block.
    let mut since_ms = None;
    for event in timeline.of(node) {
        if since_ms.is_some() && event.at_ms > from_ms {
            break;
        }

        match &event.what {
            EventKind::NewestBlock { index, digest, .. } => {
                let differs = blocks.digests.differs(*index, &digest.as_str());
                since_ms = (*index >= needed && !differs).then_some(event.at_ms);
            }
            EventKind::Down if event.at_ms > case.duration_ms.max(from_ms) => {
                return Ok(measurement(
                    event.at_ms,
                    true,
                    "the final checks then took the node down",
                ));
            }
            EventKind::Up | EventKind::Down | EventKind::Stopped(_) => since_ms = None,
            _ => {}
        }
    }

    Ok(match since_ms {
        Some(at_ms) => measurement(at_ms, false, "no other honest node had a newer block then"),
        None => measurement(last_ms(&timeline.events), true, "the node never had that block"),
    })
}

/// The blocks that nodes other than `node` had while they were honest.
fn blocks_of_others<'a>(case: &RunSpec, timeline: &'a Timeline, node: u64) -> Seen<'a> {
    let corrupt = case.corrupt_from_start();
    let wrong_from_ms = case.wrong_from_ms();

    let mut blocks = Seen::default();
    for event in &timeline.events {
        let (EventKind::NewestBlock { index, digest, .. }, Origin::Node(other)) = (&event.what, event.who)
        else {
            continue;
        };

        let is_wrong = wrong_from_ms.get(&other).is_some_and(|ms| *ms <= event.at_ms);
        if other != node && !is_wrong && !corrupt.contains_key(&other) {
            blocks.first_ms.entry(*index).or_insert(event.at_ms);
            blocks.digests.add(other, *index, &digest.as_str());
        }
    }
    blocks
}
