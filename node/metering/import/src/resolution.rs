//! Ranks values by how much they tell of their quarter-hour.
//!
//! A quarter-hour's own value tells more than its even share of an hour, and a whole one more than one that a
//! file's start or end has cut. The ledger records neither, so values that differ within an hour are taken
//! for finer than that hour.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use meters::Flow;

use crate::cause::Sums;
use crate::stored::{Excerpt, Total};
use crate::window::{Entry, Window};

/// The epochs of an hour.
pub(crate) const HOUR: u64 = 4;
/// The epochs of the readings that the ledger may have as even shares.
const LENGTHS: [u64; 2] = [HOUR, HOUR / 2];
/// The even shares of one reading differ by this much, because each is whole watt-hours.
pub(crate) const MAX_ROUNDING_WH: u64 = 1;

/// What one source has of a meter's energy in one direction, over a few epochs.
#[derive(Default)]
struct Course<'a> {
    total_wh: i64,
    values: u64,
    epochs: BTreeSet<u64>,
    /// The measured values, by label.
    measured: BTreeMap<&'a str, Vec<i64>>,
}

impl<'a> Course<'a> {
    fn of_entries(window: &'a Window, entries: impl Iterator<Item = &'a Entry>) -> Self {
        let mut course = Course::default();
        for entry in entries {
            let label = &window.channel(entry).label;
            course.add(entry.epoch, label, entry.drawn, entry.estimated);
        }
        course
    }

    fn add(&mut self, epoch: u64, label: &'a str, drawn: i64, is_estimate: bool) {
        self.total_wh += drawn;
        self.values += 1;
        self.epochs.insert(epoch);
        if !is_estimate {
            self.measured.entry(label).or_default().push(drawn);
        }
    }

    /// Whether it can't be the even shares of one reading.
    fn is_uneven(&self) -> bool {
        self.measured.values().any(|values| {
            let bounds = values.iter().min().zip(values.iter().max());
            bounds.is_some_and(|(lowest, highest)| highest.abs_diff(*lowest) > MAX_ROUNDING_WH)
        })
    }

    fn covers(&self, epochs: &Range<u64>) -> bool {
        epochs.clone().all(|epoch| self.epochs.contains(&epoch))
    }

    /// Whether it divides the energy of a coarser course more finely. Each value may be half a watt-hour off.
    fn refines(&self, coarser: &Course<'_>) -> bool {
        let tolerance_wh = self.values.max(coarser.values).div_ceil(2);
        let has_same_sum = self.total_wh.abs_diff(coarser.total_wh) <= tolerance_wh;
        has_same_sum && self.epochs == coarser.epochs && self.is_uneven() && !coarser.is_uneven()
    }
}

/// The values of an entry's meter and direction in some epochs. A net value counts as drawn.
fn alike<'w>(window: &'w Window, entry: &Entry, epochs: Range<u64>) -> impl Iterator<Item = &'w Entry> {
    let feeds_in = |entry: &Entry| {
        let channel = window.channel(entry);
        channel.measures(0, Flow::FedIn) && !channel.measures(0, Flow::Drawn)
    };
    let meter = entry.meter;
    let is_feed_in = feeds_in(entry);

    let cells = epochs.flat_map(move |epoch| window.cell(epoch, meter));
    cells.filter(move |other| feeds_in(other) == is_feed_in)
}

/// The hour or half-hour that an epoch lies in.
fn period_of(epoch: u64, length: u64) -> Range<u64> {
    let start = epoch - epoch % length;
    start..start + length
}

/// Whether some values of a meter begin or end within a period, and go on outside it. Values that lie wholly
/// inside are no download's edge, but a correction. `values` gives those of some epochs.
fn has_edge_in<'w, I>(period: &Range<u64>, values: impl Fn(Range<u64>) -> I) -> bool
where
    I: Iterator<Item = &'w Entry>,
{
    let has_value = |epoch: u64| values(epoch..epoch + 1).next().is_some();
    let is_whole = period.clone().all(has_value) && !values(period.clone()).any(|entry| entry.is_cut);
    !is_whole && (has_value(period.end) || period.start.checked_sub(1).is_some_and(has_value))
}

/// Removes the values of which another file has the same energy more finely or more completely, and returns
/// their number.
pub(crate) fn drop_inferior(window: &mut Window) -> u64 {
    // An hour that one file refines is gone before it could displace the edge of another.
    let coarse_or_cut = drop_if(window, is_superior);
    coarse_or_cut + drop_if(window, is_split_by)
}

/// Removes each value to which another one of its meter and epoch is preferred, and returns their number.
fn drop_if(window: &mut Window, is_preferred: impl Fn(&Window, &Entry, &Entry) -> bool) -> u64 {
    let mut inferior = BTreeSet::new();
    for cell in window.entries.chunk_by(Entry::is_same_cell) {
        if !cell
            .iter()
            .any(|entry| entry.is_cut || entry.interval.is_shared())
        {
            continue;
        }
        for entry in cell {
            if cell.iter().any(|other| is_preferred(window, other, entry)) {
                inferior.insert(entry.order);
            }
        }
    }

    if !inferior.is_empty() {
        window.entries.retain(|entry| !inferior.contains(&entry.order));
    }
    inferior.len() as u64
}

/// Whether `one` is a share of a measured reading, within which the finer file of `other` begins or ends.
fn is_split_by(window: &Window, one: &Entry, other: &Entry) -> bool {
    let reading = one.interval.epochs(one.epoch);
    let is_finer = other.interval.epochs(other.epoch).count() < reading.clone().count();
    if !is_finer || window.file(one) == window.file(other) || one.is_cut || one.is_partial || one.estimated {
        return false;
    }

    let of_other_file =
        |epochs| alike(window, other, epochs).filter(|own| window.file(own) == window.file(other));
    if !window.amount(other).has_label_of(&window.amount(one)) || !has_edge_in(&reading, of_other_file) {
        return false;
    }

    // A few quarter-hours are a correction, which must not get lost.
    let has_value = |epoch: u64| of_other_file(epoch..epoch + 1).next().is_some();
    let mut hour_before = reading.start.saturating_sub(HOUR)..reading.start;
    let mut hour_after = reading.end..reading.end + HOUR;
    hour_before.all(has_value) || hour_after.all(has_value)
}

fn is_superior(window: &Window, one: &Entry, other: &Entry) -> bool {
    if !other.is_cut && !other.interval.is_shared() {
        return false;
    }

    let is_rival =
        window.file(one) != window.file(other) && window.amount(other).overlaps(&window.amount(one));
    if !is_rival || one.is_cut || one.is_partial || one.estimated {
        return false;
    }
    if other.is_cut {
        return one.drawn.abs() >= other.drawn.abs();
    }

    let course = |entry: &Entry| {
        let values = alike(window, entry, other.interval.epochs(other.epoch));
        Course::of_entries(
            window,
            values.filter(|own| window.file(own) == window.file(entry)),
        )
    };
    course(one).refines(&course(other))
}

/// How a value of the files compares with the ledger's over the hour or half-hour.
pub(crate) struct Comparer<'a> {
    pub(crate) window: &'a Window,
    pub(crate) ledger: &'a Excerpt,
}

/// The files' and the ledger's course of the same energy.
struct Courses<'a> {
    files: Course<'a>,
    ledger: Course<'a>,
}

impl<'a> Comparer<'a> {
    /// Whether the ledger's values stay, because they tell more of the entry's hour than the files do.
    pub(crate) fn is_outranked(&self, entry: &Entry) -> bool {
        if entry.estimated {
            return false;
        }

        let Courses { files, ledger } = self.present(entry, entry.interval.epochs(entry.epoch));
        ledger.refines(&files)
            || LENGTHS
                .into_iter()
                .any(|length| self.splits_reading(entry, length))
    }

    /// The sums of the entry's reading, if the ledger has finer values for it.
    pub(crate) fn flattened(&self, entry: &Entry) -> Option<Sums> {
        if entry.estimated || !entry.interval.is_shared() {
            return None;
        }

        let Courses { files, ledger } = self.present(entry, entry.interval.epochs(entry.epoch));
        ledger.is_uneven().then_some(Sums {
            ledger_wh: ledger.total_wh.unsigned_abs(),
            files_wh: files.total_wh.unsigned_abs(),
        })
    }

    /// Whether the files only divide the ledger's hour or half-hour more finely.
    pub(crate) fn is_refinement(&self, entry: &Entry) -> bool {
        LENGTHS.into_iter().any(|length| {
            let Courses { files, ledger } = self.present(entry, period_of(entry.epoch, length));
            files.refines(&ledger)
        })
    }

    /// The entry's hour and half-hour, if the files begin or end within them, and the ledger may have them as one
    /// reading.
    pub(crate) fn entered_periods(&self, entry: &Entry) -> impl Iterator<Item = Range<u64>> {
        let periods = LENGTHS.map(|length| period_of(entry.epoch, length));
        periods.into_iter().filter(move |period| {
            has_edge_in(period, |epochs| alike(self.window, entry, epochs))
                && !self.present(entry, period.clone()).ledger.is_uneven()
        })
    }

    /// Whether the files have only a part of an hour or half-hour that was booked as a whole. The other shares
    /// would remain, and the sum would be wrong. Its neighbour shows that the ledger has such readings.
    fn splits_reading(&self, entry: &Entry, length: u64) -> bool {
        let period = period_of(entry.epoch, length);
        let Courses { files, ledger } = self.present(entry, period.clone());
        let has_cut_value = alike(self.window, entry, period.clone()).any(|other| other.is_cut);
        let is_whole = files.covers(&period) && !has_cut_value;
        if is_whole || ledger.is_uneven() || ledger.measured.is_empty() {
            return false;
        }

        // An earlier run of this import has refined the neighbour, and left this value as it was.
        let totals = self.ledger.at(entry.epoch, entry.meter).totals.iter();
        let corrections = totals.map(Total::corrections).max().unwrap_or(0);
        let is_refined = |epoch: u64| {
            let neighbour = period_of(epoch, length);
            let was_coarser = |value: &dyn Fn(&Total) -> i64| {
                let Courses { files, ledger } = self.courses(entry, neighbour.clone(), value);
                files.refines(&ledger)
            };
            let previous = |total: &Total| total.after(total.corrections().saturating_sub(1));

            was_coarser(&|total| total.drawn)
                || was_coarser(&|total| total.after(corrections))
                || corrections == 0 && was_coarser(&previous)
        };
        is_refined(period.end) || period.start.checked_sub(1).is_some_and(is_refined)
    }

    fn present(&self, entry: &Entry, epochs: Range<u64>) -> Courses<'a> {
        self.courses(entry, epochs, &|total| total.drawn)
    }

    /// `value` says which of a total's present and earlier values counts.
    fn courses(&self, entry: &Entry, epochs: Range<u64>, value: &dyn Fn(&Total) -> i64) -> Courses<'a> {
        let window = self.window;
        let entries = Vec::from_iter(alike(window, entry, epochs));

        let mut ledger = Course::default();
        for cell in entries.chunk_by(|one, other| one.epoch == other.epoch) {
            let epoch = cell[0].epoch;
            let stored = self.ledger.at(epoch, entry.meter);
            for total in stored.totals.iter().filter(|total| !stored.is_cleared(total)) {
                let known = self.ledger.last_amount(total);
                if cell.iter().any(|own| window.amount(own).overlaps(&known)) {
                    ledger.add(
                        epoch,
                        &total.label,
                        value(total),
                        stored.estimates.has(&total.label),
                    );
                }
            }
        }

        Courses {
            files: Course::of_entries(window, entries.into_iter()),
            ledger,
        }
    }
}
