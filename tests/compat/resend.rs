//! Opens the forwarder's folders that `resend.sh` had an earlier build write around a recovery.

use std::fs;

use serde_json::json;

use super::differences::assert_unchanged;
use super::forward::{bill, state_limits};
use super::market::with_node;
use super::parties::{FIRST, run, run_json, start};

#[test]
fn a_forwarder_resends_the_totals_that_it_has_kept() {
    for state in ["unaware", "appended", "rewritten"] {
        with_node("resend.tar.gz", |nodes| {
            start(nodes);
            let [node] = &*nodes;
            let journal = format!("call balancing.journal assetId=barn epoch={}", FIRST + 1);
            assert_eq!(run_json(node, &journal)["statements"], json!([]), "it was lost");

            // The input is empty, so all totals come from the folder.
            fs::rename(node.dir.join(state), node.dir.join("forward-data")).expect(state);
            state_limits(node);
            run(node, "forward --stdin");

            assert_unchanged(
                state,
                &json!({"final": true, "period": {"fedInKwh": "1.200", "remarks": []}}),
                &bill(node, "barn", FIRST, FIRST + 3),
            );
        });
    }
}
