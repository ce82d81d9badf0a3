//! Runs report their availability, and take a cluster file's timing.

use phrases::phrase;
use serde_json::json;

use crate::folder::{Folder, assert_contains};

/// A cluster file with these keys and this many nodes.
fn cluster_file(keys: &str, nodes: u64) -> String {
    let node = |id| format!("[[node]]\nid = {id}\napi = 'host{id}:3000'\npeer = 'host{id}:4000'\n");
    format!("{keys}\n{}", String::from_iter((1..=nodes).map(node)))
}

const PROBES: &str = "title = 't'\nseed = 1\nnodes = 3\nclients = 0\nsettings = 'drawn'\nprobes_from = '0s'\nworkload = { settle = 1 }\n";

#[test]
fn a_run_that_passes_without_writes_says_so() {
    let scenario = format!("{PROBES}duration = '9s'\nfault = [{{ at = '2500ms', do = 'shatter' }}]");
    let result = Folder::with(&[("s.toml", &scenario)]).json("scenario s.toml", 0);
    let availability = &result["availability"];
    // The first probe after the fault is sent at 3 s.
    let outage = &availability["longest_outage"];
    assert_eq!(
        [&outage["from_ms"], &outage["ongoing"]],
        [&json!(3_000), &json!(false)]
    );
    assert!(
        outage["ms"].as_u64() > Some(6_000),
        "it ends after the fault: {outage}"
    );
    assert_eq!(availability["longest_certificate_wait"]["ongoing"], false);
    assert_eq!(availability["elections"], 1);
    assert!(
        availability["commonest_warning"]["count"].as_u64() > Some(0),
        "{availability}"
    );
}

#[test]
fn a_cut_off_follower_is_no_outage_and_drawn_settings_are_reported() {
    let faults = "fault = [{ at = '1s', do = 'transfer', node = 1 }, { at = '2500ms', do = 'partition', nodes = [3] }]";
    let scenario = format!("{PROBES}duration = '6s'\nexpect = ['writes resume within 100ms']\n{faults}");
    let result = Folder::with(&[("s.toml", &scenario)]).json("scenario s.toml", 0);

    let availability = &result["availability"];
    assert!(
        availability["longest_outage"]["from_ms"]
            .as_u64()
            .expect("a wait")
            < 2_500,
        "{availability}"
    );
    assert_eq!(availability["longest_cut_off_wait"]["node"], 3);

    let timeout = json!({"key": "timing.request_ms", "value": 1_000, "default": 10_000});
    assert!(
        result["drawn_settings"]
            .as_array()
            .expect("a list")
            .contains(&timeout),
        "{result}"
    );
}

#[test]
fn a_follower_that_lacks_only_its_link_to_the_leader_is_no_outage() {
    let faults = "fault = [{ at = '1s', do = 'transfer', node = 1 }, { at = '2500ms', do = 'one-way', from = 1, to = 2 }]";
    let expect = "expect = ['node 1 leads at 6500ms', 'writes resume within 100ms']";
    let scenario = format!("{PROBES}duration = '6900ms'\n{expect}\n{faults}");
    let result = Folder::with(&[("s.toml", &scenario)]).json("scenario s.toml", 0);

    // The probe of node 2 waits from 5 s on, and the next one that can succeed is sent at 6 s.
    let availability = &result["availability"];
    let outage_ms = availability["longest_outage"]["ms"].as_u64();
    assert!(outage_ms.expect("a wait") < 500, "{availability}");
    assert_eq!(availability["longest_cut_off_wait"]["node"], 2);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_longer_election_timeout_lengthens_the_outage_and_the_page_has_a_file_that_repeats_it() {
    let fault = "fault = [{ at = '7500ms', do = 'pause', node = 'leader', for = '8s' }]";
    let folder = Folder::with(&[
        ("s.toml", &format!("{PROBES}duration = '16s'\n{fault}")),
        (
            "c.toml",
            &cluster_file("network = 'wan'\nepoch_ms = 60000\n[seal]\nauto = true", 5),
        ),
    ]);
    let result = folder.json("scenario s.toml --cluster c.toml --html run.html", 0);
    let outage = &result["availability"]["longest_outage"];
    assert!(
        outage["from_ms"].as_u64() >= Some(7_500) && outage["ms"].as_u64() > Some(3_000),
        "{outage}"
    );
    assert_contains(
        &result["notes"].to_string(),
        &[
            phrase!("It ignores epoch_ms, [seal] and [[node]]."),
            phrase!("allow 300 %"),
        ],
    );

    let page = folder.read("run.html");
    let (_, file) = page.rsplit_once("<pre>").expect("the case file");
    let (file, _) = file.split_once("</pre>").expect("its end");
    folder.write("again.toml", &file.replace("&quot;", "\""));
    assert_eq!(
        folder.json("replay again.toml", 0)["trace"],
        result["report"]["trace"]
    );
}

#[test]
fn exhaust_takes_the_voters_and_the_timing_and_writes_both_into_a_failure() {
    let folder = Folder::with(&[
        (
            "s.toml",
            "title = 't'\nclients = 0\nduration = '1s'\nsettings = 'drawn'\n[[program]]\ncommand = ['false']",
        ),
        ("c.toml", &cluster_file("[timing]\nelection_max_ms = 565", 4)),
    ]);
    assert_contains(
        &folder.run("exhaust s.toml --cluster c.toml --only intact", 1),
        &[
            phrase!("of 4 voters"),
            phrase!("lasted 25s"),
            phrase!("agreement not checked in 1 of 1"),
        ],
    );
    let file = folder.read("failed-topologies/4-voters-intact.toml");
    assert_contains(&file, &["election_max_ms = 565", "directory = \"..\""]);
}

#[test]
fn a_cluster_file_that_cannot_apply_is_refused() {
    let folder = Folder::with(&[
        ("two.toml", &cluster_file("", 2)),
        ("fast.toml", &cluster_file("[timing]\nheartbeat_ms = 1", 3)),
    ]);
    for (args, message) in [
        (
            "exhaust --cluster two.toml",
            phrase!("number of nodes is 2; expected 3 to 5"),
        ),
        ("exhaust --cluster none.toml", phrase!("none.toml: can't read")),
        ("scenario ppa-partition --cluster fast.toml", "fast.toml:2"),
        (
            "scenario outage --cluster two.toml",
            phrase!("without a [community]"),
        ),
    ] {
        assert_contains(&folder.run(args, 2), &[message]);
    }
}
