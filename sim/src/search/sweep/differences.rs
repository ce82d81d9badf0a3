//! Paired differences between points that differ in one setting.
//!
//! Two runs with the same day and seed share their weather and their bids. Subtracting them before averaging
//! removes that common variation, which the intervals of the two means would both contain.

use std::collections::BTreeMap;

use super::grid::{Axis, Coordinate};
use super::results::{self, Sample, Table};
use super::statistics::Estimate;
use crate::community::tables::{Column, Row, cell};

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
        // By the values of the other settings: the samples so far.
        let mut groups: BTreeMap<Row, Vec<&Sample>> = BTreeMap::new();
        for sample in samples {
            let mut others = sample.settings();
            others.remove(axis);
            let earlier = groups.entry(others).or_default();
            let baselines = match earlier[..] {
                [first, .., previous] => vec![first, previous],
                _ => earlier.clone(),
            };
            earlier.push(sample);

            pairs.extend(baselines.into_iter().map(|baseline| Pair {
                sample,
                baseline,
                setting: baseline.point.coordinates().swap_remove(axis),
            }));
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

    /// The rows of differences.csv.
    pub(super) fn rows(&self) -> Vec<Row> {
        let mut key = self.sample.settings();
        let (column, value) = results::setting(&self.setting);
        key.extend([cell("setting", column), cell("baseline", value)]);

        // The variants of a study have the same members, so all points have the same figures.
        let mut rows = Vec::new();
        for (mut figure, baseline) in self.sample.figures().into_iter().zip(self.baseline.figures()) {
            figure.values = subtract(&figure.values, &baseline.values);
            rows.extend(self.sample.summarize(key.clone(), &figure));
        }
        rows
    }
}

/// Returns the terminal's table of the pairs that differ along an axis, if there are any.
pub(super) fn columns(pairs: &[Pair], axis: Axis) -> Option<Vec<Column>> {
    let pairs = Vec::from_iter(pairs.iter().filter(|pair| pair.setting.axis == axis));
    let costs = &pairs.first()?.sample.runs[0].costs;
    let has_auction = pairs
        .iter()
        .any(|pair| pair.sample.has_auction() || pair.baseline.has_auction());

    let mut columns = results::setting_columns(pairs.iter().map(|pair| pair.sample.point));
    let baselines = pairs.iter().map(|pair| pair.setting.argument.clone());
    let varied = columns.iter().rposition(|column| column.name == axis.option())?;
    columns.insert(varied + 1, Column::new("", "minus", baselines));

    let mut table = Table {
        columns,
        costs,
        estimates: &|figure| pairs.iter().map(|pair| pair.estimate(figure)).collect(),
    };
    if costs.market.is_some() {
        table.add_welfare();
    } else {
        table.add_bills(true);
    }
    table.add_trade(has_auction);
    table.add_unserved();
    Some(table.columns)
}
