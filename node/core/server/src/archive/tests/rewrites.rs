//! A corrected small group is written again, and the same files result whenever that happens.

use std::time::Duration;

use ledger::checkpoint::DigestCache;
use ledger::state::archive::{ArchivedEpoch, BlockLeaves};
use ledger::state::ledger::Piece;
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Body, Digest, Ledger};

use super::compact::{compact_node, compact_node_of};
use super::groups::{Node, check_files};
use super::{decode, epoch, genesis, key, seal, settle, settle_many};
use crate::archive::file_set::{FileSet, confirms};

impl Node {
    /// Announces the rules whose build writes corrected groups again.
    fn finish_upgrade(&mut self) {
        let announcement = Action::KnowRules { node: 1, rules: 6 };
        let mut ledger = self.archive.ledger.write();
        std::mem::swap(&mut self.solo.ledger, &mut ledger);
        self.solo.act_as(&key(1), vec![announcement]);
        std::mem::swap(&mut self.solo.ledger, &mut ledger);
    }

    /// Archives, and returns the layout of the files that remain after a snapshot. A peer would accept them.
    async fn settled_layout(&self) -> Vec<String> {
        self.archive().await;
        self.sweep();
        assert_eq!(self.archive.ledger.read().check_derived(), Ok(()));
        check_files(self, self).expect("its own files");
        self.layout()
    }

    fn is_archived(&self, at: u64) -> bool {
        self.archive.ledger.read().archived_epoch(epoch(at)).is_some()
    }
}

fn checkpoint_digest(ledger: &Ledger) -> Digest {
    let checkpoint = ledger.checkpoint().expect("all epochs have digests");
    checkpoint.digest(&[], &mut DigestCache::default())
}

#[tokio::test]
async fn a_corrected_group_gets_the_files_that_it_would_have_got_at_once() {
    let mut rewritten = compact_node(4);
    let mut late = compact_node(96);
    for node in [&mut rewritten, &mut late] {
        node.seal_together(4..8).await;
        node.book(12, 1).await;
        node.archive().await;
        node.act(vec![settle("new", 5, 3), settle("pv", 6, 9), seal(5), seal(6)])
            .await;
        node.book(13, 1).await;
    }
    late.archive.limits.after_epochs = 4;
    late.restart();

    assert_eq!(rewritten.settled_layout().await, ["4-7"]);
    assert_eq!(late.settled_layout().await, ["4-7"]);
    assert_eq!(rewritten.files(), late.files());
    assert_eq!(
        [&rewritten, &late].map(|node| node.archive.status().rewrites),
        [1, 0]
    );
    assert_eq!(
        rewritten.archive.status().thaws,
        2,
        "the other epochs are only copied"
    );
    assert_eq!(rewritten.whole_state().await, late.whole_state().await);
}

#[tokio::test]
async fn neither_skipped_versions_nor_restarts_change_the_files_even_if_epochs_outgrow_them() {
    // The epochs and their numbers of meters. A compact table holds about 3,600 meters.
    const CORRECTIONS: [(u64, u32); 6] = [(9, 2), (13, 300), (10, 2_000), (13, 1_700), (15, 1), (10, 1_900)];

    async fn history(archives_after: impl Fn(usize) -> bool) -> Node {
        let mut node = compact_node(8);
        node.seal_together(8..16).await;
        node.book(99, 1).await;
        node.archive().await;

        for (step, (at, meters)) in CORRECTIONS.into_iter().enumerate() {
            node.act(vec![settle_many(0..meters, at), seal(at)]).await;
            if archives_after(step) {
                node.archive().await;
                node.restart();
            }
        }
        node
    }

    let quick = history(|_| true).await;
    assert_eq!(quick.settled_layout().await, ["8-9", "10", "11", "12-15"]);
    for other in [history(|_| false).await, history(|step| step == 2).await] {
        other.settled_layout().await;
        assert_eq!(other.files(), quick.files());
    }
}

#[tokio::test]
async fn an_open_epoch_keeps_its_old_rows_until_it_is_sealed() {
    let mut eager = compact_node(4);
    let mut patient = compact_node(4);
    for node in [&mut eager, &mut patient] {
        node.live(4..13).await;
        node.act(vec![settle("new", 5, 3), settle("pv", 6, 9), seal(6)])
            .await;
    }

    let rows = eager.rows("-statements-").len();
    assert_eq!(eager.settled_layout().await, ["4-7"]);
    assert!(eager.is_archived(6) && !eager.is_archived(5));
    assert_eq!(eager.rows("-statements-").len(), rows + 1);

    eager.restart();
    for node in [&mut eager, &mut patient] {
        node.act(vec![seal(5)]).await;
        assert_eq!(node.settled_layout().await, ["4-7"]);
        assert!(node.is_archived(5));
    }
    assert_eq!(eager.files(), patient.files());
}

#[tokio::test]
async fn an_epoch_that_was_loaded_but_not_changed_causes_no_rewrite() {
    let mut node = compact_node(4);
    node.live(4..13).await;
    node.archive.load([epoch(5)].into()).await.expect("a disk");
    node.restart();
    node.archive().await;

    assert!(node.is_archived(5));
    assert_eq!(node.archive.status().rewrites, 0);
}

#[tokio::test]
async fn supplements_are_written_during_an_upgrade_from_rules_5_and_merged_after_it() {
    for is_compact in [true, false] {
        let mut quick = Node::grouping(genesis().with_rules(5), 4);
        let mut slow = Node::grouping(genesis().with_rules(5), 4);
        for node in [&mut quick, &mut slow] {
            node.apply(if is_compact {
                Body::CompactArchive {}
            } else {
                Body::Tick {}
            });
            node.live(4..17).await;
            node.book(5, 11).await;
            node.switch_on();
            node.book(9, 12).await;
        }
        assert_eq!(quick.settled_layout().await, ["4-7", "5-late", "8-11", "9-late"]);

        quick.restart();
        for node in [&mut quick, &mut slow] {
            node.finish_upgrade();
            assert_eq!(node.settled_layout().await, ["4-7", "8-11"]);
            assert!(!node.archive.ledger.read().has_supplements_to_merge());
        }
        assert_eq!(quick.files(), slow.files());

        // A group is compact once it has a block after the switch.
        assert_eq!(quick.formats(), [if is_compact { "3" } else { "2" }, "3"]);
        quick.book(6, 1).await;
        assert_eq!(quick.settled_layout().await, ["4-7", "8-11"]);
        assert_eq!(quick.formats(), ["3", "3"]);
    }
}

#[tokio::test]
async fn a_group_that_was_too_large_for_a_compact_table_gets_supplements() {
    let mut node = compact_node(2);
    for at in 2..4 {
        node.act(vec![settle_many(0..2_000, at), seal(at)]).await;
    }
    node.book(9, 1).await;
    node.archive().await;
    node.book(3, 1).await;

    assert_eq!(node.settled_layout().await, ["2-3", "3-late"]);
    let policy = node.archive.policy();
    assert!(
        !node
            .archive
            .ledger
            .read()
            .may_share_block(&[epoch(2)], epoch(3), &policy)
    );
}

#[tokio::test]
async fn corrections_share_a_block_once_their_group_is_written_again() {
    let mut upgrading = compact_node_of(genesis().with_rules(5), 4);
    let mut node = compact_node(4);
    upgrading.live(4..17).await;
    node.live(4..17).await;
    let policy = node.archive.policy();
    let shares = |node: &Node, earlier, next| {
        let ledger = node.archive.ledger.read();
        ledger.may_share_block(&[epoch(earlier)], epoch(next), &policy)
    };
    assert!(!shares(&upgrading, 4, 5), "a voter has an older build");
    upgrading.finish_upgrade();
    assert!(shares(&upgrading, 4, 5));

    node.act(vec![settle("pv", 5, 1)]).await;
    assert!(shares(&node, 4, 5) && shares(&node, 5, 6));
    assert!(!shares(&node, 7, 8), "another group");

    node.act(vec![settle_many(0..300, 9), seal(9)]).await;
    node.archive().await;
    assert!(
        node.is_archived(9) && !shares(&node, 8, 9),
        "an epoch with many assets"
    );
}

#[tokio::test(start_paused = true)]
async fn corrections_stay_in_memory_until_a_damaged_file_is_back() {
    let mut node = compact_node(4);
    node.live(4..13).await;
    node.book(5, 11).await;
    let files = node.files();
    let name = files.first().expect("a file");
    let intact = node.content(name);
    std::fs::write(node.path(name), "no Parquet").expect("a disk");

    // The decoded tables would otherwise serve the rewrite.
    node.archive.compact_tables = Default::default();
    node.archive().await;
    assert!(!node.is_archived(5));
    assert_eq!((node.files(), node.archive.status().damaged), (files.clone(), 1));

    std::fs::write(node.path(name), intact).expect("a disk");
    tokio::time::advance(Duration::from_secs(60)).await;
    assert_eq!(node.settled_layout().await, ["4-7"]);
    assert!(node.is_archived(5) && node.files().is_disjoint(&files));
}

/// Checksums can't show that files were written wrongly.
#[tokio::test]
async fn rows_that_differ_from_the_ledger_are_not_copied() {
    for is_open in [false, true] {
        let mut node = compact_node(4);
        let mut other = compact_node(4);
        for (node, energy) in [(&mut node, 1), (&mut other, 2)] {
            node.live(4..7).await;
            node.book(7, energy).await;
            node.live(8..13).await;
        }
        node.book(5, 11).await;
        if is_open {
            node.act(vec![settle("pv", 7, 1)]).await;
        }

        for name in other.files() {
            std::fs::write(node.path(&name), other.content(&name)).expect("a disk");
        }
        let wrong = other.archive.ledger.read().old_group(epoch(4)).expect("a group");
        let own = node.archive.ledger.read().old_group(epoch(4)).expect("a group");
        let piece = Piece {
            epochs: (4..8).map(epoch).collect(),
            files: wrong.files.to_vec(),
            parts: wrong.members.iter().map(|member| member.part.clone()).collect(),
        };
        assert!(node.archive.ledger.write().replace_group(&own, vec![piece]));

        let files = node.files();
        node.archive().await;
        assert!(!node.is_archived(5));
        assert_eq!((node.files(), node.archive.status().rewrites), (files, 0));
    }
}

/// No digest covers the earlier version of an open epoch, which may come from a peer.
#[tokio::test]
async fn a_copy_of_an_open_epoch_needs_all_seals_of_its_blocks() {
    let mut node = compact_node(4);
    node.live(4..13).await;
    node.act(vec![settle("pv", 6, 1)]).await;

    let ledger = node.archive.ledger.read();
    let old = ledger.old_group(epoch(4)).expect("a group");
    let contents = Vec::from_iter(old.files.iter().map(|file| node.content(&file.name)));
    let copy = decode(epoch(6), ledger.bounds(), &contents).expect("its own files");
    let open = &old.members[2];
    assert!(open.matches(&copy));

    let rows = copy.rows().map(|row| {
        let label = copy.label(&row).cloned();
        (row, label)
    });
    let first_leaf = copy.seals().filter(|seal| seal.record.leaf == 0);
    let partial = ArchivedEpoch::restore(
        ledger.bounds(),
        epoch(6),
        rows,
        first_leaf,
        &copy.rest(),
        &BlockLeaves::new(),
    );
    let partial = partial.expect("an epoch with open journals");
    assert!((1..copy.seal_count()).contains(&partial.seal_count()));
    assert!(!open.matches(&partial));
}

#[tokio::test]
async fn a_rewrite_gives_epochs_from_before_rules_4_their_digests() {
    let mut node = Node::grouping(genesis().with_rules(3), 4);
    node.live(4..13).await;
    node.book(5, 11).await;
    node.archive().await;
    node.restart();
    let lacking = |node: &Node| node.archive.ledger.read().epochs_without_digest().count();
    assert_eq!(lacking(&node), 4);

    node.switch_on();
    node.finish_upgrade();
    node.archive().await;
    assert_eq!((node.archive.status().rewrites, lacking(&node)), (1, 0));
}

#[tokio::test]
async fn a_voter_vouches_for_a_supplement_only_with_the_digest_of_its_own_version() {
    let mut node = Node::small();
    node.live(4..13).await;
    let earlier = FileSet::all(&node.archive.ledger.read());
    node.book(5, 11).await;
    node.archive().await;

    let ledger = node.archive.ledger.read();
    let changes = FileSet::all(&ledger)[&epoch(4)].changes_since(&earlier[&epoch(4)]);
    let [claim] = &changes.expect("the same group")[..] else {
        panic!("one epoch has changed");
    };
    assert!(confirms(&ledger, claim));

    let (number, digest, files) = claim.clone();
    assert!(!confirms(&ledger, &(number, Some([7; 32]), files.clone())));
    assert!(!confirms(&ledger, &(number, None, files.clone())));
    assert!(!confirms(&ledger, &(number, digest, files[..2].to_vec())));
}

#[tokio::test]
async fn a_rewrite_is_dropped_if_a_snapshot_has_brought_other_files() {
    let mut node = compact_node(4);
    let mut peer = compact_node(4);
    for node in [&mut node, &mut peer] {
        node.live(4..13).await;
        node.book(5, 11).await;
    }
    peer.archive().await;

    let mut ledger = node.archive.ledger.write();
    let old = ledger.old_group(epoch(4)).expect("a group");
    assert!(ledger.still_has(&old));
    *ledger = Ledger::restore(&peer.archive.ledger.read().snapshot()).expect("a snapshot");
    assert!(!ledger.replace_group(&old, Vec::new()));
}

#[tokio::test]
async fn a_day_takes_one_entry_in_snapshots_of_rules_6_and_changes_no_checkpoint() {
    for (rules, version, entries) in [(5, 14, 96), (NEWEST, 16, 1)] {
        let mut archiving = compact_node_of(genesis().with_rules(rules), 96);
        let mut resident = compact_node_of(genesis().with_rules(rules), 96);
        for node in [&mut archiving, &mut resident] {
            node.finish_upgrade();
            node.seal_together(0..48).await;
            node.seal_together(48..96).await;
            node.book(999, 1).await;
        }
        archiving.archive().await;
        for node in [&mut archiving, &mut resident] {
            node.book(7, 5).await;
        }
        assert_eq!(archiving.settled_layout().await.len(), 1);

        let snapshot = archiving.archive.ledger.read().snapshot();
        let restored = Ledger::restore(&snapshot).expect("its own snapshot");
        assert_eq!(snapshot[0], version);
        assert_eq!(restored.snapshot(), snapshot);
        assert_eq!(
            checkpoint_digest(&restored),
            checkpoint_digest(&resident.archive.ledger.read())
        );

        let mentions = snapshot.windows(8).filter(|bytes| *bytes == b".parquet").count();
        assert_eq!(
            mentions,
            2 * (1 + entries),
            "the group's files, and those of each entry"
        );
    }
}
