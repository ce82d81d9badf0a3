//! Columns that are left out because others contain their energy. The sample suggests that, and every row must confirm it.

use super::candidate::Candidate;
use super::{Series, suggest};
use crate::base::error::Error;
use crate::base::number::{Decimal, DecimalMark, split_unit};
use crate::base::unit::Unit;

/// What must hold in a row in which the omitted columns have energy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    /// The taken columns have the same amount.
    Equal,
    /// They have at least that amount.
    Within,
    /// The same, unless one of them has a gap.
    WithinIfComplete,
}

#[derive(Clone, Debug)]
struct Term {
    column: usize,
    mark: Option<DecimalMark>,
    scale: f64,
}

impl Term {
    fn of(&self, cell: &str) -> Option<f64> {
        let number = Decimal::parse_simple(cell, self.mark).or_else(|| {
            let (text, _) = split_unit(cell);
            Decimal::parse(text, self.mark.unwrap_or_else(|| DecimalMark::in_cell(text)))
        });
        Some(number?.lossy() * self.scale)
    }
}

/// The reason for leaving out some columns, as a check on a row.
#[derive(Clone, Debug)]
pub(crate) struct Containment {
    omitted: Vec<Term>,
    taken: Vec<Term>,
    relation: Relation,
    /// The difference that rounding explains.
    slack: f64,
    /// Unlike energy, momentary power need not add up.
    pub(super) is_power: bool,
    doubt: String,
    answer: String,
}

impl Containment {
    pub(super) fn new(
        table: &Candidate<'_>,
        omitted: &[&Series],
        relation: Relation,
        taken: &[&Series],
    ) -> Self {
        let all = || omitted.iter().chain(taken);
        let has_units = all().all(|one| one.unit.is_some());
        let scale = |one: &Series| one.unit.filter(|_| has_units).map_or(1.0, Unit::scale);
        let term = |one: &&Series| Term {
            column: one.column,
            mark: table.proved_mark(one.column),
            scale: scale(one),
        };
        let names = |list: &[&Series]| {
            let names: Vec<String> = list.iter().take(3).map(|one| table.name(one.column)).collect();
            names.join(" + ") + if list.len() > 3 { " + ..." } else { "" }
        };
        Self {
            omitted: omitted.iter().map(term).collect(),
            taken: taken.iter().map(term).collect(),
            relation,
            slack: all()
                .map(|one| table.resolution(one.column) * scale(one) / 2.0)
                .sum(),
            is_power: all().any(|one| one.is_power()),
            doubt: match taken {
                [] => format!(
                    "{} had only zeros so far, and may be metered electricity",
                    names(omitted)
                ),
                _ => format!(
                    "{} seems to be counted in {}, but this row contradicts that",
                    names(omitted),
                    names(taken)
                ),
            },
            answer: String::new(),
        }
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = usize> {
        self.omitted.iter().chain(&self.taken).map(|term| term.column)
    }

    /// Sets the answer: a layout with the table's `series`, and an open choice for the columns in doubt.
    pub(super) fn suggest(&mut self, table: &Candidate<'_>, series: &[Series]) {
        let open: Vec<usize> = self.columns().collect();
        let is_settled = |one: &&Series| {
            one.spare_for.is_none()
                && (self.relation == Relation::WithinIfComplete || !open.contains(&one.column))
        };
        let settled: Vec<Series> = series.iter().filter(is_settled).cloned().collect();
        self.answer = suggest::layout(table, &settled, &open);
    }

    pub(crate) fn holds<'a>(&self, cell: impl Fn(usize) -> &'a str) -> bool {
        let number = |term: &Term| term.of(cell(term.column));
        let omitted = self.omitted.iter().filter_map(number).sum::<f64>().abs();
        if omitted == 0.0 {
            return true;
        }
        let mut taken = 0.0;
        for term in &self.taken {
            match number(term) {
                Some(number) => taken += number.abs(),
                None if self.relation == Relation::WithinIfComplete => return true,
                None => {}
            }
        }
        let slack = self.slack + omitted / 50.0;
        omitted <= taken + slack && (self.relation != Relation::Equal || taken <= omitted + slack)
    }

    /// The question about a row in which it doesn't hold.
    pub(crate) fn question(&self, line: u64) -> Error {
        Error::ask(format!("line {line}: {}", self.doubt), &self.answer)
    }
}

/// Whether a counter grows by more than the `amounts` beside it in the table's first rows.
pub(super) fn outgrows(table: &Candidate<'_>, counter: &Series, amounts: &[&Series], step: i64) -> bool {
    let has_units = counter.unit.is_some() && amounts.iter().all(|one| one.unit.is_some());
    let scale = |one: &Series| one.unit.filter(|_| has_units).map_or(1.0, Unit::scale);
    let slack: f64 = amounts
        .iter()
        .chain([&counter])
        .map(|one| table.resolution(one.column) * scale(one))
        .sum();
    let readings = table.numbers(counter.column);
    let columns: Vec<_> = amounts
        .iter()
        .map(|one| (table.numbers(one.column), scale(one)))
        .collect();
    let amount = |row: usize| {
        columns
            .iter()
            .filter_map(|(numbers, scale)| Some(numbers[row]?.abs() * scale))
            .reduce(|a, b| a + b)
    };
    // The growth belongs to either row. Rows of the same time belong to different counters.
    let compare = |row: usize| {
        let distance = |row: usize| Some(table.times[row]? - table.times[row - 1]?);
        let seconds =
            distance(row).filter(|seconds| seconds.abs() == step && distance(row - 1) == Some(*seconds))?;
        let growth = (readings[row]? - readings[row - 1]?) * scale(counter) * seconds.signum() as f64;
        Some(growth > 1.1 * amount(row)?.max(amount(row - 1)?) + slack)
    };
    // A reading error or an exchange makes one jump.
    (2..table.sample.head)
        .filter(|row| compare(*row) == Some(true))
        .count()
        >= 4
}

/// The question about a column that has more energy than the one that its heading says it repeats.
pub(super) fn has_more(table: &Candidate<'_>, column: usize, of: usize, all: &[Series]) -> Error {
    let open: Vec<usize> = all.iter().map(|one| one.column).collect();
    Error::ask(
        format!(
            "line {}: {} shows energy that {} doesn't have",
            table.line,
            table.name(column),
            table.name(of)
        ),
        suggest::layout(table, &[], &open),
    )
}
