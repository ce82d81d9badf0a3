//! The probes trade in merit order, and the reports say whether the nodes agree on those trades.

use serde_json::{Value, json};

use crate::folder::{Folder, assert_contains};

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap_or_else(|| panic!("{value} is no number"))
}

#[test]
fn the_example_trades_in_merit_order_and_the_cut_off_leader_catches_up() {
    let folder = Folder::with(&[]);
    let result = folder.json("scenario ppa-partition --log events.log", 0);
    let (agreement, fault) = (&result["agreement"], &result["agreement"]["faults"][0]);
    assert_eq!(
        (&result["file"], &result["nodes_agree"]),
        (&json!("ppa-partition"), &json!(true))
    );

    let [first, second] = [0, 1].map(|place| &agreement["ppas"][place]);
    assert_eq!([&first["buyer"], &second["buyer"]], ["laundry", "bakery"]);
    let [first, second] = [first, second].map(|ppa| number(&ppa["delivered_wh"]));
    assert!(first > 0 && first * 300 == second * 700, "{agreement}");
    assert_eq!(number(&agreement["deliveries_compared"]), 2 * first / 700);

    let delivered = |moment: &Value| ["1", "2", "3"].map(|node| number(&moment[node]["delivered_wh"]));
    let [before, during, after] = ["before", "during", "after"].map(|moment| delivered(&fault[moment]));
    assert_eq!(before, [during[0]; 3]);
    assert!(
        0 < during[0] && during[0] < during[1] && during[1] == during[2],
        "{fault}"
    );
    assert!(after == [after[0]; 3] && after[0] >= during[1], "{fault}");
    assert_eq!(delivered(&agreement["at_end"]), [first + second; 3]);
    assert_contains(&folder.read("events.log"), &["no majority answers"]);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_exhaust_says_what_it_compared_and_names_its_worst_run() {
    let folder = Folder::with(&[]);
    let text = folder.run("exhaust --nodes 3 --only cut12-cut13 --html all.html", 0);
    for report in [text, folder.read("all.html")] {
        assert_contains(
            &report,
            &[
                "PPAs delivered energy while the faults lasted in 1 of 1 topology",
                " seals compared between nodes",
                " deliveries compared with the oracle",
                "the nodes agree in 1 of 1 topology",
                " s, in cut12-cut13",
            ],
        );
    }
}

#[test]
fn a_file_takes_precedence_over_an_example_and_an_unknown_name_points_to_the_list() {
    let folder = Folder::with(&[("ppa-partition", "nodes = 3")]);
    assert_contains(
        &folder.run("scenario ppa-partition", 2),
        &["missing field `title`"],
    );
    assert_contains(
        &folder.run("scenario ppa", 2),
        &["no such file or example", "--example`"],
    );
    assert_contains(
        &folder.run("--example", 0),
        &["Start with these:\n  ppa-partition "],
    );
}
