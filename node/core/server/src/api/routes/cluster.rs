//! The cluster itself: `cluster.status`, `.blocks`, `.genesis`, `.order`, `.adoptRules`.

use bytes::Bytes;
use ledger::Refusal;
use ledger::base::units::MAX_FIGURE;
use ledger::crypto::jws::base64url;
use ledger::state::rules_version::NEWEST;
use protocol::actions::cluster::adopt_rules;
use protocol::request;
use protocol::response::Hex;
use protocol::response::node::cluster::{Genesis, GenesisNode, Obeyed};
use protocol::response::node::keys::{KeyId, Keys, VoterKey};
use protocol::response::node::status::{
    Actors, Checkpoints, Generation, Host, KeyStatus, Member, PresentedKey, RulesStatus, SealSettings,
    Status, TimeStatus, TimingSettings,
};
use serde_json::json;

use crate::api::http::parse::{flag, string, whole};
use crate::api::http::spec::{Methods, ReadScope};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::routes::health;
use crate::api::wire::{self, outcome};
use crate::backend::{Backend, RequestError};
use crate::runtime::admin_command::{self, AdminOutcome};
use crate::runtime::disk_watchdog::HUNG_AFTER;
use crate::runtime::host::{HostStatus, Resource};
use crate::runtime::status::BlockSummary;

/// The maximum number of blocks per response.
const BLOCKS: usize = 1000;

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

/// The node's [`Status`]; `state` is the ledger's digest at exactly the index `applied`.
pub(super) fn node_status(backend: &dyn Backend) -> Status {
    let status = backend.status();
    let ledger = backend.glance();
    let health = backend.health();
    let key = backend.node_key();
    let registry = &health.registry;
    let unreachable = |node| {
        let why = health.unreachable.get(node)?;
        if health.unlinkable.contains(node) {
            return Some("both nodes only dial out".to_owned());
        }
        Some(why.clone())
    };
    let members = registry.keys.iter().map(|(node, key)| Member {
        node: *node,
        key: base64url(&key.0),
        peer: registry.addresses.get(node).cloned(),
        unreachable: unreachable(node),
        round_trip_ms: health
            .round_trips
            .get(node)
            .map(|took| took.as_micros().div_ceil(1000) as u64),
        clock_ahead_ms: health.clocks_ahead_ms.get(node).copied(),
    });
    let unknown_keys = health.unknown_keys.iter().map(|(node, key)| PresentedKey {
        node: *node,
        key: base64url(key),
    });
    let quarantine = if health.has_lost_data { "loss" } else { "copy" };
    let lineage = backend.lineage();
    Status {
        cluster: Hex(ledger.cluster),
        generation: Some(Generation {
            number: lineage.number(),
            id: Hex(lineage.id()),
        }),
        notices: backend.notices(),
        node: status.node,
        leader: status.current_leader(),
        majority: Some(status.silent_for.is_none()),
        term: status.term,
        applied: ledger.applied,
        committed: status.committed,
        voters: status.voters.clone(),
        learners: status.learners.clone(),
        state: Hex(ledger.state),
        alarms: status.alarms.clone(),
        missing: Some(health::missing(&status, &ledger, &health)),
        newest_block: ledger.newest.as_ref().map(wire::block),
        rules: Some(RulesStatus {
            in_force: ledger.rules,
            newest: NEWEST,
            unknown_to: ledger.unaware.clone(),
        }),
        removed: health.removed,
        key: Some(KeyStatus {
            x: base64url(&key.0),
            revoked: registry.revoked.contains(&key),
        }),
        members: Some(members.collect()),
        changing: health.changing,
        former_members: registry.removed.iter().copied().collect(),
        seal: Some(SealSettings {
            auto: health.sealing.auto,
            grace_epochs: health.sealing.grace_epochs,
        }),
        recent_elections: Some(health.recent_elections),
        timing: Some(TimingSettings {
            heartbeat_ms: health.timing.heartbeat_ms,
            election_min_ms: health.timing.election_min_ms,
            election_max_ms: health.timing.election_max_ms,
        }),
        refusing_values: health.refusing_values.clone(),
        host: Some(host(health.host)),
        disk_wait_ms: Some(u64::try_from(health.disk_wait.as_millis()).unwrap_or(u64::MAX)),
        disk_hung: health.disk_wait >= HUNG_AFTER,
        unendorsed: Some(health.unendorsed),
        overdue_epoch: health.stalls.overdue_epoch.map(ledger::Epoch::get),
        needs_gateway_key: Some(health.needs_gateway_key),
        certification_blocked: health.stalls.certification.clone(),
        unknown_keys: Some(unknown_keys.collect()),
        awaited_certificate: health.awaited_certificate.clone(),
        configured_cluster: health.configured_cluster.map(Hex),
        quarantine: health.is_quarantined.then(|| quarantine.to_owned()),
        damaged_files: Some(health.unrepaired_files),
        checkpoints: Some(Checkpoints {
            required: health.checkpoints.required,
            certified: health.checkpoints.certified,
            digest_us: u64::try_from(health.checkpoints.digest_time.as_micros()).unwrap_or(u64::MAX),
            problem: health.checkpoints.problem.clone(),
            refused: health.checkpoints.refused,
        }),
        actors: Some(Actors {
            seals: health.actors.seals,
            clearings: health.actors.clearings,
            lag: status.backlog,
            matched: health.actors.mismatch_at.is_none(),
            mismatch_at: health.actors.mismatch_at,
        }),
        time: Some(TimeStatus {
            lag_ms: health.lag_ms,
            skew_ms: health.skew_ms,
            jump_blocked_by: health.jump_blocked_by.clone(),
        }),
    }
}

/// The node's [`Status`], for a peer to pass on.
pub(crate) fn status_json(backend: &dyn Backend) -> Bytes {
    json!(node_status(backend)).to_string().into()
}

fn host(host: HostStatus) -> Host {
    let low_on = host.low_on.map(|resource| match resource {
        Resource::Disk => "disk",
        Resource::Memory => "memory",
    });
    Host {
        disk_free_bytes: host.disk_free_bytes,
        memory_free_bytes: host.memory_free_bytes,
        low_on: low_on.map(str::to_owned),
        certificate_expires: host.certificate_expires,
        dropped_log_lines: host.dropped_log_lines,
    }
}

async fn status(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    Ok(ApiResponse::json(node_status(&*request.backend)))
}

async fn blocks(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let from = request.params.optional("from", whole(0, MAX_FIGURE))?;
    let from = from.map_or(0, i64::unsigned_abs);
    let page = Page::within(&request.params, 100, BLOCKS)?;
    let newest = request.params.optional("newest", flag)?.unwrap_or(false);
    Ok(ApiResponse::streamed(BLOCKS, move |out| {
        let (offset, limit) = page.offset_and_limit();
        // Fetch one extra block to find out whether there is a next page.
        let reach = offset.saturating_add(limit + 1);
        let (blocks, len) = {
            let ledger = request.ledger();
            let blocks = if newest {
                ledger.newest_blocks(from, reach)
            } else {
                ledger.blocks(from, reach).collect()
            };
            let len = blocks.len();
            let visible = page.of(blocks.len());
            let visible = if newest {
                len - visible.end..len - visible.start
            } else {
                visible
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
    // During a membership change, either voter set verifies the block. Return the new one, which also verifies later blocks.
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

async fn order(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let token = request.params.required("order", string)?;
    let (node, read) = {
        let ledger = request.ledger();
        let node = request.backend.status().node;
        // The admins' keys are unknown until the genesis is applied.
        let genesis = ledger.genesis().ok_or(RequestError::NoLeader)?;
        let access = ledger.access();
        let [admins, gateways] =
            [access.admins(), access.gateways()].map(|keys| Vec::from_iter(keys.iter().copied()));
        let own = request.backend.node_key();
        let read =
            admin_command::read_repair(&token, node, genesis, own, ledger.now()).unwrap_or_else(|| {
                admin_command::read_from(&token, node, genesis, [&admins, &gateways], ledger.now())
            });
        (node, read?)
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
        AdminOutcome::Intact => (None, None),
    };
    Ok(ApiResponse::json(Obeyed { leader, snapshot }))
}
