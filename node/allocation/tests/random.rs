//! Compares the allocation with the oracle, which recomputes everything from scratch, on thousands of random communities.

use crate::common::{generate, oracle};
use gridseal_deal::{Network, allocate};

fn compare(seeds: std::ops::Range<u64>, assets: u64, contracts: u64) {
    for seed in seeds {
        let (terms, values) = generate::community(seed, assets, contracts);
        let allocated = allocate(&Network::new(&terms).expect("terms"), &values).expect("values");
        assert_eq!(
            allocated,
            oracle::allocate(&terms, &values),
            "seed {seed} of {assets}, {contracts}\n{terms:?}\n{values:?}"
        );
    }
}

#[test]
fn small_communities_match_the_oracle() {
    compare(0..6000, 5, 5);
    compare(0..4000, 9, 12);
}

#[test]
fn larger_communities_match_the_oracle() {
    compare(0..400, 20, 40);
    compare(0..150, 60, 120);
}

#[test]
fn the_order_of_assets_changes_nothing() {
    for seed in 0..20_000 {
        let (terms, values) = generate::community(seed, 12, 16);
        let (other_terms, other_values) = generate::shuffled(seed, &terms, &values);
        let allocate =
            |terms, values| allocate(&Network::new(terms).expect("terms"), values).expect("values");
        assert_eq!(
            allocate(&terms, &values),
            allocate(&other_terms, &other_values),
            "seed {seed}\n{terms:?}\n{values:?}"
        );
    }
}
