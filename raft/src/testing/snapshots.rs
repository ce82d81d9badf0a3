//! The snapshot store across restarts.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;
use openraft::storage::{RaftLogStorage as _, RaftSnapshotBuilder as _, RaftStateMachine as _};
use threads::{ChunkStream, Priority};
use tokio::time::timeout;

use super::{Journal, Keep, MemoryDisk};
use crate::applier::{Applier, SnapshotData};
use crate::attachments::{Attachment, Attachments};
use crate::codec;
use crate::config::{LogPolicy, SnapshotPolicy};
use crate::disk::Disk as _;
use crate::fatal::FatalReporter;
use crate::log_store::LogStore;
use crate::snapshot::{SnapshotFile, SnapshotStore};
use crate::types::{Entry, LeaderId, LogId, SnapshotMeta};
use crate::{Capture, Committed, RestoreError, StateMachine};

/// Opens the snapshot store and its newest snapshot.
async fn open(disk: &MemoryDisk) -> (SnapshotStore, Option<(SnapshotMeta, SnapshotFile)>) {
    let shared: Arc<dyn crate::Disk> = Arc::new(disk.clone());
    let attachments = Attachments::new(Arc::clone(&shared));
    let opened = SnapshotStore::open(shared, attachments, [1; 32], 1).await;
    opened.expect("a shelf")
}

/// The metadata of a snapshot that covers the log up to this index.
fn meta(index: u64) -> SnapshotMeta {
    SnapshotMeta {
        last_log_id: Some(LogId::new(LeaderId { term: 1, node_id: 1 }, index)),
        ..SnapshotMeta::default()
    }
}

/// Opens a log and its applier.
async fn applier(disk: &MemoryDisk, store: &SnapshotStore) -> (LogStore, Applier) {
    applier_of(Journal::default(), disk, store).await
}

async fn applier_of(
    machine: impl StateMachine,
    disk: &MemoryDisk,
    store: &SnapshotStore,
) -> (LogStore, Applier) {
    let policy = LogPolicy {
        segment_bytes: 8 << 10,
        ..LogPolicy::default()
    };
    let log = LogStore::open(Arc::new(disk.clone()), [1; 32], 1, 9, &policy, Box::new(|_| {})).await;
    let log = log.expect("a log");
    let machine = Box::new(machine);
    let (snapshots, faults) = (SnapshotPolicy::default(), FatalReporter::new());
    let applier = Applier::open(machine, log.clone(), store.clone(), None, &snapshots, 1, faults).await;
    (log, applier.expect("an empty machine"))
}

/// The snapshot data of an empty state machine.
fn empty() -> Bytes {
    codec::encode_postcard(&BTreeMap::<u64, Bytes>::new())
}

async fn names(disk: &MemoryDisk) -> Vec<String> {
    disk.list("snapshot").await.expect("the directory")
}

/// Found by seed 304 of the simulator: every power cut undid the removal of all replaced snapshots.
#[tokio::test]
async fn replaced_snapshots_do_not_accumulate_across_power_cuts() {
    let mut disk = MemoryDisk::default();
    for index in 1..=5 {
        let (store, newest) = open(&disk).await;
        let before = newest
            .and_then(|(meta, _)| meta.last_log_id)
            .map(|last| last.index());
        assert_eq!(before, (index > 1).then(|| index - 1));
        if index > 1 {
            assert_eq!(names(&disk).await, [format!("{:020}.snap", index - 1)]);
        }
        let body =
            ChunkStream::of(Priority::Behind, |give| give(Bytes::from_static(b"state"))).expect("a thread");
        store
            .save(meta(index), Vec::new(), body)
            .await
            .expect("a snapshot");
        assert_eq!(names(&disk).await, [format!("{index:020}.snap")]);
        disk = disk.after_crash(Keep::Nothing);
        crate::disk::rewrite_marked(&disk, "snapshot")
            .await
            .expect("a healthy disk");
        let left = names(&disk).await;
        assert!(left.len() <= 2, "{left:?}");
    }
}

/// A node may write its own snapshot while it receives one from a peer, or while a sender restarts a
/// transfer.
#[tokio::test]
async fn concurrently_written_snapshots_keep_their_own_contents() {
    let disk = MemoryDisk::default();
    let (store, _) = open(&disk).await;
    let mut drafts = Vec::new();
    for index in 1..=2 {
        let draft = store.begin(meta(index), Arc::default(), None).await;
        drafts.push(draft.expect("a good disk"));
    }
    for (draft, text) in drafts.iter_mut().zip(["the first", "the other"]) {
        let written = draft.write(Bytes::from_static(text.as_bytes())).await;
        written.expect("a good disk");
    }
    for (draft, text) in drafts.into_iter().zip(["the first", "the other"]) {
        let (_, file) = store.finish(draft).await.expect("a good disk");
        assert_eq!(file.load().await.expect("a good disk"), text);
    }
}

/// A slow local snapshot may finish after a newer one from the leader is installed and the log is purged up
/// to it.
#[tokio::test]
async fn an_older_snapshot_that_finishes_late_does_not_replace_a_newer_one() {
    let disk = MemoryDisk::default();
    let (store, _) = open(&disk).await;
    let mut drafts = Vec::new();
    for index in [2, 1] {
        let draft = store.begin(meta(index), Arc::default(), None).await;
        drafts.push(draft.expect("a good disk"));
    }
    for draft in drafts {
        let (meta, _) = store.finish(draft).await.expect("a good disk");
        store.replace(&meta).await.expect("a good disk");
    }
    let (_, newest) = open(&disk).await;
    assert_eq!(newest.expect("a snapshot").0, meta(2));
}

/// Each epoch has two attachments, so a year of quarter-hours has seventy thousand.
#[tokio::test]
async fn a_snapshot_with_thousands_of_attachments_can_be_reopened() {
    let disk = MemoryDisk::default();
    let (store, _) = open(&disk).await;
    let attachments: Vec<Attachment> = (0..2_000)
        .map(|n| Attachment {
            name: format!("{n:060}"),
            bytes: n,
            digest: [7; 32],
        })
        .collect();
    let body =
        ChunkStream::of(Priority::Behind, |give| give(Bytes::from_static(b"state"))).expect("a thread");
    let saved = store.save(meta(1), attachments.clone(), body).await;
    saved.expect("a snapshot");
    let (_, newest) = open(&disk).await;
    assert_eq!(newest.expect("a snapshot").1.attachments[..], attachments[..]);
}

/// A node that receives a newer snapshot while writing its own continues with the newer one.
#[tokio::test]
async fn an_installed_snapshot_stays_current_when_an_older_local_one_finishes() {
    let disk = MemoryDisk::default();
    let (store, _) = open(&disk).await;
    let (_log, mut applier) = applier(&disk, &store).await;
    let mut begun = applier.get_snapshot_builder().await;

    let body = ChunkStream::of(Priority::Behind, |give| give(empty())).expect("a thread");
    let (newer, file) = store.save(meta(5), Vec::new(), body).await.expect("a snapshot");
    let installed = applier.install_snapshot(&newer, SnapshotData::Stored(file)).await;
    installed.expect("a good disk");
    begun.build_snapshot().await.expect("a good disk");
    let shown = applier.get_current_snapshot().await.expect("a good disk");
    assert_eq!(shown.expect("a snapshot").meta.last_log_id, newer.last_log_id);
}

/// A crash must not leave the snapshot next to a conflicting log.
#[tokio::test(start_paused = true)]
async fn a_received_snapshot_is_not_saved_before_the_log_truncation_is_synced() {
    let disk = MemoryDisk::default();
    let (store, _) = open(&disk).await;
    let (mut log, mut applier) = applier(&disk, &store).await;
    let newer = meta(5);
    let draft = store.begin(newer.clone(), Arc::default(), None).await;
    let mut draft = draft.expect("a good disk");
    draft.write(empty()).await.expect("a good disk");

    disk.hold(Some("log"));
    log.truncate_after(None).await.expect("it is queued");
    let received = SnapshotData::Received(Box::new(draft), Vec::new());
    let mut installing = pin!(applier.install_snapshot(&newer, received));
    let early = timeout(Duration::from_secs(1), &mut installing).await;
    early.expect_err("the log is not there");
    assert_eq!(names(&disk).await, ["0.draft"]);
    disk.hold(None);
    installing.await.expect("a good disk");
    assert_eq!(names(&disk).await, ["00000000000000000005.snap"]);
}

/// A machine whose every batch waits for a message from the test.
struct Stalling {
    applying: mpsc::Sender<()>,
    go_on: mpsc::Receiver<()>,
}

impl StateMachine for Stalling {
    fn apply(&mut self, _: Vec<Committed>) {
        threads::block_in_place(|| {
            self.applying.send(()).expect("the test waits");
            let _ = self.go_on.recv();
        });
    }

    fn snapshot(&mut self) -> Capture {
        Journal::default().snapshot()
    }

    fn restore(&mut self, _: Bytes, _: u64) -> Result<(), RestoreError> {
        Ok(())
    }
}

/// A node on two cores has one worker thread, which also sends the heartbeats.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_snapshot_that_ends_during_a_long_batch_blocks_no_other_task() {
    let disk = MemoryDisk::default();
    let (store, _) = open(&disk).await;
    let ((applying, is_applying), (release, go_on)) = (mpsc::channel(), mpsc::channel());
    let (_log, mut applier) = applier_of(Stalling { applying, go_on }, &disk, &store).await;
    let (mut builder, mut observer) = (applier.get_snapshot_builder().await, applier.clone());
    let entry = Entry {
        log_id: meta(0).last_log_id.expect("an id"),
        payload: openraft::EntryPayload::Blank,
    };
    let batch = tokio::spawn(async move { applier.apply(futures::stream::iter([Ok((entry, None))])).await });
    is_applying.recv().expect("the batch begins");

    let building = tokio::spawn(async move { builder.build_snapshot().await.map(drop) });
    let (beat, heartbeat) = mpsc::channel();
    tokio::spawn(async move {
        while observer
            .get_current_snapshot()
            .await
            .expect("a good disk")
            .is_none()
        {
            tokio::task::yield_now().await;
        }
        // Let the builder reach its next step, in which it waits for the state machine's lock to list the
        // attachments.
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        beat.send(())
    });
    heartbeat
        .recv_timeout(Duration::from_secs(60))
        .expect("the worker thread is free");
    assert!(!building.is_finished(), "it waits for the machine");
    release.send(()).expect("the batch waits");
    for task in [batch, building] {
        task.await.expect("no panic").expect("a good disk");
    }
}
