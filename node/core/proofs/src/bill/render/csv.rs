//! A bill as one table (RFC 4180). The column `kind` says what a row is.

use super::layout::{ROUNDING, epochs, notices, signed_by};
use super::visible;
use crate::bill::summary::{Bill, Part};

const HEAD: &str =
    "asset,kind,from,to,id,label,direction,counterparty,energy_kwh,price_per_kwh,amount,note\r\n";

#[derive(Clone, Copy, Default)]
struct Row<'a> {
    /// Goes before `kind`, and tells the rows of the corrections from those of the period.
    prefix: &'a str,
    kind: &'a str,
    from: &'a str,
    to: &'a str,
    id: &'a str,
    label: &'a str,
    direction: &'a str,
    counterparty: &'a str,
    energy: &'a str,
    price: &'a str,
    amount: &'a str,
    note: &'a str,
}

/// Quotes text, with an apostrophe before anything that a spreadsheet would take for a formula.
pub(in crate::bill) fn text(cell: &str) -> String {
    if cell.is_empty() {
        return String::new();
    }
    let is_formula = cell.trim_start().starts_with(['=', '+', '-', '@', '\'']);
    let guard = if is_formula { "'" } else { "" };
    format!("\"{guard}{}\"", visible(cell).replace('"', "\"\""))
}

/// A row's line, with the free texts quoted.
fn line(asset: &str, row: Row<'_>) -> String {
    let Row {
        prefix,
        kind,
        from,
        to,
        direction,
        energy,
        price,
        amount,
        ..
    } = row;
    let [asset, id, label, counterparty, note] =
        [asset, row.id, row.label, row.counterparty, row.note].map(text);
    format!(
        "{asset},{prefix}{kind},{from},{to},{id},{label},{direction},{counterparty},{energy},{price},{amount},{note}\r\n"
    )
}

pub(super) fn write(bill: &Bill) -> String {
    let mut out = HEAD.to_owned();
    let mut add = |row: Row<'_>| out += &line(&bill.asset_id, row);
    let blank = Row::default();

    for note in &notices(bill) {
        add(Row {
            kind: "warning",
            note,
            ..blank
        });
    }
    add_part(&bill.period, &mut add);

    if let Some(corrections) = &bill.corrections {
        let prefix = "correction_";
        add_part(&corrections.changes, &mut |row| add(Row { prefix, ..row }));
        let note = &format!(
            "reference {}, as of block {}",
            corrections.earlier_reference, corrections.earlier_block
        );
        add(Row {
            kind: "earlier_bill",
            amount: &corrections.earlier_amount,
            note,
            ..blank
        });
    }

    if !bill.study {
        add(Row {
            kind: "due",
            amount: &bill.due,
            ..blank
        });
        add(Row {
            kind: "due_rounded",
            amount: &bill.due_rounded,
            note: ROUNDING,
            ..blank
        });
    }

    for signers in &bill.signatures {
        add(Row {
            kind: "signatures",
            id: &signers.contract_id,
            note: &signed_by(signers),
            ..blank
        });
    }
    if let Some(note) = &bill.warning() {
        add(Row {
            kind: "warning",
            note,
            ..blank
        });
    }
    add(Row {
        kind: "cluster",
        id: &bill.cluster,
        note: &format!("generation {}", bill.generation),
        ..blank
    });
    out
}

fn add_part(part: &Part, add: &mut dyn FnMut(Row<'_>)) {
    let dated = Row {
        from: &part.from,
        to: &part.to,
        ..Row::default()
    };

    for line in &part.metered {
        for (direction, energy) in [("drawn", &line.drawn_kwh), ("fed in", &line.fed_in_kwh)] {
            add(Row {
                kind: "metered",
                id: &line.meter_id,
                label: &line.label,
                direction,
                energy,
                ..dated
            });
        }
    }
    for line in &part.contracts {
        add(Row {
            kind: "contract",
            id: &line.contract_id,
            direction: line.direction,
            counterparty: &line.counterparty,
            energy: &line.energy_kwh,
            price: &line.price_per_kwh,
            amount: &line.amount,
            ..dated
        });
    }
    for line in &part.markets {
        add(Row {
            kind: line.kind,
            id: &line.market_id,
            direction: line.direction,
            counterparty: &line.counterparty,
            energy: &line.energy_kwh,
            price: line.mean_price_per_kwh.as_deref().unwrap_or_default(),
            amount: &line.amount,
            ..dated
        });
    }

    let note = &format!(
        "{} of {} epochs covered in full, zone {}, newest as of block {}, reference {}",
        part.covered, part.epochs, part.zone, part.as_of_block, part.reference
    );
    add(Row {
        kind: "total",
        amount: &part.amount,
        note,
        ..dated
    });

    for span in &part.remarks {
        let id = &epochs(span.first, span.last);
        let note = &span.remark.words();
        add(Row {
            kind: "epochs",
            from: &span.from,
            to: &span.to,
            id,
            note,
            ..Row::default()
        });
    }
}
