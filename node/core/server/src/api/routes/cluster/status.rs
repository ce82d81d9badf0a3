//! Assembles a node's [`Status`] from the state of Raft, of its ledger and of its host.

use bytes::Bytes;
use ledger::crypto::jws::base64url;
use ledger::state::rules_version::NEWEST;
use ledger::{Digest, NodeId, PublicKey};
use protocol::response::Hex;
use protocol::response::node::status::{
    Actors, Checkpoints, Generation, Host, KeyStatus, Member, PresentedKey, RulesStatus, SealSettings,
    Status, TimeStatus, TimingSettings, TlsRollout,
};
use serde_json::json;

use crate::api::routes::health;
use crate::api::wire;
use crate::backend::{Backend, Health};
use crate::runtime::disk_watchdog::HUNG_AFTER;
use crate::runtime::host::{HostStatus, Resource};

/// The node's [`Status`]; `state` is the ledger's digest at exactly the index `applied`.
pub(super) fn node_status(backend: &dyn Backend) -> Status {
    let status = backend.status();
    let ledger = backend.glance();
    let health = backend.health();
    let key = backend.node_key();
    let registry = &health.registry;

    let members = registry
        .keys
        .iter()
        .map(|(node, key)| member(&health, *node, key));
    let unknown_keys = health.unknown_keys.iter().map(|(node, key)| PresentedKey {
        node: *node,
        key: base64url(key),
    });
    let quarantine = if health.has_lost_data {
        "loss"
    } else if health.started_empty {
        "empty"
    } else {
        "copy"
    };
    let lineage = backend.lineage();
    // An empty ledger is under rules 1, whatever rules its genesis will bring.
    let rules_in_force = if ledger.begun {
        ledger.rules
    } else {
        backend.founding_rules()
    };

    // Anybody may ask, and before rules 6 the digest confirms a guess of the newest request.
    let state = if backend.is_private() {
        Digest::ZERO
    } else {
        ledger.state
    };

    Status {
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
        voters: status.voters.clone(),
        learners: status.learners.clone(),
        state: Hex(state),
        alarms: status.alarms.clone(),
        missing: health::missing(&status, &ledger, &health),
        newest_block: ledger.newest.as_ref().map(wire::block),
        rules: RulesStatus {
            in_force: rules_in_force,
            newest: NEWEST,
            unknown_to: ledger.unaware.clone(),
            guessable_values: backend.is_private() && rules_in_force < 6,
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
        host: host(health.host),
        disk_wait_ms: u64::try_from(health.disk_wait.as_millis()).unwrap_or(u64::MAX),
        disk_hung: health.disk_wait >= HUNG_AFTER,
        unendorsed: health.unendorsed,
        overdue_epoch: health.stalls.overdue_epoch.map(ledger::Epoch::get),
        needs_gateway_key: health.needs_gateway_key,
        certification_blocked: health.stalls.certification.clone(),
        unknown_keys: unknown_keys.collect(),
        awaited_certificate: health.awaited_certificate.clone(),
        configured_cluster: health.configured_cluster.map(Hex),
        quarantine: health.is_quarantined.then(|| quarantine.to_owned()),
        damaged_files: health.unrepaired_files,
        awaited_file: health.awaited_file.clone(),
        storage_checked_at: health.storage_checked_at.map(ledger::Timestamp::get),
        last_entry: health.last_entry,
        time_zone: health.time_zone.clone(),
        tls_rollout: health
            .plain_peers
            .clone()
            .map(|plain_peers| TlsRollout { plain_peers }),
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
            jump_blocked_by: Vec::new(),
        },
    }
}

/// What this node knows of a member and of the link to it.
fn member(health: &Health, node: NodeId, key: &PublicKey) -> Member {
    let unreachable = match health.unreachable.get(&node) {
        Some(_) if health.unlinkable.contains(&node) => Some("both nodes only dial out".to_owned()),
        why => why.cloned(),
    };
    let round_trip = health.round_trips.get(&node);

    Member {
        node,
        key: base64url(&key.0),
        peer: health.registry.addresses.get(&node).cloned(),
        unreachable,
        round_trip_ms: round_trip.map(|time| time.as_micros().div_ceil(1000) as u64),
        clock_ahead_ms: health.clocks_ahead_ms.get(&node).copied(),
        too_old: health.too_old.contains(&node),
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
