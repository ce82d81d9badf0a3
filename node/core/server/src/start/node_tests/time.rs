//! The ledger's time under outages and wrong clocks.

use ledger::log::envelope::LIFETIME_MS;
use ledger::{Action, Refusal, Timestamp, Wh};
use serde_json::Value;

use super::three_nodes::{
    Three, act, asked, certified, edge, key, on_local_set, reached, settle, stop, upsert, within,
};
use crate::backend::Reads as _;
use crate::base::seams::{Clock as _, SystemClock};
use crate::gateway::{Receipt, sign_envelope};
use crate::start::Node;

const DAY: i64 = 86_400_000;
const ALL: [u64; 3] = [1, 2, 3];

/// Starts all three, and waits until they are ready and have met.
async fn start_all(three: &Three) -> [Node; 3] {
    let nodes = [
        three.start(1, None).await,
        three.start(2, None).await,
        three.start(3, None).await,
    ];
    for node in &nodes {
        within("a start", node.gateway().wait_ready())
            .await
            .expect("the node runs");
        reached("a survey", || {
            node.backend().health().report().clocks_ahead_ms.len() == 2
        })
        .await;
    }
    nodes
}

/// Whether a time is within two minutes of the machine's clock plus `ahead_ms`.
fn is_about(time: Timestamp, ahead_ms: i64) -> bool {
    time.get()
        .abs_diff(SystemClock.now().get().saturating_add_signed(ahead_ms))
        < 120_000
}

fn running_epoch() -> u64 {
    SystemClock.now().get() / 900_000
}

async fn keyed(node: &Node) -> Receipt {
    let receipt = node.gateway().submit(settle("pv", 7, 5), Some([5; 16]));
    within("an answer", receipt).await.expect("an answer")
}

#[tokio::test]
async fn after_a_three_day_outage_the_ledger_time_catches_up_at_once_and_retries_book_once() {
    on_local_set(async {
        let three = Three::new("[seal]\nauto = true\n");
        let nodes = start_all(&three).await;
        let first = keyed(&nodes[0]).await;
        let not_after = first.now.plus(LIFETIME_MS);
        let sign = |nonce| {
            let action = settle("pv", running_epoch(), 5);
            sign_envelope(&key(100), three.genesis.cluster(), [nonce; 16], not_after, action)
        };
        let submit = async |node: &Node, envelope| {
            let receipt = within("an answer", node.gateway().submit_envelope(envelope)).await;
            receipt.expect("an answer")
        };
        let (sent, unsent) = (sign(1), sign(2));
        let signed = submit(&nodes[0], sent.clone()).await;
        certified(&nodes[0], 1).await;
        stop(nodes).await;

        // Restart only two of the three nodes, three days later.
        three.shift_clocks(&ALL, 3 * DAY);
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        let reading = Action::UpdateReading {
            meter: "counter".try_into().expect("a name"),
            time: None,
            reading: Wh::ZERO,
            stage: false,
        };
        let read = within("an answer", nodes[1].gateway().submit(reading, None)).await;
        assert!(
            is_about(read.expect("an answer").now, 3 * DAY),
            "the very first write"
        );
        let retried = keyed(&nodes[1]).await;
        assert!(
            retried.duplicate && retried.outcome == first.outcome,
            "{retried:?}"
        );
        let retried = submit(&nodes[1], sent).await;
        assert!(
            retried.duplicate && retried.outcome == signed.outcome,
            "{retried:?}"
        );
        let late = submit(&nodes[1], unsent).await;
        assert!(
            matches!(late.outcome.refusal(), Some(Refusal::Expired { .. })),
            "{late:?}"
        );
        // The epoch that was running before the outage is due now.
        certified(&nodes[0], 2).await;
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn an_idle_leader_advances_the_time() {
    on_local_set(async {
        // The steps are too small for a jump, so only ticks can advance the time.
        let three = Three::new("");
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        let mut now = act(&nodes[0], upsert("pv", None, None)).await.now;
        // Check twice, because the entries that nodes write at startup may advance the time once without a
        // tick.
        for _ in 0..2 {
            three.shift_clocks(&ALL, 21_000);
            reached("a tick", || nodes[0].backend().glance().now >= now.plus(20_000)).await;
            now = nodes[0].backend().glance().now;
        }
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn a_wrong_creation_time_in_the_genesis_does_not_affect_the_ledger_time() {
    on_local_set(async {
        for ahead_ms in [-3 * DAY, DAY] {
            let mut three = Three::new("");
            let created = SystemClock.now().get().saturating_add_signed(ahead_ms);
            three.genesis.created = Timestamp::ZERO.plus(created);
            let nodes = [three.start(1, None).await, three.start(2, None).await];
            let now = act(&nodes[0], upsert("pv", None, None)).await.now;
            assert!(is_about(now, 0), "{ahead_ms}: {now}");
            stop(nodes).await;
        }
    })
    .await;
}

#[tokio::test]
async fn a_leaders_wrong_clock_does_not_move_the_ledger_time_and_is_reported_as_skew() {
    on_local_set(async {
        let three = Three::new("");
        let nodes = start_all(&three).await;
        let leader = nodes[0].backend().health().status().leader.expect("it is ready");
        let wrong = &nodes[usize::try_from(leader - 1).expect("small")];
        for (shift_ms, skew_ms) in [(DAY, DAY), (-2 * DAY, -DAY)] {
            three.shift_clocks(&[leader], shift_ms);
            let until = SystemClock.now().plus(1_200);
            let moving = async {
                loop {
                    let now = act(wrong, settle("pv", 7, 5)).await.now;
                    assert!(now <= SystemClock.now().plus(5), "ahead of the right clocks");
                    if now >= until {
                        break;
                    }
                }
            };
            within("the time moves on", moving).await;
            let status = asked(&edge(wrong), "/api/cluster/status").await.1;
            let status: Value = serde_json::from_str(&status).expect("JSON");
            let figure = |name: &str| status["time"][name].as_i64().expect("it is known");
            assert!((figure("skew_ms") - skew_ms).abs() < 30_000, "{status}");
            assert!(figure("lag_ms").abs() < 30_000, "{status}");
            let metrics = asked(&edge(wrong), "/metrics").await.1;
            let whole_seconds = |name: &str| -> i64 {
                let line = metrics.lines().find_map(|line| line.strip_prefix(name));
                let whole = line.and_then(|figure| figure.split('.').next()?.parse().ok());
                whole.expect("a figure")
            };
            assert!((whole_seconds("gridseal_clock_skew_seconds ") - skew_ms / 1_000).abs() < 30);
            assert!(whole_seconds("gridseal_ledger_lag_seconds ").abs() < 30);
            assert_eq!(whole_seconds("gridseal_key_registered "), 1);
        }
        // The ledger time does follow when a majority's clocks move.
        three.shift_clocks(&ALL, 2 * DAY);
        reached("a jump", || is_about(wrong.backend().glance().now, 2 * DAY)).await;
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn time_jumps_although_a_member_has_never_run() {
    on_local_set(async {
        let three = Three::new("");
        let nodes = [three.start(1, None).await, three.start(2, None).await];
        keyed(&nodes[0]).await;

        three.shift_clocks(&ALL, DAY);
        reached("a jump", || is_about(nodes[0].backend().glance().now, DAY)).await;
        assert!(keyed(&nodes[1]).await.duplicate);
        stop(nodes).await;
    })
    .await;
}
