//! Checks a [`Containment`] that spans rows: of a counter, of power, of subtotals, or of a house's balance.
//!
//! Nothing is compared across missing rows, which the summary reports as gaps.

use super::HOUR;
use super::containment::{Containment, Relation, TOLERANCE, Term};
use crate::heading::rank::Form;
use crate::output::balance::{Balance, Slack};

/// Momentary power may exceed the mean by this factor for any length of time.
const MOMENTARY_EXCESS: f64 = 1.5;
/// Values that are sampled at different moments may be apart by the energy of this many hours at their peak.
const LAG_HOURS: f64 = 2.0;
/// The lowest such peak in watts, so that standby power is no contradiction.
const MIN_PEAK_WATTS: f64 = 200.0;
/// The terms of a balance that lags may be sampled this many hours apart.
const BALANCE_LAG_HOURS: f64 = 0.25;

/// One side of the comparison in one row.
#[derive(Clone, Copy, Default)]
struct Side {
    /// In watt-hours; `None` if all cells are empty.
    energy: Option<f64>,
    /// A counter has its first reading, or has restarted.
    has_restarted: bool,
    lacks_reading: bool,
}

impl Side {
    /// `readings` are the last ones of the counters. `hours` is negative if the newest row comes first.
    fn read(terms: &[Term], readings: &mut [f64], hours: f64, number: impl Fn(&Term) -> Option<f64>) -> Self {
        let mut side = Self::default();
        for (term, last) in terms.iter().zip(readings) {
            let is_counter = term.form == Form::Counter;
            // Loggers write 0 for a reading that failed.
            let is_valid = |value: &f64| !(is_counter && *value == 0.0 && *last > 0.0);
            let Some(value) = number(term).map(f64::abs).filter(is_valid) else {
                side.lacks_reading |= is_counter;
                continue;
            };

            *side.energy.get_or_insert(0.0) += match term.form {
                Form::Counter => {
                    let before = std::mem::replace(last, value);
                    let growth = (value - before) * hours.signum();
                    let has_restarted = growth < 0.0 || before == 0.0 && value > 0.0;
                    side.has_restarted |= has_restarted;
                    if has_restarted { 0.0 } else { growth }
                }
                Form::Power => value * hours.abs(),
                Form::Profile | Form::Period => value,
            };
        }
        side
    }
}

/// The watt-hours of the two sides in one row.
#[derive(Clone, Copy)]
struct RowEnergy {
    omitted: f64,
    taken: f64,
}

/// The rows since the omitted columns last had a value to compare.
#[derive(Clone, Copy, Default)]
struct Window {
    /// The row with that value.
    first: Option<RowEnergy>,
    /// The number of rows after it, and their taken watt-hours.
    rows: usize,
    taken: f64,
}

#[derive(Clone, Copy)]
struct LastRow {
    line: u64,
    /// In Unix seconds.
    time: i64,
    /// The seconds from the row before.
    distance: i64,
}

/// Where a reading or a sum stands relative to its amounts. Other checks use only `After`.
#[derive(Clone, Copy)]
enum Alignment {
    After,
    Before,
}

/// What the rows have shown about one alignment.
#[derive(Clone, Copy, Default)]
struct Verdict {
    /// The taken less the omitted watt-hours.
    balance: f64,
    /// The first line that contradicts it.
    refuted_in: Option<u64>,
}

/// The state of one check for one meter and register.
///
/// A reading or a sum may come after its amounts or before them. One of these two alignments must hold in all
/// rows.
#[derive(Clone, Default)]
pub(crate) struct Tally {
    last: Option<LastRow>,
    /// The last reading of each term that is a counter, omitted ones first; 0 if there is none.
    readings: Vec<f64>,
    window: Window,
    after: Verdict,
    before: Verdict,
    excess: Excess,
    pub(crate) house: Balance,
}

impl Tally {
    /// Adds a row. `step` is in seconds, and negative if the newest row comes first.
    pub(crate) fn add(
        &mut self,
        check: &Containment,
        (line, time, step): (u64, i64, i64),
        number: impl Fn(&Term) -> Option<f64>,
    ) {
        let distance = self
            .last
            .map_or(i64::MAX, |last| (time - last.time) * step.signum());
        if check.relation == Relation::MeanPower {
            self.compare_power(check, distance, step);
        }
        self.last = Some(LastRow { line, time, distance });

        let follows_directly = (1..=step.abs() * 3 / 2).contains(&distance);
        if !follows_directly {
            self.readings.clear();
            self.readings.resize(check.omitted.len() + check.taken.len(), 0.0);
            self.start_over();
        }

        let seconds = match check.relation {
            Relation::Roughly | Relation::Balance => distance.min(step.abs()).max(1) * step.signum(),
            _ => step,
        };
        let hours = seconds as f64 / HOUR as f64;
        if check.relation == Relation::Balance {
            return self.add_balance(check, hours, &number);
        }

        let (omitted_readings, taken_readings) = self.readings.split_at_mut(check.omitted.len());
        let omitted = Side::read(&check.omitted, omitted_readings, hours, &number);
        let taken = Side::read(&check.taken, taken_readings, hours, &number);
        let row = RowEnergy {
            omitted: omitted.energy.unwrap_or(0.0),
            taken: taken.energy.unwrap_or(0.0),
        };

        // A row in which either side's energy is unknown proves nothing.
        let is_outage =
            row.omitted == 0.0 && check.omitted[0].form == Form::Counter && !omitted.has_restarted;
        let is_unknown = taken.has_restarted
            || taken.lacks_reading
            || taken.energy.is_none() && (check.allows_gaps || is_outage);
        if is_unknown || omitted.has_restarted {
            if omitted.lacks_reading && is_unknown || is_outage {
                omitted_readings.fill(0.0);
            }
            self.start_over();
            if !is_unknown {
                self.window.first = Some(RowEnergy { omitted: 0.0, ..row });
            }
            return;
        }
        self.add_to_window(check, row, omitted, hours);
    }

    /// Forgets the energy so far, but not which lines were contradictions.
    fn start_over(&mut self) {
        self.window = Window::default();
        self.after.balance = 0.0;
        self.before.balance = 0.0;
        self.excess.sum = 0.0;
    }

    /// Extends the window by a row. If the omitted side has a value in it, compares and begins a new window.
    #[inline]
    fn add_to_window(&mut self, check: &Containment, row: RowEnergy, omitted: Side, hours: f64) {
        let window = self.window;
        let has_not_grown = window.first.is_none_or(|first| first.omitted == 0.0);
        match check.relation {
            // The next row shows how long this power lasted.
            Relation::MeanPower => {}
            Relation::Roughly => {
                let slack = [check.slack, check.counter_slack];
                let energy = [row.omitted, row.taken];
                if !self.excess.add(energy, hours.abs(), check.is_power(), slack) {
                    self.refute(Alignment::After);
                }
            }
            // Its first change may include energy from before the first row or a gap.
            Relation::Growth if row.omitted > 0.0 && check.lags && has_not_grown => {}
            Relation::Growth if row.omitted > 0.0 => {
                self.compare(check, Alignment::After, row.omitted, window.taken + row.taken);
                if let Some(first) = window.first {
                    self.compare(check, Alignment::Before, row.omitted, first.taken + window.taken);
                }
            }
            Relation::Subtotal(period) if omitted.energy.is_some() => {
                // The first sum may cover rows that the table lacks.
                if window.first.is_some() || window.rows + 1 >= period {
                    self.compare(check, Alignment::After, row.omitted, window.taken + row.taken);
                }
                if let Some(first) = window.first {
                    let taken = first.taken + window.taken;
                    self.compare(check, Alignment::Before, first.omitted, taken);
                }
            }
            _ => {
                self.window.rows += 1;
                self.window.taken += row.taken;
                return;
            }
        }
        self.window = Window {
            first: Some(row),
            ..Window::default()
        };
    }

    /// Adds a row to the house's balance, if it has all that this needs.
    #[inline(never)]
    fn add_balance(&mut self, check: &Containment, hours: f64, number: &dyn Fn(&Term) -> Option<f64>) {
        let (grid_readings, house_readings) = self.readings.split_at_mut(check.omitted.len());
        // The drawn terms come first.
        let pair = |terms: &[Term], readings: &mut [f64]| {
            let drawn = terms.partition_point(|term| !term.is_fed_in);
            let (first, second) = readings.split_at_mut(drawn);
            [
                Side::read(&terms[..drawn], first, hours, number),
                Side::read(&terms[drawn..], second, hours, number),
            ]
        };
        let grid = pair(&check.omitted, grid_readings);
        let house = pair(&check.taken, house_readings);

        if grid.iter().chain(&house).any(|side| side.lacks_reading) {
            // The next reading of that counter would cover more rows than the others'.
            return self.readings.fill(0.0);
        }
        let [Some(used), Some(made)] = house.map(|side| side.energy) else {
            return;
        };
        // Some portals leave the direction empty in which nothing flowed.
        let [imported, exported] = grid.map(|side| side.energy.unwrap_or(0.0));
        let is_unknown = imported + exported == 0.0 && grid.iter().any(|side| side.energy.is_none());
        if is_unknown || grid.iter().chain(&house).any(|side| side.has_restarted) {
            return;
        }

        // A negative production is an inverter's standby consumption, unless the file writes all of it that
        // way.
        let production = check.taken.iter().filter(|term| term.is_fed_in);
        let is_standby = production.filter_map(number).sum::<f64>() < 0.0 && imported - exported > used;
        let slack = Slack {
            rounding: check.slack,
            counters: check.counter_slack,
            lag: if check.lags {
                (BALANCE_LAG_HOURS / hours.abs()).min(1.0)
            } else {
                0.0
            },
        };
        self.house.add(
            [used, if is_standby { -made } else { made }],
            [imported, exported],
            slack,
        );
    }

    /// Compares the last rows, and returns the line by which the table has contradicted the check, if it has.
    pub(crate) fn finish(&mut self, check: &Containment, step: i64) -> Option<u64> {
        match (check.relation, self.window.first) {
            (Relation::MeanPower, _) => self.compare_power(check, step, step),
            (Relation::Subtotal(period), Some(first)) if self.window.rows + 1 >= period => {
                let taken = first.taken + self.window.taken;
                self.compare(check, Alignment::Before, first.omitted, taken);
            }
            _ => {}
        }
        match check.relation {
            Relation::Growth | Relation::Subtotal(_) => {
                Some(self.after.refuted_in?.max(self.before.refuted_in?))
            }
            _ => self.after.refuted_in,
        }
    }

    fn verdict(&mut self, alignment: Alignment) -> &mut Verdict {
        match alignment {
            Alignment::After => &mut self.after,
            Alignment::Before => &mut self.before,
        }
    }

    fn refute(&mut self, alignment: Alignment) {
        if let Some(last) = self.last {
            self.verdict(alignment).refuted_in.get_or_insert(last.line);
        }
    }

    /// Compares the energy of the window.
    fn compare(&mut self, check: &Containment, alignment: Alignment, omitted: f64, taken: f64) {
        let balance = self.verdict(alignment).balance + taken - omitted;
        // Tolerance and rounding reduce a deficit, but never turn it into a surplus.
        let explained = omitted * TOLERANCE + check.slack * (self.window.rows + 1) as f64;
        let balance = balance.max((balance + explained).min(0.0));
        if balance < -check.counter_slack {
            self.refute(alignment);
        }

        // A counter that lags may catch up.
        let max_surplus = if check.relation == Relation::Growth {
            taken
        } else {
            0.0
        };
        self.verdict(alignment).balance = balance.min(max_surplus);
    }

    /// Compares the last row, once the distance to the `next` shows whether the step has become shorter.
    fn compare_power(&mut self, check: &Containment, next: i64, step: i64) {
        if let (Some(last), Some(row)) = (self.last, self.window.first) {
            let seconds = last.distance.abs().min(next.abs()).min(step.abs());
            let omitted = row.omitted * seconds as f64 / step.abs() as f64;
            self.compare(check, Alignment::After, omitted, row.taken);
        }
    }
}

/// The watt-hours that an omitted source has shown beyond the taken ones. The two may be sampled at different
/// moments, so only a difference that builds up over hours is a contradiction.
#[derive(Clone, Copy, Default)]
pub(crate) struct Excess {
    sum: f64,
    /// The most omitted energy in an interval since the sum was 0.
    peak: f64,
    /// The hours with omitted energy since any was taken.
    unmatched_hours: f64,
}

impl Excess {
    /// Adds an interval, and returns whether the taken energy may still contain the omitted. Rounding
    /// explains `slack` in each interval, and `counter_slack` once.
    pub(crate) fn add(
        &mut self,
        [omitted, taken]: [f64; 2],
        hours: f64,
        is_power: bool,
        [slack, counter_slack]: [f64; 2],
    ) -> bool {
        let factor = if is_power {
            MOMENTARY_EXCESS
        } else {
            1.0 + TOLERANCE
        };

        if self.sum == 0.0 {
            self.peak = MIN_PEAK_WATTS * hours;
        }
        self.peak = self.peak.max(omitted);
        self.sum = (self.sum + omitted - taken * factor - slack).max(0.0);

        // A lag explains nothing once no energy has been taken for longer than it can last.
        if taken > 0.0 {
            self.unmatched_hours = 0.0;
        } else if omitted > MIN_PEAK_WATTS * hours {
            self.unmatched_hours += hours.min(1.0);
        }
        let lag = if self.unmatched_hours > LAG_HOURS {
            0.0
        } else {
            self.peak * LAG_HOURS / hours.min(1.0)
        };
        self.sum <= lag + counter_slack
    }
}
