//! The steps from a heading and its sampled rows to a [`Layout`].

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::candidate::{Candidate, Settings};
use super::columns::{self, Selection};
use super::containment::Checks;
use super::counter::{Counters, Evidence};
use super::interval::step::{self, Variation};
use super::interval::{Stamps, label};
use super::reasons::{self, battery, left_out, other_times, signs, spacing};
use super::registers::Registers;
use super::rows::{row_keys, row_types};
use super::series::{self, NumericColumns};
use super::time::time_columns::{self, DateUnit};
use super::time::{day_rows, end_dates, periods};
use super::{
    Descriptors, Detected, Fill, HOUR, Layout, Notes, RowType, SHORTEST_DAY, Sample, Series, TimeColumns,
    Title, has_day_columns, is_stamp, known, locale, quality, strict, unknown_columns,
};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason};
use crate::base::error::Error;
use crate::base::number::{Decimal, DecimalMark};
use crate::base::timestamp::{DateOrder, IntervalLabel, ParsedTime};
use crate::input::csv::Row;
use crate::output::outline::Outline;
use crate::saved::{self, BareDates};

impl Layout {
    /// Detects what the rows below `header` are. Also fills `outlines` if a draft or a guess needs them, even
    /// where it returns a question.
    pub(crate) fn recognise(
        header: &Row,
        sample: Sample,
        title: &Title,
        given: &saved::Layout,
        outlines: &mut Vec<Outline>,
    ) -> Result<Detected, Error> {
        let saved = given.table(&header.cells);
        let known = match given.series_period {
            Some(_) => known::find_prices(&header.cells).or_else(|| known::find(&header.cells)),
            None => known::find(&header.cells),
        };
        let user = saved.map_or(Cow::Borrowed(&given.options), |saved| {
            Cow::Owned(given.options.completed_by(&saved.read))
        });
        let options = known.map_or(Cow::Borrowed(&*user), |known| {
            Cow::Owned(user.completed_by(&known.layout))
        });
        let settings = Settings {
            given,
            saved,
            known,
            user: &user,
            options: &options,
        };
        let found = detect(Candidate::new(header, sample, settings), title, outlines);

        // Detection comes first, because strict reading refuses only rows that may be metered electricity.
        let may_have_values = matches!(found, Ok(Detected::Table(_)) | Err(_));
        if given.is_strict() && may_have_values && !strict::is_described(given, &header.cells) {
            return Err(given.unknown_table(header.line, &header.cells));
        }
        found
    }
}

/// Finds the times and the describing columns, completes the sample with them, and then decides the rest.
fn detect(mut table: Candidate<'_>, title: &Title, outlines: &mut Vec<Outline>) -> Result<Detected, Error> {
    let all_times = time_columns::find(&table);
    let intervals = day_rows::stated(&table)?;
    let Some(mut when) = time_columns::choose(&table, &all_times, intervals) else {
        if table.has_only_days() {
            return Ok(Detected::Daily(Error::OnlyDays(table.line)));
        }
        return Ok(Detected::Nothing);
    };
    if !is_heading_of_values(&table, &when) {
        return Ok(Detected::Nothing);
    }
    if let Some(reason) = title.exclusion()
        && !table.given.options.lists_values()
    {
        return Ok(Detected::Other(reason));
    }
    reasons::check_width(&table, &when)?;

    let mut notes = Notes::default();
    if let Some(known) = table.known {
        let what = format!("the file has the known layout {}", known.name);
        notes.decide(
            Assumption::inferred(Point::Other, what, Advice::layout("`columns`")).because(Reason::Known),
        );
    }

    // A question about the order of day and month waits until the table is known to have energy.
    let order = locale::order(&table, when.date(), title, &mut notes);
    let likely_order = order.as_ref().ok().copied().flatten();

    // The sample is filled twice: finding the describing columns needs each row's date.
    table
        .sample
        .fill(Fill::new(&when, &Descriptors::default(), likely_order));
    end_dates::decide(&table, &mut when, likely_order, &mut notes);
    let stamps = read_stamps(&table, &mut when, likely_order);
    table.times.clone_from(&stamps.shown);
    let descriptors = find_descriptors(&table, &when);
    table.sample.fill(Fill::new(&when, &descriptors, likely_order));
    if has_unread_times(&table, &when, &descriptors) {
        return Ok(Detected::Daily(Error::OnlyDays(table.line)));
    }

    let detection = Detection {
        table: &table,
        title,
        all_times: &all_times,
        when: &when,
        stamps: &stamps,
        descriptors: &descriptors,
    };
    let found = detection.decide(order, notes);
    detection.fill_outlines(&found, outlines);

    match found {
        Err(question) if detection.is_daily() => Ok(Detected::Daily(question)),
        Ok(Detected::Table(mut layout)) => {
            // A saved guess is still checked against the numbers.
            layout.counters.is_stated &= table.given.options.mention_counters();
            if table.given.is_recording {
                layout.record = Some(strict::record(&table, &layout, title));
            }
            if table.given.is_strict() {
                strict::check(&table, &layout)?;
            }
            Ok(Detected::Table(layout))
        }
        found => found,
    }
}

/// Whether the very next row has a time, and the heading has none. A row further above the values is a title.
fn is_heading_of_values(table: &Candidate<'_>, when: &TimeColumns) -> bool {
    let first = table.sample.rows.first().and_then(|row| row.get(when.date()));
    first.is_some_and(|cell| ParsedTime::parse(cell, table.options.dates).is_some())
        && !is_stamp(&table.names[when.date()])
}

/// Whether bare dates usually have several different rows of one type, which times in an unknown format would
/// explain.
fn has_unread_times(table: &Candidate<'_>, when: &TimeColumns, descriptors: &Descriptors) -> bool {
    let reads_bare_dates = matches!(table.given.bare_dates, BareDates::Days | BareDates::Months);
    if !reads_bare_dates {
        return false;
    }

    let times = when.columns();
    let rows = BTreeSet::from_iter(&table.sample.rows);
    let mut keys = BTreeSet::new();
    for row in &rows {
        let time = Vec::from_iter(times.iter().map(|column| row.get(*column)));
        keys.insert((time, RowType::of(descriptors, row)));
    }
    keys.len() * 2 <= rows.len()
}

/// Reads the sampled times, and reads them again if they show that the file writes 24:00 as 00:00.
fn read_stamps(table: &Candidate<'_>, when: &mut TimeColumns, order: Option<DateOrder>) -> Stamps {
    let stamps = Stamps::read(table, when, order);
    if let TimeColumns::One(cell, _) = when
        && !cell.has_no_date()
        && stamps.midnight_ends_day(table.sample.head) == Some(true)
    {
        cell.midnight_ends_day = true;
        return Stamps::read(table, when, order);
    }
    stamps
}

fn find_descriptors(table: &Candidate<'_>, when: &TimeColumns) -> Descriptors {
    let mut descriptors = Descriptors::find(table, &when.columns());
    quality::find(table, when, &mut descriptors);
    if when.is_single()
        && let Some(steps) = step::find_column(table)
    {
        descriptors.step = Some(steps.column);
        descriptors.step_is_seconds = steps.is_seconds;
    }
    descriptors
}

/// A table whose times and describing columns are known.
#[derive(Clone, Copy)]
struct Detection<'a> {
    table: &'a Candidate<'a>,
    title: &'a Title,
    all_times: &'a time_columns::Found,
    when: &'a TimeColumns,
    stamps: &'a Stamps,
    descriptors: &'a Descriptors,
}

impl Detection<'_> {
    fn is_daily(self) -> bool {
        self.stamps.step >= SHORTEST_DAY
    }

    /// Decides what the numbers are. `order` is the order of day and month, or the question about it.
    fn decide(self, order: Result<Option<DateOrder>, Error>, mut notes: Notes) -> Result<Detected, Error> {
        let Self {
            table,
            title,
            when,
            stamps,
            descriptors,
            ..
        } = self;

        // Which columns to take.
        let (with_values, others) = self.split_remaining_columns(&mut notes);
        let dormant = unknown_columns::list_others(table, &others, &mut notes);
        let numeric = NumericColumns {
            table,
            columns: &with_values,
            descriptors,
            title,
        };
        let Selection { distinct, pair } = columns::choose(numeric, when, stamps.step, &mut notes)?;
        let mut series = distinct.series;
        if series.is_empty() {
            return Ok(without_series(numeric, &dormant));
        }

        // What they measure, and how their numbers are written.
        let registers = row_types::registers(table, descriptors, &series, when, &mut notes)?;
        reasons::options::review(numeric, &series, &registers)?;
        self.review_meaning(numeric, &series, &mut notes)?;
        columns::ask_for_units(table, &series, descriptors, when)?;
        columns::compare_units(table, &series, title, &mut notes)?;
        columns::add_spares(table, &mut series, distinct.spares, &mut notes);
        locale::set_marks(numeric, when, &mut series, &mut notes)?;
        let order = order?;

        // Which are counters. Spares stay out of that decision.
        let (mut series, spares): (Vec<_>, Vec<_>) =
            series.into_iter().partition(|one| one.spare_for.is_none());
        let evidence = Evidence {
            table,
            when,
            step: stamps.step,
            had_counter: distinct.had_counter,
        };
        let counters = evidence.decide(&series, descriptors, &registers, &mut notes)?;
        for spare in spares {
            match spare.spare_for {
                Some(of) if spare.is_power() && counters.has(of, "") => {
                    notes.counted_in(table, spare.column, of)
                }
                _ => series.push(spare),
            }
        }

        // What contradicts these decisions in the sample, or may do so in later rows.
        self.review_guesses(numeric, &series, &registers, &counters, &mut notes)?;
        let checks = Checks::new(table, &series, &counters, stamps.step, &mut notes);
        let unread = row_keys::unread(table, when, descriptors, &series);
        row_keys::ask_about_ids(table, &unread, descriptors, &series, title)?;
        let conflict_question = row_keys::conflict_question(table, &unread, when, descriptors, &registers)?;
        let flags = quality::flags(table, descriptors, &series, &mut notes)?;

        // Where each value lies in time.
        let zone = locale::zone(numeric, when, stamps.is_local, &series, &mut notes)?;
        let clock = locale::clock(&zone)?;
        notes.assumed.extend(time_columns::saved_utc_guess(table, when));
        other_times::review(
            table,
            self.all_times,
            when,
            stamps,
            order,
            clock.zone(),
            &mut notes,
        )?;
        let holds = step::holds(table, when, descriptors, title);
        let when = self.label_times(&series, &counters, holds, &mut notes)?;
        if !counters.are_all() {
            step::compare_with_title(table, &when, descriptors, title, stamps.step)?;
        }
        reasons::record_routine(table, &when, &series, counters.are_all(), &mut notes);
        let variation = if step::is_stated(table, descriptors, title) || holds == Some(true) {
            Variation::Fixed
        } else {
            step::variation(table, &when, stamps, &series, &mut notes)
        };

        let options = table.options;
        let is_share = |column: &usize| table.headings[*column].is_community_share();
        Ok(Detected::Table(Box::new(Layout {
            fill: Fill::new(&when, descriptors, order),
            when,
            series,
            descriptors: descriptors.clone(),
            registers,
            counters,
            new_ids: options.meters.clone(),
            counter_options: table.given.counters.clone(),
            checks,
            flags,
            conflict_question,
            dormant,
            shares: with_values.iter().copied().filter(is_share).collect(),
            order,
            clock,
            bare_offset: if zone == "UTC" { stamps.offset } else { None },
            zone,
            step: stamps.step,
            is_daily: self.is_daily(),
            variation,
            has_local_times: stamps.is_local,
            holds,
            is_midnight_unseen: stamps.midnight_ends_day(table.sample.head).is_none(),
            record: None,
            descending: stamps.descending,
            first_day: options.first_day.as_ref().and_then(|day| day.parse().ok()),
            peak: options
                .peak_kw
                .as_ref()
                .and_then(|peak| Decimal::parse(peak, DecimalMark::Point)),
            pair,
            notes,
        })))
    }

    /// Of the columns that neither have times nor describe the values: those with values, and the others.
    fn split_remaining_columns(self, notes: &mut Notes) -> (Vec<usize>, Vec<usize>) {
        let table = self.table;
        let mut times = self.when.columns();
        for column in other_times::unused(table, self.all_times, self.when) {
            if !self.descriptors.has(column) {
                notes.skip(
                    Reason::Known,
                    table.name(column),
                    "the times are taken from another column",
                );
                times.insert(column);
            }
        }

        let remaining = table
            .columns()
            .filter(|column| !times.contains(column) && !self.descriptors.has(*column));
        match self.when {
            TimeColumns::Day { times, .. } => {
                remaining.partition(|column| times.columns.contains_key(column))
            }
            _ => remaining.partition(|column| series::has_values(table, *column)),
        }
    }

    /// Asks or notes what the headings leave open: the direction, the medium, and whose the values are.
    fn review_meaning(
        self,
        numeric: NumericColumns<'_>,
        series: &[Series],
        notes: &mut Notes,
    ) -> Result<(), Error> {
        let Self {
            table,
            title,
            descriptors,
            ..
        } = self;
        if self.when.has_row_per_day() {
            if !has_day_columns(&table.names) && day_rows::stated(table)?.is_none() {
                let what = format!(
                    "columns like {} are the intervals of a day",
                    table.name(series[0].column)
                );
                let advice = Advice::words("a table with a time in each row");
                notes.decide(Assumption::inferred(Point::Other, what, advice));
            }
            if descriptors.register.is_none() && series[0].flow.is_none() {
                let finding = "the values could be drawn or fed in";
                return Err(table.ask(Key::Flow, finding, Advice::choices(Key::Flow)));
            }
        } else if descriptors.kinds.is_empty() {
            unknown_columns::ask_about_medium(table, series, numeric.columns, title, notes)?;
        }

        if title.is_house && table.options.meter.is_none() && descriptors.meter.is_none() {
            let what = "each sheet is a meter, named after the sheet";
            notes.decide(Assumption::inferred(Point::Other, what, Advice::key(Key::Meter)));
        }
        Ok(())
    }

    /// Compares the guesses so far with the sampled numbers and times.
    fn review_guesses(
        self,
        numeric: NumericColumns<'_>,
        series: &[Series],
        registers: &Registers,
        counters: &Counters,
        notes: &mut Notes,
    ) -> Result<(), Error> {
        let Self {
            table,
            when,
            descriptors,
            ..
        } = self;
        if !table.is_series {
            signs::review(table, when, series, descriptors, registers, notes);
        }
        if !when.has_row_per_day() && !table.is_series {
            reasons::review_columns(numeric, series, self.stamps.step, notes)?;
            left_out::review(numeric, series, notes);
        }
        if !when.has_row_per_day() && !table.user.lists_values() {
            battery::review(numeric, series, notes)?;
        }
        counters.review_time(table, when, notes);

        if when.is_single() && !counters.are_all() && !table.is_series && descriptors.step.is_none() {
            let is_stated = step::is_stated(table, descriptors, self.title);
            spacing::review(table, descriptors, series, self.stamps.step, is_stated, notes)?;
        }
        Ok(())
    }

    /// The columns of times, now with the end of its interval that each time names.
    fn label_times(
        self,
        series: &[Series],
        counters: &Counters,
        holds: Option<bool>,
        notes: &mut Notes,
    ) -> Result<TimeColumns, Error> {
        let table = self.table;
        let mut when = self.when.clone();
        match &mut when {
            TimeColumns::One(cell, _) if cell.has_no_date() && table.options.first_day.is_none() => {
                let finding = "the profile has times, but no day";
                return Err(table.ask(Key::FirstDay, finding, Advice::choices(Key::FirstDay)));
            }
            // A month names its whole interval, whatever its heading says.
            TimeColumns::One(_, names) if DateUnit::of(table) == DateUnit::Month && !counters.are_all() => {
                *names = IntervalLabel::Start;
            }
            TimeColumns::One(_, names) if holds == Some(true) && series.iter().all(Series::is_power) => {
                *names = table.options.stamp.unwrap_or(*names);
            }
            // A counter is read at a moment, which has no two ends to choose from.
            TimeColumns::One(cell, names) if !counters.are_all() => {
                *names = label::of_stamps(table, self.stamps, *cell, notes)?;
            }
            TimeColumns::Hour { hour, names, .. }
                if self.stamps.step < HOUR || !table.headings[*hour].is_hour() =>
            {
                *names = periods::label(table, *hour, notes)?;
            }
            TimeColumns::Hour { date, hour, names } => *names = label::of_hours(table, *date, *hour, notes)?,
            _ => {}
        }
        Ok(when)
    }

    /// Describes the columns whose totals a draft or a warning will show.
    fn fill_outlines(self, found: &Result<Detected, Error>, outlines: &mut Vec<Outline>) {
        let layout = match found {
            Ok(Detected::Table(layout)) => Some(&**layout),
            _ => None,
        };
        let is_drafting = self.table.given.is_drafting;
        if !is_drafting && !layout.is_some_and(omits_by_guess) {
            return;
        }

        let open = match found {
            Ok(Detected::Table(layout)) => layout.notes.assumed.iter().map(|one| &one.point).collect(),
            Err(Error::Question(question)) => vec![&question.point],
            _ => Vec::new(),
        };
        *outlines = reasons::outlines(
            self.table,
            self.when,
            self.stamps.step,
            self.descriptors,
            self.title,
            layout,
            &open,
        );

        // What is booked has its total anyway.
        outlines.retain(|one| is_drafting || one.is_taken != Some(true));
    }
}

/// What a table is if none of its columns is taken. The `dormant` columns are empty.
fn without_series(numeric: NumericColumns<'_>, dormant: &[usize]) -> Detected {
    let may_be_energy = |column: &usize| numeric.table.headings[*column].may_be_energy();
    if !numeric.columns.is_empty() {
        Detected::Other("no column of metered electricity")
    } else if dormant.iter().any(may_be_energy) {
        Detected::Other("empty")
    } else {
        Detected::Nothing
    }
}

/// Whether a guess may keep a column's energy from being booked.
fn omits_by_guess(layout: &Layout) -> bool {
    let notes = &layout.notes;
    let has_spares = layout.series.iter().any(|one| one.spare_for.is_some());
    let is_about_columns = |one: &Assumption| matches!(one.point, Point::Columns(_));
    notes.skipped.iter().any(|one| one.basis == Reason::Guessed)
        || has_spares && notes.assumed.iter().any(is_about_columns)
}
