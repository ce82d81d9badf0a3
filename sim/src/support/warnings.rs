//! Collects the warnings and errors that the nodes log, so that a report can name the commonest.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use causes::Message;
use parking_lot::Mutex;
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::Context;

use super::trace::{self, Origin};

/// The modules whose warnings say nothing about the faults. A real node doesn't show openraft's either, and
/// the other reports the forgeries that the simulator's own adversary keeps sending.
const IGNORED: [&str; 2] = ["openraft", "gridseal_server::gateway::peer_service"];

/// When each message was logged, in virtual milliseconds. Its fields, such as the peer, are left out.
pub(crate) type Warnings = BTreeMap<String, Vec<u64>>;

/// Records the log lines. Its clones share them.
#[derive(Clone, Default)]
pub(crate) struct Collector(Arc<Mutex<Warnings>>);

impl Collector {
    pub(crate) fn take(&self) -> Warnings {
        std::mem::take(&mut *self.0.lock())
    }
}

impl<S: Subscriber> tracing_subscriber::Layer<S> for Collector {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let is_ignored = |target: &&str| event.metadata().target().starts_with(target);
        if *event.metadata().level() > Level::WARN || IGNORED.iter().any(is_ignored) {
            return;
        }
        let (at_ms, Origin::Node(_)) = trace::current() else {
            return;
        };

        // An alarm has a second field of this name, with its details.
        let mut message = None;
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            if field.name() == "message" && message.is_none() {
                message = Some(format!("{value:?}"));
            }
        });

        if let Some(message) = message {
            self.0.lock().entry(message).or_default().push(at_ms);
        }
    }
}

/// The first clause of a node's warning, which says what happened. The rest advises its operator, and a
/// simulated node has none.
pub(crate) fn without_advice(message: &str) -> &str {
    let ends = [". ", "; ", ": "]
        .into_iter()
        .filter_map(|mark| message.find(mark));
    let clause = &message[..ends.min().unwrap_or(message.len())];

    // The end may lie within a parenthesis.
    match clause.rsplit_once(" (") {
        Some((before, within)) if !within.contains(')') => before,
        _ => clause,
    }
}

/// Shortens the reason for a node's exit to its first sentence, if the rest advises a command.
pub(crate) fn without_commands(reason: &Message) -> &str {
    if reason.mentions.is_empty() {
        return reason;
    }

    let ends = [". ", "; "].into_iter().filter_map(|mark| reason.find(mark));
    &reason[..ends.min().unwrap_or(reason.len())]
}

#[cfg(test)]
mod tests {
    use causes::{Command, message};

    use super::*;

    #[test]
    fn an_exit_keeps_its_whole_reason_unless_that_advises_a_command() {
        let fault = Message::from("disk fault: a sync failed; the file is `gridseal recover`");
        assert_eq!(without_commands(&fault), fault.text);

        let loss = message!("n3: its data is lost. Put it back, or run `{recover}`"; recover = Command::new("recover"));
        assert_eq!(without_commands(&loss), "n3: its data is lost");
    }

    #[test]
    fn a_warning_is_reported_without_its_advice() {
        for (message, clause) in [
            ("no connection to a peer", "no connection to a peer"),
            (
                "the log is full (3 GB); run `gridseal compact`",
                "the log is full (3 GB)",
            ),
            (
                "1 asset is held (\"pv\": late). `gridseal seal` says why",
                "1 asset is held",
            ),
            ("this node was removed: stop it", "this node was removed"),
        ] {
            assert_eq!(without_advice(message), clause);
        }
    }
}
