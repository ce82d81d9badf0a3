//! Collects what the diagnosis of a bill needs from each epoch: which meters have values, and what capped contracts delivered.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;

use bytes::Bytes;
use ledger::base::canonical::Canonical as _;
use ledger::model::estimate::Estimates;
use ledger::model::merit_order::Reason;
use ledger::model::seal::Seal;
use ledger::model::statement::MeterSide;
use ledger::state::archive::Row;
use ledger::{ContractId, Epoch, Label, Ledger};
use raft::AttachmentError;

use super::journals::MOST_BYTES;
use super::pass::EpochData;
use super::{Archive, format};

/// A meter's value in one epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Metered {
    pub(crate) has_energy: bool,
    pub(crate) is_estimate: bool,
}

/// The sealed epochs in which a lifetime cap may have limited a contract.
#[derive(Debug, Default)]
struct CappedEpochs {
    fulfilled: Vec<Epoch>,
    /// A seal has no reason for a delivery that the cap only reduced.
    last_delivery: Option<Epoch>,
}

/// What is watched in a range of epochs, and what was found. Assets are given by number.
#[derive(Debug)]
#[doc(hidden)]
pub struct Observations {
    window: Range<u64>,
    /// The window's epochs that have statements.
    booked: Vec<Epoch>,
    meters: BTreeMap<u32, Vec<Option<Metered>>>,
    owners: BTreeSet<u32>,
    capped: BTreeMap<ContractId, CappedEpochs>,
}

/// The watched meters' net energy and estimates in one epoch.
type Sums = BTreeMap<u32, (i128, Estimates)>;

impl Observations {
    pub(crate) fn new(ledger: &Ledger, window: Range<u64>) -> Observations {
        Observations {
            booked: ledger
                .epochs()
                .filter(|epoch| window.contains(&epoch.get()))
                .collect(),
            window,
            meters: BTreeMap::new(),
            owners: BTreeSet::new(),
            capped: BTreeMap::new(),
        }
    }

    pub(crate) fn watch_meter(&mut self, meter: u32) {
        self.meters.insert(meter, vec![None; self.window.clone().count()]);
    }

    pub(crate) fn watch_cap(&mut self, owner: u32, version: &ContractId) {
        self.owners.insert(owner);
        self.capped.entry(version.clone()).or_default();
    }

    /// Whether it would read more of the archive than a bill may.
    pub(crate) fn is_too_large(&self, ledger: &Ledger) -> bool {
        let sizes = self
            .booked
            .iter()
            .filter_map(|epoch| ledger.archived_bytes(*epoch));
        sizes.sum::<u64>() > MOST_BYTES
    }

    pub(crate) fn is_booked(&self, epoch: Epoch) -> bool {
        self.booked.binary_search(&epoch).is_ok()
    }

    /// A watched meter's value for each epoch of the window.
    pub(crate) fn values(&self, meter: u32) -> &[Option<Metered>] {
        self.meters.get(&meter).map_or(&[], Vec::as_slice)
    }

    /// The epochs in which its cap may have limited a watched contract.
    pub(crate) fn capped_epochs(&self, version: &ContractId) -> Vec<Epoch> {
        let Some(found) = self.capped.get(version) else {
            return Vec::new();
        };
        found
            .last_delivery
            .iter()
            .chain(&found.fulfilled)
            .copied()
            .collect()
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
        let mut sums = Sums::new();
        for row in book.rows() {
            self.add_row(&mut sums, &row, book.label(&row));
        }
        self.add_sums(epoch, sums);

        let owners = self
            .owners
            .iter()
            .filter_map(|owner| ledger.asset_numbered(*owner));
        let newest = Vec::from_iter(owners.filter_map(|owner| ledger.seals(owner, epoch).last()));
        for record in newest {
            self.add_seal(&record.seal);
        }
    }

    fn add_archived(&mut self, epoch: Epoch, tables: &[Bytes]) -> io::Result<()> {
        let mut sums = Sums::new();
        let mut newest_seals = BTreeMap::new();
        for [statements, seals] in tables.as_chunks::<2>().0 {
            for (row, label) in format::rows(&format::open(statements, "statements", epoch)?)? {
                self.add_row(&mut sums, &row, label.as_ref());
            }
            if !self.owners.is_empty() {
                let table = format::open(seals, "seals", epoch)?;
                let seals = table
                    .numbers("asset_number")?
                    .into_iter()
                    .zip(table.texts("content")?);
                newest_seals.extend(seals.filter(|(asset, _)| self.owners.contains(asset)));
            }
        }

        self.add_sums(epoch, sums);
        for content in newest_seals.values() {
            self.add_seal(&Seal::from_bytes(content.data()).map_err(io::Error::other)?);
        }
        Ok(())
    }

    fn add_row(&self, sums: &mut Sums, row: &Row, label: Option<&Label>) {
        let (meter, drawn) = match row.meter() {
            Some(MeterSide::From) => (row.from, -row.energy),
            Some(MeterSide::To) => (row.to, row.energy),
            None => return,
        };
        if self.meters.contains_key(&meter) {
            let (sum, estimates) = sums.entry(meter).or_default();
            *sum += i128::from(drawn);
            estimates.add(label.map_or("", Label::as_str), drawn);
        }
    }

    fn add_sums(&mut self, epoch: Epoch, sums: Sums) {
        let place = (epoch.get() - self.window.start) as usize;
        for (meter, (sum, estimates)) in sums {
            if let Some(values) = self.meters.get_mut(&meter) {
                values[place] = Some(Metered {
                    has_energy: sum != 0,
                    is_estimate: estimates.any(),
                });
            }
        }
    }

    fn add_seal(&mut self, seal: &Seal) {
        for served in &seal.contracts {
            let Some(found) = self.capped.get_mut(&served.contract) else {
                continue;
            };
            match served.reason {
                Some(Reason::Fulfilled) => found.fulfilled.push(seal.epoch),
                None => found.last_delivery = Some(seal.epoch),
                Some(_) => {}
            }
        }
    }
}

impl Archive {
    /// Adds all epochs of the window.
    pub(crate) async fn observe(&self, observations: &mut Observations) -> Result<(), AttachmentError> {
        let epochs = observations.booked.clone();
        self.pass(epochs, &mut |epoch, data| {
            match data {
                EpochData::Resident(ledger) => observations.add_resident(ledger, epoch),
                EpochData::Archived(tables) => observations.add_archived(epoch, tables)?,
            }
            Ok(())
        })
        .await
    }
}
