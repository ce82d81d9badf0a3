//! What a battery requests in a step, before the lines act
//! (docs/guides/lines.md, "Other features").

use market::battery::Battery;

use super::trips::EndCharge;
use crate::CommunityError;
use crate::input::community::battery::{BatteryBlock, Control};

/// One step of a battery.
#[derive(Clone, Copy)]
pub(super) struct Step {
    /// At the terminals, positive for charging.
    pub(super) energy_wh: i64,
    /// The state of charge afterwards.
    pub(super) stored_wh: i64,
}

impl Step {
    /// Returns the possible step from `state` that comes nearest to charging `wanted_wh`.
    #[inline]
    pub(super) fn nearest(battery: &Battery, step: usize, state: i64, wanted_wh: i64) -> Self {
        let (energy_wh, stored_wh) = battery.step_from(step, state, wanted_wh);
        Self { energy_wh, stored_wh }
    }
}

/// What a battery requests if no agent decides.
pub(super) enum Strategy {
    /// `own-use`, as this battery would do it. A car's also aims at the charge that it should end the study
    /// with.
    Balance(Battery),
    FullPower,
    /// A flexible load under `on-arrival`. It refills its store like a car, but the lines can no more shift
    /// its demand than any load.
    AsMetered,
    /// A given schedule.
    Schedule,
    /// A planned schedule, and whatever charge the lines have cost it.
    Planned,
}

/// The batteries of a `[[battery]]` block, or one member's flexible load.
pub(super) struct Kind {
    pub(super) battery: Battery,
    /// The watt-hours stored when the study begins.
    pub(super) initial: i64,
    pub(super) strategy: Strategy,
    /// Whether it also serves its neighbours when a line is full.
    pub(super) is_shared: bool,
    /// Whether it is a car or a flexible load.
    pub(super) has_demand: bool,
}

impl Kind {
    /// `battery` builds the model, with or without the charge that it should end the study with.
    pub(super) fn new(
        block: &BatteryBlock,
        battery: impl Fn(EndCharge) -> Result<Battery, CommunityError>,
    ) -> Result<Self, CommunityError> {
        Ok(Self {
            // The charge at the end of the study is only a target: no trip needs it, so it is never unserved.
            battery: battery(EndCharge::Any)?,
            initial: block.initial_charge(),
            strategy: match block.control {
                Control::OwnUse => Strategy::Balance(battery(EndCharge::AsInBaseline)?),
                Control::OnArrival if block.serves.is_some() => Strategy::AsMetered,
                Control::OnArrival => Strategy::FullPower,
                Control::Schedule(_) => Strategy::Schedule,
                Control::OwnBill | Control::Community => Strategy::Planned,
            },
            is_shared: block.shared,
            has_demand: !block.is_stationary(),
        })
    }

    /// Returns a step of a schedule, which is taken exactly if possible.
    pub(super) fn follow(&self, step: usize, state: i64, planned: i64) -> Step {
        let mut taken = Step::nearest(&self.battery, step, state, planned);
        if taken.energy_wh != planned && self.battery.allows(step, state, planned) {
            taken.energy_wh = planned;
        }
        taken
    }

    /// Like [`Self::follow`], but a battery that is behind its `target` aims at that. The target takes the
    /// step too (docs/guides/lines.md, "Planned batteries").
    pub(super) fn make_up(&self, step: usize, state: i64, planned: i64, target: &mut i64) -> Step {
        let scheduled = self.follow(step, state, planned);
        *target = if *target == state {
            scheduled.stored_wh
        } else {
            Step::nearest(&self.battery, step, *target, planned).stored_wh
        };
        if scheduled.stored_wh >= *target {
            return scheduled;
        }

        // A plan discharges while energy is dear, so only a demand of its own justifies buying then.
        let may_charge = planned >= 0 || self.has_demand;
        let aim = if may_charge { *target } else { state.min(*target) };
        let (energy_wh, stored_wh) = self.battery.towards(step, state, aim);
        Step { energy_wh, stored_wh }
    }
}
