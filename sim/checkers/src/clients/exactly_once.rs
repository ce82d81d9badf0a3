//! Exactly once: the response to an operation matches the committed log, the log executed it once, and a retry gets the same response.

use std::collections::BTreeMap;

use crate::clients::requests;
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
pub fn repeated(history: &History) -> Vec<(u64, String)> {
    let differing = history
        .repeats
        .iter()
        .filter(|repeat| repeat.first != repeat.again);
    differing
        .map(|repeat| {
            let [first, again] = [&repeat.first, &repeat.again]
                .map(|(status, body)| serde_json::json!({"status": status, "body": body}));
            let (node, key, difference) = (repeat.node, &repeat.key, difference(&first, &again));
            (
                repeat.at_ms,
                format!("n{node} answered a retry of {key} differently from the first attempt: {difference}"),
            )
        })
        .collect()
}

/// Compares each operation's outcome with the log's result for the same nonce.
pub fn check<S>(history: &History, comparison: &Comparison<S>) -> Vec<(u64, &'static str, String)> {
    let mut by_nonce: BTreeMap<Nonce, Vec<&FirstAnswer>> = BTreeMap::new();
    for first in &comparison.first_answers {
        by_nonce.entry(first.nonce).or_default().push(first);
    }
    let mut violations = Vec::new();
    for operation in history.operations.iter().filter(|operation| operation.keyed) {
        let first = by_nonce
            .get(&nonce(&operation.key))
            .map_or(&[][..], Vec::as_slice);
        let violation = match (&operation.outcome, first) {
            (_, [_, _, ..]) => Some(("exactly once", "was executed more than once".to_owned())),
            (Outcome::Done, []) => Some(("durability", "was acknowledged, but is not in the log".to_owned())),
            (Outcome::Done, [FirstAnswer { code: Some(_), .. }]) => Some((
                "exactly once",
                "was acknowledged, but refused in the log".to_owned(),
            )),
            (Outcome::Done, [first]) => mismatch(operation, first).map(|message| ("answers", message)),
            (Outcome::Refused(..), [FirstAnswer { code: None, .. }]) => {
                Some(("exactly once", "was refused, but executed in the log".to_owned()))
            }
            (Outcome::Refused(_, returned), [FirstAnswer { code: Some(code), .. }]) if returned != code => {
                Some((
                    "exactly once",
                    "was refused with a different code in the log".to_owned(),
                ))
            }
            _ => None,
        };
        if let Some((checker, message)) = violation {
            let logged = list(
                first
                    .iter()
                    .map(|first| format!("`{}` at entry {}", first.words, first.index)),
            );
            let message = format!(
                "{} ({}) {message}: for the client it was {}; its results in the log: {logged}",
                operation.key, operation.action, operation.outcome
            );
            violations.push((operation.ended.ms, checker, message));
        }
    }
    violations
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
    let is_pending = [&response.words, &first.words]
        .iter()
        .any(|words| words.starts_with("pending"));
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
