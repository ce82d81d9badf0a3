//! An entry whose file no member supplies stops no replica.

use super::*;

/// Waits, in virtual time, until the replica waits for this file.
async fn awaits(replica: &Replica, file: &Attachment) {
    let waiting = async {
        while replica.awaited_file().as_ref() != Some(&file.name) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIMEOUT, waiting).await.expect("it lacks the file");
}

/// Damages a file, or undoes that.
fn flip_bit(disk: &MemoryDisk, file: &Attachment) {
    disk.with(&format!("archive/{}", file.name), |bytes| bytes[7] ^= 1);
}

#[tokio::test(start_paused = true)]
async fn a_sole_voter_starts_without_a_needed_file_and_goes_on_once_it_is_back() {
    let (disk, files) = saved(20).await;
    let network = MemoryNetwork::default();
    let replica = leader(&disk, &network, &Mover::new(&disk)).await;
    let corrected = replica.propose(vec![CORRECTION]).await.expect("it leads")[0];
    replica.shutdown().await.expect("no fault");
    flip_bit(&disk, &files[0]);

    // A replica that waits can also be stopped, and loses nothing by that.
    let waiting = leader(&disk, &network, &Mover::new(&disk)).await;
    awaits(&waiting, &files[0]).await;
    waiting.shutdown().await.expect("no fault");

    let machine = Mover::new(&disk);
    let replica = leader(&disk, &network, &machine).await;
    awaits(&replica, &files[0]).await;
    let restoring = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(replica.status().applied < Some(corrected));
        assert!(replica.status().committed > Some(corrected));
        flip_bit(&disk, &files[0]);
    };
    let (proposed, ()) = tokio::join!(replica.propose(vec![payload(20)]), restoring);
    proposed.expect("it is applied once the file is back");

    assert_eq!(replica.awaited_file(), None);
    let mut expected = Vec::from_iter((0..20).map(payload));
    expected.extend([CORRECTION, payload(20)]);
    assert_eq!(machine.payloads().await.expect("intact"), expected);
    replica.shutdown().await.expect("no fault");
}

#[tokio::test(start_paused = true)]
async fn a_member_that_lacks_a_file_takes_the_snapshot_of_one_that_has_applied_the_entry() {
    for is_deleted in [false, true] {
        let (disk, files) = saved(20).await;
        let network = MemoryNetwork::default();
        let machine = Mover::new(&disk);
        let replica = leader(&disk, &network, &machine).await;
        let (other_disk, _machine, joined, _) = join(&replica, &network).await;
        let corrected = replica.propose(vec![CORRECTION]).await.expect("it leads")[0];
        joined.wait_applied(corrected, TIMEOUT).await.expect("replicated");
        joined.shutdown().await.expect("no fault");

        for disk in [&disk, &other_disk] {
            if is_deleted {
                disk.delete(&format!("archive/{}", files[0].name));
            } else {
                flip_bit(disk, &files[0]);
            }
        }
        assert!(replica.status().snapshot < Some(corrected));

        let other = Mover::new(&other_disk);
        let joined = start(2, &other_disk, &network, &other).await.expect("it starts");
        assert_eq!(joined.awaited_file().as_ref(), Some(&files[0].name));
        let last = replica.propose(vec![payload(20)]).await.expect("it leads")[0];
        joined.wait_applied(last, TIMEOUT).await.expect("it goes on");
        assert_eq!(joined.awaited_file(), None);
        assert_eq!(other.state.lock().open, machine.state.lock().open);

        // openraft learns of the snapshot, so the log is purged behind it.
        let mut status = joined.watch_status();
        let purged = status.wait_for(|status| status.purged >= Some(corrected));
        timeout(TIMEOUT, purged).await.expect("purged").expect("alive");
        joined.shutdown().await.expect("no fault");

        let other_disk = other_disk.after_crash(Keep::Nothing);
        let apart = MemoryNetwork::default();
        let alone = start(2, &other_disk, &apart, &Mover::new(&other_disk)).await;
        let alone = alone.expect("it starts");
        assert!(alone.status().applied >= Some(corrected));
        for replica in [replica, alone] {
            replica.shutdown().await.expect("no fault");
        }
    }
}
