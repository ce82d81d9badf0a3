//! Trades a period again and keeps each member's quantities in each quarter-hour, for certification.

use std::ops::Range;

use market::auction::Order;

use super::auction::Auction;
use super::outcome::{Account, Traded};
use super::quarter::{GridExchange, Position};
use super::{Inputs, Market};
use crate::CommunityError;
use crate::input::community::{Community, Delivery};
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

/// An agreement that delivers energy, with its parties as indexes of members.
struct PhysicalAgreement {
    /// Its index among the community's agreements.
    number: usize,
    seller: usize,
    buyer: usize,
}

/// What agreements delivered to and from a member in a quarter-hour.
#[derive(Clone, Default)]
struct Deliveries {
    bought_wh: i64,
    sold_wh: i64,
}

/// Without `ages`, the agreements have those that the tables were computed with.
pub(crate) fn observe(
    community: &Community,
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
    community: &Community,
    values: &MeterValues,
    epochs: Range<u64>,
) -> Observation {
    let index = |name: &str| community.member_index(name).expect("checked");
    let numbered = community.ppa.iter().enumerate();
    let physical: Vec<PhysicalAgreement> = numbered
        .filter(|(_, ppa)| ppa.delivery != Delivery::Cfd)
        .map(|(number, ppa)| PhysicalAgreement {
            number,
            seller: index(&ppa.seller),
            buyer: index(&ppa.buyer),
        })
        .collect();

    // This run trades no epoch of the period, but lets a forecast see the day before it.
    let mut all = market.run(values, epochs.start..epochs.start);
    let mut energy = Vec::new();
    let mut books = Vec::new();
    for epoch in epochs {
        let mut positions = Vec::new();
        let totals = market.run_with(values, epoch..epoch + 1, |quarter| {
            positions.clone_from(&quarter.members);
        });

        let auction = market.auction();
        books.extend(auction.map(|auction| auction.book().to_vec()));
        energy.push(quarter_energy(
            &positions,
            &physical,
            &totals.outcome.agreements,
            auction,
        ));
        all.add(totals);
    }

    let outcome = all.finish(market.prices());
    Observation {
        energy,
        books,
        traded: outcome.quarters.iter().map(|quarter| quarter.traded).collect(),
        accounts: outcome.accounts,
    }
}

/// Returns the quantities of the quarter-hour that has just been traded. `traded` is by agreement.
fn quarter_energy(
    positions: &[Position],
    physical: &[PhysicalAgreement],
    traded: &[Traded],
    auction: Option<&Auction>,
) -> Energy {
    let mut energy = Energy::default();
    let mut deliveries = vec![Deliveries::default(); positions.len()];
    for agreement in physical {
        let delivered = traded[agreement.number].energy;
        energy.agreements.push(delivered);
        deliveries[agreement.buyer].bought_wh += delivered;
        deliveries[agreement.seller].sold_wh += delivered;
    }

    for (index, (member, agreed)) in positions.iter().zip(deliveries).enumerate() {
        let GridExchange { from_grid, to_grid } = member.grid();
        let deviation = auction.map_or(0, |auction| auction.deviation(index));
        energy.shortfall += (agreed.sold_wh - member.offers).max(0);
        energy.members.push(MemberEnergy {
            drawn: member.needs,
            fed_in: member.offers,
            drawn_co2: member.co2,
            produced: member.made,
            battery: member.needs - member.offers - (member.used - member.made),
            // A position adds up agreements and fills.
            fill: member.bought - agreed.bought_wh - (member.sold - agreed.sold_wh),
            imbalance: deviation.clamp(-to_grid, from_grid),
            pool: member.pool_need() - member.pool_offer(),
            shared: member.shared,
            co2: member.footprint(),
        });
    }
    energy
}
