//! Raft's safety checkers, on three disks and two terms.
//!
//! Histories are written step by step: `12 has 1.3.2 b` means that the disks of n1 and n2 get entry 2,
//! created by n3 in term 1, with command `b`. Each history is followed by the checkers that must fire.
//!
//! The other disk records are `votes`, `cuts` (truncate), `holds` (commit mark), `drops` (purge), `covers`
//! (snapshot) and `begins` (segment checkpoint). `leads` and `applies` are status reports, and `reset`
//! discards the violations so far.

use std::collections::BTreeSet;

use checkers::consensus::raft::Raft;
use checkers::oracle::comparison::Payload;
use checkers::wal::{LogId, Record};

/// Three voters before any command.
const FOUNDED: &str = "123 has 0.0.0 members 123; 123 votes 1.1";

/// n1 leads term 1. Entry 1 is on the disks of n1 and n2, and is committed. n3 has only the membership entry.
const WORK: &str = "1 leads 1; 12 has 1.1.1 a; 1 applies 1";

fn nodes(digits: &str) -> BTreeSet<u64> {
    let digits = digits.chars().map(|digit| digit.to_digit(10).expect("a node"));
    digits.map(u64::from).collect()
}

fn number(text: &str) -> u64 {
    text.parse().expect("a number")
}

/// `term.node.index`, or `term.node` alone.
fn id(text: &str) -> LogId {
    let mut parts = text.split('.').map(number);
    let mut next = || parts.next().unwrap_or_default();
    let mut id = LogId::default();
    (id.leader.term, id.leader.node, id.index) = (next(), next(), next());
    id
}

fn record(words: &[&str]) -> Record {
    let known = |text: &str| (text != "-").then(|| id(text));
    match words {
        ["votes", candidate] => Record::Vote((id(candidate).leader, false)),
        ["has", at, "blank"] => Record::Entry(id(at), Payload::Blank),
        ["has", at, "members", configs @ ..] => {
            let configs = configs.iter().map(|config| nodes(config));
            Record::Entry(id(at), Payload::Membership(configs.collect()))
        }
        ["has", at, text] => Record::Entry(id(at), Payload::App(String::from(*text).into())),
        ["cuts", last] => Record::Truncate(known(last)),
        ["holds", mark] => Record::Committed(id(mark)),
        ["drops", upto] => Record::Purge(id(upto)),
        ["begins", vote, purged, committed] => Record::Checkpoint {
            vote: known(vote).map(|vote| (vote.leader, false)),
            purged: known(purged),
            committed: known(committed),
        },
        _ => panic!("{words:?}"),
    }
}

/// Feeds these steps to the checker.
fn with(mut raft: Raft, steps: &str) -> Raft {
    for step in steps.split(';').filter(|step| !step.trim().is_empty()) {
        let words: Vec<&str> = step.split_whitespace().collect();
        for node in nodes(words[0]) {
            match &words[1..] {
                ["leads", term] => raft.leads(node, number(term)),
                ["applies", index] => raft.applied(node, number(index)),
                ["covers", index] => raft.snapshot(node, number(index)),
                // Discard the violations that the setup caused.
                ["reset"] => drop(raft.take_found()),
                words => raft.record(node, &record(words)),
            }
        }
    }
    raft
}

fn good() -> Raft {
    with(with(Raft::default(), FOUNDED), WORK)
}

/// Runs the steps as a post-mortem, in which the disks are read one by one after the run.
fn post_mortem(steps: &str) -> Raft {
    let mut raft = with(with(Raft::post_mortem(), FOUNDED), steps);
    raft.end();
    raft
}

fn failed_checkers(mut raft: Raft) -> String {
    let found = raft.take_found().into_iter().map(|(checker, _)| checker.name());
    found.collect::<Vec<_>>().join(", ")
}

/// Checks a table in which each line has a history and the checkers that must fire.
fn check(history: impl Fn(&str) -> Raft, table: &str) {
    for line in table.lines().filter(|line| !line.trim().is_empty()) {
        let (steps, expected) = line.split_once('|').expect("steps | checkers");
        assert_eq!(failed_checkers(history(steps)), expected.trim(), "{steps}");
    }
}

fn check_after_good_start(table: &str) {
    check(|steps| with(good(), steps), table);
}

fn seen(raft: &Raft, state: &str) -> u64 {
    raft.seen().get(state).copied().unwrap_or_default()
}

#[test]
fn a_valid_leader_change_has_no_violations() {
    // n2 becomes leader with all committed entries, and n1's uncommitted entry is truncated.
    let raft = with(
        good(),
        "1 has 1.1.2 lost; 23 votes 2.2; 2 leads 2; 3 has 1.1.1 a; 23 has 2.2.2 b",
    );
    let raft = with(
        raft,
        "3 applies 2; 1 cuts 1.1.1; 1 has 2.2.2 b; 1 holds 2.2.2; 1 covers 2",
    );
    let raft = with(raft, "1 drops 1.1.1; 1 begins 2.2 1.1.1 2.2.2");
    assert_eq!(raft.committed_to(), Some(2));
    let log = raft.committed_log().expect("the whole log is known");
    let commands = [Payload::App("a".into()), Payload::App("b".into())];
    assert!(log.values().skip(1).eq(&commands), "{log:?}");
    for (state, times) in [
        ("a leader changed with a batch in flight", 1),
        ("a leader elected", 2),
        ("a log purged", 1),
        ("a snapshot taken", 1),
    ] {
        assert_eq!(seen(&raft, state), times, "{state}");
    }
    assert_eq!((raft.seen().len(), failed_checkers(raft).as_str()), (4, ""));
}

#[test]
fn entries_on_learners_do_not_count_towards_a_quorum() {
    // n3 briefly led term 2 and replicated to the learner n4, while n1 and n2 continued with their own log.
    let raft = with(
        good(),
        "12 has 1.1.2 b; 34 has 1.1.1 a; 34 has 2.3.2 lost; 1 applies 2",
    );
    assert_eq!(
        raft.committed_log().expect("the whole log is known")[&2],
        Payload::App("b".into())
    );
    assert_eq!(failed_checkers(raft), "");
}

#[test]
fn an_applied_entry_must_be_on_a_majority_of_disks() {
    check_after_good_start(
        "1 has 1.1.2 b; 1 applies 2                | durability
         1 applies 2                               | durability
         1 has 1.1.2 b; 2 covers 2; 1 applies 2    |",
    );
    // An entry that is applied without a quorum does not advance `backed_to`, so it must not be signed.
    let ends = |raft: &Raft| (raft.committed_to(), raft.backed_to(), raft.written_to());
    assert_eq!(ends(&good()), (Some(1), Some(1), Some(1)));
    let applied_early = "1 has 1.1.2 b; 1 applies 2; 2 has 1.1.2 b; 2 has 1.1.3 c; 2 applies 3";
    assert_eq!(ends(&with(good(), applied_early)), (Some(3), Some(1), Some(3)));
    assert_eq!(with(good(), "3 covers 7").written_to(), Some(7));
}

#[test]
fn a_joint_configuration_needs_both_majorities() {
    check_after_good_start(
        "12   has 1.1.2 members 123 345; 1 applies 2    | durability
         124  has 1.1.2 members 123 345; 1 applies 2    | durability
         1245 has 1.1.2 members 123 345; 1 applies 2    |",
    );
    // Once the joint configuration is committed, its leader commits with the new voters alone, although that
    // configuration is on no disk yet. Elections still need both majorities.
    let joint = |steps: &str| with(with(good(), "1245 has 1.1.2 members 123 345; 1 applies 2"), steps);
    check(
        joint,
        "45 has 1.1.3 c; 1 applies 3                            |
         12 has 1.1.3 c; 1 applies 3                            | durability
         45 has 1.1.3 c; 1 applies 3; 45 votes 2.4; 4 leads 2   | election safety",
    );
}

#[test]
fn a_majority_is_more_than_half() {
    check(
        |steps| with(Raft::default(), steps),
        "1234  has 0.0.0 members 1234;  1 applies 0; 12  has 1.1.1 a; 1 applies 1   | durability
         1234  has 0.0.0 members 1234;  1 applies 0; 123 has 1.1.1 a; 1 applies 1   |
         12345 has 0.0.0 members 12345; 1 applies 0; 12  has 1.1.1 a; 1 applies 1   | durability
         12345 has 0.0.0 members 12345; 1 applies 0; 123 has 1.1.1 a; 1 applies 1   |",
    );
}

#[test]
fn a_later_membership_may_commit_earlier_entries() {
    let handed_over = "45 has 0.0.0 members 123; 45 has 1.1.1 a; 45 has 1.1.2 b";
    check(
        |steps| with(with(good(), handed_over), steps),
        "4 has 1.1.3 members 456; 4 applies 2   |
         4 applies 2                            | durability",
    );
}

#[test]
fn a_leader_that_removes_itself_is_counted_once() {
    let removal_state = "a leader removed while it led";
    let removed = with(
        good(),
        "3 has 1.1.1 a; 23 has 1.1.2 members 23; 2 applies 2; 23 has 1.1.3 b; 2 applies 3",
    );
    let removed = with(removed, "23 has 1.1.4 b; 2 applies 4");
    assert_eq!(
        (seen(&removed, removal_state), failed_checkers(removed).as_str()),
        (1, "")
    );
    // Neither a leader that remains a voter nor the leaderless first membership entry is counted.
    assert_eq!(
        seen(
            &with(good(), "12 has 1.1.2 members 12; 1 applies 2"),
            removal_state
        ),
        0
    );
}

#[test]
fn a_leader_has_the_votes_of_a_majority_on_their_disks() {
    // A vote for a later leader counts too, because it may have overwritten the vote for this one.
    check_after_good_start(
        "2 leads 2                              | election safety
         2  votes 2.2; 2 leads 2; 2 leads 2     | election safety
         23 votes 2.2; 2 leads 2; 2 leads 2     |
         2  votes 2.2; 3 votes 3.1; 2 leads 2   |",
    );
}

#[test]
fn excused_disks_may_hold_anything() {
    check(
        |steps| with(Raft::new([2].into()), steps),
        "13 has 0.0.0 members 123; 1 has 1.1.1 a; 1 applies 1   |
         13 has 0.0.0 members 123; 1 has 1.1.1 a; 1 applies 2   | durability",
    );
    // Each founder writes its own first entry, and the leader's is the one that is committed.
    check(
        |steps| with(Raft::new([1].into()), steps),
        "2 has 0.2.0 members 123; 3 has 0.3.0 members 123; 2 applies 0; 2 holds 0.2.0 |",
    );
}

#[test]
fn logs_match() {
    // An entry that is rewritten without a truncation appears to follow itself. An entry of an older leader
    // after one of a newer leader is reported too.
    check_after_good_start(
        "3 has 1.1.1 x      | log matching
         1 has 1.1.3 c      | log matching
         1 has 1.1.1 a      | log matching, log matching
         1 has 0.3.2 old    | log matching
         1 cuts 1.2.1       | log matching
         1 has 1.1.2 b; 1 has 1.1.3 c; 3 has 1.1.1 a; 3 has 1.0.2 z; 3 has 1.1.3 c | log matching, log matching",
    );
}

#[test]
fn a_follower_of_a_newer_leader_must_have_all_committed_entries() {
    check_after_good_start(
        "3 has 2.3.1 b                               | leader completeness
         3 has 1.3.1 x; 3 reset; 3 has 2.3.2 b    | leader completeness
         3 covers 1; 3 drops 1.1.1; 3 has 2.3.2 b    |",
    );
}

#[test]
fn committed_entries_must_not_be_truncated_or_replaced() {
    // A node may truncate an entry that it didn't know was committed, if a quorum still has it. A snapshot
    // then replaces it.
    check_after_good_start(
        "1 cuts 0.0.0                                   | state machine safety
         1 cuts -                                       | state machine safety
         3 has 1.1.1 a; 3 holds 1.2.1                   | state machine safety
         1 has 1.1.2 b; 1 cuts 1.1.1                    |
         3 has 1.1.1 a; 1 cuts 0.0.0                    |
         1 holds 1.1.1; 3 has 1.1.1 a; 1 cuts 0.0.0     | state machine safety",
    );
}

#[test]
fn marked_entries_must_be_on_disk_before_the_commit_mark_and_stay_there() {
    // A commit mark also covers all earlier entries.
    check_after_good_start(
        "3 holds 1.1.1                                                  | state machine safety
         3 begins 1.1 - 1.1.1                                           | state machine safety
         3 covers 1; 3 begins 1.1 1.1.1 1.1.1                           |
         3 has 1.1.1 a; 3 holds 1.1.1                                   |
         3 has 1.1.1 a; 3 has 1.1.2 b; 3 holds 1.1.1; 3 cuts 1.1.1      |
         3 has 1.1.1 a; 3 has 1.1.2 b; 3 holds 1.1.2; 3 cuts 1.1.1      | state machine safety
         3 has 1.3.1 x; 3 has 1.3.2 y; 3 reset; 3 holds 1.3.2        | state machine safety",
    );
}

#[test]
fn a_post_mortem_derives_the_committed_log_from_commit_marks() {
    let two = |steps: &str| {
        post_mortem(&format!(
            "12 has 1.1.1 a; 12 has 1.1.2 b; 12 holds 1.1.2; {steps}"
        ))
    };
    let raft = two("");
    assert_eq!(raft.committed_to(), Some(2));
    assert_eq!(raft.committed_log().map(|log| log.len()), Some(3));
    // The entry that n3 truncates may have been committed only later, by other disks.
    check(
        two,
        "                                                   |
         3 has 1.1.1 a; 3 cuts 0.0.0                        |
         3 has 1.1.1 a; 3 has 1.3.2 c; 3 holds 1.3.2        | leader completeness, state machine safety",
    );
    check(post_mortem, "1 has 1.1.1 a; 1 holds 1.1.1 | durability");
    // A commit mark without its entry commits nothing.
    assert_eq!(post_mortem("1 holds 1.1.9").committed_to(), Some(0));
}

#[test]
fn votes_and_commit_marks_are_monotonic() {
    // Each entry is compared with the committed log once, at the first mark that covers it, and not again at
    // later marks.
    check_after_good_start(
        "1 votes 0.9                        | monotonic
         1 votes 1.0                        | monotonic
         1 votes 1.1                        |
         1 holds 1.1.1; 1 holds 0.0.0       | monotonic
         1 begins 1.1 - -                   |
         1 begins 0.0 - -                   | monotonic
         1 begins - - -                     | monotonic
         3 has 2.2.1 x; 3 has 2.2.2 x; 3 has 2.2.3 x; 3 reset; 3 holds 2.2.1; 3 holds 2.2.3 | state machine safety",
    );
}

#[test]
fn a_purge_needs_a_covering_snapshot() {
    // A purge that a checkpoint repeats is not a second violation.
    check_after_good_start(
        "1 drops 1.1.1                              | durability
         1 covers 0; 1 drops 1.1.1                  | durability
         1 covers 1; 1 drops 1.1.1; 1 drops 1.1.1   |",
    );
    let installed = "a snapshot installed";
    assert_eq!(seen(&with(good(), "3 covers 7"), installed), 1);
    assert_eq!(seen(&post_mortem("3 covers 7"), installed), 0);
}

#[test]
fn a_gap_in_the_write_ahead_log_is_reported() {
    let mut raft = good();
    raft.broken(1, "a hole");
    assert_eq!(failed_checkers(raft), "fail-stop");
}

#[test]
fn a_committed_log_with_gaps_is_not_returned() {
    let raft = with(Raft::default(), "1 has 1.1.5 e; 1 applies 5");
    let known = raft.committed_log().map(|log| log.len());
    assert_eq!(known, Some(0), "nothing is known to be committed");
    let hole = post_mortem("1 has 1.1.5 e; 1 holds 1.1.5");
    assert_eq!(hole.committed_log(), None, "its middle is on no disk");
}

#[test]
fn only_truncated_commands_count_as_a_batch_in_flight() {
    let lost = "a leader changed with a batch in flight";
    assert_eq!(seen(&with(good(), "1 has 1.1.2 b; 1 cuts 1.1.1"), lost), 1);
    assert_eq!(seen(&with(good(), "1 has 1.1.2 blank; 1 cuts 1.1.1"), lost), 0);
}
