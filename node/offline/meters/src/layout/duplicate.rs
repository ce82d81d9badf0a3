//! Columns that count the same energy as another column: its power, its counter, its tariffs, its hourly sums.

use std::collections::BTreeMap;

use super::candidate::Candidate;
use super::containment::{self, Containment, Relation};
use super::series::{Series, is_name};
use super::{Notes, suggest};
use crate::base::decision::Reason;
use crate::base::energy::Flow;
use crate::base::error::Error;
use crate::heading::rank::{Form, Measure, Rank};

/// A meter with more columns than this has them from a list of houses, and only those that name a quantity are compared.
const MOST_COMPARED: usize = 48;

/// The columns of a table without those that repeat others.
#[derive(Default)]
pub(super) struct Distinct {
    pub(super) series: Vec<Series>,
    /// Columns that are used where the one that they repeat has no value.
    pub(super) spares: Vec<Series>,
    /// A counter was dropped for the amounts beside it.
    pub(super) had_counter: bool,
}

struct Comparison<'a, 'b> {
    table: &'a Candidate<'b>,
    step: i64,
    notes: &'a mut Notes,
    /// The columns of one meter that are still in.
    series: Vec<Series>,
    result: &'a mut Distinct,
}

/// Removes the columns that repeat others. `all` are the table's columns that may be energy.
pub(super) fn remove(
    table: &Candidate<'_>,
    mut series: Vec<Series>,
    all: &[Series],
    step: i64,
    notes: &mut Notes,
) -> Result<Distinct, Error> {
    remove_grand_totals(table, &mut series, notes);
    let mut meters = BTreeMap::<Option<String>, Vec<Series>>::new();
    for one in series {
        meters.entry(one.meter.clone()).or_default().push(one);
    }
    let mut result = Distinct::default();
    for mut series in meters.into_values() {
        if series.len() > MOST_COMPARED {
            result
                .series
                .extend(series.extract_if(.., |one| one.quantity.is_none()));
        }
        let mut meter = Comparison {
            table,
            step,
            notes,
            series,
            result: &mut result,
        };
        if (2..=MOST_COMPARED).contains(&meter.series.len()) {
            meter.counters();
            meter.power(all)?;
            meter.obis();
            meter.subtotals();
            meter.parts();
        }
        meter.remainders(all)?;
        let Comparison { mut series, .. } = meter;
        result.series.append(&mut series);
    }
    result.series.sort_by_key(|one| one.column);
    Ok(result)
}

/// Drops `Total` beside the columns of several meters.
fn remove_grand_totals(table: &Candidate<'_>, series: &mut Vec<Series>, notes: &mut Notes) {
    let is_total =
        |one: &Series| table.headings[one.column].is_total() && one.meter.is_none() && !one.is_listed;
    let others = || series.iter().filter(|one| !is_total(one));
    if others().count() >= 2
        && (others().all(|one| is_name(table, one))
            || others().all(|one| one.meter.is_some())
                && others().any(|one| others().next().is_some_and(|first| first.meter != one.meter)))
    {
        let totals: Vec<Series> = series.extract_if(.., |one| is_total(one)).collect();
        for total in totals {
            if series.iter().all(|one| one.is_power() == total.is_power())
                && !table.trend(total.column, |_| true).is_clearly_a_counter()
            {
                let members = Vec::from_iter(&*series);
                notes.checks.push(Containment::new(
                    table,
                    &[&total],
                    Relation::WithinIfComplete,
                    &members,
                ));
            }
            notes.skip(Reason::Known, table.name(total.column), "sum of other columns");
        }
    }
}

/// Whether a power without a direction may be something else than the drawn amounts beside it, by its name or its daily profile.
fn may_be_other_energy(table: &Candidate<'_>, power: &Series, drawn: &Series) -> bool {
    let heading = &table.headings[power.column];
    let is_named =
        !(heading.subject().is_empty() || heading.is_power() || heading.is_part() || heading.is_amount());
    power.quantity.is_none()
        && power.flow != Some(Flow::Drawn)
        && drawn.flow == Some(Flow::Drawn)
        && !heading.is_peak()
        && !table.is_zero(power.column)
        && (is_named || table.is_diurnal(power.column) && !table.is_diurnal(drawn.column))
}

/// Whether most pairs of numbers agree, and not only in zeros. Rounding explains a difference of `slack`.
pub(super) fn agree(pairs: impl Iterator<Item = (f64, f64)>, slack: f64) -> bool {
    let pairs: Vec<_> = pairs.filter(|(a, b)| *a != 0.0 || *b != 0.0).collect();
    let mut sizes: Vec<f64> = pairs.iter().map(|(a, b)| a.abs().min(b.abs())).collect();
    sizes.sort_unstable_by(f64::total_cmp);
    // Unlike the maximum, the median is not moved by a row of sums or a wrong reading.
    let Some(median) = sizes.get(sizes.len().saturating_sub(1) / 2) else {
        return false;
    };
    let is_close =
        |(a, b): &&(f64, f64)| (a - b).abs() <= (a.abs() + median) / 50.0 + slack.min(median / 2.0);
    pairs.iter().filter(is_close).count() * 10 >= pairs.len() * 9
}

impl Comparison<'_, '_> {
    /// The other columns that may count the same quantity.
    fn peers(&self, one: &Series) -> Vec<&Series> {
        let is_peer = |other: &&Series| match (one.quantity, other.quantity) {
            _ if one.is_listed && other.is_listed => one.flow == other.flow,
            (Some(own), Some(other)) => own == other,
            (own, _) => {
                own.is_none()
                    || !is_name(self.table, other)
                    || self.table.headings[other.column].subject().is_empty()
            }
        };
        self.series
            .iter()
            .filter(|other| other.column != one.column)
            .filter(is_peer)
            .collect()
    }

    /// Removes a column that repeats column `of`. With a rank it is the fallback where that one has no value.
    fn remove(&mut self, column: usize, of: usize, spare: Option<Rank>) {
        let Some(at) = self.series.iter().position(|one| one.column == column) else {
            return;
        };
        let one = self.series.remove(at);
        match spare {
            Some(rank) => self.result.spares.push(Series {
                rank,
                spare_for: Some(of),
                ..one
            }),
            None => self.notes.counted_in(self.table, column, of),
        }
    }

    /// Counter readings beside the amounts that they grow by.
    fn counters(&mut self) {
        let table = self.table;
        let is_counter = |one: &Series| {
            let heading = &table.headings[one.column];
            let trend = table.trend(one.column, |_| true);
            let is_coded = matches!(heading.obis_form, Some((Form::Counter, _)))
                && trend.falls == 0
                && trend.starts_above(20.0);
            heading.is_counter() || is_coded
        };
        for one in self.series.clone() {
            if one.is_listed || table.options.counter.is_some() || !is_counter(&one) {
                continue;
            }
            let first = table.trend(one.column, |_| true).first;
            let is_amount = |other: &&Series| {
                let trend = table.trend(other.column, |_| true);
                let is_like_it = trend.falls == 0 && trend.starts_above(3.0) && trend.first * 50.0 > first;
                let is_unused_tariff = table.is_zero(other.column) && table.headings[other.column].is_part();
                !(is_counter(other) || is_like_it || other.is_power() || is_unused_tariff)
            };
            let amounts: Vec<&Series> = self.peers(&one).into_iter().filter(is_amount).collect();
            if let Some(of) = amounts.first().map(|other| other.column) {
                let check = Containment::new(table, &[&one], Relation::Growth, &amounts);
                self.notes.checks.push(check);
                self.remove(one.column, of, None);
                self.result.had_counter = true;
            }
        }
    }

    /// If the sample shows that `power` is the mean power of `energy`, the ratio of their units: 0.001 for W beside kWh.
    fn unit_ratio(&self, power: &Series, energy: &Series) -> Option<f64> {
        let digit = self.table.resolution(energy.column);
        let own = self.table.numbers(power.column);
        let other = self.table.numbers(energy.column);
        let pairs = || own.iter().zip(&other).filter_map(|(own, other)| own.zip(*other));
        [1.0, 1e-3, 1e3].into_iter().find(|ratio: &f64| {
            let factor = 3_600.0 / self.step as f64 / ratio;
            agree(pairs().map(|(own, other)| (own, other * factor)), digit * factor)
        })
    }

    /// What the rows must confirm if `power` is left out for the energy `of`.
    fn power_check(&self, power: &Series, of: &Series) -> Option<Containment> {
        let table = self.table;
        let mut taken = self.peers(power);
        taken.retain(|other| !other.is_power() && other.column != of.column);
        if let Some(ratio) = self.unit_ratio(power, of).or((!power.is_power()).then_some(1.0)) {
            taken.retain(|other| other.flow != of.flow || table.headings[other.column].is_part());
            taken.insert(0, of);
            return Some(
                Containment::new(table, &[power], Relation::MeanPower, &taken).with_unit_ratio(ratio),
            );
        }
        taken.insert(0, of);
        // Beside both directions, a further power is that of a device behind the meter. Beside the energy of days, it is a peak.
        let has = |flow| taken.iter().any(|other| other.flow == Some(flow));
        let is_other = has(Flow::Drawn) && has(Flow::FedIn) || self.step > 3_600;
        (!is_other).then(|| Containment::new(table, &[power], Relation::Roughly, &taken))
    }

    /// Power beside energy. Without a unit, the numbers tell: 1.648 kW beside 0.412 kWh in a quarter-hour.
    fn power(&mut self, all: &[Series]) -> Result<(), Error> {
        let table = self.table;
        let powers = self
            .series
            .iter()
            .filter(|one| one.is_power() && !table.headings[one.column].is_peak());
        let powers: Vec<_> = powers.map(|one| one.quantity).collect();
        for one in self.series.clone() {
            let heading = &table.headings[one.column];
            let is_proportional = |other: &Series| self.unit_ratio(&one, other).is_some();
            let is_energy_of_it = |other: &&Series| {
                let other_heading = &table.headings[other.column];
                if !one.is_power() {
                    let is_unstated = heading.unit().is_none()
                        && table.listed(one.column).is_none_or(|said| said.unit.is_none());
                    let are_zero = table.is_zero(one.column) && table.is_zero(other.column);
                    return is_unstated
                        && heading.is_power()
                        && !other_heading.is_power()
                        && (are_zero || is_proportional(other));
                }
                let is_other_house = is_name(table, &one)
                    && is_name(table, other)
                    && heading.subject() != other_heading.subject()
                    && !heading.subject().is_empty()
                    && !heading.is_peak()
                    && !heading.is_power()
                    && !heading.is_part();
                let is_energy = other
                    .unit
                    .map_or(other.unit_column.is_some(), |unit| !unit.is_power());
                is_energy
                    && if one.is_listed {
                        is_proportional(other)
                    } else {
                        !is_other_house
                            && (!may_be_other_energy(table, &one, other) || is_proportional(other))
                    }
            };
            let Some(of) = self.peers(&one).into_iter().find(is_energy_of_it) else {
                continue;
            };
            if heading.is_peak() && one.is_power() {
                self.series.retain(|other| other.column != one.column);
                self.notes
                    .skip(Reason::Known, table.name(one.column), "peak power");
                continue;
            }
            let is_idle = |other: &&Series| other.is_power() || table.is_zero(other.column);
            let is_contradicted = || {
                let mut pairs = table
                    .numbers(one.column)
                    .into_iter()
                    .zip(table.numbers(of.column));
                // Less than this many watts may be rounded to no energy.
                pairs.any(|(power, energy)| {
                    energy.is_some()
                        && power
                            .zip(one.unit)
                            .is_some_and(|(power, unit)| power * unit.scale() > 200.0)
                })
            };
            if self.peers(&one).iter().all(is_idle) && is_contradicted() {
                return Err(containment::has_more(table, one.column, of.column, all));
            }
            let is_only = powers
                .iter()
                .filter(|quantity| **quantity == one.quantity)
                .count()
                == 1;
            let is_whole = one.quantity.is_some() && one.quantity == of.quantity || is_proportional(of);
            let rank = Rank {
                form: Form::Power,
                ..Rank::default()
            };
            let check = self.power_check(&one, of);
            if check.is_none() && !is_whole {
                self.series.retain(|other| other.column != one.column);
                self.notes.omit(
                    table,
                    one.column,
                    Reason::Guessed,
                    "power beside energy, not compared",
                );
                continue;
            }
            self.remove(
                one.column,
                of.column,
                Some(rank).filter(|_| one.is_power() && is_only && is_whole),
            );
            self.notes.checks.extend(check);
        }
        Ok(())
    }

    /// OBIS codes say it: tariff 0 is the total of tariffs 1 to 9, and `x.9.0` is the same energy as `x.29.0`.
    fn obis(&mut self) {
        let table = self.table;
        let rank = |one: &Series| {
            let heading = &table.headings[one.column];
            let (form, is_part) = heading.obis_form?;
            let measure = if one.is_listed {
                Measure::Whole
            } else {
                heading.measure()
            };
            let form = if one.is_power() { Form::Power } else { form };
            Some(Rank {
                measure,
                form,
                is_part,
                ..Rank::default()
            })
        };
        for one in self.series.clone() {
            let peers = self
                .peers(&one)
                .into_iter()
                .filter(|other| other.flow == one.flow);
            let best = peers.filter_map(|other| Some((rank(other)?, other.column))).min();
            if let (Some(own), Some((best, of))) = (rank(&one), best)
                && best < own
            {
                let can_stand_in = (own.form == Form::Counter) == (best.form == Form::Counter);
                if !can_stand_in && own.form == Form::Counter && table.trend(one.column, |_| true).falls == 0
                {
                    let check = Containment::new(table, &[&one], Relation::Growth, &self.peers(&one));
                    self.notes.checks.push(check);
                }
                self.remove(one.column, of, can_stand_in.then_some(own));
            }
        }
    }

    /// Sums of hours or days, in a column that has a value only in every few rows.
    fn subtotals(&mut self) {
        let table = self.table;
        let head = |column: usize| table.numbers(column)[..table.sample.head].to_vec();
        let count = |column: usize| table.cells(column).count();
        for one in self.series.clone() {
            let is_summed = |other: &&Series| {
                let slack = 2.0 * table.resolution(one.column);
                let sums = head(one.column);
                let parts = head(other.column);
                let rows: Vec<usize> = (0..sums.len()).filter(|row| sums[*row].is_some()).collect();
                let is_sparse = rows.windows(2).all(|pair| pair[1] - pair[0] > 1);
                let sum = |rows: std::ops::Range<usize>| parts[rows].iter().flatten().sum::<f64>();
                let pair = |at: usize, span| (sums[rows[at]].unwrap_or_default(), sum(span));
                let following =
                    |at: usize| pair(at, rows[at]..rows.get(at + 1).copied().unwrap_or(sums.len()));
                let preceding = |at: usize| {
                    pair(
                        at,
                        at.checked_sub(1).map_or(0, |before| rows[before] + 1)..rows[at] + 1,
                    )
                };
                let are_zero =
                    table.is_zero(one.column) && table.is_zero(other.column) && one.label == other.label;
                is_sparse
                    && (are_zero
                        || agree((0..rows.len()).map(following), slack)
                        || agree((0..rows.len()).map(preceding), slack))
            };
            let denser = self
                .series
                .iter()
                .filter(|other| count(other.column) >= 2 * count(one.column).max(1));
            let mut denser =
                denser.filter(|other| one.flow.is_none() || other.flow.is_none() || one.flow == other.flow);
            if let Some(of) = denser.find(is_summed) {
                // A layout can't tell two columns with one heading apart, so listing that heading settles it.
                if !(one.is_listed && table.names[one.column] == table.names[of.column]) {
                    let sums = head(one.column);
                    let period = sums.split(Option::is_some).map(<[_]>::len).max().unwrap_or(0) + 1;
                    let check = Containment::new(table, &[&one], Relation::Subtotal(period), &[of]);
                    self.notes.checks.push(check.with_unit_ratio(1.0));
                }
                self.series.retain(|other| other.column != one.column);
                let what = format!("{} in column {}", table.name(one.column), one.column + 1);
                self.notes
                    .skip(Reason::Proved, what, "sums of shorter intervals that were taken");
            }
        }
    }

    /// Tariffs or phases beside their total.
    fn parts(&mut self) {
        let table = self.table;
        for total in self.series.clone() {
            let heading = &table.headings[total.column];
            let is_same = |other: &&Series| {
                other.quantity == total.quantity
                    && other.flow == total.flow
                    && other.is_power() == total.is_power()
            };
            let parts: Vec<usize> = self
                .peers(&total)
                .into_iter()
                .filter(is_same)
                .map(|other| other.column)
                .collect();
            let are_marked = parts.iter().all(|part| table.headings[*part].is_part());
            let is_in = self.series.iter().any(|one| one.column == total.column);
            if !is_in || parts.is_empty() || heading.is_part() || !(heading.is_total() || are_marked) {
                continue;
            }
            let numbers: Vec<_> = parts.iter().map(|part| table.numbers(*part)).collect();
            let sum = |row: usize| numbers.iter().filter_map(|part| part[row]).sum::<f64>();
            let totals = table.numbers(total.column).into_iter().enumerate();
            let pairs = totals.filter_map(|(row, total)| Some((total?, sum(row))));
            let adds_up = agree(pairs, table.resolution(total.column));
            // Counters of tariffs need not start at the same time as their total.
            let is_counter = table.trend(total.column, |_| true).falls == 0;
            if adds_up || are_marked && parts.len() > 1 && !total.is_listed && is_counter {
                let form = if total.is_power() {
                    Form::Power
                } else {
                    Form::Profile
                };
                let rank = Rank {
                    form,
                    is_part: true,
                    ..Rank::default()
                };
                if !adds_up {
                    let parts: Vec<&Series> = self
                        .series
                        .iter()
                        .filter(|one| parts.contains(&one.column))
                        .collect();
                    self.notes
                        .checks
                        .push(Containment::new(table, &parts, Relation::Within, &[&total]));
                }
                for part in parts {
                    self.remove(part, total.column, adds_up.then_some(rank));
                }
            }
        }
    }

    /// What a community's member still drew from the grid is all that the meter counted only while nothing is shared.
    fn remainders(&mut self, all: &[Series]) -> Result<(), Error> {
        let table = self.table;
        let is_rest = |one: &Series| table.headings[one.column].measure() == Measure::Rest && !one.is_listed;
        for one in self.series.clone().into_iter().filter(is_rest) {
            let whole = self
                .series
                .iter()
                .find(|other| other.flow == one.flow && !is_rest(other));
            let is_share = |column: &usize| {
                table.headings[*column].is_community_share()
                    && table.is_numeric(*column)
                    && !table.is_zero(*column)
            };
            if let Some(whole) = whole {
                self.remove(
                    one.column,
                    whole.column,
                    Some(Rank {
                        measure: Measure::Rest,
                        ..Rank::default()
                    }),
                );
            } else if let Some(share) = (0..table.names.len())
                .find(is_share)
                .filter(|_| one.flow == Some(Flow::Drawn))
            {
                let both = [one.column, share].map(|column| Series {
                    column,
                    ..one.clone()
                });
                let open: Vec<usize> = all.iter().map(|other| other.column).collect();
                return Err(Error::ask(
                    table.point([one.column, share]),
                    format!(
                        "line {}: {} is only the part that the community did not cover",
                        table.line,
                        table.name(one.column)
                    ),
                    suggest::layout(table, &both, &open),
                ));
            }
        }
        Ok(())
    }
}
