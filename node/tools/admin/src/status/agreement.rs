//! Tells when the nodes of a healthy cluster have the same sealed results. No I/O.

use ledger::NodeId;
use protocol::response::node::certificate::named;
use protocol::response::node::status::Status;

/// How often to look again for a moment at which all nodes have the same newest block. A busy cluster may have
/// none.
const MAX_RETRIES: u32 = 6;

/// Follows the checks of one wait.
#[derive(Debug, Default)]
pub struct CatchUp {
    /// The newest block of any node at the first check.
    goal: Option<u64>,
    retries: u32,
}

fn newest_block(status: &Status) -> u64 {
    status.newest_block.as_ref().map_or(0, |block| block.index)
}

impl CatchUp {
    /// What is still worth waiting for after this check.
    pub fn awaited(&mut self, statuses: &[&Status]) -> Option<String> {
        let newest = statuses.iter().copied().map(newest_block).max()?;
        let behind = statuses.iter().min_by_key(|status| newest_block(status))?;
        let goal = *self.goal.get_or_insert(newest);

        if newest_block(behind) >= goal {
            self.retries += 1;
        }
        if newest_block(behind) == newest || self.retries > MAX_RETRIES {
            return None;
        }
        Some(format!("node {} doesn't have block {newest} yet", behind.node))
    }
}

/// The sentence that several nodes agree, if they do. A block's digest covers all earlier blocks.
pub fn sentence(statuses: &[&Status]) -> Option<String> {
    let [first, _, ..] = statuses else {
        return None;
    };
    let block = first.newest_block.as_ref()?;
    let has_it = |status: &&Status| {
        let own = status.newest_block.as_ref();
        own.is_some_and(|own| own.digest.0 == block.digest.0) && status.alarms.is_empty()
    };
    if !statuses.iter().all(has_it) {
        return None;
    }

    let nodes: Vec<NodeId> = statuses.iter().map(|status| status.node).collect();
    Some(format!(
        "All sealed results up to block {} are the same on {}.",
        block.index,
        named(&nodes)
    ))
}

#[cfg(test)]
mod tests {
    use ledger::Digest;
    use phrases::{Only, phrase};
    use serde_json::json;

    use super::*;
    use crate::status::example_status;

    fn status(node: u64, index: u64, digest: u8) -> Status {
        let digest = Digest([digest; 32]);
        example_status(&json!({
            "node": node,
            "newest_block": {
                "index": index, "signatures": 3, "certified": true, "count": 1, "root": digest, "previous": digest, "state": digest, "digest": digest,
            },
        }))
    }

    #[test]
    fn a_lagging_node_is_awaited_but_a_busy_cluster_ends_the_wait() {
        let mut catch_up = CatchUp::default();
        let mut waits = |first, second| {
            let awaited = catch_up.awaited(&[&status(1, first, 0), &status(2, second, 0)]);
            awaited.is_some()
        };

        assert!((0..20).all(|_| waits(9, 8)));
        assert_eq!(
            (10..30).take_while(|newest| waits(*newest, newest - 1)).count(),
            6
        );
    }

    #[test]
    fn nodes_agree_only_with_the_same_digest() {
        assert_eq!(
            sentence(&[&status(1, 7, 1), &status(2, 7, 1)]).expect("they agree"),
            Only(phrase!(
                "All sealed results up to block 7 are the same on nodes 1 and 2."
            ))
        );
        assert_eq!(sentence(&[&status(1, 7, 1), &status(2, 7, 2)]), None);
    }
}
