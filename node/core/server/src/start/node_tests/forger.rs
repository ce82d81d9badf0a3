//! Dishonest peers in a cluster that began under rules without checkpoints.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use ledger::Action;
use ledger::state::rules_version::NEWEST;
use phrases::{Says as _, phrase};
use raft::FileDisk;

use super::three_nodes::{Three, act, key, on_local_set, reached, stop, upsert, within};
use crate::fault_injection::byzantine::{ByzantineConfig, Misbehaviour};
use crate::gateway::peer_protocol::{self, Request};
use crate::gateway::sign_envelope;
use crate::start::{Home, Node};

/// The last rules without checkpoints.
const OLD_RULES: u32 = ledger::checkpoint::RULES - 1;

/// Such a checkpoint would raise every node's alarm.
#[tokio::test]
async fn no_peer_gets_a_checkpoint_logged_under_old_rules() {
    on_local_set(async {
        let three = Three::new("").under(OLD_RULES);
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        act(&nodes[0], upsert("pv", None, None)).await;

        for (asker, peer) in nodes.iter().zip([2, 1]) {
            let request = peer_protocol::encode(&Request::Checkpoint(0));
            let answer = asker
                .gateway()
                .replica()
                .call(peer, request, Duration::from_secs(30));
            answer.await.expect("an answer");
        }

        for node in &nodes {
            act(node, upsert("roof", None, None)).await;
            assert_eq!(node.backend().health().status().alarms, Vec::<String>::new());
        }
        stop(nodes).await;
    })
    .await;
}

/// Simulated nodes don't have that file. The scenario `missed-adoption` shows a node without it.
#[tokio::test]
async fn the_certified_only_file_makes_a_node_under_old_rules_refuse_an_uncertified_snapshot() {
    on_local_set(async {
        let three = Three::new("").under(OLD_RULES);
        let forges = ByzantineConfig {
            from: 0,
            what: Misbehaviour::NoCertificate,
        };
        let forger = three.start(1, Some(forges)).await;
        let (honest, lagging) = (three.start(2, None).await, three.start(3, None).await);
        let not_after = act(&lagging, upsert("pv", None, None)).await.now.plus(600_000);
        stop([lagging]).await;

        let rules = |node: &Node| node.gateway().ledger().read().rules();
        let known = (1..=3u8).map(|id| {
            (
                id,
                Action::KnowRules {
                    node: u64::from(id),
                    rules: NEWEST,
                },
            )
        });
        for (signer, action) in known.chain([(101, Action::AdoptRules { rules: NEWEST })]) {
            let envelope = sign_envelope(&key(signer), three.genesis.cluster(), [7; 16], not_after, action);
            within("the adoption", forger.gateway().submit_envelope(envelope))
                .await
                .expect("an answer");
        }
        reached("the newest rules", || {
            rules(&forger) == NEWEST && rules(&honest) == NEWEST
        })
        .await;
        for node in [&forger, &honest] {
            let replica = node.gateway().replica();
            let index = replica
                .trigger_snapshot(Duration::from_secs(60))
                .await
                .expect("a snapshot");
            within("a purge", replica.purge(index.expect("an index")))
                .await
                .expect("purged");
            reached("the purge", || replica.status().purged >= index).await;
        }
        stop([honest]).await;

        let directory = tempfile::tempdir().expect("a directory");
        fs::write(directory.path().join("certified-only"), "").expect("written");
        let home = Home {
            directory: Some(Arc::new(FileDisk::new(directory.path()))),
            ..Home::default()
        };
        let lagging = three.start_at(home, 3, None).await;
        let notice = phrase!("refused a snapshot from node 1: it has no certificate");
        let has_notice = || {
            lagging
                .backend()
                .health()
                .notices()
                .iter()
                .any(|shown| shown.says(notice))
        };
        reached(notice, has_notice).await;
        assert_eq!(rules(&lagging), OLD_RULES);

        let honest = three.start(2, None).await;
        reached("the honest node's state", || rules(&lagging) == NEWEST).await;
        stop([forger, honest, lagging]).await;
    })
    .await;
}
