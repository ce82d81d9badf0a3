//! Calls to a cluster's nodes, and waiting for what they report.

use std::time::Duration;

use phrases::Says as _;
use serde_json::{Value, json};

use super::Output;
use super::cluster::Cluster;
use super::http::{Request, Response};
use super::wait::{SOON, eventually};

impl Cluster {
    /// One attempt at one node; `None` if it is silent.
    pub fn try_call(&self, id: u64, action: &str, body: &Value) -> Option<Response> {
        Request::post(&self.api(id), action, body).send()
    }

    /// The [outcome](Request::outcome) of a call to one node, whatever it is.
    #[track_caller]
    pub fn call(&self, id: u64, action: &str, body: &Value) -> Response {
        Request::post(&self.api(id), action, body).outcome()
    }

    /// The body of a [call](Self::call) that must succeed.
    #[track_caller]
    pub fn ok(&self, id: u64, action: &str, body: &Value) -> Value {
        let answer = self.call(id, action, body);
        assert!(
            answer.is_ok(),
            "{action} {body} on node {id}: {} {}",
            answer.status,
            answer.body
        );
        answer.body
    }

    /// Books a settlement and seals its epoch, each exactly once, through these nodes.
    #[track_caller]
    pub fn settle_and_seal(&self, ids: &[u64], settlement: &Value) {
        let (epoch, wh) = (&settlement["epoch"], &settlement["consumption"]);
        for (action, body) in [
            ("balancing.addSettlement", settlement),
            ("balancing.sealEpoch", &json!({"epoch": epoch})),
        ] {
            self.persist(ids, action, body, &format!("{action} {epoch} {wh}"))
                .ok();
        }
    }

    /// A write that is tried on these nodes until one answers other than 429, 503 or 504, always with one
    /// key.
    #[track_caller]
    pub fn persist(&self, ids: &[u64], action: &str, body: &Value, key: &str) -> Response {
        let mut turn = 0;
        eventually(&format!("{action} {body} is answered"), SOON, || {
            let id = ids[turn % ids.len()];
            turn += 1;
            let request = Request::post(&self.api(id), action, body)
                .key(key)
                .within(Duration::from_secs(5));
            request
                .send()
                .filter(|answer| !matches!(answer.status, 429 | 503 | 504))
        })
    }

    /// Waits until all nodes have said in the log which rules they know: the last that they say by
    /// themselves.
    #[track_caller]
    pub fn wait_until_rules_are_known(&self) {
        eventually("all nodes have said which rules they know", SOON, || {
            let status = self.status(1)?;
            (status["rules"]["unknown_to"] == json!([])).then_some(())
        });
    }

    /// Has the cluster adopt these rules.
    #[track_caller]
    pub fn adopt_rules(&self, rules: u32) {
        self.wait_until_rules_are_known();
        self.ok(1, "cluster.adoptRules", &json!({ "rules": rules }));
    }

    /// A node's own answer to `cluster.status`.
    pub fn status(&self, id: u64) -> Option<Value> {
        let request = Request::post(&self.api(id), "cluster.status", &json!({})).local();
        request.send().filter(Response::is_ok).map(|answer| answer.body)
    }

    /// The leader that these nodes agree on.
    #[track_caller]
    pub fn leader(&self, among: &[u64]) -> u64 {
        eventually(&format!("{among:?} agree on a leader among them"), SOON, || {
            let leaders: Vec<Option<u64>> = among
                .iter()
                .map(|&id| self.status(id).and_then(|status| status["leader"].as_u64()))
                .collect();
            let first = leaders.first().copied().flatten()?;
            (among.contains(&first) && leaders.iter().all(|leader| *leader == Some(first))).then_some(first)
        })
    }

    /// All blocks a node has.
    pub fn blocks(&self, id: u64) -> Option<Vec<Value>> {
        let mut chain: Vec<Value> = Vec::new();
        loop {
            let from = chain
                .last()
                .map_or(0, |block| block["index"].as_u64().expect("an index") + 1);
            let body = json!({"from": from, "limit": 1_000});
            let request = Request::post(&self.api(id), "cluster.blocks", &body).local();
            let page = self.with_access(request).send().filter(Response::is_ok)?.body;
            let page = page.as_array().expect("a list of blocks").clone();
            if page.is_empty() {
                return Some(chain);
            }
            chain.extend(page);
        }
    }

    /// Waits until these nodes have the same chain, at least `least` blocks long, and all of it certified.
    #[track_caller]
    pub fn certified(&self, ids: &[u64], least: usize) -> Vec<Value> {
        let digests = |chain: &[Value]| -> Vec<(Value, Value)> {
            chain
                .iter()
                .map(|block| (block["index"].clone(), block["digest"].clone()))
                .collect()
        };
        eventually(
            &format!("{ids:?} have one certified chain of {least} blocks or more"),
            SOON,
            || {
                let chains: Vec<Vec<Value>> = ids.iter().map(|&id| self.blocks(id)).collect::<Option<_>>()?;
                let longest = chains.iter().map(Vec::len).max()?;
                let done = |chain: &Vec<Value>| {
                    chain.len() == longest && chain.iter().all(|block| block["certified"] == true)
                };
                if longest < least || !chains.iter().all(done) {
                    return None;
                }
                let first = digests(&chains[0]);
                assert!(
                    chains.iter().all(|chain| digests(chain) == first),
                    "the chains differ: {chains:?}"
                );
                chains.into_iter().next()
            },
        )
    }

    /// Has these nodes drop the log that a snapshot covers: whoever was away comes by a snapshot then.
    pub fn drop_log(&self, ids: &[u64]) {
        let data = self.data();
        for id in ids {
            let Output { code, stdout, stderr } =
                self.cli(&["member", "--data", &data, "snapshot", "--id", &id.to_string()]);
            assert_eq!(code, 0, "{stdout}{stderr}");
        }
    }

    /// Waits until `gridseal status` ends with this code and prints all these parts. On a busy machine a
    /// single run may see an election, or give up on a slow node.
    #[track_caller]
    pub fn status_shows(&self, expected: i32, parts: &[&str]) -> String {
        eventually(
            &format!("status ends with {expected} and shows {parts:?}"),
            SOON,
            || {
                let Output { code, stdout, stderr } = self.cli(&["status"]);
                println!("{code} {stdout}{stderr}");
                (code == expected && parts.iter().all(|part| stdout.says(part))).then_some(stdout)
            },
        )
    }
}
