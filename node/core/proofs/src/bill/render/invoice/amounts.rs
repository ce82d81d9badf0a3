//! Who owes whom how much, and the lines that explain it. Amounts are what the billed asset pays, in
//! millionths.

use std::collections::BTreeMap;

use formatting::{decimal, short_decimal};

use super::headed;
use crate::bill::details::Days;
use crate::bill::figures::{ContractLine, Figures, cents};
use crate::bill::render::layout::{Block, IMBALANCE, row, table};
use crate::bill::render::words::day_range;
use crate::bill::summary::{Bill, Part};
use crate::bill::sums::Charge;

/// A row of a table whose last column is an amount.
struct Line {
    /// The cells before the amount.
    cells: Vec<String>,
    amount_micro: i128,
}

/// A table's columns. The last heading depends on whether the asset pays the total or receives it.
struct Columns {
    if_paying: &'static [&'static str],
    if_receiving: &'static [&'static str],
    /// The columns from this one on hold numbers.
    numbers_from: usize,
}

const DEBTS: Columns = Columns {
    if_paying: &["who owes whom", "to pay"],
    if_receiving: &["who owes whom", "to receive"],
    numbers_from: 1,
};
const TRADES: Columns = Columns {
    if_paying: &["contract", "trade", "days", "kWh", "ct per kWh", "to pay"],
    if_receiving: &["contract", "trade", "days", "kWh", "ct per kWh", "to receive"],
    numbers_from: 3,
};
const CHANGES: Columns = Columns {
    if_paying: &["contract", "trade", "kWh", "ct per kWh", "to pay"],
    if_receiving: &["contract", "trade", "kWh", "ct per kWh", "to receive"],
    numbers_from: 2,
};

/// The balance between the billed asset and one counterparty.
struct Debt<'a> {
    debtor: &'a str,
    creditor: &'a str,
    /// Negative if the billed asset is the creditor.
    amount_micro: i128,
}

/// The amount due as a sentence, and with several counterparties each one's part.
pub(super) fn due(bill: &Bill) -> Vec<Block> {
    if bill.study {
        return Vec::new();
    }
    let (parts, remark) = match &bill.corrections {
        None => (vec![&bill.period], None),
        Some(corrections) if corrections.same_period => (
            vec![&corrections.changes],
            Some("This period was billed before, so only the corrections below are due."),
        ),
        Some(corrections) => (
            vec![&bill.period, &corrections.changes],
            Some("This includes the corrections of an earlier bill, which are listed below."),
        ),
    };

    let asset = bill.asset_id.as_str();
    let debts = debts(asset, &parts);
    let total_cents = cents(debts.iter().map(|debt| debt.amount_micro).sum());
    let sum = decimal(total_cents.abs(), 2);
    let sentence = match (&debts[..], total_cents) {
        ([] | [_], 0) => "Nothing is due".to_owned(),
        ([debt], _) => format!("{} owes {sum} to {}", debt.debtor, debt.creditor),
        (_, ..0) => format!("{asset} receives {sum} in total"),
        _ => format!("{asset} pays {sum} in total"),
    };

    let mut blocks = vec![Block::Strong(sentence)];
    blocks.extend(remark.map(|remark| Block::Paragraph(remark.to_owned())));
    if debts.len() > 1 {
        let lines = debts.iter().map(|debt| Line {
            cells: vec![format!("{} owes {}", debt.debtor, debt.creditor)],
            amount_micro: debt.amount_micro,
        });
        blocks.push(summed(&DEBTS, lines.collect()));
    }
    blocks
}

/// The balances of these parts that aren't zero, by counterparty.
fn debts<'a>(asset: &'a str, parts: &[&'a Part]) -> Vec<Debt<'a>> {
    let mut balances = BTreeMap::<&str, i128>::new();
    for Part { figures, .. } in parts {
        for (line, charge) in &figures.contracts {
            *balances.entry(line.counterparty.as_str()).or_default() += charge.amount_micro;
        }
        for (line, charge) in &figures.markets {
            *balances.entry(line.counterparty.as_str()).or_default() += charge.amount_micro;
        }
    }

    let debt = |(other, amount_micro)| {
        let (debtor, creditor) = if amount_micro > 0 {
            (asset, other)
        } else {
            (other, asset)
        };
        Debt {
            debtor,
            creditor,
            amount_micro,
        }
    };
    balances
        .into_iter()
        .filter(|(_, amount)| *amount != 0)
        .map(debt)
        .collect()
}

/// What the asset bought and sold in the bill's own period.
pub(super) fn trades(bill: &Bill) -> Vec<Block> {
    let heading = match &bill.corrections {
        Some(corrections) if corrections.same_period => "Energy traded, including what was billed before",
        _ => "Energy traded",
    };
    headed(heading, itemised(bill, &bill.period.figures, Some(&bill.days)))
}

/// How its trades have changed since the earlier bill.
pub(super) fn changes(bill: &Bill, changes: &Part) -> Vec<Block> {
    itemised(bill, &changes.figures, None)
}

/// The table of trades, which has a column of `days`, or without them the table of changes.
fn itemised(bill: &Bill, figures: &Figures, days: Option<&Days>) -> Vec<Block> {
    let (columns, nothing) = match days {
        Some(_) => (&TRADES, "No energy was bought or sold."),
        None => (&CHANGES, "No amount has changed."),
    };
    let lines = trade_lines(figures, days);

    let mut blocks = vec![if lines.is_empty() {
        Block::Paragraph(nothing.to_owned())
    } else if bill.study {
        // The contracts lack the real prices, so the table ends with the energy.
        let width = columns.numbers_from + 1;
        let rows = lines.iter().map(|line| line.cells[..width].to_vec());
        table(&columns.if_paying[..width], width, rows.collect())
    } else {
        summed(columns, lines)
    }];
    if !figures.markets.is_empty() {
        blocks.push(Block::Paragraph(IMBALANCE.to_owned()));
    }
    blocks
}

/// A line for each contract, and then for the fills and the imbalance in each market.
fn trade_lines(figures: &Figures, days: Option<&Days>) -> Vec<Line> {
    let verb = |buys| if buys { "bought from" } else { "sold to" };
    let line = |name: String, trade: String, when: String, price: String, charge: Charge| {
        let mut cells = vec![name, trade];
        if days.is_some() {
            cells.push(when);
        }
        cells.extend([decimal(charge.energy_wh, 3), price]);
        Line {
            cells,
            amount_micro: charge.amount_micro,
        }
    };

    // A contract whose deliveries were all reversed, as after a mistyped price, is no item of the bill.
    let mut contracts = Vec::from_iter(figures.contracts.iter().filter(|(_, charge)| !charge.is_zero()));
    let delivered = |line: &ContractLine| days?.deliveries.get(&line.contract).copied();
    // This puts a PPA's versions together and in order, even `sun@9` and `sun@10` of one day.
    contracts.sort_by_key(|&(line, _)| {
        (
            &line.counterparty,
            line.buys,
            delivered(line),
            line.contract.as_str().len(),
        )
    });

    let mut lines = Vec::new();
    for (traded, charge) in contracts {
        let trade = format!("{} {}", verb(traded.buys), traded.counterparty.as_str());
        let when = delivered(traded).map(|days| day_range(days.first, days.last, "%b"));
        let price = short_decimal(traded.price.wide(), 4, 2);
        lines.push(line(
            traded.contract.to_string(),
            trade,
            when.unwrap_or_default(),
            price,
            *charge,
        ));
    }
    for (market, charge) in figures.markets.iter().filter(|(_, charge)| !charge.is_zero()) {
        let name = format!("{}: {}", market.market, market.kind());
        let trade = format!("{} {}", verb(market.buys), market.counterparty.as_str());
        let price = market
            .mean_price(*charge)
            .map(|price| format!("mean {}", short_decimal(price, 4, 2)));
        lines.push(line(
            name,
            trade,
            String::new(),
            price.unwrap_or_default(),
            *charge,
        ));
    }
    lines
}

/// A table whose last column adds up to a total that is never negative.
fn summed(columns: &Columns, lines: Vec<Line>) -> Block {
    let total_micro: i128 = lines.iter().map(|line| line.amount_micro).sum();
    let (head, sign) = if total_micro < 0 {
        (columns.if_receiving, -1)
    } else {
        (columns.if_paying, 1)
    };
    let with_amount = |mut cells: Vec<String>, amount_cents: i128| {
        cells.resize(head.len() - 1, String::new());
        cells.push(decimal(sign * amount_cents, 2));
        cells
    };

    // The total is rounded from the exact sum, so the rounded lines may need another one to add up to it.
    let total_cents = cents(total_micro);
    let rounding_cents = total_cents - lines.iter().map(|line| cents(line.amount_micro)).sum::<i128>();

    let rows = lines
        .into_iter()
        .map(|line| with_amount(line.cells, cents(line.amount_micro)));
    let mut rows = Vec::from_iter(rows);
    if rounding_cents != 0 {
        rows.push(with_amount(row(["rounding"]), rounding_cents));
    }
    rows.push(with_amount(row(["total"]), total_cents));
    table(head, columns.numbers_from, rows)
}
