//! Assets: `asset.upsert`, `.get`, `.find`, `.query`.

use std::collections::BTreeMap;

use ledger::model::asset::{Asset, AssetId};
use ledger::model::balancing_rule::Rule;
use ledger::{Action, AssetUpsert, Ledger};
use protocol::response::books;
use protocol::response::books::write::{AcceptedItems, Written};
use regex::Regex;
use serde_json::Value;

use super::asset_filter::Filter;
use crate::api::http::paging::OFFSET;
use crate::api::http::params::Params;
use crate::api::http::request::require_asset;
use crate::api::http::spec::{
    ASSET, Body, EPOCH, Methods, Param, ReadScope, VALID_FROM, limit_param, optional, required, schema,
};
use crate::api::http::suggest::nearest;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Json, Page, Route, parse};
use crate::api::reader::Part;
use crate::api::routes::asset_filter::pattern;
use crate::api::wire::{self, outcome};

/// The maximum number of assets per response.
const LIMIT: usize = 10_000;
/// The number of assets above which a scan would block other requests for too long.
const MANY: usize = 1_000;
const LIMIT_ABOUT: &str = "maximum number of assets, in id order; default 1000, at most 10000";

const UPSERT: &[Param] = &[
    ASSET,
    optional("type", schema::TEXT, "EAF's type, e.g. `balance`, `meter`"),
    optional(
        "balancerule",
        r#"{"type":"object","properties":{"from":{"type":"string"},"to":{"type":"string"},"updated":{"description":"EAF's; ignored"}},"additionalProperties":false}"#,
        "the assets that it draws a deficit from and delivers a surplus to",
    ),
    VALID_FROM,
];

const UPSERT_REFUSALS: &[&str] = &[
    "rule_cycle",
    "root_has_no_rule",
    "metadata_too_large",
    "rules_too_old",
];

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "asset.upsert",
        methods: Methods::Any,
        body: Body::OpenFields,
        about: "Creates or updates an asset. Its rule is replaced only if one is given. Any other field is stored as metadata (4 KiB in all) and merged.",
        params: UPSERT,
        response: schema::of::<Written>,
        refusals: UPSERT_REFUSALS,
        to_action: Some(upsert),
        handler: |request| Box::pin(outcome::write(request, upsert)),
        ..Route::WRITE
    },
    Route {
        name: "asset.upsertMany",
        body: Body::OpenItems,
        about: "Creates or updates assets in the order given, all or none. Each item is as for asset.upsert.",
        params: UPSERT,
        response: schema::of::<AcceptedItems>,
        refusals: UPSERT_REFUSALS,
        to_action: Some(upsert_many),
        handler: |request| Box::pin(outcome::write(request, upsert_many)),
        ..Route::WRITE
    },
    Route {
        name: "asset.get",
        scope: ReadScope::Meter("assetId"),
        methods: Methods::Any,
        about: "An asset with its rule and its other fields.",
        params: &[
            ASSET,
            optional("type", schema::TEXT, "only if it is of this type"),
            EPOCH,
        ],
        response: schema::of::<books::asset::Asset>,
        handler: |request| Box::pin(get(request)),
        ..Route::READ
    },
    Route {
        name: "asset.find",
        scope: ReadScope::Filtered,
        about: "The assets whose id is `q`, or matches it as a regular expression, and that have the type.",
        params: &[
            optional(
                "q",
                schema::STRING,
                "an exact id, or a regular expression (linear-time syntax: no look-around)",
            ),
            optional("type", schema::TEXT, "only of this type"),
            limit_param(LIMIT_ABOUT),
            OFFSET,
        ],
        response: schema::of::<Vec<books::asset::Asset>>,
        handler: |request| Box::pin(find(request)),
        ..Route::READ
    },
    Route {
        name: "asset.query",
        scope: ReadScope::Filtered,
        about: "The assets that match a Mongo query, in this subset: equality, `$or`, `$and`, `$in`, `$ne`, \
                `$exists`, `$regex`, dotted paths.",
        params: &[
            required(
                "q",
                r#"{"type":"object"}"#,
                "the query, e.g. `q[$or][0][balancerule.to]=g`",
            ),
            limit_param(LIMIT_ABOUT),
            OFFSET,
        ],
        response: schema::of::<Vec<books::asset::Asset>>,
        handler: |request| Box::pin(query(request)),
        ..Route::READ
    },
];

fn upsert(input: &Input) -> Result<Action, ApiError> {
    Ok(read_upsert(&input.params)?.into())
}

fn upsert_many(input: &Input) -> Result<Action, ApiError> {
    let assets = input.items("assets", |_, params| read_upsert(params))?;
    Ok(Action::UpsertAssets { assets })
}

fn read_upsert(params: &Params) -> Result<AssetUpsert, ApiError> {
    let mut metadata = BTreeMap::new();
    for (name, value) in params.others() {
        // A misspelled parameter would silently become metadata.
        if nearest(name, ["balancerule", "valid_from"].into_iter(), 2).is_some() {
            return Err(ApiError::Unknown {
                field: params.name(name),
                known: vec!["assetId", "type", "balancerule", "valid_from"],
            });
        }
        let text = value.to_string();
        // Metadata is returned in responses, so reject numbers that JSON parsers can't represent, such as 1e999.
        if serde_json::from_str::<Value>(&text).is_err() {
            let (field, got) = (params.name(name), value.excerpt());
            return Err(ApiError::invalid(
                field,
                got,
                "JSON whose numbers fit into a double",
            ));
        }
        metadata.insert(name.clone(), text);
    }
    Ok(AssetUpsert {
        asset: params.required("assetId", parse::asset)?,
        kind: params.optional("type", parse::text)?,
        rule: params.optional("balancerule", parse::rule)?,
        metadata,
        valid_from: params.valid_from()?,
    })
}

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
    let search_pattern = search_pattern(params)?;
    let kind = params.optional("type", parse::text)?;
    let page = Page::within(params, 1000, LIMIT)?;
    let is_of_kind = move |asset: &Asset| kind.is_none() || asset.kind == kind;
    // If `q` is an exact id, return only that asset, without a scan.
    if let Some((q, _)) = &search_pattern
        && let Ok(id) = AssetId::try_from(q.as_str())
    {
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
        is_of_kind(asset)
            && search_pattern
                .as_ref()
                .is_none_or(|(_, pattern)| pattern.is_match(asset.id.as_str()))
    }))
}

/// Streams the matching assets that the reader may see from one snapshot, each with its current rule.
fn list(
    request: ApiRequest,
    page: Page,
    is_match: impl Fn(&Asset, &Rule) -> bool + Send + 'static,
) -> ApiResponse {
    ApiResponse::streamed(LIMIT, move |out| {
        let (assets, rules, readable) = {
            let ledger = request.ledger();
            let readable = request.reader.readable(&ledger, Part::Values);
            (ledger.list_assets(), PresentRules::of(&ledger), readable)
        };
        let found = raft::block_in_place_if(assets.len() > MANY, || {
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

/// The assets' current rules.
pub(crate) struct PresentRules(BTreeMap<AssetId, Rule>);

impl PresentRules {
    pub(crate) fn of(ledger: &Ledger) -> PresentRules {
        PresentRules(ledger.other_rules_in(ledger.epoch_now()))
    }

    pub(crate) fn rule<'a>(&'a self, asset: &'a Asset) -> &'a Rule {
        self.0.get(&asset.id).unwrap_or(&asset.rule)
    }
}

/// The parameter `q`, as an exact id and as a regular expression.
pub(crate) fn search_pattern(params: &Params) -> Result<Option<(String, Regex)>, ApiError> {
    let q = params.optional("q", parse::string)?.filter(|q| !q.is_empty());
    q.map(|q| match pattern(&q) {
        Ok(pattern) => Ok((q, pattern)),
        Err(what) => Err(params.invalid("q", what)),
    })
    .transpose()
}

async fn query(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let page = Page::within(&request.params, 1000, LIMIT)?;
    let filter = request.params.required("q", |json: &Json| {
        Filter::parse(json).map_err(parse::ParseError::Expected)
    })?;
    Ok(list(request, page, move |asset, rule| {
        filter.matches(&wire::asset(asset, rule))
    }))
}
