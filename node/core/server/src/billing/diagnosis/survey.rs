//! Finds the meters at and below the sides that a bill depends on, and plans what to observe of them.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use ledger::base::units::EPOCHS;
use ledger::{AssetId, Ledger};

use super::budget::{Budget, Exhausted};
use super::caps;
use super::case::Case;
use super::sides::{Sides, StopId};
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

/// The maximum number of epochs of all examined meters together.
const MAX_WORK: usize = 16_000_000;
/// A meter counts as at least this many epochs, because it takes memory however short the period is.
const MIN_METER_WORK: usize = 512;
/// The number of days on each side of a period that show a meter's registers and nights.
const MAX_MARGIN_DAYS: u64 = nights::COMPARED_DAYS;

/// An asset at or below a side.
pub(super) struct Meter {
    pub(super) number: u32,
    pub(super) id: AssetId,
    /// The epochs in which it counts.
    pub(super) epochs: EpochSet,
    /// The number of links between it and the side.
    pub(super) depth: usize,
    is_group: bool,
}

/// A meter that is checked, and why.
pub(super) struct Check {
    pub(super) meter: Meter,
    /// The side at or below which it is.
    pub(super) stop: StopId,
    /// Whether it should have values even if the window has none. A group or a reseller needn't.
    pub(super) is_expected: bool,
}

pub(super) struct Survey {
    /// The nearest come first. A meter can occur again for other epochs or another side.
    pub(super) checks: Vec<Check>,
    pub(super) observations: Observations,
    /// Whether some meters, or the days around the period, are left out.
    pub(super) is_partial: bool,
}

impl Survey {
    /// Plans to observe the days around the period too. A register that is absent from it would otherwise be
    /// unknown, and a single day can't tell a night from a gap. `None` if that is too much.
    pub(super) fn plan_with_margins(case: &Case<'_>, sides: &Sides<'_>) -> Option<Survey> {
        let day = case.time.epochs_per_day();
        let margin = (case.period.end - case.period.start).clamp(day, MAX_MARGIN_DAYS * day);

        let survey = Survey::plan(case, sides, margin)?;
        let has_room = survey.checks.len() <= max_meters(survey.observations.booked_epochs());
        has_room.then_some(survey)
    }

    /// Plans to observe only the period. `None` if even that is too much.
    pub(super) fn plan_without_margins(case: &Case<'_>, sides: &Sides<'_>) -> Option<Survey> {
        let mut survey = Survey::plan(case, sides, 0)?;
        survey.is_partial = true;
        Some(survey)
    }

    fn plan(case: &Case<'_>, sides: &Sides<'_>, margin: u64) -> Option<Survey> {
        let start = case.period.start.saturating_sub(margin);
        let mut observations = case.observations(start..case.period.end + margin);
        observations.require_only(case.period.clone());
        if observations.is_too_large(case.ledger) {
            return None;
        }

        // A register that begins after the period isn't missing from it.
        let history = EpochSet::from(start..case.period.end);
        let (checks, outcome) = find_checks(case, sides, &case.period);
        for Check { meter, .. } in &checks {
            observations.watch_meter(meter.number, &history);
        }

        // The asset's energy serves only the findings on dates, for which some of its meters will do.
        let (own, _) = meters_of(case, case.asset);
        for meter in own {
            observations.watch_energy(meter.number, &meter.epochs);
        }

        // A PPA that has never delivered is judged by both its sides, even if only one of them limits it.
        for ppa in case
            .active_ppas
            .iter()
            .filter(|ppa| ppa.may_be_mistaken(&case.period))
        {
            let (meters, _) = meters_of(case, ppa.buyer);
            for meter in meters {
                observations.watch_meter(meter.number, &history);
            }
        }

        let rivals = sides.capped_rivals.values().map(|rival| &rival.ppa);
        for ppa in case.active_ppas.iter().chain(rivals) {
            // A cap of rules 6 can't keep room that an epoch lacks, because that epoch is then due.
            if ppa.stored.is_capped_in_sealing_order() && ppa.cap_has_room() == Some(true) {
                caps::watch(case, ppa, &mut observations);
            }
        }

        Some(Survey {
            checks,
            observations,
            is_partial: sides.is_partial || outcome.is_err(),
        })
    }
}

/// The number of meters that can be examined over so many epochs.
fn max_meters(epochs: usize) -> usize {
    MAX_WORK / epochs.max(MIN_METER_WORK)
}

/// Lists the meters at and below all sides, as far as the budget for this period allows.
fn find_checks(
    case: &Case<'_>,
    sides: &Sides<'_>,
    period: &Range<u64>,
) -> (Vec<Check>, Result<(), Exhausted>) {
    let mut budget = Budget::new(max_meters(period.clone().count()));
    let mut checks = Vec::new();
    for dependency in &sides.dependencies {
        let restrict = |below: &AssetId, epochs: EpochSet| {
            // An asset that is a side itself gets its own check for those epochs. So the gaps of the flats
            // to which a house sells don't show as those of the house.
            match sides.epochs.get(below) {
                Some(as_a_side) => epochs.without(as_a_side),
                None => epochs,
            }
        };
        let (meters, outcome) = descend(
            case,
            dependency.side,
            dependency.epochs.clone(),
            &mut budget,
            restrict,
        );

        for meter in meters {
            let needs_no_meter = meter.is_group || sides.resellers.contains(&meter.id);
            checks.push(Check {
                is_expected: case.ledger.has_reported(&meter.id) || !needs_no_meter,
                stop: dependency.stop,
                meter,
            });
        }
        if outcome.is_err() {
            return (checks, outcome);
        }
    }
    (checks, Ok(()))
}

/// Lists an asset and all that are below it in the period, as far as the budget allows.
pub(super) fn meters_of(case: &Case<'_>, top: &AssetId) -> (Vec<Meter>, Result<(), Exhausted>) {
    let billed = EpochSet::from(case.period.clone());
    let mut budget = Budget::new(max_meters(case.period.clone().count()));
    descend(case, top, billed, &mut budget, |_, epochs| epochs)
}

/// Lists an asset and those below it, as far as the budget allows. `restrict` chooses among the epochs in
/// which one is linked.
fn descend(
    case: &Case<'_>,
    top: &AssetId,
    epochs: EpochSet,
    budget: &mut Budget,
    restrict: impl Fn(&AssetId, EpochSet) -> EpochSet,
) -> (Vec<Meter>, Result<(), Exhausted>) {
    let mut meters = Vec::new();
    let mut seen = BTreeMap::<AssetId, EpochSet>::new();
    let mut queue = VecDeque::from([(top.clone(), 0, epochs)]);
    let mut outcome = budget.spend(1);
    while let Some((id, depth, epochs)) = queue.pop_front() {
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
            queue.push_back((below, depth + 1, new));
        }

        meters.push(Meter {
            number,
            id,
            epochs,
            depth,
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
