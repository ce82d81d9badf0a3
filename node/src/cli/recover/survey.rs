//! Looks at every disk and running node that this host can reach, for what a recovery would give up.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use admin::recovery::kept::Kept;
use admin::recovery::losses::Comparison;
use admin::{dial_out, disk_source, local_nodes};
use causes::{Failure, Report};
use config::{Cluster, identity};
use gridseal_client::Connector;
use history::lines;
use jiff::tz::TimeZone;
use ledger::log::generation::Lineage;
use ledger::{Envelope, Genesis, Ledger, NodeId, PublicKey};
use protocol::response::node::status::Status;
use raft::FileDisk;
use raft::offline::Image;
use serde::Deserialize as _;
use server::cluster::recovery::group_id;

use super::Recover;
use super::wording::{self, Wording};
use crate::cli::printed_commands::reporter;
use crate::cli::support::client::keyless;

/// How long a call is retried.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The cluster as this host sees it.
pub(super) struct Survey<'a> {
    command: &'a Recover,
    cluster: &'a Cluster,
    genesis: &'a Genesis,
    pub(super) running: BTreeMap<NodeId, Status>,
}

/// The result of comparing a source with the cluster.
pub(super) struct Findings {
    pub(super) causes: Vec<Report>,
    /// The nodes that were compared.
    pub(super) asked: BTreeSet<NodeId>,
}

impl<'a> Survey<'a> {
    /// Asks the nodes for their status, and through them those that only dial out.
    pub(super) async fn take(
        command: &'a Recover,
        cluster: &'a Cluster,
        genesis: &'a Genesis,
        connector: &Connector,
    ) -> Result<Survey<'a>, Failure> {
        let mut running = local_nodes::running(cluster, genesis, connector, &reporter()).await?;

        let callable = dial_out::callable_apis(cluster);
        let apis = running
            .keys()
            .filter_map(|node| Some(cluster.node(*node)?.api.clone()));
        let apis = Vec::from_iter(apis.filter(|api| callable.contains(api)));
        let positions = 0..apis.len();
        for (node, body) in dial_out::ask(&keyless(connector.client(apis, TIMEOUT)), positions).await {
            if let Some(status) = body.and_then(|body| Status::deserialize(&body).ok()) {
                running.entry(node).or_insert(status);
            }
        }

        // A signer's own node may still run, and its disk tells more than its status.
        if command.sign.is_some() {
            let disks = local_nodes::disks(&command.place.data);
            let own = admin::local_nodes::ids(&command.place.data);
            running.retain(|node, _| !(own.contains(node) && disks.contains_key(node)));
        }

        Ok(Survey {
            command,
            cluster,
            genesis,
            running,
        })
    }

    /// Compares a recovery with the running nodes, and with all disks but its `source`. A new key that is yet
    /// to be made is `None`.
    pub(super) async fn compare(
        &self,
        kept: &Kept,
        source: Option<&Path>,
        voters: &BTreeMap<NodeId, Option<PublicKey>>,
    ) -> Result<Findings, Failure> {
        let zone = identity::load_time_zone(&self.command.place.data)?;
        let zone = zone
            .and_then(|name| TimeZone::get(&name).ok())
            .unwrap_or(TimeZone::UTC);
        let describe = |ledger: &Ledger, index, envelope: &Envelope| {
            lines::describe(ledger, zone.clone(), index, envelope)
        };
        let comparison = Comparison {
            genesis: self.genesis,
            kept,
            voters: voters
                .iter()
                .filter_map(|(node, key)| Some((*node, (*key)?)))
                .collect(),
            describe: &describe,
        };
        let disks = self.other_disks(source);
        let losses = comparison.with(&disks, &self.running).await;

        let wording = Wording {
            command: self.command,
            cluster: self.cluster,
            voters: &Vec::from_iter(voters.keys().copied()),
            keeps_log: self.genesis.keeps_log(),
        };
        let mut causes = wording.reports(&losses);

        let current = identity::load_lineage(&self.command.place.data, self.genesis).unwrap_or_default();
        if !kept.continues(&current) && !self.sees_log_of(&current, &disks).await {
            causes.push(wording::unseen_generation(current.number()));
        }
        Ok(Findings {
            causes,
            asked: losses.asked,
        })
    }

    /// Whether a running node or one of these disks has a log of this generation.
    async fn sees_log_of(&self, lineage: &Lineage, disks: &[PathBuf]) -> bool {
        let has_log = |status: &Status| status.generation.id.0 == lineage.id() && status.last_entry.index > 0;
        if self.running.values().any(has_log) {
            return true;
        }

        let group = group_id(self.genesis, lineage);
        for disk in disks {
            let image = Image::open(Arc::new(FileDisk::read_only(disk))).await;
            if image.is_ok_and(|image| image.owner().group == group && image.last().is_some()) {
                return true;
            }
        }
        false
    }

    /// The disks of the data directory and those under --from, each once.
    fn other_disks(&self, source: Option<&Path>) -> Vec<PathBuf> {
        let own = local_nodes::disks(&self.command.place.data).into_values();
        let named = self
            .command
            .from
            .iter()
            .flat_map(|from| disk_source::candidates(from));
        let real_path = |disk: &Path| disk.canonicalize().unwrap_or_else(|_| disk.to_owned());

        let mut seen = BTreeSet::from_iter(source.map(real_path));
        let mut disks = Vec::new();
        for disk in own.chain(named) {
            if seen.insert(real_path(&disk)) {
                disks.push(disk);
            }
        }
        disks
    }
}
