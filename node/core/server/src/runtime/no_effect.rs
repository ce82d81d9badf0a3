//! Logs the parts of a committed entry that had no effect, as `TRACE` events. The log entry itself doesn't
//! tell, because the ledger decides when it applies the entry.

use ledger::{Applied, Outcome};

/// The target of the events. Each has the entry's `index`, and the `position` of the request or signature in
/// it. It has either the code of a `refusal`, or says that the request `is_retry`.
pub const NO_EFFECT: &str = "gridseal_server::no_effect";

pub(crate) fn log(applied: &Applied) {
    let index = applied.index;
    if let Some(Outcome::Refused { refusal }) = &applied.outcome {
        tracing::trace!(target: NO_EFFECT, index, refusal = refusal.code());
    }

    for (position, answer) in applied.answers.iter().enumerate() {
        if let Outcome::Refused { refusal } = &answer.outcome {
            tracing::trace!(target: NO_EFFECT, index, position, refusal = refusal.code());
        } else if answer.duplicate {
            tracing::trace!(target: NO_EFFECT, index, position, is_retry = true);
        }
    }

    for (position, attestation) in applied.attestations.iter().enumerate() {
        if let Err(refusal) = &attestation.result {
            tracing::trace!(target: NO_EFFECT, index, position, refusal = refusal.code());
        }
    }
}
