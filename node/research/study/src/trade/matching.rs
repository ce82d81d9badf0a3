//! The 24/7 score: how much of a member's use is matched, hour by hour, by its own and its contracted
//! production.
//!
//! Each watt-hour that is produced counts for one member only. A seller loses what it has contracted away,
//! and if that is more than it produced, its buyers get the production in proportion
//! (docs/reference/study-results.md, "The 24/7 score").

use super::outcome::Outcome;
use super::quarter::{Position, prorate};
use crate::input::community::Community;
use crate::ratio::ratio;
use crate::table::Column;

/// One member's watt-hours.
#[derive(Clone, Copy, Default)]
struct Tally {
    /// Contracted away in this quarter-hour.
    sold: i64,
    /// What flexible loads drew, or would have drawn but for a cut. The member's account leaves it out.
    flexible: i64,
    /// In this hour so far.
    hour_used: i64,
    hour_supply: i64,
    /// In the hours that have ended: the use that was served, own and contracted production, and the part of
    /// it that matched the use.
    served: i64,
    supply: i64,
    matched: i64,
}

/// What an agreement covers in one quarter-hour.
#[derive(Clone)]
struct Contracted {
    seller: usize,
    buyer: usize,
    energy: i64,
}

/// The members' tallies.
#[derive(Clone)]
pub(super) struct Matching {
    members: Vec<Tally>,
    /// This quarter-hour's agreements. They are credited at its end, when each seller's total is known.
    contracted: Vec<Contracted>,
}

impl Matching {
    /// Returns `None` unless the community has agreements or asks for the score.
    pub(super) fn of(community: &Community) -> Option<Self> {
        if !community.results.matching && community.ppa.is_empty() {
            return None;
        }
        Some(Self {
            members: vec![Tally::default(); community.member.len()],
            contracted: Vec::new(),
        })
    }

    /// Notes what an agreement covers in this quarter-hour.
    pub(super) fn contract(&mut self, seller: usize, buyer: usize, energy: i64) {
        if energy > 0 {
            self.members[seller].sold += energy;
            self.contracted.push(Contracted {
                seller,
                buyer,
                energy,
            });
        }
    }

    /// Notes what a flexible load draws in this quarter-hour, before any cut.
    pub(super) fn add_flexible(&mut self, member: usize, energy: i64) {
        self.members[member].flexible += energy;
    }

    /// Ends a quarter-hour.
    pub(super) fn record(&mut self, members: &[Position], ends_hour: bool) {
        for delivery in self.contracted.drain(..) {
            let made = members[delivery.seller].made;
            let sold = self.members[delivery.seller].sold;
            self.members[delivery.buyer].hour_supply += if sold > made {
                prorate(delivery.energy, made, sold)
            } else {
                delivery.energy
            };
        }

        for (tally, member) in self.members.iter_mut().zip(members) {
            tally.hour_used += member.consumed();
            tally.hour_supply += (member.made - std::mem::take(&mut tally.sold)).max(0);
            if ends_hour {
                tally.served += tally.hour_used;
                tally.supply += tally.hour_supply;
                tally.matched += tally.hour_supply.min(tally.hour_used);
                tally.hour_used = 0;
                tally.hour_supply = 0;
            }
        }
    }

    /// Adds a later period. Both must consist of whole hours.
    pub(super) fn add(&mut self, later: &Self) {
        for (own, later) in self.members.iter_mut().zip(&later.members) {
            own.flexible += later.flexible;
            own.served += later.served;
            own.supply += later.supply;
            own.matched += later.matched;
        }
    }

    /// Adds the scores to the results.
    pub(super) fn report(&self, outcome: &mut Outcome) {
        let tallies = || self.members.iter();
        let hourly = Vec::from_iter(tallies().map(|tally| tally.matched));
        let period = Vec::from_iter(tallies().map(|tally| tally.supply.min(tally.served)));
        let used = Vec::from_iter(
            tallies()
                .zip(&outcome.accounts)
                .map(|(tally, account)| account.used + tally.flexible),
        );

        for (name, matched) in [("matching_hourly", hourly), ("matching_period", period)] {
            let total = ratio(matched.iter().sum(), used.iter().sum());
            let scores = matched
                .iter()
                .zip(&used)
                .map(|(matched, used)| ratio(*matched, *used));
            outcome
                .member_columns
                .push((name, Column::Real(scores.collect())));
            outcome.variant_columns.push((name, Column::Real(vec![total])));
            outcome.report_figures.insert(name.to_owned(), total.into());
        }
    }
}
