//! Warnings about the numbers of a write: those that look like other units, a missing price, and an epoch far
//! ahead. No I/O.
//!
//! Programs rely on what plain numbers mean, so none is refused.

use ledger::base::units::round_decimal;
use protocol::spec::{Spec, Unit};
use serde_json::Value;

use crate::cli::support::epoch_clock::EpochClock;

/// The energies that limit a contract or an order. Below [`SMALL_LIMIT_WH`], they were probably meant in
/// kilowatt-hours.
const LIMITS: [&str; 4] = ["energy", "load_max", "energy_total", "max_energy"];
const SMALL_LIMIT_WH: f64 = 100.0;
/// The same for a measured value. A household does use a few dozen watt-hours in a quarter-hour.
const SMALL_VALUE_WH: f64 = 10.0;
/// A tenth of a cent per kWh.
const SMALL_PRICE: f64 = 1_000.0;
const YEAR_MS: u64 = 365 * 86_400_000;

/// Why a number was probably meant in another unit.
#[derive(Clone, Copy, PartialEq)]
enum Doubt {
    RoundedToZero,
    Rounded,
    SmallEnergy,
    SmallPrice,
}

impl Doubt {
    const ALL: [Doubt; 4] = [
        Self::RoundedToZero,
        Self::Rounded,
        Self::SmallEnergy,
        Self::SmallPrice,
    ];

    fn of(name: &str, unit: Unit, value: f64) -> Option<Doubt> {
        let small_energy = if LIMITS.contains(&name) {
            SMALL_LIMIT_WH
        } else {
            SMALL_VALUE_WH
        };
        match unit {
            _ if value == 0.0 => None,
            Unit::Energy if value.abs() < 0.5 => Some(Self::RoundedToZero),
            Unit::Energy if value.fract() != 0.0 => Some(Self::Rounded),
            Unit::Energy if value.abs() < small_energy => Some(Self::SmallEnergy),
            Unit::Price if value.abs() < SMALL_PRICE => Some(Self::SmallPrice),
            _ => None,
        }
    }

    /// The warning for a parameter on the command line.
    fn of_one(self, name: &str, value: f64) -> String {
        let whole = round_decimal(&value.to_string()).unwrap_or_default();
        let for_kwh = format!("For kilowatt-hours, write {name}={value}kWh");
        let meaning = match self {
            Self::RoundedToZero | Self::Rounded => {
                format!("was rounded to {whole} Wh, because energy is counted in whole watt-hours. {for_kwh}")
            }
            Self::SmallEnergy => format!("is {whole} Wh, because a plain number is in watt-hours. {for_kwh}"),
            Self::SmallPrice => format!(
                "is {} per kWh, because a plain number is in millionths of the currency. For cents, write {name}={value}ct",
                formatting::decimal(whole.into(), 6)
            ),
        };
        format!("warning: {name}={value} {meaning}")
    }

    /// What is wrong with values in a list, which can't have units.
    fn of_many(self) -> &'static str {
        match self {
            Self::RoundedToZero => "was rounded to 0, because energy is counted in whole watt-hours",
            Self::Rounded => "was rounded, because energy is counted in whole watt-hours",
            Self::SmallEnergy => "is very small, because energy is counted in watt-hours",
            Self::SmallPrice => {
                "is less than a tenth of a cent, because prices are in millionths of the currency per kWh"
            }
        }
    }
}

/// Nodes also take a number as a string.
fn number(value: &Value) -> Option<f64> {
    match value {
        Value::String(text) => text.trim().parse().ok(),
        value => value.as_f64(),
    }
}

/// The warnings about energies and prices, except for the parameters in `explicit`, which had a unit.
pub(super) fn other_units(spec: &Spec, items: &[Value], explicit: &[&str]) -> Vec<String> {
    let plain = spec.params.iter().filter(|param| !explicit.contains(&param.name));
    let fields = Vec::from_iter(plain.filter_map(|param| Some((param.name, param.unit?))));
    let list = spec.body.is_list().then_some("items");
    let mut warnings = check(&Vec::from_iter(items), &fields, list);
    if spec.declares("orders") {
        let orders = items
            .iter()
            .filter_map(|item| item["orders"].as_array())
            .flatten();
        let fields = [("energy", Unit::Energy), ("price", Unit::Price)];
        warnings.extend(check(&Vec::from_iter(orders), &fields, Some("orders")));
    }
    warnings
}

/// One warning for each field and kind of doubt. `list` is what the objects are called, unless there is a
/// single one.
fn check(objects: &[&Value], fields: &[(&str, Unit)], list: Option<&str>) -> Vec<String> {
    let mut warnings = Vec::new();
    for &(name, unit) in fields {
        let values = Vec::from_iter(objects.iter().filter_map(|object| number(&object[name])));
        for doubt in Doubt::ALL {
            let is_doubted = |value: &&f64| Doubt::of(name, unit, **value) == Some(doubt);
            let Some(&first) = values.iter().find(is_doubted) else {
                continue;
            };
            let count = values.iter().filter(is_doubted).count();
            warnings.extend(match list {
                None => Some(doubt.of_one(name, first)),
                // Small values are normal among larger ones.
                Some(_) if doubt == Doubt::SmallEnergy && count < values.len() => None,
                Some(noun) => Some(format!(
                    "warning: in {count} of {} {noun}, {name} {}. The first had {first}",
                    objects.len(),
                    doubt.of_many()
                )),
            });
        }
    }
    warnings
}

/// The warning about new contracts that don't state their price.
pub(super) fn missing_price(spec: &Spec, items: &[Value]) -> Option<String> {
    let is_contract = spec.declares("partnerId") && spec.declares("price");
    let count = items.iter().filter(|item| item["price"].is_null()).count();
    (is_contract && count > 0).then(|| if spec.body.is_list() {
format!(
            "warning: {count} of {} contracts have no price, so their energy is free",
            items.len()
        )
} else {
"warning: the contract has no price, so its energy is free. If you didn't mean that, cancel it, and make another with a \
                  price such as price=20ct"
            .to_owned()
})
}

/// The latest epoch that the write names by number, with its parameter. A contract may well end years from
/// now.
pub(super) fn latest_epoch(spec: &Spec, items: &[Value]) -> Option<(u64, &'static str)> {
    let params = spec.params.iter();
    let params = params.filter(|param| param.unit == Some(Unit::Epoch) && param.name != "valid_until");
    let epoch = |value: &Value| value.as_u64().or_else(|| value.as_str()?.trim().parse().ok());
    let latest = |name: &'static str| {
        let values = items.iter().flat_map(|item| match &item[name] {
            Value::Array(values) => &values[..],
            value => std::slice::from_ref(value),
        });
        Some((values.filter_map(epoch).max()?, name))
    };
    params.filter_map(|param| latest(param.name)).max()
}

/// The warning about an epoch that begins a year or more from now.
pub(super) fn years_ahead((epoch, name): (u64, &str), clock: EpochClock) -> Option<String> {
    let distance = match epoch.saturating_mul(clock.epoch_ms).saturating_sub(clock.now) / YEAR_MS {
        0 => return None,
        1 => "a year".to_owned(),
        years => format!("{years} years"),
    };
    Some(format!(
        "warning: {name}={epoch} lies over {distance} ahead; the current epoch is {}",
        clock.current()
    ))
}

#[cfg(test)]
mod tests {
    use protocol::request;
    use serde_json::json;

    use super::*;

    const SET: &str = "balancing.setSettlement";
    const ADD: &str = "contract.add";

    /// All warnings about these items, in epoch 2 000 000.
    fn warnings(action: &str, items: &[Value], explicit: &[&str]) -> Vec<String> {
        let spec = request::find(action).expect("an action");
        let clock = EpochClock {
            epoch_ms: 900_000,
            now: 2_000_000 * 900_000,
        };
        let mut all = other_units(spec, items, explicit);
        all.extend(missing_price(spec, items));
        all.extend(latest_epoch(spec, items).and_then(|latest| years_ahead(latest, clock)));
        all
    }

    #[test]
    fn each_likely_mistake_gets_one_warning() {
        let order = |energy, price| json!({"energy": energy, "price": price});
        for (action, item, words) in [
            (SET, json!({"drawn": 1.5}), "drawn=1.5 was rounded to 2 Wh"),
            (SET, json!({"drawn": "-0.4"}), "write drawn=-0.4kWh"),
            (SET, json!({"drawn": -3}), "drawn=-3 is -3 Wh"),
            (SET, json!({"epoch": 2_035_040}), "over a year ahead"),
            ("metering.updateReading", json!({"reading": 12_345.6}), "12346 Wh"),
            (
                "balancing.sealEpochs",
                json!({"epochs": [1, 2_200_000]}),
                "over 5 years",
            ),
            (ADD, json!({"energy": 50, "price": 0}), "write energy=50kWh"),
            (ADD, json!({"price": 15}), "price=15 is 0.000015 per kWh"),
            (
                ADD,
                json!({"price": 0, "valid_from": 20_261_201}),
                "valid_from=20261201",
            ),
            (ADD, json!({"energy": 5_000}), "no price"),
            ("contract.propose", json!({"price": null}), "no price"),
            ("contract.addMany", json!({}), "1 of 1 contracts"),
            ("market.open", json!({"max_price": 33}), "write max_price=33ct"),
            (
                "market.setOrders",
                json!({"orders": [order(3, 150_000), order(2_000, 15)]}),
                "in 1 of 2 orders, price",
            ),
            (
                "balancing.setSettlements",
                json!({"drawn": 2}),
                "drawn is very small",
            ),
        ] {
            let found = warnings(action, &[item], &[]);
            assert!(found.len() == 1 && found[0].contains(words), "{words}: {found:?}");
        }
    }

    #[test]
    fn ordinary_and_explicit_numbers_get_none() {
        for (action, items, explicit) in [
            (SET, vec![json!({"drawn": 35, "epoch": 2_035_039})], &[][..]),
            (SET, vec![json!({"drawn": 0, "epoch": 1337})], &[]),
            (SET, vec![json!({"drawn": 2})], &["drawn"]),
            (
                ADD,
                vec![json!({"energy": 200, "price": 0, "valid_until": 3_000_000})],
                &[],
            ),
            (
                ADD,
                vec![json!({"price": -1_000, "valid_from": "2026-12-01"})],
                &[],
            ),
            (ADD, vec![json!({"price": 500})], &["price"]),
            ("contract.cancel", vec![json!({})], &[]),
            (
                "balancing.setSettlements",
                vec![json!({"drawn": 2}), json!({"drawn": 120}), json!(7)],
                &[],
            ),
        ] {
            assert_eq!(warnings(action, &items, explicit), [""; 0], "{items:?}");
        }
    }
}
