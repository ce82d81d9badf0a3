//! Recoveries start generations, and proofs from different histories conflict.

use crate::common::{ADMIN, Cluster, GATEWAY, attestation, genesis, key, node_key, public, script};
use ed25519_dalek::Signer as _;
use ledger::log::generation::{INDEX_GAP, Lineage, Member, Recovery};
use ledger::query::certificate::{Proof, verify};
use ledger::query::consistency::{Conflict, History, Subject};
use ledger::{AssetId, Body, Digest, Epoch, Ledger, NodeId, Refusal, Signature};

fn roof() -> AssetId {
    AssetId::try_from("roof").expect("a name")
}

/// Books and seals a value, and has these nodes certify it.
fn seal(cluster: &mut Cluster, epoch: u64, wh: u64, signers: &[NodeId]) -> (Proof, Lineage) {
    for line in [format!("settle roof {epoch} {wh}"), format!("seal roof {epoch}")] {
        let outcome = cluster.act(script::parse(&line).expect("an action"));
        assert_eq!(outcome.refusal(), None, "{line}");
    }
    let header = cluster.ledger.head().expect("a block").header.clone();
    let sign = |node: &NodeId| attestation(*node, &node_key(*node), &header);
    let attestations = signers.iter().map(sign).collect();
    cluster.apply(Body::Attestations { attestations });
    let epoch = Epoch::new(epoch).expect("small");
    let proof = cluster.ledger.proof(&roof(), epoch, None).expect("it is sealed");
    let opening = cluster.ledger.generation_proof(header.index);
    assert!(opening.as_ref().is_none_or(|opening| opening.opens(&header)));
    (proof, opening.map(|opening| opening.lineage).unwrap_or_default())
}

fn copy(cluster: &Cluster) -> Cluster {
    Cluster {
        ledger: Ledger::restore(&cluster.ledger.snapshot()).expect("a snapshot"),
        booked: Vec::new(),
        log: Vec::new(),
        ..*cluster
    }
}

fn recovery(cluster: &Cluster, salt: u8, nodes: &[NodeId], by: u8) -> Recovery {
    let member = |node: &NodeId| Member {
        node: *node,
        key: public(&node_key(*node)),
        peer: format!("n{node}:4000"),
    };
    let ledger = &cluster.ledger;
    let mut recovery = Recovery {
        cluster: ledger.cluster(),
        parent: ledger.lineage().id(),
        salt: Digest([salt; 32]),
        cut: cluster.index,
        block: ledger.head().map_or(0, |block| block.header.index),
        head: ledger.head().map_or(Digest::ZERO, |block| block.digest),
        state: ledger.state(),
        members: nodes.iter().map(member).collect(),
        admin: public(&key(by)),
        signature: Signature([0; 64]),
    };
    recovery.signature = Signature(key(by).sign(&recovery.digest().0).to_bytes());
    recovery
}

pub fn recovered(backup: &Cluster, salt: u8, nodes: &[NodeId]) -> Cluster {
    let mut cluster = copy(backup);
    let recovery = recovery(&cluster, salt, nodes, ADMIN);
    cluster.ledger.recover(&recovery).expect("it fits");
    cluster.index += INDEX_GAP;
    // The nodes of a new generation start from a snapshot.
    copy(&cluster)
}

fn conflicts(proofs: &[&(Proof, Lineage)]) -> Vec<Conflict> {
    let mut history = History::default();
    for (proof, lineage) in proofs {
        let verdict = verify(proof, &genesis(3).nodes).expect("each holds alone");
        history.add(proof, &verdict, lineage);
    }
    history.conflicts()
}

#[test]
fn a_rollback_is_a_contradiction_that_names_who_signed_both() {
    let mut cluster = Cluster::newest();
    let before = seal(&mut cluster, 1, 7, &[1, 2]);
    let mut restored = copy(&cluster);
    let mut other_epoch = copy(&cluster);
    let first = seal(&mut cluster, 2, 2000, &[1, 2]);
    let second = seal(&mut restored, 2, 500, &[2, 3]);
    assert_eq!(conflicts(&[&before, &first, &first]), []);
    let contradiction = |subject| Conflict::Contradiction {
        proofs: [1, 2],
        subject,
        signers: [2].into(),
    };
    let seal_2 = Subject::Seal(roof(), Epoch::new(2).expect("small"), 0);
    assert_eq!(conflicts(&[&before, &first, &second]), [contradiction(seal_2)]);
    // Different seals can't share a block either.
    let third = seal(&mut other_epoch, 3, 1, &[2, 3]);
    let block = Subject::Block(first.0.header.index);
    assert_eq!(conflicts(&[&before, &first, &third]), [contradiction(block)]);
}

#[test]
fn a_recovery_keeps_what_is_before_its_cut_and_abandons_the_rest() {
    let mut cluster = Cluster::newest();
    let kept = seal(&mut cluster, 1, 7, &[1, 2]);
    let (last_kept, mut next) = (kept.0.header.index, recovered(&cluster, 1, &[1, 2, 3]));
    let lost = seal(&mut cluster, 2, 2000, &[1, 2]);
    let new = seal(&mut next, 2, 500, &[1, 2]);
    assert_eq!((new.1.number(), lost.1.number()), (1, 0));
    assert_eq!(
        next.ledger.proof(&roof(), kept.0.seal.epoch, None).as_ref(),
        Some(&kept.0)
    );
    assert_eq!(conflicts(&[&kept, &new]), []);
    let abandoned = |proof, later| {
        [Conflict::Abandoned {
            proof,
            later,
            last_kept,
        }]
    };
    assert_eq!(conflicts(&[&lost, &kept, &new]), abandoned(0, 2));

    let mut third = recovered(&next, 2, &[1, 2, 3]);
    let newest = seal(&mut third, 3, 1, &[2, 3]);
    assert_eq!(conflicts(&[&kept, &new, &newest]), []);
    assert_eq!(conflicts(&[&newest, &lost]), abandoned(1, 0));
    assert_eq!(
        third.ledger.generation_proof(new.0.header.index),
        next.ledger.generation_proof(new.0.header.index)
    );
}

#[test]
fn two_recoveries_of_one_backup_contradict_each_other() {
    let backup = Cluster::newest();
    let one = seal(&mut recovered(&backup, 1, &[1, 2, 3]), 1, 7, &[1, 2]);
    let other = seal(&mut recovered(&backup, 2, &[1, 2, 3]), 5, 7, &[1, 2]);
    let expected = Conflict::Contradiction {
        proofs: [0, 1],
        subject: Subject::Recovery(0),
        signers: [1, 2].into(),
    };
    assert_eq!(conflicts(&[&one, &other]), [expected]);
}

#[test]
fn a_recovery_from_one_branch_of_a_fork_contradicts_the_last_block_of_the_other() {
    let (mut one, mut other) = (Cluster::newest(), Cluster::newest());
    let kept = seal(&mut one, 1, 2000, &[1, 2]);
    let dropped = seal(&mut other, 1, 500, &[1, 2]);
    let new = seal(&mut recovered(&one, 1, &[1, 2, 3]), 2, 7, &[1, 2]);
    assert_eq!(conflicts(&[&kept, &new]), []);
    let found = conflicts(&[&dropped, &new]);
    assert!(
        matches!(
            found[..],
            [Conflict::Contradiction {
                subject: Subject::Block(_),
                ..
            }]
        ),
        "{found:?}"
    );
}

#[test]
fn a_proof_cannot_claim_another_generation() {
    let mut cluster = recovered(&Cluster::newest(), 1, &[1, 2, 3]);
    let (proof, _) = seal(&mut cluster, 1, 7, &[1, 2]);
    let mut opening = cluster
        .ledger
        .generation_proof(proof.header.index)
        .expect("generation 1");
    opening.lineage.0[0].block += 1;
    assert!(!opening.opens(&proof.header));
}

#[test]
fn a_recovery_replaces_the_members_and_revokes_the_keys_of_the_others() {
    let cluster = recovered(&Cluster::newest(), 1, &[1, 4]);
    let members = cluster.ledger.members();
    assert_eq!(
        (&members.voters, &members.removed),
        (&[1, 4].into(), &[2, 3].into())
    );
    assert_eq!(members.joined, [(4, "n4:4000".to_owned())].into());
    assert!(cluster.ledger.voters().certified_by(&[1, 4].into()));
    let back = recovery(&cluster, 2, &[1, 2], ADMIN);
    assert_eq!(copy(&cluster).ledger.recover(&back), Err(Refusal::KeyTaken {}));
}

#[test]
fn a_recovery_applies_only_if_an_admin_signed_it_for_this_exact_state() {
    let mut cluster = Cluster::newest();
    let by_gateway = recovery(&cluster, 1, &[1], GATEWAY);
    assert_eq!(cluster.ledger.recover(&by_gateway), Err(Refusal::NotAdmin {}));
    let stale = recovery(&cluster, 1, &[1], ADMIN);
    let altered = Recovery {
        members: Vec::new(),
        ..stale.clone()
    };
    assert_eq!(cluster.ledger.recover(&altered), Err(Refusal::NotAdmin {}));
    seal(&mut cluster, 1, 7, &[1, 2]);
    assert_eq!(cluster.ledger.recover(&stale), Err(Refusal::BadSignature {}));
    assert_eq!(cluster.ledger.lineage().number(), 0);
}
