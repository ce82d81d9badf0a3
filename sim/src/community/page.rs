//! The run's HTML page, with the members' costs below the timeline.

use std::ops::Range;

use super::Scenario;
use super::costs::{Costs, MemberCosts, QuarterCosts};
use super::figure::{self, Chart, Line, Spread};
use super::market::comparison::{Auction, Both, Totals};
use super::sentences;
use super::tables::{self, Column};
use crate::outcome::Report;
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

pub(super) fn page(scenario: &Scenario, run: &Report, costs: Option<&Costs>) -> String {
    let section = costs.map(|costs| section(costs, &faults(scenario, run)));
    let additions = Additions {
        lead: lead(scenario, costs),
        axis: time_labels(scenario),
        section: section.unwrap_or_default(),
    };
    html::page(&scenario.case, run, &scenario.text, Some(&additions))
}

fn lead(scenario: &Scenario, costs: Option<&Costs>) -> String {
    let mut lead = format!(
        "<p>{}. A quarter-hour lasts {} virtual seconds.</p>",
        escaped(&sentences::setting(scenario)),
        scenario.clock.quarter_ms as f64 / 1e3
    );
    for warning in &scenario.warnings {
        lead += &format!("\n<p><strong>Warning:</strong> {}</p>", escaped(warning));
    }
    if let Some(costs) = costs {
        let summary = escaped(&sentences::summary(costs).join(" "));
        lead += &format!("\n<p class=\"summary\">{summary} <a href=\"#costs\">Who paid what</a></p>");
    }
    lead
}

/// Labels every quarter-hour, hour or midnight, depending on the length of the period.
fn time_labels(scenario: &Scenario) -> Vec<(u64, String)> {
    let clock = &scenario.clock;
    let epochs = clock.epochs();
    let suffix = match epochs.end - epochs.start {
        ..=16 => "",
        17..=100 => ":00",
        _ => "00:00",
    };

    let starts = (epochs.start..=epochs.end + scenario.grace_epochs).map(|epoch| clock.start_ms(epoch));
    let labels = starts.map(|at_ms| (at_ms, clock.time_of_day(at_ms)));
    labels.filter(|(_, label)| label.ends_with(suffix)).collect()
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
        figure::draw(&[traded_chart(costs, faults)], 2.6)
    )
}

fn headings(columns: &[Column]) -> String {
    String::from_iter(columns.iter().map(|column| format!("<th>{}</th>", column.name)))
}

fn row_cells(columns: &[Column], row: usize) -> String {
    let cells = columns.iter().map(|column| escaped(&column.cells[row]));
    String::from_iter(cells.map(|cell| format!("<td>{cell}</td>")))
}

fn market_section(costs: &Costs, totals: &Totals, faults: &[Range<f64>]) -> String {
    let columns = tables::market_columns(totals, &costs.currency);
    let mut rows = headings(&columns);
    for row in 0..columns[0].cells.len() {
        rows += "</tr>\n<tr>";
        rows += &row_cells(&columns, row);
    }

    let compare = |title: &str, unit: f64, select: fn(&Auction) -> Both<Option<i64>>| {
        let both = |quarter: &QuarterCosts| quarter.auction.as_ref().map(select);
        let lines = vec![
            line(costs, "fault-free", unit, |quarter| both(quarter)?.fault_free),
            line(costs, "with faults", unit, |quarter| both(quarter)?.with_faults),
        ];
        chart(costs, title, lines, faults)
    };
    let volume = compare("Volume, kWh", 1e3, |auction| {
        auction.volume_wh.map(|wh| Some(*wh))
    });
    let price_title = format!("Price, {}/kWh", costs.currency);
    let price = compare(&price_title, 1e6, |auction| auction.price);

    let mut out = format!(
        "<h2 id=\"market\">The market</h2>\n<p class=\"about\">{MARKET_EXPLANATION}</p>\n\
         <table class=\"costs\">\n<tr>{rows}</tr>\n</table>\n<div class=\"wide\">{}</div>\n",
        figure::draw(&[volume, price], 1.3)
    );
    if totals.final_stored_wh.with_faults.is_some() {
        let title = "Charge of all batteries after the quarter-hour, kWh";
        let charge = compare(title, 1e3, |auction| auction.stored_wh().map(|wh| Some(*wh)));
        out += &format!("<div class=\"wide\">{}</div>\n", figure::draw(&[charge], 2.6));
    }
    out
}

/// A column of bars: its heading, and a function that returns a member's amount.
type Bars = (&'static str, fn(&MemberCosts) -> i64);

fn table(costs: &Costs) -> String {
    let columns = tables::columns(costs);
    let mut bars: Vec<Bars> = vec![("at the first seal", MemberCosts::first_seal_loss)];
    if costs.has_auction {
        bars.push(("in the end", MemberCosts::loss));
    }
    let amounts = bars
        .iter()
        .flat_map(|(_, amount_of)| costs.members.iter().map(amount_of));
    let largest = amounts.map(i64::abs).max().unwrap_or(0).max(1) as f64;

    let mut out = format!(
        "<table class=\"costs\">\n<tr>{}",
        table_head(costs, &columns, &bars)
    );
    for (row, member) in costs.members.iter().enumerate() {
        out += match member.late_values + member.missed_bids {
            0 => "</tr>\n<tr>",
            _ => "</tr>\n<tr class=\"late\">",
        };
        out += &row_cells(&columns, row);
        for (_, amount_of) in &bars {
            out += &bar_cells(amount_of(member), largest, &costs.currency);
        }
    }
    out + "</tr>\n</table>\n<p class=\"legend\">Members with late values or missed bids are shaded.</p>"
}

fn table_head(costs: &Costs, columns: &[Column], bars: &[Bars]) -> String {
    let mut out = String::new();
    for group in columns.chunk_by(|a, b| a.group == b.group) {
        out += &format!(
            "<th colspan=\"{}\" class=\"group\">{}</th>",
            group.len(),
            escaped(&group[0].group)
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

    out += &headings(columns);
    for (name, _) in bars {
        out += &format!("<th colspan=\"2\" class=\"middle\">{name}</th>");
    }
    out
}

/// Shows an amount, and a bar from the middle of the next cell, which the `largest` amount fills to the edge.
fn bar_cells(amount: i64, largest: f64, currency: &str) -> String {
    let width = 50.0 * amount.abs() as f64 / largest;
    let class = if amount > 0 { "more" } else { "less" };
    let left = if amount > 0 { 50.0 } else { 50.0 - width };
    format!(
        "<td>{}</td><td class=\"bar\"><i class=\"{class}\" style=\"margin-left:{left:.1}%;width:{width:.1}%\"></i></td>",
        tables::signed(tables::money(amount, currency))
    )
}

fn traded_chart(costs: &Costs, faults: &[Range<f64>]) -> Chart {
    let stages = ["fault-free", "first seal", "final"].into_iter().enumerate();
    let lines = stages.map(|(stage, name)| line(costs, name, 1e3, |quarter| Some(quarter.traded_wh[stage])));
    chart(costs, "kWh per quarter-hour", lines.collect(), faults)
}

/// Returns a line through the quarter-hours that have a value, in multiples of `unit`.
fn line(costs: &Costs, name: &str, unit: f64, value_of: impl Fn(&QuarterCosts) -> Option<i64>) -> Line {
    let points = costs.quarters.iter().filter_map(|quarter| {
        let value = value_of(quarter)? as f64 / unit;
        Some((quarter.epoch as f64, Spread::exact(value)))
    });
    Line {
        name: name.to_owned(),
        points: points.collect(),
    }
}

fn chart(costs: &Costs, title: &str, lines: Vec<Line>, faults: &[Range<f64>]) -> Chart {
    let label = |quarter: &QuarterCosts| (quarter.epoch as f64, quarter.start.clone());
    Chart {
        title: title.to_owned(),
        x_title: "start of the quarter-hour".into(),
        x_labels: costs.quarters.iter().map(label).collect(),
        lines,
        faults: faults.to_vec(),
    }
}
