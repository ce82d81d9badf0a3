//! Prometheus metrics. Each node has its own registry, so many nodes can share a process.
//!
//! Requests are counted on completion; everything else is read from the node at scrape time, so it can't
//! drift. Labels come from fixed lists (actions, statuses, members) or a bounded list of keys, so clients
//! can't create series without limit.

mod site;

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ledger::Ledger;
use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::{Family, MetricConstructor};
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

use self::site::SiteMetrics;
use crate::backend::{Backend, HealthReport};
use crate::runtime::held::HeldSummary;
use crate::runtime::status::{CachedCount, LedgerStatus};

/// Upper bounds of the latency buckets, in seconds: from a local read to the request timeout.
const BUCKETS: [f64; 14] = [
    0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0,
];

type Number = Gauge<u64, AtomicU64>;

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct Request {
    action: &'static str,
    status: u16,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct Action {
    action: &'static str,
}

#[derive(Clone)]
struct Buckets;

impl MetricConstructor<Histogram> for Buckets {
    fn new_metric(&self) -> Histogram {
        Histogram::new(BUCKETS)
    }
}

/// Counters over the blocks before index `next`. They are updated incrementally, because blocks are only
/// appended.
#[derive(Clone, Copy, Debug, Default)]
struct Chain {
    next: u64,
    blocks: u64,
    /// The number of seals and clearings.
    leaves: u64,
    clearings: u64,
    /// The index up to which the chain is certified; `uncertified` counts the later blocks.
    certified: u64,
    uncertified: u64,
}

impl Chain {
    /// Updates the counters with the blocks added since the last call.
    fn and(mut self, ledger: &Ledger) -> Chain {
        let first = ledger
            .certified()
            .map_or(0, |certified| certified.saturating_add(1));
        self.certified = ledger.certified().unwrap_or(0);
        self.uncertified = ledger.blocks(first, usize::MAX).count() as u64;
        for (index, leaves) in ledger.block_sizes(self.next) {
            self.next = index.saturating_add(1);
            self.blocks += 1;
            self.leaves += u64::from(leaves);
        }
        self.clearings = ledger
            .markets()
            .map(|(_, market)| market.clearings().len() as u64)
            .sum();
        self
    }
}

/// A node's metrics.
pub(crate) struct Metrics {
    registry: Registry,
    requests: Family<Request, Counter>,
    latency: Family<Action, Histogram, Buckets>,
    gauges: Gauges,
    /// Locked until it is encoded, because an update removes its series first.
    site: Mutex<SiteMetrics>,
    chain: CachedCount<Chain>,
}

#[derive(Default)]
struct Gauges {
    node: Number,
    leader: Number,
    leads: Number,
    majority: Number,
    term: Number,
    applied: Number,
    committed: Number,
    voters: Number,
    learners: Number,
    ready: Number,
    alarms: Number,
    pending: Number,
    backlog: Number,
    actor_seals: Counter,
    actor_clearings: Counter,
    actor_mismatch: Number,
    syncs: Counter,
    written: Counter,
    blocks: Number,
    seals: Number,
    clearings: Number,
    certified: Number,
    uncertified: Number,
    held_assets: Number,
    held_epochs: Number,
    seal_overdue: Number,
    key_registered: Number,
    lag: Gauge<f64, AtomicU64>,
    skew: Gauge<f64, AtomicU64>,
    time: Gauge<f64, AtomicU64>,
    archived_epochs: Number,
    archived_bytes: Number,
    archive_loads: Counter,
    archive_thaws: Counter,
    archive_waits: Counter,
    archive_damaged: Number,
    archive_mended: Counter,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// Creates the metrics with all values at zero.
    pub(crate) fn new() -> Self {
        let mut registry = Registry::with_prefix("gridseal");
        let requests = Family::<Request, Counter>::default();
        let latency = Family::<Action, Histogram, Buckets>::new_with_constructor(Buckets);
        let gauges = Gauges::default();
        registry.register(
            "requests",
            "HTTP requests answered, by action and status",
            requests.clone(),
        );
        registry.register_with_unit(
            "latency",
            "Time to answer a request, by action",
            Unit::Seconds,
            latency.clone(),
        );
        for (name, help, gauge) in [
            ("node", "This node's id", &gauges.node),
            ("leader", "The leader's id, 0 if none is known", &gauges.leader),
            ("is_leader", "1 on the leader", &gauges.leads),
            (
                "majority",
                "1 if a majority of the voters is reachable; writes need one",
                &gauges.majority,
            ),
            (
                "key_registered",
                "1 if the key that this node signs with is the registered one",
                &gauges.key_registered,
            ),
            ("term", "The newest term seen", &gauges.term),
            ("applied_index", "Last log index applied", &gauges.applied),
            (
                "committed_index",
                "Last log index known to be committed",
                &gauges.committed,
            ),
            ("voters", "Nodes that vote", &gauges.voters),
            (
                "learners",
                "Nodes that replicate the log without voting",
                &gauges.learners,
            ),
            (
                "ready",
                "1 if the node is ready, as reported by /readyz",
                &gauges.ready,
            ),
            ("alarms", "Alarms raised on this node", &gauges.alarms),
            (
                "pending_requests",
                "Requests waiting for their outcome",
                &gauges.pending,
            ),
            (
                "actor_backlog",
                "Log entries awaiting verification",
                &gauges.backlog,
            ),
            (
                "actor_mismatch",
                "1 if a recomputed result has differed from the ledger's",
                &gauges.actor_mismatch,
            ),
            ("blocks", "Seal blocks in the chain", &gauges.blocks),
            ("seals", "Seals in the chain", &gauges.seals),
            ("clearings", "Market clearings in the chain", &gauges.clearings),
            ("held_assets", "Assets that can't be sealed", &gauges.held_assets),
            ("held_epochs", "Epochs with held assets", &gauges.held_epochs),
            (
                "seal_overdue",
                "1 if an epoch is overdue for its automatic seal",
                &gauges.seal_overdue,
            ),
            (
                "certified_index",
                "Log index up to which blocks are certified",
                &gauges.certified,
            ),
            (
                "uncertified_blocks",
                "Blocks without a quorum of signatures",
                &gauges.uncertified,
            ),
            (
                "archived_epochs",
                "Epochs stored in archive files instead of memory",
                &gauges.archived_epochs,
            ),
            ("archived_bytes", "Bytes of archive files", &gauges.archived_bytes),
            (
                "archive_damaged_files",
                "Archive files that are corrupt or missing and not yet repaired from another node",
                &gauges.archive_damaged,
            ),
        ] {
            registry.register(name, help, gauge.clone());
        }
        registry.register_with_unit(
            "ledger_time",
            "The ledger's time, since 1970",
            Unit::Seconds,
            gauges.time.clone(),
        );
        for (name, what, counter) in [
            ("actor_seals", "Seals", &gauges.actor_seals),
            ("actor_clearings", "Clearings", &gauges.actor_clearings),
        ] {
            let help = format!("{what} that the actors recomputed and found equal to the ledger's");
            registry.register(name, help, counter.clone());
        }
        for (name, help, counter) in [
            ("disk_fsyncs", "Syncs of files and directories", &gauges.syncs),
            (
                "disk_write_bytes",
                "Bytes written, in blocks of 4 KiB",
                &gauges.written,
            ),
            (
                "archive_epoch_loads",
                "Epochs read from archive files",
                &gauges.archive_loads,
            ),
            (
                "archive_epoch_thaws",
                "Archived epochs loaded back into memory for late values",
                &gauges.archive_thaws,
            ),
            (
                "archive_batch_waits",
                "Batches of entries that waited for epochs to be archived",
                &gauges.archive_waits,
            ),
            (
                "archive_repaired_files",
                "Archive files fetched again from another node",
                &gauges.archive_mended,
            ),
        ] {
            registry.register(name, help, counter.clone());
        }
        for (name, help, gauge) in [
            (
                "ledger_lag",
                "The time that a majority's clocks have reached, minus the ledger's time; NaN while too few clocks are known",
                &gauges.lag,
            ),
            (
                "clock_skew",
                "This node's clock, minus the time that a majority's clocks have reached; NaN while too few clocks are known",
                &gauges.skew,
            ),
        ] {
            registry.register_with_unit(name, help, Unit::Seconds, gauge.clone());
        }
        Metrics {
            site: Mutex::new(SiteMetrics::register(&mut registry)),
            registry,
            requests,
            latency,
            gauges,
            chain: CachedCount::default(),
        }
    }

    /// Records a completed request.
    pub(crate) fn answered(&self, action: &'static str, status: u16, took: Duration) {
        self.requests.get_or_create(&Request { action, status }).inc();
        self.latency
            .get_or_create(&Action { action })
            .observe(took.as_secs_f64());
    }

    /// The current metrics in the OpenMetrics text format.
    pub(crate) fn text(&self, backend: &dyn Backend, ready: bool) -> String {
        let health = backend.health_report();
        self.update_gauges(backend, &health, ready);
        let site = self.site.lock();
        site.update(&health);
        let mut text = String::new();
        // Writing to a `String` can't fail.
        let _ = encode(&mut text, &self.registry);
        text
    }

    fn update_gauges(&self, backend: &dyn Backend, health: &HealthReport, ready: bool) {
        let status = backend.status();
        let len = |list: &[u64]| list.len() as u64;
        let gauges = &self.gauges;
        gauges.node.set(status.node);
        let leader = status.current_leader();
        gauges.leader.set(leader.unwrap_or(0));
        gauges.leads.set((leader == Some(status.node)).into());
        gauges.majority.set(status.silent_for.is_none().into());
        gauges.term.set(status.term);
        gauges.committed.set(status.committed);
        gauges.voters.set(len(&status.voters));
        gauges.learners.set(len(&status.learners));
        gauges.ready.set(ready.into());
        gauges.alarms.set(status.alarms.len() as u64);
        gauges.pending.set(status.pending as u64);
        gauges.backlog.set(status.backlog);
        let archive = backend.archive();
        for (counter, count) in [
            (&gauges.syncs, status.disk.syncs),
            (&gauges.written, status.disk.bytes),
            (&gauges.archive_loads, archive.loads),
            (&gauges.archive_thaws, archive.thaws),
            (&gauges.archive_waits, archive.waits),
            (&gauges.archive_mended, archive.mended),
            (&gauges.actor_seals, health.actors.seals),
            (&gauges.actor_clearings, health.actors.clearings),
        ] {
            counter.inner().fetch_max(count, Ordering::Relaxed);
        }
        gauges
            .actor_mismatch
            .set(health.actors.mismatch_at.is_some().into());
        gauges.archived_epochs.set(archive.epochs);
        gauges.archived_bytes.set(archive.bytes);
        gauges.archive_damaged.set(archive.damaged);
        let registered = health.registry.keys.get(&status.node);
        gauges
            .key_registered
            .set((registered == Some(&backend.node_key())).into());
        gauges
            .seal_overdue
            .set(health.stalls.overdue_epoch.is_some().into());
        gauges.lag.set(seconds(health.lag_ms));
        gauges.skew.set(seconds(health.skew_ms));
        let LedgerStatus { applied, now, .. } = backend.glance();
        gauges.applied.set(applied);
        gauges.time.set(Duration::from_millis(now.get()).as_secs_f64());
        let count = |ledger: &Ledger, before: Option<Chain>| before.unwrap_or_default().and(ledger);
        let chain = self.chain.count(backend.ledger(), count);
        if let Some(ledger) = backend.ledger().try_read() {
            let held = HeldSummary::of(&ledger);
            gauges.held_assets.set(held.assets.len() as u64);
            gauges.held_epochs.set(held.epochs.len() as u64);
        }
        gauges.blocks.set(chain.blocks);
        gauges.seals.set(chain.leaves.saturating_sub(chain.clearings));
        gauges.clearings.set(chain.clearings);
        gauges.certified.set(chain.certified);
        gauges.uncertified.set(chain.uncertified);
    }
}

fn seconds(ms: Option<i64>) -> f64 {
    ms.map_or(f64::NAN, |ms| {
        let magnitude = Duration::from_millis(ms.unsigned_abs()).as_secs_f64();
        if ms < 0 { -magnitude } else { magnitude }
    })
}

/// Converts OpenMetrics text to Prometheus's text format 0.0.4, in which `HELP` and `TYPE` name a counter
/// with its `_total`.
pub(crate) fn prometheus_text(open_metrics: &str) -> String {
    let counters = open_metrics
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter"));
    counters.fold(open_metrics.to_owned(), |text, name| {
        text.replace(&format!("# HELP {name} "), &format!("# HELP {name}_total "))
            .replace(&format!("# TYPE {name} "), &format!("# TYPE {name}_total "))
    })
}
