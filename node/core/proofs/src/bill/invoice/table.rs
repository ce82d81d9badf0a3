//! All amounts of a run as tables (RFC 4180), for the bank and the books.

use billing::{Entry, Invoice, Item, Line, Month};

use super::{Letterhead, amount, kind, kwh};
use crate::bill::render::csv::text;
use crate::bill::render::words::short;

/// A row for each invoice, and a last one for the community's account, with which each column of amounts adds up to zero.
pub fn csv(invoices: &[(Invoice, Letterhead)], is_draft: bool) -> String {
    let mut out =
        "kind,invoice,member,name,iban,month,currency,energy,fees,vat,rounding,total\r\n".to_owned();
    let mut add = |kind: &str, texts: [&str; 4], invoice: &Invoice, cents: [i64; 5]| {
        let texts = texts.map(text).join(",");
        let amounts = cents.map(|units| amount(units, invoice.decimals())).join(",");
        out += &format!(
            "{kind},{texts},{},{},{amounts}\r\n",
            invoice.month,
            text(&invoice.currency)
        );
    };
    let mut account = [0; 5];
    for (invoice, letterhead) in invoices {
        let kind = match invoice.total {
            _ if is_draft => "draft",
            0 => "none",
            1.. => "collect",
            _ => "pay_out",
        };
        let number = if is_draft { "" } else { invoice.number.as_str() };
        let name = letterhead.recipient.first().unwrap_or(&invoice.member);
        let amounts = &invoice.amounts;
        let cents = [
            amounts.energy,
            amounts.fees,
            amounts.vat,
            amounts.rounding,
            invoice.total,
        ];
        add(
            kind,
            [number, &invoice.member, name, &letterhead.iban],
            invoice,
            cents,
        );
        account = std::array::from_fn(|column| account[column] - cents[column]);
    }
    if let Some((invoice, _)) = invoices.first() {
        add("community", [""; 4], invoice, account);
    }
    out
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
        for Row {
            kind,
            month,
            supply,
            line,
            net,
            vat,
        } in rows(invoice)
        {
            let amounts = [net, vat, net + vat].map(|units| amount(units, invoice.decimals()));
            out += &format!(
                "{document},{head},{kind},{month},{}\r\n",
                [&supply[..], &line, &amounts].concat().join(",")
            );
        }
    }
    out
}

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
        let has_price = !(entry.is_withheld || is_correction && entry.line.is_mean_price);
        let amends = entry.amends.as_deref().unwrap_or_default();
        Row {
            supply: [
                amends,
                &entry.meters.join("; "),
                &entry.first_day,
                &entry.last_day,
            ]
            .map(text),
            line: cells(&entry.line, !entry.is_withheld, has_price),
            ..plain(kind, entry.month, entry.line.amount, entry.vat)
        }
    };
    let mut rows: Vec<Row> = invoice.entries().iter().map(row).collect();
    // Invoices of version 1 store only the totals of VAT and corrections, not their lines.
    if invoice.details.is_none() {
        rows.extend(invoice.lines.iter().map(|line| Row {
            line: cells(line, true, true),
            ..plain("line", invoice.month, line.amount, 0)
        }));
        rows.extend(invoice.vat.iter().map(|vat| Row {
            line: ["", "", "", "", &short(vat.rate, 4, 0)].map(str::to_owned),
            ..plain("vat", invoice.month, 0, vat.amount)
        }));
        rows.extend(
            (invoice.corrections.iter())
                .map(|sum| plain("correction", sum.month, sum.amount - sum.vat, sum.vat)),
        );
    }
    rows.extend((invoice.rounding != 0).then(|| plain("rounding", invoice.month, invoice.rounding, 0)));
    rows
}

fn cells(line: &Line, has_energy: bool, has_price: bool) -> [String; 5] {
    [
        serde_json::json!(line.item).as_str().map(str::to_owned),
        line.partner.as_deref().map(text),
        (has_energy && line.item != Item::MonthlyFee).then(|| kwh(line.energy)),
        has_price.then(|| short(line.price, 6, 0)),
        Some(short(line.vat_rate, 4, 0)),
    ]
    .map(Option::unwrap_or_default)
}
