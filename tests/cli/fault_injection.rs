//! `gridseal break` and `/api/break`: the cluster survives injected faults, and unauthorized clients can't
//! inject any.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::up::{UpDirectory, UpProcess};
use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Output, Response, eventually, gridseal};

fn begin() -> (UpDirectory, UpProcess) {
    begin_with(3)
}

fn begin_with(nodes: u64) -> (UpDirectory, UpProcess) {
    let place = UpDirectory::with_nodes(nodes);
    let mut up = place.start(&["--no-demo"]);
    up.until(phrase!("Ctrl-C stops the nodes"));
    (place, up)
}

fn breaks(place: &UpDirectory, arguments: &[&str]) -> Output {
    let file = place.path("cluster.toml").display().to_string();
    gridseal(&[&["break"], arguments, &["--cluster", &file]].concat())
}

fn ask(place: &UpDirectory, node: usize, action: &str, body: &Value) -> Option<Response> {
    Request::post(&place.api(node), action, body).send()
}

/// Books something, and has it sealed.
fn work(place: &UpDirectory, node: usize, epoch: u64) {
    let reading = json!({"meterId": "roof", "epoch": epoch, "consumption": 500, "label": "sun"});
    for (action, body) in [
        ("balancing.addSettlement", reading),
        ("balancing.sealEpoch", json!({"epoch": epoch})),
    ] {
        Request::post(&place.api(node), action, &body).outcome().ok();
    }
}

fn status(place: &UpDirectory, node: usize) -> Value {
    let answer = ask(place, node, "cluster.status", &json!({}));
    answer.map_or(Value::Null, |answer| answer.body)
}

#[test]
fn what_is_broken_on_purpose_is_noticed_and_mended() {
    break_and_mend(3, "1, 2 and 3", "1 and 3");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_what_is_broken_among_five_nodes_is_noticed_and_mended() {
    break_and_mend(5, "1, 2, 3, 4 and 5", "1, 3, 4 and 5");
}

/// `all` lists the nodes as the command does, and `without_2` all but node 2.
fn break_and_mend(nodes: u64, all: &str, without_2: &str) {
    let (place, _up) = begin_with(nodes);
    let all_agree = phrase!("are the same on nodes {all}.\n", all);
    let broken = |arguments: &[&str]| {
        let Output { code, stdout, stderr } = breaks(&place, arguments);
        assert_eq!(code, 0, "{arguments:?}: {stdout}{stderr}");
        stdout
    };

    for (epoch, harm) in [(1, "cut"), (2, "deaf"), (3, "mute")] {
        assert!(broken(&[harm, "3"]).says(phrase!("Node 3 has injected faults: {harm}.", harm)));
        eventually("node 3 has no majority", SOON, || {
            (status(&place, 3)["majority"] == false).then_some(())
        });
        work(&place, 1, epoch);
        if harm == "cut" {
            eventually("node 3 is named as behind", SOON, || {
                broken(&[]).says(phrase!("Node 3 is behind")).then_some(())
            });
        }
        let mended = broken(&["mend", "3"]);
        assert!(mended.says_last(all_agree), "{mended}");
        eventually("node 3 is back", SOON, || {
            (status(&place, 3)["missing"] == json!([])).then_some(())
        });
    }

    let said = broken(&["kill", "2"]);
    assert!(status(&place, 2).is_null());
    assert!(
        said.says(phrase!("same on nodes {without_2}", without_2)),
        "{said}"
    );
    work(&place, 1, 4);
    broken(&["slow", "3"]);
    work(&place, 1, 5);
    let others = Vec::from_iter((3..=nodes).map(|node| node.to_string()));
    let others = Vec::from_iter(others.iter().map(String::as_str));
    for (last, refusal) in [
        ("1", phrase!("must keep running")),
        ("9", phrase!("there is no node 9")),
    ] {
        let Output { code, stderr, .. } = breaks(&place, &[&["stop"], &others[..], &[last]].concat());
        assert!(code == 1 && stderr.says(refusal), "{stderr}");
        assert!(!status(&place, 3).is_null(), "a refused command stops no node");
    }
    broken(&[&["stop", "2"], &others[..]].concat());
    for node in 3..=usize::try_from(nodes).expect("a few nodes") {
        assert!(status(&place, node).is_null());
    }
    let faults = Request::get(&place.api(1), "/api/break").outcome().ok();
    assert_eq!(faults.get("stopping"), None, "all stopped nodes have exited");
    let Output { code, stderr, .. } = breaks(&place, &["stop", "1"]);
    assert!(code == 1 && stderr.says(phrase!("must keep running")), "{stderr}");
    assert!(broken(&["mend"]).says_first(phrase!("No faults are injected")));

    broken(&["wrong", "2"]);
    eventually("node 2 computes wrongly", SOON, || {
        let reading = json!({"meterId": "roof", "epoch": 6, "consumption": 1, "label": "more"});
        let _ = ask(&place, 1, "balancing.addSettlement", &reading);
        let _ = ask(&place, 1, "balancing.sealEpoch", &json!({"epoch": 6}));
        status(&place, 2)["alarms"].as_array()?.first().cloned()
    });
    eventually("node 2 isn't said to agree", SOON, || {
        broken(&[])
            .says(phrase!(
                "same on nodes {without_2}. Node 2 has an alarm",
                without_2
            ))
            .then_some(())
    });
    broken(&["mend", "2"]);
    eventually("all agree", SOON, || {
        let said = broken(&[]);
        (said.says(phrase!("No faults are injected")) && said.says(all_agree)).then_some(())
    });
}

#[test]
fn the_leader_can_be_named_and_mend_alone_clears_every_kind_of_fault() {
    let (place, _up) = begin();
    let Output { code, stderr, .. } = breaks(&place, &["cut"]);
    assert!(code == 2 && stderr.says(phrase!("needs a node")), "{stderr}");
    let said = eventually("the leader is cut off", SOON, || {
        let Output { code, stdout, .. } = breaks(&place, &["cut", "leader"]);
        (code == 0).then_some(stdout)
    });
    let names = |node: &usize| {
        said.says_first(phrase!(
            "The leader was node {node}.\nNode {node} has injected faults: cut.",
            node
        ))
    };
    let cut = (1..=3).find(names).unwrap_or_else(|| panic!("{said}"));
    eventually("another node leads", SOON, || {
        status(&place, cut % 3 + 1)["leader"]
            .as_u64()
            .filter(|leader| *leader != cut as u64)
    });
    for arguments in [&["deaf", "1", "2", "--json"], &["delay", "2", "3", "--json"]] {
        assert_eq!(breaks(&place, arguments).code, 0);
    }
    let Output { stdout, stderr, .. } = breaks(&place, &["mend", "--json"]);
    let left: Value = serde_json::from_str(&stdout).expect(&stderr);
    assert_eq!(left, json!({"nodes": {}, "links": []}));
}

#[test]
fn a_call_back_gets_round_no_broken_link() {
    let (place, _up) = begin();

    // Only the end that dials knows whose link a connection is, and with a call-back that is the other one.
    for (epoch, harm) in [(1, "cut"), (2, "deaf")] {
        for other in ["1", "2"] {
            assert_eq!(breaks(&place, &[harm, "3", other]).code, 0);
        }
        eventually("node 3 has no majority", SOON, || {
            (status(&place, 3)["majority"] == false).then_some(())
        });
        let applied = status(&place, 3)["applied"].as_u64().expect("an index");

        work(&place, 1, epoch);
        eventually("node 3 is named as behind", SOON, || {
            breaks(&place, &[])
                .stdout
                .says(phrase!("Node 3 is behind"))
                .then_some(())
        });
        assert_eq!(status(&place, 3)["applied"], applied, "{harm}");

        assert_eq!(breaks(&place, &["mend"]).code, 0);
        eventually("node 3 catches up", SOON, || {
            let status = status(&place, 3);
            (status["majority"] == true && status["applied"].as_u64()? > applied).then_some(())
        });
    }
}

#[test]
fn neither_foreign_pages_nor_foreign_names_break_anything() {
    let (place, _up) = begin();
    let order = json!({"node": 3, "harm": "cut"});
    let ask = |name: &'static str, value: &str| {
        let request = Request {
            url: format!("http://{}/api/break", place.api(1)),
            ..Request::post(&place.api(1), "a.b", &order)
        };
        request.header(name, value).send().expect("an answer")
    };
    let assert_refused =
        |answer: Response, code: &str| assert_eq!((answer.status, answer.code()), (403, code));
    assert_refused(ask("origin", "http://evil.example"), "foreign_page");
    assert_refused(ask("sec-fetch-site", "cross-site"), "foreign_page");
    // A name that its owner has pointed at this machine: to the browser it is one origin.
    assert_refused(ask("host", "evil.example:3000"), "unbreakable");
    let said = breaks(&place, &[]).stdout;
    assert!(said.says(phrase!("No faults are injected")), "{said}");
    assert_eq!(
        ask("origin", &format!("http://{}", place.api(1))).status,
        200,
        "the node's own page may"
    );
}

#[test]
fn no_cluster_but_one_for_development_can_be_broken() {
    let place = UpDirectory::in_production();
    let mut up = place.start(&["--no-demo"]);
    up.until(phrase!("Ctrl-C stops the nodes"));
    let Output { code, stderr, .. } = breaks(&place, &["cut", "3"]);
    assert!(
        code == 1 && stderr.says(phrase!("only a development cluster")),
        "{stderr}"
    );
}

#[test]
fn a_lost_response_is_booked_once_and_a_delay_shows_in_the_status() {
    let (place, _up) = begin();
    assert_eq!(breaks(&place, &["lose", "1"]).code, 0);
    let value = json!({"meterId": "roof", "epoch": 1, "consumption": 500, "label": "sun"});
    let write = Request::post(&place.api(1), "balancing.addSettlement", &value).key("once");
    let booked = || {
        let journal = Request::post(
            &place.api(1),
            "balancing.journal",
            &json!({"assetId": "roof", "epoch": 1}),
        );
        journal.outcome().ok()["statements"].as_array().map(Vec::len)
    };
    assert!(write.send().is_none());
    assert_eq!(booked(), Some(1));
    write.outcome().ok();
    assert_eq!(booked(), Some(1));

    let Output { stdout, stderr, .. } = breaks(&place, &["delay", "3", "1", "--ms", "70"]);
    assert!(
        stdout.says(phrase!("between nodes 1 and 3 take 70 ms longer")),
        "{stdout}{stderr}"
    );
    eventually("node 1 measures the delay", SOON, || {
        (status(&place, 1)["members"][2]["round_trip_ms"].as_u64()? >= 70).then_some(())
    });
    assert!(
        breaks(&place, &["cut", "3", "--ms", "70"])
            .stderr
            .says(phrase!("only a delay"))
    );
    assert!(
        breaks(&place, &["mend", "1"])
            .stdout
            .says(phrase!("No faults are injected"))
    );
}

#[test]
fn only_a_development_cluster_relays_calls_and_no_write_that_its_page_lacks() {
    let relay = |place: &UpDirectory, node: u64, action: &str| {
        let call = json!({"node": node, "action": action, "parameters": {"assetId": "roof"}, "local": true});
        Request {
            url: format!("http://{}/api/relay", place.api(1)),
            ..Request::post(&place.api(1), "a.b", &call)
        }
    };
    let code = |request: Request| request.send().expect("an answer").status;
    let (place, _up) = begin();
    work(&place, 2, 1);
    eventually("node 2 answers in time", SOON, || {
        (code(relay(&place, 2, "contract.list")) == 200).then_some(())
    });
    assert_eq!(code(relay(&place, 4, "contract.list")), 422);
    assert_eq!(code(relay(&place, 2, "asset.upsert")), 422);
    let foreign = relay(&place, 2, "contract.list").header("sec-fetch-site", "cross-site");
    assert_eq!(code(foreign), 403);
    assert_eq!(breaks(&place, &["kill", "2"]).code, 0);
    eventually("node 2 is gone", SOON, || {
        (code(relay(&place, 2, "contract.list")) == 504).then_some(())
    });

    let production = UpDirectory::in_production();
    let mut up = production.start(&["--no-demo"]);
    up.until(phrase!("Ctrl-C stops the nodes"));
    assert_eq!(code(relay(&production, 2, "contract.list")), 403);
}
