//! Batteries that agents operate one quarter-hour at a time, in place of their planned schedules.

use market::battery::Operation;
use meters::Clock;

use super::trips::EndCharge;
use super::{Plan, loads, trips};
use crate::CommunityError;
use crate::input::community::Community;
use crate::input::timeline::Timeline;

/// One member's battery in operation.
#[derive(Clone)]
pub(in crate::trade) struct Operated {
    /// Its index in the plan.
    unit: usize,
    /// The index of its `[[battery]]` block.
    pub(in crate::trade) block: usize,
    pub(in crate::trade) operation: Operation,
}

impl Plan {
    /// Returns a member's batteries before the first quarter-hour, in the order of the file.
    pub(in crate::trade) fn operate(
        &self,
        community: &Community,
        timeline: &Timeline,
        member: usize,
    ) -> Result<Vec<Operated>, CommunityError> {
        let clock = Clock::of(community.time_zone.as_deref());
        let mut batteries = Vec::new();
        let units = self.units.iter().enumerate();
        for (index, unit) in units.filter(|(_, unit)| unit.member == member) {
            let block = &community.batteries[unit.block];
            let battery = match &unit.demand {
                Some(demand) => loads::store(block, demand, EndCharge::Any)?,
                None => trips::battery(block, EndCharge::Any, timeline, &clock)?,
            };
            batteries.push(Operated {
                unit: index,
                block: unit.block,
                operation: battery.start(),
            });
        }
        batteries.sort_by_key(|battery| battery.block);
        Ok(batteries)
    }

    /// Lets a battery that has not been operated yet follow its planned schedule for some steps.
    pub(in crate::trade) fn skip(&self, battery: &mut Operated, steps: usize) {
        for energy in &self.units[battery.unit].schedule[..steps] {
            battery.operation.apply((*energy).into());
        }
    }

    /// Returns the watt-hours that the schedule has for a battery's next step.
    pub(in crate::trade) fn planned(&self, battery: &Operated) -> i64 {
        self.units[battery.unit].schedule[battery.operation.step()].into()
    }

    /// Enters the charge of a battery that has followed another plan so far.
    pub(in crate::trade) fn adopt(&mut self, battery: &Operated) {
        if let Some(last) = battery.operation.step().checked_sub(1) {
            // A capacity is at most 1000 MWh, which fits.
            self.units[battery.unit].states[last] = battery.operation.state() as i32;
        }
    }

    /// Takes a battery's next step as the schedule has it, and returns its watt-hours.
    pub(in crate::trade) fn keep_to(&self, battery: &mut Operated) -> i64 {
        let energy = self.planned(battery);
        battery.operation.apply(energy);
        energy
    }

    /// Returns the owners of a block's batteries, with their schedules.
    pub(in crate::trade) fn schedules(&self, block: usize) -> impl Iterator<Item = (usize, &[i32])> {
        let units = self.units.iter().filter(move |unit| unit.block == block);
        units.map(|unit| (unit.member, unit.schedule.as_slice()))
    }
}
