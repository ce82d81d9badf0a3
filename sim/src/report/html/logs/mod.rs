//! The view of the nodes' logs and messages. It is the only part of a page with a script, which draws one
//! moment from the data that is written here. `model.js` describes that data.

mod entries;
mod messages;
mod nodes;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::failures::Failure;
use super::folded;
use crate::action_logs::Recording;
use crate::faults::moments::Moments;
use crate::outcome::Report;
use crate::report::log_timeline::{self, Item};
use crate::report::related::Line;
use crate::report::text;
use crate::scenario::RunSpec;

const MARKUP: &str = include_str!("view.html");
const STYLE: &str = include_str!("view.css");
/// The script's modules, each after those that it imports.
const MODULES: [&str; 5] = [
    include_str!("model.js"),
    include_str!("rows.js"),
    include_str!("table.js"),
    include_str!("diagram.js"),
    include_str!("controls.js"),
];

/// The size that a page with this view stays below, unless its other parts leave too little room.
const MAX_PAGE_BYTES: usize = 2_000_000;
/// The range for the [estimated size](Recording::keep_windows) of the messages and entries on a page.
const MAX_DETAIL_BYTES: usize = 1_600_000;
const MIN_DETAIL_BYTES: usize = 50_000;

/// Gives each distinct text a number, because most texts recur.
#[derive(Default)]
struct Texts {
    numbers: BTreeMap<String, usize>,
    in_order: Vec<String>,
}

impl Texts {
    fn number(&mut self, text: &str) -> usize {
        if let Some(number) = self.numbers.get(text) {
            return *number;
        }

        self.numbers.insert(text.to_owned(), self.in_order.len());
        self.in_order.push(text.to_owned());
        self.in_order.len() - 1
    }
}

/// Returns the view as HTML, with as many details as fit beside the page's `other_bytes`.
pub(super) fn draw(
    case: &RunSpec,
    report: &Report,
    recording: &Recording,
    failures: &[Failure],
    other_bytes: usize,
) -> String {
    let mut detail_bytes = MAX_DETAIL_BYTES;
    loop {
        let view = folded(
            "The nodes' logs",
            true,
            &with_data(&data(case, report, recording, failures, detail_bytes)),
        );
        if other_bytes + view.len() <= MAX_PAGE_BYTES || detail_bytes < MIN_DETAIL_BYTES {
            return view;
        }
        detail_bytes = detail_bytes * 2 / 3;
    }
}

fn with_data(data: &Value) -> String {
    // In JSON, `<` occurs only within strings, where its escape can't end the element.
    let data = data.to_string().replace('<', "\\u003c");

    // The modules share one scope here, because an inline script can't import another.
    let lines = MODULES.iter().flat_map(|module| module.lines());
    let script = Vec::from_iter(lines.filter(|line| !line.starts_with("import "))).join("\n");
    format!(
        "<style>\n{STYLE}</style>\n{MARKUP}\
         <script type=\"application/json\" id=\"logs-data\">{data}</script>\n\
         <script type=\"module\">\n{script}\n</script>"
    )
}

/// Everything that the script shows, with details of at most `max_detail_bytes`.
pub(crate) fn data(
    case: &RunSpec,
    report: &Report,
    recording: &Recording,
    failures: &[Failure],
    max_detail_bytes: usize,
) -> Value {
    let moments = Moments::of(&report.timeline.events);
    let mut items = log_timeline::merged(text::timeline_lines(case, report), Some(recording), &moments);
    for failure in failures {
        add_failure(&mut items, failure);
    }

    let mut events_ms = BTreeSet::from_iter(items.iter().map(|item| item.line.at_ms));
    events_ms.insert(report.end_ms());
    let mut recording = recording.clone();
    recording.keep_windows(&events_ms, max_detail_bytes);

    let mut texts = Texts::default();
    let entries = entries::rows(&recording, &report.timeline, &mut texts);
    let messages = messages::rows(&recording, &mut texts);
    let gaps = recording.gaps.periods().iter();
    json!({
        "nodes": report.timeline.nodes(case.nodes),
        "endMs": report.end_ms(),
        "firstFailureMs": failures.first().map(|failure| failure.when.at_ms()),
        "day": moments.day_as_json(),
        "gaps": Value::from_iter(gaps.map(|gap| json!([gap.start, gap.end]))),
        "events": Value::from_iter(items.iter().map(event)),
        "changes": nodes::changes(&recording, &report.timeline),
        "entries": entries,
        "messages": messages,
        "texts": texts.in_order,
    })
}

/// Makes a failure an event, with its reason and its circumstances.
fn add_failure(items: &mut Vec<Item>, failure: &Failure) {
    let at_ms = failure.when.at_ms();
    let mut item = Item::from(Line {
        at_ms,
        who: text::FAILURE_MARK.to_owned(),
        what: failure.what.clone(),
    });
    item.notes.push(format!("Reason: {}.", failure.reason));
    item.notes.extend(failure.circumstances.iter().cloned());

    // The timeline already has a bare line for a violation.
    if let Some(checker) = failure.violated {
        let bare = text::violation_line(checker, at_ms);
        items.retain(|other| other.line != bare);
    }
    items.insert(items.partition_point(|other| other.line.at_ms <= at_ms), item);
}

fn event(item: &Item) -> Value {
    json!({
        "atMs": item.line.at_ms,
        "who": item.line.who,
        "what": item.line.what,
        "notes": item.notes,
        "discardsRequest": item.discards_request,
    })
}
