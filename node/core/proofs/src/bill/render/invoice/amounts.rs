//! Who owes whom how much, and the lines that explain it. Amounts are what the billed asset pays, in millionths.

use std::collections::BTreeMap;

use billing::money::decimal;

use super::headed;
use crate::bill::details::Days;
use crate::bill::figures::{Deal, Figures, cents};
use crate::bill::render::layout::{Block, IMBALANCE, row, table};
use crate::bill::render::words::{day_range, short};
use crate::bill::summary::{Bill, Part};

/// A table's cells before the amount, and that amount.
type Line = (Vec<String>, i128);

/// A table's headings if the asset pays its total, and if it receives it.
type Heads = [&'static [&'static str]; 2];

const DEBTS: Heads = [&["who owes whom", "to pay"], &["who owes whom", "to receive"]];
const TRADES: Heads = [
    &["contract", "trade", "days", "kWh", "ct per kWh", "to pay"],
    &["contract", "trade", "days", "kWh", "ct per kWh", "to receive"],
];
const CHANGES: Heads = [
    &["contract", "trade", "kWh", "ct per kWh", "to pay"],
    &["contract", "trade", "kWh", "ct per kWh", "to receive"],
];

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
    let mut debts = BTreeMap::<&str, i128>::new();
    for Part { figures, .. } in parts {
        let deals = figures
            .deals
            .iter()
            .map(|(deal, sums)| (&deal.counterparty, sums));
        let markets = figures
            .markets
            .iter()
            .map(|(line, sums)| (&line.counterparty, sums));
        for (other, [_, amount]) in deals.chain(markets) {
            *debts.entry(other.as_str()).or_default() += amount;
        }
    }
    let asset = bill.asset_id.as_str();
    let total = cents(debts.values().sum());
    let debts = Vec::from_iter(debts.into_iter().filter_map(|(other, amount)| match amount {
        0 => None,
        1.. => Some((asset, other, amount)),
        _ => Some((other, asset, amount)),
    }));
    let sum = decimal(total.abs(), 2);
    let mut blocks = vec![Block::Strong(match (&debts[..], total) {
        ([] | [_], 0) => "Nothing is due".to_owned(),
        ([(debtor, creditor, _)], _) => format!("{debtor} owes {sum} to {creditor}"),
        (_, ..0) => format!("{asset} receives {sum} in total"),
        _ => format!("{asset} pays {sum} in total"),
    })];
    blocks.extend(remark.map(|remark| Block::Paragraph(remark.to_owned())));
    if debts.len() > 1 {
        let line = |(debtor, creditor, amount)| (vec![format!("{debtor} owes {creditor}")], amount);
        blocks.push(summed(DEBTS, 1, debts.into_iter().map(line).collect()));
    }
    blocks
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

fn itemised(bill: &Bill, figures: &Figures, days: Option<&Days>) -> Vec<Block> {
    let line = |name: String,
                (buys, other): (bool, &str),
                when: String,
                price: String,
                [energy, amount]: [i128; 2]| {
        let mut cells = vec![
            name,
            format!("{} {other}", if buys { "bought from" } else { "sold to" }),
        ];
        cells.extend(days.map(|_| when));
        cells.extend([decimal(energy, 3), price]);
        (cells, amount)
    };
    // A contract whose deliveries were all reversed, as after a mistyped price, is no item of the bill.
    let mut deals = Vec::from_iter(figures.deals.iter().filter(|(_, sums)| **sums != [0, 0]));
    let delivered = |deal: &Deal| days?.deliveries.get(&deal.contract).copied();
    // This puts a PPA's versions together and in order, even `sun@9` and `sun@10` of one day.
    deals.sort_by_key(|&(deal, _)| {
        (
            &deal.counterparty,
            deal.buys,
            delivered(deal),
            deal.contract.as_str().len(),
        )
    });
    let mut lines = Vec::new();
    for (deal, sums) in deals {
        let when = delivered(deal)
            .map(|(first, last)| day_range(first, last, "%b"))
            .unwrap_or_default();
        let trade = (deal.buys, deal.counterparty.as_str());
        let price = short(deal.price.wide(), 4, 2);
        lines.push(line(deal.contract.to_string(), trade, when, price, *sums));
    }
    for (market, sums) in figures.markets.iter().filter(|(_, sums)| **sums != [0, 0]) {
        let name = format!(
            "{}: {}",
            market.market,
            if market.is_imbalance { "imbalance" } else { "fills" }
        );
        let price = market
            .mean_price(sums[0], sums[1])
            .map(|price| format!("mean {}", short(price, 4, 2)));
        let trade = (market.buys, market.counterparty.as_str());
        lines.push(line(name, trade, String::new(), price.unwrap_or_default(), *sums));
    }
    let (heads, numbers_from, nothing) = match days {
        Some(_) => (TRADES, 3, "No energy was bought or sold."),
        None => (CHANGES, 2, "No amount has changed."),
    };
    let mut blocks = vec![if lines.is_empty() {
        Block::Paragraph(nothing.to_owned())
    } else if bill.study {
        // The contracts lack the real prices, so the table ends with the energy.
        let rows = lines.iter().map(|(cells, _)| cells[..=numbers_from].to_vec());
        table(&heads[0][..=numbers_from], numbers_from + 1, rows.collect())
    } else {
        summed(heads, numbers_from, lines)
    }];
    if !figures.markets.is_empty() {
        blocks.push(Block::Paragraph(IMBALANCE.to_owned()));
    }
    blocks
}

/// A table whose last column adds up to a total that is never negative.
fn summed([pays, receives]: Heads, numbers_from: usize, lines: Vec<Line>) -> Block {
    let exact: i128 = lines.iter().map(|(_, amount)| amount).sum();
    let (head, sign) = if exact < 0 { (receives, -1) } else { (pays, 1) };
    let mut lines = Vec::from_iter(lines.into_iter().map(|(cells, amount)| (cells, cents(amount))));
    let rounding = cents(exact) - lines.iter().map(|(_, cents)| cents).sum::<i128>();
    lines.extend((rounding != 0).then(|| (row(["rounding"]), rounding)));
    lines.push((row(["total"]), cents(exact)));
    let complete = |(mut cells, cents): Line| {
        cells.resize(head.len() - 1, String::new());
        cells.push(decimal(sign * cents, 2));
        cells
    };
    table(head, numbers_from, lines.into_iter().map(complete).collect())
}
