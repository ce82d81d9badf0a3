//! Converts counter readings to energy per interval.

use super::{Channel, Channels, Direction, Reading};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Reason};
use crate::base::energy::Flow;
use crate::base::error::Error;
use crate::base::timestamp::IntervalLabel;
use crate::counters::{Count, CounterId};
use crate::output::advances::{Advance, Counts, PowerLimits, usual_step};

/// With this many readings, numbers that often fall are certainly not a counter's.
const ENOUGH: usize = 8;

/// The channels of one circuit as signed amounts over intervals.
pub(super) fn amounts(
    channels: Vec<(Channel, Vec<Reading>)>,
    out: &mut Channels<'_>,
) -> Result<Vec<(Channel, Vec<Reading>)>, Error> {
    let with_amounts: Vec<Direction> = channels
        .iter()
        .filter(|(channel, readings)| !channel.is_counter && !readings.is_empty())
        .map(|(channel, _)| channel.direction)
        .collect();
    let mut all = Vec::new();
    for (channel, mut readings) in channels {
        if channel.is_counter && !readings.is_empty() {
            readings = of_counter(&channel, readings, with_amounts.contains(&channel.direction), out)?;
        }
        readings.retain(|reading| {
            if reading.seconds() == 0 {
                out.reject(reading, "it has no duration");
            }
            reading.seconds() > 0
        });
        if channel.direction == Direction::FedIn {
            for reading in &mut readings {
                reading.amount = Flow::FedIn.direct(reading.amount);
            }
        }
        if !readings.is_empty() {
            all.push((channel, readings));
        }
    }
    Ok(all)
}

/// Some senders declare amounts to be a counter's readings. `is_redundant`: another channel has amounts of
/// the same direction.
fn of_counter(
    channel: &Channel,
    mut readings: Vec<Reading>,
    is_redundant: bool,
    out: &mut Channels<'_>,
) -> Result<Vec<Reading>, Error> {
    readings.sort_by_key(|reading| (reading.end, std::cmp::Reverse(reading.issued)));
    let name = &channel.name;
    let has_intervals = readings.iter().all(|reading| reading.seconds() > 0);
    let falls = readings
        .windows(2)
        .filter(|pair| pair[1].amount < pair[0].amount)
        .count();
    // A counter falls when the meter is replaced, and a net counter whenever energy is fed in.
    let is_doubtful =
        readings.len() == 1 || channel.direction != Direction::Net && falls * 10 >= readings.len();
    match out.options.counter {
        Some(false) if has_intervals => return Ok(readings),
        None if has_intervals && is_doubtful && is_redundant => {
            out.report
                .skip(Reason::Known, name, "counter readings beside interval values");
            return Ok(Vec::new());
        }
        None if has_intervals && is_doubtful && readings.len() >= ENOUGH && falls > 1 => {
            let what = format!("{name} holds amounts, as its values often fall");
            out.report.decide(Assumption::inferred(
                Key::Counter,
                what,
                Advice::set(Key::Counter, true),
            ));
            return Ok(readings);
        }
        None if has_intervals && is_doubtful => {
            return Err(Error::ask(
                Key::Counter,
                format!("{name} is declared a counter, but could hold the energy of each interval"),
                Advice::choices(Key::Counter),
            ));
        }
        _ => {}
    }
    let at_start = out.options.stamp == Some(IntervalLabel::Start);
    let amounts = differences(channel, &readings, at_start, out);
    if amounts.is_empty() {
        out.report
            .skip(Reason::Known, name, "a counter needs two readings to give energy");
    } else if has_intervals && out.options.stamp.is_none() {
        let what = format!("{name} was read at the end of each interval");
        out.report.decide(
            Assumption::inferred(Key::Stamp, what, Advice::set(Key::Stamp, "start")).because(Reason::Known),
        );
    }
    Ok(amounts)
}

fn differences(
    channel: &Channel,
    readings: &[Reading],
    at_start: bool,
    out: &mut Channels<'_>,
) -> Vec<Reading> {
    let time = |reading: &Reading| if at_start { reading.start } else { reading.end };
    let steps = readings.windows(2).map(|pair| time(&pair[1]) - time(&pair[0]));
    let usual = usual_step(steps);
    let mut counts = Vec::<Count>::with_capacity(readings.len());
    for (place, reading) in (0..).zip(readings) {
        let before = counts.last().map(|last| &readings[last.place as usize]);
        match before.filter(|before| time(reading) <= time(before)) {
            None => counts.push(Count {
                at: time(reading),
                shown: reading.amount,
                place,
                estimated: reading.estimated,
            }),
            Some(before)
                if reading.amount == before.amount || super::overlap::is_replaced(reading, before) => {}
            Some(_) => out.reject(reading, "the counter has another reading for the same time"),
        }
    }
    let id = CounterId {
        meter: channel.meter.clone(),
        label: channel.label.clone(),
        device: channel.device.clone(),
        is_fed_in: channel.direction == Direction::FedIn,
    };
    let counts = Counts::new(&id, &counts, out.counters, out.report);
    let advances = match channel.direction {
        Direction::Net => counts.differences(),
        _ => counts.explain(PowerLimits::default()).advances(out.report),
    };
    let amount = |advance: Advance| Reading {
        start: advance.span.0,
        end: advance.span.1,
        amount: advance.energy,
        estimated: advance.estimated.contains(&true) || advance.spans_gap(usual),
        ..readings[advance.places[1] as usize]
    };
    advances.into_iter().map(amount).collect()
}
