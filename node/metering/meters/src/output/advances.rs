//! Turns a counter's readings into the energy between them, by the same rules as live readings, and reports
//! what is in doubt.

use std::borrow::Cow;
use std::ops::Range;

use counter::Reading;
use counter::file::{self, Interval};
use jiff::Timestamp;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason, Strict, kilowatt_hours};
use crate::base::energy::Energy;
use crate::counters::seams::Side;
use crate::counters::{Count, CounterId, CounterOptions, Pass};
use crate::output::report::Report;

/// A counter that falls this often in a row may be running backwards.
const BACKWARD_FALLS: usize = 3;
/// Returns to an earlier count are not worth a question up to this many watt-hours.
const MAX_UNREPORTED_WH: i128 = 1_000;

/// What a counter added between two readings, as far as that time is its file's.
pub(crate) struct Advance {
    pub(crate) span: (i64, i64),
    pub(crate) energy: Energy,
    /// The whole time between the readings.
    pub(crate) seconds: i64,
    /// The readings' places, or for one in another file, that of the nearest own reading.
    pub(crate) places: [u32; 2],
    pub(crate) estimated: [bool; 2],
}

impl Advance {
    /// Whether a reading is missing between its two. A logger that is only late takes less than half a step
    /// longer.
    pub(crate) fn spans_gap(&self, step: i64) -> bool {
        self.seconds > step * 3 / 2
    }
}

/// The median of the seconds between a counter's readings.
pub(crate) fn usual_step(steps: impl Iterator<Item = i64>) -> i64 {
    let mut steps = Vec::from_iter(steps.filter(|step| *step > 0));
    steps.sort_unstable();
    steps.get(steps.len().saturating_sub(1) / 2).copied().unwrap_or(0)
}

/// A counter's power limits, in watts.
#[derive(Clone, Copy, Default)]
pub(crate) struct PowerLimits {
    /// The limit that is stated, or derived from the readings.
    usual: u64,
    /// The limit in force, which an accepted leap may have raised.
    raised: u64,
}

/// A run of one counter's readings, and those of other files around it.
pub(crate) struct Counts<'a> {
    id: &'a CounterId,
    options: &'a CounterOptions,
    all: Cow<'a, [Count]>,
    /// The positions of its own readings.
    own: Range<usize>,
    /// The time that it books.
    window: Range<i64>,
    /// Whether other files have readings before `all`.
    is_cut: bool,
}

impl<'a> Counts<'a> {
    /// Takes at least one reading, in order of time.
    pub(crate) fn new(
        id: &'a CounterId,
        own: &'a [Count],
        options: &'a CounterOptions,
        report: &mut Report,
    ) -> Self {
        let mut counts = Self {
            id,
            options,
            all: own.into(),
            own: 0..own.len(),
            window: i64::MIN..i64::MAX,
            is_cut: false,
        };
        if let Pass::First(_) = options.pass {
            let shared = match options.max_kw {
                Some(_) => report.counter_ends.without_repeats(own),
                None => own.into(),
            };
            report.counter_ends.add(id, &shared);
        }
        if let Pass::First(seams) | Pass::Second(seams) = &options.pass {
            if let Some(seam) = seams.get(id, Side::Before, own[0].at) {
                counts.all = [&seam.context, own].concat().into();
                counts.own = seam.context.len()..counts.all.len();
                counts.window.start = seam.at;
                counts.is_cut = seam.hides_start;
            }
            if let Some(seam) = seams.get(id, Side::After, own[own.len() - 1].at) {
                counts.all.to_mut().extend(&seam.context);
                counts.window.end = seam.at;
            }
        }
        counts
    }

    /// The plain differences, for a net counter, which falls whenever energy is fed in.
    pub(crate) fn differences(&self) -> Vec<Advance> {
        let difference = |to: usize| {
            self.advance(
                [to - 1, to],
                Energy(self.all[to].shown.0 - self.all[to - 1].shown.0),
            )
        };
        (1..self.all.len()).filter_map(difference).collect()
    }

    /// Decides which readings are true. Unless stated, the limits are at least the `earlier` ones.
    pub(crate) fn explain(self, earlier: PowerLimits) -> Explained<'a> {
        let in_watt_hours = |count: &Count| Reading::new(count.at * 1_000, count.shown.nearest().into(), ());
        let readings = Vec::from_iter(self.all.iter().map(in_watt_hours));
        let usual_watts = match self.options.max_kw {
            Some(stated) => stated.watts,
            None => file::derived_limit(&readings).max(earlier.usual),
        };
        let possible = file::possible_restarts(&readings, usual_watts);
        let restarts = match self.options.restarts {
            Some(true) => possible.clone(),
            Some(false) => Vec::new(),
            None => file::evident_restarts(&readings, &possible),
        };

        let mut intervals = file::explain(&readings, usual_watts, &restarts);
        let mut max_watts = usual_watts.max(earlier.raised);
        if let Some(leap) = self.accepted_leap(&readings, &intervals) {
            max_watts = max_watts.max(leap.power(&readings));
        }

        // Release 0.6.0 asked about one leap and counted the smaller ones too, so its layouts must still
        // count them.
        let mut admitted_leaps = Vec::new();
        if max_watts > usual_watts {
            let raised = file::explain(&readings, max_watts, &restarts);
            let is_new = |one: &Interval| {
                let place = intervals.partition_point(|other| other.to < one.to);
                intervals.get(place) != Some(one)
            };
            let is_steep = |one: &Interval| one.is_counted && one.power(&readings) > usual_watts;
            admitted_leaps.extend(raised.iter().copied().filter(is_steep).filter(is_new));
            intervals = raised;
        }

        let is_open = self.options.restarts.is_none() && restarts != possible;
        let mut if_restarting = is_open.then(|| file::explain(&readings, max_watts, &possible));

        // A derived limit is so high that a long standstill would excuse another meter.
        let mut catch_ups = Vec::new();
        if self.options.max_kw.is_some() {
            catch_ups = file::count_catch_ups(&readings, &mut intervals, max_watts, self.is_cut);
            if let Some(other) = &mut if_restarting {
                file::count_catch_ups(&readings, other, max_watts, self.is_cut);
            }
        }

        Explained {
            counts: self,
            readings,
            limits: PowerLimits {
                usual: usual_watts,
                raised: max_watts,
            },
            intervals,
            if_restarting,
            admitted_leaps,
            catch_ups,
        }
    }

    /// The steepest dropped rise that the layout accepts as energy. It shows that the derived limit is too
    /// low.
    fn accepted_leap(&self, readings: &[Reading], intervals: &[Interval]) -> Option<Interval> {
        if self.options.max_kw.is_some() || self.options.accepted.is_empty() {
            return None;
        }
        intervals
            .iter()
            .copied()
            .filter(|one| !one.is_counted && one.rise(readings) > 0)
            // A load that lasts for several steps is dropped as one jump.
            .flat_map(|jump| {
                (jump.from..jump.to).map(move |from| Interval {
                    from,
                    to: from + 1,
                    ..jump
                })
            })
            .filter(|one| one.rise(readings) > 0 && self.accepts(*one))
            .max_by_key(|one| one.power(readings))
    }

    fn accepts(&self, leap: Interval) -> bool {
        self.options.accepted.contains(&leap_is_energy(self.time(leap)))
    }

    fn time(&self, interval: Interval) -> Timestamp {
        Timestamp::from_second(self.all[interval.to].at).unwrap_or_default()
    }

    /// The part of the energy between two readings that lies in the window.
    fn advance(&self, ends: [usize; 2], energy: Energy) -> Option<Advance> {
        let [from, to] = ends.map(|end| &self.all[end]);
        let span = (from.at.max(self.window.start), to.at.min(self.window.end));
        let seconds = to.at - from.at;
        // Each file rounds by itself, so a seam must not split a watt-hour.
        let until = |time: i64| match time - from.at {
            0 => 0,
            part if part == seconds => energy.0,
            part => Energy::watt_hours(energy.part(part, seconds).rounded())
                .0
                .clamp(energy.0.min(0), energy.0.max(0)),
        };
        (span.0 < span.1).then(|| Advance {
            span,
            energy: Energy(until(span.1) - until(span.0)),
            seconds,
            places: ends.map(|end| self.all[end.clamp(self.own.start, self.own.end - 1)].place),
            estimated: [from.estimated, to.estimated],
        })
    }
}

/// Readings, and the intervals between the true ones.
pub(crate) struct Explained<'a> {
    counts: Counts<'a>,
    readings: Vec<Reading>,
    pub(crate) limits: PowerLimits,
    intervals: Vec<Interval>,
    /// The intervals that `restarts = true` would give, if that is in question.
    if_restarting: Option<Vec<Interval>>,
    /// The rises that count only because an accepted leap has raised the limit, including that leap.
    admitted_leaps: Vec<Interval>,
    /// The rises that count only because a long standstill precedes them.
    catch_ups: Vec<Interval>,
}

impl Explained<'_> {
    /// Leaves the time on one side of a true reading for later, and returns that reading's time, which is
    /// among these `times`.
    pub(crate) fn postpone(&mut self, side: Side, times: &Range<i64>) -> Option<i64> {
        let at = |one: &Interval| self.counts.all[one.to].at;
        let sign = if side == Side::After { 1 } else { -1 };
        // A value that stands still may yet prove false, so a rise is the safer place.
        let rank = |one: &&Interval| (one.is_counted && one.rise(&self.readings) > 0, sign * at(one));
        // A cut within a frozen logger's standstill would book its catch-up in both parts.
        let mut intervals = self.intervals.clone();
        file::spread_catch_ups(&self.readings, &mut intervals, self.limits.raised);
        let cut = at(intervals
            .iter()
            .filter(|one| times.contains(&at(one)))
            .max_by_key(rank)?);
        match side {
            Side::Before => self.counts.window.start = cut,
            Side::After => self.counts.window.end = cut,
        }
        Some(cut)
    }

    pub(crate) fn advances(mut self, report: &mut Report) -> Vec<Advance> {
        self.report_faults(report);
        self.report_backward_runs(report);
        self.report_limit(report);
        self.report_leaps(report);
        self.report_restarts(report);
        self.report_comebacks(report);
        self.report_catch_ups(report);
        let count = self.own(&self.intervals).len();
        file::spread_catch_ups(&self.readings, &mut self.intervals, self.limits.raised);
        if self.own(&self.intervals).len() < count {
            report.skip(
                Reason::Known,
                "repeated counter readings before a rise above the power limit",
                "the rise is spread over their time as an estimate",
            );
        }
        let mut advances = Vec::with_capacity(count);
        let mut level = self.counts.all[0].shown;
        for one in &self.intervals {
            let shown = self.counts.all[one.to].shown;
            if one.is_counted {
                // The counter sees whole watt-hours, and so misses a fall by a fraction of one.
                let energy = Energy((shown.0 - level.0).max(0));
                advances.extend(self.counts.advance([one.from, one.to], energy));
                level = level.max(shown);
            } else {
                level = shown;
            }
        }
        advances
    }

    /// The intervals that end in the window.
    fn own<'b>(&self, intervals: &'b [Interval]) -> &'b [Interval] {
        let Counts { all, window, .. } = &self.counts;
        let until = |time: i64| intervals.partition_point(|one| all[one.to].at <= time);
        intervals
            .get(until(window.start)..until(window.end))
            .unwrap_or_default()
    }

    /// The watt-hours of the counted intervals.
    fn energy(&self, intervals: &[Interval]) -> i128 {
        let counted = intervals.iter().filter(|one| one.is_counted);
        counted.map(|one| one.rise(&self.readings)).sum()
    }

    fn report_faults(&self, report: &mut Report) {
        for one in self.own(&self.intervals) {
            report.began_anew += u64::from(!one.is_counted);
            if one.to > one.from + 1 {
                let what = match (
                    one.is_counted,
                    self.readings[one.to - 1].value < self.readings[one.to].value,
                ) {
                    (true, true) => "counter readings that drop and come back",
                    (true, false) => "counter readings that run ahead",
                    (false, _) => "counter readings that keep falling or jumping",
                };
                report.skip(
                    Reason::Known,
                    what,
                    "a counter gives only its advance between resets",
                );
            }
        }
    }

    /// A net meter runs backwards while it feeds in. No limit or restart explains that, and both directions
    /// would get too little energy.
    fn report_backward_runs(&self, report: &mut Report) {
        let Counts { all, own, .. } = &self.counts;
        // A run may begin in the file before.
        let fallen: i128 = all[own.start.saturating_sub(BACKWARD_FALLS)..own.end]
            .chunk_by(|one, next| next.shown < one.shown)
            .filter(|run| run.len() > BACKWARD_FALLS)
            .map(|run| run[0].shown.0 - run[run.len() - 1].shown.0)
            .sum();
        if fallen > 0 {
            let what = "a counter that keeps falling is faulty, and shows no energy in the other direction";
            report.decide(Assumption::guess(Point::Other, what).risking(Energy(fallen).rounded()));
        }
    }

    /// The guesses name their time, so a saved layout that accepts one accepts no later one.
    fn report_limit(&self, report: &mut Report) {
        let own = self.own(&self.intervals);
        let is_stated = self.counts.options.max_kw.is_some();
        let rise = |one: &Interval| one.rise(&self.readings);
        let dropped = Vec::from_iter(own.iter().copied().filter(|one| !one.is_counted && rise(one) > 0));
        if let Some(first) = dropped.first() {
            let CounterId { meter, label, .. } = self.counts.id;
            let time = self.counts.time(*first);
            let energy = dropped.iter().map(rise).sum::<i128>();
            let more = match dropped.len() - 1 {
                0 => String::new(),
                count => format!(" (and {count} more)"),
            };
            let what = format!("the jump in {label} of {meter} at {time}{more}");
            if is_stated {
                report.skip(
                    Reason::Stated,
                    format!("{} of {what}", kilowatt_hours(energy as f64)),
                    "it exceeds `max_kw`, or makes up for a fall",
                );
            } else {
                let kw = self.limits.raised as f64 / 1e3;
                let what = format!("{what} is no energy, and the power stays below {kw:.1} kW");
                report.decide(guess(Key::MaxKw, what, energy));
            }
        }
    }

    /// Asks about the steepest counted leap. Once the layout accepts one, it asks about each of the others.
    fn report_leaps(&self, report: &mut Report) {
        if self.counts.options.max_kw.is_some() {
            return;
        }

        let mut leaps = self.admitted_leaps.clone();
        let mut is_answered = !leaps.is_empty();
        let mut others = Cow::from(&self.intervals);
        if is_answered {
            let is_admitted = |one: &Interval| leaps.binary_search_by_key(&one.to, |leap| leap.to).is_ok();
            others.to_mut().retain(|one| !is_admitted(one));
        }

        // An accepted outlier would otherwise hide the next steepest one.
        while let Some(leap) = file::outlier(&self.readings, &others) {
            leaps.push(leap);
            is_answered |= self.counts.accepts(leap);
            if !is_answered {
                break;
            }
            others.to_mut().retain(|one| *one != leap);
        }

        leaps.sort_unstable_by_key(|leap| leap.to);
        for leap in self.own(&leaps) {
            let what = leap_is_energy(self.counts.time(*leap));
            report.decide(guess(Key::MaxKw, what, leap.rise(&self.readings)));
        }
    }

    fn report_catch_ups(&self, report: &mut Report) {
        let own = self.own(&self.catch_ups);
        let Some(first) = own.first() else { return };
        let time = self.counts.time(*first);
        let what = format!("a counter's leap after a standstill, at {time}, is energy, and no new meter");
        report.decide(remaining_doubt(what, self.energy(own)));
    }

    /// No value of `restarts` silences this, since a counter that restarts may show a false 0 too.
    fn report_comebacks(&self, report: &mut Report) {
        let all = file::comebacks(&self.readings, &self.intervals);
        let own = self.own(&all);
        let energy = self.energy(own);
        if energy <= MAX_UNREPORTED_WH {
            return;
        }

        let time = self.counts.time(own[0]);
        let what = format!("a counter's return to its earlier count at {time} is new energy");
        report.decide(match self.counts.options.restarts {
            Some(_) => remaining_doubt(what, energy),
            None => Assumption::inferred(Key::Restarts, what, Advice::set(Key::Restarts, false))
                .strict(Strict::Passes)
                .risking(energy.try_into().unwrap_or(i64::MAX)),
        });
    }

    fn report_restarts(&self, report: &mut Report) {
        let Some(other) = &self.if_restarting else { return };
        // A glitch across a seam only moves energy into the window, so the whole must gain too.
        let more = (self.energy(self.own(other)) - self.energy(self.own(&self.intervals)))
            .min(self.energy(other) - self.energy(&self.intervals));
        if more > 0 {
            let what = "a counter that drops and comes back has not restarted".to_owned();
            report.decide(guess(Key::Restarts, what, more));
        }
    }
}

/// Layouts accept this guess by its wording, which is therefore part of their format.
fn leap_is_energy(time: Timestamp) -> String {
    format!("a counter's leap at {time} is energy, and no false reading or new meter")
}

/// A guess that remains although the user has stated the counter's keys.
fn remaining_doubt(what: String, watt_hours: i128) -> Assumption {
    Assumption::guess(Point::Other, what).risking(watt_hours.try_into().unwrap_or(i64::MAX))
}

fn guess(key: Key, what: String, watt_hours: i128) -> Assumption {
    let advice = match key {
        Key::Restarts => Advice::set(key, true),
        _ => Advice::choices(key),
    };
    Assumption::inferred(key, what, advice)
        .strict(Strict::Passes)
        .risking(watt_hours.try_into().unwrap_or(i64::MAX))
}
