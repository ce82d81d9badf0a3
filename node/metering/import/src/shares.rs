//! Keeps a meter's billed energy equal to its register's advance.
//!
//! The energy between two readings is spread over their epochs, so an epoch's *share* may really have flowed
//! in its neighbours. The rule is that an import which replaces only a part of a run of shares must keep that
//! part's sum. Otherwise the remaining shares would repeat or lack the difference.
//!
//! Shares are the totals with a gap mark, and all totals of `metering.updateReading`, because the ledger
//! doesn't keep its readings' times.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use ledger::model::estimate::gap_mark;

use crate::change::Change;
use crate::conflicts::Conflicts;
use crate::registers::{flow_of, is_their_label};
use crate::stored::{Stored, Total};
use crate::window::{Entry, Window};

/// The watt-hours by which rounding the files' values can change a sum.
const ROUNDING: u128 = 1;

/// The shares that an import replaces.
pub struct Shares<'a> {
    conflicts: &'a Conflicts,
    /// Whether the totals of `metering.updateReading` count.
    includes_readings: bool,
    /// By meter and the sign of the energy, in order of epochs.
    parts: BTreeMap<(Arc<str>, i64), Vec<Part>>,
}

/// What registers have booked for one meter, epoch and direction.
struct Share {
    /// Watt-hours. It is 0 if the share has no energy, in which case its direction is unknown.
    energy: i128,
    /// Whether it has been set to 0 since, for example by an import that was interrupted.
    is_cleared: bool,
    has_gap_mark: bool,
}

/// Consecutive epochs whose shares the files replace.
#[derive(Default)]
struct Part {
    first: u64,
    last: u64,
    /// The watt-hours of the shares.
    energy: i128,
    /// The watt-hours by which the files exceed them.
    excess: i128,
    is_changed: bool,
}

/// Consecutive shares that the files replace with another sum.
pub struct PartialChange {
    /// Their meter.
    pub meter: Arc<str>,
    /// Their epochs.
    pub epochs: Range<u64>,
    /// The watt-hours by which the files exceed them.
    pub excess_wh: i128,
    sign: i64,
    energy_wh: i128,
}

/// What lies next to a [`PartialChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Adjoining {
    /// No share.
    Nothing,
    /// A marked share.
    Share,
    /// A total under a label of readings, which other clients use too.
    ShareIfMeterHasReadings,
}

impl<'a> Shares<'a> {
    /// `includes_readings` says whether the totals of `metering.updateReading` count.
    pub fn new(conflicts: &'a Conflicts, includes_readings: bool) -> Self {
        Shares {
            conflicts,
            includes_readings,
            parts: BTreeMap::new(),
        }
    }

    /// Records the planned changes of one meter and epoch. Epochs must come in order.
    pub fn add(&mut self, window: &Window, cell: &[Entry], stored: &Stored, changes: &[Change<'_>]) {
        let Entry { meter, epoch, .. } = cell[0];
        for sign in [1, -1] {
            let Some(share) = self.share(stored, sign) else {
                continue;
            };
            let added: i128 = changes
                .iter()
                .filter(|change| !self.is_kept(change.label(window)))
                .map(|change| directed(change.drawn(), sign) - directed(change.old, sign))
                .sum();
            let confirms = |entry: &Entry| {
                flow_of(window.channel(entry), entry.drawn).is_some_and(|flow| flow.includes(sign < 0))
                    && (!entry.estimated || stored.estimates.any())
            };
            if added == 0 && !cell.iter().any(confirms) {
                continue;
            }
            let mut excess = added;
            if share.is_cleared {
                let successors = stored.totals.iter().filter(|total| !self.is_kept(&total.label));
                excess += successors.map(|total| directed(total.drawn, sign)).sum::<i128>() - share.energy;
            }
            let parts = self
                .parts
                .entry((Arc::clone(&window.meters[meter]), sign))
                .or_default();
            let before = parts.pop_if(|part| part.last + 1 == epoch).unwrap_or(Part {
                first: epoch,
                ..Part::default()
            });
            parts.push(Part {
                first: before.first,
                last: epoch,
                energy: before.energy + share.energy,
                excess: before.excess + excess,
                is_changed: before.is_changed || added != 0,
            });
        }
    }

    /// The parts whose sum the import changes. It must not if one [adjoins](Self::adjoining) another share.
    pub fn partial_changes(&self) -> Vec<PartialChange> {
        let mut changes = Vec::new();
        for ((meter, sign), parts) in &self.parts {
            let changed = parts
                .iter()
                .filter(|part| part.is_changed && part.excess.unsigned_abs() > ROUNDING);
            changes.extend(changed.map(|part| PartialChange {
                meter: Arc::clone(meter),
                epochs: part.first..part.last + 1,
                excess_wh: part.excess,
                sign: *sign,
                energy_wh: part.energy,
            }));
        }
        changes
    }

    /// Whether the epoch before or after a part, which has these totals, continues its run of shares.
    pub fn adjoining(&self, change: &PartialChange, neighbour: &Stored) -> Adjoining {
        match self.share(neighbour, change.sign) {
            Some(share) if change.energy_wh + share.energy <= 0 => Adjoining::Nothing,
            Some(share) if share.has_gap_mark => Adjoining::Share,
            Some(_) => Adjoining::ShareIfMeterHasReadings,
            None => Adjoining::Nothing,
        }
    }

    /// The share that an epoch has or once had, unless it has the other direction.
    fn share(&self, stored: &Stored, sign: i64) -> Option<Share> {
        let has_gap_mark = !stored.gap_marks.is_empty();
        let is_share = |total: &&Total| {
            if is_their_label(&total.label) {
                self.includes_readings
            } else {
                has_gap_mark && stored.gap_marks.contains(&gap_mark(&total.label, true))
            }
        };
        let mut totals: Vec<&Total> = stored.totals.iter().filter(is_share).collect();
        // Where another source came first, a forwarder books only a mark.
        let is_only_marked = has_gap_mark && totals.is_empty();
        totals.retain(|total| total.last_energy().signum() != -sign && !self.is_kept(&total.label));
        let energy: i128 = totals
            .iter()
            .map(|total| directed(total.last_energy(), sign))
            .sum();
        (is_only_marked || !totals.is_empty()).then(|| Share {
            energy,
            is_cleared: energy > 0
                && totals
                    .iter()
                    .all(|total| total.drawn == 0 && !stored.estimates.has(&total.label)),
            has_gap_mark,
        })
    }

    fn is_kept(&self, label: &str) -> bool {
        self.conflicts.keep_label.iter().any(|kept| kept == label)
    }
}

/// The watt-hours of a value if it has this sign, and otherwise 0.
fn directed(drawn: i64, sign: i64) -> i128 {
    (i128::from(drawn) * i128::from(sign)).max(0)
}
