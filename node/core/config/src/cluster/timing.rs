//! The defaults of `[timing]`, which depend on the cluster file's `network`.

use serde::Deserialize;

use super::Timing;

/// The kind of network between the nodes.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Network {
    /// One machine or a local network.
    #[default]
    Lan,
    /// Round trips up to 300 ms, plus queues and retransmissions.
    Wan,
}

/// The values that the file states.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TimingTable {
    heartbeat_ms: Option<u64>,
    election_min_ms: Option<u64>,
    election_max_ms: Option<u64>,
    request_ms: Option<u64>,
}

impl TimingTable {
    pub(super) fn with_defaults(&self, network: Network) -> Timing {
        let defaults = match network {
            Network::Lan => Timing::default(),
            Network::Wan => Timing {
                heartbeat_ms: 800,
                election_min_ms: 2_000,
                election_max_ms: 2_500,
                ..Timing::default()
            },
        };
        Timing {
            heartbeat_ms: self.heartbeat_ms.unwrap_or(defaults.heartbeat_ms),
            election_min_ms: self.election_min_ms.unwrap_or(defaults.election_min_ms),
            election_max_ms: self.election_max_ms.unwrap_or(defaults.election_max_ms),
            request_ms: self.request_ms.unwrap_or(defaults.request_ms),
        }
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use crate::cluster::Cluster;

    #[test]
    fn the_network_chooses_the_defaults_and_stated_values_are_kept() {
        let read = |network: &str, stated: &str| {
            let text = format!("{network}\n[[node]]\nid = 1\napi = 'a:1'\npeer = 'a:2'\n[timing]\n{stated}");
            let timing = Cluster::parse("c.toml", &text)
                .map_err(|error| error.to_string())?
                .timing;
            Ok::<_, String>([
                timing.heartbeat_ms,
                timing.election_min_ms,
                timing.election_max_ms,
            ])
        };
        let wan = "network = 'wan'";
        assert_eq!(read("", ""), Ok([50, 250, 350]));
        assert_eq!(read(wan, "request_ms = 5000"), Ok([800, 2_000, 2_500]));
        assert_eq!(read(wan, "heartbeat_ms = 50"), Ok([50, 2_000, 2_500]));
        assert_eq!(read(wan, "election_max_ms = 400"), Ok([50, 250, 400]));
        assert!(read(wan, "heartbeat_ms = 1500").is_err_and(|error| error.says(phrase!("two heartbeats"))));
        assert!(read("network = 'dsl'", "").is_err_and(|error| error.says(phrase!("`lan` or `wan`"))));
    }
}
