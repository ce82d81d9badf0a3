//! The settings that a genesis fixes for good: tells a cluster's founder of them, and compares them with a
//! cluster file.

use std::path::Path;

use config::Cluster;
use config::identity::{self, os_entropy};
use formatting::counted;
use ledger::Genesis;
use meters::EPOCH_SECONDS;
use server::base::seams::{Clock as _, SystemClock};

use crate::error::Error;
use crate::{local_nodes, time_zone};

/// A cluster's genesis, and what its founder must be told.
pub struct Founding {
    /// The new or the existing genesis.
    pub genesis: Genesis,
    /// What can't be changed later, and warnings. There are none for an existing cluster.
    pub notices: Vec<String>,
}

/// Loads the genesis in `data`. If there is none, founds a cluster. `time_zone` is that of a new cluster.
pub fn found(
    data: &Path,
    cluster: &Cluster,
    rules: u32,
    keeps_log: bool,
    time_zone: Option<&str>,
) -> Result<Founding, Error> {
    let is_new = !identity::genesis_path(data).exists();
    if is_new
        && local_nodes::disks(data)
            .values()
            .any(|disk| disk.join("log").exists())
    {
        return Err(Error::LedgerWithoutGenesis {
            data: data.to_owned(),
        });
    }
    let had_keys = identity::admin_key_path(data).exists();
    // The genesis comes last, because it marks the founding as complete.
    if let Some(zone) = time_zone {
        identity::write_time_zone(data, zone)?;
    }
    let genesis = identity::init(
        data,
        cluster,
        SystemClock.now(),
        rules,
        keeps_log,
        &mut os_entropy,
    )?;
    if !is_new {
        return Ok(Founding {
            genesis,
            notices: Vec::new(),
        });
    }

    let mut notices = vec![notice(&genesis)];
    notices.extend(time_zone.map(time_zone::notice));
    // A `Cluster` doesn't tell stated values from defaults. The built-in file states both.
    if !cluster.is_shipped()
        && let Ok(text) = gridseal_table::toml_file::read(&cluster.source)
    {
        for warning in defaults(&text, cluster) {
            notices.push(format!("warning: {} {warning}", cluster.source));
        }
    }
    if had_keys {
        notices.push(format!(
            "warning: {} had keys but no genesis.json, so this is a new cluster with those keys. If you meant to restore or join another \
             one, copy the *.key files into a new directory, and go on there with --data DIR.",
            data.display()
        ));
    }
    Ok(Founding { genesis, notices })
}

/// What can't be changed about a cluster that was just founded.
pub fn notice(genesis: &Genesis) -> String {
    let kind = if genesis.development {
        "development cluster, which accepts unsigned calls"
    } else {
        "production cluster, which accepts only signed calls"
    };
    let log = if genesis.keeps_log() {
        "keeps its whole log for audits"
    } else {
        "keeps no log for audits"
    };
    let import = if genesis.epoch_ms == EPOCH_SECONDS.unsigned_abs() * 1_000 {
        ""
    } else {
        " The cluster can therefore never import meter files, which needs epochs of 15 minutes even for hourly values."
    };

    format!(
        "These settings of the new cluster can't be changed later:\n  An epoch lasts {}.{import}\n  It is a {kind}.\n  It {log}.",
        duration(genesis.epoch_ms)
    )
}

/// A warning for each fixed setting that the text of a cluster file leaves out.
fn defaults(text: &str, cluster: &Cluster) -> Vec<String> {
    let stated: toml::Table = toml::from_str(text).unwrap_or_default();
    let epoch = format!("an epoch lasts {}", duration(cluster.epoch_ms));
    let settings = [
        (
            "epoch_ms",
            &*epoch,
            "For quarter-hours, write `epoch_ms = 900_000`",
        ),
        (
            "development",
            "this is a production cluster",
            "For unsigned calls, write `development = true`",
        ),
    ];
    let missing = settings.iter().filter(|(key, ..)| !stated.contains_key(*key));
    let warning = |(key, effect, other): &(&str, &str, &str)| {
        format!(
            "doesn't state {key}, so by default {effect}. {other} at the top of your cluster file, and found the cluster again in a \
             new directory with --data DIR."
        )
    };
    missing.map(warning).collect()
}

/// A length of time in the largest unit that divides it.
fn duration(ms: u64) -> String {
    let units = [(3_600_000, "hour"), (60_000, "minute"), (1_000, "second")];
    let fitting = units.into_iter().find(|(length, _)| ms.is_multiple_of(*length));
    let (length, unit) = fitting.unwrap_or((1, "millisecond"));
    counted(ms / length, unit)
}

/// Why no node of this genesis would start with this cluster file, as a clause about the genesis's cluster.
pub(crate) fn contradiction(cluster: &Cluster, genesis: &Genesis) -> Option<String> {
    if cluster.epoch_ms != genesis.epoch_ms {
        return Some(format!("its epochs last {}", duration(genesis.epoch_ms)));
    }
    if cluster.development != genesis.development {
        return Some(format!("it has development = {}", genesis.development));
    }
    let founders = Vec::from_iter(genesis.nodes.iter().map(|(node, _)| *node));
    let mut listed = cluster.nodes.iter();
    let differ = listed.any(|node| node.genesis != founders.contains(&node.id));
    differ.then(|| format!("its founding nodes are {founders:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_exact() {
        for (ms, words) in [
            (20, "20 milliseconds"),
            (1_500, "1500 milliseconds"),
            (90_000, "90 seconds"),
            (900_000, "15 minutes"),
            (3_600_000, "1 hour"),
            (86_400_000, "24 hours"),
        ] {
            assert_eq!(duration(ms), words);
        }
    }
}
