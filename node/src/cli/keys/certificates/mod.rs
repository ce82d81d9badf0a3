//! `gridseal keys certificates`: makes and renews the HTTPS certificates of one operator's nodes.

mod wording;

use std::path::{Path, PathBuf};

use admin::certificates::Plan;
use admin::cluster_file;
use admin::member_files::{self, MemberFiles};
use causes::{Failure, at};
use clap::Args;
use config::identity;
use ledger::NodeId;
use server::base::seams::{Clock as _, SystemClock};
use terminal::outln;

use crate::cli::ClusterPaths;
use crate::cli::printed_commands::printed;
use crate::cli::support::cluster_paths;

#[derive(Debug, Args)]
pub(super) struct Certificates {
    #[command(flatten)]
    place: ClusterPaths,
    /// Also replace certificates that are far from their expiry, as after the loss of a key.
    #[arg(long)]
    renew: bool,
    /// With --renew: only that of this node. Can be repeated.
    #[arg(long, value_name = "ID", requires = "renew")]
    id: Vec<NodeId>,
}

/// The cluster file that a command for these paths updates.
fn cluster_path(place: &ClusterPaths) -> PathBuf {
    cluster_paths::path_of(place).unwrap_or_else(|| cluster_file::HERE.into())
}

/// The paths that making certificates may write.
pub(super) fn written_paths(place: &ClusterPaths) -> Vec<PathBuf> {
    [
        vec![place.data.clone()],
        member_files::paths(&cluster_path(place)),
    ]
    .concat()
}

/// Makes the certificates of a cluster that is being founded. Returns which files go where, if it has made
/// any.
pub(super) fn found(file: &Path, data: &Path) -> Result<Option<String>, Failure> {
    let Some(plan) = Plan::of_new_cluster(MemberFiles::read(file)?, data, SystemClock.now())? else {
        return Ok(None);
    };

    plan.write()?;
    wording::founded(&plan, file).map(Some)
}

impl Certificates {
    pub(super) fn written_paths(&self) -> Vec<PathBuf> {
        written_paths(&self.place)
    }

    pub(super) fn run(self) -> Result<(), Failure> {
        let data = &self.place.data;
        let genesis = identity::load_genesis(data)?;
        if genesis.is_joint() {
            return Err(at(data)(format!(
                "belongs to a jointly founded cluster, whose certificates are in the parties' cards. To renew yours, repeat \
                 `{}` with --renew",
                printed("keys card")
            )));
        }

        let file = cluster_path(&self.place);
        let files = MemberFiles::read(&file)?;
        let cluster = files.cluster()?;
        if let Some(unknown) = self.id.iter().find(|id| cluster.node(**id).is_none()) {
            return Err(at(&file)(format!("has no node {unknown}")));
        }
        let mut renewed = self.id;
        if self.renew && renewed.is_empty() {
            renewed.extend(cluster.nodes.iter().map(|node| node.id));
        }

        let plan = Plan::of_running_cluster(files, data, &renewed, SystemClock.now())?;
        plan.write()?;
        outln!("{}", wording::updated(&plan, &file)?);
        Ok(())
    }
}
