//! Finds the epochs in which a group and its members have together bought more than they needed, or sold more
//! than they had.
//!
//! The allocation can do that, because a house's energy includes that of its flats (docs/guarantees.md,
//! "Settlement"). Feed-in never lessens a need here, nor consumption a supply, so whatever is found is
//! counted twice in any merit order.

use std::collections::BTreeMap;

use ledger::model::contract::{Delivery, Direction, Terms};
use ledger::model::statement::{KindName, MeterSide};
use ledger::state::archive::Row;

use crate::base::epoch_set::EpochSet;

/// A group, and what was found. Assets are given by number.
#[derive(Debug)]
pub(crate) struct Group {
    number: u32,
    /// The group and all assets below it, with the epochs in which they are linked.
    members: Vec<(u32, EpochSet)>,
    pub(crate) bought_twice: EpochSet,
    pub(crate) sold_twice: EpochSet,
}

/// What limits a contract's delivery.
#[derive(Clone, Copy, Debug, Default)]
struct Limits {
    by_need: bool,
    by_supply: bool,
}

/// The watt-hours of one asset in one epoch.
#[derive(Clone, Copy, Debug, Default)]
struct Energies {
    drawn: i128,
    fed_in: i128,
    bought: i128,
    sold: i128,
    bought_by_need: i128,
    sold_by_supply: i128,
}

impl Energies {
    /// What it bought beyond its own consumption and the sales that its feed-in doesn't cover.
    fn excess_purchases(self) -> i128 {
        self.bought_by_need - self.drawn - (self.sold - self.fed_in).max(0)
    }

    /// What it sold beyond its own feed-in and the purchases that it didn't use.
    fn excess_sales(self) -> i128 {
        self.sold_by_supply - self.fed_in - (self.bought - self.drawn).max(0)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Groups {
    groups: Vec<Group>,
    contracts: BTreeMap<u32, Limits>,
    /// All members, with their energies in the epoch that is being read.
    energies: BTreeMap<u32, Energies>,
}

impl Groups {
    pub(crate) fn watch(&mut self, number: u32, members: Vec<(u32, EpochSet)>) {
        for (member, _) in &members {
            self.energies.entry(*member).or_default();
        }
        self.groups.push(Group {
            number,
            members,
            bought_twice: EpochSet::default(),
            sold_twice: EpochSet::default(),
        });
    }

    /// Learns the terms of a member's contract.
    pub(crate) fn add_contract(&mut self, number: u32, terms: &Terms) {
        let by_supply = terms.delivery != Delivery::Firm;
        let ignores_need = (terms.delivery, terms.direction) == (Delivery::AsAvailable, Direction::To);
        let by_need = by_supply && !ignores_need;
        self.contracts.insert(number, Limits { by_need, by_supply });
    }

    pub(crate) fn get(&self, number: u32) -> Option<&Group> {
        self.groups.iter().find(|group| group.number == number)
    }

    fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    pub(super) fn add_row(&mut self, row: &Row) {
        if self.is_empty() {
            return;
        }

        let Row { from, to, energy, .. } = row.signed();
        let energy = i128::from(energy);
        if row.kind_name() == KindName::Contract {
            let limits = self.contracts.get(&row.subject).copied().unwrap_or_default();
            if let Some(seller) = self.energies.get_mut(&from) {
                seller.sold += energy;
                seller.sold_by_supply += if limits.by_supply { energy } else { 0 };
            }
            if let Some(buyer) = self.energies.get_mut(&to) {
                buyer.bought += energy;
                buyer.bought_by_need += if limits.by_need { energy } else { 0 };
            }
        }

        // A reversal goes the other way than the value that it lessens.
        let is_reversal = energy < 0;
        let (meter, is_drawn) = match row.meter() {
            Some(MeterSide::From) => (row.from, is_reversal),
            Some(MeterSide::To) => (row.to, !is_reversal),
            None => return,
        };
        match self.energies.get_mut(&meter) {
            Some(meter) if is_drawn => meter.drawn += energy,
            Some(meter) => meter.fed_in += energy,
            None => {}
        }
    }

    /// Judges the rows that were added since the last epoch.
    pub(super) fn end_epoch(&mut self, epoch: u64) {
        for group in &mut self.groups {
            let linked = group.members.iter().filter(|(_, epochs)| epochs.contains(epoch));
            let members = linked.map(|(member, _)| self.energies[member]);
            let own = self.energies[&group.number];

            if own.bought_by_need > 0 && members.clone().map(Energies::excess_purchases).sum::<i128>() > 0 {
                group.bought_twice.push(epoch);
            }
            if own.sold_by_supply > 0 && members.map(Energies::excess_sales).sum::<i128>() > 0 {
                group.sold_twice.push(epoch);
            }
        }
        self.energies
            .values_mut()
            .for_each(|energies| *energies = Energies::default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUSE: u32 = 1;
    const FLAT: u32 = 2;
    const OUTSIDER: u32 = 3;

    /// Whether the house has bought and sold twice, if its flat draws this much and these deliveries follow.
    fn judge(drawn_wh: i64, deliveries: &[(u32, u32, i64)]) -> [bool; 2] {
        let mut groups = Groups::default();
        groups.watch(
            HOUSE,
            [HOUSE, FLAT].map(|member| (member, EpochSet::from(0..1))).into(),
        );
        groups.contracts.insert(
            0,
            Limits {
                by_need: true,
                by_supply: true,
            },
        );

        let row = |kind, (from, to, energy)| Row {
            index: 0,
            position: 0,
            from,
            to,
            energy,
            co2eq: 0,
            kind,
            subject: 0,
        };
        groups.add_row(&if drawn_wh > 0 {
            row(1, (HOUSE, FLAT, drawn_wh))
        } else {
            row(0, (FLAT, HOUSE, -drawn_wh))
        });
        for delivery in deliveries {
            groups.add_row(&row(3, *delivery));
        }
        groups.end_epoch(0);

        let house = groups.get(HOUSE).expect("the house");
        [&house.bought_twice, &house.sold_twice].map(|epochs| !epochs.is_empty())
    }

    #[test]
    fn a_flats_energy_may_be_traded_once_by_it_and_its_house_together() {
        for (by_flat_wh, is_twice) in [(6, false), (7, true)] {
            let purchases = [
                (OUTSIDER, HOUSE, 4),
                (OUTSIDER, FLAT, by_flat_wh),
                (FLAT, OUTSIDER, 6),
            ];
            let sales = purchases.map(|(from, to, energy)| (to, from, energy));

            assert_eq!(judge(4, &purchases), [is_twice, false]);
            assert_eq!(judge(-4, &sales), [false, is_twice]);
        }
    }
}
