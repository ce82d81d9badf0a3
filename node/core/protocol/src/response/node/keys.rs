//! Public keys as JSON Web Keys (RFC 7517, RFC 8037).

use ledger::crypto::jws::{base64url, thumbprint};
use ledger::{NodeId, PublicKey};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::response::Hex;

/// An Ed25519 public key with its id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct KeyId {
    /// The key in base64url.
    pub x: String,
    /// The key's thumbprint (RFC 7638).
    pub kid: String,
}

impl From<&PublicKey> for KeyId {
    fn from(key: &PublicKey) -> KeyId {
        let x = base64url(&key.0);
        let kid = thumbprint(key);
        KeyId { x, kid }
    }
}

/// An Ed25519 public key as a JWK.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Jwk {
    /// The key type, `OKP`.
    pub kty: String,
    /// The curve, `Ed25519`.
    pub crv: String,
    /// The signature algorithm, `EdDSA`.
    pub alg: String,
    /// The key in base64url.
    pub x: String,
    /// The key's thumbprint (RFC 7638).
    pub kid: String,
}

impl From<&PublicKey> for Jwk {
    fn from(key: &PublicKey) -> Jwk {
        let KeyId { x, kid } = key.into();
        let [kty, crv, alg] = ["OKP", "Ed25519", "EdDSA"].map(str::to_owned);
        Jwk {
            kty,
            crv,
            alg,
            x,
            kid,
        }
    }
}

/// The voters' public keys as a JWK set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Keys {
    /// One key for each voter that has one.
    pub keys: Vec<VoterKey>,
}

/// A voter's public key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct VoterKey {
    /// The key.
    #[serde(flatten)]
    pub jwk: Jwk,
    /// The key's purpose, `sig`.
    pub r#use: String,
    /// The voter's id.
    pub node: NodeId,
}

/// The key with which a node signs tokens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "PublicKey", rename_all = "camelCase")]
pub struct NodeKey {
    /// The key in PEM format.
    pub public_key: String,
    /// The key as a JWK.
    pub jwk: Jwk,
    /// What a JWT library should require of the node's tokens.
    pub jwt_options: JwtOptions,
}

/// What a JWT library should require of a node's tokens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct JwtOptions {
    /// The accepted values of the header `alg`.
    pub algorithms: Vec<String>,
    /// The header `typ`.
    pub typ: String,
    /// The claim `iss`.
    pub issuer: String,
    /// The claim `sub`.
    pub subject: String,
    /// The claim `aud`, which is the cluster's id.
    pub audience: Hex,
}
