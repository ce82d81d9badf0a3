//! Exactly once: the response to an operation matches the committed log, the log executed it once, and a
//! retry gets the same response.
//!
//! All attempts at an operation have one idempotency key, and so one [`nonce`]. The log may contain that
//! nonce several times, but only its first envelope is executed. A [`FirstAnswer`] is the result of such an
//! execution, so each nonce must have at most one.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::Checker;
use crate::clients::requests;
use crate::consensus::raft::Finding;
use crate::history::{History, Operation, Outcome};
use crate::oracle::comparison::{Comparison, FirstAnswer};
use crate::oracle::digest;
use crate::oracle::entry::Nonce;
use crate::wording::{difference, list, or_none};

/// Derives the nonce from an idempotency key, as every gateway does.
pub fn nonce(key: &str) -> Nonce {
    let mut nonce = Nonce::default();
    nonce.copy_from_slice(&digest::digest("idempotency-key", key.as_bytes())[..16]);
    nonce
}

/// Checks that every retry got the same response as the first attempt.
pub(crate) fn repeated(history: &History) -> Vec<(u64, String)> {
    let as_json = |(status, body): &(u16, Value)| json!({"status": status, "body": body});

    let mut violations = Vec::new();
    for repeat in &history.repeats {
        if repeat.first == repeat.again {
            continue;
        }

        let message = format!(
            "n{} answered a retry of {} differently from the first attempt: {}",
            repeat.node,
            repeat.key,
            difference(&as_json(&repeat.first), &as_json(&repeat.again))
        );
        violations.push((repeat.at_ms, message));
    }
    violations
}

/// Compares each operation's outcome with the log's result for the same nonce.
pub fn check<S>(history: &History, comparison: &Comparison<S>) -> Vec<(u64, Checker, String)> {
    let mut by_nonce: BTreeMap<Nonce, Vec<&FirstAnswer>> = BTreeMap::new();
    for first in &comparison.first_answers {
        by_nonce.entry(first.nonce).or_default().push(first);
    }

    let mut violations = Vec::new();
    for operation in history.operations.iter().filter(|operation| operation.keyed) {
        let results = by_nonce
            .get(&nonce(&operation.key))
            .map_or(&[][..], Vec::as_slice);
        let Some((checker, what)) = contradiction(operation, results) else {
            continue;
        };

        let logged = list(
            results
                .iter()
                .map(|result| format!("`{}` at entry {}", result.words, result.index)),
        );
        let message = format!(
            "{} ({}) {what}: for the client it was {}; its results in the log: {logged}",
            operation.key, operation.action, operation.outcome
        );
        violations.push((operation.ended.ms, checker, message));
    }
    violations
}

/// Describes how an operation's results in the log contradict what its client was told.
fn contradiction(operation: &Operation, results: &[&FirstAnswer]) -> Option<Finding> {
    let not_once = |what: &str| Some((Checker::ExactlyOnce, what.to_owned()));
    let result = match results {
        [] if operation.outcome == Outcome::Done => {
            return Some((
                Checker::Durability,
                "was acknowledged, but is not in the log".to_owned(),
            ));
        }
        // The request was lost, or a node refused it before it reached the log.
        [] => return None,
        [result] => result,
        _ => return not_once("was executed more than once"),
    };

    let refusal_in_log = result.code.as_ref();
    match (&operation.outcome, refusal_in_log) {
        (Outcome::Done, None) => mismatch(operation, result).map(|message| (Checker::Answers, message)),
        (Outcome::Done, Some(_)) => not_once("was acknowledged, but refused in the log"),
        (Outcome::Refused(..), None) => not_once("was refused, but executed in the log"),
        (Outcome::Refused(_, returned), Some(logged)) if returned != logged => {
            not_once("was refused with a different code in the log")
        }
        (Outcome::Refused(..), Some(_)) | (Outcome::Unknown, _) => None,
    }
}

/// Describes how the request or response of an acknowledged operation differs from the log.
fn mismatch(operation: &Operation, first: &FirstAnswer) -> Option<String> {
    // An envelope is logged as it was signed, and its response shows only what its signer may read.
    let is_signed = operation.action == "envelope.submit";
    if !is_signed && let Some(differs) = requests::differs(&operation.body, &first.asked) {
        return Some(format!("was logged as a different action ({differs})"));
    }

    let response = operation.told.as_ref()?;
    if response.index.is_some_and(|index| index != first.index) {
        return Some(format!(
            "was answered with the wrong index {}",
            or_none(response.index)
        ));
    }

    let is_pending = response.words.starts_with("pending") || first.words.starts_with("pending");
    if response.words != first.words && (is_pending || !is_signed) {
        return Some(format!("was answered with `{}`", response.words));
    }

    let settles = operation.settles.len() as u64;
    if !is_signed && response.accepted.is_some_and(|accepted| accepted != settles) {
        return Some(format!(
            "booked {settles} settlements, but the response counts {}",
            or_none(response.accepted)
        ));
    }

    let differs = response.differs.as_ref()?;
    Some(format!(
        "got a response that differs from the request ({differs})"
    ))
}
