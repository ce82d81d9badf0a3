//! Metrics: a node's metrics agree with its API responses.

use crate::NO_TIME;
use crate::history::{History, Shown};
use crate::wording::or_none;

/// Checks every node's final metrics. All nodes must be ready by then.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    for (node, shown) in &history.shown {
        // Not every kind of run collects metrics.
        if shown.metrics.is_empty() {
            continue;
        }

        for (name, expected) in expected_metrics(*node, shown) {
            let actual = shown.metrics.get(name);
            if actual != Some(&expected) {
                let message = format!(
                    "the metric {name} of n{node} is {}, but its API gives {expected}",
                    or_none(actual)
                );
                violations.push((NO_TIME, message));
            }
        }
    }
    violations
}

/// The value that each metric must have, according to the node's status and blocks.
fn expected_metrics(node: u64, shown: &Shown) -> [(&'static str, u64); 8] {
    let count = |list: &str| shown.status[list].as_array().map_or(0, Vec::len) as u64;
    let uncertified = shown.blocks.iter().filter(|block| block["certified"] != true);

    // A block's count includes the clearings of markets, which aren't seals.
    let in_blocks: u64 = shown
        .blocks
        .iter()
        .filter_map(|block| block["count"].as_u64())
        .sum();
    let clearings = shown.metrics.get("clearings").copied().unwrap_or(0);

    [
        ("node", node),
        ("ready", 1),
        ("alarms", count("alarms")),
        ("voters", count("voters")),
        ("learners", count("learners")),
        ("blocks", shown.blocks.len() as u64),
        ("seals", in_blocks.saturating_sub(clearings)),
        ("uncertified_blocks", uncertified.count() as u64),
    ]
}
