//! The four laws of docs/reference/rules.md. They follow from what a contract means, so this module uses only the allocation's input
//! types, and none of its code.

use super::allocation::{Community, Contract, Delivery};

/// Returns the violations by these deliveries, each as the law's number and a description.
///
/// For law 4, `allocate` is given the community without the non-firm contracts of the worst priority, and returns its deliveries.
pub fn check(
    community: &Community,
    energy: &[i128],
    allocate: impl FnOnce(&Community) -> Vec<i128>,
) -> Vec<(u8, String)> {
    let market = Market { community, energy };
    let mut violations = Vec::new();
    let mut ends = vec![None; community.made.len()];
    for (party, end) in ends.iter_mut().enumerate() {
        let Some(net) = market.net(party) else { continue };
        let sold = market.sum(|c| sides(c).0 == party);
        let bought = |kind: fn(&Contract) -> bool| market.sum(|c| sides(c).1 == party && kind(c));
        let end = *end.insert(net + bought(|_| true) - sold);
        if end < 0 && market.sum(|c| sides(c).0 == party && !is_firm(c)) > 0 {
            violations.push((1, format!("asset {party} sells, and ends with {end} Wh")));
        }
        let by_need = bought(|c| !(is_firm(c) || (c.sells && c.delivery == Delivery::AsAvailable)));
        let need = (sold - net - bought(is_firm)).max(0);
        if by_need > need {
            violations.push((2, format!("asset {party} buys {by_need} Wh, but needs {need}")));
        }
    }
    for (number, c) in community
        .contracts
        .iter()
        .enumerate()
        .filter(|(_, c)| !is_firm(c))
    {
        let (Some(seller), Some(buyer)) = (ends[sides(c).0], ends[sides(c).1]) else {
            continue;
        };
        let limit = market.limit(c, if c.sells { seller } else { -buyer });
        let possible = limit.min(energy[number] + seller.min(-buyer));
        if possible > energy[number] && possible >= c.load_min {
            violations.push((
                3,
                format!(
                    "contract {number} delivers {} Wh of a possible {possible}",
                    energy[number]
                ),
            ));
        }
    }
    let worst = community
        .contracts
        .iter()
        .filter(|c| !is_firm(c))
        .map(|c| c.priority)
        .max();
    let kept = community
        .contracts
        .iter()
        .copied()
        .enumerate()
        .filter(|(_, c)| is_firm(c) || Some(c.priority) != worst);
    let (numbers, contracts): (Vec<usize>, _) = kept.unzip();
    for (number, without) in numbers.into_iter().zip(allocate(&Community {
        contracts,
        ..community.clone()
    })) {
        if without > energy[number] {
            violations.push((
                4,
                format!(
                    "contract {number} loses {} Wh to a worse priority",
                    without - energy[number]
                ),
            ));
        }
    }
    violations
}

/// The seller and the buyer.
fn sides(c: &Contract) -> (usize, usize) {
    if c.sells {
        (c.owner, c.partner)
    } else {
        (c.partner, c.owner)
    }
}

fn is_firm(c: &Contract) -> bool {
    c.delivery == Delivery::Firm
}

struct Market<'a> {
    community: &'a Community,
    energy: &'a [i128],
}

impl Market<'_> {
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
        let (from, to) = (
            self.community.upstream_from[asset],
            self.community.upstream_to[asset],
        );
        let reaches = |up: usize| up == upper || self.is_below(up, upper);
        from.is_some_and(reaches) || (to != from && to.is_some_and(reaches))
    }

    /// A party's net. Returns `None` if another party is above or below it, or if an asset below it has two different upstreams.
    fn net(&self, party: usize) -> Option<i128> {
        let metered = |asset: usize| self.community.made[asset].energy - self.community.used[asset].energy;
        let mut net = self.is_party(party).then(|| metered(party))?;
        for asset in 0..self.community.made.len() {
            if self.is_below(asset, party) {
                if self.is_party(asset)
                    || self.community.upstream_from[asset] != self.community.upstream_to[asset]
                {
                    return None;
                }
                net += metered(asset);
            } else if self.is_below(party, asset) && self.is_party(asset) {
                return None;
            }
        }
        Some(net)
    }

    /// The lesser of the contract's cap and its fixed share. The share is taken of what the pool delivered plus what its owner has
    /// `left`, less 1 Wh for rounding.
    fn limit(&self, c: &Contract, left: i128) -> i128 {
        let share = |other: &Contract| match other.delivery {
            Delivery::Shared(share)
                if (other.owner, other.sells, other.priority) == (c.owner, c.sells, c.priority) =>
            {
                share
            }
            _ => None,
        };
        let Some(own) = share(c) else { return c.cap };
        let shares: i128 = self.community.contracts.iter().filter_map(share).sum();
        let base = left + self.sum(|other| share(other).is_some());
        c.cap.min(base * own / shares.max(1_000_000) - 1)
    }
}
