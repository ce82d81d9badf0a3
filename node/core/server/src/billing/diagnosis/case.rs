//! What a diagnosis is about.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ledger::model::contract::Record;
use ledger::query::listing::Listing;
use ledger::{AssetId, Ledger, Timestamp};
use proofs::bill::{Period, Proof};

use super::active_ppa::ActivePpa;
use crate::archive::meter_history::Days;
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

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

/// What is to be diagnosed, and as of when.
pub(crate) struct Subject<'a> {
    pub(crate) asset: &'a AssetId,
    pub(crate) period: Range<u64>,
    /// The index of the last log entry whose meter values count.
    pub(crate) entry: u64,
    /// The first epoch that hasn't ended.
    pub(crate) current_epoch: u64,
    /// Without its proof, the diagnosis knows neither the period's fills nor its deliveries.
    pub(crate) proof: Option<&'a Proof>,
}

impl<'a> Subject<'a> {
    /// A period at the ledger's present state, without its proof.
    pub(crate) fn now(ledger: &Ledger, asset: &'a AssetId, period: &Period, now: Timestamp) -> Subject<'a> {
        Subject {
            asset,
            period: period.range(),
            entry: ledger.applied().unwrap_or(0),
            current_epoch: now.get() / epoch_ms(ledger),
            proof: None,
        }
    }
}

fn epoch_ms(ledger: &Ledger) -> u64 {
    ledger.epoch_ms().unwrap_or(1).max(1)
}

/// A subject with its PPAs.
pub(super) struct Case<'a> {
    pub(super) ledger: &'a Ledger,
    /// All PPAs of the ledger.
    pub(super) ppas: &'a Listing<Record>,
    pub(super) asset: &'a AssetId,
    pub(super) period: Range<u64>,
    entry: u64,
    pub(super) time: Time,
    pub(super) proof: Option<&'a Proof>,
    /// The epochs in which the asset traded in a market.
    pub(super) traded: EpochSet,
    /// If the asset is a market: those who traded in it, and when.
    pub(super) participants: BTreeMap<&'a AssetId, EpochSet>,
    /// The asset's PPAs that are active in the period or later.
    pub(super) active_ppas: Vec<ActivePpa<'a>>,
    /// Whether it has others, which ended before the period.
    pub(super) has_earlier_ppas: bool,
}

impl<'a> Case<'a> {
    pub(super) fn new(ledger: &'a Ledger, ppas: &'a Listing<Record>, subject: &Subject<'a>) -> Case<'a> {
        let period = subject.period.clone();
        let all = ActivePpa::involving(ppas, &BTreeSet::from([subject.asset]));
        let (active_ppas, earlier): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|ppa| ppa.span().end > period.start);

        let mut participants = BTreeMap::<_, EpochSet>::new();
        for (participant, epoch) in subject.proof.into_iter().flat_map(Proof::participants) {
            participants.entry(participant).or_default().push(epoch);
        }

        Case {
            participants,
            ledger,
            ppas,
            asset: subject.asset,
            entry: subject.entry,
            time: Time {
                epoch_ms: epoch_ms(ledger),
                // All clocks before the period, and all after it, must give the same findings.
                current_epoch: subject.current_epoch.clamp(period.start, period.end),
            },
            period,
            proof: subject.proof,
            traded: subject.proof.into_iter().flat_map(Proof::traded_epochs).collect(),
            active_ppas,
            has_earlier_ppas: !earlier.is_empty(),
        }
    }

    /// Whether it has a PPA or a fill, and so can have an amount.
    pub(super) fn has_trades(&self) -> bool {
        !self.active_ppas.is_empty() || !self.traded.is_empty() || !self.participants.is_empty()
    }

    /// The epochs of the period that have ended.
    pub(super) fn ended(&self) -> Range<u64> {
        self.period.start..self.time.current_epoch
    }

    /// Observations of these epochs, in which nothing is watched yet.
    pub(super) fn observations(&self, window: Range<u64>) -> Observations {
        Observations::new(self.ledger, self.entry, window, self.time.days_of(&self.period))
    }
}
