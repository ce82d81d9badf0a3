//! The ledger and the oracle agree on pools, salts and aliases, on logs that adopt rules 6.

use std::collections::BTreeMap;

use loggen::Log;

use super::log::Compared;
use super::oracle::histories;

#[test]
fn the_ledger_and_the_oracle_keep_the_same_pools_whole() {
    let mut refusals = BTreeMap::<String, u64>::new();
    for seed in 0..histories() / 3 {
        let comparison = Compared::of(&Log::pools(seed, 90).entries);
        assert_eq!(comparison.differences.first(), None, "seed {seed}");

        for code in comparison
            .first_answers
            .into_iter()
            .filter_map(|first| first.code)
        {
            *refusals.entry(code.to_string()).or_default() += 1;
        }
    }

    for code in ["pool_split", "shares_exceeded"] {
        assert!(refusals.contains_key(code), "no log has {code}: {refusals:?}");
    }
}
