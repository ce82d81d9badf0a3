//! Names the meter values for which a final seal had to wait.

use std::collections::BTreeMap;

use checkers::wording::list;

use crate::faults::moments::Moments;
use crate::faults::timeline::{Event, EventKind};
use crate::scenario::trade::Trade;

/// A sentence for each node whose newest values at `from_ms` were still unconfirmed at `until_ms`.
pub(super) fn describe(events: &[Event], trade: &Trade, from_ms: u64, until_ms: u64) -> Vec<String> {
    let moments = Moments::of(events);
    let mut sentences = BTreeMap::new();
    for event in events {
        if let EventKind::ValuesConfirmed {
            node, epoch, due_ms, ..
        } = event.what
            && due_ms <= from_ms
            && event.at_ms > until_ms
        {
            let sentence = format!(
                "The meter values of {} for epoch {epoch} were due at n{node} at {}, but were confirmed only at {}.",
                meters_at(trade, node),
                moments.at(due_ms),
                moments.at(event.at_ms)
            );
            sentences.insert(node, sentence);
        }
    }
    sentences.into_values().collect()
}

fn meters_at(trade: &Trade, node: u64) -> String {
    let meters = trade.meters.iter();
    let own = meters.filter(|meter| meter.values.as_ref().is_some_and(|values| values.node == node));
    list(own.map(|meter| &meter.name))
}
