//! The stage of bilateral agreements: deliveries by the ledger's allocation, and contracts for difference.

use std::collections::BTreeSet;

use allocation::{Contract, Direction, Flow, Network, ROOT, Rules, Terms};

use super::quarter::{Quarter, prorate};
use super::totals::Totals;
use crate::CommunityError;
use crate::input::community::terms::Ppa;
use crate::input::community::{Community, Delivery};
use crate::input::meter_values::MeterValues;
use crate::input::quantity::WHOLE;
use crate::input::series::Series;
use crate::input::tariff::cost;

/// What limits an agreement in each quarter-hour. Deliveries and the batteries' plans both follow it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Limit {
    /// In watt-hours.
    at_most: i64,
    /// In millionths of the seller's production.
    share: Option<i64>,
}

impl Limit {
    pub(super) fn of(ppa: &Ppa) -> Self {
        Self {
            at_most: ppa.cap(),
            share: ppa.share.map(|share| share.0.into()),
        }
    }

    /// Returns the limit in watt-hours. The seller's `production` is looked up only for a share.
    pub(super) fn energy(self, production: impl FnOnce() -> i64) -> i64 {
        match self.share {
            Some(share) => prorate(production(), share, WHOLE).min(self.at_most),
            None => self.at_most,
        }
    }
}

/// One agreement, with its parties as indexes of members.
#[derive(Clone)]
struct Agreement {
    /// Its index among the community's agreements.
    number: usize,
    seller: usize,
    buyer: usize,
    limit: Limit,
    terms: Ppa,
}

impl Agreement {
    fn price(&self, quarter: &Quarter) -> i64 {
        quarter.table.of_agreement(self.number, quarter.epoch)
    }

    /// Returns the most watt-hours that the agreement covers in a quarter-hour.
    fn cap(&self, quarter: &Quarter) -> i64 {
        let is_in_force = self.terms.period.contains(quarter.date)
            && quarter.is_member(self.seller)
            && quarter.is_member(self.buyer);
        if !is_in_force {
            return 0;
        }
        self.limit.energy(|| quarter.members[self.seller].made)
    }

    /// Books and returns the payment for `energy`, which the buyer may count as contracted production.
    fn pay(&self, energy: i64, price: i64, totals: &mut Totals) -> i64 {
        let value = cost(energy, price);
        totals.outcome.agreements[self.number].value += value;
        totals.outcome.accounts[self.buyer].pay(value);
        totals.outcome.accounts[self.seller].receive(value);
        if let Some(matching) = &mut totals.matching {
            matching.contract(self.seller, self.buyer, energy);
        }
        value
    }

    fn deliver(&self, energy: i64, quarter: &mut Quarter, totals: &mut Totals) {
        quarter.members[self.seller].sold += energy;
        quarter.members[self.buyer].bought += energy;
        totals.outcome.agreements[self.number].energy += energy;

        let value = self.pay(energy, self.price(quarter), totals);
        if self.terms.vat {
            totals.add_vat(self.buyer, value, quarter);
        }

        // The agreement's own grid fee replaces the tariff's, which `supplier::settle` charges on the rest.
        if let Some(fee) = self.terms.grid_community {
            quarter.members[self.buyer].fee_paid += energy;
            totals.charge(self.buyer, cost(energy, quarter.gross(self.buyer).of(fee.0)));
        }
    }
}

/// A community's agreements, prepared for allocation.
///
/// A member's consumption and feed-in are two assets, as on a smart meter. The community is above them and
/// only receives what the agreements leave, so it is omitted, as are members without an agreement.
#[derive(Clone)]
pub(super) struct Agreements {
    network: Network,
    /// Only rules 3 keep priorities across sellers.
    rules: Rules,
    values: allocation::Values,
    /// The indexes of the members that are in the network, sorted. The assets are the consumption of each,
    /// followed by the feed-in of each.
    parties: Vec<usize>,
    /// The network's contracts.
    physical: Vec<Agreement>,
    /// Contracts for difference, each with the series of market prices that is its `index`.
    financial: Vec<(Agreement, Series)>,
}

impl Agreements {
    /// Returns `None` if there are no agreements. The `ages` of those that deliver energy break ties between
    /// sellers.
    pub(super) fn new(
        community: &Community,
        values: &MeterValues,
        ages: &[u64],
    ) -> Result<Option<Self>, CommunityError> {
        if community.ppa.is_empty() {
            return Ok(None);
        }

        let index = |name: &str| community.member_index(name).expect("checked");
        let mut physical = Vec::new();
        let mut deliveries = Vec::new();
        let mut financial = Vec::new();
        for (number, ppa) in community.ppa.iter().enumerate() {
            let agreement = Agreement {
                number,
                seller: index(&ppa.seller),
                buyer: index(&ppa.buyer),
                limit: Limit::of(ppa),
                terms: ppa.clone(),
            };
            deliveries.push(match ppa.delivery {
                Delivery::Matched => allocation::Delivery::Matched,
                Delivery::AsAvailable => allocation::Delivery::AsAvailable,
                Delivery::Firm => allocation::Delivery::Firm,
                Delivery::Cfd => {
                    financial.push((
                        agreement,
                        values.series(ppa.index.as_deref().unwrap_or_default())?,
                    ));
                    continue;
                }
            });
            physical.push(agreement);
        }

        let parties = BTreeSet::from_iter(
            physical
                .iter()
                .flat_map(|agreement| [agreement.seller, agreement.buyer]),
        );
        let parties = Vec::from_iter(parties);
        let ranks = community.merit_order();
        let is_ranked = ranks.iter().any(|rank| *rank > 1);
        let terms = network_terms(&parties, &physical, &deliveries, ages, &ranks);

        let flows = vec![Flow::default(); 2 * parties.len()];
        Ok(Some(Self {
            network: Network::new(&terms).map_err(|error| CommunityError::new(error.to_string()))?,
            rules: if is_ranked { Rules::Three } else { Rules::Two },
            values: allocation::Values {
                epoch: 0,
                made: flows.clone(),
                used: flows,
                caps: vec![0; physical.len()],
            },
            parties,
            physical,
            financial,
        }))
    }

    /// Delivers and settles all agreements.
    pub(super) fn serve(&mut self, quarter: &mut Quarter, totals: &mut Totals) {
        self.values.epoch = quarter.epoch;
        let count = self.parties.len();
        for (index, member) in self.parties.iter().enumerate() {
            let member = &quarter.members[*member];
            self.values.made[count + index].energy = member.offers;
            self.values.used[index] = Flow {
                energy: member.needs,
                co2: member.co2,
            };
        }
        for (cap, agreement) in self.values.caps.iter_mut().zip(&self.physical) {
            *cap = agreement.cap(quarter);
        }

        let delivered = allocation::allocate(self.rules, &self.network, &self.values)
            .expect("the columns have the network's length");
        for (agreement, delivered) in self.physical.iter().zip(delivered) {
            agreement.deliver(delivered.energy, quarter, totals);
        }

        // These deliver nothing, and pay on the seller's production (docs/reference/community-file.md,
        // "Contracts for difference").
        for (agreement, index) in &self.financial {
            let energy = agreement.cap(quarter).min(quarter.members[agreement.seller].made);
            agreement.pay(energy, agreement.price(quarter) - index.at(quarter.epoch), totals);
        }
    }
}

/// Returns the network of the sorted `parties`. The other lists have an entry for each of the `agreements`.
fn network_terms(
    parties: &[usize],
    agreements: &[Agreement],
    deliveries: &[allocation::Delivery],
    ages: &[u64],
    ranks: &[usize],
) -> Terms {
    let count = u32::try_from(parties.len()).expect("fewer than 2^32 members");
    let consumption_asset = |member: usize| parties.partition_point(|party| *party < member) as u32;

    let mut contracts = Vec::new();
    for ((agreement, &delivery), (&age, &rank)) in
        agreements.iter().zip(deliveries).zip(ages.iter().zip(ranks))
    {
        contracts.push(Contract {
            owner: count + consumption_asset(agreement.seller),
            partner: consumption_asset(agreement.buyer),
            direction: Direction::To,
            delivery,
            priority: (rank as u64).cast_signed(),
            age,
            load_min: 0,
            price: agreement.terms.price.0,
        });
    }

    Terms {
        upstream_from: vec![ROOT; 2 * parties.len()],
        upstream_to: vec![ROOT; 2 * parties.len()],
        contracts,
    }
}
