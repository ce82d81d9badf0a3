use std::path::Path;
use std::time::Duration;

use phrases::{Only, Says as _, phrase};
use protocol::response::node::status::Status;
use serde_json::json;
use server::fault_injection::{FaultKind, FaultState};
use session::leader::example_status;
use tokio::time::Instant;

use super::blocks::Copies;
use super::change_tracker::ChangeTracker;

/// Three nodes whose statuses a test sets, and a tracker that watches them.
struct Scene {
    statuses: Vec<Status>,
    tracker: ChangeTracker,
    now: Instant,
}

/// A healthy node with a certified block of two seals. Its actors have confirmed two seals for each log
/// entry.
fn at(node: u64, block: u64) -> Status {
    let digest = ledger::Digest([block as u8; 32]);
    example_status(&json!({
        "node": node, "applied": block,
        "actors": {"seals": 2 * block, "clearings": 0, "lag": 0, "matched": true, "mismatch_at": null},
        "newest_block": {
            "index": block, "signatures": 2, "certified": true, "count": 2, "root": digest, "previous": digest, "state": digest, "digest": digest,
        },
    }))
}

fn raise_alarm(status: &mut Status) {
    status.alarms = vec!["another header".to_owned()];
    status.missing = status.alarms.clone();
    status.actors.matched = false;
}

impl Scene {
    fn new() -> Scene {
        let statuses = vec![at(1, 5), at(2, 5), at(3, 5)];
        let now = Instant::now();
        let mut tracker = ChangeTracker::new(Path::new("data"));
        tracker.begin(&statuses, now);
        Scene {
            statuses,
            tracker,
            now,
        }
    }

    fn reach(&mut self, blocks: [u64; 3]) {
        self.statuses = (1..).zip(blocks).map(|(node, block)| at(node, block)).collect();
    }

    fn inject(&mut self, fault: Option<(u64, FaultKind)>) -> Vec<String> {
        let mut faults = FaultState::default();
        faults
            .nodes
            .extend(fault.map(|(node, kind)| (node, [kind].into())));
        self.tracker.faults(faults, &[1, 2, 3])
    }

    /// Lets a second pass, and returns the news.
    fn look(&mut self) -> Vec<String> {
        self.now += Duration::from_secs(1);
        let silent =
            Vec::from_iter((1..=3).filter(|node| self.statuses.iter().all(|status| status.node != *node)));
        let mut lines = self.tracker.nodes(&self.statuses, &silent, self.now);
        if let Some(batch) = self.tracker.next_batch(&self.statuses, self.now, false) {
            self.tracker.follow(batch);
        }

        let newest = self
            .statuses
            .iter()
            .filter_map(|status| Some((status.node, status.newest_block.clone()?)));
        let copies: Copies = newest
            .filter(|(_, block)| Some(block.index) == self.tracker.followed_block())
            .collect();
        lines.extend(self.tracker.blocks(&self.statuses, &copies, self.now, false));
        lines
    }

    /// Watches for so long that a repeated line would show.
    fn watch(&mut self) -> Vec<String> {
        (0..12).flat_map(|_| self.look()).collect()
    }
}

#[test]
fn the_readme_shows_the_lines_of_a_partition_and_a_miscalculation() {
    let mut scene = Scene::new();
    let mut lines = scene.watch();
    lines.extend(scene.inject(Some((3, FaultKind::Cut))));
    scene.reach([378, 378, 5]);
    lines.extend(scene.watch());
    scene.inject(None);
    scene.reach([378; 3]);
    lines.extend(scene.watch());
    scene.inject(Some((2, FaultKind::Wrong)));
    raise_alarm(&mut scene.statuses[1]);
    lines.extend(scene.watch());

    let readme = include_str!("../../../../../README.md");
    let shown = readme.lines().filter_map(|line| line.strip_prefix("12:00:"));
    assert_eq!(lines, Vec::from_iter(shown.map(|line| &line[4..])));
}

#[test]
fn a_node_is_said_to_have_computed_a_block_only_if_all_evidence_agrees() {
    let flaws: [fn(&mut Status); 5] = [
        |status| *status = at(3, 5),
        raise_alarm,
        |status| status.actors.lag = 1,
        // It has installed a snapshot.
        |status| status.actors.seals = 10,
        |status| status.newest_block.as_mut().expect("a block").digest.0 = ledger::Digest::ZERO,
    ];
    for chosen in 0..1 << flaws.len() {
        let mut scene = Scene::new();
        scene.reach([6; 3]);
        for (bit, flaw) in flaws.iter().enumerate() {
            if (chosen >> bit) & 1 == 1 {
                flaw(&mut scene.statuses[2]);
            }
        }

        let said = scene.watch().join("\n");
        assert!(said.says(phrase!("Block 6")), "{said}");
        assert_eq!(
            said.says(phrase!("nodes 1, 2 and 3 computed")),
            chosen == 0,
            "{said}"
        );
        assert_eq!(said.says(phrase!("all nodes agree")), chosen == 0b01000, "{said}");
        assert_eq!(said.contains("DIFFER"), chosen & 0b10011 == 0b10000, "{said}");
    }
}

#[test]
fn a_deposed_leader_a_lost_majority_and_the_recovery_are_each_reported_once() {
    let mut scene = Scene::new();
    scene.statuses[1].leader = Some(2);
    scene.statuses[1].term = 3;
    assert_eq!(
        scene.watch(),
        [Only(phrase!("Node 2 leads instead of node 1, in term 3."))]
    );

    scene.inject(Some((2, FaultKind::Stop)));
    scene.statuses.truncate(1);
    assert_eq!(
        scene.watch(),
        [Only(phrase!("Node 3 doesn't respond. See data/node-3/log."))]
    );
    scene.statuses[0].majority = false;
    assert_eq!(
        scene.watch(),
        [Only(phrase!(
            "The cluster has lost its majority, so it accepts no writes and seals nothing."
        ))]
    );

    scene.statuses = vec![at(1, 5), at(3, 5)];
    assert_eq!(
        scene.watch(),
        [
            Only(phrase!("The cluster has a majority again, and accepts writes.")),
            Only(phrase!("Node 3 has caught up."))
        ]
    );
}

#[test]
fn a_block_that_waits_for_signatures_is_reported_again_when_it_has_them() {
    let mut scene = Scene::new();
    scene.reach([6; 3]);
    for status in &mut scene.statuses {
        let awaited = json!({"block": 6, "signatures": 1, "needed": 2, "missing": [2, 3]});
        status.awaited_certificate = serde_json::from_value(awaited).expect("a certificate");
        status.newest_block.as_mut().expect("a block").certified = false;
    }
    let said = scene.watch().concat();
    assert!(
        said.says(phrase!("1 of 2 signatures")) && said.omits(phrase!("Certified")),
        "{said}"
    );

    scene.reach([6; 3]);
    assert_eq!(scene.watch(), [Only(phrase!("Block 6 is now certified."))]);
}

#[test]
fn a_busy_cluster_gets_a_line_every_few_seconds_and_a_removed_node_none() {
    let mut scene = Scene::new();
    let mut lines = Vec::new();
    for block in 6..36 {
        scene.reach([block, block, 5]);
        scene.statuses[0].voters.pop();
        scene.statuses[1].voters.pop();
        scene.statuses[2].majority = false;
        lines.extend(scene.look());
    }
    assert_eq!(lines.len(), 10, "{lines:?}");
    assert!(
        lines.iter().all(|line| line.says_last(phrase!("Certified."))),
        "{lines:?}"
    );
}

#[test]
fn a_stopped_node_that_is_removed_does_not_start_again() {
    let mut scene = Scene::new();
    assert_eq!(scene.inject(Some((3, FaultKind::Stop))).len(), 1);
    assert!(scene.tracker.faults(FaultState::default(), &[1, 2]).is_empty());
}
