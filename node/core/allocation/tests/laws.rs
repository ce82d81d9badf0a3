//! The four laws of docs/internals/rules.md in random markets, and properties of resale that they don't
//! cover.

use std::collections::BTreeSet;

use crate::common::generate::{self, Rng};
use crate::common::oracle;
use allocation::{Delivery, Direction, Network, Rules, Terms, Values, allocate};
use checkers::oracle::laws;

fn energies(rules: Rules, terms: &Terms, values: &Values) -> Vec<i128> {
    let delivered = allocate(rules, &Network::new(terms).expect("terms"), values).expect("values");
    delivered
        .iter()
        .map(|delivered| delivered.energy.into())
        .collect()
}

fn broken(rules: Rules, (terms, values): &(Terms, Values)) -> Vec<laws::Violation> {
    laws::check(
        &oracle::community(terms, values),
        &energies(rules, terms, values),
        |reduced| {
            let all = terms.contracts.iter().copied().zip(values.caps.iter().copied());
            let (contracts, caps) = all
                .filter(|(contract, _)| reduced.contracts.iter().any(|kept| kept.age == contract.age))
                .unzip();
            energies(
                rules,
                &Terms {
                    contracts,
                    ..terms.clone()
                },
                &Values {
                    caps,
                    ..values.clone()
                },
            )
        },
    )
}

#[test]
fn the_laws_hold_in_random_markets() {
    for seed in 0..test_size::quick_or_full(5_000, 100_000) {
        let market = generate::market(seed);
        assert_eq!(broken(Rules::Three, &market), [], "seed {seed}: {market:?}");
    }
}

#[test]
fn the_laws_hold_among_groups_and_their_members() {
    for seed in 0..test_size::quick_or_full(1_000, 10_000) {
        for market in [generate::nested_market(seed), generate::community(seed, 12, 16)] {
            assert_eq!(broken(Rules::Three, &market), [], "seed {seed}: {market:?}");
        }
    }
}

#[test]
fn rules_2_break_all_laws_but_the_first() {
    let found = (0..2000).flat_map(|seed| broken(Rules::Two, &generate::market(seed)));
    assert_eq!(
        BTreeSet::from_iter(found.map(|broken| broken.law)),
        [2, 3, 4].into()
    );
}

#[test]
fn delivering_every_cap_breaks_the_first_law() {
    let oversells = |seed: &u64| {
        let (terms, values) = generate::market(*seed);
        let caps: Vec<i128> = values.caps.iter().map(|cap| (*cap).into()).collect();
        let found = laws::check(&oracle::community(&terms, &values), &caps, |_| Vec::new());
        found.iter().any(|broken| broken.law == 1)
    };
    assert!((0..100).filter(oversells).count() > 50);
}

/// The laws would allow a trader to resell nothing. Rules 2 are right where one trader owns one contract with
/// each party, at one priority and price, and has no fixed selling key; with such a key they buy energy that
/// the key then withholds.
#[test]
fn a_single_trader_resells_as_much_as_under_rules_2() {
    let mut resales = 0;
    for seed in 0..20_000 {
        let ((mut terms, mut values), mut rng) = (generate::market(seed), Rng(seed));
        let mut partners = BTreeSet::from([0]);
        terms
            .contracts
            .retain(|contract| partners.insert(contract.partner));
        values.caps.truncate(terms.contracts.len());
        let kinds = [
            Delivery::Matched,
            Delivery::SharedByNeed,
            Delivery::SharedByKey(333_333),
        ];
        let buying = rng.pick(&kinds);
        for contract in &mut terms.contracts {
            (
                contract.owner,
                contract.priority,
                contract.price,
                contract.load_min,
            ) = (0, 1, 0, rng.amount(2));
            contract.delivery = match contract.direction {
                Direction::From => buying,
                Direction::To => rng.pick(&kinds[..2]),
            };
        }
        let [old, new] = [Rules::Two, Rules::Three].map(|rules| energies(rules, &terms, &values));
        let sum = |energies: &[i128], direction| -> i128 {
            let all = terms.contracts.iter().zip(energies);
            all.filter(|(contract, _)| contract.direction == direction)
                .map(|(_, energy)| energy)
                .sum()
        };
        // A pool may be apportioned several times, and rounds each time. Rules 2 also buy for customers who
        // then get nothing.
        let sells = sum(&old, Direction::To) > 0;
        let is_close = old.iter().zip(&new).all(|(old, new)| (old - new).abs() <= 2);
        assert!(
            is_close || !sells,
            "seed {seed}: {old:?}, {new:?}\n{terms:?}\n{values:?}"
        );
        resales += u32::from(sells && sum(&new, Direction::From) > 0);
    }
    assert!(resales > 2000, "{resales}");
}
