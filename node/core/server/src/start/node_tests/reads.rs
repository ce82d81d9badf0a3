//! Reads don't wait for a large seal, and stay linearizable.

use std::time::Duration;

use ledger::Action;

use super::three_nodes::{
    Three, act, asked, certified, edge, epoch, on_local_set, reached, sample_actions, settle, stop, upsert,
    within,
};
use crate::backend::Reads as _;
use crate::start::Node;

/// A backlog of this size stops a node from applying entries.
const STALL: u64 = 1 << 40;
const NEW_ASSET: &str = "/api/asset/get?assetId=new";

/// Three nodes, the leader first, that have committed the asset `new` without applying it.
async fn stalled(three: &Three) -> Vec<Node> {
    let mut nodes = Vec::new();
    for id in 1..=3 {
        nodes.push(three.start(id, None).await);
    }
    for node in &nodes {
        act(node, upsert("pv", None, None)).await;
        // Wait until all nodes have announced the rules that they support. After that they write only ticks
        // on their own.
        reached("known builds", || node.backend().glance().unaware.is_empty()).await;
    }
    for node in &nodes {
        within("readiness", node.gateway().wait_ready())
            .await
            .expect("it runs");
        within("a barrier", node.gateway().barrier())
            .await
            .expect("a leader");
    }
    let status = |node: &Node| node.backend().health().status();
    nodes.sort_by_key(|node| status(node).leader != Some(status(node).node));
    nodes.iter().for_each(|node| node.gateway().backlog().add(STALL));
    let gateway = nodes[0].gateway().clone();
    tokio::spawn(async move { gateway.submit(upsert("new", None, None), None).await });
    let is_behind = |node| status(node).committed > status(node).applied;
    reached("the commit", || nodes.iter().all(is_behind)).await;
    nodes
}

async fn resume(node: &Node) {
    node.gateway().backlog().done(STALL);
    let id = "new".parse().expect("an id");
    reached("the asset", || node.backend().query().asset(&id).is_some()).await;
}

/// A read on a stalled node gets no answer until that node has applied the asset.
async fn assert_waits(node: &Node) {
    let edge = edge(node);
    let mut read = std::pin::pin!(asked(&edge, NEW_ASSET));
    let early = tokio::time::timeout(Duration::from_millis(1_500), &mut read).await;
    assert!(early.is_err(), "{early:?}");
    resume(node).await;
    assert_eq!(within("the read", read).await.0, 200);
}

#[tokio::test]
async fn a_read_may_miss_a_committed_entry_only_until_any_member_has_applied_it() {
    on_local_set(async {
        let three = Three::with_steady_leader();
        let nodes = stalled(&three).await;
        for node in &nodes {
            let (status, body) = asked(&edge(node), NEW_ASSET).await;
            assert_eq!(status, 404, "{body}");
        }
        resume(&nodes[2]).await;
        tokio::join!(assert_waits(&nodes[0]), assert_waits(&nodes[1]));
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn a_read_waits_if_a_member_that_may_have_applied_the_entry_is_down() {
    on_local_set(async {
        let three = Three::with_steady_leader();
        let mut nodes = stalled(&three).await;
        resume(&nodes[2]).await;
        stop(nodes.pop()).await;
        tokio::join!(assert_waits(&nodes[0]), assert_waits(&nodes[1]));
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn only_a_large_seal_copies_the_ledger_for_readers() {
    on_local_set(async {
        let three = Three::new("");
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        let settlements = (0..5_000).flat_map(|meter| match settle(&format!("m{meter}"), 7, 1) {
            Action::Settle { settlements } => settlements,
            other => panic!("{other:?}"),
        });
        let settlements = settlements.collect();
        act(&nodes[0], Action::Settle { settlements }).await;
        for (under, expected) in [(Some("m1"), false), (None, true), (None, false)] {
            let copies = nodes[0].gateway().view().watch_copy();
            let (epoch, under) = (epoch(7), under.map(|id| id.parse().expect("an id")));
            act(&nodes[0], Action::SealEpoch { epoch, under }).await;
            assert_eq!(copies.has_changed().ok(), Some(expected));
        }
        stop(nodes).await;
    })
    .await;
}

/// Asks on another thread and blocks this one, so that the node's state stands still.
fn ask_blocking(edge: &axum::Router, path: &str) -> (u16, String) {
    let ask = || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build();
        runtime
            .expect("a runtime")
            .block_on(within(path, asked(edge, path)))
    };
    std::thread::scope(|scope| scope.spawn(ask).join().expect("an answer"))
}

#[tokio::test]
async fn queries_get_the_same_answers_from_the_ledgers_read_only_copy() {
    on_local_set(async {
        let three = Three::new("");
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        for action in sample_actions(7) {
            act(&nodes[0], action).await;
        }
        certified(&nodes[0], 2).await;
        let edge = edge(&nodes[0]);
        let answers = || {
            [
                "asset/get?assetId=pv",
                "contract/list?assetId=seller",
                "balancing/journal?assetId=seller&epoch=7",
                "balancing/balance?assetId=seller&epoch=7",
                "balancing/proof?assetId=seller&epoch=7",
                "balancing/epoch?epoch=7",
                "balancing/course?assetId=seller",
                "cluster/blocks?limit=5",
            ]
            .map(|query| {
                let path = format!("/api/{query}&consistency=local");
                let answer = ask_blocking(&edge, &path);
                assert_eq!(answer.0, 200, "{query}: {}", answer.1);
                answer.1
            })
        };
        let (expected, view) = (answers(), nodes[0].gateway().view());
        let ((began, begun), (end, ended)) = (std::sync::mpsc::channel(), std::sync::mpsc::channel());
        std::thread::scope(|scope| {
            scope.spawn(move || {
                view.with_copy(&mut view.ledger().write(), |_| {
                    began.send(()).expect("the test runs");
                    let ended = ended.recv_timeout(Duration::from_secs(20));
                    ended.expect("no query waits for the ledger");
                });
            });
            begun.recv().expect("the thread runs");
            assert_eq!(answers(), expected);
            let _ = end.send(());
        });
        stop(nodes).await;
    })
    .await;
}
