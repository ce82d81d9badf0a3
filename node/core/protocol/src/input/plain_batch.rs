//! A fast parser for the JSON and NDJSON batches that programs usually send: whole numbers, and normalized
//! ids without escapes.
//!
//! It accepts only what the general parser accepts with the same result, and leaves everything else to that
//! one, errors included.

use ledger::model::flow::Flow;
use ledger::{Epoch, GramsCo2, Settlement, Wh};
use serde::Deserialize;

use super::Limits;
use super::media::Media;
use super::{epochs, ids};
use crate::spec::Param;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Row<'a> {
    meter_id: &'a str,
    epoch: u64,
    label: &'a str,
    #[serde(default, deserialize_with = "given")]
    drawn: Option<i64>,
    #[serde(default, deserialize_with = "given")]
    consumption: Option<i64>,
    #[serde(default)]
    co2eq: i64,
    #[serde(default, borrow, deserialize_with = "given")]
    flow: Option<&'a str>,
}

/// Refuses `null`, which would hide a field that the route doesn't have.
fn given<'de, D: serde::Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

/// The settlements or totals in `body` and their marks, for a route with these parameters.
pub(super) fn parse(
    body: &[u8],
    media: Media,
    declared: &[Param],
    limits: Limits,
) -> Option<(Vec<Settlement>, Vec<Option<Flow>>)> {
    let declares = |name: &str| declared.iter().any(|param| param.name == name);
    let is_totals = declares("drawn");
    let is_settlements = declares("consumption");
    if !(is_totals || is_settlements) {
        return None;
    }
    let text = std::str::from_utf8(body).ok()?;
    // serde would also take a list of values for a row, so no `[` may begin one.
    let rows: Vec<Row> = match media {
        Media::Json if !body.trim_ascii_start().get(1..)?.contains(&b'[') => {
            serde_json::from_str(text).ok()?
        }
        Media::Lines if !body.contains(&b'[') => {
            let lines = text.split('\n').filter(|line| !line.trim_ascii().is_empty());
            lines
                .map(|line| serde_json::from_str(line).ok())
                .collect::<Option<_>>()?
        }
        _ => return None,
    };
    if !(1..=limits.batch).contains(&rows.len()) {
        return None;
    }
    let last_epoch = epochs::last(limits.epoch_ms).unsigned_abs();
    let settlement = |row: &Row| {
        let energy = match (row.drawn, row.consumption) {
            (Some(drawn), None) if is_totals => drawn,
            (None, Some(consumption)) if is_settlements => consumption,
            _ => return None,
        };
        let settlement = Settlement {
            meter: row.meter_id.try_into().ok()?,
            epoch: Epoch::new(row.epoch).ok()?,
            consumption: Wh::new(energy).ok()?,
            label: row.label.try_into().ok()?,
            co2eq: GramsCo2::new(row.co2eq).ok()?,
            autoseal: None,
        };
        let flow = match row.flow {
            None => None,
            Some(word) => {
                Some(Flow::parse(word).filter(|flow| is_totals && flow.allows(settlement.consumption))?)
            }
        };
        let is_plain = row.epoch <= last_epoch && ids::normalized(row.meter_id).is_none();
        (is_plain && settlement.out_of_range().is_none()).then_some((settlement, flow))
    };
    rows.iter().map(settlement).collect()
}
