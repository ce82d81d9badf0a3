//! Reader tokens: short-lived JWTs with which a key's holder reads a cluster whose reads are private.
//!
//! The holder signs the token itself. It only identifies the key; the key's grants at the time of each
//! request decide what it reads.

use causes::Command;
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::crypto::jws::{base64url, base64url_decode};
use ledger::{ClusterId, PublicKey, Signature, Timestamp};
use proofs::keys::{key_x, parse_key_x, public};
use serde::{Deserialize, Serialize};
use serde_json::Number;

/// How far a token's expiry may be ahead of the ledger's time, in milliseconds.
pub const LONGEST_MS: u64 = 24 * 60 * 60 * 1000;
/// The leeway for `nbf`, in milliseconds. Libraries set it to the present, and an idle ledger's time lags
/// behind the clocks.
const LEEWAY_MS: u64 = 60_000;
/// The maximum length of a token, in bytes.
const MAX_BYTES: usize = 1024;
const TYPE: &str = "gridseal-read+jwt";

#[derive(Serialize, Deserialize)]
struct Header {
    alg: String,
    typ: String,
    /// Extensions that a verifier must understand (RFC 7515, 4.1.11). None is supported, so any value is an
    /// error.
    #[serde(default, rename = "crit", skip_serializing)]
    _critical: Unsupported,
}

#[derive(Default)]
struct Unsupported;

impl<'de> Deserialize<'de> for Unsupported {
    fn deserialize<D: serde::Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(serde::de::Error::custom("unsupported"))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Audience {
    One(String),
    Many(Vec<String>),
}

impl Audience {
    fn includes(&self, cluster: ClusterId) -> bool {
        match self {
            Audience::One(one) => *one == cluster.to_string(),
            Audience::Many(all) => all.contains(&cluster.to_string()),
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Claims {
    /// The cluster's id, in hexadecimal.
    aud: Audience,
    /// The public key, in base64url.
    sub: String,
    /// The expiry time, in Unix seconds.
    exp: Number,
    /// The start of the token's validity, in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    nbf: Option<Number>,
}

/// Converts seconds since 1970, which may have a fraction.
#[expect(clippy::cast_sign_loss, reason = "the cast saturates")]
fn timestamp(seconds: &Number) -> Timestamp {
    Timestamp::ZERO.plus((seconds.as_f64().unwrap_or(0.0) * 1000.0) as u64)
}

/// Why a token is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The text isn't a reader token.
    #[error(
        "the token is malformed: expected an EdDSA JWT of type {TYPE} with aud, sub and exp and without crit, as `{}` prints it",
        TokenError::remedy()
    )]
    Malformed,
    /// The token wasn't signed by its key, or was altered.
    #[error("the token's signature is invalid")]
    BadSignature,
    /// The token was made for another cluster.
    #[error("the token is for another cluster")]
    ForeignCluster,
    /// The token has expired.
    #[error("the token has expired; make a new one with `{}`", TokenError::remedy())]
    Expired,
    /// The token would be valid for too long.
    #[error(
        "the token expires more than 24 hours after the ledger's time; check your clock, or make a shorter one"
    )]
    TooLong,
    /// The token's `nbf` is in the future.
    #[error("the token is not valid yet: its nbf is more than a minute after the ledger's time")]
    NotYetValid,
}

impl TokenError {
    /// The command that makes a valid token.
    #[doc(hidden)]
    pub fn remedy() -> Command {
        Command::new("token")
    }

    /// The commands that its message mentions.
    #[doc(hidden)]
    pub fn mentions(&self) -> Vec<Command> {
        match self {
            TokenError::Malformed | TokenError::Expired => vec![TokenError::remedy()],
            _ => Vec::new(),
        }
    }
}

/// Signs a token that is valid until `expires`, rounded down to a second.
#[must_use]
pub fn issue(key: &SigningKey, cluster: ClusterId, expires: Timestamp) -> String {
    issue_with(&public(key), cluster, expires, |input| {
        Signature(key.sign(input).to_bytes())
    })
}

/// [`issue`] for a key that is held elsewhere.
#[doc(hidden)]
pub fn issue_with(
    key: &PublicKey,
    cluster: ClusterId,
    expires: Timestamp,
    sign: impl FnOnce(&[u8]) -> Signature,
) -> String {
    let header = Header {
        alg: "EdDSA".to_owned(),
        typ: TYPE.to_owned(),
        _critical: Unsupported,
    };
    let claims = Claims {
        aud: Audience::One(cluster.to_string()),
        sub: key_x(key),
        exp: (expires.get() / 1000).into(),
        nbf: None,
    };
    let input = format!("{}.{}", encode(&header), encode(&claims));
    format!("{input}.{}", base64url(&sign(input.as_bytes()).0))
}

/// Returns the key that signed a token, and when the token expires.
///
/// # Errors
/// [`TokenError`] unless it is valid in this cluster at `now`.
pub fn verify(token: &str, cluster: ClusterId, now: Timestamp) -> Result<(PublicKey, Timestamp), TokenError> {
    let (input, signature, claims) = parse(token).ok_or(TokenError::Malformed)?;
    let key = parse_key_x(&claims.sub).map_err(|_| TokenError::Malformed)?;
    let expires = timestamp(&claims.exp);
    if !key.verify(input.as_bytes(), &signature) {
        Err(TokenError::BadSignature)
    } else if !claims.aud.includes(cluster) {
        Err(TokenError::ForeignCluster)
    } else if expires < now {
        Err(TokenError::Expired)
    } else if expires > now.plus(LONGEST_MS) {
        Err(TokenError::TooLong)
    } else if claims
        .nbf
        .is_some_and(|nbf| timestamp(&nbf) > now.plus(LEEWAY_MS))
    {
        Err(TokenError::NotYetValid)
    } else {
        Ok((key, expires))
    }
}

fn parse(token: &str) -> Option<(&str, Signature, Claims)> {
    let (input, signature) = token.rsplit_once('.').filter(|_| token.len() <= MAX_BYTES)?;
    let (header, claims) = input.split_once('.')?;
    let header: Header = serde_json::from_slice(&base64url_decode(header)?).ok()?;
    let claims = serde_json::from_slice(&base64url_decode(claims)?).ok()?;
    let signature = Signature(base64url_decode(signature)?.try_into().ok()?);
    // A media type, whose case and prefix don't matter (RFC 7515, 4.1.9).
    let typ = header.typ.to_ascii_lowercase();
    (header.alg == "EdDSA" && typ.strip_prefix("application/").unwrap_or(&typ) == TYPE)
        .then_some((input, signature, claims))
}

fn encode(part: &impl Serialize) -> String {
    base64url(&serde_json::to_vec(part).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::Digest;

    const CLUSTER: ClusterId = Digest([1; 32]);

    fn at(ms: u64) -> Timestamp {
        Timestamp::ZERO.plus(ms)
    }

    #[test]
    fn a_token_is_valid_in_its_cluster_until_it_expires() {
        let key = SigningKey::from_bytes(&[7; 32]);
        let end = 2 * LONGEST_MS;
        let token = issue(&key, CLUSTER, at(end));
        assert_eq!(verify(&token, CLUSTER, at(end)), Ok((public(&key), at(end))));
        assert_eq!(verify(&token, CLUSTER, at(end + 1)), Err(TokenError::Expired));
        assert_eq!(
            verify(&token, CLUSTER, at(LONGEST_MS - 1)),
            Err(TokenError::TooLong)
        );
        assert_eq!(
            verify(&token, Digest([2; 32]), at(end)),
            Err(TokenError::ForeignCluster)
        );
    }

    #[test]
    fn no_altered_or_truncated_token_is_valid() {
        let token = issue(&SigningKey::from_bytes(&[7; 32]), CLUSTER, at(5000));
        for place in 0..token.len() {
            assert!(verify(&token[..place], CLUSTER, at(0)).is_err(), "cut at {place}");
            let other = if &token[place..=place] == "A" { "Q" } else { "A" };
            let altered = format!("{}{other}{}", &token[..place], &token[place + 1..]);
            assert!(verify(&altered, CLUSTER, at(0)).is_err(), "altered at {place}");
        }
    }

    #[test]
    fn claims_and_headers_follow_the_rfcs() {
        use serde_json::json;
        let (key, id) = (SigningKey::from_bytes(&[7; 32]), CLUSTER.to_string());
        for (part, name, value, expected) in [
            (0, "crit", json!(["x"]), Err(TokenError::Malformed)),
            (0, "crit", json!(null), Err(TokenError::Malformed)),
            (0, "kid", json!("any"), Ok(900_000)),
            (0, "typ", json!("application/GridSeal-read+JWT"), Ok(900_000)),
            (1, "aud", json!(["other", id]), Ok(900_000)),
            (1, "aud", json!(["other"]), Err(TokenError::ForeignCluster)),
            (1, "exp", json!(600.5), Ok(600_500)),
            (1, "exp", json!(-1), Err(TokenError::Expired)),
            (1, "exp", json!(1e300), Err(TokenError::TooLong)),
            (1, "nbf", json!(160), Ok(900_000)),
            (1, "nbf", json!(160.5), Err(TokenError::NotYetValid)),
            (1, "nbf", json!("soon"), Err(TokenError::Malformed)),
        ] {
            let mut parts = [
                json!({"alg": "EdDSA", "typ": TYPE}),
                json!({"aud": id, "sub": key_x(&public(&key)), "exp": 900}),
            ];
            parts[part][name] = value;
            let input = format!("{}.{}", encode(&parts[0]), encode(&parts[1]));
            let token = format!("{input}.{}", base64url(&key.sign(input.as_bytes()).to_bytes()));
            let expires = verify(&token, CLUSTER, at(100_000)).map(|(_, expires)| expires.get());
            assert_eq!(expires, expected, "{parts:?}");
        }
    }
}
