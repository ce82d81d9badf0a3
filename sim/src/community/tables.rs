//! A run's costs as a table for the terminal and the page, and as CSV.

use std::io;

use serde_json::Value;

use super::costs::{Costs, MemberCosts, QuarterCosts};
use super::market::comparison::{Both, Participation, Totals};

/// A row of a CSV file, as pairs of heading and value.
pub(crate) type Row = Vec<(String, String)>;

type Writer = fn(&Costs) -> io::Result<Vec<u8>>;

/// A run's CSV files. One without rows is not written.
pub(crate) const FILES: [(&str, Writer); 6] = [
    ("members.csv", |costs| csv(costs.members.iter().map(member_row))),
    ("quarters.csv", |costs| {
        csv(costs.quarters.iter().map(quarter_row))
    }),
    ("fills.csv", fills_csv),
    ("batteries.csv", batteries_csv),
    ("orders.csv", |costs| {
        orders_csv(costs, |orders| &orders.with_faults)
    }),
    ("fault_free_orders.csv", |costs| {
        orders_csv(costs, |orders| &orders.fault_free)
    }),
];

/// Formats `amount / unit`, rounded half away from zero.
pub(crate) fn decimal(amount: i64, unit: u64, places: u32) -> String {
    let scale = 10_u128.pow(places);
    let digits = (u128::from(amount.unsigned_abs()) * scale + u128::from(unit / 2)) / u128::from(unit);
    let sign = if amount < 0 && digits > 0 { "-" } else { "" };
    match places {
        0 => format!("{sign}{digits}"),
        _ => format!("{sign}{}.{:02$}", digits / scale, digits % scale, places as usize),
    }
}

pub(crate) fn money(millionths: i64, currency: &str) -> String {
    decimal(millionths, 1_000_000, billing::currency::decimals(currency))
}

pub(super) fn kwh(wh: i64) -> String {
    decimal(wh, 1_000, 2)
}

pub(crate) fn minutes(seconds: u64) -> String {
    decimal(seconds.cast_signed(), 60, 0)
}

/// Marks a formatted difference with its sign.
pub(super) fn signed(number: String) -> String {
    if number.starts_with('-') || number.bytes().all(|byte| b"0.".contains(&byte)) {
        number
    } else {
        format!("+{number}")
    }
}

/// Returns the table that compares the market's totals in the two runs.
pub(super) fn market_columns(totals: &Totals, currency: &str) -> Vec<Column> {
    let price = |price: &Option<i64>| price.map_or("none".to_owned(), |price| decimal(price, 1_000_000, 4));
    let amounts = |name: &str, both: Both<i64>| {
        (
            format!("{name}, {currency}"),
            both.map(|amount| money(*amount, currency)),
        )
    };
    let has_batteries = totals.final_stored_wh.with_faults.is_some();
    let mut rows = vec![
        ("volume, kWh".to_owned(), totals.volume_wh.map(|wh| kwh(*wh))),
        (
            format!("mean price, {currency}/kWh"),
            totals.mean_price.map(price),
        ),
        (
            "imbalance, kWh".to_owned(),
            totals.imbalance_wh.map(|wh| kwh(*wh)),
        ),
        amounts("welfare", totals.welfare),
    ];
    if let Some(unserved) = totals.unserved_wh {
        let extra = totals.extra_unserved_wh.map(|wh| signed(kwh(*wh)));
        rows.push(("unserved beyond no market, kWh".to_owned(), extra));
        rows.push(("unserved, kWh".to_owned(), unserved.map(|wh| kwh(*wh))));
    }
    rows.extend([
        amounts("members save", totals.saved),
        amounts("market keeps", totals.kept),
    ]);
    rows.extend(has_batteries.then(|| amounts("stored value", totals.stored_value)));
    let percent = |share: &Option<i64>| share.map_or("none".to_owned(), |share| decimal(share, 10_000, 1));
    rows.push(("efficiency, %".to_owned(), totals.efficiency.map(percent)));
    if has_batteries {
        rows.extend([
            (
                "stored at the end, kWh".to_owned(),
                totals.final_stored_wh.map(|wh| kwh(wh.unwrap_or(0))),
            ),
            (
                "clipped battery decisions".to_owned(),
                totals.clipped_decisions.map(u64::to_string),
            ),
        ]);
    }
    let rows = Vec::from_iter(
        rows.into_iter()
            .map(|(name, both)| [name, both.fault_free, both.with_faults]),
    );
    let column = |(n, name): (usize, &'static str)| {
        (
            String::new(),
            name,
            rows.iter().map(|row| row[n].clone()).collect(),
        )
    };
    ["market", "fault-free", "with faults"]
        .into_iter()
        .enumerate()
        .map(column)
        .collect()
}

/// A table column: the heading of its group, its own heading, and its cells.
pub(crate) type Column = (String, &'static str, Vec<String>);

/// Returns the members' table.
pub(crate) fn columns(costs: &Costs) -> Vec<Column> {
    let column = |group: &str, name, cell: &dyn Fn(&MemberCosts) -> String| {
        (group.to_owned(), name, costs.members.iter().map(cell).collect())
    };
    let money = |amount| money(amount, &costs.currency);
    let bill = format!("bill, {}", costs.currency);
    let wait = "certificate, min";
    let mut columns = vec![
        column("", "member", &|m| match m.agent {
            Some(true) => format!("{} (agent)", m.name),
            _ => m.name.clone(),
        }),
        column("", "node", &|m| m.node.to_string()),
        column("late", "values", &|m| m.late_values.to_string()),
        column("late", "kWh", &|m| kwh(m.late_wh)),
    ];
    columns.extend(
        costs
            .has_auction
            .then(|| column("missed", "bids", &|m| m.missed_bids.to_string())),
    );
    let unanswered = |m: &MemberCosts| m.unanswered_orders.unwrap_or(0).to_string();
    columns.extend(costs.market.map(|_| column("unanswered", "orders", &unanswered)));
    columns.extend([
        column(&bill, "fault-free", &|m| money(m.fault_free.amount)),
        column(&bill, "first seal", &|m| money(m.first_seal.amount)),
        column(&bill, "final", &|m| money(m.corrected.amount)),
    ]);
    if costs.members.iter().any(|member| member.unserved_wh.is_some()) {
        let unserved = |m: &MemberCosts| m.unserved_wh.unwrap_or_default();
        columns.extend([
            column("unserved, kWh", "fault-free", &|m| kwh(unserved(m).fault_free)),
            column("unserved, kWh", "final", &|m| kwh(unserved(m).with_faults)),
        ]);
    }
    columns.extend([
        column("corrections", "bill", &|m| signed(money(m.correction()))),
        column("corrections", "traded kWh", &|m| {
            signed(kwh(m.traded_correction()))
        }),
        column(wait, "mean", &|m| minutes(m.mean_wait_s)),
        column(wait, "longest", &|m| minutes(m.longest_wait_s)),
    ]);
    columns
}

/// Lays out columns for the terminal. The first is aligned left.
pub(crate) fn text(columns: &[Column]) -> String {
    let mut lines = vec![String::new(); 2 + columns.first().map_or(0, |(.., cells)| cells.len())];
    let length = |text: &str| text.chars().count();
    for (n, group) in columns.chunk_by(|a, b| a.0 == b.0).enumerate() {
        let start = length(&lines[1]);
        for (k, (_, name, cells)) in group.iter().enumerate() {
            let cells = || std::iter::once(*name).chain(cells.iter().map(String::as_str));
            let mut width = cells().map(length).max().unwrap_or(0);
            if k + 1 == group.len() {
                width = width.max(length(&group[0].0).saturating_sub(length(&lines[1]) - start));
            }
            for (line, cell) in lines[1..].iter_mut().zip(cells()) {
                let cell = cell.replace(char::is_control, "\u{fffd}");
                line.push_str(&match n + k {
                    0 => format!("{cell:<width$}  "),
                    _ => format!("{cell:>width$}  "),
                });
            }
        }
        let width = length(&lines[1]) - start;
        lines[0].push_str(&format!("{:<width$} ", group[0].0));
        lines[1..].iter_mut().for_each(|line| line.push(' '));
    }
    lines
        .iter()
        .map(|line| format!("{}\n", line.trim_end()))
        .collect()
}

/// Writes rows of named cells as CSV.
pub(crate) fn csv(rows: impl Iterator<Item = Row>) -> io::Result<Vec<u8>> {
    let mut file = csv::Writer::from_writer(Vec::new());
    for (n, row) in rows.enumerate() {
        if n == 0 {
            file.write_record(row.iter().map(|(name, _)| name))?;
        }
        file.write_record(row.iter().map(|(_, cell)| cell))?;
    }
    file.into_inner().map_err(|e| e.into_error())
}

pub(crate) fn cell(name: &str, value: impl ToString) -> (String, String) {
    (name.to_owned(), value.to_string())
}

/// Formats millionths without rounding.
pub(crate) fn exact(millionths: i64) -> String {
    decimal(millionths, 1_000_000, 6)
}

/// Returns the cells `fault_free_NAME` and `NAME`.
pub(crate) fn cells(name: &str, both: Both<impl ToString>) -> [(String, String); 2] {
    [
        cell(&format!("fault_free_{name}"), both.fault_free),
        cell(name, both.with_faults),
    ]
}

const STAGES: [&str; 3] = ["fault_free", "first_seal", "final"];

/// Returns the cells of the energy that members traded, by stage.
pub(crate) fn traded_cells(traded_wh: [i64; 3]) -> Row {
    let stages = STAGES.iter().zip(traded_wh);
    stages
        .map(|(stage, wh)| cell(&format!("{stage}_traded_wh"), wh))
        .collect()
}

pub(crate) fn member_row(member: &MemberCosts) -> Row {
    let mut row = vec![
        cell("member", study::spreadsheet_text(&member.name)),
        cell("node", member.node),
        cell("late_values", member.late_values),
        cell("late_wh", member.late_wh),
        cell("missed_bids", member.missed_bids),
        cell("mean_certificate_s", member.mean_wait_s),
        cell("longest_certificate_s", member.longest_wait_s),
        cell("correction", exact(member.correction())),
    ];
    for (stage, bill) in STAGES
        .iter()
        .zip([member.fault_free, member.first_seal, member.corrected])
    {
        row.extend([
            cell(&format!("{stage}_bill"), exact(bill.amount)),
            cell(&format!("{stage}_from_community_wh"), bill.bought),
            cell(&format!("{stage}_to_community_wh"), bill.sold),
            cell(&format!("{stage}_from_grid_wh"), bill.from_grid),
            cell(&format!("{stage}_to_grid_wh"), bill.to_grid),
        ]);
    }
    row.extend(
        member
            .unanswered_orders
            .map(|count| cell("unanswered_orders", count)),
    );
    row.extend(member.agent.map(|agent| cell("agent", agent)));
    for (name, wh) in [
        ("unserved_wh", member.unserved_wh),
        ("curtailed_wh", member.curtailed_wh),
    ] {
        row.extend(wh.into_iter().flat_map(|wh| cells(name, wh)));
    }
    row
}

pub(crate) fn quarter_row(quarter: &QuarterCosts) -> Row {
    let seconds =
        |name: &str, delay_s: Option<u64>| cell(name, delay_s.map(|s| s.to_string()).unwrap_or_default());
    let mut row = vec![
        cell("epoch", quarter.epoch),
        cell("start", &quarter.start),
        cell("late_values", quarter.late_values),
        cell("missed_bids", quarter.missed_bids),
        cell("first_sealed", &quarter.first_sealed),
        cell("last_sealed", &quarter.last_sealed),
    ];
    row.extend(traded_cells(quarter.traded_wh));

    if let Some(auction) = &quarter.auction {
        row.extend(cells("volume_wh", auction.volume_wh));
        row.extend(cells(
            "price",
            auction.price.map(|price| price.map(exact).unwrap_or_default()),
        ));
        row.push(seconds("clearing_delay_s", auction.delay_s));
    }

    row.push(seconds("first_seal_delay_s", quarter.first_seal_delay_s));
    row.push(seconds("last_seal_delay_s", quarter.last_seal_delay_s));
    row
}

/// Returns each member's part in each auction, after the cells that identify it.
fn participations(costs: &Costs) -> impl Iterator<Item = (Row, &MemberCosts, &Participation)> {
    costs.quarters.iter().flat_map(move |quarter| {
        let parts = quarter.auction.iter().flat_map(|auction| &auction.members);
        parts.zip(&costs.members).map(move |(part, member)| {
            let key = vec![
                cell("epoch", quarter.epoch),
                cell("start", &quarter.start),
                cell("member", study::spreadsheet_text(&member.name)),
            ];
            (key, member, part)
        })
    })
}

/// Returns a row for each auction and member, and nothing without the cluster's market.
fn fills_csv(costs: &Costs) -> io::Result<Vec<u8>> {
    csv(participations(costs).map(|(mut row, _, part)| {
        row.extend([cell("missed", part.missed), cell("unanswered", part.unanswered)]);
        row.extend(cells("fill_wh", part.fill.map(|fill| fill.fill_wh)));
        row.extend(cells("payment", part.fill.map(|fill| exact(fill.payment))));
        row.extend(cells("imbalance_wh", part.fill.map(|fill| fill.imbalance_wh)));
        row.extend(cells(
            "imbalance_payment",
            part.fill.map(|fill| exact(fill.imbalance_payment)),
        ));
        row
    }))
}

/// Returns a row for each quarter-hour and battery, and nothing without the cluster's market.
fn batteries_csv(costs: &Costs) -> io::Result<Vec<u8>> {
    csv(participations(costs).flat_map(|(key, member, part)| {
        member.battery_names.iter().enumerate().map(move |(n, name)| {
            let mut row = key.clone();
            let step = part.batteries.map(|steps| steps[n]);
            row.push(cell("battery", study::spreadsheet_text(name)));
            row.extend(cells(
                "wanted_wh",
                step.map(|step| step.wanted_wh.map(|wh| wh.to_string()).unwrap_or_default()),
            ));
            row.extend(cells("charged_wh", step.map(|step| step.charged_wh)));
            row.extend(cells("stored_wh", step.map(|step| step.stored_wh)));
            row.extend(cells("clipped", step.map(|step| step.clipped)));
            row
        })
    }))
}

/// Returns a row for each order in one run's books, whether or not it was filled.
fn orders_csv(costs: &Costs, select: fn(&Both<Vec<Value>>) -> &Vec<Value>) -> io::Result<Vec<u8>> {
    csv(participations(costs).flat_map(|(key, _, part)| {
        select(&part.orders).iter().map(move |order| {
            let mut row = key.clone();
            row.extend([
                cell("side", order["side"].as_str().unwrap_or_default()),
                cell("energy_wh", &order["energy"]),
                cell("price", order["price"].as_i64().map(exact).unwrap_or_default()),
            ]);
            row
        })
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_rounded_and_zero_has_no_sign() {
        let shown = [1_005_000, -1_005_000, 4_999, -4_999, 70_000].map(|amount| signed(money(amount, "EUR")));
        assert_eq!(shown, ["+1.01", "-1.01", "0.00", "0.00", "+0.07"]);
        assert_eq!(
            (decimal(-12, 1_000_000, 6), minutes(90)),
            ("-0.000012".into(), "2".into())
        );
    }
}
