//! A program's simulated machine, which sends its requests through the simulated network.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::handshake;
use hyper::header::HeaderValue;
use hyper::{Request, Response, Version};
use hyper_util::rt::TokioIo;
use raft::Network as _;
use tokio::sync::Notify;

use super::recorder::Recorder;
use crate::clients::workload::http::API_PORT;
use crate::env::host::{Machine, Program, ip};
use crate::env::network::NetHandle;
use crate::support::trace;

/// The request header that sets a timeout in virtual milliseconds.
pub(super) const TIMEOUT_HEADER: &str = "gridseal-sim-timeout";

/// Headers that concern only one connection or that depend on real time, and compression, which would hide
/// responses from the history.
const DROPPED_HEADERS: [&str; 7] = [
    "accept-encoding",
    "connection",
    "date",
    "expect",
    "keep-alive",
    "transfer-encoding",
    TIMEOUT_HEADER,
];

/// A request on its way to a node.
pub(super) struct Outgoing {
    pub(super) node: u64,
    pub(super) request: Request<Bytes>,
    pub(super) timeout: Duration,
}

/// Passes one request at a time to the machine, and its result back.
#[derive(Default)]
pub(super) struct Relay {
    outgoing: RefCell<Option<Outgoing>>,
    submitted: Notify,
    result: RefCell<Option<Option<Response<Bytes>>>>,
}

impl Relay {
    /// Sends a request in the machine's next turn.
    pub(super) fn submit(&self, outgoing: Outgoing) {
        self.outgoing.replace(Some(outgoing));
        self.submitted.notify_one();
    }

    /// The result of the request, once it has ended: a response, or none after a timeout or a network error.
    pub(super) fn take_result(&self) -> Option<Option<Response<Bytes>>> {
        self.result.take()
    }

    /// Returns the code of a machine that serves these relays.
    pub(super) fn program(relays: Vec<Rc<Self>>, recorder: Recorder) -> Program {
        Rc::new(move |machine: Machine| {
            let relays = relays.clone();
            let recorder = recorder.clone();
            Box::pin(async move {
                let running =
                    Vec::from_iter(relays.iter().map(|relay| relay.run(&machine, recorder.clone())));
                futures::future::join_all(running).await;
                Ok(())
            })
        })
    }

    async fn run(&self, machine: &Machine, mut recorder: Recorder) {
        loop {
            self.submitted.notified().await;
            let Some(Outgoing {
                node,
                request,
                timeout,
            }) = self.outgoing.take()
            else {
                continue;
            };
            let method = request.method();
            let uri = request.uri();
            trace::record(format_args!(
                "`{}` sends to n{node}: {method} {uri}",
                recorder.program
            ));
            let call = recorder.begin(node, &request, machine.time.now_ms());
            let response = tokio::time::timeout(timeout, exchange(&machine.network, node, request)).await;
            let response = response.ok().flatten();
            let status = response
                .as_ref()
                .map_or("no response".to_owned(), |response| response.status().to_string());
            trace::record(format_args!("`{}` receives {status}", recorder.program));
            if let Some(call) = call {
                recorder.end(call, response.as_ref(), machine.time.now_ms());
            }
            self.result.replace(Some(response));
        }
    }
}

/// Sends a request on a new connection. Returns `None` if that is refused or breaks.
async fn exchange(network: &NetHandle, node: u64, mut request: Request<Bytes>) -> Option<Response<Bytes>> {
    let address = SocketAddr::new(ip(node), API_PORT).to_string();
    *request.version_mut() = Version::HTTP_11;
    let headers = request.headers_mut();
    DROPPED_HEADERS
        .iter()
        .for_each(|name| drop(headers.remove(*name)));
    // The loopback port differs between runs.
    headers.insert("host", HeaderValue::from_str(&address).ok()?);
    let stream = network.dial(&address).await.ok()?;
    let (mut sender, connection) = handshake(TokioIo::new(stream)).await.ok()?;
    // The sender gets the same error.
    tokio::spawn(async move { drop(connection.await) });
    let response = sender.send_request(request.map(Full::new)).await.ok()?;
    let (mut head, body) = response.into_parts();
    DROPPED_HEADERS
        .iter()
        .for_each(|name| drop(head.headers.remove(*name)));
    Some(Response::from_parts(head, body.collect().await.ok()?.to_bytes()))
}
