//! The `settlement` service: the tariff calculator.

use crate::response::books::metering;

request! {
    /// Splits a consumption over a period into the tariffs `virtual_1` (06:00 to 22:00 UTC) and `virtual_2`
    /// (the night), with its CO2 at 380 g/kWh. Books nothing.
    Retrieve = "settlement.retrieve" [Local] -> metering::Tariffs;
    required {
        consumption: i64 = ("consumption", SETTLED in Energy, "in Wh"),
        start_time: u64 = ("startTime", MILLISECONDS in Time, "in milliseconds since 1970"),
        end_time: u64 = ("endTime", MILLISECONDS in Time, "in milliseconds since 1970, after startTime"),
    }
}
