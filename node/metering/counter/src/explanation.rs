//! Turns the cheapest path into a verdict on each reading, and names what was irregular.

use crate::entry::{Entry, Event, Link, Reading, Step};
use crate::path::cheapest;
use crate::pieces::{Cut, Pieces, is_slight};

/// For each reading, how it follows the previous true one, or `None` if it is false. The second result is the
/// work that this took.
pub(crate) fn links<T: Copy>(pieces: &Pieces<'_, T>) -> (Vec<Option<Link>>, usize) {
    let own = |entry: &Entry<T>| match entry.step {
        Step::Break => Link::Start,
        _ if entry.follows_dropped => Link::Bridged,
        _ => Link::Direct,
    };
    let mut links: Vec<_> = pieces.entries.iter().map(|entry| Some(own(entry))).collect();
    let Some(first) = links.first_mut() else {
        return (links, 0);
    };
    *first = Some(Link::Start);
    let (runs, steps) = cheapest(pieces);
    for [(before, _), (run, link)] in runs.array_windows() {
        links[before.end..run.start].fill(None);
        if *link != Link::Direct {
            links[run.start] = Some(*link);
        }
        for place in run.clone().take_while(|place| pieces.value(*place) == 0) {
            if links[place] != Some(Link::Start) {
                links[place] = Some(Link::StillZero);
            }
        }
    }
    (links, steps)
}

/// The readings that don't simply follow the one before, in order of time.
pub(crate) fn events<T: Copy>(pieces: &Pieces<'_, T>, links: &[Option<Link>]) -> Vec<(Reading<T>, Event)> {
    let event = |(number, &(place, cut)): (usize, &(usize, Cut))| {
        let level = pieces.value(place - 1);
        // The cut at which the glitch before this one began, unless that was in the middle of a piece.
        let entrance = pieces.cuts[..number]
            .last()
            .filter(|(start, _)| links[*start].is_none());
        let event = match (cut, links[place]) {
            (Cut::Leap, None | Some(Link::Direct)) => return None,
            (Cut::Fall, Some(Link::Bridged)) if entrance.is_none_or(|(_, cut)| *cut == Cut::Leap) => {
                Event::RanAhead
            }
            (_, Some(Link::Bridged)) => Event::Returned,
            (Cut::Jump | Cut::Rebound | Cut::Leap, _) => Event::Jumped,
            _ if is_slight(level - pieces.value(place), level) => Event::SteppedBack,
            _ => Event::Restarted,
        };
        Some((pieces.entries[place].reading(Link::Start), event))
    };
    let mut events: Vec<_> = pieces.cuts.iter().enumerate().filter_map(event).collect();
    // A register that has fallen may also catch up in the middle of a piece.
    let is_cut = |place: &usize| pieces.cuts.binary_search_by_key(place, |cut| cut.0).is_ok();
    let bridged =
        (1..links.len()).filter(|place| links[place - 1].is_none() && links[*place] == Some(Link::Bridged));
    events.extend(
        bridged
            .filter(|place| !is_cut(place))
            .map(|place| (pieces.entries[place].reading(Link::Start), Event::Returned)),
    );
    events.sort_unstable_by_key(|(reading, _)| reading.time_ms);
    events
}
