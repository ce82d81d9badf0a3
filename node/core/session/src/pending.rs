//! Checks a pending action that a node shows against its digest, so that a signature covers exactly what was
//! displayed.

use causes::Failure;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url_decode;
use ledger::crypto::salt::Salt;
use ledger::{Action, Digest};

/// Decodes the base64url bytes of a pending action, which must have this digest.
pub fn action(encoded: &str, digest: Digest, salt: Option<Salt>) -> Result<Action, Failure> {
    let bytes = base64url_decode(encoded);
    let action = Action::from_bytes(&bytes.unwrap_or_default()).map_err(|error| {
        Failure::Refused(format!(
            "the pending action {digest} can't be decoded ({error}); nothing was signed. It may need a newer gridseal"
        ))
    })?;
    let name = salt.map_or(action.digest(), |salt| salt.alias(&action.digest()));
    if name == digest {
        Ok(action)
    } else {
        Err(mismatch(&format!("the bytes of the pending action {digest}")))
    }
}

/// The refusal to sign something that doesn't have the digest under which it is shown.
pub fn mismatch(what: &str) -> Failure {
    Failure::Refused(format!(
        "{what}, as the node shows them, don't match their digest; nothing was signed. Ask another node with --node"
    ))
}
