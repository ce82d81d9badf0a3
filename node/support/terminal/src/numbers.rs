//! Formats numbers for a terminal.

/// Formats an integer with a space every three digits: 1 234 567.
pub fn thousands(number: i128) -> String {
    formatting::grouped(number, ' ')
}

/// Formats watt-hours as whole kilowatt-hours, without the unit.
pub fn whole_kwh(watt_hours: i64) -> String {
    thousands((i128::from(watt_hours) + 500) / 1_000)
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
