//! The trace: every event of a run in virtual time. It is hashed to compare runs, and its tail is kept for
//! failure reports.
//!
//! It receives all log lines of the nodes (through [`Layer`]) and all network and disk activity. It is
//! thread-local and records nothing until it is started.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt::{self, Write as _};
use std::io::Write as _;

use causes::MENTIONS_FIELD;
use sha256::Sha256;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::Context;

/// The number of recent lines kept for a failure report.
const RECENT_LINES: usize = 400;

thread_local! {
    static CURRENT: RefCell<Option<Trace>> = const { RefCell::new(None) };
    /// The clock of a run with real processes, which has no trace.
    static REAL_CLOCK: RefCell<Option<Box<dyn Fn() -> u64>>> = const { RefCell::new(None) };
}

struct Trace {
    hash: Sha256,
    now_ms: u64,
    who: Origin,
    /// `now_ms` and `who` as a line prefix, formatted on first use.
    stamp: String,
    line: String,
    recent: VecDeque<String>,
    events: u64,
    log: Option<Box<dyn std::io::Write>>,
}

/// The source of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    /// The simulated world itself.
    World,
    /// A node, by id.
    Node(u64),
    /// The clients' machine.
    Clients,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::World => f.write_str("world"),
            Origin::Node(id) => write!(f, "n{id}"),
            Origin::Clients => f.write_str("client"),
        }
    }
}

/// The summary of a finished trace.
#[derive(Clone, Debug)]
pub(crate) struct Summary {
    /// SHA-256 over all events, in hexadecimal.
    pub digest: String,
    /// The number of hashed events.
    pub events: u64,
    /// The most recent lines.
    pub recent: Vec<String>,
}

/// Starts a trace on this thread, replacing any other. Every line is copied to `log`, if there is one.
pub(crate) fn begin(log: Option<Box<dyn std::io::Write>>) {
    CURRENT.with(|current| {
        *current.borrow_mut() = Some(Trace {
            hash: Sha256::new(),
            now_ms: 0,
            who: Origin::World,
            stamp: String::new(),
            line: String::new(),
            recent: VecDeque::with_capacity(RECENT_LINES),
            events: 0,
            log,
        });
    });
}

/// Ends the trace of this thread.
pub(crate) fn end() -> Option<Summary> {
    let mut trace = CURRENT.with(|current| current.borrow_mut().take())?;
    if let Some(log) = &mut trace.log {
        let _ = log.flush();
    }
    Some(Summary {
        digest: hex::encode(trace.hash.finalize()),
        events: trace.events,
        recent: trace.recent.into(),
    })
}

/// Sets the time and origin of subsequent events.
pub(crate) fn enter(now_ms: u64, who: Origin) {
    planted::enter(match who {
        Origin::Node(node) => Some(node),
        _ => None,
    });
    CURRENT.with(|current| {
        if let Some(trace) = &mut *current.borrow_mut()
            && (trace.now_ms, trace.who) != (now_ms, who)
        {
            trace.now_ms = now_ms;
            trace.who = who;
            trace.stamp.clear();
        }
    });
}

/// Makes [`current`] read this clock while no trace is active, until the result is dropped.
pub(crate) fn use_clock(now_ms: impl Fn() -> u64 + 'static) -> ClockGuard {
    REAL_CLOCK.set(Some(Box::new(now_ms)));
    ClockGuard
}

/// See [`use_clock`].
pub(crate) struct ClockGuard;

impl Drop for ClockGuard {
    fn drop(&mut self) {
        REAL_CLOCK.set(None);
    }
}

fn current_without_trace() -> (u64, Origin) {
    REAL_CLOCK.with_borrow(|clock| match clock {
        Some(now_ms) => (now_ms(), Origin::Clients),
        None => (0, Origin::World),
    })
}

/// Returns the current virtual time in milliseconds and the current origin.
pub(crate) fn current() -> (u64, Origin) {
    CURRENT.with(|current| {
        current
            .borrow()
            .as_ref()
            .map_or_else(current_without_trace, |trace| (trace.now_ms, trace.who))
    })
}

/// Adds an event.
pub(crate) fn record(what: fmt::Arguments<'_>) {
    add(Audience::All, |line| line.write_fmt(what));
}

/// Adds an event that the log file leaves out, because its [annotations](annotate) tell the same more clearly.
pub(crate) fn record_unlogged(what: fmt::Arguments<'_>) {
    add(Audience::NotLogFile, |line| line.write_fmt(what));
}

/// Writes a line about a node to the log file, if there is one. The line is neither hashed nor kept for a
/// failure report, so a run has the same result with and without it.
pub(crate) fn annotate(node: u64, what: fmt::Arguments<'_>) {
    CURRENT.with_borrow_mut(|current| {
        if let Some(trace) = current
            && let Some(log) = &mut trace.log
        {
            let s = trace.now_ms / 1000;
            let ms = trace.now_ms % 1000;
            let _ = log.write_all(format!("{s:>4}.{ms:03} n{node} raft {what}\n").as_bytes());
        }
    });
}

/// Which of the hash and the log file get a line. A failure report always does.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Audience {
    All,
    NotHash,
    NotLogFile,
}

fn add(audience: Audience, write: impl FnOnce(&mut String) -> fmt::Result) {
    CURRENT.with(|current| {
        // A value that logs while it is being formatted re-enters here. That inner line is dropped,
        // identically in every run.
        let Ok(mut current) = current.try_borrow_mut() else {
            return;
        };
        let Some(trace) = &mut *current else { return };
        let mut line = std::mem::take(&mut trace.line);
        line.clear();
        // Writing to a string fails only if a value's formatting does. The partial output is kept.
        if trace.stamp.is_empty() {
            let s = trace.now_ms / 1000;
            let ms = trace.now_ms % 1000;
            let _ = write!(trace.stamp, "{s:>4}.{ms:03} {} ", trace.who);
        }
        line.push_str(&trace.stamp);
        let _ = write(&mut line);
        line.push('\n');

        if audience != Audience::NotHash {
            trace.hash.update(line.as_bytes());
            trace.events += 1;
        }
        if audience != Audience::NotLogFile
            && let Some(log) = &mut trace.log
        {
            let _ = log.write_all(line.as_bytes());
        }

        let mut kept = if trace.recent.len() < RECENT_LINES {
            String::with_capacity(line.len())
        } else {
            trace.recent.pop_front().unwrap_or_default()
        };
        kept.clear();
        kept.push_str(line.trim_end());
        trace.recent.push_back(kept);
        trace.line = line;
    });
}

/// Feeds log lines of the code under test into the trace. Spans are left out, since they only give context.
/// openraft's lines are kept for failure reports but not hashed, because they contain real clock readings.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Layer;

impl<S: Subscriber> tracing_subscriber::Layer<S> for Layer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let meta = event.metadata();
        let audience = if meta.target().starts_with("openraft") {
            Audience::NotHash
        } else {
            Audience::All
        };
        add(audience, |line| {
            write!(line, "{} {}:", meta.level(), meta.target())?;
            event.record(&mut Fields(line));
            Ok(())
        });
    }
}

struct Fields<'a>(&'a mut String);

impl Visit for Fields<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let _ = match field.name() {
            "message" => write!(self.0, " {value:?}"),
            // The message has these commands too.
            MENTIONS_FIELD => Ok(()),
            name => write!(self.0, " {name}={value:?}"),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(last: &str) -> Summary {
        begin(None);
        enter(1_234, Origin::Node(2));
        record(format_args!("one"));
        enter(1_235, Origin::World);
        record(format_args!("{last}"));
        end().unwrap()
    }

    #[test]
    fn equal_events_give_equal_digests() {
        assert_eq!(sample("two").digest, sample("two").digest);
        assert_ne!(sample("two").digest, sample("too").digest);
        assert_eq!(sample("two").recent, ["   1.234 n2 one", "   1.235 world two"]);
    }

    #[test]
    fn the_commands_beside_a_log_line_are_no_part_of_the_trace() {
        use tracing_subscriber::layer::SubscriberExt as _;

        begin(None);
        enter(0, Origin::Node(1));
        tracing::subscriber::with_default(tracing_subscriber::registry().with(Layer), || {
            tracing::warn!(target: "node", peer = 2, mentions = "[[\"seal\"]]", "held");
        });
        assert_eq!(end().unwrap().recent, ["   0.000 n1 WARN node: held peer=2"]);
    }

    #[test]
    fn recording_without_a_trace_does_nothing() {
        record(format_args!("discarded"));
        assert!(end().is_none());
    }
}
