//! The content of an invoice, in reading order.

use std::collections::BTreeMap;

use billing::{Correction, Entry, Invoice, Item, Line, Month};
use jiff::civil::Date;

use super::{Letterhead, amount, kwh, money};
use crate::bill::render::layout::{Block, row, table};
use crate::bill::render::words::{day_range, short};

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
    format!("{} %", short(millionths, 4, 0))
}

/// The period, the items and the total.
pub(super) fn charges(invoice: &Invoice, letterhead: &Letterhead, is_draft: bool) -> Vec<Block> {
    let Invoice {
        currency,
        member,
        total,
        ..
    } = invoice;
    let period = match invoice.days.first().zip(invoice.days.last()) {
        Some((first, last)) => days(&first.date, &last.date),
        None => format!("{}, corrections only", month_name(invoice.month)),
    };
    let mut facts = format!("Period: {period} · Member: {member} · Currency: {currency}");
    if !letterhead.date.is_empty() {
        facts += &format!(" · Issued: {}", letterhead.date);
    }
    let money = |units| amount(units, invoice.decimals());
    let mut rows = match &invoice.details {
        Some(details) => {
            let months = details.entries.chunk_by(|one, other| one.month == other.month);
            months
                .flat_map(|entries| month_rows(invoice, entries, letterhead))
                .collect()
        }
        None => rows_v1(invoice, letterhead),
    };
    let mut add = |text: &str, units: i64| rows.push(row([text, "", "", "", &money(units)]));
    if invoice.rounding != 0 {
        add("Rounding", invoice.rounding);
    }
    add("Total", *total);
    let result = match total {
        _ if is_draft => format!(
            "Draft, not for payment. The total so far is {} {currency}.",
            money(*total)
        ),
        0 => "There is nothing to pay.".to_owned(),
        1.. => format!("You pay {} {currency}.", money(*total)),
        _ => format!("You receive {} {currency}.", money(total.saturating_neg())),
    };
    let mut blocks = vec![
        Block::Paragraph(facts),
        table(&["Item", "kWh", "Net price", "VAT", "Amount"], 1, rows),
        Block::Strong(result),
    ];
    if let Some(details) = invoice
        .details
        .as_ref()
        .filter(|details| !details.meters.is_empty())
    {
        blocks.insert(
            1,
            Block::Paragraph(format!("Meter: {}", details.meters.join(", "))),
        );
    }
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
    if !is_draft {
        let payment = letterhead.payment.iter().filter(|_| *total > 0);
        blocks.extend(payment.cloned().map(Block::Paragraph));
        if !letterhead.iban.is_empty() {
            blocks.push(Block::Paragraph(format!("Your account: {}", letterhead.iban)));
        }
    }
    blocks
}

fn rows_v1(invoice: &Invoice, letterhead: &Letterhead) -> Vec<Vec<String>> {
    let mut rows: Vec<_> = invoice
        .lines
        .iter()
        .map(|line| item(line, letterhead, 2).into())
        .collect();
    let mut add = |text: &str, cents: i64| rows.push(row([text, "", "", "", &money(cents)]));
    for vat in &invoice.vat {
        add(
            &format!("VAT of {} on {}", percent(vat.rate), money(vat.base)),
            vat.amount,
        );
    }
    for correction in &invoice.corrections {
        add(&corrected(correction), correction.amount);
    }
    rows
}

/// The entries of one month, and their VAT. Those of an earlier month come below a heading.
fn month_rows(invoice: &Invoice, entries: &[Entry], letterhead: &Letterhead) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    let mut groups = BTreeMap::<_, [i64; 2]>::new();
    let decimals = invoice.decimals();
    let Entry { month, amends, .. } = &entries[0];
    let is_correction = *month != invoice.month;
    if is_correction {
        let amends = amends
            .as_ref()
            .map_or("not billed to you before".to_owned(), |number| {
                format!("amending no. {number}")
            });
        let heading = format!("Correction for {}, {amends}:", month_name(*month));
        rows.push(row([&heading, "", "", "", ""]));
    }
    for entry in entries {
        let [text, mut energy, mut price, rate, net] = item(&entry.line, letterhead, decimals);
        if entry.is_withheld {
            energy.clear();
        }
        if entry.is_withheld || (is_correction && entry.line.is_mean_price) {
            price.clear();
        }
        let text = format!("{text}, {}", days(&entry.first_day, &entry.last_day));
        rows.push(vec![text, energy, price, rate, net]);
        if entry.line.vat_rate != 0 || entry.vat != 0 {
            let [base, vat] = groups.entry(entry.line.vat_group()).or_default();
            *base += entry.line.amount;
            *vat += entry.vat;
        }
    }
    for ((is_sale, rate), sums) in groups {
        let [base, vat] = sums.map(|units| amount(units, decimals));
        let sales = if is_sale { "your sales of " } else { "" };
        rows.push(row([
            &format!("VAT of {} on {sales}{base}", percent(rate)),
            "",
            "",
            "",
            &vat,
        ]));
    }
    rows
}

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
        format!(
            "on average {} per {unit}",
            short(line.price / 100 + line.price % 100 / 50, 4, 4)
        )
    } else {
        format!("{} per {unit}", short(line.price, 6, decimals))
    };
    [
        text,
        energy,
        price,
        percent(line.vat_rate),
        amount(line.amount, decimals),
    ]
}

fn corrected(correction: &Correction) -> String {
    let change = |wh: i64, what: &str| {
        let direction = if wh > 0 { "more" } else { "less" };
        (wh != 0).then(|| format!("{} kWh {direction} {what}", kwh(wh.saturating_abs())))
    };
    let parts = [
        Some(format!("Correction for {}", month_name(correction.month))),
        change(correction.from_community, "bought"),
        change(correction.to_community, "sold"),
        (correction.vat != 0).then(|| format!("including {} VAT", money(correction.vat))),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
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
        line(
            "Total",
            energy.from_community + energy.from_grid + netted,
            energy.to_community + energy.to_grid + netted,
        ),
    ];
    if netted != 0 {
        rows.insert(
            2,
            line("Own use, netted within each quarter-hour", netted, netted),
        );
    }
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
    for (gaps, in_community, state) in [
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
            let plural = if count == 1 { "" } else { "s" };
            notes.push(format!(
                "Values of your meter {meter} are {state}: {} ({count} quarter-hour{plural}).",
                when.join(", ")
            ));
        }
        if in_community && gaps.is_empty() {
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
