//! Commands don't redo the work of epochs that are booked, sealed and archived.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::quantities::SealCounts;
use super::sealing::two_meters;
use super::{FIRST, Node, write};
use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Output, eventually, gridseal};

/// Changes a node's response to `balancing.metered`.
type Rewrite = fn(Value) -> (u16, Value);

/// Passes one request on to the node, and reports its action.
fn relay(client: &TcpStream, node: &str, rewrite: Rewrite, actions: &mpsc::Sender<String>) -> Option<()> {
    let mut reader = BufReader::new(client);
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let action = head
        .first()?
        .split([' ', '?'])
        .nth(1)?
        .strip_prefix("/api/")?
        .replace('/', ".");
    let length = head
        .iter()
        .find_map(|line| line.strip_prefix("content-length: "))?;
    let body: Value = serde_json::from_reader(reader.take(length.parse().ok()?)).ok()?;
    let response = Request::post(node, &action, &body).send()?;
    let now = response.header("gridseal-now")?.to_owned();
    let (status, body) = match action == "balancing.metered" && response.is_ok() {
        true => rewrite(response.body),
        false => (response.status, response.body),
    };
    actions.send(action).ok()?;
    let (length, mut client) = (body.to_string().len(), client);
    let response =
        format!("HTTP/1.1 {status} X\r\ngridseal-now: {now}\r\ncontent-length: {length}\r\n\r\n{body}");
    client.write_all(response.as_bytes()).ok()
}

/// The result of a command that ran through a proxy.
struct Observed {
    code: i32,
    /// Standard output if it succeeded, and otherwise standard error.
    text: String,
    /// The actions that it called.
    actions: Vec<String>,
}

impl Node {
    /// A node with 200 sealed epochs of two meters, about half of them archived or more.
    fn with_history() -> Self {
        let node = Node::archiving();
        assert_eq!(node.seal(&two_meters("0.100")).sealed_epochs, 200);
        node.await_archived(100);
        node
    }

    /// Runs a command through a proxy.
    fn observe(&self, arguments: &[&str], rewrite: Rewrite) -> Observed {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let proxy = format!("--node={}", listener.local_addr().expect("an address"));
        let (node, (sender, actions)) = (self.0.api(1), mpsc::channel());
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let (node, sender) = (node.clone(), sender.clone());
                std::thread::spawn(move || while relay(&client, &node, rewrite, &sender).is_some() {});
            }
        });
        let Output { code, stdout, stderr } = gridseal(&[arguments, &[&proxy]].concat());
        Observed {
            code,
            text: if code == 0 { stdout } else { stderr },
            actions: actions.try_iter().collect(),
        }
    }

    /// Runs `gridseal seal` on the history, and returns whether it asked the node to seal anything.
    #[track_caller]
    fn seals_again(&self, expected: &str) -> bool {
        let [from, to] = [FIRST, FIRST + 199].map(|epoch| epoch.to_string());
        let Observed { code, text, actions } =
            self.observe(&["seal", "--from", &from, "--to", &to], |body| (200, body));
        assert!(code == 0 && text.says_first(expected), "{text}");
        actions.iter().any(|action| action == "balancing.sealEpochs")
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_known_values_are_read_together_unless_the_node_cannot_answer_so() {
    let node = Node::with_history();
    // The correction goes into the archive too, and reverses a part of both values.
    let corrected = two_meters("0.100").replacen("0.100", "0.070", 2);
    assert_eq!(
        node.seal(&corrected),
        SealCounts {
            new: 0,
            changed: 2,
            late: 2,
            sealed_epochs: 1
        }
    );
    node.await_archived(0);
    let file = write(&node.0.path("files"), "known.csv", &corrected);
    let nodes: [(&str, Rewrite, bool); 3] = [
        ("whole responses", |body| (200, body), false),
        (
            "partial responses",
            |body| {
                (
                    200,
                    body.as_array().into_iter().flatten().take(40).cloned().collect(),
                )
            },
            false,
        ),
        (
            "an epoch that is too large",
            |body| {
                (
                    200,
                    if body[0]["epoch"] == FIRST {
                        json!([])
                    } else {
                        body
                    },
                )
            },
            true,
        ),
    ];
    for (case, rewrite, reads_journals) in nodes {
        let Observed { code, text, actions } = node.observe(&["import", &file], rewrite);
        assert!(
            code == 0 && text.says_first(phrase!("0 values are new, 0 changed, 800 were known")),
            "{case}: {text}"
        );
        assert_eq!(
            actions.iter().any(|action| action == "balancing.journal"),
            reads_journals,
            "{case}"
        );
    }
    let Observed { code, text, .. } = node.observe(&["import", &file], |body| (200, json!([body[1]])));
    assert!(
        code != 0 && text.says(phrase!("the request didn't name")),
        "{text}"
    );

    // A refusal must not be taken for an empty ledger.
    let refuse: Rewrite = |_| {
        (
            404,
            json!({"error": {"code": "unknown_action", "message": "none"}}),
        )
    };
    let Observed { code, text, .. } = node.observe(&["import", &file], refuse);
    assert!(code == 1 && text.contains("unknown_action"), "{text}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_history_stays_up_to_date_after_a_contract_of_others_and_a_restart() {
    let mut node = Node::with_history();
    assert!(!node.seals_again(phrase!("0 of 200")));
    let first = FIRST.to_string();
    for (under, expected) in [("seller", 0), ("sellre", 1)] {
        let arguments = ["seal", "--from", &first, "--to", &first, "--under", under];
        let Observed { code, text, .. } = node.observe(&arguments, |body| (200, body));
        assert_eq!(code, expected, "{text}");
    }
    let terms = json!({"assetId": "barn", "partnerId": "dairy", "direction": "to", "delivery": "matched", "energy": 9});
    node.0.ok(1, "contract.add", &terms);
    assert!(!node.seals_again(phrase!("0 of 200")));

    let cache = node.0.path("data/node-1/cache/checked-epochs");
    let first = eventually("the cache is written", SOON, || std::fs::read(&cache).ok());
    node.0.ok(1, "asset.upsert", &json!({"assetId": "shed"}));
    node.0.drop_log(&[1]);
    eventually("the cache follows the snapshot", SOON, || {
        std::fs::read(&cache).ok().filter(|now| *now != first)
    });
    node.0.kill9(1);
    node.0.restart(1);
    assert!(!node.seals_again(phrase!("0 of 200")));

    let terms = json!({"assetId": "seller", "partnerId": "buyer", "direction": "to", "energy": 9, "valid_from": FIRST + 190});
    node.0.ok(1, "contract.add", &terms);
    node.0.drop_log(&[1]);
    node.0.kill9(1);
    std::fs::write(&cache, first).expect("an outdated cache");
    node.0.restart(1);
    assert!(node.seals_again(phrase!("10 of 200")));
}
