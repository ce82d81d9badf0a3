//! Prints the causes for which a command stops, and reads the option that accepts them.

use std::collections::BTreeSet;

use causes::Report;
use clap::builder::PossibleValuesParser;
use terminal::{outln, text};

use crate::cli::printed_commands::{Printed as _, complete};

/// The maximum number of causes of one name that are printed. `--json` has all.
const MAX_PER_NAME: usize = 10;

/// The parser of a command's `--accept`, given the names of each type of cause that it can meet.
pub(super) fn names(lists: &[&[&'static str]]) -> PossibleValuesParser {
    PossibleValuesParser::new(BTreeSet::from_iter(lists.concat()))
}

/// Prints causes with their remedies to standard error.
pub(super) fn print(reports: &[Report]) {
    for line in lines(reports) {
        text::note(&line);
    }
}

/// Repeats the causes that the user has accepted, on standard error.
pub(super) fn note_accepted(reports: &[Report]) {
    for report in reports {
        text::note(&report.acceptance().printed());
    }
}

/// Prints the causes to standard output, for `--json`.
pub(super) fn print_json(reports: &[Report]) {
    outln!("{:#}", serde_json::json!({ "causes": reports }));
}

fn message_of(report: &Report) -> String {
    complete(&report.message, &report.mentions)
}

/// The causes, grouped by name. Neighbours that have the same remedies share them.
fn lines(reports: &[Report]) -> Vec<String> {
    let mut lines = Vec::new();
    for name in Report::names(reports) {
        let all = Vec::from_iter(reports.iter().filter(|report| report.name == name));
        let shown = &all[..all.len().min(MAX_PER_NAME)];

        for alike in shown.chunk_by(|one, next| one.remedies == next.remedies) {
            lines.extend(
                alike
                    .iter()
                    .map(|report| format!("{name}: {}.", message_of(report))),
            );
            for remedy in &alike[0].remedies {
                let mark = if remedy.commands.is_empty() { '.' } else { ':' };
                lines.push(format!("  {}{mark}", complete(&remedy.advice, &remedy.mentions)));
                lines.extend(
                    remedy
                        .commands
                        .iter()
                        .map(|command| format!("    {}", command.printed())),
                );
            }
        }
        if all.len() > shown.len() {
            lines.push(format!(
                "{name}: {} more, which --json lists.",
                all.len() - shown.len()
            ));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use causes::{Command, Remedy};

    use super::*;

    #[test]
    fn causes_of_one_name_stand_together_and_share_their_remedy() {
        let report = |name: &str, message: &str| Report {
            name: name.to_owned(),
            facts: serde_json::Map::new(),
            message: message.to_owned(),
            mentions: Vec::new(),
            remedies: vec![Remedy::new("Seal").run(Command::new("seal").option("under", name))],
        };

        let seal = |under| format!("    {}", Command::new("seal").option("under", under).printed());

        assert_eq!(
            lines(&[report("gap", "one"), report("cap", "two"), report("gap", "three")]),
            [
                "gap: one.",
                "gap: three.",
                "  Seal:",
                &seal("gap"),
                "cap: two.",
                "  Seal:",
                &seal("cap"),
            ]
        );
    }
}
