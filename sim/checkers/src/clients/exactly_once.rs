//! Exactly once: the response to an operation matches the committed log, the log executed it once, and a retry gets the same response.

use std::collections::BTreeMap;

use crate::clients::requests;
use crate::history::{History, Operation, Outcome};
use crate::oracle::comparison::{Comparison, FirstAnswer};
use crate::oracle::digest;
use crate::oracle::entry::Nonce;

/// The nonce that every gateway makes of an idempotency key.
pub fn nonce(key: &str) -> Nonce {
    let mut nonce = Nonce::default();
    nonce.copy_from_slice(&digest::digest("idempotency-key", key.as_bytes())[..16]);
    nonce
}

/// Compares what clients were told when they asked again.
pub fn repeated(history: &History) -> Vec<(u64, String)> {
    let differing = history
        .repeats
        .iter()
        .filter(|repeat| repeat.first != repeat.again);
    differing
        .map(|repeat| {
            (
                repeat.at_ms,
                format!("a retry got a different response: {repeat:?}"),
            )
        })
        .collect()
}

/// Compares what clients were told with what the log did under the same nonce.
pub fn check<S>(history: &History, comparison: &Comparison<S>) -> Vec<(u64, &'static str, String)> {
    let mut done: BTreeMap<Nonce, Vec<&FirstAnswer>> = BTreeMap::new();
    for first in &comparison.first_answers {
        done.entry(first.nonce).or_default().push(first);
    }
    let mut found = Vec::new();
    for operation in history.operations.iter().filter(|operation| operation.keyed) {
        let first = done.get(&nonce(&operation.key)).map_or(&[][..], Vec::as_slice);
        let wrong = match (&operation.outcome, first) {
            (_, [_, _, ..]) => Some(("exactly once", "was executed more than once".to_owned())),
            (Outcome::Done, []) => Some(("durability", "was acknowledged, but is not in the log".to_owned())),
            (Outcome::Done, [FirstAnswer { code: Some(_), .. }]) => Some((
                "exactly once",
                "was acknowledged, but refused in the log".to_owned(),
            )),
            (Outcome::Done, [first]) => otherwise(operation, first).map(|what| ("answers", what)),
            (Outcome::Refused(..), [FirstAnswer { code: None, .. }]) => {
                Some(("exactly once", "was refused, but executed in the log".to_owned()))
            }
            (Outcome::Refused(_, told), [FirstAnswer { code: Some(code), .. }]) if told != code => Some((
                "exactly once",
                "was refused with a different code in the log".to_owned(),
            )),
            _ => None,
        };
        if let Some((checker, what)) = wrong {
            let logged: Vec<_> = first
                .iter()
                .map(|first| (first.index, &first.code, &first.words))
                .collect();
            let what = format!(
                "{} {} {what}: the client got {:?}, the log has {logged:?}",
                operation.key, operation.action, operation.outcome
            );
            found.push((operation.ended.ms, checker, what));
        }
    }
    found
}

/// In what the answer to something that was done tells otherwise than the log.
fn otherwise(operation: &Operation, first: &FirstAnswer) -> Option<String> {
    // An envelope is logged as it was signed, and its response shows only what its signer may read.
    let is_signed = operation.action == "envelope.submit";
    if !is_signed && let Some(differs) = requests::differs(&operation.body, &first.asked) {
        return Some(format!("was logged as a different action ({differs})"));
    }
    let told = operation.told.as_ref()?;
    if told.index.is_some_and(|index| index != first.index) {
        return Some(format!("was answered with the wrong index {:?}", told.index));
    }
    let is_pending = [&told.words, &first.words]
        .iter()
        .any(|words| words.starts_with("pending"));
    if told.words != first.words && (is_pending || !is_signed) {
        return Some(format!("was answered {:?}", told.words));
    }
    let settles = operation.settles.len() as u64;
    if !is_signed && told.accepted.is_some_and(|accepted| accepted != settles) {
        return Some(format!(
            "booked {settles} settlements, but the response counts {:?}",
            told.accepted
        ));
    }
    let differs = told.differs.as_ref()?;
    Some(format!(
        "got a response that differs from the request ({differs})"
    ))
}
