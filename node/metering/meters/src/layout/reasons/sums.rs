//! Columns add up only if a layout lists them, or if they are known to be parts of one meter: its tariffs, its
//! phases, or peers. Any other sum is a question, even in a study that allows guesses.

use std::collections::{BTreeMap, BTreeSet};

use super::relations::{self, Curve, MAX_PAIRED, Repeats};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Reason};
use crate::base::energy::Flow;
use crate::base::error::Error;
use crate::heading::Heading;
use crate::heading::certainty::PHASE;
use crate::heading::quantity::Quantity;
use crate::layout::candidate::Candidate;
use crate::layout::series::{self, NumericColumns};
use crate::layout::{HOUR, Notes, RowType, Series, suggest};

/// Columns with fewer sampled values may agree by chance.
const MIN_ROWS: usize = 4;
/// A table with more columns than this is compared in only about as many rows, and without regard to
/// rounding.
const WIDE: usize = 64;

struct Review<'a> {
    table: &'a Candidate<'a>,
    /// The columns that may be energy, whether or not they are taken.
    possible: Vec<Series>,
    /// The first rows, by their type and their time.
    order: Vec<usize>,
    is_wide: bool,
    step: i64,
}

/// `series` are those of the `numeric` columns that are read.
pub(in crate::layout) fn review_columns(
    numeric: NumericColumns<'_>,
    series: &[Series],
    step: i64,
    notes: &mut Notes,
) -> Result<(), Error> {
    let table = numeric.table;

    // That a spare has no further energy is a guess, unless a layout or its heading says so.
    for one in series {
        let heading = &table.headings[one.column];
        if let Some(of) = one.spare_for
            && !(one.is_listed
                || one.rank.is_part && heading.is_part()
                || heading.names_same_as(&table.headings[of]))
        {
            notes.guess_is_contained(table, one.column);
        }
    }
    if numeric.columns.len() == 1 {
        return Ok(());
    }

    let review = Review::new(numeric, step);
    let taken: Vec<&Series> = series.iter().filter(|one| one.spare_for.is_none()).collect();
    let mut sums = BTreeMap::<_, Vec<&Series>>::new();
    let mut labels = BTreeSet::new();
    for one in &taken {
        // Values under one label are never added up.
        if labels.insert((&one.meter, &one.label, one.flow == Some(Flow::FedIn))) {
            // Columns that are meters only by their headings are compared with each other.
            let meter = if review.is_named_meter(one) {
                None
            } else {
                one.meter.as_ref()
            };
            sums.entry((meter, one.flow == Some(Flow::FedIn)))
                .or_default()
                .push(one);
        }
    }

    for sum in sums.values().filter(|sum| sum.len() > 1) {
        review.sum(sum, notes)?;
    }
    review.note_prefixes(&taken, notes);
    taken
        .iter()
        .filter(|one| !review.is_stated(one))
        .try_for_each(|one| review.single(one))
}

impl<'a> Review<'a> {
    fn new(numeric: NumericColumns<'a>, step: i64) -> Self {
        let table = numeric.table;
        let mut order: Vec<usize> = (0..table.sample.head).collect();
        order.sort_by_cached_key(|row| {
            let row_type = Vec::from_iter(RowType::cells(numeric.descriptors, &table.sample.rows[*row]));
            (row_type, table.times.get(*row))
        });

        let is_wide = numeric.columns.len() > WIDE;
        if is_wide {
            order = order.iter().copied().step_by(order.len() / WIDE + 1).collect();
        }
        Self {
            table,
            possible: series::possible(numeric),
            order,
            is_wide,
            step,
        }
    }

    fn heading(&self, one: &Series) -> &Heading {
        &self.table.headings[one.column]
    }

    fn is_stated(&self, one: &Series) -> bool {
        one.is_listed && !self.table.is_only_saved(one.column)
    }

    /// Whether it is a meter of its own only because its heading may be a name.
    fn is_named_meter(&self, one: &Series) -> bool {
        self.heading(one).meter.is_none()
            && [&self.heading(one).label, &self.table.names[one.column]]
                .map(Some)
                .contains(&one.meter.as_ref())
    }

    fn curve(&self, one: &Series) -> Curve {
        let hours = if one.is_power() {
            self.step as f64 / HOUR as f64
        } else {
            1.0
        };
        let scale = one.unit.map_or(1.0, |unit| unit.scale()) * hours;
        let numbers = self.table.numbers_in(one.column, self.order.iter().copied());
        let amounts = numbers.into_iter().map(|number| Some(number? * scale)).collect();
        let digit = if self.is_wide {
            0.0
        } else {
            self.table.resolution(one.column)
        };
        Curve::new(self.table.name(one.column), amounts, digit * scale)
    }

    fn ask(&self, about: &[&Series], finding: &str) -> Error {
        let all: Vec<usize> = self.possible.iter().map(|one| one.column).collect();
        let point = self.table.point(about.iter().map(|one| one.column));
        self.table
            .ask(point, finding, suggest::layout(self.table, &[], &all))
    }

    /// Reviews columns of one direction that are all taken.
    fn sum(&self, sum: &[&Series], notes: &mut Notes) -> Result<(), Error> {
        let table = self.table;
        if sum.iter().all(|one| self.is_stated(one)) {
            let reason = if table.user.lists_values() {
                Reason::Stated
            } else {
                Reason::Known
            };
            notes.settle(reason, "sums");
            if table.given.options.lists_values() {
                self.sums_beside_parts(sum, notes)?;
            }
            return Ok(());
        }

        // Tariffs add up, and so do phases, but not a tariff and a phase.
        let are_meters = self.is_named_meter(sum[0]);
        let first = self.heading(sum[0]);
        let is_part = |one: &&Series| {
            let own = self.heading(one);
            // `kWh/day` is a rate, and no tariff of the day.
            let is_rate = table.names[one.column].contains("Wh/");
            let is_division = one.is_listed || own.is_division_like(first) && !is_rate;
            own.is_part() && own.names_same_as(first) && !own.cuts_across(first) && is_division
        };
        if !are_meters && sum.iter().all(is_part) {
            notes.settle(Reason::Known, "which values add up");
            return Ok(());
        }

        // Members beside their total may have the same profile.
        let totals = table.headings.iter().filter(|heading| heading.is_total()).count();
        let has_total = are_meters && totals > sum.iter().filter(|one| self.heading(one).is_total()).count();
        // So may the meters of a saved layout or of a study, which are not added up.
        let are_expected = are_meters && sum.iter().any(|one| table.is_expected_meter(one.column));
        let are_assigned = are_expected || are_meters && sum.iter().all(|one| one.is_listed);
        let repeats = if has_total || are_assigned {
            Repeats::Allowed
        } else {
            Repeats::Contradict
        };
        let curves: Vec<Curve> = sum.iter().map(|one| self.curve(one)).collect();
        if let Some(finding) = relations::contradiction(&curves, MIN_ROWS, repeats) {
            return Err(self.ask(sum, &finding));
        }
        self.sums_beside_parts(sum, notes)?;

        if are_expected || sum.iter().all(|one| one.is_listed) {
            return Ok(());
        }
        if are_meters {
            let point = table.point(sum.iter().map(|one| one.column));
            notes.decide(Assumption::guess(
                point,
                "each column is a meter, named after its heading",
            ));
            return Ok(());
        }
        if self.are_peers(sum, &curves) {
            notes.settle(Reason::Known, "which values add up");
            return Ok(());
        }

        let finding = format!(
            "nothing shows whether {} and {}{} are parts of one meter, which add up",
            table.name(sum[0].column),
            table.name(sum[1].column),
            if sum.len() > 2 { " and others" } else { "" }
        );
        Err(self.ask(sum, &finding))
    }

    /// Whether the columns are numbered things that stand side by side. Phases and tariffs do, and generators
    /// unless one may be a total. Any load may be behind another, which a generator can hide.
    fn are_peers(&self, sum: &[&Series], curves: &[Curve]) -> bool {
        let headings = Vec::from_iter(sum.iter().map(|one| self.heading(one)));
        let Some(kind) = Heading::counted_kind(&headings) else {
            return false;
        };
        kind == PHASE
            || relations::take_turns(curves)
            || sum[0].quantity == Some(Quantity::Made) && !relations::may_be_nested(curves)
    }

    /// A heading like `circuit1_load` names a meter. Beside a column that names none, it may as well name a
    /// part of that column.
    fn note_prefixes(&self, taken: &[&Series], notes: &mut Notes) {
        let Some(prefixed) = taken.iter().find(|one| series::has_prefix(self.table, one)) else {
            return;
        };

        if taken.iter().any(|one| one.meter.is_none()) {
            let what = format!(
                "columns like {} are meters of their own",
                self.table.name(prefixed.column)
            );
            let point = self.table.point(taken.iter().map(|one| one.column));
            notes.decide(Assumption::guess(point, what));
        }
    }

    /// Asks if a sum is about to be added to its parts. Under a saved layout, the user may confirm that.
    fn sums_beside_parts(&self, sum: &[&Series], notes: &mut Notes) -> Result<(), Error> {
        let table = self.table;
        let added = Vec::from_iter(sum.iter().copied().filter(|one| !self.is_named_meter(one)));
        if added.len() <= 2 {
            return Ok(());
        }

        let curves: Vec<Curve> = added.iter().map(|one| self.curve(one)).collect();
        let mut sums = Vec::new();
        for indices in relations::sums_among(&curves, MIN_ROWS) {
            sums.push(Vec::from_iter(indices.iter().map(|index| added[*index].column)));
        }
        let name_of =
            |columns: &[usize]| Vec::from_iter(columns.iter().map(|column| table.name(*column))).join(" + ");

        if table.saved.is_none() && !sums.is_empty() {
            let names = Vec::from_iter(sums.iter().map(|columns| name_of(columns)));
            let finding = format!(
                "other columns add up to {}. Ignore either a sum or its parts, or give it a `meter` of its own if it is further energy",
                names.join(", and to ")
            );
            return Err(self.ask(&added, &finding));
        }

        for columns in sums {
            let what = format!(
                "{} is further energy, as when the layout was saved, although it is the sum of other columns",
                name_of(&columns)
            );
            let advice = Advice::words("a new layout, saved without that sum");
            notes.decide(Assumption::to_confirm(what, advice));
        }
        Ok(())
    }

    /// Asks if a column that is taken is only one of a house's flows, or a summary of another column.
    fn single(&self, one: &Series) -> Result<(), Error> {
        let table = self.table;
        let heading = self.heading(one);
        let is_further = |other: &Series| {
            let heading = self.heading(other);
            heading.is_battery() && (heading.is_at_grid() || other.is_listed) && !table.is_zero(other.column)
        };
        if heading.is_route() && (!heading.is_at_grid() || self.possible.iter().any(is_further)) {
            return Err(self.ask(
                &[one],
                &format!(
                    "{} is only one of the flows within a house",
                    table.name(one.column)
                ),
            ));
        }

        // A counter stands still for long, and exceeds any amount.
        if !heading.is_total() || heading.is_counter() {
            return Ok(());
        }
        let own = self.curve(one);
        let others = self.possible.iter().filter(|other| {
            other.column != one.column
                && (&other.meter, other.quantity, other.is_power())
                    == (&one.meter, one.quantity, one.is_power())
        });
        match others
            .take(MAX_PAIRED)
            .find_map(|other| own.summarises(&self.curve(other)))
        {
            Some(finding) => Err(self.ask(&[one], &finding)),
            None => Ok(()),
        }
    }
}
