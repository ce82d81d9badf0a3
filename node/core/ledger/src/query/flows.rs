//! Computes the [`Flows`] within a group for the overview of an epoch.

use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::model::asset::{AssetId, Handle, ROOT_HANDLE};
use crate::query::overview::{Flows, Party};
use crate::state::journal::Book;
use crate::state::ledger::Ledger;
use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;

/// The maximum length of a chain of upstreams. A longer chain is treated as a cycle.
const MAX_DEPTH: usize = 64;

/// Energy that went from the party with the lower handle to the other; negative if it went back.
struct Exchange {
    lower: Handle,
    higher: Handle,
    energy_wh: i128,
}

impl Exchange {
    fn parties(&self) -> (Handle, Handle) {
        (self.lower, self.higher)
    }
}

/// What the parties exchanged in an epoch.
struct Exchanges {
    /// The net exchange of each pair of parties, unless it is 0.
    nets: Vec<Exchange>,
    /// The sum of the magnitudes of each party's net exchanges.
    volumes_wh: RadixMap<i128>,
}

impl Exchanges {
    fn of(book: &Book, subgroups: &mut SubgroupIndex<'_>) -> Exchanges {
        let mut all = Vec::new();
        let mut volumes_wh = RadixMap::<i128>::default();
        for stored in book.statements.iter() {
            let from = subgroups.of(stored.from);
            let to = subgroups.of(stored.to);
            // A reversal needs no special case, because its sides are already swapped.
            let energy_wh = i128::from(stored.energy);
            match from.cmp(&to) {
                Ordering::Less => all.push(Exchange {
                    lower: from,
                    higher: to,
                    energy_wh,
                }),
                Ordering::Greater => all.push(Exchange {
                    lower: to,
                    higher: from,
                    energy_wh: -energy_wh,
                }),
                // An internal flow lists the party without adding to its volume.
                Ordering::Equal => drop(volumes_wh.entry(from)),
            }
        }

        all.sort_unstable_by_key(Exchange::parties);
        let nets: Vec<Exchange> = all
            .chunk_by(|one, next| one.parties() == next.parties())
            .map(|of_pair| Exchange {
                energy_wh: of_pair.iter().map(|exchange| exchange.energy_wh).sum(),
                ..of_pair[0]
            })
            .filter(|net| net.energy_wh != 0)
            .collect();

        for net in &nets {
            *volumes_wh.entry(net.lower) += net.energy_wh.abs();
            *volumes_wh.entry(net.higher) += net.energy_wh.abs();
        }
        Exchanges { nets, volumes_wh }
    }

    /// The flows in the form of [`Flows::flows`]. All parties from the place `limit` on count as one.
    fn between(&self, ranked: &[Rank], limit: usize) -> Vec<(usize, usize, i128)> {
        let mut places = RadixMap::<usize>::default();
        for (place, rank) in ranked.iter().enumerate() {
            *places.entry(rank.party) = place.min(limit);
        }
        let place = |party| places.get(party).copied().unwrap_or(limit);

        let mut sums_wh = BTreeMap::<(usize, usize), i128>::new();
        for net in &self.nets {
            let (from, to) = if net.energy_wh > 0 {
                (place(net.lower), place(net.higher))
            } else {
                (place(net.higher), place(net.lower))
            };
            if from != to {
                *sums_wh.entry((from, to)).or_default() += net.energy_wh.abs();
            }
        }

        let mut flows: Vec<_> = sums_wh
            .into_iter()
            .map(|((from, to), energy_wh)| (from, to, energy_wh))
            .collect();
        flows.sort_by_key(|(_, _, energy_wh)| Reverse(*energy_wh));
        flows
    }
}

/// The order of the parties: the group itself and the outside, then the members with the largest volume.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_member: bool,
    volume_wh: Reverse<i128>,
    party: Handle,
}

impl Ledger {
    /// The flows among an asset and its direct downstream assets, each including its subtree. At most `limit`
    /// are named.
    pub fn flows(&self, epoch: Epoch, group: &AssetId, limit: usize) -> Flows {
        let Some(book) = self.book(epoch) else {
            return Flows::default();
        };
        let Some(group) = self.assets.handle(group.as_str()) else {
            return Flows::default();
        };

        // An unused handle represents everything outside the group.
        let outside = u32::try_from(self.assets.records().len()).unwrap_or(Handle::MAX);
        let mut subgroups = SubgroupIndex {
            ledger: self,
            epoch,
            group,
            outside,
            known: RadixMap::default(),
        };
        let exchanges = Exchanges::of(book, &mut subgroups);

        let rank = |(party, volume_wh): (Handle, &i128)| Rank {
            is_member: party != group && party != outside,
            volume_wh: Reverse(*volume_wh),
            party,
        };
        let mut ranked: Vec<Rank> = exchanges.volumes_wh.iter().map(rank).collect();
        ranked.sort_unstable();
        let flows = exchanges.between(&ranked, limit);

        let name = |&Rank { party, .. }: &Rank| {
            if party == outside {
                return Party::Outside;
            }
            Party::Asset {
                asset: self.assets.id(party).clone(),
                is_group: party != group && !self.assets.get(party).downstream.is_empty(),
            }
        };
        let mut parties: Vec<Party> = ranked.iter().take(limit).map(name).collect();
        if ranked.len() > limit {
            parties.push(Party::Others(ranked.len() - limit));
        }
        Flows { parties, flows }
    }
}

/// Maps each asset to the direct child of a group that it belongs to.
struct SubgroupIndex<'a> {
    ledger: &'a Ledger,
    epoch: Epoch,
    group: Handle,
    /// The sentinel handle for assets outside the group.
    outside: Handle,
    known: RadixMap<Handle>,
}

impl SubgroupIndex<'_> {
    fn of(&mut self, asset: Handle) -> Handle {
        if let Some(head) = self.known.get(asset) {
            return *head;
        }

        let mut head = asset;
        for _ in 0..MAX_DEPTH {
            if head == self.group {
                break;
            }
            let upstream = self.upstream(head);
            if upstream == self.group {
                break;
            }
            if head == ROOT_HANDLE || upstream == ROOT_HANDLE {
                head = self.outside;
                break;
            }
            head = upstream;
        }
        *self.known.entry(asset) = head;
        head
    }

    /// An asset's parent: the asset that it delivers to or, if that is the grid, the one that it draws from.
    fn upstream(&self, asset: Handle) -> Handle {
        let [from, to] = self.ledger.links_in(asset, self.epoch).upstreams();
        if to == ROOT_HANDLE { from } else { to }
    }
}
