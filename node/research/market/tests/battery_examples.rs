//! Battery controls on worked examples, and the errors for bad input.

use market::battery::{
    Battery, Error, MAX_BATTERY_WH, MAX_NET_WH, MAX_PRICE, PooledPrices, Prices, Trip, Violation,
    charge_on_arrival, community, own_bill, own_use,
};
use phrases::{Says as _, phrase};

const M: i64 = 1_000_000;

fn trip(departs: u32, returns: u32, energy: i64, least_state: i64) -> Trip {
    Trip {
        departs,
        returns,
        energy,
        least_state,
    }
}

#[test]
fn the_community_keeps_a_start_that_it_cannot_beat() {
    // Buying at 10 to sell at 50 pays, but the convex plan values the stored energy at the buy price of 5.
    let (battery, prices) = (
        Battery::new(100, 100, M).unwrap(),
        Prices::new(&[10, 5], &[0, 50]).unwrap(),
    );
    let plan = community(&[battery], vec![vec![100, -100]], &[0, 0], prices).unwrap();
    assert_eq!((plan.schedules, plan.cost), (vec![vec![100, -100]], -4_000));
}

#[test]
fn own_bill_uses_negative_prices_and_does_not_cycle_for_nothing() {
    let battery = Battery::new(900, 1_000, 900_000).unwrap();
    let plan = |net: &[i64], buy: &[i64], sell: &[i64]| {
        own_bill(&battery, net, Prices::new(buy, sell).unwrap()).unwrap()
    };
    assert_eq!(plan(&[0, 0, 0], &[-1, -20, -1], &[-30; 3]), [0, 1_000, 0]);
    assert_eq!(plan(&[-1_000, 1_000], &[10, 30], &[50, 5]), [0, 0]);
    assert_eq!(plan(&[-500, 500, -500], &[0; 3], &[0; 3]), [0; 3]);
}

#[test]
fn own_use_follows_the_net_load_up_to_full_power() {
    let battery = Battery::new(6_400, 5_000, 950_000).unwrap();
    let schedule = own_use(&battery, &[100, -9_000, -9_000, 9_000, 1_000, 1_000]).unwrap();
    assert_eq!(schedule, [0, 5_000, 1_737, -5_000, -1_000, -78]);
    assert_eq!(
        battery.states(&schedule).unwrap(),
        [0, 4_750, 6_400, 1_136, 83, 0]
    );
}

#[test]
fn a_car_charges_on_arrival_or_late_or_when_it_is_cheap() {
    let car = Battery::new(30, 10, M)
        .unwrap()
        .into_car(0, &[trip(4, 6, 15, 20)], false)
        .unwrap();
    assert_eq!(charge_on_arrival(&car, 8).unwrap(), [10, 10, 10, 0, 0, 0, 10, 5]);
    assert_eq!(own_use(&car, &[5; 8]).unwrap(), [0, 0, 10, 10, 0, 0, 0, 0]);
    let prices = Prices::new(&[3, 1, 4, 2, 0, 0, 90, 90], &[0; 8]).unwrap();
    assert_eq!(
        own_bill(&car, &[5; 8], prices).unwrap(),
        [0, 10, 0, 10, 0, 0, 0, 0]
    );
}

#[test]
fn impossible_trips_name_the_step() {
    let car = |trips: &[Trip]| {
        Battery::new(30, 10, M)
            .unwrap()
            .into_car(0, trips, false)
            .unwrap_err()
    };
    let error = car(&[trip(4, 6, 25, 0), trip(7, 8, 0, 16)]);
    assert_eq!(
        error,
        Error::Unreachable {
            step: 7,
            needed: 16,
            reachable: 15
        }
    );
    assert!(error.to_string().says_first(phrase!(
        "step 7: the car needs 16 Wh to depart, but can have at most 15 Wh"
    )));
    assert_eq!(
        car(&[trip(1, 4, 0, 0), trip(3, 5, 0, 0)]),
        Error::TripOrder { step: 3 }
    );
    assert_eq!(car(&[trip(2, 2, 0, 0)]), Error::TripOrder { step: 2 });
}

#[test]
fn a_bad_schedule_names_the_step_and_the_limit() {
    let battery = Battery::new(20, 20, 800_000).unwrap();
    let car = battery.clone().into_car(0, &[trip(2, 4, 5, 18)], false).unwrap();
    let cases: [(_, &[i64], _, _); 7] = [
        (
            &battery,
            &[0, i64::MIN],
            1,
            Violation::Power {
                energy: i64::MIN,
                power: 20,
            },
        ),
        (
            &battery,
            &[20, 7],
            1,
            Violation::Capacity {
                state: 21,
                capacity: 20,
            },
        ),
        (
            &battery,
            &[20, 0, -13],
            2,
            Violation::Empty {
                energy: 13,
                available: 12,
            },
        ),
        (&car, &[20, -1], 1, Violation::FeedBack),
        (
            &car,
            &[20, 0, 0],
            2,
            Violation::Departure {
                state: 16,
                needed: 18,
            },
        ),
        (&car, &[20, 5, 0, 1], 3, Violation::Away),
        (&car, &[0], 0, Violation::End { state: 0, needed: 2 }),
    ];
    for (battery, schedule, step, violation) in cases {
        assert_eq!(battery.states(schedule), Err(Error::Schedule { step, violation }));
    }
}

#[test]
fn the_largest_values_work_and_larger_ones_are_refused() {
    let (buy, sell) = (
        [-MAX_PRICE, MAX_PRICE, MAX_PRICE, -MAX_PRICE],
        [MAX_PRICE, -MAX_PRICE, MAX_PRICE, -MAX_PRICE],
    );
    let (net, prices) = ([-MAX_NET_WH, MAX_NET_WH, 0, 1], Prices::new(&buy, &sell).unwrap());
    let largest = |efficiency| Battery::new(MAX_BATTERY_WH, MAX_BATTERY_WH, efficiency).unwrap();
    for efficiencies in [[M / 100; 2], [M; 2], [M / 100, M]] {
        let batteries: Vec<_> = (0..1_000).map(|n| largest(efficiencies[n % 2])).collect();
        let plan = community(&batteries, vec![vec![0; 4]; 1_000], &net, prices).unwrap();
        assert!(plan.lower_bound <= plan.cost && plan.cost < plan.start_cost);
    }
    assert!(community(&vec![largest(M); 1_001], vec![vec![0; 4]; 1_001], &net, prices).is_err());
    assert_eq!(community(&[], Vec::new(), &net, prices).unwrap().gap(), 0);
    assert_eq!(largest(M).start().apply(i64::MIN), 0);
    assert!(
        Battery::new(-1, 1, M).is_err()
            && Battery::new(1, i64::MAX, M).is_err()
            && Battery::new(1, 1, 0).is_err()
    );
    assert_eq!(Prices::new(&[0, i64::MIN], &[0, 0]).unwrap_err().step(), Some(1));
    assert_eq!(
        own_use(&largest(M), &[0, 0, i64::MIN]).unwrap_err().step(),
        Some(2)
    );
    assert!(matches!(
        own_bill(&largest(M), &[0], prices),
        Err(Error::Length {
            found: 1,
            expected: 4,
            ..
        })
    ));
}

#[test]
fn pooled_prices_are_weighted_by_need_and_surplus() {
    let mut pool = PooledPrices::new(2).unwrap();
    pool.add(&[300, -100], Prices::new(&[20, 20], &[4, 4]).unwrap())
        .unwrap();
    pool.add(&[100, -300], Prices::new(&[40, 40], &[8, 8]).unwrap())
        .unwrap();
    assert_eq!(pool.buy_and_sell(), [[25, 30], [6, 7]]);
}

#[test]
fn load_above_a_limit_is_served_at_any_price_and_efficiency() {
    for price in [-MAX_PRICE, 0, 1, MAX_PRICE] {
        for efficiencies in [[10_000, 10_000], [10_000, 20_000], [900_000, 1_000_000]] {
            let batteries =
                efficiencies.map(|efficiency| Battery::new(1_000_000, 1_000_000, efficiency).unwrap());
            let (series, limits) = ([price; 2], [[i64::MIN, i64::MAX], [0, 50]]);
            let prices = Prices::new(&series, &series).unwrap();
            let schedules = market::battery::community_within(
                &batteries,
                vec![vec![0; 2]; 2],
                &[0, 100],
                prices,
                &limits,
            )
            .unwrap();
            assert!(
                schedules[0][1] + schedules[1][1] <= -50,
                "{price}, {efficiencies:?}: {schedules:?}"
            );
        }
    }
}
