//! Actions above the common entry version reach the log only once every member is known to read them. Batches
//! of assets stand in for such actions.

use ledger::model::balancing_rule::Rule;
use ledger::{Action, AssetUpsert};

use super::three_nodes::{Three, act, certified, epoch, on_local_set, settle, stop, within};
use crate::gateway::RequestError;
use crate::start::Node;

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

/// Starts nodes 1 and 2, which then doubt that every member reads batches.
async fn start_two(three: &Three) -> [Node; 2] {
    let nodes = [three.start(1, None).await, three.start(2, None).await];
    for node in &nodes {
        node.gateway().prober().assume_common_version(2);
        act(node, settle("other", 6, 5)).await;
    }
    nodes
}

#[tokio::test]
async fn a_member_that_is_down_blocks_batches_only_if_it_was_never_seen() {
    on_local_set(async {
        let three = Three::new("");
        let [one, two] = start_two(&three).await;
        for node in [&one, &two] {
            let refused = within("a refusal", node.gateway().submit(batch(["a", "b"]), None)).await;
            assert_eq!(
                refused,
                Err(RequestError::MemberVersionUnknown { nodes: vec![3] })
            );
        }
        let last = three.start(3, None).await;
        three.has_met_all(1).await;
        three.has_met_all(2).await;
        act(&one, batch(["a", "b"])).await;
        stop([one, two, last]).await;

        let nodes = start_two(&three).await;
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
