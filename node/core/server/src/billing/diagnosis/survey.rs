//! Finds the meters at and below the sides that a bill depends on, and plans what to observe of them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use ledger::base::units::EPOCHS;
use ledger::{AssetId, Ledger};

use super::budget::{Budget, Exhausted};
use super::caps;
use super::case::Case;
use super::sides::Sides;
use crate::api::reader::Part;
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

/// The maximum number of epochs of all examined meters together.
const MAX_WORK: usize = 16_000_000;
/// A meter counts as at least this many epochs, because it takes memory however short the period is.
const MIN_METER_WORK: usize = 512;
/// The number of days before a period that show which registers a meter has.
const MAX_LOOK_BACK_DAYS: u64 = 7;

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
    /// Whether the reader may read its values.
    pub(super) is_readable: bool,
    is_group: bool,
}

/// A meter that is checked, and why.
pub(super) struct Check<'a> {
    pub(super) meter: Meter,
    pub(super) side: &'a AssetId,
    /// The place among the case's PPAs of the one that leads to the side.
    pub(super) ppa_place: usize,
    /// Whether it should have values even if the window has none. A group or a reseller needn't.
    pub(super) is_expected: bool,
}

pub(super) struct Survey<'a> {
    pub(super) period: Range<u64>,
    /// The nearest come first. A meter can occur again for other epochs or another side.
    pub(super) checks: Vec<Check<'a>>,
    pub(super) observations: Observations,
    pub(super) is_partial: bool,
    pub(super) lacks_look_back: bool,
}

impl<'a> Survey<'a> {
    /// Plans to observe only the period.
    pub(super) fn plan(
        case: &Case<'a>,
        sides: &Sides<'a>,
        period: &Range<u64>,
    ) -> Result<Survey<'a>, TooLarge> {
        let survey = Survey::plan_from(period.start, case, sides, period)?;
        Ok(Survey {
            lacks_look_back: true,
            ..survey
        })
    }

    /// Plans to observe the days before the period too, because a register that is absent from it would
    /// otherwise be unknown. `None` if that is too much.
    pub(super) fn plan_with_look_back(
        case: &Case<'a>,
        sides: &Sides<'a>,
        period: &Range<u64>,
    ) -> Option<Survey<'a>> {
        let day = case.time.epochs_per_day();
        let length = (period.end - period.start).clamp(day, MAX_LOOK_BACK_DAYS * day);
        let earlier = period.start.saturating_sub(length)..period.start;

        let mut survey = Survey::plan_from(earlier.start, case, sides, period).ok()?;
        if survey.checks.len() > max_meters(&(earlier.start..period.end)) {
            return None;
        }
        survey.watch_private_meters(&case.for_period(earlier));
        Some(survey)
    }

    fn plan_from(
        start: u64,
        case: &Case<'a>,
        sides: &Sides<'a>,
        period: &Range<u64>,
    ) -> Result<Survey<'a>, TooLarge> {
        let mut observations = Observations::new(case.ledger, start..period.end, case.time.days_of(period));
        if observations.is_too_large(case.ledger) {
            return Err(TooLarge);
        }

        let (checks, outcome) = find_checks(case, sides, period);
        let window = EpochSet::from(observations.window());
        for Check { meter, .. } in &checks {
            // Its other epochs help to recognise its registers and nights, but must not show through if they
            // are private.
            let epochs = if meter.is_readable { &window } else { &meter.epochs };
            observations.watch_meter(meter.number, epochs);
        }

        // The asset's energy serves only the notes on dates, for which some of its meters will do.
        let (own, _) = meters_of(case, case.asset);
        for meter in own {
            observations.watch_energy(meter.number, &meter.epochs);
        }

        let mut survey = Survey {
            period: period.clone(),
            checks,
            observations,
            is_partial: sides.is_partial || outcome.is_err(),
            lacks_look_back: false,
        };
        survey.watch_caps(case);
        Ok(survey)
    }

    /// Adds those earlier epochs of unreadable meters that the reader's diagnosis of the earlier period would
    /// examine.
    fn watch_private_meters(&mut self, earlier: &Case<'a>) {
        let private = self.checks.iter().filter(|check| !check.meter.is_readable);
        let private = BTreeSet::from_iter(private.map(|check| check.meter.number));
        if private.is_empty() {
            return;
        }

        let sides = Sides::of(earlier, &earlier.period);
        let (checks, outcome) = find_checks(earlier, &sides, &earlier.period);
        self.lacks_look_back = sides.is_partial || outcome.is_err();
        for Check { meter, .. } in checks {
            if private.contains(&meter.number) {
                self.observations.watch_meter(meter.number, &meter.epochs);
            }
        }
    }

    fn watch_caps(&mut self, case: &Case<'_>) {
        // Resealing a capped pool moves its shares each time, so that is never advised.
        for ppa in &case.active_ppas {
            if ppa.cap_has_room() == Some(true) && !ppa.is_in_pool() {
                caps::watch(case, ppa, &mut self.observations);
            }
        }
    }
}

/// The number of meters that can be examined over this window.
fn max_meters(window: &Range<u64>) -> usize {
    MAX_WORK / window.clone().count().max(MIN_METER_WORK)
}

/// Lists the meters at and below all sides, as far as the budget for this period allows.
fn find_checks<'a>(
    case: &Case<'a>,
    sides: &Sides<'a>,
    period: &Range<u64>,
) -> (Vec<Check<'a>>, Result<(), Exhausted>) {
    let mut budget = Budget::new(max_meters(period));
    let mut checks = Vec::new();
    for dependency in &sides.dependencies {
        let restrict = |below: &AssetId, epochs: EpochSet| {
            // A house may sell to the flats below it. Their gaps must not show as those of the house.
            if sides.is_hidden_rival(dependency, below) {
                return EpochSet::default();
            }
            // An asset that is a side itself gets its own check for those epochs.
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
                side: dependency.side,
                ppa_place: dependency.ppa_place,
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
    let mut budget = Budget::new(max_meters(&case.period));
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
    let mut queue = VecDeque::from([(top.clone(), top.clone(), epochs)]);
    let mut outcome = budget.spend(1);
    while let Some((id, name, epochs)) = queue.pop_front() {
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
            queue.push_back((below.clone(), shown.clone(), new));
        }

        meters.push(Meter {
            number,
            is_readable: case.may_read(Part::Values, &id),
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
