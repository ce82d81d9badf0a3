//! Cuts readings into *pieces*, within which each reading plausibly follows the one before.
//!
//! A piece ends where the register falls, where it rises faster than the power limit allows, and at a rise
//! that mirrors a fall next to it, which is more likely the other end of a glitch than energy.

use std::ops::Range;

use crate::entry::{Entry, HOUR_MS, Step};
use crate::limit::{Limit, earliest_times};

/// The number of pieces on either side of a fall in which its mirror image is looked for.
const NEARBY: usize = 4;

/// Why a reading begins a piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cut {
    Fall,
    /// A rise that exceeds the power limit.
    Jump,
    /// A rise that makes up for most of a deep fall.
    Rebound,
    /// A rise that exceeds its neighbours by about as much as the register fell. Unlike the others, it may be
    /// energy after all.
    Leap,
}

impl Cut {
    /// Whether it mirrors a fall.
    pub(crate) fn is_mirror(self) -> bool {
        matches!(self, Cut::Rebound | Cut::Leap)
    }
}

/// Readings in order of time, with what makes a step between them plausible.
pub(crate) struct Pieces<'a, T> {
    pub(crate) entries: &'a [Entry<T>],
    /// The last reading that is true for good. Those before it are only context.
    pub(crate) anchor: usize,
    limit: Limit,
    /// The cuts after the anchor, each with the position of the reading after it.
    pub(crate) cuts: Vec<(usize, Cut)>,
    /// For each reading, the earliest time at which the register may have had its value.
    since_ms: Vec<i64>,
}

impl<'a, T: Copy> Pieces<'a, T> {
    pub(crate) fn new(entries: &'a [Entry<T>], anchor: usize, limit: Limit) -> Self {
        let mut pieces = Pieces {
            entries,
            anchor,
            limit,
            cuts: Vec::new(),
            since_ms: earliest_times(entries, limit),
        };
        for place in anchor + 1..entries.len() {
            let entry = &entries[place];
            if entry.value < entries[place - 1].value {
                pieces.cuts.push((place, Cut::Fall));
            } else if entry.step == Step::Unjudged && !pieces.is_plausible(place - 1, place) {
                pieces.cuts.push((place, Cut::Jump));
            }
        }
        pieces.cut_at_mirrors();
        pieces
    }

    /// The positions of a piece's readings. There is one piece more than there are cuts.
    pub(crate) fn range(&self, piece: usize) -> Range<usize> {
        let start = piece.checked_sub(1).map_or(self.anchor, |cut| self.cuts[cut].0);
        start..self.cuts.get(piece).map_or(self.entries.len(), |cut| cut.0)
    }

    pub(crate) fn value(&self, place: usize) -> i128 {
        self.entries[place].value
    }

    pub(crate) fn duration_ms(&self, range: &Range<usize>) -> i64 {
        self.entries[range.end - 1].time_ms - self.entries[range.start].time_ms
    }

    /// Whether the register can have advanced from one reading to a later one.
    pub(crate) fn is_plausible(&self, from: usize, to: usize) -> bool {
        let low = self.value(from);
        let high = &self.entries[to];
        low <= high.value
            && self
                .limit
                .allows(low, high.value, high.time_ms - self.since_ms[from])
    }

    fn cut_at_mirrors(&mut self) {
        let falls = (0..self.cuts.len()).filter(|cut| self.cuts[*cut].1 == Cut::Fall);
        let mirrors: Vec<_> = falls.flat_map(|fall| self.mirrors_of(fall)).collect();
        self.cuts.extend(mirrors);
        self.cuts.sort_unstable();
        self.cuts.dedup_by_key(|cut| cut.0);
    }

    /// The rises within the power limit that may be the other end of a fall's glitch. The fall either ends a
    /// spike, which began with a rise in the piece before it, or begins a dip, which ends with one or more
    /// rises in the piece after it.
    fn mirrors_of(&self, fall: usize) -> Vec<(usize, Cut)> {
        let before = self.range(fall);
        let mut after = self.range(fall + 1);
        let top = self.value(before.end - 1);
        let bottom = self.value(after.start);
        let later = self.levels(fall + 1..=self.cuts.len(), |range| range.start);
        let after_spike = later.filter(|level| (1..top).contains(level)).max();
        let earlier = self.levels((0..=fall).rev(), |range| range.end - 1);
        let before_dip = earlier.filter(|level| *level > bottom).min();

        let mut spike = after_spike.and_then(|level| self.leap_ahead(&before, level));
        let mut mirrors = Vec::new();
        while let Some((place, kind)) = before_dip.and_then(|level| self.leap_back(&after, level)) {
            if kind == Cut::Leap {
                // Of two leaps, the nearer one needs fewer false readings.
                if spike.is_some_and(|spike| before.end - spike <= place - before.end) {
                    break;
                }
                spike = None;
            }
            mirrors.push((place, kind));
            after.start = place;
        }
        if mirrors.is_empty() {
            spike = spike.or_else(|| self.tenfold_rise(&before, &after));
        }
        mirrors.extend(spike.map(|place| (place, Cut::Leap)));
        mirrors
    }

    /// The values at one end of the pieces next to a fall. A short piece may be another glitch, so the next
    /// one counts too.
    fn levels(
        &self,
        pieces: impl Iterator<Item = usize>,
        end: fn(&Range<usize>) -> usize,
    ) -> impl Iterator<Item = i128> {
        let ranges = pieces.take(NEARBY).map(|piece| self.range(piece));
        ranges.scan(true, move |is_near, range| {
            let is_short = self.duration_ms(&range) < HOUR_MS;
            std::mem::replace(is_near, is_short).then(|| self.value(end(&range)))
        })
    }

    /// The rise by which a piece ran ahead of the `level` to which the register then fell.
    fn leap_ahead(&self, piece: &Range<usize>, level: i128) -> Option<usize> {
        let last = piece.end - 1;
        let fall = self.value(last) - level;
        (piece.start + 1..=last).rev().find(|&place| {
            self.single_rise(place).is_some_and(|rise| 10 * rise >= 9 * fall)
                && self.value(place - 1) <= level
                && self.stands_out(place, piece, fall)
        })
    }

    /// The rise from which a piece showed tenfold values, if it falls to a tenth and stays there. Small
    /// values can rise so plausibly.
    fn tenfold_rise(&self, piece: &Range<usize>, next: &Range<usize>) -> Option<usize> {
        let stays = next.end == self.entries.len() || self.duration_ms(next) >= HOUR_MS;
        if !stays || !self.shifts_point(piece.end - 1, next.start) {
            return None;
        }
        (piece.start + 1..piece.end)
            .rfind(|place| (1..=self.value(*place) / 10).contains(&self.value(place - 1)))
    }

    /// Whether one reading plausibly follows another once the decimal point of one of them is moved by a
    /// place.
    pub(crate) fn shifts_point(&self, from: usize, to: usize) -> bool {
        let (low, high) = match (self.value(from), self.value(to)) {
            (from, to) if from > to && from % 10 == 0 => (from / 10, to),
            (from, to) if from < to && to % 10 == 0 => (from, to / 10),
            _ => return false,
        };
        let within_ms = self.entries[to].time_ms - self.since_ms[from];
        low > 0 && (low..=low + low / 2).contains(&high) && self.limit.allows(low, high, within_ms)
    }

    /// The rise by which a piece makes up for having fallen below a `level`.
    fn leap_back(&self, piece: &Range<usize>, level: i128) -> Option<(usize, Cut)> {
        let first = self.value(piece.start);
        let fall = level - first;
        if fall <= 0 {
            return None;
        }
        (piece.start + 1..piece.end).find_map(|place| {
            let rise = self.single_rise(place).filter(|rise| 2 * rise >= fall)?;
            // After a fall to less than half, a rise by half of that fall is never energy. In doubt, this
            // counts less.
            let is_rebound = 2 * first < level && self.value(place - 1) < level;
            let is_leap = || 10 * rise >= 9 * fall && self.stands_out(place, piece, fall);
            if is_rebound {
                Some((place, Cut::Rebound))
            } else {
                is_leap().then_some((place, Cut::Leap))
            }
        })
    }

    /// Whether a rise exceeds its neighbours by about as much as the register fell.
    fn stands_out(&self, place: usize, piece: &Range<usize>, fall: i128) -> bool {
        (fall as f64 / 2.0..=2.0 * fall as f64).contains(&self.excess(place, piece))
    }

    /// By how much a rise exceeds what the power of the nearest other rises in its piece would give.
    pub(crate) fn excess(&self, place: usize, piece: &Range<usize>) -> f64 {
        let rises = |other: &usize| self.value(*other) > self.value(other - 1);
        let earlier = (piece.start + 1..place).rfind(rises);
        let later = (place + 1..piece.end).find(rises);
        let usual = earlier.into_iter().chain(later).map(|other| self.power(other));
        let length_ms = self.entries[place].time_ms - self.entries[place - 1].time_ms;
        (self.power(place) - usual.fold(0.0, f64::max)) * length_ms as f64
    }

    /// The rise to a reading, unless there is none or it is a sum of steps.
    pub(crate) fn single_rise(&self, place: usize) -> Option<i128> {
        let rise = self.value(place) - self.value(place - 1);
        (rise > 0 && !matches!(self.entries[place].step, Step::Merged(_))).then_some(rise)
    }

    fn power(&self, place: usize) -> f64 {
        let from = &self.entries[place - 1];
        let to = &self.entries[place];
        (to.value - from.value) as f64 / (to.time_ms - from.time_ms) as f64
    }
}

/// Whether a fall from this level is at most a tenth of it.
pub(crate) fn is_slight(fall: i128, level: i128) -> bool {
    fall <= level.abs() / 10
}
