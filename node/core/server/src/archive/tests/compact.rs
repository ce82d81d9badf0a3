//! Small epochs share a table and a block.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use gridseal_table::Table;
use ledger::base::canonical::Canonical as _;
use ledger::checkpoint::DigestCache;
use ledger::{Action, Body, Epoch, Genesis, Ledger};
use phrases::{Says as _, phrase};
use raft::AttachmentReader;

use super::groups::{Node, check_files};
use super::{asset, epoch, genesis, genesis_without_rules, seal, settle, settle_many};
use crate::archive::content::{CompactTable, Content};
use crate::archive::source::Source;
use crate::bill::{Draft, Period, Query};

pub(super) fn compact_node(after_epochs: u64) -> Node {
    compact_node_of(genesis(), after_epochs)
}

/// Before rules 6, such a node writes supplements until it has announced that it knows them.
pub(super) fn compact_node_of(genesis: Genesis, after_epochs: u64) -> Node {
    let mut node = Node::grouping(genesis, after_epochs);
    node.switch_on();
    node
}

impl Node {
    /// The format of each file of statements.
    pub(super) fn formats(&self) -> Vec<String> {
        let format = |name: String| {
            let table = Table::open(self.content(&name)).expect("a table");
            table.metadata("format").expect("a format").to_owned()
        };
        let names = self.files().into_iter();
        names
            .filter(|name| name.contains("-statements-"))
            .map(format)
            .collect()
    }

    fn bytes(&self, kind: &str) -> usize {
        let names = self.files().into_iter().filter(|name| name.contains(kind));
        names.map(|name| self.content(&name).len()).sum()
    }

    /// Books these epochs, and seals them in one block.
    pub(super) async fn seal_together(&mut self, epochs: Range<u64>) {
        let values = |at: u64| [settle("pv", at, 100 + at.cast_signed()), settle("load", at, -7)];
        self.act(epochs.clone().flat_map(values).collect()).await;
        self.act(epochs.map(seal).collect()).await;
    }

    /// Books these epochs, seals them in the blocks that the gateway would make, and archives them. Returns
    /// the number of blocks.
    async fn import(&mut self, meters: u32, epochs: Range<u64>) -> usize {
        self.act(epochs.clone().map(|at| settle_many(0..meters, at)).collect())
            .await;

        let policy = self.archive.limits.policy();
        let mut blocks: Vec<Vec<Epoch>> = Vec::new();
        for next in epochs.map(epoch) {
            match blocks.last_mut() {
                Some(earlier) if self.archive.ledger.read().may_share_block(earlier, next, &policy) => {
                    earlier.push(next)
                }
                _ => blocks.push(vec![next]),
            }
        }
        for block in &blocks {
            self.act(block.iter().map(|at| seal(at.get())).collect()).await;
            assert!(self.archive.ledger.read().head().expect("a block").header.count <= 256);
        }

        self.act(vec![settle("m0", 999, 1)]).await;
        self.archive().await;
        blocks.len()
    }
}

/// Blocks within a group, across two groups and with an epoch that is archived alone, a correction before its
/// group is written, and two after.
async fn history(node: &mut Node, archives: bool) {
    for epochs in [4..6, 6..10, 10..11, 11..18] {
        node.seal_together(epochs).await;
        node.book(4, 3).await;
        if archives {
            node.archive().await;
        }
    }
    node.act(vec![settle("new", 7, 3), settle("new", 9, 5), seal(7), seal(9)])
        .await;
    if archives {
        node.archive().await;
    }
}

#[tokio::test]
async fn compact_groups_give_the_rows_bills_and_state_of_the_other_layouts() {
    let compact = compared_with_other_layouts(&genesis()).await;
    assert_eq!(compact.layout(), ["4-7", "8-10", "11"]);
    assert_eq!(compact.formats(), ["3", "3", "1"]);
}

#[tokio::test]
async fn before_rules_6_compact_groups_with_supplements_give_the_same() {
    let compact = compared_with_other_layouts(&genesis().with_rules(5)).await;
    assert_eq!(
        compact.layout(),
        ["4-7", "4-late", "7-late", "8-10", "9-late", "11"]
    );
    assert_eq!(compact.formats(), ["3", "1", "1", "3", "1", "1"]);
}

/// Plays the [`history`] in each layout, and returns the node that has compact groups.
async fn compared_with_other_layouts(genesis: &Genesis) -> Node {
    let mut compact = compact_node_of(genesis.clone(), 4);
    let mut resident = compact_node_of(genesis.clone(), 4);
    let mut sliced = Node::grouping(genesis.clone(), 4);
    // This keeps the log indexes equal.
    sliced.apply(Body::Tick {});
    history(&mut compact, true).await;
    history(&mut resident, false).await;
    history(&mut sliced, true).await;

    compact.sweep();
    assert_eq!(sliced.formats(), ["2", "1", "1", "2", "1", "1"]);
    for table in ["-statements-", "-seals-"] {
        // A correction's rows are in its group's file or in a later one.
        let sorted = |node: &Node| {
            let mut rows = node.rows(table);
            rows.sort_by_cached_key(|row| format!("{row:?}"));
            rows
        };
        assert_eq!(sorted(&compact), sorted(&sliced));
    }
    check_files(&compact, &compact).expect("its own files");

    for meter in ["pv", "load", "new"].map(asset) {
        let period: Period =
            serde_json::from_str(r#"{"first": 4, "last": 17, "zone": "UTC"}"#).expect("a period");
        let query = Query::now(&compact.archive.ledger.read(), meter.clone(), period);
        let found = compact
            .archive
            .bill(query.clone())
            .await
            .expect("a disk")
            .expect("small");
        let expected = Draft::of_resident(&resident.archive.ledger.read(), query).expect("small");
        let [found, expected] = [found, expected].map(|proof| serde_json::to_value(proof).expect("JSON"));
        assert!(found["epochs"][0]["sealed"].is_object());
        assert_eq!(found["epochs"], expected["epochs"]);

        for at in (4..12).map(epoch) {
            let exchanged = compact.archive.exchanged(at, &meter).await.expect("a disk");
            assert_eq!(exchanged, resident.archive.ledger.read().exchanged(at, &meter));
        }
    }
    assert_eq!(compact.whole_state().await, resident.whole_state().await);
    compact
}

#[tokio::test]
async fn a_groups_layout_depends_only_on_whether_its_newest_block_follows_the_switch() {
    let mut quick = Node::small();
    let mut slow = Node::small();
    for at in 4..22 {
        // Only the first of these entries counts.
        if [11, 19].contains(&at) {
            quick.switch_on();
            slow.switch_on();
        }
        quick.book(at, 100).await;
        quick.archive().await;
        quick.restart();
        slow.book(at, 100).await;
    }
    slow.restart();
    slow.archive().await;

    assert_eq!(quick.layout(), ["4-7", "8-11", "12-15"]);
    assert_eq!(quick.formats(), ["2", "3", "3"]);
    assert_eq!(slow.files(), quick.files());
    check_files(&quick, &slow).expect("the same files");
}

#[tokio::test]
async fn the_index_of_the_switch_is_in_the_snapshot_and_its_digest_but_changes_no_result() {
    let mut early = Node::small();
    let mut late = Node::small();
    early.switch_on();
    early.switch_on();
    late.apply(Body::Tick {});
    late.switch_on();

    let restored =
        [early, late].map(|node| Ledger::restore(&node.archive.ledger.read().snapshot()).expect("its own"));
    let digest = |ledger: &Ledger| {
        ledger
            .checkpoint()
            .expect("no archive")
            .digest(&[], &mut DigestCache::default())
    };
    assert!(
        restored
            .iter()
            .all(|ledger| ledger.has_compact_archive() && !ledger.has_replacements())
    );
    assert_eq!(restored[0].applied(), restored[1].applied());
    assert_eq!(restored[0].state(), restored[1].state());
    assert_ne!(digest(&restored[0]), digest(&restored[1]));
}

/// Like those of the other layouts, these bytes must not change.
#[tokio::test]
async fn compact_files_keep_their_bytes() {
    let mut node = compact_node_of(genesis_without_rules(), 4);
    node.seal_together(4..10).await;
    node.book(20, 1).await;
    node.book(5, 11).await;
    node.archive().await;

    let expected = [
        "0000000000004-0000000000007-seals-6aa4203582b4dc19.parquet",
        "0000000000004-0000000000007-statements-969aa0ecf4bf9660.parquet",
        "0000000000005-late-seals-000c48dad87d7f69.parquet",
        "0000000000005-late-statements-d832d42285baeb9c.parquet",
        "0000000000008-0000000000009-seals-fd2c47814e381955.parquet",
        "0000000000008-0000000000009-statements-1cd99ec0a97eab2a.parquet",
    ];
    assert_eq!(Vec::from_iter(node.files()), expected);
}

/// The files of release 0.13.0, whose leaves are salted: a single epoch, and a group that was written again.
#[tokio::test]
async fn files_of_rules_6_keep_their_bytes() {
    let mut node = compact_node_of(genesis().with_rules(6), 4);
    node.live(3..14).await;
    node.book(5, 11).await;
    node.archive().await;
    node.sweep();

    let expected = [
        "0000000000003-seals-599be4796371251e.parquet",
        "0000000000003-statements-b5907cf9b46e57e6.parquet",
        "0000000000004-0000000000007-seals-0261c4905a4fa23f.parquet",
        "0000000000004-0000000000007-statements-00f166a85782eba2.parquet",
    ];
    assert_eq!(Vec::from_iter(node.files()), expected);
}

#[tokio::test]
async fn a_peers_group_is_refused_in_the_wrong_layout_or_with_other_values() {
    let mut compact = compact_node(4);
    let mut other = compact_node(4);
    let mut sliced = Node::small();
    sliced.apply(Body::Tick {});
    for (node, energy) in [(&mut compact, 1), (&mut other, 2), (&mut sliced, 1)] {
        node.act(vec![settle("pv", 5, energy)]).await;
        node.seal_together(4..13).await;
        node.archive().await;
        check_files(node, node).expect("its own files");
    }

    let error = check_files(&compact, &other).expect_err("another value");
    assert!(error.to_string().says(phrase!("leaves of a block")), "{error}");
    check_files(&compact, &sliced).expect_err("another layout");

    // An epoch that is in memory again is checked too, whether it has changed or not.
    compact.archive.load([epoch(4)].into()).await.expect("a disk");
    compact.act(vec![settle("pv", 5, 9)]).await;
    check_files(&compact, &compact).expect("its own files");
    check_files(&compact, &other).expect_err("another value");
}

#[tokio::test]
async fn a_file_is_counted_and_decoded_once_for_all_its_epochs() {
    let mut node = compact_node(4);
    node.seal_together(4..13).await;
    node.archive().await;

    let mut tables = Vec::new();
    let mut counted = 0;
    for at in (4..8).map(epoch) {
        counted += node
            .archive
            .ledger
            .read()
            .archived_bytes(at)
            .expect("it is archived");
        let sources = Source::all(&node.archive.ledger.read(), at).expect("it is archived");
        let contents = node
            .archive
            .read(&sources, AttachmentReader::Guest)
            .await
            .expect("a disk");
        let Content::Compact(table) = &contents[1] else {
            panic!("epoch {at} has a table of its own");
        };
        tables.push(Arc::clone(table));
    }

    assert!(tables.iter().all(|table| Arc::ptr_eq(table, &tables[0])));
    let stored = node.bytes("") as u64;
    assert!((stored - 8..=stored).contains(&counted), "{counted} of {stored}");
}

#[tokio::test(start_paused = true)]
async fn reading_an_epoch_again_notices_damage_although_its_table_is_cached() {
    let mut node = compact_node(4);
    node.seal_together(4..13).await;
    node.archive().await;
    assert_eq!(node.files().len(), 2);

    for name in node.files() {
        node.archive.dry_run(epoch(5)).await.expect("intact files");
        let intact = node.content(&name);
        let mut damaged = intact.to_vec();
        damaged[intact.len() / 2] ^= 1;
        std::fs::write(node.path(&name), damaged).expect("a disk");

        for at in [5, 6] {
            let error = node
                .archive
                .load([epoch(at)].into())
                .await
                .expect_err("it is damaged");
            assert!(error.to_string().contains(&name), "{error}");
        }
        std::fs::write(node.path(&name), intact).expect("a disk");
    }
}

/// A peer's file is decoded before anything is known about it. Only the Parquet library may panic, which its
/// check catches.
#[tokio::test]
async fn a_table_with_changed_metadata_is_refused_or_decoded_without_a_panic() {
    let mut node = compact_node(4);
    node.seal_together(4..13).await;
    node.archive().await;
    let intact = node.content(&node.files().pop_first().expect("the seals"));
    let table = Table::open(intact.clone()).expect("a table");
    let bounds = node.archive.ledger.read().bounds();
    let statements = node.content(&node.files().pop_last().expect("the statements"));

    let mut refused = 0;
    for key in ["epochs", "rests", "leaves"] {
        let value = table.metadata(key).expect("a value").as_bytes();
        let start = intact
            .windows(value.len())
            .rposition(|bytes| bytes == value)
            .expect("in the footer");
        for (offset, byte) in (0..value.len().min(30)).flat_map(|offset| b",9/A".map(|byte| (offset, byte))) {
            let mut changed = intact.to_vec();
            changed[start + offset] = byte;
            let changed = Bytes::from(changed);

            let is_refused = CompactTable::decode(changed.clone()).is_err()
                || crate::archive::decode(epoch(4), bounds, &[statements.clone(), changed]).is_err();
            refused += usize::from(is_refused);
        }
    }
    assert!(refused > 100, "{refused}");
}

#[tokio::test]
async fn only_small_epochs_that_will_join_one_group_share_a_block() {
    let mut node = Node::small();
    node.live(4..13).await;
    let policy = node.archive.limits.policy();
    let shares = |node: &Node, earlier, next| {
        node.archive
            .ledger
            .read()
            .may_share_block(&[epoch(earlier)], epoch(next), &policy)
    };
    assert!(!shares(&node, 13, 14), "compact tables are off");

    node.switch_on();
    assert!(shares(&node, 13, 14));
    assert!(!shares(&node, 15, 16), "another window");
    assert!(
        shares(&node, 12, 13) && shares(&node, 13, 12),
        "a correction before the group is planned"
    );
    assert!(shares(&node, 4, 5), "their group is written again");

    node.act(vec![settle_many(0..2_000, 900)]).await;
    assert!(shares(&node, 13, 14), "idle assets don't count");

    let Action::Settle { settlements } = settle("pv", 14, 1) else {
        panic!("settlements");
    };
    let settlements = vec![settlements[0].clone(); 5_000];
    node.act(vec![Action::Settle { settlements }]).await;
    assert!(!shares(&node, 13, 14) && !shares(&node, 14, 15), "a large epoch");
}

#[tokio::test]
async fn before_rules_6_a_supplement_does_not_store_the_leaves_of_a_shared_block_again() {
    let mut shared = compact_node_of(genesis().with_rules(5), 96);
    assert_eq!(shared.import(3, 0..96).await, 2);
    let leaves = shared
        .archive
        .ledger
        .read()
        .blocks(0, 1)
        .next()
        .expect("a block")
        .header
        .count;
    assert!(leaves > 150, "{leaves}");

    shared.act(vec![settle("m1", 5, 1), seal(5)]).await;
    shared.archive().await;
    let late = shared
        .files()
        .into_iter()
        .find(|name| name.contains("-late-seals-"));
    let table = Table::open(shared.content(&late.expect("a supplement"))).expect("a table");
    assert!(table.metadata("rest").expect("a rest").len() < 20);

    shared.archive.show(epoch(5)).await.expect("a disk");
    let ledger = shared.archive.ledger.read();
    let cached = ledger.cached_epoch(epoch(5)).expect("it was read");
    assert_eq!(ledger.check_archived(&cached), Ok(()));
    assert!(cached.rest().len() > leaves as usize * ledger::Digest::ZERO.to_bytes().len());
}

#[tokio::test]
#[ignore = "long: run by `.ci/run`"]
async fn gate_the_archive_is_never_larger_than_without_compact_tables_and_shared_blocks() {
    // The last number bounds the ratio of the sizes, in per cent.
    for (meters, after_epochs, format, max_percent) in [
        (3, 96, "3", 15),
        (10, 96, "3", 30),
        (40, 96, "2", 100),
        (200, 96, "2", 100),
        (200, 2, "3", 100),
        (3, 1, "1", 100),
    ] {
        let mut new = compact_node(after_epochs);
        let mut old = Node::new(new.archive.limits);
        old.apply(Body::Tick {});
        let epochs = 0..after_epochs.max(8);
        new.import(meters, epochs.clone()).await;
        old.import(meters, epochs).await;

        let case = format!(
            "{meters} meters, groups of {after_epochs}: {} bytes, before {}",
            new.bytes(""),
            old.bytes("")
        );
        assert_eq!(new.formats()[0], format, "{case}");
        assert_eq!(new.archive.status().epochs, old.archive.status().epochs, "{case}");
        assert!(new.bytes("") * 100 <= old.bytes("") * max_percent, "{case}");
    }
}
