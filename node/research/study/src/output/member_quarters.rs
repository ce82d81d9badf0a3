//! Writes the optional table `member_quarters`, with a row for each variant, quarter-hour and member.
//!
//! The rows are not kept during the study. Each variant is traded again, and written in parts of bounded
//! size.

use std::ops::Range;
use std::path::Path;

use super::tables::cut_columns;
use crate::input::tariff::Prices;
use crate::table::{self, Column, Columns, Sink};
use crate::trade::{Inputs, Market};
use crate::{Account, Error, Study, Variant};

const NAME: &str = "member_quarters";
/// Rows in memory at a time, unless one quarter-hour has more.
const PART_ROWS: usize = 65_536;

/// Writes the table if the community asks for it, and otherwise removes that of an earlier run.
pub(crate) fn write(study: &Study, folder: &Path) -> Result<(), Error> {
    if !study.variants[0].0.community.results.member_quarters {
        return table::remove(folder, NAME);
    }
    emit(study, &mut |name, parts| table::write(folder, name, parts))
}

/// Passes the table to `sink`.
pub(super) fn emit(study: &Study, sink: &mut Sink) -> Result<(), Error> {
    let described = &study.variants[0].0.community;
    let inputs = Inputs::new(described, &study.values)?;
    let epochs = study.values.epochs();
    let length = (PART_ROWS / described.member.len()).max(1);
    let mut failure = Ok(());
    let markets = study.variants.iter().map_while(|(variant, _)| {
        let market = inputs
            .market(&variant.community)
            .map_err(|error| failure = Err(error));
        Some((variant, market.ok()?))
    });
    let mut parts = markets.flat_map(|(variant, mut market)| {
        let starts = epochs.clone().step_by(length);
        starts.map(move |start| {
            part(
                study,
                variant,
                &mut market,
                start..epochs.end.min(start + length as u64),
            )
        })
    });
    sink(NAME, &mut parts)?;
    Ok(failure?)
}

fn part(study: &Study, variant: &Variant, market: &mut Market, epochs: Range<u64>) -> Columns {
    let community = &variant.community;
    let mut times = Vec::new();
    let mut names = Vec::new();
    let mut accounts = Vec::new();
    let mut prices = Vec::new();
    for epoch in epochs.clone() {
        accounts.extend(market.run(&study.values, epoch..epoch + 1).outcome.accounts);
        for (index, member) in community.member.iter().enumerate() {
            times.push(epoch.cast_signed());
            names.push(member.name.clone());
            prices.push(market.prices().of_member(index, epoch));
        }
    }
    let whole = |of: fn(&Account) -> i64| Column::Whole(accounts.iter().map(of).collect());
    let money = |of: fn(&Account) -> i64| Column::money(accounts.iter().map(of));
    let price = |of: fn(&Prices) -> i64| Column::money(prices.iter().map(of));
    let co2 = accounts
        .iter()
        .map(|account| community.grid_co2.as_ref().map(|_| account.co2));
    let mut columns = vec![
        ("variant", Column::Same(variant.name.clone(), accounts.len())),
        ("epoch", Column::Whole(times)),
        ("member", Column::Text(names)),
        ("used_wh", whole(|account| account.used)),
        ("produced_wh", whole(|account| account.made)),
        ("own_use_wh", whole(|account| account.own_use)),
        ("from_community_wh", whole(|account| account.bought)),
        ("to_community_wh", whole(|account| account.sold)),
        ("from_grid_wh", whole(|account| account.from_grid)),
        ("to_grid_wh", whole(|account| account.to_grid)),
        ("co2_g", Column::Known(co2.collect())),
        ("bill", money(|account| account.bill)),
        ("paid_to_members", money(|account| account.paid)),
        ("received_from_members", money(|account| account.received)),
        ("buy_price", price(|prices| prices.buy)),
        ("sell_price", price(|prices| prices.sell)),
    ];
    if study.has_lines() {
        let row = |epoch| (0..community.member.len()).map(move |member| (epoch, member));
        let cuts = epochs.clone().flat_map(row);
        columns.extend(cut_columns(
            cuts.map(|(epoch, member)| market.batteries.cut(epoch, member)),
        ));
    }
    if study.has_batteries() {
        columns.extend(market.batteries.member_quarters(epochs, community.member.len()));
    }
    columns
}
