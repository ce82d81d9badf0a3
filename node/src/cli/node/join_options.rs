//! The options of `gridseal node --join`.

use std::path::{Path, PathBuf};

use admin::members::join::Joining;
use admin::{cluster_file, member_files};
use causes::{Command, Failure};
use clap::Args;
use gridseal_client::Connector;
use terminal::errln;

use crate::cli::ClusterPaths;
use crate::cli::printed_commands::{Printed as _, printed, reporter};

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct Join {
    /// Join a jointly founded cluster whose admins have run `gridseal member add` with your card. These are
    /// the other members' cards.
    #[arg(long = "join", value_name = "CARD", num_args = 1.., requires = "fingerprint", conflicts_with = "named_id")]
    cards: Vec<PathBuf>,
    /// The cluster's fingerprint, as a member told you by phone or in person. `gridseal keys show` prints it.
    #[arg(long, num_args = 1.., requires = "cards")]
    fingerprint: Vec<String>,
    #[arg(from_global)]
    ca: Option<PathBuf>,
}

fn cluster_path(place: &ClusterPaths) -> &Path {
    place.cluster.as_deref().unwrap_or(Path::new(cluster_file::HERE))
}

impl Join {
    /// The files that joining writes; none without `--join`.
    pub(super) fn written_paths(&self, place: &ClusterPaths) -> Vec<PathBuf> {
        if self.cards.is_empty() {
            Vec::new()
        } else {
            [vec![place.data.clone()], member_files::paths(cluster_path(place))].concat()
        }
    }

    /// Does nothing without `--join`, or if the node has joined before.
    pub(super) async fn run(&self, place: &ClusterPaths, connector: &Connector) -> Result<(), Failure> {
        if self.cards.is_empty() {
            return Ok(());
        }

        let joining = Joining {
            cards: &self.cards,
            fingerprint: &self.fingerprint,
            ca: self.ca.as_deref(),
            data: &place.data,
            cluster_file: cluster_path(place),
            connector,
            reporter: &reporter(),
        };
        let Some(joined) = joining.run().await? else {
            return Ok(());
        };

        for voter in joined.voters_without_card {
            errln!(
                "warning: you gave no card of node {voter}, so your commands won't contact it. Add it with: {}",
                Command::new("member add CARD").option("id", voter).printed()
            );
        }
        errln!(
            "This is node {}. It votes once it has caught up, if the admins have promoted it. From now on, `{}` starts it.",
            joined.node,
            printed("node")
        );
        Ok(())
    }
}
