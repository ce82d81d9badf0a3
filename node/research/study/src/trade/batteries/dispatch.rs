//! Operates all batteries within the limits of any lines, one step after another
//! (docs/guides/lines.md).
//!
//! Studies, backtests, environments and scenarios all take their steps through [`Plan::dispatch`].

use std::sync::Arc;

use meters::Clock;

use super::cuts::{Cuts, curtailed_wh, unserved_wh};
use super::kind::{Kind, Step, Strategy};
use super::{Plan, Unit, loads, trips};
use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::lines::Tree;
use crate::input::limits;
use crate::input::meter_values::MeterValues;
use crate::input::quantity::Factor;
use crate::input::tariff::cost;
use crate::input::timeline::Timeline;
use crate::trade::lines::{self, ChargeRange, Solver};
use crate::trade::outcome::Outcome;
use crate::trade::quarter::Quarter;

/// Quarter-hours that a study dispatches at once.
const BLOCK_EPOCHS: usize = 32;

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
    /// By unit.
    places: Vec<Place>,
}

/// A unit's indexes in the order of the file.
#[derive(Clone, Copy, Default)]
struct Place {
    /// In the setup's `order`, and so among the solver's batteries.
    in_order: usize,
    /// Among its member's batteries, which is how agents refer to it.
    of_member: usize,
}

/// The step that a unit requests to take from its charge.
#[derive(Clone, Copy)]
struct Request {
    stored_before_wh: i64,
    step: Step,
}

/// A unit's [`Step`] in the dispatcher's table. A capacity is at most 1000 MWh and a power 4000 MW, so both
/// fit.
#[derive(Clone, Copy, Default)]
struct Entry {
    energy_wh: i32,
    stored_wh: i32,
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
    /// By member: use minus production, before batteries.
    loads: Vec<i64>,
    /// In the setup's `order`.
    batteries: Vec<lines::Battery>,
    /// By unit.
    requests: Vec<Request>,
    /// By step of the latest call, and unit. The first row has the states before the call.
    /// Going through every unit's own schedule in every step would miss the cache each time.
    table: Vec<Entry>,
    /// By step of the latest call, and line.
    flows: Vec<i64>,
}

impl Setup {
    fn new(
        tree: Option<Tree>,
        unlimited: Arc<Plan>,
        community: &Community,
        timeline: &Timeline,
    ) -> Result<Self, CommunityError> {
        let clock = Clock::of(community.time_zone.as_deref());
        let mut kinds = Vec::new();
        for block in &community.batteries {
            kinds.push(Kind::new(block, |end_charge| {
                trips::battery(block, end_charge, timeline, &clock)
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
            kinds.push(Kind::new(block, |end_charge| {
                loads::store(block, demand, end_charge)
            })?);
        }

        let mut order = Vec::from_iter(0..units.len());
        let mut places = vec![Place::default(); units.len()];
        order.sort_by_key(|unit| (units[*unit].member, units[*unit].block));
        for (place, &unit) in order.iter().enumerate() {
            let first = units.partition_point(|other| other.member < units[unit].member);
            places[unit] = Place {
                in_order: place,
                of_member: place - first,
            };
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

    fn kind(&self, unit: usize) -> &Kind {
        &self.kinds[self.kind_of[unit]]
    }
}

impl Dispatcher {
    /// Returns a dispatcher that can take over from a plan at any step.
    pub(in crate::trade) fn new(
        plan: &Arc<Plan>,
        community: &Community,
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
            requests: Vec::new(),
            table: Vec::new(),
            flows: Vec::new(),
        }
    }

    /// Returns, by unit, the charge that a planned battery would have before the next `epoch` if no line had
    /// interfered. It includes agents' decisions, so that those are not undone. Other units have 0.
    pub(in crate::trade) fn targets(&self, epoch: u64) -> Vec<i64> {
        if !self.targets.is_empty() {
            return self.targets.clone();
        }

        let Setup { unlimited, kinds, .. } = &*self.setup;
        let target = |unit: &Unit| match (&kinds[unit.block].strategy, unlimited.step(epoch).checked_sub(1)) {
            (Strategy::Planned, Some(last)) => unit.states[last].into(),
            (Strategy::Planned, None) => kinds[unit.block].initial,
            _ => 0,
        };
        unlimited.units.iter().map(target).collect()
    }

    /// Continues with the [targets](Self::targets) that another dispatcher of the same batteries has before
    /// `epoch`.
    pub(in crate::trade) fn adopt_targets(&mut self, other: &Self, epoch: u64) {
        self.targets = other.targets(epoch);
    }

    /// Sets the loads from a row of meter values.
    fn read_loads(&mut self, setup: &Setup, row: &[(u32, u32)]) {
        let load =
            |((used, made), scale): (&(u32, u32), &Factor)| i64::from(*used) - scale.of(i64::from(*made));
        self.loads.clear();
        self.loads.extend(row.iter().zip(&setup.scales).map(load));
    }

    /// Finds what the batteries request. `previous` and `current` are rows of the table, and `current` has
    /// the planned energy.
    fn collect_requests(
        &mut self,
        setup: &Setup,
        step: usize,
        previous: &[Entry],
        current: &[Entry],
        decision: impl Fn(usize, usize) -> Option<i64>,
    ) {
        let Self {
            loads,
            requests,
            targets,
            ..
        } = self;
        requests.clear();

        let mut owner = None;
        let mut net = 0;
        let units = &setup.unlimited.units;
        for (index, unit) in units.iter().enumerate() {
            // As in planning, each battery sees its owner's load with the batteries before it, and the later
            // flexible loads as metered.
            if owner != Some(unit.member) {
                owner = Some(unit.member);
                let own = units[index..]
                    .iter()
                    .take_while(|other| other.member == unit.member);
                net = loads[unit.member] + own.map(|other| other.demand(step)).sum::<i64>();
            }
            net -= unit.demand(step);

            let kind = setup.kind(index);
            let state = previous[index].stored_wh.into();
            let planned = current[index].energy_wh.into();
            let requested = match (
                decision(unit.member, setup.places[index].of_member),
                &kind.strategy,
            ) {
                (Some(wanted), Strategy::Planned) => {
                    // The target follows an agent's decision, so that the battery does not undo it later.
                    targets[index] = Step::nearest(&kind.battery, step, targets[index], wanted).stored_wh;
                    Step::nearest(&kind.battery, step, state, wanted)
                }
                (Some(wanted), _) => Step::nearest(&kind.battery, step, state, wanted),
                (None, Strategy::Balance(battery)) => Step::nearest(battery, step, state, -net),
                (None, Strategy::FullPower | Strategy::AsMetered) => {
                    Step::nearest(&kind.battery, step, state, i64::MAX)
                }
                (None, Strategy::Schedule) => kind.follow(step, state, planned),
                (None, Strategy::Planned) => kind.make_up(step, state, planned, &mut targets[index]),
            };
            net += requested.energy_wh;
            requests.push(Request {
                stored_before_wh: state,
                step: requested,
            });
        }
    }

    /// Keeps the requests within the lines' limits, and enters the results in the table's `current` row.
    fn apply_limits(
        &mut self,
        setup: &Setup,
        step: usize,
        epoch: u64,
        current: &mut [Entry],
        decision: impl Fn(usize, usize) -> Option<i64>,
    ) {
        let Self {
            solver,
            loads,
            batteries,
            requests,
            flows,
            ..
        } = self;
        batteries.clear();
        batteries.extend(setup.order.iter().map(|&unit| lines::Battery {
            member: setup.unlimited.units[unit].member,
            is_shared: setup.kind(unit).is_shared,
            energy: requests[unit].step.energy_wh,
        }));

        if let Some(tree) = &setup.tree {
            solver.step(tree, epoch, loads, batteries, |place| {
                let unit = setup.order[place];
                let Kind {
                    battery, strategy, ..
                } = setup.kind(unit);
                let is_decided =
                    || decision(setup.unlimited.units[unit].member, setup.places[unit].of_member).is_some();
                let lowest = match strategy {
                    Strategy::AsMetered if !is_decided() => battery.demand(step),
                    _ => i64::MIN,
                };

                let state = requests[unit].stored_before_wh;
                ChargeRange {
                    min_wh: Step::nearest(battery, step, state, lowest).energy_wh,
                    max_wh: Step::nearest(battery, step, state, i64::MAX).energy_wh,
                }
            });
        }

        for (index, (entry, request)) in current.iter_mut().zip(&*requests).enumerate() {
            let energy_wh = batteries[setup.places[index].in_order].energy;
            let stored_wh = if energy_wh == request.step.energy_wh {
                request.step.stored_wh
            } else {
                // The battery takes exactly this energy. Rounding it would lead to the same state, but
                // overload the line.
                let battery = &setup.kind(index).battery;
                Step::nearest(battery, step, request.stored_before_wh, energy_wh).stored_wh
            };
            *entry = Entry {
                energy_wh: energy_wh as i32,
                stored_wh: stored_wh as i32,
            };
        }
        flows.extend_from_slice(&solver.flows);
    }
}

impl Plan {
    /// Returns what the lines make of a plan, over the whole period.
    pub(super) fn within(
        tree: Tree,
        unlimited: Arc<Self>,
        community: &Community,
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
            fallback: None,
            substitute: unlimited.substitute,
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
        for first in values.epochs().step_by(BLOCK_EPOCHS) {
            values.block(first, (first..values.end).take(BLOCK_EPOCHS).count(), &mut block);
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

    /// Replaces consecutive epochs of a plan, starting from the charges that the plan has before the `first`.
    /// `rows` has their meter values, and `decision` is given a member and the index of one of its batteries.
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

        // Copy the charges before the first step, and the planned energy of each step, into the table.
        let mut table = std::mem::take(&mut dispatcher.table);
        table.resize((steps.len() + 1) * width, Entry::default());
        for (index, (unit, planned)) in self.units.iter().zip(&setup.unlimited.units).enumerate() {
            let initial = setup.kinds[unit.block].initial as i32;
            table[index].stored_wh = start.checked_sub(1).map_or(initial, |last| unit.states[last]);
            for (row, energy) in (1..).zip(&planned.schedule[steps.clone()]) {
                table[row * width + index].energy_wh = *energy;
            }
        }

        dispatcher.flows.clear();
        for (offset, (epoch, row)) in (first..).zip(rows).enumerate() {
            let (previous, current) = table[offset * width..(offset + 2) * width].split_at_mut(width);
            dispatcher.read_loads(setup, row);
            dispatcher.collect_requests(setup, start + offset, previous, current, &decision);
            dispatcher.apply_limits(setup, start + offset, epoch, current, &decision);
            if let Some(limited) = &mut self.limited {
                limited.cuts.set(start + offset, &dispatcher.solver.cuts);
            }
        }

        for (index, unit) in self.units.iter_mut().enumerate() {
            for (row, step) in (1..).zip(steps.clone()) {
                let entry = table[row * width + index];
                unit.schedule[step] = entry.energy_wh;
                unit.states[step] = entry.stored_wh;
            }
        }
        dispatcher.table = table;
    }

    /// Returns a member's unserved and curtailed watt-hours in an epoch.
    pub(crate) fn cut(&self, epoch: u64, member: usize) -> [i64; 2] {
        let cut = self.signed_cut(epoch, member);
        [unserved_wh(cut), curtailed_wh(cut)]
    }

    /// Returns a member's unserved watt-hours in an epoch, or its curtailed ones if negative.
    fn signed_cut(&self, epoch: u64, member: usize) -> i64 {
        let Some(limited) = &self.limited else {
            return 0;
        };
        let row = limited.cuts.at(self.step(epoch));
        row.get(member).copied().unwrap_or(0)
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
            let charged: i64 = own.map(|unit| i64::from(unit.schedule[step].max(0))).sum();
            let unserved = unserved_wh(*cut);
            let curtailed = curtailed_wh(*cut);

            // Whatever still charges while load is cut is a car before a trip or a flexible load that can't
            // wait. Those are cut first, in that order.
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
    pub(super) fn report_lines(&self, outcome: &mut Outcome) {
        let Some(Limited { setup, cuts, flows }) = &self.limited else {
            return;
        };
        outcome.lines = setup.tree.as_ref().map(|tree| cuts.results(tree, flows));

        let pairs = self.units.iter().zip(&setup.unlimited.units);
        let scheduled = pairs.filter(|(unit, _)| {
            matches!(
                setup.kinds[unit.block].strategy,
                Strategy::Schedule | Strategy::Planned
            )
        });
        let steps = scheduled.flat_map(|(unit, planned)| unit.schedule.iter().zip(&planned.schedule));
        let departed: u64 = steps
            .map(|(own, planned)| u64::from(own.abs_diff(*planned)))
            .sum();
        if departed > 0 {
            outcome.warnings.push(format!(
                "the lines made batteries depart from their schedules by {departed} Wh in all; only `community` plans for a line, \
                 and only for the root"
            ));
        }

        let charges_too_late = |unit: &Unit| {
            let kind = &setup.kinds[unit.block];
            let mut steps = (self.first..).zip(&unit.schedule);
            kind.has_demand
                && unit.demand.is_none()
                && matches!(kind.strategy, Strategy::Balance(_))
                && steps.any(|(epoch, energy)| *energy > 0 && self.signed_cut(epoch, unit.member) > 0)
        };
        if self.units.iter().any(charges_too_late) {
            let warning = "cars with the control `own-use` go unserved, because they draw from the grid only just before a trip; \
                           control = \"own-bill\" or \"on-arrival\" charges earlier, unless the root has `batteries_first`";
            outcome.warnings.push(warning.to_owned());
        }
    }
}
