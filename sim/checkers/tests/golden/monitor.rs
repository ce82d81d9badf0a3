//! All checkers together, on three disks and a client history as a real cluster leaves them.

use std::collections::BTreeSet;

use super::faulty_ledgers::Overreports;
use super::log::Fixture;
use super::product::Product;
use super::wal::{Files, frame, head, path};
use checkers::Checker;
use checkers::consensus::recovery::{EQUAL_MS, View};
use checkers::history::History;
use checkers::monitor::{Conclusion, Monitor, NodeStatus};
use checkers::oracle::comparison::Payload;
use checkers::oracle::subject::Subject;
use checkers::wal::DiskView;

/// A disk with the fixture's log up to `upto`, and its signing record. The entry at `damage` is altered.
fn disk(fixture: &Fixture, upto: u64, damage: Option<u64>) -> Files {
    let disk = log_only_disk(fixture, upto, damage);
    sign(&disk, fixture.block());
    disk
}

/// The same disk without the signing record.
fn log_only_disk(fixture: &Fixture, upto: u64, damage: Option<u64>) -> Files {
    let disk = Files::default();
    disk.put(&path(1), &head(1, 1));
    for (seq, (index, payload)) in (1..).zip(fixture.log.range(..=upto)) {
        let mut body = vec![3];
        body.extend([1_u64, 1, *index].into_iter().flat_map(u64::to_be_bytes));
        match payload {
            Payload::Blank => body.push(0),
            Payload::App(bytes) => {
                body.push(1);
                body.extend(bytes);
            }
            // postcard: one configuration of three, no nodes.
            Payload::Membership(_) => body.extend([2, 1, 3, 1, 2, 3, 0]),
        }
        if damage == Some(*index) {
            body.push(0);
        }
        disk.put(&path(1), &frame(1, seq, &body));
    }
    disk
}

/// Writes the signing record: the block index and the header digest.
fn sign(disk: &Files, (block, header): (u64, [u8; 32])) {
    let mut signed = b"GSSIGND2".to_vec();
    signed.extend(1_u64.to_be_bytes());
    signed.extend(block.to_be_bytes());
    signed.extend(header);
    signed.extend([0; 8]);
    signed.extend(crc32c::crc32c(&signed).to_be_bytes());
    disk.put("signed/last", &signed);
}

/// A snapshot file with only the first `body_bytes` of its body. The body is not a valid ledger snapshot.
fn snapshot(body_bytes: usize) -> Vec<u8> {
    let body = b"what a machine gave";
    let mut file = b"GRIDSNP\x02".to_vec();
    file.extend([7; 40]);
    // The metadata has no last entry, the voters n1, n2 and n3 from the first entry, and no files.
    let meta = [0, 1, 1, 1, 0, 1, 3, 1, 2, 3, 0, 0];
    file.extend((meta.len() as u32).to_be_bytes());
    file.extend((body.len() as u64).to_be_bytes());
    file.extend(crc32c::crc32c(body).to_be_bytes());
    file.extend([0; 4]);
    file.extend(meta);
    file.extend(&body[..body_bytes]);
    file
}

/// Monitors three running nodes, and returns the checkers that fire. n3 reports `state` and signs `header`.
/// If its state differs from the others', it also has an invalid snapshot. `is_faulty` declares that its
/// ledger has an injected error.
fn monitor_three_nodes(is_faulty: bool, state: [u8; 32], header: [u8; 32]) -> Vec<&'static str> {
    let fixture = Fixture::new();
    let (block, correct_header) = fixture.block();
    let last = *fixture.log.keys().next_back().unwrap();
    let mut monitor = Monitor::new(BTreeSet::new(), is_faulty.then_some(3).into_iter().collect());
    let mut look = |version, disks: &[Files; 3], applied, state: Option<[u8; 32]>| {
        let correct_state = state.map(|_| fixture.ledger.state().0);
        let all = (1..)
            .zip(disks)
            .map(|(node, disk)| (node, version, disk as &dyn DiskView));
        monitor.look_at_disks(version, all);
        for (node, state) in [(1, correct_state), (2, correct_state), (3, state)] {
            let status = NodeStatus {
                applied: Some(applied),
                state,
                life: 1,
                ..NodeStatus::default()
            };
            monitor.look_at_node(version, node, &status);
        }
    };
    // A block is signed once it is committed, and not before.
    look(
        1,
        &[(); 3].map(|()| log_only_disk(&fixture, block, None)),
        block,
        None,
    );
    let disks = [correct_header, correct_header, header].map(|header| {
        let disk = log_only_disk(&fixture, last, None);
        sign(&disk, (block, header));
        disk
    });
    let correct_state = fixture.ledger.state().0;
    if state != correct_state {
        disks[2].put("snapshot/00000000000000000002.snap", &snapshot(19));
    }
    look(2, &disks, last, Some(state));
    let view = |state| View {
        term: 1,
        leader: Some(1),
        applied: Some(last),
        state,
        newest_block: Some(block),
        certified: Some(block),
    };
    assert_eq!(monitor.committed_to(), Some(last));
    assert_eq!(monitor.is_broken(), !monitor.violations().is_empty());
    assert_eq!(monitor.is_broken(), !is_faulty && state != correct_state);
    let views = [
        (1, view(correct_state)),
        (2, view(correct_state)),
        (3, view(state)),
    ]
    .into();
    monitor.look_at_all(3, Some(&views));
    monitor.look_at_all(4 + EQUAL_MS, Some(&views));
    failed_checkers(&monitor.conclude::<Product>(5 + EQUAL_MS, &fixture.history()))
}

/// A block is committed as soon as a quorum has it on disk, even if every node crashes before reporting that.
#[test]
fn a_block_is_signed_once_it_is_committed() {
    let fixture = Fixture::new();
    let (block, header) = fixture.block();
    let found = |others: u64| {
        let mut monitor = Monitor::new(BTreeSet::new(), BTreeSet::new());
        for version in [1, 2] {
            let disks = [block, others, others].map(|upto| log_only_disk(&fixture, upto, None));
            if version == 2 {
                sign(&disks[0], (block, header));
            }
            let disks = (1..).zip(&disks);
            monitor.look_at_disks(
                version,
                disks.map(|(node, disk)| (node, version, disk as &dyn DiskView)),
            );
        }
        let found = monitor
            .violations()
            .iter()
            .map(|violation| violation.checker.name());
        found.collect::<Vec<_>>()
    };
    assert_eq!(found(block), [""; 0]);
    assert!(
        found(block - 1).contains(&"attestation"),
        "only its own disk has it"
    );
}

fn post_mortem<S: Subject>(disks: &[Files], history: &History) -> Conclusion {
    let disks = (1..).zip(disks.iter().map(|disk| disk as &dyn DiskView));
    Monitor::of_stopped_cluster(1, disks, history).conclude::<S>(1, history)
}

fn failed_checkers(conclusion: &Conclusion) -> Vec<&'static str> {
    let mut checkers: Vec<_> = conclusion
        .violations
        .iter()
        .map(|violation| violation.checker.name())
        .collect();
    checkers.dedup();
    checkers
}

#[test]
fn a_correct_cluster_passes_the_post_mortem() {
    let fixture = Fixture::new();
    let all = fixture.log.len() as u64;
    let disks = [all, all, 2].map(|upto| disk(&fixture, upto, None));
    let good = post_mortem::<Product>(&disks, &fixture.history());
    assert_eq!(good.violations, []);
    let reached: Vec<_> = good.reached.keys().copied().collect();
    assert_eq!(
        reached,
        [
            "a client gave up without an answer",
            "a retry that was a duplicate",
            "a seal",
            "a seal made twice, refused",
            "three voters"
        ]
    );
}

#[test]
fn the_committed_log_is_derived_from_the_disks_alone() {
    let fixture = Fixture::new();
    let all = *fixture.log.keys().next_back().unwrap();
    let disks = [(); 3].map(|()| {
        let disk = disk(&fixture, all, None);
        let mut mark = vec![5];
        mark.extend([1_u64, 1, all].into_iter().flat_map(u64::to_be_bytes));
        disk.put(&path(1), &frame(1, all + 2, &mark));
        disk
    });
    let conclusion = post_mortem::<Product>(&disks, &History::default());
    assert_eq!(conclusion.replayed, Some(all + 1));
}

#[test]
fn at_most_five_violations_are_kept_per_checker() {
    let mut monitor = Monitor::default();
    monitor.complain(1, Checker::Liveness, None);
    assert!(!monitor.is_broken());
    for at_ms in 1..=9 {
        monitor.complain(at_ms, Checker::Liveness, Some("a busy loop".into()));
    }
    monitor.complain(10, Checker::FailStop, Some("still running".into()));
    let reported: Vec<_> = monitor
        .violations()
        .iter()
        .map(|v| (v.at_ms, v.checker.name()))
        .collect();
    assert_eq!(reported[..5], [1, 2, 3, 4, 5].map(|at_ms| (at_ms, "liveness")));
    assert_eq!(reported[5..], [(10, "fail-stop")]);
}

#[test]
fn an_excused_disk_is_not_checked() {
    let fixture = Fixture::new();
    // The log ends before the first signature.
    let violations = |excused: &[u64]| {
        let mut monitor = Monitor::new(excused.iter().copied().collect(), BTreeSet::new());
        let disks = [None, None, Some(4)].map(|damage| log_only_disk(&fixture, 4, damage));
        let disks = (1..).zip(&disks);
        monitor.look_at_disks(1, disks.map(|(node, disk)| (node, 1, disk as &dyn DiskView)));
        monitor.violations().len()
    };
    assert!(violations(&[]) > 0);
    assert_eq!(violations(&[3]), 0);
}

#[test]
fn only_the_signatures_of_a_node_with_a_faulty_ledger_are_checked() {
    let fixture = Fixture::new();
    let (state, (_, header)) = (fixture.ledger.state().0, fixture.block());
    assert_eq!(monitor_three_nodes(false, state, header), [""; 0]);
    assert_eq!(monitor_three_nodes(true, [9; 32], header), [""; 0]);
    assert_eq!(
        monitor_three_nodes(false, [9; 32], header),
        ["state machine safety", "recovery", "replay"]
    );
    assert_eq!(monitor_three_nodes(true, [9; 32], [9; 32]), ["attestation"]);
}

#[test]
fn the_post_mortem_detects_violations() {
    let fixture = Fixture::new();
    let (all, history) = (fixture.log.len() as u64, fixture.history());
    let upto = |end| disk(&fixture, end, None);
    let found = |disks: &[Files], history: &History| failed_checkers(&post_mortem::<Product>(disks, history));
    assert_eq!(found(&[upto(all), upto(4), upto(4)], &history), ["durability"]);
    let torn = disk(&fixture, all, Some(4));
    assert_eq!(found(&[upto(all), torn, upto(all)], &history), ["log matching"]);
    let mut wrong_responses = fixture.history();
    wrong_responses.operations.remove(1);
    wrong_responses.operations[1].outcome = checkers::history::Outcome::Done;
    wrong_responses.seals[0].digest = "00".into();
    let both = [upto(all), upto(all)];
    assert_eq!(found(&both, &wrong_responses), ["replay", "exactly once"]);
    // The ledger's results are compared with the oracle's.
    assert!(failed_checkers(&post_mortem::<Overreports>(&both, &history)).contains(&"oracle"));
}

#[test]
fn only_a_complete_snapshot_covers_purged_entries() {
    let fixture = Fixture::new();
    let all = fixture.log.len() as u64;
    let purged = |body_bytes: usize| {
        let purged = disk(&fixture, all, None);
        purged.put("snapshot/00000000000000000002.snap", &snapshot(body_bytes));
        let mut purge = vec![6];
        purge.extend([1_u64, 1, 2].into_iter().flat_map(u64::to_be_bytes));
        let seq = fixture.log.range(..=all).count() as u64 + 1;
        purged.put(&path(1), &frame(1, seq, &purge));
        let disks = [purged, disk(&fixture, all, None), disk(&fixture, all, None)];
        let conclusion = post_mortem::<Product>(&disks, &fixture.history());
        failed_checkers(&conclusion)
    };
    // A complete snapshot covers the purged entries. Only replay fails, because the body is not a valid
    // ledger snapshot.
    assert_eq!(purged(19), ["replay"]);
    assert_eq!(purged(18), ["durability"]);
}
