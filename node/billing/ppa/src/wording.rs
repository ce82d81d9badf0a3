//! Ids and figures as users write them.

use ::causes::Command;
use formatting::{abridged_list, list, short_decimal};
use ledger::ContractId;
use protocol::input::ids::normalized;
use protocol::response::books::ppa::Ppa;

pub(super) use crate::cli::text::say;

/// The maximum number of PPAs that a sentence names.
const MAX_NAMED: usize = 10;

/// Reads the id of a PPA or an asset, in the form in which a node stores it.
pub(in crate::cli) fn id(text: &str) -> Result<String, String> {
    let id = normalized(text).unwrap_or_else(|| text.to_owned());
    match id.parse::<ContractId>() {
        Ok(_) => Ok(id),
        Err(_) => Err("expected 1 to 128 characters, without control characters".to_owned()),
    }
}

pub(in crate::cli) fn kwh(watt_hours: impl Into<i128>) -> String {
    short_decimal(watt_hours, 3, 0) + " kWh"
}

pub(in crate::cli) fn cents(millionths: i64) -> String {
    short_decimal(millionths, 4, 0) + " ct"
}

pub(super) fn names<'a>(ids: impl IntoIterator<Item = &'a str>) -> String {
    list(ids.into_iter().map(quoted))
}

pub(super) fn listed(ppas: &[&Ppa]) -> String {
    listed_ids(ppas.iter().map(|ppa| ppa.id()))
}

pub(super) fn listed_ids<'a>(ids: impl IntoIterator<Item = &'a str>) -> String {
    abridged_list(Vec::from_iter(ids).into_iter().map(quoted), MAX_NAMED)
}

/// How to correct a term that no version can change.
pub(super) fn how_to_replace(id: &str) -> String {
    format!(
        "void it with `{}`, and add it again under a new id",
        Command::new("ppa end")
            .operand(id)
            .option("from", "start")
            .printed()
    )
}
