//! From amounts between two moments to one value an epoch.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::covered::{Epochs, Way};
use crate::energy::{EPOCH_SECONDS, Energy, epoch_of, spread};
use crate::{Problem, Summary, Value};

/// Longest time that one reading may cover and still say what each quarter-hour was, not what it may have been.
const LONGEST_MEASURED: i64 = 3_600;

/// Takes amounts in any order, adds up what falls into an epoch, and rounds once.
pub(crate) struct Collector<'a> {
    sink: &'a mut dyn FnMut(Value),
    series: Vec<Series>,
    places: BTreeMap<(String, String), usize>,
    began_anew: u64,
}

struct Series {
    meter: Arc<str>,
    label: Arc<str>,
    /// Epochs that the last amount touched: the next may add to them.
    open: BTreeMap<i64, Open>,
    /// From when to when the last amount was.
    last: (i64, i64),
    seen: Epochs,
    totals: Totals,
}

#[derive(Default)]
struct Totals {
    exact: Energy,
    rounded: i64,
    values: u64,
    estimated: u64,
    drawn: bool,
    fed_in: bool,
    is_rounded: bool,
    /// What rounding left over, and in which hour.
    rest: (i64, Energy),
}

struct Open {
    amount: Energy,
    /// How many amounts it was put together from.
    parts: u32,
    estimated: bool,
    line: u64,
}

/// A quarter-hour that a file gives twice, apart.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Twice {
    pub(crate) epoch: i64,
}

impl Twice {
    pub(crate) fn problem(&self, line: u64) -> Problem {
        let start = jiff::Timestamp::from_second(self.epoch * EPOCH_SECONDS);
        let start = start.map_or_else(|_| String::new(), |start| start.to_string());
        Problem {
            line,
            reason: format!("the quarter-hour from {start} has a value of the same meter further up"),
        }
    }
}

impl<'a> Collector<'a> {
    pub(crate) fn new(sink: &'a mut dyn FnMut(Value)) -> Self {
        Self {
            sink,
            series: Vec::new(),
            places: BTreeMap::new(),
            began_anew: 0,
        }
    }

    /// The place of what a meter counts under a label.
    pub(crate) fn series(&mut self, meter: &str, label: &str) -> usize {
        let next = self.series.len();
        let place = *self
            .places
            .entry((meter.to_owned(), label.to_owned()))
            .or_insert(next);
        if place == next {
            self.series.push(Series {
                meter: meter.into(),
                label: label.into(),
                open: BTreeMap::new(),
                last: (0, 0),
                seen: Epochs::default(),
                totals: Totals::default(),
            });
        }
        place
    }

    /// What flowed from `start` to `end`: drawn, or fed in if negative.
    pub(crate) fn add(
        &mut self,
        series: usize,
        (start, end): (i64, i64),
        amount: Energy,
        estimated: bool,
        line: u64,
    ) -> Result<(), Twice> {
        let Self {
            sink, series: all, ..
        } = self;
        let series = &mut all[series];
        if start < series.last.1 && end > series.last.0 {
            return Err(Twice {
                epoch: epoch_of(start),
            });
        }
        series.last = (start, end);
        let last = epoch_of(end - 1);
        let done = |epoch: &i64| *epoch < epoch_of(start) || *epoch > last;
        for (epoch, open) in series.open.extract_if(.., |epoch, _| done(epoch)) {
            series
                .totals
                .close(sink, &series.meter, &series.label, epoch, &open);
        }
        let estimated = estimated || end - start > LONGEST_MEASURED;
        for (epoch, part) in spread(start, end, amount) {
            if !series.open.contains_key(&epoch) && !series.seen.mark(epoch) {
                return Err(Twice { epoch });
            }
            let open = series.open.entry(epoch).or_insert(Open {
                amount: Energy(0),
                parts: 0,
                estimated: false,
                line,
            });
            open.amount.0 += part.0;
            open.parts += 1;
            open.estimated |= estimated;
        }
        series.totals.exact.0 += amount.0;
        series.totals.is_rounded |=
            end - start > EPOCH_SECONDS && amount != Energy::watt_hours(amount.rounded());
        Ok(())
    }

    /// A counter shows less than before.
    pub(crate) fn began_anew(&mut self) {
        self.began_anew += 1;
    }

    pub(crate) fn finish(self, summary: &mut Summary) {
        let Self { sink, series, .. } = self;
        summary.began_anew += self.began_anew;
        let mut meters = std::collections::BTreeSet::new();
        for mut series in series {
            for (epoch, open) in std::mem::take(&mut series.open) {
                series
                    .totals
                    .close(sink, &series.meter, &series.label, epoch, &open);
            }
            let Some((first, last)) = series.seen.range() else {
                continue;
            };
            let way = match (series.totals.drawn, series.totals.fed_in) {
                (true, _) => Way::Drawn,
                (false, true) => Way::FedIn,
                (false, false) => Way::Idle,
            };
            summary.covered.add(&series.meter, way, &series.seen);
            summary.rounded |= series.totals.is_rounded;
            meters.insert(series.meter);
            let Totals {
                exact,
                rounded,
                values,
                estimated,
                drawn,
                fed_in,
                ..
            } = series.totals;
            summary.values += values;
            summary.estimated += estimated;
            summary.drawn |= drawn;
            summary.fed_in |= fed_in;
            summary.rounding += rounded as f64 - exact.lossy();
            summary.first = Some(summary.first.map_or(first, |other| other.min(first)));
            summary.last = Some(summary.last.map_or(last, |other| other.max(last)));
        }
        summary.meters = meters.len() as u64;
    }
}

impl Totals {
    /// Whole watt-hours. Where a file's steps are shorter than a quarter-hour, the quarters of an hour add up to it; each hour begins
    /// anew, so that a file that begins later says the same. A value that stands for itself is rounded for itself, and a half goes up
    /// and down in turn.
    fn whole(&mut self, epoch: i64, open: &Open) -> i64 {
        if open.parts == 1 {
            return open.amount.rounded_in_turn(epoch % 2 == 0);
        }
        let hour = epoch.div_euclid(4);
        let rest = if self.rest.0 == hour {
            self.rest.1
        } else {
            Energy(0)
        };
        let exact = Energy(open.amount.0 + rest.0);
        let whole = exact.nearest();
        self.rest = (hour, Energy(exact.0 - Energy::watt_hours(whole).0));
        whole
    }

    fn close(
        &mut self,
        sink: &mut dyn FnMut(Value),
        meter: &Arc<str>,
        label: &Arc<str>,
        epoch: i64,
        open: &Open,
    ) {
        let drawn = self.whole(epoch, open);
        self.rounded += drawn;
        self.is_rounded |= open.amount != Energy::watt_hours(drawn);
        self.values += 1;
        self.estimated += u64::from(open.estimated);
        self.drawn |= drawn > 0;
        self.fed_in |= drawn < 0;
        sink(Value {
            meter: Arc::clone(meter),
            label: Arc::clone(label),
            epoch: epoch.unsigned_abs(),
            drawn,
            estimated: open.estimated,
            line: open.line,
        });
    }
}
