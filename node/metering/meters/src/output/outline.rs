//! What a draft layout, or a warning, says about a column that may be energy.

use crate::base::decision::kilowatt_hours;
use crate::base::number::{Decimal, DecimalMark, split_unit};
use crate::base::unit::Unit;
use crate::options::Values;

#[derive(Clone, Debug, Default)]
pub(crate) struct Outline {
    pub(crate) name: String,
    pub(crate) meter: Option<String>,
    /// Its entry in a layout. It has a direction only if that is certain.
    pub(crate) entry: Values,
    pub(crate) has_unit: bool,
    /// Whether it is certain that its numbers are, or aren't, a counter's readings.
    pub(crate) has_form: bool,
    /// Whether they may be.
    pub(crate) may_be_counter: bool,
    /// Whether it measures something else, so that a draft only names it.
    pub(crate) is_measurement: bool,
    /// `None` if a question came before that was decided.
    pub(crate) is_taken: Option<bool>,
    pub(crate) total: Total,
}

/// Adds up a column's numbers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Total {
    pub(crate) column: usize,
    pub(crate) mark: Option<DecimalMark>,
    pub(crate) unit: Option<Unit>,
    /// The seconds between rows, if that is regular.
    pub(crate) step: Option<i64>,
    pub(crate) is_counter: bool,
    /// Whether the table goes on beyond the rows that were added.
    pub(crate) is_partial: bool,
    pub(crate) count: u64,
    /// The sums of the positive and of the negative numbers, both without a sign.
    pub(crate) sums: [f64; 2],
    pub(crate) range: Option<(f64, f64)>,
}

impl Total {
    pub(crate) fn add(&mut self, cell: &str) {
        let (text, _) = split_unit(cell);
        if let Some(number) = Decimal::parse(text, self.mark.unwrap_or_else(|| DecimalMark::in_cell(text))) {
            let number = number.lossy();
            self.widen((number, number));
            self.count += 1;
            self.sums[usize::from(number < 0.0)] += number.abs();
        }
    }

    /// Adds the same column of another table.
    pub(crate) fn merge(&mut self, other: &Self) {
        // The range of two tables' counters may be no energy.
        if let Some(range) = other.range.filter(|_| !self.is_counter) {
            self.widen(range);
        }
        self.sums = [0, 1].map(|side| self.sums[side] + other.sums[side]);
    }

    fn widen(&mut self, (low, high): (f64, f64)) {
        let (min, max) = self.range.unwrap_or((low, high));
        self.range = Some((min.min(low), max.max(high)));
    }

    /// The watt-hours that a sum of its numbers stands for.
    fn energy(&self, sum: f64) -> Option<f64> {
        let unit = self.unit?;
        let hours = if unit.is_power() {
            self.step? as f64 / 3_600.0
        } else {
            1.0
        };
        Some(sum * hours * unit.scale())
    }

    /// In both directions together.
    pub(crate) fn watt_hours(&self) -> Option<f64> {
        let (min, max) = self.range.unwrap_or_default();
        self.energy(if self.is_counter {
            max - min
        } else {
            self.sums[0] + self.sums[1]
        })
    }

    pub(crate) fn describe(&self) -> String {
        let (min, max) = self.range.unwrap_or_default();
        let [positive, negative] = self.sums;
        let range = format!("numbers from {min} to {max}");
        let figure = match (self.watt_hours(), self.energy(negative)) {
            (Some(energy), _) if self.is_counter && min < 0.0 => {
                format!("{} as a counter, in {range}", kilowatt_hours(energy))
            }
            (Some(energy), _) if self.is_counter => format!("{} as a counter", kilowatt_hours(energy)),
            (Some(energy), Some(below)) if min < 0.0 => {
                let [above, below] = [energy - below, -below].map(kilowatt_hours);
                if max > 0.0 {
                    format!("{above} and {below}, in {range}")
                } else {
                    format!("{below}, in {range}")
                }
            }
            (Some(energy), _) => kilowatt_hours(energy),
            (None, _) => format!("{range} that add up to {:.3}", positive - negative),
        };
        if self.is_partial {
            format!("{figure} in the first {} rows", self.count)
        } else {
            figure
        }
    }
}
