//! The `answers` checker accepts the product's responses, and rejects them if any one value is changed.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::http::Request;
use bytes::Bytes;
use checkers::clients::answers;
use checkers::history::{History, Query, Shown};
use checkers::oracle::book::Book;
use checkers::oracle::comparison::Payload;
use config::Cluster as Config;
use ledger::Action;
use ledger::state::rules_version::NEWEST;
use parking_lot::RwLock;
use phrases::{Says as _, phrase};
use serde_json::{Map, Value, json};
use server::backend::BareLedger;
use tower::ServiceExt as _;

use super::common::{Cluster, node_key, script};
use super::log::Compared;

/// EAF's reference lesson, extended by a price, a corrected late value, an audit rule, and a contract that
/// never applies. The later lines cover assets with different upstreams for drawing and delivering: a
/// consumer with no residual, its house, whose deficit is booked by sealing, a neighbour with a zero reading,
/// and unsealed variants of these.
const LINES: [&str; 30] = [
    "rule production1 to=seller1",
    "rule seller1 from=bigbalancer to=bigbalancer",
    "contract ppa1 seller1->buyer1 200 max=20000 price=250000",
    "contract ppa0 seller1<-buyer1 7 firm min=1 total=70 from=1338 until=1400 prio=2 status=suspended price=-3",
    "settle production1 1337 500 co2=70",
    "seal production1 1337",
    "seal seller1 1337",
    "settle production1 1337 30",
    "correct production1 1337",
    "correct seller1 1337",
    "audit buyer1 2 a1 a2",
    "settle buyer1 1338 -9 co2=4",
    "settle tardy1 1339 5",
    "seal tardy1 1339",
    "settle tardy1 1339 6 co2=2",
    "settle later1 1340 5",
    "seal later1 1340",
    "settle later1 1340 6 co2=2",
    "rule house1 from=grid1 to=market1",
    "rule empty1 from=grid1 to=market1",
    "rule home1 from=house1",
    "rule open1 from=house2",
    "rule nothing1 from=grid1 to=market1",
    "settle home1 1337 5 co2=2",
    "seal home1 1337",
    "seal house1 1337",
    "settle empty1 1337 0",
    "seal empty1 1337",
    "settle open1 1337 5 co2=2",
    "settle nothing1 1337 0",
];

/// Response fields that other checkers cover: seal tokens have their own checker.
const CHECKED_ELSEWHERE: [&str; 1] = ["seal"];

pub(super) fn book() -> Book {
    Node::new().book
}

/// The product's API over a log, and the oracle's books for the same log.
pub(super) struct Node {
    book: Book,
    router: axum::Router,
}

impl Node {
    fn new() -> Self {
        Node::with_rules(NEWEST)
    }

    fn with_rules(rules: u32) -> Self {
        let mut cluster = Cluster::with_rules(rules);
        for line in LINES {
            let outcome = cluster.act(script::parse(line).expect("an action"));
            assert_eq!(outcome.refusal(), None, "{line}");
        }
        let metadata = [("size", "9"), ("owner", "nobody's JSON")];
        let metadata = metadata.map(|(name, text)| (name.to_owned(), text.to_owned()));
        cluster.act(Action::UpsertAsset {
            asset: "seller1".try_into().expect("a name"),
            kind: Some("trader".to_owned()),
            rule: None,
            metadata: metadata.into(),
        });
        Node::of(cluster)
    }

    pub(super) fn of(cluster: Cluster) -> Self {
        let entries = cluster.log.iter();
        let log: BTreeMap<u64, Payload> = entries
            .map(|(index, bytes)| (*index, Payload::App(Bytes::from(bytes.clone()))))
            .collect();
        let backend = BareLedger::new(Arc::new(RwLock::new(cluster.ledger)), node_key(1));
        Node {
            book: Compared::of(&log).book,
            router: server::api::router(Arc::new(backend), &Config::shipped(), Default::default()),
        }
    }

    pub(super) fn ask(&self, action: &str, params: &Value) -> Value {
        let request = Request::post(format!("/api/{}", action.replace('.', "/")));
        let request = request.header("content-type", "application/json");
        let request = request.body(Body::from(params.to_string())).expect("a request");
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build();
        runtime.expect("a runtime").block_on(async {
            let response = self.router.clone().oneshot(request).await.expect("infallible");
            let body = to_bytes(response.into_body(), usize::MAX).await.expect("a body");
            serde_json::from_slice(&body).expect("JSON")
        })
    }

    /// Returns the violations for a node that answers this request with `body`.
    fn violations(&self, action: &str, params: &Value, body: Value) -> Vec<String> {
        let asked = Query {
            action: action.to_owned(),
            params: params.clone(),
            body,
        };
        self.check(Shown {
            asked: vec![asked],
            ..self.shown()
        })
    }

    /// A minimal final state. It includes the contracts, because they are always checked.
    fn shown(&self) -> Shown {
        let contracts = self.ask("contract.list", &json!({}));
        Shown {
            contracts: contracts.as_array().expect("a list").clone(),
            ..Shown::default()
        }
    }

    fn check(&self, shown: Shown) -> Vec<String> {
        let history = History {
            shown: [(1, shown)].into(),
            ..History::default()
        };
        answers::check(&history, &self.book)
    }
}

fn at(asset: &str, epoch: u64) -> Value {
    json!({"assetId": asset, "epoch": epoch})
}

fn of(asset: &str) -> Value {
    json!({ "assetId": asset })
}

/// Requests for every kind of query that the checker supports.
fn queries() -> Vec<(&'static str, Value)> {
    let mut asked = vec![
        ("balancing.latestBalances", of("buyer1")),
        (
            "balancing.latestBalances",
            json!({"assetId": "buyer1", "n": 2, "before": 1339}),
        ),
        (
            "balancing.latestBalances",
            json!({"assetId": "buyer1", "before": 1338}),
        ),
        (
            "balancing.journal",
            json!({"assetId": "seller1", "epoch": 1337, "offset": 1, "limit": 2}),
        ),
        (
            "balancing.journal",
            json!({"assetId": "seller1", "epoch": 1337, "offset": 9}),
        ),
        ("balancing.late", json!({})),
        ("balancing.late", of("tardy1")),
        ("balancing.late", json!({"epoch": 1339, "limit": 1})),
        ("balancing.late", json!({"limit": 1})),
        ("balancing.late", json!({"epoch": 1337})),
        ("balancing.assets", json!({})),
        ("balancing.assets", json!({"q": "^t"})),
        ("balancing.assets", json!({"q": "buyer1"})),
        ("asset.find", json!({"q": "^s"})),
        ("asset.find", json!({"q": "buyer1"})),
        ("asset.find", json!({"type": "trader", "limit": 3})),
        ("asset.find", json!({"q": "^b", "limit": 1})),
        ("asset.query", json!({"q": {"type": "trader"}})),
        ("asset.query", json!({"q": {"balancerule.from": "bigbalancer"}})),
        (
            "asset.query",
            json!({"q": {"balancerule.to": {"$ne": "seller1"}}, "limit": 2}),
        ),
        ("contract.list", json!({})),
        ("contract.list", json!({"limit": 1})),
        ("contract.list", json!({"status": "active"})),
        (
            "contract.list",
            json!({"partnerId": "buyer1", "assetId": "seller1"}),
        ),
        ("contract.list", json!({"partnerId": "seller1"})),
        (
            "balancing.getUpstream",
            json!({"assetId": "production1", "energy": 5}),
        ),
        (
            "balancing.getUpstream",
            json!({"assetId": "production1", "energy": 0}),
        ),
    ];
    for asset in ["seller1", "buyer1", "production1", "nobody"] {
        for action in [
            "asset.get",
            "balancing.getUpstream",
            "balancing.peers",
            "balancing.statements",
            "meritorder.get",
        ] {
            asked.push((action, of(asset)));
        }
    }
    for place in [
        at("seller1", 1337),
        at("buyer1", 1337),
        at("buyer1", 1338),
        at("tardy1", 1339),
        at("home1", 1337),
        at("house1", 1337),
        at("empty1", 1337),
        at("open1", 1337),
        at("nothing1", 1337),
        at("nobody", 1337),
    ] {
        for action in [
            "audit.requestApproval",
            "balancing.balance",
            "balancing.isSealed",
            "balancing.journal",
            "balancing.late",
            "balancing.sealedBalance",
            "balancing.statements",
            "balancing.unsealedBalance",
        ] {
            asked.push((action, place.clone()));
        }
    }
    asked
}

/// The fields of this action's response that the checker ignores.
fn unchecked_fields(action: &str) -> &'static [&'static str] {
    match action {
        "audit.requestApproval" => &["assetId", "epoch", "service", "type"],
        "balancing.balance" | "balancing.sealedBalance" => &["index"],
        "balancing.peers" => &["to", "type"],
        "balancing.statements" => &["time"],
        _ => &[],
    }
}

/// Returns every variant of `value` with one value changed. Statement ids are skipped, because they only have
/// to be unique. In an error, only the code is changed.
fn altered(value: &Value, unchecked_fields: &[&str]) -> Vec<Value> {
    match value {
        Value::Object(fields) if fields.contains_key("error") => vec![json!({"error": {"code": "another"}})],
        Value::Object(fields) => {
            let with = |name: &String, value: Value| -> Value {
                let mut fields: Map<String, Value> = fields.clone();
                fields.insert(name.clone(), value);
                fields.into()
            };
            let is_unchecked = |name: &str| {
                name == "id" || CHECKED_ELSEWHERE.contains(&name) || unchecked_fields.contains(&name)
            };
            let fields = fields.iter().filter(|(name, _)| !is_unchecked(name));
            let altered = fields.map(|(name, value)| (name, altered(value, unchecked_fields)));
            altered
                .flat_map(|(name, all)| all.into_iter().map(move |value| with(name, value)))
                .collect()
        }
        Value::Array(items) => {
            let mut all = Vec::new();
            for (place, item) in items.iter().enumerate() {
                let with = |value: Option<Value>| {
                    let mut items = items.clone();
                    items.splice(place..=place, value);
                    Value::Array(items)
                };
                all.extend(
                    altered(item, unchecked_fields)
                        .into_iter()
                        .map(|value| with(Some(value))),
                );
                all.push(with(None));
            }
            if items.is_empty() {
                all.push(json!([{}]));
            }
            all
        }
        Value::Number(n) => vec![json!(n.as_i64().expect("small") + 1)],
        Value::String(text) => vec![json!(format!("{text}x"))],
        Value::Bool(flag) => vec![json!(!flag)],
        Value::Null => vec![json!(1)],
    }
}

#[test]
fn correct_responses_are_accepted_and_altered_ones_are_reported() {
    assert_only_correct_responses_pass(&Node::new());
}

/// Rules 1 book residuals differently, and their seals have fewer fields.
#[test]
fn responses_are_also_checked_under_rules_1() {
    assert_only_correct_responses_pass(&Node::with_rules(1));
}

fn assert_only_correct_responses_pass(node: &Node) {
    let (mut tried, mut missed) = (0, Vec::new());
    for (action, params) in queries() {
        let correct = node.ask(action, &params);
        assert_eq!(node.violations(action, &params, correct.clone()), [""; 0]);
        for wrong in altered(&correct, unchecked_fields(action)) {
            tried += 1;
            if node.violations(action, &params, wrong.clone()).len() != 1 {
                missed.push(format!("{action} {params}: {correct} became {wrong}"));
            }
        }
    }
    assert!(
        missed.is_empty(),
        "{} are not detected:\n{}",
        missed.len(),
        missed.join("\n")
    );
    assert!(tried > 1_000, "{tried}");
}

#[test]
fn final_journals_and_contracts_must_match_the_books() {
    let node = Node::new();
    let places = [("seller1", 1337), ("buyer1", 1337)];
    let journals = places.map(|(asset, epoch)| {
        let journal = node.ask("balancing.journal", &at(asset, epoch));
        ((asset.to_owned(), epoch), journal)
    });
    let correct = || Shown {
        journals: journals.clone().into(),
        ..node.shown()
    };
    assert_eq!(node.check(correct()), [""; 0]);
    for (place, journal) in &journals {
        for wrong in altered(journal, &[]) {
            let mut shown = correct();
            shown.journals.insert(place.clone(), wrong.clone());
            assert_eq!(node.check(shown).len(), 1, "{wrong} is not detected");
        }
    }
    for wrong in altered(&json!(correct().contracts), &[]) {
        let mut shown = correct();
        shown.contracts = wrong.as_array().expect("a list").clone();
        assert_eq!(node.check(shown).len(), 1, "{wrong} is not detected");
    }
    // A duplicate statement id is a violation.
    let mut twice = correct();
    let statements = &mut twice
        .journals
        .get_mut(&journals[0].0)
        .expect("the journal exists")["statements"];
    statements[4]["id"] = statements[0]["id"].clone();
    assert_eq!(node.check(twice).len(), 1);
}

#[test]
fn without_a_version_the_newest_is_proved() {
    let node = Node::new();
    let place = at("seller1", 1337);
    let proved = |version: Value| {
        let asked = json!({"assetId": "seller1", "epoch": 1337, "version": version});
        let proof = node.ask("balancing.proof", &asked);
        node.violations("balancing.proof", &place, proof).len()
    };
    assert_eq!(
        (proved(json!(null)), proved(json!(1)), proved(json!(0))),
        (0, 0, 1)
    );
}

#[test]
fn an_unsupported_query_is_reported() {
    let messages = Node::new().violations("weather.forecast", &of("seller1"), json!("sunny"));
    assert!(
        messages[0].says(phrase!("the checker has no expectation for weather.forecast")),
        "{messages:?}"
    );
}
