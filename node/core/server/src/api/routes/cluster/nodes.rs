//! `cluster.nodes`: the status of all nodes. A node knows only its own, so it queries the others as a client.
//!
//! `cluster.dialOuts` gives the statuses of the nodes that no client on another host can query.

use std::time::Duration;

use futures::future::join_all;
use gridseal_client::address::is_dial_out;
use ledger::NodeId;
use protocol::request;
use protocol::response::Hex;
use protocol::response::books::audit::Block;
use protocol::response::node::certificate::named;
use protocol::response::node::cluster::{Agreed, DialOut, Node, Nodes};
use protocol::response::node::status::Status;
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::status::node_status;
use crate::api::guard;
use crate::api::http::cluster_nodes::ClusterNode;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};

/// How long a response is cached.
const CACHE_TTL: Duration = Duration::from_millis(500);
/// The same for `cluster.dialOuts`. Anybody may call that, so this limits the requests to peers.
const DIAL_OUTS_TTL: Duration = Duration::from_millis(100);

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::cluster::Nodes>(|request| Box::pin(nodes(request))).scope(ReadScope::KnownKey),
    Route::new::<request::cluster::DialOuts>(|request| Box::pin(dial_outs(request))).scope(ReadScope::Public),
];

async fn dial_outs(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    Ok(ApiResponse::json(own_dial_outs(&request).await))
}

/// The members that only dial out, as this node sees them.
async fn own_dial_outs(request: &ApiRequest) -> Vec<DialOut<Value>> {
    let mut cache = request.cluster_nodes.dial_outs.lock().await;
    if let Some((cached_at, members)) = &*cache
        && cached_at.elapsed() < DIAL_OUTS_TTL
    {
        return members.clone();
    }

    let own_id = request.backend.status().node;
    let mut members = Vec::new();
    for (node, answer) in request.backend.dial_outs().await {
        let status = if node == own_id {
            Some(json!(node_status(&*request.backend)))
        } else {
            answer.and_then(|json| serde_json::from_slice::<Value>(&json).ok())
        };
        // A member speaks only for itself.
        members.push(DialOut::new(node, status.filter(|status| status["node"] == node)));
    }

    *cache = Some((Instant::now(), members.clone()));
    members
}

/// Fills in the missing statuses of the nodes that only dial out, from this node's peer links or else from
/// those of the others.
async fn add_dial_outs(request: &ApiRequest, nodes: &[ClusterNode], statuses: &mut [Result<Value, String>]) {
    if statuses.iter().all(Result::is_ok) {
        return;
    }
    fill_in(nodes, statuses, own_dial_outs(request).await);

    let mut pairs = nodes.iter().zip(&*statuses);
    if !pairs.any(|(node, status)| status.is_err() && is_dial_out(node.api())) {
        return;
    }

    let own_id = request.backend.status().node;
    let query = &gridseal_client::ApiRequest::of(&request::cluster::DialOuts::new()).local();
    let mut requests = Vec::new();
    for (node, status) in nodes.iter().zip(&*statuses) {
        if node.id != own_id && status.is_ok() {
            requests.push(node.fetch(query, None));
        }
    }
    for response in join_all(requests).await.into_iter().flatten() {
        fill_in(nodes, statuses, Vec::deserialize(&response).unwrap_or_default());
    }
}

/// Replaces each failed status with the one that `members` has for that node. `statuses` is in the order of
/// `nodes`.
fn fill_in(nodes: &[ClusterNode], statuses: &mut [Result<Value, String>], members: Vec<DialOut<Value>>) {
    for member in members {
        if let Some(place) = nodes.iter().position(|node| node.id == member.node)
            && let Some(status) = member.status
            && statuses[place].is_err()
        {
            statuses[place] = Ok(status);
        }
    }
}

/// Each node's status as plain JSON, so that the fields of another build are relayed unchanged.
async fn statuses(nodes: &[ClusterNode], own: &Status) -> Vec<Result<Value, String>> {
    let status = &gridseal_client::ApiRequest::of(&request::cluster::Status::new()).local();
    let requests = nodes.iter().map(|node| async move {
        if own.node == node.id {
            Ok(json!(own))
        } else {
            node.fetch(status, None).await
        }
    });
    join_all(requests).await
}

/// The digest of each responding node's block at an index, if it has one. It covers all earlier blocks, and
/// therefore all their seals.
async fn digests(
    index: u64,
    newest: &[(&ClusterNode, Block)],
    token: Option<&str>,
) -> Vec<(NodeId, Option<Hex>)> {
    let request =
        &gridseal_client::ApiRequest::of(&request::cluster::Blocks::new().from(index).limit(1)).local();
    let mut requests = Vec::new();
    for (node, block) in newest {
        requests.push(async move {
            let digest = if block.index == index {
                Some(block.digest)
            } else {
                let blocks = node.fetch(request, token).await.ok()?;
                Block::deserialize(&blocks[0]).ok().map(|block| block.digest)
            };
            Some((node.id, digest))
        });
    }
    join_all(requests).await.into_iter().flatten().collect()
}

/// Collects all nodes' statuses, and compares their chains.
async fn survey(request: &ApiRequest, nodes: &[ClusterNode], token: Option<&str>) -> Value {
    let mut statuses = statuses(nodes, &node_status(&*request.backend)).await;
    add_dial_outs(request, nodes, &mut statuses).await;

    let mut newest = Vec::<(&ClusterNode, Block)>::new();
    let mut alarmed = Vec::<NodeId>::new();
    for (node, status) in nodes.iter().zip(&statuses) {
        if let Ok(status) = status
            && let Ok(status) = Status::deserialize(status)
        {
            if !status.alarms.is_empty() {
                alarmed.push(node.id);
            }
            newest.extend(status.newest_block.map(|block| (node, block)));
        }
    }

    // Nodes may lag, so compare the newest block that all of them should have.
    let common = newest.iter().map(|(_, block)| block.index).min();
    let agreed = match common {
        None => None,
        Some(index) => Some(compare(index, digests(index, &newest, token).await, &alarmed)),
    };
    let ids: Vec<NodeId> = nodes.iter().map(|node| node.id).collect();
    let agreement = agreed.as_ref().map_or_else(
        || "Nothing is sealed yet.".to_owned(),
        |agreed| sentence(agreed, &ids, &alarmed),
    );

    let nodes = nodes.iter().zip(&statuses).map(|(node, status)| Node {
        node: node.id,
        api: node.api().to_owned(),
        status: status.as_ref().ok(),
        error: status.as_ref().err().cloned(),
    });
    let nodes = nodes.collect();
    json!(Nodes {
        nodes,
        agreed,
        agreement
    })
}

/// Splits the nodes into those with the most common digest of `block`, and the others. A node with an alarm
/// never counts as agreeing: its ledger may have the common block although its actors computed another.
fn compare(block: u64, digests: Vec<(NodeId, Option<Hex>)>, alarmed: &[NodeId]) -> Agreed {
    let votes = |digest: &Option<Hex>| {
        let holders = digests
            .iter()
            .filter(|(id, other)| other == digest && !alarmed.contains(id));
        holders.count()
    };
    let most_common = digests
        .iter()
        .map(|(_, digest)| digest)
        .max_by_key(|digest| votes(digest));

    let mut nodes = Vec::new();
    let mut differ = Vec::new();
    for (id, digest) in &digests {
        if Some(digest) != most_common {
            differ.push(*id);
        } else if !alarmed.contains(id) {
            nodes.push(*id);
        }
    }
    Agreed { block, nodes, differ }
}

/// Says in words which nodes agree, which have an alarm, and which weren't compared.
fn sentence(agreed: &Agreed, all: &[NodeId], alarmed: &[NodeId]) -> String {
    if all.len() == 1 {
        return "There is one node only, so no other node checks its results.".to_owned();
    }

    let Agreed { block, nodes, differ } = agreed;
    let same = named(nodes);
    let found = match (&nodes[..], &differ[..]) {
        ([_], []) if alarmed.is_empty() => {
            return format!(
                "Only {same} could be queried, so there is nothing to compare its sealed results with."
            );
        }
        ([], _) | ([_], []) => "No two nodes confirm each other's sealed results.".to_owned(),
        (_, []) => format!("All sealed results up to block {block} are the same on {same}."),
        _ => format!(
            "The sealed results up to block {block} differ: {} disagrees with {same}.",
            named(differ)
        ),
    };

    let found = match alarmed {
        [] => found,
        [node] => format!("{found} Node {node} has an alarm, so its results can't be trusted."),
        _ => format!(
            "{found} There are alarms on {}, so their results can't be trusted.",
            named(alarmed)
        ),
    };

    let uncompared: Vec<NodeId> = all
        .iter()
        .copied()
        .filter(|node| !agreed.includes(*node) && !alarmed.contains(node))
        .collect();
    if uncompared.is_empty() {
        found
    } else {
        format!("{found} Not compared: {}.", named(&uncompared))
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
    let nodes = cluster_nodes.current(&*request.backend);
    let value = survey(&request, &nodes, token.as_deref()).await;
    *cache = Some((requested, value.clone()));
    Ok(value.into())
}

#[cfg(test)]
mod tests {

    use phrases::{Only, Says as _, phrase};

    use super::*;

    #[test]
    fn the_agreement_sentence_names_matching_differing_and_uncompared_nodes() {
        let describe = |digests: &[(NodeId, u8)], all: &[NodeId]| {
            let digests = digests
                .iter()
                .map(|(id, digest)| (*id, Some(Hex(ledger::Digest([*digest; 32])))));
            sentence(&compare(7, digests.collect(), &[]), all, &[])
        };
        let all = [1, 2, 3];
        for (digests, sentence) in [
            (
                &[(1, b'a'), (2, b'a'), (3, b'a')][..],
                phrase!("All sealed results up to block 7 are the same on nodes 1, 2 and 3."),
            ),
            (
                &[(1, b'a'), (3, b'a')],
                phrase!(
                    "All sealed results up to block 7 are the same on nodes 1 and 3. Not compared: node 2."
                ),
            ),
            (
                &[(2, b'a')],
                phrase!(
                    "Only node 2 could be queried, so there is nothing to compare its sealed results with."
                ),
            ),
            (
                &[(1, b'a'), (2, b'b'), (3, b'a')],
                phrase!("The sealed results up to block 7 differ: node 2 disagrees with nodes 1 and 3."),
            ),
        ] {
            assert_eq!(describe(digests, &all), Only(sentence));
        }
        assert!(describe(&[(1, b'a')], &[1]).says(phrase!("one node only")));
    }

    #[test]
    fn nodes_with_alarms_do_not_outvote_a_healthy_one() {
        let digest = |byte: u8| Some(Hex(ledger::Digest([byte; 32])));
        let agreed = compare(7, vec![(1, digest(1)), (2, digest(2)), (3, digest(2))], &[2, 3]);
        assert_eq!((agreed.nodes, agreed.differ), (vec![1], vec![2, 3]));
    }

    #[test]
    fn a_node_with_an_alarm_does_not_agree_although_it_has_the_same_block() {
        let all: [NodeId; 3] = [1, 2, 3];
        let digests = all.map(|id| (id, Some(Hex(ledger::Digest([1; 32])))));
        let describe = |alarmed: &[NodeId]| sentence(&compare(7, digests.to_vec(), alarmed), &all, alarmed);
        assert_eq!(
            describe(&[3]),
            Only(phrase!(
                "All sealed results up to block 7 are the same on nodes 1 and 2. Node 3 has an alarm, so its results can't be trusted."
            ))
        );
        assert_eq!(
            describe(&[2, 3]),
            Only(phrase!(
                "No two nodes confirm each other's sealed results. There are alarms on nodes 2 and 3, so their results can't be trusted."
            ))
        );
    }
}
