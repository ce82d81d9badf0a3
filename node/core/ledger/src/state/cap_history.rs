//! The cap that a PPA had when each epoch was sealed. Comparing it with today's shows which epochs a
//! correction has outdated, without reading the archive.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_struct};
use crate::base::epoch_set::EpochSet;
use crate::base::shared::Shared;
use crate::base::units::{EPOCHS, Epoch};
use crate::model::contract::cap_use::CapUse;
use std::collections::BTreeMap;
use std::ops::Range;

/// The histories by PPA number.
pub(crate) type CapHistories = Shared<BTreeMap<u32, Shared<CapHistory>>>;

/// The most that a PPA may deliver in an epoch, or a smaller amount that would give the same result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EpochCap {
    pub(crate) energy_wh: i64,
    /// Whether a larger rest of the total changes nothing, as when this is all that the terms allow per epoch.
    pub(crate) is_enough: bool,
}

canonical_struct!(EpochCap { energy_wh, is_enough });

impl EpochCap {
    /// Lowers a cap of which the epoch can use at most `usable_wh`, so that it outlasts corrections of earlier
    /// epochs. A power of two is the same for many epochs, and half the cap is left for those corrections.
    pub(crate) fn with_leeway(self, usable_wh: i128) -> EpochCap {
        let Some(exponent) = (self.energy_wh / 2).checked_ilog2() else {
            return self;
        };

        let energy_wh = 1 << exponent;
        if self.is_enough || i128::from(energy_wh) < usable_wh {
            return self;
        }
        EpochCap {
            energy_wh,
            is_enough: true,
        }
    }

    /// The epochs to which the earlier bookings give this cap. What is left of the total never grows from one
    /// epoch to the next, so they are consecutive.
    fn epochs(self, total_wh: i128, cap_use: &CapUse) -> Range<u64> {
        let used_wh = total_wh - i128::from(self.energy_wh);
        let start = if self.is_enough {
            0
        } else {
            cap_use.first_after(used_wh)
        };
        let end = match self.energy_wh {
            0 => EPOCHS,
            _ => cap_use.first_after(used_wh + 1),
        };
        start..end
    }
}

/// Consecutive epochs with the same cap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Run {
    end: u64,
    cap: EpochCap,
}

canonical_struct!(Run { end, cap });

/// Runs by their first epoch. Most PPAs have three: the full cap, the rest of the total, and nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct CapHistory(BTreeMap<u64, Run>);

impl CapHistory {
    pub(crate) fn get(&self, epoch: Epoch) -> Option<EpochCap> {
        self.run_with(epoch.get()).map(|(_, run)| run.cap)
    }

    fn run_with(&self, epoch: u64) -> Option<(u64, Run)> {
        let (start, run) = self.0.range(..=epoch).next_back()?;
        (epoch < run.end).then_some((*start, *run))
    }

    /// Sets or removes an epoch's cap.
    pub(crate) fn set(&mut self, epoch: Epoch, cap: Option<EpochCap>) {
        let epoch = epoch.get();
        let next = epoch + 1;
        if let Some((start, run)) = self.run_with(epoch) {
            self.0.remove(&start);
            if start < epoch {
                self.0.insert(start, Run { end: epoch, ..run });
            }
            if next < run.end {
                self.0.insert(next, run);
            }
        }
        let Some(cap) = cap else { return };

        // Join the neighbours that have the same cap.
        let start = match epoch.checked_sub(1).and_then(|previous| self.run_with(previous)) {
            Some((start, run)) if run.cap == cap => start,
            _ => epoch,
        };
        let end = match self.0.get(&next).copied() {
            Some(run) if run.cap == cap => {
                self.0.remove(&next);
                run.end
            }
            _ => next,
        };
        self.0.insert(start, Run { end, cap });
    }

    /// The epochs that have a cap.
    pub(crate) fn epochs(&self) -> impl Iterator<Item = Range<u64>> {
        self.0.iter().map(|(start, run)| *start..run.end)
    }

    /// Adds the epochs of a range whose cap is no longer the recorded one.
    pub(crate) fn add_changed(
        &self,
        changed: &mut EpochSet,
        range: Range<u64>,
        total_wh: i128,
        cap_use: &CapUse,
    ) {
        let runs = self.0.range(..range.end).rev();
        for (start, run) in runs.take_while(|(_, run)| run.end > range.start) {
            let start = range.start.max(*start);
            let end = range.end.min(run.end);
            let unchanged = run.cap.epochs(total_wh, cap_use);
            changed.insert(start..end.min(unchanged.start));
            changed.insert(start.max(unchanged.end)..end);
        }
    }
}

impl Canonical for CapHistory {
    fn encode(&self, out: &mut Encoder) {
        self.0.encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let history = CapHistory(Canonical::decode(from)?);
        let edges = history.epochs().flat_map(|run| [run.start, run.end]);
        if !edges.chain([EPOCHS]).is_sorted() {
            return Err(DecodeError::Invalid {
                what: "caps by epoch",
            });
        }
        Ok(history)
    }
}
