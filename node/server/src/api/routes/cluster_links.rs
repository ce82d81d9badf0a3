//! `cluster.unlinked`: the sets of voters and admins that a verifier can't link to the genesis.

use std::collections::BTreeSet;

use ledger::log::voters::Voter;
use ledger::query::trust::Trust;
use schemars::JsonSchema;
use serde::Serialize;

use crate::api::http::spec::{ReadScope, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::wire::{Hex, Object};
use crate::backend::RequestError;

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
    /// Each set is a list of `{node, key}`.
    #[schemars(with = "Vec<Vec<Object>>")]
    voters: BTreeSet<Vec<Voter>>,
    /// The admins in force, whom every endorsement names.
    #[schemars(with = "Vec<Hex>")]
    admins: BTreeSet<ledger::PublicKey>,
}

async fn unlinked(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (genesis, links, admins, mut voters, current) = {
        let ledger = request.ledger();
        let genesis = ledger.genesis().ok_or(RequestError::NoLeader)?.clone();
        let sets: BTreeSet<&[Voter]> = ledger.voter_sets().collect();
        let sets: BTreeSet<Vec<Voter>> = sets.into_iter().map(<[Voter]>::to_vec).collect();
        let current = ledger.voters().0.last().cloned();
        (
            genesis,
            ledger.links(),
            ledger.access().admins().clone(),
            sets,
            current,
        )
    };
    let trust = Trust::of(&genesis, &links).map_err(|why| RequestError::Damaged { why: why.to_string() })?;
    voters.retain(|set| !trust.has_voters(set));
    // Admins are endorsed together with a set of voters.
    voters.extend(current.filter(|_| !trust.has_admins(&admins)));
    Ok(ApiResponse::json(Unlinked { voters, admins }))
}
