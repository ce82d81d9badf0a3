//! The token in EAF's `seal` field: a compact JWT (RFC 7519) that one node signs with its own key (EdDSA, RFC
//! 8037).
//!
//! ```text
//! header   {"alg":"EdDSA","kid":<RFC 7638 thumbprint>,"typ":"gridseal-seal+jwt"}
//! claims   EAF's: assetId, epoch, upstream, balancesum, energy, co2eq, auditId, iat, iss, sub, aud
//!          ours:  version, digest, block, cluster
//! ```
//!
//! It attests that one node recomputed the seal and signed its block; only a certificate speaks for the
//! quorum. The same claims give the same token on the same node (`iat` is the ledger's time of the request).
//! The caller signs, so this module never sees a secret key. Other algorithms and tokens without `typ` are
//! refused (RFC 8725 §3.11), so that no other signature can pass for a seal.

use ledger::crypto::jws::{base64url, base64url_decode, protected, thumbprint};
use ledger::{PublicKey, Signature};
use serde::Serialize;
use serde_json::Value;

/// The `typ` of a seal's token.
pub const TYP_SEAL: &str = "gridseal-seal+jwt";
/// The maximum length of a token, in bytes.
pub const MAX_TOKEN: usize = 8 << 10;

/// A token's claims about a seal.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Claims {
    /// The sealed asset.
    pub asset_id: String,
    /// The sealed epoch.
    pub epoch: u64,
    /// The upstream with which the asset was balanced.
    pub upstream: String,
    /// EAF's sum, in Wh.
    pub balancesum: Value,
    /// The energy received from the upstream less the energy delivered to it, in Wh.
    pub energy: Value,
    /// The CO2 of `energy`, in grams.
    pub co2eq: Value,
    /// The seal's audit id.
    pub audit_id: String,
    /// The seal's version.
    pub version: u32,
    /// The seal's digest, in hexadecimal.
    pub digest: String,
    /// The log index of the seal's block.
    pub block: u64,
    /// The cluster's id, which is also the audience.
    pub cluster: String,
    /// The ledger time at which the token was issued, in Unix seconds.
    pub iat: u64,
}

/// The issuer name (`iss`) of the tokens signed with `key`.
pub fn issuer(key: &PublicKey) -> String {
    format!("gridseal:{}", thumbprint(key))
}

/// Creates and signs a token.
pub fn issue(claims: &Claims, key: &PublicKey, sign: impl FnOnce(&[u8]) -> Signature) -> String {
    let mut payload = serde_json::to_value(claims).expect("claims are plain JSON");
    payload["iss"] = issuer(key).into();
    payload["sub"] = "EAF".into();
    payload["aud"] = claims.cluster.as_str().into();
    let header = base64url(protected(key, TYP_SEAL).as_bytes());
    let message = format!("{header}.{}", base64url(payload.to_string().as_bytes()));
    let signature = sign(message.as_bytes());
    format!("{message}.{}", base64url(&signature.0))
}

/// A parsed token.
#[derive(Clone, Debug, PartialEq)]
pub struct Token {
    /// The token's claims.
    pub payload: Value,
    /// The signing key's thumbprint, if the header has GridSeal's format.
    pub kid: Option<String>,
    signed: String,
    signature: Option<Signature>,
}

/// Parses a token. Returns `None` unless it is a compact JWT whose payload is a JSON object.
pub fn decode(token: &str) -> Option<Token> {
    if token.len() > MAX_TOKEN {
        return None;
    }
    let (signed, signature) = token.rsplit_once('.')?;
    let (header, payload) = signed.split_once('.')?;
    let json = |part: &str| {
        serde_json::from_slice::<Value>(&base64url_decode(part)?)
            .ok()
            .filter(Value::is_object)
    };
    let header = json(header)?;
    let payload = json(payload)?;
    let ours = header["alg"] == "EdDSA" && header["typ"] == TYP_SEAL;
    let kid = header["kid"].as_str().filter(|_| ours).map(str::to_owned);
    let signature = base64url_decode(signature)
        .and_then(|bytes| <[u8; 64]>::try_from(bytes).ok())
        .map(Signature);
    Some(Token {
        payload,
        kid,
        signed: signed.to_owned(),
        signature,
    })
}

impl Token {
    /// Whether `key` signed the token, and its header is exactly that of a seal token.
    pub fn verify(&self, key: &PublicKey) -> bool {
        let header = base64url(protected(key, TYP_SEAL).as_bytes());
        self.signed
            .split_once('.')
            .is_some_and(|(given, _)| given == header)
            && self
                .signature
                .is_some_and(|signature| key.verify(self.signed.as_bytes(), &signature))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ed25519_dalek::{Signer, SigningKey};

    fn key() -> (SigningKey, PublicKey) {
        let key = SigningKey::from_bytes(&[7; 32]);
        let public = PublicKey(key.verifying_key().to_bytes());
        (key, public)
    }

    fn claims() -> Claims {
        Claims {
            asset_id: "seller1".to_owned(),
            epoch: 1337,
            upstream: "bigbalancer".to_owned(),
            balancesum: 500.into(),
            energy: (-300).into(),
            co2eq: 0.into(),
            audit_id: "a".to_owned(),
            version: 0,
            digest: "00".to_owned(),
            block: 9,
            cluster: "c".to_owned(),
            iat: 1_700_000_000,
        }
    }

    #[test]
    fn a_token_carries_its_claims_and_verifies_only_with_its_key() {
        let (secret, public) = key();
        let token = issue(&claims(), &public, |message| {
            Signature(secret.sign(message).to_bytes())
        });
        let decoded = decode(&token).expect("our own token");
        assert_eq!(decoded.payload["assetId"], "seller1");
        assert_eq!(decoded.payload["energy"], -300);
        assert_eq!(decoded.payload["sub"], "EAF");
        assert_eq!(decoded.kid.as_deref(), Some(thumbprint(&public).as_str()));
        assert!(decoded.verify(&public));
        let other = PublicKey(SigningKey::from_bytes(&[8; 32]).verifying_key().to_bytes());
        assert!(!decoded.verify(&other));
        // Signing is deterministic, so the same claims give the same token.
        assert_eq!(
            token,
            issue(&claims(), &public, |message| Signature(
                secret.sign(message).to_bytes()
            ))
        );
    }

    #[test]
    fn changing_any_character_invalidates_a_token() {
        let (secret, public) = key();
        let token = issue(&claims(), &public, |message| {
            Signature(secret.sign(message).to_bytes())
        });
        for at in 0..token.len() {
            let mut bytes = token.clone().into_bytes();
            bytes[at] = if bytes[at] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(bytes).expect("ASCII");
            assert!(
                !decode(&changed).is_some_and(|token| token.verify(&public)),
                "changed at {at}"
            );
        }
    }

    #[test]
    fn another_algorithm_or_purpose_is_not_verified() {
        let (secret, public) = key();
        for header in [
            r#"{"alg":"none"}"#.to_owned(),
            protected(&public, ledger::crypto::jws::TYP_BLOCK),
            r#"{"alg":"EdDSA","typ":"JWT"}"#.to_owned(),
        ] {
            let message = format!("{}.{}", base64url(header.as_bytes()), base64url(b"{}"));
            let token = format!(
                "{message}.{}",
                base64url(&secret.sign(message.as_bytes()).to_bytes())
            );
            assert!(!decode(&token).expect("a JWT").verify(&public), "{header}");
        }
        for text in [
            "",
            "a",
            "a.b",
            "a.b.c",
            "....",
            "e30.e30",
            &"x".repeat(MAX_TOKEN + 1),
        ] {
            assert_eq!(decode(text), None, "{text}");
        }
    }
}
