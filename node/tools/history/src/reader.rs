//! Reads a kept log from the nodes or from a disk, and replays it, for `audit` and `log`.

use std::fs::{self, File};
use std::path::Path;

use admin::disk_source;
use admin::local_nodes::readable;
use config::Archiving;
use gridseal_client::ApiRequest;
use ledger::crypto::jws::base64url_decode;
use ledger::{Applied, Digest, Entry, Genesis, Ledger};
use protocol::response::books::audit::{Block, LogChunk};
use protocol::{Call, request};
use reporter::Reporter;
use server::audit::record::{self, Record};
use server::audit::replay::Replay;
use server::cluster::disk_log;
use session::Session;
use session::idempotency;

use crate::error::{Error, at};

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

/// Gets each record after it is replayed. An error, which is of the caller's own type, ends the reading.
pub type Visitor<'a, E> = dyn FnMut(&Step<'_>) -> Result<(), E> + 'a;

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
    pub fn new(genesis: Genesis) -> Result<Reader, Error> {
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
    pub async fn read_nodes<E: From<Error>>(
        &mut self,
        session: &Session,
        visit: &mut Visitor<'_, E>,
    ) -> Result<Claims, E> {
        let statuses = ask_all(session, &request::cluster::Status::new()).await?;
        let certified = |block: &Block| block.certified.then_some((block.index, block.digest.0));
        let newest_blocks = statuses.iter().filter_map(|status| status.newest_block.as_ref());
        let mut claimed = Vec::from_iter(newest_blocks.filter_map(certified));

        let last_index = statuses.iter().map(|status| status.applied).max();
        claimed.extend(self.catch_up(session, 0, last_index, visit).await?);
        if self.withheld_from.is_none() {
            return Ok(claimed);
        }

        // The replay ends before the nodes' newest blocks, so compare their versions of the newest replayed
        // one.
        let Some(newest) = self.replay.certified() else {
            return Ok(Vec::new());
        };
        let request = request::cluster::Blocks::new().from(newest).limit(1);
        let responses = ask_all(session, &request).await?;
        Ok(responses
            .iter()
            .filter_map(|blocks| certified(blocks.first()?))
            .collect())
    }

    /// Replays the records that are new, asking `node` first. With `last_index`, it shows its progress
    /// through a log of several chunks.
    pub async fn catch_up<E: From<Error>>(
        &mut self,
        session: &Session,
        mut node: usize,
        last_index: Option<u64>,
        visit: &mut Visitor<'_, E>,
    ) -> Result<Claims, E> {
        let mut progress = None;
        let certified = loop {
            let (responder, chunk) = fetch_chunk(session, node, self.chunk).await?;
            // Stay with the node that responded, since one that is cut off would delay every chunk.
            node = responder;
            if progress.is_none() && !chunk.last {
                progress =
                    last_index.map(|last| session.reporter().progress("log entries", last.saturating_add(1)));
            }

            let before = self.next;
            self.take(
                &base64url_decode(&chunk.content).ok_or(Error::MalformedResponse)?,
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
            Some((index, digest)) => Ok(vec![(
                index,
                Digest::parse(&digest).ok_or(Error::MalformedResponse)?,
            )]),
            None => Ok(Vec::new()),
        }
    }

    /// Returns the newest certified block according to the disk's snapshot.
    pub async fn read_disk<E: From<Error>>(
        &mut self,
        from: &Path,
        reporter: &Reporter,
        visit: &mut Visitor<'_, E>,
    ) -> Result<Claims, E> {
        let (path, image) = disk_source::open(from, &self.genesis, reporter)
            .await
            .map_err(Error::Disk)?;
        let (kept, certified) = disk_log::read(&image).await.map_err(at(&path))?;
        let tail: Vec<_> = kept.tail_chunks().collect::<Result<_, _>>().map_err(at(&path))?;

        let chunks = kept.chunks.len() + tail.len();
        let progress = (chunks > 1).then(|| reporter.progress("chunks of the log", chunks as u64));
        let mut take = |content: &[u8]| -> Result<(), E> {
            self.take(content, false, visit)?;
            if let Some(progress) = &progress {
                progress.add(1);
            }
            Ok(())
        };
        for chunk in &kept.chunks {
            let unreadable = |source| Error::UnreadableChunk {
                disk: path.clone(),
                name: chunk.name.clone(),
                source,
            };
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

    fn take<E: From<Error>>(
        &mut self,
        chunk: &[u8],
        is_growing: bool,
        visit: &mut Visitor<'_, E>,
    ) -> Result<(), E> {
        let damaged = |source| Error::DamagedChunk {
            number: self.chunk,
            source,
        };
        let mut records = record::unpack(chunk).map_err(damaged)?;

        let known = self.count_known(&records)?;
        for (index, record) in &records[known..] {
            let executed = self.replay.step(*index, record).map_err(Error::Replay)?;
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
    fn count_known(&mut self, records: &[(u64, Record)]) -> Result<usize, Error> {
        let Some(last) = &self.resume_after else {
            return Ok(0);
        };
        // A node's newest records can fill several chunks before it has written them.
        let Some(place) = records.iter().position(|(index, _)| *index >= last.0) else {
            return Ok(records.len());
        };
        if records[place] != *last {
            return Err(Error::ChangedEntry { index: last.0 });
        }
        self.resume_after = None;
        Ok(place + 1)
    }
}

/// The readable responses of all nodes.
async fn ask_all<R: Call>(session: &Session, request: &R) -> Result<Vec<R::Response>, Error> {
    Ok(readable(session.fetch_all(request).await?, session.reporter())?.collect())
}

/// The position of the node that responded, and its chunk with this number.
async fn fetch_chunk(session: &Session, first: usize, number: u64) -> Result<(usize, LogChunk), Error> {
    let ask = ApiRequest::of(&request::audit::Log::new(number));
    let response = session.call(first, &ask).await?;
    let responder = (0..session.len()).find(|place| session.address(*place) == response.node);

    let chunk = serde_json::from_value(response.ok(&ask.action)?).map_err(|_| Error::MalformedResponse)?;
    Ok((responder.unwrap_or(first), chunk))
}

/// Creates an unlinked temporary file, whose space is freed when the process ends.
fn scratch_file() -> Result<File, Error> {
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
pub async fn check_files(from: &Path, genesis: &Genesis, reporter: &Reporter) -> Result<usize, Error> {
    let (path, image) = disk_source::open(from, genesis, reporter).await?;
    let files = image.attachments();

    let mut damaged = Vec::new();
    for file in files {
        if let Err(error) = image.attachment(file).await {
            damaged.push((file.name.clone(), error));
        }
    }

    if damaged.is_empty() {
        return Ok(files.len());
    }
    Err(Error::DamagedFiles {
        disk: path,
        files: damaged,
    })
}

#[cfg(test)]
mod tests {
    use causes::{Explain as _, Kind};

    use super::*;

    #[test]
    fn a_damaged_chunk_fails_the_audit_and_reaches_no_visitor() {
        let data = tempfile::tempdir().expect("a directory");
        let cluster = config::Cluster::shipped();
        let rules = ledger::state::rules_version::NEWEST;
        let founding = admin::fixed_settings::found(data.path(), &cluster, rules, true, None);
        let mut reader = Reader::new(founding.expect("founded").genesis).expect("a scratch file");

        let mut visit =
            |step: &Step<'_>| -> Result<(), Error> { panic!("entry {} was replayed", step.index) };
        let error = reader
            .take(b"not a chunk", false, &mut visit)
            .expect_err("damaged");

        assert!(matches!(error, Error::DamagedChunk { number: 0, .. }));
        assert_eq!(error.kind(), Kind::Refused);
        assert_eq!(reader.bytes, 0);
    }
}
