//! The cluster itself: `cluster.status`, `.blocks`, `.genesis`, `.order`, `.adoptRules`.

pub(super) mod links;
pub(super) mod nodes;
pub(super) mod progress;
pub(super) mod status;

use ledger::Refusal;
use ledger::base::units::MAX_FIGURE;
use protocol::actions::cluster::adopt_rules;
use protocol::request;
use protocol::response::Hex;
use protocol::response::node::cluster::{Genesis, GenesisNode, Obeyed};
use protocol::response::node::keys::{KeyId, Keys, VoterKey};
use serde_json::json;

use self::status::node_status;
use crate::api::http::parse::{flag, string, whole};
use crate::api::http::spec::{Methods, ReadScope};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::wire::{self, outcome};
use crate::backend::RequestError;
use crate::runtime::admin_command::{self, AdminCommand, AdminOutcome};
use crate::runtime::status::BlockSummary;

/// The maximum number of blocks per response.
const MAX_BLOCKS: usize = 1000;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::cluster::Status>(|request| Box::pin(status(request))).scope(ReadScope::Public),
    Route::new::<request::cluster::Blocks>(|request| Box::pin(blocks(request))).scope(ReadScope::KnownKey),
    Route::new::<request::cluster::Genesis>(|request| Box::pin(genesis(request))).scope(ReadScope::Public),
    Route::new::<request::cluster::Voters>(|request| Box::pin(voters(request)))
        .scope(ReadScope::Public)
        .refusals(&["unknown_block"]),
    Route::new::<request::cluster::Order>(|request| Box::pin(order(request)))
        .methods(Methods::Post)
        .scope(ReadScope::Public)
        .refusals(&[
            "unknown_signer",
            "not_admin",
            "bad_signature",
            "expired",
            "not_after_too_far",
            "order_repeated",
            "not_leader",
            "impossible",
            "no_leader",
            "stopping",
            "outcome_unknown",
        ]),
    Route::new::<request::cluster::AdoptRules>(|request| Box::pin(outcome::write(request, adopt_rules)))
        .refusals(&["rules_go_forward", "rules_unknown_to", "not_admin"]),
];

async fn status(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    Ok(ApiResponse::json(node_status(&*request.backend)))
}

async fn blocks(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let from = request.params.optional("from", whole(0, MAX_FIGURE))?;
    let from = from.map_or(0, i64::unsigned_abs);
    let page = Page::within(&request.params, 100, MAX_BLOCKS)?;
    let wants_newest = request.params.optional("newest", flag)?.unwrap_or(false);

    Ok(ApiResponse::streamed(MAX_BLOCKS, move |out| {
        let (offset, limit) = page.offset_and_limit();
        // Fetch one extra block to find out whether there is a next page.
        let fetched = offset.saturating_add(limit + 1);
        let (blocks, len) = {
            let ledger = request.ledger();
            let blocks = if wants_newest {
                ledger.newest_blocks(from, fetched)
            } else {
                ledger.blocks(from, fetched).collect()
            };
            let len = blocks.len();
            let mut visible = page.of(len);
            if wants_newest {
                // The pages count back from the newest block, but each lists its oldest block first.
                visible = len - visible.end..len - visible.start;
            }

            let render = |block| json!(wire::block(&BlockSummary::of(block)));
            (Vec::from_iter(blocks[visible].iter().copied().map(render)), len)
        };
        out.list(page, len, move |out, place| out.item(&blocks[place - offset]))
    }))
}

async fn voters(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let index = request.params.optional("block", whole(0, MAX_FIGURE))?;
    let ledger = request.ledger();
    let voters = match index.map(i64::unsigned_abs) {
        None => ledger.voters(),
        Some(index) => match ledger.block(index) {
            Some(block) => &block.voters,
            None => return Err(Refusal::UnknownBlock { index }.into()),
        },
    };

    // During a membership change, either voter set verifies the block. Return the new one, which also
    // verifies later blocks.
    let newest = voters.0.last().into_iter().flatten();
    let keys = newest.filter_map(|voter| {
        Some(VoterKey {
            jwk: (&voter.key?).into(),
            r#use: "sig".to_owned(),
            node: voter.node,
        })
    });
    Ok(ApiResponse::json(Keys { keys: keys.collect() }))
}

async fn genesis(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let ledger = request.ledger();
    // The genesis is missing until the first leader has committed it.
    let genesis = ledger.genesis().ok_or(RequestError::NoLeader)?;
    let nodes = genesis.nodes.iter().map(|(id, key)| (*id, KeyId::from(key)));
    Ok(ApiResponse::json(Genesis {
        format: "gridseal-genesis-v1".to_owned(),
        cluster: Hex(genesis.cluster()),
        salt: hex::encode(genesis.salt),
        created: genesis.created.get(),
        epoch_ms: genesis.epoch_ms,
        development: genesis.development,
        nodes: nodes
            .map(|(id, KeyId { x, kid })| GenesisNode { id, x, kid })
            .collect(),
        admins: genesis.admins.iter().map(KeyId::from).collect(),
        gateways: genesis.gateways.iter().map(KeyId::from).collect(),
    }))
}

/// Verifies an order to this node. An admin signs it, but the node's own key may order a repair.
fn read_order(request: &ApiRequest, token: &str) -> Result<AdminCommand, ApiError> {
    let ledger = request.ledger();
    let node = request.backend.status().node;
    // The admins' keys are unknown until the genesis is applied.
    let genesis = ledger.genesis().ok_or(RequestError::NoLeader)?;
    let admins = Vec::from_iter(ledger.access().admins().iter().copied());
    let gateways = Vec::from_iter(ledger.access().gateways().iter().copied());
    let own_key = request.backend.node_key();

    let order = match admin_command::read_repair(token, node, genesis, own_key, ledger.now()) {
        Some(repair) => repair?,
        None => admin_command::read_from(token, node, genesis, [&admins, &gateways], ledger.now())?,
    };
    order.ok_or_else(|| {
        let expected = format!("a compact JWS with an order to node {node} of this cluster");
        ApiError::invalid_bytes("order", token.as_bytes(), expected)
    })
}

async fn order(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let token = request.params.required("order", string)?;
    let order = read_order(&request, &token)?;

    let (leader, snapshot) = match request.backend.obey(order).await? {
        AdminOutcome::Leads(leader) => (Some(leader), None),
        AdminOutcome::Snapshot(index) => (None, Some(index)),
        AdminOutcome::Intact => (None, None),
    };
    Ok(ApiResponse::json(Obeyed { leader, snapshot }))
}
