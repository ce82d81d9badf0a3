//! A run's costs as a table for the terminal and the page, and as CSV.

use std::io;

use serde_json::Value;

use super::costs::{Costs, MemberCosts, QuarterCosts};
use super::market::comparison::{Both, Participation, Totals};

/// A value in a CSV file, after its heading.
pub(crate) type Cell = (String, String);
pub(crate) type Row = Vec<Cell>;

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
    decimal(millionths, 1_000_000, community::currency::decimals(currency))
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

/// Formats a value that may be missing.
pub(crate) fn or_empty(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// A column of a table for the terminal or the page.
pub(crate) struct Column {
    /// The heading that it shares with its neighbours, or nothing.
    pub(crate) group: String,
    pub(crate) name: &'static str,
    pub(crate) cells: Vec<String>,
}

impl Column {
    pub(crate) fn new(group: &str, name: &'static str, cells: impl Iterator<Item = String>) -> Self {
        Column {
            group: group.to_owned(),
            name,
            cells: cells.collect(),
        }
    }
}

/// Returns the table that compares the market's totals in the two runs.
pub(super) fn market_columns(totals: &Totals, currency: &str) -> Vec<Column> {
    let energy = |name: &str, wh: Both<i64>| (format!("{name}, kWh"), wh.map(|wh| kwh(*wh)));
    let amounts = |name: &str, both: Both<i64>| {
        (
            format!("{name}, {currency}"),
            both.map(|amount| money(*amount, currency)),
        )
    };
    let price = |price: &Option<i64>| price.map_or("none".to_owned(), |price| decimal(price, 1_000_000, 4));
    let percent = |share: &Option<i64>| share.map_or("none".to_owned(), |share| decimal(share, 10_000, 1));
    let has_batteries = totals.final_stored_wh.with_faults.is_some();

    let mut rows = vec![
        energy("volume", totals.volume_wh),
        (
            format!("mean price, {currency}/kWh"),
            totals.mean_price.map(price),
        ),
        energy("imbalance", totals.imbalance_wh),
        amounts("welfare", totals.welfare),
    ];
    if let Some(unserved) = totals.unserved_wh {
        let extra = totals.extra_unserved_wh.map(|wh| signed(kwh(*wh)));
        rows.push(("unserved beyond no market, kWh".to_owned(), extra));
        rows.push(energy("unserved", unserved));
    }
    rows.push(amounts("members save", totals.saved));
    rows.push(amounts("market keeps", totals.kept));
    if has_batteries {
        rows.push(amounts("stored value", totals.stored_value));
    }
    rows.push(("efficiency, %".to_owned(), totals.efficiency.map(percent)));
    if has_batteries {
        let stored_wh = totals.final_stored_wh.map(|wh| wh.unwrap_or(0));
        let clipped = totals.clipped_decisions.map(u64::to_string);
        rows.push(energy("stored at the end", stored_wh));
        rows.push(("clipped battery decisions".to_owned(), clipped));
    }

    let values = || rows.iter().map(|(_, both)| both.clone());
    vec![
        Column::new("", "market", rows.iter().map(|(name, _)| name.clone())),
        Column::new("", "fault-free", values().map(|both| both.fault_free)),
        Column::new("", "with faults", values().map(|both| both.with_faults)),
    ]
}

/// Returns the members' table.
pub(crate) fn columns(costs: &Costs) -> Vec<Column> {
    let mut columns = Vec::new();
    let mut add = |group: &str, name, cell: &dyn Fn(&MemberCosts) -> String| {
        columns.push(Column::new(group, name, costs.members.iter().map(cell)));
    };
    let money = |amount| money(amount, &costs.currency);

    add("", "member", &|m| match m.agent {
        Some(true) => format!("{} (agent)", m.name),
        _ => m.name.clone(),
    });
    add("", "node", &|m| m.node.to_string());
    add("late", "values", &|m| m.late_values.to_string());
    add("late", "kWh", &|m| kwh(m.late_wh));
    if costs.has_auction {
        add("missed", "bids", &|m| m.missed_bids.to_string());
    }
    if costs.market.is_some() {
        add("unanswered", "orders", &|m| {
            m.unanswered_orders.unwrap_or(0).to_string()
        });
    }

    let bill = format!("bill, {}", costs.currency);
    add(&bill, "fault-free", &|m| money(m.fault_free.amount));
    add(&bill, "first seal", &|m| money(m.first_seal.amount));
    add(&bill, "final", &|m| money(m.corrected.amount));
    if costs.members.iter().any(|member| member.unserved_wh.is_some()) {
        let unserved = |m: &MemberCosts| m.unserved_wh.unwrap_or_default();
        add("unserved, kWh", "fault-free", &|m| kwh(unserved(m).fault_free));
        add("unserved, kWh", "final", &|m| kwh(unserved(m).with_faults));
    }

    add("corrections", "bill", &|m| signed(money(m.correction())));
    add("corrections", "traded kWh", &|m| {
        signed(kwh(m.traded_correction()))
    });
    add("certificate, min", "mean", &|m| minutes(m.mean_wait_s));
    add("certificate, min", "longest", &|m| minutes(m.longest_wait_s));
    columns
}

/// Lays out columns for the terminal. The first is aligned left.
pub(crate) fn text(columns: &[Column]) -> String {
    let length = |text: &str| text.chars().count();
    let mut group_line = String::new();
    // The columns' own headings, and then the rows.
    let mut lines = vec![String::new(); 1 + columns.first().map_or(0, |column| column.cells.len())];

    for (n, group) in columns.chunk_by(|a, b| a.group == b.group).enumerate() {
        let heading = &group[0].group;
        let mut group_width = 0;
        for (k, column) in group.iter().enumerate() {
            let cells = || std::iter::once(column.name).chain(column.cells.iter().map(String::as_str));
            let mut width = cells().map(length).max().unwrap_or(0);
            if k + 1 == group.len() {
                // The last column makes room for the group's heading.
                width = width.max(length(heading).saturating_sub(group_width));
            }
            group_width += width + 2;

            for (line, cell) in lines.iter_mut().zip(cells()) {
                let cell = cell.replace(char::is_control, "\u{fffd}");
                if n == 0 && k == 0 {
                    *line += &format!("{cell:<width$}  ");
                } else {
                    *line += &format!("{cell:>width$}  ");
                }
            }
        }

        group_line += &format!("{heading:<group_width$} ");
        for line in &mut lines {
            line.push(' ');
        }
    }

    lines.insert(0, group_line);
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

pub(crate) fn cell(name: &str, value: impl ToString) -> Cell {
    (name.to_owned(), value.to_string())
}

/// Formats millionths without rounding.
pub(crate) fn exact(millionths: i64) -> String {
    decimal(millionths, 1_000_000, 6)
}

/// Returns the cells `fault_free_NAME` and `NAME`.
pub(crate) fn cells(name: &str, both: Both<impl ToString>) -> [Cell; 2] {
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

    if let Some(count) = member.unanswered_orders {
        row.push(cell("unanswered_orders", count));
    }
    if let Some(agent) = member.agent {
        row.push(cell("agent", agent));
    }
    if let Some(wh) = member.unserved_wh {
        row.extend(cells("unserved_wh", wh));
    }
    if let Some(wh) = member.curtailed_wh {
        row.extend(cells("curtailed_wh", wh));
    }
    row
}

pub(crate) fn quarter_row(quarter: &QuarterCosts) -> Row {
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
            auction.price.map(|price| or_empty(price.map(exact))),
        ));
        row.push(cell("clearing_delay_s", or_empty(auction.delay_s)));
    }

    row.push(cell("first_seal_delay_s", or_empty(quarter.first_seal_delay_s)));
    row.push(cell("last_seal_delay_s", or_empty(quarter.last_seal_delay_s)));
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
            row.extend(cells("wanted_wh", step.map(|step| or_empty(step.wanted_wh))));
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
                cell("price", or_empty(order["price"].as_i64().map(exact))),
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
