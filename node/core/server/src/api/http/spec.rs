//! The vocabulary of a route declaration: methods, ledger access, body kind and parameters.

use axum::http::Method;
use ledger::Role;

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

/// The kind of access that an action needs to the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Writes through the replicated log.
    Write,
    /// Reads the ledger, linearizably unless the client passes `consistency=local`.
    Read,
    /// Reads sealed data. Refused on a node with an alarm.
    ReadSealed,
    /// Needs no ledger, or must work in any state of the node.
    Local,
}

/// Who may call a route where reads are private. "May read" means the role `operator`, `reader` or `auditor`, or a place in the
/// asset's audit rule.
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
    /// Keys that may read or meter the asset in this parameter. The handler hides trades from the role `metering`.
    Meter(&'static str),
    /// Keys that may read a side of the contract in the parameter `contractId`.
    Contract,
    /// Keys that may read `*`.
    All,
    /// Keys with this role on `*`.
    Role(Role),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Body {
    /// A JSON object (or a form) with the parameters.
    Fields,
    /// Like [`Body::Fields`], but undeclared names are kept.
    OpenFields,
    /// A JSON array, or NDJSON, of objects with the parameters; or a packed batch.
    Batch,
    /// A JSON array, or NDJSON, of objects with the parameters.
    Items,
    /// Like [`Body::Items`], but undeclared names are kept.
    OpenItems,
    /// Bytes, or a JSON object with the parameters.
    Bytes,
}

impl Body {
    /// Whether the body is a list of objects.
    pub(crate) fn is_list(self) -> bool {
        matches!(self, Body::Batch | Body::Items | Body::OpenItems)
    }

    /// Whether names that aren't declared are kept.
    pub(crate) fn is_open(self) -> bool {
        matches!(self, Body::OpenFields | Body::OpenItems)
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Param {
    pub(crate) name: &'static str,
    pub(crate) schema: &'static str,
    pub(crate) required: bool,
    pub(crate) about: &'static str,
}

pub(crate) const fn required(name: &'static str, schema: &'static str, about: &'static str) -> Param {
    Param {
        name,
        schema,
        required: true,
        about,
    }
}

pub(crate) const fn optional(name: &'static str, schema: &'static str, about: &'static str) -> Param {
    Param {
        name,
        schema,
        required: false,
        about,
    }
}

pub(crate) const ASSET: Param = required("assetId", schema::ID, "the asset");
pub(crate) const ASSET_AND_EPOCH: &[Param] = &[ASSET, required("epoch", schema::EPOCH, "the epoch")];

/// The `limit` of a list; `about` gives its default and maximum.
pub(crate) const fn limit_param(about: &'static str) -> Param {
    optional("limit", schema::LIMIT, about)
}

/// The first-epoch parameter of actions that change terms.
pub(crate) const VALID_FROM: Param = optional(
    "valid_from",
    schema::DATED,
    "the first epoch that it applies to, or a date in it; by default the one after what was booked (see Concepts)",
);

/// The epoch parameter of actions that read terms.
pub(crate) const EPOCH: Param = optional(
    "epoch",
    schema::DATED,
    "the terms of this epoch, or of a date in it; by default those of the current one",
);

/// JSON schemas of responses and of common parameters.
pub(crate) mod schema {
    use schemars::{JsonSchema, Schema, SchemaGenerator};

    pub(crate) fn of<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<T>()
    }

    pub(crate) const ID: &str = r#"{"type":"string","minLength":1,"maxLength":128}"#;
    pub(crate) const KEY: &str = r#"{"type":"string","pattern":"^([0-9a-fA-F]{64}|[A-Za-z0-9_-]{43})$"}"#;
    pub(crate) const DIGEST: &str = r#"{"type":"string","pattern":"^[0-9a-fA-F]{64}$"}"#;
    pub(crate) const TEXT: &str = r#"{"type":"string","maxLength":256}"#;
    pub(crate) const EPOCH: &str = r#"{"type":"integer","minimum":0,"maximum":1099511627775}"#;
    /// The schema of an epoch, given as a number or a date within it.
    pub(crate) const DATED: &str = r#"{"type":["integer","string"],"minimum":0,"maximum":1099511627775,"examples":[1337,"2026-12-01T00:00+01:00"]}"#;
    pub(crate) const TIME: &str = r#"{"type":["integer","string"],"minimum":946684800000}"#;
    /// The schema of a settlement's amount.
    pub(crate) const SETTLED: &str = r#"{"type":"number","minimum":-1099511627776,"maximum":1099511627776}"#;
    pub(crate) const ENERGY: &str = r#"{"type":"number","minimum":0,"maximum":9007199254740991}"#;
    /// The schema of a signed amount of money or a priority.
    pub(crate) const SIGNED: &str =
        r#"{"type":"number","minimum":-9007199254740991,"maximum":9007199254740991}"#;
    pub(crate) const COUNT: &str = r#"{"type":"integer","minimum":0}"#;
    pub(crate) const FLAG: &str = r#"{"type":"boolean"}"#;
    pub(crate) const ANY: &str = "{}";
    pub(crate) const STRING: &str = r#"{"type":"string"}"#;
    pub(crate) const LIMIT: &str = r#"{"type":"integer","minimum":1}"#;
}
