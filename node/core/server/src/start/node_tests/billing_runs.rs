//! Voters compute billing runs from their archives, and any node serves a recorded run later.

use ledger::Action;
use serde_json::Value;

use super::three_nodes::{
    Three, act, asked, certified, edge, epoch, on_local_set, reached, stop, upsert, within,
};
use crate::community::example::{self, EPOCHS, START, record, seal, sealed_values, value};
use crate::start::Node;

async fn poll(node: &Node, request: &str) -> Value {
    let (edge, path) = (
        edge(node),
        format!("/api/community/{request}&community=coop/community"),
    );
    let polling = async {
        loop {
            let (status, body) = asked(&edge, &path).await;
            assert_eq!(status, 200, "{request}: {body}");
            let body: Value = serde_json::from_str(&body).expect("JSON");
            if body["done"] == true {
                return body;
            }
        }
    };
    within(request, polling).await
}

/// Applies the actions and waits until every epoch is archived. A draft may be computed again when one of its
/// epochs leaves memory.
async fn archive(node: &Node, actions: impl IntoIterator<Item = Action>) {
    for action in actions {
        act(node, action).await;
    }
    certified(node, 1).await;
    reached("archiving", || {
        let ledger = node.gateway().ledger().read();
        EPOCHS.map(epoch).all(|at| ledger.archived_bytes(at).is_some())
    })
    .await;
}

#[tokio::test]
async fn recorded_invoices_outlast_corrections_and_restarts() {
    on_local_set(async {
        let three = Three::new("[archive]\nafter_epochs = 1\nkeep_seals = 1\n");
        let (one, two, last) = (
            three.start(1, None).await,
            three.start(2, None).await,
            three.start(3, None).await,
        );
        act(&one, upsert("other", None, None)).await;
        let gateway = one.gateway();
        let layout = example::apply(&gateway.ledger().read(), &example::terms());
        archive(&one, layout.into_iter().chain(sealed_values(EPOCHS))).await;

        // A draft is reused until its values change. Its root names a log entry, so a new computation would
        // give another root.
        let draft = poll(&one, "run?month=2023-08").await;
        assert_eq!(draft["invoices"][0]["total"], 80);
        archive(&one, sealed_values(EPOCHS.end - 1..EPOCHS.end)).await;
        assert_eq!(poll(&one, "run?month=2023-08").await["root"], draft["root"]);
        archive(&one, [value("flat", START, 2000, "l"), seal(START)]).await;
        assert_eq!(poll(&one, "run?month=2023-08").await["invoices"][0]["total"], 100);

        act(&one, record(&poll(&one, "run?month=2023-08&final=true").await)).await;
        let august = poll(&one, "invoice?month=2023-08&member=flat").await;
        let proof: community::Proof = serde_json::from_value(august["proof"].clone()).expect("a proof");
        assert_eq!(
            (proof.verify(&three.genesis), proof.invoice.total),
            (Ok([1, 2].into()), 100)
        );
        archive(&one, [value("flat", START, 500, "l"), seal(START)]).await;
        stop([one, two, last]).await;

        // The voter that node 1 would ask first stays down.
        let nodes = [three.start(1, None).await, three.start(3, None).await];
        act(&nodes[0], upsert("other", None, None)).await;
        assert_eq!(poll(&nodes[1], "invoice?month=2023-08&member=flat").await, august);
        // The other voter signs what is accepted too.
        let september = poll(&nodes[0], "run?month=2023-09&final=true&accept=doubtful-vat").await;
        assert_eq!(september["accepted"], serde_json::json!(["doubtful-vat"]));
        assert_eq!(september["invoices"][0]["total"], 80 - 30);
        act(&nodes[0], record(&september)).await;
        assert_eq!(
            poll(&nodes[0], "run?month=2023-10").await["invoices"],
            serde_json::json!([])
        );
        stop(nodes).await;
    })
    .await;
}
