//! Draws each topology with its result, on a page without scripts or external resources.

use std::f64::consts::TAU;

use checkers::wording::counted;

use super::deadlines::{Standing, Tally};
use super::single_cell::WriteCommand;
use super::summary::{Course, Run, Summary};
use super::topology::Topology;
use crate::report::html::escaped;

const STYLE: &str = include_str!("page.css");

/// The size of a drawing, the radius of the circle on which its nodes lie, and that of a node.
const SIZE: f64 = 120.0;
const RING: f64 = 42.0;
const NODE: f64 = 11.0;

const LEGEND: &str = r#"<p class="legend">
<span><svg viewBox="0 0 30 24"><path class="link" d="M0 12H30"/></svg>link</span>
<span><svg viewBox="0 0 30 24"><path class="link" d="M0 12H28" marker-end="url(#arrow)"/></svg>link that works in this direction only</span>
<span><svg viewBox="0 0 30 24"><path class="cut" d="M0 12H30"/></svg>cut link</span>
<span><svg viewBox="0 0 30 24"><circle class="node leader" cx="15" cy="12" r="9"/></svg>last elected leader</span>
<span><svg viewBox="0 0 30 24"><circle class="node faulty" cx="15" cy="12" r="9"/></svg>faulty node</span>
<span>(✓) went on, although not promised</span></p>
<p class="legend">A name lists what is broken, and an arrow shows what still works: <b>cut12</b> blocks both directions between nodes 1 and 2,
while <b>oneway12</b> blocks only messages from 1 to 2, and so leaves an arrow from 2 to 1.</p>"#;

const LEGEND_OF_REFUSALS: &str = r#"<p class="legend">
<span><svg viewBox="0 0 30 24"><path class="dials" d="M0 12H28" marker-end="url(#arrow)"/></svg>link that only this end can open</span>
With <b>refuse12</b>, node 2 refuses connections from node 1. Two nodes that refuse each other have no link.</p>"#;

const ARROW: &str = r#"<svg class="defs"><marker id="arrow" viewBox="0 0 6 6" refX="5" refY="3" markerWidth="5" markerHeight="5" orient="auto"><path d="M0 0L6 3L0 6z"/></marker></svg>"#;

/// The start of a page, up to its body's content. The title must be escaped.
pub(super) fn head(title: &str, style: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{title}</title>\n<style>\n{style}</style>\n</head>\n<body>"
    )
}

pub(super) fn render(summary: &Summary<'_>, command: &WriteCommand) -> String {
    let title = escaped(&summary.title());
    let (heading, worst) = summary.worst();
    let rows = summary.table().into_iter();
    let rows = rows.map(|(label, [writes, certificates])| {
        format!("<tr><th>{label}</th><td>{writes}</td><td>{certificates}</td></tr>")
    });
    let failures = summary.failures().map(|(topology, why, file)| {
        let name = topology.name();
        let why = escaped(why);
        let file = escaped(&file.display().to_string());
        format!("<li><a href=\"#{name}\">{name}</a>: {why} <code>{file}</code></li>")
    });
    let has_refusals = summary.runs.iter().any(|run| !run.topology.refused.is_empty());
    let more_legend = if has_refusals { LEGEND_OF_REFUSALS } else { "" };
    [
        format!("{}\n{ARROW}\n<h1>{title}</h1>", head(&title, STYLE)),
        format!(
            "<p><b class=\"{}\">{}</b></p>",
            if summary.is_ok() { "good" } else { "bad" },
            summary.verdict()
        ),
        format!("<p>{}</p>", escaped(&summary.notes().join(" "))),
        format!(
            "<table><tr><td></td><th>writes</th><th>certificates</th></tr>{}</table>",
            String::from_iter(rows)
        ),
        format!(
            "<div class=\"results\">{}{}{}</div>",
            section(
                "Deadlines",
                &Vec::from_iter(summary.deadlines().iter().map(Tally::line))
            ),
            section("Agreement", &summary.agreement()),
            section(heading, &worst.lines(&summary.template.moments()))
        ),
        format!("<ul>{}</ul>\n{LEGEND}{more_legend}", String::from_iter(failures)),
        format!(
            "<div class=\"cards\">\n{}</div>",
            String::from_iter(summary.runs.iter().map(|run| card(run, command)))
        ),
        "</body>\n</html>\n".to_owned(),
    ]
    .join("\n")
}

fn section(heading: &str, lines: &[String]) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let items = lines.iter().map(|line| format!("<li>{}</li>", escaped(line)));
    format!(
        "<section><h2>{heading}</h2><ul>{}</ul></section>",
        String::from_iter(items)
    )
}

fn card(run: &Run, command: &WriteCommand) -> String {
    let name = run.topology.name();
    let leaders = run.period.as_ref().map(|period| &period.leaders);
    let leader = leaders.and_then(|leaders| leaders.last().copied());
    let line = |(what, course): (&str, Course)| {
        let (class, text) = match course {
            Course::AsPromised => ("good", format!("✓ {what} went on")),
            Course::Anyway => ("good", format!("(✓) {what} went on")),
            Course::NotShown => ("open", format!("? {what} not seen")),
            Course::NotPromised => ("open", format!("– no {what} promised")),
        };
        format!("<div class=\"{class}\" title=\"{}\">{text}</div>", course.label())
    };
    let results = match run.courses() {
        Some(courses) => String::from_iter(["writes", "certificates"].into_iter().zip(courses).map(line)),
        None => "<div class=\"open\">? not checked</div>".to_owned(),
    };
    let (mark, agreement) = match run.nodes_agree {
        Some(true) => (
            "good",
            format!("✓ agreed on {}", counted(run.seals_compared, "seal(s)")),
        ),
        Some(false) => ("bad", "✗ the nodes disagree".to_owned()),
        None => ("open", "? agreement not checked".to_owned()),
    };
    let results = format!(
        "{results}<div class=\"{mark}\">{agreement}</div><div class=\"open\">{} Wh delivered meanwhile</div>",
        run.delivered_wh
    );
    let (class, failure) = match &run.failure {
        Some((why, _)) => (
            " class=\"failed\"",
            format!("<div class=\"bad\" title=\"{}\">✗ failed</div>", escaped(why)),
        ),
        None if run.deadlines.contains(&Standing::MissedWithoutPromise) => {
            ("", "<div class=\"open\">– missed a deadline</div>".to_owned())
        }
        None => ("", String::new()),
    };
    format!(
        "<figure id=\"{name}\"{class}>{}<figcaption><b>{name}</b>{failure}{results}\
         <details><summary>write its scenario</summary><code>{}</code></details></figcaption></figure>\n",
        graph(&run.topology, leader),
        escaped(&command.for_cell(&name))
    )
}

/// Draws the nodes on a circle, with the first leader at the top.
fn graph(topology: &Topology, leader: Option<u64>) -> String {
    let place = |node: u64| {
        let angle = TAU * (node as f64 - topology.leader as f64) / topology.voters as f64;
        (SIZE / 2.0 + RING * angle.sin(), SIZE / 2.0 - RING * angle.cos())
    };
    let line = |from: u64, to: u64, attributes: &str| {
        let (x1, y1) = place(from);
        let (x2, y2) = place(to);
        // The line stops at the rims, so that an arrowhead stays visible.
        let share = (NODE + 1.0) / (x2 - x1).hypot(y2 - y1);
        let dx = share * (x2 - x1);
        let dy = share * (y2 - y1);
        format!(
            "<path {attributes} d=\"M{:.1} {:.1}L{:.1} {:.1}\"/>",
            x1 + dx,
            y1 + dy,
            x2 - dx,
            y2 - dy
        )
    };
    let works = |from, to| !topology.blocked.contains(&(from, to)) && !topology.refused.contains(&(from, to));
    let class = if topology.refused.is_empty() {
        "link"
    } else {
        "dials"
    };
    let one_way = format!("class=\"{class}\" marker-end=\"url(#arrow)\"");
    let link = |(a, b): (u64, u64)| match (works(a, b), works(b, a)) {
        (true, true) => line(a, b, "class=\"link\""),
        (true, false) => line(a, b, &one_way),
        (false, true) => line(b, a, &one_way),
        (false, false) => line(a, b, "class=\"cut\""),
    };
    let node = |node: u64| {
        let (x, y) = place(node);
        let is_faulty = topology.fault.is_some_and(|(_, faulty)| faulty == node);
        let faulty = if is_faulty { " faulty" } else { "" };
        let leads = if leader == Some(node) { " leader" } else { "" };
        format!(
            "<circle class=\"node{leads}{faulty}\" cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"{NODE}\"/><text x=\"{x:.1}\" y=\"{y:.1}\">{node}</text>"
        )
    };
    let pairs = (1..=topology.voters).flat_map(|b| (1..b).map(move |a| (a, b)));
    // Three nodes leave the bottom of the square empty.
    let height = (1..=topology.voters)
        .map(|node| place(node).1)
        .fold(0.0, f64::max)
        + NODE
        + 4.0;
    format!(
        "<svg viewBox=\"0 0 {SIZE} {height:.0}\" role=\"img\" aria-label=\"{}\">{}{}</svg>",
        topology.name(),
        String::from_iter(pairs.map(link)),
        String::from_iter((1..=topology.voters).map(node))
    )
}
