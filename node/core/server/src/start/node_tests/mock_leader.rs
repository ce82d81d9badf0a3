//! A follower whose leader responds as the test dictates.

use std::sync::Arc;

use bytes::Bytes;
use raft::{BoxFuture, Capture, Committed, Replica, RestoreError, Service, StateMachine};
use tokio::sync::{mpsc, oneshot};

use super::three_nodes::{Three, on_local_set, reached, stop, upsert, within};
use crate::gateway::RequestError;
use crate::gateway::peer_protocol::{self, Request, Response};
use crate::start::Node;

type Responder = oneshot::Sender<Response>;

/// Passes the selected requests to the test, and declines all others.
struct MockService {
    selects: fn(&Request) -> bool,
    requests: mpsc::UnboundedSender<Responder>,
}

impl Service for MockService {
    fn serve(&self, _from: u64, request: Bytes) -> BoxFuture<'_, Bytes> {
        let (responder, response) = oneshot::channel();
        if (self.selects)(&peer_protocol::decode(&request).expect("a request")) {
            let _ = self.requests.send(responder);
        }
        Box::pin(async move { peer_protocol::encode(&response.await.unwrap_or(Response::NotLeader)) })
    }
}

struct Stateless;

impl StateMachine for Stateless {
    fn apply(&mut self, _batch: Vec<Committed>) {}

    fn snapshot(&mut self) -> Capture {
        Capture::new(Bytes::new)
    }

    fn restore(&mut self, _snapshot: Bytes, _index: u64) -> Result<(), RestoreError> {
        Ok(())
    }
}

/// Starts a mock leader and a node that follows it. The node is a learner, so it never takes over.
async fn start(
    three: &Three,
    selects: fn(&Request) -> bool,
) -> (Replica, Node, mpsc::UnboundedReceiver<Responder>) {
    let (requests, received) = mpsc::unbounded_channel();
    let service = Arc::new(MockService { selects, requests });
    let leader = three.start_replica(1, Box::new(Stateless), service).await;
    let address = |replica: &Replica| raft::PeerAddr(replica.listen_addr().to_owned());
    leader
        .initialize([(1, address(&leader))].into())
        .await
        .expect("an empty log");
    reached("the election", || leader.status().leader == Some(1)).await;
    within("the first commit", leader.read_barrier())
        .await
        .expect("it leads");
    let node = three.start(3, None).await;
    let follower = node.gateway().replica();
    let index = leader.add_learner(3, address(follower)).await.expect("it leads");
    reached("replication", || follower.status().applied >= Some(index)).await;
    (leader, node, received)
}

/// A cluster that node 3 joins.
fn cluster() -> Three {
    let mut three = Three::new("genesis = false\n[timing]\nrequest_ms = 2000\n");
    three.genesis.nodes.retain(|(id, _)| *id != 3);
    three
}

#[tokio::test]
async fn a_writes_outcome_stays_unknown_when_its_retries_find_no_leader() {
    on_local_set(async {
        let three = cluster();
        let is_write = |request: &Request| matches!(request, Request::Propose { envelopes, .. } if !envelopes.is_empty());
        let (leader, node, mut requests) = start(&three, is_write).await;
        let write = node.gateway().submit(upsert("pv", None, None), None);
        let respond_once = async move {
            let _ = requests.recv().await.expect("the write").send(Response::Unknown);
        };
        let (result, ()) = within("the write", async { tokio::join!(write, respond_once) }).await;
        assert_eq!(result, Err(RequestError::Unknown));
        stop([node]).await;
        leader.shutdown().await.expect("no fault");
    })
    .await;
}

#[tokio::test]
async fn a_read_does_not_use_a_read_index_that_was_requested_before_it() {
    on_local_set(async {
        let three = cluster();
        let (leader, node, mut requests) = start(&three, |request| *request == Request::ReadPoint).await;
        // A node asks for read indexes by itself, to monitor the majority.
        let earlier = within("a request", requests.recv())
            .await
            .expect("the leader runs");
        let mut read = node.gateway().barrier();
        assert!(futures::poll!(&mut read).is_pending());
        let _ = earlier.send(Response::ReadPoint(0));
        // Later requests get an index that the node never applies.
        tokio::spawn(async move {
            while let Some(later) = requests.recv().await {
                let _ = later.send(Response::ReadPoint(1_000));
            }
        });
        assert_eq!(within("the read", read).await, Err(RequestError::NoLeader));
        stop([node]).await;
        leader.shutdown().await.expect("no fault");
    })
    .await;
}
