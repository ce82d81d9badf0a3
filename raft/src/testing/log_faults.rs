//! The log under every injectable disk fault: it recovers exactly what was acknowledged, or refuses to open
//! and reports the position.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt as _;
use openraft::EntryPayload as Kind;
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::type_config::TypeConfigExt;
use phrases::{Says as _, phrase};
use tokio::time::timeout;

use super::{Failure, Keep, MemoryDisk};
use crate::config::LogPolicy;
use crate::log_store::LogStore;
use crate::types::{AppData, Entry, LeaderId, LogId, TypeConfig, Vote};

const CLUSTER: [u8; 32] = [1; 32];

/// The content of a log.
#[derive(Debug, Clone, Default, PartialEq)]
struct Content {
    vote: Option<Vote>,
    purged: Option<LogId>,
    entries: Vec<(LogId, Bytes)>,
}

/// A log and its expected content after each submitted record.
struct Run {
    log: LogStore,
    /// The content after each record, starting with the initial content.
    history: Vec<Content>,
    /// The position in `history` up to which the disk has acknowledged.
    acknowledged: usize,
    term: u64,
    random: u64,
}

fn policy() -> LogPolicy {
    LogPolicy {
        segment_bytes: 8 << 10,
        cache_bytes: 4 << 10,
        max_batch_bytes: 2 << 10,
        ..LogPolicy::default()
    }
}

async fn open_with(disk: &MemoryDisk, poisoned: Arc<AtomicUsize>) -> io::Result<LogStore> {
    let on_poison = Box::new(move |_: &io::Error| {
        poisoned.fetch_add(1, Ordering::SeqCst);
    });
    let log = LogStore::open(Arc::new(disk.clone()), CLUSTER, 1, 99, &policy(), on_poison).await?;
    assert_eq!(
        crate::manifest::check(disk).await?,
        None,
        "no fault here loses a file's end"
    );
    Ok(log)
}

async fn open(disk: &MemoryDisk) -> io::Result<LogStore> {
    open_with(disk, Arc::default()).await
}

async fn content(log: &mut LogStore) -> io::Result<Content> {
    let entries = log.try_get_log_entries(..).await?;
    let payload = |entry: &Entry| match &entry.payload {
        Kind::Normal(data) => data.0.clone(),
        _ => Bytes::new(),
    };
    Ok(Content {
        vote: log.read_vote().await?,
        purged: log.get_log_state().await?.last_purged_log_id,
        entries: entries
            .iter()
            .map(|entry| (entry.log_id, payload(entry)))
            .collect(),
    })
}

impl Run {
    fn new(log: LogStore, start: Content) -> Self {
        let term = start.vote.map_or(1, |vote| vote.leader_id.term);
        Run {
            log,
            history: vec![start],
            acknowledged: 0,
            term,
            random: 42,
        }
    }

    fn random(&mut self, below: u64) -> u64 {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.random >> 33) % below
    }

    fn now(&self) -> Content {
        self.history.last().expect("the start").clone()
    }

    fn log_id(&self, index: u64) -> LogId {
        LogId::new(
            LeaderId {
                term: self.term,
                node_id: 1,
            },
            index,
        )
    }

    async fn vote(&mut self) -> io::Result<()> {
        self.term += 1;
        let vote = Vote {
            leader_id: LeaderId {
                term: self.term,
                node_id: 1,
            },
            committed: true,
        };
        self.history.push(Content {
            vote: Some(vote),
            ..self.now()
        });
        self.log.save_vote(&vote).await?;
        self.acknowledged = self.history.len() - 1;
        Ok(())
    }

    async fn append(&mut self, count: u64) -> io::Result<()> {
        let mut entries = Vec::new();
        for _ in 0..count {
            let mut content = self.now();
            let last = content
                .entries
                .last()
                .map(|(log_id, _)| *log_id)
                .or(content.purged);
            let log_id = self.log_id(last.map_or(0, |last| last.index() + 1));
            let size = usize::try_from(self.random(1500)).expect("small");
            let payload: Vec<u8> = (0..size)
                .map(|_| u8::try_from(self.random(255) + 1).expect("a byte"))
                .collect();
            let payload = Bytes::from(payload);
            content.entries.push((log_id, payload.clone()));
            entries.push(Entry {
                log_id,
                payload: Kind::Normal(AppData(payload)),
            });
            self.history.push(content);
        }
        let (tx, rx) = TypeConfig::oneshot();
        self.log.append(entries, IOFlushed::signal(tx)).await?;
        rx.await.unwrap_or_else(|_| Err(io::Error::other("dropped")))?;
        self.acknowledged = self.history.len() - 1;
        Ok(())
    }

    async fn truncate(&mut self, keep: usize) -> io::Result<()> {
        let mut content = self.now();
        content.entries.truncate(keep);
        let last = content
            .entries
            .last()
            .map(|(log_id, _)| *log_id)
            .or(content.purged);
        self.history.push(content);
        self.log.truncate_after(last).await
    }

    async fn purge(&mut self, count: usize) -> io::Result<()> {
        let mut content = self.now();
        let Some((upto, _)) = content.entries.get(count) else {
            return Ok(());
        };
        content.purged = Some(*upto);
        let upto = *upto;
        content.entries.drain(..=count);
        self.history.push(content);
        self.log.purge(upto).await?;
        self.log.save_committed(Some(upto)).await
    }

    /// Runs every kind of operation, across several segments.
    async fn work(&mut self) -> io::Result<()> {
        self.vote().await?;
        for round in 0..12 {
            let count = 1 + self.random(3);
            self.append(count).await?;
            match round % 4 {
                1 => self.truncate(self.now().entries.len().saturating_sub(2)).await?,
                2 => self.vote().await?,
                3 => self.purge(3).await?,
                _ => {}
            }
        }
        self.append(3).await
    }

    /// Runs until done, failed, or stuck in a crash.
    async fn work_until_it_ends(&mut self) -> Option<io::Result<()>> {
        timeout(Duration::from_secs(5), self.work()).await.ok()
    }

    fn allowed(&self) -> &[Content] {
        &self.history[self.acknowledged..]
    }
}

async fn fresh() -> (MemoryDisk, Run) {
    let disk = MemoryDisk::default();
    let log = open(&disk).await.expect("an empty disk");
    (disk, Run::new(log, Content::default()))
}

/// A disk and its content after a fault-free run and a clean shutdown.
async fn worked() -> (MemoryDisk, Content) {
    let (disk, mut run) = fresh().await;
    run.work().await.expect("nothing fails");
    run.log.close().await.expect("nothing fails");
    (disk, run.now())
}

#[tokio::test(start_paused = true)]
async fn appends_block_once_too_many_bytes_are_unwritten() {
    const LARGE: usize = 16 << 20;
    let disk = MemoryDisk::default();
    let mut run = Run::new(open(&disk).await.expect("an empty disk"), Content::default());
    disk.hold(Some("log"));
    let mut queued = 0;
    let index = loop {
        let entry = Entry {
            log_id: run.log_id(queued),
            payload: Kind::Normal(AppData(Bytes::from(vec![0; LARGE]))),
        };
        let appending = run.log.append([entry], IOFlushed::noop());
        if timeout(Duration::from_secs(60), appending).await.is_err() {
            break queued;
        }
        queued += 1;
        assert!(queued < 10, "{} MiB wait for the disk", queued << 4);
    };
    assert!(index > 1, "some are taken");
    disk.hold(None);
    timeout(Duration::from_secs(60), run.log.flush())
        .await
        .expect("it goes on")
        .expect("a good disk");
}

#[tokio::test(start_paused = true)]
async fn the_log_has_the_same_content_after_reopening() {
    let (disk, expected) = worked().await;
    assert!(
        disk.paths().len() > 2,
        "the work fills several segments: {:?}",
        disk.paths()
    );
    for _ in 0..3 {
        let mut log = open(&disk).await.expect("a whole log");
        assert_eq!(content(&mut log).await.expect("readable"), expected);
        log.close().await.expect("nothing fails");
    }
}

/// Each process starts a segment. In short segments, an entry's offset may follow that of its predecessor in
/// another one.
#[tokio::test(start_paused = true)]
async fn entries_of_many_short_segments_are_read_back() {
    let (disk, mut run) = fresh().await;
    for votes in 1..=5 {
        for _ in 0..votes {
            run.vote().await.expect("nothing fails");
        }
        run.append(1).await.expect("nothing fails");
        run.log.close().await.expect("nothing fails");
        run.log = open(&disk).await.expect("a whole log");
    }
    assert_eq!(content(&mut run.log).await.expect("readable"), run.now());
}

#[tokio::test(start_paused = true)]
async fn an_entry_larger_than_the_batch_limit_is_read_alone() {
    let policy = LogPolicy {
        max_batch_bytes: 1,
        ..policy()
    };
    let disk = Arc::new(MemoryDisk::default());
    let log = LogStore::open(disk, CLUSTER, 1, 99, &policy, Box::new(|_: &io::Error| {}));
    let mut run = Run::new(log.await.expect("an empty disk"), Content::default());
    run.append(3).await.expect("nothing fails");
    for index in 0..3 {
        let read = run.log.limited_get_log_entries(index, 3).await;
        let read = read.expect("nothing is damaged");
        let found: Vec<u64> = read.iter().map(|entry| entry.log_id.index()).collect();
        assert_eq!(found, [index]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_at_any_operation_loses_nothing_acknowledged() {
    let total = worked().await.0.operations();
    assert!(
        total > 60,
        "the work is too small to mean much: {total} operations"
    );
    for at in 1..=total {
        let disk = MemoryDisk::default();
        disk.fail_at(at, Failure::Crash);
        let mut allowed = vec![Content::default()];
        if let Ok(log) = timeout(Duration::from_secs(5), open(&disk)).await {
            let mut run = Run::new(log.expect("an empty disk"), Content::default());
            let _ = run.work_until_it_ends().await;
            allowed = run.allowed().to_vec();
        }
        for keep in [
            Keep::Nothing,
            Keep::Everything,
            Keep::Some(at),
            Keep::Some(!at),
            Keep::Some(at << 20),
        ] {
            let survivor = disk.after_crash(keep);
            let mut log = match open(&survivor).await {
                Ok(log) => log,
                Err(error) => panic!("crash at {at}, {keep:?}: {error}"),
            };
            let found = content(&mut log).await.expect("readable");
            assert!(
                allowed.contains(&found),
                "crash at {at}, {keep:?}: found {found:?}"
            );

            // The recovered log accepts writes, and keeps them across a second crash.
            let mut run = Run::new(log, found);
            run.vote().await.expect("a healthy disk");
            run.append(2).await.expect("a healthy disk");
            let again = survivor.after_crash(Keep::Some(at));
            let mut log = open(&again)
                .await
                .unwrap_or_else(|e| panic!("second crash after {at}, {keep:?}: {e}"));
            assert_eq!(
                content(&mut log).await.expect("readable"),
                run.now(),
                "second crash after {at}, {keep:?}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_while_recovering_from_a_crash_loses_nothing_either() {
    let (disk, mut run) = fresh().await;
    disk.fail_at(70, Failure::Crash);
    let _ = run.work_until_it_ends().await;
    for at in 1..36 {
        let survivor = disk.after_crash(Keep::Some(at));
        survivor.fail_at(at, Failure::Crash);
        let _ = timeout(Duration::from_secs(5), open(&survivor)).await;
        for keep in [Keep::Nothing, Keep::Everything, Keep::Some(at)] {
            let mut log = open(&survivor.after_crash(keep))
                .await
                .expect("recovery can be repeated");
            let found = content(&mut log).await.expect("readable");
            assert!(run.allowed().contains(&found), "second crash at {at}, {keep:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_disk_error_at_any_operation_fails_the_log_permanently() {
    let total = worked().await.0.operations();
    for at in 1..=total {
        let disk = MemoryDisk::default();
        disk.fail_at(at, Failure::Error);
        let poisoned = Arc::new(AtomicUsize::new(0));
        let Ok(log) = open_with(&disk, Arc::clone(&poisoned)).await else {
            continue;
        };
        let mut run = Run::new(log, Content::default());
        let ended = run
            .work_until_it_ends()
            .await
            .unwrap_or_else(|| panic!("error at {at}: stuck"));
        let closed = run.log.close().await;
        if ended.is_err() || closed.is_err() {
            assert_eq!(poisoned.load(Ordering::SeqCst), 1, "error at {at}: said once");
            let before = disk.operations();
            assert!(run.vote().await.is_err(), "error at {at}: the log goes on");
            assert_eq!(disk.operations(), before, "error at {at}: it was tried again");
        }
        for keep in [Keep::Nothing, Keep::Everything] {
            let mut log = match open(&disk.after_crash(keep)).await {
                Ok(log) => log,
                Err(error) => panic!("error at {at}, {keep:?}: {error}"),
            };
            let found = content(&mut log).await.expect("readable");
            assert!(
                run.allowed().contains(&found),
                "error at {at}, {keep:?}: found {found:?}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_sync_of_the_spare_segment_is_reported_at_once_and_no_vote_follows() {
    let disk = MemoryDisk::default();
    let poisoned = Arc::new(AtomicUsize::new(0));
    let log = open_with(&disk, Arc::clone(&poisoned))
        .await
        .expect("an empty disk");

    // The spare segment is opened, allocated and synced. Virtual time passes once all tasks are idle.
    disk.fail_at(disk.operations() + 3, Failure::Error);
    tokio::time::sleep(Duration::from_millis(1)).await;

    assert_eq!(poisoned.load(Ordering::SeqCst), 1);
    assert!(Run::new(log, Content::default()).vote().await.is_err());
}

/// The next segment is prepared long before it is needed, and space may be free by then. A failed sync,
/// however, is fatal.
#[tokio::test(start_paused = true)]
async fn a_failed_preallocation_is_retried_when_the_segment_is_needed() {
    for (nth, step, goes_on) in [(1, "open", true), (2, "allocate", true), (3, "sync", false)] {
        let (disk, mut run) = fresh().await;
        let at = disk.operations() + nth;
        disk.fail_at(at, Failure::Error);
        // No entry is written yet, so these operations belong to the preallocation of the next segment.
        while disk.operations() < at {
            tokio::task::yield_now().await;
        }
        assert_eq!(run.work().await.is_ok(), goes_on, "{step} failed");
        assert_eq!(run.log.close().await.is_ok(), goes_on, "{step} failed");
        let mut log = open(&disk.after_crash(Keep::Nothing)).await.expect("a whole log");
        let found = content(&mut log).await.expect("readable");
        assert!(run.allowed().contains(&found), "{step} failed: found {found:?}");
    }
}

/// The newest segment and the offset and length of its last frame.
fn last_frame(disk: &MemoryDisk) -> (String, usize, usize) {
    let path = disk
        .paths()
        .into_iter()
        .rfind(|path| path.ends_with(".wal"))
        .expect("a log has segments");
    let end = disk.with(&path, |bytes| {
        bytes.iter().rposition(|byte| *byte != 0).expect("frames") + 1
    });
    let start = disk.with(&path, |bytes| {
        // Search backwards for a frame header: its 29th byte is the marker, and its length reaches exactly to
        // the end of the data.
        (0..end - 30)
            .rfind(|at| {
                let len = u32::from_be_bytes(bytes[*at..at + 4].try_into().expect("four bytes")) as usize;
                bytes[at + 28] == 0xF7 && at + 30 + len == end
            })
            .expect("a last frame")
    });
    (path, start, end - start)
}

#[tokio::test(start_paused = true)]
async fn a_last_frame_torn_at_any_byte_is_cut_off() {
    let (disk, mut run) = fresh().await;
    run.work().await.expect("nothing fails");
    run.append(1).await.expect("nothing fails");
    let (path, start, len) = last_frame(&disk);
    let without = run.history[run.history.len() - 2].clone();
    for kept in 0..=len {
        let torn = disk.copy();
        torn.with(&path, |bytes| bytes[start + kept..].fill(0));
        let mut log = open(&torn)
            .await
            .unwrap_or_else(|e| panic!("torn after {kept} of {len} bytes: {e}"));
        let found = content(&mut log).await.expect("readable");
        assert_eq!(
            found,
            if kept == len { run.now() } else { without.clone() },
            "after {kept} of {len} bytes"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_flipped_bit_anywhere_is_harmless_or_reported_with_its_location() {
    let (disk, mut run) = fresh().await;
    run.work().await.expect("nothing fails");
    let expected = run.now();
    let mut refused = 0;
    for path in disk.paths().into_iter().filter(|path| path.ends_with(".wal")) {
        let len = disk.with(&path, |bytes| bytes.len());
        for at in 0..len {
            let corrupt = disk.copy();
            corrupt.with(&path, |bytes| bytes[at] ^= 1 << (at % 8));
            match open(&corrupt).await {
                Ok(mut log) => {
                    let found = content(&mut log).await.expect("readable");
                    assert_eq!(found, expected, "a bit flipped in {path} at {at} went unnoticed");
                }
                Err(error) => {
                    refused += 1;
                    assert!(
                        error.to_string().says(phrase!("{path} at ", path)),
                        "no place in: {error}"
                    );
                }
            }
        }
    }
    assert!(refused > 5_000, "only {refused} flips were refused");
}

#[tokio::test(start_paused = true)]
async fn a_missing_segment_is_noticed() {
    let (disk, expected) = worked().await;
    let segments: Vec<String> = disk
        .paths()
        .into_iter()
        .filter(|path| path.ends_with(".wal"))
        .collect();
    for path in &segments[..segments.len() - 1] {
        let hole = disk.copy();
        hole.delete(path);
        match open(&hole).await {
            Err(error) => assert!(error.to_string().contains("missing"), "{error}"),
            // The log may open only if the deleted segment was obsolete.
            Ok(mut log) => assert_eq!(
                content(&mut log).await.expect("readable"),
                expected,
                "without {path}"
            ),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn corruption_of_an_uncached_entry_is_detected_when_it_is_read() {
    let (disk, mut run) = fresh().await;
    run.append(8).await.expect("nothing fails");
    let path = disk
        .paths()
        .into_iter()
        .find(|path| path.ends_with(".wal"))
        .expect("a segment");
    disk.with(&path, |bytes| bytes[400] ^= 1);
    let error = run
        .log
        .try_get_log_entries(0..2)
        .await
        .expect_err("the first entries are not cached");
    assert!(error.to_string().contains(&path), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_purge_up_to_any_index_keeps_the_next_entry() {
    const ENTRIES: usize = 40;
    for upto in 0..ENTRIES {
        let (disk, mut run) = fresh().await;
        for _ in 0..ENTRIES {
            run.append(1).await.expect("a healthy disk");
        }
        assert!(disk.paths().len() > 3, "too few segments: {:?}", disk.paths());
        run.purge(upto).await.expect("a healthy disk");
        run.append(1).await.expect("a healthy disk");
        run.log.close().await.expect("a healthy disk");
        let mut log = open(&disk)
            .await
            .unwrap_or_else(|e| panic!("purged up to {upto}: {e}"));
        assert_eq!(
            content(&mut log).await.expect("readable"),
            run.now(),
            "purged up to {upto}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn recovery_erases_a_torn_frame() {
    let (disk, mut run) = fresh().await;
    run.append(1).await.expect("a healthy disk");
    let (path, start, len) = last_frame(&disk);
    let torn = disk.copy();
    torn.with(&path, |bytes| bytes[start + len / 2..].fill(0));
    let _log = open(&torn).await.expect("a torn tail is no damage");
    let durable = torn.after_crash(Keep::Nothing);
    assert!(durable.with(&path, |bytes| bytes[start..].iter().all(|byte| *byte == 0)));
}

/// One purge removes many segments. Whichever removal fails, the remaining segments are consecutive.
#[tokio::test(start_paused = true)]
async fn a_purge_of_many_segments_leaves_no_gap_wherever_it_fails() {
    async fn purge_twice(run: &mut Run) -> io::Result<()> {
        for keep in [4, 2] {
            run.purge(run.now().entries.len() - keep).await?;
            run.append(1).await?;
        }
        Ok(())
    }
    async fn full() -> (MemoryDisk, Run) {
        let (disk, mut run) = fresh().await;
        for _ in 0..60 {
            run.append(1).await.expect("a healthy disk");
        }
        (disk, run)
    }
    let (disk, mut run) = full().await;
    let (begin, segments) = (disk.operations(), disk.paths().len());
    purge_twice(&mut run).await.expect("a healthy disk");
    assert!(segments > 6 && disk.paths().len() < 6, "{segments} segments");
    for at in begin + 1..=disk.operations() {
        for failure in [Failure::Crash, Failure::Error] {
            let (disk, mut run) = full().await;
            disk.fail_at(at, failure);
            let _ = timeout(Duration::from_secs(5), purge_twice(&mut run)).await;
            for keep in [Keep::Nothing, Keep::Everything]
                .into_iter()
                .chain((0..8).map(|n| Keep::Some(n << 50)))
            {
                let mut log = match open(&disk.after_crash(keep)).await {
                    Ok(log) => log,
                    Err(error) => panic!("{failure:?} at {at}, {keep:?}: {error}"),
                };
                let found = content(&mut log).await.expect("readable");
                assert!(run.allowed().contains(&found), "{failure:?} at {at}, {keep:?}");
            }
        }
    }
}

/// The evidence that a corrupt entry had been synced may be far after it in the log.
#[tokio::test(start_paused = true)]
async fn corruption_in_a_large_entry_is_not_mistaken_for_a_torn_write() {
    let disk = MemoryDisk::default();
    let policy = LogPolicy {
        segment_bytes: 1 << 20,
        ..policy()
    };
    let open = |disk: &MemoryDisk| {
        let disk = Arc::new(disk.clone());
        let policy = policy.clone();
        async move { LogStore::open(disk, CLUSTER, 1, 99, &policy, Box::new(|_| {})).await }
    };
    let mut log = open(&disk).await.expect("an empty disk");
    for (index, payload) in [vec![0; 300 << 10], b"after".to_vec()].into_iter().enumerate() {
        let entry = Entry {
            log_id: LogId::new(LeaderId { term: 1, node_id: 1 }, index as u64),
            payload: Kind::Normal(AppData(payload.into())),
        };
        let (tx, rx) = TypeConfig::oneshot();
        log.append([entry], IOFlushed::signal(tx)).await.expect("alive");
        rx.await.expect("answered").expect("a healthy disk");
    }
    log.close().await.expect("a healthy disk");
    let paths = disk.paths();
    let path = paths
        .iter()
        .rfind(|path| path.ends_with(".wal"))
        .expect("a segment");
    disk.with(path, |bytes| bytes[1_000] ^= 1);
    let refused = open(&disk).await.err().expect("acknowledged entries are gone");
    assert!(refused.to_string().contains(path), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn purged_entries_are_dropped_from_the_cache() {
    let (_disk, mut run) = fresh().await;
    for _ in 0..5 {
        run.append(20).await.expect("a healthy disk");
        run.purge(18).await.expect("a healthy disk");
    }
    run.append(20).await.expect("a healthy disk");
    let bytes = run.log.cached_bytes();
    assert!(bytes <= policy().cache_bytes, "{bytes}");
}

#[tokio::test(start_paused = true)]
async fn entries_that_wait_to_be_applied_are_loaded_one_batch_at_a_time() {
    let mut log = open(&MemoryDisk::default()).await.expect("an empty disk");
    let entries = Vec::from_iter((0..10u8).map(|index| Entry {
        log_id: LogId::new(LeaderId { term: 1, node_id: 1 }, u64::from(index)),
        payload: Kind::Normal(AppData(vec![index; 1_000].into())),
    }));
    let (tx, rx) = TypeConfig::oneshot();
    log.append(entries.clone(), IOFlushed::signal(tx))
        .await
        .expect("alive");
    rx.await.expect("answered").expect("a healthy disk");
    let waiting: Vec<Entry> = log
        .entries_stream(0..10u64)
        .await
        .try_collect()
        .await
        .expect("alive");
    assert!(waiting.iter().map(crate::codec::entry_bytes).sum::<usize>() < 1_000);
    for given in [&waiting, &entries] {
        for (from, max_bytes, to) in [(0usize, 2_500, 2usize), (2, 1, 3), (3, 50_000, 10)] {
            let batch = log.first_batch(&given[from..], max_bytes).await;
            assert_eq!(batch.expect("a healthy disk"), entries[from..to]);
        }
    }
    log.purge(entries[0].log_id).await.expect("alive");
    assert!(log.first_batch(&waiting, 2_500).await.is_err());
}
