//! The table `used_trades`: each variant's rows of `[trades]`, in the form in which a study reads them.

use std::collections::BTreeMap;

use crate::input::community::trades::{Trade, USED_TABLE};
use crate::input::tariff::cost;
use crate::table::{Column, Columns, Sink};
use crate::{Community, Error, Study, Traded, Variant};

/// Rows in memory at a time.
const PART_ROWS: usize = 65_536;

/// Whether the results have the table.
pub(super) fn exists(study: &Study) -> bool {
    study
        .variants
        .iter()
        .any(|(variant, _)| variant.community.trades.is_some())
}

fn rows(community: &Community) -> &[Trade] {
    community.trades.as_ref().map_or(&[], |table| &table.rows[..])
}

/// Passes the table to `sink`, if it exists.
pub(super) fn emit(study: &Study, sink: &mut Sink) -> Result<(), Error> {
    if !exists(study) {
        return Ok(());
    }
    let communities = || study.variants.iter().map(|(variant, _)| &variant.community);
    let has_checksums = communities().any(|community| made_for(community).is_some());
    let has_rounding = communities().flat_map(rows).any(|trade| trade.rounding.is_some());
    let part = |variant: &Variant, rows: &[Trade]| {
        let mut columns = common_columns(variant, rows);
        if has_checksums {
            let checksum = made_for(&variant.community).unwrap_or_default();
            columns.push(("made_for", Column::Same(checksum, rows.len())));
        }
        if has_rounding {
            let roundings = rows.iter().map(|trade| Some(f64::from(trade.rounding?) / 1e3));
            columns.push(("rounding_wh", Column::Real(roundings.collect())));
        }
        columns
    };
    // A sweep that repeats a value repeats a variant.
    let mut names = std::collections::BTreeSet::new();
    let variants = study
        .variants
        .iter()
        .filter(|(variant, _)| names.insert(&variant.name));
    let mut parts = variants.flat_map(|(variant, _)| {
        rows(&variant.community)
            .chunks(PART_ROWS)
            .map(move |rows| part(variant, rows))
    });
    let first = parts.next().unwrap_or_else(|| part(&study.variants[0].0, &[]));
    sink(USED_TABLE, &mut std::iter::once(first).chain(parts))
}

fn made_for(community: &Community) -> Option<String> {
    community.trades.as_ref()?.made_for.clone()
}

fn common_columns(variant: &Variant, rows: &[Trade]) -> Columns {
    let members = &variant.community.member;
    let names = |of: fn(&Trade) -> usize| {
        Column::Text(rows.iter().map(|trade| members[of(trade)].name.clone()).collect())
    };
    let whole = |of: fn(&Trade) -> i64| Column::Whole(rows.iter().map(of).collect());
    let fees = rows.iter().map(|trade| trade.fee.map(|fee| fee as f64 / 1e6));
    vec![
        ("variant", Column::Same(variant.name.clone(), rows.len())),
        ("epoch", whole(|trade| trade.epoch.cast_signed())),
        ("seller", names(|trade| trade.seller)),
        ("buyer", names(|trade| trade.buyer)),
        ("energy_wh", whole(|trade| trade.energy)),
        ("price", Column::money(rows.iter().map(|trade| trade.price))),
        ("fee", Column::Real(fees.collect())),
    ]
}

/// Sums a variant's trades by seller and buyer.
pub(super) fn by_pair(community: &Community) -> BTreeMap<(usize, usize), Traded> {
    let mut pairs = BTreeMap::<_, Traded>::new();
    for trade in rows(community) {
        let sum = pairs.entry((trade.seller, trade.buyer)).or_default();
        sum.energy += trade.energy;
        sum.value += cost(trade.energy, trade.price);
    }
    pairs
}
