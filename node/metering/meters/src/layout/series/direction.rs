//! The direction of a column's numbers, where its signs or another column show it.

use std::collections::BTreeMap;

use super::Series;
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Reason};
use crate::base::energy::Flow;
use crate::heading::quantity::Quantity;
use crate::layout::candidate::Candidate;
use crate::layout::{Notes, has_minus};

/// Production is written negative if its negative numbers add up to this many times its positive ones, which
/// are then standby consumption at night.
const PRODUCTION_TO_STANDBY: f64 = 20.0;
/// A series is nearly always negative if it has this many negative numbers for each positive one.
pub(in crate::layout) const NEGATIVE_TO_POSITIVE: usize = 9;

/// Whether a column's positive numbers are fed in, if the layout says what its signs mean.
pub(super) fn stated_sign(table: &Candidate<'_>, column: usize) -> Option<bool> {
    let name = &table.names[column];
    let negative = table.given.negative_flow(name).map(|flow| flow == Flow::Drawn);
    negative.or(table.given.inverted.contains(name).then_some(true))
}

/// A column is drawn if its counterpart is fed in: `Electricity 1` beside `Electricity 1 Returned`,
/// `Lieferung` beside `Einspeisung`.
pub(super) fn infer_drawn(table: &Candidate<'_>, all: &mut [Series], notes: &mut Notes) {
    if all
        .iter()
        .any(|one| one.quantity.map(Quantity::flow) == Some(Flow::Drawn))
    {
        return;
    }

    let heading = |one: &Series| &table.headings[one.column];
    let is_exported =
        |one: &&Series| one.quantity == Some(Quantity::Exported) && !heading(one).is_ambiguous();
    let mut by_meter = BTreeMap::new();
    let mut by_topic = BTreeMap::new();
    for one in all.iter().filter(is_exported) {
        by_meter.entry(one.meter.clone()).or_insert(one.column);
        by_topic
            .entry((one.meter.clone(), heading(one).topic()))
            .or_insert(one.column);
    }

    for one in all.iter_mut().filter(|one| !one.is_listed) {
        let own = heading(one);
        let is_plain =
            own.flow().is_none() && (own.is_electricity() || own.is_energy()) && !own.has_other_unit;
        let counterpart = if own.is_ambiguous() {
            by_meter.get(&one.meter)
        } else if is_plain {
            by_topic.get(&(one.meter.clone(), own.subject()))
        } else {
            None
        };
        if let Some(other) = counterpart {
            one.flow = Some(Flow::Drawn);
            one.quantity = Some(Quantity::Imported);
            notes.decide(Assumption::inferred(
                table.point([one.column]),
                format!(
                    "{} is drawn, since {} is fed in",
                    table.name(one.column),
                    table.name(*other)
                ),
                Advice::layout("`columns`"),
            ));
        }
    }
}

/// A fed-in column with numbers of both signs is a balance: its sign says which way the energy flowed.
pub(in crate::layout) fn find_signs(table: &Candidate<'_>, series: &mut [Series], notes: &mut Notes) {
    for one in series.iter_mut().filter(|one| one.flow == Some(Flow::FedIn)) {
        if table.given.negative_flow(&table.names[one.column]).is_some()
            || !table.cells(one.column).any(has_minus)
        {
            continue;
        }

        let numbers = table.numbers(one.column);
        let sum = |sign: f64| {
            numbers
                .iter()
                .flatten()
                .map(|number| (number * sign).max(0.0))
                .sum::<f64>()
        };
        let positive = sum(1.0);
        let negative = sum(-1.0);
        if positive > 0.0 && negative > 0.0 {
            let is_positive =
                one.quantity != Some(Quantity::Made) || negative < PRODUCTION_TO_STANDBY * positive;
            one.positive_is_fed_in = Some(is_positive);
            if is_positive {
                notes.decide(negative_is_drawn(table, one, &numbers));
            }
        }
    }
}

/// A stated direction settles this, unless nearly all numbers would then flow the other way.
fn negative_is_drawn(table: &Candidate<'_>, one: &Series, numbers: &[Option<f64>]) -> Assumption {
    let what = format!("negative values of {} are drawn", table.name(one.column));
    let negative = numbers.iter().flatten().filter(|number| **number < 0.0).count();
    let positive = numbers.iter().flatten().filter(|number| **number > 0.0).count();

    if negative >= positive * NEGATIVE_TO_POSITIVE {
        let point = Point::Sign(table.names[one.column].clone());
        let advice = Advice::layout(r#"negative = "drawn" or "fed-in" in its entry of `columns`"#);
        return Assumption::inferred(point, what, advice);
    }
    Assumption::inferred(table.point([one.column]), what, Advice::layout("`columns`"))
        .because(Reason::Stated.only_if(one.is_flow_stated))
}
