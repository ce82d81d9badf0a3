//! Checks that every variant of [`Fault`] has a syntax in both directions, which the compiler can't.

use std::collections::BTreeSet;

use super::*;

/// Reads a step that gives one fault. Node 6 may join, so it is valid in every step.
fn read(text: &str) -> Fault {
    let step: Step = toml::from_str(text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    let timed = step.read(5, &[6].into());
    timed
        .unwrap_or_else(|error| panic!("{error}\n{text}"))
        .remove(0)
        .fault
}

/// Fields for each variant that these arguments can build. No value is a default, so a field that is not
/// written back is noticed.
fn example_fields(takes: &Arguments) -> &'static [&'static str] {
    match takes {
        NoFields(_) => &[""],
        Time(_) => &["for = '2s'"],
        Node(_) | Nodes(_) => &["node = 6"],
        Pair(_) => &["node = 2\nother = 1"],
        Direction(_) => &["from = 2\nto = 1"],
        Side => &["nodes = [1, 2]"],
        Tunnel => &["nodes = [1, 2]\nby = '600 bytes'"],
        Crash { .. } => &["node = 1\nloses = 'some'"],
        CrashAtFile => &["node = 1", "node = 1\nfile = 'signed'"],
        Pause => &["node = 1\nfor = '2s'"],
        SlowDisk => &["node = 1", "node = 1\nby = '2s'"],
        SlowLink => &["from = 2\nto = 1", "from = 2\nto = 1\nby = '2s'"],
        ClockJump => &["node = 1\nby = '-2s'"],
        Line(LineProperty::RoundTrip) => &["node = 1\nby = '300ms'"],
        Line(LineProperty::PacketLoss) => &["node = 1\nby = '1%'"],
        Line(LineProperty::Bandwidth) => &["node = 1\nby = '2Mbit/s'"],
        Line(LineProperty::Mtu) => &["node = 1\nby = '600 bytes'"],
        File(_) => &["node = 1\nfile = 'signed'"],
    }
}

/// Each name with the faults that it can stand for.
pub(crate) fn examples() -> Vec<(&'static str, Fault)> {
    let mut examples = Vec::new();
    for (name, takes) in NAMES {
        for fields in example_fields(takes) {
            examples.push((*name, read(&format!("at = '1s'\ndo = '{name}'\n{fields}"))));
        }
    }
    examples
}

/// The identifier with which a text begins.
fn first_word(text: &str) -> &str {
    text.split(|c: char| !c.is_alphanumeric())
        .next()
        .unwrap_or_default()
}

/// The names of the variants. They are taken from the source, because a list here could be forgotten too.
fn variants() -> BTreeSet<&'static str> {
    let source = include_str!("../mod.rs").lines();
    let declaration = source.skip_while(|line| *line != "pub enum Fault {");
    let lines = declaration.take_while(|line| *line != "}");

    let words = lines.map(|line| first_word(line.trim_start()));
    words
        .filter(|word| word.starts_with(char::is_uppercase))
        .collect()
}

#[test]
fn every_variant_is_read_from_a_scenario_and_written_back() {
    let mut all = examples();
    all.push(("heal", Fault::Ring.ends()));
    all.push(("rot", Fault::OnLeader(Box::new(Fault::Rot(LEADER)), None)));

    let mut without_name = variants();
    assert!(without_name.contains("Partition"), "`Fault` has moved");

    for (name, fault) in all {
        assert_eq!(fault.name(), name, "`can_build` must recognise {fault:?}");
        assert_eq!(
            read(&fault.to_step(1_000)),
            fault,
            "`to_step` must write all fields"
        );
        without_name.remove(first_word(&format!("{fault:?}")));
    }
    assert!(
        without_name.is_empty(),
        "add {without_name:?} to `NAMES` in faults/syntax/mod.rs"
    );
}
