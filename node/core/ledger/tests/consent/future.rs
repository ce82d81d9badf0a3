//! From rules 3 on, one side can't empty a confirmed contract or block another party, and ordinary business
//! doesn't wait.

use ledger::model::contract::LAST_PRIORITY;
use phrases::{Says as _, phrase};

use super::*;

const DEFERRED: &str = r#"from 10097, or sooner with ["b/flat"]"#;
const SUNNY: [(&str, i64); 3] = [("a/roof", -3000), ("b/flat", 4000), ("c/shop", 4000)];

fn ppa(cluster: &Cluster, at: u64) -> i128 {
    delivered(cluster, "ppa", at, &SUNNY)
}

#[test]
fn a_change_that_affects_a_contract_waits_for_its_notice_or_the_other_side() {
    let batch = Action::AddContracts {
        contracts: vec![ledger::NewContract {
            terms: sale("x", "a/roof", "a/sink", Delivery::Firm),
            status: Status::Active,
            priority: 9,
        }],
    };
    for (author, other, action, after) in [
        (
            SELLER,
            BUYER,
            add(sale("x", "a/group", "a/sink", Delivery::AsAvailable), 0),
            0,
        ),
        (
            BUYER,
            SELLER,
            add(sale("x", "b/nothing", "b/flat", Delivery::Firm), 1),
            0,
        ),
        (SELLER, BUYER, rule("a/roof", Some("a/elsewhere"), None), 0),
        (SELLER, BUYER, batch, 0),
    ] {
        let cluster = &mut protected();
        assert!(
            act(cluster, author, &action).says_first(phrase!("from 10097, or sooner")),
            "{action:?}"
        );
        assert_eq!(
            [1, NOTICE, NOTICE + 1].map(|later| ppa(cluster, NOW + later)),
            [2000, 2000, after],
            "{action:?}"
        );
        for signer in [author, ADMINS[0], ADMINS[1]] {
            assert!(
                act(cluster, signer, &action).says_last(phrase!("or 0 admins")),
                "{action:?}"
            );
        }
        assert_eq!(act(cluster, THIRD, &action), "missing_role");
        act(cluster, other, &action);
        assert_eq!(
            [ppa(cluster, NOW), ppa(cluster, NOW + 1)],
            [2000, after],
            "{action:?}"
        );
        assert_eq!(cluster.ledger.pending_actions().count(), 0);
    }
}

#[test]
fn a_date_within_the_notice_waits_and_a_later_change_supersedes_a_deferred_one() {
    let (cluster, leave) = (&mut protected(), |from| rule("a/roof", None, from));
    assert_eq!(
        act(cluster, SELLER, &leave(Some(NOW + NOTICE))),
        r#"waits for ["b/flat"] or 0 admins"#
    );
    assert_eq!(
        act(cluster, SELLER, &rule("a/roof", Some("a/group"), None)),
        "from 10001"
    );
    assert_eq!(act(cluster, SELLER, &leave(None)), DEFERRED);
    assert_eq!(
        act(
            cluster,
            SELLER,
            &rule("a/roof", Some("a/group"), Some(NOW + NOTICE + 1))
        ),
        "from 10097"
    );
    assert_eq!(act(cluster, BUYER, &leave(None)), "missing_role");
    assert_eq!(act(cluster, SELLER, &leave(None)), DEFERRED);
    assert_eq!(act(cluster, METERING, &leave(None)), "from 10001");
}

#[test]
fn a_seller_cannot_add_energy_that_nobody_produced() {
    let cluster = &mut protected();
    assert_eq!(
        act(
            cluster,
            SELLER,
            &add(sale("x", "a/nothing", "a/group", Delivery::Firm), 1)
        ),
        DEFERRED
    );
    assert_eq!(
        delivered(cluster, "ppa", NOW + 1, &[("a/roof", 0), ("b/flat", 4000)]),
        0
    );
}

#[test]
fn a_new_customer_needs_no_consent_at_a_worse_priority_and_cannot_move_up() {
    let cluster = &mut protected();
    let rest = Terms {
        direction: Direction::From,
        ..sale("rest", "c/shop", "a/group", Delivery::Matched)
    };
    assert_eq!(
        agree(cluster, [THIRD, SELLER], &rest, LAST_PRIORITY),
        "from 10001"
    );
    assert_eq!(
        cluster.ledger.contract(&rest.id).map(|rest| rest.priority),
        Some(2)
    );
    let first = Action::SetMeritOrder {
        asset: id("c/shop"),
        contracts: vec![rest.id],
    };
    assert_eq!(
        act(cluster, THIRD, &first),
        r#"from 10097, or sooner with ["a/group", "b/flat"]"#
    );
    act(
        cluster,
        THIRD,
        &add(sale("x", "c/shop", "c/x", Delivery::Matched), 0),
    );
    assert_eq!(
        ["ppa", "rest"].map(|name| delivered(cluster, name, NOW + 1, &SUNNY)),
        [2000, 1000]
    );

    let ahead = sale("ahead", "a/group", "c/shop", Delivery::Matched);
    assert_eq!(agree(cluster, [SELLER, THIRD], &ahead, 0), DEFERRED);
    assert_eq!(ppa(cluster, NOW + 1), 2000);
    let confirmation = confirm_stored(cluster, &ahead);
    assert_eq!(act(cluster, BUYER, &confirmation), "from 10001");
    assert_eq!(ppa(cluster, NOW + 1), 0);
}

#[test]
fn a_new_pool_member_needs_no_consent_while_the_shares_fit() {
    for (shares, expected) in [
        ([None, None], "from 10001"),
        ([Some(600_000), Some(400_000)], "from 10001"),
        ([Some(600_000), Some(400_001)], DEFERRED),
        ([Some(600_000), None], DEFERRED),
    ] {
        let (cluster, [old, new]) = (
            &mut parties(NEWEST),
            shares.map(|share| Delivery::Shared { share }),
        );
        agree(
            cluster,
            [SELLER, BUYER],
            &sale("old", "a/group", "b/flat", old),
            1,
        );
        act(
            cluster,
            SELLER,
            &Action::Grant {
                grant: grant(THIRD, Role::Member, "a/group"),
            },
        );
        assert_eq!(
            act(cluster, THIRD, &rule("c/shop", Some("a/group"), None)),
            "from 10001"
        );
        assert_eq!(
            agree(
                cluster,
                [SELLER, THIRD],
                &sale("new", "a/group", "c/shop", new),
                1
            ),
            expected,
            "{shares:?}"
        );
    }
}

#[test]
fn a_revoked_member_leaves_its_group() {
    let (cluster, grant) = (&mut parties(NEWEST), grant(THIRD, Role::Member, "b/flat"));
    act(cluster, BUYER, &Action::Grant { grant: grant.clone() });
    act(cluster, THIRD, &rule("c/shop", Some("b/flat"), None));
    agree(
        cluster,
        [SELLER, BUYER],
        &terms("ppa", "b/flat", Delivery::Matched),
        1,
    );
    let revoke = Action::Revoke { grant };
    assert_eq!(
        act(cluster, BUYER, &revoke),
        r#"from 10097, or sooner with ["a/group"]"#
    );
    assert_eq!(
        act(cluster, THIRD, &rule("c/shop", Some("b/flat"), None)),
        "missing_role"
    );
    act(
        cluster,
        THIRD,
        &add(sale("x", "c/shop", "c/elsewhere", Delivery::Firm), 1),
    );
    let values = [("a/roof", -3000), ("b/flat", 100), ("c/shop", 50)];
    assert_eq!(
        [1, NOTICE + 1].map(|later| delivered(cluster, "ppa", NOW + later, &values)),
        [150, 100]
    );
    assert_eq!(act(cluster, SELLER, &revoke), "done");
    assert_eq!(delivered(cluster, "ppa", NOW + 1, &values), 100);
}

#[test]
fn a_proposal_lapses_with_time_with_its_key_and_with_its_proposers_changes() {
    type Event = fn(&mut Cluster);
    let events: [(Event, &str); 6] = [
        (|cluster| cluster.now += 30 * 86_400_000, "from 0"),
        (
            |cluster| drop(act(cluster, SELLER, &rule("a/far", Some("a/away"), None))),
            "from 0",
        ),
        (|cluster| cluster.now += 30 * 86_400_000 + 1, "proposal_lapsed"),
        (
            |cluster| drop(act(cluster, SELLER, &rule("a/roof", None, None))),
            "proposal_lapsed",
        ),
        (
            |cluster| drop(by_admins(cluster, &replace(SELLER, 50))),
            "proposal_lapsed",
        ),
        (
            |cluster| {
                drop(by_admins(
                    cluster,
                    &Action::Revoke {
                        grant: grant(SELLER, Role::Operator, "a/"),
                    },
                ))
            },
            "proposal_lapsed",
        ),
    ];
    for (place, (event, expected)) in events.into_iter().enumerate() {
        // A proposal that was made under rules 2 can lapse once they are left.
        for rules in [2, NEWEST] {
            let (cluster, offer) = (&mut parties(rules), terms("ppa", "b/flat", Delivery::Matched));
            act(cluster, SELLER, &propose(&offer));
            cluster.adopt(NEWEST);
            assert_eq!(
                act(cluster, ADMINS[1], &Action::AdoptRules { rules: NEWEST }),
                "done"
            );
            event(cluster);
            assert_eq!(act(cluster, BUYER, &confirm(&offer)), expected, "event {place}");
        }
    }
}

#[test]
fn a_proposal_discloses_only_its_proposers_side() {
    let cluster = &mut parties(NEWEST);
    act(
        cluster,
        SELLER,
        &add(sale("x", "a/nothing", "a/roof", Delivery::Firm), 1),
    );
    agree(
        cluster,
        [SELLER, BUYER],
        &Terms {
            valid_from: None,
            ..terms("ppa", "b/flat", Delivery::Matched)
        },
        1,
    );
    for (name, proposer, expected) in [("offer", SELLER, (2000, 4000)), ("bid", THIRD, (0, 0))] {
        let offer = sale(name, "a/group", "c/shop", Delivery::Matched);
        act(cluster, proposer, &propose(&offer));
        let found = cluster.ledger.disclosure(&offer.id).expect("it is open");
        assert_eq!((found.ahead, found.firm_supply), expected);
    }
}

#[test]
fn no_party_blocks_another() {
    let cluster = &mut parties(NEWEST);
    let sized = |name, delivery, energy: i64, price: i64| {
        let (energy, price) = (
            Wh::new(energy).expect("in range"),
            MicroCurrency::new(price).expect("in range"),
        );
        add(
            Terms {
                energy,
                price,
                ..sale(name, &format!("b/{name}"), "b/flat", delivery)
            },
            1,
        )
    };
    for (action, expected) in [
        (
            sized("k", Delivery::Firm, 1_000_000_000_000, 1_000_000_000),
            "out_of_range",
        ),
        (sized("k", Delivery::Matched, 4000, 1 << 52), "out_of_range"),
        (
            sized("uncapped", Delivery::Matched, (1 << 53) - 1, 400_000),
            "from 0",
        ),
        (sized("k1", Delivery::Firm, 1 << 39, 0), "from 0"),
        (sized("k2", Delivery::Firm, 1 << 39, 0), "from 0"),
        (sized("k3", Delivery::Firm, 1, 0), "out_of_range"),
        (sized("a/sun", Delivery::Matched, 1, 0), "foreign_id"),
        (
            propose(&terms("a/sun", "b/flat", Delivery::Matched)),
            "foreign_id",
        ),
        (sized("b/sun", Delivery::Matched, 1, 0), "from 0"),
    ] {
        assert_eq!(act(cluster, BUYER, &action), expected, "{action:?}");
    }
    assert_eq!(
        act(
            cluster,
            SELLER,
            &propose(&terms("a/sun", "c/shop", Delivery::Firm))
        ),
        "from 0"
    );
    let node = Action::RegisterNode {
        node: 4,
        key: public(&key(51)),
        peer: None,
    };
    for (new, action) in [(50, replace(ADMINS[2], 50)), (51, node)] {
        assert_eq!(
            act(
                cluster,
                BUYER,
                &Action::Grant {
                    grant: grant(new, Role::Reader, "b/none")
                }
            ),
            "done"
        );
        assert_eq!(by_admins(cluster, &action), "done");
    }
    assert_eq!(by_admins(cluster, &replace(SELLER, BUYER)), "key_taken");
}

#[test]
fn a_members_contracts_with_itself_neither_drain_nor_bind_its_group() {
    let (cluster, grant) = (&mut parties(NEWEST), grant(THIRD, Role::Member, "a/group"));
    agree(
        cluster,
        [SELLER, BUYER],
        &sale("ppa", "a/group", "b/flat", Delivery::Shared { share: None }),
        1,
    );
    act(cluster, SELLER, &Action::Grant { grant: grant.clone() });
    act(cluster, THIRD, &add(sale("x", "c/x", "c/y", Delivery::Firm), 1));
    assert!(act(cluster, THIRD, &rule("c/x", Some("a/group"), None)).says_first(phrase!("from 10097")));
    agree(
        cluster,
        [THIRD, THIRD],
        &sale("own", "c/z", "c/shop", Delivery::Matched),
        1,
    );
    assert_eq!(
        act(cluster, THIRD, &rule("c/shop", Some("a/group"), None)),
        "from 10001"
    );
    let revoke = Action::Revoke { grant };
    assert_eq!(act(cluster, SELLER, &revoke), DEFERRED);
    assert_eq!(
        act(
            cluster,
            SELLER,
            &Action::Withdraw {
                action: revoke.digest()
            }
        ),
        "already_deferred"
    );
}

#[test]
fn a_seller_with_unmetered_supply_must_propose_and_so_disclose_it() {
    let cluster = &mut parties(NEWEST);
    act(
        cluster,
        SELLER,
        &add(sale("x", "a/nothing", "a/roof", Delivery::Firm), 1),
    );
    for (name, order, expected) in [
        ("bid", [BUYER, SELLER], "undisclosed_supply"),
        ("offer", [SELLER, BUYER], "from 10001"),
    ] {
        assert_eq!(
            agree(
                cluster,
                order,
                &sale(name, "a/group", "b/flat", Delivery::Matched),
                1
            ),
            expected
        );
    }
}

fn replace(old: u8, new: u8) -> Action {
    Action::ReplaceKey {
        old: public(&key(old)),
        new: Some(public(&key(new))),
    }
}

fn by_admins(cluster: &mut Cluster, action: &Action) -> String {
    act(cluster, ADMINS[0], action);
    act(cluster, ADMINS[1], action)
}
