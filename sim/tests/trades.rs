//! A scenario's own PPAs and those of the probes trade in merit order, and the reports say whether the nodes
//! agree on those trades.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use crate::folder::{Folder, assert_contains};

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap_or_else(|| panic!("{value} is no number"))
}

#[test]
fn the_example_trades_in_merit_order_and_the_cut_off_leader_catches_up() {
    let folder = Folder::with(&[]);
    let result = folder.json("scenario ppa-partition --log events.log --html run.html", 0);
    let (agreement, fault) = (&result["agreement"], &result["agreement"]["faults"][0]);
    assert_eq!(
        (&result["file"], &result["nodes_agree"]),
        (&json!("ppa-partition"), &json!(true))
    );

    let trade = &result["trade"];
    assert_eq!(
        trade["bills"],
        json!({"roof": -1_220_000, "laundry": 860_000, "bakery": 360_000})
    );
    // In epoch 5, the bakery first got all it needed, because the laundry's value and its new price were
    // waiting at node 1.
    let correction = &trade["corrections"][1];
    assert_eq!(correction["epoch"], 5);
    assert_eq!(
        correction["first"],
        json!([{"wh": 0, "amount": 0}, {"wh": 700, "amount": 105_000}])
    );
    assert_eq!(
        correction["corrected"],
        json!([{"wh": 700, "amount": 168_000}, {"wh": 300, "amount": 45_000}])
    );

    let availability = &result["availability"];
    assert!(
        number(&availability["longest_outage"]["ms"]) < 1_000,
        "{availability}"
    );
    assert!(
        number(&availability["longest_cut_off_wait"]["ms"]) > 5_800,
        "{availability}"
    );
    assert_eq!(result["drawn_settings"], json!([]));

    let delivered = |moment: &Value| ["1", "2", "3"].map(|node| number(&moment[node]["delivered_wh"]));
    let [before, during, after] = ["before", "during", "after"].map(|moment| delivered(&fault[moment]));
    assert_eq!(before, [during[0]; 3]);
    assert!(
        0 < during[0] && during[0] < during[1] && during[1] == during[2],
        "{fault}"
    );
    assert!(after == [after[0]; 3] && after[0] >= during[1], "{fault}");
    assert_eq!(delivered(&agreement["at_end"]), [6_400; 3]);
    assert_contains(&folder.read("events.log"), &[phrase!("no majority answers")]);
    assert_contains(
        &folder.read("run.html"),
        &[
            phrase!(">n1 has 2.2 kWh<"),
            phrase!(">n2 and n3 have 5.4 kWh<"),
            phrase!(
                "bake: the first seals delivered 2800 Wh for 0.42, which was corrected to 1600 Wh for 0.24"
            ),
            "<details><summary><h2>Timeline",
        ],
    );
}

/// Delivers 500 Wh at 10 ct, 200 Wh at 10 ct, 200 Wh at 30 ct, and then nothing.
const CHANGING: &str = "title = 't'\nnodes = 1\nduration = '5s'
    meter = [{ name = 'pv', node = 1, wh = -900 }, { name = '<ann>', node = 1, wh = 600 }]
    ppa = [{ id = 'sun', seller = 'pv', buyer = '<ann>', energy = '500Wh', price = '10ct' }]
    change = [
        { at = '4900ms', node = 1, from_epoch = 4, ppa = 'sun', end = true },
        { at = '0s', node = 1, from_epoch = 2, ppa = 'sun', energy = '0.2kWh' },
        { at = '0s', node = 1, from_epoch = 3, ppa = 'sun', price = '30ct' },
    ]\n";

#[test]
fn changes_apply_from_their_epochs_and_a_wrong_amount_fails() {
    let expect =
        "expect = ['delivery from pv to <ann> is 0.9 kWh', 'bill of pv is -0.13', 'bill of <ann> is 0.14']";
    let folder = Folder::with(&[("s.toml", &format!("{CHANGING}{expect}"))]);
    assert_contains(
        &folder.run("scenario s.toml --html run.html", 1),
        &[
            phrase!("✗ bill of <ann> is 0.14: 1 node billed 0.13"),
            phrase!("epoch 4 was first sealed before"),
            phrase!("FAILED: 3 of 4 expectations met"),
        ],
    );

    let page = folder.read("run.html");
    assert!(page.says(phrase!("<details open><summary><h2>Timeline")) && !page.contains("<ann>"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_exhaust_keeps_the_trade_and_its_expectations() {
    let folder = Folder::with(&[(
        "s.toml",
        &format!("{CHANGING}expect = ['alarm on node 1', 'bill of pv is 0']"),
    )]);
    assert_contains(
        &folder.run("exhaust s.toml --nodes 3 --only cut12-cut13", 1),
        &[phrase!("bill of pv is 0: 3 nodes billed -0.13")],
    );
    assert_contains(
        &folder.read("failed-topologies/3-voters-cut12-cut13.toml"),
        &[
            "settings = \"default\"",
            "trade_from = \"3s\"",
            "test_writes = true",
            "at = \"7900ms\"",
        ],
    );
}

#[test]
fn real_processes_refuse_what_only_the_simulator_can_do_before_they_start() {
    let keys = "rough = true\nfault = [{ at = '1s', do = 'hang-disk', node = 1, for = '1s' }, { at = '1s', do = 'packet-loss', by = '0.5%' }]";
    let folder = Folder::with(&[("s.toml", &format!("{CHANGING}{keys}"))]);
    assert_contains(
        &folder.run("chaos s.toml --data data", 2),
        &[phrase!(
            "`rough`, a `packet-loss` that isn't a whole percentage and the fault `hang-disk`."
        )],
    );
    assert_contains(&folder.run("chaos outage --data data", 2), &["`[community]`"]);
    assert!(!folder.path("data").exists());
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
                phrase!("PPAs delivered energy while the faults lasted in 1 of 1 topology"),
                phrase!(" seals compared between nodes"),
                phrase!(" deliveries compared with the oracle"),
                phrase!("the nodes agree in 1 of 1 topology"),
                phrase!(" s, in cut12-cut13"),
            ],
        );
    }
}

#[test]
fn a_file_takes_precedence_over_an_example_and_an_unknown_name_points_to_the_list() {
    let folder = Folder::with(&[("ppa-partition", "nodes = 10")]);
    assert_contains(
        &folder.run("scenario ppa-partition", 2),
        &[phrase!("`nodes` is 10")],
    );
    assert_contains(
        &folder.run("scenario ppa", 2),
        &[phrase!("no such file or example"), "--example`"],
    );
    assert_contains(
        &folder.run("--example", 0),
        &[phrase!("Start with these:\n  ppa-partition ")],
    );
}

#[test]
fn the_lesson_serves_its_buyers_in_merit_order_and_shows_the_statements() {
    assert_contains(
        &Folder::with(&[]).run("scenario lesson", 0),
        &[
            "  production1 → seller1     500 Wh  metered
  seller1     → buyer1      200 Wh  contract
  bigbalancer → seller1     200 Wh  counter
  seller1     → buyer2      200 Wh  contract
  bigbalancer → seller1     200 Wh  counter
  seller1     → buyer3      100 Wh  contract
  bigbalancer → seller1     100 Wh  counter
  seller1     → bigbalancer 500 Wh  residual\n\n",
            phrase!("5 of 5 expectations met"),
        ],
    );
}

#[test]
fn a_wrong_node_is_honest_until_its_time_and_the_report_explains_the_rest() {
    let scenario = "title = 't'\nnodes = 3\nduration = '3s'
        meter = [{ name = 'pv', node = 1, wh = 900 }, { name = 'ann', node = 1, wh = 500 }]
        ppa = [{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }]
        fault = [{ at = '2100ms', do = 'wrong', node = 2 }]";

    assert_contains(
        &Folder::with(&[("s.toml", scenario)]).run("scenario s.toml", 0),
        &[
            phrase!("n2 raised an alarm at 2."),
            phrase!("0 Wh to ann for 0.00, because pv never feeds in"),
        ],
    );
}

/// A roof with 3 kWh, whose first and last PPA have these further keys, and whose second is `matched`.
fn shared_roof(first: &str, last: &str, rest: &str) -> String {
    let terms = "seller = 'roof', energy = '9kWh', price = '10ct'";
    format!(
        "nodes = 3\nduration = '4s'\n\
         meter = [{{ name = 'roof', node = 1, wh = [-3000] }}, {{ name = 'ann', node = 2, wh = [2000] }},\n\
                  {{ name = 'ben', node = 2, wh = [9000] }}, {{ name = 'cyd', node = 3, wh = [4000] }}]\n\
         ppa = [{{ buyer = 'ann', {terms}, {first} }}, {{ buyer = 'ben', {terms} }}, {{ buyer = 'cyd', {terms}, {last} }}]\n{rest}"
    )
}

#[test]
fn a_sellers_shared_ppas_form_one_pool() {
    for (first, last, [ann, ben, cyd]) in [
        ("", "", [100_000, 0, 200_000]),
        (
            ", share = '50%'",
            ", share = '12.5 %'",
            [150_000, 112_500, 37_500],
        ),
    ] {
        let [first, last] = [first, last].map(|share| format!("delivery = 'shared'{share}"));
        let folder = Folder::with(&[("s.toml", &shared_roof(&first, &last, ""))]);
        assert_eq!(
            folder.json("scenario s.toml", 0)["trade"]["bills"],
            json!({"roof": -300_000, "ann": ann, "ben": ben, "cyd": cyd})
        );
    }
}
