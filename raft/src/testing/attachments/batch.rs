//! Many files are written or read at once.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::{sleep, timeout};

use super::{Failure, Keep, MemoryDisk, MemoryNetwork, Mover, TIMEOUT, archived, leader, payload};
use crate::attachments::{Attachment, AttachmentReader, is_draft};

/// More files than are open at once.
fn files() -> Vec<(Attachment, Bytes)> {
    let file = |n| (Attachment::of(format!("{n}.payloads"), &payload(n)), payload(n));
    (0..11).map(file).collect()
}

#[tokio::test(start_paused = true)]
async fn a_power_cut_at_any_step_leaves_no_torn_file_and_loses_none_that_was_reported() {
    for failure in [Failure::Crash, Failure::Error] {
        for operation in 1.. {
            let disk = MemoryDisk::default();
            let store = Mover::new(&disk).attachments;
            disk.fail_at(operation, failure);
            let is_reported = matches!(timeout(TIMEOUT, store.write_all(files())).await, Ok(Ok(_)));
            assert_eq!(is_reported, disk.operations() < operation);

            for keep in (0..8).map(Keep::Some).chain([Keep::Nothing, Keep::Everything]) {
                let disk = disk.after_crash(keep);
                for (file, content) in files() {
                    if archived(&disk).contains(&file.name) {
                        let found = disk.with(&format!("archive/{}", file.name), |bytes| bytes.clone());
                        assert_eq!(found, content, "operation {operation}, {keep:?}");
                    } else {
                        assert!(!is_reported, "{} is lost with {keep:?}", file.name);
                    }
                }
            }

            if is_reported {
                break;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_sweep_spares_the_files_of_an_unfinished_batch_and_a_restart_removes_its_drafts() {
    let disk = MemoryDisk::default();
    let store = Mover::new(&disk).attachments;
    disk.slow(Duration::from_secs(1));
    disk.slow_dirs(Duration::from_secs(1));

    let mut interrupted = None;
    let sweeping = async {
        loop {
            store.sweep(Default::default).await.expect("a good disk");
            sleep(Duration::from_millis(300)).await;
            interrupted.get_or_insert_with(|| disk.copy());
        }
    };
    let guards = tokio::select! {
        written = store.write_all(files()) => written.expect("a good disk"),
        () = sweeping => unreachable!("it never ends"),
    };
    assert_eq!(archived(&disk).len(), files().len());

    drop(guards);
    store.sweep(Default::default).await.expect("a good disk");
    assert!(archived(&disk).is_empty());

    let disk = interrupted.expect("the batch took seconds");
    assert_eq!(archived(&disk).iter().filter(|name| is_draft(name)).count(), 8);
    let _replica = leader(&disk, &MemoryNetwork::default(), &Mover::new(&disk)).await;
    assert!(archived(&disk).is_empty());
}

#[tokio::test(start_paused = true)]
async fn parts_are_returned_in_order_and_each_file_is_opened_once() {
    let disk = MemoryDisk::default();
    let store = Mover::new(&disk).attachments;
    let _guards = store.write_all(files()).await.expect("a good disk");

    let mut parts = Vec::new();
    let mut expected = Vec::new();
    for start in [3, 0, 7] {
        for (file, content) in files() {
            let part = content.slice(start..start + 8);
            parts.push((
                file,
                start as u64..start as u64 + 8,
                sha256::Sha256::digest(&part),
            ));
            expected.push(part);
        }
    }

    // Of a reader's operations, this disk counts only the opening.
    let before = disk.operations();
    let read = store.read_all(parts, AttachmentReader::Guest).await;
    assert_eq!(read.expect("undamaged"), expected);
    assert_eq!(disk.operations() - before, files().len() as u64);
}
