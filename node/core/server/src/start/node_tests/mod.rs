//! Whole nodes: signing, behaviour without a leader or a known time, and node failures.

mod admission;
mod batches;
mod billing_runs;
mod entry_versions;
mod forger;
mod members;
mod merging;
mod mock_leader;
mod reads;
mod seal_waves;
mod storage_check;
mod three_nodes;
mod time;

use ledger::log::envelope::LIFETIME_MS;
use ledger::{Action, Outcome, Refusal, Timestamp};
use phrases::{Says as _, phrase};

use self::three_nodes::{
    Held, Three, act, asked, certified, edge, epoch, has_begun, key, on_local_set, reached, sample_actions,
    settle, stop, upsert, within,
};
use crate::backend::{Archives as _, Control as _, Reads as _, Signing as _};
use crate::fault_injection::byzantine::{self, ByzantineConfig, Misbehaviour};
use crate::gateway::{RequestError, sign_envelope};
use crate::runtime::admin_command::{AdminCommand, AdminError, AdminTask};
use crate::start::Node;

/// Waits until the node's readiness probe succeeds.
async fn wait_for_readyz(node: &Node) {
    let edge = edge(node);
    within("readiness", async {
        while asked(&edge, "/readyz").await.0 != 200 {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn three_nodes_certify_what_their_actors_recomputed() {
    on_local_set(async {
        let three = Three::new("");
        let nodes = [
            three.start(1, None).await,
            three.start(2, None).await,
            three.start(3, None).await,
        ];
        for (action, node) in sample_actions(7).into_iter().zip(nodes.iter().cycle()) {
            let receipt = act(node, action).await;
            assert!(receipt.now >= three.genesis.created, "{:?}", receipt.now);
        }
        let chains = [
            certified(&nodes[0], 2).await,
            certified(&nodes[1], 2).await,
            certified(&nodes[2], 2).await,
        ];
        let digests =
            |chain: &[(ledger::Digest, usize)]| chain.iter().map(|block| block.0).collect::<Vec<_>>();
        assert_eq!(digests(&chains[0]), digests(&chains[1]));
        assert_eq!(digests(&chains[0]), digests(&chains[2]));
        for node in nodes {
            assert!(
                !node.gateway().alarms().raised(),
                "{:?}",
                node.gateway().alarms().list()
            );
            within("a shutdown", node.shutdown()).await.expect("no fault");
        }
    })
    .await;
}

#[tokio::test]
async fn a_founder_reports_the_rules_of_its_genesis_before_applying_it() {
    on_local_set(async {
        // These are neither the rules of an empty ledger nor the newest, so only the genesis can have told.
        let three = Three::new("").under(5);
        let alone = three.start(1, None).await;

        let (_, status) = asked(&edge(&alone), "/api/cluster/status").await;
        assert!(!alone.backend().glance().begun);
        assert!(status.contains(r#""in_force":5"#), "{status}");
        stop([alone]).await;
    })
    .await;
}

/// Sealing a large epoch locks the ledger for seconds.
#[tokio::test]
async fn health_status_and_metrics_respond_while_the_ledger_is_locked() {
    on_local_set(async {
        let three = Three::new("");
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        for action in sample_actions(7) {
            act(&nodes[0], action).await;
        }
        wait_for_readyz(&nodes[0]).await;
        let edge = edge(&nodes[0]);
        let before = asked(&edge, "/metrics").await.1;
        let ledger = nodes[0].gateway().ledger();
        let held = Held::new(ledger);
        for (path, status) in [
            ("/healthz", 200),
            ("/readyz", 200),
            ("/api/cluster/status", 200),
            ("/metrics", 200),
            ("/", 200),
            ("/api/nothing", 404),
            ("/api/cluster/status?x=1", 422),
        ] {
            let (got, body) = asked(&edge, path).await;
            assert_eq!(got, status, "{path}: {body}");
            assert!(held.is_held(), "{path} waited for the ledger");
        }
        let blocks = |metrics: &str| {
            let of =
                |line: &&str| line.starts_with("gridseal_blocks ") || line.starts_with("gridseal_seals ");
            metrics.lines().filter(of).map(str::to_owned).collect::<Vec<_>>()
        };
        assert_eq!(blocks(&asked(&edge, "/metrics").await.1), blocks(&before));
        assert_eq!(blocks(&before).len(), 2);
        drop(held);
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn a_node_without_a_majority_reports_that_and_names_no_leader() {
    on_local_set(async {
        let three = Three::new("");
        for leads in [true, false] {
            let mut nodes = Vec::new();
            for id in 1..=3 {
                nodes.push(three.start(id, None).await);
            }
            act(&nodes[0], upsert("pv", None, None)).await;
            // Any node may be the one that is left to serve the asset.
            for node in &nodes {
                within("a barrier", node.gateway().barrier())
                    .await
                    .expect("a leader");
            }
            let is_left = |node: &Node| {
                let status = node.backend().health().status();
                (status.leader == Some(status.node)) == leads
            };
            reached("a leader that all know", || {
                nodes.iter().filter(|node| is_left(node)).count() == 2 - usize::from(leads)
            })
            .await;
            let left = nodes.remove(nodes.iter().position(is_left).expect("there is one"));
            for node in nodes {
                // A disk fault stops the node at once, without a leadership transfer.
                node.gateway()
                    .replica()
                    .disk_failed(&std::io::Error::other("gone"));
                within("an end", node.shutdown()).await.expect_err("the disk");
            }
            let is_alone = || left.backend().health().status().silent_for.is_some();
            reached("silence", is_alone).await;
            let (status, ready) = asked(&edge(&left), "/readyz").await;
            assert_eq!(status, 503);
            for part in [
                phrase!("no majority of the nodes 1, 2, 3"),
                "?consistency=local",
                phrase!("start the nodes"),
            ] {
                assert!(ready.says(part), "{ready}");
            }
            assert!(
                !ready.contains("recover"),
                "the others may have a leader: {ready}"
            );
            let (_, status) = asked(&edge(&left), "/api/cluster/status").await;
            assert!(
                status.contains(r#""leader":null"#) && status.contains(r#""majority":false"#),
                "{status}"
            );
            let (_, metrics) = asked(&edge(&left), "/metrics").await;
            for line in ["leader 0", "is_leader 0", "majority 0", "ready 0"] {
                assert!(
                    metrics.contains(&format!("\ngridseal_{line}\n")),
                    "{line}: {metrics}"
                );
            }
            let (status, asset) = asked(&edge(&left), "/api/asset/get?assetId=pv&consistency=local").await;
            assert_eq!(status, 200, "{asset}");

            let id = u8::try_from(left.backend().health().status().node).expect("small");
            let back = three.start(id % 3 + 1, None).await;
            reached("a majority", || !is_alone()).await;
            reached("a leader", || left.backend().health().status().leader.is_some()).await;
            // Readiness follows a moment later, once the node has heard from that leader and caught up.
            wait_for_readyz(&left).await;
            stop([left, back]).await;
        }
    })
    .await;
}

#[tokio::test]
async fn a_node_listens_on_its_bind_addresses_and_not_on_its_advertised_ones() {
    on_local_set(async {
        // These lines are appended to the cluster file, so they belong to the table of node 3.
        let three = Three::new("bind_api = \"127.0.0.1:2003\"\nbind_peer = \"127.0.0.1:3003\"\n");
        let node = three.start(3, None).await;
        assert_eq!(node.api_addr(), "127.0.0.1:2003");
        assert_eq!(node.gateway().replica().listen_addr(), "127.0.0.1:3003");
        stop([node]).await;
    })
    .await;
}

/// Found by a simulated run: such a reader kept a whole thread busy until its timeout.
#[tokio::test]
async fn a_read_fails_at_once_if_the_replica_has_stopped() {
    on_local_set(async {
        let three = Three::new("");
        let node = three.start(1, None).await;
        node.gateway().replica().shutdown().await.expect("no fault");
        let read = within("an answer", node.gateway().barrier()).await;
        assert_eq!(read, Err(RequestError::Stopping));
    })
    .await;
}

#[tokio::test]
async fn a_node_without_the_genesis_does_not_refuse_a_valid_envelope() {
    on_local_set(async {
        let three = Three::new("");
        let (one, two) = (three.start(1, None).await, three.start(2, None).await);
        let now = act(&one, upsert("pv", None, None)).await.now;
        three.hide(3);
        let three_of_three = three.start(3, None).await;
        let fresh = three_of_three.gateway();
        assert_eq!(fresh.ledger().read().genesis(), None, "it has heard of nothing");
        let (cluster, not_after) = (three.genesis.cluster(), now.plus(LIFETIME_MS / 2));
        let envelope = sign_envelope(&key(100), cluster, [7; 16], not_after, upsert("home", None, None));
        let submitted = within("an answer", fresh.submit_envelope(envelope));
        // `join!` polls the submission first, so the node checks the envelope before it receives any log
        // entry.
        let (done, ()) = futures::join!(submitted, async { three.show(3) });
        assert_eq!(done.expect("an answer").outcome.refusal(), None);
        // An envelope with a bad signature is refused locally, without the leader.
        let mut forged = sign_envelope(&key(100), cluster, [8; 16], not_after, upsert("x", None, None));
        forged.signature.0[3] ^= 1;
        let refused = within("a refusal", fresh.submit_envelope(forged))
            .await
            .expect("an answer");
        assert_eq!(refused.outcome.refusal(), Some(&Refusal::BadSignature {}));
        stop([one, two, three_of_three]).await;
    })
    .await;
}

/// An envelope signed before the node knows the ledger's time has expired when it arrives.
#[tokio::test]
async fn a_node_with_stale_time_signs_an_expired_envelope_again() {
    on_local_set(async {
        let three = Three::new("");
        let (one, two) = (three.start(1, None).await, three.start(2, None).await);
        act(&one, upsert("pv", None, None)).await;
        three.pass(&one, LIFETIME_MS + 60_000).await;
        // Node 3 starts with an empty log, so it doesn't know the ledger's time.
        let three_of_three = three.start(3, None).await;
        act(&three_of_three, settle("pv", 7, 5)).await;
        stop([one, two, three_of_three]).await;
    })
    .await;
}

/// An envelope signed with such a node's stale time would make the idempotency key expire early.
#[tokio::test]
async fn an_idempotency_key_keeps_its_full_lifetime_when_sent_to_a_lagging_node() {
    const MINUTE: u64 = 60_000;
    on_local_set(async {
        let three = Three::new("");
        let (one, two) = (three.start(1, None).await, three.start(2, None).await);
        act(&one, upsert("pv", None, None)).await;
        let is_retry = async |node: &Node| {
            let settled = node.gateway().submit(settle("pv", 7, 5), Some([5; 16]));
            within("an answer", settled).await.expect("an answer").duplicate
        };
        three.pass(&one, LIFETIME_MS - MINUTE).await;
        let three_of_three = three.start(3, None).await;
        assert!(!is_retry(&three_of_three).await);
        stop([three_of_three]).await;
        three.pass(&one, 2 * MINUTE).await;
        assert!(is_retry(&one).await);
        stop([one, two]).await;
    })
    .await;
}

/// Failed requests leave no state behind that would delay later ones.
#[tokio::test]
async fn a_node_whose_requests_timed_out_without_a_leader_serves_once_one_is_elected() {
    on_local_set(async {
        let three = Three::new("[timing]\nrequest_ms = 100\n");
        let one = three.start(1, None).await;
        let gateway = one.gateway();
        for nonce in [None, None, None, Some([7; 16])] {
            let settled = within("an answer", gateway.submit(settle("pv", 7, 5), nonce)).await;
            assert_eq!(settled, Err(RequestError::NoLeader));
            let read = within("an answer", gateway.barrier()).await;
            assert_eq!(read, Err(RequestError::NoLeader));
        }
        assert_eq!(gateway.waiting(), []);
        assert_eq!(one.backend().health().status().pending, 0);
        let others = [three.start(2, None).await, three.start(3, None).await];
        within("a start", gateway.wait_ready())
            .await
            .expect("the node runs");
        // The request timeout is only 100 ms, so the first attempts may still fail.
        let served = async { while gateway.submit(settle("pv", 7, 5), None).await.is_err() {} };
        within("a settlement", served).await;
        stop(others.into_iter().chain([one])).await;
    })
    .await;
}

#[tokio::test]
async fn no_more_requests_wait_than_the_cluster_file_allows() {
    on_local_set(async {
        let three = Three::new("[limits]\npending = 1\n");
        let (one, two) = (three.start(1, None).await, three.start(2, None).await);
        has_begun(&one).await;
        let gateway = one.gateway();
        let not_after = gateway.ledger().read().now().plus(LIFETIME_MS / 2);
        let cluster = three.genesis.cluster();
        // Merged, idempotent and client-signed requests take different code paths, and each must reserve a
        // slot.
        let merged = || gateway.submit(settle("pv", 7, 5), None);
        let alone = |nonce| gateway.submit(settle("pv", 7, 5), Some([nonce; 16]));
        let signed = |nonce| {
            let envelope = sign_envelope(&key(100), cluster, [nonce; 16], not_after, settle("pv", 7, 5));
            gateway.submit_envelope(envelope)
        };
        for (first, second) in [(merged(), merged()), (alone(1), alone(2)), (signed(3), signed(4))] {
            let (first, second) = within("answers", async { tokio::join!(first, second) }).await;
            assert!(first.is_ok(), "{first:?}");
            assert!(matches!(second, Err(RequestError::Busy { .. })), "{second:?}");
        }
        stop([one, two]).await;
    })
    .await;
}

#[tokio::test]
async fn a_leadership_transfer_to_a_stopped_node_is_not_reported_as_done() {
    on_local_set(async {
        let three = Three::with_steady_leader();
        let mut nodes = vec![three.start(1, None).await, three.start(2, None).await];
        let first = nodes[0].gateway().clone();
        within("a start", first.wait_ready())
            .await
            .expect("the node runs");
        let leader = first.replica().status().leader.expect("it answered");
        let follower = nodes.remove(usize::from(leader == 1));
        let to = follower.backend().health().status().node;
        stop([follower]).await;
        let order = AdminCommand {
            cluster: three.genesis.cluster(),
            node: leader,
            order: AdminTask::Transfer { to },
            not_after: Timestamp::new(u64::from(u32::MAX) * 1_000).expect("a moment"),
            nonce: "once".to_owned(),
        };
        let obeyed = within("an answer", nodes[0].backend().obey(order)).await;
        assert!(matches!(obeyed, Err(AdminError::Impossible(_))), "{obeyed:?}");
        stop(nodes).await;
    })
    .await;
}

/// Each request may load only a bounded number of archived epochs. Merging them would bypass that bound.
#[tokio::test]
async fn late_values_for_many_archived_epochs_are_not_merged_into_one_envelope() {
    on_local_set(async {
        let three = Three::new("[archive]\nafter_epochs = 0\nkeep_seals = 0\n");
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        let gateway = nodes[0].gateway();
        for at in 0..70 {
            act(&nodes[0], settle("pv", at, 5)).await;
            act(
                &nodes[0],
                Action::SealEpoch {
                    epoch: epoch(at),
                    under: None,
                },
            )
            .await;
        }
        act(&nodes[0], settle("pv", 100, 5)).await;
        reached("archiving", || nodes[0].backend().archive().epochs >= 70).await;
        let late = (0..70).map(|at| gateway.submit(settle("pv", at, 7), None));
        for settled in within("answers", futures::future::join_all(late)).await {
            assert_eq!(settled.expect("an answer").outcome.refusal(), None);
        }
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn automatic_sealing_works_in_a_production_cluster() {
    on_local_set(async {
        let mut three = Three::new("[seal]\nauto = true\n");
        three.genesis.development = false;
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        let gateway = nodes[0].gateway();
        has_begun(&nodes[0]).await;
        let not_after = gateway.ledger().read().now().plus(LIFETIME_MS / 2);
        let cluster = three.genesis.cluster();
        let envelope = sign_envelope(&key(100), cluster, [7; 16], not_after, settle("pv", 7, 5));
        let done = within("an answer", gateway.submit_envelope(envelope)).await;
        assert_eq!(done.expect("an answer").outcome.refusal(), None);
        certified(&nodes[0], 1).await;
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn only_a_development_cluster_accepts_unsigned_requests() {
    on_local_set(async {
        let mut three = Three::new("");
        three.genesis.development = false;
        let (one, two) = (three.start(1, None).await, three.start(2, None).await);
        // Test both code paths: settlements are merged with other requests, and upserts are not.
        for action in [settle("pv", 7, 5), upsert("pv", None, None)] {
            let refused = within("a refusal", one.gateway().submit(action, None)).await;
            assert_eq!(refused, Err(RequestError::UnsignedRefused));
        }
        has_begun(&one).await;
        let (cluster, not_after) = (
            three.genesis.cluster(),
            three.genesis.created.plus(LIFETIME_MS / 2),
        );
        let envelope = sign_envelope(&key(100), cluster, [7; 16], not_after, settle("pv", 7, 5));
        let done = within("an answer", one.gateway().submit_envelope(envelope)).await;
        assert_eq!(done.expect("an answer").outcome.refusal(), None);
        stop([one, two]).await;
    })
    .await;
}

#[tokio::test]
async fn a_restarted_cluster_resumes_from_its_logs_and_snapshots() {
    on_local_set(async {
        // Take a snapshot every few entries, so that the actors are restored from one after each restart.
        let three = Three::new("[log]\nsnapshot_after_entries = 10\nkeep_entries = 2\n");
        let mut blocks = 0;
        for round in 0..3 {
            let nodes = [
                three.start(1, None).await,
                three.start(2, None).await,
                three.start(3, None).await,
            ];
            for (action, node) in sample_actions(round).into_iter().zip(nodes.iter().cycle()) {
                act(node, action).await;
            }
            blocks += 2;
            for node in &nodes {
                certified(node, blocks).await;
                assert!(
                    !node.gateway().alarms().raised(),
                    "{:?}",
                    node.gateway().alarms().list()
                );
                let is_done = || node.backend().health().status().backlog == 0;
                reached("an end of the actors' work", is_done).await;
            }
            stop(nodes).await;
        }
    })
    .await;
}

#[tokio::test]
async fn a_node_starts_although_its_log_exceeds_the_actors_backlog_limit() {
    on_local_set(async {
        let three = Three::new("[limits]\nbody_bytes = 40\n");
        for round in 1..=2 {
            let mut nodes = Vec::new();
            for id in 1..=3 {
                nodes.push(within("a start", three.start(id, None)).await);
            }
            // The replay checks the backlog before each batch of 64 entries, so write more than one batch.
            for n in 0..80 {
                act(&nodes[0], settle("loose", round, n)).await;
            }
            stop(nodes).await;
        }
    })
    .await;
}

/// Otherwise memory would be unbounded: the log may hold millions of seals.
#[tokio::test]
#[ignore = "long: run by `.ci/run`"]
async fn gate_epochs_are_archived_during_the_replay_at_startup() {
    on_local_set(async {
        let three = Three::new("[archive]\nafter_epochs = 0\nkeep_seals = 0\nmost_seals = 5\n");
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        for at in 0..200 {
            act(&nodes[0], settle("pv", at, 5)).await;
            let seal = Action::SealEpoch {
                epoch: epoch(at),
                under: None,
            };
            let index = act(&nodes[0], seal).await.index;
            // Only certified epochs can be archived, so the log must have certificates throughout, however
            // slow the signers are.
            if at % 10 == 0 {
                let certified = || nodes[0].gateway().ledger().read().certified() >= Some(index);
                reached("a certificate", certified).await;
            }
        }
        stop(nodes).await;
        let node = within("a start", three.start(1, None)).await;
        let archived = node.backend().archive().epochs;
        assert!(archived >= 100, "{archived} of 200 epochs");
        stop([node]).await;
    })
    .await;
}

#[tokio::test]
async fn a_node_whose_ledger_books_wrongly_stops_signing_and_the_others_continue() {
    assert_stops_signing(Misbehaviour::Books).await;
}

#[tokio::test]
async fn a_node_whose_ledger_seals_wrongly_stops_signing_and_the_others_continue() {
    assert_stops_signing(Misbehaviour::Seals).await;
}

#[tokio::test]
async fn a_node_whose_signer_panics_becomes_unready_and_gives_up_leadership() {
    on_local_set(async {
        let three = Three::new("");
        let dies = Some(ByzantineConfig {
            from: 0,
            what: Misbehaviour::Dies,
        });
        let nodes = [
            three.start(1, dies).await,
            three.start(2, None).await,
            three.start(3, None).await,
        ];
        wait_for_readyz(&nodes[0]).await;
        for action in sample_actions(7) {
            act(&nodes[1], action).await;
        }
        let mut alarmed = nodes[0].gateway().alarms().watch();
        within("the alarm", alarmed.wait_for(|raised| *raised))
            .await
            .expect("the node runs");
        let (status, ready) = asked(&edge(&nodes[0]), "/readyz").await;
        assert_eq!(status, 503);
        assert!(
            ready.says(phrase!("the signer panicked (on purpose)")) && ready.contains("restart"),
            "{ready}"
        );
        let handed_over = || {
            nodes[0]
                .backend()
                .health()
                .status()
                .leader
                .is_some_and(|leader| leader != 1)
        };
        reached("another leader", handed_over).await;
        certified(&nodes[1], 2).await;
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn one_nodes_signatures_of_wrong_headers_are_ignored_and_raise_no_alarm() {
    on_local_set(async {
        let three = Three::new("");
        let lies = Some(ByzantineConfig {
            from: 0,
            what: Misbehaviour::Signs,
        });
        // Until node 3 starts, a certificate needs the signature of the faulty node 2.
        let (one, two) = (three.start(1, None).await, three.start(2, lies).await);
        for action in (7..10).flat_map(sample_actions) {
            act(&one, action).await;
        }
        let nodes = [one, two, three.start(3, None).await];
        for node in &nodes {
            certified(node, 6).await;
            for block in node.gateway().ledger().read().blocks(0, usize::MAX) {
                let rightly = byzantine::signed(lies, block.header.clone()).contains(&block.header);
                assert!(rightly || !block.signatures.contains_key(&2), "{block:?}");
            }
            let alarms = node.gateway().alarms().list();
            assert!(alarms.is_empty(), "{alarms:?}");
        }
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn a_restarted_node_signs_a_recorded_block_again_if_the_log_lacks_its_signature() {
    on_local_set(async {
        let three = Three::new("");
        // Node 2 records the right header but logs a wrong signature. That has the effect of a power cut
        // between recording and sending.
        let lies = Some(ByzantineConfig {
            from: 0,
            what: Misbehaviour::Signs,
        });
        let (one, two) = (three.start(1, None).await, three.start(2, lies).await);
        let newest = || one.gateway().ledger().read().head().cloned().expect("a block");
        for at in 7.. {
            for action in sample_actions(at) {
                act(&one, action).await;
            }
            // For some blocks the faulty node signs the right header too. Continue until the newest block
            // isn't one of them.
            let header = newest().header;
            if !byzantine::signed(lies, header.clone()).contains(&header) {
                break;
            }
        }
        let signed = async { while !two.backend().signed(newest().header.index).await {} };
        within("its signature", signed).await;
        assert!(!newest().certified);
        stop([one, two]).await;

        let nodes = [three.start(1, None).await, three.start(2, None).await];
        certified(&nodes[0], 2).await;
        stop(nodes).await;
    })
    .await;
}

async fn assert_stops_signing(what: Misbehaviour) {
    on_local_set(async {
        let three = Three::new("");
        let nodes = [
            three.start(1, None).await,
            three.start(2, Some(ByzantineConfig { from: 0, what })).await,
            three.start(3, None).await,
        ];
        for action in sample_actions(7) {
            let receipt = act(&nodes[0], action).await;
            assert!(!matches!(receipt.outcome, Outcome::Refused { .. }));
        }
        let signed_by = certified(&nodes[0], 2).await;
        certified(&nodes[2], 2).await;
        assert!(
            signed_by.iter().all(|(_, signatures)| *signatures <= 2),
            "the wrong node signed: {signed_by:?}"
        );
        let mut alarmed = nodes[1].gateway().alarms().watch();
        within("the alarm", alarmed.wait_for(|raised| *raised))
            .await
            .expect("the node runs");
        // The alarm must come no later than the first wrong block, before the node could sign it.
        let alarm = &nodes[1].gateway().alarms().list()[0];
        let block = nodes[0]
            .gateway()
            .ledger()
            .read()
            .blocks(0, 1)
            .next()
            .map(|block| block.header.index);
        assert!(
            Some(alarm.index) <= block,
            "{alarm:?}, and the first block is {block:?}"
        );
        assert!(!nodes[0].gateway().alarms().raised() && !nodes[2].gateway().alarms().raised());
        assert!(
            !nodes[1].backend().signed(0).await,
            "a node with an alarm vouches for nothing"
        );
        let refused = within("a refusal", nodes[1].gateway().submit(settle("pv", 7, 5), None)).await;
        assert!(
            matches!(refused, Err(RequestError::Alarmed { .. })),
            "{refused:?}"
        );
        let mut withheld = nodes[1].gateway().replica().watch_withheld();
        within(
            "an end of its snapshots for others",
            withheld.wait_for(|withheld| *withheld),
        )
        .await
        .expect("the node runs");
    })
    .await;
}
