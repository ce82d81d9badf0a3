//! Upstream and downstream assets: `balancing.peers`, `.getUpstream`.

use ledger::base::units::MAX_FIGURE;
use ledger::model::asset::Asset;
use ledger::model::balancing_rule::Rule;
use protocol::request;

use crate::api::http::parse::{self, rounded};
use crate::api::http::request::require_asset;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::reader::Part;
use crate::api::routes::asset::PresentRules;
use crate::api::wire;

/// The number of items above which sorting would block other requests for too long.
const MAX_INLINE_SORT: usize = 1_000;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::balancing::Peers>(|request| Box::pin(peers(request))).scope(ReadScope::Asset),
    Route::new::<request::balancing::GetUpstream>(|request| Box::pin(upstream(request)))
        .scope(ReadScope::Meter("assetId")),
];

async fn peers(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let page = Page::from_params(&request.params)?;
    require_asset(&request.ledger(), &asset)?;

    Ok(ApiResponse::streamed(MAX_INLINE_SORT, move |out| {
        let (downstream, rules, readable) = {
            let ledger = request.ledger();
            let readable = request.reader.readable(&ledger, Part::Values);
            (
                ledger.list_downstream(&asset),
                PresentRules::of(&ledger),
                readable,
            )
        };

        let downstream = threads::block_in_place_if(downstream.len() > MAX_INLINE_SORT, || {
            let leads_here = |rule: &Rule| [&rule.from, &rule.to].contains(&&Some(asset.clone()));
            let present = downstream.only(|record| {
                let below: &Asset = record.as_ref();
                leads_here(rules.rule(below)) && readable.has(&below.id)
            });
            present.by_id()
        });

        out.list(page, downstream.len(), move |out, place| {
            let below = downstream.at(place).as_ref();
            out.item(&wire::asset(below, rules.rule(below)));
        })
    }))
}

async fn upstream(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let id = request.params.required("assetId", parse::asset)?;
    let energy = request
        .params
        .optional("energy", rounded(-MAX_FIGURE, MAX_FIGURE))?
        .unwrap_or(-1);
    let epoch = request.params.terms_of()?;
    require_asset(&request.ledger(), &id)?;

    let epoch = epoch.unwrap_or_else(|| request.ledger().epoch_now());
    let [for_deficit, for_surplus] = request.ledger_at(epoch).await?.upstreams_in(&id, epoch);
    Ok(ApiResponse::json(if energy < 0 {
        for_deficit
    } else {
        for_surplus
    }))
}
