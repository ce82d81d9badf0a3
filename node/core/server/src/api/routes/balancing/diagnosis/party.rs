//! The meters at and below one side of a PPA, and what their values lack.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ledger::{AssetId, Ledger};

use super::gaps::{self, Report};
use crate::archive::observations::Observations;

/// The maximum work of a diagnosis: the epochs of all watched meters, and the pairs of competing PPAs.
const MAX_WORK: usize = 16_000_000;

#[derive(Debug, thiserror::Error)]
#[error("a shorter period: this one has too many meter values or PPAs for a diagnosis")]
pub(super) struct TooLarge;

/// Bounds the time and the memory of a diagnosis.
#[derive(Default)]
pub(super) struct Budget {
    spent: usize,
}

impl Budget {
    pub(super) fn spend(&mut self, work: usize) -> Result<(), TooLarge> {
        self.spent += work;
        if self.spent > MAX_WORK {
            return Err(TooLarge);
        }
        Ok(())
    }
}

/// An asset whose values are to be examined.
pub(super) struct Subject<'a> {
    pub(super) asset: &'a AssetId,
    /// For each epoch of the window, whether its values count.
    pub(super) counts: Vec<bool>,
    /// Assets that may lie below it, but compete for its energy instead of adding to it.
    pub(super) excluded: BTreeSet<&'a AssetId>,
    /// It both buys and sells, and so needs no meter.
    pub(super) is_trader: bool,
}

struct Meter {
    counts: Vec<bool>,
    /// Whether it should have values even if the window has none. A group or a trader needn't.
    is_expected: bool,
}

pub(super) struct Party {
    first: u64,
    /// By asset number.
    meters: BTreeMap<u32, Meter>,
    /// Whether any of them has ever had a value.
    pub(super) has_reported: bool,
}

/// The epochs in which any of a party's meters has no value, or an estimate.
#[derive(Default)]
pub(super) struct Flaws {
    pub(super) missing: BTreeSet<u64>,
    pub(super) estimated: BTreeSet<u64>,
}

impl Party {
    /// Finds the assets below the subject, each with the epochs in which it is there.
    pub(super) fn of(
        ledger: &Ledger,
        subject: Subject<'_>,
        window: &Range<u64>,
        budget: &mut Budget,
    ) -> Result<Party, TooLarge> {
        let mut party = Party {
            first: window.start,
            meters: BTreeMap::new(),
            has_reported: false,
        };
        let mut open = vec![(subject.asset.clone(), subject.counts)];
        while let Some((asset, counts)) = open.pop() {
            let Some(number) = ledger.asset_number(&asset) else {
                continue;
            };
            let downstream = ledger.downstream(&asset);
            let has_reported = ledger.has_reported(&asset);
            let is_trader = subject.is_trader && asset == *subject.asset;
            party.has_reported |= has_reported;
            let meter = party.meters.entry(number).or_insert_with(|| Meter {
                counts: vec![false; counts.len()],
                is_expected: has_reported || (downstream.is_empty() && !is_trader),
            });

            // An asset has two upstreams, so it can be reached twice.
            if !include(&mut meter.counts, &counts) {
                continue;
            }
            for below in downstream {
                if !subject.excluded.contains(&below) {
                    budget.spend(counts.len())?;
                    let linked = while_linked(ledger, &below, &asset, window, &counts);
                    open.push((below, linked));
                }
            }
        }
        Ok(party)
    }

    pub(super) fn watch(&self, observations: &mut Observations) {
        for number in self.meters.keys() {
            observations.watch_meter(*number);
        }
    }

    pub(super) fn epochs_with_energy(&self, observations: &Observations) -> BTreeSet<u64> {
        let mut epochs = BTreeSet::new();
        for (number, meter) in &self.meters {
            for (place, value) in observations.values(*number).iter().enumerate() {
                if meter.counts[place] && value.is_some_and(|value| value.has_energy) {
                    epochs.insert(self.first + place as u64);
                }
            }
        }
        epochs
    }

    pub(super) fn flaws(&self, observations: &Observations, epoch_ms: u64) -> Flaws {
        let mut flaws = Flaws::default();
        for (number, meter) in &self.meters {
            let mut reports = vec![Report::Irrelevant; meter.counts.len()];
            for (place, value) in observations.values(*number).iter().enumerate() {
                if !meter.counts[place] {
                    continue;
                }
                reports[place] = if value.is_some() {
                    Report::Present
                } else {
                    Report::Absent
                };
                if value.is_some_and(|value| value.is_estimate) {
                    flaws.estimated.insert(self.first + place as u64);
                }
            }

            if meter.is_expected || reports.contains(&Report::Present) {
                let places = gaps::without_nights(&reports, epoch_ms);
                flaws
                    .missing
                    .extend(places.into_iter().map(|place| self.first + place as u64));
            }
        }
        flaws
    }
}

/// Adds epochs to a set of them, and returns whether it grew.
fn include(known: &mut [bool], more: &[bool]) -> bool {
    let mut has_grown = false;
    for (known, more) in known.iter_mut().zip(more) {
        has_grown |= *more && !*known;
        *known |= *more;
    }
    has_grown
}

/// Restricts `counts` to the epochs in which an asset's balancing rule names this upstream.
fn while_linked(
    ledger: &Ledger,
    asset: &AssetId,
    upstream: &AssetId,
    window: &Range<u64>,
    counts: &[bool],
) -> Vec<bool> {
    let mut linked = counts.to_vec();
    let mut end = counts.len();
    for (first, rule) in ledger.rule_history(asset).into_iter().rev() {
        let start = (first.clamp(window.start, window.end) - window.start) as usize;
        if rule.from.as_ref() != Some(upstream) && rule.to.as_ref() != Some(upstream) {
            linked[start..end].fill(false);
        }
        end = start;
    }
    linked
}
