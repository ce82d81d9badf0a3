//! From rules 6 on, no digest that a party sees confirms a guess of another's meter value.

use ledger::crypto::merkle;
use ledger::query::certificate::Proof;
use phrases::{Says as _, phrase};

use super::*;

fn total(meter: &str, at: u64, energy_wh: i64) -> Action {
    Action::SetTotals {
        totals: values(at, &[(meter, energy_wh)]),
    }
}

/// Seals two flats in one block, and returns their proofs.
fn neighbours(cluster: &mut Cluster, at: u64) -> [Proof; 2] {
    cluster.act(total("flat1", at, 100));
    cluster.act(total("flat2", at, 737));
    cluster.act(Action::SealEpoch {
        epoch: epoch(at),
        under: None,
    });

    cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
    cluster
        .ledger
        .check_derived()
        .expect("the leaves fit their blocks");
    ["flat1", "flat2"].map(|flat| cluster.ledger.proof(&id(flat), epoch(at), None).expect("a seal"))
}

fn leads_to_root(proof: &Proof) -> bool {
    proof.path.root(&proof.seal.digest(), proof.header.count.into()) == Some(proof.header.root)
}

#[test]
fn leaves_are_salted_from_the_adoption_on() {
    let cluster = &mut Cluster::with_rules(5);
    let [old, neighbour] = neighbours(cluster, 1);
    assert_eq!(old.path.hashes, [merkle::leaf(&neighbour.seal.digest())]);
    assert_eq!(old.path.salt, None);

    cluster.adopt(NEWEST);
    let [mut own, neighbour] = neighbours(cluster, 2);
    assert!(leads_to_root(&own) && leads_to_root(&neighbour));
    assert_ne!(own.path.hashes, [merkle::leaf(&neighbour.seal.digest())]);
    assert_eq!(cluster.ledger.proof(&id("flat1"), epoch(1), None), Some(old));

    // A salt serves one leaf of one block.
    let [later, _] = neighbours(cluster, 3);
    for salt in [None, neighbour.path.salt, later.path.salt] {
        own.path.salt = salt;
        assert!(!leads_to_root(&own), "{salt:?}");
    }
}

#[test]
fn the_running_digest_depends_on_more_than_a_predictable_request() {
    let state_after = |rules, lifetime_ms| {
        let cluster = &mut Cluster::with_rules(rules);
        let signer = key(loggen::cluster::GATEWAY);
        let not_after = ledger::Timestamp::new(cluster.now + lifetime_ms).expect("in range");
        let action = total("flat2", 1, 737);
        cluster.submit(ledger::Envelope::sign(
            &signer,
            cluster.ledger.cluster(),
            [9; 16],
            not_after,
            action,
        ));
        cluster.ledger.state()
    };

    // Another expiry changes nothing but the signature.
    assert_eq!(state_after(5, 1_000), state_after(5, 2_000));
    assert_ne!(state_after(NEWEST, 1_000), state_after(NEWEST, 2_000));
}

#[test]
fn pending_values_are_known_only_by_their_alias() {
    let cluster = &mut parties(NEWEST);
    agree(
        cluster,
        [SELLER, BUYER],
        &terms("ppa", "b/flat", Delivery::Matched),
        1,
    );
    let hidden = total("b/flat", 5, 737);
    let envelope = cluster.signed(&key(METERING), hidden.clone());
    let Outcome::Pending { action: alias, .. } = cluster.submit(envelope) else {
        panic!("old values need consent");
    };
    let cosign = |action| Action::Cosign { action };
    let withdraw = |action| Action::Withdraw { action };

    assert_eq!(act(cluster, SELLER, &cosign(hidden.digest())), "unknown_pending");
    assert!(act(cluster, SELLER, &cosign(alias)).says_first(phrase!("waits")));
    assert_eq!(
        act(cluster, SELLER, &withdraw(hidden.digest())),
        "unknown_pending"
    );
    assert_eq!(act(cluster, SELLER, &withdraw(alias)), "done");

    // The seller can't tell a right guess from a wrong one. The buyer may read its own meter.
    let screen = |signer, action: &Action| {
        cluster
            .ledger
            .check_consent_to_values(&public(&key(signer)), action)
    };
    assert!(screen(SELLER, &hidden).is_err());
    assert_eq!(screen(SELLER, &hidden), screen(SELLER, &total("b/flat", 5, 736)));
    assert_eq!(
        [BUYER, METERING].map(|signer| screen(signer, &hidden)),
        [Ok(()), Ok(())]
    );

    act(cluster, SELLER, &cosign(alias));
    assert_eq!(act(cluster, BUYER, &hidden), "done");
    assert_eq!(act(cluster, SELLER, &cosign(alias)), "unknown_pending");
}
