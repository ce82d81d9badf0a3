//! The page of commands has exactly the commands, exit codes and environment variables of the two programs.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use regex::Regex;

use super::command::programs;
use super::page::Page;

const PROGRAMS: [&str; 2] = ["gridseal", "gridseal-sim"];

/// What lies in the crates' folders without being part of a program.
const NOT_PROGRAMS: [&str; 8] = [
    "benches",
    "build.rs",
    "examples",
    "phrases",
    "target",
    "test-size",
    "tests",
    "tests.rs",
];

/// Variables that the programs' sources name, but that only tests or Cargo set.
const NOT_FOR_USERS: [&str; 3] = ["CARGO_MANIFEST_DIR", "GRIDSEAL_TEST_CORRUPT", "UPDATE"];

/// Variables that libraries read, so that our sources don't name them.
const OF_LIBRARIES: [&str; 4] = ["NO_COLOR", "SSL_CERT_DIR", "SSL_CERT_FILE", "TMPDIR"];

/// The cells of all tables' rows under a heading of the page.
fn rows(heading: &str) -> Vec<Vec<String>> {
    let (_, rest) = Page::read("docs/reference/commands.md").split_at(&format!("## {heading}\n"));
    let section = rest.text.trim_start().split("\n## ").next().unwrap_or_default();
    let rows = section.lines().filter_map(|line| line.strip_prefix('|'));
    rows.map(|row| row.split('|').map(|cell| cell.trim().to_owned()).collect())
        .collect()
}

/// The names in backticks in the first column under a heading.
fn documented(heading: &str) -> BTreeSet<String> {
    let first_cells: String = rows(heading).iter().map(|row| row[0].as_str()).collect();
    captures("`([^`]+)`", &first_cells)
}

/// What the only group of an expression matches, everywhere in a text.
fn captures(expression: &str, text: &str) -> BTreeSet<String> {
    let expression = Regex::new(expression).expect("an expression");
    let found = expression.captures_iter(text);
    found.map(|found| found[1].to_owned()).collect()
}

fn help(program: &str, command: &str) -> String {
    let mut call = Command::new(programs().join(program));
    let output = call.args(command.split_whitespace()).arg("--help").output();
    let output = output.expect("the program runs");
    assert!(output.status.success(), "{program} {command} --help fails");
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// The commands that begin with these words and have no subcommands, such as `ppa add`.
fn commands(program: &str, parent: &str) -> BTreeSet<String> {
    // The programs' own help has several lists, under headings such as "More commands to trade and bill:".
    let lists = captures(
        r"(?m)^(?:\w+ c|C)ommands.*:\n((?:  .*\n)+)",
        &help(program, parent),
    );
    let mut names = captures(r"(?m)^  (\S+)", &String::from_iter(lists));
    names.remove("help");
    if names.is_empty() {
        return BTreeSet::from([parent.trim().to_owned()]);
    }

    let children = names.iter().map(|name| format!("{parent} {name}"));
    children.flat_map(|child| commands(program, &child)).collect()
}

/// The Rust sources of both programs, as one text.
fn sources() -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut paths = Vec::from(["node", "raft", "sim"].map(|folder| root.join(folder)));
    let mut text = String::new();
    while let Some(path) = paths.pop() {
        if NOT_PROGRAMS.iter().any(|name| path.ends_with(name)) {
            continue;
        }

        if path.is_dir() {
            let entries = std::fs::read_dir(&path).expect("a folder");
            paths.extend(entries.map(|entry| entry.expect("an entry").path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            text += &std::fs::read_to_string(&path).expect("a source file");
        }
    }
    text
}

#[test]
fn every_command_of_the_help_is_listed() {
    for program in PROGRAMS {
        let listed = documented(&format!("Commands of `{program}`"));
        assert_eq!(listed, commands(program, ""), "the commands of {program}");
    }
}

#[test]
fn every_exit_code_is_listed() {
    let rows = rows("Exit codes");
    let explained = |column: usize| -> BTreeSet<String> {
        let filled = rows.iter().skip(2).filter(|row| !row[column].is_empty());
        filled.map(|row| row[0].clone()).collect()
    };

    let mut used = captures(r"(?:ExitCode::from|process::exit)\((\d+)\)", &sources());
    let failures = include_str!("../../node/support/causes/src/failure.rs");
    used.extend(captures(r"Self::\w+\(_\) => (\d+),", failures));
    for (column, program) in (1..).zip(PROGRAMS) {
        let help = help(program, "");
        let in_help = captures(r"(?:Exit codes:|·) (\d+) ", &help);
        assert!(!in_help.is_empty(), "the help of {program} has no exit codes");
        assert!(in_help.is_subset(&explained(column)), "{program} has {in_help:?}");
        used.extend(in_help);
    }
    assert_eq!(explained(0), used);
}

#[test]
fn every_environment_variable_is_listed() {
    let sources = sources();
    let mut used = BTreeSet::from(OF_LIBRARIES.map(str::to_owned));
    // Our own variables, others that are read or set, and those in the list for a scenario's programs.
    // A Unicode word boundary would make the search of the whole source many times slower.
    for expression in [
        r#""(GRIDSEAL_\w+)""#,
        r#"(?:env::var|env::var_os|(?-u:\b)variable|\.env)\(\s*"(\w+)""#,
        r#"\("((?i:no_proxy)|PYTHON\w+)","#,
    ] {
        used.extend(captures(expression, &sources));
    }

    used.retain(|name| !NOT_FOR_USERS.contains(&name.as_str()));
    assert_eq!(documented("Environment variables"), used);
}
