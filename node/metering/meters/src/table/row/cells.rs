//! Parses the numbers, units and quality flags of a row into readings.

use std::collections::BTreeMap;

use super::place::Places;
use super::time::{self, Times};
use super::{cell, tally};
use crate::base::decision::Reason;
use crate::base::energy::Unit;
use crate::base::error::Error;
use crate::base::number::{Decimal, DecimalMark, is_filled, is_number, is_present, split_unit};
use crate::base::timestamp::{IntervalLabel, Moment, at};
use crate::heading::Heading;
use crate::heading::rank::Measure;
use crate::input::csv::Row;
use crate::layout::{Layout, Series, Term, TimeColumns, step_in};
use crate::output::report::Report;
use crate::table::clock_change;
use crate::table::register::{Output, Reading};
use crate::table::stamp::Stamp;
use crate::table::time_span::TimeSpan;

/// The Russian abbreviation of watts, in lower case.
const CYRILLIC_WATT: &str = "\u{432}\u{442}";

/// The meanings of texts that come again and again.
#[derive(Default)]
struct Cache<T>(BTreeMap<String, T>);

impl<T: Copy> Cache<T> {
    const MAX_TEXTS: usize = 10_000;

    fn of(&mut self, text: &str, read: impl FnOnce(&str) -> T) -> T {
        if let Some(known) = self.0.get(text) {
            return *known;
        }
        if self.0.len() >= Self::MAX_TEXTS {
            self.0.clear();
        }
        let meaning = read(text);
        self.0.insert(text.to_owned(), meaning);
        meaning
    }
}

/// Turns cells into readings.
pub(super) struct Cells {
    pub(super) headings: Vec<String>,
    pub(super) times: Times,
    pub(super) places: Places,
    /// What the user says that the numbers are.
    stated_unit: Option<Unit>,
    units: Cache<Option<Unit>>,
    /// By the column of the flags.
    estimates: BTreeMap<usize, Cache<bool>>,
    /// Whether a community has covered a part of any row.
    has_shared: bool,
    /// The last valid time.
    pub(super) last_stamp: Option<Stamp>,
    /// Set by a row that contradicts the layout.
    pub(super) question: Option<Error>,
}

impl Cells {
    pub(super) fn new(layout: &Layout, header: &Row, places: Places, stated_unit: Option<Unit>) -> Self {
        Self {
            headings: header.cells.iter().map(|cell| cell.trim().to_owned()).collect(),
            times: Times::new(layout),
            places,
            stated_unit,
            units: Cache::default(),
            estimates: BTreeMap::new(),
            has_shared: false,
            last_stamp: None,
            question: None,
        }
    }

    /// Passes a row's values to their registers. An error says why the row is bad.
    pub(super) fn read_row(
        &mut self,
        line: u64,
        cells: &[String],
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), String> {
        let layout = out.layout;
        let kind_index = self.places.kind(layout, cells, out.report);
        let kind = &mut self.places.kinds[kind_index];
        if !kind.doubts.is_empty()
            && layout
                .when
                .has_energy(layout.series.iter().map(|one| one.column), cells)
        {
            self.question = kind.raise_doubts(line, layout, out.report).err();
        }
        if !kind.is_taken()? {
            return Ok(());
        }

        let step = step_of_row(layout, cells)?;
        let row = EnergyRow {
            line,
            step,
            line_before: std::mem::replace(&mut kind.last_line, line),
            cells,
            kind: kind_index,
            unit: kind.unit(),
        };
        let TimeColumns::Day { date, times } = &layout.when else {
            return self.read_series(&row, out);
        };

        // The row is a whole day of the table's only series, with a column for each interval.
        let day = time::day(layout, cell(cells, *date))?;
        for (&column, &seconds) in &times.columns {
            if !is_present(cell(cells, column)) {
                continue;
            }
            // Numbered intervals count the time since midnight, which the clock doesn't show after a change.
            let local = if times.is_counted {
                clock_change::observe_numbered(line, day, seconds + step, layout, out.report);
                None
            } else {
                at(day.date, seconds)
            };
            let stamp = match local {
                Some(local) => Stamp::One(Moment::Local(local), IntervalLabel::Start),
                None => Stamp::From(day.midnight + seconds),
            };
            let value = ValueCell {
                column,
                series: 0,
                stamp,
                usual_span: stamp.usual_span(layout),
            };
            self.read_value(&row, value, out)?;
        }
        Ok(())
    }

    /// Reads a row that has one time, and a column for each series.
    #[inline(always)]
    fn read_series(&mut self, row: &EnergyRow<'_>, out: &mut Output<'_, '_, '_>) -> Result<(), String> {
        let layout = out.layout;
        let EnergyRow {
            line, step, cells, ..
        } = *row;
        if let Some(elapsed) = time::late_interval_end(layout, cells) {
            let day = time::day(layout, cell(cells, layout.when.date()))?;
            clock_change::observe_numbered(line, day, elapsed, layout, out.report);
        }

        let stamp = self.times.stamp(layout, cells)?;
        self.last_stamp = Some(stamp);
        let usual_span = if step == layout.step {
            stamp.usual_span(layout)
        } else {
            None
        };

        // The layout has left out columns as repeats of others on the evidence of a sample. Every row must
        // agree.
        let number = |term: &Term| term.of(cell(cells, term.column));
        if let Some(check) = layout.checks.in_row.iter().find(|check| !check.holds(number)) {
            self.question = Some(layout.checks.question(check, line));
        }
        tally(
            &mut self.places.kinds[row.kind].tallies,
            layout,
            line,
            stamp,
            step,
            number,
        );

        let is_shared = || {
            let is_above_zero = |share: &usize| cell(cells, *share).contains(|c| matches!(c, '1'..='9'));
            layout.shares.iter().any(is_above_zero)
        };
        for (index, series) in layout.series.iter().enumerate() {
            // While the community covers a part, the rest can't replace the whole.
            if series.rank.measure == Measure::Rest
                && let Some(whole) = series.spare_for
                && is_shared()
            {
                if !std::mem::replace(&mut self.has_shared, true) {
                    let whole = cell(&self.headings, whole);
                    let reason = format!("taken only where nothing is shared and {whole} has no value");
                    out.report
                        .skip(Reason::Known, cell(&self.headings, series.column), reason);
                }
                continue;
            }
            let value = ValueCell {
                column: series.column,
                series: index,
                stamp,
                usual_span,
            };
            self.read_value(row, value, out)?;
        }
        Ok(())
    }

    /// Takes the value in a cell, if there is one.
    #[inline(always)]
    fn read_value(
        &mut self,
        row: &EnergyRow<'_>,
        value: ValueCell,
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), String> {
        let layout = out.layout;
        let column = value.column;
        let series = &layout.series[value.series];
        let text = cell(row.cells, column);
        let parsed = match (Decimal::parse_simple(text, series.mark), row.unit.or(series.unit)) {
            (Some(amount), Some(unit)) if series.unit_column.is_none() => Some((amount, unit)),
            _ => self.number_and_unit(row, column, series, out.report)?,
        };
        let Some((amount, unit)) = parsed else {
            // A cell without a number ends the power that has held until now.
            if layout.holds == Some(true)
                && let Some(register) = self.places.power_register(row.kind, value.series)
            {
                register.hold(row.line, value.stamp, None, out);
            }
            return Ok(());
        };

        let amount = match layout.peak {
            Some(peak) => amount.by(peak).ok_or("too many digits")?,
            None => amount,
        };
        out.report.unit = out.report.unit.or(Some(unit));
        let estimated = series
            .quality_column
            .is_some_and(|flags| self.is_estimated(layout, row, column, flags, out.report));
        let reading = Reading {
            line: row.line,
            step: row.step,
            stamp: value.stamp,
            usual_span: value.usual_span,
            number: amount,
            unit,
            estimated,
        };

        // In a row of a day, the headings are times and name no register.
        let heading = if matches!(layout.when, TimeColumns::Day { .. }) {
            ""
        } else {
            cell(&self.headings, column)
        };
        self.places
            .register(row.kind, value.series, unit, heading, out)
            .push(&reading, row.line_before, out);
        Ok(())
    }

    /// Whether a row's flag marks the value in `column` as an estimate.
    fn is_estimated(
        &mut self,
        layout: &Layout,
        row: &EnergyRow<'_>,
        column: usize,
        flag_column: usize,
        report: &mut Report,
    ) -> bool {
        // A row of a day may have a flag for each of its values.
        let flag_column = layout
            .descriptors
            .day_flags
            .get(&column)
            .copied()
            .unwrap_or(flag_column);
        let flag = cell(row.cells, flag_column);
        let heading = cell(&self.headings, column);
        let read = |flag: &str| {
            let meaning = &layout.flags[&flag_column];
            if meaning.is_ungraded(flag) {
                let what = format!(
                    "the flag {:?} in {}",
                    flag.trim(),
                    cell(&self.headings, flag_column)
                );
                report.skip(Reason::Known, what, "no grade; its values count as estimated");
            }
            meaning.is_estimate(flag) == Some(true)
        };

        // Some list the headings of the estimated columns.
        let is_listed =
            || !heading.is_empty() && layout.descriptors.day_flags.is_empty() && flag.contains(heading);
        !flag.is_empty() && (self.estimates.entry(flag_column).or_default().of(flag, read) || is_listed())
    }

    /// Reads any cell; `None` if it has no value, or none of active energy.
    #[inline(never)]
    fn number_and_unit(
        &mut self,
        row: &EnergyRow<'_>,
        column: usize,
        series: &Series,
        report: &mut Report,
    ) -> Result<Option<(Decimal, Unit)>, String> {
        if !is_present(cell(row.cells, column)) {
            return Ok(None);
        }
        let (text, own_unit) = split_unit(cell(row.cells, column));
        let unit = match own_unit {
            Some(unit) => Some(unit),
            None => self.unit(row, series, text, report)?,
        };
        let Some(unit) = unit else {
            return Ok(None);
        };

        let heading = cell(&self.headings, column);
        let mark = series.mark.or_else(|| DecimalMark::proved_by(text));
        if mark.is_none() && text.contains([',', '.']) && is_number(text) {
            return Err(format!(
                "{text:?} in {heading} could be a fraction or thousands: use --decimal comma or --decimal point"
            ));
        }
        let amount = Decimal::parse(text, mark.unwrap_or(DecimalMark::Point)).ok_or_else(|| {
            let example = if series.mark == Some(DecimalMark::Comma) {
                "1234,5"
            } else {
                "1234.5"
            };
            format!("{text:?} in {heading} is not a number like {example}")
        })?;
        Ok(Some((amount, unit)))
    }

    /// The unit of a value; `None` if it is not one of active energy.
    fn unit(
        &mut self,
        row: &EnergyRow<'_>,
        series: &Series,
        text: &str,
        report: &mut Report,
    ) -> Result<Option<Unit>, String> {
        let written = series.unit_column.map(|column| cell(row.cells, column).trim());
        let Some(written) = written.filter(|written| is_filled(written)) else {
            return row
                .unit
                .or(series.unit)
                .map(Some)
                .ok_or_else(|| format!("{text} has no unit"));
        };

        let read = |written: &str| {
            let heading = Heading::read(written);
            if heading.is_derived() {
                None
            } else {
                heading.unit()
            }
        };
        if let Some(unit) = self.units.of(written, read) {
            return Ok(Some(unit));
        }

        // Gas, water and reactive energy are in the same tables. Watts in a spelling that is not known must
        // not vanish with them.
        let lower = written.to_lowercase();
        if (lower.contains('w') || lower.contains(CYRILLIC_WATT)) && !Heading::read(written).is_derived() {
            return self
                .stated_unit
                .map(Some)
                .ok_or_else(|| format!("{written:?} is not a known unit: use --unit kWh, Wh, W or kW"));
        }
        report.skip(
            Reason::Known,
            format!("values in {written}"),
            "not a unit of active energy",
        );
        Ok(None)
    }
}

/// A row that counts energy.
struct EnergyRow<'a> {
    line: u64,
    /// The line of the previous row of its type.
    line_before: u64,
    /// In seconds.
    step: i64,
    cells: &'a [String],
    /// Its index in [`Places::kinds`].
    kind: usize,
    /// The unit that its register names.
    unit: Option<Unit>,
}

/// Where a value is in its row, and when it was.
#[derive(Clone, Copy)]
struct ValueCell {
    column: usize,
    /// Its index in [`Layout::series`].
    series: usize,
    stamp: Stamp,
    usual_span: Option<TimeSpan>,
}

/// The step that a row states in a column of steps, or else its table's.
#[inline]
fn step_of_row(layout: &Layout, cells: &[String]) -> Result<i64, String> {
    let text = layout.descriptors.step.map(|column| cell(cells, column));
    let Some(text) = text.filter(|text| is_present(text)) else {
        return Ok(layout.step);
    };
    step_in(text, layout.descriptors.step_is_seconds)
        .ok_or_else(|| format!("{text:?} is not a step of an hour or less, like PT15M"))
}
