//! `gridseal backup`: a consistent copy of a node's data, without stopping the node.

use std::path::PathBuf;
use std::{fs, io};

use admin::backup::acknowledged::Acknowledged;
use admin::backup::choice::{choose, cluster_text};
use admin::backup::copy;
use admin::backup::host_files::HostFiles;
use admin::backup::repair::Repairer;
use admin::backup::staging::{self, Staging};
use admin::cluster_file::Found;
use admin::dial_out::Unelectable;
use admin::disk_source::{self, Manifest};
use admin::local_nodes;
use causes::{Command, Failure, at};
use clap::Args;
use config::identity;
use gridseal_client::Connector;
use ledger::NodeId;
use serde_json::json;
use server::base::seams::{Clock as _, SystemClock};
use server::cluster::recovery;
use terminal::{errln, outln};

use super::ClusterPaths;
use super::support::{client, cluster_paths};
use crate::cli::printed_commands::{Printed as _, printable_failure, reporter};

/// Write a consistent copy of a node's ledger into a new directory. Run it on the node's machine; the node
/// can keep running.
///
/// The backup has everything that the cluster had acknowledged when the command began; if that can't be
/// confirmed, the command fails. It includes the cluster file and its public certificates, but no secret
/// keys: keep safe copies of the files that it lists. `gridseal recover --from DIR` restores it. If an
/// archive file is damaged, the running node first fetches it from another one.
#[derive(Debug, Args)]
pub(super) struct Backup {
    /// Where to write it. The directory must not exist, or be empty.
    #[arg(value_name = "DIR")]
    to: PathBuf,
    #[command(flatten)]
    place: ClusterPaths,
    /// Which node's data to copy; by default the most up-to-date one in the data directory.
    #[arg(long, value_name = "ID")]
    id: Option<NodeId>,
    /// Write the backup even if it may lack acknowledged writes, as when the node is cut off or behind.
    #[arg(long)]
    allow_stale: bool,
    /// Print the backup's manifest as JSON.
    #[arg(long)]
    json: bool,
}

impl Backup {
    pub(super) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        cluster_paths::follow_up(&mut self.place);
        let Found {
            cluster,
            file,
            connector,
        } = cluster_paths::of(&self.place, connector)?;
        let genesis = identity::load_genesis(&self.place.data)?;
        let lineage = identity::load_lineage(&self.place.data, &genesis)?;
        staging::check_target(&self.to)?;
        let reporter = reporter();
        let running = local_nodes::running(&cluster, &genesis, &connector, &reporter).await?;
        let (node, disk) = choose(
            &self.place.data,
            self.id,
            &running,
            recovery::group_id(&genesis, &lineage),
        )
        .await?;
        let goal = Acknowledged::find(
            &cluster,
            &self.place.data,
            &genesis,
            &lineage,
            &running,
            &connector,
        )
        .await;
        if let Err(why) = &goal {
            self.accept_stale(&format!("{why}, so node {node} may lack acknowledged writes"))?;
        }
        let goal = goal.ok();
        let voters = match (running.values().max_by_key(|status| status.applied), &file) {
            (Some(status), _) => status.voters.clone(),
            // A disk may also be that of a removed node, so it counts only against the file that nobody
            // chose.
            (None, None) => Vec::from_iter(local_nodes::disks(&self.place.data).into_keys()),
            (None, Some(_)) => Vec::new(),
        };
        let cluster_text = cluster_text(
            (&cluster, file.as_deref()),
            &genesis,
            &voters,
            goal.is_some(),
            &reporter,
        )?;
        let host_files = HostFiles::find(&self.place.data, file.as_deref(), &reporter)?;

        let staging = Staging::create(&self.to)?;
        let repairer = Repairer {
            node,
            data: &self.place.data,
            api: cluster.node(node).map(|member| member.api.as_str()),
            status: running.get(&node),
            connector: &connector,
            reporter: &reporter,
        };
        // The error may quote the node.
        let copied = copy::up_to(&disk, &staging.path, goal, &repairer).await;
        let image = copied.map_err(|error| printable_failure(error.into()))?;
        let missing = goal.and_then(|goal| goal.missing_from(&image));
        if let Some(missing) = &missing {
            self.accept_stale(&format!("node {node} is behind: {missing}"))?;
        }
        let Some(index) = image.committed() else {
            return Err(at(&disk)("holds no ledger: the cluster has not started yet"));
        };
        let may_be_stale = goal.is_none() || missing.is_some();
        if may_be_stale && let Some(warning) = disk_source::loss_warning(&disk).await? {
            errln!("{warning}");
        }
        let manifest = Manifest {
            format: "gridseal-backup-v1".to_owned(),
            cluster: genesis.cluster(),
            generation: lineage.number(),
            node: image.owner().node,
            index,
            last_index: image.last().map(|(_, index)| index),
            may_be_stale,
            created: SystemClock.now().get(),
            private_files: Vec::from_iter(host_files.private.iter().map(|path| path.display().to_string())),
        };
        self.finish(staging, &manifest, cluster_text, &host_files)
            .map_err(at(&self.to))?;
        if self.json {
            return client::print(&manifest, false);
        }

        // Without a running node, the cluster file is the only hint at who votes.
        let listed = Vec::from_iter(cluster.nodes.iter().map(|member| member.id));
        let voters = if voters.is_empty() { listed } else { voters };
        self.report(&manifest, &host_files, Unelectable::of(&cluster, &voters, node));
        Ok(())
    }

    fn report(&self, manifest: &Manifest, host_files: &HostFiles, unelectable: Option<Unelectable>) {
        let to = self.to.display().to_string();
        outln!(
            "Backup of node {}, up to log entry {}, is in {to}.",
            manifest.node,
            manifest.index
        );
        for file in &host_files.certificates {
            outln!(
                "The certificates of {} are in {}.",
                file.original.display(),
                self.to.join(&file.name).display()
            );
        }

        outln!(
            "It has no secret keys. To restore it you also need these files, so keep safe copies apart from it:"
        );
        for path in &host_files.private {
            let note = if path.exists() { "" } else { " (not found here)" };
            outln!("  {}{note}", path.display());
        }

        if let Some(unelectable) = unelectable {
            outln!(
                "Node {} only dials out and reaches no majority, so the backup can't be restored for it. Copy it to {}.",
                manifest.node,
                unelectable.other_host()
            );
            let restore = Command::new("recover").option("from", &to);
            outln!("To restore it there: {}", restore.printed());
            if let Some(server) = unelectable.server() {
                outln!("If that host has no admin's key, run the command here with --id {server}.");
            }
            return;
        }

        let restore = cluster_paths::at_place(Command::new("recover").option("from", &to), &self.place);
        outln!("To restore it: {}", restore.printed());
    }

    /// Fails with this reason, or only warns if a stale backup was asked for.
    fn accept_stale(&self, why: &str) -> Result<(), Failure> {
        if !self.allow_stale {
            return Err(Failure::unavailable(format!(
                "{why}. No backup was written: start or reconnect the node, back up another one, or pass --allow-stale"
            )));
        }
        errln!("Warning: {why}.");
        Ok(())
    }

    /// Adds the genesis, the time zone, the cluster file, the certificates and the manifest, and moves the
    /// backup to its target.
    fn finish(
        &self,
        staging: Staging<'_>,
        manifest: &Manifest,
        cluster_text: Option<Vec<u8>>,
        host_files: &HostFiles,
    ) -> io::Result<()> {
        let genesis = fs::read(identity::genesis_path(&self.place.data))?;
        staging.add(&identity::genesis_path(&staging.path), &genesis)?;
        let zone = identity::time_zone_path(&self.place.data);
        if zone.exists() {
            staging.add(&identity::time_zone_path(&staging.path), &fs::read(zone)?)?;
        }
        if let Some(text) = cluster_text {
            staging.add(&disk_source::cluster_file_path(&staging.path), &text)?;
        }
        for file in &host_files.certificates {
            staging.add(&staging.path.join(&file.name), file.text.as_bytes())?;
        }
        staging.publish(&format!("{:#}\n", json!(manifest)))
    }
}
