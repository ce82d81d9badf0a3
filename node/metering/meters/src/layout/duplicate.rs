//! Columns that count the same energy as another column: its power, its counter, its tariffs, its hourly
//! sums.

use std::ops::Range;

use super::candidate::Candidate;
use super::containment::{self, Containment, Relation};
use super::series::{Series, by_meter, is_name};
use super::shape::{LIKELY_COUNTER, POSSIBLE_COUNTER};
use super::{HOUR, Notes, suggest};
use crate::base::decision::Reason;
use crate::base::energy::Flow;
use crate::base::error::Error;
use crate::heading::rank::{Form, Measure, Rank};

/// A meter with more columns than this has them from a list of houses, and only those that name a quantity
/// are compared.
const MAX_COMPARED: usize = 48;
/// Two numbers agree if they differ by at most the first plus a typical one, divided by this.
const AGREEMENT_DIVISOR: f64 = 50.0;
/// Rounding changes a number by half of its last digit. The rest allows for the error of floating point.
const ROUNDING_IN_DIGITS: f64 = 0.51;
/// A column that rises like a counter is still taken for amounts if the counter beside it starts this many
/// times as high.
const READING_TO_AMOUNT: f64 = 50.0;
/// The ratios that a unit of power may have to one of energy: kW or W beside kWh, and kW beside Wh.
const UNIT_RATIOS: [f64; 3] = [1.0, 1e-3, 1e3];
/// Up to this many watts may be rounded to no energy.
const MAX_UNNOTICED_WATTS: f64 = 200.0;

/// The columns of a table without those that repeat others.
#[derive(Default)]
pub(super) struct Distinct {
    pub(super) series: Vec<Series>,
    /// Columns that are used where the one that they repeat has no value.
    pub(super) spares: Vec<Series>,
    /// A counter was dropped for the amounts beside it.
    pub(super) had_counter: bool,
}

/// Compares the columns of one meter.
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

    let mut result = Distinct::default();
    for mut series in by_meter(series).into_values() {
        if series.len() > MAX_COMPARED {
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
        if (2..=MAX_COMPARED).contains(&meter.series.len()) {
            meter.remove_counters();
            meter.remove_powers(all)?;
            meter.remove_by_obis();
            meter.remove_subtotals();
            meter.remove_parts();
        }
        meter.remove_remainders(all)?;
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
    let has_several_meters = || {
        let first = others().next().map(|one| &one.meter);
        others().all(|one| one.meter.is_some()) && others().any(|one| Some(&one.meter) != first)
    };
    if others().count() < 2 || !(others().all(|one| is_name(table, one)) || has_several_meters()) {
        return;
    }

    let totals: Vec<Series> = series.extract_if(.., |one| is_total(one)).collect();
    for total in totals {
        let is_comparable = series.iter().all(|one| one.is_power() == total.is_power())
            && !table.trend(total.column).is_clearly_a_counter();
        if is_comparable {
            let members = Vec::from_iter(&*series);
            notes.check(table, &[&total], Relation::WithinIfComplete, &members);
        }
        notes.skip(Reason::Known, table.name(total.column), "sum of other columns");
    }
}

/// Whether a power without a direction may be something else than the drawn amounts beside it, by its name or
/// its daily profile.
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

/// Whether nine in ten pairs of numbers agree, not counting zeros. Rounding explains a difference of `slack`.
pub(super) fn agree(pairs: impl Iterator<Item = (f64, f64)>, slack: f64) -> bool {
    let pairs: Vec<_> = pairs
        .filter(|(own, other)| *own != 0.0 || *other != 0.0)
        .collect();
    let mut sizes: Vec<f64> = pairs
        .iter()
        .map(|(own, other)| own.abs().min(other.abs()))
        .collect();
    sizes.sort_unstable_by(f64::total_cmp);
    // Unlike the maximum, the median is not moved by a row of sums or a wrong reading.
    let Some(median) = sizes.get(sizes.len().saturating_sub(1) / 2) else {
        return false;
    };

    let is_close = |(own, other): &&(f64, f64)| {
        (own - other).abs() <= (own.abs() + median) / AGREEMENT_DIVISOR + slack.min(median / 2.0)
    };
    pairs.iter().filter(is_close).count() * 10 >= pairs.len() * 9
}

/// Whether a column's heading names a counter, or its OBIS code does and its numbers bear that out.
fn is_named_counter(table: &Candidate<'_>, one: &Series) -> bool {
    let heading = &table.headings[one.column];
    let trend = table.trend(one.column);
    let is_coded = matches!(heading.obis_form, Some((Form::Counter, _)));
    heading.is_counter() || is_coded && trend.falls == 0 && trend.starts_above(LIKELY_COUNTER)
}

/// Whether a sampled row has a value of `energy`, and a `power` that is too high to be rounded to no energy.
fn has_noticeable_power(table: &Candidate<'_>, power: &Series, energy: &Series) -> bool {
    let Some(unit) = power.unit else {
        return false;
    };
    let mut rows = table
        .numbers(power.column)
        .into_iter()
        .zip(table.numbers(energy.column));
    rows.any(|(power, energy)| {
        energy.is_some() && power.is_some_and(|power| power * unit.scale() > MAX_UNNOTICED_WATTS)
    })
}

/// Whether `sums` has a value only in every few rows, which is the sum of `parts` from that row on, or up to
/// it.
fn are_subtotals(table: &Candidate<'_>, sums: &Series, parts: &Series) -> bool {
    let sum_cells = table.numbers_in(sums.column, 0..table.sample.head);
    let rows: Vec<usize> = (0..sum_cells.len())
        .filter(|row| sum_cells[*row].is_some())
        .collect();
    if rows.windows(2).any(|pair| pair[1] - pair[0] == 1) {
        return false;
    }
    if table.is_zero(sums.column) && table.is_zero(parts.column) && sums.label == parts.label {
        return true;
    }

    let part_cells = table.numbers_in(parts.column, 0..table.sample.head);
    let pair = |at: usize, span: Range<usize>| {
        let sum_of_parts: f64 = part_cells[span].iter().flatten().sum();
        (sum_cells[rows[at]].unwrap_or_default(), sum_of_parts)
    };
    let following = |at: usize| pair(at, rows[at]..rows.get(at + 1).copied().unwrap_or(sum_cells.len()));
    let preceding = |at: usize| {
        let start = at.checked_sub(1).map_or(0, |before| rows[before] + 1);
        pair(at, start..rows[at] + 1)
    };

    let slack = 2.0 * table.resolution(sums.column);
    agree((0..rows.len()).map(following), slack) || agree((0..rows.len()).map(preceding), slack)
}

/// Whether a column that is called a total may be that of `parts`. It may also be one device's own total, and
/// like devices agree as closely as a sum does with its parts.
fn may_be_sum(table: &Candidate<'_>, total: usize, parts: &[usize]) -> bool {
    let heading = &table.headings[total];
    let part_headings = Vec::from_iter(parts.iter().map(|part| &table.headings[*part]));
    if !heading.may_be_sum_of(&part_headings) {
        return false;
    }

    let parts_with_energy = Vec::from_iter(parts.iter().copied().filter(|part| !table.is_zero(*part)));
    let [only] = parts_with_energy[..] else {
        return true;
    };
    table.headings[only].is_part() || are_equal(table, total, only)
}

/// Whether two columns differ only by rounding, in all sampled rows in which both have a number.
fn are_equal(table: &Candidate<'_>, one: usize, other: usize) -> bool {
    let rounding = table.resolution(one).max(table.resolution(other)) * ROUNDING_IN_DIGITS;
    let rows = table.numbers(one).into_iter().zip(table.numbers(other));
    let mut pairs = rows.filter_map(|(own, other)| own.zip(other));
    pairs.all(|(own, other)| (own - other).abs() <= rounding)
}

impl Comparison<'_, '_> {
    /// The other columns that may count the same quantity.
    fn comparable(&self, one: &Series) -> Vec<&Series> {
        let is_comparable = |other: &&Series| match (one.quantity, other.quantity) {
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
            .filter(is_comparable)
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
    fn remove_counters(&mut self) {
        let table = self.table;
        for one in self.series.clone() {
            if one.is_listed || table.options.counter.is_some() || !is_named_counter(table, &one) {
                continue;
            }

            let first_reading = table.trend(one.column).first;
            let is_amount = |other: &&Series| {
                let trend = table.trend(other.column);
                let is_like_it = trend.falls == 0
                    && trend.starts_above(POSSIBLE_COUNTER)
                    && trend.first * READING_TO_AMOUNT > first_reading;
                let is_unused_tariff = table.is_zero(other.column) && table.headings[other.column].is_part();
                !(is_named_counter(table, other) || is_like_it || other.is_power() || is_unused_tariff)
            };
            let amounts: Vec<&Series> = self.comparable(&one).into_iter().filter(is_amount).collect();
            if let Some(of) = amounts.first().map(|other| other.column) {
                let check = Containment::new(table, &[&one], Relation::Growth, &amounts);
                self.notes.checks.push(check);
                self.remove(one.column, of, None);
                self.result.had_counter = true;
            }
        }
    }

    /// If the sample shows that `power` is the mean power of `energy`, the ratio of their units: 0.001 for W
    /// beside kWh.
    fn unit_ratio(&self, power: &Series, energy: &Series) -> Option<f64> {
        let digit = self.table.resolution(energy.column);
        let own = self.table.numbers(power.column);
        let other = self.table.numbers(energy.column);
        let pairs = || own.iter().zip(&other).filter_map(|(own, other)| own.zip(*other));
        UNIT_RATIOS.into_iter().find(|ratio: &f64| {
            let factor = HOUR as f64 / self.step as f64 / ratio;
            agree(pairs().map(|(own, other)| (own, other * factor)), digit * factor)
        })
    }

    /// What the rows must confirm if `power` is left out for the energy `of`.
    fn power_check(&self, power: &Series, of: &Series) -> Option<Containment> {
        let table = self.table;
        let mut taken = self.comparable(power);
        taken.retain(|other| !other.is_power() && other.column != of.column);

        if let Some(ratio) = self.unit_ratio(power, of).or((!power.is_power()).then_some(1.0)) {
            taken.retain(|other| other.flow != of.flow || table.headings[other.column].is_part());
            taken.insert(0, of);
            return Some(
                Containment::new(table, &[power], Relation::MeanPower, &taken).with_unit_ratio(ratio),
            );
        }

        taken.insert(0, of);
        // Beside both directions, a further power is that of a device behind the meter. Beside the energy of
        // days, it is a peak.
        let has = |flow| taken.iter().any(|other| other.flow == Some(flow));
        let is_other = has(Flow::Drawn) && has(Flow::FedIn) || self.step > HOUR;
        (!is_other).then(|| Containment::new(table, &[power], Relation::Roughly, &taken))
    }

    /// Whether `energy` may be the energy of the column `power`.
    fn is_energy_of(&self, power: &Series, energy: &Series) -> bool {
        let table = self.table;
        let heading = &table.headings[power.column];
        let energy_heading = &table.headings[energy.column];
        let is_proportional = || self.unit_ratio(power, energy).is_some();

        // Without a unit of power, both the heading and the numbers must show it.
        if !power.is_power() {
            let has_no_unit = heading.unit().is_none()
                && table
                    .listed(power.column)
                    .is_none_or(|values| values.unit.is_none());
            let are_zero = table.is_zero(power.column) && table.is_zero(energy.column);
            return has_no_unit
                && heading.is_power()
                && !energy_heading.is_power()
                && (are_zero || is_proportional());
        }

        let is_energy = energy
            .unit
            .map_or(energy.unit_column.is_some(), |unit| !unit.is_power());
        if !is_energy {
            return false;
        }
        // A layout may list the power of one load beside the energy of another.
        if power.is_listed {
            return is_proportional();
        }

        let is_other_house = is_name(table, power)
            && is_name(table, energy)
            && heading.subject() != energy_heading.subject()
            && !heading.subject().is_empty()
            && !heading.is_peak()
            && !heading.is_power()
            && !heading.is_part();
        !is_other_house && (!may_be_other_energy(table, power, energy) || is_proportional())
    }

    /// Power beside energy. Without a unit, the numbers tell: 1.648 kW beside 0.412 kWh in a quarter-hour.
    fn remove_powers(&mut self, all: &[Series]) -> Result<(), Error> {
        let table = self.table;
        let powers = self
            .series
            .iter()
            .filter(|one| one.is_power() && !table.headings[one.column].is_peak());
        let power_quantities: Vec<_> = powers.map(|one| one.quantity).collect();

        for one in self.series.clone() {
            let others = self.comparable(&one);
            let Some(of) = others
                .iter()
                .copied()
                .find(|other| self.is_energy_of(&one, other))
            else {
                continue;
            };
            if table.headings[one.column].is_peak() && one.is_power() {
                self.series.retain(|other| other.column != one.column);
                self.notes
                    .skip(Reason::Known, table.name(one.column), "peak power");
                continue;
            }

            let has_no_energy = |other: &&Series| other.is_power() || table.is_zero(other.column);
            if others.iter().all(has_no_energy) && has_noticeable_power(table, &one, of) {
                return Err(containment::has_more(table, one.column, of.column, all));
            }

            let is_whole =
                one.quantity.is_some() && one.quantity == of.quantity || self.unit_ratio(&one, of).is_some();
            let check = self.power_check(&one, of);
            if check.is_none() && !is_whole {
                self.series.retain(|other| other.column != one.column);
                let why = "power beside energy, not compared";
                self.notes.omit(table, one.column, Reason::Guessed, why);
                continue;
            }

            // Only a power of the whole quantity can fill the energy's gaps.
            let rivals = power_quantities
                .iter()
                .filter(|quantity| **quantity == one.quantity);
            let can_stand_in = one.is_power() && rivals.count() == 1 && is_whole;
            let rank = Rank {
                form: Form::Power,
                ..Rank::default()
            };
            self.remove(one.column, of.column, can_stand_in.then_some(rank));
            self.notes.checks.extend(check);
        }
        Ok(())
    }

    /// OBIS codes say it: tariff 0 is the total of tariffs 1 to 9, and `x.9.0` is the same energy as
    /// `x.29.0`.
    fn remove_by_obis(&mut self) {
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
            let others = self
                .comparable(&one)
                .into_iter()
                .filter(|other| other.flow == one.flow);
            let best = others
                .filter_map(|other| Some((rank(other)?, other.column)))
                .min();
            if let (Some(own), Some((best, of))) = (rank(&one), best)
                && best < own
            {
                // Readings can't fill gaps in amounts, nor amounts in readings.
                let can_stand_in = (own.form == Form::Counter) == (best.form == Form::Counter);
                if !can_stand_in && own.form == Form::Counter && table.trend(one.column).falls == 0 {
                    let check = Containment::new(table, &[&one], Relation::Growth, &self.comparable(&one));
                    self.notes.checks.push(check);
                }
                self.remove(one.column, of, can_stand_in.then_some(own));
            }
        }
    }

    /// Sums of hours or days, in a column that has a value only in every few rows.
    fn remove_subtotals(&mut self) {
        let table = self.table;
        let count = |column: usize| table.cells(column).count();
        for one in self.series.clone() {
            let is_summed = |other: &&Series| {
                count(other.column) >= 2 * count(one.column).max(1)
                    && (one.flow.is_none() || other.flow.is_none() || one.flow == other.flow)
                    && are_subtotals(table, &one, other)
            };
            if let Some(of) = self.series.iter().find(is_summed) {
                // A layout can't tell two columns with one heading apart, so listing that heading settles it.
                if !(one.is_listed && table.names[one.column] == table.names[of.column]) {
                    let sums = table.numbers_in(one.column, 0..table.sample.head);
                    let longest_gap = sums.split(Option::is_some).map(<[_]>::len).max().unwrap_or(0);
                    let period = longest_gap + 1;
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
    fn remove_parts(&mut self) {
        let table = self.table;
        for total in self.series.clone() {
            let heading = &table.headings[total.column];
            let is_same = |other: &&Series| {
                other.quantity == total.quantity
                    && other.flow == total.flow
                    && other.is_power() == total.is_power()
            };
            let parts: Vec<usize> = self
                .comparable(&total)
                .into_iter()
                .filter(is_same)
                .map(|other| other.column)
                .collect();
            let are_marked = parts.iter().all(|part| table.headings[*part].is_part());
            let is_in = self.series.iter().any(|one| one.column == total.column);
            if !is_in || parts.is_empty() || heading.is_part() || !(heading.is_total() || are_marked) {
                continue;
            }

            if !may_be_sum(table, total.column, &parts) {
                continue;
            }

            let numbers: Vec<_> = parts.iter().map(|part| table.numbers(*part)).collect();
            let sum = |row: usize| numbers.iter().filter_map(|part| part[row]).sum::<f64>();
            let totals = table.numbers(total.column).into_iter().enumerate();
            let pairs = totals.filter_map(|(row, total)| Some((total?, sum(row))));
            let adds_up = agree(pairs, table.resolution(total.column));

            // Counters of tariffs need not start at the same time as their total.
            let is_counter = table.trend(total.column).falls == 0;
            let are_tariff_counters = are_marked && parts.len() > 1 && !total.is_listed && is_counter;
            if !adds_up && !are_tariff_counters {
                continue;
            }

            if !adds_up {
                let parts = Vec::from_iter(self.series.iter().filter(|one| parts.contains(&one.column)));
                self.notes.check(table, &parts, Relation::Within, &[&total]);
            }
            let rank = Rank {
                form: total.form(),
                is_part: true,
                ..Rank::default()
            };
            for part in parts {
                self.remove(part, total.column, adds_up.then_some(rank));
            }
        }
    }

    /// What a community's member still drew from the grid is all that the meter counted only while nothing is
    /// shared.
    fn remove_remainders(&mut self, all: &[Series]) -> Result<(), Error> {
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
                let rank = Rank {
                    measure: Measure::Rest,
                    ..Rank::default()
                };
                self.remove(one.column, whole.column, Some(rank));
            } else if one.flow == Some(Flow::Drawn)
                && let Some(share) = table.columns().find(is_share)
            {
                let both = [one.column, share].map(|column| Series {
                    column,
                    ..one.clone()
                });
                let open: Vec<usize> = all.iter().map(|other| other.column).collect();
                let name = table.name(one.column);
                let finding = format!("{name} is only the part that the community did not cover");
                let advice = suggest::layout(table, &both, &open);
                return Err(table.ask(table.point([one.column, share]), finding, advice));
            }
        }
        Ok(())
    }
}
