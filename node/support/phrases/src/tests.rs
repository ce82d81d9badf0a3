use crate::rewording::{Place, Rewording};
use crate::snapshots::template;
use crate::source::{Position, Source};
use crate::{Only, Says as _, phrase};

/// The diff of a change of one string in the product's source.
fn reworded(old: &str, new: &str) -> Rewording {
    Rewording::from_diff(&format!(
        "diff --git a/x.rs b/x.rs\n--- a/x.rs\n+++ b/x.rs\n@@ -7,3 +7,3 @@ fn report() {{\n     if is_late {{\n\
         -        outln!(\"{old}\");\n+        outln!(\"{new}\");\n     }}\n"
    ))
}

#[test]
fn a_phrase_is_a_string_that_must_stand_in_its_place() {
    let node = 3;
    let text = "error: node 3 is behind";
    assert!(text.says(phrase!("node {node} is", node)));
    assert!(text.says_first(phrase!("error")) && !text.says_first(phrase!("node")));
    assert!(text.says_last(phrase!("behind")) && !text.says_last(phrase!("node")));
    assert!(text == Only(text) && text != Only(phrase!("error")));
    assert!(text.omits(phrase!("ahead")) && !text.omits(phrase!("behind")));
    assert_eq!(text.times_said(phrase!("r")), 3);
}

#[test]
fn a_phrase_follows_each_kind_of_rewording() {
    // The source before and after, the phrase, the new output, and the phrase's successor.
    let cases = [
        [
            "{id} ends at {end}. Nothing was changed.",
            "{id} ends at {end}. Everything stays as it is.",
            "Nothing was changed",
            "sun ends at 2027-01-08 10:15 UTC. Everything stays as it is.",
            "Everything stays as it is",
        ],
        [
            "{id} is served after {others}.",
            "{others} comes before {id}.",
            "cheap is served after dear",
            "From 10:15, cheap delivers.\ndear comes before cheap.",
            "dear comes before cheap",
        ],
        [
            "Amount due: {amount}",
            "Amount to pay: {amount}",
            "Amount due: 0.50",
            "Bill 4f2a of 2027-01-08 Amount to pay: 0.50 127.0.0.1:40123",
            "Amount to pay: 0.50",
        ],
        [
            "{id} delivers {energy}",
            "{id} now delivers {energy}",
            "sun delivers",
            "From 10:15 sun now delivers 1 kWh",
            "sun now delivers",
        ],
        [
            "{id} now delivers {energy}",
            "{id} delivers {energy}",
            "sun now delivers",
            "From 10:15 sun delivers 1 kWh",
            "sun delivers",
        ],
        [
            "From {start} on",
            "Since {start} on",
            "From ",
            "Since 2027-01-08 on",
            "Since ",
        ],
        [
            "no values of: {names}\\n",
            "without values: {names}\\n",
            "no values of: Ben\n",
            "2 files\nwithout values: Ben\nvalues\n",
            "without values: Ben\n",
        ],
        [
            "{path} has no data",
            "{path} is empty",
            "has no data",
            "/tmp/.tmpQwErTy/node is empty",
            "is empty",
        ],
    ];
    for [old, new, phrase, text, successor] in cases {
        let found = reworded(old, new).successor(phrase, text, Place::Anywhere);
        assert_eq!(found.as_deref(), Some(successor), "{phrase}");
    }
}

#[test]
fn a_phrase_follows_a_string_over_several_lines() {
    let diff = "\n@@ -1,2 +1,2 @@\n   \"the layout names no \\\n-   column \\\"{name}\\\"\"\n+   heading \\\"{name}\\\"\"\n";
    let text = "a.csv: the layout names no heading \"kWh\"";
    let found = Rewording::from_diff(diff).successor("no column \"kWh\"", text, Place::Anywhere);
    assert_eq!(found.as_deref(), Some("no heading \"kWh\""));
}

#[test]
fn a_wrong_result_or_a_missing_message_is_no_rewording() {
    let rewording = reworded("{buyer} owes {amount} in all", "{buyer} must pay {amount} in all");
    let successor = |text| rewording.successor("ann owes 0.50", text, Place::Anywhere);
    assert_eq!(
        successor("ann must pay 0.50").as_deref(),
        Some("ann must pay 0.50")
    );

    for text in [
        "ann must pay 0.60",
        "ann must pay 50.0",
        "ben must pay 0.50",
        "ann gets 0.50",
        "ann 0.50",
        "",
    ] {
        assert_eq!(successor(text), None, "{text}");
    }
}

#[test]
fn a_phrase_does_not_follow_the_change_of_another_message() {
    let rewording = reworded("the leader is silent", "the leader is not answering");
    let text = "the leader is not answering";
    assert_eq!(
        rewording.successor("the disk is full", text, Place::Anywhere),
        None
    );
}

/// A test that polls a log sees it before the message is there.
#[test]
fn a_few_of_the_new_words_are_no_successor() {
    let rewording = reworded("has caught up", "is in step");
    let successor = |text| rewording.successor("has caught up", text, Place::Anywhere);
    assert_eq!(successor("the node is in recovery"), None);
    assert_eq!(successor("the node is in step").as_deref(), Some("is in step"));
}

#[test]
fn a_successor_stands_where_the_phrase_stood() {
    let rewording = reworded("no such meter", "unknown meter");
    let successor = |text, place| rewording.successor("no such meter", text, place);
    assert_eq!(
        successor("unknown meter", Place::Whole).as_deref(),
        Some("unknown meter")
    );
    assert_eq!(successor("line 7: unknown meter", Place::Whole), None);
    assert_eq!(successor("line 7: unknown meter", Place::Start), None);
}

#[test]
fn a_phrase_that_must_be_absent_follows_the_source() {
    let rewording = reworded("{id} is served after {others}.", "{id} comes behind {others}.");
    let found = rewording.successor_in_source("served after");
    assert_eq!(found.as_deref(), Some("comes behind"));
    assert_eq!(rewording.successor_in_source("served first"), None);
}

#[test]
fn phrases_that_were_rewritten_before_are_no_rewording() {
    let diff = "\n@@ -1 +1 @@\n-says(phrase!(\"ann owes\"))\n+says(phrase!(\"ben owes\"))\n";
    let found = Rewording::from_diff(diff).successor("ann owes", "ben owes", Place::Anywhere);
    assert_eq!(found, None);
}

#[test]
fn a_successor_gets_its_variables_back() {
    let variables = vec![("id", "2".to_owned())];
    assert_eq!(
        template("node 2 lags", &variables).as_deref(),
        Some("node {id} lags")
    );
    assert_eq!(template("node 2 lags by 2 s", &variables), None);
}

#[test]
fn only_the_strings_at_the_given_positions_are_replaced() {
    let compiled = r##"says("ä", [phrase!("a \"b\\"), phrase!("c"), phrase!("c")]);
says(phrase!(
    r#"d "{id}" e"#,
    id
));"##;
    let mut source = Source::new(compiled.to_owned());
    for (line, column, template) in [(2, 6, "\"{id}\"\n"), (1, 12, "isn't"), (1, 46, "longer")] {
        source.replace(Position { line, column }, template.to_owned());
    }

    let expected = r#"says("ä", [phrase!("isn't"), phrase!("c"), phrase!("longer")]);
says(phrase!(
    "\"{id}\"\n",
    id
));"#;
    assert_eq!(source.text(), expected);
}
