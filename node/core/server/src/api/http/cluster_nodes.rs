//! The nodes that this node queries on behalf of a client, and their API addresses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use config::{Cluster, split_scheme};
use gridseal_client::address::is_dial_out;
use gridseal_client::{ApiRequest, ApiResponse, Client, Connector};
use ledger::NodeId;
use parking_lot::Mutex;
use protocol::response::node::cluster::DialOut;
use serde_json::Value;
use tokio::time::{Instant, timeout};

use super::csrf::host_name;
use crate::backend::Backend;

/// Each client here has one address, and this is its position.
const ONLY_NODE: usize = 0;

/// The nodes of the cluster file, as it was at the start, and the members that it has gained or moved since.
#[derive(Debug)]
pub(crate) struct ClusterNodes {
    /// A client of each node whose address is known.
    clients: Mutex<BTreeMap<NodeId, Arc<Client>>>,
    connector: Connector,
    /// The host names of the APIs, in a development cluster.
    pub(crate) development_hosts: Option<Vec<String>>,
    /// The timeout for another node's status: [`Self::TIMEOUT`], or longer if the timing is configured for
    /// distant nodes.
    timeout: Duration,
    /// The cached response of `cluster.nodes`, and when it was requested.
    pub(crate) cache: tokio::sync::Mutex<Option<(Instant, Value)>>,
    /// The cached response of `cluster.dialOuts`, and when it was made.
    pub(crate) dial_outs: tokio::sync::Mutex<Option<(Instant, Vec<DialOut<Value>>)>>,
}

/// A node of the cluster.
#[derive(Debug)]
pub(crate) struct ClusterNode {
    pub(crate) id: NodeId,
    /// A client of this node alone; `None` for a voter that the cluster file lacks.
    pub(crate) client: Option<Arc<Client>>,
    timeout: Duration,
}

impl ClusterNodes {
    /// How long another node may take to return its status; a healthy one nearby responds at once.
    const TIMEOUT: Duration = Duration::from_millis(700);
    /// The longest such timeout. It equals the default election timeout with `network = "wan"`.
    const MAX_TIMEOUT: Duration = Duration::from_millis(2500);

    pub(crate) fn new(cluster: &Cluster, connector: Connector) -> ClusterNodes {
        let hosts = cluster.nodes.iter().map(|node| {
            let (_, authority) = split_scheme(&node.api);
            host_name(authority).to_owned()
        });
        let clients = cluster
            .nodes
            .iter()
            .map(|node| (node.id, Self::client(&connector, &node.api)));
        let election_timeout = Duration::from_millis(cluster.timing.election_max_ms);

        ClusterNodes {
            clients: Mutex::new(clients.collect()),
            connector,
            development_hosts: cluster.development.then(|| hosts.collect()),
            timeout: election_timeout.clamp(Self::TIMEOUT, Self::MAX_TIMEOUT),
            cache: tokio::sync::Mutex::new(None),
            dial_outs: tokio::sync::Mutex::new(None),
        }
    }

    fn client(connector: &Connector, api: &str) -> Arc<Client> {
        Arc::new(connector.client([api.to_owned()], Self::TIMEOUT))
    }

    /// The nodes of the cluster file and all voters, by ascending id. Other nodes than this one are left out
    /// once they are removed.
    pub(crate) fn current(&self, backend: &dyn Backend) -> Vec<ClusterNode> {
        let status = backend.status();
        let health = backend.health_report();

        // Follow the members that have joined or moved since the start.
        let mut joined_apis = health.joined_apis;
        let added = backend.parent().map(|parent| parent.roster().added);
        for node in added.unwrap_or_default() {
            if status.voters.contains(&node.id) || status.learners.contains(&node.id) {
                joined_apis.entry(node.id).or_insert(node.api);
            }
        }
        let mut clients = self.clients.lock();
        for (id, api) in &joined_apis {
            if clients
                .get(id)
                .is_none_or(|client| client.address(ONLY_NODE) != api)
            {
                clients.insert(*id, Self::client(&self.connector, api));
            }
        }

        let mut ids: Vec<NodeId> = clients.keys().copied().chain(status.voters).collect();
        ids.sort_unstable();
        ids.dedup();
        ids.retain(|id| *id == status.node || !health.registry.removed.contains(id));

        let node = |id| ClusterNode {
            id,
            client: clients.get(&id).cloned(),
            timeout: self.timeout,
        };
        ids.into_iter().map(node).collect()
    }
}

impl ClusterNode {
    /// The address of its API; empty if that is unknown.
    pub(crate) fn api(&self) -> &str {
        self.client
            .as_ref()
            .map_or("", |client| client.address(ONLY_NODE))
    }

    /// Sends a request to the node. Returns the body of a successful response, or else why there is none.
    pub(crate) async fn fetch(&self, request: &ApiRequest, token: Option<&str>) -> Result<Value, String> {
        let Some(client) = &self.client else {
            return Err("the responding node's cluster file lacks this voter".to_owned());
        };
        if is_dial_out(self.api()) {
            return Err("it only dials out, so its API can't be reached from here".to_owned());
        }

        let transmitted = timeout(self.timeout, client.transmit(ONLY_NODE, request, token))
            .await
            .map_err(|_| format!("no response within {} ms", self.timeout.as_millis()))?;
        let raw_response = transmitted.map_err(|error| error.to_string())??;

        let response = ApiResponse::of(raw_response, self.api());
        if !response.is_ok() {
            return Err(format!("{} {}", response.status, response.code()));
        }
        Ok(response.body)
    }
}
