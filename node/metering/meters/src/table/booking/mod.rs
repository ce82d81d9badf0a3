//! Of the columns, registers and tables that measure the same energy, books one per quarter-hour.
//!
//! A possible duplicate is buffered, and booked only where the preferred source has no value. See "Energy
//! counts once" in `docs/reference/meter-files.md`.

mod comparison;
mod houses;

use std::collections::{BTreeMap, BTreeSet};

use jiff::tz::TimeZone;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Reason};
use crate::base::energy::{EPOCH_SECONDS, Energy, Flow};
use crate::base::error::Error;
use crate::base::limits;
use crate::counters::CounterId;
use crate::heading::Heading;
use crate::heading::rank::Rank;
use crate::layout::{Excess, SHORTEST_DAY};
use crate::output::collector::{Collector, Conflict};
use crate::output::coverage::Epochs;
use crate::output::report::Report;
use crate::table::clock_change;
use crate::table::time_span::{HOUR, TimeSpan};
use comparison::DroppedPart;
use houses::Houses;

/// Readings that are held back at most, at 64 bytes each.
const MAX_HELD: usize = 200_000;
/// Portals round a sum and its parts separately, so the two may differ by this many watt-hours and a share.
const SUM_SLACK_WH: f64 = 10.0;
/// That share is the sum divided by this: 2 %.
const SUM_TOLERANCE_DIVISOR: f64 = 50.0;

/// A column, or a register in it, of one meter.
pub(crate) struct Source {
    pub(crate) meter: String,
    pub(crate) label: String,
    /// The column's heading.
    pub(crate) heading: String,
    /// What a layout's `registers` calls its rows; empty if they have no type.
    pub(crate) register: String,
    /// What the summary calls it.
    pub(crate) name: String,
    pub(crate) flow: Flow,
    pub(crate) rank: Rank,
    /// The number of its table in the file.
    pub(crate) table: usize,
    /// It is a tariff, or listed by the user: it adds to others of its kind in other tables.
    pub(crate) adds: bool,
    /// Whether it is checked against its total or parts. Counters advance at different moments, and a
    /// layout's fallbacks are the user's choice.
    pub(crate) is_compared: bool,
    /// It needs no comparison over hours: it is checked in the rows that it shares, a layout's fallback, or
    /// peak power.
    pub(crate) is_explained: bool,
    /// Its table has intervals of an hour or less, so a row of a day or longer may be their sum.
    pub(crate) may_have_sums: bool,
}

/// An amount, and when it flowed.
#[derive(Clone, Copy)]
pub(crate) struct Amount {
    pub(crate) span: TimeSpan,
    pub(crate) energy: Energy,
    pub(crate) estimated: bool,
    pub(crate) line: u64,
    /// Whether it lasts a day or longer and the next row begins within it, so that it may be the sum of rows
    /// to come.
    pub(crate) spans_next_row: bool,
}

impl Amount {
    /// Its length if it covers several whole quarter-hours, which shorter readings may cover too; else 0.
    fn coarseness(&self) -> i64 {
        let TimeSpan { start, end } = self.span;
        let is_aligned = start % EPOCH_SECONDS == 0 && end % EPOCH_SECONDS == 0;
        if is_aligned && end - start > EPOCH_SECONDS {
            end - start
        } else {
            0
        }
    }

    /// Whether it may be the rounded sum of amounts with these watt-hours.
    fn agrees_with(&self, watt_hours: f64) -> bool {
        (watt_hours - self.energy.lossy()).abs() <= SUM_SLACK_WH + watt_hours.abs() / SUM_TOLERANCE_DIVISOR
    }
}

/// An amount that waits until it is clear whether a better source has the same energy.
#[derive(Clone, Copy)]
struct Held {
    source: usize,
    amount: Amount,
}

/// A source, and what has become of its values.
struct Entry {
    source: Source,
    /// Its number in the collector.
    series: usize,
    /// Its index in [`Booking::groups`].
    group: usize,
    booked: Epochs,
    /// A source that some of its values were dropped for.
    yielded_to: Option<usize>,
    /// `None` if its dropped values are not compared over hours, or no longer.
    excess: Option<Excess>,
    /// Its number in [`Houses`], if it is an import or export that may yield to a house's consumption or
    /// production.
    house: Option<usize>,
}

impl Entry {
    fn has_booked_within(&self, span: TimeSpan) -> bool {
        span.epochs().any(|epoch| self.booked.has(epoch))
    }

    /// Whether two sources of one meter and direction would count energy twice if both had values for a time.
    fn may_repeat(&self, other: &Self) -> bool {
        if self.series == other.series {
            return false;
        }
        if self.source.table == other.source.table {
            self.source.rank != other.source.rank
        } else {
            !(self.source.adds && other.source.adds)
        }
    }
}

/// Passes the values of a file's tables to the collector.
pub(crate) struct Booking<'a, 'b> {
    pub(crate) into: &'a mut Collector<'b>,
    entries: Vec<Entry>,
    /// The sources of each meter and direction.
    groups: Vec<Vec<usize>>,
    /// The groups by meter, and by whether their energy is drawn.
    group_of: BTreeMap<(String, bool), usize>,
    /// The best rank in each group.
    best: Vec<Rank>,
    /// The sources by group, label, name and rank.
    numbers: BTreeMap<(usize, String, String, Rank), usize>,
    held: Vec<Held>,
    /// Whether any source yields to another.
    has_fallbacks: bool,
    /// Whether counters have readings that they haven't booked yet. A fallback would take their time for a
    /// gap, so it has to wait.
    pub(crate) awaits_counters: bool,
    /// `None` under a saved layout, which keeps the pair that it was saved with.
    houses: Option<Houses>,
    has_intervals: bool,
    /// Quarter-hours from readings longer than an hour.
    spread_epochs: u64,
    /// The first exceeded limit or open question.
    error: Option<Error>,
    /// What to ask if two rows have different values for the same time.
    pub(crate) conflict_question: Option<Error>,
    /// The zone of the latest table, if its times have no offset.
    pub(crate) local_zone: Option<TimeZone>,
}

impl<'a, 'b> Booking<'a, 'b> {
    pub(crate) fn new(into: &'a mut Collector<'b>, is_saved: bool) -> Self {
        Self {
            into,
            entries: Vec::new(),
            groups: Vec::new(),
            group_of: BTreeMap::new(),
            best: Vec::new(),
            numbers: BTreeMap::new(),
            held: Vec::new(),
            has_fallbacks: false,
            awaits_counters: false,
            houses: (!is_saved).then(Houses::default),
            has_intervals: false,
            spread_epochs: 0,
            error: None,
            conflict_question: None,
            local_zone: None,
        }
    }

    /// Registers a source, and returns its number.
    pub(crate) fn add_source(&mut self, source: Source) -> usize {
        let key = (source.meter.clone(), source.flow == Flow::Drawn);
        let group = *self.group_of.entry(key).or_insert_with(|| {
            self.groups.push(Vec::new());
            self.best.push(source.rank);
            self.groups.len() - 1
        });

        // A report repeats its table on every page.
        let key = (group, source.label.clone(), source.name.clone(), source.rank);
        let number = *self.numbers.entry(key).or_insert(self.entries.len());
        if number < self.entries.len() {
            return number;
        }

        self.has_fallbacks |= source.rank != self.best[group];
        self.best[group] = source.rank.min(self.best[group]);
        self.groups[group].push(self.entries.len());
        self.into.declare(&source.meter, &source.label, source.flow);
        self.has_intervals |= !source.rank.is_daily;

        let is_at_grid = source.rank.is_other_pair && !Heading::read(&source.name).is_netted();
        let house = match &mut self.houses {
            Some(houses) if is_at_grid => Some(houses.number(&source.meter)),
            _ => None,
        };
        self.entries.push(Entry {
            house,
            series: self.into.series(&source.meter, &source.label),
            excess: (!source.is_explained).then(Excess::default),
            source,
            group,
            booked: Epochs::default(),
            yielded_to: None,
        });
        self.entries.len() - 1
    }

    /// Fails if a reading so far was beyond the limits, or raised a question.
    pub(crate) fn check(&mut self) -> Result<(), Error> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// Books an amount at once if nothing can take precedence over it, and otherwise holds it back.
    #[inline]
    pub(crate) fn add(&mut self, source: usize, amount: Amount, report: &mut Report) {
        let seconds = amount.span.seconds();
        if seconds > HOUR {
            self.spread_epochs += (seconds / EPOCH_SECONDS).unsigned_abs();
            if let Err(error) = limits::check_reading(seconds).and(limits::SPREAD.check(self.spread_epochs)) {
                self.error.get_or_insert(error);
                return;
            }
        }

        if self.entries[source].source.rank == Rank::default()
            && amount.coarseness() == 0
            && !amount.spans_next_row
        {
            return self.book(source, &amount, report);
        }

        self.held.push(Held { source, amount });
        if self.held.len() >= MAX_HELD && !(self.awaits_counters && self.has_fallbacks) {
            self.book_held(MAX_HELD / 4, report);
        }
    }

    /// Books the older half of what has waited for the counters.
    pub(crate) fn follow_counters(&mut self, report: &mut Report) {
        if self.held.len() >= MAX_HELD {
            self.held.sort_by_key(|held| held.amount.line);
            self.book_held(self.held.len() / 2, report);
        }
    }

    pub(crate) fn counter_id(&self, source: usize) -> CounterId {
        let source = &self.entries[source].source;
        CounterId {
            meter: source.meter.clone(),
            label: source.label.clone(),
            device: String::new(),
            is_fed_in: source.flow == Flow::FedIn,
        }
    }

    /// The collector's series of a source, if [`Self::add`] would append quarter-hours from `epoch` on
    /// directly to it.
    pub(crate) fn direct_series(&self, source: usize, epoch: i64) -> Option<usize> {
        let Entry { source, series, .. } = &self.entries[source];
        (source.rank == Rank::default() && self.into.can_append(*series, epoch)).then_some(*series)
    }

    /// Records the epochs that were appended to a source's series.
    pub(crate) fn mark_appended(&mut self, source: usize, epochs: &Epochs) {
        let entry = &mut self.entries[source];
        entry.booked.join(epochs);
        self.into.mark_appended(entry.series, epochs);
    }

    /// Records a time for which a source lacks rows.
    pub(crate) fn mark_gap(&mut self, source: usize, gap: TimeSpan) {
        self.into.mark_gap(self.entries[source].series, gap.bounds());
    }

    #[inline(always)]
    fn book(&mut self, source: usize, amount: &Amount, report: &mut Report) {
        let entry = &mut self.entries[source];
        let Amount {
            span,
            energy,
            estimated,
            line,
            ..
        } = *amount;
        match self
            .into
            .add(entry.series, span.bounds(), energy, estimated, line)
        {
            Ok(()) => span.epochs().for_each(|epoch| _ = entry.booked.mark(epoch)),
            Err(conflict) => self.report_conflict(source, amount, &conflict, report),
        }
    }

    /// Handles an amount for a time that already has values. It is a bad row unless it is their sum.
    #[cold]
    fn report_conflict(&mut self, source: usize, amount: &Amount, conflict: &Conflict, report: &mut Report) {
        let entry = &self.entries[source];
        let span = amount.span.bounds();
        let agrees = |sum| amount.agrees_with(sum);
        if amount.coarseness() == 0
            && self.spans_shorter_rows(source, amount)
            && agrees(self.into.sum(entry.series, span))
        {
            self.skip_sum(source, amount, report);
        } else if amount.coarseness() > 0
            && self
                .into
                .count(entry.series, span)
                .is_some_and(|(count, sum)| count > 1 && agrees(sum))
        {
            let what = format!("longer intervals of {}", entry.source.name);
            report.skip(Reason::Proved, what, "sums of shorter intervals that were taken");
        } else {
            let bad_rows_before = report.bad_rows;
            report.problem_at(Some(span), conflict.problem(amount.line));
            if report.bad_rows > bad_rows_before {
                let at_clock_change = self.local_zone.as_ref().and_then(|zone| {
                    clock_change::wrong_hour_repeated(amount.line, amount.span, zone, &entry.booked)
                });
                self.error = self
                    .error
                    .take()
                    .or(self.conflict_question.take())
                    .or(at_clock_change);
            }
        }
    }

    /// Books the held readings, best first, except about the last `keep`, whose rows may not be complete yet.
    #[inline(never)]
    fn book_held(&mut self, keep: usize, report: &mut Report) {
        let mut held = std::mem::take(&mut self.held);
        // A level has the readings of one rank and length. Shorter readings come before those that may be
        // their sums.
        let mut levels = BTreeMap::<_, Vec<usize>>::new();
        for (at, Held { source, amount }) in held.iter().enumerate() {
            let level = (self.entries[*source].source.rank, amount.coarseness());
            levels.entry(level).or_default().push(at);
        }

        let mut kept = Vec::new();
        let mut dropped = Vec::new();
        for (level, readings) in levels.values().enumerate() {
            // Each level stops before the better ones do, so that it sees all that they cover.
            let end = held.len() - keep * (level + 1) / levels.len();
            let mut parts = Vec::new();
            // This is decided first, so that rows of the same length don't count as each other's parts.
            let are_sums: Vec<bool> = readings
                .iter()
                .map(|at| self.spans_shorter_rows(held[*at].source, &held[*at].amount))
                .collect();
            for (at, is_sum) in readings.iter().zip(are_sums) {
                let Held { source, amount } = &held[*at];
                if *at >= end {
                    kept.push(*at);
                } else if is_sum && amount.coarseness() > 0 {
                    self.skip_sum(*source, amount, report);
                } else if let Some(better) = self.better_source(*source, amount) {
                    self.entries[*source].yielded_to = Some(better);
                    dropped.extend(self.dropped_at_grid(*source, amount));
                    if !self.is_part_of(*source, better) {
                        self.check_excess(*source, better, amount, report);
                    } else if amount.energy != Energy(0) {
                        parts.push(DroppedPart {
                            total: better,
                            source: *source,
                            amount,
                        });
                    }
                } else if self.is_stray_total(*source) {
                    report.skip(
                        Reason::Known,
                        self.entries[*source].source.name.clone(),
                        "totals of days or longer",
                    );
                } else {
                    self.book(*source, amount, report);
                }
            }
            self.check_parts(parts);
        }
        if let Some(houses) = &mut self.houses {
            houses.add(dropped);
        }

        kept.sort_unstable();
        for (to, from) in kept.iter().enumerate() {
            held[to] = held[*from];
        }
        held.truncate(kept.len());
        self.held = held;
    }

    /// The sources of one meter and direction.
    fn group(&self, group: usize) -> impl Iterator<Item = &Entry> {
        self.groups[group].iter().map(|source| &self.entries[*source])
    }

    /// Whether a row lasts a day or longer, and its meter has other values in that time.
    fn spans_shorter_rows(&self, source: usize, amount: &Amount) -> bool {
        let own = &self.entries[source];
        own.source.may_have_sums
            && amount.span.seconds() >= SHORTEST_DAY
            && self
                .group(own.group)
                .any(|other| other.has_booked_within(amount.span))
    }

    /// Leaves out such a row, which is a guess unless the others add up to it.
    fn skip_sum(&mut self, source: usize, amount: &Amount, report: &mut Report) {
        let own = &self.entries[source];
        let series: BTreeSet<usize> = self.group(own.group).map(|other| other.series).collect();
        let all: f64 = series
            .into_iter()
            .map(|series| self.into.sum(series, amount.span.bounds()))
            .sum();
        let is_proved = [all, self.into.sum(own.series, amount.span.bounds())]
            .into_iter()
            .any(|sum| amount.agrees_with(sum));

        if !is_proved {
            let what = "rows of a day or longer are sums, although the shorter rows don't add up to them";
            report.decide(Assumption::guess(Point::Other, what).risking(amount.energy.rounded()));
        }
        report.skip(
            Reason::Proved.only_if(is_proved),
            "rows of a day or longer",
            "sums among shorter intervals",
        );
    }

    /// A source of a better rank that has the same energy.
    fn better_source(&self, source: usize, amount: &Amount) -> Option<usize> {
        let own = &self.entries[source];
        if own.source.rank == self.best[own.group] {
            return None;
        }
        self.groups[own.group].iter().copied().find(|other| {
            let other = &self.entries[*other];
            let Rank {
                is_daily, is_part, ..
            } = own.source.rank;
            // Another table's series may be further energy. Totals of days and tariffs yield to it all the
            // same.
            let is_related =
                other.source.table == own.source.table || other.series == own.series || is_daily || is_part;
            other.source.rank < own.source.rank && is_related && other.has_booked_within(amount.span)
        })
    }

    /// Whether it is from an overview of days or months that names its meter differently than the file's
    /// other tables.
    fn is_stray_total(&self, source: usize) -> bool {
        let source = &self.entries[source].source;
        let has_intervals = |flow: Flow| {
            let group = self.group_of.get(&(source.meter.clone(), flow == Flow::Drawn));
            group.is_some_and(|group| self.group(*group).any(|other| !other.source.rank.is_daily))
        };
        source.rank.is_daily
            && self.has_intervals
            && !has_intervals(Flow::Drawn)
            && !has_intervals(Flow::FedIn)
    }

    /// Books what is still held, lists what was dropped, and asks if two tables may have counted the same
    /// energy.
    pub(crate) fn finish(mut self, report: &mut Report) -> Result<(), Error> {
        self.check()?;
        self.book_held(0, report);
        self.check()?;
        self.check_houses(report)?;
        report.problems.sort_by_key(|problem| problem.line);
        self.report_energy(report);

        // Sources of the same table and rank add up, so a group of only those needs no search for repeats.
        let kind = |source: &usize| {
            let source = &self.entries[*source].source;
            (source.table, source.rank)
        };
        let is_uniform = |group: &Vec<usize>| group.iter().all(|source| kind(source) == kind(&group[0]));
        let are_uniform: Vec<bool> = self.groups.iter().map(is_uniform).collect();

        for entry in &self.entries {
            self.report_outcome(entry, report);
            let repeats = |other: &&Entry| entry.may_repeat(other) && other.booked.overlaps(&entry.booked);
            if !are_uniform[entry.group]
                && let Some(other) = self.group(entry.group).find(repeats)
            {
                return Err(ask_about_overlap(&entry.source, &other.source));
            }
        }
        Ok(())
    }

    /// Adds the energy of each heading, register and meter to the report.
    fn report_energy(&self, report: &mut Report) {
        // Several tables may feed one series, whose energy counts once.
        let mut parts = BTreeSet::new();
        for entry in self.entries.iter().filter(|entry| entry.booked.last().is_some()) {
            let source = &entry.source;
            parts.extend([&source.heading, &source.register, &source.meter].map(|key| (key, entry.series)));
        }
        for (key, series) in parts {
            *report.energy_of.entry(key.clone()).or_default() += self.into.gross(series);
        }
    }

    /// Lists a source if any of its values were dropped.
    fn report_outcome(&self, entry: &Entry, report: &mut Report) {
        let source = &entry.source;
        if let Some(better) = entry.yielded_to {
            let better = &self.entries[better].source.name;
            let reason = match entry.booked.range() {
                None => format!("counted in {better}"),
                Some(_) => format!("taken only where {better} has no value"),
            };
            report.skip(Reason::Known, source.name.clone(), reason);
        }
    }
}

/// Where a layout chooses between two sources.
fn point(one: &Source, other: &Source) -> Point {
    if are_distinct_names(&one.register, &other.register) {
        Point::Registers(vec![one.register.clone(), other.register.clone()])
    } else if one.heading != other.heading {
        Point::Columns(vec![one.heading.clone(), other.heading.clone()])
    } else {
        Point::Other
    }
}

fn are_distinct_names(one: &str, other: &str) -> bool {
    one != other && !one.is_empty() && !other.is_empty()
}

/// The option that leaves a source out.
fn ignoring(source: &Source) -> Advice {
    let key = if source.name == source.heading {
        "columns"
    } else {
        "registers"
    };
    let name = toml::Value::from(source.name.as_str());
    Advice::layout(format!("{key} = {{ {name} = \"ignore\" }}"))
}

fn ask_about_overlap(one: &Source, other: &Source) -> Error {
    Error::ask(
        point(one, other),
        format!(
            "{} and {} both have values of meter {} for the same times, and may count the same energy (if they add up, list both in `columns`)",
            one.name, other.name, one.meter
        ),
        ignoring(other),
    )
}
