//! The energy of all values of an import, by which a user checks it.

use std::fmt;

use formatting::kwh;

/// The watt-hours of all meters.
#[derive(Debug, Default)]
pub struct Energy {
    drawn: i128,
    fed_in: i128,
}

impl Energy {
    /// Counts a value, which is negative if it was fed in.
    pub fn add(&mut self, drawn: i64) {
        self.drawn += i128::from(drawn.max(0));
        self.fed_in -= i128::from(drawn.min(0));
    }
}

impl fmt::Display for Energy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "In total, {} were drawn and {} fed in.",
            kwh(self.drawn),
            kwh(self.fed_in)
        )
    }
}
