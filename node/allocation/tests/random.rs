//! Thousands of random communities: what is kept up to date by differences is what the text has when all is worked out anew.

use crate::common::{drawn, text};
use gridseal_deal::{Network, deal};

fn compare(seeds: std::ops::Range<u64>, assets: u64, contracts: u64) {
    for seed in seeds {
        let (terms, values) = drawn::community(seed, assets, contracts);
        let dealt = deal(&Network::new(&terms).expect("terms"), &values).expect("values");
        assert_eq!(
            dealt,
            text::deal(&terms, &values),
            "seed {seed} of {assets}, {contracts}\n{terms:?}\n{values:?}"
        );
    }
}

#[test]
fn small_communities_are_dealt_as_the_text_has_it() {
    compare(0..6000, 5, 5);
    compare(0..4000, 9, 12);
}

#[test]
fn larger_communities_are_dealt_as_the_text_has_it() {
    compare(0..400, 20, 40);
    compare(0..150, 60, 120);
}

#[test]
fn the_order_of_assets_changes_nothing() {
    for seed in 0..20_000 {
        let (terms, values) = drawn::community(seed, 12, 16);
        let (other_terms, other_values) = drawn::renamed(seed, &terms, &values);
        let deal = |terms, values| deal(&Network::new(terms).expect("terms"), values).expect("values");
        assert_eq!(
            deal(&terms, &values),
            deal(&other_terms, &other_values),
            "seed {seed}\n{terms:?}\n{values:?}"
        );
    }
}
