//! Finds series that repeat or sum each other, which contradicts the guess that they add up.

use crate::heading::Heading;
use crate::layout::companion::accumulates;
use crate::layout::shape::Trend;

/// With more series than this, each is only compared with the sum of all others.
pub(super) const MOST_PAIRED: usize = 16;
/// The share of their energy by which two series may differ and still be the same.
const TOLERANCE: f64 = 0.005;

/// The sampled amounts of a column or a register, in order of time.
pub(in crate::layout) struct Curve {
    name: String,
    heading: Heading,
    /// Only those in its main direction, so that standby power hides no repetition.
    amounts: Vec<Option<f64>>,
    /// The value of their last digit.
    digit: f64,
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
        if trend.falls == 0 && trend.rises > 1 && trend.starts_above(20.0) {
            let steps = amounts.windows(2).map(|pair| Some(pair[1]? - pair[0]?));
            amounts = steps.chain([None]).collect();
        }
        Self {
            heading: Heading::read(&name),
            name,
            amounts,
            digit,
        }
    }

    fn sum(&self) -> f64 {
        self.amounts.iter().flatten().sum()
    }

    /// Whether it varies, and is the sum of `parts` in at least `fewest` rows.
    fn is_sum_of(&self, parts: &[&Self], fewest: usize) -> bool {
        let pair = |(row, own): (usize, &Option<f64>)| {
            own.zip(
                parts
                    .iter()
                    .filter_map(|part| part.amounts[row])
                    .reduce(|a, b| a + b),
            )
        };
        let pairs: Vec<(f64, f64)> = self
            .amounts
            .iter()
            .enumerate()
            .filter_map(pair)
            .filter(|pair| *pair != (0.0, 0.0))
            .collect();
        let energy: f64 = pairs.iter().map(|(own, _)| own).sum();
        let difference: f64 = pairs.iter().map(|(own, sum)| (own - sum).abs()).sum();
        let digit = parts.iter().map(|part| part.digit).fold(self.digit, f64::max);
        let rounding = (pairs.len() as f64 * digit / 2.0).min(energy / 20.0);
        pairs.len() >= fewest
            && pairs.iter().any(|pair| pair.0 != pairs[0].0)
            && difference <= energy * TOLERANCE + rounding
    }

    /// The finding if it repeats the sum or the mean of `other` in each row of a day or another period.
    pub(super) fn summarises(&self, other: &Self) -> Option<String> {
        let pairs: Vec<(f64, f64)> = self
            .amounts
            .iter()
            .zip(&other.amounts)
            .filter_map(|(own, other)| own.zip(*other))
            .collect();
        let periods = pairs.chunk_by(|a, b| a.0 == b.0).filter(|rows| rows[0].0 > 0.0);
        let is_summary = |rows: &&[(f64, f64)]| {
            let own = rows[0].0;
            let count = rows.len() as f64;
            let sum = rows.iter().map(|row| row.1).sum::<f64>();
            let is_near =
                |figure: f64| (own - figure).abs() <= figure * TOLERANCE + self.digit.min(figure / 20.0);
            // The sample may have only a part of a month, or several days with the same sum.
            rows.iter().any(|row| row.1 != rows[0].1)
                && (is_near(sum) || is_near(sum / count) || count >= 20.0 && own > 18.0 * sum / count)
        };
        let all: usize = periods.clone().map(<[_]>::len).sum();
        let summarised: usize = periods.filter(is_summary).map(<[_]>::len).sum();
        (summarised >= 4 && summarised * 2 > all)
            .then(|| format!("{} summarises {} over longer periods", self.name, other.name))
    }
}

/// Why these series can't all be taken. `fewest` rows with energy must show it. Equal series count only with `finds_repeats`.
pub(in crate::layout) fn contradiction(
    curves: &[Curve],
    fewest: usize,
    finds_repeats: bool,
) -> Option<String> {
    let mut curves: Vec<(f64, &Curve)> = curves
        .iter()
        .map(|curve| (curve.sum(), curve))
        .filter(|(sum, _)| *sum > 0.0)
        .collect();
    curves.sort_by(|a, b| b.0.total_cmp(&a.0));
    let curves: Vec<&Curve> = curves.into_iter().map(|(_, curve)| curve).collect();
    let (largest, others) = curves.split_first()?;
    if others.len() > 1 && largest.is_sum_of(others, fewest) {
        return Some(format!(
            "{} is the sum of {} and the others",
            largest.name, others[0].name
        ));
    }
    if curves.len() > MOST_PAIRED {
        return None;
    }
    let is_total = |one: &Curve| one.heading.is_total() || one.heading.is("mains");
    for (at, one) in curves.iter().enumerate() {
        for (next, other) in curves.iter().enumerate().skip(at + 1) {
            let name = &one.name;
            let other_name = &other.name;
            if one.heading.has_words_of(&other.heading) && name != other_name {
                return Some(format!(
                    "{name} and {other_name} have almost the same name, and may be the same energy"
                ));
            } else if one.heading.cuts_across(&other.heading) && one.heading.names_same_as(&other.heading) {
                return Some(format!(
                    "{name} and {other_name} overlap, since one is a tariff and the other a phase"
                ));
            } else if finds_repeats
                && !one.heading.is_sibling_of(&other.heading)
                && one.is_sum_of(&[other], fewest)
            {
                return Some(format!("{other_name} repeats {name}"));
            } else if accumulates(&one.amounts, &other.amounts, one.digit) {
                return Some(format!("{name} is the running total of {other_name}"));
            } else if let Some(finding) = one
                .summarises(other)
                .or_else(|| other.summarises(one))
                .filter(|_| !one.heading.is_sibling_of(&other.heading))
            {
                return Some(finding);
            } else if let Some(third) = curves[next + 1..]
                .iter()
                .find(|third| one.is_sum_of(&[other, third], fewest))
            {
                return Some(format!("{name} is the sum of {other_name} and {}", third.name));
            } else if is_total(one) && !is_total(other) {
                return Some(format!("{name} may contain {other_name}"));
            }
        }
    }
    None
}
