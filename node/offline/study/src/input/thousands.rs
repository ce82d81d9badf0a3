//! Refuses quantities like `"1,500 Wh"`, whose mark may separate thousands or decimals. `"1.500 kWh"` is a
//! common way to write a fraction, so it is read as one, with a warning.

use std::collections::BTreeSet;

use toml::{Table, Value};

use crate::CommunityError;

/// Keys whose values are names, which may look like quantities.
const NAMES: [&str; 8] = [
    "name", "parent", "seller", "buyer", "member", "meters", "column", "serves",
];

/// Checks a community file with its variants and sweeps, and returns the warnings. Invalid TOML is left to
/// the caller.
pub(crate) fn check(text: &str) -> Result<BTreeSet<String>, CommunityError> {
    let mut warnings = BTreeSet::new();
    check_value(
        "",
        &Value::Table(text.parse::<Table>().unwrap_or_default()),
        &mut warnings,
    )?;
    Ok(warnings)
}

fn check_value(key: &str, value: &Value, warnings: &mut BTreeSet<String>) -> Result<(), CommunityError> {
    match value {
        Value::Array(list) => list
            .iter()
            .try_for_each(|value| check_value(key, value, warnings)),
        Value::Table(table) => table
            .iter()
            .try_for_each(|(key, value)| check_value(key, value, warnings)),
        Value::String(text) if !NAMES.contains(&key) => {
            let Some([large, small]) = readings(key, text) else {
                return Ok(());
            };
            let unit = text.trim_matches(|c: char| !c.is_alphabetic()).to_lowercase();
            if text.contains(',') || ["wh", "w"].contains(&unit.as_str()) {
                let message =
                    format!("{text:?} could be thousands or a fraction: write {large:?} or {small:?}");
                return Err(CommunityError::about(text, message));
            }
            warnings.insert(format!(
                "{text:?} is read as {small:?}; for thousands, write {large:?}"
            ));
            Ok(())
        }
        _ => Ok(()),
    }
}

/// Both readings in an unambiguous spelling, if both are plausible.
fn readings(key: &str, text: &str) -> Option<[String; 2]> {
    let (whole, rest) = text.trim().split_once(['.', ','])?;
    let (digits, unit) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    if digits.len() != 3 || !(1..1_000).contains(&whole.parse::<i16>().ok()?.unsigned_abs()) {
        return None;
    }
    let plain = unit.to_lowercase().replace(' ', "");
    let (amount, per) = plain.split_once('/').unwrap_or((&plain, ""));
    // `1.125 kWh` is how TOML and programs write a fraction, but they add no zeros to it.
    let may_group = text.contains(',') || digits.ends_with('0') && billing::currency::decimals(amount) < 3;
    let is_ambiguous = match amount {
        "wh" | "w" => true,
        "kwh" | "mwh" | "kw" | "mw" | "g" | "kg" => may_group,
        // No kilowatt-hour costs a thousand of these.
        "ct" | "c" | "cent" | "cents" | "p" | "rp" | "€" | "eur" | "euro" | "chf" | "£" | "gbp" | "$"
        | "usd" => may_group && (per == "mwh" || key.contains("monthly")),
        _ => may_group && billing::currency::code(amount).is_some(),
    };
    let fraction = digits
        .strip_suffix('0')
        .map_or(format!("{digits}0"), str::to_owned);
    is_ambiguous.then(|| {
        [
            format!("{whole}{digits}{unit}"),
            format!("{whole}.{fraction}{unit}"),
        ]
    })
}
