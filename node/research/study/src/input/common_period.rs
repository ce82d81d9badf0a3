//! Checks that each member's meter values overlap in time with another member's.

use std::ops::Range;

use meters::Clock;

use crate::CommunityError;

/// Refuses a member whose values overlap with no other member's, and who therefore could never trade.
pub(crate) fn check(members: &[(&str, Range<u64>)], clock: &Clock) -> Result<(), CommunityError> {
    let overlap = |one: &Range<u64>, other: &Range<u64>| one.start < other.end && other.start < one.end;
    for (index, (name, time)) in members.iter().enumerate() {
        let mut others = members.iter().enumerate().filter(|(other, _)| *other != index);
        let Some((_, (other, theirs))) = others.clone().next() else {
            continue;
        };
        if !others.any(|(_, (_, theirs))| overlap(time, theirs)) {
            let format_span =
                |time: &Range<u64>| format!("{} to {}", clock.moment(time.start), clock.moment(time.end));
            let message = format!(
                "the values of {name} ({}) overlap with no other member's; those of {other} cover {}",
                format_span(time),
                format_span(theirs)
            );
            return Err(CommunityError::about(name, message));
        }
    }
    Ok(())
}
