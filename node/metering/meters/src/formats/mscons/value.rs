//! Resolves the channel, unit and time of a `QTY` segment.

use jiff::tz::TimeZone;

use super::{Item, Quantity, Reader, Target, time};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Reason};
use crate::base::energy::Unit;
use crate::base::error::Error;
use crate::base::number::Decimal;
use crate::base::timestamp::{LocalTime, Moment};
use crate::base::zone;
use crate::formats::channels::{Channel, ObisFields, Raw};

impl Reader<'_, '_> {
    pub(super) fn add(&mut self, quantity: &Quantity, item: &mut Item) -> Result<(), Error> {
        let segment = &quantity.segment;
        let qualifier = segment.part(1, 0);
        let text = segment.part(1, 1);
        let code = segment.part(1, 2);
        if item.target.as_ref().is_none_or(|(known, _)| known != code) {
            let target = self.target(item, code, segment.number)?;
            item.target = Some((code.to_owned(), target));
        }
        let Some((_, Some(target))) = item.target else {
            return Ok(());
        };
        let span = self.span(quantity, item, target.is_counter)?;
        if let Ok(Some((_, end))) = span {
            item.last_end = Some(end);
        }
        let gap = match qualifier {
            "20" | "Z30" => Some("marked unusable or missing"),
            "31" => Some("an annual estimate"),
            _ if text.is_empty() => Some("empty"),
            _ if span == Ok(None) => Some("counter readings without a time of day"),
            _ => None,
        };
        if let Some(reason) = gap {
            self.out
                .report
                .skip(Reason::Known, format!("values of {}", item.register), reason);
            return Ok(());
        }
        // Both decimal marks are in use whatever UNA declares, and numbers have no thousands separators.
        let number = Decimal::plain(&text.replace(',', "."));
        match (span, number) {
            (Ok(Some(span)), Some(number)) => {
                let raw = Raw {
                    line: segment.number,
                    span,
                    number,
                    unit: target.unit,
                    // True, delivered and period quantities; the others are substitutes, proposals and
                    // forecasts.
                    estimated: !matches!(qualifier, "220" | "46" | "136"),
                    issued: self.message.issued,
                };
                return self.out.add(target.place, &raw);
            }
            (Err(reason), _) => self.out.problem(segment.number, format!("(segment) {reason}")),
            _ => self
                .out
                .problem(segment.number, format!("(segment) {text:?} is not a number")),
        }
        Ok(())
    }

    /// Where an item's values with this unit code belong; `None` if they are skipped.
    fn target(&mut self, item: &Item, code: &str, line: u64) -> Result<Option<Target>, Error> {
        let location = &self.message.location;
        if let Some(other) = &location.other {
            self.out.report.skip(Reason::Known, other, "not a metering point");
            return Ok(None);
        }
        let code = if code.is_empty() { &item.unit } else { code }.to_ascii_uppercase();
        let register = &item.register;
        if OTHER_UNITS.contains(&code.as_str()) {
            self.out.report.skip(
                Reason::Known,
                format!("{register} in {code}"),
                "not active energy",
            );
            return Ok(None);
        }
        if matches!(register.as_str(), "AUA" | "FPA") && !self.out.options.registers.contains_key(register) {
            self.out
                .report
                .skip(Reason::Known, register, "energy lost or shifted by redispatch");
            return Ok(None);
        }
        let meter = location.meter.clone();
        let meter = meter.unwrap_or_else(|| self.out.unnamed_meter(self.file));
        let Some(channel) = self.out.obis_register(&meter, register)? else {
            return Ok(None);
        };
        let unit = match code.as_str() {
            "" if ObisFields::of(register).is_some_and(|fields| fields.is_power()) => {
                self.out.options.unit.unwrap_or_else(|| {
                    let what = format!("{register} is mean power in kW");
                    self.out.report.decide(Assumption::inferred(
                        Key::Unit,
                        what,
                        Advice::set(Key::Unit, "kWh"),
                    ));
                    Unit::KW
                })
            }
            "" | "KWH" => Unit::KWh,
            "WHR" | "WH" => Unit::Wh,
            "MWH" => Unit::MWh,
            "WTT" | "W" => Unit::W,
            "KWT" | "KW" => Unit::KW,
            "MAW" | "MW" => Unit::MW,
            _ => {
                let reason =
                    format!("(segment) {register} has the unknown unit {code:?}; KWH or KWT is expected");
                self.out.problem(line, reason);
                return Ok(None);
            }
        };
        let is_counter = channel.is_counter && !unit.is_power();
        let name = if unit.is_power() {
            format!("{} in {unit}", channel.name)
        } else {
            channel.name.clone()
        };
        let channel = Channel {
            is_counter,
            name,
            device: location.device.clone(),
            preference: if unit.is_power() {
                u8::MAX
            } else {
                channel.preference
            },
            ..channel
        };
        Ok(Some(Target {
            place: self.out.open(channel)?,
            unit,
            is_counter,
        }))
    }

    /// The time of a value, or what is wrong with it; `None` for a counter's reading without one.
    fn span(&mut self, quantity: &Quantity, item: &Item, is_counter: bool) -> Result<Span, Error> {
        if let Some(fault) = &quantity.fault {
            return Ok(Err(fault.clone()));
        }
        let own = quantity.times;
        let outer = item.times.or(self.message.location.times);
        let step = own.step.or(outer.step);
        let span = match (own.start, outer.start.zip(step), own.or(outer).instant()) {
            (Some(from), ..) => {
                let clock = self.clock(&[Some(from), own.end])?;
                time::seconds(from, item.last_end, &clock).and_then(|start| match own.end {
                    Some(until) => Some((start, time::end(start, from, until, &clock)?)),
                    None => Some((start, start + step?)),
                })
            }
            (None, Some((first, step)), _) if own.end.is_none() && own.instant().is_none() => {
                self.message.has_positions = true;
                let clock = self.clock(&[Some(first), outer.end])?;
                let start = time::seconds(first, None, &clock).map(|first| first + item.count * step);
                let last = outer.end.and_then(|end| time::seconds(end, start, &clock));
                if start.zip(last).is_some_and(|(start, last)| start >= last) {
                    return Ok(Err("more values than the period has intervals".to_owned()));
                }
                start.map(|start| (start, start + step))
            }
            (None, _, Some(at)) if is_counter => {
                let clock = self.clock(&[Some(at)])?;
                let after = item.last_end.map(|last| last + 1);
                return Ok(Ok(time::seconds(at, after, &clock).map(|at| (at, at))));
            }
            _ if is_counter => return Ok(Ok(None)),
            _ => None,
        };
        let span = span.filter(|(start, end)| start < end || is_counter && start == end);
        Ok(span
            .map(Some)
            .ok_or_else(|| "it has no start before its end".to_owned()))
    }

    /// The clock for these times.
    fn clock(&mut self, moments: &[Option<Moment>]) -> Result<LocalTime, Error> {
        let zones =
            || Advice::example(Key::Zone, "Europe/Berlin").then(" or ", Advice::set(Key::Zone, "UTC"));
        let is_local = moments
            .iter()
            .any(|moment| matches!(moment, Some(Moment::Local(_))));
        let zone = match (&self.message.zone, &self.out.options.time_zone) {
            _ if !is_local => TimeZone::UTC,
            (Some(declared), _) => declared.clone(),
            (None, Some(name)) => {
                self.out.report.zone.clone_from(name);
                zone::named(name)
                    .ok_or_else(|| Error::ask(Key::Zone, format!("unknown time zone {name:?}"), zones()))?
            }
            (None, None) => {
                "UTC".clone_into(&mut self.out.report.zone);
                self.out.report.decide(Assumption::inferred(
                    Key::Zone,
                    "times without an offset are UTC",
                    Advice::key(Key::Zone),
                ));
                TimeZone::UTC
            }
        };
        Ok(LocalTime::new(zone))
    }
}

type Span = Result<Option<(i64, i64)>, String>;

/// Reactive and apparent energy and power, irradiance, wind speed, percent, volumes, temperature, voltage and
/// current.
const OTHER_UNITS: &[&str] = &[
    "K3", "KVARH", "KVR", "KVAR", "K5", "MAH", "MAR", "KVA", "KVAH", "C79", "D54", "MTS", "P1", "MTQ", "M3",
    "NM3", "LTR", "CEL", "VLT", "AMP",
];
