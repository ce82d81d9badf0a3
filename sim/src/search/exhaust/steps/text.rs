//! Prints the table of `--steps` for a terminal.

use super::step_fault::StepFault;
use super::table::{DONE_HEADING, EXPLANATION, MAX_NODES_IN_ONE_TABLE, Seal, Table, describe};
use crate::support::program;

/// How many failures are described. The page and the JSON have all.
const MAX_FAILURES: usize = 10;

#[derive(Clone)]
struct Column {
    /// The heading that it shares with its neighbours.
    group: &'static str,
    /// Its own heading, and then a text for each step.
    texts: Vec<String>,
    is_numeric: bool,
}

impl Column {
    fn line(&self, position: usize) -> String {
        let width = self
            .texts
            .iter()
            .map(|text| text.chars().count())
            .max()
            .unwrap_or(0);
        let text = &self.texts[position];
        if self.is_numeric {
            format!("{text:>width$}")
        } else {
            format!("{text:<width$}")
        }
    }
}

pub(super) fn render(table: &Table<'_>) -> String {
    let mut paragraphs = vec![format!("{}\n{}", table.title(), table.notes().join("\n"))];
    if let Some(seal) = &table.seal {
        let legend = seal.legend(table.nodes()).into_iter();
        let stages = Vec::from_iter(legend.map(|(word, meaning)| format!("  {word:<12}{meaning}")));
        paragraphs.push(EXPLANATION.join("\n"));
        paragraphs.extend(grids(seal, table.nodes()));
        paragraphs.push(format!(
            "A node does these things in turn:\n{}",
            stages.join("\n")
        ));
    }

    if let Some(first) = table.failures().next() {
        let failures = table.failures().take(MAX_FAILURES);
        let failures = failures.map(|failure| format!("  ✗ {}: {}", failure.file.display(), failure.why));
        paragraphs.push(Vec::from_iter(failures).join("\n"));
        paragraphs.push(format!(
            "Each failure was written as a scenario. `{} scenario {}` repeats the first.",
            program::name(),
            formatting::shell_word(&first.file.display().to_string())
        ));
    }
    paragraphs.push(table.verdict());
    paragraphs.join("\n\n")
}

fn grids(seal: &Seal, nodes: u64) -> Vec<String> {
    let columns = columns(seal, nodes);
    if nodes <= MAX_NODES_IN_ONE_TABLE {
        return vec![grid(&columns)];
    }

    let (steps, others) = columns.split_at(1);
    let groups = others.chunk_by(|a, b| a.group == b.group);
    groups.map(|group| grid(&[steps, group].concat())).collect()
}

fn columns(seal: &Seal, nodes: u64) -> Vec<Column> {
    let offsets = seal.rows.iter().map(|row| seal.offset(row));
    let mut columns = vec![Column {
        group: "",
        texts: ["step".to_owned()].into_iter().chain(offsets).collect(),
        is_numeric: true,
    }];

    for node in 1..=nodes {
        let done = seal
            .rows
            .iter()
            .map(|row| describe(&seal.followed.done_before(node, row.at_ms)));
        columns.push(Column {
            group: DONE_HEADING,
            texts: [seal.heading(Some(node))].into_iter().chain(done).collect(),
            is_numeric: false,
        });
    }

    for (position, fault) in StepFault::all(nodes).into_iter().enumerate() {
        let cells = seal.rows.iter().map(|row| row.cells[position].text());
        columns.push(Column {
            group: fault.kind(),
            texts: [seal.heading(fault.node())].into_iter().chain(cells).collect(),
            is_numeric: false,
        });
    }
    columns
}

/// Aligns the columns under the headings of their groups.
fn grid(columns: &[Column]) -> String {
    let mut lines = vec![Vec::new(); 1 + columns[0].texts.len()];
    for group in columns.chunk_by(|a, b| a.group == b.group) {
        let line = |position| Vec::from_iter(group.iter().map(|column| column.line(position))).join("  ");
        let width = line(0).chars().count();

        lines[0].push(format!("{:<width$}", group[0].group));
        for (position, parts) in lines[1..].iter_mut().enumerate() {
            parts.push(line(position));
        }
    }

    let lines = lines
        .iter()
        .map(|parts| format!("  {}", parts.join(" | ").trim_end()));
    Vec::from_iter(lines).join("\n")
}
