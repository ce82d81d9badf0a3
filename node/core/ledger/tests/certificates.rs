//! Certificates: a seal's proof as JSON, each way to invalidate it, and the test vectors of the RFCs.

use crate::common::{Cluster, attestation, key, node_key, public, script};
use ledger::base::units::Wh;
use ledger::crypto::jws::{base64url, base64url_decode, protected, signing_input, thumbprint};
use ledger::log::voters::Voter;
use ledger::query::certificate::{Proof, VerifyError, verify};
use ledger::{AssetId, Body, Digest, Epoch, NodeId, PublicKey, Signature};

fn trusted() -> Vec<(NodeId, PublicKey)> {
    crate::common::genesis(3).nodes
}

/// A proof of `pv`/1, whose block nodes `signers` signed, or its successor did.
fn proof(signers: &[NodeId], later: bool) -> Proof {
    let mut cluster = Cluster::newest();
    for line in [
        "rule pv to=s",
        "settle pv 1 70, load 1 5",
        "epoch 1",
        "settle x 2 1",
        "seal x 2",
    ] {
        cluster.act(script::parse(line).expect("an action"));
        if line == "epoch 1" && !later {
            break;
        }
    }
    let header = cluster.ledger.head().expect("a block").header.clone();
    let attestations = signers
        .iter()
        .map(|node| attestation(*node, &node_key(*node), &header))
        .collect();
    cluster.apply(Body::Attestations { attestations });
    let asset = AssetId::try_from("pv").expect("a name");
    cluster
        .ledger
        .proof(&asset, Epoch::new(1).expect("small"), None)
        .expect("it is sealed")
}

#[test]
fn a_proof_survives_json_and_verifies_offline() {
    for later in [false, true] {
        let proof = proof(&[1, 3], later);
        let json = serde_json::to_string(&proof).expect("JSON");
        let read: Proof = serde_json::from_str(&json).expect("the same JSON");
        assert_eq!(read, proof);
        let verdict = verify(&read, &trusted()).expect("it holds");
        assert_eq!(verdict.signers, [1, 3].into());
        assert_eq!(
            (verdict.quorums, verdict.distance),
            (vec![(3, 2)], usize::from(later))
        );
        assert_eq!(verdict.digest, read.seal.digest());
    }
}

#[test]
fn tampering_with_any_part_of_a_proof_fails_the_check_of_that_part() {
    let good = proof(&[1, 2, 3], true);
    let broken = |change: &dyn Fn(&mut Proof)| {
        let mut proof = good.clone();
        change(&mut proof);
        verify(&proof, &trusted()).expect_err("a changed proof")
    };
    assert!(matches!(
        broken(&|p| p.seal.position = Wh::new(71).expect("small")),
        VerifyError::Path { .. }
    ));
    let approve = |p: &mut Proof| p.seal.approvals.push(public(&key(1)));
    assert!(matches!(broken(&approve), VerifyError::Path { .. }));
    assert!(matches!(
        broken(&|p| p.path.leaf_index += 1),
        VerifyError::Path { .. }
    ));
    assert!(matches!(
        broken(&|p| p.path.hashes.push(Digest::ZERO)),
        VerifyError::Path { .. }
    ));
    assert!(matches!(
        broken(&|p| p.path.salt = None),
        VerifyError::Path { .. }
    ));
    assert!(matches!(
        broken(&|p| p.header.count += 1),
        VerifyError::Path { .. } | VerifyError::Chain { .. }
    ));
    assert!(matches!(
        broken(&|p| p.header.state = Digest::ZERO),
        VerifyError::Chain { .. }
    ));
    assert!(matches!(
        broken(&|p| p.header.cluster = Digest::ZERO),
        VerifyError::Cluster { .. }
    ));
    assert!(matches!(
        broken(&|p| p.chain.clear()),
        VerifyError::Payload { .. }
    ));
    assert!(matches!(
        broken(&|p| p.chain[0].previous = Digest::ZERO),
        VerifyError::Chain { .. }
    ));
    assert!(matches!(
        broken(&|p| p.chain[0].root = Digest::ZERO),
        VerifyError::Payload { .. }
    ));
    assert!(matches!(
        broken(&|p| p.certificate.payload.push('A')),
        VerifyError::Payload { .. }
    ));
    assert!(matches!(
        broken(&|p| p.certificate.payload.push('=')),
        VerifyError::Payload { .. }
    ));
    assert!(matches!(
        broken(&|p| p.voters.0[0].truncate(1)),
        VerifyError::Voters { .. }
    ));
    assert!(matches!(
        broken(&|p| p.voters.0.clear()),
        VerifyError::Voters { .. }
    ));
    assert!(matches!(
        broken(&|p| p.certificate.signatures.truncate(1)),
        VerifyError::Quorum {
            signed: 1,
            voters: 3,
            needed: 2
        }
    ));
    assert!(matches!(
        broken(&|p| p.certificate.signatures.push(p.certificate.signatures[0].clone())),
        VerifyError::Signature { .. }
    ));
    assert!(matches!(
        broken(&|p| p.certificate.signatures[0].signature = base64url(&[0; 64])),
        VerifyError::Signature { place: 0, .. }
    ));
    assert!(matches!(
        broken(&|p| p.certificate.signatures[1].signature.truncate(9)),
        VerifyError::Signature { place: 1, .. }
    ));
    // A different `typ` or `alg` is refused, even with a matching signature.
    let other =
        |header: &str| broken(&|p| p.certificate.signatures[0].protected = base64url(header.as_bytes()));
    let key = public(&node_key(1));
    assert!(matches!(
        other(&protected(&key, "gridseal-seal+jwt")),
        VerifyError::Signature { place: 0, .. }
    ));
    let none = protected(&key, "gridseal-block+jws").replace("EdDSA", "none");
    assert!(matches!(other(&none), VerifyError::Signature { place: 0, .. }));
}

#[test]
fn only_keys_on_the_verifiers_list_count() {
    let good = proof(&[1, 2, 3], false);
    let mut strangers = trusted();
    strangers[2].1 = public(&key(200));
    assert_eq!(verify(&good, &strangers), Err(VerifyError::Untrusted { node: 3 }));
    assert_eq!(
        verify(&good, &trusted()[..2]),
        Err(VerifyError::Untrusted { node: 3 })
    );
    // The trusted list must equal the block's voters. Otherwise any extra key on it could certify blocks
    // alone.
    let mut more = trusted();
    more.push((9, public(&key(200))));
    let listed = VerifyError::Listed {
        index: good.header.index,
        voters: [1, 2, 3].into(),
        listed: [9].into(),
    };
    assert_eq!(verify(&good, &more), Err(listed));
    // Order and duplicates in the trusted list don't matter.
    let mut mixed = trusted();
    mixed.reverse();
    mixed.push(mixed[0]);
    assert!(verify(&good, &mixed).is_ok());
}

/// A well-formed, signed proof whose header declares the given voters.
fn made_up(voters: Vec<Vec<Voter>>, signers: &[NodeId]) -> Proof {
    crate::common::made_up(proof(&[1, 2, 3], false), voters, signers)
}

#[test]
fn one_node_cannot_certify_a_block_by_inventing_voters() {
    let voter = |node: NodeId| Voter {
        node,
        key: Some(public(&node_key(node))),
    };
    let all = || vec![voter(1), voter(2), voter(3)];
    assert!(
        verify(&made_up(vec![all()], &[1, 2]), &trusted()).is_ok(),
        "it is well made"
    );
    for alone in [
        vec![vec![voter(1)]],
        vec![vec![voter(1), voter(1)]],
        vec![vec![voter(1)], vec![voter(1)]],
        vec![vec![voter(1), voter(1), voter(2), voter(3)]],
    ] {
        let broken = verify(&made_up(alone, &[1]), &trusted()).expect_err("one signs");
        assert!(matches!(broken, VerifyError::Listed { .. }), "{broken}");
    }
    // In a joint configuration, one set must equal the trusted list, and that set's quorum is always
    // required.
    let joint = |signers| verify(&made_up(vec![vec![voter(1)], all()], signers), &trusted());
    assert!(matches!(
        joint(&[1]),
        Err(VerifyError::Quorum {
            signed: 1,
            voters: 3,
            needed: 2
        })
    ));
    assert!(joint(&[1, 2]).is_ok());
}

#[test]
fn a_voter_counts_only_with_the_key_that_it_has_in_the_list() {
    let voter = |node, key_of| Voter {
        node,
        key: Some(public(&node_key(key_of))),
    };
    let all = || vec![voter(1, 1), voter(2, 2), voter(3, 3)];
    let refused = |voters, signers: &[NodeId]| {
        let broken = verify(&made_up(voters, signers), &trusted()).expect_err("no quorum of the list");
        assert!(matches!(broken, VerifyError::Quorum { .. }), "{broken}");
    };
    // A forger lists the trusted node ids with its own keys in the second configuration.
    refused(vec![all(), vec![voter(1, 7), voter(2, 8)]], &[7, 8]);
    // One node can't sign twice, even with different keys.
    let twice = verify(
        &made_up(vec![all(), vec![voter(1, 1), voter(2, 8)]], &[1, 2, 8]),
        &trusted(),
    );
    assert!(
        matches!(twice, Err(VerifyError::Signature { place: 2, .. })),
        "{twice:?}"
    );
    // One voter is repeated several times without a key.
    let mut again = all();
    again.extend([Voter { node: 1, key: None }; 5]);
    refused(vec![again], &[1]);
}

#[test]
fn a_forged_quorum_of_other_keys_does_not_pass() {
    // A forger who invents voters must also change the header's `voters`, which then doesn't match the
    // trusted keys.
    use ed25519_dalek::Signer;
    let mut forged = proof(&[1, 2], false);
    let keys: Vec<_> = (0..3u8).map(|i| key(210 + i)).collect();
    for (voter, key) in forged.voters.0[0].iter_mut().zip(&keys) {
        voter.key = Some(public(key));
    }
    forged.header.voters = forged.voters.digest();
    let payload = forged.header.to_json();
    forged.certificate.payload = base64url(payload.as_bytes());
    forged.certificate.signatures = keys
        .iter()
        .map(|key| ledger::query::certificate::JwsSignature {
            protected: base64url(protected(&public(key), "gridseal-block+jws").as_bytes()),
            signature: base64url(
                &key.sign(signing_input(&public(key), payload.as_bytes()).as_bytes())
                    .to_bytes(),
            ),
        })
        .collect();
    let their_list: Vec<_> = (1..).zip(keys.iter().map(public)).collect();
    assert!(verify(&forged, &their_list).is_ok(), "it is well made");
    assert_eq!(
        verify(&forged, &trusted()),
        Err(VerifyError::Untrusted { node: 1 })
    );
}

#[test]
fn headers_are_canonical_json() {
    let proof = proof(&[1], false);
    let text = proof.header.to_json();
    let value: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    // serde_json sorts members and writes no white space: for strings without escapes and small integers that
    // is RFC 8785.
    assert_eq!(serde_json::to_string(&value).expect("JSON"), text);
    assert_eq!(
        serde_json::from_str::<ledger::log::block::Header>(&text).expect("a header"),
        proof.header
    );
}

#[test]
fn revoked_keys_no_longer_sign() {
    let mut cluster = Cluster::newest();
    for line in ["settle pv 1 70", "seal pv 1"] {
        cluster.act(script::parse(line).expect("an action"));
    }
    let header = cluster.ledger.head().expect("a block").header.clone();
    cluster.act(ledger::Action::RevokeNode { node: 2 });
    let attestations = [1, 2, 3]
        .map(|node| attestation(node, &node_key(node), &header))
        .into();
    let applied = cluster.apply(Body::Attestations { attestations });
    let results: Vec<_> = applied
        .attestations
        .iter()
        .map(|a| a.result.as_ref().map_err(|r| r.code()).err())
        .collect();
    assert_eq!(results, [None, Some("key_revoked"), None]);
    assert_eq!(applied.certified, [header.index]);
    // A removed node's key can't be registered for another node.
    let taken = ledger::Action::RegisterNode {
        node: 8,
        key: public(&node_key(2)),
        peer: None,
    };
    assert_eq!(cluster.act(taken).refusal().map(|r| r.code()), Some("key_taken"));
    // After a rotation, the new key signs later blocks, and earlier blocks keep the old key.
    let new = key(140);
    let rotate = ledger::Action::RegisterNode {
        node: 3,
        key: public(&new),
        peer: None,
    };
    assert_eq!(cluster.act(rotate).refusal(), None);
    for line in ["settle pv 2 70", "seal pv 2"] {
        cluster.act(script::parse(line).expect("an action"));
    }
    let header = cluster.ledger.head().expect("a block").header.clone();
    let attestations = vec![
        attestation(3, &node_key(3), &header),
        attestation(3, &new, &header),
    ];
    let applied = cluster.apply(Body::Attestations { attestations });
    let results: Vec<_> = applied
        .attestations
        .iter()
        .map(|a| a.result.as_ref().map_err(|r| r.code()).err())
        .collect();
    assert_eq!(results, [Some("bad_signature"), None]);
}

/// RFC 8037, appendix A: the key, its thumbprint, and the signature of A.4.
#[test]
fn the_examples_of_rfc_8037() {
    let x = base64url_decode("11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo").expect("base64url");
    let key = PublicKey(x.try_into().expect("32 bytes"));
    assert_eq!(thumbprint(&key), "kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k");
    let input = "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc";
    assert_eq!(
        base64url(br#"{"alg":"EdDSA"}"#),
        input.split('.').next().expect("two parts")
    );
    assert_eq!(
        base64url(b"Example of Ed25519 signing"),
        input.split('.').nth(1).expect("two parts")
    );
    let signature = base64url_decode(
        "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg",
    );
    let mut signature = Signature(signature.expect("base64url").try_into().expect("64 bytes"));
    assert!(key.verify(input.as_bytes(), &signature));
    signature.0[0] ^= 1;
    assert!(!key.verify(input.as_bytes(), &signature));
}

#[test]
fn only_canonical_base64url_is_accepted() {
    // RFC 4648 §10, without padding.
    for (bytes, text) in [
        ("", ""),
        ("f", "Zg"),
        ("fo", "Zm8"),
        ("foo", "Zm9v"),
        ("foob", "Zm9vYg"),
        ("fooba", "Zm9vYmE"),
        ("foobar", "Zm9vYmFy"),
    ] {
        assert_eq!(base64url(bytes.as_bytes()), text);
        assert_eq!(base64url_decode(text).as_deref(), Some(bytes.as_bytes()));
    }
    assert_eq!(base64url(&[0xfb, 0xff]), "-_8");
    for wrong in ["Zh", "Zm9=", "Zm9v=", "Z", "Zm9vY", "Zm 9", "+_8", "Zm9"] {
        assert_eq!(base64url_decode(wrong), None, "{wrong}");
    }
}

#[test]
fn small_order_keys_verify_nothing() {
    // The identity as key and as R makes the plain equation hold for any message; strict verification refuses
    // it.
    let mut identity = [0; 32];
    identity[0] = 1;
    let mut signature = [0; 64];
    signature[0] = 1;
    assert!(!PublicKey(identity).verify(b"anything", &Signature(signature)));
}
