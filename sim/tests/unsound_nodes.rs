//! A node that computes wrongly is shown as such, and too many unsound nodes break no guarantee.

use phrases::{Only, phrase};
use serde_json::{Value, json};

use crate::folder::{Folder, assert_contains};

fn folder(nodes: u64, faults: &str) -> Folder {
    let scenario = format!(
        "title = 't'\nnodes = {nodes}\nduration = '4s'\nfault = [{faults}]
        meter = [{{ name = 'wheel', node = 1, wh = -900 }}, {{ name = 'bindery', node = 2, wh = 650 }}]
        ppa = [{{ id = 'glue', seller = 'wheel', buyer = 'bindery', energy = '1kWh', price = '13ct' }}]"
    );
    Folder::with(&[("s.toml", &scenario)])
}

fn guarantee<'a>(result: &'a Value, name: &str) -> &'a Value {
    let mut guarantees = result["guarantees"].as_array().expect("a list").iter();
    guarantees
        .find(|guarantee| guarantee["what"] == name)
        .expect(name)
}

#[test]
fn a_wrong_node_is_set_apart_from_its_alarm_on() {
    let folder = folder(3, "{ at = '2200ms', do = 'wrong', node = 3 }");
    let result = folder.json("scenario s.toml --html s.html", 0);

    assert_eq!(result["nodes_agree"], true);
    let agreement = &result["agreement"];
    let before = &agreement["faults"][0]["before"];
    assert_eq!(before["3"], before["1"]);
    for blocks in [&agreement["faults"][0]["during"], &agreement["at_end"]] {
        assert_eq!(
            [&blocks["3"]["alarm"], &blocks["3"]["digest"]],
            [&json!(true), &Value::Null]
        );
        assert!(
            blocks["1"]["alarm"] == false && blocks["1"]["digest"].is_string(),
            "{blocks}"
        );
    }
    assert_contains(
        &folder.read("s.html"),
        &[
            phrase!(">alarm on n3: its actors disagree with its ledger, and it has stopped signing</text>"),
            phrase!("<title>n3: alarm, not signing</title>"),
            phrase!(", ALARM, not signing</td>"),
        ],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_without_enough_signers_only_certificates_are_not_checked() {
    for fault in ["wrong", "empty-disk"] {
        let folder = folder(5, &format!("{{ at = '2200ms', do = '{fault}', nodes = [4, 5] }}"));
        let result = folder.json("scenario s.toml", 1);

        assert_eq!(result["report"]["violations"], json!([]), "{fault}");
        assert_contains(
            &result["verdict"].to_string(),
            &[phrase!("the trade never got its bills")],
        );
        assert_eq!(
            guarantee(&result, "recovery")["why"].as_str().expect("a reason"),
            Only(phrase!(
                "not checked: faults left 3 sound voters of 5, but a certificate needs 4"
            ))
        );
        for safety in ["agreement", "durability", "oracle", "state machine safety"] {
            assert_eq!(guarantee(&result, safety)["status"], "met", "{fault}: {safety}");
        }
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_without_a_sound_majority_writes_are_not_checked_and_a_sweep_has_its_tables() {
    let folder = folder(3, "{ at = '2200ms', do = 'empty-disk', nodes = [2, 3] }");
    let result = folder.json("scenario s.toml", 1);
    assert_eq!(result["report"]["violations"], json!([]));
    assert_eq!(
        guarantee(&result, "majority progress")["why"]
            .as_str()
            .expect("a reason"),
        Only(phrase!(
            "not checked: faults left 1 sound voter of 3, but a certificate needs 2 and a write 2"
        ))
    );

    let printed = folder.run("sweep s.toml --out tables", 0);
    assert_contains(&printed, &[phrase!("the trade never got its bills")]);
    assert_eq!(folder.read("tables/sweep.csv").lines().count(), 2);
}

#[test]
fn one_sound_node_does_not_agree_with_itself() {
    let folder = folder(3, "{ at = '2200ms', do = 'wrong', nodes = [1, 2] }");
    let result = folder.json("scenario s.toml", 1);

    assert_eq!(result["nodes_agree"], Value::Null);
    assert_eq!(
        guarantee(&result, "agreement")["why"].as_str().expect("a reason"),
        Only(phrase!(
            "not checked: without n1 and n2, no two nodes are left to compare"
        ))
    );
}
