//! Operates all batteries within the limits of any lines, one step after another (docs/guides/lines.md).
//!
//! Studies, backtests, environments and scenarios all take their steps through [`Plan::dispatch`].

use std::sync::Arc;

use market::battery::Battery;
use meters::Clock;

use super::cuts::{Cuts, split};
use super::{Plan, Unit, loads, trips};
use crate::CommunityError;
use crate::details::Details;
use crate::input::community::Model;
use crate::input::community::battery::{BatteryBlock, Control};
use crate::input::community::lines::Tree;
use crate::input::limits;
use crate::input::meter_values::MeterValues;
use crate::input::quantity::Factor;
use crate::input::tariff::cost;
use crate::input::timeline::Timeline;
use crate::trade::lines::{self, Solver};
use crate::trade::quarter::Quarter;

/// Quarter-hours that a study dispatches at once.
const BLOCK: usize = 32;

/// What a battery wishes for if no agent decides.
enum Wish {
    /// `own-use`, as this battery would do it. A car's also aims at the charge that it should end the study with.
    Balance(Battery),
    FullPower,
    /// A flexible load under `on-arrival`. It refills its store like a car, but the lines can no more shift its demand than any load.
    AsMetered,
    /// A given schedule.
    Schedule,
    /// A planned schedule, and whatever charge the lines have cost it.
    Planned,
}

/// The batteries of a `[[battery]]` block, or one member's flexible load.
struct Kind {
    battery: Battery,
    initial: i64,
    wish: Wish,
    is_shared: bool,
    /// Whether it is a car or a flexible load.
    has_demand: bool,
}

impl Kind {
    /// `battery` builds the model, with or without the charge that it should end the study with.
    fn new(
        block: &BatteryBlock,
        battery: impl Fn(bool) -> Result<Battery, CommunityError>,
    ) -> Result<Self, CommunityError> {
        Ok(Self {
            // The charge at the end of the study is only a wish: no trip needs it, so it is never unserved.
            battery: battery(false)?,
            initial: block.initial_charge(),
            wish: match block.control {
                Control::OwnUse => Wish::Balance(battery(true)?),
                Control::OnArrival if block.serves.is_some() => Wish::AsMetered,
                Control::OnArrival => Wish::FullPower,
                Control::Schedule(_) => Wish::Schedule,
                Control::OwnBill | Control::Community => Wish::Planned,
            },
            is_shared: block.shared,
            has_demand: !block.is_stationary(),
        })
    }

    /// Returns the energy and the state afterwards for a step of a schedule, which is taken exactly if possible.
    fn follow(&self, step: usize, state: i64, planned: i64) -> (i64, i64) {
        let (rounded, after) = self.battery.step_from(step, state, planned);
        let is_exact = rounded != planned && self.battery.allows(step, state, planned);
        (if is_exact { planned } else { rounded }, after)
    }

    /// Like [`Self::follow`], but a battery that is behind its `target` aims at that. The target takes the step too.
    fn make_up(&self, step: usize, state: i64, planned: i64, target: &mut i64) -> (i64, i64) {
        let (energy, after) = self.follow(step, state, planned);
        *target = if *target == state {
            after
        } else {
            self.battery.step_from(step, *target, planned).1
        };
        if after >= *target {
            return (energy, after);
        }
        // A plan discharges while energy is dear, so only a demand of its own justifies buying then.
        let may_charge = planned >= 0 || self.has_demand;
        self.battery
            .towards(step, state, if may_charge { *target } else { state.min(*target) })
    }
}

/// What is the same in every step.
struct Setup {
    tree: Option<Tree>,
    /// The plan before lines and agents act, which has the same units.
    unlimited: Arc<Plan>,
    /// By block, followed by one for each unit that is a flexible load.
    kinds: Vec<Kind>,
    /// By unit: its index in `kinds`.
    kind_of: Vec<usize>,
    /// By member.
    scales: Vec<Factor>,
    /// The units, with each member's in the order of the file.
    order: Vec<usize>,
    /// By unit: its index in `order`, and among its member's batteries.
    places: Vec<(usize, usize)>,
}

/// What a plan within lines has besides its schedules.
#[derive(Clone)]
pub(super) struct Limited {
    setup: Arc<Setup>,
    cuts: Cuts,
    /// By step and line, without agents.
    flows: Arc<Vec<i64>>,
}

/// What [`Plan::dispatch`] carries from one step to the next, and its buffers.
#[derive(Clone)]
pub(in crate::trade) struct Dispatcher {
    setup: Arc<Setup>,
    /// See [`Self::targets`]. Empty before the first step.
    targets: Vec<i64>,
    solver: Solver,
    loads: Vec<i64>,
    /// In the setup's `order`.
    batteries: Vec<lines::Battery>,
    /// By unit: the state before the step, the wish, and the state that the wish leads to.
    steps: Vec<[i64; 3]>,
    /// By step of the latest call, and unit: the energy, and the state afterwards. The first row has the states before the call.
    /// Going through every unit's own schedule in every step would miss the cache each time.
    table: Vec<[i32; 2]>,
    /// By step of the latest call, and line.
    flows: Vec<i64>,
}

impl Setup {
    fn new(
        tree: Option<Tree>,
        unlimited: Arc<Plan>,
        community: &Model,
        timeline: &Timeline,
    ) -> Result<Self, CommunityError> {
        let clock = Clock::of(community.time_zone.as_deref());
        let mut kinds = Vec::new();
        for block in &community.batteries {
            kinds.push(Kind::new(block, |ends_charged| {
                trips::battery(block, ends_charged, timeline, &clock)
            })?);
        }

        let units = &unlimited.units;
        let mut kind_of = Vec::new();
        for unit in units {
            let Some(demand) = &unit.demand else {
                kind_of.push(unit.block);
                continue;
            };
            let block = &community.batteries[unit.block];
            kind_of.push(kinds.len());
            kinds.push(Kind::new(block, |ends_full| {
                loads::store(block, demand, ends_full)
            })?);
        }

        let mut order = Vec::from_iter(0..units.len());
        let mut places = vec![(0, 0); units.len()];
        order.sort_by_key(|unit| (units[*unit].member, units[*unit].block));
        for (place, &unit) in order.iter().enumerate() {
            let first = units.partition_point(|other| other.member < units[unit].member);
            places[unit] = (place, place - first);
        }
        Ok(Self {
            scales: community
                .member_terms()
                .map(|terms| terms.scale_production)
                .collect(),
            tree,
            unlimited,
            kinds,
            kind_of,
            order,
            places,
        })
    }
}

impl Dispatcher {
    /// Returns a dispatcher that can take over from a plan at any step.
    pub(in crate::trade) fn new(
        plan: &Arc<Plan>,
        community: &Model,
        timeline: &Timeline,
    ) -> Result<Self, CommunityError> {
        Ok(Self::with_setup(match &plan.limited {
            Some(limited) => Arc::clone(&limited.setup),
            None => Arc::new(Setup::new(None, Arc::clone(plan), community, timeline)?),
        }))
    }

    fn with_setup(setup: Arc<Setup>) -> Self {
        Self {
            setup,
            targets: Vec::new(),
            solver: Solver::default(),
            loads: Vec::new(),
            batteries: Vec::new(),
            steps: Vec::new(),
            table: Vec::new(),
            flows: Vec::new(),
        }
    }

    /// Returns, by unit, the charge that a planned battery would have before the next `epoch` if no line had interfered. It includes
    /// agents' decisions, so that those are not undone. Other units have 0.
    pub(in crate::trade) fn targets(&self, epoch: u64) -> Vec<i64> {
        if !self.targets.is_empty() {
            return self.targets.clone();
        }
        let Setup { unlimited, kinds, .. } = &*self.setup;
        let target = |unit: &Unit| match (&kinds[unit.block].wish, unlimited.step(epoch).checked_sub(1)) {
            (Wish::Planned, Some(last)) => unit.states[last].into(),
            (Wish::Planned, None) => kinds[unit.block].initial,
            _ => 0,
        };
        unlimited.units.iter().map(target).collect()
    }

    /// Continues with the [targets](Self::targets) that another dispatcher of the same batteries has before `epoch`.
    pub(in crate::trade) fn adopt_targets(&mut self, other: &Self, epoch: u64) {
        self.targets = other.targets(epoch);
    }

    /// Finds the loads and what the batteries wish for. `before` and `now` are rows of the table, and `now` has the planned energy.
    fn collect_wishes(
        &mut self,
        setup: &Setup,
        step: usize,
        row: &[(u32, u32)],
        before: &[[i32; 2]],
        now: &[[i32; 2]],
        decision: impl Fn(usize, usize) -> Option<i64>,
    ) {
        let Self {
            loads,
            steps,
            targets,
            ..
        } = self;
        let load =
            |((used, made), scale): (&(u32, u32), &Factor)| i64::from(*used) - scale.of(i64::from(*made));
        loads.clear();
        loads.extend(row.iter().zip(&setup.scales).map(load));
        steps.clear();
        let mut owner = usize::MAX;
        let mut net = 0;
        let units = &setup.unlimited.units;
        for (index, unit) in units.iter().enumerate() {
            // As in planning, each battery sees its owner's load with the batteries before it, and the later flexible loads as metered.
            if std::mem::replace(&mut owner, unit.member) != unit.member {
                let own = units[index..]
                    .iter()
                    .take_while(|other| other.member == unit.member);
                net = loads[unit.member] + own.map(|other| other.demand(step)).sum::<i64>();
            }
            net -= unit.demand(step);

            let kind = &setup.kinds[setup.kind_of[index]];
            let state = before[index][1].into();
            let planned = now[index][0].into();
            let (wish, after) = match (decision(unit.member, setup.places[index].1), &kind.wish) {
                (Some(wanted), Wish::Planned) => {
                    (_, targets[index]) = kind.battery.step_from(step, targets[index], wanted);
                    kind.battery.step_from(step, state, wanted)
                }
                (Some(wanted), _) => kind.battery.step_from(step, state, wanted),
                (None, Wish::Balance(battery)) => battery.step_from(step, state, -net),
                (None, Wish::FullPower | Wish::AsMetered) => kind.battery.step_from(step, state, i64::MAX),
                (None, Wish::Schedule) => kind.follow(step, state, planned),
                (None, Wish::Planned) => kind.make_up(step, state, planned, &mut targets[index]),
            };
            net += wish;
            steps.push([state, wish, after]);
        }
    }

    /// Keeps the wishes within the lines' limits, and enters the results in the table's row `now`.
    fn apply_limits(
        &mut self,
        setup: &Setup,
        step: usize,
        epoch: u64,
        now: &mut [[i32; 2]],
        decision: impl Fn(usize, usize) -> Option<i64>,
    ) {
        let Self {
            solver,
            loads,
            batteries,
            steps,
            flows,
            ..
        } = self;
        let kind = |unit: usize| &setup.kinds[setup.kind_of[unit]];
        batteries.clear();
        batteries.extend(setup.order.iter().map(|&unit| lines::Battery {
            member: setup.unlimited.units[unit].member,
            is_shared: kind(unit).is_shared,
            energy: steps[unit][1],
        }));
        if let Some(tree) = &setup.tree {
            solver.step(tree, epoch, loads, batteries, |place| {
                let unit = setup.order[place];
                let Kind { battery, wish, .. } = kind(unit);
                let is_decided =
                    || decision(setup.unlimited.units[unit].member, setup.places[unit].1).is_some();
                let least = match wish {
                    Wish::AsMetered if !is_decided() => battery.demand(step),
                    _ => i64::MIN,
                };
                [least, i64::MAX].map(|wanted| battery.step_from(step, steps[unit][0], wanted).0)
            });
        }
        for (index, (result, &[state, wish, mut after])) in now.iter_mut().zip(&*steps).enumerate() {
            let energy = batteries[setup.places[index].0].energy;
            if energy != wish {
                // The battery takes exactly this energy. Rounding it would lead to the same state, but overload the line.
                (_, after) = kind(index).battery.step_from(step, state, energy);
            }
            // The largest power and capacity fit.
            *result = [energy as i32, after as i32];
        }
        flows.extend_from_slice(&solver.flows);
    }
}

impl Plan {
    /// Returns what the lines make of a plan, over the whole period.
    pub(super) fn within(
        tree: Tree,
        unlimited: Arc<Self>,
        community: &Model,
        values: &MeterValues,
        timeline: &Timeline,
    ) -> Result<Self, CommunityError> {
        let steps = values.epochs().count();
        let members = community.member.len();
        limits::check_line_rows(tree.lines.len(), &values.epochs())?;
        let mut flows = Vec::with_capacity(steps * tree.lines.len());
        let blank = |unit: &Unit| Unit {
            block: unit.block,
            member: unit.member,
            demand: unit.demand.clone(),
            schedule: vec![0; steps],
            states: vec![0; steps],
        };
        let setup = Arc::new(Setup::new(
            Some(tree),
            Arc::clone(&unlimited),
            community,
            timeline,
        )?);
        let mut plan = Self {
            first: values.first,
            units: unlimited.units.iter().map(blank).collect(),
            gap: None,
            is_joint: unlimited.is_joint,
            is_in_turn: unlimited.is_in_turn,
            is_restricted: unlimited.is_restricted,
            fallback: None,
            is_nonconvex: unlimited.is_nonconvex,
            adjusted: unlimited.adjusted,
            limited: Some(Limited {
                setup: Arc::clone(&setup),
                cuts: Cuts::new(members, steps),
                flows: Arc::default(),
            }),
        };
        let mut dispatcher = Dispatcher::with_setup(setup);
        let mut block = Vec::new();
        for first in values.epochs().step_by(BLOCK) {
            values.block(first, (first..values.end).take(BLOCK).count(), &mut block);
            plan.dispatch(&mut dispatcher, first, &block, |_, _| None);
            flows.extend_from_slice(&dispatcher.flows);
        }
        if let Some(limited) = &mut plan.limited {
            limited.flows = Arc::new(flows);
        }
        Ok(plan)
    }

    pub(crate) fn has_lines(&self) -> bool {
        self.limited.is_some()
    }

    /// Whether [`Self::within`] made this plan of that one.
    pub(super) fn is_made_of(&self, unlimited: &Arc<Self>) -> bool {
        let own = self.limited.as_ref().map(|limited| &limited.setup.unlimited);
        own.is_some_and(|own| {
            Arc::ptr_eq(own, unlimited) || (own.units.is_empty() && unlimited.units.is_empty())
        })
    }

    /// Replaces consecutive epochs of a plan, starting from the charges that the plan has before the `first`. `rows` has
    /// their meter values, and `decision` is given a member and the index of one of its batteries.
    pub(in crate::trade) fn dispatch(
        &mut self,
        dispatcher: &mut Dispatcher,
        first: u64,
        rows: &[(u32, u32)],
        decision: impl Fn(usize, usize) -> Option<i64>,
    ) {
        let start = self.step(first);
        let width = self.units.len();
        let setup = &Arc::clone(&dispatcher.setup);
        dispatcher.targets = dispatcher.targets(first);
        let rows = rows.chunks(setup.scales.len());
        let steps = start..start + rows.len();
        let mut table = std::mem::take(&mut dispatcher.table);
        table.resize((steps.len() + 1) * width, [0; 2]);
        for (index, (unit, planned)) in self.units.iter().zip(&setup.unlimited.units).enumerate() {
            // The largest capacity fits.
            let initial = setup.kinds[unit.block].initial as i32;
            table[index][1] = start.checked_sub(1).map_or(initial, |last| unit.states[last]);
            for (row, energy) in (1..).zip(&planned.schedule[steps.clone()]) {
                table[row * width + index][0] = *energy;
            }
        }
        dispatcher.flows.clear();
        for (offset, (epoch, row)) in (first..).zip(rows).enumerate() {
            let (before, now) = table[offset * width..(offset + 2) * width].split_at_mut(width);
            dispatcher.collect_wishes(setup, start + offset, row, before, now, &decision);
            dispatcher.apply_limits(setup, start + offset, epoch, now, &decision);
            if let Some(limited) = &mut self.limited {
                limited.cuts.set(start + offset, &dispatcher.solver.cuts);
            }
        }
        for (index, unit) in self.units.iter_mut().enumerate() {
            for (row, step) in (1..).zip(steps.clone()) {
                [unit.schedule[step], unit.states[step]] = table[row * width + index];
            }
        }
        dispatcher.table = table;
    }

    /// Returns a member's unserved and curtailed watt-hours in an epoch.
    pub(crate) fn cut(&self, epoch: u64, member: usize) -> [i64; 2] {
        let row = self
            .limited
            .as_ref()
            .map(|limited| limited.cuts.at(self.step(epoch)));
        split(row.and_then(|row| row.get(member)).copied().unwrap_or(0))
    }

    /// Returns all unserved watt-hours of the period.
    pub(in crate::trade) fn unserved(&self) -> i64 {
        self.limited.as_ref().map_or(0, |limited| limited.cuts.unserved())
    }

    /// Takes the cuts out of positions that include the batteries.
    pub(super) fn apply_cuts(&self, quarter: &mut Quarter) {
        let Some(limited) = &self.limited else {
            return;
        };
        let step = self.step(quarter.epoch);
        let cuts = limited.cuts.at(step);
        let grid_co2 = quarter.table.co2.at(quarter.epoch);
        let mut units = self.units.iter().peekable();
        for (index, (member, cut)) in quarter.members.iter_mut().zip(cuts).enumerate() {
            let own = std::iter::from_fn(|| units.next_if(|unit| unit.member == index));
            // Whatever still charges while load is cut is a car before a trip or a flexible load that can't wait. Those are cut first, in that order.
            let charged: i64 = own.map(|unit| i64::from(unit.schedule[step].max(0))).sum();
            let [unserved, curtailed] = split(*cut);
            let for_cars = charged - member.flexible;
            member.flexible -= (unserved - for_cars).clamp(0, member.flexible);
            member.used -= (unserved - charged).max(0);
            member.needs -= unserved;
            member.made -= curtailed;
            member.offers -= curtailed;
            member.co2 = cost(member.needs, grid_co2);
        }
    }

    /// Adds the lines' results and warnings.
    pub(super) fn report_lines(&self, details: &mut Details) {
        let Some(Limited { setup, cuts, flows }) = &self.limited else {
            return;
        };
        details.lines = setup.tree.as_ref().map(|tree| cuts.results(tree, flows));
        let pairs = self.units.iter().zip(&setup.unlimited.units);
        let scheduled =
            pairs.filter(|(unit, _)| matches!(setup.kinds[unit.block].wish, Wish::Schedule | Wish::Planned));
        let steps = scheduled.flat_map(|(unit, planned)| unit.schedule.iter().zip(&planned.schedule));
        let departed: u64 = steps
            .map(|(own, planned)| u64::from(own.abs_diff(*planned)))
            .sum();
        if departed > 0 {
            details.warnings.push(format!(
                "the lines made batteries depart from their schedules by {departed} Wh in all; only `community` plans for a line, \
                 and only for the root" ));
        }
        let charges_too_late = |unit: &Unit| {
            let kind = &setup.kinds[unit.block];
            let mut steps = (self.first..).zip(&unit.schedule);
            kind.has_demand
                && unit.demand.is_none()
                && matches!(kind.wish, Wish::Balance(_))
                && steps.any(|(epoch, energy)| *energy > 0 && self.cut(epoch, unit.member)[0] > 0)
        };
        if self.units.iter().any(charges_too_late) {
            let warning = "cars with the control `own-use` go unserved, because they draw from the grid only just before a trip; \
                           control = \"own-bill\" or \"on-arrival\" charges earlier, unless the root has `batteries_first`";
            details.warnings.push(warning.to_owned());
        }
    }
}
