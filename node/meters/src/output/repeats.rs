//! Remembers a series' readings, to distinguish a repeated row from a conflicting one.

use std::collections::BTreeMap;

use crate::base::energy::Energy;

/// Seconds covered by one block of readings.
const BLOCK: i64 = 86_400;

#[derive(Clone, Copy, PartialEq)]
struct Entry {
    /// Seconds from the start of the block.
    offset: i32,
    seconds: i32,
    watt_hours: f64,
}

/// Readings in blocks of a day.
#[derive(Default)]
pub(crate) struct Recent {
    blocks: BTreeMap<i64, Vec<Entry>>,
}

fn entry((start, end): (i64, i64), amount: Energy) -> Entry {
    Entry {
        offset: i32::try_from(start.rem_euclid(BLOCK)).unwrap_or_default(),
        seconds: i32::try_from(end - start).unwrap_or(i32::MAX),
        watt_hours: amount.lossy(),
    }
}

impl Recent {
    /// Readings kept for all series of a file together, at 16 bytes each. A repetition of a forgotten one is a bad row.
    pub(crate) const MOST: usize = 1 << 20;

    pub(crate) fn remember(&mut self, span: (i64, i64), amount: Energy) {
        let day = span.0.div_euclid(BLOCK);
        let block = match self.blocks.last_entry() {
            Some(last) if *last.key() == day => last.into_mut(),
            _ => self.blocks.entry(day).or_default(),
        };
        block.push(entry(span, amount));
    }

    /// Drops the block farthest from `now`, and returns how many readings it had.
    pub(crate) fn forget(&mut self, now: i64) -> usize {
        let distance = |block: Option<(&i64, _)>| block.map(|(day, _)| day.abs_diff(now.div_euclid(BLOCK)));
        let block = match distance(self.blocks.first_key_value()) >= distance(self.blocks.last_key_value()) {
            true => self.blocks.pop_first(),
            false => self.blocks.pop_last(),
        };
        block.map_or(0, |(_, entries)| entries.len())
    }

    pub(crate) fn contains(&self, span: (i64, i64), amount: Energy) -> bool {
        let block = self.blocks.get(&span.0.div_euclid(BLOCK));
        block.is_some_and(|entries| entries.contains(&entry(span, amount)))
    }

    /// The number and the watt-hours of the readings that start within a span; `None` unless they fill it.
    pub(crate) fn count(&self, (start, end): (i64, i64)) -> Option<(usize, f64)> {
        let (mut count, mut seconds, mut sum) = (0, 0, 0.0);
        for (block, entries) in self.blocks.range(start.div_euclid(BLOCK)..=end.div_euclid(BLOCK)) {
            let is_within =
                |entry: &&Entry| (start..end).contains(&(block * BLOCK + i64::from(entry.offset)));
            for entry in entries.iter().filter(is_within) {
                count += 1;
                seconds += i64::from(entry.seconds);
                sum += entry.watt_hours;
            }
        }
        (seconds == end - start).then_some((count, sum))
    }
}
