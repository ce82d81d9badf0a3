//! Keeps account of what buyers ask of each seller, so that an owner's turn need not repeat the trading.
//!
//! A rival's need counts even if it has a lower priority, because the members gain nothing if a battery takes
//! what another of them would have used.

use super::contracts::{Contract, Kind};
use crate::input::timeline::Timeline;
use crate::trade::quarter::prorate;

/// An agreement's watt-hours, by step.
pub(super) struct PpaClaims<'a> {
    pub(super) contract: &'a Contract,
    pub(super) caps: Vec<i32>,
    /// What the buyer would use, even if the seller has less.
    pub(super) claims: Vec<i32>,
    /// What the seller's earlier agreements take whether it is needed or not. Empty if there are none such.
    ahead: Vec<i64>,
}

/// A member's agreements, and its watt-hours by step. Series that don't apply to the member are empty.
#[derive(Clone, Default)]
pub(super) struct Party {
    /// The net load, with all batteries.
    pub(super) load: Vec<i64>,
    /// Indexes of PPAs, in the order of delivery.
    pub(super) purchases: Vec<usize>,
    pub(super) sales: Vec<usize>,
    /// What buyers ask of its surplus.
    claimed: Vec<i64>,
    /// The most that they could ask.
    promised: Vec<i64>,
}

impl Party {
    pub(super) fn surplus(&self, step: usize) -> i64 {
        (-self.load[step]).max(0)
    }

    /// Whether one buyer's purchase can be another's loss.
    pub(super) fn is_contested(&self, step: usize) -> bool {
        (1..self.promised[step]).contains(&self.surplus(step))
    }
}

/// The agreements around the owners, with what each buyer asks of each seller at the present schedules.
pub(in crate::trade::batteries) struct Claims<'a> {
    pub(super) ppas: Vec<PpaClaims<'a>>,
    /// By member.
    pub(super) parties: Vec<Party>,
    /// All who buy, in the order of their first PPA.
    pub(super) buyers: Vec<usize>,
}

impl<'a> Claims<'a> {
    /// `load` returns a member's net load, and `production` what it produces in an epoch.
    pub(in crate::trade::batteries) fn new(
        contracts: &'a [Contract],
        members: usize,
        timeline: &Timeline,
        load: impl Fn(usize) -> Vec<i64>,
        production: impl Fn(usize, u64) -> i64,
    ) -> Self {
        let steps = timeline.epochs.clone().count();
        let mut parties = vec![Party::default(); members];
        let mut ppas = Vec::new();
        let mut buyers = Vec::new();
        let mut unconditional = vec![Vec::new(); members];
        for (index, contract) in contracts.iter().enumerate() {
            let caps = caps(contract, timeline, &production);
            let ahead = unconditional[contract.seller].clone();

            let seller = &mut parties[contract.seller];
            seller.sales.push(index);
            seller.claimed.resize(steps, 0);
            add(&mut seller.promised, &caps);
            if contract.kind.reserves() {
                add(&mut seller.claimed, &caps);
            }
            if contract.kind != Kind::Matched {
                add(&mut unconditional[contract.seller], &caps);
            }

            let purchases = &mut parties[contract.buyer].purchases;
            if purchases.is_empty() {
                buyers.push(contract.buyer);
            }
            purchases.push(index);
            ppas.push(PpaClaims {
                contract,
                caps,
                claims: vec![0; steps],
                ahead,
            });
        }

        for (member, party) in parties.iter_mut().enumerate() {
            if !party.purchases.is_empty() || !party.sales.is_empty() {
                party.load = load(member);
            }
        }

        let mut claims = Self {
            ppas,
            parties,
            buyers: buyers.clone(),
        };
        for buyer in buyers {
            claims.renew(buyer);
        }
        claims
    }

    /// Returns what a PPA can deliver if its seller has `surplus`. Its own claim must have been withdrawn.
    pub(super) fn available(&self, ppa: &PpaClaims, step: usize, surplus: i64) -> i64 {
        let cap = ppa.caps[step].into();
        let ahead = ppa.ahead.get(step).copied().unwrap_or(0);
        let taken = match ppa.contract.kind {
            Kind::Firm => return cap,
            Kind::AsProduced => ahead,
            Kind::Remainder | Kind::Matched => ahead.max(self.parties[ppa.contract.seller].claimed[step]),
        };
        (surplus - taken).clamp(0, cap)
    }

    /// Takes back a buyer's claims.
    pub(super) fn withdraw(&mut self, buyer: usize) {
        for index in self.parties[buyer].purchases.clone() {
            for step in 0..self.ppas[index].claims.len() {
                self.claim(index, step, -i64::from(self.ppas[index].claims[step]));
            }
        }
    }

    /// Replaces a buyer's claims by those for its present load.
    pub(super) fn renew(&mut self, buyer: usize) {
        self.withdraw(buyer);

        let purchases = self.parties[buyer].purchases.clone();
        for step in 0..self.parties[buyer].load.len() {
            let mut need = self.parties[buyer].load[step].max(0);
            for &index in &purchases {
                let ppa = &self.ppas[index];
                let surplus = self.parties[ppa.contract.seller].surplus(step);
                let covered = need.min(self.available(ppa, step, surplus));
                self.claim(index, step, covered);
                need -= covered;
            }

            // Whichever seller had more could deliver the rest.
            for &index in &purchases {
                let ppa = &self.ppas[index];
                let unclaimed = ppa.caps[step] - ppa.claims[step];
                self.claim(index, step, need.min(unclaimed.into()));
            }
        }
    }

    fn claim(&mut self, index: usize, step: usize, energy: i64) {
        let ppa = &mut self.ppas[index];
        // No claim exceeds its cap, which fits.
        ppa.claims[step] += energy as i32;

        // An agreement that reserves its energy is in `claimed` with its whole cap from the start.
        if !ppa.contract.kind.reserves() {
            self.parties[ppa.contract.seller].claimed[step] += energy;
        }
    }

    /// Makes the need in sharing or a market a rival at the sellers who take part in it, in proportion to
    /// their surplus. `pooled` returns the part of a member's net load that takes part.
    pub(in crate::trade::batteries) fn add_pool(
        &mut self,
        members: &[usize],
        pooled: impl Fn(usize) -> Vec<i64>,
    ) {
        let mut sellers = members.to_vec();
        sellers.retain(|member| !self.parties[*member].sales.is_empty());
        let Some(first) = sellers.first() else {
            return;
        };

        let need = self.pooled_need(members, self.parties[*first].load.len(), pooled);
        for (step, need) in need.iter().enumerate() {
            let total: i64 = sellers
                .iter()
                .map(|seller| self.parties[*seller].surplus(step))
                .sum();
            if *need <= 0 || total == 0 {
                continue;
            }
            for seller in &sellers {
                let seller = &mut self.parties[*seller];
                let part = prorate(*need, seller.surplus(step), total);
                seller.claimed[step] += part;
                seller.promised[step] += part;
            }
        }
    }

    /// Returns, by step, the pooled need that no agreement claims, less the surplus of members without sales.
    fn pooled_need(&self, members: &[usize], steps: usize, pooled: impl Fn(usize) -> Vec<i64>) -> Vec<i64> {
        let mut need = vec![0; steps];
        for &member in members {
            let party = &self.parties[member];
            for (step, (need, net)) in need.iter_mut().zip(pooled(member)).enumerate() {
                let claims = party
                    .purchases
                    .iter()
                    .map(|ppa| i64::from(self.ppas[*ppa].claims[step]));
                if net > 0 {
                    *need += (net - claims.sum::<i64>()).max(0);
                } else if party.sales.is_empty() {
                    *need += net;
                }
            }
        }
        need
    }
}

/// Returns the most watt-hours that a contract can deliver in each step.
fn caps(contract: &Contract, timeline: &Timeline, production: impl Fn(usize, u64) -> i64) -> Vec<i32> {
    let cap = |epoch: u64| {
        if !contract.period.contains(timeline.day(epoch).date) {
            return 0;
        }
        let cap = contract.limit.energy(|| production(contract.seller, epoch));
        i32::try_from(cap).unwrap_or(i32::MAX)
    };
    timeline.epochs.clone().map(cap).collect()
}

/// Adds caps to sums that may still be empty.
fn add(sums: &mut Vec<i64>, caps: &[i32]) {
    sums.resize(caps.len(), 0);
    for (sum, cap) in sums.iter_mut().zip(caps) {
        *sum += i64::from(*cap);
    }
}
