//! The third panel: a mark for each write, at the time when it was sent and at the height of its latency.
//!
//! A trade's meter values count from when they were due, because they also wait for earlier attempts and
//! requests.

use std::collections::{BTreeMap, BTreeSet};

use super::canvas::Canvas;
use crate::faults::timeline::{AttemptResult, EventKind, Timeline};
use crate::report::html::svg::{to_f64, tooltip};

/// The height of a factor of ten.
const DECADE_HEIGHT: f64 = 32.0;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Confirmed,
    Refused,
    Unavailable,
    Unknown,
}

impl Outcome {
    fn of(result: &AttemptResult) -> Self {
        match result {
            AttemptResult::Done => Outcome::Confirmed,
            AttemptResult::Refused(429 | 503, _) | AttemptResult::Unsure(429 | 503) => Outcome::Unavailable,
            AttemptResult::Refused(..) => Outcome::Refused,
            AttemptResult::Unsure(_) | AttemptResult::NoResponse => Outcome::Unknown,
        }
    }

    fn shape(self) -> &'static str {
        match self {
            Outcome::Confirmed => r##"<circle r="3" fill="#009e73" fill-opacity="0.7"/>"##,
            Outcome::Refused => r##"<circle r="2.6" fill="none" stroke="#8a8f98"/>"##,
            Outcome::Unavailable => {
                r##"<path d="M-4 -4L4 4M-4 4L4 -4" stroke="#1b1f24" stroke-width="1.8"/>"##
            }
            Outcome::Unknown => r##"<path d="M0 -5L5 4H-5z" fill="#d55e00"/>"##,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Outcome::Confirmed => "confirmed",
            Outcome::Refused => "refused by the ledger",
            Outcome::Unavailable => "refused as unavailable",
            Outcome::Unknown => "without a definite answer",
        }
    }
}

struct Write {
    node: u64,
    sent_ms: u64,
    took_ms: u64,
}

/// The writes that began before `end_ms`.
fn writes(timeline: &Timeline, end_ms: u64) -> BTreeMap<Outcome, Vec<Write>> {
    let mut by_outcome: BTreeMap<Outcome, Vec<Write>> = BTreeMap::new();
    for event in &timeline.events {
        match &event.what {
            EventKind::Attempt(attempt) if attempt.is_write() => {
                let write = Write {
                    node: attempt.node,
                    sent_ms: attempt.asked_ms,
                    took_ms: event.at_ms.saturating_sub(attempt.asked_ms).max(1),
                };
                by_outcome
                    .entry(Outcome::of(&attempt.heard))
                    .or_default()
                    .push(write);
            }
            // A client records this right after the attempt that was confirmed.
            EventKind::ValuesConfirmed { due_ms, .. } => {
                if let Some(write) = by_outcome
                    .get_mut(&Outcome::Confirmed)
                    .and_then(|writes| writes.last_mut())
                {
                    write.sent_ms = *due_ms;
                    write.took_ms = event.at_ms.saturating_sub(*due_ms).max(1);
                }
            }
            _ => {}
        }
    }

    for writes in by_outcome.values_mut() {
        writes.retain(|write| write.sent_ms < end_ms);
    }
    by_outcome.retain(|_, writes| !writes.is_empty());
    by_outcome
}

pub(super) fn draw(canvas: &mut Canvas, timeline: &Timeline) {
    let by_outcome = writes(timeline, canvas.end_ms);
    let Some(longest_ms) = by_outcome.values().flatten().map(|write| write.took_ms).max() else {
        return;
    };

    let legend = by_outcome
        .iter()
        .map(|(outcome, writes)| (outcome.shape().to_owned(), describe(*outcome, writes)));
    canvas.heading("How long each write took", &Vec::from_iter(legend));

    let top_ms = longest_ms.max(1_000);
    let height = |ms: u64| DECADE_HEIGHT * to_f64(ms).log10();
    let bottom = canvas.y + 8.0 + height(top_ms);
    for ms in (0..=top_ms.ilog10()).map(|power| 10_u64.pow(power)) {
        let label = if ms < 1_000 {
            format!("{ms} ms")
        } else {
            format!("{} s", ms / 1_000)
        };
        canvas.grid_line(bottom - height(ms), &label);
    }

    for (outcome, writes) in by_outcome {
        // Marks that would cover each other are drawn once, which bounds the picture's size.
        let mut taken = BTreeSet::new();
        for write in writes {
            let x = canvas.x(write.sent_ms);
            let y = bottom - height(write.took_ms);
            if taken.insert([x, y].map(|position| (position / 3.0) as i64)) {
                // Without its line, a write that was confirmed after a partition would seem to be confirmed
                // during it.
                let confirmed_x = canvas.x(write.sent_ms + write.took_ms);
                if outcome == Outcome::Confirmed && confirmed_x > x + 6.0 {
                    canvas.add(&format!(r##"<path d="M{x:.1} {y:.1}H{confirmed_x:.1}" stroke="#009e73" stroke-opacity="0.6"/>"##));
                }
                let title = tooltip(&format!("n{}: {} ms", write.node, write.took_ms));
                canvas.place(x, y, &format!("{}{title}", outcome.shape()));
            }
        }
    }
    canvas.y = bottom;
}

/// Counts the writes, and names their node if all have the same.
fn describe(outcome: Outcome, writes: &[Write]) -> String {
    let text = format!("{} {}", writes.len(), outcome.name());
    match writes {
        [first, others @ ..] if others.iter().all(|other| other.node == first.node) => {
            format!("{text} (at n{})", first.node)
        }
        _ => text,
    }
}
