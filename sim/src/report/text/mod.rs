//! Renders a run as text: the timeline, a summary per node, and the [`findings`].

pub(crate) mod findings;
pub(crate) mod scenario_report;
pub(super) mod trade_findings;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use checkers::Checker;
use checkers::wording::{counted, list};
use server::byzantine::{ByzantineConfig, Misbehaviour};

use super::log_timeline;
use super::text::findings::Detail;
use crate::action_logs::Recording;
use crate::faults::moments::{Moments, seconds};
use crate::faults::timeline::{AttemptResult, Event, EventKind, NodePhase, Role};
use crate::faults::{Fault, Partition, Step};
use crate::outcome::Report;
use crate::report::assessment::Assessment;
use crate::report::related::Line;
use crate::scenario::RunSpec;
use crate::support::trace::Origin;

/// The number of trace lines that are shown after a seeded run has failed.
const TRACE_LINES: usize = 60;
/// The width of the columns for an event's time and node.
const NOTE_INDENT: usize = 20;

/// Stands in the column of the nodes in the line of a failure.
pub(super) const FAILURE_MARK: &str = "!";
pub(super) const LYING_DISKS: &str = "every disk acknowledges syncs without performing them";

/// Renders the report. Its last line is the verdict, which any violation fails.
pub(crate) fn render(case: &RunSpec, run: &Report, detail: Detail) -> String {
    let findings = findings::render(&Assessment::strict(case, run), detail);
    let mut notes = case.notes(run).join("\n");
    if !notes.is_empty() {
        notes += "\n\n";
    }

    let course = course(case, run, run.action_logs.as_ref());
    format!("{course}\n{notes}{findings}\n")
}

impl Report {
    /// Formats the counters and the findings; after a failure also the faults and the last events. The last
    /// line is the verdict.
    /// A run that passed fits on one screen if it is [`Detail::Brief`] and has no counters.
    pub fn to_text(&self, detail: Detail, has_counters: bool) -> String {
        let seed = self.seed;
        let speed = self.virtual_s / self.wall_s.max(0.001);
        let mut out = format!(
            "seed {seed}: {:.1} virtual seconds in {:.1} s ({speed:.0} ×), {} events, trace {}\n{}\n",
            self.virtual_s,
            self.wall_s,
            self.events,
            self.trace,
            fault_summary(self)
        );
        if has_counters {
            out += "\nCounters\n";
            out.extend(self.counts.iter().map(|(what, n)| format!("{n:>11}  {what}\n")));
        }
        if !self.ok {
            out += "\nInjected faults\n";
            let fault_log = self.story.iter();
            out.extend(fault_log.map(|(at_ms, what)| format!("{:>11}  {what}\n", seconds(*at_ms))));
            out += "\nEnd of the trace\n";
            let last = &self.recent[self.recent.len().saturating_sub(TRACE_LINES)..];
            out.extend(last.iter().map(|line| format!("{line}\n")));
        }
        let findings = findings::render(&Assessment::strict(&RunSpec::default(), self), detail);
        format!("{out}\n{findings}\n")
    }
}

/// Counts the faults and admin commands of a seeded run in one line, and names the most frequent kinds.
fn fault_summary(report: &Report) -> String {
    const NAMED: usize = 3;
    let mut kinds: BTreeMap<&str, u64> = BTreeMap::new();
    for event in &report.timeline.events {
        match &event.what {
            EventKind::Quiet => break,
            EventKind::Step(step) if !step.is_ending() => *kinds.entry(step.name()).or_default() += 1,
            _ => {}
        }
    }
    let total = counted(kinds.values().sum(), "fault(s) and admin command(s)");
    let mut kinds = Vec::from_iter(kinds);
    kinds.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let named = kinds
        .iter()
        .take(NAMED)
        .map(|(name, count)| format!("{count} × {name}"));
    let others = (kinds.len() > NAMED).then(|| counted((kinds.len() - NAMED) as u64, "other kind(s)"));
    if kinds.is_empty() {
        "no faults before the final checks".to_owned()
    } else {
        format!("{total}: {}", list(named.chain(others)))
    }
}

/// Renders the setup, the timeline and a summary per node. With a recording, the timeline also has the
/// elections and the repairs of logs.
pub(crate) fn course(case: &RunSpec, report: &Report, recording: Option<&Recording>) -> String {
    let mut out = String::new();
    let mut line = |text: String| {
        out.push_str(text.trim_end());
        out.push('\n');
    };
    line(format!("{} (seed {})", case.title, case.seed));
    if !case.about.is_empty() {
        line(case.about.clone());
    }
    line(describe_setup(case));

    line("\nTimeline".into());
    let moments = Moments::of(&report.timeline.events);
    for item in log_timeline::merged(timeline_lines(case, report), recording, &moments) {
        line(findings::event(&item.line, &moments));
        for note in &item.notes {
            line(format!("{:NOTE_INDENT$}{note}", ""));
        }
    }

    line("\nNodes".into());
    for node in report.timeline.nodes(case.nodes) {
        line(format!("  n{node}  {}", node_summary(report, node)));
    }
    line(format!("  clients  {}", request_summary(&report.timeline.events)));
    out
}

fn describe_setup(case: &RunSpec) -> String {
    let mut text = format!(
        "{}, {}",
        formatting::counted(case.nodes, "node"),
        formatting::counted(case.all_clients(), "client")
    );
    let moments = case.moments();
    let when = if moments.has_day() { "at" } else { "after" };
    let _ = write!(text, "; faults end {when} {}", moments.at(case.duration_ms));
    if case.rough {
        text.push_str("; link quality and clock skew chosen by the seed");
    }
    if case.lying_disks {
        let _ = write!(text, "; {LYING_DISKS}");
    }
    // The timeline has the others.
    for (node, ByzantineConfig { from, what }) in &case.corrupt_from_start() {
        let _ = write!(text, "; from entry {from} on, {}", misbehaviour(*node, *what));
    }
    if !case.mute.is_empty() {
        let _ = write!(
            text,
            "; {} skipped",
            formatting::counted(case.mute.len() as u64, "operation")
        );
    }
    text
}

/// What a dishonest or miscalculating node does, as a clause.
pub(super) fn misbehaviour(node: u64, what: Misbehaviour) -> String {
    let does = match what {
        Misbehaviour::Books => return format!("the ledger of n{node} books incorrectly"),
        Misbehaviour::Seals => return format!("the ledger of n{node} seals incorrectly"),
        Misbehaviour::Signs => "signs forged headers",
        Misbehaviour::Withholds => "withholds its signatures",
        Misbehaviour::ForgedArchive => "sends forged archive files",
        Misbehaviour::TwoLogs => "sends some nodes log entries without the meter values",
        Misbehaviour::DropsWrites => "confirms meter values, but sends log entries without them",
        what if what.forges_snapshots() => "sends forged snapshots",
        _ => "sends forged log entries",
    };
    format!("the dishonest n{node} {does}")
}

/// Returns the lines of the timeline in chronological order: faults, starts, exits, leaders, alarms and
/// violations.
pub(super) fn timeline_lines(case: &RunSpec, report: &Report) -> Vec<Line> {
    let quiet_ms = report.timeline.quiet_ms();
    let mut terms: BTreeMap<u64, u64> = BTreeMap::new();
    let mut lines = Vec::new();
    for event in &report.timeline.events {
        let suffix = match (&event.what, event.who) {
            // The steps that heal all faults at the end share the single line for `Quiet`.
            (EventKind::Step(_), _) if quiet_ms == Some(event.at_ms) => continue,
            (EventKind::Step(_), _) if quiet_ms.is_some_and(|quiet_ms| quiet_ms < event.at_ms) => {
                " (final checks)".to_owned()
            }
            // Each leader of a term is listed once. In openraft a vote is for a term and a node, and the
            // higher node id wins.
            (
                EventKind::Role {
                    role: Role::Leads,
                    term,
                },
                Origin::Node(node),
            ) => match terms.insert(*term, node) {
                Some(before) if before == node => continue,
                // Votes were forgotten, or may have been.
                Some(before) if before > node || case.lying_disks => {
                    format!(", in which n{before} has already led")
                }
                Some(before) => {
                    format!(" in place of n{before}: within a term, the vote for the higher node id wins")
                }
                None => String::new(),
            },
            (EventKind::Up, _) if event.at_ms == 0 => continue,
            // Such a run has no final checks.
            (EventKind::Quiet, _) if case.has_log_forger() => continue,
            (EventKind::Stopped(_), Origin::Node(_))
            | (
                EventKind::Step(_)
                | EventKind::Aimed(_)
                | EventKind::Removes(_)
                | EventKind::Resolved(..)
                | EventKind::Quiet
                | EventKind::CutOff(_)
                | EventKind::Up
                | EventKind::Sync { failed: true, .. }
                | EventKind::Refuses { .. }
                | EventKind::Alarm(_),
                _,
            ) => String::new(),
            _ => continue,
        };
        lines.extend(Line::of(event).map(|line| Line {
            what: line.what + &suffix,
            ..line
        }));
    }
    for (node, how) in case.corrupt_from_start() {
        lines.extend(report.timeline.first_misbehaviour_ms(node).map(|at_ms| Line {
            at_ms,
            who: String::new(),
            what: misbehaviour(node, how.what),
        }));
    }
    for violation in &report.violations {
        lines.push(violation_line(violation.checker, violation.at_ms));
    }
    lines.sort_by_key(|line| line.at_ms);
    lines.dedup();
    lines
}

pub(super) fn violation_line(checker: Checker, at_ms: u64) -> Line {
    Line {
        at_ms,
        who: FAILURE_MARK.to_owned(),
        what: format!("{checker} is violated"),
    }
}

/// Summarizes in one line what happened to a node.
fn node_summary(report: &Report, node: u64) -> String {
    let mut starts = 0_u64;
    let mut kills = 0_u64;
    let mut stops = 0_u64;
    let mut paused_ms = 0;
    let mut failed = 0_u64;
    let mut slow = 0_u64;
    let mut certified = None;
    let mut awake_ms = 0_u64;
    for event in report.timeline.of(node) {
        match &event.what {
            EventKind::Up => starts += 1,
            EventKind::Down => kills += 1,
            EventKind::Stopped(_) => stops += 1,
            EventKind::Paused(until) => {
                // Pauses may overlap.
                paused_ms += until.saturating_sub(awake_ms.max(event.at_ms));
                awake_ms = awake_ms.max(*until);
            }
            EventKind::Sync { failed: true, .. } => failed += 1,
            EventKind::Sync { .. } => slow += 1,
            EventKind::Certified(index, head) => certified = Some((*index, *head)),
            _ => {}
        }
    }
    let end_ms = report.timeline.events.last().map_or(0, |event| event.at_ms);
    let mut led_ms = 0;
    let mut down_ms = 0;
    for (lasts, phase) in report.timeline.life(node, end_ms) {
        match phase {
            NodePhase::Is(Role::Leads, _) => led_ms += lasts.end - lasts.start,
            NodePhase::Off(_) if lasts.start > 0 => down_ms += lasts.end - lasts.start,
            _ => {}
        }
    }
    let mut parts = vec![format!("led {}", seconds(led_ms))];
    let mut add = |n: u64, text: String| {
        if n > 0 {
            parts.push(text);
        }
    };
    add(kills, format!("killed {kills} ×"));
    add(stops, format!("exited {stops} ×"));
    add(
        starts.saturating_sub(1),
        format!("restarted {} ×", starts.saturating_sub(1)),
    );
    add(down_ms, format!("down for {}", seconds(down_ms)));
    add(paused_ms, format!("paused for {}", seconds(paused_ms)));
    add(failed, counted(failed, "failed sync(s)"));
    add(slow, counted(slow, "slow sync(s)"));
    if let Some((index, head)) = certified {
        parts.push(if index == head {
            format!("certified up to its newest block, {head}")
        } else {
            format!("certified to block {index} of {head}")
        });
    }
    parts.join(", ")
}

/// Counts the clients' requests by outcome.
fn request_summary(events: &[Event]) -> String {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for event in events {
        if let EventKind::Attempt(attempt) = &event.what {
            let outcome = match attempt.heard {
                AttemptResult::Done => "done",
                AttemptResult::Refused(..) => "refused",
                AttemptResult::Unsure(_) => "unsure",
                AttemptResult::NoResponse => "unanswered",
            };
            *counts.entry(outcome).or_default() += 1;
        }
    }
    let total: u64 = counts.values().sum();
    let parts: Vec<String> = counts.iter().map(|(what, n)| format!("{n} {what}")).collect();
    format!("{total} requests: {}", parts.join(", "))
}

/// Returns a short label for a fault in the HTML timeline.
pub(crate) fn label(step: &Step) -> String {
    let separator = match step {
        _ if step.names_direction() => "→",
        Step::Inject(Fault::Partition(Partition::Cut { .. })) => "–",
        _ => " ",
    };
    let nodes: Vec<String> = step.nodes().iter().map(|node| format!("n{node}")).collect();
    let label = format!("{} {}", step.name().replace('-', " "), nodes.join(separator));
    label.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::timeline::Timeline;
    use crate::report::test_events;
    use checkers::Violation;
    use phrases::{Says as _, phrase};

    fn event(at_ms: u64, who: Origin, what: EventKind) -> Event {
        Event { at_ms, who, what }
    }

    #[test]
    fn a_report_shows_the_timeline_the_nodes_and_the_violations() {
        let n1 = Origin::Node(1);
        let attempt = |key, heard| test_events::attempt(key, 1, 4_000, heard);
        let events = vec![
            event(0, n1, EventKind::Up),
            event(
                700,
                n1,
                EventKind::Role {
                    role: Role::Leads,
                    term: 1,
                },
            ),
            event(4_100, Origin::Clients, attempt("c1-7", AttemptResult::Done)),
            event(
                5_000,
                Origin::World,
                EventKind::Step(Step::Inject(Fault::crash(1, None))),
            ),
            event(5_000, n1, EventKind::Down),
            event(7_500, n1, EventKind::Up),
            event(9_000, Origin::Clients, attempt("c1-8", AttemptResult::NoResponse)),
        ];
        let report = Report {
            ok: false,
            wall_s: 0.1,
            violations: vec![Violation {
                at_ms: 8_000,
                checker: Checker::Durability,
                what: "c1-7 is gone".into(),
            }],
            timeline: Timeline {
                events,
                begun: Vec::new(),
            },
            recent: vec!["   8.000 n1 the last".into()],
            ..Report::empty(9, 9_000)
        };
        let case = RunSpec {
            title: "an example".into(),
            seed: 9,
            nodes: 1,
            clients: 1,
            ..RunSpec::default()
        };
        let expected = "\
an example (seed 9)
1 node, 1 client; faults end after 30.000 s

Timeline
    0.700 s n1      leads in term 1
    5.000 s         n1 is killed; the page cache survives
    7.500 s n1      starts
    8.000 s !       durability is violated

Nodes
  n1  led 4.300 s, killed 1 ×, restarted 1 ×, down for 2.500 s
  clients  2 requests: 1 done, 1 unanswered

Availability
  longest wait of the run's own clients for the cluster to confirm any write: 4.900 s, from 4.100 s to the end; writes failed at n1
  1 election

Violations
  durability at 8.000 s: c1-7 is gone
      0.700 s n1      leads in term 1
      4.100 s client  c1-7 to n1 balancing.seal: done
      5.000 s         n1 is killed; the page cache survives
      7.500 s n1      starts

Expectations
  ✗ every promise holds: durability: c1-7 is gone

Guarantees
  1 violated in this run; --guarantees lists them

FAILED: durability violated
";
        assert_eq!(render(&case, &report, Detail::Summary), expected);

        let second_leader = |nodes: [u64; 2], lying_disks: bool| {
            let leads = |node| {
                event(
                    700,
                    Origin::Node(node),
                    EventKind::Role {
                        role: Role::Leads,
                        term: 1,
                    },
                )
            };
            let mut report = report.clone();
            report.timeline.events = nodes.map(leads).into();
            timeline_lines(
                &RunSpec {
                    lying_disks,
                    ..RunSpec::default()
                },
                &report,
            )
            .remove(1)
            .what
        };
        assert!(second_leader([1, 2], false).says_last(phrase!("the higher node id wins")));
        assert!(second_leader([2, 1], false).says_last(phrase!("n2 has already led")));
        assert!(second_leader([1, 2], true).says_last(phrase!("n1 has already led")));
    }
}
