//! The shadow ledger follows generated logs of several parties, whose actions may be pending, cosigned, or
//! dated by the ledger.

use loggen::Log;

use super::*;

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_shadow_ledger_follows_logs_of_several_parties() {
    let mut blocks = 0;
    for seed in 0..40 {
        let log = Log::parties(seed, 120);
        let mut both = Both {
            ledger: Ledger::new(),
            shadow: ShadowLedger::new(log.cluster.ledger.cluster()),
            index: 0,
        };
        for entry in log.decoded() {
            assert_eq!(both.apply_entry(&entry), Ok(()), "seed {seed}: {entry:?}");
            if both.index % 50 == seed {
                assert_eq!(both.restore(), Ok(()), "seed {seed}");
            }
        }
        assert_eq!(both.ledger.state(), log.cluster.ledger.state(), "seed {seed}");
        blocks += both.ledger.blocks(0, usize::MAX).count();
    }
    assert!(blocks > 50, "only {blocks} blocks");
}

#[test]
fn the_shadow_ledger_follows_auctions_and_markets_that_adopt_newer_rules() {
    let logs = |seed| [(seed, Log::market(seed, 40)), (seed, Log::auctions(seed, 60))];
    for (seed, log) in (0..test_size::quick_or_full(4, 24)).flat_map(logs) {
        let mut both = Both {
            ledger: Ledger::new(),
            shadow: ShadowLedger::new(log.cluster.ledger.cluster()),
            index: 0,
        };
        for entry in log.decoded() {
            assert_eq!(both.apply_entry(&entry), Ok(()), "seed {seed}: {entry:?}");
            if both.index % 24 == seed {
                assert_eq!(both.restore(), Ok(()), "seed {seed}");
            }
        }
    }
}
