//! Energy that a contract delivered backs a fill, except in the epochs that were first sealed under rules 4.

use super::*;

/// A member that trades exactly the 1,000 Wh that a contract leaves it, with the terms and values.
const CASES: [(&str, &[&str]); 4] = [
    // It resells what it doesn't use of a turbine's output.
    (
        "s",
        &[
            "contract k turbine->s 9000 as_available",
            "total turbine 3 -3000, s 3 2000, b 3 1000",
        ],
    ),
    // It sells its roof's energy, because its tenant buys elsewhere.
    (
        "s",
        &[
            "rule roof to=s",
            "rule tenant from=s",
            "contract k wind->tenant 5000 matched",
            "total roof 3 -1000, tenant 3 1000, wind 3 -1000, b 3 1000",
        ],
    ),
    // It buys what it lacks for a firm sale.
    (
        "b",
        &[
            "contract k b->shop 1400 firm",
            "total b 3 -400, shop 3 1400, s 3 -1000",
        ],
    ),
    // Its firm seller has no meter, and draws from the root.
    ("s", &["contract k trader->s 1000 firm", "total s 3 0, b 3 1000"]),
];

fn cleared_under(rules: u32) -> Cluster {
    let mut cluster = market_under(rules, TERMS, &["s", "b"]);
    // Only an epoch that is older than another can be archived.
    run(&mut cluster, [pair(TRADED), line("total other 9 0")]);
    tick(&mut cluster, 9 * EPOCH_MS);
    certify(&mut cluster);
    cluster
}

/// Runs the lines and seals the epoch. Returns the backed part of the member's fill.
fn settle(cluster: &mut Cluster, member: &str, lines: &[&str]) -> Option<i64> {
    run(cluster, lines.iter().copied().chain(["epoch 3"]).map(line));
    certify(cluster);
    cluster.ledger.backed(&id(member), epoch(TRADED), None)
}

#[test]
fn a_member_trades_what_a_contract_leaves_without_imbalance() {
    for (member, lines) in CASES {
        // The first seal decides, not the clearing. In the replay, the epoch is archived during the adoption.
        for rules in [4, NEWEST] {
            let cluster = &mut cleared_under(rules);
            cluster.adopt(NEWEST);
            assert_eq!(settle(cluster, member, lines), Some(1_000), "{lines:?}");
            assert!(storage::replay(cluster) >= 2);
        }
    }
}

#[test]
fn an_epoch_of_rules_4_keeps_its_imbalance_in_corrections() {
    for (member, lines) in CASES {
        let cluster = &mut cleared_under(4);
        assert_eq!(settle(cluster, member, lines), Some(0), "{lines:?}");
        cluster.adopt(NEWEST);
        assert_eq!(
            settle(cluster, member, &["total other 3 7"]),
            Some(0),
            "{lines:?}"
        );
        storage::replay(cluster);
    }
}
