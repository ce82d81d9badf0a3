//! Turns a `[[battery]]` block into a battery, with a car's trips as steps of the study.

use jiff::ToSpan;
use jiff::civil::Date;
use market::battery::{Battery, Error, Trip, charge_on_arrival};
use meters::Clock;

use crate::CommunityError;
use crate::input::community::battery::{BatteryBlock, TripBlock};
use crate::input::timeline::Timeline;

/// What a car or a flexible load must hold when the study ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum EndCharge {
    Any,
    /// What `on-arrival` would leave it. It has then stored as much as in the baseline, which keeps the bills
    /// comparable (docs/reference/batteries.md, "Cars").
    AsInBaseline,
}

/// Returns the model of a block's stationary battery or car.
pub(super) fn battery(
    block: &BatteryBlock,
    end_charge: EndCharge,
    timeline: &Timeline,
    clock: &Clock,
) -> Result<Battery, CommunityError> {
    let battery = block.stationary()?;
    let initial = block.initial_charge();
    let Some(entries) = &block.trips else {
        // In the model, a car that never leaves and may feed back is a stationary battery.
        return battery.into_car(initial, &[], true).map_err(|_| {
            block.error(format!(
                "`initial` is {initial} Wh, but must be at most the `capacity` of {} Wh",
                block.capacity.0
            ))
        });
    };

    let mut trips = trips(entries, timeline, clock);
    let invalid = |error| block.error(describe(&error, timeline.epochs.start, clock));
    let car = |trips: &[Trip]| {
        battery
            .clone()
            .into_car(initial, trips, block.feeds_back.unwrap_or(false))
            .map_err(invalid)
    };

    if end_charge == EndCharge::AsInBaseline {
        let unconstrained = car(&trips)?;
        let steps = timeline.epochs.clone().count();
        let states =
            charge_on_arrival(&unconstrained, steps).and_then(|schedule| unconstrained.states(&schedule));
        let end_wh = states.map_err(invalid)?.pop().unwrap_or(initial);

        // The model demands a charge only at a departure. So a trip that is under way at the end must begin
        // with more, and otherwise an empty trip just after the end demands it.
        let end = steps as u32;
        match trips.last_mut().filter(|trip| trip.returns > end) {
            Some(under_way) => under_way.least_state = end_wh + under_way.energy,
            None => trips.push(Trip {
                departs: end,
                returns: end + 1,
                energy: 0,
                least_state: end_wh,
            }),
        }
    }
    car(&trips)
}

/// Describes an error with the local time in place of its step.
pub(super) fn describe(error: &Error, first: u64, clock: &Clock) -> String {
    match error.step() {
        Some(step) => format!("at {}, {}", clock.moment(first + step as u64), error.reason()),
        None => error.to_string(),
    }
}

/// Returns the trips in order. One that is under way when the study begins has already taken its energy.
fn trips(entries: &[TripBlock], timeline: &Timeline, clock: &Clock) -> Vec<Trip> {
    let epochs = &timeline.epochs;
    let step = |epoch: u64| u32::try_from(epoch.saturating_sub(epochs.start)).unwrap_or(u32::MAX);
    // A trip of the day before can last into the study.
    let eve = timeline.days.first().and_then(|day| day.date.yesterday().ok());

    let mut trips = Vec::new();
    for date in eve.into_iter().chain(timeline.days.iter().map(|day| day.date)) {
        for entry in entries.iter().filter(|entry| entry.departs_on(date)) {
            let [departs, returns] = entry.minutes.map(|minutes| epoch_at(date, minutes, clock));
            // The change to summer time can skip a whole trip.
            let returns = returns.max(departs + 1);
            if returns <= epochs.start || departs >= epochs.end {
                continue;
            }

            let has_left = departs < epochs.start;
            trips.push(Trip {
                departs: step(departs),
                returns: step(returns),
                energy: if has_left { 0 } else { entry.energy },
                least_state: if has_left { 0 } else { entry.needs },
            });
        }
    }
    trips.sort_unstable();
    trips
}

/// Returns the first epoch at which the clock shows at least `minutes` after the start of `date`.
fn epoch_at(date: Date, minutes: i32, clock: &Clock) -> u64 {
    let wanted = date.at(0, 0, 0, 0).saturating_add(minutes.minutes());
    let midnight = clock.begins(wanted.date());
    // No day has more than 26 hours.
    let end = midnight + 26 * 4;
    (midnight..end)
        .find(|epoch| clock.at(*epoch) >= wanted)
        .unwrap_or(end)
}
