//! Waves of automatic seals.

use std::collections::BTreeSet;

use futures::FutureExt as _;
use ledger::{Action, Epoch, Outcome, PublicKey, SealPolicy};

use super::three_nodes::{Three, act, epoch, has_begun, key, on_local_set, reached, settle, stop, within};
use crate::backend::Reads as _;
use crate::gateway::seal_waves::EpochOutcome;
use crate::gateway::{RequestError, sign_envelope};
use crate::runtime::events::{NodeEvent, SubscriptionItem};
use crate::start::Node;

fn leads(node: &Node) -> bool {
    let status = node.backend().health().status();
    status.leader == Some(status.node)
}

fn unsealed(node: &Node) -> Vec<Epoch> {
    node.gateway().ledger().read().unsealed_epochs(0..1_000).collect()
}

/// Two nodes with unsealed values in the epochs 0 to 3. The leader is first.
async fn leader_and_follower(three: &Three) -> [Node; 2] {
    let mut nodes = [three.start(1, None).await, three.start(2, None).await];
    for node in &nodes {
        has_begun(node).await;
    }

    // A stall can outlast a short `request_ms`. A value that is booked twice gets no second seal.
    for at in 0..4 {
        let gateway = nodes[0].gateway();
        let booked = async {
            while gateway.submit(settle("pv", at, -5), None).await.is_err() {
                tokio::task::yield_now().await;
            }
        };
        within("a value", booked).await;
    }
    reached("a leader", || nodes.iter().any(leads)).await;
    nodes.sort_by_key(|node| !leads(node));
    nodes
}

/// One value in each of these epochs.
fn values(epochs: std::ops::Range<u64>) -> Action {
    let values = epochs.flat_map(|at| match settle("pv", at, -5) {
        Action::Settle { settlements } => settlements,
        other => panic!("{other:?}"),
    });
    Action::Settle {
        settlements: values.collect(),
    }
}

async fn act_as(signer: u8, nonce: u8, node: &Node, action: Action) {
    let gateway = node.gateway();
    let (cluster, now) = {
        let ledger = gateway.ledger().read();
        (ledger.cluster(), ledger.now())
    };
    let envelope = sign_envelope(&key(signer), cluster, [nonce; 16], now.plus(600_000), action);
    let receipt = within("an action", gateway.submit_envelope(envelope)).await;
    assert_eq!(receipt.expect("an answer").outcome.refusal(), None);
}

#[tokio::test]
async fn a_backlog_takes_few_envelopes_and_passes_a_held_epoch() {
    const ADMIN: u8 = 101;
    on_local_set(async {
        let three = Three::new("");
        let nodes = [
            three.start(1, None).await,
            three.start(2, None).await,
            three.start(3, None).await,
        ];
        let node = &nodes[0];
        let has_compact_archive = || node.gateway().ledger().read().has_compact_archive();
        reached("compact tables", has_compact_archive).await;
        act(node, values(0..200)).await;
        act(node, settle("audited", 60, 5)).await;

        let audit = Action::SetAuditRule {
            asset: "audited".parse().expect("an id"),
            approvals: 1,
            auditors: BTreeSet::from([PublicKey(key(50).verifying_key().to_bytes())]),
        };
        act_as(ADMIN, 1, node, audit).await;

        let mut events = node.backend().events().listen(None);
        let policy = SealPolicy {
            auto: true,
            grace_epochs: 0,
            correction_epochs: 100,
        };
        act_as(ADMIN, 2, node, Action::SetSealPolicy { policy }).await;
        reached("all other seals", || unsealed(node) == [epoch(60)]).await;

        let mut epochs_per_envelope = Vec::new();
        while let Some(Some(item)) = events.next().now_or_never() {
            let SubscriptionItem::Happened(NodeEvent::Applied(applied)) = item else {
                continue;
            };
            for answer in &applied.answers {
                match &answer.outcome {
                    Outcome::EpochSealed { .. } => epochs_per_envelope.push(1),
                    Outcome::EpochsSealed { seals, .. } => epochs_per_envelope.push(seals.len()),
                    _ => {}
                }
            }
        }

        // The first range stops at the held epoch, and no range crosses the end of a day.
        assert_eq!(epochs_per_envelope, [61, 1, 1, 1, 32, 32, 64, 8]);
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn a_backlog_is_sealed_in_order_and_in_few_blocks() {
    on_local_set(async {
        let three = Three::new("[seal]\nauto = true\n");
        let nodes = [
            three.start(1, None).await,
            three.start(2, None).await,
            three.start(3, None).await,
        ];
        let has_compact_archive = || nodes[0].gateway().ledger().read().has_compact_archive();
        reached("compact tables", has_compact_archive).await;

        act(&nodes[0], values(0..200)).await;
        reached("all seals", || unsealed(&nodes[0]).is_empty()).await;

        let counts: Vec<u32> = {
            let ledger = nodes[0].gateway().ledger().read();
            ledger.blocks(0, 999).map(|block| block.header.count).collect()
        };
        assert_eq!(counts.iter().sum::<u32>(), 200);
        assert!(counts.len() <= 10, "{counts:?}");
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn only_the_leader_that_has_caught_up_may_send_a_wave() {
    on_local_set(async {
        let three = Three::new("[timing]\nelection_min_ms = 2000\nelection_max_ms = 3000\n");
        let [leader, follower] = leader_and_follower(&three).await;
        let refused = follower.gateway().prepare_wave().await;
        assert_eq!(refused.err(), Some(RequestError::NoLeader));

        // A follower would forward an ordinary request, and the leader might have sealed its epochs already.
        let caught_up = leader.gateway().prepare_wave().await.expect("it leads");
        let forwarded = follower.gateway().seal_wave(caught_up, &[epoch(0)]).await;
        assert_eq!(forwarded.err(), Some(RequestError::NoLeader));

        let outcomes = leader.gateway().seal_wave(caught_up, &[epoch(0), epoch(1)]).await;
        assert_eq!(outcomes, Ok(vec![EpochOutcome::Sealed { held: Vec::new() }; 2]));
        assert_eq!(unsealed(&leader), [epoch(2), epoch(3)]);
        stop([leader, follower]).await;
    })
    .await;
}

#[tokio::test]
async fn no_wave_is_prepared_while_an_earlier_one_may_still_be_committed() {
    on_local_set(async {
        let three =
            Three::new("[timing]\nelection_min_ms = 2000\nelection_max_ms = 3000\nrequest_ms = 3000\n");
        let [leader, follower] = leader_and_follower(&three).await;
        let gateway = leader.gateway().clone();
        let caught_up = gateway.prepare_wave().await.expect("it leads");

        // Without a majority, the wave stays in the leader's log.
        let id = u8::try_from(follower.backend().health().status().node).expect("small");
        let logged = gateway.replica().status().last_log;
        stop([follower]).await;
        let sender = gateway.clone();
        let wave =
            tokio::task::spawn_local(
                async move { sender.seal_wave(caught_up, &[0, 1, 2, 3].map(epoch)).await },
            );
        reached("the wave's entry", || {
            gateway.replica().status().last_log > logged
        })
        .await;
        assert_eq!(unsealed(&leader).len(), 4);
        assert_eq!(gateway.prepare_wave().await.err(), Some(RequestError::NoLeader));

        let follower = three.start(id, None).await;
        within("a prepared wave", async {
            while gateway.prepare_wave().await.is_err() && follower.gateway().prepare_wave().await.is_err() {
                let _ = gateway.barrier().await;
            }
        })
        .await;
        within("a barrier", gateway.barrier()).await.expect("a leader");
        assert_eq!(unsealed(&leader), []);
        wave.abort();
        stop([leader, follower]).await;
    })
    .await;
}
