//! Chooses the addresses at which a peer is dialled.
//!
//! Raft's membership holds the address a node was added with, which can't change for a voter. A node that has moved is found through the
//! configuration or the address that the application registered. Either may be outdated, so both are tried concurrently; the handshake
//! confirms the node's identity.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;
use futures::future::select_ok;
use parking_lot::Mutex;

use super::Context;
use super::frame::Frames;
use super::handshake;
use super::hello::Lane;

/// The addresses that the application has registered.
#[derive(Default)]
pub(crate) struct RegisteredAddresses(Mutex<BTreeMap<u64, String>>);

impl RegisteredAddresses {
    pub(crate) fn set(&self, addresses: BTreeMap<u64, String>) {
        *self.0.lock() = addresses;
    }
}

/// Connects to a peer and completes the handshake.
///
/// # Errors
/// As [`handshake::initiate`].
pub(super) async fn dial(context: &Context, target: u64, addr: &str, lane: Lane) -> io::Result<Frames> {
    dial_with(context, target, addr, lane, Bytes::new()).await
}

/// Like [`dial`], but sends a small first request right after the hello, which saves a round trip. A peer that refuses the hello
/// ignores the request, and the response is read only after a valid welcome.
///
/// # Errors
/// As [`handshake::initiate`].
pub(super) async fn dial_with(
    context: &Context,
    target: u64,
    added_at: &str,
    lane: Lane,
    request: Bytes,
) -> io::Result<Frames> {
    let configured = context.config.addresses.get(&target).map(String::as_str);
    let registered = context.registered.0.lock().get(&target).cloned();
    let first = configured.or(registered.as_deref()).unwrap_or(added_at);
    let dial = |addr| handshake::initiate(context, target, addr, lane, request.clone());
    match registered.as_deref().filter(|second| *second != first) {
        None => {
            let connected = dial(first).await;
            context.reachability.note(target, first, &connected);
            connected
        }
        Some(second) => {
            let either = select_ok([Box::pin(dial(first)), Box::pin(dial(second))]).await;
            let connected = either.map(|(frames, _)| frames);
            context
                .reachability
                .note(target, &format!("{first} or {second}"), &connected);
            connected
        }
    }
}
