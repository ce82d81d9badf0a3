//! Nothing relies on a sync after a failed one, in the same process or the next.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::lost_files::restart;
use super::replica_faults::{TIMEOUT, members};
use super::{Failure, Keep, MemoryDisk};
use crate::disk_pins::DiskPins;
use crate::fatal::FatalReporter;
use crate::{Attachment, Attachments, Disk, MonitoredDisk, Role};

/// Runs a sole voter that fills segments and purges them. Returns its last acknowledged index, unless it
/// fails.
async fn run(disk: &MemoryDisk, takes_snapshot: bool) -> Option<u64> {
    let replica = restart(disk).await.ok()?;
    let work = async {
        replica.initialize(members([1])).await.ok()?;
        let mut status = replica.watch_status();
        status.wait_for(|status| status.role == Role::Leader).await.ok()?;
        let mut index = 0;
        for _ in 0..2 {
            index = replica.propose(vec![vec![1; 20_000].into()]).await.ok()?[0];
        }
        if takes_snapshot {
            replica.trigger_snapshot(TIMEOUT).await.ok()?;
        }
        replica.purge(index).await.ok()?;
        Some(replica.propose(vec!["last".into()]).await.ok()?[0])
    };
    let index = timeout(Duration::from_secs(3), work).await;
    replica.shutdown().await.ok()?;
    index.ok()?
}

#[tokio::test(start_paused = true)]
async fn an_error_at_any_operation_then_a_restart_and_a_power_cut_lose_nothing() {
    let healthy = MemoryDisk::default();
    run(&healthy, true).await.expect("nothing fails");
    for at in 1..=healthy.operations() {
        for takes_snapshot in [false, true] {
            let disk = MemoryDisk::default();
            disk.fail_at(at, Failure::Error);
            run(&disk, true).await;
            disk.fail_at(0, Failure::Error);
            let acknowledged = run(&disk, takes_snapshot).await;
            assert!(acknowledged.is_some(), "error at {at}");
            let replica = restart(&disk.after_crash(Keep::Nothing)).await;
            let replica = replica.unwrap_or_else(|error| panic!("error at {at}: {error}"));
            assert_eq!(replica.data_loss(), None, "error at {at}");
            assert_eq!(replica.status().applied, acknowledged, "error at {at}");
            replica.shutdown().await.expect("no fault");
        }
    }
}

#[tokio::test]
async fn pins_and_repaired_attachments_that_a_restart_finds_are_durable() {
    let open = async |disk: &MemoryDisk| {
        let attachments = Attachments::new(Arc::new(disk.clone()));
        attachments.open(FatalReporter::new()).await.expect("no error");
        let pins = DiskPins::open(Arc::new(disk.clone()), FatalReporter::new());
        (attachments, pins.await.expect("no error"))
    };
    for nth in 1..=10 {
        let disk = MemoryDisk::default();
        let (attachments, pins) = open(&disk).await;
        let file = Attachment::of("file".into(), b"content");
        attachments.report(&file, "missing");
        disk.fail_at(disk.operations() + nth, Failure::Error);
        assert!(pins.check(7, 1).await.is_err() || attachments.write(&file, "content".into()).await.is_err());
        open(&disk).await;
        assert_eq!(disk.after_crash(Keep::Nothing).paths(), disk.paths(), "{nth}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_directory_sync_that_nobody_awaits_is_tracked_and_its_failure_remembered() {
    let inner = MemoryDisk::default();
    let disk = MonitoredDisk::new(Arc::new(inner.clone()));
    inner.hold(Some(""));
    inner.fail_at(1, Failure::Error);
    let second = Duration::from_secs(1);
    timeout(second, disk.sync_dir("peers"))
        .await
        .expect_err("it hangs");
    sleep(second).await;
    assert_eq!(disk.longest_wait(), 2 * second);
    inner.hold(None);
    disk.sync_dir("peers").await.expect_err("the first sync failed");
    disk.sync_dir("log").await.expect("another directory");
    assert_eq!(disk.longest_wait(), Duration::ZERO);
}
