//! Collects what the diagnosis of a bill needs from each epoch: which meters have values, what capped
//! contracts delivered, and what groups traded.

mod groups;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::sync::Arc;

use ledger::base::canonical::Canonical as _;
use ledger::model::merit_order::Reason;
use ledger::model::seal::Seal;
use ledger::model::statement::MeterSide;
use ledger::state::archive::Row;
use ledger::{ContractId, Epoch, Label, Ledger};
use raft::AttachmentError;

use self::groups::Groups;
use super::cap_history::{CapHistories, CapHistory, Moment};
use super::content::Content;
use super::journals::MAX_BYTES;
use super::meter_history::{Booking, Days, MeterHistory, net_energy};
use super::meter_shape::MeterShape;
use super::pass::{ArchivedTables, EpochData, Wanted};
use super::{Archive, format};
use crate::base::epoch_set::EpochSet;

/// Once the histories take this many bytes, those that exceed their share are dropped. So they never take
/// more than twice as much.
const MAX_HISTORY_BYTES: usize = 16 << 20;

#[derive(Debug, Default)]
struct WatchedMeter {
    /// The epochs that go into its history.
    history_epochs: EpochSet,
    /// The epochs in which its energy is noted.
    energy_epochs: EpochSet,
    /// `None` if it isn't wanted, or has grown too large.
    history: Option<MeterHistory>,
    /// It covers the whole window. `None` if it isn't wanted.
    shape: Option<MeterShape>,
}

/// What the newest seals say about a contract with a lifetime cap.
#[derive(Debug, Default)]
pub(crate) struct CappedEpochs {
    pub(crate) delivered: EpochSet,
    /// The epochs whose seals found the cap used up.
    pub(crate) fulfilled: EpochSet,
}

/// A seal of a watched asset.
struct FoundSeal {
    asset: u32,
    moment: Moment,
    /// Only an owner's is read.
    content: Option<Arc<Seal>>,
}

/// What is watched in a range of epochs, and what was found. Assets are given by number.
#[derive(Debug)]
pub(crate) struct Observations {
    /// Meter values that a later log entry booked are ignored, as they are by the bill.
    entry: u64,
    days: Days,
    /// The window's epochs that have statements.
    booked: Vec<Epoch>,
    /// The epochs that must be read. The others are left out if their file is lost.
    required: Range<u64>,
    /// The epochs that were left out, by the name of that file.
    lost: BTreeMap<String, EpochSet>,
    meters: BTreeMap<u32, WatchedMeter>,
    history_bytes: usize,
    with_energy: EpochSet,
    owners: BTreeSet<u32>,
    capped: BTreeMap<ContractId, CappedEpochs>,
    /// The owners, and the witnesses of the caps' histories.
    sealed_assets: BTreeSet<u32>,
    cap_histories: CapHistories,
    pub(crate) groups: Groups,
}

impl Observations {
    pub(crate) fn new(ledger: &Ledger, entry: u64, window: Range<u64>, days: Days) -> Observations {
        Observations {
            booked: ledger
                .epochs()
                .filter(|epoch| window.contains(&epoch.get()))
                .collect(),
            required: window,
            lost: BTreeMap::new(),
            entry,
            days,
            meters: BTreeMap::new(),
            history_bytes: 0,
            with_energy: EpochSet::default(),
            owners: BTreeSet::new(),
            capped: BTreeMap::new(),
            sealed_assets: BTreeSet::new(),
            cap_histories: CapHistories::default(),
            groups: Groups::default(),
        }
    }

    /// Allows leaving out the other epochs if their file is lost.
    pub(crate) fn require_only(&mut self, epochs: Range<u64>) {
        self.required = epochs;
    }

    /// The epochs that were left out, by the name of their lost file.
    pub(crate) fn lost(&self) -> &BTreeMap<String, EpochSet> {
        &self.lost
    }

    pub(crate) fn watches_caps(&self) -> bool {
        !self.owners.is_empty()
    }

    pub(crate) fn watch_meter(&mut self, meter: u32, epochs: &EpochSet) {
        let watched = self.meters.entry(meter).or_default();
        watched.history_epochs.include(epochs);
        watched.history = Some(MeterHistory::default());
        watched.shape = Some(MeterShape::new(self.days));
    }

    pub(crate) fn watch_energy(&mut self, meter: u32, epochs: &EpochSet) {
        self.meters
            .entry(meter)
            .or_default()
            .energy_epochs
            .include(epochs);
    }

    pub(crate) fn watch_cap(&mut self, owner: u32, version: &ContractId) {
        self.owners.insert(owner);
        self.sealed_assets.insert(owner);
        self.capped.entry(version.clone()).or_default();
    }

    /// Unlike [`Observations::watch_cap`], this takes memory for each epoch.
    pub(crate) fn watch_cap_history(&mut self, owner: u32, versions: Vec<ContractId>, witnesses: Vec<u32>) {
        self.owners.insert(owner);
        self.sealed_assets.insert(owner);
        self.sealed_assets.extend(&witnesses);
        self.cap_histories.watch(versions, witnesses);
    }

    /// The number of the window's epochs that have statements.
    pub(crate) fn booked_epochs(&self) -> usize {
        self.booked.len()
    }

    /// Whether it would read more of the archive than a bill may.
    pub(crate) fn is_too_large(&self, ledger: &Ledger) -> bool {
        let sizes = self
            .booked
            .iter()
            .filter_map(|epoch| ledger.archived_bytes(*epoch));
        sizes.sum::<u64>() > MAX_BYTES
    }

    pub(crate) fn is_booked(&self, epoch: Epoch) -> bool {
        self.booked.binary_search(&epoch).is_ok()
    }

    /// A watched meter's history; `None` if it has too many labels or gaps.
    pub(crate) fn history(&self, meter: u32) -> Option<&MeterHistory> {
        self.meters.get(&meter)?.history.as_ref()
    }

    /// The course of a watched meter's energy.
    pub(crate) fn shape(&self, meter: u32) -> Option<&MeterShape> {
        self.meters.get(&meter)?.shape.as_ref()
    }

    /// The epochs in which a meter whose energy is watched has any.
    pub(crate) fn with_energy(&self) -> &EpochSet {
        &self.with_energy
    }

    /// Whether any meter's history had too many labels or gaps.
    pub(crate) fn has_dropped_history(&self) -> bool {
        let mut meters = self.meters.values();
        meters.any(|watched| watched.history.is_none() && !watched.history_epochs.is_empty())
    }

    /// `None` unless the contract's cap is watched.
    pub(crate) fn capped_epochs(&self, version: &ContractId) -> Option<&CappedEpochs> {
        self.capped.get(version)
    }

    /// `None` unless the history of the contract's cap is watched.
    pub(crate) fn cap_history(&self, version: &ContractId) -> Option<&CapHistory> {
        self.cap_histories.get(version)
    }

    /// Like [`Archive::observe`], from a ledger without an archive.
    pub(crate) fn add_all_resident(&mut self, ledger: &Ledger) {
        for epoch in self.booked.clone() {
            self.add_resident(ledger, epoch);
        }
    }

    fn add_resident(&mut self, ledger: &Ledger, epoch: Epoch) {
        let Some(book) = ledger.resident_epoch(epoch) else {
            return;
        };
        let mut bookings = Vec::new();
        for row in book.rows() {
            self.add_row(&mut bookings, &row, book.label(&row));
        }
        self.add_bookings(epoch.get(), bookings);

        let mut seals = Vec::new();
        for &asset in &self.sealed_assets {
            let Some(id) = ledger.asset_numbered(asset) else {
                continue;
            };
            for record in ledger.seals(id, epoch) {
                seals.push(FoundSeal {
                    asset,
                    moment: Moment {
                        block: record.index,
                        leaf: record.leaf,
                    },
                    content: self.owners.contains(&asset).then(|| Arc::clone(&record.seal)),
                });
            }
        }
        self.add_seals(epoch.get(), &seals);
    }

    fn add_archived(&mut self, epoch: Epoch, tables: &ArchivedTables) -> io::Result<()> {
        let mut bookings = Vec::new();
        if !self.meters.is_empty() {
            for statements in &tables.statements {
                for (row, label) in format::rows(&statements.open("statements", epoch)?)? {
                    self.add_row(&mut bookings, &row, label.as_ref());
                }
            }
        }
        self.add_bookings(epoch.get(), bookings);

        let mut found = Vec::new();
        for seals in &tables.seals {
            found.extend(self.archived_seals(epoch, seals)?);
        }
        self.add_seals(epoch.get(), &found);
        Ok(())
    }

    fn archived_seals(&self, epoch: Epoch, seals: &Content) -> io::Result<Vec<FoundSeal>> {
        let table = seals.open("seals", epoch)?;
        let contents = table.texts("content")?;
        let blocks = table.longs("block")?;
        let leaves = table.numbers("leaf")?;

        let mut found = Vec::new();
        for (row, &asset) in table.numbers("asset_number")?.iter().enumerate() {
            if !self.sealed_assets.contains(&asset) {
                continue;
            }

            let mut content = None;
            if self.owners.contains(&asset) {
                let seal = Seal::from_bytes(contents[row].data()).map_err(io::Error::other)?;
                content = Some(Arc::new(seal));
            }
            let moment = Moment {
                block: blocks[row].cast_unsigned(),
                leaf: leaves[row],
            };
            found.push(FoundSeal {
                asset,
                moment,
                content,
            });
        }
        Ok(found)
    }

    fn add_row(&mut self, bookings: &mut Vec<Booking>, row: &Row, label: Option<&Label>) {
        if row.index > self.entry {
            return;
        }
        self.groups.add_row(row);

        let (meter, drawn) = match row.meter() {
            Some(MeterSide::From) => (row.from, -row.energy),
            Some(MeterSide::To) => (row.to, row.energy),
            None => return,
        };

        if let Some(label) = label
            && self.meters.contains_key(&meter)
        {
            bookings.push(Booking {
                meter,
                order: bookings.len(),
                label: label.clone(),
                drawn,
            });
        }
    }

    fn add_bookings(&mut self, epoch: u64, mut bookings: Vec<Booking>) {
        self.groups.end_epoch(epoch);

        let share = MAX_HISTORY_BYTES / self.meters.len().max(1);
        bookings.sort_by_key(|booking| booking.meter);
        for own in bookings.chunk_by_mut(|one, other| one.meter == other.meter) {
            let Some(watched) = self.meters.get_mut(&own[0].meter) else {
                continue;
            };
            if watched.energy_epochs.contains(epoch) && net_energy(own) != 0 {
                self.with_energy.push(epoch);
            }

            // This comes first, because the history changes the order of the bookings.
            if let Some(shape) = &mut watched.shape {
                shape.add(epoch, own);
            }
            if let Some(history) = &mut watched.history
                && watched.history_epochs.contains(epoch)
            {
                self.history_bytes -= history.bytes();
                history.add(epoch, self.days, own);
                let bytes = history.bytes();
                if bytes > share && self.history_bytes + bytes > MAX_HISTORY_BYTES {
                    watched.history = None;
                } else {
                    self.history_bytes += bytes;
                }
            }
        }
    }

    /// Each asset's seals must come oldest first.
    fn add_seals(&mut self, epoch: u64, seals: &[FoundSeal]) {
        let newest = BTreeMap::from_iter(seals.iter().map(|seal| (seal.asset, seal.moment)));
        for found in seals {
            let Some(seal) = &found.content else {
                continue;
            };

            self.cap_histories.add_deliveries(seal, found.moment);
            if newest[&found.asset] == found.moment {
                self.add_newest_seal(seal);
            }
        }
        self.cap_histories.end_epoch(epoch, &newest);
    }

    fn add_newest_seal(&mut self, seal: &Seal) {
        let epoch = seal.epoch.get();
        for served in &seal.contracts {
            let Some(found) = self.capped.get_mut(&served.contract) else {
                continue;
            };
            match served.reason {
                Some(Reason::Fulfilled) => found.fulfilled.push(epoch),
                Some(_) => {}
                None => found.delivered.push(epoch),
            }
        }
    }
}

impl Archive {
    /// Adds all epochs of the window, except those that aren't required and whose file is lost.
    pub(crate) async fn observe(&self, observations: &mut Observations) -> Result<(), AttachmentError> {
        let mut remaining = VecDeque::from(observations.booked.clone());
        while let Err(error) = self.observe_remaining(observations, &mut remaining).await {
            let AttachmentError::Damaged {
                name, is_lost: true, ..
            } = &error
            else {
                return Err(error);
            };

            let lost = self.epochs_in_file(name, &remaining);
            if lost.is_empty() || !lost.within(observations.required.clone()).is_empty() {
                return Err(error);
            }
            remaining.retain(|epoch| !lost.contains(epoch.get()));
            observations.lost.insert(name.clone(), lost);
        }
        Ok(())
    }

    /// Those of these epochs that are archived in this file.
    fn epochs_in_file(&self, name: &str, epochs: &VecDeque<Epoch>) -> EpochSet {
        let ledger = self.view.read();
        let is_in_file = |epoch: &&Epoch| {
            let archived = ledger.archived_epoch(**epoch);
            archived.is_some_and(|(files, _)| files.iter().any(|file| file.name == name))
        };
        epochs
            .iter()
            .filter(is_in_file)
            .map(|epoch| epoch.get())
            .collect()
    }

    /// Removes each epoch from `remaining` once it is added.
    async fn observe_remaining(
        &self,
        observations: &mut Observations,
        remaining: &mut VecDeque<Epoch>,
    ) -> Result<(), AttachmentError> {
        let epochs = Vec::from(remaining.clone());
        let wanted = if observations.owners.is_empty() {
            Wanted::Statements
        } else {
            Wanted::StatementsAndSeals
        };

        self.pass(epochs, wanted, &mut |epoch, data| {
            match data {
                EpochData::Resident(ledger) => observations.add_resident(ledger, epoch),
                EpochData::Archived(tables) => observations.add_archived(epoch, tables)?,
            }
            remaining.pop_front();
            Ok(())
        })
        .await
    }
}
