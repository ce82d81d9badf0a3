//! `cluster.certifiedEpochs`: how far each node's certificates reach.

use futures::future::join_all;
use ledger::{Epoch, Ledger};
use protocol::request;
use protocol::response::node::cluster::CertifiedEpoch;
use serde::Deserialize as _;

use crate::api::guard;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::cluster::CertifiedEpochs>(|request| Box::pin(certified_epochs(request)))
            .scope(ReadScope::KnownKey),
    ];

fn newest_certified(ledger: &Ledger, before: Option<Epoch>) -> Option<Epoch> {
    // An epoch without figures in memory is archived, and only certified epochs get archived.
    let is_certified = |epoch| {
        let figures = ledger.epoch_state(epoch).figures;
        figures.is_none_or(|figures| figures.certified)
    };
    ledger
        .epochs()
        .rfind(|epoch| before.is_none_or(|before| *epoch < before) && is_certified(*epoch))
}

async fn certified_epochs(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let before = request.params.optional("before", parse::epoch)?;
    let is_own_only = request.params.optional("own", parse::flag)?.unwrap_or(false);

    let own_id = request.backend.status().node;
    let own_epoch = newest_certified(&request.ledger(), before).map(Epoch::get);
    let own = || CertifiedEpoch {
        node: own_id,
        epoch: own_epoch,
        error: None,
    };
    if is_own_only {
        return Ok(ApiResponse::json(vec![own()]));
    }

    // With `own`, the other nodes answer only for themselves, and don't query the cluster in turn.
    let mut own_only = request::cluster::CertifiedEpochs::new().own(true);
    own_only.before = before.map(Epoch::get);
    let query = &gridseal_client::ApiRequest::of(&own_only).local();
    let nodes = request.cluster_nodes.current(&*request.backend);
    let token = &guard::node_token(&*request.backend);

    let answers = nodes.iter().map(|node| async move {
        if node.id == own_id {
            return own();
        }
        let answer = node.fetch(query, token.as_deref()).await;
        let answer =
            answer.and_then(|list| CertifiedEpoch::deserialize(&list[0]).map_err(|error| error.to_string()));
        answer.unwrap_or_else(|error| CertifiedEpoch {
            node: node.id,
            epoch: None,
            error: Some(error),
        })
    });
    Ok(ApiResponse::json(join_all(answers).await))
}
