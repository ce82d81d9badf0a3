//! A checkpoint's digest covers the whole state, and only a majority of trusted voters certifies it.

use crate::common::{ADMIN, Cluster, attestation, genesis, key, node_key, public, script};
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::checkpoint::CertificateError::{NoMajority, Unendorsed};
use ledger::checkpoint::{Anchor, Certificate, CertificateError, Context, DigestCache};
use ledger::log::generation::Lineage;
use ledger::{Action, Body, Digest, Ledger, NodeId, Signature};
use loggen::Archiving;

fn digest(ledger: &Ledger) -> Option<Digest> {
    Some(ledger.checkpoint()?.digest(&[], &mut DigestCache::default()))
}

/// Two sealed epochs with a trade each, of which the first is corrected.
fn traded() -> Cluster {
    let mut cluster = Cluster::newest();
    let lines = "settle a 1 50, b 1 -50, a 2 70, b 2 -70;contract k a->b 20 price=7;epoch 1;epoch 2;settle a 1 5;epoch 1";
    for line in lines.split(';') {
        assert_eq!(
            cluster.act(script::parse(line).expect("an action")).refusal(),
            None,
            "{line}"
        );
        if let Some(header) = cluster.ledger.head().map(|block| block.header.clone()) {
            let attestations = (1..=2)
                .map(|node| attestation(node, &node_key(node), &header))
                .collect();
            cluster.apply(Body::Attestations { attestations });
        }
    }
    cluster
}

#[test]
fn the_digest_depends_on_neither_eviction_nor_restarts_nor_the_cache() {
    let (mut plain, mut archiving, mut cache) = (Ledger::new(), Archiving::default(), DigestCache::default());
    for (index, bytes) in &traded().log {
        plain.apply_raw(*index, bytes);
        archiving.apply(*index, bytes);
        while archiving.evict() {}
        archiving.restart().expect("its own snapshot");
        let cached = plain
            .checkpoint()
            .expect("nothing is archived")
            .digest(&[], &mut cache);
        assert_eq!(digest(&archiving.ledger), Some(cached), "entry {index}");
        assert_eq!(archiving.ledger.check_derived(), Ok(()), "entry {index}");
        let (restored, mut read) = Ledger::restore_unchecked(&plain.snapshot()).expect("its own snapshot");
        assert_eq!(
            restored.checkpoint().map(|state| state.digest(&[], &mut read)),
            Some(cached)
        );
    }
    assert_eq!((archiving.evicted, archiving.loaded), (3, 1));
}

#[test]
fn archiving_reuses_a_checkpoints_digest_only_for_an_unchanged_epoch() {
    let (mut ledger, mut cache, mut digests) = (Ledger::new(), DigestCache::default(), Vec::new());
    let epoch = ledger::Epoch::new(1).expect("an epoch");
    for (index, bytes) in &traded().log {
        ledger.apply_raw(*index, bytes);
        if let Some(archived) = ledger.resident_epoch(epoch) {
            let expected = archived.clone().scan().digest();
            // Several books are hashed together, where the processor can do that.
            let scanned = cache.clone().scan(vec![archived; 8]);
            let found = Vec::from_iter(scanned.iter().map(|archived| archived.digest()));
            assert_eq!(found, [expected; 8], "entry {index}");
            digests.push(expected);
        }
        ledger
            .checkpoint()
            .expect("nothing is archived")
            .digest(&[], &mut cache);
    }
    digests.dedup();
    assert_eq!(digests.len(), 4, "booked, sealed, late and corrected");
}

#[test]
fn a_changed_snapshot_byte_is_detected_unless_it_only_affects_file_names() {
    let mut archiving = Archiving::default();
    archiving.ledger = traded().ledger;
    assert!(archiving.evict());
    let (honest, expected) = (&archiving.ledger, digest(&archiving.ledger));
    let snapshot = honest.snapshot();
    // The last 32 bytes are the checksum.
    for place in 0..snapshot.len() - 32 {
        let mut bytes = snapshot.clone();
        bytes[place] ^= 1 << (place % 3);
        let Ok((forged, mut cache)) = Ledger::restore_unchecked(&bytes) else {
            continue;
        };
        let found = forged.checkpoint().map(|state| state.digest(&[], &mut cache));
        if found == expected && forged.check_derived().is_ok() {
            assert!(
                forged.snapshot() == snapshot || forged.snapshot_files().ne(honest.snapshot_files()),
                "byte {place}"
            );
        }
    }
}

fn anchor(founders: u64) -> Anchor {
    Anchor::new(genesis(founders), Lineage::default())
}

fn certificate(cluster: &Cluster, signers: &[NodeId]) -> Certificate {
    let message = Context::new(&cluster.ledger, [1; 32]).message(Digest::ZERO);
    let keys = signers.iter().map(|node| node_key(*node));
    let signatures = keys.map(|key| (public(&key), Signature(key.sign(&message.0).to_bytes())));
    Certificate::new(
        Digest::ZERO,
        signatures.collect(),
        cluster.ledger.links().endorsements,
    )
}

fn verify(anchor: &Anchor, cluster: &Cluster, signers: &[NodeId]) -> Result<(), CertificateError> {
    anchor.verify(
        &Context::new(&cluster.ledger, [1; 32]),
        &certificate(cluster, signers),
    )
}

fn act(cluster: &mut Cluster, signer: &SigningKey, action: Action) {
    let envelope = cluster.signed(signer, action);
    assert_eq!(cluster.submit(envelope).refusal(), None);
}

/// A cluster whose admin has promoted these nodes. They don't vote yet.
fn promoted(founders: u64, joiners: &[NodeId]) -> Cluster {
    let mut cluster = Cluster::begun(genesis(founders));
    for &node in joiners {
        let registration = Action::RegisterNode {
            node,
            key: public(&node_key(node)),
            peer: None,
        };
        act(&mut cluster, &key(ADMIN), registration);
        act(&mut cluster, &key(ADMIN), Action::PromoteNode { node });
    }
    cluster
}

fn set_voters(cluster: &mut Cluster, configs: &[&[NodeId]]) {
    let configs = configs.iter().map(|nodes| nodes.iter().copied().collect());
    cluster.index += 1;
    cluster.ledger.apply_membership(cluster.index, configs.collect());
}

/// Endorses the newest configuration of the voters.
fn endorse(cluster: &mut Cluster, signer: &SigningKey) {
    let voters = cluster.ledger.voters().0.last().expect("a configuration").clone();
    let admins = [public(&key(ADMIN))].into();
    act(cluster, signer, Action::Endorse { voters, admins });
}

/// A cluster whose voters have changed: the new ones join, and then the others leave one by one. Each set is
/// endorsed by its new voters, and by those of its founders that are `endorsers`.
fn changed(founders: u64, voters: &[NodeId], endorsers: &[NodeId]) -> Cluster {
    let joiners = Vec::from_iter(voters.iter().copied().filter(|node| *node > founders));
    let mut cluster = promoted(founders, &joiners);
    let mut current = Vec::from_iter((1..=founders).chain(joiners));
    loop {
        set_voters(&mut cluster, &[&current]);
        for &node in &current {
            if node > founders || endorsers.contains(&node) {
                endorse(&mut cluster, &node_key(node));
            }
        }

        let Some(leaver) = current.iter().rposition(|node| !voters.contains(node)) else {
            return cluster;
        };
        let node = current.remove(leaver);
        act(&mut cluster, &key(ADMIN), Action::RevokeNode { node });
    }
}

#[test]
fn a_majority_of_each_endorsed_configuration_certifies() {
    let five = Cluster::begun(genesis(5));
    assert_eq!(verify(&anchor(5), &five, &[1, 3, 5]), Ok(()));
    assert_eq!(verify(&anchor(5), &five, &[1, 3, 6]), Err(NoMajority));
    assert_eq!(
        verify(&anchor(3), &changed(3, &[1, 4, 5], &[1]), &[1, 4, 5]),
        Err(Unendorsed)
    );

    let mut growing = promoted(3, &[4, 5]);
    set_voters(&mut growing, &[&[1, 2, 3], &[1, 2, 3, 4, 5]]);
    for node in [1, 2] {
        endorse(&mut growing, &node_key(node));
    }
    assert_eq!(verify(&anchor(3), &growing, &[3, 4, 5]), Err(NoMajority));
    assert_eq!(verify(&anchor(3), &growing, &[2, 3, 4]), Ok(()));

    set_voters(&mut growing, &[&[1, 2, 3, 4, 5]]);
    assert_eq!(verify(&anchor(3), &growing, &[3, 4, 5]), Ok(()));
}

#[test]
fn revoked_keys_and_a_former_sole_voter_neither_certify_nor_endorse() {
    for (founders, voters, former, error) in [
        (3, [3, 4, 5], &[1, 2][..], NoMajority),
        (1, [1, 4, 5], &[1], Unendorsed),
    ] {
        let honest = changed(founders, &voters, &[1, 2, 3]);
        let informed = anchor(founders).knowing(&honest.ledger);
        assert_eq!(verify(&informed, &honest, &[4, 5]), Ok(()));
        assert_eq!(
            verify(&informed, &Cluster::begun(genesis(founders)), former),
            Err(error)
        );

        // The former voters' history convinces only a node that doesn't know the honest one.
        let forged = changed(founders, &[7, 8], former);
        assert_eq!(verify(&anchor(founders), &forged, &[7, 8]), Ok(()));
        assert_eq!(verify(&informed, &forged, &[7, 8]), Err(Unendorsed));
    }
}

#[test]
fn whatever_a_growing_cluster_can_certify_is_accepted_by_a_node_at_any_earlier_state() {
    let mut cluster = promoted(1, &[2, 3, 4]);
    let mut sleepers = vec![anchor(1)];
    let steps = [
        (1, node_key(1), Ok(())),
        (2, node_key(1), Ok(())),
        (3, node_key(1), Ok(())),
        (4, node_key(1), Err(Unendorsed)),
        (4, node_key(2), Ok(())),
        (1, node_key(1), Err(Unendorsed)),
        (1, key(ADMIN), Ok(())),
    ];
    for (count, endorser, expected) in steps {
        for node in count + 1..=4 {
            if cluster.ledger.voters().contains(node) {
                act(&mut cluster, &key(ADMIN), Action::RevokeNode { node });
            }
        }
        let nodes = Vec::from_iter(1..=count);
        set_voters(&mut cluster, &[&nodes]);
        endorse(&mut cluster, &endorser);

        sleepers.push(anchor(1).knowing(&cluster.ledger));
        for sleeper in &sleepers {
            assert_eq!(verify(sleeper, &cluster, &nodes), expected, "{count} voters");
        }
    }
}

#[test]
fn a_certificate_holds_only_unchanged_and_at_its_position() {
    let cluster = Cluster::newest();
    let holds = |bytes: &[u8], position| match Certificate::split(bytes) {
        Ok((Some(certificate), [])) => anchor(3)
            .verify(&Context::new(&cluster.ledger, position), &certificate)
            .is_ok(),
        _ => false,
    };
    let bytes = certificate(&cluster, &[1, 2]).to_prefix();
    assert!(holds(&bytes, [1; 32]) && !holds(&bytes, [2; 32]));
    for place in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[place] ^= 1 << (place % 8);
        assert!(
            !holds(&changed, [1; 32]) && !holds(&bytes[..place], [1; 32]),
            "byte {place}"
        );
    }
}
