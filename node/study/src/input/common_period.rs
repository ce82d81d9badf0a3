//! Whether the members' values are of the same time.

use std::ops::Range;

use meters::Clock;

use crate::Mistake;

/// Members whose values are of another time than everybody else's would only seem to trade.
pub(crate) fn together(members: &[(&str, Range<u64>)], clock: &Clock) -> Result<(), Mistake> {
    let overlap = |one: &Range<u64>, other: &Range<u64>| one.start < other.end && other.start < one.end;
    for (place, (name, time)) in members.iter().enumerate() {
        let mut others = members.iter().enumerate().filter(|(other, _)| *other != place);
        let Some((_, (other, theirs))) = others.clone().next() else {
            continue;
        };
        if !others.any(|(_, (_, theirs))| overlap(time, theirs)) {
            let said =
                |time: &Range<u64>| format!("{} to {}", clock.moment(time.start), clock.moment(time.end));
            let message = format!(
                "the values of {name} are of another time than the others': {}; those of {other}: {}",
                said(time),
                said(theirs)
            );
            return Err(Mistake::about(name, message));
        }
    }
    Ok(())
}
