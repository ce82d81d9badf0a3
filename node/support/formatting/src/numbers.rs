//! Formats numbers for the messages of commands.

use crate::{grouped, short_decimal};

/// Formats an integer with a space every three digits: 1 234 567.
pub fn thousands(number: i128) -> String {
    grouped(number, ' ')
}

/// Formats watt-hours as whole kilowatt-hours, without the unit.
pub fn whole_kwh(watt_hours: i64) -> String {
    thousands((i128::from(watt_hours) + 500) / 1_000)
}

/// Formats watt-hours as exact kilowatt-hours, with the unit.
pub fn kwh(watt_hours: impl Into<i128>) -> String {
    short_decimal(watt_hours, 3, 0) + " kWh"
}

/// Formats a price in millionths of the currency as cents, with the unit.
pub fn cents(millionths: i64) -> String {
    short_decimal(millionths, 4, 0) + " ct"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_grouped_in_threes() {
        let shown: Vec<String> = [0, 12, 999, 1_000, -1_234_567]
            .into_iter()
            .map(thousands)
            .collect();
        assert_eq!(shown, ["0", "12", "999", "1 000", "-1 234 567"]);
    }
}
