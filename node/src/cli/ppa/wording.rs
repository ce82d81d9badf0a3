//! Ids and figures as users write them.

use billing::money::decimal;
use ledger::ContractId;
use protocol::input::ids::normalized;

use crate::cli::printed_commands::{command_line, quoted};
pub(super) use crate::cli::text::say;

/// Reads the id of a PPA or an asset, in the form in which a node stores it.
pub(in crate::cli) fn id(text: &str) -> Result<String, String> {
    let id = normalized(text).unwrap_or_else(|| text.to_owned());
    match id.parse::<ContractId>() {
        Ok(_) => Ok(id),
        Err(_) => Err("expected 1 to 128 characters, without control characters".to_owned()),
    }
}

fn trimmed(units: i128, places: u32) -> String {
    decimal(units, places)
        .trim_end_matches('0')
        .trim_end_matches('.')
        .to_owned()
}

pub(in crate::cli) fn kwh(watt_hours: impl Into<i128>) -> String {
    trimmed(watt_hours.into(), 3) + " kWh"
}

pub(in crate::cli) fn cents(millionths: i64) -> String {
    trimmed(millionths.into(), 4) + " ct"
}

pub(super) fn names<'a>(ids: impl IntoIterator<Item = &'a str>) -> String {
    ids.into_iter().map(quoted).collect::<Vec<_>>().join(", ")
}

/// How to correct a term that no version can change.
pub(super) fn how_to_replace(id: &str) -> String {
    format!(
        "void it with `{}`, and add it again under a new id",
        command_line("ppa end", &[id], "--from start")
    )
}
