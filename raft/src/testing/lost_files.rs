//! Replicas whose files were deleted, shortened or zeroed while they were stopped.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use phrases::{Says as _, phrase};
use tokio::time::{sleep, timeout};

use super::replica_faults::{TIMEOUT, config, leads, members, start_with, write};
use super::{Failure, Journal, Keep, MemoryDisk, MemoryNetwork};
use crate::{Disk as _, Replica, Role, StartError, manifest, offline};

async fn start(id: u64, disk: &MemoryDisk, network: &MemoryNetwork) -> Result<Replica, StartError> {
    let mut config = config(id);
    config.snapshots.every_entries = 0;
    config.snapshots.keep_entries = 100;
    start_with(config, disk, Arc::new(network.clone()), &Journal::default()).await
}

fn newest(disk: &MemoryDisk, part: &str) -> String {
    let mut paths = disk.paths().into_iter();
    paths
        .rfind(|path| path.contains(part) && !path.ends_with(".draft"))
        .expect("such a file")
}

/// Cuts the newest segment to a length, or deletes it.
fn damage(disk: &MemoryDisk, length: Option<usize>) -> String {
    let path = newest(disk, ".wal");
    match length {
        Some(length) => disk.with(&path, |bytes| bytes.truncate(length)),
        None => disk.delete(&path),
    }
    path
}

struct Group {
    network: MemoryNetwork,
    disks: [MemoryDisk; 3],
}

impl Group {
    /// Three members with two segments each.
    async fn restarted() -> (Group, [Replica; 3]) {
        let group = Group {
            network: MemoryNetwork::default(),
            disks: Default::default(),
        };
        let all = async || [group.start(1).await, group.start(2).await, group.start(3).await];
        let replicas = all().await;
        replicas[0].initialize(members(1..=3)).await.expect("a member");
        let (_, index) = write(&replicas.each_ref(), "first").await;
        for replica in replicas.iter().rev() {
            replica.wait_applied(index, TIMEOUT).await.expect("replicated");
            stop(replica).await;
        }
        let replicas = all().await;
        (group, replicas)
    }

    async fn start(&self, id: u8) -> Replica {
        start(id.into(), &self.disks[usize::from(id) - 1], &self.network)
            .await
            .expect("it starts")
    }
}

async fn stop(replica: &Replica) {
    replica.shutdown().await.expect("no fault");
}

async fn repaired(disk: &MemoryDisk) {
    let waiting = async {
        while disk.paths().iter().any(|path| path == manifest::INCOMPLETE) {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(TIMEOUT, waiting).await.expect("it catches up");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_lost_the_end_of_its_log_votes_only_after_catching_up() {
    for length in [None, Some(0), Some(100), Some(230)] {
        let (group, [one, two, three]) = Group::restarted().await;
        stop(&two).await;
        let (_, index) = write(&[&one, &three], "acknowledged").await;
        stop(&three).await;
        stop(&one).await;
        let offline_loss = async || {
            offline::data_loss(Arc::new(group.disks[2].clone()))
                .await
                .expect("readable")
        };
        assert_eq!(offline_loss().await, None);
        let path = damage(&group.disks[2], length);
        assert!(offline_loss().await.is_some_and(|loss| loss.contains(&path)));
        // The first start repairs the log; the second must still report the data loss.
        stop(&group.start(3).await).await;
        let (two, three) = (group.start(2).await, group.start(3).await);
        assert_eq!(offline_loss().await.as_deref(), three.data_loss());
        three.end_quarantine();
        sleep(Duration::from_secs(10)).await;
        assert!(
            three.data_loss().is_some_and(|loss| loss.contains(&path)),
            "{length:?}"
        );
        assert!(two.status().role != Role::Leader && three.status().role != Role::Leader);

        let one = group.start(1).await;
        repaired(&group.disks[2]).await;
        assert_eq!(three.data_loss(), None);
        stop(&one).await;
        assert!(write(&[&two, &three], "with its vote").await.1 > index);
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_leader_resends_acknowledged_entries_that_a_follower_has_lost() {
    for with_snapshot in [false, true] {
        let (group, replicas) = Group::restarted().await;
        let (leader, index) = write(&replicas.each_ref(), "acknowledged").await;
        let place = u8::from(leader == 1);
        let (follower, disk) = (&replicas[usize::from(place)], &group.disks[usize::from(place)]);
        follower.wait_applied(index, TIMEOUT).await.expect("replicated");
        if with_snapshot {
            follower.trigger_snapshot(TIMEOUT).await.expect("a snapshot");
        }
        let (_, index) = write(&replicas.each_ref(), "later").await;
        follower.wait_applied(index, TIMEOUT).await.expect("replicated");
        stop(follower).await;
        damage(disk, None);
        let follower = group.start(place + 1).await;
        repaired(disk).await;
        assert_eq!(follower.status().applied, Some(index));
    }
}

/// The disk of a sole voter whose last entry is larger than a segment.
async fn sole_voter(purged: bool) -> MemoryDisk {
    let disk = MemoryDisk::default();
    let replica = restart(&disk).await.expect("an empty disk");
    replica.initialize(members([1])).await.expect("a member");
    leads(&replica).await;
    let index = replica
        .propose(vec![vec![1; 40_000].into()])
        .await
        .expect("it leads")[0];
    if purged {
        replica.trigger_snapshot(TIMEOUT).await.expect("a snapshot");
        replica.purge(index).await.expect("it runs");
        write(&[&replica], "after the purge").await;
    }
    disk.after_crash(Keep::Nothing)
}

pub(super) async fn restart(disk: &MemoryDisk) -> Result<Replica, StartError> {
    start(1, disk, &MemoryNetwork::default()).await
}

#[tokio::test(start_paused = true)]
async fn a_sole_voter_waits_until_the_operator_accepts_the_loss() {
    let disk = sole_voter(false).await;
    damage(&disk, Some(30_000));
    let replica = restart(&disk).await.expect("it starts");
    sleep(Duration::from_secs(10)).await;
    assert_ne!(replica.status().role, Role::Leader);
    stop(&replica).await;
    disk.delete(manifest::INCOMPLETE);
    leads(&restart(&disk).await.expect("it starts")).await;
}

#[tokio::test(start_paused = true)]
async fn a_zeroed_log_tail_is_reported_as_data_loss_after_a_clean_stop_and_after_a_kill() {
    let running = MemoryDisk::default();
    let replica = restart(&running).await.expect("an empty disk");
    replica.initialize(members([1])).await.expect("a member");
    leads(&replica).await;
    replica
        .propose(vec![vec![1; 1_500].into()])
        .await
        .expect("it leads");
    sleep(Duration::from_millis(250)).await;
    let killed = running.copy();
    write(&[&replica], "just before the stop").await;
    stop(&replica).await;
    for intact in [killed, running.after_crash(Keep::Nothing)] {
        for zeroed in (0..200).chain([512, 1_024]) {
            let disk = intact.copy();
            disk.with(&newest(&disk, ".wal"), |bytes| {
                let end = bytes.iter().rposition(|byte| *byte != 0).expect("frames") + 1;
                bytes[end - zeroed..].fill(0);
            });
            let loss = offline::data_loss(Arc::new(disk.clone()))
                .await
                .expect("readable");
            assert_eq!(loss.is_some(), zeroed > 0, "{zeroed} bytes");
            let replica = restart(&disk).await.expect("it starts");
            assert_eq!(replica.data_loss(), loss.as_deref());
            stop(&replica).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_during_the_repair_does_not_hide_the_loss() {
    for length in [None, Some(0), Some(1_000)] {
        let damaged = sole_voter(false).await;
        damage(&damaged, length);
        for at in 1..50 {
            let disk = damaged.copy();
            disk.fail_at(at, Failure::Crash);
            let _ = timeout(Duration::from_millis(50), restart(&disk)).await;
            for keep in [Keep::Nothing, Keep::Some(at)] {
                let replica = restart(&disk.after_crash(keep)).await.expect("it starts");
                assert!(replica.data_loss().is_some(), "{length:?}, {at}, {keep:?}");
                stop(&replica).await;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_snapshot_or_first_segment_is_refused() {
    for (purged, part) in [(true, ".snap"), (false, "01.wal")] {
        let disk = sole_voter(purged).await;
        disk.delete(&newest(&disk, part));
        let error = restart(&disk).await.err().expect("refused").to_string();
        assert!(
            error.says(phrase!("is missing")) && error.says(phrase!("put it back")),
            "{error}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_deleted_disk_pin_is_recreated_and_a_lost_required_file_is_reported() {
    let (group, [one, ..]) = Group::restarted().await;
    sleep(Duration::from_secs(2)).await;
    stop(&one).await;
    let disk = &group.disks[0];
    let pin = newest(disk, "peers/");
    disk.delete(&pin);
    disk.create_dir("own").await.expect("a directory");
    let file = disk.open("own/file", true).await.expect("a file");
    file.write_and_sync(0, Bytes::from_static(b"four"))
        .await
        .expect("written");
    manifest::require_file(disk, "own/file", 4)
        .await
        .expect("recorded");
    assert_eq!(manifest::check(disk).await.expect("readable"), None);
    assert!(disk.paths().contains(&pin));
    file.truncate(3).await.expect("shortened");
    assert_eq!(
        group.start(1).await.data_loss(),
        Some("own/file has 3 bytes, but had 4")
    );
    repaired(disk).await;
}
