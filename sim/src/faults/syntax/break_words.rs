//! The words of `gridseal break` that are no faults of a scenario: what they stand for, or else which faults
//! come nearest.

use crate::faults::{Fault, Partition, Step, Target};

/// What `gridseal break slow` adds to each sync.
const SLOW_SYNC_MS: u64 = 200;

/// The words that [`translation`] knows, apart from `cut`, which is also the name of a fault.
pub(super) const TRANSLATED: [&str; 3] = ["deaf", "mute", "slow"];

/// What a word does to a node.
#[derive(Clone, Copy)]
pub(super) enum Translation {
    Node(fn(Target) -> Step<Target>),
    /// One fault for the link from the node to each peer, or to the `other` one.
    Links(fn(Target, Target) -> Step<Target>),
}

/// `is_of_link` says whether the step names an `other` node.
pub(super) fn translation(word: &str, is_of_link: bool) -> Option<Translation> {
    match word {
        "cut" if !is_of_link => Some(Translation::Node(|node| Partition::around(node).into())),
        "deaf" => Some(Translation::Links(|to, from| {
            Partition::OneWay { from, to }.into()
        })),
        "mute" => Some(Translation::Links(|from, to| {
            Partition::OneWay { from, to }.into()
        })),
        "slow" => Some(Translation::Node(|node| {
            Fault::LateDisk {
                node,
                sync_ms: SLOW_SYNC_MS,
            }
            .into()
        })),
        _ => None,
    }
}

/// The advice for a word that has no exact equivalent.
pub(super) fn nearest(word: &str) -> Option<&'static str> {
    match word {
        "stop" => Some(
            "use `kill` with `for`, which keeps the node down, or `restart`, which stops it gracefully and starts it again",
        ),
        "delay" => Some(
            "use `round-trip` with `by = \"50ms\"`, which delays requests as well as responses, or `slow-link` for one direction",
        ),
        "lose" => Some(
            "use `undiallable`, which leaves a node's clients without a response, or `lose-connections` between two nodes",
        ),
        "mend" => {
            Some("give the fault a `for`, or use `heal` for cut links and `start` for a node that is down")
        }
        _ => None,
    }
}
