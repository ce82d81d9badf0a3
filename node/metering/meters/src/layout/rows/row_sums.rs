//! Gives the reason for adding up a meter's registers, or for leaving one out as a part of another.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Reason, Strict};
use crate::base::energy::{Flow, Unit};
use crate::base::error::Error;
use crate::heading::Heading;
use crate::layout::Notes;
use crate::layout::candidate::Candidate;
use crate::layout::descriptors::Descriptors;
use crate::layout::reasons::relations::{self, Curve, MAX_PAIRED, Repeats};
use crate::layout::registers::{Registers, RowMeaning, RowType};
use crate::layout::suggest::{self, quoted};

/// Registers with fewer sampled values may agree by chance.
const MIN_ROWS: usize = 12;

/// A type of row in a sum.
#[derive(Clone, Copy)]
struct Member<'a> {
    row: &'a RowType,
    /// It is a register with its own direction and no tariff or phase, so strict reading must accept the sum.
    is_strict: bool,
}

/// Reviews the `types` of row, whose numbers are in `column`. `default_flow` is the direction of those that
/// name none.
pub(super) fn review(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    registers: &Registers,
    types: &BTreeSet<RowType>,
    default_flow: Option<Flow>,
    column: usize,
    notes: &mut Notes,
) -> Result<(), Error> {
    // Rows with different labels add up if they have the same meter, direction, rank and kind of unit.
    let powers = power_types(table, descriptors);
    let mut sums = BTreeMap::<_, BTreeMap<String, Member<'_>>>::new();
    for row in types {
        let Ok(RowMeaning::Energy {
            flow,
            is_stated: false,
            rank,
            unit,
            label,
        }) = registers.counts(row)
        else {
            continue;
        };

        let is_part = Heading::read(&label).is_part();
        if rank.is_part && !is_part {
            notes.decide(Assumption::guess(
                Point::Registers(vec![row.name()]),
                format!("{label} is counted in the rows of the total"),
            ));
        }
        if let Some(direction) = flow.or(default_flow)
            && !label.is_empty()
        {
            let is_power = unit.is_some_and(Unit::is_power) || powers.contains(row);
            let is_strict = flow.is_some() && !is_part && !row.register.is_empty();
            sums.entry((&row.meter, direction == Flow::Drawn, rank, is_power))
                .or_default()
                .insert(label, Member { row, is_strict });
        }
    }

    sums.retain(|_, sum| sum.len() > 1);
    let mut sampled = None;
    for sum in sums.values() {
        let headings: Vec<Heading> = sum.keys().map(|label| Heading::read(label)).collect();
        if headings
            .iter()
            .all(|one| one.is_part() && !one.cuts_across(&headings[0]))
        {
            notes.settle(Reason::Known, "which values add up");
            continue;
        }

        let mut members: Vec<Member<'_>> = sum.values().copied().collect();
        members.sort_by_key(|member| !member.is_strict);
        let rows: Vec<&RowType> = members.iter().map(|member| member.row).collect();
        let finding = if rows.len() > MAX_PAIRED {
            Some(format!(
                "nothing shows whether the {} registers of a meter add up",
                rows.len()
            ))
        } else {
            let sampled = sampled.get_or_insert_with(|| Sampled::of(table, descriptors, column));
            relations::contradiction(&sampled.curves(table, &rows), MIN_ROWS, Repeats::Contradict)
        };
        if let Some(finding) = finding {
            let advice = suggest::registers(&rows.iter().map(|row| (row.name(), None)).collect());
            let point = Point::Registers(rows.iter().map(|row| row.name()).collect());
            return Err(table.ask(point, finding, advice));
        }

        for Member { row, is_strict } in &members[1..] {
            let first = rows[0].name();
            let name = row.name();
            let option = Advice::layout(format!("registers = {{ {} = \"ignore\" }}", quoted(&name)));
            let what = format!("{first} and {name} add up");
            let strict = if *is_strict && first != name {
                Strict::NeedsKnownLayout
            } else {
                Strict::Passes
            };
            notes.decide(
                Assumption::inferred(Point::Registers(vec![first, name]), what, option).strict(strict),
            );
        }
    }
    Ok(())
}

/// The sampled numbers of a column by their type of row, each with the index of its row.
struct Sampled(BTreeMap<RowType, Vec<(usize, Option<f64>)>>);

impl Sampled {
    fn of(table: &Candidate<'_>, descriptors: &Descriptors, column: usize) -> Self {
        let mut by_type = BTreeMap::<_, Vec<_>>::new();
        for (index, (row, number)) in table.sample.rows.iter().zip(table.numbers(column)).enumerate() {
            by_type
                .entry(RowType::of(descriptors, row))
                .or_default()
                .push((index, number));
        }
        Self(by_type)
    }

    /// The numbers of these types of row, aligned by time.
    fn curves(&self, table: &Candidate<'_>, types: &[&RowType]) -> Vec<Curve> {
        let mut by_time = BTreeMap::new();
        for (at, row) in types.iter().enumerate() {
            for (index, number) in self.0.get(*row).into_iter().flatten() {
                if let Some(time) = table.times.get(*index) {
                    by_time.entry(time).or_insert_with(|| vec![None; types.len()])[at] = *number;
                }
            }
        }

        let curve = |(at, row): (usize, &&RowType)| {
            Curve::new(
                row.name(),
                by_time.values().map(|numbers| numbers[at]).collect(),
                0.0,
            )
        };
        types.iter().enumerate().map(curve).collect()
    }
}

/// The types whose sampled rows all have a unit of power in the table's only column of units.
fn power_types(table: &Candidate<'_>, descriptors: &Descriptors) -> BTreeSet<RowType> {
    let Some(column) = descriptors.only_unit() else {
        return BTreeSet::new();
    };
    let mut units = table.texts(column);
    units.retain(|text| Heading::read(text).unit().is_some_and(Unit::is_power));

    let mut power = BTreeSet::new();
    let mut other = BTreeSet::new();
    if !units.is_empty() {
        for row in &table.sample.rows {
            let is_power = row.get(column).is_some_and(|unit| units.contains(unit.trim()));
            let types = if is_power { &mut power } else { &mut other };
            types.insert(RowType::of(descriptors, row));
        }
    }
    power.retain(|row| !other.contains(row));
    power
}
