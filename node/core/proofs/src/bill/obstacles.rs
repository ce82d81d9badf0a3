//! What keeps a bill from being sent, in a form from which the invoice page and the command derive their
//! advice.

use std::ops::RangeInclusive;

use ledger::NodeId;

use super::coverage::Remark;
use super::summary::{Bill, Part};

/// Why `gridseal verify` refuses a bill whose proof is consistent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Unconfirmed<'a> {
    /// Keys that aren't linked to the genesis signed it or its seals.
    Unlinked,
    /// No quorum signed the earlier bill, which no new signature can change.
    Earlier,
    /// Only these nodes signed it.
    TooFew(&'a [NodeId]),
}

impl Bill {
    fn parts(&self) -> impl Iterator<Item = &Part> {
        std::iter::once(&self.period).chain(self.corrections.iter().map(|corrections| &corrections.changes))
    }

    /// Why a verifier who has the cluster's genesis refuses this bill; `None` if it accepts it.
    #[doc(hidden)]
    pub fn why_unconfirmed(&self) -> Option<Unconfirmed<'_>> {
        let lacking = self
            .parts()
            .map(|part| &part.signers)
            .find(|signers| !signers.is_quorum);
        if self.unlinked_block.is_some() || lacking.is_some_and(|signers| signers.has_unlinked) {
            Some(Unconfirmed::Unlinked)
        } else if self.corrects_unconfirmed() {
            Some(Unconfirmed::Earlier)
        } else {
            lacking.map(|signers| Unconfirmed::TooFew(&signers.nodes))
        }
    }

    /// The first to the last epoch that awaits a seal, in the bill's own period and in the one that it
    /// corrects. The older range comes first, because a lifetime cap goes to the epochs that are sealed
    /// first.
    #[doc(hidden)]
    pub fn epochs_awaiting_seals(&self) -> Vec<RangeInclusive<u64>> {
        let mut ranges = Vec::new();
        for part in self.parts() {
            let spans = || part.remarks.iter().filter(|span| span.remark.awaits_seal());
            let first = spans().map(|span| span.first).min();
            let last = spans().map(|span| span.last).max();
            ranges.extend(first.zip(last).map(|(first, last)| first..=last));
        }

        ranges.sort_by_key(|range| *range.start());
        ranges
    }

    /// The first epoch in which the asset or a partner is held, with that asset if the proof tells which it
    /// is.
    #[doc(hidden)]
    pub fn first_hold(&self) -> Option<(u64, Option<&str>)> {
        let mut spans = self.parts().flat_map(|part| &part.remarks);
        spans.find_map(|span| match (span.remark, &self.held_partners[..]) {
            (Remark::Held, _) => Some((span.first, Some(self.asset_id.as_str()))),
            (Remark::PartnerHeld, [partner]) => Some((span.first, Some(partner.as_str()))),
            (Remark::PartnerHeld, _) => Some((span.first, None)),
            _ => None,
        })
    }
}
