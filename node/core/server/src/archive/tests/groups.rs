//! Epochs share their files, and late values add to them where groups aren't written again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use ledger::{Action, Body, Genesis, Ledger};
use parquet::record::Field;
use phrases::{Says as _, phrase};
use tokio::sync::watch;

use super::{
    Archive, Archiving, Solo, archive_of, asset, columns, epoch, genesis, genesis_without_rules, place, seal,
    settle, settle_many,
};
use crate::archive::file_set::FileSet;
use crate::archive::rewriter::RewriteSchedule;

/// A ledger with an archive.
pub(super) struct Node {
    pub(super) solo: Solo,
    pub(super) archive: Archive,
    pub(super) directory: tempfile::TempDir,
}

impl Node {
    pub(super) fn new(limits: Archiving) -> Node {
        Node::founded(genesis(), limits)
    }

    fn founded(genesis: Genesis, limits: Archiving) -> Node {
        let (mut solo, directory) = (Solo::founded(genesis), place());
        let (mut archive, _feed) = archive_of(
            std::mem::replace(&mut solo.ledger, Ledger::new()),
            directory.path(),
        );
        archive.limits = limits;
        archive.rewrite_schedule = RewriteSchedule::waiting(Duration::ZERO).into();
        Node {
            solo,
            archive,
            directory,
        }
    }

    /// A node with groups of four epochs.
    pub(super) fn small() -> Node {
        Node::grouping(genesis(), 4)
    }

    /// A node of this cluster, with groups of this many epochs.
    pub(super) fn grouping(genesis: Genesis, after_epochs: u64) -> Node {
        let limits = Archiving {
            after_epochs,
            ..Archiving::default()
        };
        Node::founded(genesis, limits)
    }

    /// Applies and certifies an entry like the state machine does. The archiver doesn't run.
    pub(super) async fn act(&mut self, actions: Vec<Action>) {
        for action in &actions {
            let needed = self.archive.ledger.read().needs_of(action);
            self.archive.load(needed).await.expect("a disk");
        }
        let mut ledger = self.archive.ledger.write();
        std::mem::swap(&mut self.solo.ledger, &mut ledger);
        self.solo.act(actions);
        std::mem::swap(&mut self.solo.ledger, &mut ledger);
        self.archive.plan(&mut ledger);
    }

    pub(super) fn switch_on(&mut self) {
        self.apply(Body::CompactArchive {});
    }

    pub(super) fn apply(&mut self, body: Body) {
        let mut ledger = self.archive.ledger.write();
        std::mem::swap(&mut self.solo.ledger, &mut ledger);
        self.solo.apply(body);
        std::mem::swap(&mut self.solo.ledger, &mut ledger);
    }

    pub(super) async fn book(&mut self, at: u64, energy: i64) {
        self.act(vec![settle("pv", at, energy), seal(at)]).await;
    }

    pub(super) async fn archive(&self) {
        let (_sender, ready) = watch::channel(Some(0));
        self.archive.archive_all(&ready).await.expect("a disk");
    }

    /// Deletes the files that have been replaced, as a snapshot does.
    pub(super) fn sweep(&self) {
        let ledger = self.archive.ledger.read();
        for name in self.files() {
            if ledger.files().all(|file| file.name != name) {
                std::fs::remove_file(self.path(&name)).expect("a disk");
            }
        }
    }

    /// Seals one epoch after the other, with an archiver that keeps up.
    pub(super) async fn live(&mut self, epochs: Range<u64>) {
        for at in epochs {
            self.act(vec![settle("load", at, -7)]).await;
            self.book(at, 100).await;
            self.archive().await;
        }
    }

    pub(super) fn restart(&self) {
        let mut ledger = self.archive.ledger.write();
        *ledger = Ledger::restore(&ledger.snapshot()).expect("its own snapshot");
        self.archive.restored(&mut ledger);
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join("archive").join(name)
    }

    /// The names of the files on disk.
    pub(super) fn files(&self) -> BTreeSet<String> {
        let files = std::fs::read_dir(self.path("")).expect("the archive");
        let name = |file: std::fs::DirEntry| file.file_name().to_string_lossy().into_owned();
        files.map(|file| name(file.expect("a file"))).collect()
    }

    /// The epochs in the names of the statement files, without leading zeros.
    pub(super) fn layout(&self) -> Vec<String> {
        let short = |name: &String| {
            let parts = name.split_once("-statements-")?.0.split('-');
            let parts: Vec<&str> = parts.map(|part| part.trim_start_matches('0')).collect();
            Some(parts.join("-"))
        };
        self.files().iter().filter_map(short).collect()
    }

    pub(super) fn content(&self, name: &str) -> Bytes {
        std::fs::read(self.path(name)).expect("a file").into()
    }

    /// The rows of all files of a table, as a notebook reads them.
    pub(super) fn rows(&self, table: &str) -> Vec<BTreeMap<String, Field>> {
        let files = self.files().into_iter().filter(|name| name.contains(table));
        files.flat_map(|name| columns(&self.content(&name))).collect()
    }

    /// The snapshot after loading every epoch.
    pub(super) async fn whole_state(&self) -> Vec<u8> {
        let epochs = self
            .archive
            .ledger
            .read()
            .archived_epochs()
            .map(|(at, _)| at)
            .collect();
        self.archive.load(epochs).await.expect("a disk");
        let mut ledger = self.archive.ledger.write();
        ledger.forget_archive_files();
        ledger.snapshot()
    }
}

#[tokio::test]
async fn a_live_cluster_writes_two_files_a_day() {
    let mut node = Node::new(Archiving::default());
    node.live(96..288).await;
    assert_eq!(node.layout(), [""; 0], "epoch 191 is not older than 96 epochs");
    node.live(288..385).await;
    assert_eq!(node.layout(), ["96-191", "192-287"]);
    let bytes = node
        .files()
        .iter()
        .map(|name| node.content(name).len() as u64)
        .sum();
    let status = node.archive.status();
    assert_eq!((status.epochs, status.bytes), (192, bytes));
    assert_eq!(node.archive.ledger.read().snapshot_files().count(), 4);
}

/// Snapshots of newer rules have a higher version from the start.
#[tokio::test]
async fn under_rules_1_snapshots_get_version_7_only_with_the_first_group() {
    let mut node = Node::grouping(genesis().with_rules(1), 4);
    let version = |node: &Node| node.archive.ledger.read().snapshot()[0];
    node.live(4..12).await;
    assert_eq!(node.layout(), [""; 0]);
    assert!(version(&node) < 7, "older builds can read it");

    node.live(12..13).await;
    assert_eq!(node.layout(), ["4-7"]);
    assert_eq!(version(&node), 7);
}

#[tokio::test]
async fn imported_history_is_grouped_although_it_is_old_from_the_start() {
    let mut node = Node::small();
    node.book(900, 1).await;
    node.live(5..14).await;
    assert_eq!(node.layout(), ["5-7", "8-11"]);
    node.book(901, 1).await;
    node.archive().await;
    assert_eq!(node.layout(), ["5-7", "8-11", "12-13"], "sealing has moved on");
}

#[tokio::test]
async fn the_memory_limit_ends_a_group_early() {
    let mut node = Node::new(Archiving {
        keep_seals: 5,
        ..Archiving::default()
    });
    // Each epoch has two seals, so three epochs exceed the limit.
    node.live(1..8).await;
    assert_eq!(node.layout(), ["1-3", "4-6"]);
}

#[tokio::test]
async fn older_epochs_are_archived_before_a_large_epoch_is_sealed() {
    let limits = Archiving {
        keep_seals: 10_000,
        ..Archiving::default()
    };
    let mut node = Node::new(limits);
    let archived = |node: &Node| node.archive.ledger.read().archived_epochs().count();
    node.book(1, 100).await;
    for (meters, expected) in [(0..9_000, 0), (9_000..10_000, 1)] {
        node.act(vec![settle_many(meters, 2)]).await;
        node.archive().await;
        assert_eq!(archived(&node), expected);
    }

    // The large epoch still counts when a later epoch has a value too.
    let mut later = Node::new(limits);
    later
        .act(vec![settle_many(0..10_000, 2), settle("pv", 3, 5)])
        .await;
    later.book(1, 100).await;
    later.restart();
    later.archive().await;
    assert_eq!(archived(&later), 1);
}

#[tokio::test]
async fn the_size_limit_ends_a_group_and_large_epochs_are_not_grouped() {
    let mut node = Node::new(Archiving::default());
    for (at, statements) in [(1, 90_000), (2, 90_000), (3, 130_000), (4, 1)] {
        let Action::Settle { settlements } = settle("pv", at, 1) else {
            panic!("settlements");
        };
        let settlements = vec![settlements[0].clone(); 10_000.min(statements)];
        for _ in 0..statements / settlements.len() {
            let settlements = settlements.clone();
            node.act(vec![Action::Settle { settlements }]).await;
        }
        node.act(vec![seal(at)]).await;
    }
    let policy = ledger::state::archive::EvictionPolicy {
        after_epochs: 96,
        keep_seals: usize::MAX,
        keep_statements: 100_000,
    };
    let due = node.archive.ledger.read().due_for_archive(&policy.into());
    assert_eq!(due, [vec![epoch(1), epoch(2)], vec![epoch(3)]]);
}

#[tokio::test]
async fn a_late_value_goes_into_a_supplement_and_leaves_the_groups_files_unchanged() {
    let mut node = Node::small();
    let mut plain = Node::new(Archiving::default());
    node.live(4..13).await;
    plain.live(4..13).await;
    let (files, statements, seals) = (node.files(), node.rows("-statements-"), node.rows("-seals-"));
    let before = node
        .archive
        .exchanged(epoch(5), &asset("pv"))
        .await
        .expect("a disk");

    for node in [&mut node, &mut plain] {
        node.act(vec![settle("pv", 5, 11), settle("new", 5, 3)]).await;
        // Restart while the epoch is in memory. The snapshot must record which of its rows the group's files
        // already have.
        node.restart();
        node.act(vec![seal(5)]).await;
        node.archive().await;
    }
    assert_eq!(node.archive.status().loads, 1);
    assert_eq!(node.layout(), ["4-7", "5-late"]);
    assert!(node.files().is_superset(&files));
    let added = |table, before: &[BTreeMap<String, Field>], column: &str| -> Vec<String> {
        let rows = node.rows(table);
        assert_eq!(rows[..before.len()], *before);
        rows[before.len()..]
            .iter()
            .map(|row| row[column].to_string())
            .collect()
    };
    assert_eq!(added("-statements-", &statements, "energy_wh"), ["11", "3"]);
    assert_eq!(added("-seals-", &seals, "version"), ["1", "0"]);

    let after = node
        .archive
        .exchanged(epoch(5), &asset("pv"))
        .await
        .expect("a disk");
    assert_eq!(
        after,
        plain.archive.ledger.read().exchanged(epoch(5), &asset("pv"))
    );
    assert_ne!(after, before);
    // The public `decode` takes a group's whole files, and must find each epoch in them.
    for at in [4, 5, 7].map(epoch) {
        let ledger = node.archive.ledger.read();
        let files = ledger.uncached_files(at).expect("it is archived");
        let contents: Vec<Bytes> = files.iter().map(|file| node.content(&file.name)).collect();
        let decoded = crate::archive::decode(at, ledger.bounds(), &contents).expect("our own files");
        let expected = plain
            .archive
            .ledger
            .read()
            .snapshot_epoch(at)
            .expect("it is sealed");
        assert!(decoded.rows().eq(expected.rows()) && decoded.seals().eq(expected.seals()));
        assert!(crate::archive::decode(epoch(8), ledger.bounds(), &contents).is_err());
    }
    for node in [&mut node, &mut plain] {
        node.book(5, 2).await;
        node.archive().await;
    }
    assert_eq!(node.archive.ledger.read().files().count(), 4, "one supplement");
    assert_eq!(node.whole_state().await, plain.whole_state().await);
}

#[tokio::test]
async fn an_epoch_that_was_loaded_but_not_changed_gets_no_supplement() {
    let mut node = Node::small();
    node.live(4..13).await;
    node.archive.load([epoch(5)].into()).await.expect("a disk");
    node.restart();
    node.archive().await;
    assert_eq!(node.layout(), ["4-7"]);
    assert_eq!(node.archive.status().epochs, 4);
}

/// A name has the start of its file's SHA-256. If one changes, for example with the Parquet library, then
/// nodes of different releases can't repair each other's files.
#[tokio::test]
async fn every_kind_of_file_keeps_its_released_bytes() {
    let mut node = Node::grouping(genesis_without_rules(), 4);
    node.live(3..14).await;
    node.book(5, 11).await;
    node.archive().await;

    let expected = [
        "0000000000003-seals-5629fbc3cfa91b6b.parquet",
        "0000000000003-statements-6344e0fc568a6c08.parquet",
        "0000000000004-0000000000007-seals-10b89d2dbeba7df5.parquet",
        "0000000000004-0000000000007-statements-327a240a5569a23f.parquet",
        "0000000000005-late-seals-900d977b84d225ae.parquet",
        "0000000000005-late-statements-eea24d7f817a085b.parquet",
    ];
    assert_eq!(Vec::from_iter(node.files()), expected);
}

/// Otherwise they couldn't repair each other's files.
#[tokio::test]
async fn nodes_write_the_same_files_however_late_their_archivers_run() {
    let (mut quick, mut slow) = (Node::small(), Node::small());
    let mut history: Vec<u64> = (4..18).filter(|at| *at != 6).collect();
    // A correction before its group is due, one after, and a gap that is filled later.
    history.insert(5, 4);
    history.extend([5, 6, 9]);
    for at in history {
        quick.book(at, 100).await;
        quick.archive().await;
        quick.restart();
        slow.book(at, 100).await;
    }
    slow.archive().await;
    assert_eq!(quick.layout(), ["4-7", "5-late", "6", "8-11", "9-late"]);
    assert_eq!(slow.files(), quick.files());
}

#[tokio::test(start_paused = true)]
async fn reading_an_epoch_checks_its_own_slice_and_the_slices_cover_the_file() {
    for (place, damaged) in [(0, 4), (usize::MAX, 7)] {
        let mut node = Node::small();
        node.live(4..13).await;
        let name = node.files().pop_first().expect("a file");
        let mut content = node.content(&name).to_vec();
        let place = place.min(content.len() - 1);
        content[place] ^= 1;
        std::fs::write(node.path(&name), content).expect("a disk");
        for at in 4..8 {
            let shown = node.archive.show(epoch(at)).await;
            assert_eq!(shown.is_err(), at == damaged, "epoch {at}: {shown:?}");
        }
    }
}

#[tokio::test]
async fn archiving_gets_normal_priority_once_a_second_group_waits() {
    let (mut node, ready) = (Node::small(), watch::channel(Some(0)).1);
    for (epochs, expected) in [
        (0..10, threads::Priority::Behind),
        (10..14, threads::Priority::Beside),
    ] {
        for at in epochs {
            node.book(at, 100).await;
        }
        assert_eq!(
            node.archive.next(&ready).map(|(_, priority)| priority),
            Some(expected)
        );
    }
}

/// Checks a node's archive as the receiver of its snapshot does, but with the contents of `source`'s files.
pub(super) fn check_files(node: &Node, source: &Node) -> std::io::Result<()> {
    let [sets, others] = [node, source].map(|node| FileSet::all(&node.archive.ledger.read()));
    assert!(!sets.is_empty() && sets.len() == others.len());
    sets.values().zip(others.values()).try_for_each(|(set, other)| {
        let files = set.files().into_iter().zip(other.files());
        let contents = files.map(|(file, other)| (file.digest, source.content(&other.name)));
        set.check(&node.archive.ledger, &contents.collect())
    })
}

#[tokio::test]
async fn files_pass_their_check_only_with_the_epochs_that_the_ledger_recorded() {
    let mut nodes = [Node::small(), Node::small()];
    for (node, late) in nodes.iter_mut().zip([5, 6]) {
        node.live(3..14).await;
        // One epoch of a group gets a supplement, and another stays in memory.
        node.book(5, late).await;
        node.act(vec![settle("pv", 6, 1)]).await;
        node.archive().await;
        assert_eq!(node.layout(), ["3", "4-7", "5-late"]);
        assert_eq!(node.archive.ledger.read().check_derived(), Ok(()));
        check_files(node, node).expect("its own files");
    }
    let error = check_files(&nodes[0], &nodes[1]).expect_err("another late value");
    assert!(
        error.to_string().says(phrase!("digest of an archived epoch")),
        "{error}"
    );
}

#[test]
fn a_file_with_wrong_names_is_refused_although_the_node_reads_only_the_numbers() {
    let mut ledger = super::sample_history().ledger;
    let lent = super::lent(&ledger, 7);
    // The numbers are right, but the names of assets and contracts are missing.
    let mut names = super::format::Names::meet(std::slice::from_ref(&lent));
    names.learn(&ledger::Ledger::new().into());
    let encoded = super::format::encode(&lent, None, ledger.cluster(), &names).expect("in memory");
    assert!(
        ledger.evict(
            &lent,
            encoded
                .iter()
                .map(|(file, _)| crate::archive::file(file))
                .collect()
        )
    );
    let contents = encoded
        .into_iter()
        .map(|(file, content)| (ledger::Digest(file.digest), content));
    let sets = FileSet::all(&ledger);
    let error = sets[&epoch(7)]
        .check(&ledger.into(), &contents.collect())
        .expect_err("other names");
    assert!(
        error
            .to_string()
            .says_first(phrase!("a row of 0000000000007-statements")),
        "{error}"
    );
}
