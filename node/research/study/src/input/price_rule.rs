//! Rules from the literature that price shared energy (docs/reference/community-file.md, "Price rules").
//!
//! A rule takes `buy` and `sell` from the buyer's tariff.

use crate::input::quantity::Price;

/// A rule that sets the price of shared energy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PriceRule {
    /// The mean of the supplier's `buy` and `sell` prices.
    MidMarket,
    /// Between `sell` and `buy`, by the ratio of supply to demand: higher when energy is scarce.
    SupplyDemand,
    /// Shared energy is free, so the members share the supplier's bill and its payment within each
    /// quarter-hour.
    BillSharing,
    /// The members share the supplier's bill and its payment over the whole study: one buying price, one
    /// selling price.
    BillSharingPeriod,
    /// What one more kWh would cost or earn the community: `buy` when the members need more than they offer,
    /// else `sell`.
    Marginal,
}

impl PriceRule {
    /// All rules that a file can name.
    pub(crate) const ALL: [Self; 5] = [
        Self::MidMarket,
        Self::SupplyDemand,
        Self::BillSharing,
        Self::BillSharingPeriod,
        Self::Marginal,
    ];

    /// Returns the name used in community files.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::MidMarket => "mid-market",
            Self::SupplyDemand => "supply-demand",
            Self::BillSharing => "bill-sharing",
            Self::BillSharingPeriod => "bill-sharing-period",
            Self::Marginal => "marginal",
        }
    }

    /// The rule of this name.
    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|rule| rule.name() == name)
    }

    /// Returns the price per kWh for a supply of `offered` and a demand of `needed` watt-hours.
    pub(crate) fn price(self, offered: i64, needed: i64, buy: Price, sell: Price) -> Price {
        Price(self.quarterly().price(offered, needed, buy.0, sell.0))
    }

    /// Returns the rule for a single quarter-hour. `bill-sharing-period` adds balancing payments at the end.
    pub(crate) fn quarterly(self) -> community::PriceRule {
        match self {
            Self::MidMarket => community::PriceRule::MidMarket,
            Self::SupplyDemand => community::PriceRule::SupplyDemand,
            Self::BillSharing | Self::BillSharingPeriod => community::PriceRule::BillSharing,
            Self::Marginal => community::PriceRule::Marginal,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_price_falls_from_buy_to_sell_as_supply_grows() {
        let price = |offered| {
            PriceRule::SupplyDemand
                .price(offered, 1_000, Price(300_000), Price(60_000))
                .0
        };
        assert_eq!([price(0), price(1_000), price(5_000)], [300_000, 60_000, 60_000]);
        assert_eq!(price(500), 100_000);
        assert_eq!(
            PriceRule::MidMarket.price(1, 1, Price(300_000), Price(60_000)),
            Price(180_000)
        );
    }
}
