//! Metrics: a node's metrics agree with its API responses.

use crate::history::History;

/// Looks at what nodes show when all is over, all of which should be ready for work then.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut found = Vec::new();
    // Elsewhere nobody watches.
    let watched = history
        .shown
        .iter()
        .filter(|(_, shown)| !shown.metrics.is_empty());
    for (node, shown) in watched {
        let count = |list: &str| shown.status[list].as_array().map_or(0, Vec::len) as u64;
        let seals = shown.blocks.iter().filter_map(|block| block["count"].as_u64());
        let open = shown.blocks.iter().filter(|block| block["certified"] != true);
        for (name, expected) in [
            ("node", *node),
            ("ready", 1),
            ("alarms", count("alarms")),
            ("voters", count("voters")),
            ("learners", count("learners")),
            ("blocks", shown.blocks.len() as u64),
            ("seals", seals.sum()),
            ("uncertified_blocks", open.count() as u64),
        ] {
            let told = shown.metrics.get(name);
            if told != Some(&expected) {
                found.push((
                    0,
                    format!("metric {name} of n{node} is {told:?}, expected {expected}"),
                ));
            }
        }
    }
    found
}
