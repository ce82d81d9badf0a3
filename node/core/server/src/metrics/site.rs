//! Metrics of a node's site: its links to the other members, its resources, its certificate, its checkpoints
//! and the keys that it refuses.

use std::sync::atomic::{AtomicU64, Ordering};

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::backend::HealthReport;

type Real = Gauge<f64, AtomicU64>;
type ByPeer<M> = Family<[(&'static str, u64); 1], M>;

#[derive(Default)]
pub(super) struct SiteMetrics {
    reachable: ByPeer<Gauge>,
    round_trip: ByPeer<Real>,
    elections: Real,
    replication_stalled: Real,
    unendorsed: Real,
    checkpoint_index: Real,
    checkpoint_digest: Real,
    checkpoint_stalled: Real,
    snapshots_refused: Counter,
    disk_free: Real,
    memory_free: Real,
    low_resources: Real,
    refusing_values: Real,
    key_refusals: Family<[(&'static str, String); 2], Counter>,
    disk_wait: Real,
    certificate_expiry: Real,
    storage_checked: Real,
    dropped_log_lines: Counter,
}

impl SiteMetrics {
    pub(super) fn register(registry: &mut Registry) -> SiteMetrics {
        let site = SiteMetrics::default();
        registry.register(
            "peer_reachable",
            "1 if the member answered this node's last probe",
            site.reachable.clone(),
        );
        registry.register(
            "peer_round_trip_seconds",
            "The round trip to a reachable member",
            site.round_trip.clone(),
        );
        registry.register(
            "dropped_log_lines",
            "Log lines dropped because standard error was blocked",
            site.dropped_log_lines.clone(),
        );
        registry.register(
            "key_refusals",
            "Requests refused for a key's rate, budget or rights, by key and error code",
            site.key_refusals.clone(),
        );
        registry.register(
            "snapshots_refused",
            "Snapshots and files from peers that failed their check",
            site.snapshots_refused.clone(),
        );
        for (name, help, gauge) in [
            (
                "checkpoint_index",
                "The log index of the newest certified snapshot; 0 without one",
                &site.checkpoint_index,
            ),
            (
                "checkpoint_digest_seconds",
                "How long the last checkpoint took to capture and hash",
                &site.checkpoint_digest,
            ),
            (
                "checkpoint_stalled",
                "1 if a snapshot is due and can't be certified",
                &site.checkpoint_stalled,
            ),
            (
                "memory_free_bytes",
                "Memory that the node can still get",
                &site.memory_free,
            ),
            (
                "low_resources",
                "1 if the node has only its reserve of disk space or memory left",
                &site.low_resources,
            ),
            (
                "refusing_values",
                "1 if new values are refused for lack of disk space or memory",
                &site.refusing_values,
            ),
            (
                "recent_elections",
                "Elections in the last ten minutes",
                &site.elections,
            ),
            (
                "replication_stalled",
                "1 if the leader's heartbeats arrive, but its log entries don't",
                &site.replication_stalled,
            ),
            (
                "unendorsed_sets",
                "Sets of voters or admins that lack an endorsement",
                &site.unendorsed,
            ),
            (
                "disk_free_bytes",
                "Free space for the data directory",
                &site.disk_free,
            ),
            (
                "disk_wait_seconds",
                "The age of the oldest unfinished sync or other disk operation",
                &site.disk_wait,
            ),
            (
                "certificate_expiry_timestamp_seconds",
                "When the HTTPS certificate expires, since 1970; NaN without one",
                &site.certificate_expiry,
            ),
            (
                "storage_check_timestamp_seconds",
                "When the last check of the archive and the snapshot ended, since 1970; NaN before the first",
                &site.storage_checked,
            ),
        ] {
            registry.register(name, help, gauge.clone());
        }
        site
    }

    pub(super) fn update(&self, health: &HealthReport) {
        self.reachable.clear();
        self.round_trip.clear();
        let missed = health.unreachable.keys();
        for peer in missed.filter(|peer| !health.unlinkable.contains(peer)) {
            self.reachable.get_or_create(&[("peer", *peer)]).set(0);
        }
        for (peer, took) in &health.round_trips {
            if !health.unreachable.contains_key(peer) {
                self.reachable.get_or_create(&[("peer", *peer)]).set(1);
                self.round_trip
                    .get_or_create(&[("peer", *peer)])
                    .set(took.as_secs_f64());
            }
        }
        let host = health.host;
        let real = |number: Option<u64>| number.map_or(f64::NAN, |number| number as f64);
        self.elections.set(health.recent_elections as f64);
        self.replication_stalled
            .set(health.stalls.entries.is_some().into());
        self.unendorsed.set(health.unendorsed as f64);
        let checkpoints = &health.checkpoints;
        self.checkpoint_index
            .set(checkpoints.certified.unwrap_or(0) as f64);
        self.checkpoint_digest.set(checkpoints.digest_time.as_secs_f64());
        self.checkpoint_stalled.set(checkpoints.problem.is_some().into());
        self.snapshots_refused
            .inner()
            .fetch_max(checkpoints.refused, Ordering::Relaxed);
        self.disk_free.set(real(host.disk_free_bytes));
        self.memory_free.set(real(host.memory_free_bytes));
        self.low_resources.set(host.low_on.is_some().into());
        self.refusing_values.set(health.refusing_values.is_some().into());
        self.key_refusals.clear();
        // An empty family isn't exported, so a node without refusals would look like one that lacks the
        // metric.
        let baseline = [("key", "other".to_owned()), ("code", "rate_limited".to_owned())];
        self.key_refusals.get_or_create(&baseline).inc_by(0);
        for (key, code, count) in &health.refused_keys {
            let labels = [("key", key.clone()), ("code", (*code).to_owned())];
            self.key_refusals.get_or_create(&labels).inc_by(*count);
        }
        self.disk_wait.set(health.disk_wait.as_secs_f64());
        self.certificate_expiry
            .set(real(host.certificate_expires) / 1000.0);
        let checked_ms = health.storage_checked_at.map(ledger::Timestamp::get);
        self.storage_checked.set(real(checked_ms) / 1000.0);
        self.dropped_log_lines
            .inner()
            .fetch_max(host.dropped_log_lines, Ordering::Relaxed);
    }
}
