//! The reference of the cluster file has exactly the parser's options and defaults, and the two shipped files
//! agree.

use std::collections::{BTreeMap, BTreeSet};

use config::{Cluster, SHIPPED, Tls};
use regex::Regex;

use super::page::Page;

const ONE_NODE: &str = "[[node]]\nid = 1\napi = 'a:1'\npeer = 'a:2'\n";

/// The reference's options with the cells of their defaults, by table header. The top level has an empty
/// header.
fn documented() -> BTreeMap<String, BTreeMap<String, String>> {
    let row = Regex::new(r"^\| `(\w+)` \| ([^|]+) \|").expect("an expression");
    let page = Page::read("docs/reference/cluster-file.md");
    let mut tables = BTreeMap::<_, BTreeMap<_, _>>::new();
    let mut header = "";
    for line in page.text.lines() {
        if let Some(heading) = line.strip_prefix("### ") {
            header = heading.trim_matches('`');
        } else if let Some(cells) = row.captures(line) {
            let table = tables.entry(header.to_owned()).or_default();
            table.insert(cells[1].to_owned(), cells[2].to_owned());
        }
    }
    assert!(
        tables.contains_key(""),
        "the page has no options of the top level"
    );
    tables
}

/// The smallest cluster file that has this line in the table with this header.
fn file_with(header: &str, line: &str) -> String {
    match header {
        "[[node]]" => format!("{ONE_NODE}{line}\n"),
        _ => format!("{header}\n{line}\n{ONE_NODE}"),
    }
}

fn settings(text: &str) -> (Cluster, Tls) {
    (
        Cluster::parse("cluster.toml", text).expect(text),
        Tls::parse("cluster.toml", text).expect(text),
    )
}

#[test]
fn the_reference_has_exactly_the_options_that_the_parser_knows() {
    let tables = documented();
    for (header, options) in &tables {
        // The parser's types are private, but its refusal quotes the unknown key and then all known ones.
        let refusal = Cluster::parse("cluster.toml", &file_with(header, "unknown = 1")).expect_err(header);
        let known: BTreeSet<&str> = refusal.message.split('`').skip(3).step_by(2).collect();
        let mut listed: BTreeSet<&str> = options.keys().map(String::as_str).collect();
        if header.is_empty() {
            let names = tables.keys().map(|header| header.trim_matches(['[', ']']));
            listed.extend(names.filter(|name| !name.is_empty()));
        }
        assert_eq!(listed, known, "in the table {header:?}");
    }
}

#[test]
fn stating_a_documented_default_changes_nothing() {
    for (header, options) in documented() {
        for (option, default) in options {
            let value = match default.as_str() {
                "required" | "none" => continue,
                "as `api`" => "'a:1'",
                "as `peer`" => "'a:2'",
                value => value.trim_matches('`'),
            };
            let stated = file_with(&header, &format!("{option} = {value}"));
            assert_eq!(settings(&stated), settings(ONE_NODE), "{header} {option}");
        }
    }
}

#[test]
fn the_built_in_file_names_every_option() {
    let words: BTreeSet<&str> = SHIPPED.split([' ', ',', '\n']).collect();
    for option in documented().values().flat_map(BTreeMap::keys) {
        assert!(words.contains(option.as_str()), "it lacks {option}");
    }
}

#[test]
fn the_short_file_describes_the_built_in_cluster() {
    assert_eq!(settings(include_str!("../../cluster.toml")), settings(SHIPPED));
}
