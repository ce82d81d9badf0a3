//! A node repairs a corrupt archive file soon after its start, even if nobody reads that file.
//!
//! The final checks read every epoch, which repairs the files too. So they wait for this checker.

use std::collections::BTreeMap;

/// How long a node may take from its start, while it is linked to a node with an intact copy.
pub const REPAIR_MS: u64 = 15_000;

/// A node's archive file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct File {
    /// The node.
    pub node: u64,
    /// The file's name.
    pub name: String,
}

/// Times the corrupt files that their nodes are able to repair.
#[derive(Debug, Default)]
pub struct Repairs {
    /// Since when each has been repairable without interruption.
    since_ms: BTreeMap<File, u64>,
}

impl Repairs {
    /// Takes the corrupt files that are repairable now. Returns those that have been so for longer than
    /// `limit_ms`, each with its violation.
    pub fn look(&mut self, now_ms: u64, repairable: Vec<File>, limit_ms: u64) -> Vec<(File, String)> {
        self.since_ms.retain(|file, _| repairable.contains(file));

        let mut overdue = Vec::new();
        for file in repairable {
            let since_ms = *self.since_ms.entry(file.clone()).or_insert(now_ms);
            if now_ms > since_ms + limit_ms {
                let what = format!(
                    "{} of n{} is still corrupt {limit_ms} ms after that node's start, although a linked node has an intact copy",
                    file.name, file.node
                );
                overdue.push((file, what));
            }
        }
        overdue
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_uninterrupted_time_counts_towards_the_limit() {
        let file = File {
            node: 2,
            name: "7-seals".to_owned(),
        };
        let mut repairs = Repairs::default();
        for (now_ms, is_repairable, overdue) in [
            (0, true, 0),
            (90, false, 0),
            (100, true, 0),
            (200, true, 0),
            (201, true, 1),
        ] {
            let repairable = Vec::from_iter(is_repairable.then(|| file.clone()));
            assert_eq!(
                repairs.look(now_ms, repairable, 100).len(),
                overdue,
                "at {now_ms} ms"
            );
        }
    }
}
