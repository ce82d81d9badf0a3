//! Metrics: a node's metrics agree with its API responses.

use crate::history::History;
use crate::wording::or_none;

/// Checks every node's final metrics. All nodes must be ready by then.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    // Skip nodes whose metrics were not collected.
    let with_metrics = history
        .shown
        .iter()
        .filter(|(_, shown)| !shown.metrics.is_empty());
    for (node, shown) in with_metrics {
        let count = |list: &str| shown.status[list].as_array().map_or(0, Vec::len) as u64;
        let clearings = shown.metrics.get("clearings").copied().unwrap_or(0);
        let leaves = shown.blocks.iter().filter_map(|block| block["count"].as_u64());
        let uncertified = shown.blocks.iter().filter(|block| block["certified"] != true);
        for (name, expected) in [
            ("node", *node),
            ("ready", 1),
            ("alarms", count("alarms")),
            ("voters", count("voters")),
            ("learners", count("learners")),
            ("blocks", shown.blocks.len() as u64),
            ("seals", leaves.sum::<u64>().saturating_sub(clearings)),
            ("uncertified_blocks", uncertified.count() as u64),
        ] {
            let actual = shown.metrics.get(name);
            if actual != Some(&expected) {
                violations.push((
                    0,
                    format!(
                        "the metric {name} of n{node} is {}, but its API gives {expected}",
                        or_none(actual)
                    ),
                ));
            }
        }
    }
    violations
}
