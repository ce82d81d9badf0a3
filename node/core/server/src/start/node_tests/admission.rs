//! What stays out of the log: writes without the right or beyond the rate, and new data during a shortage.

use std::time::Duration;

use config::identity::{key_x, public};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Digest, Envelope, Grant, Limit, Role};
use phrases::{Says as _, phrase};

use super::three_nodes::{
    Three, act, asked, edge, epoch, key, on_local_set, reached, settle, stop, upsert, within,
};
use crate::backend::Reads as _;
use crate::gateway::{RequestError, sign_envelope};
use crate::runtime::host::{HostStatus, Resource};
use crate::start::Node;

const READER: u8 = 50;
const METERING: u8 = 51;
const OPERATOR: u8 = 52;
const ADMIN: u8 = 101;

fn grant(holder: u8, role: Role) -> Grant {
    let (key, scope) = (public(&key(holder)), "flat".parse().expect("a scope"));
    Grant { key, role, scope }
}

async fn start() -> (Three, [Node; 3]) {
    start_with("").await
}

async fn start_with(settings: &str) -> (Three, [Node; 3]) {
    let three = Three::new(settings);
    let nodes = [
        three.start(1, None).await,
        three.start(2, None).await,
        three.start(3, None).await,
    ];
    for node in &nodes {
        reached("probes", || {
            node.backend().health().report().round_trips.len() == 2
        })
        .await;
    }
    for grant in [
        grant(READER, Role::Reader),
        grant(METERING, Role::Metering),
        grant(OPERATOR, Role::Operator),
    ] {
        act(&nodes[0], Action::Grant { grant }).await;
    }
    (three, nodes)
}

fn set_limit(limit: Limit, value: u64) -> Action {
    Action::SetLimits {
        key: None,
        reset: false,
        limits: [(limit, value)].into(),
    }
}

fn sign(node: &Node, signer: u8, nonce: u8, action: Action) -> Envelope {
    let ledger = node.backend().glance();
    sign_envelope(
        &key(signer),
        ledger.cluster,
        [nonce; 16],
        ledger.now.plus(600_000),
        action,
    )
}

/// The response's code, and whether the ledger knows the nonce afterwards.
async fn send(node: &Node, envelope: &Envelope) -> (&'static str, bool) {
    let code = match within("a response", node.gateway().submit_envelope(envelope.clone())).await {
        Ok(receipt) => receipt.outcome.refusal().map_or("ok", |refusal| refusal.code()),
        Err(RequestError::RateLimited { .. }) => "rate_limited",
        Err(RequestError::LowResources { .. }) => "low_resources",
        Err(error) => panic!("{error}"),
    };
    (code, node.backend().query().remembered(&envelope.id()).is_some())
}

#[tokio::test]
async fn unauthorized_writes_stay_out_of_the_log_and_a_lagging_node_refuses_no_valid_write() {
    on_local_set(async {
        let (three, [one, two, last]) = start().await;
        for (action, code) in [
            (upsert("flat", None, None), "missing_role"),
            (settle("flat", 7, 5), "missing_role"),
            (Action::Settle { settlements: vec![] }, "missing_role"),
            (Action::UpsertAssets { assets: vec![] }, "missing_role"),
            (Action::AdoptRules { rules: NEWEST }, "not_admin"),
            (
                Action::KnowRules {
                    node: 9,
                    rules: NEWEST,
                },
                "unknown_node",
            ),
            (Action::Withdraw { action: Digest::ZERO }, "unknown_pending"),
            (Action::Cosign { action: Digest::ZERO }, "unknown_pending"),
        ] {
            assert_eq!(send(&last, &sign(&one, READER, 1, action)).await, (code, false));
        }

        stop([last]).await;
        let grant = grant(READER, Role::Metering);
        act(&one, Action::Grant { grant: grant.clone() }).await;
        let write = sign(&one, READER, 1, settle("flat", 7, 5));
        three.hide(3);
        let last = three.start(3, None).await;
        let (sent, ()) = futures::join!(send(&last, &write), async { three.show(3) });
        assert_eq!(sent, ("ok", true));

        act(&one, Action::Revoke { grant }).await;
        assert_eq!(send(&one, &write).await, ("ok", true), "a retry without the role");
        let other = sign(&one, READER, 1, settle("flat", 7, 6));
        assert_eq!(send(&one, &other).await.0, "nonce_reused");
        stop([one, two, last]).await;
    })
    .await;
}

#[tokio::test]
async fn a_keys_rate_limit_applies_on_all_nodes_until_the_admins_raise_it() {
    on_local_set(async {
        let (_three, nodes) = start().await;
        let [one, two, _] = &nodes;
        let set_rate = |bytes| set_limit(Limit::BytesPerSecond, bytes);
        act(one, set_rate(1)).await;
        let [first, second] = [1, 2].map(|nonce| sign(one, METERING, nonce, settle("flat", 7, 5)));
        assert_eq!(send(one, &first).await, ("ok", true));
        two.gateway().barrier().await.expect("a leader");
        assert_eq!(send(two, &second).await, ("rate_limited", false));
        assert_eq!(send(two, &first).await, ("ok", true), "a retry");
        let of_other = sign(one, OPERATOR, 1, upsert("flat", None, None));
        assert_eq!(send(two, &of_other).await, ("ok", true));
        let line = format!(
            "key_refusals_total{{key=\"{}\",code=\"rate_limited\"}} 1\n",
            key_x(&first.signer)
        );
        assert!(asked(&edge(two), "/metrics").await.1.contains(&line));
        act(one, set_rate(1 << 20)).await;
        assert_eq!(send(two, &second).await, ("ok", true));
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn a_full_budget_is_temporary_if_the_cluster_file_turns_on_sealing() {
    on_local_set(async {
        let (_three, nodes) = start_with("[seal]\nauto = true\n").await;
        let one = &nodes[0];
        // This memory budget is enough for only one open epoch.
        act(one, set_limit(Limit::MemoryBytes, 5_000)).await;
        let [first, second, third] = [1u8, 2, 3].map(|n| sign(one, METERING, n, settle("flat", n.into(), 5)));
        assert_eq!(send(one, &first).await.0, "ok");
        // The write is accepted if the scheduler has already sealed the first epoch.
        assert!(matches!(send(one, &second).await.0, "budget_busy" | "ok"));
        reached("a seal", || !one.backend().query().has_unsealed(epoch(1))).await;
        assert_eq!(send(one, &second).await.0, "ok");
        act(one, set_limit(Limit::MemoryBytes, 3_000)).await;
        assert_eq!(send(one, &third).await.0, "over_budget");
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn the_budget_for_outcomes_drains_while_the_log_is_idle() {
    on_local_set(async {
        let (_three, nodes) = start().await;
        let one = &nodes[0];
        // Two stored outcomes use up this budget for one second.
        act(one, set_limit(Limit::OutcomeBytes, 1024)).await;
        for (nonce, wait) in [(1, 0), (2, 0), (3, 2)] {
            tokio::time::sleep(Duration::from_secs(wait)).await;
            let write = sign(one, METERING, nonce, settle("flat", 7, 5));
            assert_eq!(send(one, &write).await.0, "ok");
        }
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn values_are_refused_only_while_no_majority_has_room() {
    on_local_set(async {
        let (_three, [one, two, last]) = start().await;
        let report = |node: &Node, low_on| {
            let host = HostStatus {
                low_on,
                ..HostStatus::default()
            };
            node.backend()
                .health()
                .report_host(host, node.backend().glance().now);
            one.backend().health().report().refusing_values
        };
        let [first, second] = [1, 2].map(|nonce| sign(&one, METERING, nonce, settle("flat", 7, 5)));
        report(&two, Some(Resource::Disk));
        assert_eq!(send(&two, &first).await, ("ok", true));

        let both = || report(&two, Some(Resource::Disk)).and(report(&last, Some(Resource::Memory)));
        reached("the reports", || both().is_some()).await;
        let why = both().expect("a reason");
        assert!(
            why.says(phrase!("node 2 is low on disk")) && why.says(phrase!("node 3 is low on memory")),
            "{why}"
        );
        assert_eq!(send(&one, &second).await, ("low_resources", false));
        assert_eq!(send(&one, &first).await, ("ok", true), "a retry");
        let unsigned = one.gateway().submit(settle("flat", 7, 5), None).await;
        assert_eq!(unsigned, Err(RequestError::LowResources { why }));
        let (epoch, under, grant) = (epoch(7), None, grant(READER, Role::Auditor));
        act(&one, Action::SealEpoch { epoch, under }).await;
        assert_eq!(
            send(&one, &sign(&one, ADMIN, 1, Action::Grant { grant })).await.0,
            "ok"
        );
        assert_eq!(asked(&edge(&one), "/api/asset/get?assetId=flat").await.0, 200);

        reached("room", || report(&last, None).is_none()).await;
        assert_eq!(send(&one, &second).await, ("ok", true));
        stop([last]).await;
        reached("dependence on node 2", || {
            report(&two, Some(Resource::Disk)).is_some()
        })
        .await;
        stop([one, two]).await;
    })
    .await;
}
