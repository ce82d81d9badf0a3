//! The cluster itself: `cluster.status`, `.blocks`, `.genesis`, `.order`, `.adoptRules`.

use ledger::base::units::MAX_FIGURE;
use ledger::crypto::jws::{base64url, thumbprint};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Genesis, PublicKey, Refusal};
use serde_json::{Value, json};

use crate::api::http::paging::OFFSET;
use crate::api::http::parse::{flag, string, whole};
use crate::api::http::spec::{Access, Body, Methods, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::routes::health;
use crate::api::wire;
use crate::api::wire::outcome;
use crate::backend::{Backend, RequestError};
use crate::keys::jwks;
use crate::runtime::admin_command;
use crate::runtime::admin_command::AdminOutcome;
use crate::runtime::status::BlockSummary;

/// Blocks in one answer.
const BLOCKS: usize = 1000;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "cluster.status",
        methods: Methods::GetPost,
        access: Access::Local,
        body: Body::Fields,
        about: "Where this node stands. `state` is the ledger's running digest at `applied`; `missing` says what keeps the node from being \
                ready. Without a `majority` there is no leader, and only reads with `consistency=local` are answered. `rules` says which \
                rules are in force, which are the newest that this node knows, and which voters haven't said that they know those. \
                `key` is the key that this node signs with; `members` has the registered keys and addresses, and why this node can't reach \
                a member; `changing` is true until a change of members is committed. In `time`, `lag_ms` is how far the ledger's time is behind what a majority's clocks have reached, and `skew_ms` \
                how far this node's clock is ahead of that.",
        params: &[],
        answer: r##"{"$ref":"#/components/schemas/Status"}"##,
        refusals: &[],
        handler: |request| Box::pin(status(request)),
    },
    Route {
        name: "cluster.blocks",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "The chain of seal blocks, from a log index on.",
        params: &[
            optional("from", schema::COUNT, "the first log index; 0 if not given"),
            optional(
                "limit",
                schema::LIMIT,
                "at most so many; 100 if not given, at most 1000",
            ),
            optional(
                "newest",
                schema::FLAG,
                "the last ones from there instead of the first; `offset` leaves out the newest of them",
            ),
            OFFSET,
        ],
        answer: r##"{"type":"array","items":{"$ref":"#/components/schemas/Block"}}"##,
        refusals: &[],
        handler: |request| Box::pin(blocks(request)),
    },
    Route {
        name: "cluster.genesis",
        methods: Methods::GetPost,
        access: Access::Local,
        body: Body::Fields,
        about: "The first entry of the log, as genesis.json has it. Trust it only if the cluster id is one you know.",
        params: &[],
        answer: r##"{"$ref":"#/components/schemas/Genesis"}"##,
        refusals: &[],
        handler: |request| Box::pin(genesis(request)),
    },
    Route {
        name: "cluster.voters",
        methods: Methods::GetPost,
        access: Access::Read,
        body: Body::Fields,
        about: "The public keys of the nodes that vote, as a JWK set: what whoever verifies certificates holds them against. He \
                must get it from someone he trusts.",
        params: &[optional(
            "block",
            schema::COUNT,
            "the log index of a block: who voted then; who votes now if not given",
        )],
        answer: r##"{"$ref":"#/components/schemas/Keys"}"##,
        refusals: &["unknown_block"],
        handler: |request| Box::pin(voters(request)),
    },
    Route {
        name: "cluster.order",
        methods: Methods::Post,
        access: Access::Local,
        body: Body::Fields,
        about: "An admin's order to this node: a compact JWS that says what to do. `transfer` hands leadership over, \
                `snapshot` takes a snapshot and drops the log it covers. It counts once, for a minute at most.",
        params: &[required(
            "order",
            schema::STRING,
            "the JWS, typ gridseal-order+jws",
        )],
        answer: r##"{"$ref":"#/components/schemas/Obeyed"}"##,
        refusals: &[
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
        ],
        handler: |request| Box::pin(order(request)),
    },
    Route {
        name: "cluster.adoptRules",
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Fields,
        about: "Has the cluster work by newer rules from here on, for every epoch without a seal. There is no way back. All voters must know \
                them. Admins only, but in a development cluster; `gridseal rules adopt` signs for an admin.",
        params: &[required("rules", schema::COUNT, "the number of the rules: 2")],
        answer: r##"{"$ref":"#/components/schemas/Rules"}"##,
        refusals: &["rules_go_forward", "rules_unknown_to", "not_admin"],
        handler: |request| Box::pin(adopt_rules(request)),
    },
];

/// Where the node stands, with the ledger's digest at the very index it is of.
pub(crate) fn status_json(backend: &dyn Backend) -> Value {
    let status = backend.status();
    let ledger = backend.glance();
    let (health, key) = (backend.health(), backend.node_key());
    let registry = &health.registry;
    let members = registry.keys.iter().map(|(node, key)| {
        json!({
            "node": node,
            "key": base64url(&key.0),
            "peer": registry.addresses.get(node),
            "unreachable": health.unreachable.get(node),
        })
    });
    let lineage = backend.lineage();
    json!({
        "cluster": ledger.cluster,
        "generation": { "number": lineage.number(), "id": lineage.id() },
        "notices": backend.notices(),
        "node": status.node,
        "leader": status.current_leader(),
        "majority": status.silent_for.is_none(),
        "term": status.term,
        "applied": ledger.applied,
        "committed": status.committed,
        "voters": status.voters,
        "learners": status.learners,
        "state": ledger.state,
        "alarms": status.alarms,
        "missing": health::missing(&status, &ledger, &health),
        "newest_block": ledger.newest.as_ref().map(wire::block),
        "rules": { "in_force": ledger.rules, "newest": NEWEST, "unknown_to": ledger.unaware },
        "removed": health.removed,
        "key": { "x": base64url(&key.0), "revoked": registry.revoked.contains(&key) },
        "members": Value::from_iter(members),
        "changing": health.changing,
        "former_members": registry.removed,
        "seal": { "auto": health.sealing.auto, "grace_epochs": health.sealing.grace_epochs },
        "time": { "lag_ms": health.lag_ms, "skew_ms": health.skew_ms, "jump_blocked_by": health.jump_blocked_by },
    })
}

async fn status(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    Ok(status_json(&*request.backend).into())
}

async fn blocks(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let from = request
        .params
        .optional("from", whole(0, MAX_FIGURE))?
        .unwrap_or(0);
    let page = Page::within(&request.params, 100, BLOCKS)?;
    let newest = request.params.optional("newest", flag)?.unwrap_or(false);
    Ok(ApiResponse::streamed(BLOCKS, move |out| {
        let (offset, limit) = page.offset_and_limit();
        // One more tells whether there are more.
        let reach = offset.saturating_add(limit + 1);
        let (blocks, len) = {
            let ledger = request.ledger();
            let blocks = match newest {
                true => ledger.newest_blocks(from.unsigned_abs(), reach),
                false => ledger.blocks(from.unsigned_abs(), reach).collect(),
            };
            let (len, visible) = (blocks.len(), page.of(blocks.len()));
            let visible = match newest {
                true => len - visible.end..len - visible.start,
                false => visible,
            };
            (
                blocks[visible]
                    .iter()
                    .copied()
                    .map(|block| wire::block(&BlockSummary::of(block)))
                    .collect::<Vec<_>>(),
                len,
            )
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
    // While the membership changes there are two lists, and either will do: the new one will do for longer.
    let newest = voters.0.last().into_iter().flatten();
    let keys = newest.filter_map(|voter| Some((voter.node, voter.key?)));
    Ok(jwks::set(keys).into())
}

async fn genesis(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    match request.ledger().genesis() {
        Some(genesis) => Ok(render(genesis).into()),
        // Before the first entry there is no cluster to speak of.
        None => Err(RequestError::NoLeader.into()),
    }
}

async fn order(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let token = request.params.required("order", string)?;
    let (node, read) = {
        let ledger = request.ledger();
        let node = request.backend.status().node;
        // Before the first entry nobody is known to be an admin.
        let genesis = ledger.genesis().ok_or(RequestError::NoLeader)?;
        (node, admin_command::read(&token, node, genesis, ledger.now())?)
    };
    let order = read.ok_or_else(|| ApiError::Invalid {
        field: "order".to_owned(),
        got: format!("{} bytes", token.len()),
        expected: format!("a compact JWS with an order to node {node} of this cluster"),
    })?;
    Ok(match request.backend.obey(order).await? {
        AdminOutcome::Leads(leader) => json!({ "leader": leader }),
        AdminOutcome::Snapshot(index) => json!({ "snapshot": index }),
    }
    .into())
}

async fn adopt_rules(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let rules = request.params.required("rules", whole(1, NEWEST.into()))?;
    let rules = u32::try_from(rules).unwrap_or(NEWEST);
    let receipt = request.submit(Action::AdoptRules { rules }).await?;
    outcome::response(&request, receipt).await
}

/// The form in which [`crate::keys::identity::read_genesis`] reads it back.
fn render(genesis: &Genesis) -> Value {
    let key = |key: &PublicKey| json!({ "x": base64url(&key.0), "kid": thumbprint(key) });
    let node =
        |(id, key): &(u64, PublicKey)| json!({ "id": id, "x": base64url(&key.0), "kid": thumbprint(key) });
    json!({
        "format": "gridseal-genesis-v1",
        "cluster": genesis.cluster(),
        "salt": hex::encode(genesis.salt),
        "created": genesis.created,
        "epoch_ms": genesis.epoch_ms,
        "development": genesis.development,
        "nodes": genesis.nodes.iter().map(node).collect::<Vec<_>>(),
        "admins": genesis.admins.iter().map(key).collect::<Vec<_>>(),
        "gateways": genesis.gateways.iter().map(key).collect::<Vec<_>>(),
    })
}
