//! A copy of the ledger that serves queries while the original seals a large epoch.

use crate::base::units::Epoch;
use crate::log::action::Action;
use crate::log::entry::{Body, Entry};
use crate::model::asset::AssetId;
use crate::state::allocation_cache::AllocationCache;
use crate::state::ledger::Ledger;

/// The number of assets from which a seal counts as large, because it takes tens of milliseconds.
const LARGE_SEAL: usize = 4096;
/// The maximum number of earlier seals per new seal for which a copy pays off. While it exists, sealing
/// duplicates them.
const COPIED_PER_SEAL: usize = 8;

impl Ledger {
    /// Copies the current state for queries. It shares the large tables with the original, which copies what
    /// it changes.
    ///
    /// The copy lacks the outcomes stored for retries, so it must not check envelopes, apply entries or be
    /// snapshotted.
    pub fn read_copy(&self) -> Ledger {
        Ledger {
            cluster: self.cluster,
            genesis: self.genesis.clone(),
            applied: self.applied,
            now: self.now,
            state: self.state,
            assets: self.assets.clone(),
            contracts: self.contracts.clone(),
            replacements: self.replacements.clone(),
            rosters: self.rosters.clone(),
            epochs: self.epochs.clone(),
            archive: self.archive.clone(),
            compact_since: self.compact_since,
            membership: self.membership.clone(),
            access: self.access.clone(),
            safeguards: self.safeguards.clone(),
            budgets: self.budgets.clone(),
            markets: self.markets.clone(),
            first_values: self.first_values.clone(),
            contract_sides: self.contract_sides.clone(),
            records: self.records.clone(),
            chain: self.chain.clone(),
            salts: self.salts.clone(),
            ppas_before_rules_6: self.ppas_before_rules_6,
            generations: self.generations.clone(),
            in_force: self.in_force.clone(),
            readings: self.readings.clone(),
            marked: self.marked.clone(),
            allocations: AllocationCache::default(),
            seal_progress: self.seal_progress.clone(),
            nonces: Default::default(),
            leaves: Default::default(),
            prepared: Default::default(),
        }
    }

    /// The number of assets, contracts, statements and orders that sealing an epoch in memory may have to
    /// visit.
    pub fn sealing_size(&self, epoch: Epoch) -> usize {
        let book = self.epochs.get(&epoch);
        let booked = book.map_or(0, |book| book.statements.len() + book.cleared_weight);
        self.assets.records().len() + self.contracts.firsts().len() + booked
    }

    /// Whether an entry is expected to seal for so long that readers should get a [`Ledger::read_copy`].
    pub fn is_large_seal(&self, entry: &Entry) -> bool {
        let Body::Envelopes { envelopes } = &entry.body else {
            return false;
        };

        let mut work = 0;
        let mut copied = 0;
        for envelope in envelopes {
            let under = match &envelope.action {
                Action::SealEpoch { under, .. } => under.as_ref(),
                _ => None,
            };
            for epoch in envelope.action.epochs_to_seal() {
                work += self.sealing_work(epoch, under);
                copied += self.epochs.get(&epoch).map_or(0, |book| book.sealed);
            }
        }
        work >= LARGE_SEAL.max(copied / COPIED_PER_SEAL)
    }

    /// The number of open journals or of contracts that sealing an epoch visits, whichever is larger.
    fn sealing_work(&self, epoch: Epoch, under: Option<&AssetId>) -> usize {
        let open = self.epochs.get(&epoch).map_or(0, |book| book.open.len());
        let sealed = match under.and_then(|top| self.assets.handle(top.as_str())) {
            Some(top) => open.min(self.subtree(top, epoch).len()),
            None => open,
        };

        // Without a cached allocation every contract is visited, even if nothing is open.
        if self.allocations.has_newest(epoch) {
            return sealed;
        }
        sealed.max(self.contracts.firsts().len())
    }
}
