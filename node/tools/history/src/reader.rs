//! Reads a kept log from the nodes or from a disk, and replays it, for `audit` and `log`.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::Path;

use admin::disk_source;
use admin::local_nodes::readable;
use causes::{Failure, at};
use config::Archiving;
use gridseal_client::ApiRequest;
use ledger::crypto::jws::base64url_decode;
use ledger::{Applied, Digest, Entry, Genesis, Ledger};
use protocol::request;
use protocol::response::books::audit::{Block, LogChunk};
use reporter::Reporter;
use server::audit::record::{self, Record};
use server::audit::replay::Replay;
use server::cluster::disk_log;
use session::Session;
use session::idempotency;

/// A record that has just been replayed.
pub struct Step<'a> {
    /// Its log index.
    pub index: u64,
    /// The record as it was kept.
    pub record: &'a Record,
    /// Its content and results, if it is a valid entry of the ledger.
    pub(crate) executed: Option<(Entry, Applied)>,
    /// The state after it.
    pub(crate) ledger: &'a Ledger,
}

/// Gets each record after it is replayed. An error ends the reading.
pub type Visitor<'a> = dyn FnMut(&Step<'_>) -> Result<(), Failure> + 'a;

/// The index and digest of blocks that the log's source calls certified. The replay must have certified them
/// too.
pub type Claims = Vec<(u64, Digest)>;

/// A replay, and how far it has read.
pub struct Reader {
    /// The trusted genesis.
    pub genesis: Genesis,
    /// The state after the records so far.
    pub replay: Replay,
    /// The compressed size of what was read.
    pub bytes: usize,
    /// The log index from which the nodes withhold the log, because it has orders of open books.
    pub withheld_from: Option<u64>,
    /// The number of the chunk to read next.
    chunk: u64,
    /// The index after the last replayed entry.
    next: u64,
    /// The last replayed record, if it came from a chunk that was still growing and so has to be read again.
    resume_after: Option<(u64, Record)>,
}

impl Reader {
    /// Starts a replay at a trusted genesis.
    pub fn new(genesis: Genesis) -> Result<Reader, Failure> {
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

    /// Returns the newest certified block according to each node, so that no single one can serve a history
    /// of its own.
    pub async fn read_nodes(&mut self, client: &Session, visit: &mut Visitor<'_>) -> Result<Claims, Failure> {
        let statuses = Vec::from_iter(readable(
            client.fetch_all(&request::cluster::Status::new()).await?,
            client.reporter(),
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
        let responses = readable(client.fetch_all(&request).await?, client.reporter())?;
        Ok(responses
            .filter_map(|blocks| certified(blocks.first()?))
            .collect())
    }

    /// Replays the records that are new, asking `node` first. With `last_index`, it shows its progress
    /// through a log of several chunks.
    pub async fn catch_up(
        &mut self,
        client: &Session,
        mut node: usize,
        last_index: Option<u64>,
        visit: &mut Visitor<'_>,
    ) -> Result<Claims, Failure> {
        // A malformed chunk fails the audit, like a damaged one.
        let malformed = || Failure::refused("a node's response to audit.log is malformed".to_owned());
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
                progress =
                    last_index.map(|last| client.reporter().progress("log entries", last.saturating_add(1)));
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
    pub async fn read_disk(
        &mut self,
        from: &Path,
        reporter: &Reporter,
        visit: &mut Visitor<'_>,
    ) -> Result<Claims, Failure> {
        let (path, image) = disk_source::open(from, &self.genesis, reporter).await?;
        let (kept, certified) = disk_log::read(&image).await.map_err(at(&path))?;
        let tail: Vec<_> = kept.tail_chunks().collect::<Result<_, _>>().map_err(at(&path))?;

        let chunks = kept.chunks.len() + tail.len();
        let progress = (chunks > 1).then(|| reporter.progress("chunks of the log", chunks as u64));
        let mut take = |content: &[u8]| -> Result<(), Failure> {
            self.take(content, false, visit)?;
            if let Some(progress) = &progress {
                progress.add(1);
            }
            Ok(())
        };
        for chunk in &kept.chunks {
            let unreadable = |error| Failure::refused(format!("{}: {}: {error}", path.display(), chunk.name));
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
            |error| Failure::refused(format!("chunk {} of the log is damaged: {error}", self.chunk));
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
            return Err(Failure::refused(format!(
                "the log no longer has entry {} as it was read before",
                last.0
            )));
        }
        self.resume_after = None;
        Ok(place + 1)
    }
}

/// Creates an unlinked temporary file, whose space is freed when the process ends.
fn scratch_file() -> Result<File, Failure> {
    use std::os::unix::fs::OpenOptionsExt as _;
    let path = std::env::temp_dir().join(format!("gridseal-audit-{}", idempotency::random_key()?));
    let file = File::options()
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&path);
    file.and_then(|file| fs::remove_file(&path).map(|()| file))
        .map_err(at(&path))
}

/// Checks the files that the snapshot of a disk refers to, and returns their number.
pub async fn check_files(from: &Path, genesis: &Genesis, reporter: &Reporter) -> Result<usize, Failure> {
    let (path, image) = disk_source::open(from, genesis, reporter).await?;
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
        return Ok(files.len());
    }
    Err(Failure::refused(format!(
        "the audit failed: {} has damaged files, so no cluster can be recovered from it:{damaged}\nCopy them from a node or another \
             backup, or take a new backup",
        path.display()
    )))
}
