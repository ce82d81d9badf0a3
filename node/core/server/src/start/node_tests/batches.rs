//! Batches of assets and contracts reach the log only once every member is known to read them.

use ledger::model::balancing_rule::Rule;
use ledger::{Action, AssetUpsert};

use super::three_nodes::{Three, act, certified, epoch, on_local_set, reached, settle, stop, within};
use crate::gateway::{Backend as _, RequestError};

pub(super) fn batch(meters: [&str; 2]) -> Action {
    let item = |meter: &str| AssetUpsert {
        asset: meter.parse().expect("an id"),
        kind: None,
        rule: (meter == "pv").then(|| Rule {
            from: None,
            to: "house".parse().ok(),
        }),
        metadata: Default::default(),
        valid_from: None,
    };
    let assets = meters.map(item).into();
    Action::UpsertAssets { assets }
}

#[tokio::test]
async fn a_member_that_is_down_blocks_batches_only_if_it_was_never_seen() {
    on_local_set(async {
        let three = Three::new("");
        let [one, two] = three.start_two_of_an_earlier_founding().await;
        for node in [&one, &two] {
            let refused = within("a refusal", node.gateway().submit(batch(["a", "b"]), None)).await;
            assert_eq!(
                refused,
                Err(RequestError::MemberVersionUnknown { nodes: vec![3] })
            );
        }
        let last = three.start(3, None).await;
        for node in [&one, &two] {
            reached("a probe", || node.gateway().health().jump_blocked_by.is_empty()).await;
        }
        act(&one, batch(["a", "b"])).await;
        stop([one, two, last]).await;

        let nodes = [three.start(1, None).await, three.start(2, None).await];
        act(&nodes[0], batch(["c", "pv"])).await;
        act(&nodes[1], batch(["pv", "d"])).await;
        // A certificate shows that the actors processed the batches too, and computed the same seals.
        act(&nodes[0], settle("pv", 7, 5)).await;
        let (epoch, under) = (epoch(7), None);
        act(&nodes[0], Action::SealEpoch { epoch, under }).await;
        certified(&nodes[0], 1).await;
        stop(nodes).await;
    })
    .await;
}
