//! The waits of a trade's meter values.

use std::collections::BTreeMap;

use super::last_ms;
use crate::faults::timeline::{Event, EventKind};
use crate::report::availability::Wait;
use crate::scenario::trade::Trade;

/// For each meter value: the time from when it was due, which includes its wait behind earlier requests. The
/// first epoch is left out, because its values also wait for the connections from their client to the leader.
pub(in crate::report) fn value_waits(events: &[Event], trade: &Trade) -> Vec<Wait> {
    let mut waits = Vec::new();
    for event in events {
        if let EventKind::ValuesConfirmed {
            epoch: 2..,
            due_ms,
            count,
            ..
        } = event.what
        {
            let wait = Wait::between(due_ms, event.at_ms.max(due_ms), false);
            waits.extend(std::iter::repeat_n(wait, count));
        }
    }

    let end_ms = last_ms(events);
    for (&epoch, &count) in unconfirmed_values(events, trade).range(2..) {
        let due_ms = trade.report_ms(epoch);
        if due_ms < end_ms {
            waits.extend(std::iter::repeat_n(Wait::between(due_ms, end_ms, true), count));
        }
    }
    waits
}

/// By epoch: how many of its meter values were never confirmed, if any.
pub(super) fn unconfirmed_values(events: &[Event], trade: &Trade) -> BTreeMap<u64, usize> {
    let per_epoch = trade.meters.iter().filter(|meter| meter.values.is_some()).count();
    let mut missing = BTreeMap::from_iter((1..=trade.epochs).map(|epoch| (epoch, per_epoch)));
    for event in events {
        if let EventKind::ValuesConfirmed { epoch, count, .. } = event.what {
            missing.entry(epoch).and_modify(|left| *left -= count);
        }
    }

    missing.retain(|_, left| *left > 0);
    missing
}
