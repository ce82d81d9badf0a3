//! How an envelope gets to the leader: through the batcher, or alone if it changes the membership, so that a refusal finds its way back.

use bytes::Bytes;
use ledger::Envelope;

use super::batcher::{NotProposed, call_leader, understand};
use super::protocol::{self, Request, Response};
use super::{Backend as _, Gateway, changes};

impl Gateway {
    /// Offers an envelope, whose canonical bytes these are, once.
    pub(super) async fn send(&self, envelope: &Envelope, bytes: Bytes) -> Result<(), NotProposed> {
        match changes::is_change(&envelope.action) {
            // Boxed, so that the futures of ordinary writes stay small.
            true => Box::pin(self.send_change(envelope, bytes)).await,
            false => self.offer(vec![bytes], Vec::new()).await,
        }
    }

    async fn send_change(&self, envelope: &Envelope, bytes: Bytes) -> Result<(), NotProposed> {
        let replica = self.replica();
        let status = replica.status();
        let leader = status.leader.ok_or(NotProposed::NoLeader)?;
        if leader == status.id {
            return self.inner.peers.change_members(envelope).await;
        }
        let request = protocol::encode(&Request::ChangeMembers(bytes.clone()));
        let called = call_leader(replica, leader, request).await;
        if called.as_deref().ok().and_then(protocol::decode) != Some(Response::Malformed) {
            return understand(called);
        }
        // The leader runs an older build.
        self.barrier().await.map_err(|_| NotProposed::NoLeader)?;
        changes::check_as_follower(replica, &self.inner.ledger, envelope).await?;
        self.offer(vec![bytes], Vec::new()).await
    }
}
