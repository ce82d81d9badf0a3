//! SDAT-CH, the ebIX XML in which Swiss operators send load profiles (`ValidatedMeteredData`).

use std::io::Read;

use crate::base::decision::Reason;
use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::Decimal;
use crate::base::unit::unit;
use crate::formats::channels::{Channel, Channels, Direction, Raw};
use crate::input::xml::{self, Element, Tag, Visitor};

const ACTIVE_ENERGY: &str = "8716867000030";
const ACTIVE_POWER: &str = "8716867000016";
/// The parts of active energy that a local community did and did not cover.
const SHARES: [&str; 2] = ["2404050010123", "2404050010124"];
const TEMPORARY: &str = "21";

/// A `MeteringData` element.
#[derive(Default)]
struct Series {
    start: Option<i64>,
    end: Option<i64>,
    resolution: String,
    resolution_unit: String,
    meter: String,
    direction: Option<Direction>,
    /// The grid areas of an exchange point.
    from: String,
    to: String,
    product: String,
    unit: String,
    observations: Vec<Observation>,
}

#[derive(Default)]
struct Observation {
    line: u64,
    position: Option<u32>,
    /// `Some(None)` if it is not a number.
    volume: Option<Option<Decimal>>,
    is_temporary: bool,
    estimated: bool,
}

struct Document<'a, 'b> {
    out: &'a mut Channels<'b>,
    created: Option<i64>,
    is_cancellation: bool,
    series: Series,
}

pub(crate) fn read(input: &mut dyn Read, out: &mut Channels<'_>) -> Result<(), Error> {
    "SDAT".clone_into(&mut out.report.layout);
    "Europe/Zurich".clone_into(&mut out.report.zone);
    let mut document = Document {
        out,
        created: None,
        is_cancellation: false,
        series: Series::default(),
    };
    xml::read(input, &mut document)
}

impl Visitor for Document<'_, '_> {
    fn open(&mut self, element: &Element<'_>, _: &Tag<'_>) -> Result<(), Error> {
        let series = &mut self.series;
        match element.name {
            "MeteringData" => *series = Series::default(),
            "ConsumptionMeteringPoint" => series.direction = Some(Direction::Drawn),
            "ProductionMeteringPoint" => series.direction = Some(Direction::FedIn),
            "Observation" => series.observations.push(Observation {
                line: element.line,
                ..Observation::default()
            }),
            _ => {}
        }
        limits::READINGS.check(series.observations.len())
    }

    fn close(&mut self, element: &Element<'_>) -> Result<(), Error> {
        let series = &mut self.series;
        let text = element.text.trim();
        match (element.parent(), element.name) {
            (_, "MeteringData") => {
                let series = std::mem::take(series);
                return self.add(&series, element.line);
            }
            _ if text.is_empty() => {}
            ("InstanceDocument", "Creation") => self.created = element.time(),
            ("InstanceDocument", "Status") => self.is_cancellation = text == "1",
            ("Interval", "StartDateTime") => series.start = element.time(),
            ("Interval", "EndDateTime") => series.end = element.time(),
            ("Resolution", "Resolution") => text.clone_into(&mut series.resolution),
            ("Resolution", "Unit") => text.clone_into(&mut series.resolution_unit),
            (parent, "VSENationalID") if parent.ends_with("MeteringPoint") => {
                text.clone_into(&mut series.meter)
            }
            ("OutArea", _) => text.clone_into(&mut series.from),
            ("InArea", _) => text.clone_into(&mut series.to),
            ("Product", "MeasureUnit") => text.clone_into(&mut series.unit),
            (parent, name) if element.is_in("Product") && [parent, name].contains(&"ID") => {
                text.clone_into(&mut series.product);
            }
            (parent, name) => match (series.observations.last_mut(), name) {
                (Some(last), "Sequence") => last.position = text.parse().ok(),
                (Some(last), "Volume") => last.volume = Some(Decimal::plain(text)),
                (Some(last), _) if [parent, name].contains(&"Condition") => {
                    // A measured value has no condition; 56 is an estimate.
                    last.estimated = true;
                    last.is_temporary = text == TEMPORARY;
                }
                _ => {}
            },
        }
        Ok(())
    }
}

impl Series {
    fn name(&self) -> String {
        let direction = match self.direction {
            Some(Direction::FedIn) => "production".to_owned(),
            Some(_) => "consumption".to_owned(),
            None => format!("{} to {}", self.from, self.to),
        };
        match self.product.as_str() {
            ACTIVE_ENERGY | "" => direction,
            product => format!("{direction} {product}"),
        }
    }

    fn step(&self) -> Option<i64> {
        let unit = match self.resolution_unit.as_str() {
            "SEC" => 1,
            "MIN" => 60,
            "HUR" => 3_600,
            "" if self.observations.len() == 1 => return Some(self.end? - self.start?),
            _ => return None,
        };
        Some(i64::from(self.resolution.parse::<u16>().ok()?) * unit)
    }
}

impl Document<'_, '_> {
    fn add(&mut self, series: &Series, line: u64) -> Result<(), Error> {
        let out = &mut *self.out;
        let name = series.name();
        if self.is_cancellation {
            out.report.skip(
                Reason::Known,
                "cancelled document",
                "it removes nothing that was imported",
            );
            return Ok(());
        }
        if series.meter.is_empty() {
            out.report
                .skip(Reason::Known, "aggregated series", "not a metering point");
            return Ok(());
        }
        let unit = match series.unit.to_ascii_lowercase().as_str() {
            "kwt" => unit("kw"),
            "maw" => unit("mw"),
            other => unit(other),
        };
        let default = match series.product.as_str() {
            product if SHARES.contains(&product) => Some(Err("a community's share of the metered energy")),
            product @ (ACTIVE_ENERGY | ACTIVE_POWER | "") => series.direction.map(|direction| {
                Ok(Channel {
                    direction,
                    preference: u8::from(product == ACTIVE_POWER),
                    ..Channel::default()
                })
            }),
            _ if unit.is_some() => None,
            _ => Some(Err("not active energy")),
        };
        let Some(channel) = out.register(&series.meter, &name, default)? else {
            return Ok(());
        };
        let broken = |what: &str| Error::broken(line, format!("{name} of {} needs {what}", series.meter));
        let unit = unit.ok_or_else(|| broken("a MeasureUnit such as KWH"))?;
        let first = series
            .start
            .ok_or_else(|| broken("a StartDateTime with an offset"))?;
        let step = series.step().filter(|step| *step > 0);
        let step = step.ok_or_else(|| broken("a Resolution in MIN or HUR"))?;
        out.boundary()?;
        let place = out.open(channel)?;
        for observation in &series.observations {
            let index = observation.position.and_then(|position| position.checked_sub(1));
            let start = index.and_then(|index| first.checked_add(i64::from(index).checked_mul(step)?));
            let start = start.filter(|start| series.end.is_none_or(|end| *start < end));
            match (start, observation.volume) {
                (None, _) => out.problem(observation.line, "its Sequence is not within the Interval"),
                (_, Some(None)) => out.problem(observation.line, "its Volume is not a number"),
                (Some(start), Some(Some(number))) if !(observation.is_temporary && number.is_zero()) => {
                    let raw = Raw {
                        line: observation.line,
                        span: (start, start.saturating_add(step)),
                        number,
                        unit,
                        estimated: observation.estimated,
                        issued: self.created,
                    };
                    out.add(place, &raw)?;
                }
                _ => out.report.skip(
                    Reason::Known,
                    format!("values of {name}"),
                    "empty, or a temporary 0",
                ),
            }
        }
        Ok(())
    }
}
