//! A report's one-line summary.

use std::fmt;

use formatting::{counted, grouped, plural};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::base::energy::EPOCH_SECONDS;
use crate::output::report::Report;

/// `quarter-hours of Europe/Vienna, kWh drawn, 1 meter, 1 Oct to 31 Oct 2026, 2,980 values`
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.values == 0 {
            return f.write_str("no values of electric energy");
        }
        match self.step {
            900 => f.write_str("quarter-hours")?,
            1_800 => f.write_str("half-hours")?,
            3_600 => f.write_str("hours")?,
            86_400 => f.write_str("days")?,
            step if step % 86_400 == 0 => write!(f, "steps of {} days", step / 86_400)?,
            step if step % 60 == 0 => write!(f, "steps of {} minutes", step / 60)?,
            step => write!(f, "steps of {step} s")?,
        }
        if !self.zone.is_empty() {
            write!(f, " of {}", self.zone)?;
        }
        if let Some(unit) = self.unit {
            let flow = match (self.drawn, self.fed_in) {
                (true, true) => " drawn and fed in",
                (false, true) => " fed in",
                _ => " drawn",
            };
            write!(f, ", {unit}{flow}")?;
        }
        if !self.pair.is_empty() {
            write!(f, " ({})", self.pair)?;
        }
        write!(f, ", {}", counted(self.meters, "meter"))?;
        if let Some(name) = &self.called {
            write!(f, " ({name}, after the file)")?;
        }
        if let (Some(first), Some(last)) = (self.first, self.last) {
            let zone = crate::base::zone::named(&self.zone).unwrap_or(TimeZone::UTC);
            let day =
                |epoch: i64| Timestamp::from_second(epoch * EPOCH_SECONDS).map(|at| zone.to_datetime(at));
            if let (Ok(first), Ok(last)) = (day(first), day(last)) {
                let from = if first.year() == last.year() {
                    "%-d %b"
                } else {
                    "%-d %b %Y"
                };
                let from = first.strftime(from);
                let to = last.strftime("%-d %b %Y");
                if first.date() == last.date() {
                    write!(f, ", {to}")?;
                } else {
                    write!(f, ", {from} to {to}")?;
                }
            }
        }
        write!(
            f,
            ", {} value{}",
            grouped(self.values.into(), ','),
            plural(self.values)
        )?;
        if self.estimated > 0 {
            write!(f, " ({} estimated)", grouped(self.estimated.into(), ','))?;
        }
        Ok(())
    }
}
