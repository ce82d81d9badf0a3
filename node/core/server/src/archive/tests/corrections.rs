//! Many archived epochs are corrected at once.

use std::collections::BTreeSet;
use std::sync::Arc;

use ledger::Ledger;
use ledger::state::archive::{EvictionPolicy, MemoryUsage};
use raft::{Attachments, Disk as _, FileDisk};

use super::groups::Node;
use super::{EAGER, epoch, seal, settle};
use crate::archive::WRITTEN_EPOCH_BYTES;

#[tokio::test]
async fn a_batch_syncs_the_directory_once_and_has_the_files_of_single_corrections() {
    let mut single = Node::small();
    let mut batched = Node::small();
    single.live(4..21).await;
    batched.live(4..21).await;
    let disk = FileDisk::new(batched.directory.path());
    batched.archive.attachments = Attachments::new(Arc::new(disk.clone()));

    // The batch spans three groups. Epoch 2 has no group, and every other epoch of the groups is loaded but
    // stays unchanged.
    let corrected = [2, 5, 7, 9, 11, 13, 15];
    for energy in [11, 12] {
        let all = (2..16).map(epoch).collect();
        batched.archive.load(all).await.expect("a disk");
        for at in corrected {
            single.book(at, energy).await;
            single.archive().await;
            batched.book(at, energy).await;
        }

        let before = disk.work().syncs;
        batched.archive().await;
        assert_eq!(disk.work().syncs - before, 2 * 7 + 1);
        assert_eq!(batched.archive.take_written(), 7 * WRITTEN_EPOCH_BYTES);
        assert_eq!(batched.archive.status().epochs, 13);
        assert_eq!(batched.files(), single.files());
    }
    assert_eq!(batched.whole_state().await, single.whole_state().await);
}

#[tokio::test(start_paused = true)]
async fn loading_notices_damage_to_any_file_although_it_has_just_been_read() {
    let mut node = Node::small();
    node.live(4..13).await;
    node.book(6, 1).await;
    node.archive().await;
    assert_eq!(node.files().len(), 4);

    let all: BTreeSet<_> = (4..8).map(epoch).collect();
    for name in node.files() {
        node.archive.load(all.clone()).await.expect("intact files");
        node.archive().await;

        let intact = node.content(&name);
        let mut damaged = intact.to_vec();
        damaged[intact.len() / 2] ^= 1;
        std::fs::write(node.path(&name), damaged).expect("a disk");
        let error = node.archive.load(all.clone()).await.expect_err("it is damaged");
        assert!(error.to_string().contains(&name), "{error}");
        std::fs::write(node.path(&name), intact).expect("a disk");
    }
}

/// A restored ledger builds its indexes from scratch, whereas a running one updates them.
#[tokio::test]
async fn the_indexes_of_the_epochs_in_memory_stay_right_in_a_random_history() {
    let mut node = Node::small();
    node.live(4..13).await;

    for step in 0..200u32 {
        let [kind, first, second, ..] = sha256::Sha256::digest(step.to_be_bytes());
        let [one, other] = [first, second].map(|byte| u64::from(byte % 24));
        let actions = match kind % 3 {
            0 => vec![
                settle("pv", one, 1),
                settle("pv", other, 1),
                settle("load", one, -1),
            ],
            1 => vec![settle("pv", one, 1), seal(one)],
            _ => vec![seal(one), seal(other)],
        };
        node.act(actions).await;
        node.archive().await;

        let ledger = node.archive.ledger.read();
        let mut usage = MemoryUsage::default();
        for at in (0..24).map(epoch) {
            let Some(figures) = ledger.epoch_state(at).figures else {
                continue;
            };
            if figures.seals > 0 {
                usage.seals += figures.seals;
                usage.statements += figures.statements;
            }
            assert!(
                ledger.group_of(at).is_none() || ledger.has_unsealed(at),
                "epoch {at} stayed after step {step}"
            );
        }
        assert_eq!(ledger.memory_usage(), usage, "step {step}");

        let restored = Ledger::restore(&ledger.snapshot()).expect("its own snapshot");
        let policy = EvictionPolicy {
            after_epochs: 4,
            ..EAGER
        };
        assert_eq!(
            ledger.due_for_archive(&policy.into()),
            restored.due_for_archive(&policy.into()),
            "step {step}"
        );
        assert!(restored.next_archive_task().is_none(), "step {step}");
    }
}
