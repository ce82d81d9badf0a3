//! Compares what each epoch's first seal delivered with what remained after its corrections.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::Value;

use super::bills::Delivered;
use crate::scenario::trade::{Ppa, Trade};

/// A node's responses to `balancing.journal`, by asset and epoch.
pub(super) type Journals = BTreeMap<(String, u64), Value>;

/// An epoch whose deliveries changed after its first seal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Correction {
    pub(crate) epoch: u64,
    /// The block with its first seal.
    pub(crate) first_block: u64,
    /// What each PPA had delivered with that block, in the order of the file.
    pub(crate) first: Vec<Delivered>,
    /// The same at the end.
    pub(crate) corrected: Vec<Delivered>,
}

/// What one PPA delivered in one epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EpochDelivery {
    pub(crate) epoch: u64,
    /// The PPA's position in the file.
    pub(crate) ppa: usize,
    pub(crate) first: Sealed,
    /// After all corrections.
    pub(crate) last: Sealed,
}

/// A delivery, and the block from which on it had these figures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Sealed {
    #[serde(flatten)]
    pub(crate) delivered: Delivered,
    /// `None` if the epoch delivered nothing, and no client saw it sealed.
    pub(crate) block: Option<u64>,
}

impl Correction {
    /// Returns the correction of the epoch with these deliveries, if it had one.
    pub(crate) fn of(deliveries: &[EpochDelivery]) -> Option<Correction> {
        let any = deliveries.first()?;
        let first = Vec::from_iter(deliveries.iter().map(|of_ppa| of_ppa.first.delivered));
        let corrected = Vec::from_iter(deliveries.iter().map(|of_ppa| of_ppa.last.delivered));
        (first != corrected).then_some(Correction {
            epoch: any.epoch,
            first_block: any.first.block?,
            first,
            corrected,
        })
    }
}

/// A delivery, or with negative energy its reversal.
pub(super) struct Posting {
    pub(super) block: u64,
    pub(super) delivered: Delivered,
}

impl Posting {
    /// Returns `None` for a statement that is not of this PPA.
    fn read(statement: &Value, ppa: &Ppa) -> Option<Posting> {
        // A buyer that is the seller's upstream also has the PPA's counters in its journal.
        if !ppa.has_version(statement["contractId"].as_str()?) || statement["kind"] == "counter" {
            return None;
        }

        let (block, _) = statement["id"].as_str()?.split_once('.')?;
        // A reversal flows from the buyer to the seller. Its value already has the opposite sign.
        let sign = if statement["from"] == ppa.seller { 1 } else { -1 };
        Some(Posting {
            block: block.parse().ok()?,
            delivered: Delivered {
                wh: sign * statement["energy"].as_i64()?,
                amount: statement["value"].as_i64()?,
            },
        })
    }
}

impl Trade {
    /// Returns each PPA's delivery in an epoch. `seen_block` is the earliest block in which a client saw the
    /// epoch sealed. The journals alone don't tell that, because a seal that delivers nothing leaves no
    /// posting.
    pub(crate) fn deliveries(
        &self,
        epoch: u64,
        seen_block: Option<u64>,
        journals: &Journals,
    ) -> Vec<EpochDelivery> {
        let postings = self.postings(epoch, journals);
        let blocks = postings.iter().flatten().map(|posting| posting.block);
        let first_block = blocks.chain(seen_block).min();

        let mut deliveries = Vec::new();
        for (ppa, of_ppa) in postings.iter().enumerate() {
            let first = Sealed {
                delivered: total(of_ppa, first_block.unwrap_or(0)),
                block: first_block,
            };
            let last = last_change(of_ppa, first);
            deliveries.push(EpochDelivery {
                epoch,
                ppa,
                first,
                last,
            });
        }
        deliveries
    }

    /// Whether any PPA has delivered energy in an epoch, after all corrections.
    pub(crate) fn delivers(&self, epoch: u64, journals: &Journals) -> bool {
        let postings = self.postings(epoch, journals);
        postings.iter().any(|of_ppa| total(of_ppa, u64::MAX).wh > 0)
    }

    /// Each PPA's postings in an epoch.
    pub(super) fn postings(&self, epoch: u64, journals: &Journals) -> Vec<Vec<Posting>> {
        let mut postings: Vec<Vec<Posting>> = Vec::new();
        for ppa in &self.ppas {
            // A buyer without values has no journal unless something was delivered to it.
            let journal = journals.get(&(ppa.buyer.clone(), epoch));
            let statements = journal.and_then(|journal| journal["statements"].as_array());
            let statements = statements.into_iter().flatten();
            postings.push(
                statements
                    .filter_map(|statement| Posting::read(statement, ppa))
                    .collect(),
            );
        }
        postings
    }
}

/// A correction may reverse a delivery and post the same again, which changes nothing.
fn last_change(postings: &[Posting], first: Sealed) -> Sealed {
    let mut last = first;
    for block in BTreeSet::from_iter(postings.iter().map(|posting| posting.block)) {
        let delivered = total(postings, block);
        if delivered != last.delivered {
            last = Sealed {
                delivered,
                block: Some(block),
            };
        }
    }
    last
}

fn total(postings: &[Posting], last_block: u64) -> Delivered {
    let included = postings.iter().filter(|posting| posting.block <= last_block);
    included.map(|posting| posting.delivered).sum()
}
