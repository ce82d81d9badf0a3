//! The columns, notes and warnings about a plan's batteries (docs/reference/study-results.md, "Batteries").

use std::ops::Range;

use super::{Plan, Substitute, Unit, doubts};
use crate::input::community::Community;
use crate::input::community::battery::{BatteryBlock, Control};
use crate::input::tariff::PriceTable;
use crate::table::{Column, Columns};
use crate::trade::outcome::Outcome;

/// What a battery did in one step or in several.
#[derive(Clone, Copy, Default)]
struct Activity {
    charged_wh: i64,
    discharged_wh: i64,
    /// At the end.
    stored_wh: i64,
}

/// Watt-hours in the rows of a table.
struct Sums {
    charged: Vec<i64>,
    discharged: Vec<i64>,
    stored: Vec<i64>,
}

impl Sums {
    fn new(rows: usize) -> Self {
        Self {
            charged: vec![0; rows],
            discharged: vec![0; rows],
            stored: vec![0; rows],
        }
    }

    fn add(&mut self, row: usize, activity: Activity) {
        self.charged[row] += activity.charged_wh;
        self.discharged[row] += activity.discharged_wh;
        self.stored[row] += activity.stored_wh;
    }

    fn columns(self) -> Columns {
        vec![
            ("charged_wh", Column::Whole(self.charged)),
            ("discharged_wh", Column::Whole(self.discharged)),
            ("stored_wh", Column::Whole(self.stored)),
        ]
    }
}

impl Unit {
    fn activity(&self, step: usize) -> Activity {
        let energy = i64::from(self.schedule[step]);
        Activity {
            charged_wh: energy.max(0),
            discharged_wh: (-energy).max(0),
            stored_wh: self.states[step].into(),
        }
    }

    /// Returns the watt-hours that a flexible load put off and drew later. What it never makes up for is not
    /// shifted.
    fn shifted(&self) -> Option<i64> {
        let steps = self.demand.as_ref()?.iter().zip(&self.schedule);
        let made_up = steps.map(|(demand, drawn)| i64::from(drawn - demand).max(0));
        Some(made_up.sum())
    }
}

impl Plan {
    /// Returns the columns about batteries, with a row for each epoch and each of the `members`.
    pub(crate) fn member_quarters(&self, epochs: Range<u64>, members: usize) -> Columns {
        let mut sums = Sums::new(epochs.clone().count() * members);
        for unit in &self.units {
            for (row, epoch) in epochs.clone().enumerate() {
                sums.add(row * members + unit.member, unit.activity(self.step(epoch)));
            }
        }
        sums.columns()
    }

    /// Adds the batteries' columns and notes to the results.
    pub(in crate::trade) fn report(&self, community: &Community, prices: &PriceTable, outcome: &mut Outcome) {
        self.report_lines(outcome);
        let Some(steps) = self.units.first().map(|unit| unit.schedule.len()) else {
            return;
        };

        self.add_columns(community, steps, outcome);
        self.add_notes(&community.batteries, outcome);
        self.add_warnings(&community.batteries, outcome);
        if self.is_joint {
            self.add_gap(community, prices, outcome);
        }
    }

    fn add_columns(&self, community: &Community, steps: usize, outcome: &mut Outcome) {
        let count = community.member.len();
        let mut variant = Sums::new(1);
        let mut members = Sums::new(count);
        let mut quarters = Sums::new(steps);
        outcome.car_use = vec![0; count];
        outcome.flexible_use = vec![0; count];
        outcome.car_charge = vec![0; count];
        outcome.initial_delivery = vec![0; count];

        for unit in &self.units {
            let mut total = Activity::default();
            for step in 0..steps {
                let activity = unit.activity(step);
                quarters.add(step, activity);
                total.charged_wh += activity.charged_wh;
                total.discharged_wh += activity.discharged_wh;
                total.stored_wh = activity.stored_wh;
            }
            variant.add(0, total);
            members.add(unit.member, total);

            if let Some(shifted) = unit.shifted() {
                outcome.shifted.resize(count, 0);
                outcome.shifted[unit.member] += shifted;
            }

            // The ratios count what cars and flexible loads kept as use, and an initial charge as nobody's
            // production.
            let block = &community.batteries[unit.block];
            if block.is_stationary() {
                let delivered = block.initial_delivery(total.stored_wh).min(total.discharged_wh);
                outcome.initial_delivery[unit.member] += delivered;
            } else {
                let uses = match unit.demand {
                    Some(_) => &mut outcome.flexible_use,
                    None => &mut outcome.car_use,
                };
                uses[unit.member] += total.charged_wh - total.discharged_wh;
                outcome.car_charge[unit.member] += total.stored_wh - block.initial_charge();
            }
        }

        outcome.variant_columns.extend(variant.columns());
        outcome.member_columns.extend(members.columns());
        outcome.quarter_columns.extend(quarters.columns());
    }

    fn add_notes(&self, blocks: &[BatteryBlock], outcome: &mut Outcome) {
        let mut note = |text: &str| outcome.notes.push(text.to_owned());
        note(
            "The baseline has no stationary batteries, and its cars charge on arrival; savings don't include the cost of batteries",
        );
        if !outcome.shifted.is_empty() {
            note(
                "Flexible loads run as metered in the baseline. Their stores lose no heat, so real ones save less; their energy counts \
                 as `charged_wh`, not as `used_wh`",
            );
        }

        let has_foresight =
            |unit: &Unit| matches!(blocks[unit.block].control, Control::OwnBill | Control::Community);
        if self.units.iter().any(has_foresight) {
            note(
                "The battery controls `own-bill` and `community` know all future loads and prices, so a real controller saves less",
            );
        }

        let ends_charged = |unit: &Unit| blocks[unit.block].is_stationary() && unit.states.last() > Some(&0);
        if self.units.iter().any(ends_charged) {
            note("What stationary batteries hold at the end (`stored_wh`) is no part of the savings");
        }

        let mut installed = self.units.iter().map(|unit| &blocks[unit.block]);
        if installed.any(|block| block.is_stationary() && block.initial_charge() > 0) {
            note(
                "Savings and CO2 include the energy that stationary batteries hold at the start (`initial`), which costs nothing and is nobody's production",
            );
        }
    }

    /// Adds `battery_gap` with the note that explains it, and warns wherever it would be no bound.
    fn add_gap(&self, community: &Community, prices: &PriceTable, outcome: &mut Outcome) {
        let mut installed = self.units.iter().map(|unit| &community.batteries[unit.block]);
        let doubts = if installed.any(BatteryBlock::serves_community) {
            doubts::of(community, prices)
        } else {
            Vec::new()
        };
        if !doubts.is_empty() {
            outcome.warnings.push(format!(
                "the schedules of batteries with the control `community` may not be optimal, and no `battery_gap` bounds what they miss, because {}",
                doubts.join(", and ")
            ));
        }
        if let Some(substitute) = self.substitute {
            let what = match substitute {
                Substitute::OwnBill => "follow the schedules of `own-bill`",
                Substitute::Idle => "shift no energy",
            };
            outcome.notes.push(format!(
                "In some variants, the batteries with the control `community` {what}, because the joint plan does worse"
            ));
        }
        if self.has_lines() {
            return;
        }

        let note = if self.is_in_turn {
            "Where owners trade only through agreements, the battery control `community` plans them in turn, each for what it can \
             buy and sell; `battery_gap` is then empty"
        } else {
            "The battery control `community` treats the members as one customer, without fees on shared energy; `battery_gap` is the \
             most that better schedules could save the members, and is empty where the terms of trading allow no such bound"
        };
        outcome.notes.push(note.to_owned());

        let bound = if doubts.is_empty() { self.gap } else { None };
        let gap = bound.map(|millionths| millionths as f64 / 1e6);
        outcome
            .variant_columns
            .push(("battery_gap", Column::Real(vec![gap])));
    }

    fn add_warnings(&self, blocks: &[BatteryBlock], outcome: &mut Outcome) {
        let has_empty_trips = |block: &BatteryBlock| block.trips.as_ref().is_some_and(Vec::is_empty);
        if blocks.iter().any(has_empty_trips) {
            let warning = "`trips = []` makes a battery a car, which the baseline charges too; remove that from a home battery";
            outcome.warnings.push(warning.to_owned());
        }
        if !self.is_joint && blocks.iter().any(|block| block.serves_community()) && self.unserved() > 0 {
            let warning = "nobody trades, so batteries with the control `community` act as under `own-bill`, and don't plan for the lines; \
                           add [sharing] to let them";
            outcome.warnings.push(warning.to_owned());
        }
        if self.adjusted > 0 {
            outcome.warnings.push(format!(
                "schedules were adjusted by {} Wh in all, because batteries count whole watt-hours",
                self.adjusted
            ));
        }
        if self.is_nonconvex {
            outcome.warnings.push("`sell` is at times negative or above the price of buying, so the schedules of `own-bill` and `community` may not be optimal".to_owned());
        }
    }
}
