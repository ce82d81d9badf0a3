//! Who balances whom: `balancing.peers`, `.getUpstream`.

use ledger::base::units::MAX_FIGURE;
use ledger::model::balancing_rule::Rule;
use serde_json::json;

use crate::api::answer::Answer;
use crate::api::asset::PresentRules;
use crate::api::call::{Call, known};
use crate::api::error::Fault;
use crate::api::paging::{LIMIT, OFFSET, Page};
use crate::api::params::{self, rounded};
use crate::api::route::{Access, Body, EPOCH, Methods, Route, optional, required, schema};
use crate::api::wire;

/// To put more in order takes longer than others should wait.
const MANY: usize = 1_000;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "balancing.peers",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "The assets whose rule names this one: its direct downstream.",
        params: &[required("assetId", schema::ID, "the asset"), OFFSET, LIMIT],
        answer: r##"{"type":"array","items":{"$ref":"#/components/schemas/Asset"}}"##,
        refusals: &[],
        handler: |call| Box::pin(peers(call)),
    },
    Route {
        name: "balancing.getUpstream",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "The upstream of an asset: whom it draws a deficit from, or whom it delivers a surplus to.",
        params: &[
            required("assetId", schema::ID, "the asset"),
            optional(
                "energy",
                schema::SIGNED,
                "negative: a deficit, as if not given; else a surplus",
            ),
            EPOCH,
        ],
        answer: r#"{"type":"string"}"#,
        refusals: &[],
        handler: |call| Box::pin(upstream(call)),
    },
];

async fn peers(call: Call) -> Result<Answer, Fault> {
    let asset = call.params.required("assetId", params::asset)?;
    let page = Page::asked(&call.params)?;
    known(&call.ledger(), &asset)?;
    Ok(Answer::written(MANY, move |out| {
        let (downstream, rules) = {
            let ledger = call.ledger();
            (ledger.list_downstream(&asset), PresentRules::of(&ledger))
        };
        let downstream = raft::aside_if(downstream.len() > MANY, || {
            let named = |rule: &Rule| [&rule.from, &rule.to].contains(&&Some(asset.clone()));
            let present = downstream.only(|below| named(rules.rule(below.as_ref())));
            present.by_id()
        });
        out.list(page, downstream.len(), move |out, place| {
            let below = downstream.at(place).as_ref();
            out.item(&wire::asset(below, rules.rule(below)));
        })
    }))
}

async fn upstream(call: Call) -> Result<Answer, Fault> {
    let id = call.params.required("assetId", params::asset)?;
    let energy = call
        .params
        .optional("energy", rounded(-MAX_FIGURE, MAX_FIGURE))?
        .unwrap_or(-1);
    let epoch = call.params.terms_of()?;
    known(&call.ledger(), &id)?;
    let epoch = epoch.unwrap_or_else(|| call.ledger().epoch_now());
    let [from, to] = call.ledger_at(epoch).await?.upstreams_in(&id, epoch);
    Ok(json!(if energy < 0 { from } else { to }).into())
}
