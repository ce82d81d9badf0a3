//! What an operator can learn from the nodes' logs.

use serde_json::json;

use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Output, Plan, eventually};

const FILTER: &str = "info,gridseal=debug,openraft=error";

/// Whether a line of the log has all of these words.
fn has_line(log: &str, words: &[&str]) -> bool {
    let has_all = |line: &str| words.iter().all(|word| line.split(' ').any(|own| own == *word));
    log.lines().any(has_all)
}

#[test]
fn a_seal_can_be_followed_from_its_request_through_every_node() {
    let plan = (1..=3).fold(Plan::nodes(3), |plan, node| {
        plan.env(node, "GRIDSEAL_LOG", FILTER)
    });
    let cluster = plan.start();
    let value = json!({"meterId": "roof", "epoch": 1, "consumption": 987_654_321, "label": "meter"});
    cluster
        .persist(&[1], "balancing.addSettlement", &value, "a-private-key")
        .ok();
    let sealed = Request::post(&cluster.api(2), "balancing.sealEpoch", &json!({"epoch": 1}))
        .header("x-request-id", "seal-1")
        .outcome();
    assert_eq!(sealed.header("x-request-id"), Some("seal-1"));
    let index = format!("index={}", cluster.certified(&[1, 2, 3], 1)[0]["index"]);
    let (leader, mut signers) = (cluster.leader(&[1, 2, 3]), 0);

    for node in 1..=3 {
        let log = eventually("each step is logged", SOON, || {
            let log = cluster.log(node);
            let has = |step| has_line(&log, &[step, &index]);
            let is_complete = ["applied", "recomputed", "certified"].into_iter().all(has)
                && (has("signed") || has("signed,"))
                && has_line(&log, &["INFO", &format!("leader={leader}")]);
            is_complete.then_some(log)
        });
        signers += usize::from(has_line(&log, &["signed", &index]));
        assert!(
            !log.contains("987654321") && !log.contains("a-private-key"),
            "{log}"
        );
    }
    assert!(signers >= 2);
    eventually("the request is logged", SOON, || {
        let words = ["request{id=seal-1}:", "action=balancing.sealEpoch", "status=200"];
        let log = cluster.log(2);
        let mut lines = log.lines().filter(|line| has_line(line, &words));
        lines
            .find(|line| line.contains(" took_ms=") && line.contains(" index="))
            .map(drop)
    });
}

#[test]
fn signed_writes_are_told_apart() {
    let cluster = Plan::nodes(1).env(1, "GRIDSEAL_LOG", FILTER).start();
    let key = cluster.path("data/gateway.key").display().to_string();
    for (call, logged) in [
        (
            "call balancing.setSettlement meterId=roof epoch=1 drawn=1kWh label=meter",
            "envelope=balancing.setSettlements",
        ),
        ("call balancing.sealEpoch epoch=1", "envelope=balancing.sealEpoch"),
    ] {
        let Output { code, stderr, .. } =
            cluster.cli(&Vec::from_iter(call.split(' ').chain(["--key", &key])));
        assert_eq!(code, 0, "{stderr}");
        eventually("the action is logged", SOON, || {
            has_line(&cluster.log(1), &["action=envelope.submit", logged]).then_some(())
        });
    }
}
