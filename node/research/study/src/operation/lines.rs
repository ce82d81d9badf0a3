//! Writes a member's `meters` as a line for the community file.

use community::Meter as Listed;
use jiff::civil::{DateTime, Time};

use super::Operation;
use crate::input::community::meter::Meter;
use crate::input::community::period::ALWAYS;

impl Operation {
    /// Returns the `meters` of the member with this index as they are written, but with the directions that
    /// `direction_of` gives.
    pub fn meters_line(&self, member: usize, direction_of: impl Fn(&Listed) -> Option<String>) -> String {
        let written = &self.community.member[member];
        let mut meters = written.meters.clone();
        if meters.is_empty() {
            meters.push(Meter::new(written.name.clone()));
        }

        let pairs = meters.iter().zip(&self.terms.members[member].meters);
        let tables = Vec::from_iter(pairs.map(|(meter, listed)| table(meter, direction_of(listed))));
        format!("meters = [{}]", tables.join(", "))
    }
}

fn table(meter: &Meter, direction: Option<String>) -> String {
    let mut keys = vec![format!("id = {}", toml::Value::from(meter.id.as_str()))];
    keys.extend(direction.map(|direction| format!("direction = \"{direction}\"")));
    if meter.registers > 1 {
        keys.push(format!("registers = {}", meter.registers));
    }
    if meter.time.start != ALWAYS.start {
        keys.push(format!("from = \"{}\"", first(meter.time.start)));
    }
    if meter.time.end != ALWAYS.end {
        keys.push(format!("until = \"{}\"", last(meter.time.end)));
    }
    format!("{{ {} }}", keys.join(", "))
}

fn first(start: DateTime) -> String {
    if start.time() == Time::midnight() {
        return start.date().to_string();
    }
    start.strftime("%Y-%m-%d %H:%M").to_string()
}

/// A date as `until` includes its day.
fn last(end: DateTime) -> String {
    match end.date().yesterday() {
        Ok(day) if end.time() == Time::midnight() => day.to_string(),
        _ => end.strftime("%Y-%m-%d %H:%M").to_string(),
    }
}
