//! Snapshots that refer to files, tested with a state machine that moves applied payloads into attachments,
//! eight per file.

mod batch;
mod certified;
mod postponed;
mod repair;

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use phrases::{Says as _, phrase};
use tokio::time::timeout;

use super::{Failure, Keep, MemoryDisk, MemoryNetwork};
use crate::attachments::{Attachment, AttachmentError, AttachmentReader, Attachments, Requester};
use crate::state_machine::{Capture, Committed, Payload, RestoreError, StateMachine};
use crate::{
    Config, FatalError, FatalErrorKind, NoService, PeerAddr, Replica, Role, StartError, StartOptions,
};

const TIMEOUT: Duration = Duration::from_secs(60);
/// The number of payloads per file.
const MOVED: usize = 8;
/// A payload that needs the first file.
const CORRECTION: Bytes = Bytes::from_static(b"correction");

#[derive(Default)]
struct State {
    open: Vec<Bytes>,
    files: Vec<Attachment>,
}

/// A test state machine that moves payloads into files. Clones share its state.
#[derive(Clone)]
struct Mover {
    state: Arc<Mutex<State>>,
    attachments: Attachments,
    /// Whether the state machine refuses snapshots.
    refuses: Arc<AtomicBool>,
    /// Whether the state machine releases all its files once a snapshot refers to them.
    forgets: Arc<AtomicBool>,
    /// Whether the state machine needs its first file before applying further entries.
    needs: Arc<AtomicBool>,
}

impl Mover {
    fn new(disk: &MemoryDisk) -> Mover {
        Mover {
            state: Arc::default(),
            attachments: Attachments::new(Arc::new(disk.clone())),
            refuses: Arc::default(),
            forgets: Arc::default(),
            needs: Arc::default(),
        }
    }

    fn files(&self) -> Vec<Attachment> {
        self.state.lock().files.clone()
    }

    /// All applied payloads, in order, as far as the files can be read.
    async fn payloads(&self) -> io::Result<Vec<Bytes>> {
        let mut all = Vec::new();
        for file in self.files() {
            let content = self
                .attachments
                .read(&file, AttachmentReader::Guest)
                .await
                .map_err(io::Error::other)?;
            all.extend(postcard::from_bytes::<Vec<Bytes>>(&content).map_err(io::Error::other)?);
        }
        all.extend(self.state.lock().open.clone());
        Ok(all)
    }
}

impl StateMachine for Mover {
    fn prepare(&mut self, batch: &[Committed]) -> Option<BoxFuture<'static, Result<(), AttachmentError>>> {
        let machine = self.clone();
        let has_correction = batch
            .iter()
            .any(|entry| entry.payload == Payload::App(CORRECTION));
        if self.needs.swap(false, Ordering::Relaxed) || has_correction {
            return Some(Box::pin(async move {
                let first = machine.files().swap_remove(0);
                let read = machine.attachments.read(&first, AttachmentReader::Machine).await;
                read.map(drop)
            }));
        }
        (self.state.lock().open.len() >= MOVED).then(|| {
            let moving: BoxFuture<'static, _> = Box::pin(async move {
                let moved = machine.state.lock().open[..MOVED].to_vec();
                let content = crate::codec::encode_postcard(&moved);
                let name = format!("{:08x}.payloads", crc32c::crc32c(&content));
                let attachment = Attachment::of(name, &content);
                let held = machine.attachments.write(&attachment, content).await?;
                let mut state = machine.state.lock();
                state.open.drain(..MOVED);
                state.files.push(attachment);
                drop(held);
                Ok(())
            });
            moving
        })
    }

    fn apply(&mut self, batch: Vec<Committed>) {
        let payloads = batch.into_iter().filter_map(|entry| match entry.payload {
            Payload::App(payload) => Some(payload),
            _ => None,
        });
        self.state.lock().open.extend(payloads);
    }

    fn snapshot(&mut self) -> Capture {
        let mut state = self.state.lock();
        let body = crate::codec::encode_postcard(&(&state.open, &state.files));
        let attachments = match self.forgets.load(Ordering::Relaxed) {
            true => std::mem::take(&mut state.files),
            false => state.files.clone(),
        };
        Capture {
            encode: Box::new(move |give| give(body)),
            attachments,
        }
    }

    fn restore(&mut self, snapshot: Bytes, _index: u64) -> Result<(), RestoreError> {
        if self.refuses.load(Ordering::Relaxed) {
            return Err(RestoreError("on purpose".to_owned()));
        }
        let (open, files) = postcard::from_bytes(&snapshot).map_err(|e| RestoreError(e.to_string()))?;
        *self.state.lock() = State { open, files };
        Ok(())
    }

    fn attachments(&self) -> Option<Attachments> {
        Some(self.attachments.clone())
    }

    fn attached(&self) -> BTreeSet<String> {
        self.files().into_iter().map(|file| file.name).collect()
    }
}

async fn start(
    id: u64,
    disk: &MemoryDisk,
    network: &MemoryNetwork,
    machine: &(impl StateMachine + Clone),
) -> Result<Replica, StartError> {
    let mut config = Config::new(id, [4; 32], format!("node{id}"), id);
    config.log.segment_bytes = 16 << 10;
    config.snapshots.every_entries = 0;
    config.snapshots.every_bytes = 0;
    config.snapshots.keep_entries = 0;
    // Use small chunks, so that each attachment and the snapshot's body need several.
    config.snapshots.chunk_bytes = 64;
    let (disk, network) = (Arc::new(disk.clone()), Arc::new(network.clone()));
    Replica::start(
        StartOptions::default(),
        config,
        disk,
        network,
        Box::new(machine.clone()),
        Arc::new(NoService),
    )
    .await
}

async fn leader(
    disk: &MemoryDisk,
    network: &MemoryNetwork,
    machine: &(impl StateMachine + Clone),
) -> Replica {
    let replica = start(1, disk, network, machine).await.expect("a good disk");
    let members = [(1, PeerAddr("node1".into()))].into();
    replica.initialize(members).await.expect("a member");
    let mut status = replica.watch_status();
    let leading = status.wait_for(|status| status.role == Role::Leader);
    timeout(TIMEOUT, leading).await.expect("elected").expect("alive");
    replica
}

fn payload(n: u64) -> Bytes {
    Bytes::from(n.to_be_bytes().repeat(3))
}

async fn write(replica: &Replica, numbers: std::ops::Range<u64>) {
    for n in numbers {
        replica
            .propose(vec![payload(n)])
            .await
            .expect("alone it is a majority");
    }
}

fn archived(disk: &MemoryDisk) -> BTreeSet<String> {
    let names = disk.paths().into_iter();
    names
        .filter_map(|path| path.strip_prefix("archive/").map(ToOwned::to_owned))
        .collect()
}

#[tokio::test(start_paused = true)]
async fn a_restarted_node_and_a_new_member_have_all_attachments_of_the_snapshot() {
    let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    write(&replica, 0..40).await;
    replica.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    assert!(machine.files().len() >= 4, "{:?}", machine.files());
    replica.shutdown().await.expect("no fault");

    // Simulate a power cut that loses all unsynced data.
    let disk = disk.after_crash(Keep::Nothing);
    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    let expected: Vec<Bytes> = (0..40).map(payload).collect();
    assert_eq!(machine.payloads().await.expect("undamaged"), expected);

    let (other_disk, other, joined, index) = join(&replica, &network).await;
    joined.wait_applied(index, TIMEOUT).await.expect("it catches up");
    assert_eq!(other.payloads().await.expect("undamaged"), expected);
    assert_eq!(archived(&other_disk), other.attached(), "no more than needed");
    // The new member also keeps the attachments across a power cut.
    joined.shutdown().await.expect("no fault");
    let other_disk = other_disk.after_crash(Keep::Nothing);
    let other = Mover::new(&other_disk);
    let joined = start(2, &other_disk, &network, &other)
        .await
        .expect("a good disk");
    assert_eq!(other.payloads().await.expect("undamaged"), expected);
    joined.shutdown().await.expect("no fault");
    replica.shutdown().await.expect("no fault");
}

#[tokio::test(start_paused = true)]
async fn an_entry_is_not_reported_applied_while_its_file_is_loading() {
    let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    write(&replica, 0..10).await;
    let last = replica.propose(vec![payload(10)]).await.expect("it leads")[0];
    replica.wait_applied(last, TIMEOUT).await.expect("alive");
    disk.hold(Some("archive"));
    machine.needs.store(true, Ordering::Relaxed);
    let proposer = replica.clone();
    tokio::spawn(async move { write(&proposer, 11..12).await });
    assert_eq!(
        replica.wait_applied(last + 1, TIMEOUT).await,
        Err(crate::WaitError::Deadline)
    );
    assert!(!machine.needs.load(Ordering::Relaxed), "loading has begun");
    disk.hold(None);
    replica.wait_applied(last + 1, TIMEOUT).await.expect("alive");
    assert_eq!(machine.state.lock().open.last(), Some(&payload(11)));
}

#[tokio::test(start_paused = true)]
async fn any_disk_error_while_a_file_is_written_stops_the_replica() {
    for operation in 1.. {
        let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
        let machine = Mover::new(&disk);
        let replica = leader(&disk, &network, &machine).await;
        // Wait until the log is idle, so that the injected error hits the attachment's write.
        tokio::time::sleep(TIMEOUT).await;
        let at = disk.operations() + operation;
        disk.fail_at(at, Failure::Error);
        let file = Attachment::of("one.payloads".into(), &payload(1));
        let written = machine.attachments.write(&file, payload(1)).await;
        if disk.operations() < at {
            assert!(written.is_ok() && operation > 4, "operation {operation}");
            break;
        }
        let kind = replica.fault().borrow().as_ref().map(|fault| fault.kind);
        assert_eq!(
            (written.is_err(), kind),
            (true, Some(FatalErrorKind::Disk)),
            "operation {operation}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn attachments_are_deleted_once_neither_the_state_nor_the_newest_snapshot_refers_to_them() {
    let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    write(&replica, 0..20).await;
    let old = archived(&disk);
    assert!(!old.is_empty());
    // The state machine drops its references during the snapshot. The snapshot still refers to the files, so
    // they stay.
    machine.forgets.store(true, Ordering::Relaxed);
    replica.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    machine.forgets.store(false, Ordering::Relaxed);
    assert_eq!((machine.files(), archived(&disk)), (Vec::new(), old));
    write(&replica, 20..40).await;
    replica.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    assert_eq!(archived(&disk), machine.attached());
    assert!(!machine.attached().is_empty());
    replica.shutdown().await.expect("no fault");

    // Drafts and unreferenced files left by a crash are deleted at the next start.
    for stray in ["archive/9.draft", "archive/stray"] {
        let file = crate::disk::Disk::open(&disk, stray, true)
            .await
            .expect("a good disk");
        file.write_at(0, Bytes::from_static(b"x"))
            .await
            .expect("a good disk");
    }
    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    assert_eq!(archived(&disk), machine.attached());
    replica.shutdown().await.expect("no fault");
}

#[tokio::test]
async fn an_attachment_is_kept_until_its_last_guard_is_dropped() {
    let disk = MemoryDisk::default();
    let attachments = Attachments::new(Arc::new(disk.clone()));
    let content = Bytes::from_static(b"held by two");
    let attachment = Attachment::of("held".to_owned(), &content);
    let first = attachments
        .write(&attachment, content)
        .await
        .expect("a good disk");
    let second = attachments.hold([attachment.name]);
    for (hold, left) in [(first, 1), (second, 0)] {
        drop(hold);
        attachments.sweep(BTreeSet::new).await.expect("a good disk");
        assert_eq!(archived(&disk).len(), left);
    }
}

/// A running sweep may miss the reference that replaces a dropped guard.
#[tokio::test]
async fn an_attachment_whose_guard_is_dropped_during_a_sweep_is_kept() {
    let disk = MemoryDisk::default();
    let attachments = Attachments::new(Arc::new(disk.clone()));
    let content = Bytes::from_static(b"held until now");
    let attachment = Attachment::of("held".to_owned(), &content);
    let hold = attachments.write(&attachment, content).await;
    let hold = hold.expect("a good disk");
    let sweeping = attachments.sweep(|| {
        drop(hold);
        BTreeSet::new()
    });
    sweeping.await.expect("a good disk");
    assert_eq!(archived(&disk).len(), 1);
}

/// A leader's disk with a snapshot of `entries` entries, and its attachments. 20 entries are enough to
/// produce some.
async fn saved(entries: u64) -> (MemoryDisk, Vec<Attachment>) {
    let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    write(&replica, 0..entries).await;
    replica.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    replica.shutdown().await.expect("no fault");
    (disk, machine.files())
}

/// A second node with an empty disk and a machine, and the index of the entry by which it becomes a learner.
async fn join(leader: &Replica, network: &MemoryNetwork) -> (MemoryDisk, Mover, Replica, u64) {
    let disk = MemoryDisk::default();
    let machine = Mover::new(&disk);
    let joined = start(2, &disk, network, &machine).await.expect("an empty disk");
    let index = leader
        .add_learner(2, PeerAddr("node2".into()))
        .await
        .expect("it leads");
    (disk, machine, joined, index)
}

#[tokio::test(start_paused = true)]
async fn a_corrupt_or_missing_attachment_is_neither_read_nor_sent_and_the_replica_keeps_running() {
    let (disk, files) = saved(20).await;
    let path = format!("archive/{}", files[0].name);
    let corrupt = disk.copy();
    corrupt.with(&path, |bytes| bytes[7] ^= 1);
    let (bad, lost) = (disk.copy(), disk.copy());
    bad.spoil(&path);
    lost.delete(&path);
    for (disk, what) in [
        (corrupt, "corrupt"),
        (bad, phrase!("the disk can't read it")),
        (lost, "missing"),
        (disk, "missing"),
    ] {
        let network = MemoryNetwork::default();
        let machine = Mover::new(&disk);
        let replica = leader(&disk, &network, &machine).await;
        // In the last case the file still exists at the start, and is deleted while the node runs.
        if what == "missing" {
            disk.delete(&path);
        }
        let (fresh, _machine, joined, index) = join(&replica, &network).await;
        let caught_up = joined.wait_applied(index, Duration::from_secs(20)).await;
        assert!(caught_up.is_err(), "a snapshot came without {path}");
        assert!(archived(&fresh).iter().all(|name| *name != files[0].name));
        // The damage was detected at the start or during the transfer, before any read by the state machine.
        assert_eq!(machine.attachments.health(), (1, 0));
        let refused = machine.payloads().await.expect_err(what).to_string();
        assert!(refused.contains(&path) && refused.says(what), "{refused}");
        write(&replica, 20..30).await;
        replica.shutdown().await.expect("no fault");
        joined.shutdown().await.expect("no fault");
    }
}

fn snapshots(disk: &MemoryDisk) -> Vec<String> {
    let names = disk.paths().into_iter();
    names.filter(|path| path.starts_with("snapshot/")).collect()
}

async fn fault(replica: &Replica) -> FatalError {
    let mut fault = replica.fault();
    let seen = timeout(TIMEOUT, fault.wait_for(Option::is_some)).await;
    let seen = seen.expect("it stops").expect("alive").clone();
    seen.expect("a fault")
}

#[tokio::test(start_paused = true)]
async fn a_corrupt_snapshot_stops_its_sender_and_not_its_receiver() {
    let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    write(&replica, 0..20).await;
    replica.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    let [path] = &snapshots(&disk)[..] else {
        panic!("one snapshot: {:?}", disk.paths());
    };
    disk.with(path, |bytes| *bytes.last_mut().expect("a body") ^= 1);
    let (fresh, _machine, joined, _) = join(&replica, &network).await;
    let FatalError { kind, message } = fault(&replica).await;
    assert_eq!(
        (kind, message),
        (FatalErrorKind::Disk, format!("{path}: the snapshot is corrupt"))
    );
    // The receiver deletes the partial snapshot.
    let removed = async {
        while !snapshots(&fresh).is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIMEOUT, removed).await.expect("it is of no use");
    joined.shutdown().await.expect("no fault");
}

#[tokio::test(start_paused = true)]
async fn a_received_snapshot_that_fails_to_restore_does_not_replace_the_previous_one() {
    let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    write(&replica, 0..3).await;
    let (own_disk, _machine, joined, index) = join(&replica, &network).await;
    joined.wait_applied(index, TIMEOUT).await.expect("it catches up");
    joined.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    let own = snapshots(&own_disk);
    joined.shutdown().await.expect("no fault");
    write(&replica, 3..6).await;
    let covered = replica.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    let mut status = replica.watch_status();
    let purged = status.wait_for(|status| status.purged >= covered);
    timeout(TIMEOUT, purged)
        .await
        .expect("only a snapshot has it")
        .expect("alive");

    let picky = Mover::new(&own_disk);
    let joined = start(2, &own_disk, &network, &picky)
        .await
        .expect("its own is good");
    picky.refuses.store(true, Ordering::Relaxed);
    let FatalError { kind, message } = fault(&joined).await;
    assert_eq!(kind, FatalErrorKind::Machine, "{message}");
    assert!(message.says(phrase!("on purpose")), "{message}");
    assert!(joined.shutdown().await.is_err());
    // Even after a power cut, the node has its previous snapshot and catches up from it.
    let own_disk = own_disk.after_crash(Keep::Nothing);
    assert_eq!(snapshots(&own_disk), own);
    let healed = Mover::new(&own_disk);
    let joined = start(2, &own_disk, &network, &healed)
        .await
        .expect("its own is good");
    let last = replica.status().last_log.expect("entries");
    joined.wait_applied(last, TIMEOUT).await.expect("it catches up");
    assert_eq!(healed.payloads().await.expect("undamaged").len(), 6);
    joined.shutdown().await.expect("no fault");
    replica.shutdown().await.expect("no fault");
}

#[tokio::test(start_paused = true)]
async fn a_disk_that_fails_while_a_snapshot_is_received_stops_the_replica() {
    // Seven entries give a snapshot of several chunks without attachments.
    let (disk, _) = saved(7).await;
    let mut hit = 0;
    for at in 1..40 {
        let (disk, network, fresh) = (disk.copy(), MemoryNetwork::default(), MemoryDisk::default());
        let replica = leader(&disk, &network, &Mover::new(&disk)).await;
        let other = Mover::new(&fresh);
        let joined = start(2, &fresh, &network, &other).await.expect("an empty disk");
        let at = fresh.operations() + at;
        fresh.fail_at(at, Failure::Error);
        let index = replica.add_learner(2, PeerAddr("node2".into())).await;
        let caught_up = joined
            .wait_applied(index.expect("it leads"), Duration::from_secs(20))
            .await;
        let fault = joined.fault().borrow().clone();
        let kind = fault.as_ref().map(|fault| fault.kind);
        // If the failing operation was reached, the replica must stop instead of retrying.
        match fresh.operations() >= at {
            true => assert_eq!(kind, Some(FatalErrorKind::Disk), "operation {at}: {fault:?}"),
            false => assert_eq!((kind, caught_up), (None, Ok(())), "operation {at}: {fault:?}"),
        }
        let draft = snapshots(&fresh).iter().any(|path| path.ends_with(".draft"));
        hit += usize::from(fault.is_some() && draft);
        let _ = joined.shutdown().await;
        replica.shutdown().await.expect("no fault");
    }
    assert!(hit > 3, "{hit} failures hit a draft");
}

/// The leader never resends an acknowledged snapshot, so it must be durable by then.
#[tokio::test(start_paused = true)]
async fn a_member_that_crashes_while_receiving_a_snapshot_gets_it_again() {
    let (disk, _) = saved(7).await;
    let mut amid = 0;
    for at in 1..40 {
        let (disk, network, fresh) = (disk.copy(), MemoryNetwork::default(), MemoryDisk::default());
        let replica = leader(&disk, &network, &Mover::new(&disk)).await;
        let joined = start(2, &fresh, &network, &Mover::new(&fresh))
            .await
            .expect("an empty disk");
        fresh.fail_at(fresh.operations() + at, Failure::Crash);
        let index = replica.add_learner(2, PeerAddr("node2".into())).await;
        let index = index.expect("it leads");
        let caught_up = joined.wait_applied(index, Duration::from_secs(5)).await;
        amid += usize::from(caught_up.is_err() && !snapshots(&fresh).is_empty());
        let _ = timeout(Duration::from_secs(5), joined.shutdown()).await;
        let left = fresh.after_crash(Keep::Nothing);
        let joined = start(2, &left, &network, &Mover::new(&left))
            .await
            .expect("a crash harms nothing");
        let caught_up = joined.wait_applied(index, TIMEOUT).await;
        assert_eq!(caught_up, Ok(()), "a crash at operation {at}");
        joined.shutdown().await.expect("no fault");
        replica.shutdown().await.expect("no fault");
    }
    assert!(amid > 3, "{amid} crashes amid a snapshot");
}

#[tokio::test(start_paused = true)]
async fn a_peers_request_with_a_wrong_digest_or_length_does_not_mark_the_local_file_as_corrupt() {
    let (disk, files) = saved(20).await;
    let attachments = Attachments::new(Arc::new(disk.clone()));
    let mut false_digest = files[0].clone();
    false_digest.digest[0] ^= 1;
    let mut longer = files[0].clone();
    longer.bytes += 1;
    for (wanted, by, damaged) in [
        (&files[0], Requester::Peer, 0),
        (&false_digest, Requester::Peer, 0),
        (&longer, Requester::Peer, 0),
        (&false_digest, Requester::Snapshot, 1),
    ] {
        let mut sending = attachments.send(wanted, by).await.expect("it is there");
        let mut sent = Ok(Some(Bytes::new()));
        while let Ok(Some(_)) = sent {
            sent = sending.next(64).await;
        }
        assert_eq!(sent.is_ok(), *wanted == files[0], "{wanted:?}");
        assert_eq!(attachments.health(), (damaged, 0), "{wanted:?} asked by {by:?}");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: run by `.ci/release sim`"]
async fn a_disk_that_fails_or_a_crash_at_any_moment_loses_nothing_acknowledged() {
    let mut hit = 0;
    for (at, failure) in (1..)
        .step_by(2)
        .zip([Failure::Crash, Failure::Error].into_iter().cycle())
    {
        let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
        let machine = Mover::new(&disk);
        let replica = leader(&disk, &network, &machine).await;
        let at = disk.operations() + at;
        disk.fail_at(at, failure);
        let mut acknowledged = 0;
        for n in 0..30 {
            match timeout(TIMEOUT, replica.propose(vec![payload(n)])).await {
                Ok(Ok(_)) => acknowledged = n + 1,
                _ => break,
            }
            if n % 7 == 6 && timeout(TIMEOUT, replica.trigger_snapshot(TIMEOUT)).await.is_err() {
                break;
            }
        }
        if disk.operations() < at {
            break;
        }
        hit += 1;
        drop(replica);
        let survivor = disk.after_crash(Keep::Some(at));
        let machine = Mover::new(&survivor);
        let replica = leader(&survivor, &MemoryNetwork::default(), &machine).await;
        write(&replica, 30..31).await;
        let mut found = machine.payloads().await.expect("undamaged");
        assert_eq!(found.pop(), Some(payload(30)));
        let expected: Vec<Bytes> = (0..found.len() as u64).map(payload).collect();
        assert_eq!(found, expected, "{failure:?} at {at}");
        assert!(found.len() as u64 >= acknowledged, "{failure:?} at {at}");
        replica.shutdown().await.expect("no fault");
    }
    assert!(hit > 20, "only {hit} failures hit");
}
