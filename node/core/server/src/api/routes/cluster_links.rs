//! `cluster.unlinked`: the sets of voters and admins that a verifier can't link to the genesis.

use std::collections::BTreeSet;

use ledger::log::voters::Voter;
use schemars::JsonSchema;
use serde::Serialize;

use crate::api::http::spec::{ReadScope, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::wire::{Hex, Object};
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

#[derive(Serialize, JsonSchema)]
struct Unlinked {
    /// The voter sets that lack an endorsement, each as a list of `{node, key}`.
    #[schemars(with = "Vec<Vec<Object>>")]
    voters: BTreeSet<Vec<Voter>>,
    /// The admins in force, whom every endorsement names.
    #[schemars(with = "Vec<Hex>")]
    admins: BTreeSet<ledger::PublicKey>,
}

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
