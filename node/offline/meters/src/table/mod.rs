//! Reads the tables of a CSV file or workbook, among titles, sums and remarks.
//!
//! Each table is surveyed before its layout is decided. Numeric data that is not taken is listed in the report.

pub(crate) mod booking;
mod broken_times;
mod clock_change;
mod day_columns;
mod header;
mod lookahead;
pub(crate) mod register;
pub(crate) mod row;
mod sheet_meters;
mod stamp;
mod survey;
mod unread_shapes;

use std::ops::Range;

use crate::base::decision::{Reason, Strict};
use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::{is_filled, is_number};
use crate::heading::Heading;
use crate::input::csv::{Row, Rows};
use crate::input::untimed;
use crate::layout::{Detected, Layout, Sample, Title, is_stamp, known};
use crate::options::Options;
use crate::output::collector::Collector;
use crate::output::report::Report;
use crate::saved::{self, SavedTable};
use crate::table::booking::Booking;
use crate::table::row::RowReader;
use header::Header;
use lookahead::Lookahead;

/// Rows above a table that are kept as possible parts of its heading.
const MOST_ABOVE: usize = 24;
/// Surveys that may find no table before the file counts as something else.
const MOST_MISSES: usize = 200;
/// Bytes that such surveys may scan together.
const MOST_MISSED_BYTES: usize = 128 << 20;
/// Consecutive rows that may be a title. Of a longer run, only the last `MOST_ABOVE` are read too.
const MOST_TITLE_ROWS: usize = 1_000;
/// This many rows with a time of day and a number are metered values, even if no heading says so.
const MANY_ROWS: u64 = 24;
/// The columns of a table that has no other beside it.
const ALL_COLUMNS: Range<usize> = 0..usize::MAX;

/// A table that is being read, and its columns.
struct Table<'a> {
    /// The heading's line, and the saved table to compare the rows with.
    saved: Option<(u64, &'a SavedTable)>,
    columns: Range<usize>,
    values: RowReader,
}

/// The state between the rows of a file.
struct Reader<'a, 'b, 'c> {
    name: &'a str,
    options: &'a Options,
    given: &'a saved::Layout,
    /// Where this file's assumptions begin in the report, if they must have been accepted.
    checked_from: Option<usize>,

    has_known_layout: bool,
    booking: Booking<'b, 'c>,
    report: &'a mut Report,
    title: Title,
    /// The rows since the last table.
    above: Vec<Row>,
    tables: Vec<Table<'a>>,
    /// The column of stamps of the tables being read, or of a table being skipped.
    stamp: Option<usize>,
    /// The last heading, until other text follows its table: a report repeats it on each page.
    last: Option<Vec<String>>,
    sheet: Option<String>,
    has_houses: bool,
    found: usize,
    /// How much the summary listed as skipped before this file.
    listed_before: usize,
    has_intervals: bool,
    misses: usize,
    missed_bytes: usize,
    /// Rows that belong to no table: since the last table's row, and in the whole file with their cells.
    run: usize,
    outside: (usize, usize),
    /// Why a table was skipped. It is the answer if no other table is found.
    deferred: Option<Error>,
    /// Why rows began no table. It is the answer if there is no better one.
    hint: Option<Error>,
    /// What would read a table whose times are in an unusual place. It is the answer if no table is found.
    unread_shape: Option<Error>,
    /// A question about a table of days. It matters only if no table has shorter intervals.
    daily_question: Option<Error>,
    /// The first of this sheet's rows that have numbers and belong to no table, and how many of them have a time of day.
    strays: Option<(u64, u64)>,
    /// The first of the rows outside tables that have only numbers, and how many there are.
    untimed: Option<(u64, usize)>,
    /// The first line of many rows with a time of day.
    unread: Option<u64>,
    /// Columns that the user's layout names and no heading has had yet.
    missing: Vec<&'a String>,
}

/// Reads every table of a file.
pub(crate) fn read(
    rows: Rows<'_>,
    name: &str,
    given: &saved::Layout,
    into: &mut Collector<'_>,
    report: &mut Report,
) -> Result<(), Error> {
    let mut rows = Lookahead::new(rows);
    let options = &given.options;
    let mut reader = Reader {
        given,
        checked_from: given.is_strict().then_some(report.assumed.len()),
        has_known_layout: false,
        name,
        options,
        booking: Booking::new(into, given.is_saved()),
        listed_before: report.skipped.len(),
        report,
        title: Title::of_file(name),
        above: Vec::new(),
        tables: Vec::new(),
        stamp: None,
        last: None,
        sheet: None,
        has_houses: false,
        found: 0,
        has_intervals: false,
        misses: 0,
        missed_bytes: 0,
        run: 0,
        outside: (0, 0),
        deferred: None,
        hint: None,
        unread_shape: None,
        daily_question: None,
        strays: None,
        untimed: None,
        unread: None,
        missing: options
            .columns
            .keys()
            .filter(|key| {
                !key.contains('*')
                    && !given.is_drafting
                    && !given.tables.iter().any(|table| table.headings.contains(key))
            })
            .collect(),
    };
    let mut row = Row::default();
    while rows.next(&mut row)? {
        if let Some(sheet) = &row.sheet {
            if reader.sheet.is_none() {
                reader.has_houses = sheet_meters::has_sheet_per_house(&row, &mut rows)?;
            }
            reader.begin_sheet(sheet)?;
        }
        if row.is_empty() {
            continue;
        }
        if reader.take(&row)? {
            reader.take_run(&mut rows);
        } else if reader.last.as_ref() != Some(&row.cells) {
            reader.other(&row, &mut rows)?;
        }
    }
    reader.finish()
}

impl Reader<'_, '_, '_> {
    fn begin_sheet(&mut self, name: &str) -> Result<(), Error> {
        self.end_tables()?;
        self.list_strays();
        self.title
            .begin_sheet(name, self.has_houses.then(|| sheet_meters::house(name)));
        self.above.clear();
        self.run = 0;
        self.sheet = Some(name.to_owned());
        self.last = None;
        Ok(())
    }

    /// Gives a row to the tables; `false` if it belongs to none.
    fn take(&mut self, row: &Row) -> Result<bool, Error> {
        let stamp = self.stamp.and_then(|stamp| row.cells.get(stamp));
        let mut is_taken = self.tables.is_empty() && stamp.is_some_and(|cell| is_stamp(cell));
        for table in &mut self.tables {
            let cells = part(&row.cells, &table.columns);
            is_taken |= table
                .values
                .take(row.line, cells, &mut self.booking, self.report)?;
        }
        if is_taken {
            self.run = 0;
            self.above.clear();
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
    fn other(&mut self, row: &Row, rows: &mut Lookahead<'_>) -> Result<(), Error> {
        self.outside = (self.outside.0 + 1, self.outside.1 + row.cells.len());
        limits::STRAY_ROWS.check(self.outside.0)?;
        limits::STRAY_CELLS.check(self.outside.1)?;
        if self.options.first_day.is_none()
            && self.given.series_period.is_none()
            && day_columns::unfold(row, rows, self.report)?
        {
            return Ok(());
        }
        let mut stamp = None;
        let mut below = None;
        let is_near_top = self.tables.is_empty() && self.run < MOST_ABOVE;
        rows.scan(|next| {
            below = next.sheet.is_none().then(|| next.clone());
            stamp = header::stamp_below(row, next).filter(|_| next.sheet.is_none());
            next.sheet.is_none() && next.is_empty()
        })?;
        if let Some(below) = &below {
            stamp = broken_times::stamp_below(row, below, rows)?.or(stamp);
            if is_near_top && self.found == 0 && self.unread_shape.is_none() {
                self.unread_shape = self.recognise_shape(row, below);
            }
        }
        if let Some(below) = below.filter(|_| is_near_top && stamp.is_none())
            && self.begin_without_heading(row, &below, rows)?
        {
            return Ok(());
        }
        let begins_table = |stamp: &usize| {
            let is_heading = |row: &Row| header::is_heading(row, *stamp);
            let is_new = self.tables.is_empty()
                || self.stamp != Some(*stamp)
                || is_heading(row)
                || self.above.iter().any(is_heading);
            is_new && self.misses < MOST_MISSES && self.missed_bytes < MOST_MISSED_BYTES
        };
        if let Some(stamp) = stamp.filter(begins_table) {
            self.catch_up_on_title();
            let scanned = rows.scanned();
            let sample = survey::survey(rows, row, stamp)?;
            if self.begin_tables(row, stamp, &sample, rows)? {
                self.above.clear();
                self.last = Some(row.cells.clone());
                return Ok(());
            }
            self.misses += usize::from(sample.rows.len() as u64 > MANY_ROWS);
            self.missed_bytes += rows.scanned() - scanned;
        }
        self.report.skipped_lines += u64::from(!self.tables.is_empty());
        for table in &mut self.tables {
            table
                .values
                .pass(row.line, part(&row.cells, &table.columns), self.report);
        }
        if row.cells.iter().any(|cell| is_number(cell)) && self.tables.is_empty() {
            let is_clock = |cell: &String| is_stamp(cell) && cell.contains(':');
            self.strays.get_or_insert((row.line, 0)).1 += u64::from(row.cells.iter().any(is_clock));
        }
        if untimed::has_only_numbers(row) {
            let (_, count) = self.untimed.get_or_insert((row.line, 0));
            *count += 1;
        }
        self.run += 1;
        if self.run <= MOST_TITLE_ROWS {
            self.title.read(row, self.above.last());
        }
        if self.above.len() == MOST_ABOVE {
            self.above.remove(0);
        }
        self.above.push(row.clone());
        self.last = None;
        Ok(())
    }

    fn recognise_shape(&self, row: &Row, below: &Row) -> Option<Error> {
        if !untimed::has_only_numbers(row) {
            return unread_shapes::times_across(row, below);
        }
        unread_shapes::numbered_months(self.above.last()?, row, below, self.given.syntax)
    }

    /// Begins a table at `row` if that has values and the options replace a heading. Otherwise notes why no table begins here.
    fn begin_without_heading(
        &mut self,
        row: &Row,
        below: &Row,
        rows: &mut Lookahead<'_>,
    ) -> Result<bool, Error> {
        let is_first = self.above.iter().all(|row| header::said(row) == 1);
        let reason = match is_first
            .then(|| header::substitute(row, below, self.given))
            .flatten()
        {
            Some(Ok((heading, stamp))) => {
                rows.put_back(row);
                let sample = survey::survey(rows, &heading, stamp)?;
                let has_begun = self.begin_tables(&heading, stamp, &sample, rows)?;
                rows.next(&mut Row::default())?;
                if has_begun {
                    return self.take(row);
                }
                None
            }
            Some(Err(question)) => Some(question),
            None => header::unreadable_time(row, below, self.options),
        };
        self.hint = self.hint.take().or(reason);
        Ok(false)
    }

    /// Reads the rows at the end of a run that was too long for a title.
    fn catch_up_on_title(&mut self) {
        let unread = self.run.saturating_sub(MOST_TITLE_ROWS);
        for at in self.above.len().saturating_sub(unread)..self.above.len() {
            self.title.read(&self.above[at], self.above[..at].last());
        }
        self.run -= unread;
    }

    /// Starts reading or skipping the rows below `last`; `false` if they are no table.
    fn begin_tables(
        &mut self,
        last: &Row,
        stamp: usize,
        sample: &Sample,
        rows: &mut Lookahead<'_>,
    ) -> Result<bool, Error> {
        let header = Header {
            above: &self.above,
            last,
            stamp,
            sample,
        };
        let mut heading = header.compose(&mut self.title, self.options);
        if let Some(offset) = self.given.heading_offset {
            header.widen(&mut heading, offset);
        }
        if self.given.series_period.is_some() && self.found == 0 {
            self.report.captions = header.captions(&heading, self.options);
        }
        let has_energy = heading
            .cells
            .iter()
            .any(|cell| Heading::read(cell).may_be_energy());
        // `Period; 1 June` in a title looks like a short table.
        let may_be_title = !has_energy && sample.rows.len() < 8 && self.stamp.is_none();
        let mut layouts = Vec::new();
        let mut skipped = None;
        for columns in side_by_side(&heading.cells) {
            let own = Row {
                cells: part(&heading.cells, &columns).to_vec(),
                ..heading.clone()
            };
            let title = self.title.above(&columns);
            let mut outlines = Vec::new();
            let found = Layout::recognise(&own, sample.part(&columns), &title, self.given, &mut outlines);
            if !outlines.is_empty()
                && (!may_be_title || matches!(found, Ok(Detected::Table(_))) || sample.rows.len() > 1)
            {
                survey::add_up(rows, last, (stamp, columns.start), &mut outlines)?;
                self.report.outlines.append(&mut outlines);
            }
            match found {
                Ok(Detected::Table(layout)) => layouts.push((columns, *layout, own, title)),
                Ok(Detected::Other(reason)) => skipped = Some(reason),
                Ok(Detected::Daily(error)) => {
                    match error {
                        Error::OnlyDays(_) => self.deferred.get_or_insert(error),
                        _ => self.daily_question.get_or_insert(error),
                    };
                    skipped = Some("totals of days or longer");
                }
                Ok(Detected::Nothing) => {}
                Err(error) if may_be_title => _ = self.deferred.get_or_insert(error),
                Err(error) => return Err(error),
            }
        }
        if layouts.is_empty() && (skipped.is_none() || may_be_title) {
            if header::is_heading(last, stamp) {
                self.end_tables()?;
            }
            return Ok(false);
        }
        self.end_tables()?;
        self.list_long_strays();
        self.stamp = Some(stamp);
        let lost = broken_times::with_values((&self.above, last), &heading, stamp, sample);
        if lost.is_empty() && heading.line < last.line && last.cells.iter().any(|cell| is_number(cell)) {
            self.report
                .skip(Reason::Known, format!("line {}", last.line), "no time");
        }
        self.missing
            .retain(|name| !heading.cells.iter().any(|cell| cell.trim() == name.as_str()));
        if let Some(reason) = skipped {
            self.report.skip(Reason::Known, self.place(heading.line), reason);
        }
        if layouts.iter().any(|(_, layout, ..)| !layout.is_daily)
            && layouts.iter().any(|(_, layout, ..)| layout.is_daily)
        {
            layouts.retain(|(_, layout, ..)| !layout.is_daily);
            self.report.skip(
                Reason::Known,
                format!("part of {}", self.place(heading.line)),
                "totals of days or longer",
            );
        }
        for (columns, mut layout, heading, title) in layouts {
            if let Some(question) = layout.conflict_question.take() {
                self.booking.conflict_question = Some(question);
            }
            if !(layout.is_daily && self.has_intervals) {
                describe(self.report, &layout, self.has_intervals);
                self.booking.into.use_zone(layout.clock.zone().clone());
            }
            self.has_intervals |= !layout.is_daily;
            self.title.settle(&layout);
            self.found += 1;
            let mut values = RowReader::new(layout, &heading, self.name, &title, self.options, self.found);
            for row in lost.iter().rev() {
                values.pass(row.line, part(&row.cells, &columns), self.report);
            }
            let saved = self
                .given
                .table(&heading.cells)
                .filter(|_| self.given.is_strict());
            self.has_known_layout |= saved.is_none() && known::find(&heading.cells).is_some();
            self.tables.push(Table {
                saved: saved.map(|saved| (heading.line, saved)),
                columns,
                values,
            });
        }
        self.title.end_table();
        Ok(true)
    }

    fn place(&self, line: u64) -> String {
        match &self.sheet {
            Some(sheet) => format!("the table below line {line} of sheet {sheet}"),
            None => format!("the table below line {line}"),
        }
    }

    fn end_tables(&mut self) -> Result<(), Error> {
        self.stamp = None;
        for table in self.tables.drain(..) {
            if let Some((line, saved)) = table.saved
                && let Some(new) = table.values.row_types().difference(&saved.row_types).next()
            {
                return Err(saved::changed(line, &format!("rows of the type {new:?} are new")));
            }
            table.values.finish(&mut self.booking, self.report)?;
        }
        Ok(())
    }

    /// Before a table, a few rows with numbers are its title.
    fn list_long_strays(&mut self) {
        if self.strays.is_some_and(|(_, timed)| timed >= MANY_ROWS) {
            self.list_strays();
        }
        self.strays = None;
    }

    fn list_strays(&mut self) {
        let Some((line, timed)) = self.strays.take() else {
            return;
        };
        if timed >= MANY_ROWS {
            self.unread.get_or_insert(line);
        }
        self.report.skip(
            Reason::Known,
            self.place(line.saturating_sub(1)),
            "no values by date and time",
        );
    }

    fn finish(mut self) -> Result<(), Error> {
        self.end_tables()?;
        self.list_strays();
        if let Some(question) = self.daily_question.filter(|_| !self.has_intervals) {
            return Err(question);
        }
        if self.found == 0 {
            // An archive lists the whole file instead.
            self.report.ignored.truncate(self.listed_before);
            self.report.skipped.truncate(self.listed_before);
            let untimed = match self.untimed {
                Some((line, untimed::FIRST_ROWS..)) if self.given.series_period.is_none() => {
                    untimed::question(line, self.options)
                }
                _ => None,
            };
            let reason = self.deferred.or(self.unread_shape).or(self.hint).or(untimed);
            return Err(reason.unwrap_or(Error::NoTable));
        }
        if let Some(name) = self.missing.first() {
            // Its values would be missing unnoticed.
            return Err(Error::NoColumn((*name).clone()));
        }
        if let Some(line) = self.unread {
            let message = "these rows have times and numbers, but no heading or date that can be read: correct or remove them";
            return Err(Error::broken(line, message));
        }
        // A saved layout answers it with the assumptions that it accepts.
        if let Some((line, guess)) = self.report.step_question.take()
            && !(self.given.is_recording
                || self.given.is_drafting
                || self.given.is_strict()
                || self.given.accepted.contains(&guess.what))
        {
            let finding = format!("line {line}: either {}, or rows have been lost", guess.what);
            let condition = "If it changes, split the file there, or read it by a layout from `gridseal import --save-layout`. If rows are missing";
            return Err(Error::ask(guess.point, finding, guess.advice).provided(condition));
        }
        let mut assumed = self
            .report
            .assumed
            .iter()
            .skip(self.checked_from.unwrap_or(usize::MAX))
            .filter(|one| match one.strict {
                Strict::Passes => false,
                // These are refused later, with a draft.
                _ if self.given.no_guess && one.reason == Reason::Guessed => false,
                // A completed draft states only what is neither known nor proved.
                _ if (self.given.no_guess || self.given.is_saved() && self.options.lists_values())
                    && matches!(one.reason, Reason::Known | Reason::Proved) =>
                {
                    false
                }
                Strict::NeedsKnownLayout => !self.has_known_layout,
                Strict::Refuses => true,
            });
        if let Some(guess) = assumed.find(|one| !self.given.accepted.contains(&one.what)) {
            return Err(Error::Unreadable(format!(
                "the layout doesn't say that {}, and strict reading doesn't guess. If that is right, save a new layout with `gridseal import --save-layout`; otherwise use {}",
                guess.what,
                guess.advice.render(self.given.syntax)
            )));
        }
        self.booking.finish(self.report)
    }
}

/// Adds a table's layout to the report. `is_further` if an earlier table has been described.
fn describe(report: &mut Report, layout: &Layout, is_further: bool) {
    "table".clone_into(&mut report.layout);
    report.zone.clone_from(&layout.zone);
    report.step = if is_further {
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

fn part<'a>(cells: &'a [String], columns: &Range<usize>) -> &'a [String] {
    cells
        .get(columns.start..columns.end.min(cells.len()))
        .unwrap_or_default()
}

/// The parts of a heading that repeats itself: `Von;Bis;Wert;Von;Bis;Wert`.
fn side_by_side(names: &[String]) -> Vec<Range<usize>> {
    let length = names
        .iter()
        .rposition(|name| is_filled(name))
        .map_or(0, |last| last + 1);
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
