//! `ConsumptionRecord`, the ebUtilities XML in which Austrian operators send meter values.

use std::io::Read;

use crate::base::decision::Reason;
use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::Decimal;
use crate::base::unit::unit;
use crate::formats::channels::{Channels, Raw};
use crate::input::xml::{self, Element, Tag, Visitor};

const GAS: &str = "02";
const GAP: &str = "empty, or a provisional 0";

/// An `EP` element; `ConsumptionPosition` in versions before 1.30.
#[derive(Default)]
struct Position {
    line: u64,
    start: Option<i64>,
    /// `Some(None)` if it is not a time.
    end: Option<Option<i64>>,
    /// `Some(None)` if it is not a number.
    quantity: Option<Option<Decimal>>,
    estimated: bool,
    /// `L3`: an unreliable substitute, which operators fill with 0 until they have a value.
    is_provisional: bool,
}

/// An `EnergyData` element.
#[derive(Default)]
struct Register {
    code: String,
    unit: String,
    positions: Vec<Position>,
}

struct Record<'a, 'b> {
    out: &'a mut Channels<'b>,
    created: Option<i64>,
    is_gas: bool,
    meter: String,
    step: Option<i64>,
    register: Register,
}

pub(crate) fn read(input: &mut dyn Read, out: &mut Channels<'_>) -> Result<(), Error> {
    "ConsumptionRecord".clone_into(&mut out.report.layout);
    "Europe/Vienna".clone_into(&mut out.report.zone);
    let mut record = Record {
        out,
        created: None,
        is_gas: false,
        meter: String::new(),
        step: None,
        register: Register::default(),
    };
    xml::read(input, &mut record)
}

impl Visitor for Record<'_, '_> {
    fn open(&mut self, element: &Element<'_>, tag: &Tag<'_>) -> Result<(), Error> {
        match element.name {
            "MarketParticipantDirectory" if tag.attribute("DocumentMode").as_deref() == Some("SIMU") => {
                return Err(Error::broken(
                    element.line,
                    "this is a test message (DocumentMode is SIMU): ask the sender for the real values",
                ));
            }
            "ProcessDirectory" => {
                self.meter.clear();
                self.out.boundary()?;
            }
            "Energy" | "Consumption" => self.step = None,
            "EnergyData" | "ConsumptionData" => {
                self.register = Register {
                    code: tag.attribute("MeterCode").unwrap_or_default(),
                    unit: tag.attribute("UOM").unwrap_or_default(),
                    positions: Vec::new(),
                };
            }
            "EP" | "ConsumptionPosition" => self.register.positions.push(Position {
                line: element.line,
                ..Position::default()
            }),
            _ => {}
        }
        limits::READINGS.check(self.register.positions.len())
    }

    fn close(&mut self, element: &Element<'_>) -> Result<(), Error> {
        let text = element.text.trim();
        match (element.name, self.register.positions.last_mut()) {
            ("EnergyData" | "ConsumptionData", _) => return self.add(element.line),
            _ if text.is_empty() => {}
            ("DocumentCreationDateTime", _) => self.created = element.time(),
            ("Sector", _) => self.is_gas = text == GAS,
            ("MeteringPoint", _) => text.clone_into(&mut self.meter),
            ("MeteringIntervall", _) => {
                self.step = match text {
                    "QH" => Some(900),
                    "H" => Some(3_600),
                    _ => None,
                };
            }
            ("MeterCode", _) => text.clone_into(&mut self.register.code),
            ("BillingUOM", _) => text.clone_into(&mut self.register.unit),
            ("DTF" | "DateTimeFrom", Some(last)) => last.start = element.time(),
            ("DTT" | "DateTimeTo", Some(last)) => last.end = Some(element.time()),
            ("BQ" | "BillingQuantity", Some(last)) => last.quantity = Some(Decimal::plain(text)),
            // Measured, or read by the operator or the customer. L2 and L3 are substitutes.
            ("MM" | "MeteringMethod", Some(last)) => {
                last.estimated = !matches!(text, "L1" | "01" | "02" | "04");
                last.is_provisional = text == "L3";
            }
            _ => {}
        }
        Ok(())
    }
}

impl Record<'_, '_> {
    fn add(&mut self, line: u64) -> Result<(), Error> {
        let out = &mut *self.out;
        let register = std::mem::take(&mut self.register);
        let code = register.code.trim();
        let unit_name = register.unit.to_ascii_lowercase();
        if self.is_gas || unit_name.contains("va") {
            out.report.skip(Reason::Known, code, "not active electric energy");
            return Ok(());
        }
        if self.meter.is_empty() {
            return Err(Error::broken(
                line,
                "the values have no MeteringPoint before them",
            ));
        }
        let Some(channel) = out.obis_register(&self.meter, code)? else {
            return Ok(());
        };
        let Some(unit) = unit(if unit_name == "kwt" { "kw" } else { &unit_name }) else {
            let message = format!("the unit of {code} is {:?}, not KWH", register.unit);
            return Err(Error::broken(line, message));
        };
        let place = out.open(channel)?;
        for position in register.positions {
            let by_step = || Some(position.start? + self.step?);
            match (
                position.start.zip(position.end.unwrap_or_else(by_step)),
                position.quantity,
            ) {
                (_, None) => out.report.skip(Reason::Known, format!("values of {code}"), GAP),
                (_, Some(None)) => out.problem(position.line, "its quantity is not a number"),
                (None, _) => out.problem(
                    position.line,
                    "it needs a start and an end with an offset from UTC",
                ),
                (_, Some(Some(number))) if position.is_provisional && number.is_zero() => {
                    out.report.skip(Reason::Known, format!("values of {code}"), GAP);
                }
                (Some(span), Some(Some(number))) => {
                    let raw = Raw {
                        line: position.line,
                        span,
                        number,
                        unit,
                        estimated: position.estimated,
                        issued: self.created,
                    };
                    out.add(place, &raw)?;
                }
            }
        }
        Ok(())
    }
}
