//! `gridseal audit`: replays a cluster's whole log from the genesis, and compares every certified block.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use ledger::crypto::jws::base64url_decode;
use ledger::{Digest, Genesis};
use protocol::request;
use protocol::response::books::audit::{Block, LogChunk};
use serde_json::json;

use super::support::input_limit::InputLimit;
use super::support::local_nodes::{at, readable};
use super::support::{client, cluster_file, disk_source};
use super::{ClusterPaths, Failure};
use server::audit::replay::{AuditError, Replay, Report};
use server::audit::{NOT_KEPT, record};
use server::base::config::Archiving;
use server::client::ApiRequest;
use server::cluster::disk_log;
use server::keys::identity;
use server::outln;

/// How long a node may take to send one chunk.
const PATIENCE: Duration = Duration::from_secs(60);
/// The largest chunk, in base64.
const MAX_RESPONSE_BYTES: usize = 48 << 20;

/// Replay the whole log from the genesis on this machine, and compare every certified block with the result.
///
/// It trusts only the genesis (--genesis, else that of the data directory): every signature, right, seal and billing run is checked and computed again. The log comes from the nodes (in a
/// jointly founded cluster this needs the role auditor on *), or with --from from a backup or a stopped node. Old epochs are kept in a
/// scratch file in TMPDIR. Exits with 1 if the log doesn't lead to the certified blocks.
#[derive(Debug, Args)]
pub(super) struct Audit {
    /// A backup, a node's directory or a data directory, instead of the running nodes.
    #[arg(long, value_name = "DIR", conflicts_with = "node")]
    from: Option<PathBuf>,
    /// Nodes to contact, as host:port or http://host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    #[command(flatten)]
    place: ClusterPaths,
    #[command(flatten)]
    credentials: client::Credentials,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    limit: InputLimit,
}

/// A replay, and the size of what it has read.
struct Run {
    replay: Replay,
    chunks: u64,
    bytes: usize,
    /// The index after the last replayed entry.
    next: u64,
    /// The log index from which the nodes withhold the log, because it has orders of open books.
    withheld_from: Option<u64>,
}

impl Run {
    fn take(&mut self, chunk: &[u8]) -> Result<(), Failure> {
        let damaged =
            |error| Failure::Refused(format!("chunk {} of the log is damaged: {error}", self.chunks));
        for (index, record) in record::unpack(chunk).map_err(damaged)? {
            self.replay.apply(index, record)?;
            self.next = index.saturating_add(1);
        }
        self.chunks += 1;
        self.bytes += chunk.len();
        Ok(())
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

impl Audit {
    pub(super) async fn run(mut self) -> Result<(), Failure> {
        if self.credentials.genesis.is_none() && self.node.is_empty() {
            cluster_file::follow_up(&mut self.place);
        }
        let path = self
            .credentials
            .genesis
            .clone()
            .unwrap_or_else(|| identity::genesis_path(&self.place.data));
        if !path.exists() {
            return Err(at(&path)(
                "no such file; name the genesis that you trust with --genesis",
            ));
        }
        let genesis = identity::read_genesis(&path)?;
        if !genesis.keeps_log() {
            return Err(at(&path)(NOT_KEPT));
        }
        for disk in self.from.iter().flat_map(|from| disk_source::candidates(from)) {
            self.limit
                .check_disk(&disk)
                .map_err(super::text::printable_failure)?;
        }
        let mut run = Run {
            replay: Replay::new(genesis.clone(), scratch_file()?, Archiving::default().policy()),
            chunks: 0,
            bytes: 0,
            next: 0,
            withheld_from: None,
        };
        let claimed = match &self.from {
            Some(from) => Vec::from_iter(read_disk(from, &genesis, &mut run).await?),
            None => self.read_nodes(&mut run).await?,
        };
        let (billing_runs, clearings) = (run.replay.billing_runs(), run.replay.clearings());
        let report = run.replay.finish(&claimed)?;
        if self.json {
            let mut all = json!(report);
            (all["cluster"], all["log_bytes"]) = (json!(genesis.cluster()), json!(run.bytes));
            all["billing_runs"] = json!(billing_runs);
            all["clearings"] = json!(clearings);
            if let Some(index) = run.withheld_from {
                all["withheld_from"] = json!(index);
            }
            return client::print(&all, false);
        }
        outln!("{}", describe(&report, run.bytes));
        if clearings > 0 {
            outln!("The blocks also have {clearings} market clearing(s), which were computed again.");
        }
        if billing_runs > 0 {
            outln!("All {billing_runs} billing run(s) were computed again, and match.");
        }
        if let Some(index) = run.withheld_from {
            outln!(
                "Not audited: the entries from {index} on, which a node withheld as having orders of open books. Audit again after their gates, or audit a backup."
            );
        }
        Ok(())
    }

    /// Returns the newest certified block according to each node, so that no single one can serve a history of its own.
    async fn read_nodes(&self, run: &mut Run) -> Result<Vec<(u64, Digest)>, Failure> {
        let nodes = client::addresses(&self.node, self.place.cluster.as_deref())?;
        client::check_listening(&nodes).await?;
        let client = self
            .credentials
            .client(nodes, PATIENCE)?
            .with_response_limit(MAX_RESPONSE_BYTES);
        let statuses = client.fetch_all(&request::cluster::Status::new()).await?;
        let certified = |block: &Block| block.certified.then_some((block.index, block.digest.0));
        let mut claimed: Vec<_> = readable(statuses)
            .filter_map(|status| certified(&status.newest_block?))
            .collect();
        loop {
            let ask = ApiRequest::of(&request::audit::Log::new(run.chunks));
            let body = client.call(0, &ask).await?.ok(&ask.action)?;
            // A malformed chunk fails the audit, like a damaged one.
            let malformed = || Failure::Refused("a node's response to audit.log is malformed".to_owned());
            let chunk: LogChunk = serde_json::from_value(body).map_err(|_| malformed())?;
            run.take(&base64url_decode(&chunk.content).ok_or_else(malformed)?)?;
            // Without a market a node has nothing to withhold, so its log must reach the others' newest blocks.
            // Report where the replay ended, not the index that the node claims, which could overstate what was audited.
            let is_withheld = chunk.withheld_from.is_some() && run.replay.has_markets();
            run.withheld_from = is_withheld.then_some(run.next);
            if run.withheld_from.is_some() {
                // The replay ends before the nodes' newest blocks, so compare their versions of the newest replayed one.
                let Some(newest) = run.replay.certified() else {
                    return Ok(Vec::new());
                };
                let request = request::cluster::Blocks::new().from(newest).limit(1);
                let responses = readable(client.fetch_all(&request).await?);
                return Ok(responses
                    .filter_map(|blocks| certified(blocks.first()?))
                    .collect());
            }
            if chunk.last {
                if let Some((index, digest)) = chunk.certified {
                    claimed.push((index, Digest::parse(&digest).ok_or_else(malformed)?));
                }
                return Ok(claimed);
            }
        }
    }
}

/// Returns the newest certified block according to the disk's snapshot.
async fn read_disk(from: &Path, genesis: &Genesis, run: &mut Run) -> Result<Option<(u64, Digest)>, Failure> {
    let (path, image) = disk_source::open(from, genesis).await?;
    let (kept, certified) = disk_log::read(&image).await.map_err(at(&path))?;
    for chunk in &kept.chunks {
        let content = image.attachment(chunk).await;
        run.take(
            &content
                .map_err(|error| Failure::Refused(format!("{}: {}: {error}", path.display(), chunk.name)))?,
        )?;
    }
    for chunk in kept.tail_chunks() {
        run.take(&chunk.map_err(at(&path))?)?;
    }
    Ok(certified)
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

fn describe(report: &Report, bytes: usize) -> String {
    let mut lines = vec![format!(
        "Replayed {} log entries ({} kB compressed): {} signed actions, {} refused ones, and {} seals in {} blocks.",
        report.entries,
        bytes.div_ceil(1000),
        report.actions,
        report.refused,
        report.seals,
        report.blocks
    )];
    lines.push(match report.newest {
        Some((index, digest)) => format!(
            "All {} certified blocks match. The newest is block {index}, header {digest}.",
            report.certified
        ),
        None => "No block is certified yet, so there was nothing to compare.".to_owned(),
    });
    lines.push(format!(
        "The voters are nodes {:?}.",
        Vec::from_iter(&report.voters)
    ));
    if report.blocks > report.certified {
        lines.push(format!(
            "{} later block(s) await their certificate.",
            report.blocks - report.certified
        ));
    }
    if report.recoveries > 0 {
        lines.push(format!(
            "The cluster was recovered {} time(s); what was abandoned then is not in the log.",
            report.recoveries
        ));
    }
    let dissent = |(node, index)| {
        format!("Node {node} signed another header than the replayed one, first for block {index}.")
    };
    lines.extend(report.dissenters.iter().map(dissent));
    lines.join("\n")
}
