//! Assets: `asset.upsert`, `.get`, `.find`, `.query`.

use std::collections::BTreeMap;

use ledger::Ledger;
use ledger::model::asset::{Asset, AssetId};
use ledger::model::balancing_rule::Rule;
use protocol::actions::asset::{upsert, upsert_many};
use protocol::request;
use regex::Regex;
use serde_json::Value;

use super::asset_filter::Filter;
use crate::api::http::params::Params;
use crate::api::http::request::require_asset;
use crate::api::http::spec::{Methods, ReadScope};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Json, Page, Route, parse};
use crate::api::reader::Part;
use crate::api::routes::asset_filter::pattern;
use crate::api::wire::{self, outcome};

/// The maximum number of assets per response.
const MAX_PAGE: usize = 10_000;
/// The number of assets above which a scan would block other requests for too long.
const MAX_INLINE_SCAN: usize = 1_000;

const UPSERT_REFUSALS: &[&str] = &[
    "rule_cycle",
    "root_has_no_rule",
    "metadata_too_large",
    "rules_too_old",
];

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::asset::Upsert>(|request| Box::pin(outcome::write(request, upsert)))
        .methods(Methods::Any)
        .refusals(UPSERT_REFUSALS),
    Route::new::<request::asset::UpsertMany>(|request| Box::pin(outcome::write(request, upsert_many)))
        .refusals(UPSERT_REFUSALS),
    Route::new::<request::asset::Get>(|request| Box::pin(get(request)))
        .methods(Methods::Any)
        .scope(ReadScope::Meter("assetId")),
    Route::new::<request::asset::Find>(|request| Box::pin(find(request))).scope(ReadScope::Filtered),
    Route::new::<request::asset::Query>(|request| Box::pin(query(request))).scope(ReadScope::Filtered),
];

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let id: AssetId = request.params.required("assetId", parse::asset)?;
    let kind = request.params.optional("type", parse::text)?;
    let epoch = request.params.terms_of()?;

    let ledger = request.ledger();
    require_asset(&ledger, &id)?;
    let rule = ledger.rule_in(&id, epoch.unwrap_or_else(|| ledger.epoch_now()));
    let is_of_kind = |asset: &&Asset| kind.is_none() || asset.kind == kind;
    match ledger.asset(&id).filter(is_of_kind) {
        Some(asset) => Ok(wire::asset(asset, &rule).into()),
        None => Err(ApiError::NotFound {
            code: "unknown_asset",
            message: format!("asset `{id}` is of another type"),
            field: "type",
        }),
    }
}

async fn find(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let params = &request.params;
    let search = Search::of(params)?;
    let kind = params.optional("type", parse::text)?;
    let page = Page::within(params, 1000, MAX_PAGE)?;
    let is_of_kind = move |asset: &Asset| kind.is_none() || asset.kind == kind;

    // If `q` is an exact id, return only that asset, without a scan.
    if let Some(id) = search.as_ref().and_then(Search::exact_id) {
        let ledger = request.ledger();
        if request.reader.reads(&ledger, Part::Values, &id)
            && let Some(asset) = ledger.asset(&id)
        {
            let rule = ledger.rule_in(&id, ledger.epoch_now());
            let found = is_of_kind(asset).then(|| wire::asset(asset, &rule));
            return Ok(Value::from_iter(found).into());
        }
    }

    Ok(list(request, page, move |asset, _| {
        is_of_kind(asset) && search.as_ref().is_none_or(|search| search.matches(&asset.id))
    }))
}

/// Streams the matching assets that the reader may see from one snapshot, each with its current rule.
fn list(
    request: ApiRequest,
    page: Page,
    is_match: impl Fn(&Asset, &Rule) -> bool + Send + 'static,
) -> ApiResponse {
    ApiResponse::streamed(MAX_PAGE, move |out| {
        let (assets, rules, readable) = {
            let ledger = request.ledger();
            let readable = request.reader.readable(&ledger, Part::Values);
            (ledger.list_assets(), PresentRules::of(&ledger), readable)
        };

        let found = threads::block_in_place_if(assets.len() > MAX_INLINE_SCAN, || {
            assets.only(|record| {
                let asset: &Asset = record.as_ref();
                readable.has(&asset.id) && is_match(asset, rules.rule(asset))
            })
        });

        out.list(page, found.len(), move |out, place| {
            let asset = found.at(place).as_ref();
            out.item(&wire::asset(asset, rules.rule(asset)));
        })
    })
}

/// The assets' rules in the current epoch. It holds only those that differ from the rule in the asset's
/// record.
pub(crate) struct PresentRules(BTreeMap<AssetId, Rule>);

impl PresentRules {
    pub(crate) fn of(ledger: &Ledger) -> PresentRules {
        PresentRules(ledger.other_rules_in(ledger.epoch_now()))
    }

    pub(crate) fn rule<'a>(&'a self, asset: &'a Asset) -> &'a Rule {
        self.0.get(&asset.id).unwrap_or(&asset.rule)
    }
}

/// The parameter `q`, which is an exact id or a regular expression.
pub(crate) struct Search {
    pub(crate) text: String,
    regex: Regex,
}

impl Search {
    /// `None` if `q` is absent or empty.
    pub(crate) fn of(params: &Params) -> Result<Option<Search>, ApiError> {
        let Some(text) = params
            .optional("q", parse::string)?
            .filter(|text| !text.is_empty())
        else {
            return Ok(None);
        };
        let regex = pattern(&text).map_err(|expected| params.invalid("q", expected))?;
        Ok(Some(Search { text, regex }))
    }

    /// The text as an id, if it is a valid one.
    pub(crate) fn exact_id(&self) -> Option<AssetId> {
        AssetId::try_from(self.text.as_str()).ok()
    }

    /// Whether the regular expression matches some part of the id.
    pub(crate) fn matches(&self, id: &AssetId) -> bool {
        self.regex.is_match(id.as_str())
    }
}

async fn query(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let page = Page::within(&request.params, 1000, MAX_PAGE)?;
    let filter = request.params.required("q", |json: &Json| {
        Filter::parse(json).map_err(parse::ParseError::Expected)
    })?;
    Ok(list(request, page, move |asset, rule| {
        filter.matches(&wire::asset(asset, rule))
    }))
}
