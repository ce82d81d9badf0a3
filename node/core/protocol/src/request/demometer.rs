//! The `demometer` service: a fictional household.

use super::common::METER;
use crate::response::books::metering;

request! {
    /// Books the last 24 hours of a fictional household, 96 readings of 15 minutes, into those epochs in
    /// which the meter has reported nothing yet.
    Populate24h = "demometer.populate24h" [Write] -> Vec<metering::DemoReading>;
    required {
        meter_id: String = METER,
    }
    optional {
        kwha: i64 = ("kwha", ENERGY in AnnualEnergy, "kWh per year; default 3500"),
    }
}
