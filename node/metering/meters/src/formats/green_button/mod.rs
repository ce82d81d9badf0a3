//! Green Button (ESPI), the XML of North American utilities.

mod feed;
mod wall_clock;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Reason};
use crate::base::energy::Unit;
use crate::base::error::Error;
use crate::formats::channels::{Channel, Channels, Direction, Raw};
use crate::input::xml;
use crate::options::RegisterKind;
use feed::{Block, Entry, Feed, Links, ReadingType};

const WATT_HOURS: i32 = 72;
const WATTS: i32 = 38;
const REVERSE: i32 = 19;
/// Forward minus reverse.
const NET: i32 = 4;
/// Forward plus reverse.
const TOTAL: i32 = 20;
const AVERAGE: i32 = 2;

/// An entry with readings of active electric energy or power.
struct Series<'a> {
    entry: &'a Entry,
    point: &'a str,
    kind: ReadingType,
    unit: Unit,
}

/// Returns whether the feed has any reading types or readings.
pub(crate) fn read(input: &mut dyn Read, file: &str, out: &mut Channels<'_>) -> Result<bool, Error> {
    let mut feed = Feed::default();
    xml::read(input, &mut feed)?;
    feed.end_entry();
    let has_readings = |entry: &&Entry| entry.blocks.iter().any(|block| !block.readings.is_empty());
    if !feed.entries.iter().any(|entry| has_readings(&entry)) {
        return if feed.is_atom {
            Ok(false)
        } else {
            Err(Error::NoFeed)
        };
    }
    "Green Button".clone_into(&mut out.report.layout);
    wall_clock::correct(&mut feed, out)?;
    let links = Links::of(&feed.entries);
    let mut all = Vec::new();
    for entry in feed.entries.iter().filter(has_readings) {
        all.extend(series(entry, &links, out)?);
    }
    let energies = all
        .iter()
        .filter(|one| !one.unit.is_power() && one.kind.flow != TOTAL);
    let energies: BTreeSet<_> = energies.map(|one| (one.point, direction(one.kind))).collect();
    let mut meters = BTreeMap::new();
    for one in &all {
        let has = |direction| energies.contains(&(one.point, direction));
        let name = name(one.kind, one.unit);
        if one.unit.is_power() && (has(direction(one.kind)) || has(Direction::Net)) {
            out.report.skip(Reason::Known, name, "power beside energy");
        } else if one.kind.flow == TOTAL
            && [Direction::Drawn, Direction::FedIn, Direction::Net]
                .into_iter()
                .any(has)
        {
            out.report.skip(Reason::Known, name, "the sum of both directions");
        } else if out.options.registers.get(&name) == Some(&RegisterKind::Ignore) {
            out.report.skip(Reason::Known, name, "the layout ignores it");
        } else {
            let next = meters.len() + 1;
            let meter = match *meters.entry(one.point).or_insert(next) {
                1 => out.unnamed_meter(file),
                number => format!("{}-{number}", out.unnamed_meter(file)),
            };
            add(one, meter, name, out)?;
        }
    }
    Ok(true)
}

/// Lists the entry as skipped unless it has active electric energy or mean power.
fn series<'a>(
    entry: &'a Entry,
    links: &Links<'a>,
    out: &mut Channels<'_>,
) -> Result<Option<Series<'a>>, Error> {
    let (point, service) = links.usage_point(entry);
    let what = || match point {
        "" => "readings".to_owned(),
        point => format!(
            "readings of {}",
            point.rfind("UsagePoint").map_or(point, |at| &point[at..])
        ),
    };
    if service.is_some_and(|service| service != 0) {
        out.report.skip(Reason::Known, what(), "not electricity");
        return Ok(None);
    }
    let kind = links.reading_type(entry).ok_or_else(|| {
        let message = format!(
            "the values of {:?} are not linked to exactly one ReadingType",
            entry.own
        );
        Error::broken(entry.line, message)
    })?;
    let mut readings = entry.blocks.iter().flat_map(|block| &block.readings);
    let is_long = readings.any(|reading| reading.duration.unwrap_or(kind.interval.into()) > 3_600);
    let (code, reason) = match (kind.commodity, kind.unit, kind.flow) {
        (..0 | 3.., ..) => (format!("commodity {}", kind.commodity), "not electricity"),
        (_, unit, _) if !matches!(unit, 0 | WATT_HOURS | WATTS) => {
            (format!("uom {unit}"), "not active energy")
        }
        (.., flow) if !matches!(flow, 0 | 1 | NET | REVERSE | TOTAL) => {
            (format!("flowDirection {flow}"), "neither drawn nor fed in")
        }
        // 8 and 9 are maximum and minimum.
        (_, WATTS, _) if matches!(kind.qualifier, 8 | 9) || is_long && kind.qualifier != AVERAGE => {
            ("uom 38".to_owned(), "peak demand")
        }
        _ => {
            return Ok(Some(Series {
                entry,
                point,
                kind,
                unit: unit(kind, service.is_some(), out)?,
            }));
        }
    };
    out.report
        .skip(Reason::Known, format!("{} with {code}", what()), reason);
    Ok(None)
}

fn unit(kind: ReadingType, is_electric: bool, out: &mut Channels<'_>) -> Result<Unit, Error> {
    match (kind.unit, out.options.unit) {
        (WATT_HOURS, _) => Ok(Unit::Wh),
        (WATTS, _) => Ok(Unit::W),
        (_, Some(unit)) => Ok(unit),
        _ if is_electric || kind.commodity != 0 => {
            out.report.decide(Assumption::inferred(
                Key::Unit,
                "readings without a unit are in Wh",
                Advice::set(Key::Unit, "kWh"),
            ));
            Ok(Unit::Wh)
        }
        _ => Err(Error::ask(
            Key::Unit,
            "the feed gives no unit and does not state that its readings are electricity",
            Advice::either(Key::Unit, "Wh", "kWh").remark(" if they are"),
        )),
    }
}

fn direction(kind: ReadingType) -> Direction {
    match kind.flow {
        REVERSE => Direction::FedIn,
        NET => Direction::Net,
        _ => Direction::Drawn,
    }
}

/// Bulk quantity, continuous cumulative, cumulative and summation are what a meter's dial shows.
fn is_counter(kind: ReadingType, unit: Unit) -> bool {
    matches!(kind.accumulation, 1..=3 | 9) && !unit.is_power()
}

fn name(kind: ReadingType, unit: Unit) -> String {
    let flow = match kind.flow {
        REVERSE => "received",
        NET => "net",
        TOTAL => "total",
        _ => "delivered",
    };
    match (is_counter(kind, unit), unit.is_power()) {
        (true, _) => format!("{flow} counter"),
        (_, true) => format!("{flow} power"),
        _ => flow.to_owned(),
    }
}

fn add(series: &Series<'_>, meter: String, name: String, out: &mut Channels<'_>) -> Result<(), Error> {
    let kind = series.kind;
    let mut direction = direction(kind);
    let listed = out.options.registers.get(&name);
    if listed == Some(&RegisterKind::Drawn) {
        direction = Direction::Drawn;
    } else if listed == Some(&RegisterKind::FedIn) {
        direction = Direction::FedIn;
    } else if matches!(kind.flow, 0 | TOTAL) {
        match out.options.flow {
            Some(flow) => direction = flow.into(),
            None => out.report.decide(Assumption::inferred(
                Key::Flow,
                "readings without a direction were drawn",
                Advice::set(Key::Flow, "fed-in"),
            )),
        }
    }
    let label = if direction == Direction::FedIn {
        "received"
    } else {
        "delivered"
    };
    let place = out.open(Channel {
        meter,
        direction,
        is_counter: is_counter(kind, series.unit),
        label: label.to_owned(),
        name: name.clone(),
        ..Channel::default()
    })?;
    for block in &series.entry.blocks {
        add_block(block, series, (place, &name), out)?;
    }
    Ok(())
}

fn add_block(
    block: &Block,
    series: &Series<'_>,
    (place, name): (usize, &str),
    out: &mut Channels<'_>,
) -> Result<(), Error> {
    let kind = series.kind;
    // A reading without a time of its own follows the previous one.
    let mut next = block.start;
    for reading in &block.readings {
        let start = reading.start.or(next);
        let duration = reading.duration.or(Some(kind.interval.into()));
        let duration =
            duration.filter(|seconds| *seconds > 0 || *seconds == 0 && is_counter(kind, series.unit));
        next = start
            .zip(duration)
            .and_then(|(start, seconds)| start.checked_add(seconds));
        let number = reading.value.map(|value| value.power_of_ten(kind.power_of_ten));
        let fault = match (reading.invalid, number, start.zip(next)) {
            (Some(field), ..) => format!("its {field} is not a number"),
            (_, None, _) => {
                out.report
                    .skip(Reason::Known, format!("values of {name}"), "empty");
                continue;
            }
            (_, _, None) => "it has no start or no duration".to_owned(),
            (_, Some(None), _) => "more energy than any meter counts".to_owned(),
            (_, Some(Some(number)), Some(span)) => {
                let raw = Raw {
                    line: reading.line,
                    span,
                    number,
                    unit: series.unit,
                    estimated: reading
                        .estimated
                        .unwrap_or(feed::is_estimate(kind.default_quality)),
                    issued: None,
                };
                out.add(place, &raw)?;
                continue;
            }
        };
        out.problem(reading.line, format!("(reading) {fault}"));
    }
    Ok(())
}
