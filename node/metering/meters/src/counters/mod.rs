//! What is known about a file's counters besides their readings: what the user states, and how other files
//! continue them.

mod chain;
pub(crate) mod ends;
pub(crate) mod seams;

use std::collections::BTreeSet;
use std::str::FromStr;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::base::energy::Energy;
use seams::Seams;

/// A counter's reading.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Count {
    /// Unix seconds.
    pub(crate) at: i64,
    pub(crate) shown: Energy,
    /// Its line in a table, or its position in a channel.
    pub(crate) place: u32,
    pub(crate) estimated: bool,
}

/// What makes readings in two files those of one counter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CounterId {
    pub(crate) meter: String,
    pub(crate) label: String,
    /// The serial number, if the format has one.
    pub(crate) device: String,
    pub(crate) is_fed_in: bool,
}

/// A layout's keys about counters.
#[derive(Clone, Debug, Default)]
pub struct CounterOptions {
    /// The highest plausible power.
    pub max_kw: Option<MaxKw>,
    /// Whether deep falls are routine restarts.
    pub restarts: Option<bool>,
    /// When a row's count was read.
    pub count_at: Option<CountAt>,
    pub(crate) pass: Pass,
    /// The layout's accepted guesses, which may confirm that a leap is energy.
    pub(crate) accepted: BTreeSet<String>,
}

/// Files that are read together may take two passes, because only the first shows for certain which of them
/// continue each other.
#[derive(Clone, Debug, Default)]
pub(crate) enum Pass {
    #[default]
    Only,
    First(Seams),
    Second(Seams),
}

impl CounterOptions {
    /// Lets reports collect what [`Seams::between`] needs. Questions that another file may settle wait for
    /// the second pass.
    pub fn begin_first_pass(&mut self, forecast: Seams) {
        self.pass = Pass::First(forecast);
    }

    /// Lets the file's counters continue in the other files.
    pub fn begin_second_pass(&mut self, seams: Seams) {
        self.pass = Pass::Second(seams);
    }
}

/// When the count in a row with one time was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CountAt {
    /// At that time.
    RowTime,
    /// At the end of the interval that begins then.
    IntervalEnd,
}

impl FromStr for CountAt {
    type Err = toml::de::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        toml::Value::from(text).try_into()
    }
}

/// A power limit of at least one watt.
#[derive(Clone, Copy, Debug)]
pub struct MaxKw {
    pub(crate) watts: u64,
}

/// Why a text is no [`MaxKw`].
#[derive(Debug, thiserror::Error)]
#[error("expected a number of kilowatts from 0.001 to 1000000000, such as 30 or 4.6")]
pub struct InvalidMaxKw;

impl FromStr for MaxKw {
    type Err = InvalidMaxKw;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let kw: f64 = text
            .parse()
            .ok()
            .filter(|kw| (1e-3..=1e9).contains(kw))
            .ok_or(InvalidMaxKw)?;
        Ok(Self {
            watts: ((kw * 1e3).round() as i64).unsigned_abs(),
        })
    }
}

impl<'de> Deserialize<'de> for MaxKw {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        // `peak_kw` takes quotes, so users will write them here too.
        let text = match toml::Value::deserialize(input)? {
            toml::Value::String(text) => text,
            other => other.to_string(),
        };
        text.parse()
            .map_err(|error| D::Error::custom(format!("`max_kw`: {error}")))
    }
}

impl Serialize for MaxKw {
    fn serialize<S: Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
        output.serialize_f64(self.watts as f64 / 1e3)
    }
}
