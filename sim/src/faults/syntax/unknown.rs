//! The error for a fault that doesn't exist.

use protocol::input::suggest;

use super::{break_words, names};

/// The faults that most scenarios need.
const COMMON: [&str; 8] = [
    "partition",
    "isolate-leader",
    "kill",
    "power-cut",
    "pause",
    "slow-disk",
    "round-trip",
    "clock-jump",
];
const MAX_TYPOS: usize = 3;
const MAX_SUGGESTIONS: usize = 3;

pub(super) fn describe(given: &str) -> String {
    let nearest = Vec::from_iter(nearest(given).iter().map(|name| format!("`{name}`")));
    let question = if nearest.is_empty() {
        ".".to_owned()
    } else {
        format!("; did you mean {}?", nearest.join(" or "))
    };
    format!(
        "unknown fault `{given}`{question} The common faults are {}, and docs/reference/faults.md has the others",
        formatting::list(COMMON)
    )
}

/// The name that is spelt most like `given`, and then those that share a word with it, the common ones first.
fn nearest(given: &str) -> Vec<&'static str> {
    let all = || COMMON.into_iter().chain(names()).chain(break_words::TRANSLATED);
    let lowercase = given.to_lowercase();
    let words = Vec::from_iter(lowercase.split(['-', '_', ' ']));

    let mut nearest = Vec::from_iter(suggest::nearest(given, all(), MAX_TYPOS));
    for name in all() {
        let shares_word = name.split('-').any(|word| words.contains(&word));
        if shares_word && !nearest.contains(&name) {
            nearest.push(name);
        }
    }
    nearest.truncate(MAX_SUGGESTIONS);
    nearest
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn a_typo_or_a_part_of_a_name_leads_to_a_few_faults() {
        assert_eq!(nearest("partitoin"), ["partition"]);
        assert_eq!(nearest("power-loss")[0], "power-cut");
        assert_eq!(nearest("disk"), ["slow-disk", "quick-disk", "full-disk"]);
        assert!(nearest("earthquake").is_empty());

        assert!(COMMON.iter().all(|common| names().any(|name| name == *common)));
        assert!(describe("earthquake").says_first(phrase!(
            "unknown fault `earthquake`. The common faults are partition, "
        )));
    }
}
