//! Steps a community's batteries and agreements without its auction, which a cluster's market clears before the batteries act.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::CommunityError;
use crate::input::community::Community;
use crate::input::meter_values::MeterValues;
use crate::trade::Market;
use crate::trade::batteries::operated::Operated;
use crate::trade::observation::{Energy, observe_market};

/// What a battery did in a quarter-hour. Charging is positive, and is measured at the terminals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BatteryStep {
    /// An agent's decision. Without one, the battery follows the schedule of its `control` as far as it can.
    pub wanted_wh: Option<i64>,
    /// What the battery's model allowed.
    pub charged_wh: i64,
    /// The state of charge afterwards.
    pub stored_wh: i64,
    /// Whether the decision was beyond the battery's limits.
    pub clipped: bool,
}

/// A battery before a quarter-hour: the watt-hours stored, the least and the most that it can charge, and whether it is plugged in.
pub type BatteryState = (i64, i64, i64, bool);

/// All batteries of a community.
pub(crate) struct Storage {
    market: Market,
    /// By member: each battery, and whether it has ever been given a decision.
    batteries: Vec<Vec<(Operated, bool)>>,
}

impl Storage {
    /// The batteries begin `epoch` with the charge that their `control` gives them by then.
    pub(crate) fn new(mut market: Market, community: &Community, epoch: u64) -> Result<Self, CommunityError> {
        market.auction = None;
        let (timeline, mut batteries) = (&market.prices().timeline, Vec::new());
        for member in 0..community.member.len() {
            let mut own = Vec::new();
            for mut battery in market.batteries.operate(community, timeline, member)? {
                market
                    .batteries
                    .skip(&mut battery, (epoch - timeline.epochs.start) as usize);
                own.push((battery, false));
            }
            batteries.push(own);
        }
        Ok(Self { market, batteries })
    }

    /// Returns a member's batteries before the next step, in the order of the community file.
    pub(crate) fn states(&self, member: usize) -> Vec<BatteryState> {
        let state = |(battery, _): &(Operated, bool)| {
            let operation = &battery.operation;
            let [least, most] = [i64::MIN, i64::MAX].map(|wanted| i64::from(operation.clone().apply(wanted)));
            (operation.state(), least, most, operation.is_plugged())
        };
        self.batteries[member].iter().map(state).collect()
    }

    /// Takes the next step, and returns it by member. `decision` is given a member and the index of one of its batteries.
    pub(crate) fn step(&mut self, decision: impl Fn(usize, usize) -> Option<i64>) -> Vec<Vec<BatteryStep>> {
        let mut steps = vec![Vec::new(); self.batteries.len()];
        for (member, batteries) in self.batteries.iter_mut().enumerate() {
            for (index, (battery, is_overridden)) in batteries.iter_mut().enumerate() {
                let (wanted_wh, planned) = (decision(member, index), self.market.batteries.planned(battery));
                let clipped = wanted_wh.is_some_and(|wanted| !battery.operation.allows(wanted));
                *is_overridden |= wanted_wh.is_some();
                let charged_wh = if *is_overridden {
                    Arc::make_mut(&mut self.market.batteries).follow(battery, wanted_wh.unwrap_or(planned))
                } else {
                    battery.operation.apply(planned);
                    planned
                };
                steps[member].push(BatteryStep {
                    wanted_wh,
                    charged_wh,
                    stored_wh: battery.operation.state(),
                    clipped,
                });
            }
        }
        steps
    }

    /// Whether any battery may have left its planned schedule.
    pub(crate) fn is_overridden(&self) -> bool {
        self.batteries
            .iter()
            .flatten()
            .any(|(_, is_overridden)| *is_overridden)
    }

    /// Returns the meter values and the agreements' deliveries of epochs that are over.
    pub(crate) fn energy(
        &self,
        community: &Community,
        values: &MeterValues,
        epochs: Range<u64>,
    ) -> Vec<Energy> {
        observe_market(self.market.clone(), community, values, epochs).energy
    }
}
