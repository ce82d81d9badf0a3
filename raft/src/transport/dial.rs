//! Which addresses a peer is dialled at.
//!
//! Raft's membership has the address under which a node was added, and a voter's can't change there. A node that has moved is found by
//! the configuration, or by the address that the application has registered for it. Either may be the outdated one, so both are tried at
//! once; the hello shows whether the right node answers.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;
use futures::future::select_ok;
use parking_lot::Mutex;

use super::Context;
use super::frame::Frames;
use super::handshake::{self, Lane};

/// The addresses that the application has registered.
#[derive(Default)]
pub(crate) struct Registered(Mutex<BTreeMap<u64, String>>);

impl Registered {
    pub(crate) fn set(&self, addresses: BTreeMap<u64, String>) {
        *self.0.lock() = addresses;
    }
}

/// [`handshake::dial`], with a first (small) question right behind the hello: that saves a round trip. A peer that refuses the
/// hello doesn't look at it, and its answer is read only behind a good welcome.
///
/// # Errors
/// As [`handshake::dial`].
pub(super) async fn dial_with(
    context: &Context,
    target: u64,
    added_at: &str,
    lane: Lane,
    question: Bytes,
) -> io::Result<Frames> {
    let configured = context.config.addresses.get(&target).map(String::as_str);
    let registered = context.registered.0.lock().get(&target).cloned();
    let first = configured.or(registered.as_deref()).unwrap_or(added_at);
    let dial = |addr| handshake::dial_at(context, target, addr, lane, question.clone());
    match registered.as_deref().filter(|second| *second != first) {
        None => {
            let connected = dial(first).await;
            context.troubles.note(target, first, &connected);
            connected
        }
        Some(second) => {
            let either = select_ok([Box::pin(dial(first)), Box::pin(dial(second))]).await;
            let connected = either.map(|(frames, _)| frames);
            context
                .troubles
                .note(target, &format!("{first} or {second}"), &connected);
            connected
        }
    }
}
