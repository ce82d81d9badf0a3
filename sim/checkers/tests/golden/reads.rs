//! The linearizability checker, on one journal and a few clients.
//!
//! A line gives the final journal, the writes and the reads: `ab 5-9` was sent at 5 ms and answered at 9,
//! `a 5-` was never answered, `.` is empty, and `~` a local read. `-` is a run without a final state.

use serde_json::{Value, json};

use checkers::clients::reads::check;
use checkers::history::{History, Moment, Operation, Outcome, Read, Reported, Shown};

const GOOD: &str = "
ab   | a 0-10, b 20-30           | a 12-18, ab 40-50             # sequential
ba   | a 0-100, b 0-100          | . 0-100, b 10-90, ba 50-99    # concurrent writes may have either order
a    | a 10-20                   | . 20-30                       # intervals that touch are concurrent
a    | a 0-100                   | . 10-20, a 30-40
a    | a 0-100                   | a 20-25, . 25-30              # the same holds for two reads
a    | a 0-                      | . 500-510, a 520-530          # an unanswered write may take effect late
.    | a 0-                      | . 500-510                     # or never
cab  | ab 0-10, c 0-10           | c 0-10
aba  | a 0-10, b 0-40, a 20-30   | a 12-18, aba 50-60            # identical writes are interchangeable
aab  | a 0-10, b 0-40, a 20-30   | aa 31-39
aba  | a 0-10, b 0-40, a 20-30, a 12-    | aba 50-60
aaba | a 0-10, b 0-40, a 20-30, a 12-    | aaba 60-70
a    | a 100-110                 | ~. 500-505, ~a 500-505        # a local read may be stale
";

const BAD: &str = "
ba   | a 0-10, b 20-30           | .  0-5                        # the journal has another order
ba   | a 0-100, b 0-100          | a 10-90                       # `a` alone was never a state
a    | a 10-20                   | . 21-30                       # stale
-    | a 10-20                   | . 21-30                       # stale, although no read saw the write
a    | a 10-20                   | a 0-9                         # read before the write was sent
a    | a 10-20                   | ~a 0-9
a    | a 0-100                   | a 10-20, . 30-40              # read, then missing
a    | a 0-                      | a 500-510, . 520-530
a    | a 0-100                   | x 10-20                       # never written
a    | a 0-10                    | ax 130-135
.    | a 0-10                    | . 20-30                       # lost
abc  | ab 0-10, c 0-10           | a 0-10                        # half of a batch
aba  | a 0-10, b 0-40, a 20-30   | a 31-39                       # both are acknowledged
a    | a 0-10, b 20-             | ~b 500-505                    # sent, but never committed
";

fn moments(span: &str) -> (Moment, Option<Moment>) {
    let (asked, ended) = span.split_once('-').expect("a range of times");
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
            .map(|(text, span)| (text.to_owned(), span.trim().to_owned()))
            .collect()
    };
    let write = |(text, span): &(String, String)| {
        let (asked, ended) = moments(span);
        let settled = |label| Reported {
            meter: "m".into(),
            epoch: 7,
            consumption: 1,
            label,
        };
        Operation {
            settles: labels(text).map(settled).collect(),
            asked,
            ended: ended.unwrap_or(Moment::at(900)),
            outcome: ended.map_or(Outcome::Unknown, |_| Outcome::Done),
            ..Operation::default()
        }
    };
    let read = |(text, span): &(String, String)| {
        let (asked, answered) = moments(span);
        Read {
            node: 1,
            local: text.starts_with('~'),
            asset: "m".into(),
            epoch: 7,
            asked,
            answered: answered.expect("an answer"),
            labels: labels(text).collect(),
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
fn linearizable_histories_are_accepted_and_others_are_reported() {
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
fn a_violation_has_the_time_of_the_offending_response() {
    let violations = check(&history("a | a 0-10 | a 20-30, . 40-50, a 60-70"));
    assert_eq!(
        violations.iter().map(|(at_ms, _)| *at_ms).collect::<Vec<_>>(),
        [50]
    );
}

#[test]
fn sequence_numbers_order_events_within_a_millisecond() {
    let violations = |ended: u64, asked: u64| {
        let mut history = history("a | a 10-20 | . 20-30");
        (history.operations[0].ended.place, history.reads[0].asked.place) = (ended, asked);
        check(&history).len()
    };
    assert_eq!((violations(1, 2), violations(2, 1)), (1, 0));
}

#[test]
fn a_downstream_meters_value_is_ignored_in_the_order() {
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
fn a_ready_node_returns_all_writes_acknowledged_before_it_started() {
    let violations = |since_ms, line| {
        let mut history = history(line);
        history.reads[0].ready_since = Some(Moment::at(since_ms));
        check(&history).len()
    };
    assert_eq!(violations(110, "a | a 100-110 | ~. 500-505"), 0);
    assert_eq!(violations(111, "a | a 100-110 | ~a 500-505"), 0);
    assert_eq!(violations(111, "a | a 100-110 | ~. 500-505"), 1);
}

#[test]
fn local_reads_are_monotonic_within_one_process() {
    let violations = |began: &[(u64, u64)], later: &str, node| {
        let mut history = history(&format!("a | a 100- | ~a 200-205, {later}"));
        history.reads[1].node = node;
        history.began = began.to_vec();
        check(&history).len()
    };
    let once = [(1, 0), (2, 0)];
    assert_eq!(violations(&once, "~a 206-211", 1), 0);
    assert_eq!(violations(&once, "~. 206-211", 1), 1);
    assert_eq!(violations(&once, "~. 205-211", 1), 0, "the reads are concurrent");
    assert_eq!(
        violations(&once, "~. 206-211", 2),
        0,
        "another node may be behind"
    );
    for again in [206, 208] {
        let began = [(1, 0), (1, again)];
        assert_eq!(
            violations(&began, "~. 206-211", 1),
            0,
            "a restarted process may be behind"
        );
    }
    assert_eq!(
        violations(&[], "~. 206-211", 1),
        0,
        "process starts were not recorded"
    );
    assert_eq!(
        violations(&[], ". 206-211", 1),
        1,
        "a linearizable read must see the committed write"
    );
}
