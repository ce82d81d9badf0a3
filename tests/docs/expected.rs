//! Matches the abridged output on a page against the real output.

use regex::Regex;

/// Whether the output is what the page shows: `…` stands for anything, on a line of its own for any number of
/// lines.
pub(crate) fn matches(shown: &str, output: &str) -> bool {
    let line = |line: &str| match line {
        "…" => "(.*\n)*?".to_owned(),
        line => format!("{}\n", regex::escape(line.trim_end()).replace('…', ".*")),
    };
    let pattern: String = shown.trim_end().lines().map(line).collect();
    let pattern = Regex::new(&format!("^{pattern}$")).expect("an expression");
    pattern.is_match(&format!("{}\n", output.trim_end()))
}

#[test]
fn dots_stand_for_anything_and_nothing_else_does() {
    assert!(matches("a\n…\nd: … Wh\n", "a\nb\nc\nd: 5 Wh\n"));
    assert!(matches("…\na\n…", "a"));
    assert!(!matches("a\n…\nd", "a\nb\nc\nde"));
    assert!(!matches("a", "a\nb"));
    assert!(!matches("a.c", "abc"));
}
