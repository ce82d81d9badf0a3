//! Checks on whole runs that what is recorded and shown is true.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use checkers::wal::{self, Record};
use phrases::{Only, Says as _, phrase};
use raft::tap::MessageKind;
use serde_json::Value;

use super::{Delivery, EntryKind, Message, Recording, RemovalCause, StoredVote};
use crate::env::disk::SimDisk;
use crate::faults::moments::Moments;
use crate::faults::{Fault, Partition, timeline};
use crate::harness::run::{ActionLogs, OutputArgs};
use crate::harness::scenario;
use crate::outcome::Report;
use crate::report::html::logs;
use crate::report::log_timeline;
use crate::scenario::RunSpec;

const TRADE: &str = "
    meter = [{ name = 'pv', node = 2, wh = -900 }, { name = 'ann', node = 1, wh = 650 }]
    ppa = [{ seller = 'pv', buyer = 'ann', energy = '1kWh', price = '13ct' }]";

thread_local! {
    /// The nodes' disks, which outlive their world here.
    pub(crate) static DISKS: RefCell<BTreeMap<u64, SimDisk>> = const { RefCell::new(BTreeMap::new()) };
}

/// The term of each entry by its index, and whether it is committed.
type Log = BTreeMap<u64, (u64, bool)>;

struct Run {
    case: RunSpec,
    report: Report,
    recording: Recording,
    disks: BTreeMap<u64, SimDisk>,
}

impl Run {
    fn of(scenario: &str) -> Run {
        let case = RunSpec::parse("s.toml", scenario).unwrap();
        let simulate = || scenario::run(&case, &[]);
        let mut report = OutputArgs::default()
            .record(case.seed, ActionLogs::Shown, simulate)
            .unwrap();

        let recording = report.action_logs.take().unwrap();
        assert!(
            recording.gaps.periods().is_empty(),
            "the checks need every message"
        );
        Run {
            case,
            report,
            recording,
            disks: DISKS.take(),
        }
    }

    /// Runs a scenario with honest nodes and sound disks, and checks everything that holds for those.
    fn checked(scenario: &str) -> Run {
        let run = Run::of(scenario);
        assert_eq!(run.report.violations, []);
        run.messages_were_sent_and_respect_cuts();
        run.leaders_have_majorities();
        run.entries_were_appended_or_sent();
        run.commits_have_majorities_and_last();
        run.last_view_equals_the_disks();
        run.a_small_page_is_true_in_its_windows();
        run
    }

    fn messages(&self, kind: MessageKind) -> impl Iterator<Item = &Message> {
        self.recording
            .messages
            .values()
            .filter(move |message| message.kind == kind)
    }

    fn timeline(&self) -> String {
        let items = log_timeline::merged(Vec::new(), Some(&self.recording), &Moments::default());
        let lines = items
            .iter()
            .map(|item| format!("{} {} {}\n", item.line.who, item.line.what, item.notes.join(" ")));
        lines.collect()
    }

    fn page_data(&self, max_bytes: usize) -> Value {
        logs::data(&self.case, &self.report, &self.recording, &[], max_bytes)
    }

    fn messages_were_sent_and_respect_cuts(&self) {
        assert_eq!(self.recording.unmatched_reads, 0);
        assert_eq!(self.messages(MessageKind::Malformed).count(), 0);
        assert!(
            self.messages(MessageKind::Append)
                .any(|append| append.read_ms().is_some())
        );

        let cuts = timeline::cuts(&self.report.timeline.events);
        for message in self.recording.messages.values() {
            assert!(
                message.read_ms().is_none_or(|read_ms| read_ms >= message.sent_ms),
                "{message:?}"
            );
            if let Some(request) = message.answers.map(|key| &self.recording.messages[&key]) {
                assert_eq!((request.from, request.to), (message.to, message.from));
                assert!(request.read_ms().unwrap() <= message.sent_ms, "{message:?}");
            }

            for cut in cuts.iter().filter(|cut| cut.lasts.contains(&message.sent_ms)) {
                let Fault::Partition(Partition::Split { side }) = &cut.fault else {
                    continue;
                };
                if side.contains(&message.from) != side.contains(&message.to) {
                    let is_true = match message.delivery {
                        Delivery::Stuck { read_ms } => read_ms >= cut.lasts.end,
                        Delivery::NeverRead | Delivery::NoConnection => true,
                        Delivery::Read { .. } | Delivery::UnderWay => false,
                    };
                    assert!(is_true, "{message:?} crossed {cut:?}");
                }
            }
        }
    }

    /// The voters by the newest entry that a node had at some time, in its log or in its snapshot.
    fn voters(&self, node: u64, at_ms: u64) -> &[BTreeSet<u64>] {
        let mut purges = self.recording.purges.iter();
        let purge = purges.rfind(|purge| purge.node == node && purge.at_ms <= at_ms);
        let snapshot = purge.and_then(|purge| purge.up_to);

        for entry in self.recording.entries.iter().rev() {
            let is_in_log = entry.copies.iter().any(|copy| {
                copy.node == node
                    && copy.stored_ms <= at_ms
                    && copy.removal.is_none_or(|removal| at_ms < removal.at_ms)
            });
            let is_in_snapshot = entry.committed_ms.is_some() && Some(entry.id.index) <= snapshot;
            if let EntryKind::Voters(sets) = &entry.kind
                && (is_in_log || is_in_snapshot)
            {
                return sets;
            }
        }
        panic!("n{node} knows no voters at {at_ms} ms");
    }

    fn victories(&self) -> impl Iterator<Item = &StoredVote> {
        let votes = self.recording.votes.iter();
        votes.filter(|vote| vote.is_elected && vote.candidate.node == vote.node)
    }

    /// The voters by which a leader was elected. It may store new ones together with its victory.
    fn electorate(&self, victory: &StoredVote) -> &[BTreeSet<u64>] {
        self.voters(victory.node, victory.at_ms - 1)
    }

    fn leaders_have_majorities(&self) {
        assert!(self.victories().count() > 1);
        for victory in self.victories() {
            let mut granters = BTreeSet::from([victory.node]);
            for grant in self.messages(MessageKind::Granted) {
                let request = &self.recording.messages[&grant.answers.unwrap()];
                let is_for_victory = request.kind == MessageKind::Vote
                    && request.from == victory.node
                    && request.term == Some(victory.candidate.term);
                if is_for_victory && grant.read_ms().is_some_and(|read_ms| read_ms <= victory.at_ms) {
                    granters.insert(grant.from);
                }
            }
            assert!(
                is_quorum(&granters, self.electorate(victory)),
                "{victory:?} by {granters:?}"
            );
        }
    }

    fn entries_were_appended_or_sent(&self) {
        for entry in self.recording.entries.iter().filter(|entry| entry.id.index > 0) {
            for copy in &entry.copies {
                let has_led = self
                    .victories()
                    .any(|victory| victory.node == copy.node && victory.candidate == entry.id.leader);
                let was_sent = self.messages(MessageKind::Append).any(|append| {
                    append.to == copy.node
                        && append.term >= Some(entry.id.leader.term)
                        && append.entries.as_ref().unwrap().contains(&entry.id.index)
                        && append.read_ms().is_some_and(|read_ms| read_ms <= copy.stored_ms)
                });
                assert!(has_led || was_sent, "{copy:?} of {entry}");
            }
        }
    }

    fn commits_have_majorities_and_last(&self) {
        let mut next_index = 0;
        for entry in self.recording.entries.iter() {
            let Some(committed_ms) = entry.committed_ms else {
                continue;
            };
            assert_eq!(entry.id.index, next_index, "each index has one committed entry");
            next_index += 1;

            let stored = entry.copies.iter().filter(|copy| copy.stored_ms <= committed_ms);
            let holders = BTreeSet::from_iter(stored.map(|copy| copy.node));
            let has_quorum = |holder: &u64| is_quorum(&holders, self.voters(*holder, committed_ms));
            assert!(holders.iter().any(has_quorum), "{entry} is only on {holders:?}");

            let mut removals = entry.copies.iter().filter_map(|copy| copy.removal);
            assert!(
                removals.all(|removal| removal.cause == RemovalCause::Purged),
                "{entry:?}"
            );
        }
        assert!(next_index > 20);
    }

    fn last_view_equals_the_disks(&self) {
        assert!(self.disks.len() >= 3);
        for max_bytes in [usize::MAX, 20_000] {
            let data = self.page_data(max_bytes);
            for (node, disk) in &self.disks {
                let shown = shown_log(&data, *node, self.report.end_ms());
                let terms = BTreeMap::from_iter(shown.into_iter().map(|(index, (term, _))| (index, term)));
                assert_eq!(terms, terms_on(disk), "n{node}");
            }
        }
    }

    fn a_small_page_is_true_in_its_windows(&self) {
        let whole = self.page_data(usize::MAX);
        let small = self.page_data(20_000);
        assert!(small.to_string().len() < whole.to_string().len() / 2);
        assert_eq!(small["events"], whole["events"]);

        // In a gap, the page says that it shows the logs as they were when the gap began.
        let gaps = small["gaps"].as_array().unwrap().iter();
        let gaps = gaps.map(|gap| {
            (
                gap[1].as_u64().unwrap() - 1,
                gap[0].as_u64().unwrap().saturating_sub(1),
            )
        });
        let events = whole["events"].as_array().unwrap().iter();
        let events = events
            .map(|event| event["atMs"].as_u64().unwrap())
            .map(|at_ms| (at_ms, at_ms));
        for (at_ms, as_of_ms) in events.chain(gaps) {
            for node in self.disks.keys() {
                assert_eq!(
                    shown_log(&small, *node, at_ms),
                    shown_log(&whole, *node, as_of_ms),
                    "n{node} at {at_ms} ms"
                );
            }
        }
    }
}

fn is_quorum(nodes: &BTreeSet<u64>, voter_sets: &[BTreeSet<u64>]) -> bool {
    voter_sets
        .iter()
        .all(|voters| 2 * voters.intersection(nodes).count() > voters.len())
}

/// A node's log as the page's data has it.
fn shown_log(data: &Value, node: u64, at_ms: u64) -> Log {
    let has_passed = |time: &Value| time.as_u64().is_some_and(|time_ms| time_ms <= at_ms);
    let mut log = Log::new();
    for entry in data["entries"].as_array().unwrap() {
        let mut copies = entry["copies"].as_array().unwrap().iter();
        if !copies.any(|copy| copy[0] == node && has_passed(&copy[1]) && !has_passed(&copy[2])) {
            continue;
        }

        let first = entry["first"].as_u64().unwrap();
        for index in first..=entry["last"].as_u64().unwrap_or(first) {
            let state = (entry["term"].as_u64().unwrap(), has_passed(&entry["committedMs"]));
            assert_eq!(log.insert(index, state), None, "n{node} has two entries {index}");
        }
    }
    log
}

/// The term of each entry on a disk, by its index.
fn terms_on(disk: &SimDisk) -> BTreeMap<u64, u64> {
    let mut terms = BTreeMap::new();
    for record in wal::segments(disk).into_iter().flat_map(|(_, records)| records) {
        match record {
            Record::Entry(id, _) => drop(terms.insert(id.index, id.leader.term)),
            Record::Truncate(last) => terms.retain(|index, _| Some(*index) <= last.map(|id| id.index)),
            Record::Purge(last) => terms.retain(|index, _| *index > last.index),
            _ => {}
        }
    }
    terms
}

#[test]
fn the_view_is_true_with_a_cut_and_power_cuts() {
    let run = Run::checked(&format!(
        "nodes = 3\nduration = '8s'{TRADE}
        fault = [
            {{ at = '1500ms', do = 'transfer', node = 1 }},
            {{ at = '2900ms', do = 'partition', nodes = [1], for = '2s' }},
            {{ at = '6002ms', do = 'power-cut', nodes = [1, 2, 3], for = '300ms' }},
        ]"
    ));

    let deliveries = Vec::from_iter(run.recording.messages.values().map(|message| message.delivery));
    assert!(
        deliveries
            .iter()
            .any(|delivery| matches!(delivery, Delivery::Stuck { .. }))
    );
    assert!(deliveries.contains(&Delivery::NeverRead) && deliveries.contains(&Delivery::NoConnection));

    let timeline = run.timeline();
    assert!(
        timeline.says(phrase!("grants; n1 can't be reached")),
        "{timeline}"
    );
    assert!(
        timeline.says(phrase!(
            "\"Book 650 Wh of ann in epoch 3\"; the same request is committed as"
        )),
        "{timeline}"
    );
    assert!(timeline.says(phrase!("which seals epoch 3 again")), "{timeline}");
}

#[test]
fn the_view_is_true_with_call_backs_and_a_snapshot_that_replaces_uncommitted_entries() {
    let run = Run::checked(&format!(
        "nodes = 3\nduration = '8s'{TRADE}
        fault = [
            {{ at = '1500ms', do = 'transfer', node = 1 }},
            {{ at = '2900ms', do = 'partition', nodes = [1], for = '3s' }},
            {{ at = '3s', do = 'refuse', from = 2, to = 1 }},
            {{ at = '3s', do = 'refuse', from = 3, to = 1 }},
            {{ at = '4500ms', do = 'snapshot', node = 2 }},
            {{ at = '5s', do = 'snapshot', node = 3 }},
        ]"
    ));

    assert!(
        run.messages(MessageKind::CallBack)
            .any(|request| request.to == 1 && request.read_ms().is_some())
    );
    let timeline = run.timeline();
    assert!(
        timeline.says(phrase!("n1 installs a snapshot from n")),
        "{timeline}"
    );
    assert!(timeline.says(phrase!("n1 discards entr")), "{timeline}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_view_is_true_with_tls() {
    Run::checked(
        "nodes = 3\nparties = true\nsettings = 'drawn'\nclients = 1\nduration = '6s'
        fault = [
            { at = '1500ms', do = 'transfer', node = 1 },
            { at = '2500ms', do = 'partition', nodes = [1], for = '2s' },
            { at = '5s', do = 'power-cut', node = 2, for = '300ms' },
        ]",
    );
}

#[test]
fn the_ledgers_refusals_are_shown_with_their_requests() {
    let run =
        Run::of("nodes = 3\nsettings = 'drawn'\nclients = 1\nduration = '2s'\nworkload = { blunder = 1 }");
    let data = run.page_data(usize::MAX);
    let text = |number: &Value| {
        data["texts"][usize::try_from(number.as_u64().unwrap()).unwrap()]
            .as_str()
            .unwrap()
    };

    let entries = data["entries"].as_array().unwrap().iter();
    let mut refusals = BTreeSet::new();
    for part in entries.flat_map(|entry| entry["parts"].as_array().unwrap()) {
        if text(&part["text"]).says_first(phrase!("Found the ledger")) {
            assert_eq!(part["remarks"], Value::Null);
        } else if text(&part["text"]).contains("`nobody-0`") {
            refusals.insert(text(&part["remarks"][0][1]));
        }
    }
    assert!(
        refusals
            .iter()
            .any(|refusal| *refusal == Only(phrase!("refused by the ledger: unknown_asset"))),
        "{refusals:?}"
    );
}

#[test]
fn a_leader_of_a_joint_configuration_has_the_grants_of_both_halves() {
    let run = Run::checked(&format!(
        "nodes = 3\nduration = '6s'{TRADE}
        fault = [
            {{ at = '1s', do = 'crash-at-change' }},
            {{ at = '1500ms', do = 'join', node = 4 }},
            {{ at = '3s', do = 'promote', node = 4 }},
        ]"
    ));

    assert!(
        run.victories().any(|victory| run.electorate(victory).len() == 2),
        "{}",
        run.timeline()
    );
}

#[test]
fn a_forged_entry_stands_apart_from_the_leaders_own() {
    let run = Run::of(include_str!("../../scenarios/two-logs-of-three.toml"));
    let data = run.page_data(20_000);
    let entries = data["entries"].as_array().unwrap();

    let forged = entries.iter().find(|entry| entry["isForged"] == true).unwrap();
    let mut rivals = entries
        .iter()
        .filter(|entry| entry["first"] == forged["first"] && *entry != forged);
    let genuine = rivals.next().unwrap();
    assert_eq!(
        (&genuine["term"], &genuine["isForged"]),
        (&forged["term"], &Value::Null)
    );
    assert!(
        entries
            .iter()
            .all(|entry| entry["isForged"] != true || entry["makesBlock"] != true)
    );
    assert_ne!(genuine["copies"][0][0], forged["copies"][0][0]);
}

#[test]
fn lying_disks_show_what_was_written_until_the_power_fails() {
    let run = Run::of(&format!(
        "nodes = 3\nduration = '4s'\nlying_disks = true{TRADE}
        fault = [{{ at = '3s', do = 'power-cut', node = 2, for = '500ms' }}]"
    ));

    let data = run.page_data(usize::MAX);
    assert!(shown_log(&data, 2, 2_999).len() > 10);
    assert_eq!(shown_log(&data, 2, 3_000), Log::new());
    assert!(
        run.timeline().says(phrase!("n2 has lost entries 0–")),
        "{}",
        run.timeline()
    );
}

#[test]
fn a_term_that_is_repeated_after_all_disks_were_lost_has_two_elections() {
    let run = Run::of(&format!(
        "nodes = 3\nduration = '4s'\nlying_disks = true{TRADE}
        fault = [{{ at = '2s', do = 'power-cut', nodes = [1, 2, 3], for = '100ms' }}]"
    ));

    let candidacies = run
        .recording
        .votes
        .iter()
        .filter(|vote| vote.node == vote.candidate.node && !vote.is_elected && vote.candidate.term == 1);
    let nodes = Vec::from_iter(candidacies.map(|vote| vote.node));
    assert!(
        BTreeSet::from_iter(&nodes).len() < nodes.len(),
        "no node stood twice: {nodes:?}"
    );
    assert_eq!(
        run.timeline().times_said(phrase!("asks for votes in term 1:")),
        nodes.len(),
        "{}",
        run.timeline()
    );
}
