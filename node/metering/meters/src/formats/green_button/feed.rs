//! The entries of a Green Button feed, and the links between them.

use std::collections::BTreeMap;

use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::Decimal;
use crate::input::xml::{Element, Tag, Visitor};

/// What the numbers of a block mean, in the codes of the ESPI schema. 0 is "not given".
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ReadingType {
    pub(super) accumulation: i32,
    pub(super) commodity: i32,
    pub(super) qualifier: i32,
    pub(super) flow: i32,
    pub(super) power_of_ten: i32,
    pub(super) unit: i32,
    pub(super) default_quality: i32,
    pub(super) interval: i32,
}

#[derive(Default)]
pub(super) struct Reading {
    pub(super) line: u64,
    pub(super) start: Option<i64>,
    pub(super) duration: Option<i64>,
    pub(super) value: Option<Decimal>,
    /// `None` without a quality of its own.
    pub(super) estimated: Option<bool>,
    /// The name of a field that is not a number.
    pub(super) invalid: Option<&'static str>,
}

#[derive(Default)]
pub(super) struct Block {
    pub(super) start: Option<i64>,
    pub(super) readings: Vec<Reading>,
}

#[derive(Default)]
pub(super) struct Entry {
    pub(super) line: u64,
    pub(super) own: String,
    up: String,
    related: Vec<String>,
    is_usage_point: bool,
    /// The kind of a usage point's service: 0 is electricity.
    service: Option<i32>,
    reading_type: Option<ReadingType>,
    pub(super) blocks: Vec<Block>,
}

#[derive(Default)]
pub(super) struct Feed {
    pub(super) is_atom: bool,
    pub(super) entries: Vec<Entry>,
    /// Its `tzOffset` is 0.
    pub(super) has_zero_offset: bool,
    /// Its `dstStartRule` is the second Sunday of March.
    pub(super) has_american_summer: bool,
    entry: Entry,
    items: usize,
    readings: usize,
}

/// Edited, estimated, questionable, derived, forecast, mixed, or normalised for weather.
pub(super) fn is_estimate(quality: i32) -> bool {
    matches!(quality, 7..=13 | 15)
}

impl Feed {
    /// Ends the current entry. Resources outside any entry count as one more.
    pub(super) fn end_entry(&mut self) {
        self.entries.push(std::mem::take(&mut self.entry));
    }

    fn block(&mut self) -> &mut Block {
        if self.entry.blocks.is_empty() {
            self.entry.blocks.push(Block::default());
        }
        let last = self.entry.blocks.len() - 1;
        &mut self.entry.blocks[last]
    }

    fn reading_field(&mut self, element: &Element<'_>, text: &str) {
        let Some(reading) = self.block().readings.last_mut() else {
            return;
        };
        let (name, is_valid) = match (element.parent(), element.name) {
            ("timePeriod", "start") => {
                reading.start = seconds(text);
                ("start", reading.start.is_some())
            }
            ("timePeriod", "duration") => {
                reading.duration = seconds(text);
                ("duration", reading.duration.is_some())
            }
            ("IntervalReading", "value") => {
                reading.value = Decimal::plain(text);
                ("value", reading.value.is_some())
            }
            (_, "quality") => {
                let estimated = text.parse().ok().map(is_estimate);
                reading.estimated = reading.estimated.max(estimated);
                return;
            }
            _ => return,
        };
        if !is_valid {
            reading.invalid = Some(name);
        }
    }

    fn type_field(&mut self, element: &Element<'_>, text: &str) -> Result<(), Error> {
        let kind = self.entry.reading_type.get_or_insert_default();
        let (field, is_essential) = match element.name {
            "accumulationBehaviour" => (&mut kind.accumulation, true),
            "commodity" => (&mut kind.commodity, true),
            "flowDirection" => (&mut kind.flow, true),
            "powerOfTenMultiplier" => (&mut kind.power_of_ten, true),
            "uom" => (&mut kind.unit, true),
            "dataQualifier" => (&mut kind.qualifier, false),
            "defaultQuality" => (&mut kind.default_quality, false),
            "intervalLength" => (&mut kind.interval, false),
            _ => return Ok(()),
        };
        match text.parse() {
            Ok(number) => *field = number,
            Err(_) if is_essential => {
                let message = format!("{} is {text:?}, not a whole number", element.name);
                return Err(Error::broken(element.line, message));
            }
            Err(_) => {}
        }
        Ok(())
    }
}

/// Whole seconds. Some utilities write a fraction.
fn seconds(text: &str) -> Option<i64> {
    i64::try_from(Decimal::plain(text)?.times(1_000_000)? / 1_000_000).ok()
}

impl Visitor for Feed {
    fn open(&mut self, element: &Element<'_>, tag: &Tag<'_>) -> Result<(), Error> {
        match element.name {
            "feed" => self.is_atom = true,
            "entry" => {
                self.end_entry();
                self.entry.line = element.line;
            }
            "link" if element.is_in("entry") => {
                let href = tag.attribute("href").unwrap_or_default();
                let href = href.trim().trim_end_matches('/').to_owned();
                match tag.attribute("rel").as_deref() {
                    Some("self") => self.entry.own = href,
                    Some("up") => self.entry.up = href,
                    Some("related") => self.entry.related.push(href),
                    _ => {}
                }
            }
            "UsagePoint" => self.entry.is_usage_point = true,
            "ReadingType" if self.entry.reading_type.is_some() => {
                return Err(Error::broken(element.line, "an entry has two reading types"));
            }
            "ReadingType" => self.entry.reading_type = Some(ReadingType::default()),
            "IntervalBlock" => self.entry.blocks.push(Block::default()),
            "IntervalReading" => {
                self.block().readings.push(Reading {
                    line: element.line,
                    ..Reading::default()
                });
                self.readings += 1;
                return limits::READINGS.check(self.readings);
            }
            _ => return Ok(()),
        }
        self.items += 1;
        limits::CHANNELS.check(self.items)
    }

    fn close(&mut self, element: &Element<'_>) -> Result<(), Error> {
        let text = element.text.trim();
        match (element.parent(), element.name) {
            (_, "entry") => self.end_entry(),
            _ if text.is_empty() => {}
            _ if element.is_in("IntervalReading") => self.reading_field(element, text),
            ("ReadingType", _) => self.type_field(element, text)?,
            ("interval", "start") if element.is_in("IntervalBlock") => self.block().start = seconds(text),
            ("LocalTimeParameters", "tzOffset") => self.has_zero_offset = text == "0",
            ("LocalTimeParameters", "dstStartRule") => {
                self.has_american_summer = text.eq_ignore_ascii_case("360E2000")
            }
            ("ServiceCategory", "kind") => self.entry.service = text.parse().ok(),
            _ => {}
        }
        Ok(())
    }
}

/// Finds what an entry's blocks belong to. Utilities link by `up` and `related`, or only by the paths of
/// `self`.
pub(super) struct Links<'a> {
    types: BTreeMap<&'a str, Vec<ReadingType>>,
    /// Meter readings and usage points, by their own link and by those of their children.
    meter_readings: BTreeMap<&'a str, &'a Entry>,
    points: BTreeMap<&'a str, &'a Entry>,
    /// The service of all usage points, if they have the same.
    common_service: Option<i32>,
}

/// The part of a path above a kind of resource.
fn above<'a>(path: &'a str, resource: &str) -> Option<&'a str> {
    path.rfind(resource).map(|at| path[..at].trim_end_matches('/'))
}

impl<'a> Links<'a> {
    pub(super) fn of(entries: &'a [Entry]) -> Self {
        let mut types = BTreeMap::<_, Vec<_>>::new();
        let mut meter_readings = BTreeMap::new();
        let mut points = BTreeMap::new();
        let mut services = Vec::new();
        for entry in entries {
            let links = |child: &'static str| {
                let related = entry.related.iter().filter(move |link| link.contains(child));
                let links = related.chain([&entry.own]).filter(|link| !link.is_empty());
                links.map(move |link| (link.as_str(), entry))
            };
            if let Some(kind) = entry.reading_type {
                let known = types.entry(entry.own.as_str()).or_default();
                if known.len() < 2 && !known.contains(&kind) {
                    known.push(kind);
                }
            } else if entry.is_usage_point {
                points.extend(links("MeterReading"));
                services.push(entry.service);
            } else if entry.blocks.is_empty() && !entry.related.is_empty() {
                meter_readings.extend(links("IntervalBlock"));
            }
        }
        services.dedup();
        Self {
            types,
            meter_readings,
            points,
            common_service: services
                .first()
                .copied()
                .flatten()
                .filter(|_| services.len() == 1),
        }
    }

    fn meter_reading(&self, blocks: &Entry) -> Option<&'a Entry> {
        let own = blocks.own.as_str();
        let up = blocks.up.as_str();
        let parents = [own, up].map(|link| above(link, "/IntervalBlock"));
        let links = parents.into_iter().flatten().chain([own, up]);
        let links = links
            .chain(above(own, "/"))
            .chain(blocks.related.iter().map(String::as_str));
        links
            .filter_map(|link| self.meter_readings.get(link))
            .copied()
            .next()
    }

    /// `None` if no type is linked, or if different types have the same link.
    pub(super) fn reading_type(&self, blocks: &Entry) -> Option<ReadingType> {
        let related = self.meter_reading(blocks).into_iter().chain([blocks]);
        let linked = related
            .flat_map(|entry| &entry.related)
            .find_map(|link| self.types.get(link.as_str()));
        let only = || self.types.values().next().filter(|_| self.types.len() == 1);
        match linked.or_else(only).map(Vec::as_slice) {
            _ if blocks.reading_type.is_some() => blocks.reading_type,
            Some([kind]) => Some(*kind),
            _ => None,
        }
    }

    /// A key for the usage point, and the kind of its service.
    pub(super) fn usage_point(&self, blocks: &'a Entry) -> (&'a str, Option<i32>) {
        let entry = self.meter_reading(blocks).unwrap_or(blocks);
        let own = entry.own.as_str();
        let up = entry.up.as_str();
        let parent = |link: &'a str| above(link, "MeterReading").or_else(|| above(link, "IntervalBlock"));
        let path = [own, up]
            .into_iter()
            .filter_map(parent)
            .find(|path| !path.is_empty());
        let mut links = path.into_iter().chain([own, up]);
        match links.find_map(|link| self.points.get(link)) {
            Some(point) => (&point.own, point.service),
            None => {
                let has_commodity = self.reading_type(blocks).is_some_and(|kind| kind.commodity != 0);
                (
                    path.unwrap_or_default(),
                    self.common_service.filter(|_| !has_commodity),
                )
            }
        }
    }
}
