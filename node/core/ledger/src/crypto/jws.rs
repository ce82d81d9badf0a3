//! JSON Web Signatures as certificates use them: EdDSA, one protected header, nothing optional.
//!
//! RFC 7515 (signing input), RFC 8037 (EdDSA, OKP keys), RFC 7638 (thumbprints). Verifying only.

use crate::crypto::key::PublicKey;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use sha256::Sha256;

/// The `typ` of a signature over a block header.
pub const TYP_BLOCK: &str = "gridseal-block+jws";

/// Encodes bytes as base64url without padding (RFC 4648 §5).
pub fn base64url(bytes: &[u8]) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

/// Decodes base64url without padding. Returns `None` for any other input, including leftover bits.
pub fn base64url_decode(text: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(text).ok()
}

/// The RFC 7638 thumbprint of an Ed25519 key (RFC 8037 §2): its `kid`.
pub fn thumbprint(key: &PublicKey) -> String {
    let jwk = format!(r#"{{"crv":"Ed25519","kty":"OKP","x":"{}"}}"#, base64url(&key.0));
    base64url(&Sha256::digest(jwk.as_bytes()))
}

/// The exact protected header of a signature by `key`.
pub fn protected(key: &PublicKey, typ: &str) -> String {
    format!(r#"{{"alg":"EdDSA","kid":"{}","typ":"{typ}"}}"#, thumbprint(key))
}

/// The signing input of a block: `base64url(protected) . base64url(payload)`.
pub fn signing_input(key: &PublicKey, payload: &[u8]) -> String {
    format!(
        "{}.{}",
        base64url(protected(key, TYP_BLOCK).as_bytes()),
        base64url(payload)
    )
}
