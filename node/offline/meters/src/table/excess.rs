//! Compares readings that are left out, such as a counter's own rows, with the energy that is booked for their times.
//!
//! The two may be sampled at different moments, so only a difference that builds up over hours is a contradiction.

/// Momentary power may exceed the mean by this factor for any length of time.
const POWER_FACTOR: f64 = 1.5;
/// The same for two measurements of energy.
const ENERGY_FACTOR: f64 = 1.02;
/// The two may be apart by the energy of this many seconds at their peak.
const LAG_SECONDS: f64 = 7_200.0;
/// In watt-hours: a counter may show only whole kilowatt-hours.
const COUNTER_DIGIT: f64 = 1_000.0;
/// In watt-hours: an amount may be rounded to hundredths of a kilowatt-hour.
const ROUNDING: f64 = 5.0;

/// The watt-hours that a source has shown beyond the booked ones.
#[derive(Clone, Copy, Default)]
pub(super) struct Excess {
    sum: f64,
    /// How much of it a lag would explain.
    lag: f64,
}

impl Excess {
    /// Adds the watt-hours of an interval, and returns whether the booked energy may still contain the omitted.
    pub(super) fn add(&mut self, omitted: f64, booked: f64, seconds: i64, is_power: bool) -> bool {
        let factor = if is_power { POWER_FACTOR } else { ENERGY_FACTOR };
        self.sum += omitted - booked * factor - ROUNDING;
        self.lag = self.lag.max(omitted * (LAG_SECONDS / seconds as f64).max(1.0));
        if self.sum <= 0.0 {
            *self = Self::default();
        }
        self.sum <= self.lag + COUNTER_DIGIT
    }
}
