//! Compares the allocation with the oracle, which recomputes everything from scratch, on thousands of random
//! communities.

use crate::common::{generate, oracle};
use allocation::{Delivered, IncrementalAllocation, Network, Rules, Terms, Values, allocate};

const RULES: [Rules; 2] = [Rules::Two, Rules::Three];

fn deliveries(rules: Rules, terms: &Terms, values: &Values) -> Vec<Delivered> {
    allocate(rules, &Network::new(terms).expect("terms"), values).expect("values")
}

fn assert_matches(rules: Rules, (terms, values): &(Terms, Values)) {
    assert_eq!(
        deliveries(rules, terms, values),
        oracle::allocate(rules, terms, values),
        "{rules:?}\n{terms:?}\n{values:?}"
    );
}

fn compare(seeds: std::ops::Range<u64>, assets: u64, contracts: u64) {
    for seed in seeds {
        for rules in RULES {
            assert_matches(rules, &generate::community(seed, assets, contracts));
        }
    }
}

#[test]
fn markets_with_traders_match_the_oracle() {
    for seed in 0..test_size::quick_or_full(200, 4000) {
        assert_matches(Rules::Three, &generate::market(seed));
        assert_matches(Rules::Three, &generate::nested_market(seed));
    }
}

#[test]
fn small_communities_match_the_oracle() {
    compare(0..test_size::quick_or_full(600, 6000), 5, 5);
    compare(0..test_size::quick_or_full(200, 4000), 9, 12);
}

#[test]
fn larger_communities_match_the_oracle() {
    // On one thread this test would outlast all others.
    std::thread::scope(|scope| {
        scope.spawn(|| compare(0..test_size::quick_or_full(20, 400), 20, 40));
        scope.spawn(|| compare(0..test_size::quick_or_full(2, 75), 60, 120));
        scope.spawn(|| compare(75..test_size::quick_or_full(77, 150), 60, 120));
    });
}

#[test]
fn reordering_assets_and_splitting_into_components_change_nothing() {
    for seed in 0..test_size::quick_or_full(2_000, 20_000) {
        let (terms, values) = generate::community(seed, 12, 16);
        let (other_terms, other_values) = generate::shuffled(seed, &terms, &values);
        for rules in RULES {
            let mut split = IncrementalAllocation::new(rules, &other_terms, &other_values).expect("terms");
            split.refresh();
            assert_eq!(
                deliveries(rules, &terms, &values),
                split.delivered(),
                "{rules:?}, seed {seed}\n{terms:?}\n{values:?}"
            );
        }
    }
}
