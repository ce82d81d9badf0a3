//! Checks the numbers of a write: those that look like other units, a missing price, and an epoch far ahead.
//! No I/O.
//!
//! A likely slip is a cause, which stops the write. What programs also send on purpose, such as a value of a
//! few watt-hours, only gets a warning.

use causes::{Cause, Remedy, Report};
use ledger::base::units::round_decimal;
use protocol::spec::{Spec, Unit};
use serde::Serialize;
use serde_json::Value;
use session::epoch_clock::EpochClock;

/// The energies that limit a contract or an order. Below [`SMALL_LIMIT_WH`], they were probably meant in
/// kilowatt-hours.
const LIMITS: [&str; 4] = ["energy", "load_max", "energy_total", "max_energy"];
const SMALL_LIMIT_WH: f64 = 100.0;
/// The same for a measured value. A household does use a few dozen watt-hours in a quarter-hour.
const SMALL_VALUE_WH: f64 = 10.0;
/// A tenth of a cent per kWh.
const SMALL_PRICE: f64 = 1_000.0;
const YEAR_MS: u64 = 365 * 86_400_000;

/// What is probably wrong with a write.
#[derive(Serialize)]
#[serde(untagged)]
pub(in crate::cli::call) enum Slip {
    /// `count` plain numbers of a parameter look like another unit. The first is `value`.
    DoubtfulUnit {
        parameter: &'static str,
        value: f64,
        count: usize,
    },
    /// `count` new contracts have no price.
    NoPrice { count: usize },
}

impl Cause for Slip {
    const NAMES: &'static [&'static str] = &["doubtful-unit", "no-price"];

    fn name(&self) -> &'static str {
        match self {
            Self::DoubtfulUnit { .. } => "doubtful-unit",
            Self::NoPrice { .. } => "no-price",
        }
    }
}

/// What the check of a write has found.
#[derive(Default)]
pub(in crate::cli::call) struct Findings {
    /// The likely slips, which stop the write.
    pub(in crate::cli::call) causes: Vec<Report>,
    /// To be shown if the write succeeds.
    pub(in crate::cli::call) warnings: Vec<String>,
}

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

    /// What a parameter on the command line means.
    fn of_one(self, name: &str, value: f64) -> String {
        let whole = round_decimal(&value.to_string()).unwrap_or_default();
        let meaning = match self {
            Self::RoundedToZero | Self::Rounded => {
                format!("is rounded to {whole} Wh, because energy is counted in whole watt-hours")
            }
            Self::SmallEnergy => format!("is {whole} Wh, because a plain number is in watt-hours"),
            Self::SmallPrice => format!(
                "is {} per kWh, because a plain number is in millionths of the currency",
                formatting::decimal(whole.into(), 6)
            ),
        };
        format!("{name}={value} {meaning}")
    }

    fn advice_for_one(self, name: &str, value: f64) -> String {
        match self {
            Self::SmallPrice if value.abs() < 1.0 => {
                format!("For whole units of the currency, write {name}={value}EUR/kWh, with its own code")
            }
            Self::SmallPrice => format!("For cents, write {name}={value}ct"),
            _ => format!("For kilowatt-hours, write {name}={value}kWh"),
        }
    }

    fn advice_for_many(self) -> &'static str {
        match self {
            Self::SmallPrice => "If the prices are in cents, multiply them by 10000",
            _ => "If the energies are in kilowatt-hours, multiply them by 1000",
        }
    }

    /// What is wrong with values in a list, which can't have units.
    fn of_many(self) -> &'static str {
        match self {
            Self::RoundedToZero => "is rounded to 0, because energy is counted in whole watt-hours",
            Self::Rounded => "is rounded, because energy is counted in whole watt-hours",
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

/// Checks the energies and prices, except for the parameters in `explicit`, which had a unit.
pub(in crate::cli::call) fn check(spec: &Spec, items: &[Value], explicit: &[&str]) -> Findings {
    let mut findings = Findings::default();

    let objects = Vec::from_iter(items);
    let list = spec.body.is_list().then_some("items");
    for param in spec.params.iter().filter(|param| !explicit.contains(&param.name)) {
        if let Some(unit) = param.unit {
            findings.check_field(&objects, param.name, unit, list);
        }
    }

    if spec.declares("orders") {
        let orders = items.iter().filter_map(|item| item["orders"].as_array());
        let orders = Vec::from_iter(orders.flatten());
        findings.check_field(&orders, "energy", Unit::Energy, Some("orders"));
        findings.check_field(&orders, "price", Unit::Price, Some("orders"));
    }

    findings.causes.extend(missing_price(spec, items));
    findings
}

impl Findings {
    /// Adds a finding for each kind of doubt about a field. `list` is what the objects are called, unless
    /// there is a single one.
    fn check_field(&mut self, objects: &[&Value], name: &'static str, unit: Unit, list: Option<&str>) {
        let values = Vec::from_iter(objects.iter().filter_map(|object| number(&object[name])));
        let is_all_small = values.iter().all(|value| value.abs() < SMALL_VALUE_WH);
        let is_limit = LIMITS.contains(&name);

        for doubt in Doubt::ALL {
            let doubted = values
                .iter()
                .filter(|value| Doubt::of(name, unit, **value) == Some(doubt));
            let count = doubted.clone().count();
            let Some(&value) = doubted.into_iter().next() else {
                continue;
            };
            // Small values are normal among larger ones.
            if doubt == Doubt::SmallEnergy && count < values.len() {
                continue;
            }

            let (message, advice) = match list {
                None => (doubt.of_one(name, value), doubt.advice_for_one(name, value)),
                Some(noun) => (
                    format!(
                        "in {count} of {} {noun}, {name} {}. The first has {value}",
                        objects.len(),
                        doubt.of_many()
                    ),
                    doubt.advice_for_many().to_owned(),
                ),
            };

            // A meter does measure a few watt-hours at times, and a program's list may have fractions of them.
            let is_slip = match doubt {
                Doubt::SmallPrice => true,
                Doubt::SmallEnergy => is_limit && list != Some("orders"),
                Doubt::Rounded | Doubt::RoundedToZero => list.is_none() || is_all_small,
            };
            if is_slip {
                let slip = Slip::DoubtfulUnit {
                    parameter: name,
                    value,
                    count,
                };
                self.causes
                    .push(Report::of(&slip, message).remedy(Remedy::new(advice)));
            } else {
                self.warnings.push(format!("warning: {message}. {advice}"));
            }
        }
    }
}

/// The cause for new contracts that don't state their price.
fn missing_price(spec: &Spec, items: &[Value]) -> Option<Report> {
    let is_contract = spec.declares("partnerId") && spec.declares("price");
    let count = items.iter().filter(|item| item["price"].is_null()).count();
    if !is_contract || count == 0 {
        return None;
    }

    let (message, advice) = if spec.body.is_list() {
        (
            format!(
                "{count} of {} contracts have no price, so their energy would be free",
                items.len()
            ),
            "Give each a `price`, such as 200000 for 20 ct, or 0 if its energy is free",
        )
    } else {
        (
            "the contract has no price, so its energy would be free".to_owned(),
            "Add one such as price=20ct, or price=0 if the energy is free",
        )
    };
    Some(Report::of(&Slip::NoPrice { count }, message).remedy(Remedy::new(advice)))
}

/// The latest epoch that the write names by number, with its parameter. A contract may well end years from
/// now.
pub(in crate::cli::call) fn latest_epoch(spec: &Spec, items: &[Value]) -> Option<(u64, &'static str)> {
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
pub(in crate::cli::call) fn years_ahead((epoch, name): (u64, &str), clock: EpochClock) -> Option<String> {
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
    use phrases::{Says as _, phrase};
    use protocol::request;
    use serde_json::json;

    use super::*;

    const SET: &str = "balancing.setSettlement";
    const ADD: &str = "contract.add";

    /// All findings about these items, in epoch 2 000 000. Each begins with its cause's name, or `warning`.
    fn warnings(action: &str, items: &[Value], explicit: &[&str]) -> Vec<String> {
        let spec = request::find(action).expect("an action");
        let clock = EpochClock {
            epoch_ms: 900_000,
            now: 2_000_000 * 900_000,
        };
        let Findings { causes, warnings } = check(spec, items, explicit);
        let describe =
            |cause: Report| format!("{}: {}. {}", cause.name, cause.message, cause.remedies[0].advice);

        let mut all = Vec::from_iter(causes.into_iter().map(describe).chain(warnings));
        all.extend(latest_epoch(spec, items).and_then(|latest| years_ahead(latest, clock)));
        all
    }

    #[test]
    fn a_likely_slip_is_a_cause_and_what_programs_also_send_gets_a_warning() {
        const UNIT: &str = "doubtful-unit";
        const WARNING: &str = "warning";
        let order = |energy, price| json!({"energy": energy, "price": price});
        let orders = json!({"orders": [order(3, 150_000), order(2_000, 15)]});
        let batch = "balancing.setSettlements";

        for (action, item, kind, words) in [
            (
                SET,
                json!({"drawn": 1.5}),
                UNIT,
                phrase!("drawn=1.5 is rounded to 2 Wh"),
            ),
            (
                SET,
                json!({"drawn": "-0.4"}),
                UNIT,
                phrase!("write drawn=-0.4kWh"),
            ),
            (SET, json!({"drawn": -3}), WARNING, phrase!("drawn=-3 is -3 Wh")),
            (
                SET,
                json!({"epoch": 2_035_040}),
                WARNING,
                phrase!("over a year ahead"),
            ),
            (
                "metering.updateReading",
                json!({"reading": 12_345.6}),
                UNIT,
                "12346 Wh",
            ),
            (
                "balancing.sealEpochs",
                json!({"epochs": [1, 2_200_000]}),
                WARNING,
                phrase!("over 5 years"),
            ),
            (
                ADD,
                json!({"energy": 50, "price": 0}),
                UNIT,
                phrase!("write energy=50kWh"),
            ),
            (
                ADD,
                json!({"price": 15}),
                UNIT,
                phrase!("price=15 is 0.000015 per kWh"),
            ),
            (
                ADD,
                json!({"price": 0, "valid_from": 20_261_201}),
                WARNING,
                "valid_from=20261201",
            ),
            (ADD, json!({"energy": 5_000}), "no-price", "price=0"),
            ("contract.propose", json!({"price": null}), "no-price", "price=0"),
            (
                "contract.addMany",
                json!({}),
                "no-price",
                phrase!("1 of 1 contracts"),
            ),
            (
                "market.open",
                json!({"max_price": 33}),
                UNIT,
                phrase!("write max_price=33ct"),
            ),
            (
                "market.setOrders",
                orders,
                UNIT,
                phrase!("in 1 of 2 orders, price"),
            ),
            (
                batch,
                json!({"drawn": 2}),
                WARNING,
                phrase!("drawn is very small"),
            ),
            (
                batch,
                json!({"drawn": 0.25}),
                UNIT,
                phrase!("multiply them by 1000"),
            ),
            (
                batch,
                json!({"drawn": 212.5}),
                WARNING,
                phrase!("drawn is rounded"),
            ),
        ] {
            let found = warnings(action, &[item], &[]);
            let is_expected = found.len() == 1 && found[0].starts_with(kind) && found[0].says(words);
            assert!(is_expected, "{words}: {found:?}");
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
