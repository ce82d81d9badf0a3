//! Metrics of a node's site: its links to the other members, its disk and its certificate.

use std::sync::atomic::{AtomicU64, Ordering};

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::backend::Health;

type Real = Gauge<f64, AtomicU64>;
type ByPeer<M> = Family<[(&'static str, u64); 1], M>;

#[derive(Default)]
pub(crate) struct SiteMetrics {
    reachable: ByPeer<Gauge>,
    round_trip: ByPeer<Real>,
    elections: Real,
    unendorsed: Real,
    disk_free: Real,
    certificate_expiry: Real,
    dropped_log_lines: Counter,
}

impl SiteMetrics {
    pub(crate) fn register(registry: &mut Registry) -> SiteMetrics {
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
        for (name, help, gauge) in [
            (
                "recent_elections",
                "Elections in the last ten minutes",
                &site.elections,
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
                "certificate_expiry_timestamp_seconds",
                "When the HTTPS certificate expires, since 1970; NaN without one",
                &site.certificate_expiry,
            ),
        ] {
            registry.register(name, help, gauge.clone());
        }
        site
    }

    pub(crate) fn update(&self, health: &Health) {
        self.reachable.clear();
        self.round_trip.clear();
        for peer in health.unreachable.keys() {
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
        let (host, real) = (health.host, |number: Option<u64>| {
            number.map_or(f64::NAN, |number| number as f64)
        });
        self.elections.set(health.recent_elections as f64);
        self.unendorsed.set(health.unendorsed as f64);
        self.disk_free.set(real(host.disk_free_bytes));
        self.certificate_expiry
            .set(real(host.certificate_expires) / 1000.0);
        self.dropped_log_lines
            .inner()
            .fetch_max(host.dropped_log_lines, Ordering::Relaxed);
    }
}
