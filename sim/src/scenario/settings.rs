//! Whether the nodes run with a real node's settings, and which values the seed chose otherwise.

use config::{Archiving, Cluster, Limits, Log, Sealing, Timing};
use serde::{Deserialize, Serialize};

use super::RunSpec;

/// The key `settings` of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum NodeSettings {
    /// Those of a real node whose cluster file sets nothing.
    Default,
    /// The seed chooses them, often far lower, so that short runs reach snapshots, archives and limits.
    Drawn,
    /// A real node's, except that it keeps no sealed epoch in memory, so that a short run uses the archive
    /// with every seed.
    Archiving,
    /// A jointly founded node's, except that two epochs share their files, so that they leave the correction
    /// window in a short run.
    Correctable,
}

/// Tells the reader of a report how to avoid drawn settings.
pub(crate) const ADVICE: &str =
    "To use a real node's settings, write `settings = \"default\"` at the top of a scenario.";

/// A setting for which the seed chose another value than the default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct DrawnSetting {
    /// Its table and key in a cluster file.
    key: &'static str,
    value: serde_json::Value,
    default: serde_json::Value,
}

impl std::fmt::Display for DrawnSetting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} = {} instead of {}", self.key, self.value, self.default)
    }
}

impl RunSpec {
    /// The settings of this case's `cluster` that differ from the defaults although the user didn't choose
    /// them.
    pub(crate) fn drawn_settings(&self, cluster: &Cluster) -> Vec<DrawnSetting> {
        if self.settings != NodeSettings::Drawn {
            return Vec::new();
        }

        let defaults = Cluster {
            log: Log::default(),
            archive: Archiving::default(),
            limits: Limits::default(),
            seal: Sealing::default(),
            timing: self.timing.map_or_else(Timing::default, |own| own.0),
            ..cluster.clone()
        };
        let defaults = drawable(&defaults);

        let mut drawn = Vec::new();
        for ((key, value), (_, default)) in drawable(cluster).into_iter().zip(defaults) {
            if value != default {
                drawn.push(DrawnSetting { key, value, default });
            }
        }
        drawn
    }
}

fn drawable(cluster: &Cluster) -> [(&'static str, serde_json::Value); 13] {
    let Cluster {
        log,
        archive,
        limits,
        timing,
        seal,
        ..
    } = cluster;
    [
        ("log.snapshot_after_entries", log.snapshot_after_entries.into()),
        ("log.keep_entries", log.keep_entries.into()),
        ("log.segment_bytes", log.segment_bytes.into()),
        ("log.batch_bytes", log.batch_bytes.into()),
        ("archive.after_epochs", archive.after_epochs.into()),
        ("archive.correctable_seals", archive.correctable_seals.into()),
        ("archive.keep_seals", archive.keep_seals.into()),
        ("archive.most_seals", archive.most_seals.into()),
        ("archive.cache_statements", archive.cache_statements.into()),
        ("limits.body_bytes", limits.body_bytes.into()),
        ("timing.request_ms", timing.request_ms.into()),
        ("seal.auto", seal.auto.into()),
        ("seal.grace_epochs", seal.grace_epochs.into()),
    ]
}
