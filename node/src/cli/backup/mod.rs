//! `gridseal backup`: a consistent copy of a node's data, without stopping the node.

mod repair;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ::causes::Command;
use admin::backup::acknowledged::Acknowledged;
use admin::backup::host_files::HostFiles;
use admin::backup::staging::{self, Staging};
use clap::Args;
use config::{Cluster, SHIPPED, identity};
use ledger::{Genesis, NodeId};
use protocol::response::node::certificate::named;
use protocol::response::node::status::Status;
use raft::FileDisk;
use raft::offline::{self, Image};
use serde_json::json;
use terminal::{errln, outln};

use self::repair::Repairer;
use super::support::dial_out::Unelectable;
use super::support::disk_source::Manifest;
use super::support::local_nodes::{self, at};
use super::support::poll::Poll;
use super::support::{client, cluster_file, disk_source, fixed_settings};
use super::{ClusterPaths, Failure};
use server::base::seams::{Clock as _, SystemClock};
use server::cluster::recovery;

/// How long the node may take to have on its disk what the cluster had committed when the backup began.
const CATCH_UP: Duration = Duration::from_secs(10);
/// The pause between two copies of a disk that is behind. A node persists its commit index within this time.
const PAUSE: Duration = Duration::from_millis(150);
/// How often a backup asks for repairs. More than one round is needed only if the node takes a snapshot
/// meanwhile.
const MAX_REPAIR_ROUNDS: u32 = 3;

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
    pub(super) async fn run(mut self) -> Result<(), Failure> {
        cluster_file::follow_up(&mut self.place);
        let (cluster, file) = cluster_file::of(&self.place)?;
        let genesis = identity::load_genesis(&self.place.data)?;
        let lineage = identity::load_lineage(&self.place.data, &genesis)?;
        staging::check_target(&self.to)?;
        let running = local_nodes::running(&cluster, &genesis).await?;
        let (node, disk) = self
            .choose(&running, recovery::group_id(&genesis, &lineage))
            .await?;
        let goal = Acknowledged::find(&cluster, &self.place.data, &genesis, &lineage, &running).await;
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
        let cluster_text = cluster_text((&cluster, file.as_deref()), &genesis, &voters, goal.is_some())?;
        let host_files = HostFiles::find(&self.place.data, file.as_deref())?;

        let staging = Staging::create(&self.to)?;
        let repairer = Repairer {
            node,
            data: &self.place.data,
            api: cluster.node(node).map(|member| member.api.as_str()),
            status: running.get(&node),
        };
        let image = copy(&disk, &staging.path, goal, &repairer).await?;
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

        let restore = cluster_file::at_place(Command::new("recover").option("from", &to), &self.place);
        outln!("To restore it: {}", restore.printed());
    }

    /// Fails with this reason, or only warns if a stale backup was asked for.
    fn accept_stale(&self, why: &str) -> Result<(), Failure> {
        if !self.allow_stale {
            return Err(Failure::Unavailable(format!(
                "{why}. No backup was written: start or reconnect the node, back up another one, or pass --allow-stale"
            )));
        }
        errln!("Warning: {why}.");
        Ok(())
    }

    /// The node to copy, and its disk.
    async fn choose(
        &self,
        running: &BTreeMap<NodeId, Status>,
        group: [u8; 32],
    ) -> Result<(NodeId, PathBuf), Failure> {
        let mut best = None;
        let mut unfit = Vec::new();
        let mut disks = local_nodes::disks(&self.place.data);
        disks.retain(|node, _| self.id.is_none_or(|id| id == *node));
        for (node, disk) in disks {
            let files = Arc::new(FileDisk::read_only(&disk));
            let owner = offline::Owner::of(files.clone()).await.ok().flatten();
            let rank = match running.get(&node) {
                _ if owner.is_none_or(|owner| owner.group != group) => {
                    Err("has no data of this cluster and generation".to_owned())
                }
                Some(status) if !status.alarms.is_empty() => {
                    Err(format!("has raised an alarm: {}", json!(status.alarms)))
                }
                Some(status) => Ok((status.is_ready(), None, Some(status.committed))),
                None => match Image::open(files).await {
                    // Running nodes are ranked by their commit index, so the last entry counts only if all
                    // nodes are stopped.
                    Ok(image) => Ok((
                        false,
                        image.last().filter(|_| running.is_empty()),
                        image.committed(),
                    )),
                    Err(error) => Err(format!("can't be read: {error}")),
                },
            };
            match rank {
                Ok(rank) => best = best.max(Some((rank, node, disk))),
                Err(why) => unfit.push(format!("node {node} {why}")),
            }
        }
        best.map(|(_, node, disk)| (node, disk)).ok_or_else(|| {
            let which = self.id.map_or("any node".to_owned(), |id| format!("node {id}"));
            at(&self.place.data)(if unfit.is_empty() {
format!("has no data of {which}; run this on the node's machine, and name its data directory with --data")
} else {
unfit.join("; ")
})
        })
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

/// The text of the cluster file, unless it may be another cluster's, or a recovery with it would revoke some
/// of the `voters`. `is_confirmed` means that its nodes, or all their disks, were found.
fn cluster_text(
    (cluster, file): (&Cluster, Option<&Path>),
    genesis: &Genesis,
    voters: &[NodeId],
    is_confirmed: bool,
) -> Result<Option<Vec<u8>>, Failure> {
    let mut unlisted = voters.to_vec();
    unlisted.retain(|node| cluster.node(*node).is_none());
    let lack = (!unlisted.is_empty()).then(|| format!("the file lacks {}", named(&unlisted)));
    let doubt = match (fixed_settings::contradiction(cluster, genesis).or(lack), file) {
        (Some(why), _) => format!("{} doesn't describe this cluster: {why}", cluster.source),
        (None, Some(file)) => return fs::read(file).map(Some).map_err(at(file)),
        (None, None) if is_confirmed => return Ok(Some(SHIPPED.into())),
        (None, None) => "there is no cluster.toml here, and nothing confirms the built-in one".to_owned(),
    };
    errln!(
        "Warning: the backup gets no cluster file, because {doubt}. Name the right one with --cluster, or keep a copy of it."
    );
    Ok(None)
}

/// Copies the disk until the copy has all that was acknowledged, or the node has had its time to catch up.
async fn copy(
    disk: &Path,
    to: &Path,
    goal: Option<Acknowledged>,
    repairer: &Repairer<'_>,
) -> Result<Image, Failure> {
    let mut poll = None;
    loop {
        let image = copy_once(disk, to, repairer).await?;
        let may_catch_up =
            matches!(goal, Some(goal @ Acknowledged::Committed(_)) if goal.missing_from(&image).is_some());
        // The time limit starts after the first copy, which may be slow.
        let poll = poll.get_or_insert_with(|| Poll::new(PAUSE, CATCH_UP));
        if !may_catch_up || !poll.again().await {
            return Ok(image);
        }
    }
}

/// Copies the disk, after having the node repair the archive files that turn out to be damaged.
async fn copy_once(disk: &Path, to: &Path, repairer: &Repairer<'_>) -> Result<Image, Failure> {
    let source = Arc::new(FileDisk::read_only(disk));
    let target = Arc::new(FileDisk::new(to));
    let mut rounds = 0;
    loop {
        let error = match recovery::back_up(source.clone(), target.clone()).await {
            Ok(image) => return Ok(image),
            Err(error) => error,
        };

        // If the search fails too, the copy's own error is the one to report.
        let damaged = offline::damaged_attachments(source.clone(), target.clone()).await;
        let damaged = damaged.unwrap_or_default();
        if damaged.is_empty() || rounds == MAX_REPAIR_ROUNDS {
            return Err(Failure::Usage(format!("can't copy {}: {error}", disk.display())));
        }

        repairer.repair(disk, &damaged).await?;
        rounds += 1;
    }
}
