//! `gridseal down`: stops a `gridseal up`, and deletes its cluster on request.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use admin::cluster_file::DATA;
use admin::cluster_file::running_up::RunningUp;
use causes::{Command, Failure, at};
use clap::Args;
use formatting::printable;
use local_cluster::deletion::{self, Deletion};
use local_cluster::up_lock;
use protocol::response::node::certificate::named;
use terminal::{errln, outln};

use super::printed_commands::{Printed as _, printed};
use super::support::confirmation;

/// Stop the nodes of `gridseal up`, whether it runs in the background or in another terminal.
///
/// It returns once all of them have exited, and also succeeds if none was running. The data is kept for the
/// next `gridseal up`, unless you pass --delete.
#[derive(Debug, Args)]
pub(super) struct Down {
    /// The cluster's data directory; by default that of the only cluster here.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Also delete the cluster's keys, ledgers and logs. Only for a development cluster. Links and files that
    /// aren't the cluster's own are kept.
    #[arg(long)]
    delete: bool,
    /// Delete without asking.
    #[arg(long, requires = "delete")]
    yes: bool,
}

impl Down {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let data = self.find_data()?;
        if self.delete {
            return self.stop_and_delete(&data).await;
        }

        if stop(&data).await? {
            return Ok(());
        }
        outln!("No `{}` is running on {}.", printed("up"), shown(&data));

        // The nodes of a killed `up` take a moment to exit.
        let others = deletion::lasting_nodes(&data).await?;
        if !others.is_empty() {
            errln!(
                "It is still used by {}, which you must stop yourself.",
                named(&others)
            );
        }
        Ok(())
    }

    fn find_data(&self) -> Result<PathBuf, Failure> {
        if let Some(data) = &self.data {
            return Ok(data.clone());
        }

        let mut clusters = folders_here();
        clusters.retain(|data| up_lock::is_held(data) || deletion::has_cluster(data));
        if clusters.len() > 1 && !self.delete {
            clusters.retain(|data| up_lock::is_held(data));
        }
        if clusters.len() <= 1 {
            return Ok(clusters.pop().unwrap_or_else(|| DATA.into()));
        }

        let words = if self.delete { "down --delete" } else { "down" };
        let mut message = "several clusters are here; choose one:".to_owned();
        for data in clusters {
            let command = Command::new(words).option("data", data.display());
            message += &format!("\n  {}", command.printed());
        }
        Err(Failure::usage(message))
    }

    async fn stop_and_delete(&self, data: &Path) -> Result<(), Failure> {
        let Some(deletion) = Deletion::check(data)? else {
            stop(data).await?;
            outln!("There is no cluster in {}, so nothing was deleted.", shown(data));
            return Ok(());
        };
        let folder = shown(&data.canonicalize().map_err(at(data))?);
        if !self.yes {
            let question = format!("Delete the cluster in {folder} for good, with its keys and its ledger?");
            confirmation::ask(&question)
                .map_err(|failure| failure.reworded(|why| format!("{folder}: {why}")))?;
        }

        stop(data).await?;
        let kept = deletion.run().await?;

        outln!("Deleted the cluster in {folder}.");
        if !kept.is_empty() {
            outln!("These are links or unknown files, and were kept:");
        }
        for path in kept {
            outln!("  {}", shown(&path));
        }
        Ok(())
    }
}

/// Returns whether an `up` was running.
async fn stop(data: &Path) -> Result<bool, Failure> {
    let was_running = up_lock::stop(data).await?;
    if was_running {
        outln!("Stopped the cluster in {}.", shown(data));
    }
    Ok(was_running)
}

/// The folders in the current one, and the data directory of the `up` that was started here, each once.
fn folders_here() -> Vec<PathBuf> {
    let entries = fs::read_dir(".").into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| PathBuf::from(entry.file_name())));
    paths.extend(RunningUp::find(Path::new("")).map(|up| up.data));

    // Of several names for one folder, a link is the worst, because no deletion follows it.
    paths.sort_by_key(|path| path.is_symlink());
    let mut folders = BTreeMap::new();
    for path in paths {
        if let Ok(real) = path.canonicalize() {
            folders.entry(real).or_insert(path);
        }
    }
    folders.into_values().collect()
}

fn shown(path: &Path) -> String {
    printable(&path.display().to_string()).to_string()
}
