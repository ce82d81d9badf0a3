//! Battery controls on random cases, against brute force and the lower bound.

use market::battery::{Battery, Error, Prices, Trip, charge_on_arrival, community, own_bill, own_use};

const M: i64 = 1_000_000;

struct Random(u64);

impl Random {
    fn between(&mut self, low: i64, high: i64) -> i64 {
        self.0 += 1;
        low + (allocation::splitmix64(self.0) >> 1).cast_signed() % (high - low + 1)
    }

    fn series(&mut self, steps: usize, low: i64, high: i64) -> Vec<i64> {
        (0..steps).map(|_| self.between(low, high)).collect()
    }

    /// Buy and sell prices up to 100. Unless they are `convex`, they may be negative, and sell may exceed
    /// buy.
    fn prices(&mut self, steps: usize, convex: bool) -> (Vec<i64>, Vec<i64>) {
        let buy = self.series(steps, if convex { 0 } else { -100 }, 100);
        let sell = buy
            .iter()
            .map(|&buy| {
                if convex {
                    self.between(0, buy)
                } else {
                    self.between(-100, 100)
                }
            })
            .collect();
        (buy, sell)
    }

    /// A stationary battery or a car, whose departures may be unreachable.
    fn model(&mut self, steps: usize, size: i64, efficiency: i64) -> Model {
        let (capacity, power) = (self.between(0, size), self.between(0, size));
        let mut model = Model {
            capacity,
            power,
            efficiency,
            initial: 0,
            trips: Vec::new(),
            feeds_back: true,
        };
        if self.between(0, 1) == 1 {
            (model.initial, model.feeds_back) = (self.between(0, capacity), self.between(0, 1) == 1);
            let mut departs = self.between(0, 4);
            while usize::try_from(departs).unwrap() < steps {
                let returns = departs + self.between(1, 2);
                let (energy, least_state) = (self.between(0, capacity / 2), self.between(0, capacity));
                model.trips.push(trip(
                    departs.try_into().unwrap(),
                    returns.try_into().unwrap(),
                    energy,
                    least_state,
                ));
                departs = returns + self.between(0, 5);
            }
        }
        model
    }
}

/// The rules of a battery, written independently of the crate.
struct Model {
    capacity: i64,
    power: i64,
    efficiency: i64,
    initial: i64,
    trips: Vec<Trip>,
    feeds_back: bool,
}

impl Model {
    fn battery(&self) -> Result<Battery, Error> {
        Battery::new(self.capacity, self.power, self.efficiency)?.into_car(
            self.initial,
            &self.trips,
            self.feeds_back,
        )
    }

    fn next(&self, step: usize, state: i64, energy: i64) -> Option<i64> {
        if let Some(trip) = self
            .trips
            .iter()
            .find(|trip| (trip.departs..trip.returns).contains(&(step as u32)))
        {
            let (min, drain) = if trip.departs as usize == step {
                (trip.least_state, trip.energy)
            } else {
                (0, 0)
            };
            return (energy == 0 && state >= min && state >= drain).then_some(state - drain);
        }
        let change = if energy >= 0 {
            energy * self.efficiency / M
        } else {
            (energy * M).div_euclid(self.efficiency)
        };
        let allowed = energy.abs() <= self.power && (energy >= 0 || self.feeds_back);
        Some(state + change).filter(|state| allowed && (0..=self.capacity).contains(state))
    }

    /// The least cost over all schedules, by dynamic programming over every state and action.
    fn optimum(&self, net: &[i64], buy: &[i64], sell: &[i64]) -> Option<i128> {
        let mut ahead = vec![Some(0); index(self.capacity) + 1];
        for step in (0..net.len()).rev() {
            let cost = |state, energy| {
                let load = net[step] + energy;
                Some(
                    ahead[index(self.next(step, state, energy)?)]?
                        + load * if load > 0 { buy[step] } else { sell[step] },
                )
            };
            ahead = (0..=self.capacity)
                .map(|state| {
                    (-self.power..=self.power)
                        .filter_map(|energy| cost(state, energy))
                        .min()
                })
                .collect();
        }
        ahead[index(self.initial)].map(i128::from)
    }

    /// Asserts that the schedule obeys the rules, that the crate finds the same states, and that no energy is
    /// created.
    fn check(&self, schedule: &[i32]) {
        let states = self.battery().unwrap().states(schedule).unwrap();
        let mut state = self.initial;
        for (step, &energy) in schedule.iter().enumerate() {
            assert_eq!(
                self.next(step, state, energy.into()),
                Some(states[step]),
                "step {step}"
            );
            state = states[step];
        }
        let driven: i64 = self.trips.iter().map(|trip| trip.energy).sum();
        let lost =
            self.initial + schedule.iter().map(|&energy| i64::from(energy)).sum::<i64>() - driven - state;
        assert!(lost >= 0 && (lost == 0 || self.efficiency < M), "{lost} Wh lost");
    }
}

fn index(state: i64) -> usize {
    state.try_into().unwrap()
}

fn trip(departs: u32, returns: u32, energy: i64, least_state: i64) -> Trip {
    Trip {
        departs,
        returns,
        energy,
        least_state,
    }
}

fn with(net: &[i64], schedule: &[i32]) -> Vec<i64> {
    net.iter()
        .zip(schedule)
        .map(|(net, &energy)| net + i64::from(energy))
        .collect()
}

/// The most that rounding can cost at prices up to 100. In each step, the planned slopes miss less than 1 Wh
/// of rounding at the terminals and less than 1/η Wh where the load crosses 0, and following the plan shifts
/// less than 1/η Wh. Without losses nothing is rounded.
fn tolerance(steps: usize, efficiency: i64) -> i128 {
    if efficiency == M {
        0
    } else {
        steps as i128 * i128::from(100 + 200 * M / efficiency)
    }
}

#[test]
fn own_bill_and_the_lower_bound_agree_with_brute_force() {
    let (mut random, mut feasible, mut unreachable) = (Random(0), 0, 0);
    for case in 0..1_200 {
        let (steps, efficiency, convex) = (9, [M, 950_000, 700_000][case % 3], case % 4 != 0);
        let model = random.model(steps, 70, efficiency);
        let (net, (buy, sell)) = (random.series(steps, -60, 60), random.prices(steps, convex));
        let prices = Prices::new(&buy, &sell).unwrap();
        let Some(optimum) = model.optimum(&net, &buy, &sell) else {
            assert!(
                matches!(model.battery(), Err(Error::Unreachable { .. })),
                "case {case}"
            );
            unreachable += 1;
            continue;
        };
        feasible += 1;
        let battery = model.battery().unwrap();
        let schedule = own_bill(&battery, &net, prices).unwrap();
        model.check(&schedule);
        let cost = prices.cost(&with(&net, &schedule)).unwrap();
        let bound = community(&[battery], vec![schedule], &net, prices)
            .unwrap()
            .lower_bound;
        assert!(
            bound <= optimum && optimum <= cost,
            "case {case}: {bound}, {optimum}, {cost}"
        );
        assert!(
            !convex || cost - optimum <= tolerance(steps, efficiency),
            "case {case}: {cost} against {optimum}"
        );
    }
    assert!(
        feasible > 700 && unreachable > 50,
        "{feasible} feasible, {unreachable} unreachable"
    );
}

/// With amounts this large the tolerance is tiny. The long cases hold thousands of pieces at a time.
#[test]
fn identical_batteries_meet_the_lower_bound() {
    let mut random = Random(1 << 32);
    for case in 0..200 {
        let (steps, count) = (if case < 6 { 5_000 } else { 50 }, 1 + case % 3);
        let efficiency = if case % 2 == 0 {
            M
        } else {
            random.between(600_000, M)
        };
        let mut model = random.model(steps, 10 * M, efficiency);
        if case < 6 || model.battery().is_err() {
            (model.capacity, model.power, model.feeds_back, model.trips) =
                (1_000 * M, 2 * M, true, Vec::new());
        }
        let battery = model.battery().unwrap();
        let (net, (buy, sell)) = (random.series(steps, -5 * M, 5 * M), random.prices(steps, true));
        // Fine prices keep the rounding of the bound's internal prices small.
        let [buy, sell] =
            [buy, sell].map(|prices| prices.iter().map(|price| price * 1_000 * M).collect::<Vec<_>>());
        let start = vec![charge_on_arrival(&battery, steps).unwrap(); count];
        let plan = community(
            &vec![battery; count],
            start,
            &net,
            Prices::new(&buy, &sell).unwrap(),
        )
        .unwrap();
        plan.schedules.iter().for_each(|schedule| model.check(schedule));
        let max = tolerance(steps * count, efficiency) * i128::from(1_000 * M);
        assert!(
            (0..=max).contains(&plan.gap()),
            "case {case}: a gap of {} exceeds {max}",
            plan.gap()
        );
    }
}

#[test]
fn different_batteries_come_close_to_the_bound_and_never_worsen_the_start() {
    let (mut random, mut gaps, mut savings) = (Random(2 << 32), 0, 0);
    for case in 0..40 {
        let (steps, convex) = (48, case % 4 != 0);
        let (net, (buy, sell)) = (random.series(steps, -M, M), random.prices(steps, convex));
        let prices = Prices::new(&buy, &sell).unwrap();
        let models = (800_000..M)
            .step_by(30_000)
            .map(|efficiency| random.model(steps, M, efficiency));
        let models: Vec<_> = models.filter(|model| model.battery().is_ok()).collect();
        let batteries: Vec<_> = models.iter().map(|model| model.battery().unwrap()).collect();
        let start = batteries
            .iter()
            .map(|battery| own_use(battery, &vec![0; steps]).unwrap())
            .collect();
        let plan = community(&batteries, start, &net, prices).unwrap();
        models
            .iter()
            .zip(&plan.schedules)
            .for_each(|(model, schedule)| model.check(schedule));
        let load = plan
            .schedules
            .iter()
            .fold(net.clone(), |load, schedule| with(&load, schedule));
        assert_eq!(prices.cost(&load), Ok(plan.cost));
        assert!(
            plan.lower_bound <= plan.cost && plan.cost <= plan.start_cost,
            "case {case}"
        );
        if convex {
            gaps += plan.gap();
            savings += plan.start_cost - plan.cost;
        }
    }
    assert!(
        gaps * 100 < savings,
        "gaps of {gaps} against savings of {savings}"
    );
}

#[test]
fn a_street_of_flexible_loads_gets_nearly_all_that_it_can_save() {
    const STEPS: usize = 200;
    for seed in 0..20 {
        let mut random = Random(seed << 32);
        let mut tanks = Vec::new();
        for _ in 0..random.between(2, 12) {
            let demand = random.series(STEPS, 0, 400).into_iter();
            let demand = demand.map(|energy| i32::try_from(energy).unwrap()).collect();
            let capacity = random.between(500, 5000);
            tanks.push(Battery::flexible_load(capacity, random.between(400, 1200), demand, true).unwrap());
        }
        let net = random.series(STEPS, -4000, 2000);
        let (buy, sell) = random.prices(STEPS, true);
        let start = tanks.iter().map(|tank| charge_on_arrival(tank, STEPS).unwrap());

        let plan = community(&tanks, start.collect(), &net, Prices::new(&buy, &sell).unwrap()).unwrap();

        for (tank, schedule) in tanks.iter().zip(&plan.schedules) {
            tank.states(schedule).unwrap();
        }
        let saved = plan.start_cost - plan.cost;
        assert!(
            saved > 0 && (0..=saved / 100).contains(&plan.gap()),
            "seed {seed}: saved {saved}, gap {}",
            plan.gap()
        );
    }
}

#[test]
fn unusual_prices_never_make_a_battery_raise_the_bill() {
    let mut random = Random(3 << 32);
    for case in 0..2_000 {
        let efficiency = [M, 800_000][case % 2];
        let battery = Battery::new(random.between(0, M), random.between(0, M), efficiency).unwrap();
        let (net, (buy, sell)) = (random.series(4, -M, M), random.prices(4, false));
        let prices = Prices::new(&buy, &sell).unwrap();
        let cost = prices
            .cost(&with(&net, &own_bill(&battery, &net, prices).unwrap()))
            .unwrap();
        assert!(
            cost <= prices.cost(&net).unwrap() + tolerance(4, efficiency),
            "case {case}"
        );
    }
}

#[test]
fn any_actions_give_a_valid_schedule_that_replays_exactly() {
    let mut random = Random(4 << 32);
    for _ in 0..1_000 {
        let efficiency = random.between(M / 100, M);
        let model = random.model(20, 500, efficiency);
        let Ok(battery) = model.battery() else { continue };
        let (mut operation, mut replay) = (battery.start(), battery.start());
        let schedule: Vec<_> = random
            .series(20, -600, 600)
            .into_iter()
            .map(|wanted| operation.apply(wanted))
            .collect();
        model.check(&schedule);
        assert_eq!(
            battery.states(&schedule).unwrap().last(),
            Some(&operation.state())
        );
        assert!(
            schedule
                .iter()
                .all(|&energy| replay.apply(energy.into()) == energy)
        );
    }
}
