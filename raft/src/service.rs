//! Application-level requests between nodes. They use the Raft transport, so a node needs only one peer port.

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::tap::{CallLabeller, CallPart, Label, MessageKind};

/// Answers the [`crate::Replica::call`]s of peers.
pub trait Service: Send + Sync + 'static {
    /// Serves one request from node `from`. Without TLS the sender has only proved that it knows the peers'
    /// secret, so sensitive requests need their own authentication. Requests run concurrently, and are
    /// cancelled if the connection breaks.
    fn serve(&self, from: u64, request: Bytes) -> BoxFuture<'_, Bytes>;

    /// Returns the function that describes this service's requests and responses in the log of messages.
    fn call_labeller(&self) -> CallLabeller {
        |part, _| match part {
            CallPart::Request => Label::new(MessageKind::Query, ""),
            CallPart::Response => Label::new(MessageKind::Answer, ""),
        }
    }
}

/// A service that returns an empty response to every request.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoService;

impl Service for NoService {
    fn serve(&self, _from: u64, _request: Bytes) -> BoxFuture<'_, Bytes> {
        Box::pin(std::future::ready(Bytes::new()))
    }
}
