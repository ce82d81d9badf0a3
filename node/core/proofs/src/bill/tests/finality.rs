//! A bill says when it isn't final, and nobody can remove that.

use ledger::model::contract::Change;
use phrases::{Says as _, phrase};

use super::*;

fn cancel_from(cluster: &mut Cluster, at: u64) {
    cluster.act(
        ADMIN,
        Action::ChangeContractFrom {
            contract: terms("ann").id,
            change: Change::Cancel,
            valid_from: epoch(at),
        },
    );
}

fn add(cluster: &mut Cluster, terms: Terms) {
    cluster.act(
        ADMIN,
        Action::AddContract {
            terms,
            status: Status::Active,
            priority: 1,
        },
    );
}

#[track_caller]
fn assert_not_final(bill: &Bill, expected: &[(u64, u64, Remark)]) {
    assert_eq!(remarks(&bill.period), expected);
    assert_eq!(json!(bill)["final"], false);
    for format in [Format::Text, Format::Csv, Format::Html, Format::Invoice] {
        let document = bill.render(format);
        let (top, _) = document.split_once("1970-").expect("the period");
        assert!(top.says(phrase!("NOT FINAL")), "{document}");
    }
}

#[test]
fn a_backdated_cancellation_shows_on_both_sides_until_it_is_sealed() {
    let mut cluster = community();
    cluster.meter("ben", 2, 5);
    cluster.seal(2, TWO);
    cancel_from(&mut cluster, 2);
    for side in ["ann", "house"] {
        let bill = cluster.bill(side, (1, 2));
        assert_not_final(&bill, &[(2, 2, Remark::AwaitsReseal)]);
        assert_eq!(bill.period.covered, 1);
    }
    assert!(cluster.bill("ben", (1, 2)).is_final() && cluster.bill("ann", (1, 1)).is_final());
    cluster.seal(2, TWO);
    let bill = cluster.bill("ann", (1, 3));
    assert_eq!((&json!(bill)["final"], &*bill.due), (&json!(true), "0.166667"));
}

#[test]
fn only_values_that_concern_the_asset_count() {
    let mut cluster = community();
    cluster.meter("stranger", 1, 70);
    cluster.meter("house", 2, -10);
    assert_not_final(&cluster.bill("ann", (1, 2)), &[(2, 2, Remark::AwaitsReseal)]);
    assert_not_final(&cluster.bill("house", (1, 2)), &[(2, 2, Remark::Late)]);
}

#[test]
fn a_firm_contract_awaits_its_epochs_without_values() {
    let mut cluster = Cluster::new();
    add(
        &mut cluster,
        Terms {
            delivery: Delivery::Firm,
            valid_from: Some(epoch(2)),
            valid_until: Some(epoch(4)),
            ..terms("ann")
        },
    );
    cluster.seal(2, TWO);
    assert_not_final(
        &cluster.bill("ann", (2, 5)),
        &[(3, 4, Remark::Unsealed), (5, 5, Remark::Empty)],
    );
}

#[test]
fn a_held_buyer_is_named_on_the_sellers_bill() {
    let mut cluster = Cluster::new();
    let purchase = Terms {
        asset: id("ann"),
        direction: Direction::From,
        delivery: Delivery::Firm,
        ..terms("house")
    };
    let oversized = Terms {
        id: "own".try_into().expect("an id"),
        partner: id("shed"),
        energy: Wh::new(1_000_000_000_000i64).expect("energy"),
        price: MicroCurrency::new(1_000_000_000).expect("a price"),
        ..purchase.clone()
    };
    add(&mut cluster, purchase);
    add(&mut cluster, oversized);
    cluster.meter("house", 1, -3_000);
    cluster.meter("ann", 1, 4_000);
    cluster.seal(1, TWO);
    assert_not_final(&cluster.bill("ann", (1, 1)), &[(1, 1, Remark::Held)]);
    let held = Vec::from_iter(cluster.ledger.held_assets());
    assert_eq!(held, [(epoch(1), &id("ann"), "out_of_range")]);

    cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("a snapshot");
    let bill = cluster.bill("house", (1, 1));
    assert_not_final(&bill, &[(1, 1, Remark::PartnerHeld)]);
    assert_eq!(bill.held_partners, ["ann"]);
    assert_eq!(
        (bill.first_hold(), bill.awaits_seals()),
        (Some((1, Some("ann"))), false)
    );
    assert!(bill.render(Format::Invoice).says(phrase!("A hold ends when")));
}

#[test]
fn corrections_of_an_unfinished_period_are_not_final() {
    let mut cluster = community();
    let earlier = cluster.proof("ann", (1, 2), &[1, 2]);
    cancel_from(&mut cluster, 2);
    let mut proof = cluster.proof("ann", (3, 4), &[1, 2]);
    let current = Some(cluster.proof("ann", (1, 2), &[1, 2]));
    proof.since = Some(Box::new(Since { earlier, current }));
    assert_not_final(&cluster.verify(&proof).expect("valid"), &[(3, 4, Remark::Empty)]);
}

#[test]
fn the_voters_signatures_cover_the_caveats() {
    let mut cluster = community();
    cancel_from(&mut cluster, 1);
    let proof = cluster.proof("ann", (1, 2), &[1, 2]);
    let mut fewer = proof.caveats.clone();
    fewer.epochs.pop_last();
    let study = Caveats {
        study: true,
        ..proof.caveats.clone()
    };
    for forged in [Caveats::default(), fewer, study] {
        assert!(!forged.cover(&proof.caveats));
        let error = cluster
            .verify(&proof.clone().with_caveats(forged))
            .expect_err("forged");
        assert!(error.0.says(phrase!("confirmed another bill")), "{error}");
    }
    assert_eq!(cluster.verify(&proof).expect("valid").without_finality(), None);
}

#[test]
fn a_study_has_no_amount_due_but_a_party_cannot_pose_as_one() {
    let mut cluster = community();
    for asset in ["ann", "model"] {
        let kind = Some("study".to_owned());
        cluster.act(
            ADMIN,
            Action::UpsertAsset {
                asset: id(asset),
                kind,
                rule: None,
                metadata: Default::default(),
            },
        );
    }
    assert_eq!(cluster.bill("ann", (1, 2)).due_rounded, "0.50");
    for &format in Format::VERIFIED {
        let document = cluster.bill("model", (1, 2)).render(format);
        assert!(document.contains("study"), "{document}");
        assert!(
            ![phrase!("Amount due"), ",due", "\"due", phrase!("is due")]
                .iter()
                .any(|due| document.says(due)),
            "{document}"
        );
    }
}
