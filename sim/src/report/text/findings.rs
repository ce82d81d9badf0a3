//! Renders an [`Assessment`] as text: the nodes' agreement, availability, violations, expectations,
//! guarantees, and last the verdict.

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::wording::{self, counted, short};
use ledger::state::rules_version::NEWEST;

use super::trade_findings;
use crate::faults::moments::Moments;
use crate::faults::timeline::EventKind;
use crate::report::agreement::{Agreement, AroundFault, Blocks, Newest};
use crate::report::assessment::{Assessment, Missed};
use crate::report::related::{self, Line};
use crate::report::verdict::Verdict;
use crate::support::trace::Origin;

/// Follows the number of deliveries that were compared.
pub(crate) const DELIVERIES_COMPARED: &str =
    "deliver(ies) compared with the oracle, an independent implementation of the rules";

/// How the guarantees are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// One line counts them, and the many faults of a random run are not listed either.
    Brief,
    /// One line counts them.
    Summary,
    /// Each has a line with its evidence.
    Full,
}

/// Renders all sections and the verdict, without a final newline.
pub(crate) fn render(assessment: &Assessment, detail: Detail) -> String {
    format!("{}{}", sections(assessment, detail), assessment.summary())
}

/// Renders the sections that have content, each followed by an empty line.
pub(crate) fn sections(assessment: &Assessment, detail: Detail) -> String {
    let left_out = assessment.guarantees.evidence.left_out();
    let expectations = &assessment.expectations;
    let lists_faults = detail != Detail::Brief;
    let tables = assessment.agreement.iter().filter(|_| lists_faults);
    let mut agreement = agreement_summary(assessment);
    agreement.extend(tables.flat_map(|agreement| agreement_tables(assessment, agreement)));
    let sections = [
        (
            SETTINGS,
            if lists_faults {
                drawn_settings(assessment)
            } else {
                Vec::new()
            },
        ),
        (
            "Nodes left out",
            left_out.map(|(node, why)| format!("n{node}: {why}")).collect(),
        ),
        (TRADES, trades(assessment)),
        (trade_findings::STATEMENTS, trade_findings::statements(assessment)),
        (
            trade_findings::CORRECTIONS,
            trade_findings::corrections(assessment),
        ),
        (
            ALARMS,
            if lists_faults {
                alarms(assessment)
            } else {
                Vec::new()
            },
        ),
        ("Agreement", agreement),
        (AVAILABILITY, assessment.availability.lines(&assessment.moments)),
        (LATENCY, latency(assessment)),
        (
            "Faults that never struck",
            assessment
                .missed
                .iter()
                .filter(|_| lists_faults)
                .map(|fault| missed(fault, &assessment.moments))
                .collect(),
        ),
        ("Violations", violations(assessment)),
        (
            "Expectations",
            expectations
                .iter()
                .map(|(what, verdict)| line(what, verdict))
                .collect(),
        ),
        (
            "Guarantees",
            match detail {
                Detail::Brief | Detail::Summary => vec![guarantee_totals(assessment)],
                Detail::Full => guarantees(assessment),
            },
        ),
    ];
    let mut out = rules(assessment);
    let programs = assessment.programs.iter();
    out.extend(programs.map(|program| format!("{program}\n\n")));
    for (title, lines) in sections.into_iter().filter(|(_, lines)| !lines.is_empty()) {
        out += &format!("{title}\n");
        out.extend(lines.iter().map(|line| format!("  {}\n", line.trim_end())));
        out.push('\n');
    }
    out
}

/// Names the rules in force at the end, unless they are the current ones.
fn rules(assessment: &Assessment) -> String {
    match assessment.report.counts.get("rules") {
        Some(rules) if (1..u64::from(NEWEST)).contains(rules) => {
            format!("The cluster used older settlement rules (version {rules}).\n\n")
        }
        _ => String::new(),
    }
}

fn line(what: &str, verdict: &Verdict) -> String {
    format!("{} {what}: {}", verdict.mark(), shortened(&verdict.detail(), 500))
}

/// Counts the guarantees by verdict.
fn guarantee_totals(assessment: &Assessment) -> String {
    let mut counts = BTreeMap::<&str, u64>::new();
    for (_, verdict) in assessment.guarantee_verdicts() {
        *counts.entry(verdict.status()).or_default() += 1;
    }
    let counts = Vec::from_iter(counts.iter().map(|(status, count)| format!("{count} {status}")));
    format!("{} in this run; --guarantees lists them", counts.join(", "))
}

/// One line per checked guarantee, and one per reason why others were not checked.
fn guarantees(assessment: &Assessment) -> Vec<String> {
    let mut lines = Vec::new();
    let mut unchecked = BTreeMap::<String, Vec<&str>>::new();
    for (checker, verdict) in assessment.guarantee_verdicts() {
        let name = checker.name();
        match verdict {
            Verdict::NotChecked(why) => unchecked.entry(why).or_default().push(name),
            verdict => lines.push(line(name, &verdict)),
        }
    }
    let unchecked = unchecked.iter();
    lines.extend(unchecked.map(|(why, names)| format!("? not checked, because {why}: {}", names.join(", "))));
    lines
}

/// Describes a fault that never took effect.
pub(crate) fn missed(missed: &Missed, moments: &Moments) -> String {
    let target = match &missed.nodes[..] {
        [] => String::new(),
        nodes => format!(" of {}", wording::nodes(nodes)),
    };
    format!(
        "{}{target} at {}: {}",
        missed.fault,
        moments.at(missed.at_ms),
        missed.why
    )
}

/// Each violation, followed by the events that concern it unless the previous violation had the same.
fn violations(assessment: &Assessment) -> Vec<String> {
    let mut lines = Vec::new();
    let mut previous = Vec::new();
    for violation in &assessment.report.violations {
        let at = assessment.moments.at(violation.at_ms);
        lines.push(format!("{} at {at}: {}", violation.checker, violation.what));
        let events = related::events(&assessment.report.timeline, violation);
        if events != previous {
            lines.extend(events.iter().map(|line| event(line, &assessment.moments)));
        }
        previous = events;
    }
    lines
}

/// Formats an event in columns.
pub(crate) fn event(line: &Line, moments: &Moments) -> String {
    format!(
        "{:>11} {:<7} {}",
        moments.at(line.at_ms),
        line.who,
        shortened(&line.what, 200)
    )
}

/// The heading of the availability.
pub(crate) const AVAILABILITY: &str = "Availability";
/// The heading of [`trades`].
pub(crate) const TRADES: &str = "PPAs";

/// The heading of [`alarms`].
pub(crate) const ALARMS: &str = "Alarms";

/// Each node's first alarm.
pub(crate) fn alarms(assessment: &Assessment) -> Vec<String> {
    let mut lines = BTreeMap::new();
    for event in &assessment.report.timeline.events {
        if let (EventKind::Alarm(why), Origin::Node(node)) = (&event.what, event.who) {
            let at = assessment.moments.at(event.at_ms);
            let line = || format!("n{node} raised an alarm at {at}: {}", shortened(why, 400));
            lines.entry(node).or_insert_with(line);
        }
    }
    lines.into_values().collect()
}

/// The heading of [`latency`].
pub(crate) const LATENCY: &str = "Latency";

pub(crate) fn latency(assessment: &Assessment) -> Vec<String> {
    let latency = assessment.latency.iter();
    latency
        .flat_map(|latency| latency.lines(&assessment.moments))
        .collect()
}

/// The heading of [`drawn_settings`].
pub(crate) const SETTINGS: &str = "Settings that the seed chose";

/// The settings that differ from a real node's.
pub(crate) fn drawn_settings(assessment: &Assessment) -> Vec<String> {
    Vec::from_iter(assessment.drawn_settings.iter().map(ToString::to_string))
}

/// What each PPA delivered, if they are the scenario's own or there are only a few.
pub(crate) fn trades(assessment: &Assessment) -> Vec<String> {
    if let Some(trade) = assessment.trade {
        return trade_findings::deliveries(trade);
    }
    let ppas = assessment.agreement.iter().flat_map(|agreement| &agreement.ppas);
    Vec::from_iter(ppas.map(|ppa| {
        let id = &ppa.id;
        let seller = &ppa.seller;
        let buyer = &ppa.buyer;
        format!("{id}: {seller} delivered {} Wh to {buyer}", ppa.delivered_wh).replace(char::is_control, " ")
    }))
}

fn agreement_tables(assessment: &Assessment, agreement: &Agreement) -> Vec<String> {
    let moments = &assessment.moments;
    let mut lines = alarmed_nodes(assessment, agreement);
    for fault in &agreement.faults {
        lines.push(fault_heading(fault, moments));
        lines.extend(aligned(&fault_table(fault, moments)));
        lines.extend(
            uncertified(fault, moments)
                .into_iter()
                .map(|line| format!("  {line}")),
        );
    }
    lines.push("at the end:".to_owned());
    lines.extend(aligned(&rows(&[&agreement.at_end])));
    lines
}

/// What was compared, and whether the nodes agree.
pub(crate) fn agreement_summary(assessment: &Assessment) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(agreement) = &assessment.agreement {
        let made = counted(agreement.seals_made, "seal(s)");
        let compared = agreement.seals_compared;
        lines.push(format!("{made} made, {compared} of them compared between nodes"));
        if agreement.deliveries_compared > 0 {
            lines.push(counted(agreement.deliveries_compared, DELIVERIES_COMPARED));
        }
    }
    let evidence = &assessment.guarantees.evidence;
    let which = match &evidence.left_out_of(Checker::Agreement)[..] {
        [] => "the nodes".to_owned(),
        left_out => format!("apart from {}, the nodes", wording::nodes(left_out)),
    };
    if assessment.report.has_ledger() {
        lines.push(match assessment.guarantees.verdict(Checker::Agreement) {
            Verdict::Met(_) => {
                format!("{which} agree: each computed the seals itself, and got the same results")
            }
            Verdict::Violated(..) => format!("{which} DISAGREE"),
            unchecked if evidence.seals_compared > 0 => format!("agreement {}", unchecked.detail()),
            _ => "agreement not checked: no seal was compared between nodes".to_owned(),
        });
    }
    lines
}

/// Says what each alarm in the tables means for its node.
pub(crate) fn alarmed_nodes(assessment: &Assessment, agreement: &Agreement) -> Vec<String> {
    let alarmed = agreement.at_end.iter().filter(|(_, newest)| newest.alarm);
    let lines = alarmed.map(|(node, _)| format!("ALARM on n{node}: {}", assessment.meaning_of_alarm(*node)));
    lines.collect()
}

/// A fault, its duration, and how many seals were made during it.
pub(crate) fn fault_heading(fault: &AroundFault, moments: &Moments) -> String {
    let from = moments.at(fault.from_ms);
    let until = moments.at(fault.until_ms);
    let made = counted(fault.seals_made, "seal(s)");
    format!(
        "from {from} to {until}, {}; {made} made in that time",
        fault.description
    )
}

/// The lines of a sentence about the seals that had no certificate when a fault ended. It has none if there
/// were no such seals.
pub(crate) fn uncertified(fault: &AroundFault, moments: &Moments) -> Vec<String> {
    let Some(waiting) = &fault.uncertified else {
        return Vec::new();
    };
    let seals = match waiting.seals {
        1.. if waiting.seals < fault.seals_made => format!("{} of these seals", waiting.seals),
        1 => "this seal".to_owned(),
        all => format!("all {all} seals"),
    };
    let certified = waiting
        .certified_ms
        .map_or("for the rest of the run".to_owned(), |at_ms| {
            format!("until the fault had ended (certified at {})", moments.at(at_ms))
        });
    match &waiting.why {
        Some(why) => vec![
            format!("{seals} stayed uncertified {certified}, because"),
            why.clone(),
        ],
        None => vec![format!("{seals} stayed uncertified {certified}")],
    }
}

/// The headings and rows of the nodes' newest blocks around a fault.
pub(crate) fn fault_table(fault: &AroundFault, moments: &Moments) -> Vec<Vec<String>> {
    let after = format!("after, at {}", moments.at(fault.after_ms));
    let headings = ["nodes", "before", "during", &after].map(str::to_owned);
    let mut table = vec![headings.into()];
    table.extend(rows(&[&fault.before, &fault.during, &fault.after]));
    table
}

/// A row of nodes and their newest block at each moment. Nodes that are alike at all moments share a row.
pub(crate) fn rows(moments: &[&Blocks]) -> Vec<Vec<String>> {
    let mut rows: Vec<Vec<String>> = Vec::new();
    // The last moment has every node that has started.
    for node in moments.last().into_iter().flat_map(|blocks| blocks.keys()) {
        let cells: Vec<String> = moments.iter().map(|blocks| cell(blocks.get(node))).collect();
        match rows.iter_mut().find(|row| row[1..] == cells) {
            Some(row) => row[0] += &format!(" n{node}"),
            None => rows.push([vec![format!("n{node}")], cells].concat()),
        }
    }
    rows
}

fn cell(newest: Option<&Newest>) -> String {
    let Some(newest) = newest else {
        return "not started".to_owned();
    };

    let mut text = newest
        .block
        .map_or("no block".to_owned(), |index| format!("block {index}"));
    if let Some(digest) = &newest.digest {
        text += &format!(" ({})", short(digest));
    }
    if let Some(wh) = newest.delivered_wh {
        text += &format!(", {wh} Wh");
    }
    if newest.alarm {
        text += ", ALARM, not signing";
    }
    if !newest.running {
        text += ", down";
    }
    text
}

/// Indents the rows of a table and aligns its columns.
fn aligned(table: &[Vec<String>]) -> Vec<String> {
    let width = |column: usize| table.iter().map(|row| row[column].len()).max().unwrap_or(0);
    let padded = |(column, cell): (usize, &String)| format!("  {cell:<0$} ", width(column));
    let lines = table
        .iter()
        .map(|row| row.iter().enumerate().map(padded).collect());
    lines.collect()
}

/// Returns the first line of `text`, truncated to `max_chars` characters.
pub(crate) fn shortened(text: &str, max_chars: usize) -> String {
    let line = text.lines().next().unwrap_or("");
    match line.char_indices().nth(max_chars) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}
