//! `cluster.unlinked`: the sets of voters and admins that a verifier can't link to the genesis.

use protocol::request;
use protocol::response::node::cluster::Unlinked;

use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::backend::RequestError;
use crate::runtime::unendorsed::Endorsements;

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::cluster::Unlinked>(|request| Box::pin(unlinked(request)))
            .scope(ReadScope::Public),
    ];

async fn unlinked(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let endorsements = Endorsements::of(&request.ledger()).ok_or(RequestError::NoLeader)?;
    let voters = endorsements
        .missing()
        .map_err(|why| RequestError::Damaged { why: why.to_string() })?;
    Ok(ApiResponse::json(Unlinked {
        voters,
        admins: endorsements.admins,
    }))
}
