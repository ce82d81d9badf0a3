//! Lists the meters whose values are missing, cleared or estimated.

use std::collections::{BTreeMap, BTreeSet};

use super::case::Case;
use super::found::{Finding, Flaw, Found};
use super::gaps::{self, Gaps};
use super::sides::Sides;
use super::survey::{Check, Survey};
use crate::archive::meter_history::MeterHistory;
use crate::base::epoch_set::EpochSet;

/// The nearest meter comes first.
pub(super) fn of(case: &Case<'_>, sides: &Sides<'_>, survey: &Survey) -> Vec<Found> {
    // A gap that spans two PPAs must be judged as a whole, or its parts could pass as nights.
    let mut needed = BTreeMap::<u32, EpochSet>::new();
    for Check { meter, .. } in &survey.checks {
        needed
            .entry(meter.number)
            .or_default()
            .include(&meter.epochs.within(case.ended()));
    }

    let mut found = Vec::new();
    let mut is_partial = survey.is_partial;
    for Check {
        meter,
        stop,
        is_expected,
    } in &survey.checks
    {
        let observations = &survey.observations;
        let Some((history, shape)) = observations
            .history(meter.number)
            .zip(observations.shape(meter.number))
        else {
            is_partial = true;
            continue;
        };
        let mut add = |flaw, gaps: Gaps<'_>| {
            let epochs = meter.epochs.intersection(&gaps.epochs);
            if epochs.is_empty() {
                return;
            }
            let finding = Finding::Values {
                flaw,
                meter: meter.id.clone(),
                labels: gaps.labels.into_iter().cloned().collect(),
                epochs,
            };
            found.push(sides.found_at(case, *stop, finding));
        };

        if *is_expected || !history.labels.is_empty() {
            match gaps::missing(history, shape, &needed[&meter.number], &case.period, case.time) {
                Ok(gaps) => add(Flaw::Missing, gaps),
                Err(gaps::TooManyLabels) => is_partial = true,
            }
        }

        let cleared = cleared_within(history, &meter.epochs);
        let spread = shape.spread();
        let estimated = history.estimated.without(&cleared.epochs).without(&spread);
        let is_on_bill = meter.depth <= 1 && sides.side_at(*stop) == case.asset;
        add(Flaw::Cleared, cleared);
        add(Flaw::Spread, whole_meter(spread));
        add(Flaw::Estimated { is_on_bill }, whole_meter(estimated));
    }

    if is_partial {
        found.push(Found::own(None, Finding::Unchecked));
    }
    found
}

fn whole_meter(epochs: EpochSet) -> Gaps<'static> {
    Gaps {
        epochs,
        labels: BTreeSet::new(),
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
