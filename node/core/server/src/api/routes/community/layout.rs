//! `community.layout`: what a client needs to plan the changes of a community.

use community::Stored as _;
use community::layout::{Ids, Observed};
use ledger::crypto::jws::base64url;
use ledger::{PublicKey, Role};
use protocol::request;
use protocol::response::books::community::CommunityLayout;

use super::scope::Viewer;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::community::Layout>(|request| Box::pin(layout(request)))
            .scope(ReadScope::Filtered),
    ];

async fn layout(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let invalid = |expected: String| request.params.invalid("community", expected);
    let ids = Ids::of(&request.params.required("community", parse::asset)?);
    let ids = ids.ok_or_else(|| invalid("an id that ends with `/community`".to_owned()))?;

    let ledger = request.ledger();
    let viewer = Viewer::new(&ledger, request.reader, ids);
    viewer.require_all()?;
    let observed = Observed::of(&ledger, &viewer.ids)
        .map_err(|why| invalid(format!("a community with valid records ({why})")))?;

    let access = ledger.access();
    let scope = viewer.ids.scope();
    let holders = access.grants().iter().map(|grant| &grant.key);
    let keys = holders.chain(access.admins()).chain(access.gateways());
    let operates =
        |key: &&PublicKey| access.is_unrestricted(key) || access.holds_on(key, Role::Operator, &scope);

    Ok(ApiResponse::json(CommunityLayout {
        state: base64url(&observed.to_bytes()),
        operators: keys.filter(operates).copied().collect(),
        admins: access.threshold(),
        billing_version: crate::community::BILLING_VERSION,
        development: ledger.genesis().is_some_and(|genesis| genesis.development),
    }))
}
