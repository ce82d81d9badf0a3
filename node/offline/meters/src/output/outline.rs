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
    /// `None` if a question came before that was decided.
    pub(crate) is_taken: Option<bool>,
    pub(crate) total: Total,
}

/// Adds up a column's numbers without their signs.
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
    pub(crate) sum: f64,
    pub(crate) range: Option<(f64, f64)>,
}

impl Total {
    pub(crate) fn add(&mut self, cell: &str) {
        let (text, _) = split_unit(cell);
        if let Some(number) = Decimal::parse(text, self.mark.unwrap_or_else(|| DecimalMark::in_cell(text))) {
            let number = number.lossy().abs();
            let (least, most) = self.range.unwrap_or((number, number));
            self.range = Some((least.min(number), most.max(number)));
            self.count += 1;
            self.sum += number;
        }
    }

    pub(crate) fn watt_hours(&self) -> Option<f64> {
        let (unit, (least, most)) = (self.unit?, self.range.unwrap_or_default());
        let amount = match (unit.is_power(), self.is_counter) {
            (true, _) => self.sum * self.step? as f64 / 3_600.0,
            (false, true) => most - least,
            (false, false) => self.sum,
        };
        Some(amount * unit.scale())
    }

    pub(crate) fn describe(&self) -> String {
        let (least, most) = self.range.unwrap_or_default();
        let figure = match self.watt_hours() {
            Some(energy) if self.is_counter => format!("{} as a counter", kilowatt_hours(energy)),
            Some(energy) => kilowatt_hours(energy),
            None => format!("numbers from {least} to {most} that add up to {:.3}", self.sum),
        };
        match self.is_partial {
            true => format!("{figure} in the first {} rows", self.count),
            false => figure,
        }
    }
}
