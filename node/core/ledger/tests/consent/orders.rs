//! A landlord can't put a non-firm contract above a tenant that has orders or fills for the next two days.

use super::*;
use crate::market::{TERMS, admit, list, open, set};
use ledger::market::MarketTerms;

const LANDLORD: u8 = SELLER;
const TENANT: u8 = BUYER;
const TRADED: u64 = NOW + 5;
const WAITS: &str = r#"waits for ["b/flat"] or 0 admins"#;

fn deferred(first: u64) -> String {
    format!(r#"from {first}, or sooner with ["b/flat"]"#)
}

/// The tenant's flat is below the landlord's group. Gates are three epochs before delivery.
fn house(rules: u32) -> Cluster {
    let mut cluster = parties(rules);
    let terms = MarketTerms {
        gate: 3_000_000,
        horizon: 500,
        ..TERMS
    };
    let grant = grant(TENANT, Role::Member, "a/group");
    for (signer, action, expected) in [
        (LANDLORD, Action::Grant { grant }, "done"),
        (TENANT, rule("b/flat", Some("a/group"), None), "from 0"),
        (THIRD, open("c/m", terms), "done"),
        (THIRD, admit("c/m", &["b/flat", "c/shop"]), "done"),
    ] {
        assert_eq!(act(&mut cluster, signer, &action), expected);
    }
    cluster
}

fn offer(cluster: &mut Cluster, at: u64) -> String {
    act(
        cluster,
        TENANT,
        &set([list("c/m", "b/flat", at, 1, &[(-1_000, 0)])]),
    )
}

fn ordered(rules: u32) -> Cluster {
    let mut cluster = house(rules);
    assert_eq!(offer(&mut cluster, TRADED), "done");
    cluster
}

/// A sale between two of the landlord's assets.
fn own_sale(delivery: Delivery, valid_from: Option<u64>) -> Action {
    let mut terms = sale("ppa", "a/group", "a/shop", delivery);
    terms.valid_from = valid_from.map(epoch);
    add(terms, 1)
}

#[test]
fn a_dated_contract_waits_for_a_tenant_with_an_order_or_a_fill() {
    for (has_buyer, elapsed, is_protected) in [(false, 0, true), (true, 2, true), (false, 2, false)] {
        let (cluster, contract) = (&mut ordered(NEWEST), own_sale(Delivery::Matched, Some(TRADED)));
        if has_buyer {
            act(
                cluster,
                THIRD,
                &set([list("c/m", "c/shop", TRADED, 1, &[(1_000, 9)])]),
            );
        }
        cluster.now += elapsed * 900_000;
        if is_protected {
            for signer in [LANDLORD, ADMINS[0], ADMINS[1]] {
                assert_eq!(act(cluster, signer, &contract), WAITS);
            }
        }
        let last = if is_protected { TENANT } else { LANDLORD };
        assert_eq!(act(cluster, last, &contract), format!("from {TRADED}"));
    }
}

#[test]
fn an_undated_contract_is_deferred_by_at_most_two_days() {
    let (cluster, contract) = (&mut ordered(NEWEST), own_sale(Delivery::AsAvailable, None));
    for at in [NOW + 191, NOW + 192, NOW + 400] {
        assert_eq!(offer(cluster, at), "done");
    }
    assert_eq!(act(cluster, LANDLORD, &contract), deferred(NOW + 192));
    assert_eq!(offer(cluster, NOW + 193), "contract_above");
    assert_eq!(act(cluster, LANDLORD, &contract), WAITS);
    assert_eq!(act(cluster, TENANT, &contract), format!("from {}", NOW + 1));
}

#[test]
fn other_changes_and_those_under_rules_4_need_no_consent() {
    for (rules, action, first) in [
        (4, own_sale(Delivery::Matched, Some(TRADED)), TRADED),
        (NEWEST, own_sale(Delivery::Matched, Some(TRADED + 1)), TRADED + 1),
        (NEWEST, own_sale(Delivery::Firm, Some(TRADED)), TRADED),
        (
            NEWEST,
            add(sale("ppa", "a/roof", "a/shop", Delivery::Matched), 1),
            0,
        ),
        (NEWEST, rule("a/group", Some("a/street"), Some(TRADED)), TRADED),
    ] {
        assert_eq!(
            act(&mut ordered(rules), LANDLORD, &action),
            format!("from {first}"),
            "{action:?}"
        );
    }
}

#[test]
fn activating_reviving_or_confirming_a_contract_needs_the_same_consent() {
    for (stop, resume, expected) in [
        (
            Change::Suspend,
            change(Change::Activate, None),
            deferred(TRADED + 1),
        ),
        (
            Change::Suspend,
            change(Change::Activate, Some(TRADED)),
            WAITS.to_owned(),
        ),
        (
            Change::Cancel,
            change(Change::Cancel, Some(TRADED + 1)),
            WAITS.to_owned(),
        ),
        (
            Change::Cancel,
            change(Change::Cancel, Some(TRADED)),
            format!("from {TRADED}"),
        ),
    ] {
        let cluster = &mut house(NEWEST);
        act(cluster, LANDLORD, &own_sale(Delivery::Matched, None));
        act(cluster, LANDLORD, &change(stop, None));
        assert_eq!(offer(cluster, TRADED), "done");
        assert_eq!(act(cluster, LANDLORD, &resume), expected, "{resume:?}");
    }
    let terms = sale("ppa", "a/group", "c/shop", Delivery::Matched);
    assert_eq!(
        agree(&mut ordered(NEWEST), [LANDLORD, THIRD], &terms, 1),
        deferred(TRADED + 1)
    );
    // A tenant that proposed the contract has consented to it.
    let terms = sale("ppa", "a/group", "b/flat", Delivery::Matched);
    assert_eq!(
        agree(&mut ordered(NEWEST), [TENANT, LANDLORD], &terms, 1),
        format!("from {}", NOW + 1)
    );
}

#[test]
fn moving_the_house_below_a_contract_needs_it_too_even_through_a_new_asset() {
    let cluster = &mut ordered(NEWEST);
    act(
        cluster,
        LANDLORD,
        &add(sale("ppa", "a/street", "a/shop", Delivery::Matched), 1),
    );
    for signer in [LANDLORD, METERING] {
        assert_eq!(
            act(cluster, signer, &rule("a/group", Some("a/street"), Some(TRADED))),
            WAITS
        );
    }
    let links = [
        ("a/group", "a/new", Some(epoch(TRADED))),
        ("a/new", "a/street", None),
    ];
    let assets = links.map(|(asset, upstream, valid_from)| ledger::AssetUpsert {
        asset: id(asset),
        kind: None,
        rule: Some(Rule {
            from: Some(id(upstream)),
            to: None,
        }),
        metadata: BTreeMap::new(),
        valid_from,
    });
    assert_eq!(
        act(
            cluster,
            LANDLORD,
            &Action::UpsertAssets {
                assets: assets.into()
            }
        ),
        deferred(TRADED + 1)
    );
    assert_eq!(offer(cluster, TRADED), "done");
}
