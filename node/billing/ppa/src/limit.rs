//! Reads the limit of an epoch, which is an energy or a power. No I/O.

use formatting::quantity::{self, Quantity, QuantityError};

use crate::Error;

const HOUR_MS: i128 = 3_600_000;

/// The most that a PPA delivers in an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// An energy.
    WattHours(i64),
    /// A mean power.
    Watts(i64),
}

impl Limit {
    /// Reads a figure with its unit, such as `5kWh` or `10kW`.
    pub fn parse(text: &str) -> Result<Limit, Error> {
        match Quantity::Power.parse(text) {
            Ok(watts @ 0..) => Ok(Limit::Watts(watts)),
            Err(QuantityError::Malformed(_)) => quantity::energy(text)
                .map(Limit::WattHours)
                .map_err(Error::NeitherEnergyNorPower),
            Ok(_) | Err(QuantityError::Fractional(_)) => Err(Error::InvalidPower),
            Err(doubt) => Err(Error::DoubtfulLimit(doubt)),
        }
    }

    /// The limit in watt-hours. A power is rounded down, so that it is never exceeded.
    pub fn per_epoch(self, epoch_ms: u64) -> Result<i64, Error> {
        let watts = match self {
            Limit::WattHours(energy) => return Ok(energy),
            Limit::Watts(watts) => watts,
        };

        match i64::try_from(i128::from(watts) * i128::from(epoch_ms) / HOUR_MS) {
            Ok(0) if watts > 0 => Err(Error::PowerTooSmall { watts }),
            Ok(energy) => Ok(energy),
            Err(_) => Err(Error::PowerTooLarge),
        }
    }
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::SplitMix64;
    use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

    use super::*;
    use formatting::quantity::price;

    #[test]
    fn a_price_is_the_same_in_every_unit() {
        for text in [
            "12ct",
            "12ct/kWh",
            "12,0ct",
            "12,000 ct",
            "12.0CT",
            "12Ct/KWH",
            "0,120EUR/kWh",
            "120EUR/MWh",
            "120.000 gbp/MWh",
            "0.12USD/kWh",
        ] {
            assert_eq!(price(text), Ok(120_000), "{text}");
        }
        assert_eq!(["12,5ct", "12.5CT"].map(price), [Ok(125_000), Ok(125_000)]);
        for text in [
            "120",
            "120EUR",
            "120EUR/mWh",
            "120ct/MWh",
            "1,200EUR/MWh",
            "1.200,5EUR/MWh",
            "1,2,5ct",
            "0.0001EUR/MWh",
            "EUR/MWh",
        ] {
            assert!(price(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_power_depends_on_the_length_of_an_epoch() {
        for (text, minutes, energy) in [
            ("10kW", 15, Some(2500)),
            ("10kW", 60, Some(10_000)),
            ("20kW", 5, Some(1666)),
            ("1.5 MW", 30, Some(750_000)),
            ("10kWh", 15, Some(10_000)),
            ("0kW", 15, Some(0)),
            ("3W", 15, None),
            ("-1kW", 15, None),
            ("1mW", 15, None),
        ] {
            let limit = Limit::parse(text).ok();
            assert_eq!(
                limit.and_then(|limit| limit.per_epoch(minutes * 60_000).ok()),
                energy,
                "{text}"
            );
        }
    }

    #[test]
    fn random_text_is_refused_or_read_as_its_value() {
        const PIECES: [&str; 10] = ["0", "1", "7", "25", ".", "-", ",", "e", "€", " "];
        let mut random = SplitMix64::seed_from_u64(1);
        let mut accepted = 0;
        for length in (0..6).cycle().take(3_000) {
            let number: String = (0..length)
                .map(|_| PIECES[(random.next_u64() % 10) as usize])
                .collect();
            let power = Limit::parse(&format!("{number}kW")).ok();
            let Ok(millionths) = price(&format!("{number}EUR/MWh")) else {
                assert_eq!(power, None, "{number}");
                continue;
            };

            let value: f64 = number
                .trim()
                .replace(',', ".")
                .parse()
                .expect("only numbers are accepted");
            assert!((value * 1000.0 - millionths as f64).abs() < 0.01, "{number}");
            assert_eq!(power, (millionths >= 0).then_some(Limit::Watts(millionths)));
            accepted += 1;
        }
        assert!(accepted > 250, "{accepted}");
    }
}
