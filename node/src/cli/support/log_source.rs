//! The options that say where `audit` and `log` read a kept log, and which genesis they trust.

use std::path::PathBuf;
use std::time::Duration;

use admin::{cluster_file, disk_source, reachability};
use causes::{Failure, at};
use clap::Args;
use config::identity;
use gridseal_client::Connector;
use history::reader::{Claims, Reader, Visitor, check_files};
use jiff::tz::TimeZone;
use ledger::{Genesis, Role};
use server::audit::NOT_KEPT;
use session::Session;
use terminal::text;

use super::input_limit::LimitOption;
use super::{client, cluster_paths};
use crate::cli::ClusterPaths;
use crate::cli::printed_commands::{printable_failure, reporter};

/// How long a node may take to send one chunk.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The largest chunk, in base64.
const MAX_RESPONSE_BYTES: usize = 48 << 20;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct Source {
    /// A backup, a node's directory or a data directory, instead of the running nodes.
    #[arg(long, value_name = "DIR", conflicts_with = "node")]
    from: Option<PathBuf>,
    /// Nodes to contact, as host:port or http://host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// The directory with genesis.json; by default that of the `gridseal up` that runs here, else data.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    credentials: client::Credentials,
    #[command(flatten)]
    limit: LimitOption,
}

impl Source {
    /// Reads the trusted genesis, and checks that `--from` isn't too large to be opened.
    fn prepare(&mut self) -> Result<(PathBuf, Genesis), Failure> {
        let path = self.choose_genesis();
        if !path.exists() {
            return Err(at(&path)(
                "no such file; name the genesis that you trust with --genesis",
            ));
        }
        let genesis = identity::read_genesis(&path)?;

        for disk in self.from.iter().flat_map(|from| disk_source::candidates(from)) {
            let manifest = config::identity::backup_manifest_path(&disk);
            let checked = self.limit.get().check_disk(&disk, manifest);
            checked.map_err(|error| printable_failure(error.into()))?;
        }
        Ok((path, genesis))
    }

    /// Starts a replay at the trusted genesis.
    pub(in crate::cli) fn open(&mut self) -> Result<Reader, Failure> {
        self.credentials.needs(Role::Auditor, Some("*"));

        let (path, genesis) = self.prepare()?;
        if !genesis.keeps_log() {
            return Err(at(&path)(NOT_KEPT));
        }
        Ok(Reader::new(genesis)?)
    }

    /// The cluster's time zone, if it is stored beside the trusted genesis.
    pub(in crate::cli) fn time_zone(&mut self) -> Result<Option<TimeZone>, Failure> {
        let name = identity::load_time_zone(&self.choose_genesis().with_file_name(""))?;
        Ok(name.and_then(|name| TimeZone::get(&name).ok()))
    }

    /// The genesis to trust. It is always a file, because a node's own word for it would prove nothing.
    fn choose_genesis(&mut self) -> PathBuf {
        if let Some(file) = &self.credentials.genesis {
            return file.clone();
        }
        if let Some(data) = &self.data {
            return identity::genesis_path(data);
        }

        let mut place = ClusterPaths {
            cluster: self.cluster.clone(),
            data: cluster_file::DATA.into(),
        };
        if self.from.is_some() {
            cluster_paths::follow_up(&mut place);
        } else if self.cluster.is_none()
            && self.node.is_empty()
            && let Some(data) = cluster_file::other_data(&place.data)
        {
            let file = identity::genesis_path(&data);
            text::note(&format!(
                "Using {}, the genesis of the cluster that runs here.",
                file.display()
            ));
            // A key would otherwise sign its reads for the cluster in the default directory.
            self.credentials.genesis = Some(file.clone());
            return file;
        }
        identity::genesis_path(&place.data)
    }

    pub(in crate::cli) async fn connect(&self, connector: &Connector) -> Result<Session, Failure> {
        let nodes = client::addresses(&self.node, self.cluster.as_deref(), connector)?;
        reachability::check_listening(&nodes).await?;
        let session = self.credentials.client(nodes, TIMEOUT)?;
        Ok(session.map_client(|client| client.with_response_limit(MAX_RESPONSE_BYTES)))
    }

    /// Checks the files that the snapshot of `--from` refers to, and returns their number. A recovery needs
    /// all of them, although the replay reads only those of the log.
    pub(in crate::cli) async fn check_files(&mut self) -> Result<Option<usize>, Failure> {
        let Some(from) = self.from.clone() else {
            return Ok(None);
        };
        let (_, genesis) = self.prepare()?;
        Ok(Some(check_files(&from, &genesis, &reporter()).await?))
    }

    /// Replays the log to its present end.
    pub(in crate::cli) async fn read(
        &self,
        reader: &mut Reader,
        visit: &mut Visitor<'_, Failure>,
        connector: &Connector,
    ) -> Result<Claims, Failure> {
        match &self.from {
            Some(from) => reader.read_disk(from, &reporter(), visit).await,
            None => reader.read_nodes(&self.connect(connector).await?, visit).await,
        }
    }
}
