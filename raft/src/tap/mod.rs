//! Logs each message between nodes as a `TRACE` event of the target [`MESSAGES`].
//!
//! The tap sits in the transport's frames, above TLS, and changes nothing on the wire. It decodes
//! nothing unless that level is on. Its events have terms, indexes and ids, and never an entry's content.
//!
//! Each direction of a connection numbers its messages from 1, so both nodes give a message the same number.

mod label;

use std::fmt::Debug;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use tokio::time::Instant;
use tracing::Level;
use tracing::level_filters::LevelFilter;

pub use self::label::{CallLabeller, CallPart, Label, MessageKind, Step};

/// The target of the events about messages.
pub const MESSAGES: &str = "raft::messages";

/// `tracing::enabled!` would be more exact, but can make a filtered layer miss the next event.
fn is_on() -> bool {
    Level::TRACE <= LevelFilter::current()
}

/// Describes the frames of one connection, whose format only the transport knows.
pub(crate) trait FrameLabeller: Send + Sync {
    /// Describes the frame with this number among those that `sender` has sent.
    fn label(&mut self, sender: End, number: u64, frame: Bytes) -> Label;

    /// A copy for the other half of a connection that is split.
    fn duplicate(&self) -> Box<dyn FrameLabeller>;
}

/// Makes the taps of one node.
pub(crate) struct Taps {
    node: u64,
    opened: AtomicU64,
}

/// Which end of a connection a node has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// It has sent the hello.
    Initiator,
    Acceptor,
}

impl End {
    fn opposite(self) -> End {
        match self {
            End::Initiator => End::Acceptor,
            End::Acceptor => End::Initiator,
        }
    }
}

impl Taps {
    pub(crate) fn new(node: u64) -> Taps {
        Taps {
            node,
            opened: AtomicU64::new(0),
        }
    }

    /// Taps a connection. Call this right after reading or writing its stream, with no `await` in between:
    /// that is how a simulator learns which of its connections the tap belongs to.
    pub(crate) fn open(
        &self,
        peer: u64,
        lane: impl Debug,
        end: End,
        labeller: impl FrameLabeller + 'static,
    ) -> Tap {
        if !is_on() {
            return Tap::default();
        }

        let connection = self.opened.fetch_add(1, Ordering::Relaxed) + 1;
        let step = Step::Opened.name();
        tracing::trace!(target: MESSAGES, step, node = self.node, peer, connection, ?lane);
        Tap(Some(Box::new(OpenTap {
            node: self.node,
            peer,
            connection,
            end,
            labeller: Box::new(labeller),
            sent: 0,
            read: 0,
        })))
    }

    /// Holds a request that waits for a connection. `frame` is empty if the request isn't known yet.
    pub(crate) fn unsent(
        &self,
        peer: u64,
        mut labeller: impl FrameLabeller,
        frame: impl FnOnce() -> Vec<Bytes>,
    ) -> Unsent {
        if !is_on() {
            return Unsent(None);
        }

        Unsent(Some(Box::new(WaitingRequest {
            node: self.node,
            peer,
            label: labeller.label(End::Initiator, 1, frame().concat().into()),
            since: Instant::now(),
        })))
    }
}

/// Logs the messages at one end of a connection. The default logs nothing, which suits the handshake.
#[derive(Clone, Default)]
pub(crate) struct Tap(Option<Box<OpenTap>>);

struct OpenTap {
    node: u64,
    peer: u64,
    /// Counts the connections of this process. The peer has another number for the same connection.
    connection: u64,
    end: End,
    labeller: Box<dyn FrameLabeller>,
    sent: u64,
    read: u64,
}

impl Tap {
    pub(crate) fn sent(&mut self, parts: &[Bytes]) {
        let Some(tap) = &mut self.0 else { return };

        tap.sent += 1;
        let label = tap.labeller.label(tap.end, tap.sent, parts.concat().into());
        tap.log(Step::Sent, tap.sent, &label);
    }

    pub(crate) fn read(&mut self, frame: &Bytes) {
        let Some(tap) = &mut self.0 else { return };

        tap.read += 1;
        let label = tap.labeller.label(tap.end.opposite(), tap.read, frame.clone());
        tap.log(Step::Read, tap.read, &label);
    }
}

impl Clone for OpenTap {
    fn clone(&self) -> OpenTap {
        OpenTap {
            labeller: self.labeller.duplicate(),
            ..*self
        }
    }
}

impl OpenTap {
    fn log(&self, step: Step, number: u64, label: &Label) {
        tracing::trace!(
            target: MESSAGES,
            step = step.name(),
            node = self.node,
            peer = self.peer,
            kind = label.kind.name(),
            term = label.term,
            first = label.first,
            last = label.last,
            detail = label.detail,
            requests = label.request_ids(),
            connection = self.connection,
            number,
            answers = label.answers,
        );
    }
}

/// Logs that a request had no connection, unless [`Unsent::connected`] is called. It is a guard because
/// openraft may drop a dial at any point.
#[derive(Default)]
pub(crate) struct Unsent(Option<Box<WaitingRequest>>);

struct WaitingRequest {
    node: u64,
    peer: u64,
    label: Label,
    since: Instant,
}

impl Unsent {
    pub(crate) fn connected(mut self) {
        self.0 = None;
    }
}

impl Drop for Unsent {
    fn drop(&mut self) {
        let Some(request) = &self.0 else { return };

        let label = &request.label;
        tracing::trace!(
            target: MESSAGES,
            step = Step::NoConnection.name(),
            node = request.node,
            peer = request.peer,
            kind = label.kind.name(),
            term = label.term,
            first = label.first,
            last = label.last,
            detail = label.detail,
            requests = label.request_ids(),
            waited_ms = u64::try_from(request.since.elapsed().as_millis()).unwrap_or(u64::MAX),
        );
    }
}
