//! Imports for a meter that also sends register readings.

use std::fs::File;
use std::ops::{Range, RangeInclusive};

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::quantities::Metered;
use super::{FIRST, Node, table, write};
use crate::common::cluster::SOON;
use crate::common::{Output, copy};

const REPLACE: [&str; 4] = ["--meter", "m", "--replace-label", "virtual_2"];
const REPLACE_DRAWN: [&str; 4] = ["--meter", "m", "--replace-label", "drawn"];

impl Node {
    /// Sends a reading at the start of a quarter-hour.
    fn read(&self, quarter: u64, value: u64) -> Output {
        let (time, value) = (
            format!("time={}", (FIRST + quarter) * 900_000),
            format!("reading={value}"),
        );
        self.0
            .cli(&["call", "metering.updateReading", "meterId=m", &time, &value])
    }

    /// Forwards readings at the starts of quarter-hours, and returns the exit code.
    fn forward(&self, label: &str, readings: &[(u64, u64)]) -> Option<i32> {
        let folder = self.0.path("site");
        let config = format!(
            "[[meter]]\nid = 'm'\ntopic = 'm'\nunit = 'Wh'\nmax_kw = 100\ntime = 't'\nregisters = [{{ direction = 'drawn', path = 'wh', label = '{label}' }}]"
        );
        let lines: Vec<_> = readings
            .iter()
            .map(|(quarter, wh)| format!("m {}", json!({"t": (FIRST + quarter) * 900, "wh": wh})))
            .collect();
        let input = File::open(write(&folder, "lines", &lines.join("\n"))).expect("the file");
        let mut command = crate::common::program();
        command.args([
            "forward",
            &write(&folder, "forward.toml", &config),
            "--node",
            &self.0.api(1),
        ]);
        command.stdin(input).output().expect("it runs").status.code()
    }

    /// Checks that an import is refused for this reason, and changes nothing.
    #[track_caller]
    fn refuses(&self, options: &[&str], file: &str, reason: &str) {
        let before = self.drawn::<6>();
        let Output { code, stderr, .. } = self.run(options, &[file]);
        assert!(code == 2 && stderr.says(reason), "{code}: {stderr}");
        assert_eq!(self.drawn(), before);
    }

    fn drawn<const N: usize>(&self) -> [i64; N] {
        std::array::from_fn(|quarter| self.metered("m", quarter as u64).drawn_wh)
    }

    /// The quarter-hours of the estimates on the bill of the first six.
    fn billed_estimates(&self) -> Vec<RangeInclusive<u64>> {
        for epoch in FIRST..FIRST + 6 {
            self.0.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch}));
        }
        let bill = crate::common::eventually("a final bill", SOON, || {
            let response = self.0.ok(
                1,
                "balancing.bill",
                &json!({"assetId": "m", "from": FIRST, "to": FIRST + 5}),
            );
            (response["bill"]["final"] == true).then_some(response)
        });
        let remarks = bill["bill"]["period"]["remarks"]
            .as_array()
            .expect("a list")
            .iter();
        let quarter = |epoch: &Value| epoch.as_u64().expect("an epoch") - FIRST;
        remarks
            .filter(|span| span["remark"] == "estimated")
            .map(|span| quarter(&span["first"])..=quarter(&span["last"]))
            .collect()
    }
}

#[test]
fn a_reading_over_imported_values_is_refused_with_the_command_that_continues() {
    let node = Node::start();
    node.read(0, 1000);
    node.import(
        &["--meter", "m"],
        &[&table("Verbrauch (kWh)", &["0,400", "0,300"])],
    );
    let output = node.read(2, 1700);
    let said = output.text();
    assert_eq!(output.code, 1, "{said}");
    let command = said
        .split('`')
        .find_map(|part| part.split_once(" call "))
        .expect(&said)
        .1;
    let Output { code, stderr, .. } = node
        .0
        .cli(&Vec::from_iter(["call"].into_iter().chain(command.split(' '))));
    assert_eq!(code, 0, "{stderr}");
    assert_eq!(node.read(3, 1750).code, 0);
    assert_eq!(node.drawn(), [400, 300, 50]);
}

#[test]
fn a_spread_reading_is_an_estimate_until_the_whole_gap_is_imported() {
    let node = Node::start();
    node.read(0, 0);
    node.read(6, 600);
    assert_eq!(node.billed_estimates(), Vec::from_iter(std::iter::once(0..=5)));
    let rows = ["0,400", "0,100", "0,100", "0,000", "0,000", "0,000"];
    let [part, whole] = [&rows[..2], &rows].map(|rows| table("Verbrauch (kWh)", rows));
    for (options, file, expected) in [
        (&REPLACE[..2], &whole, phrase!("register readings")),
        (&REPLACE[..], &part, phrase!("300 Wh would be billed twice")),
    ] {
        node.refuses(options, file, expected);
        assert_eq!(node.drawn(), [100; 6]);
    }
    node.import(&REPLACE, &[&whole]);
    assert_eq!(node.drawn(), [400, 100, 100, 0, 0, 0]);
    assert_eq!(node.billed_estimates(), []);
}

#[test]
fn a_part_of_zero_is_replaced_only_on_request() {
    let node = Node::start();
    node.read(0, 0);
    node.read(1, 0);
    let file = table("Verbrauch (kWh)", &["0,400", "0,300"]);
    let Output { code, stderr, .. } = node.run(&REPLACE[..2], &[&file]);
    assert!(
        code == 1 && stderr.contains("--replace-label virtual_2"),
        "{stderr}"
    );
    node.import(&REPLACE, &[&file]);
    assert_eq!(node.drawn(), [400, 300]);
}

#[test]
fn the_other_direction_and_energy_declared_separate_add_to_readings() {
    let node = Node::start();
    node.read(0, 0);
    node.read(1, 10);
    let file = |heading| table(heading, &["0,400", "0,300"]);
    node.import(
        &["--meter", "m", "--keep-label", "virtual_2"],
        &[&file("Verbrauch (kWh)")],
    );
    node.import(&["--meter", "m"], &[&file("Einspeisung (kWh)")]);
    assert_eq!(node.read(2, 30).code, 0);
    assert_eq!(
        [0, 1].map(|quarter| node.metered("m", quarter)),
        [
            Metered {
                drawn_wh: 410,
                fed_in_wh: 400
            },
            Metered {
                drawn_wh: 320,
                fed_in_wh: 300
            }
        ]
    );
}

/// A logger's file for some of six quarter-hours, in which 600 Wh flowed.
fn logged(quarters: Range<usize>) -> String {
    let whole = table(
        "Verbrauch (kWh)",
        &["0,250", "0,150", "0,030", "0,050", "0,000", "0,120"],
    );
    let lines: Vec<_> = whole.lines().collect();
    format!("{}\n{}\n", lines[0], lines[1..][quarters].join("\n"))
}

const LOGGED: [i64; 6] = [250, 150, 30, 50, 0, 120];

#[test]
fn a_forwarded_gap_keeps_its_sum_under_any_label() {
    // The file's own label is `Verbrauch`, which it overwrites without an option.
    for label in ["Verbrauch", "drawn"] {
        let node = Node::start();
        assert_eq!(node.forward(label, &[(0, 1_000), (6, 1_600)]), Some(0));
        node.refuses(
            &REPLACE_DRAWN,
            &logged(0..2),
            phrase!("200 Wh would be billed twice"),
        );
        node.refuses(
            &REPLACE_DRAWN,
            &logged(2..6),
            phrase!("200 Wh would not be billed"),
        );
        node.import(&REPLACE_DRAWN, &[&logged(0..6)]);
        assert_eq!(node.drawn(), LOGGED);
    }
}

#[test]
fn a_forwarder_books_only_what_an_import_has_left_of_a_gap() {
    // Under another label than the file's, the imported epochs are reported as overlaps.
    for (label, code) in [("Verbrauch", 0), ("drawn", 1)] {
        let (node, options) = (Node::start(), &REPLACE_DRAWN);
        node.import(options, &[&logged(2..4)]);
        assert_eq!(node.forward(label, &[(0, 1_000), (6, 1_600)]), Some(code));
        assert_eq!(node.drawn(), [130, 130, 30, 50, 130, 130]);
        assert_eq!(node.billed_estimates(), [0..=1, 4..=5]);
        node.refuses(options, &logged(0..2), phrase!("140 Wh would be billed twice"));
        node.import(options, &[&logged(0..6)]);
        assert_eq!(node.forward(label, &[]), Some(code));
        assert_eq!(node.drawn(), LOGGED);
    }
}

#[test]
fn a_forwarder_resends_what_a_plain_copy_lacks_and_keeps_a_correction() {
    let mut node = Node::start();
    assert_eq!(node.forward("drawn", &[(0, 1_000), (1, 1_100)]), Some(0));
    node.0.kill9(1);
    copy(&node.0.path("data"), &node.0.path("copy"));
    node.0.restart(1);
    assert_eq!(node.forward("drawn", &[(2, 1_300), (3, 1_600)]), Some(0));

    // The first time it has a new total, which must not hide the loss. The second time it has nothing to
    // deliver.
    for readings in [&[(4, 2_000)][..], &[]] {
        node.0.kill9(1);
        std::fs::remove_dir_all(node.0.path("data")).expect("the folder");
        copy(&node.0.path("copy"), &node.0.path("data"));
        node.0.restart(1);
        assert_eq!(node.drawn(), [100, 0, 0, 0]);

        assert_eq!(node.forward("drawn", readings), Some(0));
        assert_eq!(node.drawn(), [100, 200, 300, 400]);
    }

    node.command(&format!("book m --drawn 0Wh --at {}", FIRST + 3));
    assert_eq!(node.forward("drawn", &[]), Some(0));
    assert_eq!(node.drawn(), [100, 200, 300, 0]);
}

#[test]
fn a_short_gap_with_unequal_parts_keeps_its_sum_unless_the_readings_are_overridden() {
    let node = Node::start();
    node.read(0, 0);
    let reading = json!({"meterId": "m", "time": (FIRST + 2) * 900_000 + 450_000, "reading": 400});
    node.0.ok(1, "metering.updateReading", &reading);
    node.read(3, 430);
    node.read(6, 600);
    assert_eq!(node.drawn(), [160, 160, 110, 56, 57, 57]);
    node.refuses(&REPLACE, &logged(0..2), phrase!("80 Wh would be billed twice"));
    node.import(
        &[&REPLACE[..], &["--override-readings"]].concat(),
        &[&logged(0..2)],
    );
    // An interrupted import leaves the same state, and can be repeated.
    node.import(&REPLACE, &[&logged(0..3)]);
    assert_eq!(node.drawn(), [250, 150, 30, 56, 57, 57]);
}

#[test]
fn a_forwarders_totals_are_never_offered_to_be_kept_beside_the_files() {
    let node = Node::start();
    assert_eq!(
        node.forward("main", &[(0, 5_000), (1, 5_900), (2, 6_800)]),
        Some(0)
    );
    let file = table("Verbrauch (kWh)", &["0,910", "0,910"]);
    let Output { code, stderr, .. } = node.run(&["--meter", "m"], &[&file]);
    assert!(
        code == 2 && stderr.contains("gridseal forward`") && !stderr.contains("--keep-label"),
        "{stderr}"
    );
    let Output { code, stderr, .. } = node.run(&["--meter", "m", "--replace-label", "main"], &[&file]);
    assert!(code == 0 && !stderr.contains("--keep-label"), "{stderr}");
    assert_eq!(node.drawn(), [910, 910]);
}
