//! Prices by date and time of day, and the series that they can follow.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::calendar::{ALWAYS, Moment, Span, overlap};
use crate::money::PriceRule;
use crate::stored::Stored;

/// The quarter-hours that meet all of these conditions, in local time. The default has none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct When {
    /// The dates.
    pub span: Span,
    /// A bit for each month; the lowest is January.
    pub months: u16,
    /// A bit for each day of the week; the lowest is Monday.
    pub weekdays: u16,
    /// A bit for each quarter-hour on the clock; the lowest begins at midnight.
    pub quarters: u128,
}

impl Default for When {
    fn default() -> Self {
        Self {
            span: ALWAYS,
            months: (1 << 12) - 1,
            weekdays: (1 << 7) - 1,
            quarters: (1 << 96) - 1,
        }
    }
}

impl When {
    fn includes(&self, Moment { epoch, time, .. }: &Moment) -> bool {
        self.span.contains(epoch)
            && self.months & (1 << (time.month() - 1)) != 0
            && self.weekdays & (1 << time.weekday().to_monday_zero_offset()) != 0
            && self.quarters & (1 << (time.hour() * 4 + time.minute() / 15)) != 0
    }

    /// Whether it matches every quarter-hour of this span, and no others.
    fn covers(&self, span: &Span) -> bool {
        self.span == *span
            && self.months.trailing_ones() >= 12
            && self.weekdays.trailing_ones() >= 7
            && self.quarters.trailing_ones() >= 96
    }
}

/// How a price is determined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rate {
    /// A constant.
    Fixed(i64),
    /// A series × `times` + `plus`.
    Series {
        /// Its key in the [`SeriesSet`].
        name: String,
        /// In millionths.
        times: i64,
        /// A price.
        plus: i64,
    },
    /// Only for shared energy.
    Rule(PriceRule),
}

/// A rate that depends on the time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// The last entry that matches applies. If none does, the price is missing.
    pub entries: Vec<(When, Rate)>,
}

impl Schedule {
    /// Returns a schedule with these entries.
    pub fn new(entries: Vec<(When, Rate)>) -> Self {
        Self { entries }
    }

    /// Returns a schedule that always has this value.
    pub fn fixed(value: i64) -> Self {
        Self::new(vec![(When::default(), Rate::Fixed(value))])
    }

    pub(crate) fn rates(&self) -> impl Iterator<Item = &Rate> {
        self.entries.iter().map(|(_, rate)| rate)
    }

    pub(crate) fn at(&self, moment: &Moment) -> Option<&Rate> {
        let entry = self.entries.iter().rfind(|(when, _)| when.includes(moment));
        entry.map(|(_, rate)| rate)
    }

    /// Returns the entries that can apply in a span, limited to it.
    pub(crate) fn within(&self, limits: &Span) -> Self {
        let mut entries = Vec::new();
        for (when, rate) in &self.entries {
            let Some(span) = overlap(&when.span, limits) else {
                continue;
            };
            let mut when = When { span, ..*when };

            // The last entry that matches applies, so one that always matches hides all before it.
            if when.covers(limits) {
                entries.clear();
                when = When::default();
            }
            entries.push((when, rate.clone()));
        }
        Self::new(entries)
    }
}

/// Prices of consecutive epochs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Series {
    /// The epoch of the first value.
    pub first: u64,
    /// `None` where the price is unknown.
    pub values: Vec<Option<i64>>,
}

/// Series by name.
pub type SeriesSet = BTreeMap<String, Series>;

impl Stored for Series {
    const KIND: &'static str = "price-series";
}

impl Series {
    /// Returns a series that begins with the epoch `first`.
    pub fn new(first: u64, values: Vec<Option<i64>>) -> Self {
        Self { first, values }
    }

    /// Returns the epochs from the first value to the last.
    pub fn span(&self) -> Span {
        self.first..self.first.saturating_add(self.values.len() as u64)
    }

    /// Returns an epoch's price, if it is known.
    pub fn at(&self, epoch: u64) -> Option<i64> {
        let index = usize::try_from(epoch.checked_sub(self.first)?).ok()?;
        *self.values.get(index)?
    }

    /// Returns the part within a span.
    pub fn slice(&self, span: Span) -> Self {
        let span = overlap(&span, &self.span()).unwrap_or_default();
        Self::new(span.start, span.map(|epoch| self.at(epoch)).collect())
    }

    /// Takes over all prices that `newer` knows.
    pub fn merge(&mut self, newer: &Self) {
        if self.values.is_empty() {
            self.clone_from(newer);
        } else if !newer.values.is_empty() {
            let span = self.first.min(newer.first)..self.span().end.max(newer.span().end);
            *self = Self::new(
                span.start,
                span.map(|epoch| newer.at(epoch).or(self.at(epoch))).collect(),
            );
        }
    }
}
