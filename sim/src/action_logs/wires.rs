//! Matches each message that a node reads with the one that its peer has sent.
//!
//! A node's tap names a connection by a number of its own. It reports that number right after using the
//! connection, so the socket that was used last tells which simulated connection is meant.

use std::collections::{BTreeMap, VecDeque};

use raft::tap::MessageKind;

use super::{Delivery, Message};
use crate::faults::moments::seconds;
use crate::support::trace;

type Messages = BTreeMap<u64, Message>;

/// One end of a simulated connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Socket {
    pub(crate) connection: u64,
    /// 0 or 1.
    pub(crate) side: usize,
}

/// A node's name for one of its connections.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TapId {
    pub(super) node: u64,
    pub(super) connection: u64,
}

#[derive(Default)]
pub(super) struct Wires {
    last_used: Option<Socket>,
    sockets: BTreeMap<TapId, Socket>,
    /// What each side of a connection has sent.
    connections: BTreeMap<u64, [Outbox; 2]>,
    recorded: u64,
}

#[derive(Default)]
struct Outbox {
    tap: Option<TapId>,
    under_way: VecDeque<UnderWay>,
    /// The requests that were read and await a response: their keys among the messages, by their numbers.
    unanswered: BTreeMap<u64, u64>,
}

struct UnderWay {
    /// Its number on this side of the connection.
    number: u64,
    key: u64,
    sent_ms: u64,
    /// Whether a cut has held back its bytes.
    is_held: bool,
    /// Whether it was sent while an earlier message was held, and so had to wait for that.
    is_behind_held: bool,
}

impl Wires {
    /// The number of messages so far, including those that were dropped since.
    pub(super) fn recorded(&self) -> u64 {
        self.recorded
    }

    pub(super) fn socket_used(&mut self, socket: Socket) {
        self.last_used = Some(socket);
    }

    pub(super) fn open(&mut self, tap: TapId) {
        let Some(socket) = self.last_used else { return };

        self.sockets.insert(tap, socket);
        self.connections.entry(socket.connection).or_default()[socket.side].tap = Some(tap);
    }

    /// What this end of a connection has sent, and what its peer has.
    fn outboxes(&mut self, tap: TapId) -> Option<(&mut Outbox, &mut Outbox)> {
        let socket = self.sockets.get(&tap)?;
        let [first, second] = self.connections.get_mut(&socket.connection)?;
        Some(if socket.side == 0 {
            (first, second)
        } else {
            (second, first)
        })
    }

    fn next_key(&mut self) -> u64 {
        self.recorded += 1;
        self.recorded
    }

    /// `answers` is the number of the peer's request, if the message is a response.
    pub(super) fn send(
        &mut self,
        messages: &mut Messages,
        tap: TapId,
        number: u64,
        answers: Option<u64>,
        mut message: Message,
    ) {
        trace::annotate(message.from, format_args!("sends to n{}: {message}", message.to));

        let key = self.next_key();
        match self.outboxes(tap) {
            Some((own, peer)) => {
                message.answers = answers.and_then(|request| peer.unanswered.remove(&request));
                let is_behind_held = own.under_way.iter().any(|earlier| earlier.is_held);
                own.under_way.push_back(UnderWay {
                    number,
                    key,
                    sent_ms: message.sent_ms,
                    is_held: false,
                    is_behind_held,
                });
            }
            None => message.delivery = Delivery::NeverRead,
        }
        messages.insert(key, message);
    }

    /// `seen` is the message as its receiver describes it, dated now. Returns whether the peer has sent it.
    pub(super) fn read(
        &mut self,
        messages: &mut Messages,
        tap: TapId,
        number: u64,
        is_response: bool,
        seen: &Message,
    ) -> bool {
        let Some((_, peer)) = self.outboxes(tap) else {
            return false;
        };
        let Some(next) = peer.under_way.pop_front_if(|next| next.number == number) else {
            return false;
        };
        let Some(message) = messages.get_mut(&next.key) else {
            return false;
        };

        let now_ms = seen.sent_ms;
        let took_ms = now_ms - message.sent_ms;
        let sender = message.from;
        if next.is_held || next.is_behind_held {
            message.delivery = Delivery::Stuck { read_ms: now_ms };
            let took = seconds(took_ms);
            trace::annotate(
                tap.node,
                format_args!("reads from n{sender}: {seen}, stuck for {took}"),
            );
        } else {
            message.delivery = Delivery::Read { at_ms: now_ms };
            trace::annotate(
                tap.node,
                format_args!("reads from n{sender}: {seen}, after {took_ms} ms"),
            );
        }

        let is_one_way = matches!(message.kind, MessageKind::KeepAlive | MessageKind::CallBack);
        if !is_response && !is_one_way {
            peer.unanswered.insert(number, next.key);
        }
        message.to == tap.node && message.has_label_of(seen)
    }

    pub(super) fn give_up(&mut self, messages: &mut Messages, message: Message) {
        // A small request travels with the handshake, so it may have been sent although the dial has failed.
        let mut since_dial = messages
            .values()
            .rev()
            .filter(|other| other.delivery != Delivery::NoConnection)
            .take_while(|other| other.sent_ms >= message.sent_ms);
        let is_same = |other: &Message| {
            other.from == message.from && other.to == message.to && other.has_label_of(&message)
        };
        let travels_with_handshake = message.is_about_votes() || message.kind == MessageKind::Transfer;
        if travels_with_handshake && since_dial.any(is_same) {
            return;
        }

        trace::annotate(
            message.from,
            format_args!("has no connection to n{} for: {message}", message.to),
        );
        messages.insert(self.next_key(), message);
    }

    pub(super) fn hold(&mut self, sender: Socket, sent_ms: u64) {
        let Some(outboxes) = self.connections.get_mut(&sender.connection) else {
            return;
        };

        let newest_first = outboxes[sender.side].under_way.iter_mut().rev();
        for message in newest_first.take_while(|message| message.sent_ms >= sent_ms) {
            message.is_held = true;
        }
    }

    pub(super) fn close(&mut self, messages: &mut Messages, connection: u64) {
        for outbox in self.connections.remove(&connection).into_iter().flatten() {
            // A new process numbers its connections from the start, so the tap's id may be in use again.
            if let Some(tap) = outbox.tap
                && self
                    .sockets
                    .get(&tap)
                    .is_some_and(|socket| socket.connection == connection)
            {
                self.sockets.remove(&tap);
            }

            for unread in outbox.under_way {
                let Some(message) = messages.get_mut(&unread.key) else {
                    continue;
                };
                message.delivery = Delivery::NeverRead;

                let sent = seconds(message.sent_ms);
                trace::annotate(
                    message.to,
                    format_args!("never reads from n{}: {message}, sent at {sent}", message.from),
                );
            }
        }
    }

    pub(super) fn close_all(&mut self, messages: &mut Messages) {
        while let Some(connection) = self.connections.keys().next().copied() {
            self.close(messages, connection);
        }
    }
}
