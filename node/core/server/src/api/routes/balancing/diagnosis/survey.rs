//! Finds the meters at and below the sides that a bill depends on, and plans what to observe of them.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use ledger::base::units::EPOCHS;
use ledger::{AssetId, Ledger};

use super::budget::{Budget, Exhausted};
use super::case::Case;
use super::sides::{Dependency, Sides};
use crate::api::reader::Part;
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

/// The maximum number of epochs of all examined meters together.
const MAX_WORK: usize = 16_000_000;
/// A meter counts as at least this many epochs, because it takes memory however short the period is.
const MIN_METER_WORK: usize = 512;

#[derive(Debug, thiserror::Error)]
#[error("a shorter period: this one has too many meter values for a diagnosis")]
pub(super) struct TooLarge;

/// An asset at or below a side.
pub(super) struct Meter {
    pub(super) number: u32,
    id: AssetId,
    /// Its id or, if the reader may not read it, the nearest one above it that may be named.
    pub(super) name: AssetId,
    /// The epochs in which it counts.
    pub(super) epochs: EpochSet,
    is_group: bool,
}

/// A meter that is checked, and why.
pub(super) struct Check<'a> {
    pub(super) meter: Meter,
    pub(super) side: &'a AssetId,
    /// A place among the case's PPAs.
    pub(super) deal: usize,
    /// Whether it should have values even if the window has none. A group or a reseller needn't.
    pub(super) is_expected: bool,
}

pub(super) struct Survey<'a> {
    /// The nearest come first. A meter can occur again for other epochs or another side.
    pub(super) checks: Vec<Check<'a>>,
    pub(super) observations: Observations,
    pub(super) is_partial: bool,
}

impl<'a> Survey<'a> {
    pub(super) fn plan(
        case: &Case<'a>,
        sides: &Sides<'a>,
        window: &Range<u64>,
    ) -> Result<Survey<'a>, TooLarge> {
        let mut survey = Survey {
            checks: Vec::new(),
            observations: Observations::new(case.ledger, window.clone()),
            is_partial: sides.is_partial,
        };
        if survey.observations.is_too_large(case.ledger) {
            return Err(TooLarge);
        }

        let max_meters = MAX_WORK / window.clone().count().max(MIN_METER_WORK);
        let mut budget = Budget(max_meters);
        for dependency in &sides.dependencies {
            if survey.add(case, sides, dependency, &mut budget).is_err() {
                survey.is_partial = true;
                break;
            }
        }

        // The asset's energy serves only the notes on dates, for which some of its meters will do.
        let period = EpochSet::from(case.period.clone());
        let (own, _) = descend(case, case.asset, period, &mut Budget(max_meters), |_, epochs| {
            epochs
        });
        for meter in own {
            survey.observations.watch_energy(meter.number, &meter.epochs);
        }

        survey.watch_caps(case);
        Ok(survey)
    }

    fn add(
        &mut self,
        case: &Case<'a>,
        sides: &Sides<'a>,
        dependency: &Dependency<'a>,
        budget: &mut Budget,
    ) -> Result<(), Exhausted> {
        let hidden_rivals = sides.hidden_rivals.get(dependency.side);
        let restrict = |below: &AssetId, epochs: EpochSet| {
            // A house may sell to the flats below it. Their gaps must not show as those of the house.
            if hidden_rivals.is_some_and(|rivals| rivals.contains(below)) {
                return EpochSet::default();
            }
            match sides.epochs.get(below) {
                Some(as_a_side) => epochs.without(as_a_side),
                None => epochs,
            }
        };
        let (meters, outcome) = descend(case, dependency.side, dependency.epochs.clone(), budget, restrict);

        let window = EpochSet::from(self.observations.window());
        for meter in meters {
            // Its other epochs help to recognise its directions and nights, but must not show through if they are private.
            if case.may_read(Part::Values, &meter.id) {
                self.observations.watch_meter(meter.number, &window);
            } else {
                self.observations.watch_meter(meter.number, &meter.epochs);
            }

            let needs_no_meter = meter.is_group || sides.resellers.contains(&meter.id);
            self.checks.push(Check {
                is_expected: case.ledger.has_reported(&meter.id) || !needs_no_meter,
                side: dependency.side,
                deal: dependency.deal,
                meter,
            });
        }
        outcome
    }

    fn watch_caps(&mut self, case: &Case<'_>) {
        // Resealing a capped pool moves its shares each time, so that is never advised.
        for deal in &case.deals {
            if deal.cap_has_room() == Some(true)
                && !deal.is_in_pool()
                && let Some(owner) = case.ledger.asset_number(&deal.terms.asset)
            {
                for version in deal.ppa.versions() {
                    self.observations.watch_cap(owner, &version.id);
                }
            }
        }
    }
}

/// Lists an asset and those below it, as far as the budget allows. `restrict` chooses among the epochs in which one is linked.
fn descend(
    case: &Case<'_>,
    top: &AssetId,
    epochs: EpochSet,
    budget: &mut Budget,
    restrict: impl Fn(&AssetId, EpochSet) -> EpochSet,
) -> (Vec<Meter>, Result<(), Exhausted>) {
    let mut meters = Vec::new();
    let mut seen = BTreeMap::<AssetId, EpochSet>::new();
    let mut open = VecDeque::from([(top.clone(), top.clone(), epochs)]);
    let mut outcome = budget.spend(1);
    while let Some((id, name, epochs)) = open.pop_front() {
        let Some(number) = case.ledger.asset_number(&id) else {
            continue;
        };

        let downstream = case.ledger.downstream(&id);
        let is_group = !downstream.is_empty();
        for below in downstream {
            // An asset has two upstreams, so it can be reached twice.
            let known = seen.entry(below.clone()).or_default();
            let linked = linked_epochs(case.ledger, &below, &id).intersection(&epochs);
            let new = restrict(&below, linked).without(known);
            if new.is_empty() {
                continue;
            }
            outcome = budget.spend(1);
            if outcome.is_err() {
                break;
            }

            known.include(&new);
            let shown = if case.may_read(Part::Values, &below) {
                &below
            } else {
                &name
            };
            open.push_back((below.clone(), shown.clone(), new));
        }

        meters.push(Meter {
            number,
            id,
            name,
            epochs,
            is_group,
        });
    }
    (meters, outcome)
}

/// The epochs in which an asset's balancing rule names this upstream.
fn linked_epochs(ledger: &Ledger, asset: &AssetId, upstream: &AssetId) -> EpochSet {
    let mut linked = Vec::new();
    let mut end = EPOCHS;
    for (start, rule) in ledger.rule_history(asset).into_iter().rev() {
        if rule.from.as_ref() == Some(upstream) || rule.to.as_ref() == Some(upstream) {
            linked.push(start..end);
        }
        end = start;
    }
    linked.into_iter().collect()
}
