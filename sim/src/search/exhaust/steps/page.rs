//! Shows the table of `--steps` on a page without scripts or external resources.

use super::step_fault::StepFault;
use super::table::{Cell, DONE_HEADING, EXPLANATION, MAX_NODES_IN_ONE_TABLE, Row, Seal, Table, describe};
use crate::report::html::escaped;
use crate::search::exhaust::page::head;
use crate::search::exhaust::single_cell::WriteCommand;

const STYLE: &str = include_str!("page.css");

pub(super) fn render(table: &Table<'_>, command: &WriteCommand) -> String {
    let title = escaped(&table.title());
    let class = if table.is_ok() { "good" } else { "bad" };
    let mut parts = vec![
        head(&title, STYLE),
        format!(
            "<h1>{title}</h1>\n<p><b class=\"{class}\">{}</b></p>",
            table.verdict()
        ),
        format!("<p class=\"notes\">{}</p>", escaped(&table.notes().join(" "))),
    ];

    if let Some(seal) = &table.seal {
        // The next heartbeat or retry makes up for a smaller delay.
        let delayed_ms = seal.calm_ms() + table.template.case().heartbeat_ms();
        let groups = groups(seal, table.nodes(), delayed_ms);
        let groups_per_table = if table.nodes() <= MAX_NODES_IN_ONE_TABLE {
            groups.len()
        } else {
            1
        };
        let tables = groups
            .chunks(groups_per_table)
            .map(|groups| table_of(seal, groups));

        let legend = seal.legend(table.nodes()).into_iter();
        let stages =
            legend.map(|(word, meaning)| format!("<dt class=\"{word}\">{word}</dt><dd>{meaning}</dd>"));
        parts.extend([
            format!("<p>{} Click a cell for the command that writes its scenario.</p>", EXPLANATION.join("<br>")),
            format!("<div class=\"wide\">{}</div>", String::from_iter(tables)),
            "<p>In <span class=\"key delayed\">these runs</span>, the fault delayed the certificate by more than a heartbeat. A node does these things in turn:</p>".to_owned(),
            format!("<dl>{}</dl>", String::from_iter(stages)),
            commands(seal, command),
        ]);
    }

    let failures = table.failures().map(|failure| {
        let file = escaped(&failure.file.display().to_string());
        format!("<li><code>{file}</code>: {}</li>", escaped(&failure.why))
    });
    parts.push(format!(
        "<ul>{}</ul>\n</body>\n</html>\n",
        String::from_iter(failures)
    ));
    parts.join("\n")
}

/// A paragraph for each cell, of which the style sheet shows only the one that was clicked.
fn commands(seal: &Seal, command: &WriteCommand) -> String {
    let mut html = String::new();
    for row in &seal.rows {
        for cell in &row.cells {
            let name = cell.fault.name_at(row.at_ms);
            let command = escaped(&command.for_cell(&name));
            html += &format!(
                "<p class=\"command\" id=\"{name}\">To write this run's scenario: <code>{command}</code></p>\n"
            );
        }
    }
    html
}

/// The columns under one heading.
struct Group {
    heading: &'static str,
    /// Each column's node, or `None` for all nodes.
    nodes: Vec<Option<u64>>,
    /// The cells of each step, as HTML.
    rows: Vec<String>,
}

fn groups(seal: &Seal, nodes: u64, delayed_ms: u64) -> Vec<Group> {
    let done_cells = |at_ms| String::from_iter((1..=nodes).map(|node| done_cell(seal, node, at_ms)));
    let mut groups = vec![Group {
        heading: DONE_HEADING,
        nodes: (1..=nodes).map(Some).collect(),
        rows: seal.rows.iter().map(|row| done_cells(row.at_ms)).collect(),
    }];

    for faults in StepFault::all(nodes).chunk_by(|a, b| a.kind() == b.kind()) {
        let cells = |row: &Row| {
            let own = row.cells.iter().filter(|result| faults.contains(&result.fault));
            String::from_iter(own.map(|result| cell(result, row.at_ms, delayed_ms)))
        };
        groups.push(Group {
            heading: faults[0].kind(),
            nodes: faults.iter().map(|fault| fault.node()).collect(),
            rows: seal.rows.iter().map(cells).collect(),
        });
    }
    groups
}

fn table_of(seal: &Seal, groups: &[Group]) -> String {
    let mut upper = String::new();
    let mut lower = String::new();
    for group in groups {
        upper += &format!(
            "<th class=\"first\" colspan=\"{}\">{}</th>",
            group.nodes.len(),
            group.heading
        );
        for node in &group.nodes {
            lower += &format!("<th class=\"{}\">{}</th>", first(*node), seal.heading(*node));
        }
    }

    let mut html =
        format!("<table>\n<thead><tr><td></td>{upper}</tr>\n<tr><th>step</th>{lower}</tr></thead>\n");
    for (position, row) in seal.rows.iter().enumerate() {
        let cells = String::from_iter(groups.iter().map(|group| group.rows[position].as_str()));
        html += &format!("<tr><th>{}</th>{cells}</tr>\n", seal.offset(row));
    }
    html + "</table>"
}

/// The class of the first column of each group, which is always that of node 1.
fn first(node: Option<u64>) -> &'static str {
    if node == Some(1) { "first" } else { "" }
}

fn done_cell(seal: &Seal, node: u64, at_ms: u64) -> String {
    // A stage's word is also its class.
    let done = describe(&seal.followed.done_before(node, at_ms));
    format!("<td class=\"done {done} {}\">{done}</td>", first(Some(node)))
}

fn cell(cell: &Cell, at_ms: u64, delayed_ms: u64) -> String {
    let (class, title) = match &cell.failure {
        Some(failure) => ("failed", escaped(&failure.why)),
        None if cell.certificate_ms > Some(delayed_ms) => ("delayed", cell.fault.name()),
        None => ("quick", cell.fault.name()),
    };
    format!(
        "<td class=\"{class} {}\" title=\"{title}\"><a href=\"#{}\">{}</a></td>",
        first(cell.fault.node()),
        cell.fault.name_at(at_ms),
        cell.text()
    )
}
