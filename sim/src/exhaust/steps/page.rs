//! Shows the table of `--steps` on a page without scripts or external resources.

use super::strike::Strike;
use super::table::{Cell, DONE_HEADING, EXPLANATION, Row, STAGES, Seal, Table, describe};
use crate::exhaust::page::head;
use crate::tools::html::escaped;

const STYLE: &str = include_str!("page.css");

pub(super) fn render(table: &Table<'_>) -> String {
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
        let rows = seal
            .rows
            .iter()
            .map(|step| row(seal, step, table.nodes(), delayed_ms));
        let stages =
            STAGES.map(|(word, meaning)| format!("<dt class=\"{word}\">{word}</dt><dd>{meaning}</dd>"));
        parts.extend([
            format!("<p>{}</p>", EXPLANATION.join("<br>")),
            format!(
                "<div class=\"wide\"><table>\n{}\n{}</table></div>",
                headings(seal, table.nodes()),
                String::from_iter(rows)
            ),
            "<p>In <span class=\"key delayed\">these runs</span>, the fault delayed the certificate by more than a heartbeat. A node does these things in turn:</p>".to_owned(),
            format!("<dl>{}</dl>", stages.concat()),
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

fn headings(seal: &Seal, nodes: u64) -> String {
    let mut groups = vec![(DONE_HEADING, Vec::from_iter((1..=nodes).map(Some)))];
    for strikes in Strike::all(nodes).chunk_by(|a, b| a.kind() == b.kind()) {
        groups.push((
            strikes[0].kind(),
            strikes.iter().map(|strike| strike.node()).collect(),
        ));
    }

    let mut upper = String::new();
    let mut lower = String::new();
    for (heading, columns) in groups {
        upper += &format!("<th class=\"first\" colspan=\"{}\">{heading}</th>", columns.len());
        for node in columns {
            lower += &format!("<th class=\"{}\">{}</th>", first(node), seal.heading(node));
        }
    }
    format!("<thead><tr><td></td>{upper}</tr>\n<tr><th>step</th>{lower}</tr></thead>")
}

/// The class of the first column of each group, which is always that of node 1.
fn first(node: Option<u64>) -> &'static str {
    if node == Some(1) { "first" } else { "" }
}

fn row(seal: &Seal, row: &Row, nodes: u64, delayed_ms: u64) -> String {
    let mut html = format!("<tr><th>{}</th>", seal.offset(row));
    for node in 1..=nodes {
        // A stage's word is also its class.
        let done = describe(&seal.followed.done_before(node, row.at_ms));
        html += &format!("<td class=\"done {done} {}\">{done}</td>", first(Some(node)));
    }
    html.extend(row.cells.iter().map(|result| cell(result, delayed_ms)));
    html + "</tr>\n"
}

fn cell(cell: &Cell, delayed_ms: u64) -> String {
    let (class, title) = match &cell.failure {
        Some(failure) => ("failed", escaped(&failure.why)),
        None if cell.certificate_ms > Some(delayed_ms) => ("delayed", cell.strike.name()),
        None => ("quick", cell.strike.name()),
    };
    format!(
        "<td class=\"{class} {}\" title=\"{title}\">{}</td>",
        first(cell.strike.node()),
        cell.text()
    )
}
