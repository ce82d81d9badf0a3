//! An index of the non-firm contracts by either side. It is derived data, and is built only once a market
//! takes orders.

use crate::base::units::Epoch;
use crate::model::asset::Handle;
use crate::model::contract::Record;
use crate::model::contract::ppa::Contracts;
use std::collections::BTreeSet;

#[derive(Clone, Debug, Default)]
pub(crate) struct ContractSides {
    /// The number of contracts that were indexed. Their sides and delivery never change.
    indexed: usize,
    sides: BTreeSet<(Handle, u32)>,
}

impl ContractSides {
    /// The numbers of the PPAs that were added since the last update.
    fn missing<'a>(&self, contracts: &'a Contracts) -> impl Iterator<Item = u32> + use<'a> {
        let firsts = contracts.firsts();
        (self.indexed..firsts.len()).map(|age| *firsts.at(age))
    }

    pub(crate) fn update(&mut self, contracts: &Contracts) {
        for number in self.missing(contracts) {
            let record = contracts.get(number);
            if !record.is_firm() {
                self.sides.extend(record.sides().map(|side| (side, number)));
            }
            self.indexed += 1;
        }
    }

    /// An asset's non-firm contracts that are valid in an epoch, indexed or not.
    pub(crate) fn valid<'a>(
        &'a self,
        contracts: &'a Contracts,
        asset: Handle,
        epoch: Epoch,
    ) -> impl Iterator<Item = &'a Record> {
        self.sides
            .range((asset, 0)..=(asset, u32::MAX))
            .map(|(_, number)| *number)
            .chain(self.missing(contracts))
            .map(|number| contracts.get(number))
            .filter(move |record| {
                record.sides().contains(&asset) && !record.is_firm() && record.served_in(epoch)
            })
    }
}
