//! The linearizability checker, on one journal and a few clients.
//!
//! A line gives the final journal, the writes and the reads: `ab 5-9` was sent at 5 ms and answered at 9, `a 5-` was never answered,
//! `.` is empty, and `~` a local read. `-` is a run without a final state.

use serde_json::{Value, json};

use checkers::clients::reads::check;
use checkers::history::{History, Moment, Operation, Outcome, Read, Reported, Shown};

const GOOD: &str = "
ab   | a 0-10, b 20-30           | a 12-18, ab 40-50             # one after the other
ba   | a 0-100, b 0-100          | . 0-100, b 10-90, ba 50-99    # side by side either comes first
a    | a 10-20                   | . 20-30                       # what touches is side by side
a    | a 0-100                   | . 10-20, a 30-40
a    | a 0-100                   | a 20-25, . 25-30              # so is what is answered at that moment
a    | a 0-                      | . 500-510, a 520-530          # without an answer it may happen late
.    | a 0-                      | . 500-510                     # or never
cab  | ab 0-10, c 0-10           | c 0-10
aba  | a 0-10, b 0-40, a 20-30   | a 12-18, aba 50-60            # equal ones may change places
aab  | a 0-10, b 0-40, a 20-30   | aa 31-39
aba  | a 0-10, b 0-40, a 20-30, a 12-    | aba 50-60
aaba | a 0-10, b 0-40, a 20-30, a 12-    | aaba 60-70
a    | a 100-110                 | ~. 500-505, ~a 500-505        # a local read may be old
";

const BAD: &str = "
ba   | a 0-10, b 20-30           | .  0-5                        # the journal has another order
ba   | a 0-100, b 0-100          | a 10-90                       # which never shows a alone
a    | a 10-20                   | . 21-30                       # stale
-    | a 10-20                   | . 21-30                       # though nobody had seen it before
a    | a 10-20                   | a 0-9                         # before it was asked for
a    | a 10-20                   | ~a 0-9
a    | a 0-100                   | a 10-20, . 30-40              # seen, and gone again
a    | a 0-                      | a 500-510, . 520-530
a    | a 0-100                   | x 10-20                       # never written
a    | a 0-10                    | ax 130-135
.    | a 0-10                    | . 20-30                       # lost
abc  | ab 0-10, c 0-10           | a 0-10                        # half of a batch
aba  | a 0-10, b 0-40, a 20-30   | a 31-39                       # both are acknowledged
a    | a 0-10, b 20-             | ~b 500-505                    # reported, but never committed
";

fn moments(span: &str) -> (Moment, Option<Moment>) {
    let (asked, ended) = span.split_once('-').expect("from when until when");
    let at = |ms: &str| ms.parse().ok().map(Moment::at);
    (at(asked).expect("a time"), at(ended))
}

fn labels(text: &str) -> impl Iterator<Item = String> {
    text.chars().filter(|c| c.is_alphabetic()).map(String::from)
}

fn history(line: &str) -> History {
    let line = line.split('#').next().unwrap_or_default();
    let [content, writes, reads] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
        panic!("{line}: expected a journal, writes and reads");
    };
    let items = |all: &str| -> Vec<(String, String)> {
        let pairs = all.split(", ").filter_map(|item| item.trim().split_once(' '));
        pairs
            .map(|(what, span)| (what.to_owned(), span.trim().to_owned()))
            .collect()
    };
    let write = |(what, span): &(String, String)| {
        let (asked, ended) = moments(span);
        let settled = |label| Reported {
            meter: "m".into(),
            epoch: 7,
            consumption: 1,
            label,
        };
        Operation {
            settles: labels(what).map(settled).collect(),
            asked,
            ended: ended.unwrap_or(Moment::at(900)),
            outcome: ended.map_or(Outcome::Unknown, |_| Outcome::Done),
            ..Operation::default()
        }
    };
    let read = |(what, span): &(String, String)| {
        let (asked, answered) = moments(span);
        Read {
            node: 1,
            local: what.starts_with('~'),
            asset: "m".into(),
            epoch: 7,
            asked,
            answered: answered.expect("an answer"),
            labels: labels(what).collect(),
            ..Read::default()
        }
    };
    let statement = |label| json!({"kind": "metered", "meter": "m", "label": label});
    let statements: Vec<Value> = labels(content).map(statement).collect();
    let shown = Shown {
        journals: [(("m".to_owned(), 7), json!({ "statements": statements }))].into(),
        ..Shown::default()
    };
    History {
        operations: items(writes).iter().map(write).collect(),
        reads: items(reads).iter().map(read).collect(),
        shown: (content != "-").then_some((1, shown)).into_iter().collect(),
        ..History::default()
    }
}

#[test]
fn what_has_an_order_is_good_and_all_else_is_told() {
    for line in GOOD.trim().lines() {
        assert_eq!(check(&history(line)), [], "{line}");
    }
    for line in BAD.trim().lines() {
        assert!(!check(&history(line)).is_empty(), "{line}");
    }
    let refused = |outcome| {
        let mut history = history(". | a 0-10 | . 20-30");
        history.operations[0].outcome = outcome;
        check(&history).len()
    };
    assert_eq!(refused(Outcome::Refused(409, "no".into())), 0);
    assert_eq!(refused(Outcome::Done), 1);
}

#[test]
fn the_answer_that_does_not_fit_is_named() {
    let found = check(&history("a | a 0-10 | a 20-30, . 40-50, a 60-70"));
    assert_eq!(found.iter().map(|(at_ms, _)| *at_ms).collect::<Vec<_>>(), [50]);
}

#[test]
fn within_a_millisecond_it_counts_what_came_first() {
    let found = |ended: u64, asked: u64| {
        let mut history = history("a | a 10-20 | . 20-30");
        (history.operations[0].ended.place, history.reads[0].asked.place) = (ended, asked);
        check(&history).len()
    };
    assert_eq!((found(1, 2), found(2, 1)), (1, 0));
}

#[test]
fn a_value_of_a_meter_below_has_no_place_in_the_order() {
    let mut history = history("axb | a 0-10, b 20-30 | ab 40-50");
    assert_eq!(check(&history).len(), 1);
    for shown in history
        .shown
        .values_mut()
        .flat_map(|shown| shown.journals.values_mut())
    {
        shown["statements"][1]["meter"] = json!("heater");
    }
    assert_eq!(check(&history), []);
}

#[test]
fn whoever_is_ready_shows_what_was_acknowledged_before_it_began() {
    let found = |since_ms, line| {
        let mut history = history(line);
        history.reads[0].ready_since = Some(Moment::at(since_ms));
        check(&history).len()
    };
    assert_eq!(found(110, "a | a 100-110 | ~. 500-505"), 0);
    assert_eq!(found(111, "a | a 100-110 | ~a 500-505"), 0);
    assert_eq!(found(111, "a | a 100-110 | ~. 500-505"), 1);
}

#[test]
fn a_local_read_shows_what_its_process_has_shown() {
    let found = |began: &[(u64, u64)], later: &str, node| {
        let mut history = history(&format!("a | a 100- | ~a 200-205, {later}"));
        history.reads[1].node = node;
        history.began = began.to_vec();
        check(&history).len()
    };
    let once = [(1, 0), (2, 0)];
    assert_eq!(found(&once, "~a 206-211", 1), 0);
    assert_eq!(found(&once, "~. 206-211", 1), 1);
    assert_eq!(found(&once, "~. 205-211", 1), 0, "both ran at once");
    assert_eq!(found(&once, "~. 206-211", 2), 0, "another node may be behind");
    for again in [206, 208] {
        let began = [(1, 0), (1, again)];
        assert_eq!(found(&began, "~. 206-211", 1), 0, "so may another process");
    }
    assert_eq!(found(&[], "~. 206-211", 1), 0, "nobody knows which it was");
    assert_eq!(found(&[], ". 206-211", 1), 1, "it was committed");
}
