//! Steps a community's batteries and agreements without its auction, which a cluster's market clears before the batteries act.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sorting::SharedSort as _;

use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::battery::Control;
use crate::input::meter_values::MeterValues;
use crate::input::tariff::cost;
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

/// All batteries of a community. They only advance through [`Self::step`].
#[derive(Clone)]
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

    /// Takes the next step without agents. `own-use` decides from the actual charge, and other controls follow their schedule.
    fn follow_controls(&mut self, community: &Community, row: &[(u32, u32)]) {
        let mut wishes = Vec::new();
        for ((batteries, terms), (used, made)) in self.batteries.iter().zip(&community.terms.members).zip(row)
        {
            let mut net = i64::from(*used) - terms.scale_production.of(i64::from(*made));
            let mut as_planned = Vec::from_iter(batteries.iter().map(|(battery, _)| battery).enumerate());
            as_planned.shared_sort_by_key(|(_, battery)| battery.unit);
            let mut own = vec![0; batteries.len()];
            for (index, battery) in as_planned {
                own[index] = match community.terms.batteries[battery.block].control {
                    Control::OwnUse => -net,
                    _ => self.market.batteries.planned(battery),
                };
                net += i64::from(battery.operation.clone().apply(own[index]));
            }
            wishes.push(own);
        }
        self.step(|member, index| Some(wishes[member][index]));
    }

    /// Returns each battery's member and state of charge.
    fn charges(&self) -> impl Iterator<Item = (usize, i64)> {
        let members = self.batteries.iter().enumerate();
        members.flat_map(|(member, own)| {
            own.iter()
                .map(move |(battery, _)| (member, battery.operation.state()))
        })
    }

    /// Returns how much more these charges are worth than those of `other`, when both are before the epoch `from`.
    ///
    /// Both go on without agents until their charges meet, because their bills are the same from then on. If the meter values end
    /// first, the rest counts at the last feed-in price. The second result is that rest in watt-hours, added up without signs.
    pub(crate) fn value_over(
        mut self,
        mut other: Self,
        community: &Community,
        values: &MeterValues,
        from: u64,
    ) -> (i64, i64) {
        let (mut end, mut row) = (from, Vec::new());
        while end < values.end && !self.charges().eq(other.charges()) {
            values.block(end, 1, &mut row);
            self.follow_controls(community, &row);
            other.follow_controls(community, &row);
            end += 1;
        }
        let bill = |storage: &mut Self| storage.market.run(values, from..end).outcome.bill();
        let (mut value, mut unspent_wh) = (bill(&mut other) - bill(&mut self), 0);
        for ((member, own), (_, others)) in self.charges().zip(other.charges()) {
            value += cost(
                own - others,
                self.market.prices().of_member(member, values.end - 1).sell,
            );
            unspent_wh += (own - others).abs();
        }
        (value, unspent_wh)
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
