//! Endorsements link later voters to the genesis.

use super::*;

#[test]
fn voters_are_linked_by_the_old_quorum_or_by_an_admin() {
    let mut cluster = community();
    cluster.rekey(2, 12);
    cluster.meter("ann", 3, 1);
    cluster.seal(3, &[(1, 1), (2, 12)]);
    for signer in [1, 1, 12] {
        cluster.act(signer, cluster.endorsement());
        let error = cluster
            .verify(&cluster.proof("ann", (3, 3), &[1, 12]))
            .expect_err("unlinked");
        assert!(error.0.contains("gridseal member endorse"), "{error}");
    }
    cluster.act(3, cluster.endorsement());
    assert!(
        cluster
            .verify(&cluster.proof("ann", (3, 3), &[1, 12]))
            .expect("linked")
            .confirmed
    );
    let restored = Ledger::restore(&cluster.ledger.snapshot()).expect("a snapshot");
    assert_eq!(
        (restored.links(), restored.access().endorsement_count()),
        (cluster.ledger.links(), 3)
    );

    let voters = vec![Voter {
        node: 1,
        key: Some(public(&key(1))),
    }];
    let forged = Action::Endorse {
        voters,
        admins: cluster.ledger.access().admins().clone(),
    };
    let usurped = Action::Endorse {
        voters: cluster.ledger.voters().0[0].clone(),
        admins: [public(&key(ANN))].into(),
    };
    for (signer, action, refusal) in [
        (1, forged, Refusal::NotInForce {}),
        (1, usurped, Refusal::NotInForce {}),
        (ANN, cluster.endorsement(), Refusal::NotAdmin {}),
        (2, cluster.endorsement(), Refusal::UnknownSigner {}),
    ] {
        assert_eq!(cluster.try_as(signer, action).refusal(), Some(&refusal));
    }

    // Three of five are a majority for Raft, but no quorum of four.
    let mut cluster = Cluster::with_rules(5, NEWEST);
    for node in [4, 5] {
        cluster.act(ADMIN, Action::RevokeNode { node });
    }
    cluster.index += 1;
    cluster
        .ledger
        .apply_membership(cluster.index, vec![[1, 2, 3].into()]);
    (1..=3).for_each(|node| cluster.act(node, cluster.endorsement()));
    assert!(!cluster.is_linked());
    cluster.act(ADMIN, cluster.endorsement());
    assert!(cluster.is_linked());
    cluster.rekey(3, 13);
    (1..=2).for_each(|node| cluster.act(node, cluster.endorsement()));
    assert!(cluster.is_linked(), "by two links in a row");
}
