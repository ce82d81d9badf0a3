//! Reads the tables of a CSV file or workbook, among titles, sums and remarks.
//!
//! A row that no open table takes may be the last row of a heading. If times follow it, [`survey`] samples
//! the rows below, [`header`] composes the heading, and [`Layout::recognise`] decides what the columns mean.
//! Then [`row`] parses each row into readings, a [`register`] turns them into amounts of energy with a span
//! of time, and [`booking`] takes each energy once. Numeric data that is not taken is listed in the report.
//!
//! The time that one value covers is its *step*. `layout/interval/step.rs` says how a table's step is chosen,
//! and which rows get another. The report names the shortest step among the file's tables of intervals.

mod acceptance;
pub(crate) mod booking;
mod broken_times;
mod clock_change;
mod day_columns;
mod header;
mod headless;
mod long_periods;
mod lookahead;
mod outside;
pub(crate) mod register;
pub(crate) mod row;
mod sheet_meters;
mod stamp;
mod survey;
mod time_span;
mod unread_shapes;

use std::ops::Range;

use crate::base::advice::Advice;
use crate::base::decision::{Point, Reason};
use crate::base::error::Error;
use crate::base::number::{is_filled, is_number};
use crate::heading::Heading;
use crate::input::csv::{Row, Rows};
use crate::input::untimed;
use crate::layout::{Detected, Layout, Sample, Title, has_day_columns, is_stamp, known};
use crate::options::{self, Options};
use crate::output::collector::Collector;
use crate::output::outline::Outline;
use crate::output::report::Report;
use crate::saved::{self, SavedTable};
use crate::table::booking::Booking;
use crate::table::row::RowReader;
use header::Header;
use long_periods::KeptRows;
use lookahead::Lookahead;
use outside::{MANY_ROWS, Outside, Strays};

/// Surveys of many rows that may find no table before the reader stops looking for one.
const MAX_FAILED_SURVEYS: usize = 200;
/// Bytes that all surveys that find no table may scan together.
const MAX_FAILED_SURVEY_BYTES: usize = 128 << 20;
/// With fewer rows and no heading of energy, what looks like a table may be a title: `Period; 1 June`.
const MIN_UNNAMED_TABLE_ROWS: usize = 8;
/// Why a table of days, weeks or months is skipped.
const DAILY_TOTALS: &str = "totals of days or longer";
/// The columns of a table that has no other beside it.
const ALL_COLUMNS: Range<usize> = 0..usize::MAX;

/// A table that is being read, and its columns.
struct Table<'a> {
    heading_line: u64,
    /// In strict reading, the saved table to compare the rows with.
    saved: Option<&'a SavedTable>,
    columns: Range<usize>,
    values: RowReader,
}

/// One of the tables that stand side by side under a heading, before it is read. Mostly there is only one.
struct Part {
    columns: Range<usize>,
    layout: Layout,
    heading: Row,
    title: Title,
}

/// What has been found under a heading.
struct Recognised {
    parts: Vec<Part>,
    /// Why a part is left out, if one is.
    skip_reason: Option<&'static str>,
    may_be_title: bool,
}

/// The state between the rows of a file.
struct Reader<'a, 'b, 'c> {
    name: &'a str,
    options: &'a Options,
    given: &'a saved::Layout,
    booking: Booking<'b, 'c>,
    report: &'a mut Report,
    /// How many assumptions and skipped items the report had before this file.
    assumed_before: usize,
    skipped_before: usize,

    sheet: Option<String>,
    /// All sheets that are read.
    sheets: &'a [String],
    /// How many problems the report had before this sheet.
    problems_before: usize,
    /// The sheets' names, if each sheet is a house or a device.
    houses: Vec<Heading>,
    title: Title,
    outside: Outside,
    /// The tables that are being read.
    tables: Vec<Table<'a>>,
    /// The column of stamps of the tables being read, or of a table being skipped.
    stamp_column: Option<usize>,
    /// The last heading, until other text follows its table: a report repeats it on each page.
    last_heading: Option<Vec<String>>,

    tables_found: usize,
    /// Whether any table so far has a step of less than a day.
    has_intervals: bool,
    has_known_layout: bool,
    failed_surveys: usize,
    failed_survey_bytes: usize,

    clues: Clues,
    /// A question about a table of days. It matters only if no table has shorter intervals.
    daily_question: Option<Error>,
    /// The columns that a draft would show with it.
    daily_outlines: Vec<Outline>,
    /// The error about the first metered values that belong to no table.
    unread_rows: Option<Error>,
    /// Columns that the user's layout names and no heading has had yet.
    missing_columns: Vec<&'a String>,
}

/// Possible answers if the file turns out to have no table, the best first.
#[derive(Default)]
struct Clues {
    /// Why a table was skipped.
    skipped_table: Option<Error>,
    /// What would read a table whose times are in an unusual place.
    unread_shape: Option<Error>,
    /// Why rows began no table.
    no_beginning: Option<Error>,
    /// Whether there was a heading with times below it, in which the layout's columns were looked for.
    has_heading: bool,
}

/// Reads every table of a file. `sheets` are those of a workbook.
pub(crate) fn read(
    rows: Rows<'_>,
    name: &str,
    sheets: &[String],
    given: &saved::Layout,
    into: &mut Collector<'_>,
    report: &mut Report,
) -> Result<(), Error> {
    let mut reader = Reader::new(name, sheets, given, into, report);
    let periods = match (reader.take_all(rows)?, &reader.clues.skipped_table) {
        (Some(kept), Some(Error::OnlyDays(_))) => kept.into_periods(true, given)?,
        (Some(kept), None) => kept.into_periods(false, given)?,
        _ => None,
    };
    let Some((rows, given)) = periods else {
        return reader.finish();
    };

    reader.report.skipped.truncate(reader.skipped_before);
    let mut reader = Reader::new(name, sheets, &given, into, report);
    reader.take_all(Rows::new(rows.into_iter().map(Ok)))?;

    // A table whose times can't be read may have the intervals that the days or months sum up.
    match reader.clues.no_beginning.take() {
        Some(error) => Err(error),
        None => reader.finish(),
    }
}

impl<'a, 'b, 'c> Reader<'a, 'b, 'c> {
    fn new(
        name: &'a str,
        sheets: &'a [String],
        given: &'a saved::Layout,
        into: &'b mut Collector<'c>,
        report: &'a mut Report,
    ) -> Self {
        // A pattern need not match, and a file need not have all the tables of a saved layout.
        let is_required = |name: &&String| {
            !name.contains('*')
                && !given.is_drafting
                && !given.tables.iter().any(|table| table.headings.contains(name))
        };
        let intervals = given.options.intervals.iter().flatten();
        let named = given.options.columns.keys().chain(intervals);
        Self {
            name,
            options: &given.options,
            given,
            booking: Booking::new(into, given.is_saved()),
            assumed_before: report.assumed.len(),
            skipped_before: report.skipped.len(),
            problems_before: report.problems.len(),
            report,
            sheet: None,
            sheets,
            houses: Vec::new(),
            title: Title::of_file(name),
            outside: Outside::default(),
            tables: Vec::new(),
            stamp_column: None,
            last_heading: None,
            tables_found: 0,
            has_intervals: false,
            has_known_layout: false,
            failed_surveys: 0,
            failed_survey_bytes: 0,
            clues: Clues::default(),
            daily_question: None,
            daily_outlines: Vec::new(),
            unread_rows: None,
            missing_columns: named.filter(is_required).collect(),
        }
    }

    /// Reads a file's rows. Returns them if it has no table, but may have one of days or months.
    fn take_all(&mut self, rows: Rows<'_>) -> Result<Option<KeptRows>, Error> {
        self.take_rows(rows).map_err(|error| self.in_sheet(error))
    }

    /// The current sheet, if the workbook has several.
    fn one_of_several_sheets(&self) -> Option<&String> {
        if self.sheets.len() > 1 {
            self.sheet.as_ref()
        } else {
            None
        }
    }

    /// Adds the current sheet's name to an error, and how to leave that sheet out.
    fn in_sheet(&mut self, error: Error) -> Error {
        let Some(sheet) = self.one_of_several_sheets().cloned() else {
            return error;
        };

        let others = Vec::from_iter(self.sheets.iter().filter(|other| **other != sheet).cloned());
        let way_on = format!(
            "To leave out {sheet:?}, use a layout with sheets = {}",
            toml::Value::from(others)
        );
        let error = error.in_sheet(&sheet, &way_on);
        if matches!(error, Error::Question(_)) {
            self.report.hints.insert(way_on);
        }
        error
    }

    fn end_sheet(&mut self) -> Result<(), Error> {
        self.end_tables()?;
        self.list_strays();

        if let Some(sheet) = self.one_of_several_sheets().cloned() {
            for problem in self.report.problems.iter_mut().skip(self.problems_before) {
                problem.reason.insert_str(0, &format!("sheet {sheet:?}: "));
            }
        }
        self.problems_before = self.report.problems.len();
        Ok(())
    }

    fn take_rows(&mut self, rows: Rows<'_>) -> Result<Option<KeptRows>, Error> {
        let mut rows = Lookahead::new(rows);
        let mut kept = KeptRows::new(self.given);
        let mut row = Row::default();
        while rows.next(&mut row)? {
            if let Some(sheet) = &row.sheet {
                if self.sheet.is_none() {
                    self.houses = sheet_meters::houses(&row, &mut rows)?;
                }
                self.begin_sheet(sheet)?;
            }

            if !row.is_empty() {
                if self.take(&row)? {
                    self.take_run(&mut rows);
                } else if self.last_heading.as_ref() != Some(&row.cells) {
                    self.take_other(&row, &mut rows)?;
                }
            }

            if kept.is_some() {
                let has_table = self.tables_found > 0 || self.daily_question.is_some();
                kept = if has_table {
                    None
                } else {
                    kept.and_then(|kept| kept.with(&row))
                };
            }
        }
        Ok(kept)
    }

    fn begin_sheet(&mut self, name: &str) -> Result<(), Error> {
        self.end_sheet()?;

        let house = (!self.houses.is_empty()).then(|| sheet_meters::house(name));
        self.title.begin_sheet(name, house, &self.houses);
        self.outside.end_run();
        self.sheet = Some(name.to_owned());
        self.last_heading = None;
        Ok(())
    }

    /// Gives a row to the tables; `false` if it belongs to none.
    fn take(&mut self, row: &Row) -> Result<bool, Error> {
        // The rows of a table that is being skipped count as taken.
        let stamp = self.stamp_column.and_then(|column| row.cells.get(column));
        let mut is_taken = self.tables.is_empty() && stamp.is_some_and(|cell| is_stamp(cell));
        for table in &mut self.tables {
            let cells = part(&row.cells, &table.columns);
            is_taken |= table
                .values
                .take(row.line, cells, &mut self.booking, self.report)?;
        }

        if is_taken {
            self.outside.end_run();
        }
        Ok(is_taken)
    }

    /// After a row of values, takes the regular rows that follow it in bulk.
    fn take_run(&mut self, rows: &mut Lookahead<'_>) {
        if let [table] = &mut self.tables[..]
            && table.columns == ALL_COLUMNS
        {
            table.values.take_run(rows, &mut self.booking);
        }
    }

    /// Handles a row without values: a heading, a title, a sum or a remark.
    fn take_other(&mut self, row: &Row, rows: &mut Lookahead<'_>) -> Result<(), Error> {
        self.outside.count(row)?;
        let may_unfold = self.options.first_day.is_none() && self.given.series_period.is_none();
        if may_unfold && day_columns::unfold(row, rows, self.report)? {
            return Ok(());
        }
        if self.try_to_begin(row, rows)? {
            return Ok(());
        }

        if self.tables.is_empty() {
            self.outside.note_stray(row);
        } else {
            self.report.skipped_lines += 1;
        }
        for table in &mut self.tables {
            let cells = part(&row.cells, &table.columns);
            table.values.skip_untimed(row.line, cells, self.report);
        }
        self.outside.remember(row, &mut self.title);
        self.last_heading = None;
        Ok(())
    }

    /// Begins a table if `row` is the last row of its heading, or the first row of a table without one.
    fn try_to_begin(&mut self, row: &Row, rows: &mut Lookahead<'_>) -> Result<bool, Error> {
        let Some(below) = row_below(rows)? else {
            return Ok(false);
        };
        let stamp_column =
            broken_times::stamp_below(row, &below, rows)?.or_else(|| header::stamp_below(row, &below));

        let is_near_top = self.tables.is_empty() && self.outside.is_run_short();
        if is_near_top && self.tables_found == 0 && self.clues.unread_shape.is_none() {
            let shape = self.recognise_shape(row, &below, rows)?;
            self.clues.unread_shape = shape.map(|error| self.in_sheet(error));
        }

        match stamp_column {
            Some(column) if self.is_worth_a_survey(row, column) => self.begin_below(row, column, rows),
            None if is_near_top => self.begin_without_heading(row, &below, rows),
            _ => Ok(false),
        }
    }

    fn recognise_shape(
        &mut self,
        row: &Row,
        below: &Row,
        rows: &mut Lookahead<'_>,
    ) -> Result<Option<Error>, Error> {
        if self.options.intervals.is_none()
            && let Some(line) = unread_shapes::intervals_line(row, below)
            && !has_day_columns(&row.cells)
        {
            let condition = "If the numbered columns are the intervals of each day";
            let hint = format!("{condition}, replace their lines with {line}");
            self.report.hints.insert(hint);
            let finding = format!("line {}: the rows have dates, but no times", row.line);
            return Ok(Some(
                Error::ask(Point::Other, finding, Advice::layout(line)).provided(condition),
            ));
        }
        if !untimed::has_only_numbers(row) {
            return Ok(unread_shapes::times_across(row, below));
        }
        let heading = self.outside.above.last();
        let Some(heading) = heading.filter(|above| !untimed::has_only_numbers(above)) else {
            return Ok(None);
        };

        let mut first_rows = vec![row.clone()];
        rows.scan(|next| {
            let is_in_table = next.sheet.is_none() && (next.is_empty() || untimed::has_only_numbers(next));
            if is_in_table && !next.is_empty() {
                first_rows.push(next.clone());
            }
            is_in_table && first_rows.len() <= unread_shapes::ROWS_TO_PROVE_MONTHS
        })?;
        Ok(unread_shapes::numbered_months(
            heading,
            &first_rows,
            self.given.syntax,
        ))
    }

    /// Whether the times below `row` may belong to a new table. After a mere remark or sum, the open one goes
    /// on.
    fn is_worth_a_survey(&self, row: &Row, stamp_column: usize) -> bool {
        let is_heading = |row: &Row| header::is_heading(row, stamp_column);
        let is_new = self.tables.is_empty()
            || self.stamp_column != Some(stamp_column)
            || is_heading(row)
            || self.outside.above.iter().any(is_heading);
        is_new
            && self.failed_surveys < MAX_FAILED_SURVEYS
            && self.failed_survey_bytes < MAX_FAILED_SURVEY_BYTES
    }

    /// Surveys the rows below `row`, and begins their table if they are one.
    fn begin_below(
        &mut self,
        row: &Row,
        stamp_column: usize,
        rows: &mut Lookahead<'_>,
    ) -> Result<bool, Error> {
        self.outside.catch_up_on_title(&mut self.title);
        let scanned_before = rows.scanned_bytes();
        let sample = survey::survey(rows, row, stamp_column)?;
        if self.begin_tables(row, stamp_column, &sample, rows)? {
            self.outside.above.clear();
            self.last_heading = Some(row.cells.clone());
            return Ok(true);
        }

        self.failed_surveys += usize::from(sample.rows.len() as u64 > MANY_ROWS);
        self.failed_survey_bytes += rows.scanned_bytes() - scanned_before;
        Ok(false)
    }

    /// Begins a table at `row` if that has values and the options replace a heading. Otherwise notes why no
    /// table begins here.
    fn begin_without_heading(
        &mut self,
        row: &Row,
        below: &Row,
        rows: &mut Lookahead<'_>,
    ) -> Result<bool, Error> {
        let has_only_titles_above = self
            .outside
            .above
            .iter()
            .all(|row| header::filled_cells(row) == 1);
        let substitute = if has_only_titles_above {
            headless::substitute(row, below, self.given)
        } else {
            None
        };

        let clue = match substitute {
            Some(Ok((heading, stamp_column))) => {
                // The sample must include this row.
                rows.put_back(row);
                let sample = survey::survey(rows, &heading, stamp_column)?;
                let has_begun = self.begin_tables(&heading, stamp_column, &sample, rows)?;
                rows.next(&mut Row::default())?;
                if has_begun {
                    return self.take(row);
                }
                None
            }
            Some(Err(question)) => Some(question),
            None => header::unreadable_time(row, below, self.options),
        };
        if self.clues.no_beginning.is_none() {
            self.clues.no_beginning = clue.map(|error| self.in_sheet(error));
        }
        Ok(false)
    }

    /// Starts reading or skipping the rows below `last`; `false` if they are no table.
    fn begin_tables(
        &mut self,
        last: &Row,
        stamp_column: usize,
        sample: &Sample,
        rows: &mut Lookahead<'_>,
    ) -> Result<bool, Error> {
        let heading = self.compose_heading(last, stamp_column, sample);
        let mut found = self.recognise_parts(&heading, last, stamp_column, sample, rows)?;
        if found.parts.is_empty() && (found.skip_reason.is_none() || found.may_be_title) {
            if header::is_heading(last, stamp_column) {
                self.end_tables()?;
            }
            return Ok(false);
        }

        self.end_tables()?;
        self.list_strays_unless_title();
        self.stamp_column = Some(stamp_column);
        self.clues.has_heading = true;
        self.missing_columns.retain(|name| {
            !heading
                .cells
                .iter()
                .any(|cell| options::matches(name, cell.trim()))
        });

        // Numbers between the heading and the first time are values that have lost their time, or else sums
        // or ids.
        let lost_rows = broken_times::with_values(&self.outside.above, last, &heading, stamp_column, sample);
        if lost_rows.is_empty() && heading.line < last.line && last.cells.iter().any(|cell| is_number(cell)) {
            self.report
                .skip(Reason::Known, format!("line {}", last.line), "no time");
        }
        if let Some(reason) = found.skip_reason {
            self.report
                .skip(Reason::Known, self.table_below(heading.line), reason);
        }

        let is_daily = |part: &Part| part.layout.is_daily;
        if found.parts.iter().any(is_daily) && !found.parts.iter().all(is_daily) {
            found.parts.retain(|part| !is_daily(part));
            let what = format!("part of {}", self.table_below(heading.line));
            self.report.skip(Reason::Known, what, DAILY_TOTALS);
        }

        for part in found.parts {
            self.open_table(part, &lost_rows);
        }
        self.title.end_table();
        Ok(true)
    }

    fn compose_heading(&mut self, last: &Row, stamp_column: usize, sample: &Sample) -> Row {
        let header = Header {
            above: &self.outside.above,
            last,
            stamp_column,
            sample,
        };
        let mut heading = header.compose(&mut self.title, self.options);
        if let Some(offset) = self.given.heading_offset {
            header.widen(&mut heading, offset);
        }
        if self.given.series_period.is_some() && self.tables_found == 0 {
            self.report.captions = header.captions(&heading, self.options);
        }
        heading
    }

    /// Decides the layout of each table under `heading`. `last` is the row above the values.
    fn recognise_parts(
        &mut self,
        heading: &Row,
        last: &Row,
        stamp_column: usize,
        sample: &Sample,
        rows: &mut Lookahead<'_>,
    ) -> Result<Recognised, Error> {
        let has_energy = heading
            .cells
            .iter()
            .any(|cell| Heading::read(cell).may_be_energy());
        let may_be_title =
            !has_energy && sample.rows.len() < MIN_UNNAMED_TABLE_ROWS && self.stamp_column.is_none();

        let mut parts = Vec::new();
        let mut skip_reason = None;
        for columns in side_by_side(&heading.cells) {
            let heading = Row {
                cells: part(&heading.cells, &columns).to_vec(),
                ..heading.clone()
            };
            let title = self.title.above(&columns);
            let mut outlines = Vec::new();
            let detected =
                Layout::recognise(&heading, sample.part(&columns), &title, self.given, &mut outlines);

            // A draft needs the columns' totals even if the layout is a question.
            if !outlines.is_empty()
                && (!may_be_title || matches!(detected, Ok(Detected::Table(_))) || sample.rows.len() > 1)
            {
                survey::add_up(rows, last, stamp_column, columns.start, &mut outlines)?;
                match detected {
                    Ok(Detected::Daily(_)) => self.daily_outlines.append(&mut outlines),
                    _ => self.report.outlines.append(&mut outlines),
                }
            }

            match detected {
                Ok(Detected::Table(layout)) => parts.push(Part {
                    columns,
                    layout: *layout,
                    heading,
                    title,
                }),
                Ok(Detected::Other(reason)) => skip_reason = Some(reason),
                Ok(Detected::Daily(error)) => {
                    let error = self.in_sheet(error);
                    match error {
                        Error::OnlyDays(_) => self.clues.skipped_table.get_or_insert(error),
                        _ => self.daily_question.get_or_insert(error),
                    };
                    skip_reason = Some(DAILY_TOTALS);
                }
                Ok(Detected::Nothing) => {}
                Err(error) if may_be_title => {
                    let error = self.in_sheet(error);
                    self.clues.skipped_table.get_or_insert(error);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Recognised {
            parts,
            skip_reason,
            may_be_title,
        })
    }

    /// Starts reading a table. `lost_rows` are its first rows if they have no time, from the bottom up.
    fn open_table(&mut self, mut new: Part, lost_rows: &[Row]) {
        if let Some(question) = new.layout.conflict_question.take() {
            self.booking.conflict_question = Some(question);
        }
        if !(new.layout.is_daily && self.has_intervals) {
            self.describe(&new.layout);
            self.booking.into.use_zone(new.layout.clock.zone().clone());
        }
        self.booking.local_zone = new
            .layout
            .has_local_times
            .then(|| new.layout.clock.zone().clone());
        self.has_intervals |= !new.layout.is_daily;
        self.title.settle(&new.layout);
        self.tables_found += 1;

        let mut values = RowReader::new(
            new.layout,
            &new.heading,
            self.name,
            &new.title,
            self.options,
            self.tables_found,
        );
        for row in lost_rows.iter().rev() {
            values.skip_untimed(row.line, part(&row.cells, &new.columns), self.report);
        }

        let saved = if self.given.is_strict() {
            self.given.table(&new.heading.cells)
        } else {
            None
        };
        self.has_known_layout |= saved.is_none() && known::find(&new.heading.cells).is_some();
        self.tables.push(Table {
            heading_line: new.heading.line,
            saved,
            columns: new.columns,
            values,
        });
    }

    /// Adds a table's layout to the report.
    fn describe(&mut self, layout: &Layout) {
        let report = &mut *self.report;
        "table".clone_into(&mut report.layout);
        report.zone.clone_from(&layout.zone);
        report.step = if self.has_intervals {
            report.step.min(layout.step)
        } else {
            layout.step
        };
        report.pair = layout.pair;
        report.unit = report
            .unit
            .or(layout.series.first().and_then(|series| series.unit));

        for skipped in &layout.notes.skipped {
            report.leave_out(skipped.clone());
        }
        for decision in &layout.notes.assumed {
            report.decide(decision.clone());
        }
        for (reason, topic) in &layout.notes.settled {
            report.settle(*reason, topic);
        }
    }

    /// What the report calls a table.
    fn table_below(&self, line: u64) -> String {
        match &self.sheet {
            Some(sheet) => format!("the table below line {line} of sheet {sheet}"),
            None => format!("the table below line {line}"),
        }
    }

    fn end_tables(&mut self) -> Result<(), Error> {
        self.stamp_column = None;
        for table in self.tables.drain(..) {
            if let Some(saved) = table.saved
                && let Some(new) = table.values.row_types().difference(&saved.row_types).next()
            {
                return Err(saved::changed(
                    table.heading_line,
                    &format!("rows of the type {new:?} are new"),
                ));
            }
            table.values.finish(&mut self.booking, self.report)?;
        }
        Ok(())
    }

    /// Before a table, a few rows with numbers are its title.
    fn list_strays_unless_title(&mut self) {
        if self
            .outside
            .strays
            .as_ref()
            .is_some_and(Strays::are_metered_values)
        {
            self.list_strays();
        }
        self.outside.strays = None;
    }

    fn list_strays(&mut self) {
        let Some(strays) = self.outside.strays.take() else {
            return;
        };
        if strays.are_metered_values() && self.unread_rows.is_none() {
            let message = "these rows have times and numbers, but no heading or date that can be read: correct or remove them";
            self.unread_rows = Some(self.in_sheet(Error::broken(strays.first_line, message)));
        }
        let what = self.table_below(strays.first_line.saturating_sub(1));
        self.report
            .skip(Reason::Known, what, "no values by date and time");
    }

    fn finish(mut self) -> Result<(), Error> {
        self.end_sheet().map_err(|error| self.in_sheet(error))?;

        if !self.has_intervals
            && let Some(question) = self.daily_question.take()
        {
            self.report.outlines.append(&mut self.daily_outlines);
            return Err(question);
        }
        if self.tables_found == 0 {
            // An archive lists the whole file instead.
            self.report.skipped.truncate(self.skipped_before);
            return Err(self.why_no_table());
        }
        if let Some(name) = self.missing_columns.first() {
            // Its values would be missing unnoticed.
            return Err(Error::NoColumn((*name).clone()));
        }
        if let Some(error) = self.unread_rows {
            return Err(error);
        }

        acceptance::check_step_change(self.given, self.report)?;
        if self.given.is_strict() {
            let assumed = self.report.assumed.get(self.assumed_before..).unwrap_or_default();
            acceptance::check_strictly(assumed, self.given, self.has_known_layout)?;
        }
        self.booking.finish(self.report)
    }

    fn why_no_table(self) -> Error {
        let profile_question = match self.given.series_period {
            None => self.outside.profile_question(self.options),
            Some(_) => None,
        };
        let missing_column = match self.missing_columns.first() {
            Some(name) if self.clues.has_heading => Some(Error::NoColumn((*name).clone())),
            _ => None,
        };
        (self.clues.skipped_table)
            .or(self.clues.unread_shape)
            .or(self.clues.no_beginning)
            .or(profile_question)
            .or(missing_column)
            .unwrap_or(Error::NoTable)
    }
}

/// The next row of this sheet, without taking it. Empty rows are passed over, unless nothing else follows.
fn row_below(rows: &mut Lookahead<'_>) -> Result<Option<Row>, Error> {
    let mut below = None;
    rows.scan(|next| {
        let is_same_sheet = next.sheet.is_none();
        below = is_same_sheet.then(|| next.clone());
        is_same_sheet && next.is_empty()
    })?;
    Ok(below)
}

fn part<'a>(cells: &'a [String], columns: &Range<usize>) -> &'a [String] {
    cells
        .get(columns.start..columns.end.min(cells.len()))
        .unwrap_or_default()
}

/// The parts of a heading that repeats itself: `Von;Bis;Wert;Von;Bis;Wert`.
fn side_by_side(names: &[String]) -> Vec<Range<usize>> {
    let length = header::filled_width(names);
    let repeats = |width: &usize| {
        let mut pairs = names[..length].iter().zip(&names[*width..length]);
        is_filled(&names[0]) && pairs.all(|(name, again)| name.trim() == again.trim())
    };
    match (2..=length / 2).find(repeats) {
        Some(width) => (0..length)
            .step_by(width)
            .map(|start| start..start + width)
            .collect(),
        None => std::iter::once(ALL_COLUMNS).collect(),
    }
}
