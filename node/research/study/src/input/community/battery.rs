//! The `[[battery]]` blocks: stationary batteries, electric cars and flexible loads.

use std::collections::BTreeSet;
use std::path::PathBuf;

use formatting::quantity::Quantity;
use jiff::civil::Date;
use market::battery::Battery;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use toml::Value;

use super::Community;
use super::period::Times;
use super::timed::Conditions;
use crate::CommunityError;
use crate::input::limits;
use crate::input::quantity::{self, Share, WHOLE, WattHours};

/// A `[[battery]]` block. Each member that it names has one such battery.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct BatteryBlock {
    pub(crate) name: String,
    members: Vec<String>,
    pub(crate) capacity: WattHours,
    /// In watts.
    #[serde(deserialize_with = "watts")]
    pub(crate) power: i64,
    /// Only a flexible load has none.
    pub(super) efficiency: Option<Share>,
    pub(crate) control: Control,
    /// A battery with this key is a car.
    pub(crate) trips: Option<Vec<TripBlock>>,
    /// A battery with this key is the store of a flexible load: the meter that drains it.
    pub(crate) serves: Option<String>,
    pub(crate) initial: Option<WattHours>,
    pub(crate) feeds_back: Option<bool>,
    /// Whether it also serves its neighbours when a line is full.
    #[serde(default)]
    pub(crate) shared: bool,
}

/// What decides when a battery charges.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Value")]
pub(crate) enum Control {
    OnArrival,
    OwnUse,
    OwnBill,
    Community,
    Schedule(PathBuf),
}

impl TryFrom<Value> for Control {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        let file = value.as_table().filter(|table| table.len() == 1);
        let file = file.and_then(|table| table.get("schedule")?.as_str());
        match (value.as_str(), file) {
            (Some("on-arrival"), _) => Ok(Self::OnArrival),
            (Some("own-use"), _) => Ok(Self::OwnUse),
            (Some("own-bill"), _) => Ok(Self::OwnBill),
            (Some("community"), _) => Ok(Self::Community),
            (_, Some(file)) => Ok(Self::Schedule(file.into())),
            _ => Err(format!(
                "{value} is no control; expected \"own-use\", \"own-bill\", \"community\", \"on-arrival\" or {{ schedule = \"FILE\" }}"
            )),
        }
    }
}

pub(super) fn watts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    let value = Value::deserialize(deserializer)?;
    let watts = value
        .as_str()
        .and_then(|text| quantity::read(Quantity::Power, text));
    let invalid = || D::Error::custom(format!("{value} is invalid; expected a power such as \"5 kW\""));
    watts.filter(|watts| *watts >= 0).ok_or_else(invalid)
}

/// An entry of `trips`: a recurring time during which a car is not plugged in.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "toml::Table")]
pub(crate) struct TripBlock {
    times: Times,
    /// Departure and return, in minutes since the midnight before the departure.
    pub(crate) minutes: [i32; 2],
    pub(crate) energy: i64,
    /// The least charge at departure; at least `energy`.
    pub(crate) needs: i64,
}

impl TryFrom<toml::Table> for TripBlock {
    type Error = String;

    fn try_from(mut table: toml::Table) -> Result<Self, String> {
        const KEYS: [&str; 8] = [
            "from",
            "until",
            "energy",
            "needs",
            "days",
            "months",
            "valid_from",
            "valid_until",
        ];
        const EXAMPLE: &str = "{ from = \"07:30\", until = \"17:00\", energy = \"8 kWh\" }";
        if let Some(key) = table.keys().find(|key| !KEYS.contains(&key.as_str())) {
            return Err(format!("a trip has no `{key}`; expected {}", KEYS.join(", ")));
        }
        let message = |error: toml::de::Error| error.message().to_owned();
        let mut amount = |key: &str| {
            table
                .remove(key)
                .map(WattHours::deserialize)
                .transpose()
                .map_err(message)
        };
        let energy = amount("energy")?;
        let needs = amount("needs")?;
        let incomplete = || format!("a trip needs two times of day and its energy, as in {EXAMPLE}");
        let energy = energy.filter(|_| table.contains_key("from") && table.contains_key("until"));
        let energy = energy.ok_or_else(incomplete)?;
        let times = table.try_into::<Conditions>().map_err(message)?.times()?;
        let [(_, from), (_, until)] = times.hours.clone().ok_or_else(incomplete)?;
        if from % 15 != 0 || until % 15 != 0 || from == 24 * 60 {
            return Err(
                "a trip must begin (before 24:00) and end on a quarter-hour, such as \"07:45\"".to_owned(),
            );
        }
        Ok(Self {
            times,
            minutes: [from, if until > from { until } else { until + 24 * 60 }],
            energy: energy.0,
            needs: needs.unwrap_or(energy).max(energy).0,
        })
    }
}

impl TripBlock {
    pub(crate) fn departs_on(&self, date: Date) -> bool {
        self.times.includes_day(date)
    }
}

impl BatteryBlock {
    /// Whether a member has this battery.
    pub(crate) fn belongs_to(&self, member: &str) -> bool {
        self.members.iter().any(|pattern| matches(pattern, member))
    }

    /// Whether it is neither a car nor a flexible load, which have a demand of their own and are part of the
    /// baseline.
    pub(crate) fn is_stationary(&self) -> bool {
        self.trips.is_none() && self.serves.is_none()
    }

    /// Returns the efficiency in millionths.
    pub(crate) fn efficiency(&self) -> i64 {
        self.efficiency.map_or(WHOLE, |share| share.0.into())
    }

    /// Whether the battery can store anything.
    pub(crate) fn can_store(&self) -> bool {
        self.capacity.0 > 0 && self.power >= 4
    }

    /// Whether the battery is planned for the community's bill.
    pub(crate) fn serves_community(&self) -> bool {
        self.control == Control::Community && self.can_store()
    }

    /// Returns the watt-hours stored when the study begins.
    pub(crate) fn initial_charge(&self) -> i64 {
        if self.serves.is_some() {
            return self.capacity.0;
        }

        let largest_need = self
            .trips
            .iter()
            .flatten()
            .map(|trip| trip.needs)
            .max()
            .unwrap_or(0);
        self.initial
            .map_or(largest_need.min(self.capacity.0), |initial| initial.0)
    }

    /// Returns the watt-hours that a stationary battery has delivered from its initial charge, if it ends
    /// with `stored`.
    pub(crate) fn initial_delivery(&self, stored: i64) -> i64 {
        (self.initial_charge() - stored).max(0) * self.efficiency() / WHOLE
    }

    /// Returns the battery without its trips and its initial charge.
    pub(crate) fn stationary(&self) -> Result<Battery, CommunityError> {
        let reason = "`efficiency` must be from 1 % to 100 %, `capacity` at most 1000 MWh, and `power` at most 4000 MW";
        Battery::new(self.capacity.0, self.power / 4, self.efficiency()).map_err(|_| self.error(reason))
    }

    /// Returns an error about this block.
    pub(crate) fn error(&self, reason: impl std::fmt::Display) -> CommunityError {
        CommunityError::about(&self.name, format!("battery {:?}: {reason}", self.name))
    }

    fn check(&self, community: &Community) -> Result<(), CommunityError> {
        self.stationary()?;
        for pattern in &self.members {
            if !community
                .member
                .iter()
                .any(|member| matches(pattern, &member.name))
            {
                let message = format!(
                    "battery {:?}: no member matches {pattern:?}; write a member's name, in which * stands for any text",
                    self.name
                );
                return Err(CommunityError::about(pattern, message));
            }
        }

        if self.serves.is_some() {
            return self.check_flexible_load();
        }
        if self.efficiency.is_none() {
            return Err(self.error("`efficiency` is missing; add it, as in efficiency = \"95 %\""));
        }

        let is_for_cars = self.feeds_back.is_some() || self.control == Control::OnArrival;
        match &self.trips {
            None if is_for_cars => Err(self.error(
                "`feeds_back` and \"on-arrival\" are for cars; remove that from a home battery, or add `trips` if this is a car, or `serves` for a flexible load",
            )),
            Some(trips) if trips.len() > limits::TRIPS => {
                Err(self.error(format!("`trips` has at most {} entries", limits::TRIPS)))
            }
            _ => Ok(()),
        }
    }
}

/// Whether a name fits a pattern in which `*` stands for any text.
fn matches(pattern: &str, name: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else {
        return pattern == name;
    };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = name.strip_prefix(first).and_then(|name| name.strip_suffix(last));
    let find_all = |inner| {
        middle
            .split('*')
            .try_fold(inner, |left: &str, part| Some(left.split_once(part)?.1))
    };
    inner.and_then(find_all).is_some()
}

/// Returns the index of the name that equals `pattern`, or else of all that fit it.
pub(crate) fn matching<'a>(names: impl Iterator<Item = &'a String> + Clone, pattern: &str) -> Vec<usize> {
    if let Some(index) = names.clone().position(|name| name == pattern) {
        return vec![index];
    }
    let fitting = names.enumerate().filter(|(_, name)| matches(pattern, name));
    fitting.map(|(index, _)| index).collect()
}

impl Community {
    /// Whether there are batteries, and they have the same schedules without trading.
    pub(crate) fn has_schedules_independent_of_trading(&self) -> bool {
        let blocks = &self.batteries;
        !blocks.is_empty() && blocks.iter().all(|block| block.control != Control::Community)
    }

    pub(super) fn check_batteries(&self) -> Result<(), CommunityError> {
        let mut names = BTreeSet::new();
        for block in &self.batteries {
            if !names.insert(&block.name) {
                return Err(block.error("names must be unique"));
            }
            block.check(self)?;
        }
        self.check_served_meters()
    }

    /// Returns the baseline: no trading and no stationary batteries. Cars and flexible loads still need their
    /// energy, and charge on arrival.
    pub(crate) fn baseline(&self) -> Self {
        let mut baseline = self.without_trading();
        baseline.batteries.retain(|block| !block.is_stationary());
        for block in &mut baseline.batteries {
            block.control = Control::OnArrival;
        }
        baseline
    }
}
