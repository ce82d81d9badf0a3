//! Parses the numbers, units and quality flags of rows whose layout is known.

mod direction;
mod place;
mod regular;
mod run;
mod time;

use std::collections::{BTreeMap, BTreeSet};

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Reason, Strict};
use crate::base::energy::Unit;
use crate::base::error::{Error, Problem};
use crate::base::number::{Decimal, DecimalMark, is_filled, is_number, is_present, split_unit};
use crate::base::timestamp::{IntervalLabel, Moment, at};
use crate::heading::Heading;
use crate::heading::rank::Measure;
use crate::input::csv::Row;
use crate::layout::{Fill, Layout, Series, Tally, Term, TimeColumns, Title, step_in};
use crate::options::Options;
use crate::output::report::Report;
use crate::table::booking::Booking;
use crate::table::clock_change;
use crate::table::lookahead::Lookahead;
use crate::table::register::{Output, Reading};
use crate::table::stamp::Stamp;
use place::Places;
use run::Runs;
use time::Times;

/// The meanings of texts that come again and again.
#[derive(Default)]
struct Cache<T>(BTreeMap<String, T>);

impl<T: Copy> Cache<T> {
    const MOST: usize = 10_000;

    fn of(&mut self, text: &str, read: impl FnOnce(&str) -> T) -> T {
        if let Some(known) = self.0.get(text) {
            return *known;
        }
        if self.0.len() >= Self::MOST {
            self.0.clear();
        }
        let meaning = read(text);
        self.0.insert(text.to_owned(), meaning);
        meaning
    }
}

/// The values of a table.
pub(crate) struct RowReader {
    layout: Layout,
    fill: Fill,
    cells: Cells,
    /// Rows with a number whose time can't be read. They are bad rows if values follow, and else a footer.
    doubtful: Vec<Problem>,
    /// `None` if the layout has no fast path for runs of rows.
    runs: Option<Runs>,
}

/// Turns cells into readings.
struct Cells {
    headings: Vec<String>,
    times: Times,
    places: Places,
    /// What the user says that the numbers are.
    unit: Option<Unit>,
    units: Cache<Option<Unit>>,
    /// By the column of the flags.
    estimates: BTreeMap<usize, Cache<bool>>,
    /// Whether a community has covered a part of any row.
    has_shared: bool,
    /// The last valid time.
    stamp: Option<Stamp>,
    /// Set by a row that contradicts the layout.
    question: Option<Error>,
}

impl RowReader {
    /// `table` is the table's number in the file called `name`.
    pub(crate) fn new(
        layout: Layout,
        header: &Row,
        name: &str,
        title: &Title,
        options: &Options,
        table: usize,
    ) -> Self {
        Self {
            cells: Cells {
                headings: header.cells.iter().map(|cell| cell.trim().to_owned()).collect(),
                times: Times::new(&layout),
                places: Places::new(
                    table,
                    options.meter.as_deref().or(title.meter.as_deref()),
                    name,
                    options.lists_values(),
                ),
                unit: options.unit,
                units: Cache::default(),
                estimates: BTreeMap::new(),
                has_shared: false,
                stamp: None,
                question: None,
            },
            fill: layout.fill.clone(),
            runs: Runs::new(&layout),
            layout,
            doubtful: Vec::new(),
        }
    }

    /// Takes a row of values; `false` if it is none.
    pub(crate) fn take(
        &mut self,
        line: u64,
        cells: &[String],
        booking: &mut Booking<'_, '_>,
        report: &mut Report,
    ) -> Result<bool, Error> {
        let Some(cells) = self.fill.complete(cells) else {
            return Ok(false);
        };
        for problem in std::mem::take(&mut self.doubtful) {
            report.problem_at(self.last_span(), problem);
        }
        if let Some(column) = self
            .layout
            .dormant
            .iter()
            .find(|column| is_number(cell(&cells, **column)))
        {
            return Err(Error::ask(
                Point::Columns(vec![cell(&self.cells.headings, *column).to_owned()]),
                format!(
                    "line {line}: column {} {} has its first number here, and may be metered electricity",
                    column + 1,
                    cell(&self.cells.headings, *column)
                ),
                Advice::layout("`columns` that list the columns of values"),
            ));
        }
        let mut out = Output {
            layout: &self.layout,
            booking,
            report,
        };
        self.cells.places.relieve_counters(&mut out);
        if let Err(reason) = self.cells.row(line, &cells, &mut out) {
            report.problem_at(self.last_span(), Problem { line, reason });
        }
        if let Some(question) = self.cells.question.take() {
            return Err(question);
        }
        booking.check()?;
        Ok(true)
    }

    /// Takes the regular rows that come next, with the effect that [`Self::take`] would have. That must have taken the row before.
    pub(super) fn take_run(&mut self, rows: &mut Lookahead<'_>, booking: &mut Booking<'_, '_>) {
        if let Some(runs) = &mut self.runs {
            let Cells { times, places, .. } = &mut self.cells;
            runs.take(rows, &self.layout, (&mut self.fill, times), places, booking);
        }
    }

    /// Accounts for a row without a time, if it has a number where values are.
    pub(crate) fn pass(&mut self, line: u64, cells: &[String], report: &mut Report) {
        let has_value = match &self.layout.when {
            TimeColumns::Day { times, .. } => {
                times.columns.keys().any(|column| is_number(cell(cells, *column)))
            }
            _ => self
                .layout
                .series
                .iter()
                .any(|series| is_number(cell(cells, series.column))),
        };
        if !has_value {
            return;
        }
        let text = cell(cells, self.layout.when.date()).trim();
        let is_statistic = |cell: &String| {
            let heading = Heading::read(cell);
            heading.is_total() || heading.is_peak()
        };
        if cells
            .iter()
            .filter(|cell| cell.contains(char::is_alphabetic))
            .any(is_statistic)
        {
            return report.skip(Reason::Known, "rows of totals", "no time");
        }
        if text.contains(|c: char| c.is_ascii_digit()) {
            let start: String = text.chars().take(60).collect();
            let reason = format!("{start:?} is not a valid time");
            self.doubtful.push(Problem { line, reason });
        }
        let energy = |series: &Series| {
            let text = cell(cells, series.column);
            let number = Decimal::parse(text, series.mark.unwrap_or_else(|| DecimalMark::in_cell(text)))?;
            Some(series.unit?.energy(number, self.layout.step)?.rounded().abs())
        };
        if report.series_period.is_none() {
            let advice = Advice::words("a file in which these rows have their times");
            let mut guess =
                Assumption::inferred(Point::Other, "rows without a time have no further energy", advice)
                    .strict(Strict::Passes);
            guess.watt_hours = self
                .layout
                .series
                .iter()
                .filter_map(energy)
                .reduce(i64::saturating_add);
            report.decide(guess);
        }
        report.skip(Reason::Guessed, format!("line {line}"), "no time");
    }

    fn last_span(&self) -> Option<(i64, i64)> {
        self.cells.stamp?.rough_span(&self.layout)
    }

    /// The registers and types of the rows so far.
    pub(crate) fn row_types(&self) -> BTreeSet<String> {
        self.cells
            .places
            .kinds
            .iter()
            .flat_map(|kind| kind.row.texts())
            .cloned()
            .collect()
    }

    pub(crate) fn finish(mut self, booking: &mut Booking<'_, '_>, report: &mut Report) -> Result<(), Error> {
        if let Some(mut record) = self.layout.record.take() {
            record.row_types = self.row_types();
            record.merge_into(&mut report.tables);
        }
        self.cells.places.finish(&self.layout, booking, report)
    }
}

impl Cells {
    fn row(&mut self, line: u64, cells: &[String], out: &mut Output<'_, '_, '_>) -> Result<(), String> {
        let layout = out.layout;
        let kind = self.places.kind(layout, cells, out.report);
        if !self.places.kinds[kind].doubts.is_empty()
            && layout
                .when
                .has_energy(layout.series.iter().map(|one| one.column), cells)
        {
            self.question = self.places.kinds[kind]
                .raise_doubts(line, layout, out.report)
                .err();
        }
        let Some(unit) = self.places.kinds[kind].unit()? else {
            return Ok(());
        };
        let step = match layout
            .descriptors
            .step
            .map(|column| cell(cells, column))
            .filter(|text| is_present(text))
        {
            Some(text) => step_in(text, layout.descriptors.step_is_seconds)
                .ok_or_else(|| format!("{text:?} is not a step of an hour or less, like PT15M"))?,
            None => layout.step,
        };
        let row = Line {
            line,
            step,
            line_before: std::mem::replace(&mut self.places.kinds[kind].last_line, line),
            cells,
            kind,
            unit,
        };
        if let TimeColumns::Day { date, times } = &layout.when {
            let (day, midnight) = time::midnight(layout, cell(cells, *date))?;
            for (column, seconds) in times
                .columns
                .iter()
                .filter(|(column, _)| is_present(cell(cells, **column)))
            {
                if times.is_counted {
                    clock_change::observe_numbered(line, (day, midnight), seconds + step, layout, out.report);
                }

                let local = at(day, *seconds).filter(|_| !times.is_counted);
                let stamp = local.map_or(Stamp::From(midnight + seconds), |local| {
                    Stamp::One(Moment::Local(local), IntervalLabel::Start)
                });
                self.value(&row, (*column, 0), (stamp, stamp.usual_span(layout)), out)?;
            }
            return Ok(());
        }

        if let Some(elapsed) = time::late_interval_end(layout, cells) {
            let day = time::midnight(layout, cell(cells, layout.when.date()))?;
            clock_change::observe_numbered(line, day, elapsed, layout, out.report);
        }

        let stamp = self.times.stamp(layout, cells)?;
        self.stamp = Some(stamp);
        let time = (stamp, stamp.usual_span(layout).filter(|_| step == layout.step));
        let number = |term: &Term| term.of(cell(cells, term.column));
        if let Some(check) = layout.checks.in_row.iter().find(|check| !check.holds(number)) {
            self.question = Some(layout.checks.question(check, line));
        }
        tally(
            &mut self.places.kinds[kind].tallies,
            layout,
            (line, stamp, step),
            number,
        );
        let is_shared = || {
            layout
                .shares
                .iter()
                .any(|share| cell(cells, *share).contains(|c| matches!(c, '1'..='9')))
        };
        for (number, series) in layout.series.iter().enumerate() {
            // While the community covers a part, the rest can't replace the whole.
            if series.rank.measure == Measure::Rest && series.spare_for.is_some() && is_shared() {
                if !std::mem::replace(&mut self.has_shared, true) {
                    let whole = cell(&self.headings, series.spare_for.unwrap_or_default());
                    let reason = format!("taken only where nothing is shared and {whole} has no value");
                    out.report
                        .skip(Reason::Known, cell(&self.headings, series.column), reason);
                }
            } else {
                self.value(&row, (series.column, number), time, out)?;
            }
        }
        Ok(())
    }

    /// Takes the value in a cell, if there is one.
    #[inline(always)]
    fn value(
        &mut self,
        row: &Line<'_>,
        (column, number): (usize, usize),
        (stamp, usual_span): (Stamp, Option<(i64, i64)>),
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), String> {
        let layout = out.layout;
        let series = &out.layout.series[number];
        let text = cell(row.cells, column);
        let read = match (Decimal::parse_simple(text, series.mark), row.unit.or(series.unit)) {
            (Some(amount), Some(unit)) if series.unit_column.is_none() => Some((amount, unit)),
            _ => self.number_and_unit(row, column, series, out.report)?,
        };
        let Some((amount, unit)) = read else {
            if layout.holds == Some(true)
                && let Some(register) = self.places.power_register(row.kind, number)
            {
                register.hold(row.line, stamp, None, out);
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
            .is_some_and(|flags| self.is_estimated(layout, row, (column, flags), out.report));
        let heading = cell(&self.headings, column);
        let reading = Reading {
            line: row.line,
            step: row.step,
            stamp,
            usual_span,
            number: amount,
            unit,
            estimated,
        };
        let heading = if matches!(layout.when, TimeColumns::Day { .. }) {
            ""
        } else {
            heading
        };
        self.places
            .register((row.kind, number), unit, heading, out)
            .push(&reading, row.line_before, out);
        Ok(())
    }

    /// Whether a row's flag marks the value in `column` as an estimate.
    fn is_estimated(
        &mut self,
        layout: &Layout,
        row: &Line<'_>,
        (column, flags): (usize, usize),
        report: &mut Report,
    ) -> bool {
        let flags = layout
            .descriptors
            .day_flags
            .get(&column)
            .copied()
            .unwrap_or(flags);
        let flag = cell(row.cells, flags);
        let heading = cell(&self.headings, column);
        let read = |flag: &str| {
            let meaning = &layout.flags[&flags];
            if meaning.is_ungraded(flag) {
                let what = format!("the flag {:?} in {}", flag.trim(), cell(&self.headings, flags));
                report.skip(Reason::Known, what, "no grade; its values count as estimated");
            }
            meaning.is_estimate(flag) == Some(true)
        };
        // Some list the headings of the estimated columns.
        let is_listed =
            || !heading.is_empty() && layout.descriptors.day_flags.is_empty() && flag.contains(heading);
        !flag.is_empty() && (self.estimates.entry(flags).or_default().of(flag, read) || is_listed())
    }

    /// Reads any cell; `None` if it has no value, or none of active energy.
    #[inline(never)]
    fn number_and_unit(
        &mut self,
        row: &Line<'_>,
        column: usize,
        series: &Series,
        report: &mut Report,
    ) -> Result<Option<(Decimal, Unit)>, String> {
        if !is_present(cell(row.cells, column)) {
            return Ok(None);
        }
        let (text, own_unit) = split_unit(cell(row.cells, column));
        let Some(unit) =
            own_unit.map_or_else(|| self.unit(row, series, text, report), |unit| Ok(Some(unit)))?
        else {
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
        row: &Line<'_>,
        series: &Series,
        text: &str,
        report: &mut Report,
    ) -> Result<Option<Unit>, String> {
        let said = series.unit_column.map(|column| cell(row.cells, column).trim());
        let Some(said) = said.filter(|said| is_filled(said)) else {
            return row
                .unit
                .or(series.unit)
                .map(Some)
                .ok_or_else(|| format!("{text} has no unit"));
        };
        let read = |said: &str| {
            Some(Heading::read(said))
                .filter(|unit| !unit.is_derived())
                .and_then(|unit| unit.unit())
        };
        if let Some(unit) = self.units.of(said, read) {
            return Ok(Some(unit));
        }
        // Gas, water and reactive energy are in the same tables. Watts in a spelling that is not known must not vanish with them.
        let lower = said.to_lowercase();
        if (lower.contains('w') || lower.contains("\u{432}\u{442}")) && !Heading::read(said).is_derived() {
            return self
                .unit
                .map(Some)
                .ok_or_else(|| format!("{said:?} is not a known unit: use --unit kWh, Wh, W or kW"));
        }
        report.skip(
            Reason::Known,
            format!("values in {said}"),
            "not a unit of active energy",
        );
        Ok(None)
    }
}

/// A row that counts energy.
struct Line<'a> {
    line: u64,
    /// The line of the previous row of its type.
    line_before: u64,
    step: i64,
    cells: &'a [String],
    kind: usize,
    /// The unit that its register names.
    unit: Option<Unit>,
}

/// Adds a row to the checks that span rows.
#[inline]
fn tally(
    tallies: &mut [Tally],
    layout: &Layout,
    (line, stamp, step): (u64, Stamp, i64),
    number: impl Fn(&Term) -> Option<f64>,
) {
    if !tallies.is_empty()
        && let Some((time, _)) = stamp.rough_span(layout)
    {
        let step = if layout.descending { -step } else { step };
        for (tally, check) in tallies.iter_mut().zip(&layout.checks.across_rows) {
            tally.add(check, (line, time, step), &number);
        }
    }
}

fn cell(cells: &[String], column: usize) -> &str {
    cells.get(column).map(String::as_str).unwrap_or_default()
}
