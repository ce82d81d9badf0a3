//! Computes how much of the energy traded was really produced by one member and used by another.
//!
//! A firm agreement delivers energy that nobody produced, and an as-available one delivers energy that nobody
//! needs. Neither counts towards self-sufficiency, self-consumption or CO2 (docs/reference/study-results.md,
//! "Results").

use allocation::apportion;

use super::quarter::Position;

/// Buffers for one quarter-hour, by member.
#[derive(Clone, Default)]
pub(super) struct CoverageBuffers {
    weights: Vec<i64>,
    parts: Vec<i64>,
}

impl CoverageBuffers {
    /// Sets `covered` and `supplied` of each member.
    pub(super) fn apply(&mut self, epoch: u64, members: &mut [Position]) {
        let received = |member: &Position| member.bought + member.shared - member.sold - member.given;
        let mut useful = 0;
        let mut backed = 0;
        for member in &mut *members {
            member.covered = received(member).clamp(0, member.needs);
            member.supplied = (-received(member)).clamp(0, member.offers);
            useful += member.covered;
            backed += member.supplied;
        }

        // Only the smaller sum was both produced and used, so the larger side is scaled down to it.
        if useful > backed {
            self.weights.clear();
            self.weights.extend(members.iter().map(|member| member.covered));
            apportion(backed, &self.weights, epoch, &mut self.parts);
            for (member, part) in members.iter_mut().zip(&self.parts) {
                member.covered = *part;
            }
        } else if backed > useful {
            self.weights.clear();
            self.weights.extend(members.iter().map(|member| member.supplied));
            apportion(useful, &self.weights, epoch, &mut self.parts);
            for (member, part) in members.iter_mut().zip(&self.parts) {
                member.supplied = *part;
            }
        }
    }
}

/// Watt-hours that one member produced and another used, over a period.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage {
    /// By member: use that other members' production covered.
    pub(crate) covered: Vec<i64>,
    /// By member: production that other members used.
    pub(crate) supplied: Vec<i64>,
    /// The sum of either, by quarter-hour.
    pub(crate) quarters: Vec<i64>,
    /// What members used of their own production and batteries, by quarter-hour.
    pub(crate) own_use: Vec<i64>,
    /// By member: the need that no member covered, and the surplus that no member used.
    pub(crate) remainders: Vec<[i64; 2]>,
    /// Their sums, by quarter-hour.
    pub(crate) quarter_remainders: Vec<[i64; 2]>,
}

impl Coverage {
    pub(super) fn new(members: usize) -> Self {
        Self {
            covered: vec![0; members],
            supplied: vec![0; members],
            remainders: vec![[0; 2]; members],
            ..Self::default()
        }
    }

    /// Adds a quarter-hour.
    pub(super) fn record(&mut self, members: &[Position]) {
        let mut all_covered = 0;
        let mut all_remainders = [0; 2];
        let totals = self
            .covered
            .iter_mut()
            .zip(&mut self.supplied)
            .zip(&mut self.remainders);
        for (member, ((covered, supplied), remainders)) in members.iter().zip(totals) {
            *covered += member.covered;
            *supplied += member.supplied;
            all_covered += member.covered;

            let uncovered = member.needs - member.covered;
            let unused = member.offers - member.supplied;
            add_remainders(remainders, [uncovered, unused]);
            add_remainders(&mut all_remainders, [uncovered, unused]);
        }

        self.quarters.push(all_covered);
        self.quarter_remainders.push(all_remainders);
    }

    /// Adds a later period.
    pub(super) fn add(&mut self, later: &Self) {
        let own = self.covered.iter_mut().chain(&mut self.supplied);
        for (own, later) in own.zip(later.covered.iter().chain(&later.supplied)) {
            *own += later;
        }
        self.quarters.extend(&later.quarters);
        self.own_use.extend(&later.own_use);
        for (own, later) in self.remainders.iter_mut().zip(&later.remainders) {
            add_remainders(own, *later);
        }
        self.quarter_remainders.extend(&later.quarter_remainders);
    }

    /// Frees what only charts need.
    pub(crate) fn forget_quarters(&mut self) {
        self.quarters = Vec::new();
        self.own_use = Vec::new();
        self.quarter_remainders = Vec::new();
    }
}

fn add_remainders([all_uncovered, all_unused]: &mut [i64; 2], [uncovered, unused]: [i64; 2]) {
    *all_uncovered += uncovered;
    *all_unused += unused;
}
