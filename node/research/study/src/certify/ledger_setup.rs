//! Expresses a variant's agreements and sharing as ledger contracts.
//!
//! A member's consumption and feed-in are separate assets, as on a smart meter. Feed-in that agreements leave
//! goes to a group, which shares it. The ledger sees neither tariffs nor price rules, so variants that differ
//! only in those share one setup.

use serde::Serialize;

use crate::input::community::{Community, Delivery, NO_CAP, SharingPrice};
use crate::input::quantity::{Factor, WHOLE};

/// A contract between two members, or between the group and one of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Contract {
    /// The seller's index among the members; `None` for the group.
    pub seller: Option<usize>,
    /// The buyer's index among the members.
    pub buyer: usize,
    /// The ledger's name for the kind of delivery.
    pub delivery: &'static str,
    /// The cap per quarter-hour, in watt-hours.
    pub energy: i64,
    /// The fixed share in millionths; `None` under a dynamic key and for agreements.
    pub share: Option<u32>,
    /// The lower is served first, among the contracts of one seller as under rules 2.
    pub priority: usize,
    /// Millionths of the currency per kWh; `None` under a price rule, or if the price varies with time.
    pub price: Option<i64>,
}

impl Contract {
    /// Whether the contracts are equal, ignoring a price that a rule sets.
    fn is_equivalent(&self, other: &Self) -> bool {
        let price = self.price.or(other.price);
        let priced = |contract: &Self| Self {
            price,
            ..contract.clone()
        };
        let agree = self.price.is_none() || other.price.is_none() || self.price == other.price;
        agree && priced(self) == priced(other)
    }
}

/// The ledger contracts of one variant, or of several with the same deliveries.
#[derive(Clone, Debug)]
pub(crate) struct LedgerSetup {
    /// Agreements that deliver energy first, in their order, then what the group shares.
    pub contracts: Vec<Contract>,
    /// Grams of CO2 per kWh from the grid.
    pub co2: i64,
}

impl LedgerSetup {
    pub(crate) fn of(community: &Community) -> Self {
        Self {
            contracts: Self::contracts(community),
            co2: community.constant_co2().unwrap_or_default().0,
        }
    }

    /// Returns the ledger contracts of a community.
    pub(crate) fn contracts(community: &Community) -> Vec<Contract> {
        let index = |name: &str| community.member_index(name).expect("checked");
        let agreements = community
            .physical_agreements()
            .zip(community.merit_order())
            .filter_map(|(ppa, priority)| {
                Some(Contract {
                    seller: Some(index(&ppa.seller)),
                    buyer: index(&ppa.buyer),
                    delivery: match ppa.delivery {
                        Delivery::Matched => "matched",
                        Delivery::AsAvailable => "as_available",
                        Delivery::Firm => "firm",
                        Delivery::Cfd => return None,
                    },
                    energy: ppa.cap(),
                    share: None,
                    priority,
                    price: ppa.fixed_price().map(|price| price.0),
                })
            });
        let price = match community.sharing.as_ref().map(|sharing| sharing.price) {
            Some(SharingPrice::Agreed(price)) if community.sharing_prices().is_empty() => Some(price.0),
            _ => None,
        };
        let shared = community.dated_buyers().into_iter().map(|(buyer, _)| Contract {
            seller: None,
            buyer: buyer.member,
            delivery: "shared",
            energy: NO_CAP,
            share: buyer.share,
            priority: buyer.group,
            price,
        });
        agreements.chain(shared).collect()
    }

    /// Ranks sharing behind the agreements. Rules 2 serve it last whatever its priority, because the group is
    /// above the sellers.
    pub(crate) fn rank_sharing_last(&mut self) {
        let (agreements, shared): (Vec<_>, Vec<_>) = self
            .contracts
            .iter_mut()
            .partition(|contract| contract.seller.is_some());
        let first = agreements
            .iter()
            .map(|contract| contract.priority + 1)
            .max()
            .unwrap_or(0);
        for contract in shared {
            contract.priority += first;
        }
    }

    /// Caps unlimited contracts at the value that rules 3 let an operator agree on for one epoch.
    pub(crate) fn bound_values(&mut self) {
        const MAX_VALUE: i64 = 1 << 52;
        for contract in self
            .contracts
            .iter_mut()
            .filter(|contract| contract.energy == NO_CAP)
        {
            let price = contract.price.unwrap_or(0).saturating_abs().max(1);
            contract.energy = NO_CAP.min(MAX_VALUE * 1000 / price);
        }
    }

    /// Merges `other` into this setup if their deliveries are the same, and returns whether it did.
    pub(crate) fn try_merge(&mut self, other: &Self) -> bool {
        let mut pairs = self.contracts.iter().zip(&other.contracts);
        let is_equivalent = self.contracts.len() == other.contracts.len()
            && self.co2 == other.co2
            && pairs.all(|(own, other)| own.is_equivalent(other));
        if is_equivalent {
            for (own, other) in self.contracts.iter_mut().zip(&other.contracts) {
                own.price = own.price.or(other.price);
            }
        }
        is_equivalent
    }
}

/// Whether a community has terms that change quantities, and that its setup doesn't express.
pub(crate) fn has_further_terms(community: &Community) -> bool {
    let has_member_terms = community.member_terms().any(|terms| {
        let is_partial = terms
            .participation
            .is_some_and(|share| i64::from(share.0) < WHOLE);
        is_partial || !terms.period.is_unlimited() || terms.scale_production != Factor::default()
    });
    let has_agreement_terms = community
        .physical_agreements()
        .any(|ppa| !ppa.period.is_unlimited() || ppa.share.is_some());
    let has_co2_series = community
        .grid_co2
        .as_ref()
        .is_some_and(|rate| rate.series.is_some());

    has_member_terms
        || has_agreement_terms
        || has_co2_series
        || community.has_priorities_across_sellers()
        || community.breaks_ties_by_file()
        || !community.key_changes().is_empty()
        || !community.batteries.is_empty()
        || community.has_lines()
        || community.has_market()
}
