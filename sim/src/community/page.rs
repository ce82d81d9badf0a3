//! The run's HTML page, with the members' costs below the timeline.

use std::ops::Range;

use super::Scenario;
use super::costs::{Costs, MemberCosts};
use super::figure::{self, Chart, Line};
use super::market::comparison::{Auction, Both, Totals};
use super::{sentences, tables};
use crate::outcome::Report;
use crate::outcome::run_report::RunReport;
use crate::report::html::{self, Additions, escaped};

const EXPLANATION: &str = "A quarter-hour is sealed once its grace period is over, with the values that have arrived. A late member \
    counts as having used and produced nothing: its consumption isn't billed yet, and its solar power isn't shared. When its values \
    arrive, the cluster corrects the seals. A negative bill is a credit. The time to a certificate runs from the end of a quarter-hour \
    until the member's node has a certified seal with the member's values. \
    A certificate needs the signatures of about two thirds of the nodes.";
const MARKET_EXPLANATION: &str = "The fault-free run has the same agents and seed. Imbalance is the part of the fills that no meter \
    backs. Welfare is what the members save against having no market, plus what the market keeps, plus the stored value, which is how much \
    more the batteries' charge at the end is worth than without a market. Allocative efficiency is the share \
    that the market realised of the largest gains from trade that the meter values and tariffs allow. An auction without trade has no price.";

pub(super) fn page(scenario: &Scenario, run: &RunReport, costs: Option<&Costs>) -> String {
    let clock = &scenario.clock;
    let epochs = scenario.clock.epochs();
    let label_suffix = match epochs.end - epochs.start {
        ..=16 => "",
        17..=100 => ":00",
        _ => "00:00",
    };
    let starts = (epochs.start..=epochs.end + scenario.grace_epochs).map(|epoch| clock.start_ms(epoch));
    let labels = starts.map(|at_ms| (at_ms, clock.time_of_day(at_ms)));
    let mut lead = format!(
        "<p>{}. A quarter-hour lasts {} virtual seconds.</p>",
        escaped(&sentences::setting(scenario)),
        clock.quarter_ms as f64 / 1e3
    );
    for warning in &scenario.warnings {
        lead += &format!("\n<p><strong>Warning:</strong> {}</p>", escaped(warning));
    }
    if let Some(costs) = costs {
        let summary = escaped(&sentences::summary(costs).join(" "));
        lead += &format!("\n<p class=\"summary\">{summary} <a href=\"#costs\">Who paid what</a></p>");
    }
    let additions = Additions {
        lead,
        axis: labels
            .filter(|(_, label)| label.ends_with(label_suffix))
            .collect(),
        section: costs
            .map(|costs| section(costs, &faults(scenario, &run.report)))
            .unwrap_or_default(),
    };
    html::page_with(&scenario.case, run, &scenario.text, Some(&additions))
}

/// Returns when faults were in force, in fractional epochs.
fn faults(scenario: &Scenario, report: &Report) -> Vec<Range<f64>> {
    let clock = &scenario.clock;
    let epoch = |at_ms: u64| {
        clock.epochs().start as f64 + (at_ms as f64 - clock.span_ms().start as f64) / clock.quarter_ms as f64
    };
    let spans = report.timeline.spans().into_iter();
    spans
        .map(|span| epoch(span.lasts.start)..epoch(span.lasts.end))
        .collect()
}

fn section(costs: &Costs, faults: &[Range<f64>]) -> String {
    let auction = if costs.has_auction {
        " Bids that miss the gate are left out, and no correction brings them back."
    } else {
        ""
    };
    let market = costs
        .market
        .map(|totals| market_section(costs, &totals, faults))
        .unwrap_or_default();
    format!(
        "{market}<h2 id=\"costs\">Who paid what</h2>\n<p class=\"about\">{EXPLANATION}{auction}</p>\n<div class=\"wide\">{}</div>\n\
         <h2>Energy traded among members</h2>\n<div class=\"wide\">{}</div>",
        table(costs),
        figure::draw(&[chart(costs, faults)], 2.6)
    )
}

fn market_section(costs: &Costs, totals: &Totals, faults: &[Range<f64>]) -> String {
    let columns = tables::market_columns(totals, &costs.currency);
    let mut rows = String::from_iter(columns.iter().map(|(_, name, _)| format!("<th>{name}</th>")));
    for n in 0..columns[0].2.len() {
        rows += "</tr>\n<tr>";
        rows.extend(
            columns
                .iter()
                .map(|(.., cells)| format!("<td>{}</td>", escaped(&cells[n]))),
        );
    }
    let compare = |title: String, unit: f64, select: fn(&Auction) -> Both<Option<i64>>| {
        let line = |name: &str, pick: fn(Both<Option<i64>>) -> Option<i64>| {
            let points = costs.quarters.iter().filter_map(|quarter| {
                let value = pick(select(quarter.auction.as_ref()?))?;
                Some((quarter.epoch as f64, [value as f64 / unit; 3]))
            });
            Line {
                name: name.to_owned(),
                points: points.collect(),
            }
        };
        let lines = vec![
            line("fault-free", |both| both.fault_free),
            line("with faults", |both| both.with_faults),
        ];
        Chart {
            title,
            lines,
            ..chart(costs, faults)
        }
    };
    let charts = [
        compare("Volume, kWh".into(), 1e3, |auction| {
            auction.volume_wh.map(|wh| Some(*wh))
        }),
        compare(format!("Price, {}/kWh", costs.currency), 1e6, |auction| {
            auction.price
        }),
    ];
    let batteries = totals.final_stored_wh.with_faults.map(|_| {
        let title = "Charge of all batteries after the quarter-hour, kWh".into();
        let chart = compare(title, 1e3, |auction| auction.stored_wh().map(|wh| Some(*wh)));
        format!("<div class=\"wide\">{}</div>\n", figure::draw(&[chart], 2.6))
    });
    format!(
        "<h2 id=\"market\">The market</h2>\n<p class=\"about\">{MARKET_EXPLANATION}</p>\n\
         <table class=\"costs\">\n<tr>{rows}</tr>\n</table>\n<div class=\"wide\">{}</div>\n{}",
        figure::draw(&charts, 1.3),
        batteries.unwrap_or_default()
    )
}

/// A column of bars: its heading, and a function that returns a member's amount.
type Bars = (&'static str, fn(&MemberCosts) -> i64);

fn table(costs: &Costs) -> String {
    let columns = tables::columns(costs);
    let mut bars: Vec<Bars> = vec![("at the first seal", |m| m.first_seal.amount - m.fault_free.amount)];
    if costs.has_auction {
        bars.push(("in the end", MemberCosts::loss));
    }
    let amounts = bars
        .iter()
        .flat_map(|(_, amount_of)| costs.members.iter().map(amount_of));
    let largest = amounts.map(i64::abs).max().unwrap_or(0).max(1) as f64;
    let mut out = "<table class=\"costs\">\n<tr>".to_owned();
    for group in columns.chunk_by(|a, b| a.0 == b.0) {
        out += &format!(
            "<th colspan=\"{}\" class=\"group\">{}</th>",
            group.len(),
            escaped(&group[0].0)
        );
    }
    let meaning = if costs.is_repeatable() {
        "billed too little (−) or too much (+)"
    } else {
        "difference between two unrepeatable runs"
    };
    out += &format!(
        "<th colspan=\"{}\" class=\"group\">{meaning}, {}</th></tr>\n<tr>",
        2 * bars.len(),
        escaped(&costs.currency)
    );
    out.extend(columns.iter().map(|(_, name, _)| format!("<th>{name}</th>")));
    out.extend(
        bars.iter()
            .map(|(name, _)| format!("<th colspan=\"2\" class=\"middle\">{name}</th>")),
    );
    for (n, member) in costs.members.iter().enumerate() {
        out += match member.late_values + member.missed_bids {
            0 => "</tr>\n<tr>",
            _ => "</tr>\n<tr class=\"late\">",
        };
        out.extend(
            columns
                .iter()
                .map(|(.., cells)| format!("<td>{}</td>", escaped(&cells[n]))),
        );
        for amount in bars.iter().map(|(_, amount_of)| amount_of(member)) {
            let width = 50.0 * amount.abs() as f64 / largest;
            let (class, left) = if amount > 0 {
                ("more", 50.0)
            } else {
                ("less", 50.0 - width)
            };
            out += &format!(
                "<td>{}</td><td class=\"bar\"><i class=\"{class}\" style=\"margin-left:{left:.1}%;width:{width:.1}%\"></i></td>",
                tables::signed(tables::money(amount, &costs.currency))
            );
        }
    }
    out + "</tr>\n</table>\n<p class=\"legend\">Members with late values or missed bids are shaded.</p>"
}

fn chart(costs: &Costs, faults: &[Range<f64>]) -> Chart {
    let quarters = || {
        costs
            .quarters
            .iter()
            .map(|quarter| (quarter.epoch as f64, quarter))
    };
    let line = |(n, name): (usize, &str)| Line {
        name: name.to_owned(),
        points: quarters()
            .map(|(x, quarter)| (x, [quarter.traded_wh[n] as f64 / 1e3; 3]))
            .collect(),
    };
    Chart {
        title: "kWh per quarter-hour".into(),
        x_title: "start of the quarter-hour".into(),
        faults: faults.to_vec(),
        x_labels: quarters()
            .map(|(x, quarter)| (x, quarter.start.clone()))
            .collect(),
        lines: ["fault-free", "first seal", "final"]
            .into_iter()
            .enumerate()
            .map(line)
            .collect(),
    }
}
