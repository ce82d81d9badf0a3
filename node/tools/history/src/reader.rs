//! Reads a kept log from the nodes or from a disk, and replays it, for `audit` and `log`.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use config::{Archiving, identity};
use gridseal_client::{ApiRequest, Client};
use jiff::tz::TimeZone;
use ledger::crypto::jws::base64url_decode;
use ledger::{Applied, Digest, Entry, Genesis, Ledger, Role};
use protocol::request;
use protocol::response::books::audit::{Block, LogChunk};
use terminal::progress::Progress;

use crate::cli::support::input_limit::LimitOption;
use crate::cli::support::local_nodes::{at, readable};
use crate::cli::support::{client, cluster_file, disk_source};
use crate::cli::{ClusterPaths, Failure, refusals, text};
use server::audit::NOT_KEPT;
use server::audit::record::{self, Record};
use server::audit::replay::{AuditError, Replay};
use server::cluster::disk_log;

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
            checked.map_err(|error| text::printable_failure(error.into()))?;
        }
        Ok((path, genesis))
    }

    /// Starts a replay at the trusted genesis.
    pub(in crate::cli) fn open(&mut self) -> Result<Reader, Failure> {
        refusals::needs(Role::Auditor, Some("*"));

        let (path, genesis) = self.prepare()?;
        if !genesis.keeps_log() {
            return Err(at(&path)(NOT_KEPT));
        }
        Ok(Reader {
            replay: Replay::new(genesis.clone(), scratch_file()?, Archiving::default().policy()),
            genesis,
            bytes: 0,
            withheld_from: None,
            chunk: 0,
            next: 0,
            resume_after: None,
        })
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
            cluster_file::follow_up(&mut place);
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

    pub(in crate::cli) async fn connect(&self) -> Result<Client, Failure> {
        let nodes = client::addresses(&self.node, self.cluster.as_deref())?;
        client::check_listening(&nodes).await?;
        let client = self.credentials.client(nodes, TIMEOUT)?;
        Ok(client.with_response_limit(MAX_RESPONSE_BYTES))
    }

    /// Checks the files that the snapshot of `--from` refers to, and returns their number. A recovery needs
    /// all of them, although the replay reads only those of the log.
    pub(super) async fn check_files(&mut self) -> Result<Option<usize>, Failure> {
        let Some(from) = self.from.clone() else {
            return Ok(None);
        };
        let (_, genesis) = self.prepare()?;
        let (path, image) = disk_source::open(&from, &genesis).await?;
        let files = image.attachments();

        let mut damaged = String::new();
        for file in files {
            let defect = match image.attachment(file).await {
                Ok(_) => continue,
                Err(error) if error.kind() == ErrorKind::NotFound => "missing".to_owned(),
                Err(error) if error.kind() == ErrorKind::InvalidData => "corrupt".to_owned(),
                Err(error) => format!("unreadable: {error}"),
            };
            damaged += &format!("\n  archive/{} is {defect}", file.name.escape_debug());
        }

        if damaged.is_empty() {
            return Ok(Some(files.len()));
        }
        Err(Failure::Refused(format!(
            "the audit failed: {} has damaged files, so no cluster can be recovered from it:{damaged}\nCopy them from a node or another \
             backup, or take a new backup",
            path.display()
        )))
    }

    /// Replays the log to its present end.
    pub(in crate::cli) async fn read(
        &self,
        reader: &mut Reader,
        visit: &mut Visitor<'_>,
    ) -> Result<Claims, Failure> {
        match &self.from {
            Some(from) => reader.read_disk(from, visit).await,
            None => reader.read_nodes(&self.connect().await?, visit).await,
        }
    }
}

/// A record that has just been replayed.
pub(in crate::cli) struct Step<'a> {
    pub(in crate::cli) index: u64,
    pub(in crate::cli) record: &'a Record,
    /// Its content and results, if it is a valid entry of the ledger.
    pub(in crate::cli) executed: Option<(Entry, Applied)>,
    /// The state after it.
    pub(in crate::cli) ledger: &'a Ledger,
}

pub(in crate::cli) type Visitor<'a> = dyn FnMut(&Step<'_>) -> Result<(), Failure> + 'a;

/// The index and digest of blocks that the log's source calls certified. The replay must have certified them
/// too.
type Claims = Vec<(u64, Digest)>;

/// A replay, and how far it has read.
pub(in crate::cli) struct Reader {
    pub(in crate::cli) genesis: Genesis,
    pub(in crate::cli) replay: Replay,
    /// The compressed size of what was read.
    pub(super) bytes: usize,
    /// The log index from which the nodes withhold the log, because it has orders of open books.
    pub(in crate::cli) withheld_from: Option<u64>,
    /// The number of the chunk to read next.
    chunk: u64,
    /// The index after the last replayed entry.
    next: u64,
    /// The last replayed record, if it came from a chunk that was still growing and so has to be read again.
    resume_after: Option<(u64, Record)>,
}

impl Reader {
    /// Returns the newest certified block according to each node, so that no single one can serve a history
    /// of its own.
    async fn read_nodes(&mut self, client: &Client, visit: &mut Visitor<'_>) -> Result<Claims, Failure> {
        let statuses = Vec::from_iter(readable(
            client.fetch_all(&request::cluster::Status::new()).await?,
        )?);
        let certified = |block: &Block| block.certified.then_some((block.index, block.digest.0));
        let newest_blocks = statuses.iter().filter_map(|status| status.newest_block.as_ref());
        let mut claimed = Vec::from_iter(newest_blocks.filter_map(certified));

        let last_index = statuses.iter().map(|status| status.applied).max();
        claimed.extend(self.catch_up(client, 0, last_index, visit).await?);
        if self.withheld_from.is_none() {
            return Ok(claimed);
        }

        // The replay ends before the nodes' newest blocks, so compare their versions of the newest replayed
        // one.
        let Some(newest) = self.replay.certified() else {
            return Ok(Vec::new());
        };
        let request = request::cluster::Blocks::new().from(newest).limit(1);
        let responses = readable(client.fetch_all(&request).await?)?;
        Ok(responses
            .filter_map(|blocks| certified(blocks.first()?))
            .collect())
    }

    /// Replays the records that are new, asking `node` first. With `last_index`, it shows its progress
    /// through a log of several chunks.
    pub(in crate::cli) async fn catch_up(
        &mut self,
        client: &Client,
        mut node: usize,
        last_index: Option<u64>,
        visit: &mut Visitor<'_>,
    ) -> Result<Claims, Failure> {
        // A malformed chunk fails the audit, like a damaged one.
        let malformed = || Failure::Refused("a node's response to audit.log is malformed".to_owned());
        let mut progress = None;
        let certified = loop {
            let ask = ApiRequest::of(&request::audit::Log::new(self.chunk));
            let response = client.call(node, &ask).await?;
            // Stay with the node that responded, since one that is cut off would delay every chunk.
            node = (0..client.len())
                .find(|place| client.address(*place) == response.node)
                .unwrap_or(node);
            let chunk: LogChunk =
                serde_json::from_value(response.ok(&ask.action)?).map_err(|_| malformed())?;
            if progress.is_none() && !chunk.last {
                progress = last_index.map(|last| Progress::new("log entries", last.saturating_add(1)));
            }

            let before = self.next;
            self.take(
                &base64url_decode(&chunk.content).ok_or_else(malformed)?,
                chunk.last,
                visit,
            )?;
            if let Some(progress) = &progress {
                // The log may have grown since its length was read.
                let end = last_index.unwrap_or_default().saturating_add(1);
                progress.add(self.next.min(end).saturating_sub(before));
            }

            // Without a market a node has nothing to withhold, so its log must reach the others' newest
            // blocks. Report where the replay ended, not the index that the node claims, which could
            // overstate what was audited.
            let is_withheld = chunk.withheld_from.is_some() && self.replay.has_markets();
            self.withheld_from = is_withheld.then_some(self.next);
            if is_withheld {
                break None;
            }
            if chunk.last {
                break chunk.certified;
            }
        };

        if let Some(progress) = progress {
            progress.finish();
        }
        match certified {
            Some((index, digest)) => Ok(vec![(index, Digest::parse(&digest).ok_or_else(malformed)?)]),
            None => Ok(Vec::new()),
        }
    }

    /// Returns the newest certified block according to the disk's snapshot.
    async fn read_disk(&mut self, from: &Path, visit: &mut Visitor<'_>) -> Result<Claims, Failure> {
        let (path, image) = disk_source::open(from, &self.genesis).await?;
        let (kept, certified) = disk_log::read(&image).await.map_err(at(&path))?;
        let tail: Vec<_> = kept.tail_chunks().collect::<Result<_, _>>().map_err(at(&path))?;

        let chunks = kept.chunks.len() + tail.len();
        let progress = (chunks > 1).then(|| Progress::new("chunks of the log", chunks as u64));
        let mut take = |content: &[u8]| -> Result<(), Failure> {
            self.take(content, false, visit)?;
            if let Some(progress) = &progress {
                progress.add(1);
            }
            Ok(())
        };
        for chunk in &kept.chunks {
            let unreadable = |error| Failure::Refused(format!("{}: {}: {error}", path.display(), chunk.name));
            take(&image.attachment(chunk).await.map_err(unreadable)?)?;
        }
        for content in tail {
            take(&content)?;
        }

        if let Some(progress) = progress {
            progress.finish();
        }
        Ok(Vec::from_iter(certified))
    }

    fn take(&mut self, chunk: &[u8], is_growing: bool, visit: &mut Visitor<'_>) -> Result<(), Failure> {
        let damaged =
            |error| Failure::Refused(format!("chunk {} of the log is damaged: {error}", self.chunk));
        let mut records = record::unpack(chunk).map_err(damaged)?;

        let known = self.count_known(&records)?;
        for (index, record) in &records[known..] {
            let executed = self.replay.step(*index, record)?;
            self.next = index.saturating_add(1);
            visit(&Step {
                index: *index,
                record,
                executed,
                ledger: self.replay.ledger(),
            })?;
        }

        self.bytes += chunk.len();
        if !is_growing {
            self.chunk += 1;
        } else if self.resume_after.is_none() {
            self.resume_after = records.pop();
        }
        Ok(())
    }

    /// The number of a chunk's first records that were replayed while it was still growing.
    fn count_known(&mut self, records: &[(u64, Record)]) -> Result<usize, Failure> {
        let Some(last) = &self.resume_after else {
            return Ok(0);
        };
        // A node's newest records can fill several chunks before it has written them.
        let Some(place) = records.iter().position(|(index, _)| *index >= last.0) else {
            return Ok(records.len());
        };
        if records[place] != *last {
            return Err(Failure::Refused(format!(
                "the log no longer has entry {} as it was read before",
                last.0
            )));
        }
        self.resume_after = None;
        Ok(place + 1)
    }
}

impl From<AuditError> for Failure {
    fn from(error: AuditError) -> Failure {
        match error {
            AuditError::Mismatch(what) => Failure::Refused(format!("the audit failed: {what}")),
            AuditError::Io(error) => Failure::Usage(error.to_string()),
        }
    }
}

/// Creates an unlinked temporary file, whose space is freed when the process ends.
fn scratch_file() -> Result<File, Failure> {
    use std::os::unix::fs::OpenOptionsExt as _;
    let path = std::env::temp_dir().join(format!("gridseal-audit-{}", client::random_key()?));
    let file = File::options()
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&path);
    file.and_then(|file| fs::remove_file(&path).map(|()| file))
        .map_err(at(&path))
}
