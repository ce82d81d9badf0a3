//! Lists the meters whose values are missing, estimated or cleared, each once.

use std::collections::BTreeMap;

use ledger::AssetId;

use super::gaps;
use super::survey::{Check, Survey};
use crate::base::epoch_set::EpochSet;

/// The epochs in which the meters under one name have a flaw.
pub(super) struct Flawed<'a> {
    pub(super) name: AssetId,
    pub(super) side: &'a AssetId,
    /// The place among the case's PPAs of the first one that it affects.
    pub(super) deal: usize,
    pub(super) epochs: EpochSet,
}

/// In each list, the nearest meter comes first.
#[derive(Default)]
pub(super) struct Flaws<'a> {
    pub(super) missing: Vec<Flawed<'a>>,
    pub(super) estimated: Vec<Flawed<'a>>,
    pub(super) cleared: Vec<Flawed<'a>>,
    /// Whether some meters weren't examined.
    pub(super) is_partial: bool,
}

impl<'a> Flaws<'a> {
    /// `current` is the first epoch that hasn't ended.
    pub(super) fn of(survey: &Survey<'a>, epoch_ms: u64, current: u64) -> Flaws<'a> {
        // A gap that spans two PPAs must be judged as a whole, or its parts could pass as nights.
        let mut needed = BTreeMap::<u32, EpochSet>::new();
        for Check { meter, .. } in &survey.checks {
            needed
                .entry(meter.number)
                .or_default()
                .include(&meter.epochs.within(0..current));
        }

        let mut missing = Vec::new();
        let mut estimated = Vec::new();
        let mut cleared = Vec::new();
        let mut is_partial = survey.is_partial;
        for check in &survey.checks {
            let Some(history) = survey.observations.history(check.meter.number) else {
                is_partial = true;
                continue;
            };

            if check.is_expected || !history.labels.is_empty() {
                let gaps = gaps::missing(history, &needed[&check.meter.number], epoch_ms);
                missing.extend(Flawed::of(check, &gaps));
            }
            estimated.extend(Flawed::of(check, &history.estimated));
            cleared.extend(Flawed::of(check, &history.cleared));
        }

        Flaws {
            missing: merged(missing),
            estimated: merged(estimated),
            cleared: merged(cleared),
            is_partial,
        }
    }

    /// Keeps only the gaps that a look at more days has found too.
    pub(super) fn confirm_missing(&mut self, wider: &Flaws<'_>) {
        if wider.is_partial {
            return;
        }

        let confirmed =
            BTreeMap::from_iter(wider.missing.iter().map(|flawed| (&flawed.name, &flawed.epochs)));
        for flawed in &mut self.missing {
            let common = confirmed
                .get(&flawed.name)
                .map(|epochs| epochs.intersection(&flawed.epochs));
            flawed.epochs = common.unwrap_or_default();
        }
        self.missing.retain(|flawed| !flawed.epochs.is_empty());
    }
}

impl<'a> Flawed<'a> {
    fn of(check: &Check<'a>, epochs: &EpochSet) -> Option<Flawed<'a>> {
        let epochs = check.meter.epochs.intersection(epochs);
        (!epochs.is_empty()).then(|| Flawed {
            name: check.meter.name.clone(),
            side: check.side,
            deal: check.deal,
            epochs,
        })
    }
}

/// Adds the epochs of a repeated name to its first item.
fn merged(all: Vec<Flawed<'_>>) -> Vec<Flawed<'_>> {
    let mut places = BTreeMap::new();
    let mut merged = Vec::<Flawed<'_>>::new();
    for flawed in all {
        let place = *places.entry(flawed.name.clone()).or_insert(merged.len());
        match merged.get_mut(place) {
            Some(first) => first.epochs.include(&flawed.epochs),
            None => merged.push(flawed),
        }
    }
    merged
}
