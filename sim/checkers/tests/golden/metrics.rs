//! The `metrics` checker.

use std::collections::BTreeMap;

use checkers::clients::metrics;
use checkers::history::{History, Shown};
use serde_json::json;

fn complaints(metrics: BTreeMap<String, u64>) -> usize {
    let shown = Shown {
        status: json!({"alarms": [], "voters": [1, 2, 3], "learners": [4]}),
        blocks: vec![
            json!({"count": 2, "certified": true}),
            json!({"count": 3, "certified": false}),
        ],
        metrics,
        ..Shown::default()
    };
    let history = History {
        shown: [(7, shown)].into(),
        ..History::default()
    };
    metrics::check(&history).len()
}

#[test]
fn whoever_watches_is_told_what_is_shown() {
    let right = [
        ("node", 7),
        ("ready", 1),
        ("alarms", 0),
        ("voters", 3),
        ("learners", 1),
        ("blocks", 2),
        ("seals", 5),
        ("uncertified_blocks", 1),
        ("term", 9),
    ];
    let right: BTreeMap<String, u64> = right.map(|(name, figure)| (name.to_owned(), figure)).into();
    assert_eq!(complaints(right.clone()), 0);
    assert_eq!(complaints(BTreeMap::new()), 0, "nobody watches");
    for name in right.keys().filter(|name| *name != "term") {
        let mut wrong = right.clone();
        *wrong.get_mut(name).expect("it is there") += 1;
        assert_eq!(complaints(wrong.clone()), 1, "{name}");
        wrong.remove(name);
        assert_eq!(complaints(wrong), 1, "{name}");
    }
}
