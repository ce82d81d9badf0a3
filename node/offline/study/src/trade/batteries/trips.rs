//! Turns a `[[battery]]` block into a battery, with a car's trips as steps of the study.

use jiff::ToSpan;
use jiff::civil::Date;
use market::battery::{Battery, Error, Trip, charge_on_arrival};
use meters::Clock;

use crate::CommunityError;
use crate::input::community::battery::{BatteryBlock, TripBlock};
use crate::input::timeline::Timeline;

/// With `ends_charged`, a car must end the study with the charge that `on-arrival` leaves it, as in the baseline.
pub(super) fn battery(
    block: &BatteryBlock,
    ends_charged: bool,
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
    if ends_charged {
        let free = car(&trips)?;
        let steps = timeline.epochs.clone().count();
        let states = charge_on_arrival(&free, steps).and_then(|schedule| free.states(&schedule));
        let last = states.map_err(invalid)?.pop().unwrap_or(initial);
        let end = steps as u32;
        match trips.last_mut().filter(|trip| trip.returns > end) {
            Some(under_way) => under_way.least_state = last + under_way.energy,
            None => trips.push(Trip {
                departs: end,
                returns: end + 1,
                energy: 0,
                least_state: last,
            }),
        }
    }
    car(&trips)
}

/// Describes an error with the local time in place of its step.
pub(super) fn describe(error: &Error, first: u64, clock: &Clock) -> String {
    let text = error.to_string();
    match error.step() {
        Some(step) => {
            let reason = text.strip_prefix(&format!("step {step}: ")).unwrap_or(&text);
            format!("at {}, {reason}", clock.moment(first + step as u64))
        }
        None => text,
    }
}

/// Returns the trips in order. One that is under way when the study begins has already taken its energy.
fn trips(entries: &[TripBlock], timeline: &Timeline, clock: &Clock) -> Vec<Trip> {
    let epochs = &timeline.epochs;
    let step = |epoch: u64| u32::try_from(epoch.saturating_sub(epochs.start)).unwrap_or(u32::MAX);
    let eve = timeline.days.first().and_then(|day| day.date.yesterday().ok());
    let mut trips = Vec::new();
    for date in eve.into_iter().chain(timeline.days.iter().map(|day| day.date)) {
        for entry in entries.iter().filter(|entry| entry.departs_on(date)) {
            let [departs, returns] = entry.minutes.map(|minutes| epoch_at(date, minutes, clock));
            // The change to summer time can skip a whole trip.
            let returns = returns.max(departs + 1);
            if returns > epochs.start && departs < epochs.end {
                let is_within = i64::from(departs >= epochs.start);
                trips.push(Trip {
                    departs: step(departs),
                    returns: step(returns),
                    energy: entry.energy * is_within,
                    least_state: entry.needs * is_within,
                });
            }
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
