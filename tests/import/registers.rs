//! Imports for a meter that also sends register readings.

use serde_json::json;

use super::{FIRST, Node, table};

const REPLACE: [&str; 4] = ["--meter", "m", "--replace-label", "virtual_2"];

impl Node {
    /// Sends a reading at the start of a quarter-hour, and returns the exit code and all output.
    fn read(&self, quarter: u64, value: u64) -> (i32, String) {
        let (time, value) = (
            format!("time={}", (FIRST + quarter) * 900_000),
            format!("reading={value}"),
        );
        let (code, out, notes) = self
            .0
            .cli(&["call", "metering.updateReading", "meterId=m", &time, &value]);
        (code, out + &notes)
    }

    fn drawn<const N: usize>(&self) -> [i64; N] {
        std::array::from_fn(|quarter| self.metered("m", quarter as u64)[0])
    }

    /// The first and last quarter-hours of the estimates on the bill of the first six.
    fn billed_estimates(&self) -> Vec<[u64; 2]> {
        for epoch in FIRST..FIRST + 6 {
            self.0.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch}));
        }
        let bill = crate::common::eventually("a final bill", std::time::Duration::from_secs(30), || {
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
        remarks
            .filter(|span| span["remark"] == "estimated")
            .map(|span| ["first", "last"].map(|edge| span[edge].as_u64().expect("an epoch") - FIRST))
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
    let (code, said) = node.read(2, 1700);
    assert_eq!(code, 1, "{said}");
    let command = said
        .split('`')
        .find_map(|part| part.split_once(" call "))
        .expect(&said)
        .1;
    let (code, _, said) = node
        .0
        .cli(&Vec::from_iter(["call"].into_iter().chain(command.split(' '))));
    assert_eq!(code, 0, "{said}");
    assert_eq!(node.read(3, 1750).0, 0);
    assert_eq!(node.drawn(), [400, 300, 50]);
}

#[test]
fn a_spread_reading_is_an_estimate_until_the_whole_gap_is_imported() {
    let node = Node::start();
    node.read(0, 0);
    node.read(6, 600);
    assert_eq!(node.billed_estimates(), [[0, 5]]);
    let rows = ["0,400", "0,100", "0,100", "0,000", "0,000", "0,000"];
    let [part, whole] = [&rows[..2], &rows].map(|rows| table("Verbrauch (kWh)", rows));
    for (options, file, expected) in [
        (&REPLACE[..2], &whole, "register readings"),
        (&REPLACE[..], &part, "300 Wh would be billed twice"),
    ] {
        let (code, _, error) = node.run(options, &[file]);
        assert!(code == 2 && error.contains(expected), "{error}");
        assert_eq!(node.drawn(), [100; 6]);
    }
    node.import(&REPLACE, &[&whole]);
    assert_eq!(node.drawn(), [400, 100, 100, 0, 0, 0]);
    assert_eq!(node.billed_estimates(), [[0; 2]; 0]);
}

#[test]
fn a_part_of_zero_is_replaced_only_on_request() {
    let node = Node::start();
    node.read(0, 0);
    node.read(1, 0);
    let file = table("Verbrauch (kWh)", &["0,400", "0,300"]);
    let (code, _, error) = node.run(&REPLACE[..2], &[&file]);
    assert!(
        code == 1 && error.contains("--replace-label virtual_2"),
        "{error}"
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
    assert_eq!(node.read(2, 30).0, 0);
    assert_eq!(
        [0, 1].map(|quarter| node.metered("m", quarter)),
        [[410, 400], [320, 300]]
    );
}

#[test]
fn a_short_or_forwarded_gap_is_replaced_only_as_a_whole() {
    for label in ["virtual_2", "drawn", "mains"] {
        let node = Node::start();
        if label == "virtual_2" {
            node.read(0, 0);
            node.read(4, 400);
        } else {
            for epoch in FIRST..FIRST + 4 {
                for (label, drawn) in [(label.to_owned(), 100), (format!("estimated#1 {label}"), 0)] {
                    let total = json!({"meterId": "m", "epoch": epoch, "label": label, "drawn": drawn});
                    node.0.ok(1, "balancing.setSettlement", &total);
                }
            }
        }
        let options = ["--meter", "m", "--replace-label", label];
        let rows = ["0,250", "0,150", "0,000", "0,000"];
        let (code, _, error) = node.run(&options, &[&table("Verbrauch (kWh)", &rows[..2])]);
        assert!(
            code == 2 && error.contains("200 Wh would be billed twice"),
            "{label}: {error}"
        );
        assert_eq!(node.drawn(), [100; 4]);
        node.import(&options, &[&table("Verbrauch (kWh)", &rows)]);
        assert_eq!(node.drawn(), [250, 150, 0, 0]);
    }
}
