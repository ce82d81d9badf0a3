//! What lines have cut in each step, and what that adds up to.

use std::cmp::Reverse;
use std::sync::Arc;

use crate::details::{CutMap, LineLimits, LineResults};
use crate::input::community::lines::{Line, Tree};

/// The most members, and periods, in the report's maps of cuts.
const MAP_MEMBERS: usize = 40;
const MAP_PERIODS: usize = 768;

/// By step and member: the unserved watt-hours, or the curtailed ones if negative. Steps without a cut take no row.
#[derive(Clone)]
pub(super) struct Cuts {
    members: usize,
    /// By step: where its row begins.
    starts: Vec<Option<usize>>,
    rows: Vec<i64>,
}

/// Returns the unserved and the curtailed watt-hours of a cut.
pub(super) fn split(cut: i64) -> [i64; 2] {
    [cut.max(0), (-cut).max(0)]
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
        match (self.starts[step], row.iter().any(|cut| *cut != 0)) {
            (None, false) => {}
            (None, true) => {
                self.starts[step] = Some(self.rows.len());
                self.rows.extend_from_slice(row);
            }
            (Some(start), false) => self.rows[start..start + self.members].fill(0),
            (Some(start), true) => self.rows[start..start + self.members].copy_from_slice(row),
        }
    }

    /// Returns all unserved watt-hours.
    pub(super) fn unserved(&self) -> i64 {
        self.rows.iter().map(|cut| split(*cut)[0]).sum()
    }

    pub(super) fn results(&self, tree: &Tree, flows: &Arc<Vec<i64>>) -> LineResults {
        let mut members = vec![[0; 2]; self.members];
        let mut quarters = vec![[0; 2]; self.starts.len()];
        let mut short_quarters = vec![0; self.members];
        for (step, all) in quarters.iter_mut().enumerate() {
            for ((cut, own), count) in self.at(step).iter().zip(&mut members).zip(&mut short_quarters) {
                let [unserved, curtailed] = split(*cut);
                *own = [own[0] + unserved, own[1] + curtailed];
                *all = [all[0] + unserved, all[1] + curtailed];
                *count += u32::from(unserved > 0);
            }
        }
        let limits = |line: &Line| LineLimits {
            name: line.name.clone(),
            import: Some(line.import).filter(|limit| *limit != Line::UNLIMITED),
            export: Some(line.export).filter(|limit| *limit != Line::UNLIMITED),
        };
        LineResults {
            maps: [0, 1].map(|side| self.map(&members, side)),
            lines: tree.lines.iter().map(limits).collect(),
            flows: Arc::clone(flows),
            members,
            short_quarters,
            quarters,
        }
    }

    /// Adds up one side of the cuts by period, for the members with the largest `totals`.
    fn map(&self, totals: &[[i64; 2]], side: usize) -> CutMap {
        let steps = self.starts.len();
        let period = match steps.div_ceil(MAP_PERIODS) {
            ..=1 => 1,
            2..=4 => 4,
            least => least.next_multiple_of(96),
        };
        let mut members = Vec::from_iter((0..self.members).filter(|member| totals[*member][side] > 0));
        members.sort_by_key(|member| Reverse(totals[*member][side]));
        members.truncate(MAP_MEMBERS);
        members.sort_unstable();
        let mut energy = vec![vec![0; steps.div_ceil(period)]; members.len()];
        for step in (0..steps).filter(|step| self.starts[*step].is_some()) {
            for (member, sums) in members.iter().zip(&mut energy) {
                sums[step / period] += split(self.at(step)[*member])[side];
            }
        }
        CutMap {
            period,
            members,
            energy,
        }
    }
}
