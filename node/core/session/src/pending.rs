//! Checks a pending action that a node shows against its digest, so that a signature covers exactly what was
//! displayed.

use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url_decode;
use ledger::crypto::salt::Salt;
use ledger::{Action, Digest};

use crate::Error;

/// Decodes the base64url bytes of a pending action, which must have this digest.
pub fn action(encoded: &str, digest: Digest, salt: Option<Salt>) -> Result<Action, Error> {
    let bytes = base64url_decode(encoded);
    let action =
        Action::from_bytes(&bytes.unwrap_or_default()).map_err(|error| Error::UndecodableAction {
            digest,
            why: error.to_string(),
        })?;
    let name = salt.map_or(action.digest(), |salt| salt.alias(&action.digest()));
    if name == digest {
        Ok(action)
    } else {
        let what = format!("the bytes of the pending action {digest}");
        Err(Error::DigestMismatch { what })
    }
}
