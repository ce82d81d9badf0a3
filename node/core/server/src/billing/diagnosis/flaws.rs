//! Lists the meters whose values are missing, estimated or cleared, each once.

use std::collections::{BTreeMap, BTreeSet};

use ledger::{AssetId, Label};

use super::case::Time;
use super::gaps::{self, Gaps};
use super::survey::{Check, Survey};
use crate::archive::meter_history::MeterHistory;
use crate::base::epoch_set::EpochSet;

/// The epochs in which the meters under one name have a flaw.
pub(super) struct Flawed<'a> {
    pub(super) name: AssetId,
    pub(super) side: &'a AssetId,
    /// The place among the case's PPAs of the first one that it affects.
    pub(super) ppa_place: usize,
    pub(super) epochs: EpochSet,
    /// The registers that have it, unless that is all of them or the reader may not see them.
    pub(super) labels: BTreeSet<Label>,
}

/// In each list, the nearest meter comes first.
#[derive(Default)]
pub(super) struct Flaws<'a> {
    pub(super) missing: Vec<Flawed<'a>>,
    pub(super) estimated: Vec<Flawed<'a>>,
    pub(super) cleared: Vec<Flawed<'a>>,
    /// Whether some meters weren't examined.
    pub(super) is_partial: bool,
    /// Whether the days before the period weren't examined.
    pub(super) lacks_look_back: bool,
}

impl<'a> Flaws<'a> {
    pub(super) fn of(survey: &Survey<'a>, time: Time) -> Flaws<'a> {
        // A gap that spans two PPAs must be judged as a whole, or its parts could pass as nights.
        let mut needed = BTreeMap::<u32, EpochSet>::new();
        for Check { meter, .. } in &survey.checks {
            needed
                .entry(meter.number)
                .or_default()
                .include(&meter.epochs.within(0..time.current_epoch));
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
                match gaps::missing(history, &needed[&check.meter.number], &survey.period, time) {
                    Ok(gaps) => missing.extend(Flawed::of(check, &gaps.epochs, &gaps.labels)),
                    Err(gaps::TooManyLabels) => is_partial = true,
                }
            }
            estimated.extend(Flawed::of(check, &history.estimated, &BTreeSet::new()));

            let gaps = cleared_within(history, &check.meter.epochs);
            cleared.extend(Flawed::of(check, &gaps.epochs, &gaps.labels));
        }

        Flaws {
            missing: merged(missing),
            estimated: merged(estimated),
            cleared: merged(cleared),
            is_partial,
            lacks_look_back: survey.lacks_look_back,
        }
    }

    /// Keeps only the gaps that a look at more days has found too.
    pub(super) fn confirm_missing(&mut self, wider: &Flaws<'_>) {
        if wider.is_partial || wider.lacks_look_back {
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
    fn of(check: &Check<'a>, epochs: &EpochSet, labels: &BTreeSet<&Label>) -> Option<Flawed<'a>> {
        let epochs = check.meter.epochs.intersection(epochs);
        if epochs.is_empty() {
            return None;
        }

        // A label can reveal a partner's direction or tariff.
        let mut shown = BTreeSet::new();
        if check.meter.is_readable {
            shown.extend(labels.iter().copied().cloned());
        }
        Some(Flawed {
            name: check.meter.name.clone(),
            side: check.side,
            ppa_place: check.ppa_place,
            epochs,
            labels: shown,
        })
    }
}

fn cleared_within<'a>(history: &'a MeterHistory, epochs: &EpochSet) -> Gaps<'a> {
    let mut gaps = Gaps::default();
    for (label, series) in &history.labels {
        let cleared = series.cleared.intersection(epochs);
        if !cleared.is_empty() {
            gaps.epochs.include(&cleared);
            gaps.labels.insert(label);
        }
    }
    gaps
}

/// Adds the epochs of a repeated name to its first item.
fn merged(all: Vec<Flawed<'_>>) -> Vec<Flawed<'_>> {
    let mut places = BTreeMap::new();
    let mut merged = Vec::<Flawed<'_>>::new();
    for flawed in all {
        let place = *places.entry(flawed.name.clone()).or_insert(merged.len());
        match merged.get_mut(place) {
            Some(first) => {
                first.epochs.include(&flawed.epochs);
                first.labels.extend(flawed.labels);
            }
            None => merged.push(flawed),
        }
    }
    merged
}
