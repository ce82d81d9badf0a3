//! Renders a run as text: the timeline, a summary per node, and the violations.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use server::byzantine::{ByzantineConfig, Misbehaviour};

use crate::case::Case;
use crate::case::report::Report;
use crate::faults::Fault;
use crate::faults::timeline::{AttemptResult, Event, EventKind, NodePhase, Role};
use crate::support::trace::Origin;

/// The number of requests before the first violation that are listed individually. The others are only counted.
const LISTED_REQUESTS: usize = 12;
/// The number of trace lines that are shown.
const TRACE_LINES: usize = 25;

/// Renders the report.
pub fn render(case: &Case, report: &Report) -> String {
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
    let violation_ms = report.violations.first().map(|violation| violation.at_ms);
    for (at_ms, who, what) in timeline_lines(report, violation_ms) {
        line(format!("{} {who:<7} {what}", format_time(at_ms)));
    }

    line("\nNodes".into());
    for node in report.timeline.nodes(case.nodes) {
        line(format!("  n{node}  {}", node_summary(report, node)));
    }
    line(format!("  clients  {}", request_summary(&report.timeline.events)));

    let unmet = case.unmet(report);
    if !unmet.is_empty() {
        line("\nUnmet expectations".into());
        unmet.iter().for_each(|what| line(format!("  ✗ {what}")));
    }
    if report.violations.is_empty() {
        line("\nAll checks passed.".into());
    } else {
        line("\nViolations".into());
        for violation in &report.violations {
            line(format!(
                "{} {}: {}",
                format_time(violation.at_ms),
                violation.checker,
                violation.what
            ));
        }
        line("\nEnd of the trace".into());
        for event in report.recent.iter().rev().take(TRACE_LINES).rev() {
            line(format!("  {}", shortened(event, 200)));
        }
    }
    out
}

fn describe_setup(case: &Case) -> String {
    let plural = |n: u64, noun: &str| format!("{n} {noun}{}", if n == 1 { "" } else { "s" });
    let mut text = format!(
        "{}, {}",
        plural(case.nodes, "node"),
        plural(case.clients, "client")
    );
    let _ = write!(
        text,
        "; faults end after {}",
        format_time(case.duration_ms).trim()
    );
    if case.rough {
        text.push_str("; link quality and clock skew chosen by the seed");
    }
    if case.lying_disks {
        text.push_str("; every disk acknowledges syncs without performing them");
    }
    for (node, ByzantineConfig { from, what }) in &case.corrupt {
        let (part, does) = match what {
            Misbehaviour::Books => ("the ledger of ", "books incorrectly"),
            Misbehaviour::Seals => ("the ledger of ", "seals incorrectly"),
            Misbehaviour::Signs => ("", "signs forged headers"),
            Misbehaviour::Withholds => ("", "withholds its signatures"),
        };
        let _ = write!(text, "; {part}n{node} {does} from entry {from} on");
    }
    if !case.mute.is_empty() {
        let _ = write!(text, "; {} skipped", plural(case.mute.len() as u64, "operation"));
    }
    text
}

/// Returns the lines of the timeline in chronological order, each as its time, origin and description.
fn timeline_lines(report: &Report, violation_ms: Option<u64>) -> Vec<(u64, String, String)> {
    let events = &report.timeline.events;
    let is_request_before_violation = |event: &&Event| {
        matches!(event.what, EventKind::Attempt(_)) && violation_ms.is_some_and(|ms| event.at_ms <= ms)
    };
    let unlisted = events
        .iter()
        .filter(is_request_before_violation)
        .count()
        .saturating_sub(LISTED_REQUESTS);
    let quiet_ms = events
        .iter()
        .find(|event| event.what == EventKind::Quiet)
        .map(|event| event.at_ms);
    let mut requests = 0;
    let mut terms: BTreeMap<u64, u64> = BTreeMap::new();
    let mut lines = Vec::new();
    for event in events {
        let mut add_line = |what: String| lines.push((event.at_ms, origin_name(event.who), what));
        match &event.what {
            // The steps that heal all faults at the end share the single line for `Quiet`.
            EventKind::Fault(_) if quiet_ms == Some(event.at_ms) => {}
            EventKind::Fault(fault) => add_line(fault.to_string()),
            EventKind::Aimed(node) | EventKind::Removes(node) => add_line(format!("the leader is n{node}")),
            EventKind::Quiet => {
                add_line("planned faults end; the final checks may still stop nodes or cut power".into());
            }
            EventKind::Up if event.at_ms > 0 => add_line("starts".into()),
            EventKind::Stopped(why) if matches!(event.who, Origin::Node(_)) => {
                add_line(format!("exits: {}", shortened(why, 160)))
            }
            EventKind::Role {
                role: Role::Leads,
                term,
            } => {
                // Each leader of a term is listed once. In openraft a vote is for a term and a node, and the higher node id wins.
                let Origin::Node(node) = event.who else { continue };
                match terms.insert(*term, node) {
                    Some(before) if before == node => {}
                    Some(before) => add_line(format!(
                        "leads in term {term} in place of n{before}: within a term, the vote for the \
                         higher node id wins"
                    )),
                    None => add_line(format!("leads in term {term}")),
                }
            }
            EventKind::Sync { failed: true, .. } => add_line("a sync fails".into()),
            EventKind::Alarm(why) => add_line(format!("raises an alarm: {}", shortened(why, 160))),
            EventKind::Attempt(attempt) if violation_ms.is_some_and(|ms| event.at_ms <= ms) => {
                requests += 1;
                if requests > unlisted {
                    let outcome = match &attempt.heard {
                        AttemptResult::Done => "done".into(),
                        AttemptResult::Refused(status, code) => format!("refused, {status} {code}"),
                        AttemptResult::Unsure(status) => format!("outcome unknown, {status}"),
                        AttemptResult::NoResponse => "nothing".into(),
                    };
                    add_line(format!(
                        "{} to n{} {}: {outcome}",
                        attempt.key, attempt.node, attempt.action
                    ));
                }
            }
            _ => {}
        }
    }
    let violations = report.violations.iter().map(|violation| {
        (
            violation.at_ms,
            "!".to_owned(),
            format!(
                "{} violated: {}",
                violation.checker,
                shortened(&violation.what, 160)
            ),
        )
    });
    lines.extend(violations);
    lines.sort_by_key(|(at_ms, ..)| *at_ms);
    lines
}

/// Summarizes in one line what happened to a node.
fn node_summary(report: &Report, node: u64) -> String {
    let (mut starts, mut kills, mut stops, mut paused_ms) = (0_u64, 0_u64, 0_u64, 0);
    let (mut failed, mut slow, mut certified) = (0_u64, 0_u64, None);
    for event in report.timeline.of(node) {
        match &event.what {
            EventKind::Up => starts += 1,
            EventKind::Down => kills += 1,
            EventKind::Stopped(_) => stops += 1,
            EventKind::Paused(until) => paused_ms += until - event.at_ms,
            EventKind::Sync { failed: true, .. } => failed += 1,
            EventKind::Sync { .. } => slow += 1,
            EventKind::Certified(index, head) => certified = Some((*index, *head)),
            _ => {}
        }
    }
    let end_ms = report.timeline.events.last().map_or(0, |event| event.at_ms);
    let (mut led_ms, mut down_ms) = (0, 0);
    for (lasts, phase) in report.timeline.life(node, end_ms) {
        match phase {
            NodePhase::Is(Role::Leads, _) => led_ms += lasts.end - lasts.start,
            NodePhase::Off(_) if lasts.start > 0 => down_ms += lasts.end - lasts.start,
            _ => {}
        }
    }
    let mut parts = vec![format!("led {}", format_time(led_ms).trim())];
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
    add(down_ms, format!("down for {}", format_time(down_ms).trim()));
    add(paused_ms, format!("paused for {}", format_time(paused_ms).trim()));
    add(failed, format!("{failed} failed syncs"));
    add(slow, format!("{slow} slow syncs"));
    if let Some((index, head)) = certified {
        parts.push(match index == head {
            true => format!("certified up to its newest block, {head}"),
            false => format!("certified to block {index} of {head}"),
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

fn origin_name(who: Origin) -> String {
    match who {
        Origin::World => String::new(),
        Origin::Node(id) => format!("n{id}"),
        Origin::Clients => "client".into(),
    }
}

/// Formats a time as right-aligned seconds with three decimals.
fn format_time(ms: u64) -> String {
    format!("{:>5}.{:03} s", ms / 1_000, ms % 1_000)
}

/// Returns the first line of `text`, truncated to `max_chars` characters.
pub(crate) fn shortened(text: &str, max_chars: usize) -> String {
    let line = text.lines().next().unwrap_or("");
    match line.char_indices().nth(max_chars) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}

/// Returns a short label for a fault in the HTML timeline.
pub(crate) fn label(fault: &Fault) -> String {
    let separator = match fault {
        Fault::OneWay(..) | Fault::Link(..) => "→",
        Fault::Cut(..) => "–",
        _ => " ",
    };
    let nodes: Vec<String> = fault.nodes().iter().map(|node| format!("n{node}")).collect();
    let label = format!("{} {}", fault.name().replace('-', " "), nodes.join(separator));
    label.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::faults::timeline::{Attempt, Timeline};
    use checkers::Violation;

    fn event(at_ms: u64, who: Origin, what: EventKind) -> Event {
        Event { at_ms, who, what }
    }

    #[test]
    fn a_report_shows_the_timeline_the_nodes_and_the_violations() {
        let n1 = Origin::Node(1);
        let attempt = |key: &str, heard| {
            EventKind::Attempt(Attempt {
                key: key.into(),
                node: 1,
                action: "balancing.seal".into(),
                asked_ms: 4_000,
                heard,
            })
        };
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
            event(5_000, Origin::World, EventKind::Fault(Fault::crash(1, None))),
            event(5_000, n1, EventKind::Down),
            event(7_500, n1, EventKind::Up),
            event(9_000, Origin::Clients, attempt("c1-8", AttemptResult::NoResponse)),
        ];
        let report = Report {
            seed: 9,
            ok: false,
            trace: String::new(),
            events: 0,
            virtual_s: 9.0,
            wall_s: 0.1,
            violations: vec![Violation {
                at_ms: 8_000,
                checker: "durability",
                what: "c1-7 is gone".into(),
            }],
            counts: BTreeMap::new(),
            story: Vec::new(),
            reached: BTreeMap::new(),
            faults: BTreeMap::new(),
            bugs: BTreeMap::new(),
            timeline: Timeline {
                events,
                begun: Vec::new(),
            },
            recent: vec!["   8.000 n1 the last".into()],
        };
        let case = Case {
            title: "an example".into(),
            seed: 9,
            nodes: 1,
            clients: 1,
            ..Case::default()
        };
        let expected = "\
an example (seed 9)
1 node, 1 client; faults end after 30.000 s

Timeline
    0.700 s n1      leads in term 1
    4.100 s client  c1-7 to n1 balancing.seal: done
    5.000 s         n1 is killed; the page cache survives
    7.500 s n1      starts
    8.000 s !       durability violated: c1-7 is gone

Nodes
  n1  led 4.300 s, killed 1 ×, restarted 1 ×, down for 2.500 s
  clients  2 requests: 1 done, 1 unanswered

Violations
    8.000 s durability: c1-7 is gone

End of the trace
     8.000 n1 the last
";
        assert_eq!(render(&case, &report), expected);
    }
}
