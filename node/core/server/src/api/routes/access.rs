//! `access.settings` and `access.publicKey`: what an EAF client needs to know of this node.

use std::collections::BTreeMap;

use ledger::PublicKey;
use ledger::crypto::jws::{base64url, thumbprint};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};

use crate::api::http::spec::{ReadScope, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::wire::Object;
use crate::keys::jwt;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "access.settings",
        scope: ReadScope::Public,
        about: "Settings under EAF's names, as strings.",
        response: schema::of::<Settings>,
        handler: |request| Box::pin(settings(request)),
        ..Route::LOCAL
    },
    Route {
        name: "access.publicKey",
        scope: ReadScope::Public,
        about: "The key with which this node signs tokens, and the options for verifying them.",
        response: schema::of::<NodeKey>,
        handler: |request| Box::pin(public_key(request)),
        ..Route::LOCAL
    },
];

#[derive(Serialize, JsonSchema)]
struct Settings(BTreeMap<&'static str, String>);

#[derive(Serialize, JsonSchema)]
#[serde(rename = "PublicKey", rename_all = "camelCase")]
struct NodeKey {
    public_key: String,
    jwk: Jwk,
    #[schemars(with = "Object")]
    jwt_options: Value,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(super) struct Jwk {
    kty: &'static str,
    crv: &'static str,
    alg: &'static str,
    #[serde(flatten)]
    key: KeyId,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(super) struct KeyId {
    x: String,
    kid: String,
}

pub(super) fn key_id(key: &PublicKey) -> KeyId {
    let (x, kid) = (base64url(&key.0), thumbprint(key));
    KeyId { x, kid }
}

async fn settings(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let ledger = request.ledger();
    let epoch_ms = ledger.epoch_ms().unwrap_or_default();
    Ok(ApiResponse::json(Settings(BTreeMap::from([
        ("EPOCH_DURATION", epoch_ms.to_string()),
        ("ROOT", ledger::ROOT.to_string()),
        ("CLUSTER", ledger.cluster().to_string()),
        ("JWT_ALGORITHM", "EdDSA".to_owned()),
        ("JWT_TYPE", jwt::TYP_SEAL.to_owned()),
    ]))))
}

async fn public_key(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let key = request.backend.node_key();
    // RFC 8410: SEQUENCE { SEQUENCE { OID 1.3.101.112 }, BIT STRING of the 32 bytes }.
    let mut der = vec![
        0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00,
    ];
    der.extend(key.0);
    let pem = base64::Engine::encode(&base64::engine::general_purpose::STANDARD, der);
    Ok(ApiResponse::json(NodeKey {
        public_key: format!("-----BEGIN PUBLIC KEY-----\n{pem}\n-----END PUBLIC KEY-----\n"),
        jwk: Jwk {
            kty: "OKP",
            crv: "Ed25519",
            alg: "EdDSA",
            key: key_id(&key),
        },
        jwt_options: json!({
            "algorithms": ["EdDSA"],
            "typ": jwt::TYP_SEAL,
            "issuer": jwt::issuer(&key),
            "subject": "EAF",
            "audience": request.ledger().cluster(),
        }),
    }))
}
