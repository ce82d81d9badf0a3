//! `community.layout`: what a client needs to plan the changes of a community.

use billing::Stored as _;
use billing::layout::{Ids, Observed};
use ledger::crypto::jws::base64url;
use ledger::{PublicKey, Refusal, Role};
use protocol::request;
use protocol::response::books::community::CommunityLayout;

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
    let scope = ids.scope();
    let access = ledger.access();
    let roles = [Role::Operator, Role::Reader, Role::Auditor];
    let reads = |key: &PublicKey| roles.iter().any(|role| access.holds_on(key, *role, &scope));
    if !request.reader.passes(&ledger, reads) {
        return Err(Refusal::MissingRole {
            role: Role::Reader,
            scope,
        }
        .into());
    }
    let observed = Observed::of(&ledger, &ids)
        .map_err(|why| invalid(format!("a community with valid records ({why})")))?;
    let keys = access
        .grants()
        .iter()
        .map(|grant| &grant.key)
        .chain(access.admins())
        .chain(access.gateways());
    let operators =
        keys.filter(|key| access.is_unrestricted(key) || access.holds_on(key, Role::Operator, &scope));
    Ok(ApiResponse::json(CommunityLayout {
        state: base64url(&observed.to_bytes()),
        operators: operators.copied().collect(),
        admins: access.threshold(),
        billing_version: crate::community::supported_version(&ledger),
        development: ledger.genesis().is_some_and(|genesis| genesis.development),
    }))
}
