//! Checks that a house's consumption less its production is what its meter counted. A battery makes the two
//! differ.

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point};
use crate::base::error::Error;
use crate::output::report::Report;

/// The share of the consumption and production by which measurements may differ.
const TOLERANCE: f64 = 0.02;
/// Fewer rows than this prove nothing.
const FEWEST_ROWS: u64 = 4;

/// The watt-hours that rounding and timing explain.
#[derive(Clone, Copy)]
pub(crate) struct Slack {
    /// In each row.
    pub(crate) rounding: f64,
    /// Once, because the rounding errors of counters don't add up.
    pub(crate) counters: f64,
    /// The share of a row by which one value may lag behind another.
    pub(crate) lag: f64,
}

/// How far the rows of one meter are out of balance.
#[derive(Clone, Copy, Default)]
pub(crate) struct Balance {
    rows: u64,
    /// The rows that added to `unexplained`.
    unbalanced_rows: u64,
    /// Whether anything but the production was ever measured. An inverter without a meter writes 0 for the
    /// rest.
    has_meter: bool,
    /// The consumption and production in all rows, and the largest value.
    energy: f64,
    peak: f64,
    /// The difference that later rows may still make up for.
    pending: f64,
    /// The sum of the other differences, without their signs: a battery returns at night what it took by day.
    unexplained: f64,
}

impl Balance {
    /// Adds a row's watt-hours, each pair as drawn and fed in.
    pub(crate) fn add(&mut self, house: [f64; 2], grid: [f64; 2], slack: Slack) {
        let difference = (house[0] - house[1]) - (grid[0] - grid[1]);
        self.rows += 1;
        self.has_meter |= house[0].abs() + grid[0].abs() + grid[1].abs() > 0.0;
        self.energy += house[0].abs() + house[1].abs();
        self.peak = house.into_iter().chain(grid).fold(self.peak, f64::max);
        self.pending += (difference.abs() - slack.rounding).max(0.0).copysign(difference);
        let excess = (self.pending.abs() - slack.counters - slack.lag * self.peak).max(0.0);
        self.pending -= excess.copysign(self.pending);
        self.unexplained += excess;
        self.unbalanced_rows += u64::from(excess > 0.0);
    }

    pub(crate) fn holds(&self) -> bool {
        !self.has_meter || self.unexplained <= self.energy * TOLERANCE
    }

    /// Asks which pair to take, for a balance that doesn't hold. `house` and `grid` are the names of the two
    /// pairs.
    pub(crate) fn ask(
        &self,
        [house, grid]: [Vec<String>; 2],
        point: fn(Vec<String>) -> Point,
        advice: Advice,
        report: &mut Report,
    ) -> Result<(), Error> {
        let [own, metered] = [&house, &grid].map(|names| names.join(" and "));
        let point = point([house, grid].concat());
        if self.rows < FEWEST_ROWS {
            let what = format!("{own} are what the meter counted, although {metered} differ");
            report.decide(Assumption::guess(point, what).risking(self.unexplained.round() as i64));
            return Ok(());
        }
        // It names no energy, because a draft may have made up the unit.
        let finding = format!(
            "{own} don't balance with {metered} in {} of {} intervals, as in a house with a battery. To read what the meter counted, take only {metered}",
            self.unbalanced_rows, self.rows
        );
        Err(Error::ask(point, finding, advice))
    }
}

/// The guess and the question about a `house` whose balance can't be checked, and that has values of a
/// battery or the grid in `other`.
pub(crate) fn unmetered(house: &[String], other: &str) -> [String; 2] {
    let house = house.join(" and ");
    [
        format!("the meter counted {house}, although {other} has values"),
        format!(
            "{other} has values, so the meter may not have counted {house}, as in a house with a battery. To include a battery, take its charging as drawn and its discharging as fed in"
        ),
    ]
}
