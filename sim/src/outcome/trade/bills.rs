//! The figures of the bills that the nodes return after a trade, and the quantities that expectations name.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::scenario::trade::Ppa;
use crate::scenario::trade::amounts::{money, read_signed, rounded};
use crate::scenario::trade::expect::{Quantity, TradeExpectation};

/// Energy, and what its buyer pays for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Delivered {
    pub(crate) wh: i64,
    /// In millionths of the currency.
    pub(crate) amount: i64,
}

impl std::iter::Sum for Delivered {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Delivered::default(), |sum, part| Delivered {
            wh: sum.wh + part.wh,
            amount: sum.amount + part.amount,
        })
    }
}

impl std::fmt::Display for Delivered {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} Wh for {}", self.wh, money(self.amount))
    }
}

/// A meter's bill for all epochs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Bill {
    /// What it owes, in millionths of the currency. A seller's is negative.
    pub(crate) due: i64,
    /// The id and the figures of each version of its PPAs.
    lines: Vec<(String, Delivered)>,
}

impl Bill {
    /// Reads the field `bill` of a response to `balancing.bill`.
    pub(crate) fn read(bill: &Value) -> Option<Bill> {
        let number = |value: &Value, digits| read_signed(value.as_str()?, "", digits);

        let mut lines = Vec::new();
        for line in bill["period"]["contracts"].as_array()? {
            let delivered = Delivered {
                wh: number(&line["energyKwh"], 3)?,
                amount: number(&line["amount"], 6)?,
            };
            lines.push((line["contractId"].as_str()?.to_owned(), delivered));
        }
        Some(Bill {
            due: number(&bill["due"], 6)?,
            lines,
        })
    }
}

/// One node's bills, by meter. Every meter of the trade has one.
pub(crate) type Bills = BTreeMap<String, Bill>;

impl Ppa {
    /// What all its versions delivered, according to the buyer's bill.
    pub(crate) fn billed(&self, bills: &Bills) -> Delivered {
        let lines = bills[&self.buyer].lines.iter();
        let own = lines.filter(|(contract, _)| self.has_version(contract));
        own.map(|(_, delivered)| *delivered).sum()
    }
}

impl TradeExpectation<'_> {
    /// Returns the quantity's value, and the same in words.
    pub(crate) fn measure(&self, bills: &Bills) -> (i64, String) {
        match &self.quantity {
            Quantity::Bill { meter, places } => {
                let due = bills[*meter].due;
                (rounded(due, *places), money(due))
            }
            Quantity::Delivery(ppas) => {
                let wh = ppas.iter().map(|ppa| ppa.billed(bills).wh).sum();
                (wh, format!("{wh} Wh"))
            }
        }
    }
}
