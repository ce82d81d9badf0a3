//! From rules 6 on, a pool stays whole whatever happens between signing an action and executing it.

use ledger::Refusal;
use ledger::model::contract::POOL_PRIORITY;

use super::*;

/// A sale of the group by this share in millionths, or by need, from an epoch on.
fn shared(name: &str, share: Option<u32>, first: u64) -> Terms {
    Terms {
        valid_from: Some(epoch(first)),
        valid_until: None,
        ..terms(name, "b/flat", Delivery::Shared { share })
    }
}

fn new(terms: Terms, priority: i64) -> ledger::NewContract {
    ledger::NewContract {
        terms,
        status: Status::Active,
        priority,
    }
}

/// Applies an action of the gateway, which needs nobody's consent.
fn gateway(cluster: &mut Cluster, action: impl Into<Action>) -> String {
    act(cluster, loggen::cluster::GATEWAY, &action.into())
}

fn dated(name: &str, change: Change, from: u64) -> Action {
    Action::ChangeContractFrom {
        contract: name.parse().expect("an id"),
        change,
        valid_from: epoch(from),
    }
}

fn order(names: &[&str], from: u64) -> Action {
    Action::SetMeritOrderFrom {
        asset: id("a/group"),
        contracts: names.iter().map(|name| name.parse().expect("an id")).collect(),
        valid_from: epoch(from),
    }
}

fn priority(cluster: &Cluster, name: &str) -> i64 {
    let contract = cluster.ledger.contract(&name.parse().expect("an id"));
    contract.expect("it was added").priority
}

#[test]
fn no_change_raises_the_shares_above_the_whole() {
    let cluster = &mut Cluster::newest();
    let add = |name, share, first| new(shared(name, Some(share), first), POOL_PRIORITY);
    assert_eq!(gateway(cluster, add("inn", 600_000, 10)), "from 10");
    assert_eq!(gateway(cluster, add("forge", 400_000, 10)), "from 10");
    assert_eq!(gateway(cluster, add("dairy", 600_000, 20)), "shares_exceeded");

    gateway(cluster, dated("inn", Change::Cancel, 20));
    assert_eq!(gateway(cluster, add("dairy", 600_000, 20)), "from 20");
    assert_eq!(
        gateway(cluster, dated("inn", Change::Cancel, 21)),
        "shares_exceeded"
    );

    gateway(cluster, dated("dairy", Change::Suspend, 20));
    assert_eq!(gateway(cluster, dated("inn", Change::Cancel, 21)), "from 21");
    assert_eq!(
        gateway(cluster, dated("dairy", Change::Activate, 20)),
        "shares_exceeded"
    );
    assert_eq!(gateway(cluster, dated("dairy", Change::Activate, 21)), "from 21");

    // An order can also move a share into a pool.
    gateway(cluster, new(shared("mill", Some(100_000), 10), 2));
    assert_eq!(gateway(cluster, order(&["mill"], 30)), "shares_exceeded");
}

#[test]
fn a_batch_may_round_its_shares_and_is_refused_at_the_first_that_is_too_much() {
    let cluster = &mut Cluster::newest();
    let sixths = |count| Action::AddContracts {
        contracts: (0..count)
            .map(|number| new(shared(&format!("k{number}"), Some(166_667), 0), 1))
            .collect(),
    };

    let outcome = cluster.act(sixths(9));
    let Some(Refusal::InBatch { item: 6, refusal }) = outcome.refusal() else {
        panic!("{outcome:?}");
    };
    assert!(
        matches!(&**refusal, Refusal::SharesExceeded { contract, .. } if contract.as_str() == "k6"),
        "{refusal}"
    );
    assert_eq!(gateway(cluster, sixths(6)), "done");
}

#[test]
fn a_pool_that_broke_under_rules_5_can_be_mended() {
    let cluster = &mut Cluster::with_rules(5);
    assert_eq!(
        gateway(cluster, new(shared("inn", None, 0), POOL_PRIORITY)),
        "out_of_range"
    );
    for (name, priority) in [("inn", 1), ("forge", 1), ("dairy", 1), ("mill", 2)] {
        assert_eq!(
            gateway(cluster, new(shared(name, Some(600_000), 0), priority)),
            "from 0"
        );
    }

    cluster.adopt(NEWEST);
    assert_eq!(
        gateway(cluster, new(shared("shop", Some(1_000), 0), POOL_PRIORITY)),
        "pool_split"
    );
    assert_eq!(gateway(cluster, dated("inn", Change::Cancel, 5)), "from 5");
    assert_eq!(gateway(cluster, dated("forge", Change::Activate, 0)), "from 0");
}

#[test]
fn a_contract_is_not_revived_apart_from_its_pool() {
    let cluster = &mut Cluster::newest();
    gateway(cluster, new(shared("ben", None, 0), 2));
    gateway(cluster, new(shared("cat", None, 0), POOL_PRIORITY));
    assert_eq!(gateway(cluster, order(&["cat"], 20)), "pool_split");

    gateway(cluster, dated("ben", Change::Cancel, 10));
    assert_eq!(gateway(cluster, order(&["cat"], 20)), "done");
    assert_eq!(gateway(cluster, dated("ben", Change::Cancel, 21)), "pool_split");
    assert_eq!(gateway(cluster, dated("ben", Change::Cancel, 20)), "from 20");
}

#[test]
fn a_contract_is_not_revived_beside_a_successor_that_an_order_has_parted_from_it() {
    let cluster = &mut Cluster::newest();
    gateway(cluster, new(shared("ben", None, 0), 1));
    gateway(cluster, dated("ben", Change::Cancel, 10));
    gateway(cluster, new(shared("cat", None, 20), POOL_PRIORITY));
    assert_eq!(gateway(cluster, order(&["ben", "cat"], 5)), "done");
    assert_eq!(gateway(cluster, dated("ben", Change::Cancel, 21)), "pool_split");

    // This one was never meant to share with it.
    gateway(cluster, new(shared("dan", None, 15), 7));
    assert_eq!(gateway(cluster, dated("ben", Change::Cancel, 20)), "from 20");
}

#[test]
fn proposals_join_one_pool_and_an_order_that_waited_cannot_split_it() {
    let cluster = &mut parties(NEWEST);
    let offer = |terms: &Terms| Action::ProposeContract {
        terms: terms.clone(),
        priority: POOL_PRIORITY,
        notice: NOTICE,
    };
    let start = NOW + 1;
    let shop = Terms {
        valid_from: Some(epoch(start)),
        ..terms("shop", "b/flat", Delivery::Matched)
    };
    agree(cluster, [SELLER, BUYER], &shop, 1);

    let ben = shared("ben", None, start);
    act(cluster, SELLER, &offer(&ben));
    assert_eq!(act(cluster, BUYER, &confirm(&ben)), format!("from {start}"));
    let reorder = order(&["ben", "shop"], start);
    assert_eq!(
        act(cluster, SELLER, &reorder),
        r#"waits for ["b/flat"] or 0 admins"#
    );

    // Neither is confirmed, and so neither knows of the other.
    for name in ["cat", "dan"] {
        act(cluster, SELLER, &offer(&shared(name, None, start)));
    }
    assert_eq!(act(cluster, BUYER, &reorder), "pool_split");
    let priorities = ["shop", "ben", "cat", "dan"].map(|name| priority(cluster, name));
    assert_eq!(priorities, [1, 2, 2, 2]);

    let fixed = shared("eve", Some(100_000), start);
    assert_eq!(act(cluster, SELLER, &offer(&fixed)), "pool_split");
}
