//! What a battery can do: its limits, its losses, the trips of a car, and the demand on a flexible load's
//! store.

use std::sync::Arc;

use super::error::{Error, Violation, check_range};

/// The largest capacity in Wh, and the largest power in Wh per step. Schedules therefore fit in `i32`.
pub const MAX_BATTERY_WH: i64 = 1_000_000_000;
/// The most steps in a series: over a century of quarter-hours.
pub(super) const MAX_STEPS: i64 = 4_000_000;
/// The fraction 1, in millionths.
pub(super) const ONE: i64 = 1_000_000;

/// A time during which a car is not plugged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Trip {
    /// The first step away.
    pub departs: u32,
    /// The first step plugged in again.
    pub returns: u32,
    /// The Wh that the trip takes from the state. They are booked in the step of departure.
    pub energy: i64,
    /// The least state at departure, in Wh. The car always departs with at least `energy`.
    pub least_state: i64,
}

impl Trip {
    fn needed(&self) -> i64 {
        self.least_state.max(self.energy)
    }
}

/// A stationary battery, an electric car or the store of a flexible load. Every value of this type has a
/// feasible schedule.
///
/// With efficiency η, charging e Wh at the terminals stores ⌊e·η⌋, and discharging e Wh takes ⌈e/η⌉ from the
/// state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Battery {
    pub(super) capacity: i64,
    pub(super) power: i64,
    pub(super) efficiency: i64,
    pub(super) initial: i64,
    /// The most that the state can rise in a step.
    pub(super) max_rise: i64,
    /// The most that discharging can lower the state in a step; 0 for a car that may not feed back.
    pub(super) max_fall: i64,
    /// Each trip, with the least state at departure from which all later trips are possible too.
    trips: Vec<(Trip, i64)>,
    pub(super) load: Option<Load>,
}

/// A load that drains a store while that stays plugged in.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Load {
    /// By step, in Wh.
    demand: Arc<[i32]>,
    /// By step: the least state afterwards from which the final state can still be reached.
    floors: Arc<[i32]>,
}

/// What holds in one step.
pub(super) enum Status {
    /// The state must be at least `floor` after the step.
    Plugged { floor: i64 },
    /// The state falls by `drain`. The state must be at least `needed` before the step.
    Away { drain: i64, needed: i64 },
}

impl Battery {
    /// An empty stationary battery: `capacity` in Wh, `power` in Wh per step at the terminals, and
    /// `efficiency` each way in millionths, from 1 % to 100 %.
    pub fn new(capacity: i64, power: i64, efficiency: i64) -> Result<Self, Error> {
        check_range("the capacity in Wh", None, capacity.into(), 0, MAX_BATTERY_WH)?;
        check_range("the power in Wh per step", None, power.into(), 0, MAX_BATTERY_WH)?;
        check_range(
            "the efficiency in millionths",
            None,
            efficiency.into(),
            ONE / 100,
            ONE,
        )?;
        let mut battery = Self {
            capacity,
            power,
            efficiency,
            initial: 0,
            max_rise: 0,
            max_fall: 0,
            trips: Vec::new(),
            load: None,
        };
        battery.max_rise = battery.change(power);
        battery.max_fall = -battery.change(-power);
        Ok(battery)
    }

    /// This battery in a car that starts with `initial` Wh and makes `trips`, which are in order of time.
    ///
    /// A trip that departs after the last step of a schedule still counts: the schedule must leave it
    /// reachable.
    pub fn into_car(mut self, initial: i64, trips: &[Trip], feeds_back: bool) -> Result<Self, Error> {
        check_range("the initial state in Wh", None, initial.into(), 0, self.capacity)?;
        let mut reachable = initial;
        let mut plugged_since = 0;
        for trip in trips {
            let step = trip.departs as usize;
            check_range(
                "the trip's energy in Wh",
                Some(step),
                trip.energy.into(),
                0,
                MAX_BATTERY_WH,
            )?;
            check_range(
                "the least state in Wh",
                Some(step),
                trip.least_state.into(),
                0,
                MAX_BATTERY_WH,
            )?;
            if trip.departs < plugged_since || trip.returns <= trip.departs {
                return Err(Error::TripOrder { step });
            }
            reachable = self
                .capacity
                .min(reachable + i64::from(trip.departs - plugged_since) * self.max_rise);
            if reachable < trip.needed() {
                return Err(Error::Unreachable {
                    step,
                    needed: trip.needed(),
                    reachable,
                });
            }
            reachable -= trip.energy;
            plugged_since = trip.returns;
        }
        self.trips = trips.iter().map(|trip| (*trip, trip.needed())).collect();
        for next in (1..trips.len()).rev() {
            let (trip, required) = self.trips[next - 1];
            let recharged = i64::from(trips[next].departs - trip.returns) * self.max_rise;
            self.trips[next - 1].1 = required.max(trip.energy + self.trips[next].1 - recharged);
        }
        self.initial = initial;
        self.max_fall = if feeds_back { -self.change(-self.power) } else { 0 };
        Ok(self)
    }

    /// A lossless store that begins full, never feeds back, and loses `demand` Wh in each step. Charging on
    /// arrival thus draws exactly the demand. With `ends_full`, every schedule draws as much in all.
    pub fn flexible_load(
        capacity: i64,
        power: i64,
        demand: Arc<[i32]>,
        ends_full: bool,
    ) -> Result<Self, Error> {
        let mut store = Self::new(capacity, power, ONE)?.into_car(capacity, &[], false)?;
        for (step, energy) in demand.iter().enumerate() {
            check_range("the demand in Wh", Some(step), (*energy).into(), 0, power)?;
        }

        let mut floors = vec![0; demand.len()];
        let mut floor = if ends_full { capacity } else { 0 };
        for (step, energy) in demand.iter().enumerate().rev() {
            // No demand exceeds the power, so no floor exceeds the capacity, which fits.
            floors[step] = floor as i32;
            floor = (floor + i64::from(*energy) - power).max(0);
        }

        store.load = Some(Load {
            demand,
            floors: floors.into(),
        });
        Ok(store)
    }

    /// The Wh that a flexible load takes from its store in a step; 0 for any other battery.
    #[inline]
    pub fn demand(&self, step: usize) -> i64 {
        let energy = self.load.as_ref().and_then(|load| load.demand.get(step));
        energy.map_or(0, |energy| (*energy).into())
    }

    /// Starts operating the battery one step at a time.
    pub fn start(&self) -> Operation {
        Operation {
            battery: self.clone(),
            step: 0,
            state: self.initial,
        }
    }

    /// Checks a schedule, and returns the state in Wh after each step. The error names the first step that
    /// violates a limit.
    pub fn states<T: Copy + Into<i64>>(&self, schedule: &[T]) -> Result<Vec<i64>, Error> {
        let mut states = Vec::with_capacity(schedule.len());
        let mut state = self.initial;
        for (step, &energy) in schedule.iter().enumerate() {
            state = self
                .checked_step(step, state, energy.into())
                .map_err(|violation| Error::Schedule { step, violation })?;
            states.push(state);
        }
        if let Some(step) = schedule.len().checked_sub(1)
            && let Status::Plugged { floor } = self.status(step)
            && state < floor
        {
            return Err(Error::Schedule {
                step,
                violation: Violation::End { state, needed: floor },
            });
        }
        Ok(states)
    }

    pub(super) fn checked_step(&self, step: usize, state: i64, energy: i64) -> Result<i64, Violation> {
        match self.status(step) {
            Status::Away { needed, .. } if state < needed => Err(Violation::Departure { state, needed }),
            Status::Away { .. } if energy != 0 => Err(Violation::Away),
            Status::Away { drain, .. } => Ok(state - drain),
            _ if !(-self.power..=self.power).contains(&energy) => Err(Violation::Power {
                energy,
                power: self.power,
            }),
            _ if energy < 0 && self.max_fall == 0 => Err(Violation::FeedBack),
            _ => match state - self.demand(step) + self.change(energy) {
                ..0 if self.load.is_some() => Err(Violation::Demand {
                    demand: self.demand(step),
                    available: state + energy,
                }),
                ..0 => Err(Violation::Empty {
                    energy: -energy,
                    available: -self.terminals(-state),
                }),
                state if state > self.capacity => Err(Violation::Capacity {
                    state,
                    capacity: self.capacity,
                }),
                state => Ok(state),
            },
        }
    }

    #[inline]
    pub(super) fn status(&self, step: usize) -> Status {
        if let Some(load) = &self.load {
            let floor = load.floors.get(step).map_or(0, |floor| (*floor).into());
            return Status::Plugged { floor };
        }

        let next = self
            .trips
            .partition_point(|(trip, _)| trip.returns as usize <= step);
        let Some((trip, required)) = self.trips.get(next) else {
            return Status::Plugged { floor: 0 };
        };
        // The step is before the trip's return, so it fits.
        match trip.departs.checked_sub(step as u32) {
            None => Status::Away { drain: 0, needed: 0 },
            Some(0) => Status::Away {
                drain: trip.energy,
                needed: trip.needed(),
            },
            Some(ahead) => Status::Plugged {
                floor: (required - i64::from(ahead - 1) * self.max_rise).max(0),
            },
        }
    }

    /// [`Operation::allows`] for a step that begins with `state`.
    pub fn allows(&self, step: usize, state: i64, energy: i64) -> bool {
        let after = self.checked_step(step, state, energy);
        after.is_ok_and(|state| match self.status(step) {
            Status::Plugged { floor } => state >= floor,
            Status::Away { .. } => true,
        })
    }

    /// [`Operation::apply`] for a step that begins with `state`. Returns the energy at the terminals, and the
    /// state afterwards.
    #[inline]
    pub fn step_from(&self, step: usize, state: i64, wanted: i64) -> (i64, i64) {
        let change = self.change(wanted.clamp(-self.power, self.power));
        self.towards(step, state, state - self.demand(step) + change)
    }

    /// Like [`Self::step_from`], for a step towards the state `target`.
    #[inline]
    pub fn towards(&self, step: usize, state: i64, target: i64) -> (i64, i64) {
        match self.status(step) {
            Status::Away { drain, .. } => (0, state - drain),
            Status::Plugged { floor } => {
                let state = state - self.demand(step);
                let change = target.max(floor).min(self.capacity) - state;
                let change = change.max(-self.max_fall).min(self.max_rise);
                let energy = self.terminals(change);
                (
                    energy,
                    state + if change >= 0 { change } else { self.change(energy) },
                )
            }
        }
    }

    /// The change of state that `energy` at the terminals causes.
    #[inline]
    pub(super) fn change(&self, energy: i64) -> i64 {
        if energy >= 0 {
            energy * self.efficiency / ONE
        } else {
            (energy * ONE - self.efficiency + 1) / self.efficiency
        }
    }

    /// The least energy at the terminals that changes the state by at least `change`.
    #[inline]
    pub(super) fn terminals(&self, change: i64) -> i64 {
        if change > 0 {
            (change * ONE + self.efficiency - 1) / self.efficiency
        } else {
            change * self.efficiency / ONE
        }
    }
}

/// A battery in operation: its current step and state.
#[derive(Clone, Debug)]
pub struct Operation {
    battery: Battery,
    step: usize,
    state: i64,
}

impl Operation {
    /// The number of steps taken.
    pub fn step(&self) -> usize {
        self.step
    }

    /// The stored energy in Wh.
    pub fn state(&self) -> i64 {
        self.state
    }

    /// Whether the battery is plugged in during the next step.
    pub fn is_plugged(&self) -> bool {
        matches!(self.battery.status(self.step), Status::Plugged { .. })
    }

    /// Whether `energy` Wh at the terminals are within all limits in the next step.
    pub fn allows(&self, energy: i64) -> bool {
        self.battery.allows(self.step, self.state, energy)
    }

    /// Takes one step with `wanted` Wh at the terminals, clipped to what is possible, and returns the energy
    /// at the terminals.
    ///
    /// A car charges more than wanted if it would otherwise miss a departure. The results always form a valid
    /// schedule.
    pub fn apply(&mut self, wanted: i64) -> i32 {
        let power = self.battery.power;
        let change = self.battery.change(wanted.clamp(-power, power));
        self.move_to(self.state - self.battery.demand(self.step) + change)
    }

    /// Takes one step towards the state `target`. A discharge stops short of it by what would not yield a
    /// whole Wh.
    #[inline]
    pub(super) fn move_to(&mut self, target: i64) -> i32 {
        let (energy, state) = self.battery.towards(self.step, self.state, target);
        self.step += 1;
        self.state = state;
        energy as i32
    }
}
