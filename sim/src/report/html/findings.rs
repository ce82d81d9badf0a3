//! Renders the sections of an [`Assessment`] as HTML.

use super::{escaped, folded};
use crate::report::assessment::Assessment;
use crate::report::related;
use crate::report::text::{findings, trade_findings};
use crate::report::verdict::Verdict;

/// The violations, each with the events that concern it, and the faults that never took effect.
pub(super) fn problems(assessment: &Assessment) -> String {
    let report = assessment.report;
    let violations = report.violations.iter().map(|violation| {
        let events = related::events(&report.timeline, violation);
        let events: Vec<String> = events
            .iter()
            .map(|line| findings::event(line, &assessment.moments))
            .collect();
        let events = if events.is_empty() {
            String::new()
        } else {
            format!("<pre>{}</pre>", escaped(&events.join("\n")))
        };
        let checker = escaped(violation.checker.name());
        let at = assessment.moments.at(violation.at_ms);
        format!(
            "<li><b>{checker}</b> at {at}: {}{events}</li>",
            escaped(&violation.what)
        )
    });
    let missed = assessment
        .missed
        .iter()
        .map(|missed| item(&findings::missed(missed, &assessment.moments)));
    section("Violations", "broken", violations) + &section("Faults that never struck", "", missed)
}

/// The PPAs, whether the nodes agree, and their newest blocks around each fault and at the end.
pub(super) fn agreement(assessment: &Assessment) -> String {
    let items = |lines: Vec<String>| lines.into_iter().map(|line| item(&line));
    let mut out = section(findings::TRADES, "", items(findings::trades(assessment)));
    out += &section(
        trade_findings::STATEMENTS,
        "",
        items(trade_findings::statements(assessment)),
    );
    out += &section(
        trade_findings::CORRECTIONS,
        "",
        items(trade_findings::corrections(assessment)),
    );
    out += &section(findings::ALARMS, "", items(findings::alarms(assessment)));
    let mut summary = findings::agreement_summary(assessment);
    let tables = assessment.agreement.iter();
    summary.extend(tables.flat_map(|agreement| findings::alarmed_nodes(assessment, agreement)));
    out += &section("Agreement", "", items(summary));
    let Some(agreement) = &assessment.agreement else {
        return out;
    };
    for fault in &agreement.faults {
        out += &table(
            &findings::fault_heading(fault, &assessment.moments),
            &findings::fault_table(fault, &assessment.moments),
        );
        let waiting = findings::uncertified(fault, &assessment.moments);
        if !waiting.is_empty() {
            out += &format!("<p class=\"waiting\">{}</p>\n", escaped(&waiting.join(" ")));
        }
    }
    let mut at_end = vec![vec!["nodes".to_owned(), "at the end".to_owned()]];
    at_end.extend(findings::rows(&[&agreement.at_end]));
    out + &table("After the run", &at_end)
}

/// What the faults cost the clients.
pub(super) fn availability(assessment: &Assessment) -> String {
    let lines = assessment.availability.lines(&assessment.moments);
    let latency = findings::latency(assessment);

    section(findings::AVAILABILITY, "", lines.iter().map(|line| item(line)))
        + &section(findings::LATENCY, "", latency.iter().map(|line| item(line)))
}

/// The expectations and guarantees with their evidence, and the nodes that were left out.
pub(super) fn verdicts(assessment: &Assessment) -> String {
    let expectations = assessment.expectations.iter();
    let expectations = expectations.map(|(what, verdict)| verdict_item(what, verdict));
    let guarantees = assessment.guarantee_verdicts().into_iter();
    let guarantees = guarantees.map(|(checker, verdict)| verdict_item(checker.name(), &verdict));
    let left_out = assessment.guarantees.evidence.left_out();
    let left_out = left_out.map(|(node, why)| item(&format!("n{node}: {why}")));
    let guarantees = format!(
        "<ul class=\"expected\">\n{}\n</ul>",
        Vec::from_iter(guarantees).join("\n")
    );
    let settings = findings::drawn_settings(assessment);

    section("Expectations", "expected", expectations)
        + &section("Nodes left out", "", left_out)
        + &section(findings::SETTINGS, "", settings.iter().map(|line| item(line)))
        + &folded("Guarantees", !assessment.ok, &guarantees)
}

fn verdict_item(what: &str, verdict: &Verdict) -> String {
    let class = match verdict {
        Verdict::Met(_) => "good",
        Verdict::Violated(..) => "bad",
        Verdict::NotChecked(_) | Verdict::OnlySimulated => "unchecked",
    };
    let what = escaped(what);
    let detail = escaped(&verdict.detail());
    format!("<li class=\"{class}\"><b>{what}</b>: {detail}</li>")
}

fn item(text: &str) -> String {
    format!("<li>{}</li>", escaped(text))
}

/// A heading and a list, or nothing if there are no items.
fn section(title: &str, class: &str, items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.collect();
    if items.is_empty() {
        String::new()
    } else {
        format!(
            "<h2>{title}</h2>\n<ul class=\"{class}\">\n{}\n</ul>\n",
            items.join("\n")
        )
    }
}

/// A table whose first row has the headings.
fn table(caption: &str, rows: &[Vec<String>]) -> String {
    let mut out = format!(
        "<p>{}</p>\n<div class=\"wide\"><table class=\"blocks\">\n",
        escaped(caption)
    );
    for (n, row) in rows.iter().enumerate() {
        let tag = if n == 0 { "th" } else { "td" };
        let cells: String = row
            .iter()
            .map(|cell| format!("<{tag}>{}</{tag}>", escaped(cell)))
            .collect();
        out += &format!("<tr>{cells}</tr>\n");
    }
    out + "</table></div>\n"
}
