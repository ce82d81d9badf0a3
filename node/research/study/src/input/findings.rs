//! The causes that stop a study unless they are accepted. Missing values have [their own module](crate::input::gaps).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use causes::{Cause, Remedy, Report};
use formatting::{abridged_list, counted, kwh};
use meters::{Clock, Spike};
use serde::Serialize;

use crate::input::gaps::MISSING_VALUES;
use crate::input::quantity::SUSPECT_PRICE_RATIO;

const SPREAD_VALUES: &str = "spread-values";
const IMPOSSIBLE_VALUE: &str = "impossible-value";
const AMBIGUOUS_NUMBER: &str = "ambiguous-number";
const SUSPECT_PRICE: &str = "suspect-price";
const STALE_TRADES: &str = "stale-trades";
/// The most members or variants that a message lists.
const MAX_NAMED: usize = 20;

/// The names of the causes that can stop a study.
pub const CAUSES: &[&str] = &[
    MISSING_VALUES,
    SPREAD_VALUES,
    IMPOSSIBLE_VALUE,
    AMBIGUOUS_NUMBER,
    SUSPECT_PRICE,
    STALE_TRADES,
];

/// A price far above the supplier's.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct SuspectPrice {
    #[serde(skip)]
    pub(crate) what: &'static str,
    /// In millionths of the currency per kWh.
    pub(crate) price: i64,
    pub(crate) currency: String,
    /// How 15 cents are written in its place.
    #[serde(skip)]
    pub(crate) example: &'static str,
}

impl fmt::Display for SuspectPrice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} reaches {} {} per kWh, over {SUSPECT_PRICE_RATIO} times the supplier's highest price; 15 cents are written {}",
            self.what,
            self.price as f64 / 1e6,
            self.currency,
            self.example
        )
    }
}

/// What can make a study's results wrong.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Finding {
    SpreadValues {
        /// By member: the days over which its values were spread.
        days: BTreeMap<String, u64>,
    },
    ImpossibleValue {
        /// The member, or the meter if files are read without a community.
        of: String,
        /// The number of such values.
        values: usize,
        largest: Spike,
        /// When that was, by the community's clock.
        #[serde(skip)]
        time: String,
    },
    AmbiguousNumber {
        readings: BTreeSet<String>,
    },
    SuspectPrice {
        variant: String,
        #[serde(flatten)]
        price: SuspectPrice,
    },
    StaleTrades {
        variants: Vec<String>,
    },
}

impl Cause for Finding {
    const NAMES: &'static [&'static str] = CAUSES;

    fn name(&self) -> &'static str {
        match self {
            Self::SpreadValues { .. } => SPREAD_VALUES,
            Self::ImpossibleValue { .. } => IMPOSSIBLE_VALUE,
            Self::AmbiguousNumber { .. } => AMBIGUOUS_NUMBER,
            Self::SuspectPrice { .. } => SUSPECT_PRICE,
            Self::StaleTrades { .. } => STALE_TRADES,
        }
    }
}

impl Finding {
    /// Finds the members or meters that have quarter-hours whose values were spread over a day or more, or
    /// into a plant's night.
    pub(crate) fn of_spreading<'a>(quarters: impl Iterator<Item = (&'a str, u64)>) -> Option<Self> {
        let mut days = BTreeMap::new();
        for (name, count) in quarters.filter(|(_, count)| *count > 0) {
            // Rounding evens out the days on which clocks change.
            days.insert(name.to_owned(), ((count + 48) / 96).max(1));
        }
        (!days.is_empty()).then_some(Self::SpreadValues { days })
    }

    /// The finding of a member's or a meter's impossible values, if it has any.
    pub(crate) fn of_spikes(name: &str, spikes: &[Spike], clock: &Clock) -> Option<Self> {
        let largest = *spikes.iter().max_by_key(|spike| spike.drawn.abs())?;
        Some(Self::ImpossibleValue {
            of: name.to_owned(),
            values: spikes.len(),
            largest,
            time: clock.moment(largest.epoch),
        })
    }

    pub(crate) fn report(&self) -> Report {
        let (message, advice) = match self {
            Self::SpreadValues { days } => {
                let affected = days.iter().map(|(name, days)| match days {
                    1 => format!("{name} (1 day)"),
                    _ => format!("{name} ({days} days)"),
                });
                let message = format!(
                    "values of {} were spread evenly over a day or more, or into a plant's night, so trades and savings may \
                     be far off: a solar roof then feeds in at night",
                    abridged_list(affected, MAX_NAMED)
                );
                (message, "Use files with hours or quarter-hours")
            }
            Self::ImpossibleValue {
                of,
                values,
                largest,
                time,
            } => {
                let message = format!(
                    "{of} has {} above a household's fuse and far above its usual {}: up to {} in the quarter-hour from {time}",
                    counted(*values as u64, "value"),
                    kwh(largest.usual_wh),
                    kwh(largest.drawn.abs())
                );
                (
                    message,
                    "Correct those rows, or make a file with the right values the last entry of `files`",
                )
            }
            Self::AmbiguousNumber { readings } => (
                Vec::from_iter(readings.iter().map(String::as_str)).join("; "),
                "Write it in one of these ways",
            ),
            Self::SuspectPrice { variant, price } => (format!("{variant}: {price}"), "Correct its unit"),
            Self::StaleTrades { variants } => {
                let message = format!(
                    "{}: the saved trades were made for other inputs: the period, members, needs, surpluses or prices have \
                     changed, so these are not the mechanism's results",
                    abridged_list(variants, MAX_NAMED)
                );
                (message, "Run the mechanism again in Python, and save the study")
            }
        };
        Report::of(self, message).remedy(Remedy::new(advice))
    }
}

/// Words accepted causes, except for missing values, which are listed gap by gap.
pub(crate) fn warnings(accepted: &[Report]) -> impl Iterator<Item = String> {
    let others = accepted.iter().filter(|report| report.name != MISSING_VALUES);
    others.map(|report| format!("{} (accepted: {})", report.message, report.name))
}

/// Words causes for callers that have no `--accept`, such as Python and scenarios.
pub(crate) fn in_one_message(reports: &[Report]) -> String {
    let mut sentences = Vec::new();
    for report in reports {
        sentences.push(format!("{}: {}", report.name, report.message));
        sentences.extend(report.remedies.iter().map(|remedy| remedy.advice.clone()));
    }

    let names = Vec::from_iter(BTreeSet::from_iter(reports.iter().map(|report| &report.name)));
    sentences.push(format!(
        "If it is intended, add accept = {names:?} after the community's name"
    ));
    sentences.join(". ")
}
