//! MSCONS, the EDIFACT message in which German, Swiss and Austrian operators exchange meter values.

mod time;
mod value;

use std::io::BufRead;

use jiff::tz::TimeZone;

use crate::base::decision::Reason;
use crate::base::energy::Unit;
use crate::base::error::Error;
use crate::base::timestamp::LocalTime;
use crate::base::zone;
use crate::formats::channels::{Channels, ObisFields};
use crate::input::edifact::{Segment, Segments};
use time::Times;

/// From `UNH` to `UNT`.
#[derive(Default)]
struct Message {
    first_segment: u64,
    /// Why none of its values are taken.
    skipped: Option<(String, &'static str)>,
    issued: Option<i64>,
    zone: Option<TimeZone>,
    /// Whether the time of a value followed from its position.
    has_positions: bool,
    location: Location,
}

/// From `LOC` to the next location.
#[derive(Default)]
struct Location {
    meter: Option<String>,
    /// A balancing group, a grid area or a profile.
    other: Option<String>,
    device: String,
    times: Times,
    item: Option<Item>,
}

/// From `LIN` to the next one: the values of one register.
#[derive(Default)]
struct Item {
    register: String,
    unit: String,
    times: Times,
    /// Values so far, and where the last one ended.
    count: i64,
    last_end: Option<i64>,
    /// The unit code of the last value, and what it means.
    target: Option<(String, Option<Target>)>,
}

#[derive(Clone, Copy)]
struct Target {
    place: usize,
    unit: Unit,
    is_counter: bool,
}

/// A `QTY` segment with the times that follow it.
struct Quantity {
    segment: Segment,
    times: Times,
    fault: Option<String>,
}

struct Reader<'a, 'b> {
    file: &'a str,
    out: &'a mut Channels<'b>,
    message: Message,
    quantity: Option<Quantity>,
    last_meter: Option<String>,
}

pub(crate) fn read(input: impl BufRead, file: &str, out: &mut Channels<'_>) -> Result<(), Error> {
    "MSCONS".clone_into(&mut out.report.layout);
    let mut segments = Segments::new(input);
    let mut reader = Reader {
        file,
        out,
        message: Message::default(),
        quantity: None,
        last_meter: None,
    };
    let mut in_interchange = false;
    let mut in_message = false;
    let mut has_message = false;
    while let Some(segment) = segments.next()? {
        match segment.tag() {
            "UNB" | "UNH" | "UNZ" if in_message => return Err(segments.truncated("a message has no UNT")),
            "UNB" if in_interchange => return Err(segments.truncated("an interchange has no UNZ")),
            "UNB" if segment.part(11, 0) == "1" => {
                return Err(Error::broken(
                    segment.number,
                    "this is a test interchange (UNB ends in the test indicator 1): ask the sender for the real values",
                ));
            }
            "UNB" => in_interchange = true,
            "UNZ" => in_interchange = false,
            "UNH" => {
                in_message = true;
                has_message = true;
            }
            "UNT" => in_message = false,
            "QTY" if !in_message => {
                return Err(Error::broken(
                    segment.number,
                    "a value outside a message (UNH to UNT)",
                ));
            }
            _ => {}
        }
        reader.take(segment)?;
    }
    if in_message || in_interchange || !has_message {
        return Err(segments.truncated("it does not end with UNT and UNZ"));
    }
    Ok(())
}

impl Reader<'_, '_> {
    fn take(&mut self, segment: Segment) -> Result<(), Error> {
        match segment.tag() {
            "DTM" => return self.time(&segment),
            "STS" => return Ok(()),
            _ => self.finish_quantity()?,
        }
        let message = &mut self.message;
        let location = &mut message.location;
        match (segment.tag(), segment.part(1, 0)) {
            ("UNH", _) => {
                let kind = segment.part(2, 0);
                *message = Message {
                    first_segment: segment.number,
                    skipped: (!matches!(kind, "MSCONS" | ""))
                        .then(|| (format!("{kind} message"), "only MSCONS is supported")),
                    ..Message::default()
                };
            }
            ("BGM", _) if segment.part(3, 0) == "1" => {
                let what = format!("message {}", segment.part(2, 0));
                message.skipped = Some((what, "a cancellation; it removes nothing that was imported"));
            }
            ("UNT", declared) => {
                if let Some((what, reason)) = message.skipped.take() {
                    self.out.report.skip(Reason::Known, what, reason);
                }
                let count = segment.number + 1 - message.first_segment;
                if message.has_positions && declared.parse().is_ok_and(|declared: u64| declared > count) {
                    return Err(Error::broken(
                        segment.number,
                        format!(
                            "UNT counts {declared} segments, but the message has {count}: a lost value would shift the times of all later ones"
                        ),
                    ));
                }
            }
            ("NAD", _) if location.item.is_some() => *location = Location::default(),
            ("LOC", _) => self.locate(&segment)?,
            ("RFF", "MG") => segment.part(1, 1).clone_into(&mut location.device),
            ("LIN", _) => {
                location.item = Some(Item {
                    register: segment.part(3, 0).to_owned(),
                    ..Item::default()
                });
            }
            ("PIA", function) => {
                let item = location.item.get_or_insert_default();
                if item.count > 0 {
                    *item = Item::default();
                }
                if function == "5" || item.register.is_empty() {
                    item.register = register(&segment);
                }
            }
            ("MEA", "AAZ") => segment
                .part(3, 0)
                .clone_into(&mut location.item.get_or_insert_default().unit),
            ("QTY", _) if message.skipped.is_none() => {
                self.quantity = Some(Quantity {
                    segment,
                    times: Times::default(),
                    fault: None,
                });
            }
            _ => {}
        }
        Ok(())
    }

    fn locate(&mut self, segment: &Segment) -> Result<(), Error> {
        let location = &mut self.message.location;
        // Swiss messages have the id in the fourth component.
        let id = [segment.part(2, 0), segment.part(2, 3)];
        let id = id.into_iter().find(|id| !id.is_empty());
        if !matches!(segment.part(1, 0), "172" | "90") {
            // Directly after a metering point, it only says where that belongs.
            if location.item.is_some() || location.meter.is_none() {
                *location = Location {
                    other: Some(format!("LOC+{} {}", segment.part(1, 0), id.unwrap_or_default())),
                    ..Location::default()
                };
            }
            return Ok(());
        }
        *location = Location {
            meter: id.map(str::to_owned),
            ..Location::default()
        };
        if let Some(zone) = id.and_then(zone::of_meter) {
            zone.clone_into(&mut self.out.report.zone);
        }
        if self.last_meter != location.meter {
            self.last_meter.clone_from(&location.meter);
            self.out.boundary()?;
        }
        Ok(())
    }

    fn time(&mut self, segment: &Segment) -> Result<(), Error> {
        let message = &mut self.message;
        if let Some(quantity) = &mut self.quantity {
            if segment.part(1, 0) == "163" && quantity.times.start.is_some() {
                quantity.fault = Some("it has two start times".to_owned());
            } else if let Err(fault) = quantity.times.read(segment) {
                quantity.fault = Some(fault);
            }
        } else if segment.part(1, 0) == "137" {
            let utc = LocalTime::new(TimeZone::UTC);
            message.issued = time::moment(segment.part(1, 1)).and_then(|at| time::seconds(at, None, &utc));
        } else if let Some(zone) = time::declared_zone(segment) {
            message.zone = Some(zone);
        } else {
            let location = &mut message.location;
            let times = location
                .item
                .as_mut()
                .map_or(&mut location.times, |item| &mut item.times);
            // Most values have their own times. Those that need this one are reported as having none.
            if times.read(segment).is_err() {
                times.start = None;
                times.step = None;
            }
        }
        Ok(())
    }

    fn finish_quantity(&mut self) -> Result<(), Error> {
        let Some(quantity) = self.quantity.take() else {
            return Ok(());
        };
        let mut item = self.message.location.item.take().unwrap_or_default();
        self.add(&quantity, &mut item)?;
        item.count += 1;
        self.message.location.item = Some(item);
        Ok(())
    }
}

/// The register that `PIA` names. Some senders do not release the colon of an OBIS code.
fn register(segment: &Segment) -> String {
    let first = segment.part(2, 0);
    let second = segment.part(2, 1);
    if first.contains('-') && !first.contains(':') && ObisFields::of(second).is_some() {
        format!("{first}:{second}")
    } else {
        first.to_owned()
    }
}
