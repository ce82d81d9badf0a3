//! The signatures that a block still lacks, as a node's status reports them.

use std::fmt;

use ledger::NodeId;
use ledger::log::block::Block;
use ledger::log::voters::{Voters, quorum};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A block that has too few signatures for a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[non_exhaustive]
pub struct AwaitedCertificate {
    /// The block's log index.
    pub block: u64,
    /// The number of voters that have signed it.
    pub signatures: usize,
    /// The number of signatures that a certificate needs.
    pub needed: usize,
    /// The voters that haven't signed it.
    pub missing: Vec<NodeId>,
}

impl AwaitedCertificate {
    /// What a block lacks; `None` if it is certified.
    #[doc(hidden)]
    pub fn of(block: &Block) -> Option<Self> {
        if block.certified {
            return None;
        }
        let has_signed = |node| block.signatures.contains_key(&node);
        Self::count(block.header.index, &block.voters, &has_signed)
    }

    /// During a membership change both configurations need a quorum, so this counts in the one that is
    /// further from it.
    fn count(block: u64, voters: &Voters, has_signed: &dyn Fn(NodeId) -> bool) -> Option<Self> {
        let configs = voters.0.iter().map(|config| {
            let nodes = config.iter().map(|voter| voter.node);
            let missing: Vec<NodeId> = nodes.filter(|node| !has_signed(*node)).collect();
            AwaitedCertificate {
                block,
                signatures: config.len() - missing.len(),
                needed: quorum(config.len()),
                missing,
            }
        });
        configs.max_by_key(|config| config.needed.saturating_sub(config.signatures))
    }
}

impl fmt::Display for AwaitedCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (those, are) = match self.missing.len() {
            1 => ("that", "is"),
            _ => ("those", "are"),
        };
        write!(
            f,
            "block {} isn't certified yet: it has {} of {} signatures, and {those} of {} {are} missing",
            self.block,
            self.signatures,
            self.needed,
            named(&self.missing)
        )
    }
}

/// Formats node ids as `nodes 1, 2 and 3`.
#[doc(hidden)]
pub fn named(nodes: &[NodeId]) -> String {
    let ids: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    match &ids[..] {
        [] => "no node".to_owned(),
        [one] => format!("node {one}"),
        [first @ .., last] => format!("nodes {} and {last}", first.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ledger::log::voters::Voter;
    use phrases::{Only, Says as _, phrase};

    use super::*;

    fn voters(configs: &[&[NodeId]]) -> Voters {
        let config = |nodes: &&[NodeId]| Vec::from_iter(nodes.iter().map(|&node| Voter { node, key: None }));
        Voters(configs.iter().map(config).collect())
    }

    #[test]
    fn the_sentence_counts_against_the_quorum_and_names_who_has_not_signed() {
        let sentence = |configs: &[&[NodeId]], signers: &[NodeId]| {
            let awaited = AwaitedCertificate::count(9, &voters(configs), &|node| signers.contains(&node));
            awaited.expect("there are voters").to_string()
        };
        assert_eq!(
            sentence(&[&[1, 2, 3, 4, 5]], &[1, 2, 3]),
            Only(phrase!(
                "block 9 isn't certified yet: it has 3 of 4 signatures, and those of nodes 4 and 5 are missing"
            ))
        );
        assert!(
            sentence(&[&[1, 2]], &[1]).says_last(phrase!("1 of 2 signatures, and that of node 2 is missing"))
        );
    }

    #[test]
    fn the_count_falls_short_exactly_if_the_signers_are_no_quorum() {
        let changes: [&[&[NodeId]]; 3] = [
            &[&[1, 2, 3, 4, 5]],
            &[&[1, 2, 3], &[1, 2, 3, 4]],
            &[&[1, 2, 3, 4, 5], &[1, 2, 6]],
        ];
        for voters in changes.map(voters) {
            for bits in 0..64_u64 {
                let signers = BTreeSet::from_iter((1..=6).filter(|node| (bits >> (node - 1)) & 1 == 1));
                let count = AwaitedCertificate::count(9, &voters, &|node| signers.contains(&node));
                let count = count.expect("there are voters");
                assert_eq!(count.signatures >= count.needed, voters.certified_by(&signers));
                assert!(count.missing.iter().all(|node| !signers.contains(node)));
            }
        }
    }
}
