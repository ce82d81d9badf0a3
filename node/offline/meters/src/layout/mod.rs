//! Detects what a table's columns mean from its heading and sampled rows, or returns a question.
//!
//! Every numeric column ends up as a series or in [`Notes::skipped`], and every guess in [`Notes::assumed`].

mod candidate;
mod columns;
mod companion;
mod containment;
pub(crate) mod counter;
mod descriptors;
mod duplicate;
mod house;
mod interval;
pub(crate) mod known;
mod locale;
mod patterns;
mod quality;
mod reasons;
mod registers;
mod rows;
mod series;
pub(crate) mod shape;
mod strict;
mod suggest;
mod tally;
mod time;
mod title;
mod unknown_columns;

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ops::Range;

use jiff::civil::Date;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason, Strict};
use crate::base::error::Error;
use crate::base::number::{Decimal, DecimalMark, starts_with_digit};
pub(crate) use crate::base::step::{SHORTEST_DAY, STEPS, stated_step, step_in};
use crate::base::timestamp::{DateOrder, IntervalLabel, LocalTime, ParsedTime};
use crate::base::zone;
use crate::counters::CounterOptions;
use crate::input::csv::Row;
use crate::output::outline::Outline;
use crate::output::report::Skipped;
use crate::saved::{self, SavedTable};
use candidate::Candidate;
pub(crate) use containment::Term;
use containment::{Checks, Containment};
use counter::{Counters, Evidence};
pub(crate) use descriptors::Descriptors;
use interval::Stamps;
pub(crate) use interval::number_of_hour;
pub(crate) use quality::Flags;
use registers::Registers;
pub(crate) use registers::{RowMeaning, RowType};
pub(crate) use rows::fill_down::Fill;
use rows::{row_keys, row_types};
pub(crate) use series::Series;
pub(crate) use tally::{Excess, Tally};
use time::{day_rows, end_dates, periods, stated_zone, time_columns};
use time_columns::DateUnit;
pub(crate) use time_columns::{TimeCell, TimeColumns};
pub(crate) use title::Title;

/// Rows that stand for a whole table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sample {
    pub(crate) rows: Vec<Vec<String>>,
    /// How many of them are the table's first rows, without gaps.
    pub(crate) head: usize,
    /// Whether the table was surveyed to its end.
    pub(crate) is_complete: bool,
}

impl Sample {
    pub(crate) fn width(&self) -> usize {
        self.rows.iter().map(Vec::len).max().unwrap_or(0)
    }

    /// The same rows with some of their columns.
    pub(crate) fn part(&self, columns: &Range<usize>) -> Self {
        let part = |row: &Vec<String>| {
            row.iter()
                .take(columns.end)
                .skip(columns.start)
                .cloned()
                .collect()
        };
        Self {
            rows: self.rows.iter().map(part).collect(),
            ..*self
        }
    }

    /// Completes the rows that have a time, and drops the others.
    fn fill(&mut self, mut fill: Fill) {
        let mut at = 0;
        let head = self.head;
        self.rows.retain_mut(|row| {
            at += 1;
            match fill.complete(row) {
                Some(Cow::Owned(filled)) => *row = filled,
                Some(Cow::Borrowed(_)) => {}
                None => {
                    self.head -= usize::from(at <= head);
                    return false;
                }
            }
            true
        });
    }
}

/// What the summary says about a table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notes {
    pub(crate) skipped: Vec<Skipped>,
    pub(crate) assumed: Vec<Assumption>,
    /// The topics of routine decisions.
    pub(crate) settled: Vec<(Reason, &'static str)>,
    /// What every row must confirm about the skipped columns.
    checks: Vec<Containment>,
}

impl Notes {
    fn skip(&mut self, basis: Reason, what: String, why: impl Into<String>) {
        self.skipped.push(Skipped::new(basis, what, why));
    }

    /// Leaves out a column that may be energy.
    fn omit(&mut self, table: &Candidate<'_>, column: usize, basis: Reason, why: impl Into<String>) {
        let is_described = basis == Reason::Guessed && table.known.is_some();
        let basis = if is_described { Reason::Known } else { basis };
        if basis == Reason::Guessed {
            self.guess_is_contained(table, column);
        }
        self.skip(basis, table.name(column), why);
    }

    fn guess_is_contained(&mut self, table: &Candidate<'_>, column: usize) {
        let point = if table.listed(column).is_some() {
            Point::Other
        } else {
            table.point([column])
        };
        self.decide(Assumption::guess(
            point,
            format!("{} has no further energy of the meter", table.name(column)),
        ));
    }

    /// Leaves out a column as another form of the column `of`.
    fn counted_in(&mut self, table: &Candidate<'_>, column: usize, of: usize) {
        let basis = Reason::Known.only_if(table.headings[column].names_same_as(&table.headings[of]));
        self.omit(table, column, basis, format!("counted in {}", table.name(of)));
    }

    fn decide(&mut self, decision: Assumption) {
        self.assumed.push(decision);
    }

    fn settle(&mut self, reason: Reason, topic: &'static str) {
        self.settled.push((reason, topic));
    }
}

/// What a table's columns mean.
pub(crate) struct Layout {
    pub(crate) when: TimeColumns,
    pub(crate) series: Vec<Series>,
    pub(crate) descriptors: Descriptors,
    pub(crate) fill: Fill,
    pub(crate) registers: Registers,
    pub(crate) counters: Counters,
    pub(crate) counter_options: CounterOptions,
    pub(crate) checks: Checks,
    /// How each column of quality flags marks an estimate.
    pub(crate) flags: BTreeMap<usize, Flags>,
    /// What to ask if two rows have different values for the same time.
    pub(crate) conflict_question: Option<Error>,
    /// Columns that were empty as far as the table was surveyed.
    pub(crate) dormant: Vec<usize>,
    /// Columns with the part of the consumption that a community covered.
    pub(crate) shares: Vec<usize>,
    pub(crate) order: Option<DateOrder>,
    pub(crate) clock: LocalTime,
    pub(crate) zone: String,
    /// Seconds that one value covers.
    pub(crate) step: i64,
    /// Its values cover days or more.
    pub(crate) is_daily: bool,
    /// Rows whose step differs from their neighbours' are meant so.
    pub(crate) step_changes: bool,
    /// Nothing states the step, so a run of rows at another distance changes it.
    pub(crate) infers_steps: bool,
    pub(crate) has_local_times: bool,
    /// Whether each power holds until the next row; `None` if nothing says how long it lasts.
    pub(crate) holds: Option<bool>,
    /// The times' offset from UTC, if that is all that tells where the meter is.
    pub(crate) bare_offset: Option<i64>,
    /// The first rows don't show which date the file gives to midnight.
    pub(crate) is_midnight_unseen: bool,
    /// How it was read, if that is to be saved.
    pub(crate) record: Option<SavedTable>,
    /// Newest first.
    pub(crate) descending: bool,
    pub(crate) first_day: Option<Date>,
    /// Numbers are shares of this many kilowatts.
    pub(crate) peak: Option<Decimal>,
    /// What was taken of a table with several quantities of a house.
    pub(crate) pair: &'static str,
    pub(crate) notes: Notes,
}

/// What the rows below a heading are.
pub(crate) enum Detected {
    Table(Box<Layout>),
    /// Values by time, but not of metered electricity, for this reason.
    Other(&'static str),
    /// Values of days that cannot be read as they are.
    Daily(Error),
    /// No values by time.
    Nothing,
}

impl Layout {
    /// Also fills `outlines` if a draft or a guess needs them, even where it returns a question.
    pub(crate) fn recognise(
        header: &Row,
        sample: Sample,
        title: &Title,
        given: &saved::Layout,
        outlines: &mut Vec<Outline>,
    ) -> Result<Detected, Error> {
        let found = Self::detect(header, sample, title, given, outlines);
        let is_described = || {
            let is_listed = |name: &String| name.trim().is_empty() || given.options.column(name).is_some();
            if given.is_saved() {
                given.table(&header.cells).is_some()
            } else {
                known::find(&header.cells).is_some() || header.cells.iter().all(is_listed)
            }
        };
        if given.is_strict() && matches!(found, Ok(Detected::Table(_)) | Err(_)) && !is_described() {
            return Err(given.unknown_table(header.line, &header.cells));
        }
        found
    }

    fn detect(
        header: &Row,
        sample: Sample,
        title: &Title,
        given: &saved::Layout,
        outlines: &mut Vec<Outline>,
    ) -> Result<Detected, Error> {
        let saved = given.table(&header.cells);
        let is_series = given.series_period.is_some();
        let prices = is_series.then(|| known::find_prices(&header.cells)).flatten();
        let known = prices.or_else(|| known::find(&header.cells));
        let user = saved.map_or(Cow::Borrowed(&given.options), |saved| {
            Cow::Owned(given.options.completed_by(&saved.read))
        });
        let options = known.map_or(Cow::Borrowed(&*user), |known| {
            Cow::Owned(user.completed_by(&known.layout))
        });
        let mut table = Candidate::new(
            (header.line, &header.cells),
            sample,
            (&user, &options),
            known,
            given,
        );
        table.saved = saved;
        table.is_series = is_series;
        let stated_mark = given
            .options
            .decimal
            .or(known.and_then(|known| known.layout.decimal));
        table.has_saved_mark = options.decimal != stated_mark;
        let all_times = time_columns::find(&table);
        let Some(mut when) = time_columns::when(&table, &all_times) else {
            let is_daily = table.has_only_days();
            return Ok(if is_daily {
                Detected::Daily(Error::OnlyDays(header.line))
            } else {
                Detected::Nothing
            });
        };
        // Values follow at once: what is further up is a title.
        let first = table.sample.rows.first().and_then(|row| row.get(when.date()));
        if first.is_none_or(|cell| ParsedTime::parse(cell, options.dates).is_none())
            || is_stamp(&table.names[when.date()])
        {
            return Ok(Detected::Nothing);
        }
        if let Some(reason) = title.other().filter(|_| !given.options.lists_values()) {
            return Ok(Detected::Other(reason));
        }
        reasons::check_width(&table, &when)?;
        let mut notes = Notes::default();
        if let Some(known) = known {
            notes.decide(
                Assumption::inferred(
                    Point::Other,
                    format!("the file has the known layout {}", known.name),
                    Advice::layout("`columns`"),
                )
                .because(Reason::Known),
            );
        }
        let order = locale::order(&table, when.date(), title, &mut notes);
        let likely_order = order.as_ref().ok().copied().flatten();
        table
            .sample
            .fill(Fill::new(&when, &Descriptors::default(), likely_order));
        end_dates::decide(&table, &mut when, likely_order, &mut notes);
        let mut stamps = Stamps::read(&table, &when, likely_order);
        if let TimeColumns::One(at, _) = &mut when
            && at.time != Some(at.date)
            && stamps.midnight_ends_day(table.sample.head) == Some(true)
        {
            at.midnight_ends_day = true;
            stamps = Stamps::read(&table, &when, likely_order);
        }
        table.times.clone_from(&stamps.shown);
        let mut descriptors = Descriptors::find(&table, &when.columns());
        quality::find(&table, &when, &mut descriptors);
        if matches!(when, TimeColumns::One(..)) {
            (descriptors.step, descriptors.step_is_seconds) = interval::step_column(&table);
        }
        table.sample.fill(Fill::new(&when, &descriptors, likely_order));
        let is_daily = stamps.step >= SHORTEST_DAY;
        let found = Self::decide(
            &table,
            (when.clone(), &stamps, order),
            &all_times,
            descriptors.clone(),
            title,
            notes,
        );
        let layout = match &found {
            Ok(Detected::Table(layout)) => Some(&**layout),
            _ => None,
        };
        // What is booked has its total anyway.
        let has_guessed = layout.is_some_and(|layout| {
            layout
                .notes
                .skipped
                .iter()
                .any(|one| one.basis == Reason::Guessed)
                || layout.series.iter().any(|one| one.spare_for.is_some())
                    && layout
                        .notes
                        .assumed
                        .iter()
                        .any(|one| matches!(one.point, Point::Columns(_)))
        });
        if has_guessed || given.is_drafting && (layout.is_some() || !is_daily) {
            let open = match &found {
                Ok(Detected::Table(layout)) => layout.notes.assumed.iter().map(|one| &one.point).collect(),
                Err(Error::Question(question)) => vec![&question.point],
                _ => Vec::new(),
            };
            *outlines = reasons::outlines(&table, (&when, stamps.step), &descriptors, title, (layout, &open));
            outlines.retain(|one| given.is_drafting || one.is_taken != Some(true));
        }
        match found {
            Err(question) if is_daily => Ok(Detected::Daily(question)),
            Ok(Detected::Table(mut layout)) => {
                // A saved guess is still checked against the numbers.
                layout.counters.is_stated &= given.options.mention_counters();
                layout.record = given.is_recording.then(|| strict::record(&table, &layout, title));
                if given.is_strict() {
                    strict::check(&table, &layout)?;
                }
                Ok(Detected::Table(layout))
            }
            found => found,
        }
    }

    fn decide(
        table: &Candidate<'_>,
        (mut when, stamps, order): (TimeColumns, &Stamps, Result<Option<DateOrder>, Error>),
        all_times: &time_columns::Found,
        descriptors: Descriptors,
        title: &Title,
        mut notes: Notes,
    ) -> Result<Detected, Error> {
        let options = table.options;
        let mut times = when.columns();
        for column in reasons::other_times::unused(table, all_times, &when) {
            if !descriptors.has(column) {
                notes.skip(
                    Reason::Known,
                    table.name(column),
                    "the times are taken from another column",
                );
                times.insert(column);
            }
        }

        let free =
            (0..table.names.len()).filter(|column| !times.contains(column) && !descriptors.has(*column));
        let (numeric, rest): (Vec<usize>, Vec<usize>) = match &when {
            TimeColumns::Day { times, .. } => free.partition(|column| times.columns.contains_key(column)),
            _ => free.partition(|column| series::has_values(table, *column)),
        };
        let dormant = unknown_columns::list_others(table, &rest, &mut notes);
        let (columns, pair) = match &when {
            TimeColumns::Day { times, .. } => (
                duplicate::Distinct {
                    series: vec![Series::day(table, times, title, &descriptors)?],
                    ..Default::default()
                },
                "",
            ),
            _ => columns::choose(table, &numeric, &descriptors, title, stamps.step, &mut notes)?,
        };
        let duplicate::Distinct {
            mut series,
            spares,
            had_counter,
        } = columns;
        if series.is_empty() {
            return Ok(
                match (
                    numeric.is_empty(),
                    dormant
                        .iter()
                        .any(|column| table.headings[*column].may_be_energy()),
                ) {
                    (false, _) => Detected::Other("no column of metered electricity"),
                    (true, true) => Detected::Other("empty"),
                    (true, false) => Detected::Nothing,
                },
            );
        }
        let is_day = matches!(when, TimeColumns::Day { .. });
        let registers = row_types::registers(table, &descriptors, &series, &when, &mut notes)?;
        if is_day && !has_day_columns(&table.names) {
            notes.decide(Assumption::inferred(
                Point::Other,
                format!(
                    "columns like {} are the intervals of a day",
                    table.name(series[0].column)
                ),
                Advice::words("a table with a time in each row"),
            ));
        }
        if is_day && descriptors.register.is_none() && series[0].flow.is_none() {
            let question = format!("line {}: the values could be drawn or fed in", table.line);
            return Err(Error::ask(Key::Flow, question, Advice::choices(Key::Flow)));
        }
        if !is_day && descriptors.kinds.is_empty() {
            unknown_columns::ask_about_medium(table, &series, &numeric, title, &mut notes)?;
        }
        if title.is_house && options.meter.is_none() && descriptors.meter.is_none() {
            notes.decide(Assumption::inferred(
                Point::Other,
                "each sheet is a meter, named after the sheet",
                Advice::key(Key::Meter),
            ));
        }
        columns::ask_for_units(table, &series, &descriptors, is_day)?;
        columns::compare_units(table, &series, title, &mut notes)?;
        let evidence = Evidence {
            table,
            when: &when,
            step: stamps.step,
            had_counter,
        };
        columns::add_spares(table, &mut series, spares, &mut notes);
        let taken: Vec<usize> = series.iter().map(|one| one.column).collect();
        let marks = OnceCell::new();
        for one in &mut series {
            let own = if is_day {
                &numeric[..]
            } else {
                std::slice::from_ref(&one.column)
            };
            one.mark = locale::mark(
                table,
                [own, if is_day { own } else { &taken }, &numeric],
                &marks,
                title,
                &mut notes,
            )?;
        }
        let order = order?;
        let (mut series, spares): (Vec<_>, Vec<_>) =
            series.into_iter().partition(|one| one.spare_for.is_none());
        let counters = evidence.decide(&series, &descriptors, &registers, &mut notes)?;
        for spare in spares {
            match spare
                .spare_for
                .filter(|of| spare.is_power() && counters.has(*of, ""))
            {
                Some(of) => notes.counted_in(table, spare.column, of),
                None => series.push(spare),
            }
        }
        if !table.is_series {
            reasons::signs::review(table, (&when, &series), (&descriptors, &registers), &mut notes);
        }
        if !is_day && !table.is_series {
            reasons::review_columns(
                table,
                (&series, &numeric),
                (&descriptors, title),
                stamps.step,
                &mut notes,
            )?;
        }
        if !is_day && !table.user.lists_values() {
            reasons::battery::review(table, (&series, &numeric), (&descriptors, title), &mut notes)?;
        }
        counters.review_time(table, &when, &mut notes);
        let is_step_stated =
            options.step_minutes.is_some() || descriptors.step.is_some() || title.step.is_some();
        let holds = match when {
            TimeColumns::One(..) => table.given.hold.or(is_step_stated.then_some(false)),
            _ => Some(false),
        };
        if matches!(when, TimeColumns::One(..))
            && !counters.are_all()
            && !table.is_series
            && descriptors.step.is_none()
        {
            reasons::spacing::review(
                table,
                &descriptors,
                &series,
                (stamps.step, is_step_stated),
                &mut notes,
            )?;
        }
        let checks = Checks::new(table, &series, &counters, stamps.step, &mut notes);
        let unread = row_keys::unread(table, &when, &descriptors, &series);
        row_keys::ask_about_ids(table, &unread, &descriptors, &series, title)?;
        let conflict_question = row_keys::conflict_question(table, &unread, &when, &descriptors, &registers);
        let flags = quality::flags(table, &descriptors.qualities, &mut notes)?;
        let zone = locale::zone(
            table,
            (&when, stamps.local),
            (&descriptors, &series),
            title,
            &mut notes,
        )?;
        let clock = zone::named(&zone).map(LocalTime::new).ok_or_else(|| {
            Error::ask(
                Key::Zone,
                format!("unknown time zone {zone:?}"),
                Advice::choices(Key::Zone).then(" or ", Advice::set(Key::Zone, "UTC-6")),
            )
        })?;
        notes
            .assumed
            .extend(time_columns::saved_utc_warning(table, &when));
        reasons::other_times::review(
            table,
            all_times,
            (&when, stamps),
            (order, clock.zone()),
            &mut notes,
        )?;
        match &mut when {
            TimeColumns::One(at, _) if at.time == Some(at.date) && options.first_day.is_none() => {
                let question = format!("line {}: the profile has times, but no day", table.line);
                return Err(Error::ask(
                    Key::FirstDay,
                    question,
                    Advice::choices(Key::FirstDay),
                ));
            }
            // A month names its whole interval, whatever its heading says.
            TimeColumns::One(_, names) if DateUnit::of(table) == DateUnit::Month && !counters.are_all() => {
                *names = IntervalLabel::Start
            }
            TimeColumns::One(_, names) if holds == Some(true) && series.iter().all(Series::is_power) => {
                *names = options.stamp.unwrap_or(*names)
            }
            TimeColumns::One(at, names) if !counters.are_all() => {
                *names = stamps.names(table, *at, &mut notes)?
            }
            TimeColumns::Hour { hour, names, .. }
                if stamps.step < 3_600 || !table.headings[*hour].is_hour() =>
            {
                *names = periods::label(table, *hour, &mut notes)?;
            }
            TimeColumns::Hour { date, hour, names } => {
                *names = interval::hours(table, *date, *hour, &mut notes)?;
            }
            _ => {}
        }
        let is_share = |column: &&usize| table.headings[**column].is_community_share();
        let is_step_open = matches!(when, TimeColumns::One(..))
            && options.step_minutes.is_none()
            && descriptors.step.is_none();
        if let Some(stated) = title.step.filter(|step| *step != stamps.step)
            && is_step_open
            && !counters.are_all()
            && STEPS.contains(&stamps.step)
        {
            let [stated, found] = [stated / 60, stamps.step / 60];
            return Err(Error::ask(
                Key::Step,
                format!(
                    "line {}: the title states a step of {stated} minutes, but the rows are {found} apart",
                    table.line
                ),
                Advice::either(Key::Step, stated, found),
            ));
        }
        reasons::record_routine(table, &when, &series, counters.are_all(), &mut notes);
        let is_step_open = is_step_open && title.step.is_none() && holds != Some(true);
        let step_changes = is_step_open
            && stamps.step_changes
            && matches!(when, TimeColumns::One(_, IntervalLabel::End))
            && series.iter().all(Series::is_power);
        if step_changes {
            // With the date, a saved layout accepts this for no later file.
            let first = table.cells(when.date()).next().unwrap_or_default().trim();
            notes.decide(
                Assumption::inferred(
                    Point::Other,
                    format!(
                        "in the table from {first}, each power holds since the row before, for up to an hour"
                    ),
                    Advice::key(Key::Step),
                )
                .strict(Strict::Refuses),
            );
        }
        Ok(Detected::Table(Box::new(Self {
            infers_steps: is_step_open && !step_changes && STEPS.contains(&stamps.step),
            has_local_times: stamps.local,
            holds,
            bare_offset: stamps.offset.filter(|_| zone == "UTC"),
            is_midnight_unseen: stamps.midnight_ends_day(table.sample.head).is_none(),
            record: None,
            fill: Fill::new(&when, &descriptors, order),
            when,
            series,
            descriptors,
            registers,
            counters,
            counter_options: table.given.counters.clone(),
            checks,
            flags,
            conflict_question,
            dormant,
            shares: numeric.iter().filter(is_share).copied().collect(),
            order,
            clock,
            zone,
            step: stamps.step,
            is_daily: stamps.step >= SHORTEST_DAY,
            step_changes,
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
}

/// A cell as it was meant: spreadsheets keep long numbers whole as `="540000000000000003"`.
pub(crate) fn clean(cell: &str) -> String {
    cell.trim()
        .trim_start_matches('=')
        .trim_matches(['"', '\''])
        .trim()
        .to_owned()
}

/// Whether a cell is meant as a date or a time: it begins with a digit, as no heading, legend or sum does, or with a weekday or a month.
pub(crate) fn is_stamp(cell: &str) -> bool {
    starts_with_digit(cell) || ParsedTime::parse(cell, None).is_some()
}

/// Whether these are the headings of a table with a row a day and a column a time.
pub(crate) fn has_day_columns(names: &[String]) -> bool {
    day_rows::times(names).is_some()
}
