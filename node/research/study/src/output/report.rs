//! Writes `report.html`, a self-contained page that works offline, in print and on a phone.
//!
//! User-supplied text enters the page only as JSON, and from there only text nodes.

use std::collections::BTreeMap;
use std::path::Path;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::report_lines;
use super::report_periods::Periods;
use super::tables::quarter_prices;
use crate::input::variant::AS_AGREED;
use crate::table::{Column, Columns};
use crate::trade::Inputs;
use crate::{Account, Assessment, Error, Indicators, Outcome, Variant};

const PAGE: &str = include_str!("../../report/page.html");
const STYLE: &str = include_str!("../../report/style.css");
const SCRIPT: &str = include_str!("../../report/script.js");

/// Variants with charts of their own; a sweep may have hundreds, which the table lists.
pub(crate) const CHARTED: usize = 12;
/// Members shown individually in the flow diagram; the rest are merged.
const FLOW_MEMBERS: usize = 20;

/// Energy by time, in kWh.
#[derive(Default, Serialize)]
struct TimeSeries {
    at: Vec<String>,
    own_use: Vec<f64>,
    traded: Vec<f64>,
    from_grid: Vec<f64>,
    to_grid: Vec<f64>,
    /// Empty if all use is served. Without it, darkness would look like self-sufficiency.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unserved: Vec<f64>,
}

/// Writes `report.html`.
pub(crate) fn write(assessment: &Assessment, folder: &Path) -> Result<(), Error> {
    let data = data(assessment)?.to_string().replace('<', "\\u003c");
    let page = PAGE
        .replace("/* style */", STYLE)
        .replace("/* script */", SCRIPT)
        .replace("/* data */", &data)
        .replace(
            "<!-- plotly -->",
            &format!("<script>{}</script>", charts::script()),
        );
    let path = folder.join("report.html");
    std::fs::write(&path, page).map_err(|error| Error::File(path, error.into()))
}

fn data(assessment: &Assessment) -> Result<Value, Error> {
    let study = assessment.study;
    let community = &study.variants[0].0.community;
    let zone = community
        .time_zone
        .as_deref()
        .and_then(formatting::zone::named)
        .unwrap_or(TimeZone::UTC);
    let day = |epoch: u64| {
        let at = Timestamp::from_second(epoch.cast_signed() * meters::EPOCH_SECONDS)
            .unwrap_or(Timestamp::UNIX_EPOCH);
        zone.to_datetime(at)
    };
    let period =
        [study.values.first, study.values.end.saturating_sub(1)].map(|epoch| day(epoch).date().to_string());
    let variants: Vec<Value> = study
        .variants
        .iter()
        .enumerate()
        .map(|(index, (variant, outcome))| {
            let indicators = assessment.total(index);
            let mut totals = totals(variant, &assessment.account(index), &indicators, outcome);
            if study.has_lines() {
                totals["cut"] = cut(&indicators, assessment.unserved_hours(index));
            }
            totals
        })
        .collect();
    let inputs = Inputs::new(community, &study.values)?;
    let times: Vec<_> = study.values.epochs().map(day).collect();
    let mut periods = Periods::new(&times);
    let chart = |index: usize| {
        let (variant, outcome) = &study.variants[index];
        let prices = quarter_prices(variant, &inputs.prices(&variant.community)?);
        let over_time: Map<String, Value> = prices
            .iter()
            .chain(&outcome.quarter_columns)
            .filter(|(name, _)| name.ends_with("_price") || *name == "stored_wh")
            .filter_map(|(name, column)| Some(((*name).to_owned(), periods.add(&numbers(column))?.into())))
            .collect();
        let mut by_day = BTreeMap::new();
        let mut by_time = BTreeMap::new();
        let coverage = &outcome.coverage;
        let quarters = study.values.epochs().zip(&coverage.quarter_remainders);
        let quarters = quarters.zip(coverage.own_use.iter().zip(&coverage.quarters));
        for (step, ((epoch, [uncovered, unused]), (own_use, covered))) in quarters.enumerate() {
            let at = day(epoch);
            let unserved = outcome.lines.as_ref().map_or(0, |lines| lines.quarters[step][0]);
            let parts = [1, *own_use, *covered, *uncovered, *unused, unserved];
            let date = at.date().to_string();
            let time = at.strftime("%H:%M").to_string();
            for (series, key) in [(&mut by_day, date), (&mut by_time, time)] {
                let sums: &mut [i64; 6] = series.entry(key).or_default();
                for (sum, part) in sums.iter_mut().zip(parts) {
                    *sum += part;
                }
            }
        }
        let members = variant.community.member.iter().zip(&outcome.accounts);
        let members = members
            .zip(assessment.members(index))
            .map(|((member, account), indicators)| {
                let mut row = json!({
                    "name": member.name, "bill": money(account.bill), "saving": money(indicators.saving),
                    "saving_by_trading": money(indicators.saving_by_trading),
                });
                if study.has_lines() {
                    row["cut"] = cut(indicators, indicators.unserved_hours());
                }
                row
            });
        Ok(json!({
            "variant": index, "over_time": over_time, "fairness": fairness(&outcome.member_columns),
            "flows": flows(variant, outcome), "days": time_series(by_day, false), "day": time_series(by_time, true),
            "members": members.collect::<Vec<_>>(),
            "lines": outcome.lines.as_ref().map(|lines| report_lines::data(lines, &times, &mut periods)),
        }))
    };
    let rank = |index: &usize| {
        let (_, outcome) = &study.variants[*index];
        outcome.rank(&study.variants[0].1, &community.currency)
    };
    let headline = (1..study.variants.len()).rev().max_by_key(rank).unwrap_or(0);
    let agreed = study
        .variants
        .iter()
        .take(CHARTED)
        .position(|(variant, _)| variant.name == AS_AGREED);
    let charts = (0..study.variants.len())
        .filter(|index| *index < CHARTED || *index == headline)
        .map(chart);
    let charts = charts.collect::<Result<Vec<Value>, Error>>()?;
    let mut warnings = Vec::from_iter(crate::input::findings::warnings(&study.values.accepted));
    warnings.extend_from_slice(&study.values.guesses);
    warnings.extend(assessment.warnings());
    Ok(json!({
        "name": community.name, "currency": community.currency, "period": period, "agreed": agreed, "notes": study.values.notes,
        "decimals": community::currency::decimals(&community.currency),
        "missing": study.values.missing, "explanations": assessment.notes(), "tariffs_differ": assessment.tariffs_differ(),
        "accepted": Vec::from_iter(study.values.accepted.iter().map(|report| &report.name)),
        "variants": variants, "charts": charts, "periods": periods.into_json(), "headline": headline, "warnings": warnings,
    }))
}

/// Returns a column's numbers; a column of text has none.
fn numbers(column: &Column) -> Vec<Option<f64>> {
    match column {
        Column::Text(_) | Column::Same(..) => Vec::new(),
        Column::Whole(values) => values.iter().map(|value| Some(*value as f64)).collect(),
        Column::Known(values) => values
            .iter()
            .map(|value| value.map(|value| value as f64))
            .collect(),
        Column::Real(values) => values.clone(),
    }
}

/// Returns the members' Shapley values and their errors, where a variant has them.
fn fairness(members: &Columns) -> Map<String, Value> {
    members
        .iter()
        .filter(|(name, _)| ["shapley", "shapley_error"].contains(name))
        .map(|(name, column)| (name, numbers(column)))
        .filter(|(_, values)| values.iter().any(Option::is_some))
        .map(|(name, values)| ((*name).to_owned(), values.into()))
        .collect()
}

fn totals(variant: &Variant, all: &Account, indicators: &Indicators, outcome: &Outcome) -> Value {
    let mut further = outcome.report_figures.clone();
    for (name, column) in &outcome.variant_columns {
        if let Some(Some(value)) = numbers(column).first() {
            further.insert((*name).to_owned(), (*value).into());
        }
    }
    json!({
        "name": variant.name, "used": kwh(all.used), "produced": kwh(all.made), "own_use": kwh(all.own_use), "traded": kwh(all.bought),
        "from_grid": kwh(all.from_grid), "to_grid": kwh(all.to_grid), "co2_kg": variant.community.grid_co2.as_ref().map(|_| all.co2 as f64 / 1e3),
        "details": further, "sweep": variant.community.sweep_point,
        "self_sufficiency": indicators.self_sufficiency(), "self_consumption": indicators.self_consumption(),
        "bill": money(all.bill), "saving": money(indicators.saving), "saving_by_trading": money(indicators.saving_by_trading),
    })
}

fn cut(indicators: &Indicators, hours: f64) -> Value {
    json!({ "unserved": kwh(indicators.unserved), "curtailed": kwh(indicators.curtailed), "hours": hours })
}

/// Converts sums by time to kWh; if `mean`, averages over the days.
fn time_series(sums: BTreeMap<String, [i64; 6]>, mean: bool) -> TimeSeries {
    let mut series = TimeSeries::default();
    let has_unserved = sums.values().any(|[.., unserved]| *unserved > 0);
    for (at, [count, own_use, traded, from_grid, to_grid, unserved]) in sums {
        let part = |sum: i64| kwh(sum) / if mean { count as f64 } else { 1.0 };
        series.at.push(at);
        series.own_use.push(part(own_use));
        series.traded.push(part(traded));
        series.from_grid.push(part(from_grid));
        series.to_grid.push(part(to_grid));
        if has_unserved {
            series.unserved.push(part(unserved));
        }
    }
    series
}

/// Returns the flow diagram: the members with the most energy individually, the rest as one node.
fn flows(variant: &Variant, outcome: &Outcome) -> Value {
    let members = &variant.community.member;
    let mut largest: Vec<usize> = (0..members.len()).collect();
    let moved = |index: usize| {
        outcome.accounts[index].used + outcome.flexible_use_of(index) + outcome.accounts[index].made
    };
    largest.sort_by_key(|index| std::cmp::Reverse(moved(*index)));
    let others = members.len().saturating_sub(FLOW_MEMBERS);
    let mut names = vec!["Grid".to_owned(), "Community".to_owned()];
    let mut node = vec![2 + FLOW_MEMBERS; members.len()];
    for (index, member) in largest.iter().take(FLOW_MEMBERS).enumerate() {
        node[*member] = 2 + index;
        names.push(members[*member].name.clone());
    }
    if others > 0 {
        names.push(format!("{others} others"));
    }
    // Own use stays in the house. Producers stand on the left, users on the right: so each member has two
    // nodes.
    let count = names.len();
    let mut sums = BTreeMap::<(usize, usize), i64>::new();
    for (account, node) in outcome.accounts.iter().zip(&node) {
        *sums.entry((*node, 1)).or_default() += account.sold;
        *sums.entry((1, count + node)).or_default() += account.bought;
        *sums.entry((0, count + node)).or_default() += account.from_grid;
        *sums.entry((*node, count)).or_default() += account.to_grid;
    }
    sums.retain(|_, energy| *energy > 0);
    let both: Vec<&String> = names.iter().chain(&names).collect();
    let column = |of: fn(&((usize, usize), i64)) -> Value| {
        sums.iter()
            .map(|(ends, energy)| of(&(*ends, *energy)))
            .collect::<Vec<_>>()
    };
    json!({
        "names": both,
        "source": column(|((source, _), _)| json!(source)),
        "target": column(|((_, target), _)| json!(target)),
        "kwh": column(|(_, energy)| json!(kwh(*energy))),
    })
}

fn kwh(watt_hours: i64) -> f64 {
    watt_hours as f64 / 1e3
}

fn money(millionths: i64) -> f64 {
    millionths as f64 / 1e6
}
