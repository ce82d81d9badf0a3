//! Remembers a series' readings, to distinguish a repeated row from a conflicting one.

use std::collections::BTreeMap;

use crate::base::energy::{Energy, span_of};
use crate::output::grid::Grid;

/// Seconds covered by one block of readings.
const BLOCK: i64 = 86_400;
/// Readings kept for all series of a file together, at 16 bytes each. A repetition of a forgotten one is a
/// bad row.
const MAX_STORED: usize = if cfg!(test) { 1 << 10 } else { 1 << 20 };
/// Readings that are stored at once.
const BATCH: usize = 512;

/// The recent readings of all series.
#[derive(Default)]
pub(crate) struct Repeats {
    series: Vec<Recent>,
    stored: usize,
    /// Series, day and reading. In a wide table each store misses the cache, and a tight loop waits for many
    /// misses at once.
    pending: Vec<(usize, i64, Entry)>,
}

impl Repeats {
    pub(crate) fn add_series(&mut self) {
        self.series.push(Recent::default());
    }

    #[inline]
    pub(crate) fn remember(&mut self, series: usize, span: (i64, i64), amount: Energy) {
        self.pending
            .push((series, span.0.div_euclid(BLOCK), entry(span, amount)));
        if self.pending.len() == BATCH {
            self.store();
        }
    }

    #[inline(never)]
    fn store(&mut self) {
        let mut stored = self.stored;
        for (series, day, entry) in self.pending.drain(..) {
            let recent = &mut self.series[series];
            recent.remember(day, entry);
            stored += 1;
            if stored > MAX_STORED {
                stored -= recent.forget(day);
            }
        }
        self.stored = stored;
    }

    /// Does what [`Self::remember`] does for each amount of a grid with a column for each of `series`.
    ///
    /// It goes row by row, because reading down a column of a large grid waits for one cache miss after
    /// another.
    pub(crate) fn remember_grid(&mut self, series: &[usize], grid: &Grid) {
        self.store();
        let mut stored = self.stored;
        let place = |epoch: i32| {
            let span = span_of(epoch.into());
            (epoch, span.0.div_euclid(BLOCK), entry(span, Energy(0)))
        };
        // Most amounts of a row have the same epoch.
        let (mut epoch, mut day, mut empty) = place(0);
        for row in grid.rows() {
            for (series, quarter) in series.iter().zip(row) {
                let Some(quarter) = quarter else { continue };
                if quarter.epoch != epoch {
                    (epoch, day, empty) = place(quarter.epoch);
                }
                let recent = &mut self.series[*series];
                let watt_hours = quarter.energy.lossy();
                recent.remember(day, Entry { watt_hours, ..empty });
                stored += 1;
                if stored > MAX_STORED {
                    stored -= recent.forget(day);
                }
            }
        }
        self.stored = stored;
    }

    pub(crate) fn contains(&mut self, series: usize, span: (i64, i64), amount: Energy) -> bool {
        self.store();
        self.series[series].contains(span, amount)
    }

    /// The number and the watt-hours of the readings that start within a span; `None` unless they fill it.
    pub(crate) fn count(&mut self, series: usize, span: (i64, i64)) -> Option<(usize, f64)> {
        self.store();
        self.series[series].count(span)
    }

    pub(crate) fn sum(&mut self, series: usize, span: (i64, i64)) -> f64 {
        self.store();
        self.series[series].within(span).2
    }
}

#[derive(Clone, Copy, PartialEq)]
struct Entry {
    /// Seconds from the start of the block.
    offset: i32,
    seconds: i32,
    watt_hours: f64,
}

/// One series' readings, in blocks of a day.
#[derive(Default)]
struct Recent {
    /// All blocks but the current one.
    blocks: BTreeMap<i64, Vec<Entry>>,
    /// The block of the last reading.
    current: Option<(i64, Vec<Entry>)>,
}

#[inline]
fn entry((start, end): (i64, i64), amount: Energy) -> Entry {
    Entry {
        offset: i32::try_from(start.rem_euclid(BLOCK)).unwrap_or_default(),
        seconds: i32::try_from(end - start).unwrap_or(i32::MAX),
        watt_hours: amount.lossy(),
    }
}

impl Recent {
    #[inline]
    fn remember(&mut self, day: i64, entry: Entry) {
        let block = match &mut self.current {
            Some((current, block)) if *current == day => block,
            _ => self.turn_to(day),
        };
        block.push(entry);
    }

    #[inline(never)]
    fn turn_to(&mut self, day: i64) -> &mut Vec<Entry> {
        // A day probably has as many readings as the one before, but a long block must not make many short
        // ones large.
        let before = self
            .current
            .as_ref()
            .filter(|(current, _)| current.abs_diff(day) == 1);
        let expected = before.map_or(0, |(_, block)| block.len().min(96));
        self.blocks.extend(self.current.take());
        let block = self
            .blocks
            .remove(&day)
            .unwrap_or_else(|| Vec::with_capacity(expected));
        &mut self.current.insert((day, block)).1
    }

    /// Drops the block farthest from `today`, and returns how many readings it had.
    #[inline(never)]
    fn forget(&mut self, today: i64) -> usize {
        // The current block is today's, so any other one is farther.
        if self.blocks.is_empty() {
            return self.current.take().map_or(0, |(_, entries)| entries.len());
        }
        let distance = |block: Option<(&i64, _)>| block.map(|(day, _)| day.abs_diff(today));
        let block = if distance(self.blocks.first_key_value()) >= distance(self.blocks.last_key_value()) {
            self.blocks.pop_first()
        } else {
            self.blocks.pop_last()
        };
        block.map_or(0, |(_, entries)| entries.len())
    }

    fn block(&self, day: i64) -> &[Entry] {
        match &self.current {
            Some((current, block)) if *current == day => block,
            _ => self.blocks.get(&day).map_or(&[], Vec::as_slice),
        }
    }

    fn contains(&self, span: (i64, i64), amount: Energy) -> bool {
        self.block(span.0.div_euclid(BLOCK))
            .contains(&entry(span, amount))
    }

    fn count(&self, (start, end): (i64, i64)) -> Option<(usize, f64)> {
        // In a complete day, a reading's time gives its index.
        let wanted = entry((start, end), Energy(0));
        let index = (wanted.offset / wanted.seconds.max(1)).unsigned_abs() as usize;
        if let Some(found) = self.block(start.div_euclid(BLOCK)).get(index)
            && (found.offset, found.seconds) == (wanted.offset, wanted.seconds)
        {
            return Some((1, found.watt_hours));
        }
        let (count, seconds, sum) = self.within((start, end));
        (seconds == end - start).then_some((count, sum))
    }

    /// The number, the seconds and the watt-hours of the readings that start within a span.
    fn within(&self, (start, end): (i64, i64)) -> (usize, i64, f64) {
        let mut count = 0;
        let mut seconds = 0;
        let mut sum = 0.0;
        for block in start.div_euclid(BLOCK)..=end.div_euclid(BLOCK) {
            let is_within =
                |entry: &&Entry| (start..end).contains(&(block * BLOCK + i64::from(entry.offset)));
            for entry in self.block(block).iter().filter(is_within) {
                count += 1;
                seconds += i64::from(entry.seconds);
                sum += entry.watt_hours;
            }
        }
        (count, seconds, sum)
    }
}
