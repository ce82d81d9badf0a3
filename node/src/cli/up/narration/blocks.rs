//! Decides which nodes have confirmed some consecutive blocks, and says so. No I/O.

use std::collections::BTreeMap;

use formatting::thousands;
use protocol::response::books::audit::Block;
use protocol::response::node::certificate::named;
use protocol::response::node::status::Status;
use session::certificate;
use tokio::time::Instant;

use crate::cli::fault_wording::subject;

/// The versions of one block, by the nodes that have it.
pub(super) type Copies = BTreeMap<u64, Block>;

/// The blocks that one line reports. Only the newest is compared, because its digest covers the earlier ones.
#[derive(Clone)]
pub(super) struct Batch {
    pub(super) newest: Block,
    /// The node from which the blocks were read.
    pub(super) source: u64,
    pub(super) found: Instant,
    first: u64,
    /// The number of seals and market clearings.
    results: u64,
    /// Each node's [`recomputed`] before it had any of these blocks.
    before: BTreeMap<u64, u64>,
    /// The same for the next batch.
    after: BTreeMap<u64, u64>,
}

/// The nodes without an alarm, by what they have of a batch.
#[derive(Default)]
pub(super) struct Comparison {
    pub(super) confirmed: Vec<u64>,
    pub(super) differing: Vec<u64>,
    pub(super) behind: Vec<u64>,
    pub(super) is_certified: bool,
}

/// The number of results that a node's actors have found equal to its ledger's since it started.
fn recomputed(status: &Status) -> u64 {
    status.actors.seals + status.actors.clearings
}

impl Batch {
    /// The newest block of the nodes without an alarm, unless the previous batch covers it.
    pub(super) fn after(previous: Option<&Batch>, statuses: &[Status], now: Instant) -> Option<Batch> {
        let trusted = statuses.iter().filter(|status| status.alarms.is_empty());
        let (source, newest) = trusted
            .filter_map(|status| Some((status.node, status.newest_block.as_ref()?)))
            .max_by_key(|(_, block)| (block.index, block.certified))?;
        if previous.is_some_and(|previous| previous.newest.index >= newest.index) {
            return None;
        }

        Some(Batch {
            newest: newest.clone(),
            source,
            found: now,
            first: newest.index,
            results: newest.count.into(),
            before: previous
                .map(|previous| previous.after.clone())
                .unwrap_or_default(),
            after: statuses
                .iter()
                .map(|status| (status.node, recomputed(status)))
                .collect(),
        })
    }

    /// Adds those of the blocks that precede the newest.
    pub(super) fn include(&mut self, blocks: &[Block]) {
        for block in blocks {
            if block.index < self.newest.index {
                self.first = self.first.min(block.index);
                self.results += u64::from(block.count);
            }
        }
    }

    /// Forgets the counts of nodes that may have restarted, because those count from 0 again.
    pub(super) fn note_restarts(&mut self, statuses: &[Status]) {
        for counts in [&mut self.before, &mut self.after] {
            counts.retain(|node, count| {
                statuses
                    .iter()
                    .any(|status| status.node == *node && recomputed(status) >= *count)
            });
        }
    }

    /// Whether a node has these blocks, and its actors have got past them without an alarm.
    pub(super) fn is_shared_by(&self, status: &Status, copies: &Copies) -> bool {
        let is_same = copies
            .get(&status.node)
            .is_some_and(|copy| copy.digest == self.newest.digest);
        is_same && status.alarms.is_empty() && certificate::has_checked(status, self.newest.index)
    }

    pub(super) fn compare(&self, statuses: &[Status], copies: &Copies) -> Comparison {
        let mut comparison = Comparison::default();
        for status in statuses.iter().filter(|status| status.alarms.is_empty()) {
            let node = status.node;
            let copy = copies.get(&node);
            if copy.is_some_and(|copy| copy.digest != self.newest.digest) {
                comparison.differing.push(node);
                continue;
            }
            comparison.is_certified |= copy.is_some_and(|copy| copy.certified);

            // A node that got the blocks in a snapshot has them too, but hasn't computed them.
            let expected = self.before.get(&node).unwrap_or(&0) + self.results;
            if self.is_shared_by(status, copies) && recomputed(status) >= expected {
                comparison.confirmed.push(node);
            } else {
                comparison.behind.push(node);
            }
        }
        comparison
    }

    pub(super) fn describe(&self, comparison: &Comparison, statuses: &[Status]) -> String {
        let newest = self.newest.index;
        let blocks = if self.first == newest {
            format!("Block {newest}")
        } else {
            format!("Blocks {} to {newest}", self.first)
        };
        let results = self.results_in_words(statuses);
        let finding = match &comparison.confirmed[..] {
            _ if self.results == 0 => "no new seals".to_owned(),
            [] => format!("no node's actors have confirmed the {results} yet"),
            [node] => format!("the actors of node {node} computed the same {results} as its ledger"),
            nodes => format!("the actors of {} computed the same {results}", named(nodes)),
        };

        let mut sentences = vec![format!("{blocks}: {finding}")];
        sentences.push(match certificate::awaited(statuses) {
            _ if comparison.is_certified => "Certified".to_owned(),
            Some(awaited) => certificate::sentence(awaited),
            None => "Not certified yet".to_owned(),
        });
        if !comparison.differing.is_empty() {
            sentences.push(format!(
                "The results of {} DIFFER from those of node {}",
                named(&comparison.differing),
                self.source
            ));
        }
        if !comparison.behind.is_empty() {
            sentences.push(format!("{} behind", subject(&comparison.behind, "is", "are")));
        }
        sentences.join(". ") + "."
    }

    fn results_in_words(&self, statuses: &[Status]) -> String {
        // A block's header counts seals and clearings together.
        let has_market = statuses.iter().any(|status| status.actors.clearings > 0);
        let noun = if has_market { "result" } else { "seal" };
        match self.results {
            1 => noun.to_owned(),
            count => format!("{} {noun}s", thousands(count.into())),
        }
    }
}
