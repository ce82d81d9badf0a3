//! Refuses quantities that may mean something else, such as `"1,500 Wh"` and `"2 mWh"`. `"1.500 kWh"` is a
//! common way to write a fraction, so it is read as one, and is the cause `ambiguous-number`.

use std::collections::BTreeSet;

use formatting::quantity::{Figure, QuantityError, Readings};
use toml::{Table, Value};

use crate::CommunityError;

/// Keys whose values are names, which may look like quantities.
const NAMES: [&str; 8] = [
    "name", "parent", "seller", "buyer", "member", "meters", "column", "serves",
];

/// Checks a community file with its variants and sweeps, and returns how each ambiguous number is read.
/// Invalid TOML is left to the caller.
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
        Value::String(text) if !NAMES.contains(&key) => check_text(key, text, warnings),
        _ => Ok(()),
    }
}

fn check_text(key: &str, text: &str, warnings: &mut BTreeSet<String>) -> Result<(), CommunityError> {
    let Some(figure) = Figure::read(text).filter(Figure::has_known_unit) else {
        return Ok(());
    };
    let is_price = !key.contains("monthly");

    figure.check(is_price).map_err(|doubt| {
        let message = match doubt {
            QuantityError::Ambiguous(Readings { thousands, fraction }) => {
                format!("{text:?} could be thousands or a fraction: write {thousands:?} or {fraction:?}")
            }
            _ => format!("{text:?} is invalid: {doubt}"),
        };
        CommunityError::about(text, message)
    })?;

    if let Some(Readings { thousands, fraction }) = figure.readings(is_price) {
        warnings.insert(format!(
            "{text:?} is read as {fraction:?}; for thousands, write {thousands:?}"
        ));
    }
    Ok(())
}
