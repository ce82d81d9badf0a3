//! Keeps one step within the limits of a tree of lines (docs/guides/lines.md).
//! [`Solver::step`] is a pure function.
//!
//! The six stages in which members give way lie on one axis, from curtailing everything to serving nothing,
//! and what the members request is in the middle. A point on it is a [`Level`]. A line's flow falls as the
//! level rises, and is linear between the levels at which a stage ends or a lower line becomes full. So each
//! line has a range of levels that it can carry, and takes the one that is nearest to its parent's. Levels
//! are exact fractions. Only the last pass rounds, and it moves no member and no line by a whole watt-hour,
//! so the limits, which are whole numbers, still hold.

mod level;
#[cfg(test)]
mod tests;

use std::ops::Range;

use crate::input::community::lines::Tree;
use level::{
    CHARGE_LESS, CHARGE_MORE, CURTAIL, DISCHARGE_LESS, DISCHARGE_MORE, Level, Linear, SHED_LOAD, STAGES,
};

/// The index of the root line.
const ROOT: usize = 0;

/// A battery in one step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Battery {
    pub(super) member: usize,
    /// Whether it also gives way beyond the point at which its owner's meter shows zero.
    pub(super) is_shared: bool,
    /// The watt-hours that it charges, or discharges if negative: its request before the step, and its
    /// assignment afterwards.
    pub(super) energy: i64,
}

/// The least and the most that can be charged in a step. Discharging is negative.
#[derive(Clone, Copy)]
pub(super) struct ChargeRange {
    pub(super) min_wh: i64,
    pub(super) max_wh: i64,
}

/// What the solver knows about a line.
#[derive(Clone, Copy)]
struct LineState {
    /// At the start of each stage and at the end of the last: the flow of its own members, and that with the
    /// lower lines.
    own: [i64; STAGES + 1],
    all: [i64; STAGES + 1],
    /// The lowest and the highest level that it can carry.
    lowest: Level,
    highest: Level,
    level: Level,
    /// Whether its level is its parent's.
    inherits: bool,
    /// What its members, and the lines that inherit its level, can give in that level's stage.
    room: i64,
    /// The part of `room` that the level has passed.
    passed: i64,
}

impl LineState {
    const EMPTY: Self = Self {
        own: [0; STAGES + 1],
        all: [0; STAGES + 1],
        lowest: Level::start_of(CURTAIL),
        highest: Level::end_of(SHED_LOAD),
        level: Level::REQUESTED,
        inherits: false,
        room: 0,
        passed: 0,
    };
}

/// What the solver knows about a member.
#[derive(Clone, Default)]
struct MemberState {
    batteries: Range<usize>,
    /// What it can give in each stage.
    rooms: [i64; STAGES],
    /// The part of its room in its line's stage that the level has passed.
    passed: i64,
}

/// Who can take a remainder.
#[derive(Clone, Copy)]
enum Taker {
    Member(usize),
    Line(usize),
}

/// The results of the latest step, and buffers. No step depends on an earlier one.
#[derive(Clone, Default)]
pub(super) struct Solver {
    /// By line: the watt-hours towards the members, or away from them if negative.
    pub(super) flows: Vec<i64>,
    /// By member: its unserved watt-hours, or its curtailed ones if negative. Empty if the lines carry all
    /// requests.
    pub(super) cuts: Vec<i64>,
    /// By member: what its meter shows.
    meters: Vec<i64>,
    members: Vec<MemberState>,
    /// By battery: what it can give in each stage.
    battery_rooms: Vec<[i64; STAGES]>,
    lines: Vec<LineState>,
    /// By line: its flow around the level that is being examined.
    pieces: Vec<Linear>,
    /// The levels within a stage at which a lower line becomes full.
    bends: Vec<Level>,
    takers: Vec<Taker>,
}

impl Solver {
    /// Assigns the batteries their energy, and sets [`Self::flows`] and [`Self::cuts`].
    ///
    /// `loads` has each member's use minus production. `batteries` are sorted by member, and give way in that
    /// order. `range` returns the least and the most that the battery with an index can charge, and is called
    /// only if a limit binds.
    pub(super) fn step(
        &mut self,
        tree: &Tree,
        epoch: u64,
        loads: &[i64],
        batteries: &mut [Battery],
        range: impl Fn(usize) -> ChargeRange,
    ) {
        self.cuts.clear();
        self.meters.clear();
        self.meters.extend_from_slice(loads);
        for battery in &*batteries {
            self.meters[battery.member] += battery.energy;
        }
        self.add_up_flows(tree);

        let mut flows = tree.lines.iter().zip(&self.flows);
        let fits = flows.all(|(line, flow)| (-line.export..=line.import).contains(flow));
        if fits && !(tree.batteries_first && self.flows[ROOT] > 0) {
            return;
        }

        self.find_battery_rooms(batteries, range);
        self.find_member_rooms(batteries);
        self.find_ranges(tree);
        self.choose_levels(tree);

        self.cuts.resize(loads.len(), 0);
        for (index, line) in tree.lines.iter().enumerate() {
            let level = self.lines[index].level;
            if level != Level::REQUESTED {
                self.apportion(tree, index, epoch);
                for member in &line.members {
                    self.give_way(*member, level.stage, batteries);
                }
            }
        }
        self.add_up_flows(tree);
    }

    fn add_up_flows(&mut self, tree: &Tree) {
        // Lower lines come later, so going backwards completes each line before its parent.
        self.flows.clear();
        self.flows.resize(tree.lines.len(), 0);
        for (index, line) in tree.lines.iter().enumerate().rev() {
            self.flows[index] += line
                .members
                .iter()
                .map(|member| self.meters[*member])
                .sum::<i64>();
            if index != ROOT {
                self.flows[line.parent] += self.flows[index];
            }
        }
    }

    /// Finds what each battery can give in each stage, whatever its owner's meter shows.
    fn find_battery_rooms(&mut self, batteries: &[Battery], range: impl Fn(usize) -> ChargeRange) {
        self.battery_rooms.clear();
        for (index, battery) in batteries.iter().enumerate() {
            let ChargeRange { min_wh, max_wh } = range(index);
            let requested = battery.energy;
            let mut rooms = [0; STAGES];
            rooms[CHARGE_MORE] = (max_wh - requested.max(0)).max(0);
            rooms[DISCHARGE_LESS] = (-requested).max(0);
            rooms[CHARGE_LESS] = (requested - min_wh.max(0)).max(0);
            rooms[DISCHARGE_MORE] = (requested.min(0) - min_wh).max(0);
            self.battery_rooms.push(rooms);
        }
    }

    /// Finds what each member can give in each stage. It gives way only until its meter shows zero, so the
    /// rooms of its batteries shrink to that, unless they are shared (docs/guides/lines.md,
    /// "The order of cuts").
    fn find_member_rooms(&mut self, batteries: &[Battery]) {
        self.members.clear();
        let mut first = 0;
        for (member, meter) in self.meters.iter().enumerate() {
            let count = batteries[first..]
                .iter()
                .take_while(|battery| battery.member == member)
                .count();
            let own = first..first + count;

            let mut rooms = [0; STAGES];
            let against_import = (*meter, [CHARGE_LESS, DISCHARGE_MORE], SHED_LOAD);
            let against_export = (-meter, [DISCHARGE_LESS, CHARGE_MORE], CURTAIL);
            for (mut excess, battery_stages, cut_stage) in [against_import, against_export] {
                for stage in battery_stages {
                    for battery in own.clone() {
                        let room = &mut self.battery_rooms[battery][stage];
                        if !batteries[battery].is_shared {
                            *room = excess.clamp(0, *room);
                        }
                        rooms[stage] += *room;
                        excess -= *room;
                    }
                }
                rooms[cut_stage] = excess.max(0);
            }

            first = own.end;
            self.members.push(MemberState {
                batteries: own,
                rooms,
                passed: 0,
            });
        }
    }

    /// Finds the levels at which each line is full, from the leaves upwards.
    fn find_ranges(&mut self, tree: &Tree) {
        self.lines.clear();
        self.lines.resize(tree.lines.len(), LineState::EMPTY);
        self.pieces.resize(tree.lines.len(), Linear::default());
        for (index, line) in tree.lines.iter().enumerate().rev() {
            let mut requested = 0;
            let mut rooms = [0; STAGES];
            for &member in &line.members {
                requested += self.meters[member];
                for (sum, room) in rooms.iter_mut().zip(self.members[member].rooms) {
                    *sum += room;
                }
            }

            // The requests lie at the start of `CHARGE_LESS`, so the axis begins higher by the rooms before
            // that.
            let state = &mut self.lines[index];
            state.own[CURTAIL] = requested + rooms[..CHARGE_LESS].iter().sum::<i64>();
            for (stage, room) in rooms.into_iter().enumerate() {
                state.own[stage + 1] = state.own[stage] - room;
            }
            for (all, own) in state.all.iter_mut().zip(state.own) {
                *all += own;
            }

            let all = state.all;
            if all[CURTAIL] > line.import {
                self.lines[index].lowest = self.search(tree, index, line.import);
            }
            if all[STAGES] < -line.export {
                self.lines[index].highest = self.search(tree, index, -line.export);
            }

            // The parent sees only what this line can carry.
            if index != ROOT {
                for (sum, flow) in self.lines[line.parent].all.iter_mut().zip(all) {
                    *sum += flow.clamp(-line.export, line.import);
                }
            }
        }
    }

    /// Returns the lowest level at which a line's flow is `target`. There is one if the target is between the
    /// flows at both ends.
    fn search(&mut self, tree: &Tree, line: usize, target: i64) -> Level {
        let Some(stage) = self.lines[line].all.iter().rposition(|flow| *flow > target) else {
            return Level::start_of(CURTAIL);
        };

        let mut low = Level::start_of(stage);
        let mut high = Level::end_of(stage);
        let mut bends = std::mem::take(&mut self.bends);
        let below = self.lines[line + 1..tree.lines[line].end].iter();
        bends.clear();
        bends.extend(
            below
                .flat_map(|state| [state.lowest, state.highest])
                .filter(|bend| low < *bend && *bend < high),
        );
        bends.sort_unstable();

        // The flow only falls, so bisection finds the two neighbouring bends between which it meets the
        // target.
        let bends_before =
            bends.partition_point(|bend| self.piece(tree, line, *bend).compare(*bend, target).is_gt());
        low = bends[..bends_before].last().copied().unwrap_or(low);
        high = bends.get(bends_before).copied().unwrap_or(high);
        self.bends = bends;

        // The mediant of two fractions lies strictly between them, where the flow is linear.
        let between = Level {
            stage,
            part: low.part + high.part,
            whole: low.whole + high.whole,
        };
        let piece = self.piece(tree, line, between);
        Level {
            stage,
            part: piece.start - target,
            whole: piece.fall,
        }
    }

    /// Returns a line's flow around a level, with each lower line clamped to its limits.
    fn piece(&mut self, tree: &Tree, line: usize, level: Level) -> Linear {
        let end = tree.lines[line].end;
        for (piece, state) in self.pieces[line..end].iter_mut().zip(&self.lines[line..end]) {
            piece.start = state.own[level.stage];
            piece.fall = piece.start - state.own[level.stage + 1];
        }

        for index in (line + 1..end).rev() {
            let lower = &tree.lines[index];
            let piece = self.pieces[index];
            let carried = if piece.compare(level, lower.import).is_gt() {
                Linear::constant(lower.import)
            } else if piece.compare(level, -lower.export).is_lt() {
                Linear::constant(-lower.export)
            } else {
                piece
            };
            self.pieces[lower.parent].start += carried.start;
            self.pieces[lower.parent].fall += carried.fall;
        }
        self.pieces[line]
    }

    /// Gives each line the level in its range that is nearest to its parent's, and adds up the room at those
    /// levels.
    fn choose_levels(&mut self, tree: &Tree) {
        // With `batteries_first`, batteries give way until the root imports nothing, but no load is cut for
        // it.
        let mut above_root = Level::REQUESTED;
        if tree.batteries_first && self.lines[ROOT].all[CHARGE_LESS] > 0 {
            above_root = self.search(tree, ROOT, 0).min(Level::end_of(DISCHARGE_MORE));
        }

        for (index, line) in tree.lines.iter().enumerate() {
            let above = if index == ROOT {
                above_root
            } else {
                self.lines[line.parent].level
            };
            let state = &mut self.lines[index];
            state.level = above.max(state.lowest).min(state.highest);
            state.inherits = index != ROOT && state.level == above;
            state.room = state.own[state.level.stage] - state.own[state.level.stage + 1];
        }

        for (index, line) in tree.lines.iter().enumerate().rev() {
            let state = self.lines[index];
            if state.inherits {
                self.lines[line.parent].room += state.room;
            } else {
                // Such a level lies at the end of a stage or gives a whole flow, so this is exact.
                self.lines[index].passed = state.level.of(state.room).rounded_down;
            }
        }
    }

    /// Divides a line's `passed` among its members and the lines that inherit its level.
    fn apportion(&mut self, tree: &Tree, index: usize, epoch: u64) {
        let line = &tree.lines[index];
        let state = self.lines[index];
        let takers = &mut self.takers;
        let mut remainder = state.passed;
        takers.clear();

        let mut round_down = |room: i64, taker: Taker| {
            let portion = state.level.of(room);
            remainder -= portion.rounded_down;
            if !portion.is_exact {
                takers.push(taker);
            }
            portion.rounded_down
        };
        for &member in &line.members {
            let own = &mut self.members[member];
            own.passed = round_down(own.rooms[state.level.stage], Taker::Member(member));
        }

        let mut child = index + 1;
        while child < line.end {
            let lower = &mut self.lines[child];
            if lower.inherits {
                lower.passed = round_down(lower.room, Taker::Line(child));
            }
            child = tree.lines[child].end;
        }

        // Some of those who were rounded down take a watt-hour more. The epoch rotates who comes first.
        let first = epoch.checked_rem(takers.len() as u64).unwrap_or(0) as usize;
        let turns = takers[first..].iter().chain(&takers[..first]);
        for (taker, _) in turns.zip(0..remainder) {
            match *taker {
                Taker::Member(member) => self.members[member].passed += 1,
                Taker::Line(lower) => self.lines[lower].passed += 1,
            }
        }
    }

    /// Takes a member from its requests through the stages up to `last`.
    fn give_way(&mut self, member: usize, last: usize, batteries: &mut [Battery]) {
        let own = &self.members[member];

        // Against exports a stage is entered from its end, so the member gives what the level has not passed.
        let (stages, sign, in_last) = if last >= CHARGE_LESS {
            (CHARGE_LESS..last + 1, 1, own.passed)
        } else {
            (last..CHARGE_LESS, -1, own.rooms[last] - own.passed)
        };

        for stage in stages {
            let mut amount = if stage == last { in_last } else { own.rooms[stage] };
            self.meters[member] -= sign * amount;
            for battery in own.batteries.clone() {
                let part = amount.min(self.battery_rooms[battery][stage]);
                batteries[battery].energy -= sign * part;
                amount -= part;
            }
            // Batteries have no room in the two outer stages, and all of it in the others.
            self.cuts[member] += sign * amount;
        }
    }
}
