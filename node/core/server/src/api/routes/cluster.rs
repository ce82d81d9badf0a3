//! The cluster itself: `cluster.status`, `.blocks`, `.genesis`, `.order`, `.adoptRules`.

use ledger::base::units::MAX_FIGURE;
use ledger::crypto::jws::base64url;
use ledger::state::rules_version::NEWEST;
use ledger::{Action, NodeId, Refusal};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};

use crate::api::http::paging::OFFSET;
use crate::api::http::parse::{flag, string, whole};
use crate::api::http::spec::{Methods, ReadScope, limit_param, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Page, Route};
use crate::api::routes::access::{Jwk, KeyId, key_id};
use crate::api::routes::health;
use crate::api::wire::{self, Hex, outcome};
use crate::backend::{Backend, RequestError};
use crate::keys::jwks;
use crate::runtime::admin_command::{self, AdminOutcome};
use crate::runtime::disk_watchdog::HUNG_AFTER;
use crate::runtime::host::HostStatus;
use crate::runtime::status::BlockSummary;

/// The maximum number of blocks per response.
const BLOCKS: usize = 1000;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "cluster.status",
        scope: ReadScope::Public,
        about: "This node's status. `state` is the ledger's running digest at `applied`; `missing` lists why the node is not ready. \
                Without a `majority` there is no leader, and only reads with `consistency=local` are served. `rules` has the version \
                in force, the newest that this node supports, and the voters that haven't announced support for it. `key` is this \
                node's signing key; `members` has the registered keys and addresses, and why this node can't reach a member; \
                `changing` is true until a membership change is committed. In `time`, `lag_ms` is how far the ledger's time is behind \
                the time that a majority's clocks have reached, and `skew_ms` how far this node's clock is ahead of that.",
        response: schema::of::<Status>,
        handler: |request| Box::pin(status(request)),
        ..Route::LOCAL
    },
    Route {
        name: "cluster.blocks",
        scope: ReadScope::KnownKey,
        about: "The chain of seal blocks, from a log index on.",
        params: &[
            optional("from", schema::COUNT, "the first log index; default 0"),
            limit_param("maximum number of items; default 100, at most 1000"),
            optional(
                "newest",
                schema::FLAG,
                "return the last blocks instead of the first; `offset` then skips the newest",
            ),
            OFFSET,
        ],
        response: schema::of::<Vec<wire::Block>>,
        handler: |request| Box::pin(blocks(request)),
        ..Route::READ
    },
    Route {
        name: "cluster.genesis",
        scope: ReadScope::Public,
        about: "The first entry of the log, as genesis.json has it. Trust it only if the cluster id is one you know.",
        response: schema::of::<Genesis>,
        handler: |request| Box::pin(genesis(request)),
        ..Route::LOCAL
    },
    Route {
        name: "cluster.voters",
        scope: ReadScope::Public,
        about: "The public keys of the voters as a JWK set, for verifying certificates. A verifier must get it from a trusted source.",
        params: &[optional(
            "block",
            schema::COUNT,
            "the log index of a block, to get its voters; the current voters by default",
        )],
        response: schema::of::<Keys>,
        refusals: &["unknown_block"],
        handler: |request| Box::pin(voters(request)),
        ..Route::READ
    },
    Route {
        name: "cluster.order",
        scope: ReadScope::Public,
        methods: Methods::Post,
        about: "An admin's order to this node: a compact JWS with a command. `transfer` hands leadership over, \
                `snapshot` takes a snapshot and drops the log it covers. It is valid once, for at most a minute.",
        params: &[required(
            "order",
            schema::STRING,
            "the JWS, typ gridseal-order+jws",
        )],
        response: schema::of::<Obeyed>,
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
        ..Route::LOCAL
    },
    Route {
        name: "cluster.adoptRules",
        about: "Switches the cluster to newer rules, for every epoch without a seal. This can't be undone. All voters must support \
                them. Admins only, except in a development cluster; `gridseal rules adopt` signs for an admin.",
        params: &[required("rules", schema::COUNT, "the rules version: 2 to 4")],
        response: schema::of::<outcome::Rules>,
        refusals: &["rules_go_forward", "rules_unknown_to", "not_admin"],
        to_action: Some(adopt_rules),
        handler: |request| Box::pin(outcome::write(request, adopt_rules)),
        ..Route::WRITE
    },
];

#[derive(Serialize, JsonSchema)]
pub(super) struct Status<'a> {
    cluster: Hex,
    generation: Generation,
    /// Warnings for the operator; the node keeps working.
    notices: Vec<String>,
    node: NodeId,
    leader: Option<NodeId>,
    majority: bool,
    term: u64,
    applied: u64,
    committed: u64,
    voters: &'a [NodeId],
    learners: &'a [NodeId],
    state: Hex,
    alarms: &'a [String],
    missing: Vec<String>,
    newest_block: Option<wire::Block>,
    rules: RulesStatus<'a>,
    removed: bool,
    key: KeyStatus,
    members: Vec<Member<'a>>,
    changing: bool,
    former_members: Vec<NodeId>,
    seal: SealSettings,
    time: TimeStatus<'a>,
    /// The number of elections that this node saw in the last ten minutes, including transfers of leadership.
    recent_elections: usize,
    timing: TimingSettings,
    /// Why new values are refused for lack of disk space or memory; null if they aren't.
    refusing_values: Option<String>,
    host: HostStatus,
    /// The age of the oldest unfinished sync or other disk operation, in milliseconds.
    disk_wait_ms: u64,
    /// Whether `disk_wait_ms` has reached five seconds. The node then refuses requests and gives up leadership.
    disk_hung: bool,
    /// The number of voter or admin sets that lack an endorsement; `cluster.unlinked` lists them.
    unendorsed: usize,
    actors: Actors,
    checkpoints: Checkpoints,
}

/// The certification of this node's snapshots.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct Checkpoints {
    /// Whether the rules in force require certified snapshots.
    required: bool,
    /// The log index of the newest certified one.
    certified: Option<u64>,
    /// The microseconds that the last checkpoint took to capture and hash; 0 before the first.
    digest_us: u64,
    /// Why a snapshot has been waiting for more than ten seconds. The log grows meanwhile.
    problem: Option<String>,
    /// The number of peers' snapshots and files refused since the process started. `notices` names the senders.
    refused: u64,
}

/// The work of this node's balancing actors since its process started.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct Actors {
    /// The number of seals that they recomputed and found equal to the ledger's.
    seals: u64,
    /// Likewise, of market clearings.
    clearings: u64,
    /// The number of applied log entries that they haven't finished.
    lag: u64,
    /// False once a result has differed from the ledger's. The node then has an alarm and signs nothing.
    matched: bool,
    /// The log index of that result.
    mismatch_at: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct TimingSettings {
    heartbeat_ms: u64,
    election_min_ms: u64,
    election_max_ms: u64,
}

/// The cluster's generation. Its number is 0 until the first disaster recovery.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct Generation {
    number: u32,
    id: Hex,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct RulesStatus<'a> {
    in_force: u32,
    newest: u32,
    unknown_to: &'a [NodeId],
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct KeyStatus {
    x: String,
    revoked: bool,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct Member<'a> {
    node: NodeId,
    key: String,
    peer: Option<&'a String>,
    unreachable: Option<&'a String>,
    /// The round-trip time from this node as of the member's last response, in milliseconds, rounded up.
    round_trip_ms: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct SealSettings {
    auto: bool,
    grace_epochs: u64,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct TimeStatus<'a> {
    lag_ms: Option<i64>,
    skew_ms: Option<i64>,
    jump_blocked_by: &'a [NodeId],
}

// Serialized by `jwks::set`.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
struct Keys {
    keys: Vec<VoterKey>,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(inline)]
struct VoterKey {
    #[serde(flatten)]
    jwk: Jwk,
    r#use: String,
    node: NodeId,
}

/// The result of an admin command: the new leader, or the last log index that the snapshot covers.
#[derive(Serialize, JsonSchema)]
struct Obeyed {
    #[serde(skip_serializing_if = "Option::is_none")]
    leader: Option<NodeId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("nullable" = true))]
    snapshot: Option<Option<u64>>,
}

// `keys::identity::read_genesis` reads this form back.
#[derive(Serialize, JsonSchema)]
struct Genesis {
    format: &'static str,
    cluster: Hex,
    salt: String,
    created: u64,
    epoch_ms: u64,
    development: bool,
    nodes: Vec<GenesisNode>,
    admins: Vec<KeyId>,
    gateways: Vec<KeyId>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct GenesisNode {
    id: NodeId,
    #[serde(flatten)]
    key: KeyId,
}

/// The node's [`Status`]; `state` is the ledger's digest at exactly the index `applied`.
pub(crate) fn status_json(backend: &dyn Backend) -> Value {
    let status = backend.status();
    let ledger = backend.glance();
    let (health, key) = (backend.health(), backend.node_key());
    let registry = &health.registry;
    let members = registry.keys.iter().map(|(node, key)| Member {
        node: *node,
        key: base64url(&key.0),
        peer: registry.addresses.get(node),
        unreachable: health.unreachable.get(node),
        round_trip_ms: health
            .round_trips
            .get(node)
            .map(|took| took.as_micros().div_ceil(1000) as u64),
    });
    let lineage = backend.lineage();
    let status = Status {
        cluster: Hex(ledger.cluster),
        generation: Generation {
            number: lineage.number(),
            id: Hex(lineage.id()),
        },
        notices: backend.notices(),
        node: status.node,
        leader: status.current_leader(),
        majority: status.silent_for.is_none(),
        term: status.term,
        applied: ledger.applied,
        committed: status.committed,
        voters: &status.voters,
        learners: &status.learners,
        state: Hex(ledger.state),
        alarms: &status.alarms,
        missing: health::missing(&status, &ledger, &health),
        newest_block: ledger.newest.as_ref().map(wire::block),
        rules: RulesStatus {
            in_force: ledger.rules,
            newest: NEWEST,
            unknown_to: &ledger.unaware,
        },
        removed: health.removed,
        key: KeyStatus {
            x: base64url(&key.0),
            revoked: registry.revoked.contains(&key),
        },
        members: members.collect(),
        changing: health.changing,
        former_members: registry.removed.iter().copied().collect(),
        seal: SealSettings {
            auto: health.sealing.auto,
            grace_epochs: health.sealing.grace_epochs,
        },
        recent_elections: health.recent_elections,
        timing: TimingSettings {
            heartbeat_ms: health.timing.heartbeat_ms,
            election_min_ms: health.timing.election_min_ms,
            election_max_ms: health.timing.election_max_ms,
        },
        refusing_values: health.refusing_values.clone(),
        host: health.host,
        disk_wait_ms: u64::try_from(health.disk_wait.as_millis()).unwrap_or(u64::MAX),
        disk_hung: health.disk_wait >= HUNG_AFTER,
        unendorsed: health.unendorsed,
        checkpoints: Checkpoints {
            required: health.checkpoints.required,
            certified: health.checkpoints.certified,
            digest_us: u64::try_from(health.checkpoints.digest_time.as_micros()).unwrap_or(u64::MAX),
            problem: health.checkpoints.problem.clone(),
            refused: health.checkpoints.refused,
        },
        actors: Actors {
            seals: health.actors.seals,
            clearings: health.actors.clearings,
            lag: status.backlog,
            matched: health.actors.mismatch_at.is_none(),
            mismatch_at: health.actors.mismatch_at,
        },
        time: TimeStatus {
            lag_ms: health.lag_ms,
            skew_ms: health.skew_ms,
            jump_blocked_by: &health.jump_blocked_by,
        },
    };
    json!(status)
}

async fn status(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    Ok(status_json(&*request.backend).into())
}

async fn blocks(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let from = request.params.optional("from", whole(0, MAX_FIGURE))?;
    let from = from.map_or(0, i64::unsigned_abs);
    let page = Page::within(&request.params, 100, BLOCKS)?;
    let newest = request.params.optional("newest", flag)?.unwrap_or(false);
    Ok(ApiResponse::streamed(BLOCKS, move |out| {
        let (offset, limit) = page.offset_and_limit();
        // One more tells whether there are more.
        let reach = offset.saturating_add(limit + 1);
        let (blocks, len) = {
            let ledger = request.ledger();
            let blocks = match newest {
                true => ledger.newest_blocks(from, reach),
                false => ledger.blocks(from, reach).collect(),
            };
            let (len, visible) = (blocks.len(), page.of(blocks.len()));
            let visible = match newest {
                true => len - visible.end..len - visible.start,
                false => visible,
            };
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
    // While the membership changes there are two lists, and either will do: the new one will do for longer.
    let newest = voters.0.last().into_iter().flatten();
    let keys = newest.filter_map(|voter| Some((voter.node, voter.key?)));
    Ok(jwks::set(keys).into())
}

async fn genesis(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let ledger = request.ledger();
    // Before the first entry there is no cluster.
    let genesis = ledger.genesis().ok_or(RequestError::NoLeader)?;
    let nodes = genesis.nodes.iter().map(|(id, key)| (*id, key_id(key)));
    Ok(ApiResponse::json(Genesis {
        format: "gridseal-genesis-v1",
        cluster: Hex(genesis.cluster()),
        salt: hex::encode(genesis.salt),
        created: genesis.created.get(),
        epoch_ms: genesis.epoch_ms,
        development: genesis.development,
        nodes: nodes.map(|(id, key)| GenesisNode { id, key }).collect(),
        admins: genesis.admins.iter().map(key_id).collect(),
        gateways: genesis.gateways.iter().map(key_id).collect(),
    }))
}

async fn order(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let token = request.params.required("order", string)?;
    let (node, read) = {
        let ledger = request.ledger();
        let node = request.backend.status().node;
        // Before the first entry nobody is known to be an admin.
        let genesis = ledger.genesis().ok_or(RequestError::NoLeader)?;
        let access = ledger.access();
        let [admins, gateways] =
            [access.admins(), access.gateways()].map(|keys| Vec::from_iter(keys.iter().copied()));
        (
            node,
            admin_command::read_from(&token, node, genesis, [&admins, &gateways], ledger.now())?,
        )
    };
    let order = read.ok_or_else(|| {
        ApiError::invalid_bytes(
            "order",
            token.as_bytes(),
            format!("a compact JWS with an order to node {node} of this cluster"),
        )
    })?;
    let (leader, snapshot) = match request.backend.obey(order).await? {
        AdminOutcome::Leads(leader) => (Some(leader), None),
        AdminOutcome::Snapshot(index) => (None, Some(index)),
    };
    Ok(ApiResponse::json(Obeyed { leader, snapshot }))
}

fn adopt_rules(input: &Input) -> Result<Action, ApiError> {
    let rules = input.params.required("rules", whole(1, NEWEST.into()))?;
    let rules = u32::try_from(rules).unwrap_or(NEWEST);
    Ok(Action::AdoptRules { rules })
}
