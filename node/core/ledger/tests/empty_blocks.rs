//! An empty block under new voters certifies the blocks that their predecessors left behind.

use crate::common::{Cluster, attestation, genesis, node_key, script};
use ledger::query::certificate::verify;
use ledger::{Action, AssetId, Body, Entry, Epoch, Ledger, Timestamp};
use loggen::Archiving;

/// Nodes 1 to 3 sign the newest block. Returns the blocks that this certifies.
fn sign(cluster: &mut Cluster) -> Vec<u64> {
    let header = &cluster.ledger.head().expect("a block").header;
    let attestations = (1..=3)
        .map(|node| attestation(node, &node_key(node), header))
        .collect();
    cluster.apply(Body::Attestations { attestations }).certified
}

fn remove(cluster: &mut Cluster, last: u64) {
    assert_eq!(cluster.act(Action::RevokeNode { node: last }).refusal(), None);
    cluster.index += 1;
    cluster
        .ledger
        .apply_membership(cluster.index, vec![(1..last).collect()]);
}

#[test]
fn an_empty_block_is_made_once_and_certifies_its_predecessor_under_all_rules() {
    for rules in 1..=ledger::state::rules_version::NEWEST {
        let mut cluster = Cluster::begun(genesis(5).with_rules(rules));
        let empty_block = |cluster: &mut Cluster| cluster.apply(Body::EmptyBlock {}).block;
        assert_eq!(empty_block(&mut cluster), None, "there is no block yet");
        for line in ["settle pv 1 70", "epoch 1"] {
            cluster.act(script::parse(line).expect("an action"));
        }
        let sealed = cluster.index;
        assert!(sign(&mut cluster).is_empty(), "four of five must sign");
        assert_eq!(empty_block(&mut cluster), None, "the voters are the same");

        remove(&mut cluster, 5);
        remove(&mut cluster, 4);
        let state = cluster.ledger.state();
        let header = empty_block(&mut cluster).expect("a block");
        assert_eq!((header.count, header.state), (0, state));
        assert_eq!(
            header.root.to_string(),
            "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
        );
        assert_eq!(empty_block(&mut cluster), None, "one is enough");
        assert_eq!(
            Ledger::restore(&cluster.ledger.snapshot())
                .expect("its own snapshot")
                .check_derived(),
            Ok(())
        );
        assert_eq!(sign(&mut cluster), [sealed, header.index]);

        let (asset, epoch) = (
            AssetId::try_from("pv").expect("an id"),
            Epoch::new(1).expect("an epoch"),
        );
        let proof = cluster.ledger.proof(&asset, epoch, None).expect("a seal");
        assert_eq!(
            verify(&proof, &genesis(3).nodes).map(|verdict| verdict.distance),
            Ok(1)
        );

        remove(&mut cluster, 3);
        assert_eq!(empty_block(&mut cluster), None, "everything is certified");
        let mut archiving = Archiving::default();
        archiving.ledger = cluster.ledger;
        assert!(archiving.evict());
        archiving.restart().expect("its own snapshot");
        assert_eq!(archiving.ledger.check_derived(), Ok(()));
        assert_eq!(archiving.ledger.head().expect("a block").header, header);
    }
}

#[test]
fn the_entry_has_a_version_at_which_older_builds_halt() {
    let (at, body) = (Timestamp::ZERO, Body::EmptyBlock {});
    assert_eq!(Entry { at, body }.encode(), [7, 0, 0, 0, 0, 0, 0, 0, 0, 7]);
}
