//! Raft's safety checkers, on three disks and two terms.
//!
//! Histories are written step by step: `12 has 1.3.2 b` means that the disks of n1 and n2 get entry 2, created by n3 in term 1, with
//! command `b`. Each history is followed by the checkers that must fire.

use std::collections::BTreeSet;

use checkers::consensus::raft::Raft;
use checkers::oracle::comparison::Payload;
use checkers::wal::{LogId, Record};

/// Three voters before any command.
const FOUNDED: &str = "123 has 0.0.0 members 123; 123 votes 1.1";

/// n1 leads term 1; entry 1 is on the disks of n1 and n2 and committed; n3 has only heard of the membership.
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
        ["votes", whom] => Record::Vote((id(whom).leader, false)),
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

/// Goes on with these steps.
fn with(mut raft: Raft, steps: &str) -> Raft {
    for step in steps.split(';').filter(|step| !step.trim().is_empty()) {
        let words: Vec<&str> = step.split_whitespace().collect();
        for node in nodes(words[0]) {
            match &words[1..] {
                ["leads", term] => raft.leads(node, number(term)),
                ["applies", index] => raft.applied(node, number(index)),
                ["covers", index] => raft.snapshot(node, number(index)),
                // What it has done so far is known.
                ["forgiven"] => drop(raft.take_found()),
                words => raft.record(node, &record(words)),
            }
        }
    }
    raft
}

fn good() -> Raft {
    with(with(Raft::default(), FOUNDED), WORK)
}

/// The same disks, read one after the other when all is over.
fn buried(steps: &str) -> Raft {
    let mut raft = with(with(Raft::post_mortem(), FOUNDED), steps);
    raft.end();
    raft
}

fn complaints(mut raft: Raft) -> String {
    let found = raft.take_found().into_iter().map(|(checker, _)| checker);
    found.collect::<Vec<_>>().join(", ")
}

/// Each line is a history, and who complains of it.
fn check(history: impl Fn(&str) -> Raft, table: &str) {
    for line in table.lines().filter(|line| !line.trim().is_empty()) {
        let (steps, expected) = line.split_once('|').expect("steps | complaints");
        assert_eq!(complaints(history(steps)), expected.trim(), "{steps}");
    }
}

fn after(table: &str) {
    check(|steps| with(good(), steps), table);
}

fn seen(raft: &Raft, what: &str) -> u64 {
    raft.seen().get(what).copied().unwrap_or_default()
}

#[test]
fn a_life_without_faults_is_good() {
    // n2 takes over, with all that is committed; what n1 had beside that goes.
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
    let log = raft.committed_log().expect("all of it");
    let commands = [Payload::App("a".into()), Payload::App("b".into())];
    assert!(log.values().skip(1).eq(&commands), "{log:?}");
    for (what, times) in [
        ("a leader changed with a batch in flight", 1),
        ("a leader elected", 2),
        ("a log purged", 1),
        ("a snapshot taken", 1),
    ] {
        assert_eq!(seen(&raft, what), times, "{what}");
    }
    assert_eq!((raft.seen().len(), complaints(raft).as_str()), (4, ""));
}

#[test]
fn what_learners_hold_commits_nothing() {
    // n3 led term 2 for a moment and reached n4, which has no vote; n1 and n2 went on with what they had.
    let raft = with(
        good(),
        "12 has 1.1.2 b; 34 has 1.1.1 a; 34 has 2.3.2 lost; 1 applies 2",
    );
    assert_eq!(
        raft.committed_log().expect("all of it")[&2],
        Payload::App("b".into())
    );
    assert_eq!(complaints(raft), "");
}

#[test]
fn what_is_applied_must_be_on_a_majority_of_disks() {
    after(
        "1 has 1.1.2 b; 1 applies 2                | durability
         1 applies 2                               | durability
         1 has 1.1.2 b; 2 covers 2; 1 applies 2    |",
    );
    // Whoever applies it all the same shows nothing of what is committed: nothing may be signed for it.
    let ends = |raft: &Raft| (raft.committed_to(), raft.backed_to(), raft.written_to());
    assert_eq!(ends(&good()), (Some(1), Some(1), Some(1)));
    let hasty = "1 has 1.1.2 b; 1 applies 2; 2 has 1.1.2 b; 2 has 1.1.3 c; 2 applies 3";
    assert_eq!(ends(&with(good(), hasty)), (Some(3), Some(1), Some(3)));
    assert_eq!(with(good(), "3 covers 7").written_to(), Some(7));
}

#[test]
fn both_configurations_count_while_they_change() {
    after(
        "12   has 1.1.2 members 123 345; 1 applies 2    | durability
         124  has 1.1.2 members 123 345; 1 applies 2    | durability
         1245 has 1.1.2 members 123 345; 1 applies 2    |",
    );
    // Once that is committed its leader counts by what follows, which is on no disk yet; elections don't.
    let joint = |steps: &str| with(with(good(), "1245 has 1.1.2 members 123 345; 1 applies 2"), steps);
    check(
        joint,
        "45 has 1.1.3 c; 1 applies 3                            |
         12 has 1.1.3 c; 1 applies 3                            | durability
         45 has 1.1.3 c; 1 applies 3; 45 votes 2.4; 4 leads 2   | election safety",
    );
}

#[test]
fn half_is_no_majority_and_more_than_half_is() {
    check(
        |steps| with(Raft::default(), steps),
        "1234  has 0.0.0 members 1234;  1 applies 0; 12  has 1.1.1 a; 1 applies 1   | durability
         1234  has 0.0.0 members 1234;  1 applies 0; 123 has 1.1.1 a; 1 applies 1   |
         12345 has 0.0.0 members 12345; 1 applies 0; 12  has 1.1.1 a; 1 applies 1   | durability
         12345 has 0.0.0 members 12345; 1 applies 0; 123 has 1.1.1 a; 1 applies 1   |",
    );
}

#[test]
fn a_membership_made_later_may_have_committed_what_stands_before_it() {
    let handed_over = "45 has 0.0.0 members 123; 45 has 1.1.1 a; 45 has 1.1.2 b";
    check(
        |steps| with(with(good(), handed_over), steps),
        "4 has 1.1.3 members 456; 4 applies 2   |
         4 applies 2                            | durability",
    );
}

#[test]
fn a_leader_that_removes_itself_is_counted_once() {
    let gone = "a leader removed while it led";
    let removed = with(
        good(),
        "3 has 1.1.1 a; 23 has 1.1.2 members 23; 2 applies 2; 23 has 1.1.3 b; 2 applies 3",
    );
    let removed = with(removed, "23 has 1.1.4 b; 2 applies 4");
    assert_eq!((seen(&removed, gone), complaints(removed).as_str()), (1, ""));
    // One that stays, or a membership without its leader at the very beginning, is no such thing.
    assert_eq!(
        seen(&with(good(), "12 has 1.1.2 members 12; 1 applies 2"), gone),
        0
    );
}

#[test]
fn a_leader_has_the_votes_of_a_majority_on_their_disks() {
    // A later vote can only have come after.
    after(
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
    // Each founder writes the first entry, and the leader's counts.
    check(
        |steps| with(Raft::new([1].into()), steps),
        "2 has 0.2.0 members 123; 3 has 0.3.0 members 123; 2 applies 0; 2 holds 0.2.0 |",
    );
}

#[test]
fn logs_match() {
    // What is written over without a truncation follows itself. The older entry behind a younger one is told as well.
    after(
        "3 has 1.1.1 x      | log matching
         1 has 1.1.3 c      | log matching
         1 has 1.1.1 a      | log matching, log matching
         1 has 0.3.2 old    | log matching
         1 cuts 1.2.1       | log matching
         1 has 1.1.2 b; 1 has 1.1.3 c; 3 has 1.1.1 a; 3 has 1.0.2 z; 3 has 1.1.3 c | log matching, log matching",
    );
}

#[test]
fn whoever_follows_a_newer_leader_has_all_that_was_committed() {
    after(
        "3 has 2.3.1 b                               | leader completeness
         3 has 1.3.1 x; 3 forgiven; 3 has 2.3.2 b    | leader completeness
         3 covers 1; 3 drops 1.1.1; 3 has 2.3.2 b    |",
    );
}

#[test]
fn what_is_committed_stays() {
    // A node that never knew may drop what others have for certain: a snapshot that covers it comes in its place.
    after(
        "1 cuts 0.0.0                                   | state machine safety
         1 cuts -                                       | state machine safety
         3 has 1.1.1 a; 3 holds 1.2.1                   | state machine safety
         1 has 1.1.2 b; 1 cuts 1.1.1                    |
         3 has 1.1.1 a; 1 cuts 0.0.0                    |
         1 holds 1.1.1; 3 has 1.1.1 a; 1 cuts 0.0.0     | state machine safety",
    );
}

#[test]
fn what_a_node_holds_for_committed_is_on_its_disk_before_it_says_so_and_stays() {
    // What stands before a mark is marked as well.
    after(
        "3 holds 1.1.1                                                  | state machine safety
         3 begins 1.1 - 1.1.1                                           | state machine safety
         3 covers 1; 3 begins 1.1 1.1.1 1.1.1                           |
         3 has 1.1.1 a; 3 holds 1.1.1                                   |
         3 has 1.1.1 a; 3 has 1.1.2 b; 3 holds 1.1.1; 3 cuts 1.1.1      |
         3 has 1.1.1 a; 3 has 1.1.2 b; 3 holds 1.1.2; 3 cuts 1.1.1      | state machine safety
         3 has 1.3.1 x; 3 has 1.3.2 y; 3 forgiven; 3 holds 1.3.2        | state machine safety",
    );
}

#[test]
fn disks_that_are_read_afterwards_say_themselves_what_is_committed() {
    let two = |steps: &str| {
        buried(&format!(
            "12 has 1.1.1 a; 12 has 1.1.2 b; 12 holds 1.1.2; {steps}"
        ))
    };
    let raft = two("");
    assert_eq!(raft.committed_to(), Some(2));
    assert_eq!(raft.committed_log().map(|log| log.len()), Some(3));
    // What n3 drops may have been committed only later, with other disks' help.
    check(
        two,
        "                                                   |
         3 has 1.1.1 a; 3 cuts 0.0.0                        |
         3 has 1.1.1 a; 3 has 1.3.2 c; 3 holds 1.3.2        | leader completeness, state machine safety",
    );
    check(buried, "1 has 1.1.1 a; 1 holds 1.1.1 | durability");
    // A mark without its entry says nothing.
    assert_eq!(buried("1 holds 1.1.9").committed_to(), Some(0));
}

#[test]
fn nothing_goes_back() {
    // A mark is held against what is committed once, with what stands before it, and not again with every mark behind it.
    after(
        "1 votes 0.9                        | monotonic
         1 votes 1.0                        | monotonic
         1 votes 1.1                        |
         1 holds 1.1.1; 1 holds 0.0.0       | monotonic
         1 begins 1.1 - -                   |
         1 begins 0.0 - -                   | monotonic
         1 begins - - -                     | monotonic
         3 has 2.2.1 x; 3 has 2.2.2 x; 3 has 2.2.3 x; 3 forgiven; 3 holds 2.2.1; 3 holds 2.2.3 | state machine safety",
    );
}

#[test]
fn a_log_goes_only_behind_a_snapshot() {
    // Told again by a checkpoint, it is no second offence.
    after(
        "1 drops 1.1.1                              | durability
         1 covers 0; 1 drops 1.1.1                  | durability
         1 covers 1; 1 drops 1.1.1; 1 drops 1.1.1   |",
    );
    let installed = "a snapshot installed";
    assert_eq!(seen(&with(good(), "3 covers 7"), installed), 1);
    assert_eq!(seen(&buried("3 covers 7"), installed), 0);
}

#[test]
fn a_disk_that_does_not_continue_is_told() {
    let mut raft = good();
    raft.broken(1, "a hole");
    assert_eq!(complaints(raft), "fail-stop");
}

#[test]
fn a_log_with_unknown_parts_is_none() {
    let raft = with(Raft::default(), "1 has 1.1.5 e; 1 applies 5");
    let known = raft.committed_log().map(|log| log.len());
    assert_eq!(known, Some(0), "nothing is known to be committed");
    let hole = buried("1 has 1.1.5 e; 1 holds 1.1.5");
    assert_eq!(hole.committed_log(), None, "its middle is on no disk");
}

#[test]
fn only_commands_that_go_are_a_batch_in_flight() {
    let lost = "a leader changed with a batch in flight";
    assert_eq!(seen(&with(good(), "1 has 1.1.2 b; 1 cuts 1.1.1"), lost), 1);
    assert_eq!(seen(&with(good(), "1 has 1.1.2 blank; 1 cuts 1.1.1"), lost), 0);
}
