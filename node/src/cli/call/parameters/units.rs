//! Converts values such as `1.5kWh`, `20ct`, `last` and times into the numbers that the API takes. No I/O.
//!
//! A parameter's declared unit decides what it accepts. Plain numbers and `key:=JSON` are never changed, and
//! words are left to the node.

use formatting::quantity::{self, Quantity, QuantityError};
use protocol::input::Json;
use protocol::input::epochs::{DayEdge, dated};
use protocol::spec::{Param, Unit};
use protocol::{request, schema};
use session::epoch_clock::{EpochClock, LAST};

const EPOCH: &str = "an epoch's number, `last` for the last one that has ended, or a time such as 2026-12-01T12:00+01:00 (without an offset, in the cluster's time zone)";

fn quantity_of(unit: Unit) -> Option<Quantity> {
    match unit {
        Unit::Energy => Some(Quantity::Energy),
        Unit::AnnualEnergy => Some(Quantity::AnnualEnergy),
        Unit::Price => Some(Quantity::Price),
        _ => None,
    }
}

fn form(quantity: Quantity) -> String {
    format!(
        "{}; a plain number is in {}",
        quantity.form(),
        quantity.base_unit()
    )
}

/// The placeholder for a value of this unit in the help, and how to write such a value.
pub(in crate::cli::call) fn describe(unit: Unit) -> Option<(&'static str, String)> {
    match unit {
        Unit::Epoch => Some(("EPOCH", EPOCH.to_owned())),
        Unit::Price => Some(("PRICE", form(Quantity::Price))),
        _ => Some(("ENERGY", form(quantity_of(unit)?))),
    }
}

fn parse_epoch(clock: EpochClock, text: &str) -> Result<u64, String> {
    if text == LAST {
        return clock.last().ok_or_else(|| "no epoch has ended yet".to_owned());
    }
    // A date without a time would silently stand for only the day's first epoch.
    if !text.contains(':') {
        return Err(format!("expected {EPOCH}"));
    }
    let epoch = dated(clock.epoch_ms.cast_signed(), DayEdge::First)(&Json::Text(text.to_owned()));
    epoch
        .map(ledger::Epoch::get)
        .map_err(|_| format!("expected {EPOCH}"))
}

/// The declaration and the value of a `key=value` that the node wouldn't understand as it is.
fn convertible<'a>(action: &str, parameter: &'a str) -> Option<(&'static Param, &'a str)> {
    let (name, text) = parameter.split_once('=')?;
    let param = request::find(action)?
        .params
        .iter()
        .find(|param| param.name == name)?;
    let text = text.trim();
    let is_more_than_a_number = text.contains(|c: char| c.is_ascii_digit()) && text.parse::<f64>().is_err();
    let is_convertible = match param.unit? {
        Unit::Epoch if text == LAST => true,
        // The node reads these dates itself, because a day may stand for its end, or be in the request's time
        // zone.
        Unit::Epoch if [schema::DATED, schema::PERIOD_EDGE].contains(&param.schema) => false,
        Unit::Epoch if param.schema == schema::EPOCHS => text.contains(':'),
        _ => is_more_than_a_number,
    };
    is_convertible.then_some((param, text))
}

/// Whether [`convert`] needs a clock for this parameter.
pub(in crate::cli::call) fn needs_clock(action: &str, parameter: &str) -> bool {
    convertible(action, parameter).is_some_and(|(param, _)| param.unit == Some(Unit::Epoch))
}

/// The parameter's name, if its value is more than a plain number.
pub(in crate::cli::call) fn name_if_explicit(action: &str, parameter: &str) -> Option<&'static str> {
    convertible(action, parameter).map(|(param, _)| param.name)
}

/// Whether this parameter is the epoch `last`, whose number changes with time.
pub(in crate::cli::call) fn is_last_epoch(action: &str, parameter: &str) -> bool {
    convertible(action, parameter).is_some_and(|(_, text)| text == LAST)
}

/// Returns the parameter with its value in the API's unit.
pub(in crate::cli::call) fn convert(
    action: &str,
    parameter: &str,
    clock: Option<EpochClock>,
) -> Result<String, String> {
    let Some((param, text)) = convertible(action, parameter) else {
        return Ok(parameter.to_owned());
    };
    let name = param.name;
    if let (Some(Unit::Epoch), Some(clock)) = (param.unit, clock) {
        let epoch = parse_epoch(clock, text)?;
        return Ok(if param.schema == schema::EPOCHS {
            format!("{name}:=[{epoch}]")
        } else {
            format!("{name}={epoch}")
        });
    }

    let Some(quantity) = param.unit.and_then(quantity_of) else {
        return Ok(parameter.to_owned());
    };
    let value = match quantity {
        Quantity::Price => quantity::price(text),
        _ => quantity.parse(text),
    };
    match value {
        Ok(value) => Ok(format!("{name}={value}")),
        Err(QuantityError::Malformed(_)) => Err(format!("expected {}", form(quantity))),
        Err(error) => Err(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use phrases::{Says as _, phrase};
    use rand_xoshiro::SplitMix64;
    use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

    const SET: &str = "balancing.setSettlement";
    const ADD: &str = "contract.add";

    /// Converts as `call` does, in the last millisecond of epoch 100.
    fn converted(action: &str, parameter: &str) -> Result<String, String> {
        let clock = EpochClock {
            epoch_ms: 900_000,
            now: 101 * 900_000 - 1,
        };
        convert(action, parameter, needs_clock(action, parameter).then_some(clock))
    }

    #[test]
    fn units_and_times_become_the_numbers_of_the_api() {
        for (action, given, sent) in [
            (SET, "drawn=-1.5kWh", "drawn=-1500"),
            (SET, "drawn=1.0010 kWh", "drawn=1001"),
            (SET, "drawn=1,5\u{a0}kWh", "drawn=1500"),
            (SET, "drawn=7Wh", "drawn=7"),
            (ADD, "energy_total=2MWh", "energy_total=2000000"),
            (ADD, "price=20ct", "price=200000"),
            (ADD, "price=200EUR/MWh", "price=200000"),
            (ADD, "price=-8.29ct/kWh", "price=-82900"),
            ("demometer.populate24h", "kwha=3.5MWh", "kwha=3500"),
            (SET, "epoch=last", "epoch=99"),
            (ADD, "valid_from=last", "valid_from=99"),
            ("balancing.sealEpochs", "epochs=last", "epochs:=[99]"),
            (SET, "epoch=2016-06-06T00:14+02:00", "epoch=1627960"),
            (SET, "epoch=2016-06-06T00:00", "epoch=1627968"),
        ] {
            assert_eq!(converted(action, given), Ok(sent.to_owned()));
        }
    }

    #[test]
    fn everything_else_keeps_its_meaning() {
        for (action, given) in [
            (SET, "drawn=2.5"),
            (SET, "drawn=1e3"),
            (SET, "drawn:=\"1kWh\""),
            (SET, "epoch=20260101"),
            (SET, "label=1kWh"),
            (SET, "meterId=last"),
            (ADD, "priority=last"),
            (ADD, "load_max=null"),
            (ADD, "valid_until=2026-12-31"),
            ("balancing.bill", "to=2026-12-31T06:00"),
            ("metering.updateReading", "time=2026-12-31T06:00"),
            ("asset.upsert", "energy=5kWh"),
            ("no.such", "epoch=last"),
        ] {
            assert_eq!(converted(action, given), Ok(given.to_owned()));
        }
    }

    #[test]
    fn a_unit_that_does_not_fit_is_refused() {
        for (action, given, hint) in [
            (SET, "drawn=20ct", phrase!("an energy")),
            (SET, "drawn=2kW", phrase!("an energy")),
            (SET, "drawn=2mWh", phrase!("an energy")),
            (SET, "drawn=1,500kWh", "\"1500 kWh\""),
            (ADD, "price=120EUR", phrase!("a price")),
            (SET, "drawn=99999999999999999MWh", phrase!("an energy")),
            (SET, "drawn=0.0004kWh", phrase!("whole number of watt-hours")),
            (ADD, "price=1kWh", phrase!("a price")),
            (ADD, "price=20ct/MWh", phrase!("a price")),
            (SET, "epoch=2026-12-01", phrase!("a time")),
            (SET, "epoch=5kWh", "`last`"),
            (SET, "epoch=1969-01-01T00:00", "`last`"),
        ] {
            let why = converted(action, given).expect_err(given);
            assert!(why.says(hint), "{given}: {why}");
        }
    }

    #[test]
    fn random_text_is_refused_or_converted_to_its_value() {
        const PIECES: [&str; 10] = ["0", "1", "7", "25", ".", "-", "+", "e", "€", "k"];
        let (mut random, mut accepted) = (SplitMix64::seed_from_u64(1), 0);
        for length in (0..6).cycle().take(6_000) {
            let number: String = (0..length)
                .map(|_| PIECES[(random.next_u64() % 10) as usize])
                .collect();
            if let Ok(wh) = Quantity::Energy.parse(&format!("{number}kWh")) {
                let kwh: f64 = number.parse().expect("only numbers are accepted");
                assert!((kwh * 1000.0 - wh as f64).abs() < 0.01, "{number}");
                accepted += 1;
            }
        }
        assert!(accepted > 500, "{accepted}");
    }
}
