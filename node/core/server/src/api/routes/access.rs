//! `access.settings` and `access.publicKey`: what an EAF client needs to know of this node.

use protocol::request;
use protocol::response::Hex;
use protocol::response::node::access::Settings;
use protocol::response::node::keys::{JwtOptions, NodeKey};

use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::keys::jwt;

/// The DER encoding of an Ed25519 public key, up to the key's 32 bytes (RFC 8410):
/// `SEQUENCE { SEQUENCE { OID 1.3.101.112 }, BIT STRING }`.
const DER_PREFIX: [u8; 12] = [
    0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00,
];

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::access::Settings>(|request| Box::pin(settings(request))).scope(ReadScope::Public),
    Route::new::<request::access::PublicKey>(|request| Box::pin(public_key(request)))
        .scope(ReadScope::Public),
];

async fn settings(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let ledger = request.ledger();
    let epoch_ms = ledger.epoch_ms().unwrap_or_default();
    Ok(ApiResponse::json(Settings {
        epoch_duration: epoch_ms.to_string(),
        root: ledger::ROOT.to_string(),
        cluster: Hex(ledger.cluster()),
        jwt_algorithm: "EdDSA".to_owned(),
        jwt_type: jwt::TYP_SEAL.to_owned(),
    }))
}

async fn public_key(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let key = request.backend.node_key();
    let der = [&DER_PREFIX[..], &key.0].concat();

    Ok(ApiResponse::json(NodeKey {
        public_key: config::to_pem("PUBLIC KEY", &der),
        jwk: (&key).into(),
        jwt_options: JwtOptions {
            algorithms: vec!["EdDSA".to_owned()],
            typ: jwt::TYP_SEAL.to_owned(),
            issuer: jwt::issuer(&key),
            subject: "EAF".to_owned(),
            audience: Hex(request.ledger().cluster()),
        },
    }))
}
