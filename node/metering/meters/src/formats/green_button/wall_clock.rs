//! Feeds that write the local clock as if it were UTC, as San Diego Gas & Electric does.

use std::collections::BTreeSet;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

use super::feed::Feed;
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key};
use crate::base::error::Error;
use crate::base::timestamp::LocalTime;
use crate::base::zone;
use crate::formats::channels::Channels;

fn zones() -> Advice {
    Advice::example(Key::Zone, "America/Los_Angeles").then(", or ", Advice::set(Key::Zone, "UTC"))
}

/// No place has North America's summer time and an offset of 0, and no day there begins at midnight UTC.
fn is_suspect(feed: &Feed) -> bool {
    let blocks = feed.entries.iter().flat_map(|entry| &entry.blocks);
    let starts = blocks.filter_map(|block| block.readings.first()?.start.or(block.start));
    feed.has_zero_offset && feed.has_american_summer && starts.min().is_some_and(|start| start % 86_400 == 0)
}

fn shown(seconds: i64) -> Option<DateTime> {
    Some(Offset::UTC.to_datetime(Timestamp::from_second(seconds).ok()?))
}

/// Converts the times of such a feed to UTC, or asks for its zone.
pub(super) fn correct(feed: &mut Feed, out: &mut Channels<'_>) -> Result<(), Error> {
    if !is_suspect(feed) {
        return Ok(());
    }
    let options = &out.options;
    let Some(name) = options.time_zone.clone().or_else(|| options.usual_zone.clone()) else {
        let question =
            "the feed has North American summer time but no offset from UTC, so its times may be local";
        return Err(Error::ask(Key::Zone, question, zones()));
    };
    let zone = zone::named(&name)
        .ok_or_else(|| Error::ask(Key::Zone, format!("unknown time zone {name:?}"), zones()))?;
    if options.time_zone.is_none() {
        out.report.decide(Assumption::inferred(
            Key::Zone,
            format!("the feed's times are those of {name}"),
            Advice::set(Key::Zone, "UTC"),
        ));
    }
    out.report.zone = name;
    let clock = LocalTime::new(zone);
    let exact = |seconds: i64, again: bool| clock.seconds(shown(seconds)?, again);
    for entry in &mut feed.entries {
        let mut seen = BTreeSet::new();
        for block in &mut entry.blocks {
            block.start = block.start.and_then(|start| exact(start, false));
            for mut reading in std::mem::take(&mut block.readings) {
                if let Some(start) = reading.start {
                    let Some(begins) = exact(start, !seen.insert(start)) else {
                        // The hour that the clocks skip may be filled with zeros.
                        if reading.value.is_some_and(|value| !value.is_zero()) {
                            out.problem(
                                reading.line,
                                "(reading) its start does not exist in the time zone".to_owned(),
                            );
                        }
                        continue;
                    };
                    // A day may have 23 or 25 hours.
                    let long = reading.duration.filter(|seconds| *seconds > 3_600);
                    let ends = long.and_then(|seconds| exact(start.checked_add(seconds)?, false));
                    reading.duration = ends.map(|ends| ends - begins).or(reading.duration);
                    reading.start = Some(begins);
                }
                block.readings.push(reading);
            }
        }
    }
    Ok(())
}
