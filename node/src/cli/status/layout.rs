//! The table of `gridseal status`, which continues in further tables so that it fits a terminal.

use admin::status::causes::Causes;
use admin::status::links;
use admin::status::problems::span;
use formatting::{counted, decimal};
use protocol::response::node::status::{Actors, Status};
use server::base::seams::{Clock as _, SystemClock};

use crate::cli::table;

const WIDTH: usize = 100;

/// Each column's heading, and whether it is aligned to the right.
const COLUMNS: [(&str, bool); 15] = [
    ("node", true),
    ("api", false),
    ("state", false),
    ("leader", true),
    ("term", true),
    ("applied", true),
    ("committed", true),
    ("blocks to", true),
    ("signatures", true),
    ("alarms", false),
    ("free disk", true),
    ("last entry", true),
    ("checked", true),
    ("round trips", false),
    ("actors recomputed", false),
];

/// Formats the rows in tables of at most [`WIDTH`] columns, each of which begins with the nodes' ids. Only a
/// single cell can exceed that.
pub(super) fn render(rows: &[Vec<String>]) -> String {
    let fits = |text: String| text.lines().all(|line| line.chars().count() <= WIDTH);
    let mut tables = Vec::new();
    let mut columns = vec![0];
    for column in 1..COLUMNS.len() {
        columns.push(column);
        if columns.len() > 2 && !fits(part(rows, &columns)) {
            columns.pop();
            tables.push(part(rows, &columns));
            columns = vec![0, column];
        }
    }
    tables.push(part(rows, &columns));
    // If no node responds, only the first table has more than its headings.
    tables.retain(|table| table.lines().count() > 1);
    tables.join("\n\n")
}

/// The table of these columns, without the rows that have only an id there.
fn part(rows: &[Vec<String>], columns: &[usize]) -> String {
    let (head, right): (Vec<&str>, Vec<bool>) = columns.iter().map(|column| COLUMNS[*column]).unzip();
    let cells = |row: &Vec<String>| Vec::from_iter(columns.iter().map(|column| row[*column].clone()));
    let mut rows: Vec<Vec<String>> = rows.iter().map(cells).collect();
    rows.retain(|row| row[1..].iter().any(|cell| !cell.is_empty()));
    table::render(&head, &right, &rows)
}

/// The row of a node without a status: its id, its address and why.
pub(super) fn short_row(cells: [&str; 3]) -> Vec<String> {
    let mut row = Vec::from(cells.map(str::to_owned));
    row.resize(COLUMNS.len(), String::new());
    row
}

pub(super) fn row(address: &str, status: &Status, causes: &Causes) -> Vec<String> {
    let or_dash = |cell: Option<String>| cell.unwrap_or_else(|| "-".to_owned());
    let alarms = match status.alarms.len() {
        0 => "none".to_owned(),
        count => count.to_string(),
    };
    let role = match status.leader {
        _ if status.removed => "removed",
        _ if status.disk_hung => "disk hung",
        _ if status.awaited_file.is_some() => "lacks a file",
        None => "no leader",
        Some(_) if status.leads() => "leader",
        Some(_) => "follower",
    };
    let newest = status.newest_block.as_ref();
    let signatures = newest.map(|block| match &status.awaited_certificate {
        _ if block.certified => format!("{}, certified", block.signatures),
        Some(awaited) => format!("{} of {}", awaited.signatures, awaited.needed),
        None => block.signatures.to_string(),
    });
    let gigabytes = |bytes: u64| decimal((i128::from(bytes) + 50_000_000) / 100_000_000, 1) + " GB";
    vec![
        status.node.to_string(),
        address.to_owned(),
        role.to_owned(),
        or_dash(status.leader.map(|leader| leader.to_string())),
        status.term.to_string(),
        status.applied.to_string(),
        status.committed.to_string(),
        or_dash(newest.map(|block| block.index.to_string())),
        or_dash(signatures),
        alarms,
        or_dash(status.host.disk_free_bytes.map(gigabytes)),
        format!("{} (term {})", status.last_entry.index, status.last_entry.term),
        or_dash(status.storage_checked_at.map(age)),
        links::round_trips(status, causes),
        actors(status.actors),
    ]
}

fn age(unix_ms: u64) -> String {
    let age_ms = SystemClock.now().get().saturating_sub(unix_ms);
    format!("{} ago", span(i64::try_from(age_ms).unwrap_or(i64::MAX)))
}

/// Summarizes the work of a node's actors.
fn actors(actors: Actors) -> String {
    let seals = actors.seals;
    let clearings = actors.clearings;
    let result = match actors.mismatch_at {
        Some(index) => format!(", MISMATCH at {index}"),
        None if (seals, clearings) == (0, 0) => String::new(),
        None => ", matched".to_owned(),
    };
    let seals = counted(seals, "seal");
    let clearings = counted(clearings, "clearing");
    format!("{seals}, {clearings}, lag {}{result}", actors.lag)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_nodes_get_no_empty_table() {
        let text = render(&[short_row(["1", "127.0.0.1:3000", "no answer"])]);
        assert_eq!(text.lines().count(), 2, "{text}");
    }

    #[test]
    fn every_cell_is_shown_once_within_the_width() {
        for long in 1..COLUMNS.len() {
            for length in 0..90 {
                let mut row = Vec::from_iter((0..COLUMNS.len()).map(|column| format!("<{column}>")));
                row[long] += &"x".repeat(length);
                let text = render(&[row.clone(), short_row(["?", "a:1", "no answer"])]);
                assert!(text.lines().all(|line| line.len() <= WIDTH), "{text}");
                assert!(
                    row[1..]
                        .iter()
                        .all(|cell| text.matches(cell.as_str()).count() == 1),
                    "{text}"
                );
                assert!(text.split("\n\n").all(|table| table.contains("<0>")), "{text}");
            }
        }
    }
}
