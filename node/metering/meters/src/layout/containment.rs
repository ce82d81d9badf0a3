//! Columns that are left out because others contain their energy. The sample suggests that, and every row
//! must confirm it.

use std::collections::{BTreeMap, BTreeSet};

use super::candidate::Candidate;
use super::counter::Counters;
use super::suggest::Template;
use super::{HOUR, Notes, QUARTER_HOUR, Series, suggest};
use crate::base::decision::Point;
use crate::base::energy::Flow;
use crate::base::error::Error;
use crate::base::number::{Decimal, DecimalMark, split_unit};
use crate::base::unit::Unit;
use crate::heading::Heading;
use crate::heading::quantity::Quantity;
use crate::heading::rank::Form;
use crate::layout::shape::{LIKELY_COUNTER_RISES, POSSIBLE_COUNTER, Trend};
use crate::output::balance::Balance;
use crate::output::report::Report;

/// The share by which two measurements of the same energy may differ.
pub(super) const TOLERANCE: f64 = 0.02;
/// The watt-hours to which a column of zeros is taken to be rounded.
const DIGIT_OF_ZEROS: f64 = 10.0;
/// A question names this many columns of a sum.
const MAX_NAMED_TERMS: usize = 3;

/// What must hold in a row in which the omitted columns have energy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    /// The taken columns have the same amount.
    Equal,
    /// They have at least that amount.
    Within,
    /// The same, unless one of them has a gap.
    WithinIfComplete,
    /// They have what the omitted counters grow by.
    Growth,
    /// They have the energy of the omitted mean power.
    MeanPower,
    /// They add up to the omitted sums, which usually cover this many rows.
    Subtotal(usize),
    /// They keep up with it over hours. Momentary values allow no closer comparison.
    Roughly,
    /// They are a house's consumption and production, whose difference is that of the omitted import and
    /// export.
    Balance,
}

/// A column in a check.
#[derive(Clone, Debug)]
pub(crate) struct Term {
    pub(crate) column: usize,
    pub(super) form: Form,
    pub(super) is_fed_in: bool,
    mark: Option<DecimalMark>,
    /// The watt-hours or watts in its unit.
    scale: f64,
    /// The value of its last digit, before scaling.
    digit: f64,
}

impl Term {
    /// The watt-hours or watts in a cell.
    pub(crate) fn of(&self, cell: &str) -> Option<f64> {
        let number = Decimal::parse_simple(cell, self.mark).or_else(|| {
            let (text, _) = split_unit(cell);
            Decimal::parse(text, self.mark.unwrap_or_else(|| DecimalMark::in_cell(text)))
        });
        Some(self.scaled(number?))
    }

    #[inline]
    pub(crate) fn scaled(&self, number: Decimal) -> f64 {
        number.lossy() * self.scale
    }
}

/// The reason for leaving out some columns, as a check on the rows.
#[derive(Clone, Debug)]
pub(crate) struct Containment {
    pub(super) omitted: Vec<Term>,
    pub(super) taken: Vec<Term>,
    pub(super) relation: Relation,
    /// The difference that rounding explains in each row.
    pub(super) slack: f64,
    /// The same for counters, whose rounding errors don't add up.
    pub(super) counter_slack: f64,
    /// Whether the taken columns may be empty where the omitted ones have energy.
    pub(super) allows_gaps: bool,
    /// Whether the omitted counter is updated less often than the amounts, or the terms of a balance at
    /// different moments.
    pub(super) lags: bool,
}

impl Containment {
    pub(super) fn new(
        table: &Candidate<'_>,
        omitted: &[&Series],
        relation: Relation,
        taken: &[&Series],
    ) -> Self {
        let scale = |one: &&Series| {
            one.unit.map(Unit::scale).or_else(|| {
                let texts = table.texts(one.unit_column?).into_iter();
                texts
                    .filter_map(|text| Heading::read(text).unit())
                    .map(Unit::scale)
                    .reduce(f64::max)
            })
        };
        // A column without a unit is taken to have that of the others.
        let usual = taken
            .iter()
            .chain(omitted)
            .find_map(scale)
            .unwrap_or(Unit::KWh.scale());

        let term = |one: &&Series| Term {
            column: one.column,
            form: one.form(),
            is_fed_in: one.quantity.map(Quantity::flow) == Some(Flow::FedIn),
            mark: table.proved_mark(one.column),
            scale: scale(one).unwrap_or(usual),
            digit: table.resolution(one.column),
        };

        let mut check = Self {
            omitted: omitted.iter().map(term).collect(),
            taken: taken.iter().map(term).collect(),
            relation,
            slack: 0.0,
            counter_slack: 0.0,
            lags: relation == Relation::Growth && lags(table, omitted[0], taken[0]),
            allows_gaps: relation == Relation::WithinIfComplete,
        };
        check.slack = check.terms().map(|term| term.digit * term.scale / 2.0).sum();

        // The relation may know better than the heading what the omitted columns are.
        for term in &mut check.omitted {
            term.form = match relation {
                Relation::Growth => Form::Counter,
                Relation::MeanPower => Form::Power,
                Relation::Subtotal(_) => check.taken[0].form,
                _ => term.form,
            };
        }
        check
    }

    /// Sets the omitted column's unit to a multiple of the first taken one's, where the numbers have shown
    /// it.
    pub(super) fn with_unit_ratio(mut self, ratio: f64) -> Self {
        self.omitted[0].scale = self.taken[0].scale * ratio;
        self
    }

    fn terms(&self) -> impl Iterator<Item = &Term> {
        self.omitted.iter().chain(&self.taken)
    }

    pub(super) fn is_power(&self) -> bool {
        self.terms().any(|term| term.form == Form::Power)
    }

    fn spans_rows(&self) -> bool {
        !matches!(
            self.relation,
            Relation::Equal | Relation::Within | Relation::WithinIfComplete
        )
    }

    /// Counters need not start together and momentary power need not add up, so these are compared across
    /// rows.
    fn adapt(&mut self, table: &Candidate<'_>, counters: &Counters, step: i64) {
        let mut has_counter = false;
        for term in &mut self.taken {
            if counters.of_column(term.column) == Some(true) {
                term.form = Form::Counter;
                has_counter = true;
            }
        }

        if self.relation == Relation::Balance {
            self.adapt_balance(table, has_counter, step);
        } else if !self.spans_rows() && has_counter {
            self.adapt_to_counter(table, step);
        } else if !self.spans_rows() && self.is_power() && is_momentary(step) {
            self.relation = Relation::Roughly;
        }
    }

    /// The parts of a counter are counters too. They are compared exactly only if the sample bears that out.
    fn adapt_to_counter(&mut self, table: &Candidate<'_>, step: i64) {
        let mut is_exact = !is_momentary(step);
        for term in &mut self.omitted {
            if term.form == Form::Power {
                is_exact = false;
                continue;
            }
            let trend = table.trend(term.column);
            is_exact &= trend.falls == 0 && (trend.rises == 0 || trend.starts_above(POSSIBLE_COUNTER));

            // The trend doesn't decide the form: several meters in one column make any counter look erratic,
            // and amounts pass as a counter that often restarts.
            term.form = Form::Counter;
        }
        self.relation = if is_exact {
            Relation::Growth
        } else {
            Relation::Roughly
        };
    }

    /// The grid's columns may be counters whether or not the house's are.
    fn adapt_balance(&mut self, table: &Candidate<'_>, has_counter: bool, step: i64) {
        let trends = self.omitted.iter().map(|term| table.trend(term.column));
        let trends: Vec<Trend> = trends.collect();
        let is_counter = |(term, trend): (&Term, &Trend)| {
            table.headings[term.column].is_counter()
                || trend.rises_from_high()
                || trend.rises >= LIKELY_COUNTER_RISES
        };
        if !trends.iter().any(Trend::is_erratic)
            && (has_counter || self.omitted.iter().zip(&trends).any(is_counter))
        {
            for term in self.omitted.iter_mut().filter(|term| term.form != Form::Power) {
                term.form = Form::Counter;
            }
        }

        let has_both_forms = self.terms().any(|term| term.form == Form::Counter)
            && self.terms().any(|term| term.form != Form::Counter);
        self.lags = is_momentary(step) || has_both_forms;
    }

    /// Sets the slack of a check that spans rows, in watt-hours.
    fn set_slack(&mut self, step: i64) {
        self.slack = 0.0;
        for term in self.omitted.iter().chain(&self.taken) {
            let digit = if term.digit == 0.0 {
                DIGIT_OF_ZEROS
            } else {
                term.digit * term.scale
            };
            match term.form {
                Form::Counter => self.counter_slack += digit,
                Form::Power => self.slack += digit / 2.0 * step as f64 / HOUR as f64,
                Form::Profile | Form::Period => self.slack += digit / 2.0,
            }
        }
    }

    /// Whether a row confirms a check that needs no other rows.
    pub(crate) fn holds(&self, number: impl Fn(&Term) -> Option<f64>) -> bool {
        let omitted = self.omitted.iter().filter_map(&number).sum::<f64>().abs();
        if omitted == 0.0 {
            return true;
        }

        let mut taken = 0.0;
        for term in &self.taken {
            match number(term) {
                Some(number) => taken += number.abs(),
                None if self.allows_gaps => return true,
                None => {}
            }
        }

        let slack = self.slack + omitted * TOLERANCE;
        omitted <= taken + slack && (self.relation != Relation::Equal || taken <= omitted + slack)
    }
}

/// Whether rows are so close together that their values are taken to be momentary, as a logger's are.
fn is_momentary(step: i64) -> bool {
    step < QUARTER_HOUR
}

/// Whether a counter ever stands still between two sampled rows that both have an amount.
fn lags(table: &Candidate<'_>, counter: &Series, amounts: &Series) -> bool {
    let readings = table.numbers(counter.column);
    let amounts = table.numbers(amounts.column);
    readings
        .windows(2)
        .zip(amounts.windows(2))
        .any(|(readings, amounts)| {
            readings[0].is_some()
                && readings[0] == readings[1]
                && amounts.iter().all(|amount| *amount > Some(0.0))
        })
}

/// What the rows of a table must confirm about its skipped columns.
#[derive(Default)]
pub(crate) struct Checks {
    pub(crate) in_row: Vec<Containment>,
    /// Each needs a tally.
    pub(crate) across_rows: Vec<Containment>,
    names: Vec<String>,
    answer: Template,
}

impl Checks {
    /// Completes the checks in the `notes`, once the table's `series` and `counters` are known.
    pub(super) fn new(
        table: &Candidate<'_>,
        series: &[Series],
        counters: &Counters,
        step: i64,
        notes: &mut Notes,
    ) -> Self {
        let mut spares = BTreeMap::<usize, Vec<&Series>>::new();
        for (of, one) in series.iter().filter_map(|one| Some((one.spare_for?, one))) {
            spares.entry(of).or_default().push(one);
        }
        let taken = || series.iter().filter(|one| one.spare_for.is_none());

        // Other parts are compared with their total when they are booked.
        let needs_check = |one: &&Series| {
            counters.of_column(one.column) == Some(true) || one.is_power() && is_momentary(step)
        };
        for total in taken().filter(needs_check) {
            let mut parts = spares.get(&total.column).cloned().unwrap_or_default();
            parts.retain(|one| one.rank.is_part && !one.is_listed);
            if !parts.is_empty() {
                notes.check(table, &parts, Relation::Within, &[total]);
            }
        }

        if notes.checks.is_empty() {
            return Self::default();
        }

        let mut checks = Self {
            names: table.columns().map(|column| table.name(column)).collect(),
            answer: Template::new(table, &Vec::from_iter(taken().cloned()), |_| ""),
            ..Self::default()
        };

        let columns: BTreeSet<usize> = taken().map(|one| one.column).collect();
        for mut check in notes.checks.drain(..) {
            check.adapt(table, counters, step);
            if !check.spans_rows() {
                checks.in_row.push(check);
                continue;
            }

            // A column that was left out in turn has a reason of its own.
            check.taken.retain(|term| columns.contains(&term.column));
            if !check.taken.is_empty() {
                check.allows_gaps |= check.taken.iter().any(|term| spares.contains_key(&term.column));
                check.set_slack(step);
                checks.across_rows.push(check);
            }
        }
        checks
    }

    pub(crate) fn columns(&self) -> impl Iterator<Item = usize> {
        let all = self.in_row.iter().chain(&self.across_rows);
        all.flat_map(Containment::terms).map(|term| term.column)
    }

    /// Asks which pair of a house's columns to take, unless the two agree.
    pub(crate) fn review_balance(
        &self,
        check: &Containment,
        balance: &Balance,
        report: &mut Report,
    ) -> Result<(), Error> {
        if balance.holds() {
            return Ok(());
        }

        let names = [&check.taken, &check.omitted]
            .map(|terms| terms.iter().map(|term| self.names[term.column].clone()).collect());
        let open: Vec<usize> = check.terms().map(|term| term.column).collect();
        let mut answer = self.answer.clone();
        answer.unsettle(&open);
        balance.ask(names, Point::Columns, answer.option(&open), report)
    }

    /// The question about a line that contradicts a check. Its answer is a layout with an open choice for the
    /// columns in doubt.
    pub(crate) fn question(&self, check: &Containment, line: u64) -> Error {
        let [omitted, taken] = [&check.omitted, &check.taken].map(|terms| {
            let names: Vec<&str> = terms
                .iter()
                .take(MAX_NAMED_TERMS)
                .map(|term| self.names[term.column].as_str())
                .collect();
            let is_cut = terms.len() > MAX_NAMED_TERMS;
            names.join(" + ") + if is_cut { " + ..." } else { "" }
        });
        let doubt = if check.taken.is_empty() {
            "had only zeros so far, and may be metered electricity".to_owned()
        } else if check.spans_rows() {
            format!("seems to be counted in {taken}, but has more energy in this row or just before it")
        } else {
            format!("seems to be counted in {taken}, but this row contradicts that")
        };

        let open: Vec<usize> = check.terms().map(|term| term.column).collect();
        let mut answer = self.answer.clone();
        if check.relation != Relation::WithinIfComplete {
            answer.unsettle(&open);
        }
        Error::ask(
            Point::Columns(open.iter().map(|column| self.names[*column].clone()).collect()),
            format!("line {line}: {omitted} {doubt}"),
            answer.option(&open),
        )
    }
}

/// The question about a column that has more energy than the one that its heading says it repeats.
pub(super) fn has_more(table: &Candidate<'_>, column: usize, of: usize, all: &[Series]) -> Error {
    let open: Vec<usize> = all.iter().map(|one| one.column).collect();
    let name = table.name(column);
    let finding = format!("{name} shows energy that {} doesn't have", table.name(of));
    let advice = suggest::layout(table, &[], &open);
    table.ask(table.point([column, of]), finding, advice)
}
