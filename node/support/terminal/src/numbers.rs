//! Formats tables and their numbers for a terminal.

pub(in crate::cli) use proofs::table::render;

/// Formats an integer with a space every three digits: 1 234 567.
pub(in crate::cli) fn thousands(number: i128) -> String {
    formatting::grouped(number, ' ')
}

/// Formats watt-hours as whole kilowatt-hours, without the unit.
pub(in crate::cli) fn whole_kwh(watt_hours: i64) -> String {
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
