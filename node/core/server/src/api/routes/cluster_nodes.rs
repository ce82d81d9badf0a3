//! `cluster.nodes`: the status of all nodes. A node knows only its own, so it queries the others as a client.

use std::time::Duration;

use futures::future::join_all;
use ledger::NodeId;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use crate::api::guard;
use crate::api::http::spec::{ReadScope, schema};
use crate::api::http::state::ClusterNodes;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::routes::cluster::{Status, status_json};
use crate::client;

/// How long a response is cached.
const CACHE_TTL: Duration = Duration::from_millis(500);

pub(crate) const ROUTES: &[Route] = &[Route {
    name: "cluster.nodes",
    scope: ReadScope::KnownKey,
    about: "All nodes of this node's cluster file, each with its own `cluster.status` or an `error`. `agreed` lists the nodes that \
            have the same seals up to the newest block that all have, and those that `differ`; `agreement` is the same as a sentence.",
    response: schema::of::<Nodes>,
    handler: |request| Box::pin(nodes(request)),
    ..Route::LOCAL
}];

#[derive(Serialize, JsonSchema)]
struct Nodes<'a> {
    nodes: Vec<Node<'a>>,
    agreed: Option<Agreed>,
    agreement: String,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct Node<'a> {
    node: NodeId,
    api: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Status")]
    status: Option<&'a Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a String>,
}

impl ClusterNodes {
    pub(super) async fn fetch(
        &self,
        place: usize,
        request: &client::ApiRequest,
        token: Option<&str>,
    ) -> Result<Value, String> {
        match timeout(self.timeout, self.client.transmit(place, request, token)).await {
            Err(_) => Err(format!("no response within {} ms", self.timeout.as_millis())),
            Ok(Err(error)) => Err(error.to_string()),
            Ok(Ok(Err(error))) => Err(error),
            Ok(Ok(Ok(response))) => match client::ApiResponse::of(response, self.client.address(place)) {
                response if response.is_ok() => Ok(response.body),
                response => Err(format!("{} {}", response.status, response.code())),
            },
        }
    }

    async fn statuses(&self, own: &Value) -> Vec<Result<Value, String>> {
        let status = client::ApiRequest::new("cluster.status", &json!({})).local();
        let requests = self.ids.iter().enumerate().map(|(place, id)| {
            let status = &status;
            async move {
                match own["node"] == *id {
                    true => Ok(own.clone()),
                    false => self.fetch(place, status, None).await,
                }
            }
        });
        join_all(requests).await
    }

    /// The digest of each node's block at an index. It covers all earlier blocks, and therefore all their seals.
    async fn digests(
        &self,
        index: u64,
        newest: &[(usize, &Value)],
        token: Option<&str>,
    ) -> Vec<(NodeId, Value)> {
        let request =
            client::ApiRequest::new("cluster.blocks", &json!({ "from": index, "limit": 1 })).local();
        let requests = newest.iter().map(|(place, block)| {
            let request = &request;
            async move {
                let digest = match block["index"] == index {
                    true => block["digest"].clone(),
                    false => self.fetch(*place, request, token).await.ok()?[0]["digest"].clone(),
                };
                Some((self.ids[*place], digest))
            }
        });
        join_all(requests).await.into_iter().flatten().collect()
    }

    async fn survey(&self, own: &Value, token: Option<&str>) -> Value {
        let statuses = self.statuses(own).await;
        let newest: Vec<(usize, &Value)> = statuses
            .iter()
            .enumerate()
            .filter_map(|(place, status)| Some((place, &status.as_ref().ok()?["newest_block"])))
            .filter(|(_, block)| block.is_object())
            .collect();
        let common = newest
            .iter()
            .filter_map(|(_, block)| block["index"].as_u64())
            .min();
        let agreed = match common {
            None => None,
            Some(index) => Some(Agreed::of(index, self.digests(index, &newest, token).await)),
        };
        let agreement = agreed.as_ref().map_or_else(
            || "Nothing is sealed yet.".to_owned(),
            |agreed| agreed.sentence(&self.ids),
        );
        let nodes = statuses.iter().enumerate().map(|(place, status)| Node {
            node: self.ids[place],
            api: self.client.address(place),
            status: status.as_ref().ok(),
            error: status.as_ref().err(),
        });
        let nodes = nodes.collect();
        json!(Nodes {
            nodes,
            agreed,
            agreement
        })
    }
}

/// The nodes whose seals up to `block` match those of most nodes, and the nodes whose seals differ.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct Agreed {
    block: u64,
    nodes: Vec<NodeId>,
    differ: Vec<NodeId>,
}

impl Agreed {
    fn of(block: u64, digests: Vec<(NodeId, Value)>) -> Agreed {
        let count = |digest: &Value| digests.iter().filter(|(_, other)| other == digest).count();
        let most = digests
            .iter()
            .map(|(_, digest)| digest)
            .max_by_key(|digest| count(digest));
        let (same, differ): (Vec<_>, Vec<_>) = digests.iter().partition(|(_, digest)| Some(digest) == most);
        let ids = |nodes: Vec<&(NodeId, Value)>| nodes.into_iter().map(|(id, _)| *id).collect();
        Agreed {
            block,
            nodes: ids(same),
            differ: ids(differ),
        }
    }

    fn sentence(&self, all: &[NodeId]) -> String {
        let Agreed { block, nodes, differ } = self;
        let same = named(nodes);
        let found = match (&nodes[..], &differ[..]) {
            _ if all.len() == 1 => {
                return "There is one node only, so no other node checks its results.".to_owned();
            }
            ([_], []) => {
                return format!(
                    "Only {same} could be queried, so there is nothing to compare its sealed results with."
                );
            }
            (_, []) => format!("All sealed results up to block {block} are the same on {same}."),
            _ => format!(
                "The sealed results up to block {block} differ: {} disagrees with {same}.",
                named(differ)
            ),
        };
        let is_compared = |node: &NodeId| nodes.contains(node) || differ.contains(node);
        let others: Vec<NodeId> = all.iter().copied().filter(|node| !is_compared(node)).collect();
        match others.is_empty() {
            true => found,
            false => format!("{found} Not compared: {}.", named(&others)),
        }
    }
}

/// Formats node ids as `nodes 1, 2 and 3`.
fn named(nodes: &[NodeId]) -> String {
    let ids: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    match &ids[..] {
        [] => "no node".to_owned(),
        [one] => format!("node {one}"),
        [first @ .., last] => format!("nodes {} and {last}", first.join(", ")),
    }
}

async fn nodes(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let cluster_nodes = &request.cluster_nodes;
    // Concurrent requests wait for the same response.
    let mut cache = cluster_nodes.cache.lock().await;
    if let Some((requested, value)) = &*cache
        && requested.elapsed() < CACHE_TTL
    {
        return Ok(value.clone().into());
    }
    let requested = Instant::now();
    let token = guard::node_token(&*request.backend);
    let value = cluster_nodes
        .survey(&status_json(&*request.backend), token.as_deref())
        .await;
    *cache = Some((requested, value.clone()));
    Ok(value.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_sentence_says_who_agrees() {
        let describe = |digests: &[(NodeId, &str)], all: &[NodeId]| {
            let digests = digests.iter().map(|(id, digest)| (*id, json!(digest)));
            Agreed::of(7, digests.collect()).sentence(all)
        };
        let all = [1, 2, 3];
        for (digests, sentence) in [
            (
                &[(1, "a"), (2, "a"), (3, "a")][..],
                "All sealed results up to block 7 are the same on nodes 1, 2 and 3.",
            ),
            (
                &[(1, "a"), (3, "a")],
                "All sealed results up to block 7 are the same on nodes 1 and 3. Not compared: node 2.",
            ),
            (
                &[(2, "a")],
                "Only node 2 could be queried, so there is nothing to compare its sealed results with.",
            ),
            (
                &[(1, "a"), (2, "b"), (3, "a")],
                "The sealed results up to block 7 differ: node 2 disagrees with nodes 1 and 3.",
            ),
        ] {
            assert_eq!(describe(digests, &all), sentence);
        }
        assert!(describe(&[(1, "a")], &[1]).contains("one node only"));
    }
}
