//! Assets: `asset.upsert`, `.get`, `.find`, `.query`.

use std::collections::BTreeMap;

use ledger::model::asset::{Asset, AssetId};
use ledger::model::balancing_rule::Rule;
use ledger::{Action, Ledger};
use regex::{Regex, RegexBuilder};
use serde_json::Value;

use super::answer::Answer;
use super::call::{Call, known};
use super::error::Fault;
use super::filter::Filter;
use super::json::Json;
use super::paging::{OFFSET, Page};
use super::params::{self, Params};
use super::route::{Access, Body, EPOCH, Methods, Route, VALID_FROM, nearest, optional, required, schema};
use super::{outcome, wire};

/// Assets in one answer.
const LIMIT: usize = 10_000;
/// To go through more takes longer than others should wait.
const MANY: usize = 1_000;
const LIMIT_ABOUT: &str = "at most so many, in id order; 1000 if not given, at most 10000";

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "asset.upsert",
        methods: Methods::Any,
        access: Access::Write,
        body: Body::OpenFields,
        about: "Makes an asset, or changes one. A rule given replaces the rule, a rule not given leaves it; any other \
                field is kept as metadata (4 KiB in all) and merged.",
        params: &[
            required("assetId", schema::ID, "the asset"),
            optional(
                "type",
                schema::TEXT,
                "what it is, as EAF's clients say it: `balance`, `meter`, …",
            ),
            optional(
                "balancerule",
                r#"{"type":"object","properties":{"from":{"type":"string"},"to":{"type":"string"},"updated":{"description":"EAF's; not kept"}},"additionalProperties":false}"#,
                "whom it draws a deficit from, and whom it delivers a surplus to",
            ),
            VALID_FROM,
        ],
        answer: r##"{"$ref":"#/components/schemas/Written"}"##,
        refusals: &[
            "rule_cycle",
            "root_has_no_rule",
            "metadata_too_large",
            "rules_too_old",
        ],
        handler: |call| Box::pin(upsert(call)),
    },
    Route {
        name: "asset.get",
        methods: Methods::Any,
        access: Access::Read,
        body: Body::Fields,
        about: "An asset with its rule and its other fields.",
        params: &[
            required("assetId", schema::ID, "the asset"),
            optional("type", schema::TEXT, "only if it is of this type"),
            EPOCH,
        ],
        answer: r##"{"$ref":"#/components/schemas/Asset"}"##,
        refusals: &[],
        handler: |call| Box::pin(get(call)),
    },
    Route {
        name: "asset.find",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "The assets whose id is `q`, or matches it as a regular expression, and that have the type.",
        params: &[
            optional(
                "q",
                schema::STRING,
                "an exact id, or a regular expression (linear-time syntax: no look-around)",
            ),
            optional("type", schema::TEXT, "only of this type"),
            optional("limit", schema::LIMIT, LIMIT_ABOUT),
            OFFSET,
        ],
        answer: r##"{"type":"array","items":{"$ref":"#/components/schemas/Asset"}}"##,
        refusals: &[],
        handler: |call| Box::pin(find(call)),
    },
    Route {
        name: "asset.query",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "The assets that match a Mongo query, a subset of which is taken: equality, `$or`, `$and`, `$in`, `$ne`, \
                `$exists`, `$regex`, dotted paths.",
        params: &[
            required(
                "q",
                r#"{"type":"object"}"#,
                "the query, e.g. `q[$or][0][balancerule.to]=g`",
            ),
            optional("limit", schema::LIMIT, LIMIT_ABOUT),
            OFFSET,
        ],
        answer: r##"{"type":"array","items":{"$ref":"#/components/schemas/Asset"}}"##,
        refusals: &[],
        handler: |call| Box::pin(query(call)),
    },
];

async fn upsert(call: Call) -> Result<Answer, Fault> {
    let params = &call.params;
    let mut metadata = BTreeMap::new();
    for (name, value) in params.others() {
        // Kept as a note it would do nothing, and nobody would know.
        if nearest(name, ["balancerule", "valid_from"].into_iter(), 2).is_some() {
            return Err(Fault::Unknown {
                field: name.clone(),
                known: vec!["assetId", "type", "balancerule", "valid_from"],
            });
        }
        let text = value.to_string();
        // It is given back as JSON, so what no JSON reader takes (1e999) isn't let in.
        if serde_json::from_str::<Value>(&text).is_err() {
            let (field, got) = (name.clone(), value.shown());
            return Err(Fault::Invalid {
                field,
                got,
                expected: "JSON whose numbers fit into a double".to_owned(),
            });
        }
        metadata.insert(name.clone(), text);
    }
    let asset = params.required("assetId", params::asset)?;
    let kind = params.optional("type", params::text)?;
    let rule = params.optional("balancerule", params::rule)?;
    let action = match params.valid_from()? {
        None => Action::UpsertAsset {
            asset,
            kind,
            rule,
            metadata,
        },
        Some(valid_from) => Action::UpsertAssetFrom {
            asset,
            kind,
            rule,
            metadata,
            valid_from,
        },
    };
    let receipt = call.submit(action).await?;
    outcome::answer(&call, receipt).await
}

async fn get(call: Call) -> Result<Answer, Fault> {
    let id: AssetId = call.params.required("assetId", params::asset)?;
    let kind = call.params.optional("type", params::text)?;
    let epoch = call.params.terms_of()?;
    let ledger = call.ledger();
    known(&ledger, &id)?;
    let rule = ledger.rule_in(&id, epoch.unwrap_or_else(|| ledger.epoch_now()));
    match ledger
        .asset(&id)
        .filter(|asset| kind.is_none() || asset.kind == kind)
    {
        Some(asset) => Ok(wire::asset(asset, &rule).into()),
        None => Err(Fault::NotFound {
            code: "unknown_asset",
            message: format!("asset `{id}` is of another type"),
            field: "type",
        }),
    }
}

async fn find(call: Call) -> Result<Answer, Fault> {
    let params = &call.params;
    let sought = sought(params)?;
    let kind = params.optional("type", params::text)?;
    let page = Page::within(params, 1000, LIMIT)?;
    let is_of_kind = move |asset: &Asset| kind.is_none() || asset.kind == kind;
    // Who knows the id gets that asset, however many there are.
    if let Some(id) = sought
        .as_ref()
        .and_then(|(q, _)| AssetId::try_from(q.as_str()).ok())
    {
        let ledger = call.ledger();
        if let Some(asset) = ledger.asset(&id) {
            let rule = ledger.rule_in(&id, ledger.epoch_now());
            let found = is_of_kind(asset).then(|| wire::asset(asset, &rule));
            return Ok(Value::from_iter(found).into());
        }
    }
    Ok(list(call, page, move |asset, _| {
        is_of_kind(asset)
            && sought
                .as_ref()
                .is_none_or(|(_, pattern)| pattern.is_match(asset.id.as_str()))
    }))
}

/// The answer with those assets that are meant, as they all are at one moment, each with its present rule.
fn list(call: Call, page: Page, is_meant: impl Fn(&Asset, &Rule) -> bool + Send + 'static) -> Answer {
    Answer::written(LIMIT, move |out| {
        let (assets, rules) = {
            let ledger = call.ledger();
            (ledger.list_assets(), PresentRules::of(&ledger))
        };
        let found = raft::aside_if(assets.len() > MANY, || {
            assets.only(|asset| is_meant(asset.as_ref(), rules.rule(asset.as_ref())))
        });
        out.list(page, found.len(), move |out, place| {
            let asset = found.at(place).as_ref();
            out.item(&wire::asset(asset, rules.rule(asset)));
        })
    })
}

/// The rules that assets have at present.
pub(crate) struct PresentRules(BTreeMap<AssetId, Rule>);

impl PresentRules {
    pub(crate) fn of(ledger: &Ledger) -> PresentRules {
        PresentRules(ledger.other_rules_in(ledger.epoch_now()))
    }

    pub(crate) fn rule<'a>(&'a self, asset: &'a Asset) -> &'a Rule {
        self.0.get(&asset.id).unwrap_or(&asset.rule)
    }
}

/// What `q` asks for, if it does: a name, and the same as a pattern of names.
pub(crate) fn sought(params: &Params) -> Result<Option<(String, Regex)>, Fault> {
    let q = params.optional("q", params::string)?.filter(|q| !q.is_empty());
    q.map(|q| match pattern(&q) {
        Ok(pattern) => Ok((q, pattern)),
        Err(what) => Err(params.invalid("q", what)),
    })
    .transpose()
}

/// A regular expression that can't cost more than its text is long.
pub(crate) fn pattern(text: &str) -> Result<Regex, String> {
    const WHAT: &str = "an exact id, or a regular expression of at most 256 characters";
    if text.chars().count() > 256 {
        return Err(WHAT.to_owned());
    }
    RegexBuilder::new(text)
        .size_limit(1 << 20)
        .build()
        .map_err(|error| {
            // The last line says what is wrong; those before draw it.
            let error = error.to_string();
            format!("{WHAT}: {}", error.lines().last().unwrap_or_default())
        })
}

async fn query(call: Call) -> Result<Answer, Fault> {
    let page = Page::within(&call.params, 1000, LIMIT)?;
    let filter = call.params.required("q", |json: &Json| {
        Filter::parse(json).map_err(params::Wrong::Expected)
    })?;
    Ok(list(call, page, move |asset, rule| {
        filter.matches(&wire::asset(asset, rule))
    }))
}
