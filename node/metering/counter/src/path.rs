//! Finds the cheapest explanation of a register's pieces, as a shortest path from the first piece to the
//! last.
//!
//! The path gets from one piece to a later one by a *bridge*, which counts the energy in between, or by a
//! *break*, which is a lasting fault. The readings that it passes over are false. Calling readings false is
//! cheaper than any break, so it needs a reason: they are too few to tell, or they are too high or too low
//! for the true readings on both sides.
//!
//! Each piece is compared with a bounded number of others, so the time is linear in the readings, apart from
//! a search tree.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeSet;
use std::ops::Range;

use crate::entry::{DAY_MS, HOUR_MS, Link, Step};
use crate::pieces::{Cut, Pieces};

/// Readings with at most this many values are too few to tell whether they are true.
const FEW: usize = 3;
/// Readings that span this long are evidence even if they are few, as those of a meter that is read monthly.
const LONGEST_BRIEF_MS: i64 = 2 * DAY_MS;
/// The number of earlier readings from which a bridge to a reading is tried. It takes that many with the
/// nearest values, and as many of the latest.
const CANDIDATES: usize = 8;
/// The most pieces that a bridge passes over, not counting brief ones.
const MAX_SKIPPED: usize = 32;

/// The fields are in order of precedence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    breaks: usize,
    /// The leaps that it takes for energy.
    leaps: usize,
    /// The different values among its true readings, and their number. Unlike the false ones, they compare
    /// paths of any length.
    truths: Reverse<(usize, usize)>,
    energy: i128,
}

/// The cheapest known path to a reading, whose last part is a run of true readings within one piece.
#[derive(Clone, Copy, Debug)]
struct Path {
    piece: usize,
    first: usize,
    last: usize,
    /// The path that it continues, and how.
    before: Option<usize>,
    link: Link,
    cost: Cost,
    /// Whether its last stretch has counted any energy.
    has_advanced: bool,
}

struct Search<'a, T> {
    pieces: &'a Pieces<'a, T>,
    /// The paths that end where a piece may be left.
    paths: Vec<Path>,
    /// Their last values and their positions.
    by_value: BTreeSet<(i128, usize)>,
    /// The cheapest of those that a break can continue.
    breakable: usize,
    /// Whether a break passes over the last piece because of its tenfold values.
    follows_tenfold: bool,
    /// The pieces so far that are not brief.
    lengthy: Vec<usize>,
    /// For each piece, how many up to it show a counting register: they rise, or continue the piece before
    /// last with a rise.
    counting: Vec<usize>,
    /// For each reading, how often the register has risen up to it.
    rises: Vec<usize>,
    steps: usize,
}

/// The runs of true readings from the anchor on, each with the link to its first reading, and the work that
/// the search took.
pub(crate) fn cheapest<T: Copy>(pieces: &Pieces<'_, T>) -> (Vec<(Range<usize>, Link)>, usize) {
    if pieces.cuts.is_empty() {
        return (vec![(pieces.range(0), Link::Direct)], 0);
    }
    let rises = pieces.entries.array_windows().scan(0, |sum, [before, entry]| {
        *sum += usize::from(entry.rises(before));
        Some(*sum)
    });
    let mut search = Search {
        rises: [0].into_iter().chain(rises).collect(),
        pieces,
        paths: Vec::new(),
        by_value: BTreeSet::new(),
        breakable: 0,
        follows_tenfold: false,
        lengthy: Vec::new(),
        counting: Vec::new(),
        steps: 0,
    };
    (0..=pieces.cuts.len()).for_each(|piece| search.add(piece));
    let backwards = std::iter::successors(search.paths.last(), |path| Some(&search.paths[path.before?]));
    let mut runs: Vec<_> = backwards
        .map(|path| (path.first..path.last + 1, path.link))
        .collect();
    runs.reverse();
    (runs, search.steps)
}

impl<T: Copy> Search<'_, T> {
    /// Finds the paths through a piece. The one to its last reading comes last.
    fn add(&mut self, piece: usize) {
        let pieces = self.pieces;
        let range = self.pieces.range(piece);
        let low = pieces.value(range.start);
        let high = pieces.value(range.end - 1);
        let rises_over_glitch = piece >= 2 && {
            let earlier = pieces.range(piece - 2).end - 1;
            pieces.value(earlier) < low && pieces.is_plausible(earlier, range.start)
        };
        let counting = usize::from(low < high || rises_over_glitch);
        self.counting.push(self.counting.last().unwrap_or(&0) + counting);

        let mut arrivals = vec![self.break_into(piece)];
        if piece > 0 {
            arrivals.extend(self.leap_into(piece));
            for first in self.entrances(piece) {
                arrivals.extend(self.bridge_to(piece, first));
            }
        }
        for last in self.exits(&range).into_iter().rev() {
            let extend = |arrival: &Path| {
                let mut path = *arrival;
                let rise = pieces.value(last) - pieces.value(arrival.first);
                path.cost.truths.0.0 += self.rises[last] - self.rises[arrival.first];
                path.cost.truths.0.1 += last + 1 - arrival.first;
                path.cost.energy += rise;
                path.has_advanced |= rise > 0;
                Path { last, ..path }
            };
            let paths = arrivals
                .iter()
                .filter(|arrival| arrival.first <= last)
                .map(extend);
            if let Some(path) = paths.min_by_key(|path| path.cost) {
                self.by_value.insert((pieces.value(last), self.paths.len()));
                self.paths.push(path);
            }
        }

        self.update_breakable(piece);
    }

    /// Decides whether a later break continues the path through this piece, or passes over the piece and so
    /// drops its energy.
    fn update_breakable(&mut self, piece: usize) {
        let pieces = self.pieces;
        let range = self.pieces.range(piece);
        let whole = self.paths.len() - 1;
        let is_brief = self.is_brief(&range);
        // What is shown between two faults in quick succession is more likely a part of them than a meter
        // that counts.
        let is_doubtful = match piece.checked_sub(1).map(|cut| pieces.cuts[cut].1) {
            Some(Cut::Jump) => is_brief || pieces.duration_ms(&range) < HOUR_MS,
            Some(_) => is_brief,
            None => false,
        };
        let is_tenfold = self.is_tenfold(piece);
        if !(is_doubtful || is_tenfold) || self.paths[whole].cost < self.paths[self.breakable].cost {
            self.breakable = whole;
        }
        self.follows_tenfold = is_tenfold && self.breakable != whole;
        self.lengthy.extend((!is_brief).then_some(piece));
    }

    /// Whether a piece seems to show tenfold values, so that it would count tenfold energy. Such values may
    /// jump or step back on their way.
    fn is_tenfold(&self, piece: usize) -> bool {
        let pieces = self.pieces;
        let range = self.pieces.range(piece);
        // True readings look like this during a glitch that shows a tenth, which must have time to end before
        // they are settled.
        if piece == 0 || pieces.duration_ms(&range) >= DAY_MS / 2 {
            return false;
        }
        let shifts_at = |cut: usize, kinds: &[Cut]| {
            let cut = pieces.cuts.get(cut).filter(|cut| kinds.contains(&cut.1));
            cut.is_some_and(|cut| pieces.shifts_point(cut.0 - 1, cut.0))
        };
        let level = pieces.value(range.start - 1);
        let steps_back = (1..=level / 10).contains(&(level - pieces.value(range.start)));
        self.follows_tenfold && (pieces.cuts[piece - 1].1 == Cut::Jump || steps_back)
            || shifts_at(piece - 1, &[Cut::Jump, Cut::Leap])
            || shifts_at(piece, &[Cut::Fall])
    }

    /// The path that begins a stretch with a piece, or with which the first piece continues the anchor's.
    fn break_into(&self, piece: usize) -> Path {
        let pieces = self.pieces;
        let first = self.pieces.range(piece).start;
        let mut path = Path {
            piece,
            first,
            last: first,
            before: None,
            link: Link::Direct,
            cost: Cost::default(),
            has_advanced: false,
        };
        if piece == 0 {
            let start = pieces.entries[..=first]
                .iter()
                .rfind(|entry| entry.step == Step::Break);
            path.has_advanced = start.unwrap_or(&pieces.entries[0]).value < pieces.value(first);
            return path;
        }
        path.before = Some(self.breakable);
        path.link = Link::Start;
        path.cost = self.paths[self.breakable].cost;
        path.cost.breaks += 1;
        path.cost.truths.0.0 += 1;
        path
    }

    /// The path that takes the leap to a piece for energy, if there is one.
    fn leap_into(&self, piece: usize) -> Option<Path> {
        let (first, cut) = self.pieces.cuts[piece - 1];
        let mut path = self.continued(self.paths.len() - 1, piece, first);
        path.link = Link::Direct;
        path.cost.leaps += 1;
        (cut == Cut::Leap).then_some(path)
    }

    /// A path that is continued by a bridge to a reading.
    fn continued(&self, before: usize, piece: usize, first: usize) -> Path {
        let mut path = Path {
            piece,
            first,
            last: first,
            before: Some(before),
            link: Link::Bridged,
            ..self.paths[before]
        };
        let rise = self.pieces.value(first) - self.pieces.value(self.paths[before].last);
        path.cost.energy += rise;
        path.cost.truths.0.0 += usize::from(rise > 0);
        path.has_advanced |= rise > 0;
        path
    }

    /// The readings of a piece that can be its first true one, in order.
    fn entrances(&self, piece: usize) -> Vec<usize> {
        let pieces = self.pieces;
        let range = self.pieces.range(piece);
        let rises =
            (range.start + 1..range.end).filter(|place| pieces.value(*place) > pieces.value(place - 1));
        let few = rises
            .take(FEW)
            .take_while(|place| self.is_negligible(&(range.start..*place)));
        [range.start].into_iter().chain(few).collect()
    }

    /// The readings of a piece that can be its last true one, from the last backwards.
    fn exits(&self, range: &Range<usize>) -> Vec<usize> {
        let pieces = self.pieces;
        let rises = (range.start..range.end - 1)
            .rev()
            .filter(|place| pieces.value(*place) < pieces.value(place + 1));
        let few = rises
            .take(FEW)
            .take_while(|place| self.is_negligible(&(place + 1..range.end)));
        [range.end - 1].into_iter().chain(few).collect()
    }

    /// The cheapest path that reaches a reading by a bridge.
    fn bridge_to(&mut self, piece: usize, first: usize) -> Option<Path> {
        let value = self.pieces.value(first);
        let mut best = None::<Path>;
        let mut steps = 0;
        let nearest = self
            .by_value
            .range(..=(value, usize::MAX))
            .rev()
            .map(|(_, before)| *before);
        let latest = self.paths.len().saturating_sub(CANDIDATES)..self.paths.len();
        let others = nearest.take(CANDIDATES).filter(|before| !latest.contains(before));
        for before in latest.clone().rev().chain(others) {
            let path = self.continued(before, piece, first);
            steps += 1;
            if best.is_none_or(|best| path.cost < best.cost)
                && self.can_bridge(&self.paths[before], &path, &mut steps)
            {
                best = Some(path);
            }
        }
        self.steps += steps;
        best
    }

    /// Whether the readings between the end of one path and the last run of another can all be false.
    fn can_bridge(&self, from: &Path, to: &Path, steps: &mut usize) -> bool {
        let pieces = self.pieces;
        let last = from.last;
        let first = to.first;
        let [is_tail_false, is_head_false] = [
            last + 1 < pieces.range(from.piece).end,
            first > pieces.range(to.piece).start,
        ];
        if last + 1 == first || !pieces.is_plausible(last, first) {
            return false;
        }
        // False readings on both sides of one fall would explain any step back. A 0 is suspect by itself,
        // though.
        let surrounds_one_cut = is_tail_false && is_head_false && from.piece + 1 == to.piece;
        if surrounds_one_cut && pieces.value(first - 1) != 0 {
            return false;
        }
        // Passing over readings that fit would only gain the time in which a lasting jump looks plausible.
        let tail_fits = is_tail_false && pieces.value(last + 1) <= pieces.value(first);
        let head_fits = is_head_false && pieces.value(first - 1) >= pieces.value(last);
        if tail_fits || head_fits {
            return false;
        }
        // A register that counts up from 0 and falls back has restarted, unless it left 0 with a jump.
        let is_plain = !is_tail_false && !is_head_false && !pieces.cuts[from.piece].1.is_mirror();
        if pieces.value(first) == 0 && !is_plain {
            return false;
        }
        // A value that only ever recurs may be the false one, and the readings in between the true ones.
        let only_recurs = !to.has_advanced && self.counting[to.piece - 1] > self.counting[from.piece];
        if only_recurs && is_plain && !pieces.cuts[to.piece - 1].1.is_mirror() {
            return false;
        }
        // Brief pieces in the middle of a glitch need no reason of their own.
        let lengthy = &self.lengthy[self.lengthy.partition_point(|piece| *piece <= from.piece)..];
        let outer = [from.piece + 1, to.piece - 1];
        let mut checked = outer.iter().filter(|_| from.piece + 1 < to.piece).chain(lengthy);
        lengthy.len() <= MAX_SKIPPED
            && checked.all(|piece| {
                *steps += 1;
                self.can_be_false(*piece, last, first)
            })
    }

    /// Whether a piece can be a glitch between two true readings.
    fn can_be_false(&self, piece: usize, before: usize, after: usize) -> bool {
        let pieces = self.pieces;
        let range = self.pieces.range(piece);
        let first = range.start;
        let last = range.end - 1;
        // Whether the piece is too low, fitting or too high for the reading before it, and for the one after
        // it.
        let start = if pieces.value(first) < pieces.value(before) {
            Ordering::Less
        } else if pieces.cuts[piece - 1].1.is_mirror() || !pieces.is_plausible(before, first) {
            Ordering::Greater
        } else {
            Ordering::Equal
        };
        let end = if pieces.value(last) > pieces.value(after) {
            Ordering::Greater
        } else if pieces.cuts[piece].1.is_mirror() || !pieces.is_plausible(last, after) {
            Ordering::Less
        } else {
            Ordering::Equal
        };
        // A piece that is too high or too low at both ends, or shows a tenth of the count, can be false
        // however long it counts on.
        let is_offset = start == end && start.is_ne();
        let is_tenth = start.is_lt() && pieces.shifts_point(before, first);
        if is_offset || is_tenth {
            return true;
        }
        // The less a piece looks like a counting register, the less reason it takes.
        let is_outside = start.is_lt() || end.is_gt();
        let is_stuck = pieces.value(first) == pieces.value(last);
        match (is_stuck, self.is_brief(&range)) {
            (true, true) => true,
            (false, true) => is_outside || start.is_gt(),
            (true, false) => is_outside,
            (false, false) => false,
        }
    }

    /// Whether readings have few values, and are few themselves or span less than an hour.
    fn is_brief(&self, range: &Range<usize>) -> bool {
        let entries = &self.pieces.entries[range.clone()];
        let duration_ms = self.pieces.duration_ms(range);
        let is_thinned = || {
            entries[1..]
                .iter()
                .any(|entry| matches!(entry.step, Step::Merged(_)))
        };
        self.rises[range.end - 1] - self.rises[range.start] < FEW
            && (duration_ms < HOUR_MS
                || duration_ms < LONGEST_BRIEF_MS && entries.len() <= FEW && !is_thinned())
    }

    /// Whether the readings at one end of a piece are too little evidence to be worth a lasting fault.
    fn is_negligible(&self, range: &Range<usize>) -> bool {
        self.pieces.value(range.start) == self.pieces.value(range.end - 1) || self.is_brief(range)
    }
}
