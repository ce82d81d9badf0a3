//! The content of an invoice, in reading order.

mod version_1;

use std::collections::BTreeMap;

use community::{Entry, Invoice, Item, Line, Month, Vat};
use formatting::short_decimal;
use jiff::civil::Date;

use super::{Letterhead, amount, kwh};
use crate::bill::render::layout::{Block, row, table};
use crate::bill::render::words::day_range;

/// Whether a run has recorded the invoice.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Draft,
    Final,
}

pub(super) fn month_name(month: Month) -> String {
    month.first_day().strftime("%B %Y").to_string()
}

fn days(first: &str, last: &str) -> String {
    let (Ok(first), Ok(last)) = (first.parse::<Date>(), last.parse::<Date>()) else {
        return format!("{first} to {last}");
    };
    day_range(first, last, "%B")
}

fn percent(millionths: i64) -> String {
    format!("{} %", short_decimal(millionths, 4, 0))
}

/// The period, the items and the total.
pub(super) fn charges(invoice: &Invoice, letterhead: &Letterhead, stage: Stage) -> Vec<Block> {
    let mut blocks = vec![Block::Paragraph(facts(invoice, letterhead))];
    if let Some(details) = &invoice.details
        && !details.meters.is_empty()
    {
        blocks.push(Block::Paragraph(format!("Meter: {}", details.meters.join(", "))));
    }
    blocks.push(items(invoice, letterhead));
    blocks.push(Block::Strong(result(invoice, stage)));

    if invoice.entries().iter().any(|entry| entry.line.item.is_sale()) {
        blocks.push(Block::Paragraph(
            "Self-billing: we issue this document on your behalf for what you sold.".to_owned(),
        ));
    }
    if invoice.entries().iter().any(|entry| entry.is_withheld) {
        blocks.push(Block::Paragraph(
            "A correction without kWh includes a time in which the meter was not yours.".to_owned(),
        ));
    }
    blocks.extend(letterhead.vat_notes.iter().cloned().map(Block::Paragraph));
    blocks.extend(letterhead.acceptance().map(Block::Paragraph));

    if stage == Stage::Final {
        if invoice.total > 0 {
            blocks.extend(letterhead.payment.iter().cloned().map(Block::Paragraph));
        }
        if !letterhead.iban.is_empty() {
            blocks.push(Block::Paragraph(format!("Your account: {}", letterhead.iban)));
        }
    }
    blocks
}

fn facts(invoice: &Invoice, letterhead: &Letterhead) -> String {
    let period = match invoice.days.first().zip(invoice.days.last()) {
        Some((first, last)) => days(&first.date, &last.date),
        None => format!("{}, corrections only", month_name(invoice.month)),
    };
    let mut facts = format!(
        "Period: {period} · Member: {} · Currency: {}",
        invoice.member, invoice.currency
    );
    if !letterhead.date.is_empty() {
        facts += &format!(" · Issued: {}", letterhead.date);
    }
    facts
}

fn items(invoice: &Invoice, letterhead: &Letterhead) -> Block {
    let mut rows = match &invoice.details {
        Some(details) => {
            let months = details.entries.chunk_by(|one, other| one.month == other.month);
            months
                .flat_map(|entries| month_rows(invoice, entries, letterhead))
                .collect()
        }
        None => version_1::rows(invoice, letterhead),
    };

    if invoice.rounding != 0 {
        rows.push(amount_row(
            "Rounding",
            &amount(invoice.rounding, invoice.decimals()),
        ));
    }
    rows.push(amount_row("Total", &amount(invoice.total, invoice.decimals())));
    table(&["Item", "kWh", "Net price", "VAT", "Amount"], 1, rows)
}

/// A row of the items that has only a text and an amount.
fn amount_row(text: &str, amount: &str) -> Vec<String> {
    row([text, "", "", "", amount])
}

/// The sentence that says who pays.
fn result(invoice: &Invoice, stage: Stage) -> String {
    let sum = |units| format!("{} {}", amount(units, invoice.decimals()), invoice.currency);
    match (stage, invoice.total) {
        (Stage::Draft, total) => format!("Draft, not for payment. The total so far is {}.", sum(total)),
        (Stage::Final, 0) => "There is nothing to pay.".to_owned(),
        (Stage::Final, total @ 1..) => format!("You pay {}.", sum(total)),
        (Stage::Final, total) => format!("You receive {}.", sum(total.saturating_neg())),
    }
}

/// The entries of one month, and their VAT. Those of an earlier month come below a heading.
fn month_rows(invoice: &Invoice, entries: &[Entry], letterhead: &Letterhead) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    let Entry { month, amends, .. } = &entries[0];
    let is_correction = *month != invoice.month;
    if is_correction {
        let amends = match amends {
            Some(number) => format!("amending no. {number}"),
            None => "not billed to you before".to_owned(),
        };
        let heading = format!("Correction for {}, {amends}:", month_name(*month));
        rows.push(amount_row(&heading, ""));
    }

    for entry in entries {
        let [text, mut energy, mut price, rate, net] = item(&entry.line, letterhead, invoice.decimals());
        // These figures are stored as 0, which is not their value.
        if entry.is_withheld {
            energy.clear();
        }
        if entry.is_withheld || (is_correction && entry.line.is_mean_price) {
            price.clear();
        }
        let text = format!("{text}, {}", days(&entry.first_day, &entry.last_day));
        rows.push(vec![text, energy, price, rate, net]);
    }

    rows.extend(vat_rows(entries, invoice.decimals()));
    rows
}

/// A row for each [VAT group](Line::vat_group) of these entries.
fn vat_rows(entries: &[Entry], decimals: u32) -> impl Iterator<Item = Vec<String>> {
    let mut groups = BTreeMap::<_, Vat>::new();
    for entry in entries {
        if entry.line.vat_rate != 0 || entry.vat != 0 {
            let vat = groups.entry(entry.line.vat_group()).or_default();
            vat.base += entry.line.amount;
            vat.amount += entry.vat;
        }
    }

    groups.into_iter().map(move |((is_sale, rate), vat)| {
        let sales = if is_sale { "your sales of " } else { "" };
        let text = format!(
            "VAT of {} on {sales}{}",
            percent(rate),
            amount(vat.base, decimals)
        );
        amount_row(&text, &amount(vat.amount, decimals))
    })
}

/// A line's cells: its text, energy, price, VAT rate and net amount.
fn item(line: &Line, letterhead: &Letterhead, decimals: u32) -> [String; 5] {
    let id = line.partner.as_deref().unwrap_or_default();
    let partner = letterhead.partners.get(id).map_or(id, String::as_str);
    let text = match line.item {
        Item::SharedBought => "Electricity from the community".to_owned(),
        Item::SharedSold => "Electricity sold to the community".to_owned(),
        Item::AgreementBought => format!("Electricity from {partner}"),
        Item::AgreementSold => format!("Electricity sold to {partner}"),
        Item::DifferenceBought | Item::DifferenceSold => format!("Price difference agreed with {partner}"),
        Item::MonthlyFee => "Membership fee for the period".to_owned(),
    };

    let (energy, unit) = match line.item {
        Item::MonthlyFee => (String::new(), "month"),
        _ => (kwh(line.energy), "kWh"),
    };
    let price = if line.is_mean_price {
        // Rounds millionths to four decimals, with halves away from zero.
        let rounded = line.price / 100 + line.price % 100 / 50;
        format!("on average {} per {unit}", short_decimal(rounded, 4, 4))
    } else {
        format!("{} per {unit}", short_decimal(line.price, 6, decimals))
    };
    [
        text,
        energy,
        price,
        percent(line.vat_rate),
        amount(line.amount, decimals),
    ]
}

/// Where the energy came from and went, and the saving.
pub(super) fn energy(invoice: &Invoice) -> Vec<Block> {
    if invoice.days.is_empty() {
        return Vec::new();
    }

    let energy = &invoice.energy;
    let line = |text: &str, drawn: i64, fed_in: i64| row([text, &kwh(drawn), &kwh(fed_in)]);
    let netted = invoice.details.as_ref().map_or(0, |details| details.netted);
    let mut rows = vec![
        line("Community", energy.from_community, energy.to_community),
        line("Grid", energy.from_grid, energy.to_grid),
    ];
    if netted != 0 {
        rows.push(line("Own use, netted within each quarter-hour", netted, netted));
    }
    rows.push(line(
        "Total",
        energy.from_community + energy.from_grid + netted,
        energy.to_community + energy.to_grid + netted,
    ));

    let amount = format!(
        "{} {}",
        amount(invoice.saving.saturating_abs(), invoice.decimals()),
        invoice.currency
    );
    let saving = match invoice.saving {
        0.. => format!("The community saved you {amount}"),
        _ => format!("The community cost you {amount} more"),
    };
    vec![
        Block::Heading("Your electricity".to_owned()),
        table(&["", "kWh drawn", "kWh fed in"], 1, rows),
        Block::Paragraph(format!(
            "{saving} in this period, compared with your supplier alone. Electricity from and to the grid, and grid fees, are billed separately."
        )),
    ]
}

/// Missing and estimated values.
pub(super) fn notes(invoice: &Invoice) -> Vec<Block> {
    let mut notes = Vec::new();
    for (gaps, affects_community, state) in [
        (
            &invoice.missing,
            invoice.is_incomplete,
            "missing and count as zero",
        ),
        (&invoice.estimated, invoice.has_estimates, "estimated"),
    ] {
        for of_meter in gaps.chunk_by(|one, other| one.meter == other.meter) {
            let count: u32 = of_meter.iter().map(|gap| gap.quarter_hours).sum();
            let when: Vec<_> = of_meter
                .iter()
                .map(|gap| days(&gap.first_day, &gap.last_day))
                .collect();
            let meter = &of_meter[0].meter;
            let plural = formatting::plural(count);
            notes.push(format!(
                "Values of your meter {meter} are {state}: {} ({count} quarter-hour{plural}).",
                when.join(", ")
            ));
        }
        if affects_community && gaps.is_empty() {
            notes.push(format!(
                "Some values of other members' meters are {state}, which can affect your share."
            ));
        }
    }

    if notes.is_empty() {
        return Vec::new();
    }
    notes.push("When measured values arrive, a later invoice corrects the difference.".to_owned());
    let heading = Block::Heading("Missing or estimated values".to_owned());
    std::iter::once(heading)
        .chain(notes.into_iter().map(Block::Paragraph))
        .collect()
}
