//! Which loads the batteries that the community controls can serve, under a variant's ways of trading.

use jiff::civil::Date;

use super::turns::Contract;
use crate::input::community::keys::Buyer;
use crate::input::community::period::Period;
use crate::input::community::{Community, Delivery, SharingKey};
use crate::input::quantity::WHOLE;
use crate::trade::agreements::Limit;
use crate::trade::quarter::prorate;

/// An agreement that can deliver energy to or from the owner of such a battery.
#[derive(PartialEq, Eq)]
struct Link {
    is_purchase: bool,
    seller: usize,
    limit: Limit,
    /// Of the agreement, and of the other party's membership.
    periods: [Period; 2],
}

/// An agreement between two members without such a battery. What it delivers is not there for the batteries.
#[derive(PartialEq, Eq)]
pub(super) struct Rival {
    pub(super) seller: usize,
    pub(super) buyer: usize,
    limit: Limit,
    /// Whether it takes the seller's surplus, before any battery can, even if the buyer has no need for it.
    ignores_need: bool,
    /// Of the agreement, and of both memberships.
    periods: [Period; 3],
}

impl Rival {
    /// Returns the watt-hours that it takes from a `surplus`, and the part of a `need` that these cover.
    pub(super) fn delivery(
        &self,
        surplus: i64,
        need: i64,
        date: Date,
        production: impl FnOnce() -> i64,
    ) -> Served {
        if !self.periods.iter().all(|period| period.contains(date)) {
            return Served::default();
        }

        let offered = self.limit.energy(production).min(surplus);
        let covered = offered.min(need);
        Served {
            taken: if self.ignores_need { offered } else { covered },
            covered,
        }
    }
}

/// What a [`Rival`] does in a quarter-hour, in watt-hours.
#[derive(Default)]
pub(super) struct Served {
    pub(super) taken: i64,
    pub(super) covered: i64,
}

/// How one member can exchange energy with the others.
#[derive(PartialEq, Eq)]
pub(super) struct Access {
    pub(super) is_owner: bool,
    period: Period,
    /// The millionths of its need, and of its surplus, that enter sharing or a market.
    pooled: i64,
    /// When a sharing key gives it nothing, so that none of its need is pooled.
    without_share: Vec<Period>,
    links: Vec<Link>,
}

/// All that joint planning needs to know about trading and lines.
#[derive(PartialEq)]
pub(super) struct Reach {
    pub(super) members: Vec<Access>,
    /// In merit order.
    pub(super) rivals: Vec<Rival>,
    /// Those that matter to the owners who take no part in sharing or a market, and are therefore planned in
    /// turn.
    pub(super) contracts: Vec<Contract>,
    /// Whether any pooled surplus can meet any pooled need.
    is_open: bool,
    /// Trades are made for the batteries' schedules, so these must not depend on the trades.
    pub(super) has_table: bool,
    /// What the root line can import and export.
    pub(super) root_limits: Option<[i64; 2]>,
}

impl Reach {
    pub(super) fn of(community: &Community) -> Self {
        let keys = community.keys();
        let has_pool = community.has_market() || !keys.is_empty();
        // A market is open to all, whatever the key.
        let fixed_keys = || {
            keys.iter()
                .filter(|key| key.kind == SharingKey::Fixed && !community.has_market())
        };
        let is_open = has_pool && fixed_keys().next().is_none();

        let mut members = Vec::new();
        for (index, member) in community.member.iter().enumerate() {
            let participation = member.terms.participation.map_or(WHOLE, |share| share.0.into());
            let has_share = |buyer: &Buyer| buyer.member == index && buyer.share > Some(0);
            let without_share = fixed_keys().filter(|key| !key.buyers.iter().any(has_share));
            let mut blocks = community.batteries.iter();
            members.push(Access {
                is_owner: blocks.any(|block| block.serves_community() && block.belongs_to(&member.name)),
                period: member.terms.period,
                pooled: if has_pool { participation } else { 0 },
                without_share: without_share.map(|key| key.period).collect(),
                links: Vec::new(),
            });
        }
        add_links(&mut members, community);

        let mut reach = Self {
            members,
            rivals: Vec::new(),
            contracts: Vec::new(),
            is_open,
            root_limits: community.root_limits(),
            has_table: community.trades.is_some(),
        };
        reach.rivals = reach.find_rivals(community);

        let takes_turns = Vec::from_iter(reach.members.iter().map(Access::takes_turns));
        if takes_turns.contains(&true) {
            reach.contracts = Contract::around_owners(community, &takes_turns);
        }
        reach
    }

    fn find_rivals(&self, community: &Community) -> Vec<Rival> {
        let mut ranked = Vec::from_iter(community.physical_agreements().zip(community.merit_order()));
        ranked.sort_by_key(|(_, rank)| *rank);

        let mut rivals = Vec::new();
        let mut has_served_owner = vec![false; self.members.len()];
        for (ppa, _) in ranked.into_iter().filter(|(ppa, _)| !ppa.is_void()) {
            let [seller, buyer] =
                [&ppa.seller, &ppa.buyer].map(|name| community.member_index(name).expect("checked"));
            if self.members[seller].is_owner || self.members[buyer].is_owner {
                has_served_owner[seller] = true;
                continue;
            }
            // Between members who pool everything, a delivery leaves the joint load as it is.
            if self.is_unrestricted(seller) && self.is_unrestricted(buyer) {
                continue;
            }

            rivals.push(Rival {
                seller,
                buyer,
                limit: Limit::of(ppa),
                ignores_need: match ppa.delivery {
                    Delivery::Firm => true,
                    Delivery::AsAvailable => !has_served_owner[seller],
                    Delivery::Matched | Delivery::Cfd => false,
                },
                periods: [
                    ppa.period,
                    self.members[seller].period,
                    self.members[buyer].period,
                ],
            });
        }
        rivals
    }

    /// Whether all of a member's need and surplus can meet that of the others, while it is a member.
    pub(super) fn is_unrestricted(&self, member: usize) -> bool {
        self.is_open && self.members[member].pooled == WHOLE
    }
}

/// Enters each agreement that delivers to or from an owner as a link of its parties.
fn add_links(members: &mut [Access], community: &Community) {
    for ppa in &community.ppa {
        let [seller, buyer] =
            [&ppa.seller, &ppa.buyer].map(|name| community.member_index(name).expect("checked"));
        let delivers = ppa.delivery != Delivery::Cfd && !ppa.is_void();
        let has_owner = members[seller].is_owner || members[buyer].is_owner;
        if !delivers || !has_owner {
            continue;
        }

        for (own, other) in [(seller, buyer), (buyer, seller)] {
            // All load of a member who pools everything is within reach already.
            if members[own].pooled == WHOLE && members[own].without_share.is_empty() {
                continue;
            }
            let periods = [ppa.period, members[other].period];
            members[own].links.push(Link {
                is_purchase: own == buyer,
                seller,
                limit: Limit::of(ppa),
                periods,
            });
        }
    }
}

impl Access {
    fn links(&self, date: Date) -> impl Iterator<Item = &Link> {
        self.links
            .iter()
            .filter(move |link| link.periods.iter().all(|period| period.contains(date)))
    }

    /// Whether the member can exchange any energy on a day.
    pub(super) fn is_connected(&self, date: Date) -> bool {
        self.period.contains(date) && (self.is_pooled() || self.links(date).next().is_some())
    }

    /// Whether the member takes part in sharing or a market.
    pub(super) fn is_pooled(&self) -> bool {
        self.pooled != 0
    }

    /// Whether the member is an owner who can trade only through agreements.
    pub(super) fn takes_turns(&self) -> bool {
        self.is_owner && !self.is_pooled()
    }

    /// Returns the millionths of a net load that enter sharing or a market on a day.
    fn pooled_on(&self, net: i64, date: Date) -> i64 {
        let is_excluded = net > 0 && self.without_share.iter().any(|period| period.contains(date));
        if is_excluded || !self.period.contains(date) {
            0
        } else {
            self.pooled
        }
    }

    /// Returns the part of a net load that enters sharing or a market on a day.
    pub(super) fn pooled_part(&self, net: i64, date: Date) -> i64 {
        prorate(net, self.pooled_on(net, date), WHOLE)
    }

    /// Returns the part of the member's net load that counts for the joint plan. `production` gives any
    /// member's in that quarter-hour.
    pub(super) fn reachable(&self, net: i64, date: Date, production: impl Fn(usize) -> i64) -> i64 {
        if !self.is_connected(date) {
            return 0;
        }

        let pooled = self.pooled_on(net, date);
        if self.is_owner || pooled == WHOLE {
            return net;
        }

        // Agreements with owners come first, and the pooled part of the rest is added.
        let links = self.links(date).filter(|link| link.is_purchase == (net > 0));
        let limits = links.map(|link| link.limit.energy(|| production(link.seller)));
        let agreed = limits.fold(0, |sum, limit| (sum + limit).min(net.abs()));
        net.signum() * (agreed + prorate(net.abs() - agreed, pooled, WHOLE))
    }
}
