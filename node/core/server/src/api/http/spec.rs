//! What a route adds to the protocol's declaration of its action: the HTTP methods, and who may read.

use axum::http::Method;
use ledger::Role;
pub(crate) use protocol::spec::{Access, Body, Param};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Methods {
    Post,
    /// `GET` and `POST`: for all reads, and for the actions that EAF served with `GET`.
    GetPost,
    /// Any method, as in EAF.
    Any,
}

impl Methods {
    pub(crate) fn list(self) -> &'static [Method] {
        const POST: &[Method] = &[Method::POST];
        const GET_POST: &[Method] = &[Method::GET, Method::POST];
        const ANY: &[Method] = &[
            Method::GET,
            Method::POST,
            Method::PUT,
            Method::PATCH,
            Method::DELETE,
        ];
        match self {
            Methods::Post => POST,
            Methods::GetPost => GET_POST,
            Methods::Any => ANY,
        }
    }
}

/// Who may call a route where reads are private. "May read" means the role `operator`, `reader` or `auditor`,
/// or a place in the asset's audit rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadScope {
    /// Nobody. It is the default, and right for unsigned writes.
    Closed,
    /// Anybody, without a token.
    Public,
    /// The request is a signed envelope, and the handler shows only what its signer may read.
    Signer,
    /// An admin, a node, or a key with a grant or in an audit rule.
    KnownKey,
    /// A known key, and the handler shows only what [`super::ApiRequest::reader`] may read.
    Filtered,
    /// Keys that may read the asset in the parameter `assetId`.
    Asset,
    /// As `Asset` if that parameter is given, else as `All`.
    AssetOrAll,
    /// Keys that may read or meter the asset in this parameter. The handler hides trades from the role
    /// `metering`.
    Meter(&'static str),
    /// Keys that may read a side of the contract in the parameter `contractId`.
    Contract,
    /// Keys that may read `*`.
    All,
    /// Keys with this role on `*`.
    Role(Role),
}
