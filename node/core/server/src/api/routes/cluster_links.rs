//! `cluster.unlinked`: the sets of voters and admins that a verifier can't link to the genesis.

use protocol::response::node::cluster::Unlinked;

use crate::api::http::spec::{ReadScope, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::backend::RequestError;
use crate::runtime::unendorsed::Endorsements;

pub(crate) const ROUTES: &[Route] = &[Route {
    name: "cluster.unlinked",
    scope: ReadScope::Public,
    about: "The sets of voters, present and past, that a verifier can't link to the genesis. `gridseal member endorse` signs them.",
    response: schema::of::<Unlinked>,
    handler: |request| Box::pin(unlinked(request)),
    ..Route::READ
}];

async fn unlinked(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let all = Endorsements::of(&request.ledger()).ok_or(RequestError::NoLeader)?;
    let voters = all
        .missing()
        .map_err(|why| RequestError::Damaged { why: why.to_string() })?;
    Ok(ApiResponse::json(Unlinked {
        voters,
        admins: all.admins,
    }))
}
