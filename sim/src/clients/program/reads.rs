//! Decodes what a program's read asks for, as a node does.

use std::collections::BTreeMap;

use bytes::Bytes;
use checkers::history::services::JournalPage;
use hyper::Request;
use protocol::input::{Input, Json, Limits, parse, query};
use protocol::spec::Access;

/// Whether an action reads the ledger, and so needs a majority unless it is local.
pub(super) fn is_read(action: &str) -> bool {
    protocol::request::find(action)
        .is_some_and(|spec| matches!(spec.access, Access::Read | Access::ReadSealed))
}

/// Whether a request has `consistency=local`.
pub(super) fn is_local(request: &Request<Bytes>) -> bool {
    query_fields(request).get("consistency").and_then(Json::as_text) == Some("local")
}

/// The page that a request asks for, still without statements. `None` unless it is a valid request for a
/// journal.
pub(super) fn journal_page(action: &str, request: &Request<Bytes>, epoch_ms: u64) -> Option<JournalPage> {
    let spec = protocol::request::find(action).filter(|spec| spec.name == "balancing.journal")?;
    let mut fields = query_fields(request);
    fields.remove("consistency");
    let content_type = request
        .headers()
        .get("content-type")
        .and_then(|value| value.to_str().ok());
    let body = request.body().clone();
    let limits = Limits {
        body_bytes: body.len(),
        batch: 0,
        epoch_ms: epoch_ms.cast_signed(),
    };
    let input = Input::parse(content_type, None, fields, body, spec.params, spec.body, limits).ok()?;
    let (asset, epoch) = input.params.asset_and_epoch().ok()?;
    let offset = input.params.optional("offset", parse::whole(0, i64::MAX)).ok()?;
    Some(JournalPage {
        asset: asset.to_string(),
        epoch: epoch.get(),
        offset: usize::try_from(offset.unwrap_or(0)).ok()?,
        limit: input.params.optional("limit", parse::page(usize::MAX)).ok()?,
        statements: Vec::new(),
    })
}

/// The fields of the query. A node refuses a malformed one, so its fields don't matter.
fn query_fields(request: &Request<Bytes>) -> BTreeMap<String, Json> {
    query::parse(request.uri().query().unwrap_or_default()).unwrap_or_default()
}
