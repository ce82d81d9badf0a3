//! Checks the [`Balance`] of houses that have their consumption, production, import and export in separate
//! rows.

use std::collections::{BTreeMap, BTreeSet};

use super::{Amount, Booking};
use crate::base::advice::Advice;
use crate::base::decision::Point;
use crate::base::energy::{EPOCH_SECONDS, Energy, Flow};
use crate::base::error::Error;
use crate::heading::rank::Rank;
use crate::output::balance::{Balance, Slack};
use crate::output::report::Report;
use crate::table::time_span::TimeSpan;

/// No file is taken to round to more than whole kilowatt-hours.
const MAX_RESOLUTION_WH: f64 = 1_000.0;

/// An import or export that was dropped for the house's consumption or production.
pub(super) struct Dropped {
    /// See [`Houses::number`].
    house: usize,
    span: TimeSpan,
    flow: Flow,
    rank: Rank,
    source: usize,
    energy: Energy,
    /// The watt-hours that were booked instead.
    booked_wh: f64,
}

/// One direction of a house in one interval.
struct Side {
    /// Its consumption or production.
    house_wh: f64,
    /// Its import or export.
    grid_wh: f64,
}

impl Side {
    /// `interval` has the amounts of one house and span, in the order of their ranks.
    fn of(interval: &[Dropped], flow: Flow) -> Option<Self> {
        // Tariffs add up, unless their total is there too.
        let best = interval.iter().find(|one| one.flow == flow)?;
        let parts = interval
            .iter()
            .filter(|one| one.flow == flow && one.rank == best.rank);
        Some(Self {
            house_wh: best.booked_wh,
            grid_wh: parts.map(|one| one.energy.lossy().abs()).sum(),
        })
    }
}

/// The watt-hours to which the file has rounded these amounts, up to 1 kWh. It is their greatest common
/// divisor, which also fits powers, and a unit that a draft has made up.
fn resolution(dropped: &[Dropped]) -> f64 {
    let mut divisor = 0_i128;
    for one in dropped {
        let mut rest = one.energy.0.abs();
        while rest != 0 {
            let remainder = divisor % rest;
            divisor = rest;
            rest = remainder;
        }
    }
    Energy(divisor).lossy().min(MAX_RESOLUTION_WH)
}

#[derive(Default)]
pub(super) struct Houses {
    numbers: BTreeMap<String, usize>,
    balances: Vec<Balance>,
}

impl Houses {
    /// The number of a meter's house.
    pub(super) fn number(&mut self, meter: &str) -> usize {
        *self.numbers.entry(meter.to_owned()).or_insert_with(|| {
            self.balances.push(Balance::default());
            self.balances.len() - 1
        })
    }

    /// Adds the intervals that have both directions.
    pub(super) fn add(&mut self, mut dropped: Vec<Dropped>) {
        let key = |one: &Dropped| (one.house, one.span, one.rank, one.source);
        dropped.sort_unstable_by_key(key);
        dropped.dedup_by_key(|one| key(one));
        let resolution_wh = resolution(&dropped);

        for interval in dropped.chunk_by(|one, other| one.house == other.house && one.span == other.span) {
            if let Some(drawn) = Side::of(interval, Flow::Drawn)
                && let Some(fed_in) = Side::of(interval, Flow::FedIn)
            {
                let Dropped { house, span, .. } = interval[0];
                let slack = Slack {
                    // Each dropped amount and the two booked ones may be off by half of the resolution.
                    rounding: resolution_wh * (interval.len() + 2) as f64 / 2.0,
                    counters: 0.0,
                    lag: if span.seconds() < EPOCH_SECONDS { 1.0 } else { 0.0 },
                };
                self.balances[house].add(
                    [drawn.house_wh, fed_in.house_wh],
                    [drawn.grid_wh, fed_in.grid_wh],
                    slack,
                );
            }
        }
    }

    /// The meters whose rows don't balance.
    fn unbalanced(&self) -> impl Iterator<Item = (&str, &Balance)> {
        let all = self.numbers.iter();
        all.map(|(meter, number)| (meter.as_str(), &self.balances[*number]))
            .filter(|(_, balance)| !balance.holds())
    }
}

impl Booking<'_, '_> {
    /// What the balance needs of a dropped amount; `None` unless it is a comparable import or export.
    pub(super) fn dropped_at_grid(&mut self, source: usize, amount: &Amount) -> Option<Dropped> {
        let entry = &self.entries[source];
        Some(Dropped {
            house: entry.house?,
            span: amount.span,
            flow: entry.source.flow,
            rank: entry.source.rank,
            source,
            energy: amount.energy,
            booked_wh: self.booked_instead(source, amount)?,
        })
    }

    /// Asks if a house's consumption and production were booked, although its import and export differ from
    /// them.
    pub(super) fn check_houses(&self, report: &mut Report) -> Result<(), Error> {
        for (meter, balance) in self.houses.iter().flat_map(Houses::unbalanced) {
            // The registers of the house come first, and those of the grid second.
            let names = [false, true].map(|is_at_grid| {
                let sources = self.entries.iter().map(|entry| &entry.source);
                let pair = sources.filter(|one| one.meter == meter && one.rank.is_other_pair == is_at_grid);
                Vec::from_iter(pair.map(|one| one.register.clone()).collect::<BTreeSet<_>>())
            });
            let advice = Advice::layout("`registers` that ignore the others");
            balance.ask(names, Point::Registers, advice, report)?;
        }
        Ok(())
    }
}
