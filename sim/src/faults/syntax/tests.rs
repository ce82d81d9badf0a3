//! Checks that every kind of [`Step`] has a syntax in both directions, which the compiler can't.

use std::collections::BTreeSet;

use super::*;

/// Reads a step that gives one step. Node 6 may join, so it is valid in every step.
fn read(text: &str) -> Step {
    let step: WrittenStep = toml::from_str(text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    let timed = step.read(5, &[6].into());
    timed
        .unwrap_or_else(|error| panic!("{error}\n{text}"))
        .remove(0)
        .step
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
        Side(_) => &["nodes = [1, 2]"],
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
pub(crate) fn examples() -> Vec<(&'static str, Step)> {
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

/// The names of an enum's variants. They are taken from its source, because a list here could be forgotten
/// too.
fn variants(source: &'static str, name: &str) -> BTreeSet<&'static str> {
    let head = format!("pub enum {name}<N = u64> {{");
    let declaration = source.lines().skip_while(|line| *line != head);
    let lines = declaration.take_while(|line| *line != "}");

    let words = lines.map(|line| first_word(line.trim_start()));
    let variants = BTreeSet::from_iter(words.filter(|word| word.starts_with(char::is_uppercase)));
    assert!(!variants.is_empty(), "`{name}` has moved");
    variants
}

#[test]
fn every_variant_is_read_from_a_scenario_and_written_back() {
    let mut all = examples();
    all.push(("heal", Fault::Partition(Partition::Ring).ends()));
    all.push(("mtu", Step::line(1, LineProperty::Mtu, 0)));
    all.push((
        "rot",
        Step::from(Fault::Rot { node: Target::Leader }).planned(None),
    ));

    let mut without_name = BTreeSet::new();
    for (source, name) in [
        (include_str!("../fault.rs"), "Fault"),
        (
            include_str!("../../../../node/tools/local-cluster/src/faults/partition.rs"),
            "Partition",
        ),
        (include_str!("../step.rs"), "Step"),
        (include_str!("../step.rs"), "Ending"),
        (include_str!("../step.rs"), "Order"),
    ] {
        without_name.extend(variants(source, name));
    }

    for (name, step) in all {
        assert_eq!(
            step.name(),
            name,
            "`Arguments::can_build` must recognise {step:?}"
        );
        assert_eq!(
            read(&step.to_toml(1_000)),
            step,
            "`to_toml` must write all fields"
        );

        // A step nests its variants, as in `Inject(Partition(Ring))`.
        for variant in format!("{step:?}").split('(') {
            without_name.remove(first_word(variant));
        }
    }
    assert!(
        without_name.is_empty(),
        "add {without_name:?} to `NAMES` in faults/syntax/mod.rs"
    );
}
