//! The agreements that matter to owners who are planned in turn, and the order of those turns.

use std::collections::BTreeSet;

use crate::input::community::period::Period;
use crate::input::community::terms::Ppa;
use crate::input::community::{Community, Delivery};
use crate::input::tariff::PriceTable;
use crate::trade::agreements::Limit;

/// How an agreement competes for its seller's surplus.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// It delivers in full, whatever the seller has.
    Firm,
    /// It takes its part of the surplus before any battery can, needed or not.
    AsProduced,
    /// It takes, needed or not, what the agreements before it leave.
    Remainder,
    /// It takes only what the buyer needs.
    Matched,
}

impl Kind {
    /// Whether the seller's other buyers go without the energy even if this one has no need for it.
    pub(super) fn reserves(self) -> bool {
        matches!(self, Self::Firm | Self::AsProduced)
    }
}

/// An agreement that delivers energy, with its parties as indexes of members.
pub(in crate::trade::batteries) struct Contract {
    /// Its index among the community's agreements.
    number: usize,
    pub(super) seller: usize,
    pub(super) buyer: usize,
    pub(super) kind: Kind,
    pub(super) limit: Limit,
    /// The days on which it is valid, and both parties are members.
    pub(super) period: Period,
    terms: Ppa,
}

/// Contracts are equal if they lead to the same plans. The price stays among the members, so it matters only
/// through its VAT.
impl PartialEq for Contract {
    fn eq(&self, other: &Self) -> bool {
        let deliveries = |this: &Self| (this.seller, this.buyer, this.kind, this.limit, this.period);
        let charges = |this: &Self| (this.terms.grid_community, this.terms.vat);
        let has_same_price = self.terms.price == other.terms.price && self.terms.prices == other.terms.prices;
        deliveries(self) == deliveries(other)
            && charges(self) == charges(other)
            && (has_same_price || !self.terms.vat)
    }
}

impl Contract {
    /// Returns, in the order of delivery, the agreements of all who buy from an owner or from an owner's
    /// seller.
    pub(in crate::trade::batteries) fn around_owners(community: &Community, is_owner: &[bool]) -> Vec<Self> {
        let mut contracts = Self::all(community, is_owner);

        let of_owners = |contract: &&Self| is_owner[contract.seller] || is_owner[contract.buyer];
        let sellers = BTreeSet::from_iter(contracts.iter().filter(of_owners).map(|contract| contract.seller));
        let competing = contracts
            .iter()
            .filter(|contract| sellers.contains(&contract.seller));
        let buyers = BTreeSet::from_iter(competing.map(|contract| contract.buyer));
        contracts.retain(|contract| buyers.contains(&contract.buyer));
        contracts
    }

    /// Returns the agreements that can deliver energy: the firm ones first, and otherwise in merit order.
    fn all(community: &Community, is_owner: &[bool]) -> Vec<Self> {
        let numbered = community.ppa.iter().enumerate();
        let physical = numbered.filter(|(_, ppa)| ppa.delivery != Delivery::Cfd);
        let mut ranked = Vec::from_iter(physical.zip(community.merit_order()));
        ranked.retain(|((_, ppa), _)| !ppa.is_void());
        ranked.sort_by_key(|((_, ppa), rank)| (ppa.delivery != Delivery::Firm, *rank));

        let mut contracts = Vec::new();
        let mut has_matched = vec![false; is_owner.len()];
        let mut has_matched_owner = vec![false; is_owner.len()];
        for ((number, ppa), _) in ranked {
            let [seller, buyer] =
                [&ppa.seller, &ppa.buyer].map(|name| community.member_index(name).expect("checked"));

            // An as-available agreement gets only the remainder if a matched one comes before it, and the
            // buyer of either is an owner.
            let is_behind = has_matched_owner[seller] || (is_owner[buyer] && has_matched[seller]);
            let kind = match ppa.delivery {
                Delivery::Firm => Kind::Firm,
                Delivery::AsAvailable if is_behind => Kind::Remainder,
                Delivery::AsAvailable => Kind::AsProduced,
                Delivery::Matched | Delivery::Cfd => Kind::Matched,
            };
            has_matched[seller] |= kind == Kind::Matched;
            has_matched_owner[seller] |= kind == Kind::Matched && is_owner[buyer];

            let [of_seller, of_buyer] = [seller, buyer].map(|member| community.member[member].terms.period);
            contracts.push(Self {
                number,
                seller,
                buyer,
                kind,
                limit: Limit::of(ppa),
                period: ppa.period.overlap(of_seller).overlap(of_buyer),
                terms: ppa.clone(),
            });
        }
        contracts
    }

    /// Returns the grid fee and the VAT on a delivered kWh. `usual_fee` is that of the buyer's tariff.
    pub(super) fn charges(&self, table: &PriceTable, epoch: u64, usual_fee: i64) -> i64 {
        let fee = match self.terms.grid_community {
            Some(fee) => table.gross(self.buyer, epoch).of(fee.0),
            None => usual_fee,
        };
        if !self.terms.vat {
            return fee;
        }

        let price = table.of_agreement(self.number, epoch);
        fee + table.community_gross(self.buyer, epoch).of(price) - price
    }
}

/// Sorts members by the merit order of their agreements, with sellers last.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Turn {
    is_seller: bool,
    /// The index of the member's first sale, or of its first purchase if it sells nothing.
    first_contract: Option<usize>,
}

pub(super) fn turn_of(member: usize, contracts: &[Contract]) -> Turn {
    let first_sale = contracts.iter().position(|contract| contract.seller == member);
    let first_purchase = || contracts.iter().position(|contract| contract.buyer == member);
    Turn {
        is_seller: first_sale.is_some(),
        first_contract: first_sale.or_else(first_purchase),
    }
}
