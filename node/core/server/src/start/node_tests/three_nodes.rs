//! Test harness: three nodes in one process, with an in-memory network and real files.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use config::Cluster;
use ed25519_dalek::SigningKey;
use ledger::log::entry::NEWEST;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::{Action, AssetId, Epoch, Genesis, GramsCo2, Ledger, MicroCurrency, Settlement, Timestamp, Wh};
use parking_lot::{Mutex, RwLock};
use raft::{BoxFuture, BoxStream, FileDisk, Listener, Network};
use tokio::sync::mpsc;
use tower::ServiceExt as _;

use crate::base::seams::{Clock, Seams, SystemClock, SystemEntropy};
use crate::fault_injection::byzantine::ByzantineConfig;
use crate::gateway::Receipt;
use crate::start::{Home, Node, NodeConfig, NodeOptions, start};
use crate::testing::Founders;

/// An in-memory network whose connections are pairs of pipes and whose addresses are names.
#[derive(Clone, Default)]
struct MemoryNetwork {
    listening: Arc<Mutex<BTreeMap<String, mpsc::UnboundedSender<BoxStream>>>>,
    /// Addresses that refuse connections.
    hidden: Arc<Mutex<BTreeSet<String>>>,
}

struct Accepting {
    addr: String,
    streams: mpsc::UnboundedReceiver<BoxStream>,
}

impl Network for MemoryNetwork {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let (near, far) = tokio::io::duplex(1 << 20);
            let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
            if self.hidden.lock().contains(addr) {
                return Err(refused());
            }
            let listener = self.listening.lock().get(addr).cloned().ok_or_else(refused)?;
            listener.send(Box::new(far)).map_err(|_| refused())?;
            Ok(Box::new(near) as BoxStream)
        })
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let (sender, streams) = mpsc::unbounded_channel();
            self.listening.lock().insert(addr.to_owned(), sender);
            Ok(Box::new(Accepting {
                addr: addr.to_owned(),
                streams,
            }) as Box<dyn Listener>)
        })
    }
}

impl Listener for Accepting {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxStream, String)>> {
        Box::pin(async move {
            let stream = self
                .streams
                .recv()
                .await
                .ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected))?;
            Ok((stream, "memory".to_owned()))
        })
    }

    fn local_addr(&self) -> String {
        self.addr.clone()
    }
}

/// The system clock plus an offset in milliseconds.
#[derive(Default)]
struct Shifted(AtomicI64);

impl Clock for Shifted {
    fn now(&self) -> Timestamp {
        let ahead_ms = self.0.load(Ordering::Relaxed);
        Timestamp::ZERO.plus(SystemClock.now().get().saturating_add_signed(ahead_ms))
    }
}

/// Three nodes and the state needed to restart them.
pub(super) struct Three {
    pub(super) dir: tempfile::TempDir,
    network: MemoryNetwork,
    config: Cluster,
    clocks: [Arc<Shifted>; 3],
    pub(super) genesis: Genesis,
}

pub(super) fn key(n: u8) -> SigningKey {
    SigningKey::from_bytes(&[n; 32])
}

impl Three {
    pub(super) fn new(more: &str) -> Self {
        let nodes: String = (1..=3)
            .map(|id| {
                format!("[[node]]\nid = {id}\napi = \"127.0.0.1:{id}\"\npeer = \"127.0.0.1:100{id}\"\n")
            })
            .collect();
        let text = format!("epoch_ms = 900000\ndevelopment = true\n{nodes}{more}");
        let founders = Founders {
            nodes: 3,
            admin: 101,
            gateway: 100,
        };
        Three {
            dir: tempfile::tempdir().expect("a directory"),
            network: MemoryNetwork::default(),
            config: Cluster::parse("test", &text).expect("a cluster file"),
            clocks: Default::default(),
            genesis: Genesis {
                created: SystemClock.now(),
                ..founders.genesis()
            },
        }
    }

    /// For a test that is about older rules.
    pub(super) fn under(self, rules: u32) -> Self {
        Three {
            genesis: self.genesis.with_rules(rules),
            ..self
        }
    }

    /// For tests that keep using the leader that they have found: a stall on a busy machine doesn't depose
    /// it.
    pub(super) fn with_steady_leader() -> Self {
        Three::new("[timing]\nelection_min_ms = 4000\nelection_max_ms = 5000\n")
    }

    /// Sets the clocks of these nodes forward by `ms` milliseconds, or back.
    pub(super) fn shift_clocks(&self, ids: &[u64], ms: i64) {
        for id in ids {
            let place = usize::try_from(id - 1).expect("small");
            self.clocks[place].0.fetch_add(ms, Ordering::Relaxed);
        }
    }

    /// Lets `ms` milliseconds pass for the clocks and the ledger, in steps too small for a jump.
    pub(super) async fn pass(&self, node: &Node, ms: u64) {
        let now = || node.gateway().ledger().read().now();
        let then = now().plus(ms);
        while now() < then {
            let next = now().plus(20_000);
            self.shift_clocks(&[1, 2, 3], 20_000);
            // Skip a second, which is the interval at which the nodes read each other's clocks.
            tokio::time::pause();
            tokio::time::advance(Duration::from_secs(1)).await;
            tokio::time::resume();
            let written = async {
                while now() < next {
                    let _ = node.gateway().submit(settle("pv", 7, 5), None).await;
                }
            };
            within("the ledger's time", written).await;
        }
    }

    /// Blocks connections to a node. It can still reach the others.
    pub(super) fn hide(&self, id: u8) {
        self.network.hidden.lock().insert(format!("127.0.0.1:100{id}"));
    }

    /// Makes a hidden node reachable again.
    pub(super) fn show(&self, id: u8) {
        self.network.hidden.lock().remove(&format!("127.0.0.1:100{id}"));
    }

    /// Starts a bare replica in the place of a node.
    pub(super) async fn start_replica(
        &self,
        id: u64,
        machine: Box<dyn raft::StateMachine>,
        service: Arc<dyn raft::Service>,
    ) -> raft::Replica {
        let mut config = raft::Config::new(id, self.genesis.cluster().0, format!("127.0.0.1:100{id}"), id);
        config.secret = raft::Secret([7; 32]);
        let disk = Arc::new(FileDisk::new(self.dir.path().join(format!("node-{id}"))));
        let started = raft::Replica::start(
            raft::StartOptions::default(),
            config,
            disk,
            Arc::new(self.network.clone()),
            machine,
            service,
        );
        started.await.expect("the replica starts")
    }

    /// Waits until a node has recorded that all members read the newest entry version.
    pub(super) async fn has_met_all(&self, id: u8) {
        let record = self
            .dir
            .path()
            .join(format!("node-{id}/upgraded/entries-{NEWEST}"));
        reached("the record of the versions", || record.exists()).await;
    }

    pub(super) async fn start(&self, id: u8, falsify: Option<ByzantineConfig>) -> Node {
        self.start_at(Home::default(), id, falsify).await
    }

    pub(super) async fn start_at(&self, home: Home, id: u8, falsify: Option<ByzantineConfig>) -> Node {
        let config = NodeConfig {
            id: u64::from(id),
            cluster: self.config.clone(),
            genesis: self.genesis.clone(),
            node_key: key(id),
            gateway_key: Some(key(100)),
            peers_secret: raft::Secret([7; 32]),
            falsify,
        };
        let seams = Seams {
            disk: Arc::new(FileDisk::new(self.dir.path().join(format!("node-{id}")))),
            network: Arc::new(self.network.clone()),
            clock: Arc::<Shifted>::clone(&self.clocks[usize::from(id) - 1]),
            entropy: Arc::new(SystemEntropy),
        };
        let options = NodeOptions {
            home,
            ..NodeOptions::default()
        };
        start(options, config, seams).await.expect("the node starts")
    }
}

fn asset(name: &str) -> AssetId {
    AssetId::try_from(name).expect("a name")
}

pub(super) fn epoch(n: u64) -> Epoch {
    Epoch::new(n).expect("an epoch")
}

pub(super) fn upsert(name: &str, from: Option<&str>, to: Option<&str>) -> Action {
    Action::UpsertAsset {
        asset: asset(name),
        kind: None,
        rule: Some(Rule {
            from: from.map(asset),
            to: to.map(asset),
        }),
        metadata: BTreeMap::new(),
    }
}

pub(super) fn settle(meter: &str, at: u64, consumption: i64) -> Action {
    Action::Settle {
        settlements: vec![Settlement {
            meter: asset(meter),
            epoch: epoch(at),
            consumption: Wh::new(consumption).expect("watt-hours"),
            label: "virtual_1".try_into().expect("a label"),
            co2eq: GramsCo2::ZERO,
            autoseal: None,
        }],
    }
}

fn contract(id: &str, owner: &str, partner: &str, energy: i64, delivery: Delivery) -> Action {
    Action::AddContract {
        terms: Terms {
            id: id.try_into().expect("a name"),
            asset: asset(owner),
            partner: asset(partner),
            direction: Direction::To,
            delivery,
            energy: Wh::new(energy).expect("watt-hours"),
            load_min: Wh::ZERO,
            load_max: None,
            energy_total: None,
            valid_from: None,
            valid_until: None,
            price: MicroCurrency::ZERO,
        },
        status: Status::Active,
        priority: 1,
    }
}

/// The actions of a small community in one epoch. Members become groups of their own only after they were
/// settled.
pub(super) fn sample_actions(at: u64) -> Vec<Action> {
    vec![
        upsert("seller", Some("grid"), Some("grid")),
        upsert("buyer", Some("grid"), Some("grid")),
        upsert("pv", None, Some("seller")),
        upsert("load", Some("buyer"), None),
        settle("pv", at, 500),
        settle("load", at, 300),
        settle("loose", at, 7),
        settle("seller", at, -20),
        contract(&format!("a{at}"), "seller", "buyer", 200, Delivery::Matched),
        contract(&format!("b{at}"), "buyer", "load", 10, Delivery::Firm),
        Action::SealEpoch {
            epoch: epoch(at),
            under: None,
        },
        settle("pv", at, 40),
        Action::SealEpoch {
            epoch: epoch(at),
            under: None,
        },
    ]
}

/// Awaits a future with a timeout, so that the test fails instead of hanging.
pub(super) async fn within<T>(what: &str, future: impl Future<Output = T>) -> T {
    match tokio::time::timeout(Duration::from_secs(60), future).await {
        Ok(done) => done,
        Err(_) => panic!("{what}: not within a minute"),
    }
}

/// Polls a condition that has no notification.
pub(super) async fn reached(what: &str, condition: impl Fn() -> bool) {
    let polling = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    within(what, polling).await;
}

pub(super) async fn stop(nodes: impl IntoIterator<Item = Node>) {
    for node in nodes {
        within("a shutdown", node.shutdown()).await.expect("no fault");
    }
}

pub(super) async fn act(node: &Node, action: Action) -> Receipt {
    let receipt = within("an action", node.gateway().submit(action.clone(), None)).await;
    let receipt = receipt.unwrap_or_else(|error| panic!("{action:?}: {error}"));
    assert_eq!(receipt.outcome.refusal(), None, "{action:?}");
    receipt
}

/// A node's HTTP router.
pub(super) fn edge(node: &Node) -> axum::Router {
    crate::api::router(
        Arc::new(node.backend().clone()),
        &Cluster::shipped(),
        Default::default(),
    )
}

/// Sends a `GET` request and returns the status and the body.
pub(super) async fn asked(edge: &axum::Router, path: &str) -> (u16, String) {
    let request = axum::extract::Request::get(path).body(axum::body::Body::empty());
    let answer = edge
        .clone()
        .oneshot(request.expect("a request"))
        .await
        .expect("infallible");
    let status = answer.status().as_u16();
    let body = axum::body::to_bytes(answer.into_body(), usize::MAX).await;
    (
        status,
        String::from_utf8_lossy(&body.expect("a body")).into_owned(),
    )
}

/// Holds the ledger's lock on another thread, as sealing a large epoch does, until dropped or timed out.
pub(super) struct Held {
    over: Option<std::sync::mpsc::Sender<()>>,
    holder: Option<std::thread::JoinHandle<()>>,
}

impl Held {
    pub(super) fn new(ledger: &Arc<RwLock<Ledger>>) -> Held {
        let (over, wait) = std::sync::mpsc::channel();
        let (began, begun) = std::sync::mpsc::channel();
        let ledger = Arc::clone(ledger);
        let holder = std::thread::spawn(move || {
            let _held = ledger.write();
            began.send(()).expect("the test runs");
            // Hold the lock until the test releases it, but for ten seconds at most.
            let _ = wait.recv_timeout(Duration::from_secs(10));
        });
        begun.recv().expect("the thread runs");
        Held {
            over: Some(over),
            holder: Some(holder),
        }
    }

    pub(super) fn is_held(&self) -> bool {
        self.holder.as_ref().is_some_and(|holder| !holder.is_finished())
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        drop(self.over.take());
        if let Some(holder) = self.holder.take() {
            holder.join().expect("no panic");
        }
    }
}

/// Waits until a node has applied the genesis.
pub(super) async fn has_begun(node: &Node) {
    let mut applied = node.gateway().replica().watch_applied();
    while node.gateway().ledger().read().genesis().is_none() {
        let changed = within("the genesis", applied.changed()).await;
        changed.expect("the node runs");
    }
}

/// Waits until all blocks of a node's ledger are certified and there are at least `least`, then lists them.
pub(super) async fn certified(node: &Node, least: usize) -> Vec<(ledger::Digest, usize)> {
    let mut applied = node.gateway().replica().watch_applied();
    let all = async {
        loop {
            {
                let ledger = node.gateway().ledger().read();
                let blocks: Vec<_> = ledger.blocks(0, usize::MAX).collect();
                if blocks.len() >= least && blocks.iter().all(|block| block.certified) {
                    return blocks
                        .iter()
                        .map(|block| (block.digest, block.signatures.len()))
                        .collect();
                }
            }
            applied.changed().await.expect("the node runs");
        }
    };
    within("certified blocks", all).await
}

pub(super) async fn on_local_set(test: impl Future<Output = ()>) {
    tokio::task::LocalSet::new().run_until(test).await;
}
