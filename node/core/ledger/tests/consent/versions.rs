//! Who must sign a new version of a PPA, and from when it applies.

use ledger::model::contract::ppa::Replacement;

use super::*;

const WAITS_FOR_BUYER: &str = r#"waits for ["b/flat"] or 0 admins"#;

/// Replaces `ppa`, whose energy is 2,000 Wh. The ids have the seller's prefix, which must not keep the buyer
/// from signing.
fn version(number: u32, energy: i64, valid_from: Option<u64>) -> Action {
    let name = |number| match number {
        1 => "ppa".to_owned(),
        _ => format!("a/ppa@{number}"),
    };
    let replacement = Replacement {
        contract: name(number - 1).parse().expect("an id"),
        new_id: name(number).parse().expect("an id"),
        price: MicroCurrency::new(220_000).expect("small"),
        energy: Wh::new(energy).expect("small"),
        valid_from: valid_from.map(epoch),
        drop_later: true,
    };
    Action::ReplaceContract { replacement }
}

fn by_both(cluster: &mut Cluster, action: &Action) -> String {
    act(cluster, SELLER, action);
    act(cluster, BUYER, action)
}

/// `ppa`, and behind it a protected sale to the shop.
fn with_third(seller: &str, operator: u8) -> Cluster {
    let mut cluster = protected();
    let second = sale("second", seller, "c/shop", Delivery::Matched);
    assert_eq!(agree(&mut cluster, [operator, THIRD], &second, 2), "from 10001");
    cluster
}

#[test]
fn rules_2_have_no_versions() {
    let cluster = &mut parties(2);
    let ppa = terms("ppa", "b/flat", Delivery::Matched);
    assert_eq!(agree(cluster, [SELLER, BUYER], &ppa, 1), "from 0");
    assert_eq!(act(cluster, SELLER, &version(2, 500, None)), "rules_too_old");
}

#[test]
fn a_version_needs_both_sides_and_begins_after_the_last_signature() {
    let (cluster, action) = (&mut protected(), version(2, 500, None));
    assert_eq!(act(cluster, THIRD, &action), "missing_role");

    let rival = version(2, 700, None);
    for (signer, action) in [
        (SELLER, &rival),
        (SELLER, &action),
        (ADMINS[0], &action),
        (ADMINS[1], &action),
    ] {
        assert_eq!(act(cluster, signer, action), WAITS_FOR_BUYER);
    }
    cluster.now += 5 * 900_000;
    assert_eq!(act(cluster, BUYER, &action), "from 10006");
    assert_eq!(act(cluster, BUYER, &rival), "contract_changed");
    let drawn = [("a/roof", -3000), ("b/flat", 3000)];
    assert_eq!(
        [NOW + 5, NOW + 6].map(|at| delivered(cluster, "ppa", at, &drawn)),
        [2000, 500]
    );

    let contract = "a/ppa@2".parse().expect("an id");
    let (first, second) = cluster
        .ledger
        .version_signatures(&contract)
        .expect("two envelopes");
    assert_eq!(
        [first.signer, second.signer],
        [SELLER, BUYER].map(|seed| public(&key(seed)))
    );
    let cancel = Action::ChangeContract {
        contract,
        change: Change::Cancel,
    };
    assert_eq!(act(cluster, BUYER, &cancel), format!("from {}", NOW + 6 + NOTICE));
}

#[test]
fn a_price_concerns_a_third_party_only_in_resale() {
    let action = version(2, 2000, Some(0));
    assert_eq!(by_both(&mut with_third("a/group", SELLER), &action), "from 0");
    let cluster = &mut with_third("b/flat", BUYER);
    assert_eq!(by_both(cluster, &action), r#"waits for ["c/shop"] or 0 admins"#);
    assert_eq!(act(cluster, THIRD, &action), "from 0");
}

#[test]
fn another_energy_waits_for_a_protected_buyer_even_if_only_a_dropped_version_has_it() {
    let cluster = &mut with_third("a/group", SELLER);
    let waits = r#"waits for ["c/shop"] or 0 admins"#;
    assert_eq!(by_both(cluster, &version(2, 3000, None)), waits);
    assert_eq!(by_both(cluster, &version(2, 100, Some(NOW + 500))), "from 10500");
    assert_eq!(by_both(cluster, &version(3, 2000, None)), waits);
    assert_eq!(act(cluster, THIRD, &version(3, 2000, None)), "from 10001");
}

#[test]
fn a_version_keeps_to_the_bounds_and_counts_for_them() {
    let cluster = &mut parties(NEWEST);
    agree(
        cluster,
        [SELLER, BUYER],
        &terms("ppa", "b/flat", Delivery::Firm),
        1,
    );
    assert_eq!(
        act(cluster, SELLER, &version(2, (1 << 40) + 1, None)),
        "out_of_range"
    );
    assert_eq!(by_both(cluster, &version(2, 1 << 40, None)), "from 10001");
    assert_eq!(
        act(
            cluster,
            SELLER,
            &propose(&terms("more", "c/shop", Delivery::Firm))
        ),
        "out_of_range"
    );
}
