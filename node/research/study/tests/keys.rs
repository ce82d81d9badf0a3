//! Compares the sharing keys with the `metering` crate, which allocates a building's solar power to its flats
//! under German law.

use loggen::Rng;
use std::collections::BTreeMap;
use test_size::quick_or_full;

use metering::allocation::community::{AllocationKey, allocate};
use metering::allocation::formula::SplitFactor;
use metering::prelude::Decimal;
use metering::{DayBoundary, MeloId, MeterInterval, QualityFlag, Resolution, Series};

use crate::random::traded;

fn series(watt_hours: u64) -> Series {
    let start = time::OffsetDateTime::UNIX_EPOCH;
    let value =
        MeterInterval::quarter_hour(start, watt_hours.into(), QualityFlag::Measured).expect("a value");
    Series::new(Resolution::QUARTER_HOUR, DayBoundary::Strom, vec![value]).expect("a series")
}

fn flat(place: usize) -> MeloId {
    format!("DE0001234567890000000000000{place:06}")
        .parse()
        .expect("an id")
}

/// What each flat gets by that crate, in fractions of a watt-hour.
fn allocated(roof: u64, used: &[u64], key: &AllocationKey) -> Vec<Decimal> {
    let used: Vec<Series> = used.iter().copied().map(series).collect();
    let flats: Vec<_> = used
        .iter()
        .enumerate()
        .map(|(place, used)| (flat(place), used))
        .collect();
    let rows = allocate(&series(roof), &flats, key).expect("it allocates");
    rows[0].shares.iter().map(|share| share.allocated).collect()
}

#[test]
fn shares_are_those_of_another_implementation_to_a_watt_hour() {
    for seed in 0..quick_or_full(15, 300) {
        let mut rng = Rng(seed);
        let count = usize::try_from(2 + rng.below(9)).expect("few");
        let used: Vec<u64> = (0..count).map(|_| rng.below(2_000)).collect();
        let roof = rng.below(1_000 * count as u64);
        // Millionths that add up to one.
        let mut left = 1_000_000;
        let mut shares = BTreeMap::new();
        for place in 0..count {
            let share = match count - place {
                1 => left,
                others => 1 + rng.below(2 * (left - others as u64) / others as u64),
            };
            left -= share;
            shares.insert(place, share);
        }
        let fixed = shares
            .iter()
            .map(|(place, share)| format!("m_{place} = '{share}/1000000'"));
        let fixed = format!(
            "key = 'fixed'\nshares = {{ {} }}",
            fixed.collect::<Vec<_>>().join(", ")
        );
        let factor = |share: u64| SplitFactor::new(Decimal::new(share.cast_signed(), 6)).expect("a share");
        let fractions = shares
            .iter()
            .map(|(place, share)| (flat(*place), factor(*share)))
            .collect();
        for (words, key) in [
            ("key = 'dynamic'".to_owned(), AllocationKey::Proportional),
            (fixed, AllocationKey::Constant { fractions }),
        ] {
            let mut members: Vec<(u64, u64)> = used.iter().map(|used| (*used, 0)).collect();
            members.push((0, roof));
            let outcome = traded(&members, &format!("[sharing]\nprice = '12 ct'\n{words}\n"));
            for (account, exact) in outcome.accounts.iter().zip(allocated(roof, &used, &key)) {
                let difference = (Decimal::from(account.bought) - exact).abs();
                assert!(
                    difference < Decimal::ONE,
                    "seed {seed}: {} and {exact} of {roof} for {used:?} by {words}",
                    account.bought
                );
            }
        }
    }
}
