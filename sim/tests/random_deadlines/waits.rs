//! Computes each wait from a run's records and its scenario, without any of the simulator's code.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use super::records::{Line, Records, Write};
use super::scenario::{Deadline, Fault, Load, Scenario};

const TICK_MS: u64 = 100;
/// The simulator reads the roles of idle nodes this often.
const ROLE_SAMPLE_MS: u64 = 100;
/// The time that a response takes from the commit to the client, also by way of a follower.
const RESPONSE_MS: u64 = 30;
/// The simulator reads the ledger of a node that has just started within this time.
const LEDGER_SAMPLE_MS: u64 = 10;

#[derive(Debug)]
pub(super) enum Expected {
    /// Nothing was awaited.
    Nothing,
    Unfinished,
    /// Every wait had ended before the fault, and the longest took this many milliseconds.
    BeforeFault(u64),
    /// The lengths that the records allow, in milliseconds.
    Finished(RangeInclusive<u64>),
}

pub(super) fn expected(deadline: Deadline, scenario: &Scenario, records: &Records) -> Expected {
    match deadline {
        Deadline::Writes if scenario.load == Load::Clients => own_writes(scenario, records),
        Deadline::Writes => test_writes(scenario, records),
        Deadline::Certificates => certificates(scenario, records),
        Deadline::FinalSeals => final_seals(scenario, records),
        Deadline::Leader => leader(scenario, records),
        Deadline::Answers(node) => answers(node, scenario, records),
        Deadline::CatchesUp(node) => catch_up(node, scenario, records),
    }
}

/// By index: when the first node logged it.
fn first_times(lines: &[Line]) -> BTreeMap<u64, u64> {
    let mut first_ms = BTreeMap::new();
    for line in lines {
        first_ms.entry(line.number).or_insert(line.at_ms);
    }
    first_ms
}

/// No record has the test writes, but each tick waits until the next commit. That commit may be of a write
/// from just before the tick, whose own write is then confirmed up to a tick later.
fn test_writes(scenario: &Scenario, records: &Records) -> Expected {
    let commits_ms = BTreeSet::from_iter(first_times(&records.applied).into_values());

    // Ticks are rare while nothing happens, but not in the second after a fault.
    let until_ms = scenario.duration_ms.min(scenario.lasts_ms.end + 1_000);
    let ticks_ms = (scenario.lasts_ms.start..until_ms).filter(|at_ms| at_ms.is_multiple_of(TICK_MS));
    let waits = ticks_ms.map(|tick_ms| commits_ms.range(tick_ms..).next().expect("a commit") - tick_ms);

    let longest_ms = waits.max().expect("a tick");
    Expected::Finished(longest_ms..=longest_ms + TICK_MS + RESPONSE_MS)
}

/// The longest time between two confirmations in which a client waited. The waits at a minority that the
/// fault has hit count for the upper bound only.
fn own_writes(scenario: &Scenario, records: &Records) -> Expected {
    let confirmed = records.writes.iter().filter(|write| write.status == Some(200));
    let confirmed_ms = Vec::from_iter(confirmed.map(|write| write.ended_ms));
    let longest_ms = |counts: &dyn Fn(&Write) -> bool| {
        let mut longest_ms = 0;
        for gap in confirmed_ms.windows(2) {
            let waiting = records.writes.iter().filter(|write| {
                let is_invalid = matches!(write.status, Some(400..500));
                counts(write) && !is_invalid && write.ended_ms > gap[0] && write.sent_ms <= gap[1]
            });
            let since_ms = waiting.map(|write| write.sent_ms.max(gap[0])).min();
            if let Some(since_ms) = since_ms.filter(|ms| *ms < scenario.duration_ms) {
                longest_ms = longest_ms.max(gap[1] - since_ms);
            }
        }
        longest_ms
    };

    let min_ms = longest_ms(&|write| scenario.loses_majority() || !scenario.victims.contains(&write.node));
    Expected::Finished(min_ms..=longest_ms(&|_| true))
}

fn certificates(scenario: &Scenario, records: &Records) -> Expected {
    // Each seal's block, and the time from which it waits.
    let mut seals = Vec::from_iter(first_times(&records.sealing_blocks));
    if scenario.load != Load::Clients {
        let epochs = 1..=(scenario.duration_ms - 1) / 1_000;
        seals.extend(epochs.map(|epoch| (records.blocks_after(epoch, 0)[0], 1_000 * epoch + 500)));
    }
    seals.retain(|(_, from_ms)| *from_ms < scenario.duration_ms);

    let mut longest_ms = 0;
    let mut last_ms = None;
    for (block, from_ms) in seals {
        let certified = records.certified.iter().find(|line| line.number >= block);
        let certified_ms = certified.expect("a certificate").at_ms;
        longest_ms = longest_ms.max(certified_ms - from_ms);
        last_ms = last_ms.max(Some(certified_ms));
    }

    match last_ms {
        None => Expected::Nothing,
        Some(at_ms) if at_ms < scenario.lasts_ms.start => Expected::BeforeFault(longest_ms),
        Some(_) => Expected::Finished(longest_ms..=longest_ms),
    }
}

/// Both meter values and the price change every epoch's figures, so each waits for the next seal's
/// certificate.
fn final_seals(scenario: &Scenario, records: &Records) -> Expected {
    let mut longest_ms = [0, 0];
    for epoch in 1..=(scenario.duration_ms - 1) / 1_000 {
        let due_ms = 1_000 * epoch + 500;
        let mut inputs = vec![(records.last_values[&epoch], due_ms)];
        if let Some(change) = scenario.change {
            inputs.push((records.change.expect("a change"), due_ms.max(change.at_ms)));
        }

        for (index, from_ms) in inputs {
            for (bound_ms, block) in longest_ms.iter_mut().zip(records.blocks_after(epoch, index)) {
                let certified = records.certified.iter().find(|line| line.number >= block);
                *bound_ms = (*bound_ms).max(certified.expect("a certificate").at_ms - from_ms);
            }
        }
    }
    Expected::Finished(longest_ms[0]..=longest_ms[1])
}

/// A node logs a leader only once in a term, even if it loses and finds it again. So the wait ends between
/// when a majority of the running processes first knew one leader, and when a majority had applied the next
/// commit.
fn leader(scenario: &Scenario, records: &Records) -> Expected {
    // The end of a pause is neither a heal nor a restart.
    let from_ms = if scenario.fault == Fault::Pause {
        scenario.duration_ms
    } else {
        scenario.lasts_ms.end
    };
    let majority_ms = |lines: &mut dyn Iterator<Item = &Line>| {
        let mut by_number: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
        for line in lines {
            let nodes = by_number.entry(line.number).or_default();
            nodes.insert(line.node);
            if 2 * nodes.len() as u64 > scenario.nodes {
                return line.at_ms.saturating_sub(from_ms);
            }
        }
        panic!("no majority");
    };

    let is_forgotten = |line: &Line| {
        scenario.fault.stops_process() && scenario.victims.contains(&line.node) && line.at_ms < from_ms
    };
    let known_ms = majority_ms(&mut records.leaders.iter().filter(|line| !is_forgotten(line)));

    let committed_ms = first_times(&records.applied);
    let is_new = |line: &&Line| committed_ms[&line.number] > from_ms;
    let applied_ms = majority_ms(&mut records.applied.iter().filter(is_new));
    Expected::Finished(known_ms..=applied_ms + ROLE_SAMPLE_MS)
}

fn answers(node: u64, scenario: &Scenario, records: &Records) -> Expected {
    let writes = || records.writes.iter().filter(|write| write.node == node);
    let is_down = |at_ms: u64| {
        scenario.fault.stops_process()
            && scenario.victims.contains(&node)
            && scenario.lasts_ms.contains(&at_ms)
    };

    let mut longest_ms = None;
    for write in writes().filter(|write| write.sent_ms < scenario.duration_ms) {
        let mut until_ms = write.ended_ms;
        if write.status.is_none() {
            let next = writes().find(|other| other.status.is_some() && other.ended_ms > write.sent_ms);
            match next {
                Some(next) if !is_down(write.sent_ms) && !is_down(write.ended_ms) => {
                    until_ms = next.ended_ms.max(write.ended_ms + 1);
                }
                _ => return Expected::Unfinished,
            }
        }
        longest_ms = longest_ms.max(Some(until_ms - write.sent_ms));
    }

    // The history doesn't tell a request from a simultaneous copy to the same node.
    let slack_ms = if scenario.load == Load::Clients {
        RESPONSE_MS
    } else {
        0
    };
    longest_ms.map_or(Expected::Nothing, |ms| {
        Expected::Finished(ms.saturating_sub(slack_ms)..=ms + slack_ms)
    })
}

fn catch_up(node: u64, scenario: &Scenario, records: &Records) -> Expected {
    let from_ms = scenario.lasts_ms.end;
    let of_others = records
        .blocks
        .iter()
        .filter(|line| line.node != node && line.at_ms <= from_ms);
    let Some(needed) = of_others.map(|line| line.number).max() else {
        return Expected::Finished(0..=0);
    };

    // A new process applies its log again, and has no blocks to show until it has started.
    let process_ms = if scenario.fault.stops_process() {
        from_ms
    } else {
        0
    };
    let is_of_process = |line: &&Line| line.node == node && line.at_ms >= process_ms;
    let started = records.starts.iter().find(is_of_process).expect("a start");
    let mut own = records.blocks.iter().filter(is_of_process);
    let applied = own.find(|line| line.number >= needed).expect("the block");

    let ms = applied.at_ms.max(started.at_ms).saturating_sub(from_ms);
    let slack_ms = if applied.at_ms <= started.at_ms {
        LEDGER_SAMPLE_MS
    } else {
        0
    };
    Expected::Finished(ms..=ms + slack_ms)
}
