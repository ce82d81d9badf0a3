//! Gets a connection to a peer, by dialling it or by a [call-back](super::call_back).
//!
//! A router usually drops unwanted connections without an answer, and such a dial takes longer than an
//! election. So the two ways race. The dial has a head start for as long as it wins, so that a healthy
//! cluster opens no second connection.
//!
//! Raft's membership holds the address a node was added with, which can't change for a voter. A node that has
//! moved is found through the configuration or the address that the application registered. Either may be
//! outdated, so both are tried concurrently; the handshake confirms the node's identity.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::io;

use bytes::Bytes;
use futures::future::{BoxFuture, Either, select, select_ok};
use parking_lot::Mutex;
use tokio::time::timeout;

use super::frame::Frames;
use super::handshake::hello::{HELLO_BYTES, Lane};
use super::{Context, call_back, handshake};
use crate::resolver;
use crate::tap::Unsent;

/// The peers' addresses besides those in the membership.
pub(crate) struct Addresses {
    /// Those of the configuration, as the operator has changed them since.
    configured: Mutex<BTreeMap<u64, String>>,
    /// Those that the application has registered.
    registered: Mutex<BTreeMap<u64, String>>,
}

impl Addresses {
    pub(crate) fn new(configured: BTreeMap<u64, String>) -> Addresses {
        Addresses {
            configured: Mutex::new(configured),
            registered: Mutex::default(),
        }
    }

    pub(crate) fn configured(&self) -> BTreeMap<u64, String> {
        self.configured.lock().clone()
    }

    pub(crate) fn configure(&self, peer: u64, addr: String) {
        self.configured.lock().insert(peer, addr);
    }

    pub(crate) fn register(&self, addresses: BTreeMap<u64, String>) {
        *self.registered.lock() = addresses;
    }

    /// One or two addresses of a peer.
    fn of(&self, peer: u64, added_at: &str) -> Vec<String> {
        let configured = self.configured.lock().get(&peer).cloned();
        let registered = self.registered.lock().get(&peer).cloned();

        let mut addresses = Vec::from_iter(configured.into_iter().chain(registered));
        addresses.dedup();
        if addresses.is_empty() {
            addresses.push(added_at.to_owned());
        }
        addresses
    }

    fn is_placeholder(&self, node: u64) -> bool {
        let configured = self.configured.lock();
        configured
            .get(&node)
            .is_some_and(|addr| resolver::is_placeholder(addr))
    }
}

/// The outcome of the last direct dial of each peer that has been dialled.
#[derive(Default)]
pub(crate) struct LastDials(Mutex<BTreeMap<u64, Outcome>>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Succeeded,
    /// The dial has failed, or has used up its head start.
    Late,
}

impl LastDials {
    fn note(&self, peer: u64, outcome: Outcome) {
        self.0.lock().insert(peer, outcome);
    }

    fn is_late(&self, peer: u64) -> bool {
        self.0.lock().get(&peer) == Some(&Outcome::Late)
    }

    pub(super) fn has_succeeded(&self, peer: u64) -> bool {
        self.0.lock().get(&peer) == Some(&Outcome::Succeeded)
    }

    /// The peers whose last dial has succeeded.
    pub(super) fn succeeded(&self) -> BTreeSet<u64> {
        let dials = self.0.lock();
        let succeeded = dials
            .iter()
            .filter(|(_, outcome)| **outcome == Outcome::Succeeded);
        succeeded.map(|(peer, _)| *peer).collect()
    }
}

/// A connection that this node has opened.
pub(super) struct Direct {
    pub(super) frames: Frames,
    /// The address at which the peer has answered.
    pub(super) addr: String,
}

/// Connects to a peer and completes the handshake.
///
/// # Errors
/// As [`handshake::initiate`]. It is `ConnectionRefused` only if the peer has no standing connection to this
/// node either.
pub(super) async fn dial(context: &Context, target: u64, addr: &str, lane: Lane) -> io::Result<Frames> {
    dial_with(context, target, addr, lane, Bytes::new()).await
}

/// Like [`dial`], but sends a small first request right after the hello, which saves a round trip. A peer
/// that refuses the hello ignores the request, and the response is read only after a valid welcome. The peer
/// may get the request on several connections.
///
/// # Errors
/// As [`dial`].
pub(super) async fn dial_with(
    context: &Context,
    target: u64,
    added_at: &str,
    lane: Lane,
    request: Bytes,
) -> io::Result<Frames> {
    // On these two lanes, the caller knows which requests wait for the connection.
    let unsent = match lane {
        Lane::Append | Lane::Call => Unsent::default(),
        _ => context.unsent(target, lane, || vec![request.clone()]),
    };
    let connected = race(context, target, added_at, lane, request).await;
    if connected.is_ok() {
        unsent.connected();
    }

    // Two nodes without an address can have no link, so there is nothing that an operator should hear of.
    let addresses = &context.addresses;
    if addresses.is_placeholder(context.identity.node) && addresses.is_placeholder(target) {
        context.reachability.note_silently(target, &connected);
    } else {
        let tried = addresses.of(target, added_at).join(" or ");
        context.reachability.note(target, &tried, &connected);
    }
    connected
}

/// Dials the peer, and also asks it for a call-back if the dial fails or is late. The first connection to
/// pass its handshake wins.
async fn race(
    context: &Context,
    target: u64,
    added_at: &str,
    lane: Lane,
    request: Bytes,
) -> io::Result<Frames> {
    let dialling = dial_directly(context, target, added_at, lane, request.clone());
    let mut dialling: BoxFuture<'_, io::Result<Direct>> = Box::pin(dialling);

    if !context.last_dials.is_late(target) {
        match timeout(context.config.timing.heartbeat, &mut dialling).await {
            Ok(Ok(direct)) => return Ok(direct.frames),
            Ok(Err(error)) => dialling = Box::pin(ready(Err(error))),
            // Note this at once, because an election may give up before either way has finished.
            Err(_) => context.last_dials.note(target, Outcome::Late),
        }
    }

    let connection = Box::pin(call_back::request(context, target));
    let calling_back = Box::pin(handshake::initiate(context, target, connection, lane, request));
    match select(dialling, calling_back).await {
        Either::Left((Ok(direct), _)) => Ok(direct.frames),
        Either::Right((Ok(frames), _)) => Ok(frames),
        Either::Left((Err(of_dial), calling_back)) => calling_back
            .await
            .map_err(|of_call_back| both_failed(context, target, of_dial, &of_call_back)),
        Either::Right((Err(of_call_back), dialling)) => match dialling.await {
            Ok(direct) => Ok(direct.frames),
            Err(of_dial) => Err(both_failed(context, target, of_dial, &of_call_back)),
        },
    }
}

/// Chooses the error. A refused dial is taken to mean that the peer's process has died, which a standing
/// connection disproves.
fn both_failed(context: &Context, target: u64, of_dial: io::Error, of_call_back: &io::Error) -> io::Error {
    let has_reason = of_dial.kind() == io::ErrorKind::PermissionDenied;
    if has_reason || !context.call_backs.is_offered_by(target) {
        return of_dial;
    }

    let message = format!("{of_dial}, and a call-back failed too: {of_call_back}");
    io::Error::new(of_call_back.kind(), message)
}

/// Dials a peer at all of its addresses, and completes the handshake at one of them.
///
/// # Errors
/// As [`handshake::initiate`].
pub(super) async fn dial_directly(
    context: &Context,
    target: u64,
    added_at: &str,
    lane: Lane,
    request: Bytes,
) -> io::Result<Direct> {
    let dial_at = |addr: String| {
        let request = request.clone();
        Box::pin(async move {
            let connection = async { Ok(Frames::new(context.network.dial(&addr).await?, HELLO_BYTES)) };
            let frames = handshake::initiate(context, target, Box::pin(connection), lane, request).await?;
            io::Result::Ok(Direct { frames, addr })
        })
    };
    let attempts = Vec::from_iter(context.addresses.of(target, added_at).into_iter().map(dial_at));
    let dialled = select_ok(attempts).await;

    let outcome = match dialled {
        Ok(_) => Outcome::Succeeded,
        Err(_) => Outcome::Late,
    };
    context.last_dials.note(target, outcome);
    dialled.map(|(direct, _)| direct)
}
