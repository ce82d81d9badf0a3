//! What lines have cut in each step, and what that adds up to.

use std::cmp::Reverse;
use std::sync::Arc;

use crate::input::community::lines::{Line, Tree};
use crate::trade::line_results::{CutMap, LineLimits, LineResults};

/// The most members, and periods, in the report's maps of cuts.
const MAX_MAP_MEMBERS: usize = 40;
const MAX_MAP_PERIODS: usize = 768;

/// By step and member: the unserved watt-hours, or the curtailed ones if negative. Steps without a cut take
/// no row.
#[derive(Clone)]
pub(super) struct Cuts {
    members: usize,
    /// By step: where its row begins.
    starts: Vec<Option<usize>>,
    rows: Vec<i64>,
}

/// Returns the watt-hours of use that a cut leaves unserved.
pub(super) fn unserved_wh(cut: i64) -> i64 {
    cut.max(0)
}

/// Returns the watt-hours of production that a cut curtails.
pub(super) fn curtailed_wh(cut: i64) -> i64 {
    (-cut).max(0)
}

impl Cuts {
    pub(super) fn new(members: usize, steps: usize) -> Self {
        Self {
            members,
            starts: vec![None; steps],
            rows: Vec::new(),
        }
    }

    /// Returns a step's row, which may be empty if nobody is cut.
    pub(super) fn at(&self, step: usize) -> &[i64] {
        self.starts[step].map_or(&[], |start| &self.rows[start..start + self.members])
    }

    /// Replaces a step's row. An empty one stands for zeros.
    pub(super) fn set(&mut self, step: usize, row: &[i64]) {
        let has_cut = row.iter().any(|cut| *cut != 0);
        if let Some(start) = self.starts[step] {
            let stored = &mut self.rows[start..start + self.members];
            if has_cut {
                stored.copy_from_slice(row);
            } else {
                stored.fill(0);
            }
        } else if has_cut {
            self.starts[step] = Some(self.rows.len());
            self.rows.extend_from_slice(row);
        }
    }

    /// Returns all unserved watt-hours.
    pub(super) fn unserved(&self) -> i64 {
        self.rows.iter().map(|cut| unserved_wh(*cut)).sum()
    }

    pub(super) fn results(&self, tree: &Tree, flows: &Arc<Vec<i64>>) -> LineResults {
        let mut members = vec![[0; 2]; self.members];
        let mut quarters = vec![[0; 2]; self.starts.len()];
        let mut short_quarters = vec![0; self.members];
        for (step, [step_unserved, step_curtailed]) in quarters.iter_mut().enumerate() {
            let totals = members.iter_mut().zip(&mut short_quarters);
            for (&cut, ([unserved, curtailed], short_quarters)) in self.at(step).iter().zip(totals) {
                *unserved += unserved_wh(cut);
                *curtailed += curtailed_wh(cut);
                *step_unserved += unserved_wh(cut);
                *step_curtailed += curtailed_wh(cut);
                *short_quarters += u32::from(cut > 0);
            }
        }

        let (unserved, curtailed): (Vec<i64>, Vec<i64>) = members
            .iter()
            .map(|&[unserved, curtailed]| (unserved, curtailed))
            .unzip();
        let finite = |limit: i64| (limit != Line::UNLIMITED).then_some(limit);
        let limits = |line: &Line| LineLimits {
            name: line.name.clone(),
            import: finite(line.import),
            export: finite(line.export),
        };
        LineResults {
            maps: [
                self.map(&unserved, unserved_wh),
                self.map(&curtailed, curtailed_wh),
            ],
            lines: tree.lines.iter().map(limits).collect(),
            flows: Arc::clone(flows),
            members,
            short_quarters,
            quarters,
        }
    }

    /// Adds up one side of the cuts by period, for the members with the largest `totals`.
    fn map(&self, totals: &[i64], side: impl Fn(i64) -> i64) -> CutMap {
        // A period is a quarter-hour, an hour, or a number of whole days.
        let steps = self.starts.len();
        let period = match steps.div_ceil(MAX_MAP_PERIODS) {
            ..=1 => 1,
            2..=4 => 4,
            shortest => shortest.next_multiple_of(96),
        };

        let mut members = Vec::from_iter((0..self.members).filter(|member| totals[*member] > 0));
        members.sort_by_key(|member| Reverse(totals[*member]));
        members.truncate(MAX_MAP_MEMBERS);
        members.sort_unstable();

        let mut energy = vec![vec![0; steps.div_ceil(period)]; members.len()];
        for step in (0..steps).filter(|step| self.starts[*step].is_some()) {
            for (member, sums) in members.iter().zip(&mut energy) {
                sums[step / period] += side(self.at(step)[*member]);
            }
        }
        CutMap {
            period,
            members,
            energy,
        }
    }
}
