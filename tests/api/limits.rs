//! The cluster file's request limits, over a real connection. The server's own tests cover all other invalid
//! requests.

use serde_json::json;

use crate::common::Plan;

#[test]
fn a_client_that_exceeds_a_limit_still_gets_its_response() {
    let cluster = Plan::nodes(1)
        .options("[limits]\nbody_bytes = 10000\nbatch = 3\n")
        .start();
    let response = cluster.call(1, "balancing.seal", &json!({"assetId": "x".repeat(8_000_000)}));
    assert_eq!((response.status, response.code()), (413, "body_too_large"));

    let item = json!({"meterId": "m", "epoch": 1, "consumption": 1, "label": "l"});
    let batch = |items| cluster.call(1, "balancing.addSettlements", &json!(vec![&item; items]));
    let response = batch(4);
    assert_eq!((response.status, response.code()), (413, "batch_too_large"));
    assert_eq!(batch(3).ok()["accepted"], 3);
}
