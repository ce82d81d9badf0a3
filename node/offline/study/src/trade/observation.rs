//! Trades a period again and keeps each member's quantities in each quarter-hour, for certification.

use std::ops::Range;

use market::auction::Order;

use super::outcome::Account;
use super::{Inputs, Market};
use crate::CommunityError;
use crate::input::community::{Delivery, Model};
use crate::input::meter_values::MeterValues;

/// A member's watt-hours and grams in one quarter-hour. Of signed amounts, a need or a purchase is positive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MemberEnergy {
    /// After own use and batteries.
    pub(crate) drawn: i64,
    pub(crate) fed_in: i64,
    /// The grid's CO2 of `drawn`.
    pub(crate) drawn_co2: i64,
    pub(crate) produced: i64,
    /// Charged, or discharged.
    pub(crate) battery: i64,
    /// Bought, or sold, at auction.
    pub(crate) fill: i64,
    pub(crate) imbalance: i64,
    /// The need, or surplus, that enters sharing.
    pub(crate) pool: i64,
    /// Received from sharing.
    pub(crate) shared: i64,
    /// The footprint.
    pub(crate) co2: i64,
}

/// The quantities of one quarter-hour.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Energy {
    pub(crate) members: Vec<MemberEnergy>,
    /// By agreement, without contracts for difference.
    pub(crate) agreements: Vec<i64>,
    /// What firm sellers have sold beyond their feed-in.
    pub(crate) shortfall: i64,
}

/// One variant over a period.
pub(crate) struct Observation {
    /// By epoch.
    pub(crate) energy: Vec<Energy>,
    /// By epoch, if there is an auction.
    pub(crate) books: Vec<Vec<Order>>,
    /// By member.
    pub(crate) accounts: Vec<Account>,
    /// By epoch: the watt-hours that members delivered to each other.
    pub(crate) traded: Vec<i64>,
}

/// Without `ages`, the agreements have those that the tables were computed with.
pub(crate) fn observe(
    community: &Model,
    inputs: &Inputs,
    epochs: Range<u64>,
    ages: Option<&[u64]>,
) -> Result<Observation, CommunityError> {
    let mut market = inputs.market(community)?;
    if let Some(ages) = ages {
        let batteries = market.batteries;
        market = Market::new(community, inputs.values, inputs.prices(community)?, ages)?;
        market.batteries = batteries;
    }
    Ok(observe_market(market, community, inputs.values, epochs))
}

/// Like [`observe`], for a market before its first quarter-hour.
pub(crate) fn observe_market(
    mut market: Market,
    community: &Model,
    values: &MeterValues,
    epochs: Range<u64>,
) -> Observation {
    let index = |name: &str| community.member_index(name).expect("checked");
    let physical: Vec<[usize; 3]> = (community.ppa.iter().enumerate())
        .filter(|(_, ppa)| ppa.delivery != Delivery::Cfd)
        .map(|(number, ppa)| [number, index(&ppa.seller), index(&ppa.buyer)])
        .collect();
    // An empty run shows a forecast the day before.
    let mut all = market.run(values, epochs.start..epochs.start);
    let mut energy = Vec::new();
    let mut books = Vec::new();
    for epoch in epochs {
        let mut positions = Vec::new();
        let totals = market.run_with(values, epoch..epoch + 1, |quarter| {
            positions.clone_from(&quarter.members);
        });
        let mut now = Energy::default();
        let mut traded = vec![(0, 0); positions.len()];
        for [number, seller, buyer] in &physical {
            let delivered = totals.outcome.agreements[*number].energy;
            now.agreements.push(delivered);
            traded[*buyer].0 += delivered;
            traded[*seller].1 += delivered;
        }
        let auction = market.auction().map(|auction| auction.last_book());
        books.extend(auction.map(|(book, _)| book.to_vec()));
        for (number, (member, (bought, sold))) in positions.iter().zip(traded).enumerate() {
            let (from_grid, to_grid) = member.grid();
            let deviation = auction.map_or(0, |(_, deviations)| deviations[number]);
            now.shortfall += (sold - member.offers).max(0);
            now.members.push(MemberEnergy {
                drawn: member.needs,
                fed_in: member.offers,
                drawn_co2: member.co2,
                produced: member.made,
                battery: member.needs - member.offers - (member.used - member.made),
                fill: member.bought - bought - (member.sold - sold),
                imbalance: deviation.clamp(-to_grid, from_grid),
                pool: member.pool_need() - member.pool_offer(),
                shared: member.shared,
                co2: member.footprint(),
            });
        }
        energy.push(now);
        all.add(totals);
    }
    let (outcome, _) = all.finish(market.prices());
    Observation {
        energy,
        books,
        traded: outcome.quarters.iter().map(|quarter| quarter.traded).collect(),
        accounts: outcome.accounts,
    }
}
