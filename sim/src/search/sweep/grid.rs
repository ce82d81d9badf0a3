//! The combinations of settings that a sweep runs.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::ops::RangeInclusive;

use jiff::ToSpan as _;
use jiff::civil::Date;

use super::SweepArgs;
use crate::community::Settings;
use crate::faults::LineProperty;
use crate::faults::clock::{grace, read_day};
use crate::faults::duration::read_duration;
use crate::scenario::parameters::read_parameter;

pub(super) fn read_days(text: &str) -> Result<RangeInclusive<Date>, String> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let days = read_day(first)?..=read_day(last)?;
    if days.is_empty() {
        Err("the last day is before the first; expected a range such as `2016-06-06..2016-06-12`".to_owned())
    } else {
        Ok(days)
    }
}

pub(super) fn read_values(text: &str) -> Result<(String, Vec<String>), String> {
    let (name, values) = read_parameter(text)?;
    let values = Vec::from_iter(values.split(',').map(str::to_owned));
    if values.iter().any(String::is_empty) {
        Err("a value is empty; expected a list such as `margin=0,0.02`".to_owned())
    } else {
        Ok((name, values))
    }
}

fn sorted(values: &[u64]) -> Vec<u64> {
    let mut values = values.to_vec();
    values.sort_unstable();
    values
}

/// Replaces each combination with one for each distinct value. Without values, the file's setting stays.
fn vary<T: Clone + PartialEq>(all: &mut Vec<Settings>, values: &[T], set: impl Fn(&mut Settings, T)) {
    if values.is_empty() {
        return;
    }
    for base in std::mem::take(all) {
        for (n, value) in values.iter().enumerate() {
            if !values[..n].contains(value) {
                let mut combination = base.clone();
                set(&mut combination, value.clone());
                all.push(combination);
            }
        }
    }
}

impl SweepArgs {
    /// Returns the distinct days in order, or a single `None` for the file's.
    pub(super) fn days(&self) -> Vec<Option<Date>> {
        if self.day.is_empty() {
            return vec![None];
        }

        let mut days = BTreeSet::new();
        for range in &self.day {
            let series = range.start().series(1.day());
            days.extend(series.take_while(|day| range.contains(day)));
        }
        days.into_iter().map(Some).collect()
    }

    /// Whether it varies something that only a community has.
    pub(super) fn needs_community(&self) -> bool {
        !(self.day.is_empty()
            && self.grace.is_empty()
            && self.gate.is_empty()
            && self.variant.is_empty()
            && self.fault_length.is_empty())
    }

    /// Returns an upper bound of the number of combinations, without building them.
    pub(super) fn size(&self) -> u64 {
        let sizes = [
            self.variant.len(),
            self.nodes.len(),
            self.grace.len(),
            self.gate.len(),
            self.fault_length.len(),
        ];
        let sizes = self.parameter.iter().map(|(_, values)| values.len()).chain(sizes);
        sizes.map(|size| size.max(1) as u64).fold(1, u64::saturating_mul)
    }

    /// Returns the combinations, ordered by their [coordinates](Point::coordinates).
    pub(super) fn combinations(&self) -> Vec<Settings> {
        let mut all = vec![Settings::default()];
        vary(&mut all, &self.variant, |settings, name| {
            settings.variant = Some(name)
        });
        vary(&mut all, &sorted(&self.nodes), |settings, nodes| {
            settings.nodes = Some(nodes)
        });
        vary(&mut all, &sorted(&self.grace), |settings, epochs| {
            settings.grace = Some(epochs)
        });
        vary(&mut all, &sorted(&self.gate), |settings, gate| {
            settings.gate = Some(gate)
        });
        for (name, values) in &self.parameter {
            vary(&mut all, values, |settings, value| {
                settings.parameters.push((name.clone(), value))
            });
        }
        vary(&mut all, &sorted(&self.fault_length), |settings, minutes| {
            settings.fault_length = Some(minutes)
        });
        all
    }
}

/// What differs between the runs of a point. All points have the same repetitions, so their runs form pairs.
#[derive(Clone, Copy)]
pub(super) struct Repetition {
    /// `None` for the file's.
    pub(super) day: Option<Date>,
    pub(super) seed: u64,
}

/// A combination of settings, which runs once for each repetition.
pub(super) struct Point {
    pub(super) nodes: u64,
    /// `None` without a community.
    pub(super) grace_epochs: Option<u64>,
    /// It has a gate exactly if the cluster clears the market.
    pub(super) settings: Settings,
    /// Whether each seed also replaces that of the study's random bids.
    pub(super) reseeds_bids: bool,
    /// The programs' commands, with the values of their parameters.
    pub(super) commands: Vec<Vec<String>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Axis {
    Variant,
    Nodes,
    Grace,
    Gate,
    Parameter,
    FaultLength,
}

impl Axis {
    /// The name of the option that sets it.
    pub(super) fn option(self) -> &'static str {
        match self {
            Axis::Variant => "variant",
            Axis::Nodes => "nodes",
            Axis::Grace => "grace",
            Axis::Gate => "gate",
            Axis::Parameter => "parameter",
            Axis::FaultLength => "fault-length",
        }
    }
}

/// One setting of a point.
#[derive(PartialEq, Eq)]
pub(super) struct Coordinate {
    pub(super) axis: Axis,
    /// The value as its option takes it.
    pub(super) argument: String,
    /// The heading and the value in a CSV file.
    pub(super) column: String,
    pub(super) value: String,
}

/// Converts a setting's values to numbers, if all are of one kind. Also returns their unit, which is empty
/// for plain numbers.
pub(super) fn quantities(values: &[&Coordinate]) -> Option<(Vec<f64>, &'static str)> {
    let read = |unit: &'static str, number: fn(&str) -> Option<f64>| {
        let numbers: Option<Vec<f64>> = values
            .iter()
            .map(|coordinate| number(&coordinate.value))
            .collect();
        Some((numbers?, unit))
    };
    // The rate 0 stands for `unlimited`.
    let rate = |text: &str| Some(LineProperty::Bandwidth.parse(text).filter(|rate| *rate > 0)? as f64 / 1e3);

    read("", |text| text.parse::<f64>().ok().filter(|x| x.is_finite()))
        .or_else(|| read("ms", |text| Some(read_duration(text).ok()? as f64)))
        .or_else(|| {
            read("percent", |text| {
                Some(LineProperty::PacketLoss.parse(text)? as f64 / 1e4)
            })
        })
        .or_else(|| read("kbit_s", rate))
}

impl Point {
    /// All points of a sweep have the same axes.
    pub(super) fn coordinates(&self) -> Vec<Coordinate> {
        let settings = &self.settings;
        let mut all = Vec::new();
        let mut add = |axis, argument: String, column: &str, value: &dyn Display| {
            all.push(Coordinate {
                axis,
                argument,
                column: column.to_owned(),
                value: value.to_string(),
            });
        };

        if let Some(name) = &settings.variant {
            add(Axis::Variant, name.clone(), "variant", name);
        }
        add(Axis::Nodes, self.nodes.to_string(), "nodes", &self.nodes);
        if let Some(epochs) = self.grace_epochs {
            add(Axis::Grace, grace(epochs), "grace_minutes", &(epochs * 15));
        }
        if let Some(gate) = settings.gate {
            add(Axis::Gate, format!("{gate}m"), "gate_minutes", &gate);
        }
        for (name, value) in &settings.parameters {
            let column = format!("parameter_{name}");
            add(Axis::Parameter, format!("{name}={value}"), &column, value);
        }
        if let Some(minutes) = settings.fault_length {
            let argument = format!("{minutes}m");
            add(Axis::FaultLength, argument, "fault_minutes", &minutes);
        }
        all
    }

    /// Returns the options with which `replay` repeats a run.
    pub(super) fn options(&self, Repetition { day, seed }: Repetition) -> Vec<String> {
        let mut options = vec![format!("--seed={seed}")];
        if self.reseeds_bids {
            options.push(format!("--bid-seed={seed}"));
        }
        if let Some(day) = day {
            options.push(format!("--day={day}"));
        }
        for Coordinate { axis, argument, .. } in self.coordinates() {
            options.push(format!("--{}={argument}", axis.option()));
        }
        options
    }
}
