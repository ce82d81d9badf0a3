//! The API in one process: the real router, a ledger of one node, no sockets.

mod batches;
mod eaf;
mod epochs;
mod errors;
mod events;
mod gzip;
mod ids;
mod long_responses;
mod market;
mod metering;
mod methods;
mod node;
mod packed;
mod parties;
mod ppas;
mod refusals;
mod request_ids;
mod retries;
mod round_trip;
mod rules;
mod schemas;
mod signing;
mod solo_backend;
mod stream;
mod terms;
mod totals;
mod tutorial;
mod vectors;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, Request, StatusCode};
use config::Cluster;
use ed25519_dalek::{Signer, SigningKey};
use ledger::log::block::Attestation;
use ledger::state::rules_version::NEWEST;
use ledger::{
    Action, Body as EntryBody, Entry, Envelope, Genesis, Ledger, NodeId, Nonce, PublicKey, Signature,
    Timestamp,
};
use parking_lot::{Mutex, RwLock};
use serde_json::{Value, json};
use tower::ServiceExt;

use crate::archive::ArchiveStatus;
use crate::backend::{BareLedger, HealthReport, NodeStatus, Receipt, RequestError, Writes as _};
use crate::runtime::admin_command::{self, AdminCommand, AdminTask};
use crate::runtime::events::{Events, NodeEvent};
use crate::testing::Founders;

const NODE: NodeId = 1;
const EPOCH_MS: u64 = 900_000;
/// The start time of the test ledger, in Unix milliseconds.
const BEGUN: u64 = 1_700_000_000_000;

fn key(seed: u8) -> SigningKey {
    SigningKey::from_bytes(&[seed; 32])
}

fn public(key: &SigningKey) -> PublicKey {
    PublicKey(key.verifying_key().to_bytes())
}

fn genesis() -> Genesis {
    let founders = Founders {
        nodes: 1,
        admin: 2,
        gateway: 3,
    };
    Genesis {
        created: Timestamp::new(BEGUN).expect("in range"),
        ..founders.genesis()
    }
}

/// A single-node backend that applies actions immediately, and signs blocks if signing is enabled.
struct Solo {
    ledger: Arc<RwLock<Ledger>>,
    bare: BareLedger,
    events: Events,
    state: Mutex<State>,
}

struct State {
    index: u64,
    nonces: u64,
    /// Whether the node signs blocks.
    signs: bool,
    /// The errors to return for the next requests.
    faults: VecDeque<RequestError>,
    status: NodeStatus,
    health: HealthReport,
    archive: ArchiveStatus,
    barriers: usize,
    /// The digests of the admin commands received.
    obeyed: BTreeSet<ledger::Digest>,
    is_private: bool,
}

impl Solo {
    fn new() -> Arc<Self> {
        Solo::under(NEWEST)
    }

    fn under(rules: u32) -> Arc<Self> {
        let solo = Solo::empty();
        solo.apply(EntryBody::founding(genesis().with_rules(rules)));
        solo
    }

    /// A node that has not applied the genesis.
    fn empty() -> Arc<Self> {
        let status = NodeStatus {
            node: NODE,
            leader: Some(NODE),
            term: 1,
            ready_at: Some(1),
            voters: vec![NODE],
            ..NodeStatus::default()
        };
        let state = State {
            index: 0,
            nonces: 0,
            signs: true,
            faults: VecDeque::new(),
            status,
            archive: ArchiveStatus::default(),
            health: HealthReport::default(),
            barriers: 0,
            obeyed: BTreeSet::new(),
            is_private: false,
        };
        let ledger = Arc::new(RwLock::new(Ledger::new()));
        let solo = Solo {
            bare: BareLedger::new(Arc::clone(&ledger), key(1)),
            ledger,
            events: Events::default(),
            state: Mutex::new(state),
        };
        Arc::new(solo)
    }

    fn apply(&self, body: EntryBody) -> ledger::Applied {
        let mut state = self.state.lock();
        state.index += 1;
        let at = Timestamp::new(BEGUN + state.index * 1000).expect("in range");
        let applied = self.ledger.write().apply(state.index, &Entry { at, body });
        self.events.put(NodeEvent::Applied(Arc::new(applied.clone())));
        state.status.applied = state.index;
        state.status.committed = state.index;
        if let Some(header) = applied.block.as_ref().filter(|_| state.signs) {
            let signature = Signature(
                key(1)
                    .sign(header.signing_input(&public(&key(1))).as_bytes())
                    .to_bytes(),
            );
            let attestation = Attestation {
                node: NODE,
                index: header.index,
                header: header.digest(),
                signature,
            };
            drop(state);
            self.apply(EntryBody::Attestations {
                attestations: vec![attestation],
            });
        }
        applied
    }

    /// Signs an envelope as a client would.
    fn envelope(&self, signer: &SigningKey, nonce: Nonce, action: Action) -> Envelope {
        let ledger = self.ledger.read();
        crate::gateway::sign_envelope(signer, ledger.cluster(), nonce, ledger.now().plus(60_000), action)
    }

    /// Signs an admin command for this node.
    fn signed_order(&self, task: AdminTask, by: &SigningKey) -> String {
        let ledger = self.ledger.read();
        let order = AdminCommand {
            cluster: ledger.cluster(),
            node: NODE,
            order: task,
            not_after: ledger.now().plus(admin_command::LIFETIME_MS),
            nonce: "once".into(),
        };
        admin_command::issue(&order, &public(by), |message| {
            Signature(by.sign(message).to_bytes())
        })
    }

    fn order(&self, envelope: Envelope) -> Result<Receipt, RequestError> {
        if let Some(fault) = self.state.lock().faults.pop_front() {
            return Err(fault);
        }
        let applied = self.apply(EntryBody::Envelopes {
            envelopes: vec![envelope],
        });
        let answer = applied
            .answers
            .into_iter()
            .next()
            .expect("one envelope, one answer");
        Ok(Receipt {
            index: applied.index,
            position: 0,
            outcome: answer.outcome,
            duplicate: answer.duplicate,
            now: applied.now,
        })
    }
}

/// A client of one node.
struct Client {
    solo: Arc<Solo>,
    router: Router,
}

struct Got {
    status: StatusCode,
    headers: HeaderMap,
    body: Value,
}

impl Got {
    fn message(&self) -> &str {
        self.body["error"]["message"].as_str().expect("an error message")
    }
}

fn paused_runtime() -> tokio::runtime::Runtime {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build();
    runtime.expect("a runtime")
}

impl Client {
    fn new() -> Self {
        Client::under(NEWEST)
    }

    /// For a test that is about older rules.
    fn under(rules: u32) -> Self {
        let mut cluster = Cluster::shipped();
        cluster.limits.body_bytes = 64 << 10;
        cluster.limits.batch = 100;
        // With a single node, handlers contact no peers.
        cluster.nodes.truncate(1);
        let solo = Solo::under(rules);
        Client {
            router: super::router(Arc::clone(&solo), &cluster, Default::default()),
            solo,
        }
    }

    /// Makes the node adopt the newest rules.
    fn adopt(&self) {
        let rules = NEWEST;
        for (signer, action) in [
            (key(1), Action::KnowRules { node: NODE, rules }),
            (key(2), Action::AdoptRules { rules }),
        ] {
            let envelope = self.solo.envelope(&signer, self.solo.nonce(), action);
            let receipt = self.solo.order(envelope).expect("an answer");
            assert_eq!(receipt.outcome.refusal(), None);
        }
    }

    fn send(&self, request: Request<Body>) -> Got {
        let path = request.uri().path().to_owned();
        let answer = self.router.clone().oneshot(request);
        let got = paused_runtime().block_on(async {
            let response = tokio::time::timeout(Duration::from_secs(60), answer)
                .await
                .expect("an answer")
                .expect("infallible");
            let (parts, body) = response.into_parts();
            let bytes = to_bytes(body, usize::MAX).await.expect("a body");
            let body = serde_json::from_slice(&bytes)
                .unwrap_or_else(|_| Value::String(String::from_utf8_lossy(&bytes).into_owned()));
            Got {
                status: parts.status,
                headers: parts.headers,
                body,
            }
        });
        round_trip::check(&path, &got);
        got
    }

    fn raw(&self, method: &str, path: &str, headers: &[(&str, &str)], body: impl Into<Body>) -> Got {
        let mut request = Request::builder().method(method).uri(path);
        for (name, value) in headers {
            request = request.header(*name, value.as_bytes());
        }
        self.send(request.body(body.into()).expect("a request"))
    }

    fn get(&self, path: &str) -> Got {
        self.raw("GET", path, &[], "")
    }

    /// Sends a `POST` request with a JSON body.
    fn post(&self, action: &str, body: &Value) -> Got {
        let path = format!("/api/{}", action.replacen('.', "/", 1));
        self.raw(
            "POST",
            &path,
            &[("content-type", "application/json")],
            body.to_string(),
        )
    }

    fn settle(&self, meter: &str, epoch: u64, consumption: i64) -> Value {
        let body = json!({ "meterId": meter, "epoch": epoch, "consumption": consumption, "label": "x" });
        self.done("balancing.addSettlement", body)
    }

    fn set_rule(&self, asset: &str, rule: Value) {
        self.done("asset.upsert", json!({ "assetId": asset, "balancerule": rule }));
    }

    /// Sends a `POST` request that must succeed.
    fn done(&self, action: &str, body: Value) -> Value {
        let got = self.post(action, &body);
        assert_eq!(got.status, StatusCode::OK, "{action} {body}: {}", got.body);
        got.body
    }
}
