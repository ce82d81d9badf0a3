//! Builds the result tables: `variants`, `members`, `quarters` and `flows`. Each has a `variant` column.

use std::collections::BTreeSet;
use std::path::Path;

use super::{line_quarters, used_trades};
use crate::indicators::{gini, jain, sum};
use crate::input::tariff::{PriceTable, Prices};
use crate::table::{self, Column, Columns, Sink};
use crate::trade::Inputs;
use crate::{Account, Assessment, Error, Indicators, Outcome, Study, Variant};

/// Writes all tables.
pub(crate) fn write(assessment: &Assessment, folder: &Path) -> Result<(), Error> {
    emit(assessment, &mut |name, parts| table::write(folder, name, parts))
}

/// Passes all tables to `sink`.
pub(super) fn emit(assessment: &Assessment, sink: &mut Sink) -> Result<(), Error> {
    let study = assessment.study;
    sink("variants", &mut [variants(assessment)].into_iter())?;
    sink("members", &mut [members(assessment)].into_iter())?;
    // A variant at a time: this table can have tens of millions of rows.
    let inputs = Inputs::new(&study.variants[0].0.community, &study.values)?;
    let further = further_columns(study, |outcome| &outcome.quarter_columns);
    let mut failure = Ok(());
    let mut parts = study.variants.iter().map_while(|(variant, outcome)| {
        let prices = inputs
            .prices(&variant.community)
            .map_err(|error| failure = Err(error))
            .ok()?;
        let mut columns = quarters(study, variant, outcome);
        columns.extend(quarter_prices(variant, &prices));
        if study.has_lines() {
            let cut = |step: usize| {
                outcome
                    .lines
                    .as_ref()
                    .map_or([0; 2], |lines| lines.quarters[step])
            };
            columns.extend(cut_columns((0..outcome.quarters.len()).map(cut)));
        }
        let mut own = further.clone();
        append(&mut own, &outcome.quarter_columns, outcome.quarters.len());
        columns.extend(own);
        Some(columns)
    });
    sink("quarters", &mut parts)?;
    failure?;
    sink("flows", &mut [flows(study)].into_iter())?;
    line_quarters::emit(assessment, sink)?;
    used_trades::emit(study, sink)
}

/// Returns, without rows, the further columns that any variant has for a table.
fn further_columns(study: &Study, of: fn(&Outcome) -> &Columns) -> Columns {
    let mut all = Columns::new();
    for (name, column) in study.outcomes().flat_map(of) {
        if all.iter().all(|(known, _)| known != name) {
            all.push((name, column.blank(0)));
        }
    }
    all
}

/// Appends a variant's rows. They are empty in the columns that it lacks.
fn append(all: &mut Columns, own: &Columns, rows: usize) {
    for (name, column) in all {
        match own.iter().find(|(own, _)| own == name) {
            Some((_, own)) => column.append(own),
            None => column.append(&column.blank(rows)),
        }
    }
}

/// Returns the further columns of a table that has `rows` rows for each variant.
fn further(study: &Study, of: fn(&Outcome) -> &Columns, rows: usize) -> Columns {
    let mut all = further_columns(study, of);
    for outcome in study.outcomes() {
        append(&mut all, of(outcome), rows);
    }
    all
}

/// Returns the prices that all members have in common in each quarter-hour, and the grid's CO2 intensity.
pub(super) fn quarter_prices(variant: &Variant, table: &PriceTable) -> Columns {
    let epochs = || table.timeline.epochs.clone();
    let tariffs: BTreeSet<usize> = table.tariff_of.iter().copied().collect();
    let common = |of: fn(Prices) -> i64| {
        let price = |epoch: u64| {
            let mut prices = tariffs.iter().map(|tariff| of(table.of_tariff(*tariff, epoch)));
            let first = prices.next()?;
            money(first).filter(|_| prices.all(|price| price == first))
        };
        Column::Real(epochs().map(price).collect())
    };
    let co2 = variant.community.grid_co2.as_ref();
    vec![
        ("buy_price", common(|prices| prices.buy)),
        ("sell_price", common(|prices| prices.sell)),
        (
            "grid_co2_g_per_kwh",
            Column::Known(epochs().map(|epoch| co2.map(|_| table.co2.at(epoch))).collect()),
        ),
    ]
}

/// Returns the columns that `variants` and `members` share. `of` has each account's variant.
fn accounts(accounts: &[Account], indicators: &[Indicators], of: &[&Variant]) -> Columns {
    let ratio = |of: fn(&Indicators) -> Option<f64>| Column::Real(indicators.iter().map(of).collect());
    let whole = |of: fn(&Account) -> i64| Column::Whole(accounts.iter().map(of).collect());
    let real = |of: fn(&Account) -> Option<f64>| Column::Real(accounts.iter().map(of).collect());
    // CO2 is unknown without `grid_co2`.
    let co2 = accounts
        .iter()
        .zip(of)
        .map(|(account, variant)| variant.community.grid_co2.as_ref().map(|_| account.co2));
    vec![
        ("used_wh", whole(|account| account.used)),
        ("produced_wh", whole(|account| account.made)),
        ("own_use_wh", whole(|account| account.own_use)),
        ("from_community_wh", whole(|account| account.bought)),
        ("to_community_wh", whole(|account| account.sold)),
        ("from_grid_wh", whole(|account| account.from_grid)),
        ("to_grid_wh", whole(|account| account.to_grid)),
        ("co2_g", Column::Known(co2.collect())),
        ("self_sufficiency", ratio(Indicators::self_sufficiency)),
        ("self_consumption", ratio(Indicators::self_consumption)),
        ("bill", real(|account| money(account.bill))),
    ]
}

/// Returns the columns of unserved and of curtailed energy.
pub(super) fn cut_columns(rows: impl Iterator<Item = [i64; 2]>) -> Columns {
    let (unserved, curtailed) = rows.map(<(i64, i64)>::from).unzip();
    vec![
        ("unserved_wh", Column::Whole(unserved)),
        ("curtailed_wh", Column::Whole(curtailed)),
    ]
}

/// The columns about lines in both tables. They follow `saving`, which must not be read without them.
fn cuts(indicators: &[Indicators], hours: impl Iterator<Item = f64>) -> Columns {
    let mut columns = cut_columns(indicators.iter().map(|one| [one.unserved, one.curtailed]));
    columns.push(("unserved_hours", Column::Real(hours.map(Some).collect())));
    columns
}

/// The columns about trading in both tables.
fn trading(indicators: &[Indicators]) -> Columns {
    let whole = |of: fn(&Indicators) -> i64| Column::Whole(indicators.iter().map(of).collect());
    let savings = indicators
        .iter()
        .map(|indicators| money(indicators.saving_by_trading));
    vec![
        ("saving_by_trading", Column::Real(savings.collect())),
        ("covered_by_members_wh", whole(|indicators| indicators.covered)),
        ("used_by_members_wh", whole(|indicators| indicators.supplied)),
    ]
}

#[expect(clippy::unnecessary_wraps, reason = "columns of real numbers are nullable")]
fn money(millionths: i64) -> Option<f64> {
    Some(millionths as f64 / 1e6)
}

fn each<T>(study: &Study, of: impl Fn(&Variant, &Outcome) -> T) -> Vec<T> {
    study
        .variants
        .iter()
        .map(|(variant, outcome)| of(variant, outcome))
        .collect()
}

fn variants(assessment: &Assessment) -> Columns {
    let study = assessment.study;
    let indicators: Vec<Indicators> = (0..study.variants.len())
        .map(|variant| assessment.total(variant))
        .collect();
    let sums = Vec::from_iter((0..study.variants.len()).map(|variant| assessment.account(variant)));
    let savings = each(study, |_, outcome| study.savings(outcome));
    let mut columns = vec![(
        "variant",
        Column::Text(each(study, |variant, _| variant.name.clone())),
    )];
    let of: Vec<&Variant> = study.variants.iter().map(|(variant, _)| variant).collect();
    columns.extend(accounts(&sums, &indicators, &of));
    columns.push((
        "peak_wh",
        Column::Whole(sums.iter().map(|all| all.peak).collect()),
    ));
    columns.push((
        "saving",
        Column::Real(
            savings
                .iter()
                .map(|savings| money(savings.iter().sum()))
                .collect(),
        ),
    ));
    if study.has_lines() {
        let hours = (0..indicators.len()).map(|variant| assessment.unserved_hours(variant));
        columns.extend(cuts(&indicators, hours));
    }
    columns.push((
        "saving_gini",
        Column::Real(savings.iter().map(|savings| gini(savings)).collect()),
    ));
    columns.push((
        "saving_jain",
        Column::Real(savings.iter().map(|savings| jain(savings)).collect()),
    ));
    columns.extend(trading(&indicators));
    columns.extend(further(study, |outcome| &outcome.variant_columns, 1));
    columns
}

fn members(assessment: &Assessment) -> Columns {
    let mut all = Vec::new();
    let mut indicators = Vec::new();
    let mut of = Vec::new();
    let mut names = Vec::new();
    for (index, (variant, outcome)) in assessment.study.variants.iter().enumerate() {
        of.extend(std::iter::repeat_n(variant, outcome.accounts.len()));
        names.extend(variant.community.member.iter().map(|member| member.name.clone()));
        indicators.extend_from_slice(assessment.members(index));
        all.extend_from_slice(&outcome.accounts);
    }
    let mut columns = vec![
        (
            "variant",
            Column::Text(of.iter().map(|variant| variant.name.clone()).collect()),
        ),
        ("member", Column::Text(names)),
    ];
    columns.extend(accounts(&all, &indicators, &of));
    columns.push((
        "peak_wh",
        Column::Whole(all.iter().map(|account| account.peak).collect()),
    ));
    let savings = indicators.iter().map(|indicators| money(indicators.saving));
    columns.push(("saving", Column::Real(savings.collect())));
    if assessment.has_lines() {
        columns.extend(cuts(
            &indicators,
            indicators.iter().map(Indicators::unserved_hours),
        ));
    }
    columns.extend(trading(&indicators));
    let count = assessment.study.variants[0].1.accounts.len();
    columns.extend(further(
        assessment.study,
        |outcome| &outcome.member_columns,
        count,
    ));
    columns
}

fn quarters(study: &Study, variant: &Variant, outcome: &Outcome) -> Columns {
    let whole = |of: fn(&crate::QuarterHour) -> i64| Column::Whole(outcome.quarters.iter().map(of).collect());
    let epochs = study.values.epochs().take(outcome.quarters.len());
    vec![
        (
            "variant",
            Column::Same(variant.name.clone(), outcome.quarters.len()),
        ),
        ("epoch", Column::Whole(epochs.map(u64::cast_signed).collect())),
        ("used_wh", whole(|quarter| quarter.used)),
        ("produced_wh", whole(|quarter| quarter.made)),
        ("traded_wh", whole(|quarter| quarter.traded)),
        ("from_grid_wh", whole(|quarter| quarter.from_grid)),
        ("to_grid_wh", whole(|quarter| quarter.to_grid)),
    ]
}

/// A row of `flows`.
struct Flow<'a> {
    variant: &'a str,
    from: &'a str,
    to: &'a str,
    energy: i64,
    value: i64,
    /// Empty unless the row is that of an agreement with a name.
    ppa: &'a str,
}

/// Energy and money between parties over the whole study.
fn flows(study: &Study) -> Columns {
    let mut rows = Vec::new();
    for (variant, outcome) in &study.variants {
        rows.extend(variant_flows(variant, outcome));
    }
    rows.retain(|row| row.energy != 0 || row.value != 0);

    let text = |of: fn(&Flow) -> String| Column::Text(rows.iter().map(of).collect());
    vec![
        ("variant", text(|row| row.variant.to_owned())),
        ("from", text(|row| row.from.to_owned())),
        ("to", text(|row| row.to.to_owned())),
        (
            "energy_wh",
            Column::Whole(rows.iter().map(|row| row.energy).collect()),
        ),
        (
            "paid_between_members",
            Column::Real(rows.iter().map(|row| money(row.value)).collect()),
        ),
        ("ppa", text(|row| row.ppa.to_owned())),
    ]
}

fn variant_flows<'a>(variant: &'a Variant, outcome: &Outcome) -> Vec<Flow<'a>> {
    const GRID: &str = "grid";
    const POOL: &str = "community";
    let community = &variant.community;
    let flow = |from: &'a str, to: &'a str, energy, value| Flow {
        variant: &variant.name,
        from,
        to,
        energy,
        value,
        ppa: "",
    };

    let agreements = community.ppa.iter().zip(&outcome.agreements);
    let agreements = agreements.filter_map(|(ppa, traded)| {
        let parties = community
            .member_index(&ppa.seller)
            .zip(community.member_index(&ppa.buyer));
        Some((parties?, *traded, ppa.name.as_deref().unwrap_or_default()))
    });
    let trades = used_trades::by_pair(community)
        .into_iter()
        .map(|(parties, traded)| (parties, traded, ""));

    // What remains of the accounts after these bilateral flows has passed through the pool.
    let mut accounts = outcome.accounts.clone();
    let mut rows = Vec::new();
    for ((seller, buyer), traded, ppa) in agreements.chain(trades) {
        let [from, to] = [seller, buyer].map(|member| &community.member[member].name);
        rows.push(Flow {
            ppa,
            ..flow(from, to, traded.energy, traded.value)
        });
        accounts[seller].sold -= traded.energy;
        accounts[seller].received -= traded.value;
        accounts[buyer].bought -= traded.energy;
        accounts[buyer].paid -= traded.value;
    }

    for (member, account) in community.member.iter().zip(&accounts) {
        rows.push(flow(&member.name, POOL, account.sold, account.received));
        rows.push(flow(POOL, &member.name, account.bought, account.paid));
        rows.push(flow(GRID, &member.name, account.from_grid, 0));
        rows.push(flow(&member.name, GRID, account.to_grid, 0));
    }

    // Under pay-as-bid, buyers pay more than sellers get.
    let all = sum(&outcome.accounts);
    rows.push(flow("market", POOL, 0, all.paid - all.received));
    rows
}
