//! Gets a connection from a peer that this node can't dial, by asking the peer to open it.
//!
//! The request travels on the peer's [standing connection](super::standing), and carries a [`Ticket`] but no
//! address. The peer dials this node and presents the ticket. This node then runs the usual handshake on that
//! connection, as if it had dialled.
//!
//! A connection without a waiting ticket is closed unanswered: a hello sent to a stranger could be replayed.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use bytes::Bytes;
use hmac::Mac as _;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};

use super::frame::{Frames, invalid};
use super::handshake::hello::{self, CallBack, Lane, Ticket};
use super::{Context, wire, within};
use crate::config::Timing;

/// The control lane's request that turns its connection into a standing one.
pub(super) const STANDING: u8 = 8;
/// The maximum number of call-backs that may be under way between two nodes, in each direction.
pub(super) const MAX_WAITING: usize = 64;

/// A frame on a standing connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Message {
    /// Sent by the node that dialled, and echoed by the other.
    Ping,
    /// Asks the node that dialled for a new connection.
    Request(Ticket),
    /// Says that this connection couldn't be opened.
    Failed(Ticket),
}

impl Message {
    fn encode(self) -> Bytes {
        match self {
            Message::Ping => Bytes::from_static(&[0]),
            Message::Request(ticket) => [&[1], &ticket[..]].concat().into(),
            Message::Failed(ticket) => [&[2], &ticket[..]].concat().into(),
        }
    }

    pub(super) fn decode(frame: &[u8]) -> io::Result<Message> {
        let message = match frame {
            [0] => Some(Message::Ping),
            [1, ticket @ ..] => ticket.try_into().ok().map(Message::Request),
            [2, ticket @ ..] => ticket.try_into().ok().map(Message::Failed),
            _ => None,
        };
        message.ok_or_else(|| invalid("malformed message on a standing connection".into()))
    }

    pub(super) async fn send(self, frames: &mut Frames, timing: &Timing) -> io::Result<()> {
        frames.queue([self.encode()])?;
        within(ping_interval(timing), "sending", frames.flush()).await
    }
}

/// The time between two pings, within which each must be answered. It is far below any router's limit for
/// idle connections.
pub(super) fn ping_interval(timing: &Timing) -> Duration {
    timing.connect.max(Duration::from_secs(1))
}

/// The standing connections that peers keep to this node, and the call-backs that it awaits.
#[derive(Default)]
pub(crate) struct CallBacks {
    state: Mutex<State>,
    /// Changes whenever a peer opens a standing connection.
    arrivals: watch::Sender<()>,
}

#[derive(Default)]
struct State {
    /// Only each peer's newest connection is kept, because a router that has changed its address doesn't
    /// close the earlier one.
    standing: BTreeMap<u64, Standing>,
    /// The peers to which this node has failed to open a standing connection of its own.
    undiallable: BTreeSet<u64>,
    tickets_issued: u64,
}

/// A peer's standing connection. Dropping it closes the connection, and fails its call-backs.
struct Standing {
    requests: mpsc::Sender<Ticket>,
    waiting: BTreeMap<Ticket, oneshot::Sender<Frames>>,
}

impl CallBacks {
    /// Whether the peer keeps a standing connection to this node, which shows that its process runs.
    pub(super) fn is_offered_by(&self, peer: u64) -> bool {
        self.state.lock().standing.contains_key(&peer)
    }

    /// Whether the peer is linked to this node only through the connections that it opens itself.
    pub(crate) fn only_dials_out(&self, peer: u64) -> bool {
        let state = self.state.lock();
        state.standing.contains_key(&peer) && state.undiallable.contains(&peer)
    }

    /// Records the outcome of the dial for this node's own standing connection.
    pub(super) fn note_dial<T>(&self, peer: u64, outcome: &io::Result<T>) {
        let mut state = self.state.lock();
        if outcome.is_ok() {
            state.undiallable.remove(&peer);
        } else {
            state.undiallable.insert(peer);
        }
    }

    pub(super) fn watch_arrivals(&self) -> watch::Receiver<()> {
        self.arrivals.subscribe()
    }

    /// Hands a connection to the dial that waits for its ticket, or else closes it.
    pub(super) fn deliver(&self, call_back: CallBack, frames: Frames) {
        let Some(waiting) = self.redeem(call_back.from, call_back.ticket) else {
            // This is normal when the direct dial has won the race.
            tracing::debug!(from = call_back.from, "closed a call-back that nobody waits for");
            return;
        };

        // If the dial has been given up meanwhile, this closes the connection too.
        let _ = waiting.send(frames);
    }

    /// Takes a ticket out of use.
    fn redeem(&self, peer: u64, ticket: Ticket) -> Option<oneshot::Sender<Frames>> {
        let mut state = self.state.lock();
        state.standing.get_mut(&peer)?.waiting.remove(&ticket)
    }

    /// Registers a standing connection, and returns the tickets to send on it.
    fn register(&self, peer: u64) -> mpsc::Receiver<Ticket> {
        let (requests, tickets) = mpsc::channel(MAX_WAITING);
        let waiting = BTreeMap::new();

        let mut state = self.state.lock();
        state.standing.insert(peer, Standing { requests, waiting });
        // Earlier dials may have failed because the peer hadn't started yet.
        state.undiallable.remove(&peer);
        drop(state);

        self.arrivals.send_replace(());
        tickets
    }

    /// Forgets a standing connection, unless a newer one has replaced it.
    fn unregister(&self, tickets: mpsc::Receiver<Ticket>) {
        drop(tickets);
        let mut state = self.state.lock();
        state
            .standing
            .retain(|_, standing| !standing.requests.is_closed());
    }

    /// Queues a request, whose ticket is derived from a number that is never used again.
    fn enqueue(
        &self,
        peer: u64,
        derive_ticket: impl FnOnce(u64) -> Ticket,
    ) -> io::Result<oneshot::Receiver<Frames>> {
        let state = &mut *self.state.lock();
        let Some(standing) = state.standing.get_mut(&peer) else {
            return Err(io::ErrorKind::NotConnected.into());
        };

        state.tickets_issued += 1;
        let ticket = derive_ticket(state.tickets_issued);

        standing.waiting.retain(|_, waiting| !waiting.is_closed());
        if standing.waiting.len() >= MAX_WAITING || standing.requests.try_send(ticket).is_err() {
            return Err(io::Error::other("too many call-backs are under way"));
        }

        let (waiting, connection) = oneshot::channel();
        standing.waiting.insert(ticket, waiting);
        Ok(connection)
    }
}

/// Asks a peer for a connection, and waits until it arrives. The caller sets the timeout.
///
/// # Errors
/// The peer has no standing connection to this node, has lost it, or can't open another connection.
pub(super) async fn request(context: &Context, peer: u64) -> io::Result<Frames> {
    let connection = context
        .call_backs
        .enqueue(peer, |number| ticket(context, peer, number))?;

    connection
        .await
        .map_err(|_| io::Error::new(io::ErrorKind::HostUnreachable, "the peer opened no connection"))
}

/// The replica's ordinary random numbers can be predicted from earlier ones, so a ticket is a MAC over its
/// seed, which is new at each start.
fn ticket(context: &Context, peer: u64, number: u64) -> Ticket {
    let us = &context.identity;
    let mac = hello::mac(
        &context.config.secret,
        &us.cluster,
        us.node,
        peer,
        Lane::Control,
        us.disk,
    )
    .chain_update(b"ticket")
    .chain_update(context.config.seed.to_be_bytes())
    .chain_update(number.to_be_bytes())
    .finalize()
    .into_bytes();
    std::array::from_fn(|at| mac[at])
}

/// Serves the standing connection of a peer until it ends, falls silent or is replaced.
///
/// # Errors
/// Returns the error that broke the connection.
pub(super) async fn serve(context: &Context, frames: Frames, peer: u64) -> io::Result<()> {
    let mut tickets = context.call_backs.register(peer);
    let ended = exchange(context, frames, peer, &mut tickets).await;
    context.call_backs.unregister(tickets);
    ended
}

async fn exchange(
    context: &Context,
    mut frames: Frames,
    peer: u64,
    tickets: &mut mpsc::Receiver<Ticket>,
) -> io::Result<()> {
    let timing = &context.config.timing;
    let max_silence = 3 * ping_interval(timing);

    frames.queue(wire::good(Bytes::new()))?;
    within(timing.connect, "sending the response", frames.flush()).await?;

    let mut heard = Instant::now();
    loop {
        tokio::select! {
            biased;
            frame = frames.next() => {
                heard = Instant::now();
                match Message::decode(&frame?)? {
                    Message::Ping => Message::Ping.send(&mut frames, timing).await?,
                    Message::Failed(ticket) => drop(context.call_backs.redeem(peer, ticket)),
                    Message::Request(_) => return Err(invalid("a request from the wrong end".into())),
                }
            }
            ticket = tickets.recv() => match ticket {
                Some(ticket) => Message::Request(ticket).send(&mut frames, timing).await?,
                None => return Ok(()),
            },
            () = sleep_until(heard + max_silence) => return Err(io::ErrorKind::TimedOut.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
    use tokio::io::AsyncReadExt as _;

    use super::*;

    fn numbered(number: u64) -> Ticket {
        u128::from(number).to_be_bytes()
    }

    /// Presents a ticket, and returns the bytes that came back before the connection closed, or `None` if it
    /// stays open.
    async fn present(call_backs: &CallBacks, from: u64, ticket: Ticket) -> Option<Vec<u8>> {
        let (near, mut far) = tokio::io::duplex(64);
        call_backs.deliver(CallBack { from, ticket }, Frames::new(Box::new(near), 64));

        let mut received = Vec::new();
        let closed = tokio::time::timeout(Duration::from_secs(60), far.read_to_end(&mut received)).await;
        closed.is_ok().then_some(received)
    }

    #[tokio::test(start_paused = true)]
    async fn a_ticket_admits_one_connection_of_the_peer_that_was_asked() {
        let call_backs = CallBacks::default();
        let mut tickets = call_backs.register(2);
        let _others = call_backs.register(3);
        let mut connection = call_backs.enqueue(2, numbered).expect("queued");
        let ticket = tickets.recv().await.expect("a request");

        assert_eq!(present(&call_backs, 2, numbered(9)).await, Some(Vec::new()));
        assert_eq!(present(&call_backs, 3, ticket).await, Some(Vec::new()));
        assert!(connection.try_recv().is_err());

        assert_eq!(present(&call_backs, 2, ticket).await, None);
        assert!(connection.try_recv().is_ok());
        assert_eq!(present(&call_backs, 2, ticket).await, Some(Vec::new()));
    }

    #[test]
    fn waiting_call_backs_are_bounded_and_abandoned_ones_make_room() {
        let call_backs = CallBacks::default();
        let mut tickets = call_backs.register(2);
        let mut waiting = Vec::new();
        for _ in 0..MAX_WAITING {
            waiting.push(call_backs.enqueue(2, numbered).expect("room"));
            tickets.try_recv().expect("a request");
        }
        assert!(call_backs.enqueue(2, numbered).is_err());

        waiting.pop();
        assert!(call_backs.enqueue(2, numbered).is_ok());
    }

    #[test]
    fn the_end_of_a_replaced_connection_leaves_the_newer_one_in_place() {
        let call_backs = CallBacks::default();
        let older = call_backs.register(2);
        let newer = call_backs.register(2);

        call_backs.unregister(older);
        assert!(call_backs.is_offered_by(2));
        call_backs.unregister(newer);
        assert!(!call_backs.is_offered_by(2));
    }

    #[test]
    fn only_the_encodings_of_messages_are_decoded() {
        for message in [Message::Ping, Message::Request([7; 16]), Message::Failed([8; 16])] {
            assert_eq!(Message::decode(&message.encode()).ok(), Some(message));
        }

        let mut random = rand_xoshiro::SplitMix64::seed_from_u64(1);
        for _ in 0..5_000 {
            let len = random.next_u32() % 20;
            let frame = Vec::from_iter((0..len).map(|_| (random.next_u32() % 4) as u8));
            if let Ok(message) = Message::decode(&frame) {
                assert_eq!(message.encode(), frame);
            }
        }
    }
}
