//! Describes conflicts between proofs.

use std::collections::BTreeSet;

use books::verify::seals::Source;
use ledger::NodeId;
use ledger::query::certificate::Proof;
use ledger::query::consistency::{Conflict, Subject};

/// The maximum number of conflicts that are described; the rest are counted.
const MAX_DESCRIBED: usize = 10;

/// Describes the conflicts between these proofs.
pub(in crate::cli) fn describe(conflicts: &[Conflict], proofs: &[Source<'_>]) -> String {
    let mut lines: Vec<String> = conflicts
        .iter()
        .take(MAX_DESCRIBED)
        .map(|conflict| line(conflict, proofs))
        .collect();
    if conflicts.len() > MAX_DESCRIBED {
        lines.push(format!(
            "There are {} more conflicts.",
            conflicts.len() - MAX_DESCRIBED
        ));
    }
    lines.join("\n")
}

fn line(conflict: &Conflict, proofs: &[Source<'_>]) -> String {
    match conflict {
        Conflict::Contradiction {
            proofs: [first, second],
            subject,
            signers,
        } => {
            let what = match subject {
                Subject::Seal(asset, epoch, version) => {
                    format!("certify different seals as version {version} of {asset} for epoch {epoch}")
                }
                Subject::Block(index) => format!("certify different blocks as block {index}"),
                Subject::Successor(_) => "certify different blocks as the successor of one block".to_owned(),
                Subject::Recovery(number) => {
                    format!("come from two different recoveries of generation {number}")
                }
            };
            let who = if signers.is_empty() {
                "No node".to_owned()
            } else {
                nodes(signers)
            };
            format!(
                "CONTRADICTION: {} and {} {what}. {who} signed both. The cluster's history has forked, so neither is final.",
                proofs[*first].place, proofs[*second].place
            )
        }
        Conflict::Abandoned {
            proof,
            later,
            last_kept,
        } => {
            let Source { place, text } = &proofs[*proof];
            let seal = serde_json::from_str(text).map(|Proof { seal, header, .. }| {
                format!(
                    " (version {} of {} for epoch {}, block {})",
                    seal.version, seal.asset, seal.epoch, header.index
                )
            });
            format!(
                "ABANDONED: the seal in {place}{} is not final. The cluster was recovered, and kept no block after {last_kept}, as {} shows.",
                seal.unwrap_or_default(),
                proofs[*later].place
            )
        }
    }
}

/// "Node 1", or "Nodes 1, 2 and 3".
pub(in crate::cli) fn nodes(nodes: &BTreeSet<NodeId>) -> String {
    let nodes: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    match &*nodes {
        [first @ .., last] if !first.is_empty() => format!("Nodes {} and {last}", first.join(", ")),
        one => format!("Node {}", one.concat()),
    }
}
