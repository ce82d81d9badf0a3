//! The format of layout files.

use meters::Layout;
use phrases::{Says as _, phrase};

/// Every key, as `--save-layout` writes it.
const COMPLETE: &str = r#"
accepted."times are the end of each interval" = true
accepted."each sheet is a meter" = false
count_at = "interval-end"
counter = true
dates = "day-first"
decimal = "comma"
first_day = "2026-05-12"
flow = "fed-in"
heading_offset = 1
hold = false
inclusive_end = true
intervals = ["ea1", "ea96"]
inverted = ["Load"]
max_kw = 4.6
meter = "Hélène"
no_guess = true
peak_kw = "4"
restarts = false
sheets = ["Values"]
stamp = "end"
step_minutes = 15
time_format = "%d/%m/%Y"
time_zone = "UTC"
unit = "kWh"

[columns]
"Flag" = { estimated = ["S"] }
"Net" = { flow = "drawn", negative = "fed-in" }
"a \"b\"\\\n\u0001" = "start"

[meters]
"K200" = "K100"

[registers]
"GC" = "drawn"

[[table]]
headings = ["Net"]
local_times = true
step_seconds = [900]

[table.read]
stamp = "start"

[table.read.columns]
"Net" = { unit = "Wh" }
"#;

#[test]
fn every_key_is_saved_as_it_was_read() {
    let saved = Layout::from_toml(COMPLETE).expect("a layout").to_toml(&[]);
    assert_eq!(saved.parse::<toml::Table>(), COMPLETE.parse());
    assert!(saved.contains("\n\"Flag\" = "), "{saved}");
}

#[test]
fn a_mistake_is_named_with_its_line() {
    for (mistake, message) in [
        ("holds = true", "`hold`"),
        ("stamp = 'middle'", phrase!("expected `start` or `end`")),
        ("heading_offset = 'one'", phrase!("expected u16")),
        ("accepted = 1", phrase!("a list of sentences")),
        ("columns = { a = 'begin' }", r#""a": unknown variant `begin`"#),
        (
            "columns = { a = { flwo = 'drawn' } }",
            r#""a": unknown field `flwo`"#,
        ),
        (
            "columns = { a = { estimated = ['S'], unit = 'W' } }",
            phrase!("unknown field `unit`"),
        ),
        ("columns = { a = 1 }", phrase!("expected a role such as")),
        (
            "table = [{ read = { hold = true } }]",
            phrase!("unknown field `hold`"),
        ),
    ] {
        let error = Layout::from_toml(&format!("no_guess = true\n{mistake}")).expect_err(mistake);
        assert!(error.message().says(message), "{error}");
        assert!(error.to_string().says(phrase!("line 2")), "{error}");
    }
}

#[test]
fn a_saved_tables_entry_must_have_an_effect() {
    for (entry, message) in [
        ("b = {}", phrase!("not among its table's `headings`")),
        (
            "a = { negative = 'drawn' }",
            phrase!("belongs in the layout's own `columns`"),
        ),
    ] {
        let text = format!("[[table]]\nheadings = ['a']\nread.columns.{entry}");
        let error = Layout::from_toml(&text).expect_err(entry);
        assert!(error.message().says(message), "{error}");
    }
}
