//! Parses the expectations about a trade's deliveries and bills.

use std::ops::RangeInclusive;

use super::amounts::{read_energy, read_money, read_relation};
use super::{Ppa, Trade, names};

/// What an expectation is about.
pub(crate) enum Quantity<'a> {
    /// What a meter owes, rounded to `places` decimals.
    Bill { meter: &'a str, places: u32 },
    /// The watt-hours that these PPAs delivered.
    Delivery(Vec<&'a Ppa>),
}

pub(crate) struct TradeExpectation<'a> {
    pub(crate) quantity: Quantity<'a>,
    pub(crate) allowed: RangeInclusive<i64>,
}

impl Trade {
    /// Returns `None` if the sentence is about something else than a delivery or a bill.
    pub(crate) fn read_expectation(&self, sentence: &str) -> Option<Result<TradeExpectation<'_>, String>> {
        let expectation = match sentence.strip_prefix("bill of ") {
            Some(rest) => self.read_bill(rest),
            None => self.read_delivery(sentence.strip_prefix("delivery from ")?),
        };
        Some(expectation.map_err(|what| format!("`{sentence}`: {what}")))
    }

    fn read_bill(&self, text: &str) -> Result<TradeExpectation<'_>, String> {
        let (name, amount) = text
            .rsplit_once(" is ")
            .ok_or("expected `bill of METER is AMOUNT`")?;
        let meter = &self.meters[self.find_meter(name)?].name;

        let (amount, allowed) = read_relation(amount);
        let (millionths, places) = read_money(amount).ok_or_else(|| {
            format!("invalid amount `{amount}`; expected one without a currency, such as `0.96` or `-1.50`")
        })?;
        Ok(TradeExpectation {
            quantity: Quantity::Bill { meter, places },
            allowed: allowed(millionths),
        })
    }

    fn read_delivery(&self, text: &str) -> Result<TradeExpectation<'_>, String> {
        let (parties, energy) = text
            .rsplit_once(" is ")
            .ok_or("expected `delivery from SELLER to BUYER is ENERGY`")?;
        let parties_of = |ppa: &Ppa| format!("{} to {}", ppa.seller, ppa.buyer);
        names::find(
            "delivery",
            parties,
            Vec::from_iter(self.ppas.iter().map(parties_of)).iter(),
        )?;
        let ppas = self.ppas.iter().filter(|ppa| parties_of(ppa) == parties);

        let (energy, allowed) = read_relation(energy);
        Ok(TradeExpectation {
            quantity: Quantity::Delivery(ppas.collect()),
            allowed: allowed(read_energy(energy)?),
        })
    }
}
