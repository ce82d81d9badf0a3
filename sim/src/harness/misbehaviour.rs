//! Records in the timeline when each dishonest node first acts.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use server::byzantine::MISBEHAVIOUR_TARGET;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::registry::LookupSpan;

use crate::faults::timeline::{self, EventKind};
use crate::support::trace::{self, Origin};

pub(super) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    Recorder::default().with_filter(Targets::new().with_target(MISBEHAVIOUR_TARGET, Level::DEBUG))
}

#[derive(Default)]
struct Recorder {
    have_acted: Mutex<BTreeSet<u64>>,
}

impl<S: Subscriber> Layer<S> for Recorder {
    fn on_event(&self, _: &Event<'_>, _: Context<'_, S>) {
        if let (_, Origin::Node(node)) = trace::current()
            && self.have_acted.lock().insert(node)
        {
            timeline::note(EventKind::Misbehaves);
        }
    }
}
