//! Reduces columns of `quarters` to a few hundred points each, so that the report stays small for a study of
//! any length.

use std::ops::Range;

use jiff::civil::DateTime;
use serde_json::{Value, json};

/// The most points in a chart: 32 days of hours, or 8 days of quarter-hours.
const POINTS: usize = 768;
/// The most points if each is a day or more: a leap year.
const DAY_POINTS: usize = 366;

/// A study's quarter-hours, divided into the periods that charts show as one point each.
pub(super) struct Periods {
    /// The length of a period, in words.
    length: String,
    /// The local time at which each period starts.
    labels: Vec<String>,
    rows: Vec<Range<usize>>,
    /// The distinct series. Variants mostly have the same prices, which the page then holds once.
    series: Vec<Value>,
}

impl Periods {
    /// `times` has the local start of each quarter-hour.
    pub(super) fn new(times: &[DateTime]) -> Self {
        let starts_where = |is_start: fn(DateTime, DateTime) -> bool| -> Vec<usize> {
            let rows = 0..times.len();
            rows.filter(|row| *row == 0 || is_start(times[row - 1], times[*row]))
                .collect()
        };
        let hours = starts_where(|_, time| time.minute() == 0);
        let (length, format, starts) = if times.len() <= POINTS {
            ("quarter-hour".to_owned(), "%F %R", (0..times.len()).collect())
        } else if hours.len() <= POINTS {
            ("hour".to_owned(), "%F %R", hours)
        } else {
            let days = starts_where(|before, time| before.date() != time.date());
            let step = days.len().div_ceil(DAY_POINTS);
            let length = match step {
                1 => "day".to_owned(),
                _ => format!("{step} days"),
            };
            (length, "%F", days.into_iter().step_by(step).collect())
        };
        let ends = starts.iter().copied().skip(1).chain([times.len()]);
        let label = |row: &usize| times[*row].strftime(format).to_string();
        Self {
            length,
            labels: starts.iter().map(label).collect(),
            rows: starts.iter().zip(ends).map(|(start, end)| *start..end).collect(),
            series: Vec::new(),
        }
    }

    /// Adds a column's mean, lowest and highest value in each period, and returns the index of that series.
    /// Empty cells don't count; a column without any value has no series.
    pub(super) fn add(&mut self, column: &[Option<f64>]) -> Option<usize> {
        column.iter().flatten().next()?;
        let known = |rows: &Range<usize>| column[rows.clone()].iter().flatten().copied();
        let mean = |rows| {
            let mean = known(rows).reduce(|sum, value| sum + value)? / known(rows).count() as f64;
            // Six decimals, as in the tables.
            Some((mean * 1e6).round() / 1e6)
        };
        let extreme = |pick: fn(f64, f64) -> f64| -> Vec<Option<f64>> {
            self.rows.iter().map(|rows| known(rows).reduce(pick)).collect()
        };
        let mut series = json!({ "mean": self.rows.iter().map(mean).collect::<Vec<_>>() });
        let low = extreme(f64::min);
        let high = extreme(f64::max);
        if low != high {
            series["low"] = low.into();
            series["high"] = high.into();
        }
        let index = self.series.iter().position(|other| *other == series);
        Some(index.unwrap_or_else(|| {
            self.series.push(series);
            self.series.len() - 1
        }))
    }

    pub(super) fn into_json(self) -> Value {
        json!({ "length": self.length, "at": self.labels, "series": self.series })
    }
}
