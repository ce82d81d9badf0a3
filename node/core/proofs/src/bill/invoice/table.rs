//! All amounts of a run as tables (RFC 4180), for the bank and the books.

use community::{Amounts, Entry, Invoice, Item, Line, Month};
use formatting::short_decimal;

use super::{Letterhead, amount, kind, kwh};
use crate::bill::render::csv::text;

/// A row for each invoice, and a last one for the community's account, with which each column of amounts adds
/// up to zero.
pub fn csv(invoices: &[(Invoice, Letterhead)], is_draft: bool) -> String {
    let mut out =
        "kind,invoice,member,name,iban,month,currency,energy,fees,vat,rounding,total\r\n".to_owned();
    let mut community = Amounts::default();
    let mut community_total = 0;
    for (invoice, letterhead) in invoices {
        let kind = match invoice.total {
            _ if is_draft => "draft",
            0 => "none",
            1.. => "collect",
            _ => "pay_out",
        };
        let number = if is_draft { "" } else { invoice.number.as_str() };
        let name = letterhead.recipient.first().unwrap_or(&invoice.member);
        let texts = [number, &invoice.member, name, &letterhead.iban];
        out += &amounts_row(kind, texts, invoice, invoice.amounts, invoice.total);

        community.energy -= invoice.amounts.energy;
        community.fees -= invoice.amounts.fees;
        community.vat -= invoice.amounts.vat;
        community.rounding -= invoice.amounts.rounding;
        community_total -= invoice.total;
    }

    if let Some((invoice, _)) = invoices.first() {
        out += &amounts_row("community", [""; 4], invoice, community, community_total);
    }
    out
}

/// A row of [`csv`], in the month and currency of `invoice`. `texts` are the cells from `invoice` to `iban`.
fn amounts_row(kind: &str, texts: [&str; 4], invoice: &Invoice, parts: Amounts, total: i64) -> String {
    let texts = texts.map(text).join(",");
    let amounts = [parts.energy, parts.fees, parts.vat, parts.rounding, total];
    let amounts = amounts.map(|units| amount(units, invoice.decimals())).join(",");
    format!(
        "{kind},{texts},{},{},{amounts}\r\n",
        invoice.month,
        text(&invoice.currency)
    )
}

/// A row for each line, correction and rounding. Those of an invoice add up to its total.
pub fn lines_csv(invoices: &[(Invoice, Letterhead)], is_draft: bool) -> String {
    let mut out = "document,invoice,issued,member,name,currency,kind,month,amends,meters,first_day,last_day,item,partner,kwh,price,vat_percent,net,vat,gross\r\n".to_owned();
    for (invoice, letterhead) in invoices {
        let (document, number) = if is_draft {
            ("draft".to_owned(), "")
        } else {
            (
                kind(invoice).to_lowercase().replace(' ', "_"),
                invoice.number.as_str(),
            )
        };
        let issued = jiff::civil::Date::strptime("%d %B %Y", &letterhead.date).map(|date| date.to_string());
        let name = letterhead.recipient.first().unwrap_or(&invoice.member);
        let head = [
            number,
            &issued.unwrap_or_default(),
            &invoice.member,
            name,
            &invoice.currency,
        ]
        .map(text)
        .join(",");

        for row in rows(invoice) {
            let amounts =
                [row.net, row.vat, row.net + row.vat].map(|units| amount(units, invoice.decimals()));
            let cells = [&row.supply[..], &row.line, &amounts].concat().join(",");
            out += &format!("{document},{head},{},{},{cells}\r\n", row.kind, row.month);
        }
    }
    out
}

/// A row of [`lines_csv`] without the cells that are the same for a whole invoice.
#[derive(Default)]
struct Row {
    kind: &'static str,
    month: Month,
    /// The cells from `amends` to `last_day`.
    supply: [String; 4],
    /// The cells from `item` to `vat_percent`.
    line: [String; 5],
    net: i64,
    vat: i64,
}

fn rows(invoice: &Invoice) -> Vec<Row> {
    let plain = |kind, month, net, vat| Row {
        kind,
        month,
        net,
        vat,
        ..Row::default()
    };
    let row = |entry: &Entry| {
        let is_correction = entry.month != invoice.month;
        let kind = if is_correction { "correction" } else { "line" };
        let [item, partner, mut energy, mut price, vat_percent] = cells(&entry.line);
        // These figures are stored as 0, which is not their value.
        if entry.is_withheld {
            energy.clear();
        }
        if entry.is_withheld || (is_correction && entry.line.is_mean_price) {
            price.clear();
        }

        let amends = entry.amends.as_deref().unwrap_or_default();
        Row {
            supply: [
                amends,
                &entry.meters.join("; "),
                &entry.first_day,
                &entry.last_day,
            ]
            .map(text),
            line: [item, partner, energy, price, vat_percent],
            ..plain(kind, entry.month, entry.line.amount, entry.vat)
        }
    };
    let mut rows: Vec<Row> = invoice.entries().iter().map(row).collect();

    // Invoices of version 1 store only the totals of VAT and corrections, not their lines.
    if invoice.details.is_none() {
        rows.extend(invoice.lines.iter().map(|line| Row {
            line: cells(line),
            ..plain("line", invoice.month, line.amount, 0)
        }));
        rows.extend(invoice.vat.iter().map(|vat| Row {
            line: ["", "", "", "", &short_decimal(vat.rate, 4, 0)].map(str::to_owned),
            ..plain("vat", invoice.month, 0, vat.amount)
        }));
        rows.extend(
            (invoice.corrections.iter())
                .map(|sum| plain("correction", sum.month, sum.amount - sum.vat, sum.vat)),
        );
    }

    if invoice.rounding != 0 {
        rows.push(plain("rounding", invoice.month, invoice.rounding, 0));
    }
    rows
}

/// A line's cells from `item` to `vat_percent`.
fn cells(line: &Line) -> [String; 5] {
    let item = serde_json::json!(line.item).as_str().map(str::to_owned);
    let partner = line.partner.as_deref().map(text);
    let energy = (line.item != Item::MonthlyFee).then(|| kwh(line.energy));
    let price = Some(short_decimal(line.price, 6, 0));
    let vat_percent = Some(short_decimal(line.vat_rate, 4, 0));
    [item, partner, energy, price, vat_percent].map(Option::unwrap_or_default)
}
