//! What a diagnosis is about.

use std::collections::BTreeSet;
use std::ops::Range;

use ledger::model::contract::Record;
use ledger::query::listing::Listing;
use ledger::{AssetId, Ledger};

use super::active_ppa::ActivePpa;
use crate::api::reader::{Part, Reader};
use crate::archive::meter_history::Days;

pub(super) const DAY_MS: u64 = 86_400_000;

/// The ledger's time.
#[derive(Clone, Copy)]
pub(super) struct Time {
    pub(super) epoch_ms: u64,
    /// The first epoch that hasn't ended.
    pub(super) current_epoch: u64,
}

impl Time {
    /// The number of epochs in a day, at least 1.
    pub(super) fn epochs_per_day(self) -> u64 {
        (DAY_MS / self.epoch_ms).max(1)
    }

    pub(super) fn days_of(self, period: &Range<u64>) -> Days {
        Days::new(period.start, self.epochs_per_day())
    }
}

/// An asset, its PPAs and a period, as one reader sees them.
pub(super) struct Case<'a> {
    pub(super) ledger: &'a Ledger,
    /// All PPAs of the ledger.
    pub(super) ppas: &'a Listing<Record>,
    pub(super) reader: Reader,
    pub(super) asset: &'a AssetId,
    pub(super) period: Range<u64>,
    pub(super) time: Time,
    /// The asset's PPAs that are active in the period or later.
    pub(super) active_ppas: Vec<ActivePpa<'a>>,
}

impl<'a> Case<'a> {
    pub(super) fn new(
        ledger: &'a Ledger,
        ppas: &'a Listing<Record>,
        reader: Reader,
        asset: &'a AssetId,
        period: Range<u64>,
        time: Time,
    ) -> Case<'a> {
        let mut active_ppas = ActivePpa::involving(ppas, &BTreeSet::from([asset]));
        active_ppas.retain(|ppa| ppa.span().end > period.start);

        Case {
            ledger,
            ppas,
            reader,
            asset,
            period,
            time,
            active_ppas,
        }
    }

    /// The case that the same reader would get for another period.
    pub(super) fn for_period(&self, period: Range<u64>) -> Case<'a> {
        Case::new(self.ledger, self.ppas, self.reader, self.asset, period, self.time)
    }

    /// The epochs of the period that have ended.
    pub(super) fn ended(&self) -> Range<u64> {
        self.period.start..self.time.current_epoch.clamp(self.period.start, self.period.end)
    }

    pub(super) fn may_read(&self, part: Part, asset: &AssetId) -> bool {
        self.reader.reads(self.ledger, part, asset)
    }
}
