//! Cuts readings into *pieces*, within which each reading plausibly follows the one before.
//!
//! A piece ends where the register falls, where it rises faster than the power limit allows, and at a rise that mirrors a fall next
//! to it, which is more likely the other end of a glitch than energy.

use std::ops::Range;

use crate::entry::{DAY_MS, Entry, HOUR_MS, Step};

/// Added to an interval when its power is judged, because a value may be a little older than its message.
const SLACK_MS: i64 = 60_000;
/// A value that is shown repeatedly may be this old, even if the register has never stood still for so long before.
const LONGEST_REFRESH_MS: i64 = 2 * HOUR_MS;
/// With a power limit, readings that are further apart are not connected: one of their dates is probably wrong.
const LONGEST_GAP_MS: i64 = 366 * DAY_MS;
/// Without a power limit, no rise proves a return. So a slight fall is a glitch if the register catches up within this time.
pub(crate) const CATCH_UP_MS: i64 = 2 * DAY_MS;
/// Without a power limit, values that go on counting for this long are true, whatever rise or fall resembles their beginning.
const LONGEST_GLITCH_MS: i64 = 7 * DAY_MS;
/// How long a fault can prove to be a glitch if the register doesn't advance after it.
pub(crate) const STANDSTILL_MS: i64 = 31 * DAY_MS;
/// The number of pieces on either side of a fall in which its mirror image is looked for.
const NEARBY: usize = 4;
/// The number of readings on either side of a rise that show what is usual for the register.
const CONTEXT: usize = 200;

/// Why a reading begins a piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cut {
    Fall,
    /// A fall that one of the last two kinds mirrors.
    MirroredFall,
    /// A rise that exceeds the power limit.
    Jump,
    /// A rise that makes up for most of a deep fall.
    Rebound,
    /// A rise that exceeds its neighbours by about as much as the register fell. Unlike the others, it may be energy after all.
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
    pub(crate) max_per_hour: Option<i128>,
    /// The cuts after the anchor, each with the position of the reading after it.
    pub(crate) cuts: Vec<(usize, Cut)>,
    /// For each reading, the earliest time at which the register may have had its value.
    since_ms: Vec<i64>,
}

impl<'a, T: Copy> Pieces<'a, T> {
    pub(crate) fn new(entries: &'a [Entry<T>], anchor: usize, max_per_hour: Option<i128>) -> Self {
        let mut pieces = Pieces {
            entries,
            anchor,
            max_per_hour,
            cuts: Vec::new(),
            since_ms: max_per_hour.map_or_else(Vec::new, |max| ages(entries, max)),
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
        let (low, high) = (self.value(from), &self.entries[to]);
        low <= high.value
            && self
                .max_per_hour
                .is_none_or(|max| allows(max, low, high.value, high.time_ms - self.since_ms[from]))
    }

    fn cut_at_mirrors(&mut self) {
        let (mut mirrors, mut mirrored) = (Vec::<(usize, Cut)>::new(), Vec::new());
        // Without a limit: the readings before the last fall's glitch, if it had one. The next piece continues them.
        let mut interrupted = None::<Range<usize>>;
        // The readings between each fall and the rise that makes up for it.
        let mut dips = Vec::<Range<usize>>::new();
        // Without a limit: the last fall that nothing has mirrored, if it is deep and unusual.
        let mut unreturned = None;
        for cut in (0..self.cuts.len()).filter(|cut| self.cuts[*cut].1 == Cut::Fall) {
            let earlier = interrupted.take();
            let (before, mut after, known) = (self.range(cut), self.range(cut + 1), mirrors.len());
            let start = earlier.as_ref().map_or(before.start, |earlier| earlier.start);
            let top = self.value(before.end - 1);
            let is_deep = !is_slight(top - self.value(after.start), top);
            let restarts = self.max_per_hour.is_none() && is_deep && self.restarts_often(&before, &dips);
            let lower = self.levels(cut + 1..=self.cuts.len(), |range| range.start);
            let lower = lower.filter(|level| (1..top).contains(level));
            let mut ahead = lower.max().and_then(|level| self.leap_ahead(&before, level));
            ahead.take_if(|place| !self.is_steep(*place, before.end) && self.is_load(*place));
            // The end of a dip is not also a spike that hits the old count by chance.
            ahead.take_if(|place| {
                dips.last()
                    .is_some_and(|dip| dip.end == *place && self.has_returned(dip, before.end))
            });
            let higher = self.levels((0..=cut).rev(), |range| range.end - 1);
            let higher = higher.filter(|level| *level > self.value(after.start)).min();
            // A spike needs no second explanation, unless its rise is the end of an earlier dip.
            let is_new = |place: usize| mirrors.iter().rev().take(2).all(|mirror| mirror.0 != place);
            let is_spike = ahead.is_some_and(|place| is_new(place) && self.is_steep(place, before.end));
            let higher = higher.filter(|_| !is_spike);
            while let Some((place, kind)) = higher.and_then(|level| self.leap_back(&after, level, restarts)) {
                // Of two leaps, the nearer one needs fewer false readings.
                if kind == Cut::Leap && ahead.is_some_and(|ahead| before.end - ahead <= place - before.end) {
                    break;
                }
                ahead = ahead.filter(|_| kind == Cut::Rebound || self.max_per_hour.is_none());
                mirrors.push((place, kind));
                after.start = place;
            }
            let is_dip = mirrors.len() > known;
            dips.extend(is_dip.then_some(before.end..after.start));
            // A dip may hide the end of a spike.
            if is_dip && self.max_per_hour.is_none() && self.value(after.start) < top {
                ahead = ahead.or_else(|| self.leap_ahead(&before, self.value(after.start)));
            }
            if ahead.is_none() && !is_dip {
                ahead = match earlier {
                    Some(earlier) => self
                        .earlier_leap(&earlier, &before)
                        .filter(|place| dips.binary_search_by_key(place, |dip| dip.end).is_err()),
                    None => self.tenfold_rise(&before, &after),
                };
            }
            interrupted = ahead
                .or(is_dip.then_some(before.end))
                .filter(|_| self.max_per_hour.is_none())
                .map(|place| start..place);
            mirrors.extend(ahead.map(|place| (place, Cut::Leap)));
            if mirrors.len() == known {
                unreturned = (self.max_per_hour.is_none() && is_deep && !restarts).then_some(cut);
                continue;
            }
            mirrored.push(cut);
            if let Some(place) = unreturned.and_then(|fall| self.late_rebound(self.cuts[fall].0, &after)) {
                mirrors.push((place, Cut::Rebound));
                mirrored.extend(unreturned.take());
            }
        }
        for cut in mirrored {
            self.cuts[cut].1 = Cut::MirroredFall;
        }
        self.cuts.append(&mut mirrors);
        self.cuts.sort_unstable();
        self.cuts.dedup_by_key(|cut| cut.0);
    }

    /// The rise in a `piece` that ends a dip within a day of its `first` reading, although other glitches lie in between.
    fn late_rebound(&self, first: usize, piece: &Range<usize>) -> Option<usize> {
        let (level, low) = (self.value(first - 1), self.value(first));
        let place = (piece.start + 1..piece.end)
            .take_while(|place| self.duration_ms(&(first..*place)) < DAY_MS)
            .find(|place| self.value(*place) >= level)?;
        let (beyond, advance) = (self.value(place) - level, self.value(place - 1) - low);
        (advance >= 0 && beyond + advance < (level - low) / 5).then_some(place)
    }

    /// Whether the readings from a dip to the `next` fall outnumber the dip's, or resume the count after a 0 or after a dip that this
    /// fall doesn't continue. With a limit, the search can tell that itself.
    fn has_returned(&self, dip: &Range<usize>, next: usize) -> bool {
        let level = self.value(dip.start - 1);
        let (low, beyond) = (self.value(dip.end - 1), self.value(dip.end) - level);
        let misses_dip = self.value(next) - low > beyond.max(10 * (low - self.value(dip.start)));
        let resumes = (0..level / 2).contains(&beyond) && (low == 0 || misses_dip);
        self.max_per_hour.is_none() && (resumes || next - dip.end > dip.len())
    }

    /// The values at one end of the pieces next to a fall. A short piece may be another glitch, so the next one counts too.
    fn levels(
        &self,
        pieces: impl Iterator<Item = usize>,
        end: fn(&Range<usize>) -> usize,
    ) -> impl Iterator<Item = i128> {
        let ranges = pieces.take(NEARBY).map(|piece| self.range(piece));
        ranges.scan(true, move |is_near, range| {
            let is_short = self.max_per_hour.is_some() && self.duration_ms(&range) < HOUR_MS;
            std::mem::replace(is_near, is_short).then(|| self.value(end(&range)))
        })
    }

    /// The rise by which a piece ran ahead of the `level` to which the register then fell.
    fn leap_ahead(&self, piece: &Range<usize>, level: i128) -> Option<usize> {
        let last = piece.end - 1;
        let fall = self.value(last) - level;
        (piece.start + 1..=last).rev().find(|&place| {
            let Some(rise) = self.single_rise(place).filter(|rise| 10 * rise >= 9 * fall) else {
                return false;
            };
            if self.value(place - 1) > level {
                return false;
            } else if self.max_per_hour.is_some() {
                return self.stands_out(place, piece, fall);
            } else if self.value(place) <= level {
                return false;
            }
            // A session may well consist of little more than its first step.
            let from = self.value(place - 1);
            let is_first_step = from <= self.value(last) / 20 || from == level && place - 1 == piece.start;
            let is_session = rise < fall && is_first_step;
            // Among the rises of many days, some resemble the fall by chance.
            let lasted_ms = self.duration_ms(&(place..piece.end));
            let is_chance =
                lasted_ms >= LONGEST_GLITCH_MS || lasted_ms >= DAY_MS && rise <= self.value(last) / 2;
            self.is_steep(place, piece.end)
                || !is_session && !is_chance && self.stands_out(place, piece, fall)
        })
    }

    /// Whether the rise to a reading looks like the start of a spike that ends before `next`. Only readings without a limit need
    /// this sign, which is a weak one.
    fn is_steep(&self, place: usize, next: usize) -> bool {
        self.max_per_hour.is_none() && self.runs_ahead(place - 1, place, next)
    }

    /// Whether the readings from `first` on are ahead of the way from `base` to `next`, for less than a day.
    fn runs_ahead(&self, base: usize, first: usize, next: usize) -> bool {
        let rise = |place: usize| self.value(place) - self.value(base);
        let power = |place: usize| rise(place) as f64 / self.duration_ms(&(base..place + 1)) as f64;
        rise(first) >= self.value(next - 1) - self.value(next)
            && (first + 1 == next || power(first) >= 2.0 * power(next))
            && self.duration_ms(&(first..next)) < DAY_MS
    }

    /// The leap of a glitch that ends in two falls. The `earlier` readings precede the leap that the first fall mirrored, and the
    /// `piece` lies between the falls.
    fn earlier_leap(&self, earlier: &Range<usize>, piece: &Range<usize>) -> Option<usize> {
        let level = self.value(piece.end);
        let base = earlier.clone().rfind(|place| self.value(*place) <= level)?;
        let first = if base + 1 == earlier.end {
            piece.start
        } else {
            base + 1
        };
        (level > 0 && self.value(first) > level && self.runs_ahead(base, first, piece.end))
            .then_some(base + 1)
    }

    /// The rise from which a piece showed tenfold values, if it falls to a tenth and stays there. Small values can rise so plausibly.
    fn tenfold_rise(&self, piece: &Range<usize>, next: &Range<usize>) -> Option<usize> {
        let stays = next.end == self.entries.len() || self.duration_ms(next) >= HOUR_MS;
        if !stays || !self.shifts_point(piece.end - 1, next.start) {
            return None;
        }
        (piece.start + 1..piece.end)
            .rfind(|place| (1..=self.value(*place) / 10).contains(&self.value(place - 1)))
    }

    /// Whether one reading plausibly follows another once the decimal point of one of them is moved by a place.
    pub(crate) fn shifts_point(&self, from: usize, to: usize) -> bool {
        let (low, high) = match (self.value(from), self.value(to)) {
            (from, to) if from > to && from % 10 == 0 => (from / 10, to),
            (from, to) if from < to && to % 10 == 0 => (from, to / 10),
            _ => return false,
        };
        let is_plausible = |max| allows(max, low, high, self.entries[to].time_ms - self.since_ms[from]);
        low > 0 && (low..=low + low / 2).contains(&high) && self.max_per_hour.is_some_and(is_plausible)
    }

    /// The rise by which a piece makes up for having fallen below a `level`. A register that `restarts` often needs a clearer sign.
    fn leap_back(&self, piece: &Range<usize>, level: i128, restarts: bool) -> Option<(usize, Cut)> {
        let first = self.value(piece.start);
        let fall = level - first;
        if fall <= 0 {
            return None;
        }
        let has_limit = self.max_per_hour.is_some();
        let mut places = (piece.start + 1..piece.end).take_while(|place| {
            let from = self.value(place - 1);
            let is_recent = || {
                let lower = self.entries[piece.start..*place].partition_point(|entry| entry.value < from);
                self.duration_ms(&(piece.start..piece.start + lower + 1)) < LONGEST_GLITCH_MS
                    && self.duration_ms(&(piece.start..*place)) < STANDSTILL_MS
            };
            // Without a limit, a slight fall that has been caught up is no lasting fault anyway.
            let is_behind = !is_slight(fall, level) || from < level;
            has_limit || is_behind && is_recent()
        });
        places.find_map(|place| {
            let rise = self.single_rise(place).filter(|rise| 2 * rise >= fall)?;
            let (from, beyond) = (self.value(place - 1), self.value(place) - level);
            // A return makes up for the whole fall, and is unlike the register's loads.
            let is_return = || rise >= fall && !self.is_load(place);
            let is_rebound = match has_limit {
                // In doubt, a rebound counts less energy.
                true => 2 * first < level && from < level,
                // Without a limit, any rise is plausible, so only one that lands near the old value is suspect.
                false if is_slight(fall, level) => false,
                false if from > first => {
                    beyond.abs() + (from - first) < fall / 5
                        && (self.duration_ms(&(piece.start..place)) < DAY_MS || is_return())
                }
                // A register that restarts every day or session may pass its last value in one step.
                false if restarts => (0..level / 10).contains(&beyond),
                false => (-fall / 10..fall).contains(&beyond),
            };
            let is_leap = || {
                let is_soon = from < level && self.duration_ms(&(piece.start..place)) < CATCH_UP_MS;
                // A later load or a session's first step may resemble the fall by chance, so it must be three times its neighbours.
                let is_clear = || {
                    has_limit || is_soon && from != 0 || 3.0 * self.excess(place, piece) >= 2.0 * rise as f64
                };
                let is_lag = is_soon && is_slight(fall, level);
                !restarts
                    && 10 * rise >= 9 * fall
                    && self.stands_out(place, piece, fall)
                    && is_clear()
                    && (has_limit || is_lag || is_return())
            };
            match is_rebound {
                true => Some((place, Cut::Rebound)),
                false => is_leap().then_some((place, Cut::Leap)),
            }
        })
    }

    /// Whether the register was near 0 in a piece's last day, apart from `dips`, or began the piece with the value to which it falls.
    fn restarts_often(&self, piece: &Range<usize>, dips: &[Range<usize>]) -> bool {
        let end_ms = self.entries[piece.end].time_ms;
        let first = self.entries[..piece.end].partition_point(|entry| entry.time_ms <= end_ms - DAY_MS);
        let day = first.saturating_sub(1)..piece.end;
        let is_true = |place: usize| {
            let dip = dips.get(dips.partition_point(|dip| dip.end <= place));
            dip.is_none_or(|dip| place < dip.start)
        };
        let is_low = |place: usize| {
            self.value(place) <= self.value(piece.end - 1) / 10
                || place == piece.start && place > self.anchor && self.value(place) == self.value(piece.end)
        };
        day.rev().any(|place| is_low(place) && is_true(place))
    }

    /// Whether a register without a limit rises about as steeply as to this reading more often than its falls can explain.
    pub(crate) fn is_load(&self, place: usize) -> bool {
        if self.max_per_hour.is_some() {
            return false;
        }
        let around = place.saturating_sub(CONTEXT).max(1)..self.entries.len().min(place + CONTEXT);
        let (powers, least) = (around.map(|other| self.power(other)), 0.75 * self.power(place));
        let falls = powers.clone().filter(|power| *power < 0.0).count();
        powers.filter(|power| *power >= least).count() > falls.max(1)
    }

    /// Whether readings that are slightly behind a `level` end too soon to call that lasting. A rise that lands near that level
    /// extends their time, if it is the first one after the time is up.
    pub(crate) fn catches_up(&self, behind: &Range<usize>, level: i128) -> bool {
        let entries = &self.entries[behind.clone()];
        let timely = entries.partition_point(|entry| entry.time_ms - entries[0].time_ms < CATCH_UP_MS);
        let Some(late) = entries.get(timely) else {
            return true;
        };
        let count = entries[timely..].partition_point(|entry| entry.value == late.value);
        let (still, lag) = (
            behind.start + timely..behind.start + timely + count,
            level - late.value,
        );
        let is_near = |next: &Entry<T>| (-lag / 10..lag).contains(&(next.value - level));
        self.duration_ms(&still) < STANDSTILL_MS
            && self.entries.get(still.end).is_some_and(is_near)
            && self.catches_up(&(still.end..behind.end), level)
    }

    /// Whether a rise exceeds its neighbours by about as much as the register fell.
    fn stands_out(&self, place: usize, piece: &Range<usize>, fall: i128) -> bool {
        // Files may be read at long intervals, between which the power varies more.
        let factor = if self.max_per_hour.is_some() { 2.0 } else { 1.25 };
        (fall as f64 / factor..=factor * fall as f64).contains(&self.excess(place, piece))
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
        let (from, to) = (&self.entries[place - 1], &self.entries[place]);
        (to.value - from.value) as f64 / (to.time_ms - from.time_ms) as f64
    }
}

/// Whether a fall from this level is at most a tenth of it.
pub(crate) fn is_slight(fall: i128, level: i128) -> bool {
    fall <= level.abs() / 10
}

/// Whether a register can advance this far. One step of its resolution says nothing about the power.
pub(crate) fn allows(max_per_hour: i128, from: i128, to: i128, within_ms: i64) -> bool {
    let most = i128::from(i64::try_from(max_per_hour).unwrap_or(i64::MAX)) * i128::from(within_ms + SLACK_MS);
    let fits = |unit: i128| (to - from - unit) * i128::from(HOUR_MS) <= most;
    let is_coarse = |unit: i128| fits(unit) && from % unit == 0 && to % unit == 0;
    within_ms <= LONGEST_GAP_MS && (fits(0) || [1_000, 100, 10].into_iter().any(is_coarse))
}

/// Whether the last reading but one ended an outage, with the value from before it.
pub(crate) fn follows_idle_outage<T>(entries: &[Entry<T>]) -> bool {
    entries.last_chunk().is_some_and(|[before, after, next]| {
        before.value == after.value
            && !matches!(after.step, Step::Merged(_))
            && 2 * (after.time_ms - before.time_ms) > 3 * (next.time_ms - after.time_ms)
    })
}

/// Whether the last reading [follows an idle outage](follows_idle_outage), and the register is refreshed too often for an old value
/// to explain the rise. Meters are exchanged during outages, so this is where a jump is most likely.
fn jumps_after_outage<T>(entries: &[Entry<T>], max_per_hour: i128) -> bool {
    let Some([before, after, last]) = entries.last_chunk().filter(|_| follows_idle_outage(entries)) else {
        return false;
    };
    let is_too_short = |pace_ms: i64| {
        pace_ms <= after.time_ms - before.time_ms || !allows(max_per_hour, after.value, last.value, pace_ms)
    };
    // The time of the next change, if that is a plausible rise.
    let mut next_ms = None;
    let steps = entries.array_windows().rev().skip(1).take(CONTEXT);
    for [from, to] in steps.filter(|[from, to]| from.value != to.value) {
        let is_sound = from.value < to.value
            && !from.is_delayed
            && !to.follows_dropped
            && allows(max_per_hour, from.value, to.value, to.time_ms - from.time_ms);
        // The time between two rises. Thinning merges only rises that are close together.
        let pace_ms = next_ms.map(|next_ms| next_ms - from.time_ms - (last.time_ms - after.time_ms));
        if is_sound && (matches!(to.step, Step::Merged(_)) || pace_ms.is_some_and(is_too_short)) {
            return true;
        }
        next_ms = is_sound.then_some(to.time_ms);
    }
    // After a long outage, the earlier rises may have been forgotten.
    after.time_ms - before.time_ms >= LONGEST_REFRESH_MS
}

/// For each reading, the earliest time at which the register may have had its value.
///
/// Many devices refresh their register less often than they report it. So a repeated value may be as old as its first reading, and once
/// a register has taken a step that only this explains, any of its values may be as old as that one was.
fn ages<T>(entries: &[Entry<T>], max_per_hour: i128) -> Vec<i64> {
    let mut since_ms = Vec::with_capacity(entries.len());
    let mut dated_ms = entries.first().map_or(0, |first| first.time_ms);
    let (mut first_ms, mut longest_ms, mut refresh_ms) = (dated_ms, LONGEST_REFRESH_MS, 0);
    // How long before its first reading the current value may have appeared.
    let mut unseen_ms = 0;
    for (place, entry) in entries.iter().enumerate() {
        let before_ms = dated_ms;
        if !entry.is_delayed {
            dated_ms = entry.time_ms;
        }
        if let Some(before) = entries[..place]
            .last()
            .filter(|before| before.value != entry.value)
        {
            let fits =
                |from_ms: i64| allows(max_per_hour, before.value, entry.value, entry.time_ms - from_ms);
            if first_ms < before_ms && !fits(before_ms) && fits(since_ms[place - 1]) {
                match jumps_after_outage(&entries[..=place], max_per_hour) {
                    true => since_ms[place - 1] = before_ms - refresh_ms,
                    false => refresh_ms = (before_ms - first_ms).max(refresh_ms).min(HOUR_MS),
                }
            }
            longest_ms = LONGEST_REFRESH_MS.max(2 * (dated_ms - first_ms));
            (first_ms, unseen_ms) = (dated_ms, (dated_ms - before_ms).min(HOUR_MS));
        }
        // A 0 is the commonest false value, and the rise from it to the true one must not pass for energy.
        let shown_ms = match entry.value == 0 || first_ms == dated_ms {
            true => dated_ms,
            false => (first_ms - unseen_ms).max(dated_ms - longest_ms),
        };
        since_ms.push(shown_ms.min(dated_ms - refresh_ms));
    }
    since_ms
}
