//! The longest wait until an epoch's certified seals have their final energy and money.

use std::collections::{BTreeMap, BTreeSet};

use checkers::wording::counted;

use super::certificates::{certified_index, epoch_waits};
use super::values::unconfirmed_values;
use super::{Bounds, End, Measured, Measurement, last_ms, unfinished};
use crate::faults::shortage::Shortage;
use crate::faults::timeline::{Event, EventKind};
use crate::outcome::awaited_seal::AwaitedSeal;
use crate::report::availability::Wait;
use crate::scenario::trade::Trade;

const NAME: &str = "the longest wait for a final seal";

/// Every epoch counts, also one whose seal is due after the faults, because the bill needs it too.
pub(in crate::report) fn final_seals(
    events: &[Event],
    awaited: &[AwaitedSeal],
    trade: Option<&Trade>,
) -> Measured {
    let certificates = Certificates::of(events);
    let waits = Vec::from_iter(awaited.iter().map(|seal| match certificates.first_ms(seal) {
        Some(at_ms) => Wait::between(seal.due_ms, at_ms.max(seal.due_ms), false).into(),
        None => unended(events, seal.due_ms),
    }));
    let Some(wait) = Bounds::longest(&waits) else {
        return without_journals(events, trade);
    };

    let mut with_waits = awaited.iter().zip(&waits);
    let longest = with_waits.find(|(_, own)| (own.from_ms, own.end) == (wait.from_ms, wait.end));
    let epoch = longest.map_or("", |(seal, _)| &seal.epoch);
    let epochs = awaited.chunk_by(|a, b| a.epoch == b.epoch).count() as u64;
    Ok(Measurement {
        wait,
        name: NAME.to_owned(),
        detail: format!("of {}, {epoch} waited longest", counted(epochs, "epoch(s)")),
        inconclusive: unfinished(&waits),
    })
}

/// A wait that was still going on at the end of the run.
fn unended(events: &[Event], from_ms: u64) -> Bounds {
    let lacks_signers = Shortage::of(events).is_some_and(|shortage| shortage.is_lasting);
    Bounds {
        from_ms,
        min_ms: last_ms(events).saturating_sub(from_ms),
        end: if lacks_signers { End::Never } else { End::Unseen },
    }
}

/// Without its journals, a trade shows only that an epoch with a missing value or certificate isn't final.
fn without_journals(events: &[Event], trade: Option<&Trade>) -> Measured {
    let mut open_since_ms = BTreeSet::new();
    if let Some(trade) = trade {
        let uncertified = epoch_waits(events, trade, u64::MAX).into_iter();
        open_since_ms.extend(uncertified.filter(|wait| wait.ongoing).map(|wait| wait.from_ms));
        let incomplete = unconfirmed_values(events, trade).into_keys();
        open_since_ms.extend(incomplete.map(|epoch| trade.seal_ms(epoch)));
    }

    let Some(&from_ms) = open_since_ms.first() else {
        return Err("the run ended before its final seals were known".to_owned());
    };
    Ok(Measurement {
        wait: unended(events, from_ms),
        name: NAME.to_owned(),
        detail: counted(
            open_since_ms.len() as u64,
            "epoch(s) still lacked a meter value or a certificate",
        ),
        inconclusive: None,
    })
}

/// A community has thousands of epochs, which are too many to search the timeline for each.
#[derive(Default)]
struct Certificates {
    blocks: BTreeSet<u64>,
    /// By log index: when a node first had the certificates up to it.
    reached_ms: BTreeMap<u64, u64>,
}

impl Certificates {
    fn of(events: &[Event]) -> Self {
        let mut found = Certificates::default();
        for event in events {
            if let EventKind::NewestBlock { index, .. } = event.what {
                found.blocks.insert(index);
            }
            if let Some(index) = certified_index(event)
                && found.reached_ms.keys().next_back() < Some(&index)
            {
                found.reached_ms.insert(index, event.at_ms);
            }
        }
        found
    }

    fn first_ms(&self, seal: &AwaitedSeal) -> Option<u64> {
        let block = self.blocks.range(..=seal.index?).next_back().unwrap_or(&0);
        let (_, at_ms) = self.reached_ms.range(block..).next()?;
        Some(*at_ms)
    }
}
