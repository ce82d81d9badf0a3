//! Renders a run as a self-contained HTML file: verdict, [`failures`], a picture of the agreement, violations,
//! the nodes' logs, a timeline and the evidence.
//!
//! The timeline ([`svg`]) has one lane per node and a tooltip on each mark. The file uses no external
//! resources, and only the view of the [`logs`] has a script.

mod failures;
mod findings;
mod late_values;
pub(crate) mod logs;
mod named_faults;
mod overview;
mod svg;

use std::io;
use std::path::Path;

use checkers::Checker;
use checkers::wording;

use self::failures::When;
use crate::outcome::Report;
use crate::report::assessment::Assessment;
use crate::report::text;
use crate::report::text::findings::{self as text_findings, Detail};
use crate::scenario::RunSpec;
use crate::support::output;

/// The style sheet. Its colours are distinguishable with colour blindness.
const STYLE: &str = include_str!("style.css");

/// What a scenario with a community adds to the page.
pub(crate) struct Additions {
    /// HTML above the timeline.
    pub(crate) lead: String,
    /// The labels of the time axis, with their virtual milliseconds.
    pub(crate) axis: Vec<(u64, String)>,
    /// HTML below the timeline.
    pub(crate) section: String,
}

/// Writes the HTML report of a run to a file.
pub(crate) fn write(path: &Path, case: &RunSpec, run: &Report) -> io::Result<()> {
    let page = page(case, run, &case.to_toml_for(path), None);
    output::write(path, page)
}

/// Returns the HTML report of a run. `source` is the text of a scenario file that repeats the run, and a
/// scenario with a community has `additions`.
pub(crate) fn page(case: &RunSpec, report: &Report, source: &str, additions: Option<&Additions>) -> String {
    let mut out = String::new();
    let assessment = Assessment::new(case, report);
    let named_faults = named_faults::all(case, report);
    let failures = failures::find(case, &assessment, &named_faults);

    let mut add = |text: &str| push_line(&mut out, text);
    add("<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">");
    add("<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">");
    add(&format!(
        "<title>{} · seed {}</title>\n<style>\n{STYLE}</style>\n</head>\n<body>",
        escaped(&case.title),
        case.seed
    ));
    add(&format!("<h1>{}</h1>", escaped(&case.title)));
    add(&headline(&assessment));
    add(&failures::render(&failures, case, &assessment));
    if !case.about.is_empty() {
        add(&format!("<p class=\"about\">{}</p>", escaped(&case.about)));
    }
    let axis = additions.map(|additions| &additions.axis[..]);
    add(&overview::draw(case, &assessment, &named_faults, &failures, axis));
    add(&format!("<p class=\"about\">{}</p>", describe_run(case, report)));

    // A community has other clients and timeouts than those that the notes describe.
    if let Some(additions) = additions {
        add(&additions.lead);
    } else {
        for note in case.notes(report) {
            add(&format!("<p>{}</p>", escaped(&note)));
        }
    }

    add(&findings::problems(&assessment));

    // The view of the logs comes here. It is drawn last, because it takes the room that the rest leaves.
    let logs_at = out.len();
    let mut add = |text: &str| push_line(&mut out, text);
    let faults = assessment
        .agreement
        .as_ref()
        .map_or(&[][..], |agreement| &agreement.faults);
    let timeline = svg::draw(case, report, faults, axis) + LEGEND;
    add(&folded("Timeline", !assessment.ok, &timeline));
    additions.iter().for_each(|additions| add(&additions.section));
    // Without the view of the logs, the end of the run is best seen in the final results.
    let at_end = failures
        .iter()
        .find(|failure| matches!(failure.when, When::End(_)));
    if let Some(failure) = at_end
        && report.action_logs.is_none()
    {
        add(&format!("<span id=\"{}\"></span>", failure.anchor()));
    }
    add(&findings::agreement(&assessment));
    add(&findings::availability(&assessment));
    add(&findings::verdicts(&assessment));
    for program in &report.programs {
        add(&format!("<pre>{}</pre>", escaped(&program.to_string())));
    }
    add(&injected_faults(case, &assessment));
    add("<h2>Details</h2>");
    add(&format!(
        "<details><summary>as text</summary><pre>{}</pre></details>",
        escaped(&format!(
            "{}\n{}",
            text::course(case, report, report.action_logs.as_ref()),
            text_findings::render(&assessment, Detail::Full)
        ))
    ));
    add("<details><summary>as a scenario file, to run it again</summary>");
    add(&format!(
        "<pre>{}</pre></details>\n</body>\n</html>",
        escaped(source)
    ));

    if let Some(recording) = &report.action_logs {
        out.insert_str(
            logs_at,
            &logs::draw(case, report, recording, &failures, out.len()),
        );
    }
    out
}

fn push_line(page: &mut String, text: &str) {
    page.push_str(text);
    page.push('\n');
}

/// The verdict, and whether the nodes agree.
fn headline(assessment: &Assessment) -> String {
    let evidence = &assessment.guarantees.evidence;
    let seals = wording::counted(evidence.seals_compared, "seal(s)");
    let left_out = evidence.left_out_of(Checker::Agreement);
    let agreement = match (assessment.nodes_agree(), &left_out[..]) {
        (Some(true), []) => format!("The nodes agree on {seals}."),
        (Some(true), left_out) => format!(
            "Apart from {}, the nodes agree on {seals}.",
            wording::nodes(left_out)
        ),
        (Some(false), _) => "The nodes disagree.".to_owned(),
        (None, _) => String::new(),
    };

    let class = if assessment.ok { "good" } else { "bad" };
    format!(
        "<p><b class=\"{class}\">{}.</b> {agreement}</p>",
        escaped(&assessment.summary())
    )
}

/// The steps of the plan and of the final checks, each with its time.
fn injected_faults(case: &RunSpec, assessment: &Assessment) -> String {
    let report = assessment.report;
    let quiet_ms = report.timeline.quiet_ms().unwrap_or(u64::MAX);
    let first_final = report.story.partition_point(|(at_ms, _)| *at_ms < quiet_ms);
    let (planned, of_final_checks) = report.story.split_at(first_final);

    let mut faults = planned.to_vec();
    for fault in named_faults::outside_plan(case, report) {
        faults.push((fault.lasts.start, fault.description));
    }
    faults.sort_by_key(|(at_ms, _)| *at_ms);

    let table = |title: &str, steps: &[(u64, String)]| {
        let rows = steps.iter().map(|(at_ms, what)| {
            let at = assessment.moments.at(*at_ms);
            format!("<tr><td>{at}</td><td>{}</td></tr>\n", escaped(what))
        });
        format!("<h2>{title}</h2>\n<table>\n{}</table>\n", String::from_iter(rows))
    };
    let mut html = table("Injected faults", &faults);
    if !of_final_checks.is_empty() {
        html += &table("Steps of the final checks", of_final_checks);
    }
    html
}

fn describe_run(case: &RunSpec, report: &Report) -> String {
    let setup = format!(
        "seed {} · {} nodes · {} clients",
        case.seed,
        case.nodes,
        case.all_clients()
    );
    if report.is_real() {
        return format!("{setup} · {:.1} seconds on real processes", report.wall_s);
    }
    let trace = report.trace.get(..16).unwrap_or(&report.trace);
    format!(
        "{setup} · {:.1} virtual seconds · {} events · trace <code>{trace}</code>",
        report.virtual_s, report.events
    )
}

/// A section that the reader can open and close.
fn folded(title: &str, is_open: bool, html: &str) -> String {
    let open = if is_open { " open" } else { "" };
    format!("<details{open}><summary><h2>{title}</h2></summary>\n{html}\n</details>\n")
}

/// The meaning of the colours.
const LEGEND: &str = "<p class=\"legend\">\
<span><i style=\"background:#0072b2\"></i>leader</span>\
<span><i style=\"background:#bcd9ee\"></i>follower</span>\
<span><i style=\"background:#f6d58a\"></i>no known leader</span>\
<span><i class=\"down\"></i>down</span>\
<span><i class=\"paused\"></i>paused</span>\
<span><i style=\"background:#d9c2ec\"></i>partition</span>\
<span><i class=\"cut-off\"></i>cut off from the majority</span>\
<span><i style=\"background:#aab1bb;height:1px;vertical-align:4px\"></i>a client waits</span>\
<span><i style=\"background:#009e73\"></i>write acknowledged</span>\
<span><i style=\"background:#1b1f24\"></i>read answered</span>\
<span><i style=\"background:#8a8f98\"></i>refused</span>\
<span><i style=\"background:#d55e00\"></i>outcome unknown</span>\
<span><i style=\"background:#7a4a12\"></i>slow sync</span>\
<span><i style=\"background:#c1121f\"></i>failed sync, exit, alarm, violation</span>\
<span><i style=\"background:#56b4e9\"></i>seal</span>\
<span><i style=\"background:#e69f00;height:4px\"></i>a seal waits for its certificate</span></p>";

/// Escapes text for HTML, and replaces control characters other than newlines.
pub(crate) fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '"' => out.push_str("&quot;"),
            c if c.is_control() && c != '\n' => out.push('\u{fffd}'),
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_and_control_characters_are_escaped() {
        assert_eq!(
            escaped("a<b & \"c\">\u{7}"),
            "a&lt;b &amp; &quot;c&quot;&gt;\u{fffd}"
        );
    }
}
