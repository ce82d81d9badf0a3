//! Waves of automatic seals.

use ledger::{Epoch, Outcome};

use super::three_nodes::{Three, act, epoch, has_begun, on_local_set, reached, settle, stop, within};
use crate::gateway::{Backend as _, RequestError};
use crate::start::Node;

fn leads(node: &Node) -> bool {
    let status = node.gateway().status();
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

        let values = (0..200).flat_map(|at| match settle("pv", at, -5) {
            ledger::Action::Settle { settlements } => settlements,
            other => panic!("{other:?}"),
        });
        let settlements = values.collect();
        act(&nodes[0], ledger::Action::Settle { settlements }).await;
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
        for outcome in outcomes.expect("a majority") {
            assert!(matches!(outcome, Some(Outcome::EpochSealed { seals, .. }) if seals.len() == 1));
        }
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
        let id = u8::try_from(follower.gateway().status().node).expect("small");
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
