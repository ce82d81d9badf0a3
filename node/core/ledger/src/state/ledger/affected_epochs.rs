//! Determines which epochs need a dry run after a change of terms, without reading the archive. No outcome
//! depends on this.
//!
//! Assets that contracts and upstreams connect, other than through the root, form a component, and components
//! are allocated independently. Energy enters one only through a meter's value or a firm contract; a market
//! delivers only what these back. So if the changed components have neither a statement nor a firm contract
//! in an epoch, they book nothing there under the old terms or the new.
//!
//! Looking at a contract's two sides isn't enough: even one that delivers nothing can change the parts of a
//! pool or the order of turns.

use crate::base::epoch_set::{EpochSet, only};
use crate::base::units::{EPOCHS, Epoch};
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::state::ledger::Ledger;
use crate::state::seal_progress::Changes;

/// The maximum numbers of contracts, of passes over them, and of assets to look up in each epoch. They bound
/// the work of an entry.
const MAX_CONTRACTS: usize = 10_000;
const MAX_PASSES: usize = 8;
const MAX_BOOKED: usize = 64;

/// Where some components may have energy.
#[derive(Default)]
struct Activity {
    /// Their assets that have a statement in any epoch.
    booked: Vec<Handle>,
    /// The epochs in which one of their firm contracts is served.
    firm: EpochSet,
}

impl Ledger {
    /// Forgets that epochs need no seal, unless the current entry's changes can't affect them. A batch thus
    /// costs one search.
    pub(crate) fn doubt_affected_epochs(&mut self) {
        let Changes { epochs, assets } = std::mem::take(&mut self.seal_progress.changes);
        if epochs.is_empty() {
            return;
        }
        let affected = match self.activity_around(assets) {
            Some(activity) => self.active_epochs(&activity, epochs),
            None => epochs,
        };
        self.seal_progress.unaffected.subtract(&affected);
        self.seal_progress.checked.subtract(&affected);
    }

    /// Searches the components of these assets, by the rules and contracts of all epochs. `None` if that is
    /// too much work.
    fn activity_around(&self, mut to_visit: Vec<Handle>) -> Option<Activity> {
        let mut activity = Activity::default();
        let mut is_member = vec![false; self.assets.records().len()];
        for _ in 0..MAX_PASSES {
            // Follow the rules, upwards and downwards.
            while let Some(asset) = to_visit.pop() {
                if asset == ROOT_HANDLE || std::mem::replace(&mut is_member[asset as usize], true) {
                    continue;
                }
                if self.assets.links(asset).booked().is_some() {
                    activity.booked.push(asset);
                }
                if activity.booked.len() > MAX_BOOKED {
                    return None;
                }

                let rules = self.assets.links_within(asset, (0, EPOCHS));
                to_visit.extend(rules.into_iter().flat_map(|(links, _)| links.upstreams()));
                to_visit.extend(&self.assets.get(asset).downstream);
            }

            // Follow the contracts that lead to further assets.
            for (seen, record) in self.contracts.ppas().enumerate() {
                if seen == MAX_CONTRACTS {
                    return None;
                }
                match record.sides().map(|side| is_member[side as usize]) {
                    [true, false] | [false, true] => to_visit.extend(record.sides()),
                    [true, true] if record.is_firm() => {
                        record
                            .served_within(0..EPOCHS)
                            .for_each(|served| activity.firm.insert(served));
                    }
                    _ => {}
                }
            }

            if to_visit.is_empty() {
                return Some(activity);
            }
        }
        None
    }

    /// Those of the epochs in which the components have a firm contract or a statement.
    fn active_epochs(&self, activity: &Activity, epochs: EpochSet) -> EpochSet {
        let mut active = EpochSet::default();
        epochs
            .ranges()
            .for_each(|range| active.add(&activity.firm.part(range)));
        if !activity.booked.is_empty() {
            let is_booked = |epoch: &Epoch| self.has_journal(&activity.booked, *epoch);
            epochs
                .into_epochs()
                .filter(is_booked)
                .for_each(|epoch| active.insert(only(epoch)));
        }
        active
    }
}
