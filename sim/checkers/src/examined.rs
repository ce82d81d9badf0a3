//! Counts what the checkers that run after the end examine, as their [`Evidence`].

use crate::Checker;
use crate::evidence::Evidence;
use crate::history::{History, Operation, Outcome};
use crate::oracle::comparison::Comparison;
use crate::oracle::invariants;
use crate::signatures::tokens;
use crate::wording::counted;

fn count<T>(items: impl IntoIterator<Item = T>) -> u64 {
    items.into_iter().count() as u64
}

/// The prefix of the keys that the final checks write with.
const FINAL_CHECKS_KEY: &str = "judge-";

/// Adds the evidence of [`crate::check`].
pub(crate) fn history(history: &History, evidence: &mut Evidence) {
    let nodes = counted(count(&history.shown), "node(s)");
    let writes = || history.operations.iter();
    // The final checks write after the faults have ended, so their writes show nothing about durability.
    let is_acknowledged = |write: &&Operation| {
        write.outcome == Outcome::Done
            && !write.settles.is_empty()
            && !write.key.starts_with(FINAL_CHECKS_KEY)
    };
    let found = if history.shown.is_empty() {
        0
    } else {
        count(writes().filter(is_acknowledged))
    };
    evidence.add(
        Checker::Durability,
        found,
        format!("acknowledged write(s) found on {nodes}"),
    );

    // A single node has no other to agree with.
    let journals = match history.shown.values().next() {
        Some(reference) if history.shown.len() > 1 => count(&reference.journals),
        _ => 0,
    };
    evidence.add(
        Checker::Agreement,
        journals,
        format!("journal(s) equal on {nodes}"),
    );

    let answered = writes().filter(|write| write.outcome != Outcome::Unknown);
    let responses = count(answered) + count(&history.reads) + count(&history.private_reads);
    evidence.add(Checker::HonestAnswers, responses, "response(s) well-formed");
    evidence.add(
        Checker::ExactlyOnce,
        count(&history.repeats),
        "retr(ies) answered as before",
    );

    let journals = history.shown.values().flat_map(|shown| shown.journals.values());
    let sealed = count(journals.filter(|journal| journal["watermark"].as_u64() > Some(0)))
        + count(history.reads.iter().filter(|read| !read.sealed.is_empty()));
    evidence.add(
        Checker::Immutability,
        sealed,
        "read(s) of sealed journals compared",
    );
    evidence.add(
        Checker::LinearizableReads,
        count(&history.reads),
        "read(s) ordered among the writes",
    );

    let with_metrics = history.shown.values().filter(|shown| !shown.metrics.is_empty());
    evidence.add(Checker::Metrics, count(with_metrics), "node(s) compared");
}

/// Adds the evidence of the checkers that need the replayed log.
pub(crate) fn replay<S>(history: &History, comparison: &Comparison<S>, evidence: &mut Evidence) {
    let book = &comparison.book;
    let entries = count(&comparison.states);
    evidence.add(Checker::Replay, entries, "log entr(ies) replayed");
    evidence.add(Checker::Oracle, entries, "log entr(ies) compared");
    evidence.add(
        Checker::Authority,
        count(&comparison.first_answers),
        "signed action(s) compared",
    );

    let keyed = history.operations.iter().filter(|write| write.keyed);
    evidence.add(
        Checker::ExactlyOnce,
        count(keyed),
        "write(s) compared with the log",
    );

    let signatures = book.blocks.values().flat_map(|block| &block.signers);
    evidence.add(
        Checker::CertificateSoundness,
        count(signatures),
        "signature(s) counted alike",
    );
    invariants::examined(book, evidence);

    let shown = || history.shown.values();
    let queries = || shown().flat_map(|shown| &shown.asked);
    let journals = shown().take(1).flat_map(|shown| &shown.journals);
    let responses = count(journals) + count(queries());
    evidence.add(Checker::Answers, responses, "response(s) equal to the oracle's");

    let proofs = shown().flat_map(|shown| &shown.proofs);
    evidence.add(Checker::Certificates, count(proofs), "proof(s) verified offline");

    let seals = queries().flat_map(|query| tokens::seals(&query.body));
    let with_token = seals.filter(|seal| seal["seal"].is_string());
    evidence.add(Checker::Tokens, count(with_token), "token(s) verified");
}

/// Records that those checkers had nothing to examine, because the committed log is empty or has gaps.
pub(crate) fn no_replay(evidence: &mut Evidence) {
    for checker in [
        Checker::Answers,
        Checker::Archive,
        Checker::Authority,
        Checker::CertificateSoundness,
        Checker::Certificates,
        Checker::Conservation,
        Checker::ContractCaps,
        Checker::Laws,
        Checker::Oracle,
        Checker::Replay,
        Checker::Rights,
        Checker::Tokens,
        Checker::Upstream,
    ] {
        evidence.add(checker, 0, "log entr(ies)");
    }
}
