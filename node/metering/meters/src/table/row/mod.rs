//! Reads the rows of a table whose layout is known.
//!
//! [`cells`] parses a row into readings, with [`time`] for its stamp. [`place`] finds each reading's
//! register, whose [`direction`] is decided at its first value. [`run`] and [`regular`] are the fast path for
//! plain rows.

mod assigned;
mod cells;
mod direction;
mod place;
mod regular;
mod run;
mod time;

use std::collections::BTreeSet;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Reason, Strict};
use crate::base::error::{Error, Problem};
use crate::base::number::{Decimal, DecimalMark, is_number};
use crate::heading::Heading;
use crate::input::csv::Row;
use crate::layout::{Fill, Layout, Series, Tally, Term, TimeColumns, Title};
use crate::options::Options;
use crate::output::report::Report;
use crate::table::booking::Booking;
use crate::table::lookahead::Lookahead;
use crate::table::register::Output;
use crate::table::stamp::Stamp;
use crate::table::time_span::TimeSpan;
use cells::Cells;
use place::Places;
use run::Runs;

/// Characters of an invalid time that its message quotes.
const MAX_QUOTED_CHARS: usize = 60;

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
        // The layout's line for the title's id is more specific than its `meter`.
        let meter = match &title.meter {
            Some(id) if options.meters.contains_key(id) => Some(id.as_str()),
            id => options.meter.as_deref().or(id.as_deref()),
        };
        let mut places = Places::new(table, meter, name, options.lists_values());
        places.assigned = assigned::meters(options, header, title, name);
        Self {
            cells: Cells::new(&layout, header, places, options.unit),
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
            self.report_problem(problem, report);
        }
        self.check_dormant_columns(line, &cells)?;

        let mut out = Output {
            layout: &self.layout,
            booking,
            report,
        };
        self.cells.places.relieve_counters(&mut out);
        if let Err(reason) = self.cells.read_row(line, &cells, &mut out) {
            self.report_problem(Problem { line, reason }, report);
        }
        if let Some(question) = self.cells.question.take() {
            return Err(question);
        }
        booking.check()?;
        Ok(true)
    }

    /// Asks if a column that was empty throughout the survey has a number: the layout has not judged it.
    #[inline]
    fn check_dormant_columns(&self, line: u64, cells: &[String]) -> Result<(), Error> {
        let has_number = |column: &&usize| is_number(cell(cells, **column));
        let Some(column) = self.layout.dormant.iter().find(has_number) else {
            return Ok(());
        };
        let heading = cell(&self.cells.headings, *column);
        Err(Error::ask(
            Point::Columns(vec![heading.to_owned()]),
            format!(
                "line {line}: column {} {heading} has its first number here, and may be metered electricity",
                column + 1
            ),
            Advice::layout("`columns` that list the columns of values"),
        ))
    }

    /// Takes the regular rows that come next, with the effect that [`Self::take`] would have. That must have
    /// taken the row before.
    pub(super) fn take_run(&mut self, rows: &mut Lookahead<'_>, booking: &mut Booking<'_, '_>) {
        if let Some(runs) = &mut self.runs {
            let Cells { times, places, .. } = &mut self.cells;
            runs.take(rows, &self.layout, &mut self.fill, times, places, booking);
        }
    }

    /// Accounts for a row without a time, if it has a number where values are.
    pub(crate) fn skip_untimed(&mut self, line: u64, cells: &[String], report: &mut Report) {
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

        let text = cell(cells, self.layout.when.date()).trim();
        if text.contains(|c: char| c.is_ascii_digit()) {
            let start: String = text.chars().take(MAX_QUOTED_CHARS).collect();
            let reason = format!("{start:?} is not a valid time");
            self.doubtful.push(Problem { line, reason });
        }

        let watt_hours = |series: &Series| {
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
                .filter_map(watt_hours)
                .reduce(i64::saturating_add);
            report.decide(guess);
        }
        report.skip(Reason::Guessed, format!("line {line}"), "no time");
    }

    /// Reports a bad row at the last valid time, so that a series can skip it if that is outside its period.
    fn report_problem(&self, problem: Problem, report: &mut Report) {
        let span = self
            .cells
            .last_stamp
            .and_then(|stamp| stamp.rough_span(&self.layout));
        report.problem_at(span.map(TimeSpan::bounds), problem);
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

/// Adds a row to the checks that span rows.
#[inline]
fn tally(
    tallies: &mut [Tally],
    layout: &Layout,
    line: u64,
    stamp: Stamp,
    step: i64,
    number: impl Fn(&Term) -> Option<f64>,
) {
    if !tallies.is_empty()
        && let Some(span) = stamp.rough_span(layout)
    {
        let step = if layout.descending { -step } else { step };
        for (tally, check) in tallies.iter_mut().zip(&layout.checks.across_rows) {
            tally.add(check, (line, span.start, step), &number);
        }
    }
}

fn cell(cells: &[String], column: usize) -> &str {
    cells.get(column).map(String::as_str).unwrap_or_default()
}
