//! The `metrics` checker.

use std::collections::BTreeMap;

use checkers::clients::metrics;
use checkers::history::{History, Shown};
use serde_json::json;

fn violations(metrics: BTreeMap<String, u64>) -> usize {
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
fn metrics_must_match_the_api_responses() {
    let correct = [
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
    let correct: BTreeMap<String, u64> = correct.map(|(name, figure)| (name.to_owned(), figure)).into();
    assert_eq!(violations(correct.clone()), 0);
    assert_eq!(violations(BTreeMap::new()), 0, "metrics were not collected");
    for name in correct.keys().filter(|name| *name != "term") {
        let mut wrong = correct.clone();
        *wrong.get_mut(name).expect("the metric exists") += 1;
        assert_eq!(violations(wrong.clone()), 1, "{name}");
        wrong.remove(name);
        assert_eq!(violations(wrong), 1, "{name}");
    }
}
