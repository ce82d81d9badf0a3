//! Parses the expectations about a trade's deliveries and bills. Those of a community have the same form.

use std::ops::RangeInclusive;

use super::amounts::{AllowedBill, read_allowed_bill, read_allowed_energy};
use super::{Ppa, Trade, names};

/// The parts of a sentence about a bill or a delivery, before its names are looked up.
pub(crate) enum TradeSentence<'a> {
    /// `bill of PAYER is AMOUNT`
    Bill { payer: &'a str, amount: &'a str },
    /// `delivery from PARTIES is ENERGY`
    Delivery { parties: &'a str, energy: &'a str },
}

impl<'a> TradeSentence<'a> {
    /// Returns `None` if the sentence is about something else. `payer_kind` is what an error calls the payer.
    pub(crate) fn split(sentence: &'a str, payer_kind: &str) -> Result<Option<Self>, String> {
        // A name may contain " is ", but an amount can't.
        if let Some(rest) = sentence.strip_prefix("bill of ") {
            let (payer, amount) = rest
                .rsplit_once(" is ")
                .ok_or_else(|| format!("expected `bill of {payer_kind} is AMOUNT`"))?;
            return Ok(Some(TradeSentence::Bill { payer, amount }));
        }
        if let Some(rest) = sentence.strip_prefix("delivery from ") {
            let (parties, energy) = rest
                .rsplit_once(" is ")
                .ok_or("expected `delivery from SELLER to BUYER is ENERGY`")?;
            return Ok(Some(TradeSentence::Delivery { parties, energy }));
        }
        Ok(None)
    }
}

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
    pub(crate) fn read_expectation(&self, sentence: &str) -> Result<Option<TradeExpectation<'_>>, String> {
        match TradeSentence::split(sentence, "METER")? {
            Some(TradeSentence::Bill { payer, amount }) => self.read_bill(payer, amount).map(Some),
            Some(TradeSentence::Delivery { parties, energy }) => {
                self.read_delivery(parties, energy).map(Some)
            }
            None => Ok(None),
        }
    }

    fn read_bill(&self, payer: &str, amount: &str) -> Result<TradeExpectation<'_>, String> {
        let meter = &self.meters[self.find_meter(payer)?].name;
        let AllowedBill { millionths, places } = read_allowed_bill(amount, None)?;
        Ok(TradeExpectation {
            quantity: Quantity::Bill { meter, places },
            allowed: millionths,
        })
    }

    fn read_delivery(&self, parties: &str, energy: &str) -> Result<TradeExpectation<'_>, String> {
        let parties_of = |ppa: &Ppa| format!("{} to {}", ppa.seller, ppa.buyer);
        let known = Vec::from_iter(self.ppas.iter().map(parties_of));
        names::find("delivery", parties, known.iter())?;

        let ppas = self.ppas.iter().filter(|ppa| parties_of(ppa) == parties);
        Ok(TradeExpectation {
            quantity: Quantity::Delivery(ppas.collect()),
            allowed: read_allowed_energy(energy)?,
        })
    }
}
