//! Undoing wrong imports, and the notes that lead there.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::estimates::{LOCATION, message};
use super::quantities::Metered;
use super::{FIRST, Node, table};
use crate::common::cluster::SOON;
use crate::common::{JsonOutput, Output, eventually, gridseal};

impl Node {
    /// Clears the day of [`FIRST`].
    #[track_caller]
    fn clear(&self, meter_and_options: &str) -> JsonOutput {
        let day = "--from 2025-03-04 --to 2025-03-04 --zone Europe/Vienna";
        self.command(&format!("import --json {day} --clear {meter_and_options}"))
            .parse()
    }

    /// The kWh drawn and fed in on the final bill of the first quarter-hours, and whether it names estimates.
    fn billed(&self, meter: &str, quarters: u64) -> Value {
        let request = json!({"assetId": meter, "from": FIRST, "to": FIRST + quarters - 1});
        let period = eventually("a final bill", SOON, || {
            let answer = self.0.ok(1, "balancing.bill", &request);
            (answer["bill"]["final"] == true).then(|| answer["bill"]["period"].clone())
        });
        assert!(!period["metered"].to_string().contains('#'), "{period}");
        let remarks = period["remarks"].as_array().expect("a list");
        let is_estimated = remarks.iter().any(|remark| remark["remark"] == "estimated");
        json!({"drawn": period["drawnKwh"], "fedIn": period["fedInKwh"], "estimated": is_estimated})
    }
}

#[test]
fn clearing_and_importing_again_bills_the_right_file_alone() {
    let node = Node::start();
    // The last value is within the tolerance for rounding of a cleared 0.
    let right = table("Verbrauch (kWh)", &["2,0000", "0,0000", "0,0011"]);
    for heading in ["Verbrauch", "Bezug", "Einspeisung"] {
        let options = ["--seal", "--counter=false", "--meter", heading];
        let wrong = table(&format!("{heading} (kWh)"), &["0,000", "3,000", "4,000", "5,000"]);
        node.import(&options, &[&wrong]);
        let replacing = [&options[..], &["--replace-label", "Bezug"]].concat();
        node.import(&replacing, &[&right]);

        for _ in 0..2 {
            assert_ne!(node.clear(heading).json["cleared"], 0);
            let again = node.clear(&format!("{heading} --seal")).json;
            assert_eq!(again["cleared"], 0);
            assert_eq!(
                node.billed(heading, 4),
                json!({"drawn": "0.000", "fedIn": "0.000", "estimated": true})
            );

            node.import(&options, &[&right]);
            if heading == "Einspeisung" {
                // The other direction may have a file of its own, so it stays cleared until the user says
                // otherwise.
                assert_eq!(
                    node.billed(heading, 3),
                    json!({"drawn": "2.001", "fedIn": "0.000", "estimated": true})
                );
                node.import(&[&options[..], &["--replace-label", heading]].concat(), &[&right]);
            }
            assert_eq!(
                node.billed(heading, 3),
                json!({"drawn": "2.001", "fedIn": "0.000", "estimated": false}),
                "{heading}"
            );
            assert_eq!(
                node.billed(heading, 4),
                json!({"drawn": "2.001", "fedIn": "0.000", "estimated": true})
            );
        }
    }
}

#[test]
fn one_registers_file_leaves_the_other_cleared() {
    let node = Node::start();
    let options = ["--seal", "--meter", "m"];
    let [high, low] = ["Bezug HT (kWh)", "Bezug NT (kWh)"].map(|heading| table(heading, &["1,000", "0,000"]));
    node.import(&options, &[&high, &low]);
    node.clear("m");

    node.import(&options, &[&high]);
    assert_eq!(
        node.billed("m", 2),
        json!({"drawn": "1.000", "fedIn": "0.000", "estimated": true})
    );
    node.import(&options, &[&low]);
    assert_eq!(
        node.billed("m", 2),
        json!({"drawn": "2.000", "fedIn": "0.000", "estimated": false})
    );
}

#[test]
fn estimates_refill_cleared_values_and_a_files_own_estimate_of_0_stays_one() {
    let node = Node::start();
    node.import(&["--seal"], &[&message(5, true, 0)]);
    let feed_in = table("Einspeisung (kWh)", &["1,0", "1,0"]);
    node.import(&["--seal", "--meter", LOCATION], &[&feed_in]);
    assert_eq!(
        node.billed(LOCATION, 2),
        json!({"drawn": "0.000", "fedIn": "2.000", "estimated": true})
    );

    node.import(&[], &[&message(6, false, 9)]);
    node.clear(LOCATION);
    node.import(&["--seal"], &[&message(5, true, 3)]);
    assert_eq!(
        node.billed(LOCATION, 2),
        json!({"drawn": "6.000", "fedIn": "0.000", "estimated": true})
    );
}

#[test]
fn clearing_keeps_and_names_live_values_and_other_periods() {
    let node = Node::start();
    for (label, drawn) in [
        ("virtual_1", 1),
        ("live", 2),
        ("measured#1 forwarder 5c0ffee1 live", 0),
        ("drawn", 4),
        ("own", 8),
        ("wrong", 16),
    ] {
        node.set("mill", label, drawn);
    }
    node.set("barn", "wrong", 32);
    node.command(&format!(
        "call balancing.setSettlement meterId=mill epoch={} drawn=64Wh label=wrong",
        FIRST + 96
    ));

    let cleared = node.clear("mill --keep-label own");
    let notes = cleared.stderr;
    assert_eq!(cleared.json, json!({"cleared": 1, "kept": 4, "sealedEpochs": 0}));
    for named in [
        "\"virtual_1\"",
        "\"live\"",
        "\"drawn\"",
        "\"own\"",
        phrase!("right after"),
    ] {
        assert!(notes.says(named), "{named}: {notes}");
    }
    assert_eq!(node.metered("mill", 0), Metered::only_drawn(15));

    node.clear("mill --replace-label drawn");
    assert_eq!(node.metered("mill", 0), Metered::only_drawn(3));
    assert_eq!(node.metered("mill", 96), Metered::only_drawn(64));
    assert_eq!(node.metered("barn", 0), Metered::only_drawn(32));
    assert_eq!(
        node.0
            .cli(&["import", "--clear", "mil", "--month", "2025-03"])
            .code,
        1
    );
}

#[test]
fn clearing_needs_a_period_and_takes_no_files() {
    for line in [
        "import --clear mill",
        "import --clear mill --from 1",
        "import --clear mill --month 2025-03 a.csv",
        "import --clear mill --month 2025-03 --dry-run",
        "import --clear mill --month 2025-03 --flow drawn",
        "import a.csv --from 1 --to 2",
        "import a.csv --month 2025-03",
    ] {
        let Output { code, stderr, .. } = gridseal(&Vec::from_iter(line.split(' ')));
        assert!(code == 2 && stderr.contains("Usage:"), "{line}: {stderr}");
    }
}

#[test]
fn a_call_names_the_label_that_its_value_adds_to() {
    let node = Node::start();
    node.set("mill", "consumption", 1000);
    for (value, is_named) in [
        ("drawn=900Wh label=consumption", false),
        ("drawn=-400Wh label=production", false),
        ("drawn=400Wh label=meter", true),
    ] {
        let notes = node
            .command(&format!(
                "call balancing.setSettlement meterId=mill epoch={FIRST} {value}"
            ))
            .stderr;
        assert_eq!(
            notes.says(phrase!("900 Wh under the label \"consumption\"")),
            is_named,
            "{notes}"
        );
    }
}
