//! Finds the seals that a fault kept from being certified, and the reason.

use std::collections::BTreeSet;
use std::ops::Range;

use checkers::oracle::book::quorum;
use serde::Serialize;

use super::waits::{certified_index, first_certified_ms};
use crate::faults::timeline::{Event, EventKind};
use crate::support::trace::Origin;

/// A seal that has waited for less than this, among enough voters, was only about to be certified.
const USUAL_WAIT_MS: u64 = 1_000;

/// The seals that were made during a fault and had no certificate when it ended.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Uncertified {
    pub(crate) seals: u64,
    /// When a node first had a certificate for all of them, if any did.
    pub(crate) certified_ms: Option<u64>,
    /// The reason, if too few voters could work together.
    pub(crate) why: Option<String>,
}

/// A block with seals.
struct Block {
    made_ms: u64,
    index: u64,
    seals: u64,
}

impl Uncertified {
    /// Returns `None` if certificates kept up during `lasts`.
    pub(crate) fn during(events: &[Event], lasts: &Range<u64>) -> Option<Self> {
        let mut certified = 0;
        let mut blocks = Vec::new();
        for event in events.iter().take_while(|event| event.at_ms < lasts.end) {
            certified = certified.max(certified_index(event).unwrap_or(0));
            if let EventKind::NewestBlock {
                index,
                new_seals: seals @ 1..,
                ..
            } = event.what
                && event.at_ms >= lasts.start
            {
                blocks.push(Block {
                    made_ms: event.at_ms,
                    index,
                    seals,
                });
            }
        }

        blocks.retain(|block| block.index > certified);
        let oldest = blocks.first()?;
        let newest = blocks.last()?;
        let why = lack_of_signers(events, lasts.end);
        if why.is_none() && oldest.made_ms + USUAL_WAIT_MS > lasts.end {
            return None;
        }

        Some(Uncertified {
            seals: blocks.iter().map(|block| block.seals).sum(),
            certified_ms: first_certified_ms(events, newest.index),
            why,
        })
    }
}

/// Says why no leader could have collected enough signatures just before a time, if that is so.
pub(super) fn lack_of_signers(events: &[Event], at_ms: u64) -> Option<String> {
    let mut topology = None;
    // A node with an alarm still follows, but signs nothing.
    let mut alarmed = BTreeSet::new();
    for event in events.iter().take_while(|event| event.at_ms < at_ms) {
        match (&event.what, event.who) {
            (EventKind::Topology(now), _) => topology = Some(&**now),
            (EventKind::Alarm(_), Origin::Node(node)) => {
                alarmed.insert(node);
            }
            _ => {}
        }
    }

    let topology = topology?;
    for voters in &topology.voters {
        let reached = |leader: &u64| {
            voters
                .difference(&alarmed)
                .filter(|node| topology.reaches(*leader, **node))
                .count()
        };
        let all = voters.len();
        let needed = quorum(all);
        if let Some(max) = voters.iter().map(reached).max()
            && max < needed
        {
            return Some(format!(
                "a certificate needs the signatures of {needed} of the {all} voters, but only {max} could work together"
            ));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;
    use crate::report::test_events::{newest_block, topology};

    #[test]
    fn a_node_with_an_alarm_is_no_signer() {
        let events = [
            (100, Origin::World, topology(5, &[1], &[])),
            (200, Origin::Node(5), EventKind::Alarm(String::new())),
        ];
        let events = events.map(|(at_ms, who, what)| Event { at_ms, who, what });

        assert_eq!(lack_of_signers(&events, 200), None);
        assert!(
            lack_of_signers(&events, 201)
                .unwrap()
                .says_last(phrase!("only 3 could work together"))
        );
    }

    #[test]
    fn seals_count_if_voters_are_lacking_or_they_have_waited_long() {
        let during = |stalled: &[u64], lasts: Range<u64>| {
            let events = [
                (100, topology(5, stalled, &[])),
                (110, newest_block(3, 1)),
                (120, EventKind::Certified(3, 3)),
                (200, newest_block(5, 2)),
                (300, newest_block(8, 4)),
                (2_000, EventKind::Certified(5, 8)),
                (2_010, EventKind::Certified(8, 8)),
            ];
            let who = Origin::World;
            Uncertified::during(&events.map(|(at_ms, what)| Event { at_ms, who, what }), &lasts)
        };
        let six = |why: Option<&str>| Uncertified {
            seals: 6,
            certified_ms: Some(2_010),
            why: why.map(str::to_owned),
        };
        let why = "a certificate needs the signatures of 4 of the 5 voters, but only 3 could work together";
        assert_eq!(during(&[1, 2], 100..400), Some(six(Some(why))));
        assert_eq!(during(&[1], 100..400), None);
        assert_eq!(during(&[1], 100..1_200), Some(six(None)));
        assert_eq!(during(&[1, 2], 100..3_000), None);
    }
}
