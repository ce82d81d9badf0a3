//! Sums amounts over arbitrary intervals into one value per quarter-hour.

use std::collections::BTreeMap;
use std::ops::Range;

use formatting::counted;
use jiff::tz::TimeZone;

use crate::base::decision::Reason;
use crate::base::energy::{EPOCH_SECONDS, Energy, Flow, epoch_of, span_of, spread};
use crate::base::error::Problem;
use crate::base::fast_path;
use crate::base::step::SHORTEST_DAY;
use crate::output::Value;
use crate::output::coverage::{Epochs, Way};
use crate::output::grid::Grid;
use crate::output::interval::Interval;
use crate::output::repeats::Repeats;
use crate::output::report::Report;
use crate::output::rounding::Rounding;

/// Longest time that one reading may cover and still say what each quarter-hour was, not what it may have
/// been. That is an hour, and the tenth by which a logger may be late.
const LONGEST_MEASURED: i64 = 3_600 + 360;

/// Takes amounts in any order, adds up what falls into an epoch, and rounds once. An amount that comes again
/// unchanged counts once.
pub(crate) struct Collector<'a> {
    sink: &'a mut dyn FnMut(&Value),
    series: Vec<Series>,
    places: BTreeMap<(String, String), usize>,
    /// A number for each meter.
    meters: BTreeMap<String, usize>,
    /// By meter and label: the direction that the file gives a series, if it is only one.
    flows: BTreeMap<(String, String), Option<Flow>>,
    rounding: Rounding,
    repeats: Repeats,
    repeated: u64,

    spread: crate::base::limits::Spread,
    /// Once a limit is exceeded, nothing more is added.
    too_large: Option<crate::base::error::Error>,
}

struct Series {
    /// Has the meter and the label, and is lent to the sink with each epoch's figures.
    value: Value,
    meter_number: usize,
    /// Epochs that the last amount touched, in order: the next may add to them.
    open: Vec<Open>,
    /// The only open epoch, in place of `open`, where the fast path finds it.
    sole: Option<Open>,
    /// From when to when the last amount was.
    last: (i64, i64),
    /// The earliest and the latest start among the amounts that took no fast path, which takes only whole
    /// quarter-hours.
    starts: (i64, i64),
    seen: Epochs,
    /// The epochs with a share of an amount that covers a day or more.
    spread: Epochs,
    /// The epochs that lack some of their rows.
    partial: Epochs,
    /// The epochs of its first amount.
    opening: Range<i64>,
    /// Whether its last amount has been added.
    has_ended: bool,
    totals: Totals,
}

#[derive(Default)]
struct Totals {
    exact: Energy,
    rounded: i64,
    /// The watt-hours without their signs.
    gross: u64,
    values: u64,
    estimated: u64,
    drawn: bool,
    fed_in: bool,
}

#[derive(Clone, Copy)]
struct Open {
    epoch: i64,
    amount: Energy,
    /// How much of the epoch the amounts cover.
    seconds: i64,
    estimated: bool,
    interval: Interval,
    line: u64,
}

/// A quarter-hour for which a file has two different values.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Conflict {
    pub(crate) epoch: i64,
}

impl Conflict {
    pub(crate) fn problem(&self, line: u64) -> Problem {
        let start = jiff::Timestamp::from_second(self.epoch * EPOCH_SECONDS);
        let start = start.map_or_else(|_| String::new(), |start| start.to_string());
        Problem {
            line,
            reason: format!("the quarter-hour from {start} has a value of the same meter in an earlier row"),
        }
    }
}

impl<'a> Collector<'a> {
    pub(crate) fn new(sink: &'a mut dyn FnMut(&Value)) -> Self {
        Self {
            sink,
            series: Vec::new(),
            places: BTreeMap::new(),
            meters: BTreeMap::new(),
            flows: BTreeMap::new(),
            rounding: Rounding::new(),
            repeats: Repeats::default(),
            repeated: 0,

            spread: crate::base::limits::Spread::default(),
            too_large: None,
        }
    }

    /// Sets the time zone at whose midnight the rounding carry restarts. The default is UTC.
    pub(crate) fn use_zone(&mut self, zone: TimeZone) {
        self.rounding.use_zone(zone);
    }

    /// Records a series' direction, so that its values don't hide gaps in the other one.
    pub(crate) fn declare(&mut self, meter: &str, label: &str, flow: Flow) {
        let known = self
            .flows
            .entry((meter.to_owned(), label.to_owned()))
            .or_insert(Some(flow));
        *known = known.filter(|known| *known == flow);
    }

    /// The place of what a meter counts under a label.
    pub(crate) fn series(&mut self, meter: &str, label: &str) -> usize {
        let next = self.series.len();
        let place = *self
            .places
            .entry((meter.to_owned(), label.to_owned()))
            .or_insert(next);
        if place == next {
            self.repeats.add_series();
            let next_meter = self.meters.len();
            self.series.push(Series {
                value: Value {
                    meter: meter.into(),
                    epoch: 0,
                    drawn: 0,
                    label: label.into(),
                    estimated: false,
                    is_partial: false,
                    is_cut: false,
                    interval: Interval::default(),
                    line: 0,
                },
                meter_number: *self.meters.entry(meter.to_owned()).or_insert(next_meter),
                open: Vec::new(),
                sole: None,
                last: (0, 0),
                starts: (i64::MAX, i64::MIN),
                seen: Epochs::default(),
                spread: Epochs::default(),
                partial: Epochs::default(),
                opening: 0..0,
                has_ended: false,
                totals: Totals::default(),
            });
        }
        place
    }

    /// What flowed from `start` to `end`: drawn, or fed in if negative.
    #[inline]
    pub(crate) fn add(
        &mut self,
        series: usize,
        (start, end): (i64, i64),
        amount: Energy,
        estimated: bool,
        line: u64,
    ) -> Result<(), Conflict> {
        let own = &mut self.series[series];
        let epoch = epoch_of(start);
        // The fast path: a new quarter-hour takes the place of the only open one.
        if (start, end) == span_of(epoch)
            && let Some(open) = &mut own.sole
            && self.too_large.is_none()
            && fast_path::is_enabled()
            && (start >= own.last.1 || end <= own.last.0)
            && own.seen.mark(epoch)
        {
            let done = std::mem::replace(
                open,
                Open {
                    epoch,
                    amount,
                    seconds: EPOCH_SECONDS,
                    estimated,
                    interval: Interval::default(),
                    line,
                },
            );
            own.last = (start, end);
            own.totals.exact.0 += amount.0;
            self.repeats.remember(series, (start, end), amount);
            own.deliver(done, self.sink, &mut self.rounding);
            return Ok(());
        }
        own.open.extend(own.sole.take());
        let added = self.add_any(series, (start, end), amount, estimated, line);
        let own = &mut self.series[series];
        if own.open.len() == 1 {
            own.sole = own.open.pop();
        }
        added
    }

    #[inline(never)]
    fn add_any(
        &mut self,
        number: usize,
        (start, end): (i64, i64),
        amount: Energy,
        estimated: bool,
        line: u64,
    ) -> Result<(), Conflict> {
        if self.too_large.is_some() {
            return Ok(());
        }
        if let Err(error) = self.spread.add(end - start) {
            self.too_large = Some(error);
            return Ok(());
        }
        let series = &mut self.series[number];
        let first = epoch_of(start);
        let last = epoch_of(end - 1).max(epoch_of(start));
        let overlaps = start < series.last.1 && end > series.last.0;
        let known = (first..=last).find(|epoch| series.seen.has(*epoch));
        // This spares rows in order a search through their whole day.
        let may_repeat =
            (series.starts.0..=series.starts.1).contains(&start) || (start, end) == span_of(first);
        if known.is_some() && may_repeat && self.repeats.contains(number, (start, end), amount) {
            self.repeated += 1;
            return Ok(());
        }
        let is_closed = |epoch: &i64| series.seen.has(*epoch) && series.find_open(*epoch).is_err();
        let closed = known.and_then(|known| (known..=last).find(is_closed));
        if let Some(epoch) = closed.or(overlaps.then_some(first)) {
            return Err(Conflict { epoch });
        }
        if series.opening.is_empty() {
            series.opening = first..last + 1;
        }
        series.last = (start, end);
        series.starts = (series.starts.0.min(start), series.starts.1.max(start));
        series.totals.exact.0 += amount.0;
        self.repeats.remember(number, (start, end), amount);
        series.close(self.sink, &mut self.rounding, |epoch| {
            epoch < first || epoch > last
        });
        // A long reading is rounded as a whole, so that its quarter-hours add up to it.
        let amount = if end - start > EPOCH_SECONDS {
            Energy::watt_hours(self.rounding.whole(series.meter_number, start, amount))
        } else {
            amount
        };
        let estimated = estimated || end - start > LONGEST_MEASURED;
        // No energy in a day is no energy in any of its quarter-hours.
        let hides_daily_course = end - start >= SHORTEST_DAY && amount.0 != 0;
        for (epoch, part) in spread(start, end, amount) {
            series.seen.mark(epoch);
            if hides_daily_course {
                series.spread.mark(epoch);
            }
            let at = series.find_open(epoch).unwrap_or_else(|at| {
                let amount = Energy(0);
                series.open.insert(
                    at,
                    Open {
                        epoch,
                        amount,
                        seconds: 0,
                        estimated,
                        interval: Interval::default(),
                        line,
                    },
                );
                at
            });
            let (epoch_start, epoch_end) = span_of(epoch);
            let open = &mut series.open[at];
            open.amount.0 += part.0;
            open.seconds += end.min(epoch_end) - start.max(epoch_start);
            open.estimated |= estimated;
            if end - start > EPOCH_SECONDS
                && let Some(interval) = Interval::within(epoch, (start, end))
            {
                open.interval = interval;
            }
        }
        Ok(())
    }

    /// Whether [`Self::add`] would take its fast path for all rising quarter-hours from `epoch` on.
    pub(crate) fn can_append(&self, series: usize, epoch: i64) -> bool {
        let own = &self.series[series];
        self.too_large.is_none()
            && own.sole.is_some()
            && own.last.1 <= span_of(epoch).0
            && own.seen.last() < Some(epoch)
    }

    /// The fast path of [`Self::add`] for a grid with a column for each of `series`, which all
    /// [`Self::can_append`]. The caller also passes the grid to [`Self::repeats`], and its epochs to
    /// [`Self::mark_appended`].
    pub(crate) fn append(&mut self, series: &[usize], grid: &Grid) {
        for row in grid.rows() {
            for (series, quarter) in series.iter().zip(row) {
                let Some(quarter) = quarter else { continue };
                let own = &mut self.series[*series];
                let done = own.sole.replace(Open {
                    epoch: quarter.epoch.into(),
                    amount: quarter.energy,
                    seconds: EPOCH_SECONDS,
                    estimated: quarter.estimated,
                    interval: Interval::default(),
                    line: quarter.line,
                });
                own.last = quarter.span();
                own.totals.exact.0 += quarter.energy.0;
                if let Some(done) = done {
                    own.deliver(done, self.sink, &mut self.rounding);
                }
            }
        }
    }

    pub(crate) fn repeats(&mut self) -> &mut Repeats {
        &mut self.repeats
    }

    pub(crate) fn mark_appended(&mut self, series: usize, epochs: &Epochs) {
        self.series[series].seen.join(epochs);
    }

    /// Records the quarter-hours that a gap cuts into. It must come before the amount that follows the gap,
    /// which closes the earlier one.
    pub(crate) fn mark_gap(&mut self, series: usize, (start, end): (i64, i64)) {
        for edge in [start, end] {
            if edge % EPOCH_SECONDS != 0 {
                self.series[series].partial.mark(epoch_of(edge));
            }
        }
    }

    /// The number and the watt-hours of a series' readings in a span, if they fill it and are still
    /// remembered.
    pub(crate) fn count(&mut self, series: usize, span: (i64, i64)) -> Option<(usize, f64)> {
        self.repeats.count(series, span)
    }

    /// The watt-hours of a series' remembered readings that start in a span.
    pub(crate) fn sum(&mut self, series: usize, span: (i64, i64)) -> f64 {
        self.repeats.sum(series, span)
    }

    /// The watt-hours of a series so far, in either direction.
    pub(crate) fn gross(&self, series: usize) -> f64 {
        let own = &self.series[series];
        let open = own
            .open
            .iter()
            .chain(&own.sole)
            .map(|open| open.amount.lossy().abs());
        own.totals.gross as f64 + open.sum::<f64>()
    }

    pub(crate) fn check_limits(&mut self) -> Result<(), crate::base::error::Error> {
        self.too_large.take().map_or(Ok(()), Err)
    }

    pub(crate) fn finish(mut self, report: &mut Report) {
        if self.repeated > 0 {
            let what = counted(self.repeated, "repeated value");
            report.skip(Reason::Proved, what, "identical to an earlier row");
        }
        let mut meters = std::collections::BTreeSet::new();
        for mut series in self.series {
            series.has_ended = true;
            series.open.extend(series.sole.take());
            series.close(self.sink, &mut self.rounding, |_| true);
            let Some((first, last)) = series.seen.range() else {
                continue;
            };
            let key = (series.value.meter.to_string(), series.value.label.to_string());
            let way = match (
                self.flows.get(&key).copied().flatten(),
                series.totals.drawn,
                series.totals.fed_in,
            ) {
                (Some(Flow::FedIn), ..) => Way::FedIn,
                (_, false, true) => Way::Negative,
                (Some(Flow::Drawn), ..) | (None, true, _) => Way::Drawn,
                (None, false, false) => Way::Idle,
            };
            report
                .covered
                .add(&series.value.meter, &series.value.label, way, &series.seen);
            report.covered.add_spread(&series.value.meter, &series.spread);
            meters.insert(series.value.meter);
            let Totals {
                exact,
                rounded,
                gross,
                values,
                estimated,
                drawn,
                fed_in,
            } = series.totals;
            report.values += values;
            report.energy += gross as f64;
            report.estimated += estimated;
            report.drawn |= drawn;
            report.fed_in |= fed_in;
            report.rounding += rounded as f64 - exact.lossy();
            report.first = Some(report.first.map_or(first, |other| other.min(first)));
            report.last = Some(report.last.map_or(last, |other| other.max(last)));
        }
        report.rounded |= self.rounding.has_rounded;
        report.meters = meters.len() as u64;
    }
}

impl Series {
    /// The index of an open epoch, or where it belongs.
    fn find_open(&self, epoch: i64) -> Result<usize, usize> {
        self.open.binary_search_by_key(&epoch, |open| open.epoch)
    }

    /// Hands the open epochs that are done to the sink.
    fn close(
        &mut self,
        sink: &mut dyn FnMut(&Value),
        rounding: &mut Rounding,
        is_done: impl Fn(i64) -> bool,
    ) {
        let mut open = std::mem::take(&mut self.open);
        for done in open.extract_if(.., |open| is_done(open.epoch)) {
            self.deliver(done, sink, rounding);
        }
        // A reading of years must not keep its memory.
        open.shrink_to(100);
        self.open = open;
    }

    #[inline(always)]
    fn deliver(&mut self, open: Open, sink: &mut dyn FnMut(&Value), rounding: &mut Rounding) {
        let drawn = rounding.whole(self.meter_number, open.epoch * EPOCH_SECONDS, open.amount);
        let totals = &mut self.totals;
        totals.rounded = totals.rounded.saturating_add(drawn);
        totals.gross = totals.gross.saturating_add(drawn.unsigned_abs());
        totals.values += 1;
        totals.estimated += u64::from(open.estimated);
        totals.drawn |= drawn > 0;
        totals.fed_in |= drawn < 0;
        let value = &mut self.value;
        value.epoch = open.epoch.unsigned_abs();
        value.drawn = drawn;
        value.estimated = open.estimated;
        value.interval = open.interval;
        // A later row or another column may have filled the gap.
        let is_short = open.seconds < EPOCH_SECONDS;
        value.is_partial = is_short && self.partial.has(open.epoch);
        value.is_cut = is_short && (self.has_ended || self.opening.contains(&open.epoch));
        value.line = open.line;
        sink(value);
    }
}
