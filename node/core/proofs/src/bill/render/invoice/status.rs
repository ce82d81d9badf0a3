//! How far the reader can rely on a bill: whether it is final, who signed it, and what it leaves out.

use std::collections::BTreeMap;

use ledger::NodeId;

use super::times;
use crate::bill::coverage::{Remark, Span};
use crate::bill::obstacles::Unconfirmed;
use crate::bill::render::layout::Block;
use crate::bill::summary::{Bill, Part};

/// The maximum number of ranges that a note names. A plant that reports only by day has one for each night.
const MAX_RANGES: usize = 3;

const HOLD: &str = " A hold ends when the asset's auditors approve its seal, or when an oversized meter value or contract is corrected.";

pub(super) fn word(bill: &Bill) -> &'static str {
    if bill.is_draft() {
        "draft"
    } else if !bill.is_final() {
        "not final"
    } else if bill.why_unconfirmed().is_some() {
        "not confirmed"
    } else {
        "final"
    }
}

fn named(nodes: &[NodeId]) -> String {
    match &Vec::from_iter(nodes.iter().map(ToString::to_string))[..] {
        [] => "no known node".to_owned(),
        [one] => format!("node {one}"),
        [first @ .., last] => format!("nodes {} and {last}", first.join(", ")),
    }
}

/// What a reader must see before any figure.
pub(super) fn notices(bill: &Bill) -> Vec<Block> {
    let hold = if bill.first_hold().is_some() { HOLD } else { "" };
    let notices = [
        bill.why_not_final()
            .map(|why| format!("NOT FINAL: {why}. The figures may change.{hold}")),
        bill.why_unconfirmed()
            .map(|why| format!("NOT CONFIRMED: {}.", unconfirmed(why))),
        bill.why_no_amount().map(|why| format!("NOT FOR PAYMENT: {why}.")),
    ];
    let notices = bill.notices().into_iter().chain(notices.into_iter().flatten());
    notices.map(Block::Strong).collect()
}

fn unconfirmed(why: Unconfirmed<'_>) -> String {
    match why {
        Unconfirmed::Unlinked => "the cluster's nodes or keys have changed, and the signatures can't be traced to its genesis. Ask for \
             a new bill once the admins have run “gridseal member endorse”"
            .to_owned(),
        Unconfirmed::Earlier => "too few nodes signed the earlier bill. The corrections are right only if its reference, at the end of \
             this page, is that of the bill that you received"
            .to_owned(),
        // A proof can't show why a signature is missing.
        Unconfirmed::TooFew(nodes) => format!(
            "this bill is signed by {}, which is not enough. The other nodes were down, cut off or unable to sign. Ask for a new \
             bill once they are back. If they were removed, the admins must first run “gridseal member endorse”",
            named(nodes)
        ),
    }
}

pub(super) fn signatures(bill: &Bill) -> [Block; 1] {
    let mut text = format!(
        "This bill was computed and signed by {}",
        named(&bill.period.signers.nodes)
    );
    if let Some(corrections) = &bill.corrections
        && !corrections.same_period
    {
        text += &format!(
            ", and the corrected period by {}",
            named(&corrections.changes.signers.nodes)
        );
    }

    text += if bill.why_unconfirmed().is_some() {
        ". It is not confirmed, so the check below will fail."
    } else if bill.is_draft() {
        ", a quorum of the cluster. It is a draft, so the check below will fail."
    } else if bill.is_final() {
        ", a quorum of the cluster. It is final, which means that no reported value was waiting to be counted. A \
         value that arrives later leads to a correction."
    } else {
        ", a quorum of the cluster. It is not final."
    };
    [Block::Paragraph(text)]
}

/// A sentence for each kind of remark.
pub(super) fn notes(part: &Part) -> Vec<Block> {
    let mut kinds = BTreeMap::<Remark, Vec<&Span>>::new();
    // The notice at the top already says that the bill isn't confirmed.
    for span in part
        .remarks
        .iter()
        .filter(|span| span.remark != Remark::TermsUnbound)
    {
        kinds.entry(span.remark).or_default().push(span);
    }

    let note = |(remark, spans): (Remark, Vec<&Span>)| {
        let count: u64 = spans.iter().map(|span| span.epoch_count()).sum();
        let mut ranges = Vec::from_iter(
            spans
                .iter()
                .take(MAX_RANGES)
                .map(|span| times::range(&span.from, &span.to)),
        );
        if spans.len() > MAX_RANGES {
            ranges.push(format!("and {} more", spans.len() - MAX_RANGES));
        }

        let what = match remark {
            Remark::Empty => "nothing was recorded",
            Remark::Unsealed => "the values aren't sealed yet",
            Remark::Unchecked => "changed terms weren't checked for yet",
            Remark::Corrected => "the figures have changed",
            other => other.reason(),
        };
        Block::Paragraph(format!(
            "In {count} of {} metering intervals, {what}: {}.",
            part.epochs,
            ranges.join("; ")
        ))
    };
    kinds.into_iter().map(note).collect()
}
