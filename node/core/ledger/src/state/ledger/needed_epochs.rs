//! Finds the archived epochs that entries need. They are loaded first, because applying an entry does no I/O.

use crate::base::units::{Epoch, Timestamp};
use crate::log::action::Action;
use crate::log::entry::{Body, Entry};
use crate::model::asset::AssetId;
use crate::state::ledger::Ledger;
use std::collections::{BTreeMap, BTreeSet};

/// What the earlier envelopes of a sequence may have done to the meters by the time a later one is applied.
#[derive(Default)]
struct EarlierReadings<'a> {
    /// The time of each meter's earliest reading, which is its baseline if the ledger has none.
    earliest: BTreeMap<&'a AssetId, Timestamp>,
    exchanged: BTreeSet<&'a AssetId>,
}

impl Ledger {
    /// The archived epochs that must be loaded before an entry is applied.
    pub fn needs(&self, entry: &Entry) -> BTreeSet<Epoch> {
        self.needs_of_all([entry])
    }

    /// The archived epochs that a sequence of consecutive entries needs.
    pub fn needs_of_all<'a>(&self, entries: impl IntoIterator<Item = &'a Entry>) -> BTreeSet<Epoch> {
        let mut needed = BTreeSet::new();
        // An empty archive has no epochs to load.
        if self.archive.epochs.is_empty() {
            return needed;
        }

        let mut earlier = EarlierReadings::default();
        let mut now = self.now;
        for entry in entries {
            now = now.max(entry.at);
            let Body::Envelopes { envelopes } = &entry.body else {
                continue;
            };
            for envelope in envelopes {
                let mut touched = self.needs_in_sequence(&envelope.action, now, &mut earlier);
                // Only an invalid signature is certain to be refused; other refusals depend on the state at
                // that point.
                if !touched.is_empty() && envelope.verify(self.cluster) {
                    needed.append(&mut touched);
                }
            }
        }

        // The entries also clear the books whose gate has come. Release 0.12.0 archived such epochs.
        let due = self.markets.gates.iter().take_while(|(gate, _, _)| *gate <= now);
        let due = due.map(|(_, _, epoch)| *epoch);
        needed.extend(due.filter(|epoch| self.archive.contains(*epoch)));
        needed
    }

    /// Like [`Ledger::needs_of`], for an action that is applied at the time `now` and after earlier ones.
    fn needs_in_sequence<'a>(
        &self,
        action: &'a Action,
        now: Timestamp,
        earlier: &mut EarlierReadings<'a>,
    ) -> BTreeSet<Epoch> {
        let mut touched = self.needs_of(action);
        match action {
            Action::ExchangeMeter { meter, .. } => {
                earlier.exchanged.insert(meter);
            }
            Action::UpdateReading {
                meter, time, reading, ..
            } => {
                // A lower reading is ignored, unless an exchange lowers the baseline first.
                let last = self.last_reading(meter);
                if earlier.exchanged.contains(meter) || last.is_none_or(|last| last.reading <= *reading) {
                    let time = time.unwrap_or(now);
                    let earliest = earlier.earliest.entry(meter).or_insert(time);
                    *earliest = time.min(*earliest);
                    let baseline = last.map_or(*earliest, |last| last.time);
                    touched.extend(self.archived_between(baseline, time));
                }
            }
            _ => {}
        }
        touched
    }

    /// The archived epochs between two timestamps.
    fn archived_between(&self, from: Timestamp, to: Timestamp) -> impl Iterator<Item = Epoch> {
        let epoch = |time: u64| Epoch::new(time.checked_div(self.epoch_ms()?)?).ok();
        // A reading exactly on a boundary books nothing in the epoch that starts there.
        let last = to.get().checked_sub(1).and_then(epoch);
        let range = epoch(from.get()).zip(last).filter(|(from, last)| from <= last);
        let epochs = range.map(|(from, to)| self.archive.epochs.range(from..=to));
        epochs.into_iter().flatten().map(|(epoch, ..)| epoch)
    }

    /// The archived epochs that an action touches.
    pub fn needs_of(&self, action: &Action) -> BTreeSet<Epoch> {
        let mut needed = BTreeSet::new();
        // An empty archive has no epochs to load.
        if !self.archive.epochs.is_empty() {
            self.add_needs(action, &mut needed, |epoch| self.archive.contains(epoch));
        }
        needed
    }

    /// Like [`Ledger::needs_of`], and also the epochs that are back in memory here, but that another node may
    /// have evicted again.
    pub fn needs_on_any_node(&self, action: &Action) -> BTreeSet<Epoch> {
        let may_be_evicted = |epoch: Epoch| {
            self.group_of(epoch).is_some() && self.epochs.get(&epoch).is_some_and(|book| book.is_closed())
        };

        let mut needed = BTreeSet::new();
        self.add_needs(action, &mut needed, |epoch| {
            self.archive.contains(epoch) || may_be_evicted(epoch)
        });
        needed
    }

    fn add_needs(&self, action: &Action, needed: &mut BTreeSet<Epoch>, is_in_files: impl Fn(Epoch) -> bool) {
        let mut touch = |epoch: Epoch| {
            if is_in_files(epoch) {
                needed.insert(epoch);
            }
        };
        match action {
            Action::SetTotals { totals } | Action::SetMarkedTotals { totals, .. } => {
                totals.iter().map(|total| total.epoch).for_each(touch)
            }
            Action::UpdateReading {
                meter, time, reading, ..
            } => {
                if let Some(last) = self.last_reading(meter).filter(|last| last.reading <= *reading) {
                    needed.extend(self.archived_between(last.time, time.unwrap_or(self.now)));
                }
            }
            Action::Settle { settlements } => {
                for settlement in settlements {
                    touch(settlement.epoch);
                    if let Some(epoch) = settlement
                        .autoseal
                        .and_then(|back| settlement.epoch.earlier(back))
                    {
                        touch(epoch);
                    }
                }
            }
            Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => touch(batch.epoch),
            Action::Seal { epoch, .. }
            | Action::Correct { epoch, .. }
            | Action::SealEpoch { epoch, .. }
            | Action::Approve { epoch, .. } => touch(*epoch),
            Action::SealEpochs { range } => range.epochs().for_each(touch),
            Action::SetOrders { lists } => {
                // Orders for current or past epochs are refused without loading those epochs.
                let epochs = lists.iter().map(|list| list.epoch);
                epochs.filter(|epoch| *epoch > self.epoch_now()).for_each(touch);
            }
            Action::UpsertAsset { .. }
            | Action::UpsertAssets { .. }
            | Action::AddContract { .. }
            | Action::AddContracts { .. }
            | Action::ChangeContract { .. }
            | Action::SetMeritOrder { .. }
            | Action::AddRoster { .. }
            | Action::SetAuditRule { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. }
            | Action::UpsertAssetFrom { .. }
            | Action::ChangeContractFrom { .. }
            | Action::SetMeritOrderFrom { .. }
            | Action::KnowRules { .. }
            | Action::ProposeContract { .. }
            | Action::ConfirmContract { .. }
            | Action::ReplaceContract { .. }
            | Action::Grant { .. }
            | Action::Revoke { .. }
            | Action::SetAdmins { .. }
            | Action::ReplaceKey { .. }
            | Action::SetSealPolicy { .. }
            | Action::SetLimits { .. }
            | Action::OpenMarket { .. }
            | Action::CloseMarket { .. }
            | Action::SuspendMembers { .. }
            | Action::AdmitMembers { .. }
            | Action::Withdraw { .. }
            | Action::Endorse { .. }
            | Action::SetMeterDirection { .. }
            | Action::ExchangeMeter { .. }
            | Action::AllowValues { .. }
            | Action::Record { .. }
            | Action::Cosign { .. }
            | Action::AdoptRules { .. } => {}
        }
    }
}
