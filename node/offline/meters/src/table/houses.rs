//! Checks the [`Balance`] of houses that have their consumption, production, import and export in separate rows.

use std::collections::BTreeMap;

use crate::base::energy::{EPOCH_SECONDS, Energy, Flow};
use crate::heading::rank::Rank;
use crate::output::balance::{Balance, Slack};

/// An import or export that was dropped for the house's consumption or production.
pub(super) struct Dropped {
    /// See [`Houses::number`].
    pub(super) house: usize,
    pub(super) span: (i64, i64),
    pub(super) flow: Flow,
    pub(super) rank: Rank,
    pub(super) source: usize,
    pub(super) energy: Energy,
    /// The watt-hours that were booked instead.
    pub(super) booked: f64,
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
        let digit = Energy::last_digit(dropped.iter().map(|one| one.energy));
        for same in dropped.chunk_by(|a, b| (a.house, a.span) == (b.house, b.span)) {
            // Tariffs add up, unless their total is there too.
            let side = |flow: Flow| {
                let best = same.iter().find(|one| one.flow == flow)?;
                let parts = same
                    .iter()
                    .filter(|one| (one.flow, one.rank) == (flow, best.rank));
                Some((
                    best.booked,
                    parts.map(|one| one.energy.lossy().abs()).sum::<f64>(),
                ))
            };
            if let (Some((used, imported)), Some((made, exported))) = (side(Flow::Drawn), side(Flow::FedIn)) {
                let Dropped { house, span, .. } = same[0];
                let slack = Slack {
                    rounding: digit * (same.len() + 2) as f64 / 2.0,
                    counters: 0.0,
                    lag: if span.1 - span.0 < EPOCH_SECONDS { 1.0 } else { 0.0 },
                };
                self.balances[house].add([used, made], [imported, exported], slack);
            }
        }
    }

    /// The meters whose rows don't balance.
    pub(super) fn unbalanced(&self) -> impl Iterator<Item = (&str, &Balance)> {
        let all = self.numbers.iter();
        all.map(|(meter, number)| (meter.as_str(), &self.balances[*number]))
            .filter(|(_, balance)| !balance.holds())
    }
}
