//! An invoice's amounts for a bookkeeping program. As in a bill, figures are exact decimal strings.

use std::collections::BTreeSet;

use formatting::{decimal, short_decimal};
use serde_json::{Value, json};

use super::amounts::{Amounts, Item, Subject};
use super::{Invoice, Malformed};
use crate::bill::invoice::kwh;

impl Invoice {
    pub fn to_json(&self) -> Result<Value, Malformed> {
        let amounts = Amounts::of(self)?;
        let lines = amounts.items.iter().map(|item| self.json_line(item, &amounts));
        let lines = lines.collect::<Result<Vec<_>, _>>()?;

        let mut json = json!({
            "document": amounts.kind().to_lowercase().replace(' ', "_"),
            "number": self.number,
            "date": amounts.date.to_string(),
            "seller": self.supply.seller,
            "buyer": self.supply.buyer,
            "currency": self.letterhead.currency,
            "lines": lines,
            "net": amounts.money(amounts.net),
            "vatPercent": short_decimal(self.letterhead.vat_rate, 4, 0),
            "vat": amounts.money(amounts.vat),
            "total": amounts.money(amounts.total),
        });

        let of_bill = self.supply.parts().flat_map(|part| &part.causes);
        let mut accepted = BTreeSet::from_iter(of_bill.map(|cause| cause.kind.name()));
        accepted.extend(self.accepted.iter().map(String::as_str));
        if !accepted.is_empty() {
            json["accepted"] = json!(accepted);
        }
        Ok(json)
    }

    fn json_line(&self, item: &Item<'_>, amounts: &Amounts<'_>) -> Result<Value, Malformed> {
        let mut json = match item.subject {
            Subject::Energy(..) => json!({"kind": "energy"}),
            Subject::Correction(_, line) => json!({
                "kind": "correction",
                "beforeKwh": kwh(line.before.energy),
                "afterKwh": kwh(line.after.energy),
            }),
            Subject::Fee(month) => json!({"kind": "fee", "month": month.to_string()}),
        };

        if let Subject::Energy(part, line) | Subject::Correction(part, line) = item.subject {
            let clock = self.supply.clock(part)?;
            let epochs = part.period.range();
            json["contractId"] = json!(line.contract);
            json["from"] = json!(clock.show(epochs.start));
            json["to"] = json!(clock.show(epochs.end));
            json["energyKwh"] = json!(kwh(line.after.energy - line.before.energy));
            json["pricePerKwh"] = json!(decimal(line.price.into(), 6));
        }
        json["exactAmount"] = json!(decimal(item.exact.into(), 6));
        json["amount"] = json!(amounts.money(item.amount));
        json["vatPercent"] = json!(short_decimal(item.vat_rate, 4, 0));
        Ok(json)
    }
}
