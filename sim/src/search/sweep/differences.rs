//! Paired differences between points that differ in one setting.
//!
//! Two runs with the same day and seed share their weather and their bids. Subtracting them before averaging
//! removes that common variation, which the intervals of the two means would both contain.

use std::collections::BTreeMap;
use std::io;

use super::grid::{Axis, Coordinate};
use super::results::{self, Sample};
use super::statistics::Estimate;
use crate::community::tables::{self, Column, Row, cell};

/// A point, and the one that is subtracted from it.
pub(super) struct Pair<'a> {
    sample: &'a Sample<'a>,
    baseline: &'a Sample<'a>,
    /// The baseline's value of the setting in which they differ.
    setting: Coordinate,
}

/// Compares each value of a setting with the first and with the previous one. Comparing all would need
/// quadratic space.
pub(super) fn pairs<'a>(samples: &'a [Sample<'a>]) -> Vec<Pair<'a>> {
    let mut pairs = Vec::new();
    for axis in 0..samples[0].point.coordinates().len() {
        // By the values of the other settings: the first and the latest sample.
        let mut earlier = BTreeMap::new();
        for (n, sample) in samples.iter().enumerate() {
            let mut others = sample.settings();
            others.remove(axis);
            let (first, latest) = earlier.entry(others).or_insert((n, n));
            let mut baselines = vec![*first, std::mem::replace(latest, n)];
            baselines.dedup();
            pairs.extend(
                baselines
                    .into_iter()
                    .filter(|other| *other != n)
                    .map(|other| Pair {
                        sample,
                        baseline: &samples[other],
                        setting: samples[other].point.coordinates().swap_remove(axis),
                    }),
            );
        }
    }
    pairs
}

fn subtract(values: &[Option<f64>], baseline: &[Option<f64>]) -> Vec<Option<f64>> {
    let pairs = values.iter().zip(baseline);
    pairs
        .map(|(value, baseline)| Some((*value)? - (*baseline)?))
        .collect()
}

impl Pair<'_> {
    /// Estimates the mean difference in a column of sweep.csv.
    fn estimate(&self, column: &str) -> Option<Estimate> {
        let differences = subtract(&self.sample.column(column), &self.baseline.column(column));
        self.sample.estimate_of(&differences)
    }

    fn rows(&self) -> Vec<Row> {
        let mut key = self.sample.settings();
        let (column, value) = results::setting(&self.setting);
        key.extend([cell("setting", column), cell("baseline", value)]);
        // The variants of a study have the same members, so all points have the same figures.
        let figures = self.sample.figures().into_iter().zip(self.baseline.figures());
        let rows = figures.filter_map(|(mut figure, baseline)| {
            figure.values = subtract(&figure.values, &baseline.values);
            self.sample.summarize(key.clone(), &figure)
        });
        rows.collect()
    }
}

/// Returns differences.csv, which is empty without pairs.
pub(super) fn csv(pairs: &[Pair]) -> io::Result<Vec<u8>> {
    tables::csv(pairs.iter().flat_map(Pair::rows))
}

/// Returns the terminal's table of the pairs that differ along an axis, if there are any.
pub(super) fn columns(pairs: &[Pair], axis: Axis) -> Option<Vec<Column>> {
    let pairs = Vec::from_iter(pairs.iter().filter(|pair| pair.setting.axis == axis));
    let costs = &pairs.first()?.sample.runs[0].costs;
    let mut columns = results::setting_columns(&Vec::from_iter(pairs.iter().map(|pair| pair.sample.point)));
    let baselines = pairs.iter().map(|pair| pair.setting.argument.clone());
    let varied = columns.iter().rposition(|(_, name, _)| *name == axis.option())?;
    columns.insert(varied + 1, (String::new(), "minus", baselines.collect()));
    let figures = match costs.market {
        Some(_) => [
            ("welfare", "fault-free", "fault_free_welfare"),
            ("welfare", "lost", "lost_welfare"),
        ],
        None => [
            ("bills", "corrected", "corrected"),
            ("bills", "changed for good", "changed_for_good"),
        ],
    };
    for (group, name, figure) in figures {
        let estimates = pairs.iter().map(|pair| pair.estimate(figure));
        columns.push(results::money_column(group, name, &costs.currency, estimates));
    }
    let has_auction = pairs
        .iter()
        .any(|pair| pair.sample.has_auction() || pair.baseline.has_auction());
    columns.extend(results::trade_columns(&costs.currency, has_auction, |figure| {
        pairs.iter().map(|pair| pair.estimate(figure)).collect()
    }));
    for (name, figure) in results::UNSERVED
        .into_iter()
        .filter(|_| costs.has_unserved_column())
    {
        let cells = pairs.iter().map(|pair| {
            pair.estimate(figure).map_or("unknown".to_owned(), |estimate| {
                results::fixed(estimate.mean / 1e3, 2)
            })
        });
        columns.push(("unserved, kWh".to_owned(), name, cells.collect()));
    }
    Some(columns)
}
