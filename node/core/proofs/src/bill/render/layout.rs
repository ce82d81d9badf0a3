//! The content of a bill for people, in reading order. Text and HTML show the same blocks.

use super::visible;
use crate::bill::summary::{Bill, ContractSigners, Part};

pub(super) const ROUNDING: &str = "Amounts are in the contracts' currency. Positive ones are paid, negative ones received. Each \
     epoch's energy times price is rounded to a millionth (under rules 1, each delivery's), and sums are exact. Only the amount due is \
     also rounded to two decimals. Halves round away from zero.";

pub(super) const IMBALANCE: &str = "Fills are paid in full, as cleared. Imbalance is the part that the meters don't back: a seller buys it from the \
     market, and a buyer sells it back, at the market's imbalance prices.";

pub(in crate::bill) enum Block {
    Title(String),
    Heading(String),
    Paragraph(String),
    /// A paragraph that must not be overlooked.
    Strong(String),
    Table(Table),
}

pub(in crate::bill) struct Table {
    pub(super) head: &'static [&'static str],
    /// The columns from this one on hold numbers.
    pub(super) numbers_from: usize,
    pub(super) rows: Vec<Vec<String>>,
}

pub(in crate::bill) fn table(
    head: &'static [&'static str],
    numbers_from: usize,
    rows: Vec<Vec<String>>,
) -> Block {
    Block::Table(Table {
        head,
        numbers_from,
        rows,
    })
}

pub(in crate::bill) fn row<const N: usize>(cells: [&str; N]) -> Vec<String> {
    cells.map(str::to_owned).into()
}

/// The notices that a reader must see before any figure.
pub(super) fn notices(bill: &Bill) -> Vec<String> {
    let mut notices = bill.notices();
    // `is_final` is `None` in the form of an earlier release, which had no such notice.
    if bill.is_final.is_some()
        && let Some(why) = bill.why_not_final()
    {
        notices.push(format!("NOT FINAL: {}. The figures may change.", visible(&why)));
    }
    if let Some(why) = bill.why_no_amount() {
        notices.push(format!("NOT FOR PAYMENT: {why}."));
    }
    notices
}

pub(super) fn blocks(bill: &Bill) -> Vec<Block> {
    let mut blocks = vec![Block::Title(format!("Bill for {}", bill.asset_id))];
    blocks.extend(notices(bill).into_iter().map(Block::Strong));
    if let Some(warning) = bill.warning() {
        blocks.push(Block::Strong(format!("WARNING: {warning}.")));
    }
    add_part(&bill.period, &mut blocks);

    let mut due = "Amount due";
    if let Some(corrections) = &bill.corrections {
        blocks.push(Block::Heading("Corrections since the earlier bill".to_owned()));
        blocks.push(Block::Paragraph(format!(
            "The earlier bill came to {} as of block {}. Its reference is {}.",
            corrections.earlier_amount, corrections.earlier_block, corrections.earlier_reference
        )));
        add_part(&corrections.changes, &mut blocks);
        due = if corrections.same_period {
            "Amount due beyond the earlier bill"
        } else {
            "Amount due with corrections"
        };
    }
    if !bill.study {
        blocks.push(Block::Strong(format!(
            "{due}: {} (exactly {})",
            bill.due_rounded, bill.due
        )));
    }

    if !bill.signatures.is_empty() {
        let signed = |signers: &ContractSigners| row([&signers.contract_id, &signed_by(signers)]);
        blocks.push(table(
            &["contract", "signatures"],
            2,
            bill.signatures.iter().map(signed).collect(),
        ));
    }
    blocks.push(Block::Paragraph(ROUNDING.to_owned()));
    blocks.push(Block::Paragraph(format!(
        "Cluster {}, generation {}. Reference {}.",
        bill.cluster, bill.generation, bill.period.reference
    )));
    blocks
}

fn add_part(part: &Part, blocks: &mut Vec<Block>) {
    blocks.push(Block::Paragraph(format!(
        "{} to {} ({})",
        part.from, part.to, part.zone
    )));
    blocks.push(Block::Paragraph(format!(
        "Covers {} of {} epochs in full, with the seals that are newest as of block {}.",
        part.covered, part.epochs, part.as_of_block
    )));

    blocks.extend(meters(part));
    if !part.contracts.is_empty() {
        blocks.push(contracts(part));
    }
    if !part.markets.is_empty() {
        blocks.push(markets(part));
        blocks.push(Block::Paragraph(IMBALANCE.to_owned()));
    }
    if !part.remarks.is_empty() {
        blocks.push(remarks(part));
    }
}

fn contracts(part: &Part) -> Block {
    let rows = part.contracts.iter().map(|line| {
        row([
            &line.contract_id,
            line.direction,
            &line.counterparty,
            &line.energy_kwh,
            &line.price_per_kwh,
            &line.amount,
        ])
    });
    let rows = rows.chain([row(["total", "", "", "", "", &part.contracts_amount])]);
    let head = &[
        "contract",
        "direction",
        "counterparty",
        "kWh",
        "price per kWh",
        "amount",
    ];
    table(head, 3, rows.collect())
}

fn markets(part: &Part) -> Block {
    let rows = part.markets.iter().map(|line| {
        row([
            &line.market_id,
            line.kind,
            line.direction,
            &line.counterparty,
            &line.energy_kwh,
            line.mean_price_per_kwh.as_deref().unwrap_or_default(),
            &line.amount,
        ])
    });
    let rows = rows.chain([row(["total", "", "", "", "", "", &part.markets_amount])]);
    let head = &[
        "market",
        "kind",
        "direction",
        "counterparty",
        "kWh",
        "mean price",
        "amount",
    ];
    table(head, 4, rows.collect())
}

fn remarks(part: &Part) -> Block {
    let rows = part.remarks.iter();
    let rows = rows.map(|span| {
        row([
            &span.from,
            &span.to,
            &epochs(span.first, span.last),
            &span.remark.words(),
        ])
    });
    table(&["from", "to", "epochs", "remark"], 4, rows.collect())
}

/// The table of metered energy, if there is any.
pub(super) fn meters(part: &Part) -> Option<Block> {
    if part.metered.is_empty() {
        return None;
    }
    let rows = part.metered.iter();
    let rows = rows.map(|line| row([&line.meter_id, &line.label, &line.drawn_kwh, &line.fed_in_kwh]));
    let rows = rows.chain([row(["total", "", &part.drawn_kwh, &part.fed_in_kwh])]);
    let head = &["meter", "label", "drawn kWh", "fed in kWh"];
    Some(table(head, 2, rows.collect()))
}

pub(super) fn epochs(first: u64, last: u64) -> String {
    if first == last {
        first.to_string()
    } else {
        format!("{first} to {last}")
    }
}

pub(super) fn signed_by(signers: &ContractSigners) -> String {
    match (&signers.proposed_by, &signers.confirmed_by) {
        (Some(one), Some(other)) if one == other => format!("proposed and confirmed by one key, {one}"),
        (Some(one), Some(other)) => format!("proposed by {one}, confirmed by {other}"),
        (Some(one), None) => {
            format!("proposed by {one}, activated without a signed confirmation of its terms")
        }
        (None, _) => "made by one key, not signed by both parties".to_owned(),
    }
}
