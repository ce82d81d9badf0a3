//! Which loads the batteries that the community controls can serve, under a variant's ways of trading.

use jiff::civil::Date;

use crate::input::community::period::Period;
use crate::input::community::{Community, Delivery, SharingKey};
use crate::input::quantity::WHOLE;
use crate::trade::quarter::up_to;

/// An agreement that can deliver energy to or from the owner of such a battery.
#[derive(PartialEq, Eq)]
struct Link {
    is_purchase: bool,
    cap: i64,
    /// Of the agreement, and of the other party's membership.
    periods: [Period; 2],
}

/// How one member can exchange energy with the others.
#[derive(PartialEq, Eq)]
pub(super) struct Access {
    pub(super) is_owner: bool,
    period: Period,
    /// The millionths of its need, and of its surplus, that enter sharing or a market.
    pooled: [i64; 2],
    links: Vec<Link>,
}

/// All that joint planning needs to know about trading.
#[derive(PartialEq, Eq)]
pub(super) struct Reach {
    pub(super) members: Vec<Access>,
    /// Whether any pooled surplus can meet any pooled need.
    is_open: bool,
    /// Trades are made for the batteries' schedules, so these must not depend on the trades.
    pub(super) has_table: bool,
}

impl Reach {
    pub(super) fn of(community: &Community) -> Self {
        let (sharing, batteries) = (community.sharing.as_ref(), &community.terms.batteries);
        let is_open =
            community.has_market() || sharing.is_some_and(|sharing| sharing.key == SharingKey::Dynamic);
        let mut members = Vec::new();
        for (member, terms) in community.members() {
            let part = terms.participation.map_or(WHOLE, |share| share.0.into());
            let has_share = sharing
                .and_then(|sharing| sharing.shares.get(&member.name))
                .is_some_and(|share| share.0 > 0);
            members.push(Access {
                is_owner: batteries
                    .iter()
                    .any(|block| block.serves_community() && block.belongs_to(&member.name)),
                period: terms.period,
                pooled: [has_share, sharing.is_some()].map(|shares| if is_open || shares { part } else { 0 }),
                links: Vec::new(),
            });
        }
        for (ppa, terms) in community.agreements() {
            let [seller, buyer] =
                [&ppa.seller, &ppa.buyer].map(|name| community.member_index(name).expect("checked"));
            let delivers = ppa.delivery != Delivery::Cfd && !ppa.is_void(terms);
            if delivers && (members[seller].is_owner || members[buyer].is_owner) {
                for (own, other) in [(seller, buyer), (buyer, seller)] {
                    let periods = [terms.period, members[other].period];
                    if members[own].pooled != [WHOLE; 2] {
                        members[own].links.push(Link {
                            is_purchase: own == buyer,
                            cap: ppa.cap(),
                            periods,
                        });
                    }
                }
            }
        }
        Self {
            members,
            is_open,
            has_table: community.terms.trades.is_some(),
        }
    }

    /// Whether all of a member's need and surplus can meet that of the others, while it is a member.
    pub(super) fn is_unrestricted(&self, member: usize) -> bool {
        self.is_open && self.members[member].pooled == [WHOLE; 2]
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
        self.period.contains(date) && (self.pooled != [0; 2] || self.links(date).next().is_some())
    }

    /// Returns the part of the member's net load that counts for the joint plan.
    pub(super) fn reachable(&self, net: i64, date: Date) -> i64 {
        if !self.is_connected(date) {
            return 0;
        }
        if self.is_owner || self.pooled == [WHOLE; 2] {
            return net;
        }
        let links = self.links(date).filter(|link| link.is_purchase == (net > 0));
        let agreed = links.fold(0, |sum, link| (sum + link.cap).min(net.abs()));
        net.signum() * (agreed + up_to(net.abs() - agreed, self.pooled[usize::from(net < 0)], WHOLE))
    }
}
