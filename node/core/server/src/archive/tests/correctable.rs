//! Small days stay in memory while their values may be corrected.

use ledger::{Action, Body, SealPolicy};

use super::groups::{Node, check_files};
use super::{Archiving, epoch, key, seal, settle, settle_many};

const DAY: u64 = 96;
/// The ledger's time is in day 10, so days 2 to 10 are within the window.
const CORRECTION_EPOCHS: u64 = 8 * DAY;

impl Node {
    fn keeping(correctable_seals: usize) -> Node {
        let mut node = Node::new(Archiving::default());
        node.archive.limits.correctable_seals = correctable_seals;
        node.switch_on();
        node.set_correction_window(CORRECTION_EPOCHS);
        node
    }

    fn set_correction_window(&mut self, correction_epochs: u64) {
        let policy = SealPolicy {
            auto: false,
            grace_epochs: 0,
            correction_epochs,
        };
        self.act_as(2, Action::SetSealPolicy { policy });
    }

    fn act_as(&mut self, signer: u8, action: Action) {
        let mut ledger = self.archive.ledger.write();
        std::mem::swap(&mut self.solo.ledger, &mut ledger);
        self.solo.act_as(&key(signer), vec![action]);
        std::mem::swap(&mut self.solo.ledger, &mut ledger);
        self.archive.plan(&mut ledger);
    }

    /// Lets the time advance to an epoch, without any booking.
    fn pass_to(&mut self, now: u64) {
        self.solo.now = now;
        self.apply(Body::Tick {});
        self.archive.plan(&mut self.archive.ledger.write());
    }

    /// Seals the first four epochs of each day, which makes eight seals, and then a recent epoch.
    async fn seal_days(&mut self, days: std::ops::Range<u64>) {
        for day in days {
            self.seal_together(day * DAY..day * DAY + 4).await;
        }
        self.book(999, 1).await;
    }

    async fn archived_layout(&self) -> Vec<String> {
        self.archive().await;
        if self.path("").exists() {
            self.sweep();
            self.layout()
        } else {
            Vec::new()
        }
    }
}

#[tokio::test]
async fn a_small_day_is_archived_once_with_its_corrections_when_it_leaves_the_window() {
    let mut node = Node::keeping(50_000);
    node.seal_days(1..4).await;
    assert_eq!(
        node.archived_layout().await,
        ["96-99"],
        "only the day outside the window"
    );

    for energy in 1..=3 {
        node.act(vec![settle("pv", 192, energy), settle("new", 193, energy)])
            .await;
        let policy = node.archive.policy();
        assert!(
            node.archive
                .ledger
                .read()
                .may_share_block(&[epoch(192)], epoch(193), &policy)
        );
        node.act(vec![seal(192), seal(193)]).await;
    }

    // An incomplete day also waits while it has the newest block. The day's last epoch is 287.
    node.book(999, 1).await;
    node.pass_to(287 + CORRECTION_EPOCHS);
    assert_eq!(node.archived_layout().await, ["96-99"]);
    node.pass_to(288 + CORRECTION_EPOCHS);
    assert_eq!(node.archived_layout().await, ["96-99", "192-195"]);
    assert_eq!(node.formats(), ["3", "3"]);
    check_files(&node, &node).expect("its own files");

    node.book(193, 5).await;
    assert_eq!(node.archived_layout().await, ["96-99", "192-195"]);
    check_files(&node, &node).expect("its own files");
}

#[tokio::test]
async fn neither_restarts_nor_a_slow_archiver_change_the_files_or_the_state() {
    async fn history(restarts_after: Option<usize>, archives: bool, correctable_seals: usize) -> Node {
        let mut node = Node::keeping(correctable_seals);
        for step in 0..8 {
            match step {
                0 => node.seal_days(2..5).await,
                1 => node.act(vec![settle("new", 193, 3), settle("pv", 290, 4)]).await,
                2 => {
                    node.act(vec![seal(193), seal(290)]).await;
                    node.book(999, 1).await;
                }
                3 => node.pass_to(288 + CORRECTION_EPOCHS),
                4 => node.act(vec![settle("pv", 194, 7), settle("pv", 289, 7)]).await,
                5 => {
                    node.act(vec![seal(194), seal(289)]).await;
                    node.book(999, 1).await;
                }
                6 => node.set_correction_window(7 * DAY),
                _ => node.book(289, 9).await,
            }
            if restarts_after == Some(step) {
                node.restart();
            }
            if archives {
                node.archive().await;
            }
        }
        node.archive().await;
        node.sweep();
        node
    }

    let reference = history(None, true, 50_000).await;
    assert_eq!(reference.layout(), ["192-195", "288-291"]);
    let files = reference.files();
    let state = history(None, true, 0).await.whole_state().await;
    assert_eq!(reference.whole_state().await, state, "waiting changes no result");

    for restarts_after in 0..8 {
        for archives in [true, false] {
            let node = history(Some(restarts_after), archives, 50_000).await;
            // A restart between planning a group and writing it may change any group's files. The first is
            // planned in step 3.
            if archives || restarts_after < 3 {
                assert_eq!(
                    node.files(),
                    files,
                    "a restart after step {restarts_after}, {archives}"
                );
            }
            assert_eq!(node.whole_state().await, state);
        }
    }
}

#[tokio::test]
async fn the_oldest_days_are_archived_when_the_waiting_ones_have_too_many_seals() {
    // The recent epoch has one seal.
    for (correctable_seals, expected) in [
        (25, &[][..]),
        (24, &["192-195"]),
        (9, &["192-195", "288-291"]),
        (0, &["192-195", "288-291", "384-387"]),
    ] {
        let mut node = Node::keeping(correctable_seals);
        node.seal_days(2..5).await;
        assert_eq!(node.archived_layout().await, expected, "{correctable_seals}");
    }
}

#[tokio::test]
async fn a_large_day_does_not_wait_and_displaces_no_small_one() {
    let mut node = Node::keeping(5_000);
    node.seal_days(2..3).await;
    node.act(vec![settle_many(0..3_000, 288), settle_many(0..3_000, 289)])
        .await;
    node.act(vec![seal(288), seal(289)]).await;
    node.book(998, 1).await;
    assert_eq!(node.archived_layout().await, ["288-289"]);
}

#[tokio::test]
async fn a_day_is_archived_as_a_compact_table_before_corrections_outgrow_it() {
    let mut node = Node::keeping(50_000);
    let mut rounds = 0;
    while node.archived_layout().await.is_empty() {
        rounds += 1;
        assert!(rounds < 20, "the day keeps growing");
        node.act((192..288).map(|at| settle_many(0..8, at)).collect())
            .await;
        node.act((192..288).map(seal).collect()).await;
        node.book(999, 1).await;
    }
    assert!(rounds > 1, "it waited for a correction");
    assert_eq!(node.layout(), ["192-287"]);
    assert_eq!(node.formats(), ["3"]);
}

#[tokio::test]
async fn without_a_sealing_policy_no_day_waits() {
    let mut node = Node::new(Archiving::default());
    node.seal_days(2..3).await;
    assert_eq!(node.archived_layout().await, ["192-195"]);
}
