//! Draws meter values, and writes them as the parameters of settlements.

use checkers::history::Reported;
use serde_json::{Value, json};

use super::community::Member;
use crate::support::rng::{PerMillion, Rng};

/// The largest amount that one settlement may have, in Wh or in g.
pub(super) const MAX_AMOUNT: u64 = 1 << 40;

/// A value of the meter with a random amount.
pub(super) fn draw_value(rng: &mut Rng, meter: &Member, epoch: u64, label: String) -> Reported {
    Reported {
        meter: meter.id.clone(),
        epoch,
        consumption: amount(rng, meter.produces),
        label,
    }
}

/// The parameters of a settlement, with a random amount of CO2.
pub(super) fn settlement(rng: &mut Rng, value: &Reported) -> Value {
    let consumption = amount_json(value.consumption, &value.label);
    json!({
        "meterId": value.meter, "epoch": value.epoch, "consumption": consumption, "label": value.label, "co2eq": co2(rng),
    })
}

pub(super) fn settlement_without_co2(value: &Reported) -> Value {
    json!({"meterId": value.meter, "epoch": value.epoch, "consumption": value.consumption, "label": value.label})
}

/// An amount as a client writes it: occasionally as a fraction that rounds to `amount`, with halves rounding
/// away from zero.
fn amount_json(amount: i64, label: &str) -> Value {
    // Derive the choice from the label, because a random draw would change the rest of the seed's run.
    let hash = label
        .bytes()
        .fold(7u64, |sum, byte| sum.wrapping_mul(31) + u64::from(byte));
    let fraction = match hash % 24 {
        0 => 0.4,
        1 => -0.4,
        2 if amount > 0 => -0.5,
        2 if amount < 0 => 0.5,
        _ => return json!(amount),
    };

    #[expect(clippy::cast_precision_loss, reason = "at most 2^40, whose halves are exact")]
    let exact = amount as f64;
    json!(exact + fraction)
}

/// Draws an amount in Wh. Most are small and divide unevenly, which exposes rounding errors. Some are as
/// large as allowed.
pub(super) fn amount(rng: &mut Rng, produces: bool) -> i64 {
    let max = *rng.pick(&[8, 40, 40, 300, 300, 300, 3_000, 3_000, 3_000, MAX_AMOUNT]);
    let amount = i64::try_from(rng.within(0..=max)).unwrap_or(0);
    let is_usual_direction = !rng.chance(PerMillion::percent(10));
    if produces == is_usual_direction {
        amount
    } else {
        -amount
    }
}

/// Draws grams of CO2. The intensity varies from hour to hour, and is negative if CO2 is captured. Some
/// amounts are so large that floating point would round them.
pub(super) fn co2(rng: &mut Rng) -> i64 {
    let max = if rng.chance(PerMillion::percent(10)) {
        MAX_AMOUNT
    } else {
        450
    };
    let grams = i64::try_from(rng.within(0..=max)).unwrap_or(0) - 50;
    if rng.chance(PerMillion::percent(20)) {
        -grams
    } else {
        grams
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fractional_amounts_round_to_the_intended_value() {
        let mut halves = 0;
        for n in 0..500 {
            for amount in [0, 1, -1, 2, -7, 1 << 40, -(1 << 40)] {
                let text = amount_json(amount, &format!("c1-{n}")).to_string();
                halves += usize::from(text.ends_with(".5"));
                assert_eq!(ledger::base::units::round_decimal(&text), Ok(amount), "{text}");
            }
        }
        assert!(halves > 20, "{halves}");
    }
}
