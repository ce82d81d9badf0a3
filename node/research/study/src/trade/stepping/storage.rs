//! Steps a community's batteries and agreements without its auction, which a cluster's market clears before
//! the batteries act.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::CommunityError;
use crate::input::community::Community;
use crate::input::meter_values::MeterValues;
use crate::input::tariff::cost;
use crate::trade::Market;
use crate::trade::batteries::Plan;
use crate::trade::batteries::dispatch::Dispatcher;
use crate::trade::batteries::operated::Operated;
use crate::trade::observation::{Energy, observe_market};

/// What a battery did in a quarter-hour. Charging is positive, and is measured at the terminals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatteryStep {
    /// An agent's decision. Without one, the battery follows its `control`.
    pub wanted_wh: Option<i64>,
    /// What the battery's model allowed.
    pub charged_wh: i64,
    /// The state of charge afterwards.
    pub stored_wh: i64,
    /// Whether the decision was beyond the battery's limits, or was changed by the lines.
    pub clipped: bool,
}

/// A battery before a quarter-hour: the watt-hours stored, the least and the most that it can charge, and
/// whether it is plugged in.
pub type BatteryState = (i64, i64, i64, bool);

/// How one set of charges compares with another.
#[derive(Clone, Copy, Default)]
pub(crate) struct StoredValue {
    /// How much more it is worth, in millionths of the currency.
    pub(crate) value: i64,
    /// The difference that is left when the meter values end, added up without signs.
    pub(crate) unspent_wh: i64,
    /// How much more energy it leaves unserved.
    pub(crate) extra_unserved_wh: i64,
}

/// All batteries of a community. They only advance through [`Self::step`].
#[derive(Clone)]
pub(crate) struct Storage {
    market: Market,
    /// By member.
    batteries: Vec<Vec<Operated>>,
    /// Until a battery leaves the plan, the plan already has every step.
    is_overridden: bool,
    /// Of the next step.
    epoch: u64,
    dispatcher: Dispatcher,
}

impl Storage {
    /// The batteries begin `epoch` with the charge that their `control` gives them by then.
    pub(crate) fn new(mut market: Market, community: &Community, epoch: u64) -> Result<Self, CommunityError> {
        market.auction = None;
        let timeline = &market.prices().timeline;

        let mut batteries = Vec::new();
        for member in 0..community.member.len() {
            let mut own = market.batteries.operate(community, timeline, member)?;
            for battery in &mut own {
                market
                    .batteries
                    .skip(battery, (epoch - timeline.epochs.start) as usize);
            }
            batteries.push(own);
        }

        Ok(Self {
            dispatcher: Dispatcher::new(&market.batteries, community, timeline)?,
            market,
            batteries,
            is_overridden: false,
            epoch,
        })
    }

    /// Returns a member's batteries before the next step, in the order of the community file.
    pub(crate) fn states(&self, member: usize) -> Vec<BatteryState> {
        let state = |battery: &Operated| {
            let operation = &battery.operation;
            // A battery clips what it is asked for, so asking a copy for the extremes gives its limits.
            let [min_wh, max_wh] =
                [i64::MIN, i64::MAX].map(|wanted| i64::from(operation.clone().apply(wanted)));
            (operation.state(), min_wh, max_wh, operation.is_plugged())
        };
        self.batteries[member].iter().map(state).collect()
    }

    /// Takes the next step, and returns it by member. `decision` is given a member and the index of one of
    /// its batteries.
    pub(crate) fn step(
        &mut self,
        values: &MeterValues,
        decision: impl Fn(usize, usize) -> Option<i64>,
    ) -> Vec<Vec<BatteryStep>> {
        for (member, batteries) in self.batteries.iter().enumerate() {
            self.is_overridden |= (0..batteries.len()).any(|index| decision(member, index).is_some());
        }

        // One decision can change what every battery does from then on.
        if self.is_overridden {
            let mut row = Vec::new();
            values.block(self.epoch, 1, &mut row);
            Arc::make_mut(&mut self.market.batteries).dispatch(
                &mut self.dispatcher,
                self.epoch,
                &row,
                &decision,
            );
        }
        self.epoch += 1;

        let mut steps = vec![Vec::new(); self.batteries.len()];
        for (member, batteries) in self.batteries.iter_mut().enumerate() {
            for (index, battery) in batteries.iter_mut().enumerate() {
                steps[member].push(take_step(
                    battery,
                    &self.market.batteries,
                    decision(member, index),
                ));
            }
        }
        steps
    }

    /// Returns each battery's member and state of charge.
    fn charges(&self) -> impl Iterator<Item = (usize, i64)> {
        let members = self.batteries.iter().enumerate();
        members.flat_map(|(member, own)| own.iter().map(move |battery| (member, battery.operation.state())))
    }

    /// Whether both would take the same steps from here on under one plan.
    fn has_met(&self, other: &Self) -> bool {
        self.charges().eq(other.charges())
            && self.dispatcher.targets(self.epoch) == other.dispatcher.targets(other.epoch)
    }

    /// Compares these charges with those of `other`, which is before the same epoch.
    ///
    /// Both go on without agents, under the plan and the terms of `other`, until their charges meet, because
    /// their bills are the same from then on. If the meter values end first, the rest counts at the last
    /// feed-in price.
    pub(crate) fn value_over(&self, mut other: Self, values: &MeterValues) -> StoredValue {
        if self.has_met(&other) {
            return StoredValue::default();
        }

        let mut own = Self {
            batteries: self.batteries.clone(),
            is_overridden: true,
            ..other.clone()
        };
        own.dispatcher.adopt_targets(&self.dispatcher, self.epoch);
        for battery in self.batteries.iter().flatten() {
            Arc::make_mut(&mut own.market.batteries).adopt(battery);
        }

        while own.epoch < values.end && !own.has_met(&other) {
            own.step(values, |_, _| None);
            other.step(values, |_, _| None);
        }

        let bill = |storage: &mut Self| {
            storage
                .market
                .run(values, self.epoch..storage.epoch)
                .outcome
                .bill()
        };
        let mut stored = StoredValue {
            value: bill(&mut other) - bill(&mut own),
            unspent_wh: 0,
            extra_unserved_wh: own.unserved_since(self.epoch) - other.unserved_since(self.epoch),
        };

        for ((member, own_wh), (_, other_wh)) in own.charges().zip(other.charges()) {
            let last_prices = self.market.prices().of_member(member, values.end - 1);
            stored.value += cost(own_wh - other_wh, last_prices.sell);
            stored.unspent_wh += (own_wh - other_wh).abs();
        }
        stored
    }

    /// Returns the epoch of the next step.
    pub(crate) fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Returns a member's unserved and curtailed watt-hours in an epoch that is over.
    pub(crate) fn cut(&self, epoch: u64, member: usize) -> [i64; 2] {
        self.market.batteries.cut(epoch, member)
    }

    /// Returns all members' unserved watt-hours since an epoch.
    pub(crate) fn unserved_since(&self, first: u64) -> i64 {
        let cuts = |epoch: u64| (0..self.batteries.len()).map(move |member| self.cut(epoch, member));
        (first..self.epoch)
            .flat_map(cuts)
            .map(|[unserved, _]| unserved)
            .sum()
    }

    /// Whether any battery may have left its planned schedule.
    pub(crate) fn is_overridden(&self) -> bool {
        self.is_overridden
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

/// Takes a battery's next step as the plan has it, and compares that with an agent's decision.
fn take_step(battery: &mut Operated, plan: &Plan, wanted_wh: Option<i64>) -> BatteryStep {
    // The battery's own rounding of a decision does not count as a change.
    let planned = plan.planned(battery);
    let is_changed =
        |wanted: i64| planned != wanted && planned != i64::from(battery.operation.clone().apply(wanted));
    let clipped = wanted_wh.is_some_and(|wanted| !battery.operation.allows(wanted) || is_changed(wanted));

    let charged_wh = plan.keep_to(battery);
    BatteryStep {
        wanted_wh,
        charged_wh,
        stored_wh: battery.operation.state(),
        clipped,
    }
}
