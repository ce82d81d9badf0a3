//! Derives the nonces that make a request exactly-once from its Idempotency-Key.

use ledger::Nonce;
use ledger::crypto::digest::digest;

use super::error::InputError;
use super::json::Json;

/// The nonce of an Idempotency-Key: the first half of its digest, so that every node derives the same nonce.
pub fn from_idempotency_key(value: &[u8]) -> Result<Nonce, InputError> {
    // Some clients write it as the string of a structured header (RFC 9651), in quotes. It is the same key.
    fn unquoted(key: &str) -> Option<&str> {
        key.strip_prefix('"')?.strip_suffix('"')
    }
    let key = std::str::from_utf8(value)
        .ok()
        .map(|key| unquoted(key).unwrap_or(key))
        .filter(|key| (1..=64).contains(&key.chars().count()));
    let Some(key) = key else {
        return Err(InputError::invalid(
            "Idempotency-Key",
            Json::Text(String::from_utf8_lossy(value).into_owned()).excerpt(),
            "a string of 1 to 64 characters",
        ));
    };
    Ok(half(&digest("idempotency-key", key.as_bytes())))
}

/// The nonce of one of a request's several actions.
pub fn part_nonce(nonce: Nonce, part: u64) -> Nonce {
    half(&digest(
        "request-part",
        &[&nonce[..], &part.to_be_bytes()].concat(),
    ))
}

/// The first 128 bits of a digest.
pub(crate) fn half(digest: &ledger::Digest) -> Nonce {
    let mut nonce = Nonce::default();
    nonce.copy_from_slice(&digest.0[..16]);
    nonce
}
