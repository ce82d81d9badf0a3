//! Corrupt attachments are repaired from other members.

use super::*;
use crate::attachments::MISSING;

/// Two members with the same files; the machine is the second one's.
async fn pair() -> ([MemoryDisk; 2], Vec<Attachment>, Mover, [Replica; 2]) {
    let (disk, files) = saved(20).await;
    let network = MemoryNetwork::default();
    let replica = leader(&disk, &network, &Mover::new(&disk)).await;
    let (other_disk, machine, joined, index) = join(&replica, &network).await;
    joined.wait_applied(index, TIMEOUT).await.expect("it catches up");
    ([disk, other_disk], files, machine, [replica, joined])
}

/// Waits, in virtual time, until one file was fetched and none is damaged any more.
async fn wait_for_one_repair(attachments: &Attachments) {
    let repaired = async {
        while attachments.health() != (0, 1) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIMEOUT, repaired).await.expect("another member has it");
}

#[tokio::test(start_paused = true)]
async fn a_corrupt_or_missing_attachment_is_fetched_from_another_member() {
    let (disk, files) = saved(20).await;
    let network = MemoryNetwork::default();
    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    let (other_disk, _machine, joined, index) = join(&replica, &network).await;
    joined.wait_applied(index, TIMEOUT).await.expect("it catches up");
    joined.shutdown().await.expect("no fault");

    let expected: Vec<Bytes> = (0..20).map(payload).collect();
    for (turn, repaired) in [(0, 1), (1, 1), (2, 2)] {
        let disk = other_disk.copy();
        let [first, second] = [0, 1].map(|n| format!("archive/{}", files[n].name));
        match turn {
            0 => disk.with(&first, |bytes| bytes[7] ^= 1),
            1 => disk.delete(&first),
            _ => {
                disk.with(&first, |bytes| bytes.truncate(5));
                disk.delete(&second);
            }
        }
        let machine = Mover::new(&disk);
        let joined = start(2, &disk, &network, &machine).await.expect("it starts");
        if turn == 1 {
            // A missing file is detected at the start, and repaired without being read.
            wait_for_one_repair(&machine.attachments).await;
        }
        assert_eq!(machine.payloads().await.expect("mended"), expected, "turn {turn}");
        assert_eq!(machine.attachments.health(), (0, repaired), "turn {turn}");
        joined.shutdown().await.expect("no fault");
        // The repair is durable: after a power cut, the node reads the files without any peer.
        let disk = disk.after_crash(Keep::Nothing);
        let alone = Mover::new(&disk);
        let apart = MemoryNetwork::default();
        let joined = start(2, &disk, &apart, &alone).await.expect("it starts");
        assert_eq!(alone.payloads().await.expect("mended"), expected, "turn {turn}");
        joined.shutdown().await.expect("no fault");
    }
    replica.shutdown().await.expect("no fault");
}

#[tokio::test(start_paused = true)]
async fn a_repair_is_retried_until_a_member_has_the_file() {
    let (disks, files, machine, replicas) = pair().await;
    let path = format!("archive/{}", files[0].name);
    for disk in &disks {
        disk.with(&path, |bytes| bytes[7] ^= 1);
    }
    machine.payloads().await.expect_err("nobody has it");
    disks[0].with(&path, |bytes| bytes[7] ^= 1);
    wait_for_one_repair(&machine.attachments).await;
    for replica in replicas {
        replica.shutdown().await.expect("no fault");
    }
}

/// The state machine can't continue without the file, and would otherwise stop although another member has
/// it.
#[tokio::test(start_paused = true)]
async fn the_state_machine_waits_for_a_slow_repair_while_a_client_read_times_out() {
    let (disks, files, machine, replicas) = pair().await;
    let path = format!("archive/{}", files[0].name);
    disks[1].with(&path, |bytes| bytes[7] ^= 1);
    // Block the disk of the member with the intact copy until the client's read has timed out.
    disks[0].hold(Some("archive"));
    let read = |reader| machine.attachments.read(&files[0], reader);
    let guest = async {
        let refused = read(AttachmentReader::Guest)
            .await
            .expect_err("it is not here yet");
        disks[0].hold(None);
        refused.to_string()
    };
    let (refused, found) = tokio::join!(guest, read(AttachmentReader::Machine));
    assert!(refused.contains(&path), "{refused}");
    found.expect("it came in the end");
    for replica in replicas {
        replica.shutdown().await.expect("no fault");
    }
}

#[tokio::test(start_paused = true)]
async fn a_corrupt_attachment_is_repaired_during_the_replay_at_startup() {
    let (disk, files) = saved(20).await;
    let network = MemoryNetwork::default();
    let replica = leader(&disk, &network, &Mover::new(&disk)).await;
    let (disk, _machine, joined, index) = join(&replica, &network).await;
    write(&replica, 20..22).await;
    joined
        .wait_applied(index + 2, TIMEOUT)
        .await
        .expect("it catches up");
    joined.shutdown().await.expect("no fault");

    disk.with(&format!("archive/{}", files[0].name), |bytes| bytes[7] ^= 1);
    let machine = Mover::new(&disk);
    machine.needs.store(true, Ordering::Relaxed);
    let started = timeout(TIMEOUT, start(2, &disk, &network, &machine)).await;
    let started = started.expect("another member gives it").expect("it starts");
    assert!(
        !machine.needs.load(Ordering::Relaxed),
        "something was applied again"
    );
    for replica in [replica, started] {
        replica.shutdown().await.expect("no fault");
    }
}

#[tokio::test(start_paused = true)]
async fn the_file_that_the_state_machine_waits_for_is_repaired_first() {
    let attachments = Attachments::new(Arc::new(MemoryDisk::default()));
    let gone = ["a", "b", "c"].map(|name| Attachment::of(name.to_owned(), b"gone"));
    for missing in &gone {
        attachments.report(missing, MISSING);
    }
    let read = attachments.read(&gone[1], AttachmentReader::Machine).await;
    read.expect_err("nobody mends before the start");
    for expected in ["b", "a", "c", "b"] {
        let next = attachments.next_damaged(Duration::from_secs(2)).await;
        assert_eq!(next.name, expected);
        attachments.tried(&next, "on purpose");
    }
}

#[tokio::test(start_paused = true)]
async fn a_storage_check_repairs_unread_files_and_ignores_those_that_were_deleted() {
    let (disks, files, machine, replicas) = pair().await;
    disks[1].with(&format!("archive/{}", files[0].name), |bytes| bytes[7] ^= 1);
    let deleted = Attachment::of("superseded".to_owned(), b"no longer needed");

    let check = replicas[1].check_storage([deleted].into()).await;
    assert!(check.damaged_snapshot.is_none(), "{check:?}");
    assert!(check.reading_time > Duration::ZERO);
    wait_for_one_repair(&machine.attachments).await;
    for replica in replicas {
        replica.shutdown().await.expect("no fault");
    }
}
