//! Detects whether numbers are counter readings or amounts per interval.
//!
//! Each column, or each register in it, gets a [`Hint`] from its heading and the layout. Those with the same
//! hint are decided together, by how their sampled numbers move.

use std::collections::BTreeMap;

use super::candidate::Candidate;
use super::descriptors::Descriptors;
use super::registers::{Registers, RowType};
use super::series::Series;
use super::{HOUR, Notes, TimeColumns, clean, suggest};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason, Strict};
use crate::base::energy::Unit;
use crate::base::error::Error;
use crate::base::timestamp::IntervalLabel;
use crate::heading::Heading;
use crate::heading::rank::Form;
use crate::layout::shape::{CLEAR_COUNTER, LIKELY_COUNTER, POSSIBLE_COUNTER, Trend};
use crate::options::Column;

/// In so many seconds no house uses more and more, and the sun goes down.
const NEARLY_A_DAY: i64 = 20 * HOUR;
/// A sequence that never falls and starts high needs this many rises to look like a counter.
const MIN_RISES: usize = 4;
/// A counter that restarts, as one of each day's energy does, needs this many, and this many for each fall.
const MIN_RISES_WITH_RESTARTS: usize = 16;
const MIN_RISES_PER_RESTART: usize = 12;
/// Unhinted numbers that never fall are a question after this many rises.
const DOUBTFUL_RISES: usize = 6;
/// The same beside a column that stands still above 0, as one counter does while the other runs.
const DOUBTFUL_RISES_BESIDE_IDLE: usize = 2;
/// A column stands still if it has this many numbers and no rise.
const MIN_IDLE_NUMBERS: usize = 4;
/// Numbers that sometimes fall are still a question if they start at this many times their largest rise.
const COUNTER_DESPITE_FALLS: f64 = 1_000.0;
/// A higher number with a fraction is more likely a reading in kilowatt-hours than an amount.
const MAX_USUAL_AMOUNT: f64 = 100.0;
/// A column with more registers than this has something else, so no more are examined.
const MAX_REGISTERS: usize = 64;

const ARE_AMOUNTS: &str = "the numbers are amounts per interval, not counter readings";
const ONLY_RISES: &str =
    "only ever rises, so it could be a counter's readings or the amounts of each interval";

/// Which columns and registers are counters.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counters {
    /// By column and register.
    decided: BTreeMap<(usize, String), bool>,
    /// For registers that the sample does not have.
    others: bool,
    /// The user has said it, so the numbers are not checked.
    pub(crate) is_stated: bool,
}

impl Counters {
    pub(crate) fn has(&self, column: usize, register: &str) -> bool {
        let of_code = || {
            Heading::read(register)
                .obis_form
                .map(|(form, _)| form == Form::Counter)
        };
        self.decided
            .get(&(column, register.to_owned()))
            .copied()
            .or_else(of_code)
            .unwrap_or(self.others)
    }

    /// Whether a column is a counter, if that is the same for all its registers.
    pub(super) fn of_column(&self, column: usize) -> Option<bool> {
        let mut all = self
            .decided
            .range((column, String::new())..(column + 1, String::new()))
            .map(|(_, is_counter)| *is_counter);
        all.next().filter(|first| all.all(|other| other == *first))
    }

    /// Statistics give an interval's start with the count at its end, so a heading that says "start" leaves
    /// the count's time open.
    pub(super) fn review_time(&self, table: &Candidate<'_>, when: &TimeColumns, notes: &mut Notes) {
        let has_only_starts =
            matches!(when, TimeColumns::One(..) | TimeColumns::Hour { .. }) && has_start_heading(table, when);
        if self.others && has_only_starts && table.given.counters.count_at.is_none() {
            let what =
                "each count was read at its row's time, and not at the end of the interval that starts then";
            let guess = Assumption::inferred(Key::CountAt, what, Advice::set(Key::CountAt, "interval-end"));
            // A layout that was saved before this key existed means the row's time.
            let reason = Reason::Stated.only_if(table.saved.is_some());
            notes.decide(guess.strict(Strict::Passes).because(reason));
        }
    }

    pub(super) fn are_all(&self) -> bool {
        self.decided.values().all(|is_counter| *is_counter) && self.others
    }
}

/// What says that numbers are counter readings, from the strongest evidence to none. Groups are decided in
/// this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Hint {
    /// A layout, a unit of power or a dropped counter beside them decides it.
    Settled(bool),
    /// `Zählerstand`
    Word,
    /// `Import T1`
    Tariff,
    /// `1.8.0`, which some portals write above amounts too
    Code,
    None,
}

/// A column, or one register in it, for the first meter that has it.
struct Sequence<'a> {
    series: &'a Series,
    register: String,
    trend: Trend,
}

/// What the decision rests on, besides the series themselves.
pub(super) struct Evidence<'a, 'b> {
    pub(super) table: &'a Candidate<'b>,
    pub(super) when: &'a TimeColumns,
    pub(super) step: i64,
    /// A counter was dropped for the amounts beside it.
    pub(super) had_counter: bool,
}

impl Evidence<'_, '_> {
    pub(super) fn decide(
        &self,
        series: &[Series],
        descriptors: &Descriptors,
        registers: &Registers,
        notes: &mut Notes,
    ) -> Result<Counters, Error> {
        let table = self.table;
        let is_stated_for = |one: &Series| {
            let role = table.user.column(&table.names[one.column]);
            matches!(role, Some(Column::Values(values)) if values.counter.is_some())
        };
        let mut counters = Counters {
            is_stated: table.user.counter.is_some() || series.iter().any(is_stated_for),
            ..Counters::default()
        };
        if self.when.has_row_per_day() {
            counters.others = table.options.counter == Some(true);
            return Ok(counters);
        }

        let groups = self.group_by_hint(series, descriptors, registers);
        for (hint, sequences) in &groups {
            let group = Group {
                evidence: self,
                hint: *hint,
                sequences,
                series,
            };
            let is_counter = group.is_counter(counters.others)?;

            // One key can't describe a table that has both counters and amounts.
            let is_mixed = groups.len() > 1 || !is_counter && group.has(|trend| self.is_counter_like(trend));
            let point = if !is_mixed {
                Key::Counter.into()
            } else if descriptors.register.is_none() {
                table.point(sequences.iter().map(|one| one.series.column))
            } else {
                Point::Other
            };
            group.note(is_counter, point, &counters, notes);

            counters.others |= is_counter;
            for one in sequences {
                let key = (one.series.column, one.register.clone());
                counters.decided.insert(key, is_counter);
            }
        }
        Ok(counters)
    }

    fn group_by_hint<'s>(
        &self,
        series: &'s [Series],
        descriptors: &Descriptors,
        registers: &Registers,
    ) -> BTreeMap<Hint, Vec<Sequence<'s>>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (register, first_row) in first_rows(self.table, descriptors, registers) {
            let of_register = Heading::read(&register);
            let unit = Heading::read(&cleaned_cell(first_row, descriptors.only_unit())).unit();
            let is_row_power =
                unit.is_some_and(Unit::is_power) || of_register.unit().is_some_and(Unit::is_power);

            for one in series {
                let hint = if is_row_power || one.is_power() && one.unit_column.is_none() {
                    Hint::Settled(false)
                } else {
                    self.hint_for_energy(one, &of_register)
                };
                let trend = self
                    .table
                    .trend_in(one.column, |row| RowType::is_same(descriptors, row, first_row));
                groups.entry(hint).or_default().push(Sequence {
                    series: one,
                    register: register.clone(),
                    trend,
                });
            }
        }
        groups
    }

    fn hint_for_energy(&self, one: &Series, register: &Heading) -> Hint {
        let heading = &self.table.headings[one.column];
        let listed = self.table.listed(one.column).and_then(|values| values.counter);
        if let Some(is_counter) = listed.or(self.table.options.counter) {
            Hint::Settled(is_counter)
        } else if heading.is_counter() || register.is_counter() {
            Hint::Word
        } else if self.had_counter {
            Hint::Settled(false)
        } else if let Some((Form::Counter, _)) = heading.obis_form.or(register.obis_form) {
            Hint::Code
        } else if heading.is_tariff_register() {
            Hint::Tariff
        } else {
            Hint::None
        }
    }

    /// Whether each row names one moment, as a counter's readings do, and not an interval.
    fn has_moments(&self) -> bool {
        self.when.is_single()
    }

    /// Counters never fall, and add little beside what they show; or they restart each day, where energy
    /// would rise and fall.
    fn is_counter_like(&self, trend: &Trend) -> bool {
        let is_steady = trend.falls == 0 && trend.rises >= MIN_RISES && trend.starts_above(POSSIBLE_COUNTER);
        let covers_a_day =
            i64::try_from(trend.count).is_ok_and(|count| count.saturating_mul(self.step) >= NEARLY_A_DAY);
        let seldom_restarts =
            trend.rises >= MIN_RISES_WITH_RESTARTS && trend.falls * MIN_RISES_PER_RESTART <= trend.rises;
        is_steady || covers_a_day && seldom_restarts
    }
}

/// The sequences with the same hint.
struct Group<'a> {
    evidence: &'a Evidence<'a, 'a>,
    hint: Hint,
    sequences: &'a [Sequence<'a>],
    /// All series of the table.
    series: &'a [Series],
}

impl Group<'_> {
    fn find(&self, matches: impl Fn(&Trend) -> bool) -> Option<&Sequence<'_>> {
        self.sequences.iter().find(|one| matches(&one.trend))
    }

    fn has(&self, matches: impl Fn(&Trend) -> bool) -> bool {
        self.find(matches).is_some()
    }

    /// Whether they are counters. `has_counters` if an earlier group of the table is.
    fn is_counter(&self, has_counters: bool) -> Result<bool, Error> {
        let falls_like_amounts =
            |trend: &Trend| trend.is_erratic() || trend.falls_often() && !trend.rises_from_high();
        match self.hint {
            Hint::Settled(is_counter) => Ok(is_counter),
            Hint::Word => {
                self.ask_if_any(Trend::is_erratic, "is named like a counter, but often falls")?;
                Ok(true)
            }
            _ if self.has(falls_like_amounts) => match self.find(Trend::is_clearly_a_counter) {
                Some(one) => Err(self.ask_about_exception(one)),
                None => Ok(false),
            },
            // Rows that name intervals have amounts, unless both the code and the numbers say otherwise.
            _ if !self.evidence.has_moments() => {
                if self.hint == Hint::Code && self.has(Trend::rises_from_high) {
                    return Ok(true);
                }
                self.ask_if_any(Trend::is_clearly_a_counter, ONLY_RISES)?;
                Ok(false)
            }
            Hint::Tariff => Ok(true),
            _ if has_counters || self.has(|trend| self.evidence.is_counter_like(trend)) => Ok(true),
            Hint::Code => {
                if !self.has(|trend| trend.starts_above(POSSIBLE_COUNTER)) {
                    self.ask_if_any(|trend| trend.rises > 0, ONLY_RISES)?;
                }
                Ok(true)
            }
            Hint::None => {
                self.ask_unless_amounts()?;
                Ok(false)
            }
        }
    }

    /// Asks if numbers without any hint move too much like a counter to be booked as amounts.
    fn ask_unless_amounts(&self) -> Result<(), Error> {
        if self.has(|trend| trend.falls > 0) {
            let stays_high = |trend: &Trend| {
                trend.rises_from_high() && trend.starts_above(COUNTER_DESPITE_FALLS) && !trend.falls_often()
            };
            let why = "could be a counter's readings or the amounts of each interval";
            return self.ask_if_any(stays_high, why);
        }

        let is_idle =
            |trend: &Trend| trend.count >= MIN_IDLE_NUMBERS && trend.rises == 0 && trend.first > 0.0;
        let doubtful_rises = if self.has(is_idle) {
            DOUBTFUL_RISES_BESIDE_IDLE
        } else {
            DOUBTFUL_RISES
        };
        let keeps_rising =
            |trend: &Trend| trend.rises >= doubtful_rises || trend.count >= 3 && trend.rises_from_high();
        self.ask_if_any(keeps_rising, ONLY_RISES)?;

        // In watt-hours or watts, large numbers are ordinary.
        let is_large = |one: &&Sequence<'_>| {
            !matches!(one.series.unit, Some(Unit::Wh | Unit::Ws))
                && !one.series.is_power()
                && one.trend.count > 1
                && starts_like_a_reading(&one.trend)
                && one.trend.starts_above(CLEAR_COUNTER)
        };
        match self.sequences.iter().find(is_large) {
            Some(one) => Err(self.ask(one, ONLY_RISES, Advice::choices(Key::Counter))),
            None => Ok(()),
        }
    }

    /// The question about a clear counter beside sequences that fall like amounts.
    fn ask_about_exception(&self, counter: &Sequence<'_>) -> Error {
        if !counter.register.is_empty() {
            let register = suggest::quoted(&counter.register);
            let advice = Advice::layout(format!("registers = {{ {register} = \"ignore\" }}"));
            let why = "only ever rises like a counter, unlike other registers";
            return self.ask(counter, why, advice);
        }

        let is_counter = |one: &Series| {
            self.sequences.iter().any(|own| {
                own.series.column == one.column
                    && own.trend.falls == 0
                    && (own.trend.starts_above(LIKELY_COUNTER) || self.evidence.is_counter_like(&own.trend))
            })
        };
        // A counter may repeat the amounts beside it, so the user must choose between the two.
        let has_rival = |one: &Series| {
            let is_same = |other: &&Series| other.meter == one.meter && other.flow == one.flow;
            let mut same = self.series.iter().filter(is_same);
            same.any(|other| is_counter(other) != is_counter(one))
        };

        let settled = Vec::from_iter(self.series.iter().filter(|one| !has_rival(one)).cloned());
        let all: Vec<usize> = self.series.iter().map(|one| one.column).collect();
        let setting = |one: &Series| format!(", counter = {}", is_counter(one));
        let advice = suggest::with(self.evidence.table, &settled, &all, setting);
        let why = "only ever rises like a counter, unlike other columns";
        self.ask(counter, why, advice)
    }

    fn ask_if_any(&self, is_doubtful: impl Fn(&Trend) -> bool, why: &str) -> Result<(), Error> {
        match self.find(is_doubtful) {
            Some(one) => Err(self.ask(one, why, Advice::choices(Key::Counter))),
            None => Ok(()),
        }
    }

    fn ask(&self, one: &Sequence<'_>, why: &str, advice: Advice) -> Error {
        let table = self.evidence.table;
        let (name, own_point) = match one.register.as_str() {
            "" => (table.name(one.series.column), table.point([one.series.column])),
            register => (register.to_owned(), Point::Other),
        };
        let count = self.sequences.len();
        let is_mixed = self.has(Trend::is_erratic) && count > 1 || count < self.series.len();
        let point = if is_mixed { own_point } else { Key::Counter.into() };
        table.ask(point, format!("{name} {why}"), advice)
    }

    /// Records the decision and its reason.
    fn note(&self, is_counter: bool, point: Point, counters: &Counters, notes: &mut Notes) {
        let reason = self.reason(is_counter);
        let is_inferred = !matches!(self.hint, Hint::Settled(_) | Hint::Word);
        if is_inferred && (is_counter || self.evidence.has_moments()) {
            let what = if is_counter {
                "the numbers are counter readings"
            } else {
                ARE_AMOUNTS
            };
            let advice = Advice::set(Key::Counter, !is_counter);
            notes.decide(Assumption::inferred(point, what, advice).because(reason));
        } else if reason == Reason::Guessed {
            notes.decide(Assumption::guess(point, ARE_AMOUNTS));
        } else {
            let reason = if counters.is_stated {
                Reason::Stated
            } else {
                reason
            };
            notes.settle(reason, "whether the numbers are counter readings");
        }
    }

    /// Numbers can prove that they are no counter's readings, but not that they are.
    fn reason(&self, is_counter: bool) -> Reason {
        if matches!(self.hint, Hint::Settled(_) | Hint::Word) {
            return Reason::Known;
        }
        if is_counter {
            return Reason::Known.only_if(self.hint == Hint::Code);
        }

        let is_zero = |trend: &Trend| trend.first == 0.0 && trend.rises + trend.falls == 0;
        let is_no_counter =
            |trend: &Trend| is_zero(trend) || trend.is_erratic() && !trend.starts_above(LIKELY_COUNTER);
        if self.sequences.iter().all(|one| is_no_counter(&one.trend)) {
            return Reason::Proved;
        }

        let evidence = self.evidence;
        let may_be_counter = |trend: &Trend| {
            // A net meter runs backwards while it feeds in, but hardly moves beside what it shows.
            if trend.is_erratic() {
                return trend.rises > 0 && trend.starts_above(CLEAR_COUNTER);
            }
            let is_high =
                trend.starts_above(LIKELY_COUNTER) && (trend.rises > 0 || starts_like_a_reading(trend));
            evidence.is_counter_like(trend) || is_high
        };
        let has_intervals = !evidence.has_moments() || has_start_heading(evidence.table, evidence.when);
        Reason::Known.only_if(has_intervals && !self.has(may_be_counter))
    }
}

fn starts_like_a_reading(trend: &Trend) -> bool {
    trend.first > MAX_USUAL_AMOUNT && trend.first.fract() != 0.0
}

/// Whether a heading says that the times are the starts of intervals.
fn has_start_heading(table: &Candidate<'_>, when: &TimeColumns) -> bool {
    let names_start = |column: usize| table.headings[column].names() == Some(IntervalLabel::Start);
    when.columns().into_iter().any(names_start)
}

fn cleaned_cell(row: &[String], column: Option<usize>) -> String {
    column
        .and_then(|column| row.get(column))
        .map(|cell| clean(cell))
        .unwrap_or_default()
}

/// The first sampled row of each register that counts energy.
fn first_rows<'a>(
    table: &'a Candidate<'_>,
    descriptors: &Descriptors,
    registers: &Registers,
) -> BTreeMap<String, &'a [String]> {
    let mut first = BTreeMap::new();
    let rows = &table.sample.rows;
    for run in rows.chunk_by(|row, next| RowType::is_same(descriptors, row, next)) {
        let row = run[0].as_slice();
        let register = cleaned_cell(row, descriptors.register);
        if first.len() < MAX_REGISTERS
            && !first.contains_key(&register)
            && registers.is_energy(&RowType::of(descriptors, row))
        {
            first.insert(register, row);
        }
    }
    first
}
