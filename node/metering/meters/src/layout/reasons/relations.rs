//! Finds series that repeat or sum each other, which contradicts the guess that they add up.

use std::collections::{BTreeMap, BTreeSet};

use crate::heading::Heading;
use crate::layout::companion::accumulates;
use crate::layout::shape::{LIKELY_COUNTER, Trend};

/// With more series than this, each is only compared with the sum of all others. A caller must not add up more
/// just because no contradiction was found.
pub(in crate::layout) const MAX_PAIRED: usize = 16;
/// The share of their energy by which two series may differ and still be the same.
const TOLERANCE: f64 = 0.005;
/// The share of its parts' energy that a total may lack, as an inverter's output does.
const MAX_LOSS: f64 = 0.1;
/// Rounding explains at most one part in this many of the energy, however coarse the numbers are.
const ROUNDING_DIVISOR: f64 = 20.0;
/// A figure that repeats over this many rows, and is more than this many times their mean, is taken for the
/// sum of a period that the sample has only in part.
const MIN_ROWS_OF_PARTIAL_PERIOD: f64 = 20.0;
const PARTIAL_SUM_TO_MEAN: f64 = 18.0;
/// A column of sums or means must fit at least this many rows.
const MIN_SUMMARISED_ROWS: usize = 4;

/// Whether two equal series contradict each other.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::layout) enum Repeats {
    Allowed,
    Contradict,
}

/// A curve's amount in one row, and what it is compared with.
struct Pair {
    own: f64,
    other: f64,
}

/// The sampled amounts of a column or a register, in order of time.
pub(in crate::layout) struct Curve {
    name: String,
    heading: Heading,
    /// Only those in its main direction, so that standby power hides no repetition.
    amounts: Vec<Option<f64>>,
    /// The value of their last digit.
    digit: f64,
    /// The amounts are the steps between readings.
    is_counter: bool,
}

impl Curve {
    pub(in crate::layout) fn new(name: String, mut amounts: Vec<Option<f64>>, digit: f64) -> Self {
        let sign = amounts.iter().flatten().sum::<f64>().signum();
        let mut trend = Trend::default();
        for amount in amounts.iter_mut().flatten() {
            *amount = (*amount * sign).max(0.0);
            trend.add(*amount);
        }

        // Counters are compared by what they add.
        let is_counter = trend.falls == 0 && trend.rises > 1 && trend.starts_above(LIKELY_COUNTER);
        if is_counter {
            let steps = amounts.windows(2).map(|pair| Some(pair[1]? - pair[0]?));
            amounts = steps.chain([None]).collect();
        }
        Self {
            heading: Heading::read(&name),
            name,
            amounts,
            digit,
            is_counter,
        }
    }

    /// The sum of `parts`, which have the same rows, as a curve without a name.
    fn total(parts: &[&Self]) -> Self {
        let rows = parts.first().map_or(0, |part| part.amounts.len());

        // The counter of an unused tariff stands still, so it wasn't recognised and still has its readings.
        let is_counter = parts.iter().any(|part| part.is_counter);
        let mut parts = parts.to_vec();
        parts.retain(|part| part.is_counter == is_counter);

        Self {
            name: String::new(),
            heading: Heading::default(),
            amounts: (0..rows).map(|row| Self::sum_in_row(&parts, row)).collect(),
            digit: parts.iter().map(|part| part.digit).sum(),
            is_counter,
        }
    }

    fn sum_in_row(parts: &[&Self], row: usize) -> Option<f64> {
        let amounts = parts.iter().filter_map(|part| part.amounts[row]);
        amounts.reduce(|sum, amount| sum + amount)
    }

    fn sum(&self) -> f64 {
        self.amounts.iter().flatten().sum()
    }

    /// Whether it varies, and is the sum of `parts` in at least `min_rows` rows.
    fn is_sum_of(&self, parts: &[&Self], min_rows: usize) -> bool {
        let pair = |(row, own): (usize, &Option<f64>)| {
            let other = Self::sum_in_row(parts, row)?;
            Some(Pair { own: (*own)?, other })
        };
        let pairs = self.amounts.iter().enumerate().filter_map(pair);
        let pairs: Vec<Pair> = pairs
            .filter(|pair| pair.own != 0.0 || pair.other != 0.0)
            .collect();

        let energy: f64 = pairs.iter().map(|pair| pair.own).sum();
        let difference: f64 = pairs.iter().map(|pair| (pair.own - pair.other).abs()).sum();
        let digit = parts.iter().map(|part| part.digit).fold(self.digit, f64::max);
        let rounding = (pairs.len() as f64 * digit / 2.0).min(energy / ROUNDING_DIVISOR);
        pairs.len() >= min_rows
            && pairs.iter().any(|pair| pair.own != pairs[0].own)
            && difference <= energy * TOLERANCE + rounding
    }

    /// Whether it is the sum of `parts`, and its heading allows that.
    fn repeats_parts(&self, parts: &[&Self], min_rows: usize) -> bool {
        let headings = Vec::from_iter(parts.iter().map(|part| &part.heading));
        if !self.heading.may_be_sum_of(&headings) {
            return false;
        }

        // A single column that agrees with it may be a like device, unless that is a phase or a tariff.
        let has_several_parts = parts.iter().filter(|part| part.sum() > 0.0).count() > 1;
        let are_marked = headings.iter().all(|heading| heading.is_part());
        (has_several_parts || are_marked) && self.is_sum_of(parts, min_rows)
    }

    /// The finding if it repeats the sum or the mean of `other` in each row of a day or another period.
    pub(super) fn summarises(&self, other: &Self) -> Option<String> {
        let rows = self.amounts.iter().zip(&other.amounts);
        let pairs = rows.filter_map(|(own, other)| own.zip(*other));
        let pairs: Vec<Pair> = pairs.map(|(own, other)| Pair { own, other }).collect();
        let periods = pairs
            .chunk_by(|row, next| row.own == next.own)
            .filter(|rows| rows[0].own > 0.0);

        let is_summary = |rows: &&[Pair]| {
            let own = rows[0].own;
            let count = rows.len() as f64;
            let sum = rows.iter().map(|row| row.other).sum::<f64>();
            let is_near = |figure: f64| {
                (own - figure).abs() <= figure * TOLERANCE + self.digit.min(figure / ROUNDING_DIVISOR)
            };
            // The sample may have only a part of a month, or several days with the same sum.
            let is_far_above = count >= MIN_ROWS_OF_PARTIAL_PERIOD && own > PARTIAL_SUM_TO_MEAN * sum / count;
            let varies = rows.iter().any(|row| row.other != rows[0].other);
            varies && (is_near(sum) || is_near(sum / count) || is_far_above)
        };

        let all: usize = periods.clone().map(<[_]>::len).sum();
        let summarised: usize = periods.filter(is_summary).map(<[_]>::len).sum();
        (summarised >= MIN_SUMMARISED_ROWS && summarised * 2 > all)
            .then(|| format!("{} summarises {} over longer periods", self.name, other.name))
    }

    /// Why it can't be added to `other`, which has no more energy. The `smaller` curves come after both.
    fn conflict(&self, other: &Self, smaller: &[&Self], min_rows: usize, repeats: Repeats) -> Option<String> {
        let name = &self.name;
        let other_name = &other.name;
        if self.heading.has_words_of(&other.heading) && name != other_name {
            return Some(format!(
                "{name} and {other_name} have almost the same name, and may be the same energy"
            ));
        }
        if self.heading.cuts_across(&other.heading) && self.heading.names_same_as(&other.heading) {
            return Some(format!(
                "{name} and {other_name} overlap, since one is a tariff and the other a phase"
            ));
        }

        let are_siblings = self.heading.is_sibling_of(&other.heading);
        if repeats == Repeats::Contradict && !are_siblings && self.is_sum_of(&[other], min_rows) {
            return Some(format!("{other_name} repeats {name}"));
        }
        if accumulates(&self.amounts, &other.amounts, self.digit) {
            return Some(format!("{name} is the running total of {other_name}"));
        }
        if !are_siblings && let Some(finding) = self.summarises(other).or_else(|| other.summarises(self)) {
            return Some(finding);
        }
        if let Some(third) = smaller
            .iter()
            .find(|third| self.is_sum_of(&[other, third], min_rows))
        {
            return Some(format!("{name} is the sum of {other_name} and {}", third.name));
        }

        let is_total = |curve: &Self| curve.heading.is_total() || curve.heading.is("mains");
        (is_total(self) && !is_total(other)).then(|| format!("{name} may contain {other_name}"))
    }
}

/// Curves whose headings differ only in one number, phase or tariff.
struct Family<'a> {
    /// What their headings number.
    kind: &'a str,
    indices: Vec<usize>,
    curves: Vec<&'a Curve>,
    total: Curve,
}

impl<'a> Family<'a> {
    fn all_among(curves: &'a [Curve]) -> Vec<Self> {
        let mut by_pattern = BTreeMap::<_, Vec<usize>>::new();
        for (index, curve) in curves.iter().enumerate() {
            for pattern in curve.heading.patterns() {
                by_pattern.entry(pattern).or_default().push(index);
            }
        }
        by_pattern.retain(|_, indices| indices.len() > 1);

        let mut families = Vec::new();
        for (pattern, indices) in by_pattern {
            let members = Vec::from_iter(indices.iter().map(|index| &curves[*index]));
            families.push(Self {
                kind: pattern.kind,
                indices,
                total: Curve::total(&members),
                curves: members,
            });
        }
        families.sort_by_key(|family| family.indices[0]);
        families
    }

    /// Whether both divide the same energy, as a meter's tariffs and its phases do. Families of one kind may
    /// agree because they belong to like devices.
    fn repeats(&self, other: &Self, min_rows: usize) -> bool {
        let are_apart = self.indices.iter().all(|index| !other.indices.contains(index));
        self.kind != other.kind && are_apart && self.total.is_sum_of(&[&other.total], min_rows)
    }
}

/// Whether no row has energy in more than one curve, as with tariffs.
pub(super) fn take_turns(curves: &[Curve]) -> bool {
    let rows = curves.first().map_or(0, |curve| curve.amounts.len());
    let has_energy = |curve: &Curve, row: usize| curve.amounts[row].is_some_and(|amount| amount > 0.0);
    (0..rows).all(|row| curves.iter().filter(|curve| has_energy(curve, row)).count() <= 1)
}

/// Whether one of these generators has enough energy to be the total of some others.
pub(super) fn may_be_nested(curves: &[Curve]) -> bool {
    let mut energies = Vec::from_iter(curves.iter().map(Curve::sum).filter(|energy| *energy > 0.0));
    energies.sort_by(f64::total_cmp);
    match energies[..] {
        [smallest, second, .., largest] => largest >= (smallest + second) * (1.0 - MAX_LOSS),
        _ => false,
    }
}

/// Finds the curves and the families that are the sum of other curves, and returns the indices of each. The
/// parts are all other curves, or a family such as one inverter's phases. Other subsets aren't tried, because
/// some of them would agree by chance.
pub(super) fn sums_among(curves: &[Curve], min_rows: usize) -> BTreeSet<Vec<usize>> {
    let families = Family::all_among(curves);

    let mut sums = BTreeSet::new();
    for (at, family) in families.iter().enumerate() {
        let outsiders = (0..curves.len()).filter(|index| !family.indices.contains(index));
        let totals = outsiders.filter(|index| curves[*index].repeats_parts(&family.curves, min_rows));
        sums.extend(totals.map(|index| vec![index]));

        let mut later = families[at + 1..].iter();
        if later.any(|other| family.repeats(other, min_rows)) {
            sums.insert(family.indices.clone());
        }
    }

    let energies = curves.iter().map(Curve::sum).enumerate();
    if let Some((largest, _)) = energies.max_by(|(_, one), (_, other)| one.total_cmp(other)) {
        let others = Vec::from_iter(curves[..largest].iter().chain(&curves[largest + 1..]));
        if curves[largest].repeats_parts(&others, min_rows) {
            sums.insert(vec![largest]);
        }
    }
    sums
}

/// Why these series can't all be taken. At least `min_rows` rows with energy must show it.
pub(in crate::layout) fn contradiction(
    curves: &[Curve],
    min_rows: usize,
    repeats: Repeats,
) -> Option<String> {
    // A sum is larger than its parts, so each curve is compared only with those after it.
    let mut by_energy: Vec<(f64, &Curve)> = curves.iter().map(|curve| (curve.sum(), curve)).collect();
    by_energy.retain(|(energy, _)| *energy > 0.0);
    by_energy.sort_by(|(one, _), (other, _)| other.total_cmp(one));
    let curves: Vec<&Curve> = by_energy.into_iter().map(|(_, curve)| curve).collect();

    let (largest, others) = curves.split_first()?;
    if others.len() > 1 && largest.is_sum_of(others, min_rows) {
        return Some(format!(
            "{} is the sum of {} and the others",
            largest.name, others[0].name
        ));
    }
    if curves.len() > MAX_PAIRED {
        return None;
    }

    for (at, one) in curves.iter().enumerate() {
        for (next, other) in curves.iter().enumerate().skip(at + 1) {
            if let Some(finding) = one.conflict(other, &curves[next + 1..], min_rows, repeats) {
                return Some(finding);
            }
        }
    }
    None
}
