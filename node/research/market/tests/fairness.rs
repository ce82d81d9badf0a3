//! Shapley values against brute force and their axioms, and coalitions against their bills.

use allocation::splitmix64;
use market::fairness::{Coalition, Error, Game, Prices};

const FLAT: Prices = Prices {
    buy: 300_000,
    sell: 80_000,
    shared: 20_000,
};

type Steps = Vec<(Vec<i64>, Prices)>;

/// Prices of either sign, so that sharing is sometimes a loss.
fn random_steps(seed: u64, members: usize, count: usize, load: i64, price: i64) -> Steps {
    let mut state = seed << 32;
    let mut within = |limit: i64| {
        state += 1;
        splitmix64(state).cast_signed() % limit
    };
    let step = |_| {
        let prices = Prices {
            buy: within(price),
            sell: within(price),
            shared: within(price),
        };
        ((0..members).map(|_| within(load)).collect(), prices)
    };
    (0..count).map(step).collect()
}

fn game(steps: &[(Vec<i64>, Prices)]) -> Game {
    let mut game = Game::new(steps[0].0.len()).unwrap();
    for (net, prices) in steps {
        game.add_step(net, |_| *prices).unwrap();
    }
    game
}

/// The bill of every coalition, in billionths.
fn costs(steps: &Steps) -> Vec<i128> {
    let cost = |coalition: usize, (net, prices): &(Vec<i64>, Prices)| {
        let loads = (0..net.len())
            .filter(|i| coalition >> i & 1 == 1)
            .map(|i| i128::from(net[i]));
        let need: i128 = loads.clone().map(|load| load.max(0)).sum();
        let surplus: i128 = loads.map(|load| (-load).max(0)).sum();
        let shared = need.min(surplus);
        (need - shared) * i128::from(prices.buy) + shared * i128::from(prices.shared)
            - (surplus - shared) * i128::from(prices.sell)
    };
    (0..1 << steps[0].0.len())
        .map(|coalition| steps.iter().map(|step| cost(coalition, step)).sum())
        .collect()
}

fn rounded(cost: i128) -> i64 {
    i64::try_from((cost + 500 * cost.signum()) / 1_000).unwrap()
}

/// Adds the marginal costs in all orders in which the others can join, and returns the number of orders.
fn permute(costs: &[i128], joined: usize, sums: &mut [i128]) -> i128 {
    let mut orders = 0;
    for member in (0..sums.len()).filter(|member| joined >> member & 1 == 0) {
        let count = permute(costs, joined | 1 << member, sums);
        sums[member] += count * (costs[joined | 1 << member] - costs[joined]);
        orders += count;
    }
    orders.max(1)
}

#[test]
fn a_producer_and_two_consumers() {
    // Sharing saves 20 ct. The producer brings that about in four of six orders, each consumer in one.
    let mut game = game(&[(vec![-1_000, 1_000, 1_000], FLAT)]);
    game.add_fixed_costs(&[0, 0, 7]).unwrap();
    assert_eq!(game.costs_alone(), [-80_000, 300_000, 300_007]);
    let analysis = game.exact(1).unwrap();
    assert_eq!(analysis.shapley, [-213_333, 266_667, 266_673]);
    let assessment = analysis.assess(&[-180_000, 240_000, 260_007], 0).unwrap();
    assert_eq!(
        (assessment.distance, assessment.examined, assessment.better_alone),
        (66_666, 7, 2)
    );
    assert_eq!(
        assessment.worst,
        Some(Coalition {
            members: vec![0, 2],
            gain: 60_000
        })
    );
    assert_eq!(
        analysis
            .assess(&[-180_000, 240_000, 260_007], 40_000)
            .unwrap()
            .better_alone,
        1
    );
    assert_eq!(
        analysis.assess(&[-280_000, 300_000, 300_007], 0).unwrap().worst,
        None
    );
}

/// Largest loads and prices: tiny, usual, and around each limit of the 32-bit loop.
const SCALES: [(i64, i64); 5] = [
    (3, 900),
    (5_000, 400_000),
    (1 << 31, 400_000),
    (5_000, 1 << 33),
    (1 << 27, 1 << 30),
];

#[test]
fn exact_values_are_the_mean_over_all_permutations() {
    for seed in 0..70 {
        let (members, (load, price)) = (seed % 7 + 1, SCALES[seed % 5]);
        let steps = random_steps(seed as u64, members, 70, load, price);
        let (costs, mut sums) = (costs(&steps), vec![0; members]);
        let scale = 1_000 * permute(&costs, 0, &mut sums);
        let analysis = game(&steps).exact(1).unwrap();
        assert_eq!(analysis.total, rounded(costs[costs.len() - 1]));
        assert_eq!(analysis.shapley.iter().sum::<i64>(), analysis.total);
        for (value, sum) in analysis.shapley.iter().zip(sums) {
            assert!((i128::from(*value) * scale - sum).abs() < scale, "seed {seed}");
        }
    }
}

#[test]
fn coalitions_match_their_bills_with_any_number_of_threads() {
    for (load, price) in SCALES {
        let steps = random_steps(1, 11, 20, load, price);
        let game = game(&steps);
        let analysis = game.exact(3).unwrap();
        assert_eq!(analysis, game.exact(1).unwrap());
        let billed = |coalition: usize| {
            (0..11)
                .filter(|i| coalition >> i & 1 == 1)
                .map(|i| analysis.shapley[i])
                .sum::<i64>()
        };
        let gains = (0..)
            .zip(costs(&steps))
            .map(|(coalition, cost)| billed(coalition) - rounded(cost));
        let gains: Vec<i64> = gains.filter(|gain| *gain > 0).collect();
        let assessment = analysis.assess(&analysis.shapley, 0).unwrap();
        assert_eq!(assessment.better_alone, gains.len() as u64);
        assert_eq!(assessment.worst.unwrap().gain, gains.into_iter().max().unwrap());
    }
}

#[test]
fn the_axioms_hold_for_twenty_members() {
    let mut steps = random_steps(2, 20, 4, 5_000, 400_000);
    for (net, _) in &mut steps {
        (net[19], net[12]) = (net[0], 0);
    }
    let [all, early, late] =
        [&steps[..], &steps[..2], &steps[2..]].map(|steps| game(steps).exact(2).unwrap());
    assert_eq!(all.shapley.iter().sum::<i64>(), all.total, "efficiency");
    assert!((all.shapley[0] - all.shapley[19]).abs() <= 1, "symmetry");
    assert_eq!(all.shapley[12], 0, "null player");
    assert!(
        (0..20).all(|i| (all.shapley[i] - early.shapley[i] - late.shapley[i]).abs() <= 2),
        "additivity"
    );
}

#[test]
fn standard_errors_describe_the_actual_errors() {
    let game = game(&random_steps(3, 10, 20, 5_000, 400_000));
    let (exact, mut squares) = (game.exact(1).unwrap(), 0.0);
    for seed in 0..100 {
        let sampled = game.sample(50, seed, 1).unwrap();
        assert_eq!(sampled.shapley.iter().sum::<i64>(), exact.total);
        for (i, error) in sampled.standard_errors.unwrap().into_iter().enumerate() {
            squares += ((sampled.shapley[i] - exact.shapley[i]) as f64 / error as f64).powi(2);
        }
    }
    assert!(
        (800.0..1_300.0).contains(&squares),
        "1,000 squared z-scores add up to {squares}"
    );
    assert_eq!(game.sample(50, 1, 1), game.sample(50, 1, 7));
}

#[test]
fn samples_that_meet_every_coalition_count_each_once() {
    let game = game(&random_steps(4, 6, 20, 5_000, 400_000));
    let (exact, sampled) = (game.exact(1).unwrap(), game.sample(300, 1, 2).unwrap());
    let [all, met] = [&exact, &sampled].map(|analysis| analysis.assess(&exact.shapley, 0).unwrap());
    assert!(all.better_alone > 0);
    assert_eq!(
        (met.examined, met.better_alone, met.worst),
        (63, all.better_alone, all.worst)
    );
}

#[test]
fn tariffs_may_differ_only_where_it_does_not_matter_who_shares() {
    let prices = |member| {
        [
            FLAT,
            FLAT,
            Prices {
                buy: 500_000,
                sell: 10_000,
                ..FLAT
            },
        ][member]
    };
    let mut game = Game::new(3).unwrap();
    assert_eq!(
        game.add_step(&[-1, 1, 1], prices),
        Err(Error::DifferentTariffs(1, 2))
    );
    assert_eq!(
        game.add_step(&[-1, 1, -1], prices),
        Err(Error::DifferentTariffs(0, 2))
    );
    game.add_step(&[1_000, 0, 1_000], prices).unwrap();
    game.add_step(&[0, 1_000, -1_000], prices).unwrap();
    assert_eq!(game.exact(1).unwrap().shapley, [300_000, 165_000, 355_000]);
}

#[test]
fn limits_are_errors() {
    assert_eq!(Game::new(0).err(), Some(Error::Members));
    let mut large = Game::new(200).unwrap();
    assert_eq!(
        large.exact(1),
        Err(Error::TooManyForExact {
            members: 200,
            most: 20
        })
    );
    for samples in [1, u64::MAX] {
        assert_eq!(large.sample(samples, 0, 1), Err(Error::Samples { most: 20_971 }));
    }
    assert_eq!(
        large.add_step(&[1], |_| FLAT),
        Err(Error::Length {
            expected: 200,
            found: 1
        })
    );
    assert_eq!(
        large.add_step(&[i64::MIN; 200], |_| FLAT),
        Err(Error::OutOfRange(0))
    );
    assert_eq!(
        large.add_step(&[1 << 30; 200], |_| Prices { buy: 1 << 49, ..FLAT }),
        Err(Error::TooMuchMoney)
    );
    assert_eq!(
        large.sample(2, 0, 1).unwrap().assess(&[i64::MAX; 200], 0),
        Err(Error::TooMuchMoney)
    );
    let (mut long, net) = (Game::new(20).unwrap(), [1, -1].repeat(10));
    (0..=1 << 18).for_each(|_| long.add_step(&net, |_| FLAT).unwrap());
    assert_eq!(
        long.exact(1),
        Err(Error::TooManyForExact {
            members: 20,
            most: 19
        })
    );
}

#[test]
fn with_differing_tariffs_exact_and_sampled_values_follow_from_the_coalitions_costs() {
    const MEMBERS: usize = 11;
    let prices = |member: usize| Prices {
        buy: [300_000, 410_000, 150_000][member % 3],
        sell: [60_000, -20_000][member % 2],
        shared: 30_000,
    };
    let steps: Vec<Vec<i64>> = (1..70)
        .map(|step| {
            (1..)
                .take(MEMBERS)
                .map(|member| step * member * 7_919 % 2_001 - 1_000)
                .collect()
        })
        .collect();
    let mut game = Game::new(MEMBERS).unwrap();
    for net in &steps {
        game.add_step_pro_rata(net, prices).unwrap();
    }
    let bills = |coalition: usize| {
        let (members, mut sum) = ((0..MEMBERS).filter(|member| coalition >> member & 1 == 1), 0.0);
        for net in &steps {
            let [need, surplus] = [1, -1].map(|sign| {
                members
                    .clone()
                    .map(|member| (sign * net[member]).max(0))
                    .sum::<i64>() as f64
            });
            for (load, own) in members.clone().map(|member| (net[member] as f64, prices(member))) {
                let part = need.min(surplus) / if load > 0.0 { need } else { surplus.max(1.0) };
                let (supplier, fee) = if load > 0.0 {
                    (own.buy, own.shared)
                } else {
                    (own.sell, 0)
                };
                sum += load * ((1.0 - part) * supplier as f64 + part * fee as f64);
            }
        }
        (sum / 1e3).round() as i64
    };
    let costs: Vec<i64> = (0..1 << MEMBERS).map(bills).collect();
    let expected = market::fairness::Analysis::from_costs(MEMBERS, &costs).unwrap();
    let (exact, sampled) = (game.exact(3).unwrap(), game.sample(300, 1, 2).unwrap());
    assert_eq!(exact, game.exact(1).unwrap());
    assert_eq!([exact.total, sampled.total], [expected.total; 2]);
    for (member, error) in sampled.standard_errors.unwrap().into_iter().enumerate() {
        assert!((exact.shapley[member] - expected.shapley[member]).abs() <= 2);
        assert!((sampled.shapley[member] - expected.shapley[member]).abs() <= 4 * error);
    }
}
