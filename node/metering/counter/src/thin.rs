//! Bounds the readings that are kept of each period, without changing their explanation or the energy at the
//! periods' ends.

use std::ops::Range;

use crate::entry::{Entry, Link, Step};
use crate::pieces::Pieces;

/// A period with more readings than this after thinning loses its false ones, and then as many others as
/// necessary.
pub(crate) const CROWDED: usize = 16;
/// The number of rises that are kept of a period because a later fall may mirror them.
const LEAPS: usize = 2;

/// The positions of the readings of each period within a range.
pub(crate) fn periods<T>(entries: &[Entry<T>], range: Range<usize>, period_ms: i64) -> Vec<Range<usize>> {
    let mut periods = Vec::new();
    let mut start = range.start;
    while let [first, rest @ ..] = &entries[start..range.end] {
        let left_ms = period_ms - first.time_ms.rem_euclid(period_ms);
        let is_within = |entry: &&Entry<T>| entry.time_ms - first.time_ms < left_ms;
        let end = start + 1 + rest.iter().take_while(is_within).count();
        periods.push(start..end);
        start = end;
    }
    periods
}

/// Merges the steps within each period, except around cuts, false readings, long standstills and possible
/// leaps.
pub(crate) fn merged<T: Copy>(
    pieces: &Pieces<'_, T>,
    links: &[Option<Link>],
    periods: &[Range<usize>],
    period_ms: i64,
) -> Vec<Entry<T>> {
    let entries = pieces.entries;
    let mut is_needed = vec![true; entries.len()];
    let mut is_cut = vec![false; entries.len()];
    for period in periods.iter().filter(|period| period.len() > 2) {
        is_needed[period.start + 1..period.end - 1].fill(false);
    }
    let mut keep_step = |place: usize| is_needed[place - 1..=place].fill(true);
    for (place, _) in &pieces.cuts {
        keep_step(*place);
        is_cut[*place] = true;
    }
    let mut since = 0;
    for place in 1..entries.len() {
        if links[place].is_some() != links[place - 1].is_some() || entries[place].follows_dropped {
            keep_step(place);
        }
        if entries[place].value != entries[since].value {
            since = place;
        }
        // The ends of a standstill tell when a coarse register stepped. One that still lasts may get long
        // enough.
        let ends = entries
            .get(place + 1)
            .map(|next| next.value != entries[place].value);
        if since < place
            && ends
                .is_none_or(|ends| ends && entries[place].time_ms - entries[since].time_ms >= period_ms / 4)
        {
            keep_step(since.max(1));
            keep_step((place + 1).min(entries.len() - 1));
        }
    }
    for period in periods.iter().filter(|period| period.len() > 2) {
        possible_leaps(pieces, period).for_each(&mut keep_step);
    }

    let end = periods.last().map_or(0, |period| period.end);
    let mut kept = Vec::with_capacity(entries.len());
    let mut rises = None;
    for (place, mut entry) in entries.iter().copied().enumerate() {
        if (pieces.anchor + 1..end).contains(&place) && !is_cut[place] {
            let sum = entry
                .rises(&entries[place - 1])
                .saturating_add(rises.unwrap_or(0));
            if !is_needed[place] {
                rises = Some(sum);
                continue;
            } else if rises.take().is_some() {
                entry.step = Step::Merged(sum);
            } else if entry.step == Step::Unjudged {
                entry.step = Step::Plausible;
            }
        }
        kept.push(entry);
    }
    kept
}

/// The rises of a period that exceed their neighbours most, if they are at least twice as steep.
fn possible_leaps<T: Copy>(pieces: &Pieces<'_, T>, period: &Range<usize>) -> impl Iterator<Item = usize> {
    let mut found = Vec::new();
    for place in period.start + 1..period.end {
        let piece = pieces.range(pieces.cuts.partition_point(|cut| cut.0 <= place));
        // Rounding alone makes one rise twice as high as the next.
        if let Some(rise) = pieces
            .single_rise(place)
            .filter(|rise| *rise > 2 && place > piece.start)
        {
            let excess = pieces.excess(place, &piece);
            found.extend((2.0 * excess >= rise as f64).then_some((excess, place)));
        }
    }
    found.sort_unstable_by(|one, other| other.0.total_cmp(&one.0).then(one.1.cmp(&other.1)));
    found.into_iter().take(LEAPS).map(|(_, place)| place)
}

/// Drops these readings, which are false or have no energy worth keeping. The first and the last reading must
/// stay.
pub(crate) fn without<T: Copy>(
    entries: &[Entry<T>],
    links: &[Option<Link>],
    is_dropped: impl Fn(usize) -> bool,
) -> Vec<Entry<T>> {
    let mut kept = Vec::with_capacity(entries.len());
    let mut last = 0;
    let mut has_break = false;
    for (place, mut entry) in entries.iter().copied().enumerate() {
        has_break |= links[place] == Some(Link::Start);
        if is_dropped(place) {
            continue;
        }
        if place > last + 1 {
            let is_linked = links[last].is_some() && !has_break;
            entry.follow_dropped(links[place].filter(|_| is_linked), &entries[last]);
        }
        last = place;
        has_break = false;
        kept.push(entry);
    }
    kept
}

/// Which readings must go for each period to be no longer crowded.
pub(crate) fn surplus(links: &[Option<Link>], periods: &[Range<usize>]) -> Vec<bool> {
    // A reading that a break passes over may yet prove to be the first true one after it, so the earliest
    // ones stay.
    let mut is_undecided = vec![false; links.len()];
    let mut is_break = false;
    for (place, link) in links.iter().enumerate().rev() {
        is_break = link.map_or(is_break, |link| link == Link::Start);
        is_undecided[place] = is_break && link.is_none();
    }
    let mut is_surplus = vec![false; links.len()];
    for period in periods.iter().filter(|period| period.len() > CROWDED) {
        let undecided = period
            .clone()
            .filter(|place| is_undecided[*place])
            .take(CROWDED / 4);
        let true_ones: Vec<usize> = period.clone().filter(|place| links[*place].is_some()).collect();
        let [early, late] = [CROWDED / 2, CROWDED / 4].map(|count| count.min(true_ones.len()));
        let ends = true_ones[..early]
            .iter()
            .chain(&true_ones[true_ones.len() - late..]);
        is_surplus[period.clone()].fill(true);
        undecided
            .chain(ends.copied())
            .for_each(|place| is_surplus[place] = false);
    }
    is_surplus
}
