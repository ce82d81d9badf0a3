//! Rules that find a price for shared energy where nobody agreed on one, as the literature compares them.
//!
//! The manual has the formulas and their sources. A rule takes `buy` and `sell` from the buyer's tariff.

use crate::quantity::Price;

/// A rule that finds the price of a quarter-hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// Half-way between what the supplier asks and what he pays.
    MidMarket,
    /// Between the two by how much is offered for what is needed: dear when it is scarce.
    SupplyDemand,
    /// Shared energy is free, so the members share the supplier's bill and its payment within each quarter-hour.
    BillSharing,
    /// The members share the supplier's bill and its payment over the whole study: one buying price, one selling price.
    BillSharingPeriod,
}

impl Rule {
    /// The rules that price each quarter-hour by itself.
    pub const ALL: [Self; 3] = [Self::MidMarket, Self::SupplyDemand, Self::BillSharing];

    /// All rules that a file can name.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain([Self::BillSharingPeriod])
    }

    /// How files name it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::MidMarket => "mid-market",
            Self::SupplyDemand => "supply-demand",
            Self::BillSharing => "bill-sharing",
            Self::BillSharingPeriod => "bill-sharing-period",
        }
    }

    /// The rule of this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|rule| rule.name() == name)
    }

    /// The price of a kWh when `offered` watt-hours meet a need of `needed`, and the supplier asks `buy` and pays `sell`.
    pub(crate) fn price(self, offered: i64, needed: i64, buy: Price, sell: Price) -> Price {
        match self {
            Self::MidMarket => Price((buy.0 + sell.0) / 2),
            Self::BillSharing | Self::BillSharingPeriod => Price(0),
            // The formula has a pole where `sell` is negative.
            Self::SupplyDemand if offered >= needed || buy <= sell || sell.0 <= 0 => sell,
            Self::SupplyDemand => {
                let (buy, sell) = (i128::from(buy.0), i128::from(sell.0));
                let (offered, needed) = (i128::from(offered), i128::from(needed));
                let slope = (buy - sell) * offered + sell * needed;
                Price(i64::try_from(sell * buy * needed / slope).unwrap_or(i64::MAX))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scarce_energy_costs_what_the_supplier_asks_and_plenty_what_he_pays() {
        let price = |offered| {
            Rule::SupplyDemand
                .price(offered, 1_000, Price(300_000), Price(60_000))
                .0
        };
        assert_eq!([price(0), price(1_000), price(5_000)], [300_000, 60_000, 60_000]);
        assert_eq!(price(500), 100_000);
        assert_eq!(
            Rule::MidMarket.price(1, 1, Price(300_000), Price(60_000)),
            Price(180_000)
        );
    }
}
