//! NEM12, the Australian market's interval data: one line per day and channel, in UTC+10 all year.
//! Western Australia is outside that market, and keeps UTC+8.

use std::io::Read;

use crate::base::advice::Advice;
use crate::base::decision::{Key, Reason};
use crate::base::energy::Unit;
use crate::base::error::Error;
use crate::base::number::Decimal;
use crate::base::timestamp::{Moment, ParsedTime};
use crate::base::unit::unit;
use crate::base::zone;
use crate::formats::channels::{Channel, Channels, Direction, Raw};
use crate::input::csv::{Row, Rows};

/// Hours ahead of UTC.
const MARKET: i64 = 10;
const WESTERN: i64 = 8;
const DAY: i64 = 86_400;
/// Fields of a 300 record after its values: quality, reason code and text, update time, load time.
const TRAILING_FIELDS: usize = 5;

/// What a 200 record states about the days that follow it.
struct Stream {
    place: usize,
    name: String,
    unit: Unit,
    step: i64,
}

/// A 300 record, whose qualities may follow in 400 records.
struct Day {
    line: u64,
    midnight: i64,
    updated: Option<i64>,
    values: Vec<Option<Decimal>>,
    qualities: Vec<Quality>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Quality {
    Actual,
    Estimated,
    /// No data: the value is a placeholder.
    Null,
}

impl Quality {
    /// A flag with an optional method number: `A`, `E52`, `F14`. `V` refers to the 400 records.
    fn of(text: &str) -> Option<Self> {
        let (flag, method) = text.split_at_checked(1)?;
        if method.len() > 2 || !method.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        match flag.to_ascii_uppercase().as_str() {
            "A" | "V" => Some(Self::Actual),
            "E" | "S" | "F" => Some(Self::Estimated),
            "N" => Some(Self::Null),
            _ => None,
        }
    }
}

/// Whether a file that starts with this text is in the market's format (NEM12 or NEM13).
pub(crate) fn is_start(text: &str) -> bool {
    let line = text.lines().next().unwrap_or_default();
    let fields: Vec<&str> = line
        .split(',')
        .map(|field| field.trim_matches([' ', '"']))
        .collect();
    match fields[..] {
        ["100", version, ..] => version.to_ascii_uppercase().starts_with("NEM1"),
        ["200", _, ..] => true,
        _ => false,
    }
}

fn cell(row: &Row, place: usize) -> &str {
    row.cells.get(place).map_or("", |cell| cell.trim())
}

pub(crate) fn read(input: impl Read, out: &mut Channels<'_>) -> Result<(), Error> {
    "NEM12".clone_into(&mut out.report.layout);
    let given = out.options.time_zone.as_deref();
    let hours = match given.or(out.options.usual_zone.as_deref()) {
        Some("Australia/Perth") => WESTERN,
        Some(name) if zone::iana_zone(name) == "Etc/GMT-8" => WESTERN,
        _ => MARKET,
    };
    let is_settled = given.is_some() || hours == WESTERN;
    out.report.zone = format!("UTC+{hours}");
    let mut rows = Rows::separated_by_commas(input)?;
    // `Some(None)`: the days that follow are skipped.
    let mut stream: Option<Option<Stream>> = None;
    let mut day: Option<Day> = None;
    let mut meter = String::new();
    let mut needs_end = false;
    let mut last = Row::default();
    while let Some(row) = rows.next()? {
        let kind = cell(&row, 0).trim_matches('\u{1a}');
        if kind.is_empty() && row.cells.iter().skip(1).all(|cell| cell.trim().is_empty()) {
            continue;
        }
        if kind != "400" {
            book(day.take(), stream.as_ref(), out)?;
        }
        match (kind, &stream) {
            ("100", _) if !cell(&row, 1).eq_ignore_ascii_case("NEM12") => {
                let message = format!(
                    "{:?} has no interval values: ask for the NEM12 file",
                    cell(&row, 1)
                );
                return Err(Error::broken(row.line, message));
            }
            ("100", _) if !is_settled && cell(&row, 3).starts_with("WPNT") => {
                return Err(Error::ask(
                    Key::Zone,
                    "the file is from Western Power, so its times may be UTC+8 rather than NEM12's UTC+10",
                    Advice::either(Key::Zone, "Australia/Perth", "Australia/Brisbane"),
                ));
            }
            ("100", _) => {
                needs_end = true;
                stream = None;
            }
            ("200", _) => {
                if meter != cell(&row, 1) {
                    cell(&row, 1).clone_into(&mut meter);
                    out.boundary()?;
                }
                stream = Some(open(&row, out)?);
            }
            ("300", None) => {
                return Err(Error::broken(
                    row.line,
                    "a 300 record needs a 200 record before it",
                ));
            }
            ("300", Some(Some(stream))) => match parse_day(&row, stream.step, hours * 3_600) {
                Ok(parsed) => day = Some(parsed),
                Err(reason) => out.problem(row.line, reason),
            },
            ("400", _) => {
                if day.as_mut().is_some_and(|day| set_quality(day, &row).is_none()) {
                    out.problem(
                        row.line,
                        "a 400 record needs intervals of its day and a quality flag",
                    );
                    day = None;
                }
            }
            ("900", _) => needs_end = false,
            ("300" | "500", _) => {}
            (other, _) => {
                return Err(Error::broken(
                    row.line,
                    format!("{other:?} is not a NEM12 record"),
                ));
            }
        }
        last = row;
    }
    let is_complete = match cell(&last, 0) {
        "100" | "200" => false,
        "300" | "400" => last.cells.iter().any(|cell| Quality::of(cell.trim()).is_some()),
        _ => true,
    };
    if !is_complete {
        return Err(Error::truncated(last.line, "its last record is incomplete"));
    }
    // Extracts from customer portals have neither a 100 nor a 900 record.
    if needs_end {
        out.problem(
            last.line,
            "the file is truncated: it does not end with a 900 record (if it is complete, append the line 900)",
        );
    }
    book(day, stream.as_ref(), out)
}

fn open(row: &Row, out: &mut Channels<'_>) -> Result<Option<Stream>, Error> {
    let meter = cell(row, 1);
    let suffix = cell(row, 4);
    let unit_name = cell(row, 7);
    let lower = unit_name.to_ascii_lowercase();
    let Some(unit) = unit(&lower) else {
        let is_other = lower.contains("va") || ["v", "kv", "a", "ka", "pf"].contains(&lower.as_str());
        if is_other || channel(suffix).is_none() && !suffix.is_empty() {
            out.report
                .skip(Reason::Known, suffix, format!("{unit_name} is not active energy"));
            return Ok(None);
        }
        return Err(Error::broken(
            row.line,
            format!("the unit is {unit_name:?}, not Wh, kWh or MWh"),
        ));
    };
    if meter.is_empty() {
        return Err(Error::broken(row.line, "the 200 record has no NMI"));
    }
    let default = match suffix.chars().next() {
        Some('J' | 'K' | 'L' | 'P' | 'Q' | 'R' | 'X' | 'S' | 'T' | 'U' | 'G' | 'H' | 'M' | 'V') => {
            Some(Err("the suffix is not one of active energy"))
        }
        _ => channel(suffix).map(Ok),
    };
    let Some(channel) = out.register(meter, suffix, default)? else {
        return Ok(None);
    };
    let minutes = cell(row, 8).parse::<i64>().ok();
    let Some(minutes) = minutes.filter(|minutes| *minutes > 0 && 60 % minutes == 0) else {
        let message = format!("an interval has 5, 15 or 30 minutes, not {:?}", cell(row, 8));
        return Err(Error::broken(row.line, message));
    };
    Ok(Some(Stream {
        name: channel.name.clone(),
        place: out.open(Channel {
            device: cell(row, 6).to_owned(),
            ..channel
        })?,
        unit,
        step: minutes * 60,
    }))
}

/// The letter of a suffix gives the direction and the source (main meter, mean of main and check meter, check
/// meter); the rest numbers the meter element.
fn channel(suffix: &str) -> Option<Channel> {
    let (letter, element) = suffix.split_at_checked(1)?;
    let (direction, preference) = match letter.to_ascii_uppercase().as_str() {
        "E" => (Direction::Drawn, 0),
        "D" => (Direction::Drawn, 1),
        "F" => (Direction::Drawn, 2),
        "B" => (Direction::FedIn, 0),
        "A" => (Direction::FedIn, 1),
        "C" => (Direction::FedIn, 2),
        "N" => (Direction::Net, 0),
        _ => return None,
    };
    // Elements add up like tariffs, and a net stream may be the total of several.
    let element = u8::from_str_radix(element, 36).unwrap_or(0).saturating_add(1);
    Some(Channel {
        direction,
        preference,
        tariff: if direction == Direction::Net && element <= 2 {
            0
        } else {
            element
        },
        ..Channel::default()
    })
}

fn parse_day(row: &Row, step: i64, offset: i64) -> Result<Day, String> {
    let market_time = |text: &str| match ParsedTime::parse(text, None)?.moment(None)? {
        Moment::Local(local) => Some(jiff::tz::Offset::UTC.to_timestamp(local).ok()?.as_second() - offset),
        Moment::Exact(_) => None,
    };
    let date = cell(row, 1);
    let midnight = market_time(date).filter(|at| (at + offset) % DAY == 0);
    let midnight = midnight.ok_or_else(|| format!("{date:?} is not a date"))?;
    let count = usize::try_from(DAY / step).unwrap_or(0);
    let fields: Vec<&str> = row.cells.iter().skip(2).map(|cell| cell.trim()).collect();
    let flag = fields.iter().position(|field| Quality::of(field).is_some());
    let filled = fields
        .iter()
        .rposition(|field| !field.is_empty())
        .map_or(0, |last| last + 1);
    let fits_without_flag = fields.len() >= count
        && filled <= count + TRAILING_FIELDS
        && fields
            .get(count)
            .is_none_or(|field| Decimal::plain(field).is_none());
    let found = flag.unwrap_or(if fits_without_flag { count } else { filled });
    if found != count || flag.is_none() && !fits_without_flag {
        let minutes = step / 60;
        return Err(format!(
            "the day has {found} values, but intervals of {minutes} minutes need {count}"
        ));
    }
    let value = |field: &&str| match Decimal::plain(field) {
        None if !field.is_empty() => Err(format!("{field:?} is not a number")),
        value => Ok(value),
    };
    let quality = match cell(row, 2 + count) {
        "" => Quality::Actual,
        text => Quality::of(text).ok_or_else(|| format!("{text:?} is not a quality flag"))?,
    };
    Ok(Day {
        line: row.line,
        midnight,
        updated: market_time(cell(row, 2 + count + 3)),
        values: fields[..count].iter().map(value).collect::<Result<_, _>>()?,
        qualities: vec![quality; count],
    })
}

fn set_quality(day: &mut Day, row: &Row) -> Option<()> {
    let first: usize = cell(row, 1).parse().ok()?;
    let last: usize = cell(row, 2).parse().ok()?;
    let quality = Quality::of(cell(row, 3))?;
    day.qualities.get_mut(first.checked_sub(1)?..last)?.fill(quality);
    Some(())
}

fn book(day: Option<Day>, stream: Option<&Option<Stream>>, out: &mut Channels<'_>) -> Result<(), Error> {
    let (Some(day), Some(Some(stream))) = (day, stream) else {
        return Ok(());
    };
    if day.qualities.contains(&Quality::Null) {
        out.report.skip(
            Reason::Known,
            format!("values of {}", stream.name),
            "marked as null",
        );
    }
    for ((value, quality), index) in day.values.into_iter().zip(day.qualities).zip(0..) {
        let Some(number) = value.filter(|_| quality != Quality::Null) else {
            continue;
        };
        let start = day.midnight + index * stream.step;
        let raw = Raw {
            line: day.line,
            span: (start, start + stream.step),
            number,
            unit: stream.unit,
            estimated: quality == Quality::Estimated,
            issued: day.updated,
        };
        out.add(stream.place, &raw)?;
    }
    Ok(())
}
