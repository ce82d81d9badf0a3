//! Adds what Raft did to a run's timeline: each [election](elections), and each [repair](repairs) of a log.

mod elections;
mod repairs;

use crate::action_logs::Recording;
use crate::faults::moments::Moments;
use crate::report::related::Line;

/// A line of the timeline, with those that continue it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Item {
    pub(crate) line: Line,
    pub(crate) notes: Vec<String>,
    /// Whether a node discards a user's request here.
    pub(crate) discards_request: bool,
}

impl Item {
    fn of_node(at_ms: u64, node: u64, what: String) -> Item {
        let who = format!("n{node}");
        Item::from(Line { at_ms, who, what })
    }
}

impl From<Line> for Item {
    fn from(line: Line) -> Item {
        Item {
            line,
            notes: Vec::new(),
            discards_request: false,
        }
    }
}

/// Merges the recording's items into the timeline's own lines, in chronological order.
pub(crate) fn merged(lines: Vec<Line>, recording: Option<&Recording>, moments: &Moments) -> Vec<Item> {
    let mut items = Vec::from_iter(lines.into_iter().map(Item::from));
    if let Some(recording) = recording {
        items.extend(elections::items(recording, moments));
        items.extend(repairs::items(recording));
    }

    // The sort is stable, so a fault precedes what it causes in the same millisecond.
    items.sort_by_key(|item| item.line.at_ms);
    items
}
