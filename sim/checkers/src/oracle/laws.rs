//! The four laws of docs/internals/rules.md. They follow from what a contract means, so this module uses only
//! the allocation's input types, and none of its code.
//!
//! A party's *net* is what its meters, and those below it, fed in less what they drew. It *ends* with its net
//! plus its purchases minus its sales. Laws 1 to 3 apply only to parties that have a net; see
//! [`Deliveries::net`].

use super::allocation::{Community, Contract, Delivery};

/// Returns the violations by these deliveries.
///
/// For law 4, `allocate` is given the community without the non-firm contracts of the worst priority, and
/// returns its deliveries.
pub fn check(
    community: &Community,
    energy: &[i128],
    allocate: impl FnOnce(&Community) -> Vec<i128>,
) -> Vec<Violation> {
    let deliveries = Deliveries { community, energy };
    let mut violations = Vec::new();

    let mut ends = vec![None; community.made.len()];
    for (party, known_end) in ends.iter_mut().enumerate() {
        let Some(net) = deliveries.net(party) else {
            continue;
        };
        let end = net + deliveries.bought(party) - deliveries.sold(party);
        *known_end = Some(end);

        violations.extend(deliveries.oversold(party, end));
        violations.extend(deliveries.overbought(party, net));
    }

    for number in 0..community.contracts.len() {
        violations.extend(deliveries.left_untraded(number, &ends));
    }

    violations.extend(deliveries.lost_to_worse_priority(allocate));
    violations
}

/// A broken law.
#[derive(Debug, PartialEq, Eq)]
pub struct Violation {
    /// The law's number.
    pub law: u8,
    /// What breaks it.
    pub subject: Subject,
    /// What the subject does, as the rest of a sentence.
    pub what: String,
}

/// An asset or a contract, by its index in the community.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// A party.
    Asset(usize),
    /// A contract.
    Contract(usize),
}

fn seller(c: &Contract) -> usize {
    if c.sells { c.owner } else { c.partner }
}

fn buyer(c: &Contract) -> usize {
    if c.sells { c.partner } else { c.owner }
}

fn is_firm(c: &Contract) -> bool {
    c.delivery == Delivery::Firm
}

/// Whether the buyer's need limits a contract. It doesn't limit firm contracts and as-available sales.
fn is_by_need(c: &Contract) -> bool {
    let is_as_available_sale = c.sells && c.delivery == Delivery::AsAvailable;
    !is_firm(c) && !is_as_available_sale
}

/// A community, and what its contracts delivered.
struct Deliveries<'a> {
    community: &'a Community,
    /// By the contracts' indexes.
    energy: &'a [i128],
}

/// The laws.
impl Deliveries<'_> {
    /// Law 1: a party that sells through a contract that isn't firm doesn't end with a deficit.
    fn oversold(&self, party: usize, end: i128) -> Option<Violation> {
        if end < 0 && self.sum(|c| seller(c) == party && !is_firm(c)) > 0 {
            return Some(Violation {
                law: 1,
                subject: Subject::Asset(party),
                what: format!("sells, and ends with {end} Wh"),
            });
        }
        None
    }

    /// Law 2: a party buys by need at most what its net and its firm purchases lack to cover its sales.
    fn overbought(&self, party: usize, net: i128) -> Option<Violation> {
        let by_need = self.sum(|c| buyer(c) == party && is_by_need(c));
        let firm_purchases = self.sum(|c| buyer(c) == party && is_firm(c));
        let need = (self.sold(party) - net - firm_purchases).max(0);

        if by_need > need {
            return Some(Violation {
                law: 2,
                subject: Subject::Asset(party),
                what: format!("buys {by_need} Wh, but needs {need}"),
            });
        }
        None
    }

    /// Law 3: if a seller ends with a surplus and its buyer with a deficit, their contract is at its limit or
    /// below `load_min`.
    fn left_untraded(&self, number: usize, ends: &[Option<i128>]) -> Option<Violation> {
        let c = &self.community.contracts[number];
        if is_firm(c) {
            return None;
        }
        let surplus = ends[seller(c)]?;
        let deficit = -ends[buyer(c)]?;

        let delivered = self.energy[number];
        let owner_has_left = if c.sells { surplus } else { deficit };
        let possible = self
            .limit(c, owner_has_left)
            .min(delivered + surplus.min(deficit));

        if possible > delivered && possible >= c.load_min {
            return Some(Violation {
                law: 3,
                subject: Subject::Contract(number),
                what: format!("delivers {delivered} Wh of a possible {possible}"),
            });
        }
        None
    }

    /// Law 4: removing the non-firm contracts of the worst priority raises no other contract's delivery.
    fn lost_to_worse_priority(&self, allocate: impl FnOnce(&Community) -> Vec<i128>) -> Vec<Violation> {
        let all = &self.community.contracts;
        let worst = all.iter().filter(|c| !is_firm(c)).map(|c| c.priority).max();
        let is_kept = |c: &Contract| is_firm(c) || Some(c.priority) != worst;
        let kept: Vec<usize> = (0..all.len()).filter(|number| is_kept(&all[*number])).collect();

        let without_worst = allocate(&Community {
            contracts: kept.iter().map(|number| all[*number]).collect(),
            ..self.community.clone()
        });

        let mut violations = Vec::new();
        for (number, possible) in kept.into_iter().zip(without_worst) {
            if possible > self.energy[number] {
                let lost = possible - self.energy[number];
                violations.push(Violation {
                    law: 4,
                    subject: Subject::Contract(number),
                    what: format!("loses {lost} Wh to a worse priority"),
                });
            }
        }
        violations
    }
}

/// Definitions.
impl Deliveries<'_> {
    fn sold(&self, party: usize) -> i128 {
        self.sum(|c| seller(c) == party)
    }

    fn bought(&self, party: usize) -> i128 {
        self.sum(|c| buyer(c) == party)
    }

    /// The energy of the included contracts.
    fn sum(&self, include: impl Fn(&Contract) -> bool) -> i128 {
        let all = self.community.contracts.iter().zip(self.energy);
        all.filter(|(c, _)| include(c)).map(|(_, energy)| energy).sum()
    }

    fn is_party(&self, asset: usize) -> bool {
        self.community
            .contracts
            .iter()
            .any(|c| c.owner == asset || c.partner == asset)
    }

    fn is_below(&self, asset: usize, upper: usize) -> bool {
        let from = self.community.upstream_from[asset];
        let to = self.community.upstream_to[asset];
        let reaches = |up: usize| up == upper || self.is_below(up, upper);
        from.is_some_and(reaches) || (to != from && to.is_some_and(reaches))
    }

    /// A party's net. Returns `None` for an asset without contracts, if another party is above or below it,
    /// or if an asset below it has two different upstreams.
    fn net(&self, party: usize) -> Option<i128> {
        if !self.is_party(party) {
            return None;
        }

        let metered = |asset: usize| self.community.made[asset].energy - self.community.used[asset].energy;
        let mut net = metered(party);
        for asset in 0..self.community.made.len() {
            if self.is_below(asset, party) {
                let has_two_upstreams =
                    self.community.upstream_from[asset] != self.community.upstream_to[asset];
                if self.is_party(asset) || has_two_upstreams {
                    return None;
                }
                net += metered(asset);
            } else if self.is_below(party, asset) && self.is_party(asset) {
                return None;
            }
        }
        Some(net)
    }

    /// The lesser of the contract's cap and its fixed share. The share is taken of what the pool delivered
    /// plus what its owner has `left`, less 1 Wh for rounding.
    fn limit(&self, c: &Contract, left: i128) -> i128 {
        let share_in_pool = |other: &Contract| match other.delivery {
            Delivery::Shared(share)
                if other.owner == c.owner && other.sells == c.sells && other.priority == c.priority =>
            {
                share
            }
            _ => None,
        };
        let Some(own_share) = share_in_pool(c) else {
            return c.cap;
        };

        // Shares are in millionths. If they add up to more than 1, they are scaled down.
        let all_shares: i128 = self.community.contracts.iter().filter_map(share_in_pool).sum();
        let base = left + self.sum(|other| share_in_pool(other).is_some());
        c.cap.min(base * own_share / all_shares.max(1_000_000) - 1)
    }
}
