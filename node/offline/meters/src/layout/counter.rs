//! Detects whether numbers are counter readings or amounts per interval.

use std::collections::BTreeMap;

use super::candidate::Candidate;
use super::descriptors::Descriptors;
use super::registers::{Registers, RowMeaning, RowType};
use super::series::Series;
use super::{Notes, TimeColumns, clean, suggest};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason, Strict};
use crate::base::energy::Unit;
use crate::base::error::Error;
use crate::base::timestamp::IntervalLabel;
use crate::heading::Heading;
use crate::heading::rank::Form;
use crate::layout::shape::Trend;
use crate::options::Column;

/// In so many seconds no house uses more and more, and the sun goes down.
const MOST_OF_A_DAY: i64 = 20 * 3_600;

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
            .map(|(_, is)| *is);
        all.next().filter(|first| all.all(|is| is == *first))
    }

    /// Statistics give an interval's start with the count at its end, so a heading that says "start" leaves the count's time open.
    pub(super) fn review_time(&self, table: &Candidate<'_>, when: &TimeColumns, notes: &mut Notes) {
        let names_start = |column: usize| table.headings[column].names() == Some(IntervalLabel::Start);
        let has_only_starts = matches!(when, TimeColumns::One(..) | TimeColumns::Hour { .. })
            && when.columns().into_iter().any(names_start);
        if self.others && has_only_starts && table.given.counters.count_at.is_none() {
            let what =
                "each count was read at its row's time, and not at the end of the interval that starts then";
            let guess = Assumption::inferred(Key::CountAt, what, Advice::set(Key::CountAt, "interval-end"));
            notes.decide(Assumption {
                // A layout that was saved before this key existed must go on reading its files.
                only_warns: table.saved.is_some(),
                ..guess.strict(Strict::Passes)
            });
        }
    }

    pub(super) fn are_all(&self) -> bool {
        self.decided.values().all(|is| *is) && self.others
    }
}

/// What a heading or a register says of it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Hint {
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
        let stated = |one: &Series| {
            table
                .listed(one.column)
                .and_then(|said| said.counter)
                .or(table.options.counter)
        };
        let mut counters = Counters {
            is_stated: table.user.counter.is_some() || series.iter().any(|one| matches!(table.user.column(&table.names[one.column]), Some(Column::Values(said)) if said.counter.is_some())),
            ..Counters::default()
        };
        if matches!(self.when, TimeColumns::Day { .. }) {
            counters.others = table.options.counter == Some(true);
            return Ok(counters);
        }
        let mut groups = BTreeMap::<Hint, Vec<Sequence<'_>>>::new();
        for (register, (row_type, is_power)) in first_rows(table, descriptors, registers) {
            for one in series {
                let is_wanted = |row: &[String]| {
                    RowType::cells(descriptors, row).eq(RowType::cells(descriptors, row_type))
                };
                let heading = &table.headings[one.column];
                let of_row = Heading::read(&register);
                let hint = match (stated(one), heading.obis_form.or(of_row.obis_form)) {
                    _ if one.is_power() && one.unit_column.is_none()
                        || is_power
                        || of_row.unit().is_some_and(|unit| unit.is_power()) =>
                    {
                        Hint::Settled(false)
                    }
                    (Some(said), _) => Hint::Settled(said),
                    _ if heading.is_counter() || of_row.is_counter() => Hint::Word,
                    _ if self.had_counter => Hint::Settled(false),
                    (_, Some((Form::Counter, _))) => Hint::Code,
                    _ if heading.is_tariff_register() => Hint::Tariff,
                    _ => Hint::None,
                };
                let trend = table.trend(one.column, is_wanted);
                groups.entry(hint).or_default().push(Sequence {
                    series: one,
                    register: register.clone(),
                    trend,
                });
            }
        }
        for (hint, group) in &groups {
            let is_counter = self.is_counter(*hint, group, counters.others, series)?;
            let reason = self.reason(*hint, group, is_counter);
            // One key can't describe a table that has both counters and amounts.
            let is_mixed =
                groups.len() > 1 || !is_counter && group.iter().any(|one| self.is_counter_like(&one.trend));
            let point = match (is_mixed, descriptors.register) {
                (false, _) => Key::Counter.into(),
                (true, None) => table.point(group.iter().map(|one| one.series.column)),
                (true, Some(_)) => Point::Other,
            };
            if !matches!(hint, Hint::Settled(_) | Hint::Word) && (is_counter || self.has_moments()) {
                if is_counter {
                    notes.decide(
                        Assumption::inferred(
                            point,
                            "the numbers are counter readings",
                            Advice::set(Key::Counter, false),
                        )
                        .because(reason),
                    )
                } else {
                    notes.decide(
                        Assumption::inferred(
                            point,
                            "the numbers are amounts per interval, not counter readings",
                            Advice::set(Key::Counter, true),
                        )
                        .because(reason),
                    )
                }
            } else if reason == Reason::Guessed {
                notes.decide(Assumption::guess(
                    point,
                    "the numbers are amounts per interval, not counter readings",
                ));
            } else {
                notes.settle(
                    if counters.is_stated {
                        Reason::Stated
                    } else {
                        reason
                    },
                    "whether the numbers are counter readings",
                );
            }
            counters.others |= is_counter;
            let keys = group
                .iter()
                .map(|one| ((one.series.column, one.register.clone()), is_counter));
            counters.decided.extend(keys);
        }
        Ok(counters)
    }

    /// Numbers can prove that they are no counter's readings, but not that they are.
    fn reason(&self, hint: Hint, group: &[Sequence<'_>], is_counter: bool) -> Reason {
        let is_zero = |trend: &Trend| trend.first == 0.0 && trend.rises + trend.falls == 0;
        let may_be_counter = |trend: &Trend| {
            self.is_counter_like(trend)
                || trend.starts_above(20.0)
                    && (trend.rises > 0 || trend.first > 100.0 && trend.first.fract() != 0.0)
        };
        let names_start = |column: usize| self.table.headings[column].names() == Some(IntervalLabel::Start);
        let has_intervals = !self.has_moments() || self.when.columns().into_iter().any(names_start);
        let mut trends = group.iter().map(|one| &one.trend);
        match hint {
            Hint::Settled(_) | Hint::Word => Reason::Known,
            _ if is_counter => Reason::Known.only_if(hint == Hint::Code),
            _ if trends
                .clone()
                .all(|trend| is_zero(trend) || trend.is_erratic() && !trend.starts_above(20.0)) =>
            {
                Reason::Proved
            }
            _ => Reason::Known
                .only_if(has_intervals && trends.all(|trend| trend.is_erratic() || !may_be_counter(trend))),
        }
    }

    /// Whether each row names one moment, as a counter's readings do, and not an interval.
    fn has_moments(&self) -> bool {
        matches!(self.when, TimeColumns::One(..))
    }

    /// Decides for sequences with the same hint. `has_counters` if others of the table are counters.
    fn is_counter(
        &self,
        hint: Hint,
        group: &[Sequence<'_>],
        has_counters: bool,
        series: &[Series],
    ) -> Result<bool, Error> {
        let find = |is: &dyn Fn(&Trend) -> bool| group.iter().find(|one| is(&one.trend));
        let ask = |one: &Sequence<'_>, why: &str, answer: Advice| {
            let is_mixed =
                find(&Trend::is_erratic).is_some() && group.len() > 1 || group.len() < series.len();
            let point = match (is_mixed, one.register.is_empty()) {
                (false, _) => Key::Counter.into(),
                (true, true) => self.table.point([one.series.column]),
                (true, false) => Point::Other,
            };
            let name = if one.register.is_empty() {
                self.table.name(one.series.column)
            } else {
                one.register.clone()
            };
            Err(Error::ask(
                point,
                format!("line {}: {name} {why}", self.table.line),
                answer,
            ))
        };
        let rises = "only ever rises, so it could be a counter's readings or the amounts of each interval";
        let is_high = |trend: &Trend| trend.rises > 0 && trend.starts_above(20.0);
        let falling = find(&|trend| trend.is_erratic() || trend.falls_often() && !is_high(trend));
        let rising = find(&|trend| self.is_counter_like(trend));
        match hint {
            Hint::Settled(said) => Ok(said),
            Hint::Word => match find(&Trend::is_erratic) {
                Some(one) => ask(
                    one,
                    "is named like a counter, but often falls",
                    Advice::choices(Key::Counter),
                ),
                None => Ok(true),
            },
            _ if falling.is_some() => match find(&Trend::is_clearly_a_counter) {
                Some(one) if one.register.is_empty() => {
                    let is_counter = |one: &Series| {
                        group.iter().any(|own| {
                            own.series.column == one.column
                                && own.trend.falls == 0
                                && own.trend.starts_above(20.0) | self.is_counter_like(&own.trend)
                        })
                    };
                    let setting = |one: &Series| {
                        if is_counter(one) {
                            ", counter = true"
                        } else {
                            ", counter = false"
                        }
                    };
                    // A counter may repeat the amounts beside it.
                    let has_rival = |one: &Series| {
                        let mut same = series
                            .iter()
                            .filter(|other| (&other.meter, other.flow) == (&one.meter, one.flow));
                        same.any(|other| is_counter(other) != is_counter(one))
                    };
                    let settled: Vec<Series> = series.iter().filter(|one| !has_rival(one)).cloned().collect();
                    let all: Vec<usize> = series.iter().map(|one| one.column).collect();
                    ask(
                        one,
                        "only ever rises like a counter, unlike other columns",
                        suggest::with(self.table, &settled, &all, setting),
                    )
                }
                Some(one) => ask(
                    one,
                    "only ever rises like a counter, unlike other registers",
                    Advice::layout(format!(
                        "registers = {{ {} = \"ignore\" }}",
                        suggest::quoted(&one.register)
                    )),
                ),
                None => Ok(false),
            },
            _ if !self.has_moments() => match (find(&is_high), find(&Trend::is_clearly_a_counter)) {
                (Some(_), _) if hint == Hint::Code => Ok(true),
                (_, Some(one)) => ask(one, rises, Advice::choices(Key::Counter)),
                _ => Ok(false),
            },
            Hint::Tariff => Ok(true),
            _ if has_counters || rising.is_some() => Ok(true),
            Hint::Code => match (
                find(&|trend| trend.starts_above(3.0)),
                find(&|trend| trend.rises > 0),
            ) {
                (None, Some(one)) => ask(one, rises, Advice::choices(Key::Counter)),
                _ => Ok(true),
            },
            Hint::None if find(&|trend| trend.falls > 0).is_some() => {
                match find(&|trend| is_high(trend) && trend.starts_above(1_000.0) && !trend.falls_often()) {
                    Some(one) => ask(
                        one,
                        "could be a counter's readings or the amounts of each interval",
                        Advice::choices(Key::Counter),
                    ),
                    None => Ok(false),
                }
            }
            Hint::None => {
                // One counter stands still while the other runs.
                let is_idle = |trend: &Trend| trend.count >= 4 && trend.rises == 0 && trend.first > 0.0;
                let needed = if find(&is_idle).is_some() { 2 } else { 6 };
                let is_large = |trend: &Trend| {
                    trend.count > 1
                        && trend.first > 100.0
                        && trend.first.fract() != 0.0
                        && trend.starts_above(100.0)
                };
                let is_kwh = |one: &&Sequence<'_>| {
                    !matches!(one.series.unit, Some(Unit::Wh | Unit::Ws)) && !one.series.is_power()
                };
                let large = group.iter().filter(is_kwh).find(|one| is_large(&one.trend));
                match find(&|trend| trend.rises >= needed || trend.count >= 3 && is_high(trend)).or(large) {
                    Some(one) => ask(one, rises, Advice::choices(Key::Counter)),
                    None => Ok(false),
                }
            }
        }
    }

    /// Counters never fall, and add little beside what they show; or they restart each day, where energy would rise and fall.
    fn is_counter_like(&self, trend: &Trend) -> bool {
        let is_a_day =
            i64::try_from(trend.count).is_ok_and(|count| count.saturating_mul(self.step) >= MOST_OF_A_DAY);
        trend.falls == 0 && trend.rises >= 4 && trend.starts_above(3.0)
            || is_a_day && trend.rises >= 16 && trend.falls * 12 <= trend.rises
    }
}

/// The first sampled row of each register that counts energy, and whether its unit is one of power.
fn first_rows<'a>(
    table: &'a Candidate<'_>,
    descriptors: &Descriptors,
    registers: &Registers,
) -> BTreeMap<String, (&'a [String], bool)> {
    /// More registers than this are no registers.
    const MOST: usize = 64;
    let mut first = BTreeMap::new();
    let mut previous: Option<&[String]> = None;
    for row in &table.sample.rows {
        let cell = |column: Option<usize>| {
            column
                .and_then(|column| row.get(column))
                .map(|cell| clean(cell))
                .unwrap_or_default()
        };
        let register = cell(descriptors.register);
        let is_repeated = previous.replace(row).is_some_and(|previous| {
            RowType::cells(descriptors, previous).eq(RowType::cells(descriptors, row))
        });
        if is_repeated || first.len() >= MOST || first.contains_key(&register) {
            continue;
        }
        if matches!(
            registers.counts(&RowType::of(descriptors, row)),
            Ok(RowMeaning::Energy { .. })
        ) {
            let unit = Heading::read(&cell(
                descriptors
                    .units
                    .first()
                    .copied()
                    .filter(|_| descriptors.units.len() == 1),
            ))
            .unit();
            first.insert(
                register,
                (row.as_slice(), unit.is_some_and(|unit| unit.is_power())),
            );
        }
    }
    first
}
