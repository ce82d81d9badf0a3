//! Invalid lines, and the terms that lines rule out. Each error names its line in the file.

use phrases::{Says as _, phrase};
use study::{Operation, Source};

use super::{ISLAND, SHARING, TARIFF};
use crate::folder::{self, community, meters};

/// The error is on the line of `terms` that is marked with `#!`.
#[track_caller]
fn refused(terms: &str, words: &str) {
    let text = community(&["A", "B"], TARIFF) + terms;
    let line = 1 + text
        .lines()
        .position(|line| line.ends_with("#!"))
        .expect("a mark");
    let values = meters(&[("A", &[(0, 1)]), ("B", &[(1, 0)])]);
    folder::refused(
        &text,
        &[("m.csv", &values)],
        &[phrase!(": line {line}: ", line), words],
    );
}

#[test]
fn lines_must_form_one_tree() {
    for (terms, words) in [
        ("[[line]]\nname = 'other' #!", phrase!("only one can be the root")),
        (
            "[[line]]\nname = 'root' #!\nparent = 'root'",
            phrase!("names must be unique"),
        ),
        (
            "[[line]]\nname = 'a'\nparent = 'rot' #!",
            phrase!("unknown parent \"rot\"; expected one of root"),
        ),
        ("[[line]]\nname = 'a'\nparent = 'a' #!", phrase!("a cycle (a)")),
        (
            "[[line]]\nname = 'tail'\nparent = 'a'\n[[line]]\nname = 'a'\nparent = 'b' #!\n[[line]]\nname = 'b'\nparent = 'a'",
            phrase!("a cycle (a, b)"),
        ),
        (
            "[[line]]\nname = 'a'\nparent = 'root'\nbatteries_first = true #!",
            phrase!("only the root"),
        ),
        (
            "[[variant]]\nname = 'v'\nline = [{ name = 'root', parent = 'root' }] #!",
            phrase!("v: [[line]] \"root\": the parents form a cycle"),
        ),
        (
            "[[variant]]\nname = 'v'\nline = [{ name = 'rot', import = '1 kW' }] #!",
            phrase!("only one can be the root"),
        ),
    ] {
        refused(&format!("{ISLAND}{terms}"), words);
    }
}

#[test]
fn a_member_is_known_and_on_one_line() {
    let lane = "[[line]]\nname = 'lane'\nparent = 'root'\n";
    refused(
        &format!("{ISLAND}members = [\n'A',\n'Z', #!\n]"),
        phrase!("no member matches \"Z\""),
    );
    refused(
        &format!("{ISLAND}members = ['B']\n{lane}members = ['B'] #!"),
        phrase!("\"B\" is already on \"root\""),
    );
    refused(
        &format!("{ISLAND}members = ['B']\n{lane}members = ['*'] #!"),
        phrase!("\"B\" is already on \"root\""),
    );
}

#[test]
fn a_limit_is_a_power() {
    for limit in ["'5 kWh'", "5", "'5'", "'-1 kW'", "true", "'5 kVA'"] {
        let words = phrase!("expected a power such as \"5 kW\"");
        refused(&format!("[[line]]\nname = 'root'\nexport = {limit} #!"), words);
    }
    refused(
        &format!("{ISLAND}[sweep]\n'line.root.import' = ['2 kWh'] #!"),
        phrase!("expected a power"),
    );
    refused(
        "[[line]]\nname = 'root'\nimport = '1,500 W' #!",
        phrase!("could be thousands"),
    );
    refused(
        "[[line]]\nname = 'root'\nlimit = '1 kW' #!",
        phrase!("unknown field `limit`"),
    );
}

#[test]
fn fairness_and_firm_agreements_without_imports_are_refused() {
    refused(
        &format!("{ISLAND}{SHARING}[fairness] #!\nshapley = 'exact'"),
        phrase!("Shapley values can't account for lines"),
    );
    let firm = "[[ppa]]\nseller = 'A'\nbuyer = 'B'\nprice = '9 ct'\nat_most = '1 Wh'\ndelivery = 'firm'";
    refused(
        &format!("{ISLAND}{firm} #!"),
        phrase!("the line \"root\" can't import"),
    );
    let variant = "[[variant]] #!\nname = 'v'\nline = [{ name = 'root', import = '0 W' }]";
    refused(
        &format!("{firm}\n{variant}"),
        phrase!("v: the firm agreement of A with B"),
    );
}

#[test]
fn only_a_variant_without_lines_can_be_operated() {
    let head = community(&["A", "B"], TARIFF) + SHARING + "[operation]\nfrom = '2026-06-01'\n";
    let source = Source {
        text: format!("{head}{ISLAND}[[variant]]\nname = 'real'\nline = false"),
        ..Source::default()
    };
    let error = Operation::of(&source, None).expect_err("refused").to_string();
    let number = head.lines().count() + 1;
    let expected = phrase!("line {number}: only a study can have `line`", number);
    assert!(error.says_first(expected), "{error}");
    Operation::of(&source, Some("real")).expect("accepted");
}
