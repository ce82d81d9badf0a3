//! `gridseal break` with the faults of scenarios, and with `--for`.

use std::collections::{BTreeMap, BTreeSet};

use local_cluster::faults::Partition;
use local_cluster::read_log;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::up::{UpDirectory, UpProcess};
use crate::common::cluster::SOON;
use crate::common::eventually;
use crate::common::http::Request;

/// Links, as (sender, receiver).
type Links = BTreeSet<(u64, u64)>;

fn begin(nodes: u64) -> (UpDirectory, UpProcess) {
    let place = UpDirectory::with_nodes(nodes);
    let mut up = place.start_inside("up --no-demo");
    up.until(phrase!("Ctrl-C stops the nodes"));
    (place, up)
}

#[track_caller]
fn run(place: &UpDirectory, line: &str) -> String {
    let output = place.run_inside(line);
    assert_eq!(output.code, 0, "{line}: {}", output.text());
    output.stdout
}

/// The faults after a command.
#[track_caller]
fn faults(place: &UpDirectory, line: &str) -> Value {
    serde_json::from_str(&run(place, &format!("{line} --json"))).expect("JSON")
}

fn status(api: &str) -> Option<Value> {
    let response = Request::post(api, "cluster.status", &json!({})).send()?;
    Some(response.body)
}

fn narrates(place: &UpDirectory, text: &str) {
    eventually(text, SOON, || {
        read_log(&place.path("up.errors")).says(text).then_some(())
    });
}

/// The API address of each node that node 1 knows.
fn apis(place: &UpDirectory) -> BTreeMap<u64, String> {
    let survey = Request::post(&place.api(1), "cluster.nodes", &json!({}))
        .outcome()
        .ok();
    let nodes = survey["nodes"].as_array().expect("a list").iter();
    nodes
        .filter_map(|node| Some((node["node"].as_u64()?, node["api"].as_str()?.to_owned())))
        .collect()
}

/// The links on which a node's probes get no response.
fn failing_probes(apis: &BTreeMap<u64, String>) -> Option<Links> {
    let mut links = Links::new();
    for (node, api) in apis {
        for member in status(api)?["members"].as_array()? {
            if !member["unreachable"].is_null() {
                links.insert((*node, member["node"].as_u64()?));
            }
        }
    }
    Some(links)
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_each_shape_blocks_the_links_that_the_simulator_blocks_also_to_an_added_node() {
    let (place, _up) = begin(4);
    run(&place, "member add");
    let apis = eventually("node 1 knows the added node", SOON, || {
        Some(apis(&place)).filter(|apis| apis.get(&5).is_some_and(|api| !api.is_empty()))
    });

    for (words, partition) in [
        ("partition 5", Partition::around(5)),
        ("partition 2 5", Partition::Split { side: [2, 5].into() }),
        ("one-way 1 5", Partition::OneWay { from: 1, to: 5 }),
        ("one-way 5 3", Partition::OneWay { from: 5, to: 3 }),
        ("cut 4 5", Partition::Cut { node: 4, other: 5 }),
        ("ring", Partition::Ring),
        ("bridge 2", Partition::Bridge { node: 2 }),
        ("bridge 5", Partition::Bridge { node: 5 }),
    ] {
        let blocked = Links::from_iter(partition.links(&[1, 2, 3, 4, 5]));
        let listed = faults(&place, &format!("break {words}"));
        if listed["nodes"] == json!({}) {
            assert_eq!(listed["links"], json!(blocked), "{words}");
        }

        // A probe needs both directions: one for the request, and one for the response.
        let both_ways = Links::from_iter(blocked.iter().flat_map(|&(from, to)| [(from, to), (to, from)]));
        eventually(&format!("{words} fails exactly {both_ways:?}"), SOON, || {
            (failing_probes(&apis)? == both_ways).then_some(())
        });

        faults(&place, "break heal");
        eventually(&format!("all links work after {words}"), SOON, || {
            failing_probes(&apis)?.is_empty().then_some(())
        });
    }
}

#[test]
fn a_fault_ends_after_its_time_and_ends_no_other() {
    let (place, _up) = begin(3);
    faults(&place, "break one-way 1 3");
    faults(&place, "break slow-disk 2 --by 2ms --for 1h");
    let lasting = faults(&place, "break");

    let both = faults(&place, "break cut 1 3 --for 1s");
    assert_eq!(both["links"], json!([[1, 3], [3, 1]]));
    faults(&place, "break slow-disk 2 --by 4ms --for 1s");
    faults(&place, "break kill 2 --for 1s");
    eventually("only the lasting faults are left", SOON, || {
        (faults(&place, "break") == lasting).then_some(())
    });
    eventually("node 2 runs again", SOON, || status(&place.api(2)));

    let said = place.run_inside("status").text();
    for fault in [
        phrase!("a one-way cut from node 1 to node 3"),
        phrase!("a slow disk at node 2, with 1 to 2 ms for each sync"),
    ] {
        assert!(said.says(fault), "{said}");
        narrates(&place, fault);
    }
    narrates(&place, phrase!("Node 2 starts again (fault ended)."));
}

#[test]
fn a_paused_node_blocks_neither_break_nor_the_end_of_up() {
    let (place, up) = begin(3);
    let said = run(&place, "break pause 1");
    assert!(
        said.says_first(phrase!("Node 1 has injected faults: pause.")),
        "{said}"
    );
    narrates(&place, phrase!("Node 1 is paused (injected)."));
    eventually("node 2 misses node 1", SOON, || {
        let probes = failing_probes(&[(2, place.api(2))].into())?;
        probes.contains(&(2, 1)).then_some(())
    });

    for line in ["break pause 2 3", "break kill 3 2 --for 1h", "break restart 1"] {
        assert_eq!(place.run_inside(line).code, 1, "{line}");
    }
    assert_eq!(faults(&place, "break mend")["nodes"], json!({}));
    eventually("node 1 continues", SOON, || status(&place.api(1)));

    faults(&place, "break pause 2");
    place.kill(up);
}

#[test]
fn a_follower_restarts_and_so_does_the_only_node() {
    let (place, _up) = begin(2);
    let said = run(&place, "break restart follower");
    let names = |node: &u64| said.says_first(phrase!("The follower was node {node}.", node));
    let node = (1..=2).find(names).unwrap_or_else(|| panic!("{said}"));
    narrates(
        &place,
        phrase!("Node {node} stops for a restart (injected).", node),
    );

    let (alone, _up) = begin(1);
    assert_eq!(faults(&alone, "break restart 1")["nodes"], json!({}));
    narrates(&alone, phrase!("Node 1 starts again (fault ended)."));
    for (line, code) in [
        ("break kill follower", 1),
        ("break ring", 1),
        ("break restart 1 --for 1s", 1),
        ("break lose 1 --for 5", 2),
        ("break ring 1", 2),
        ("break one-way 1", 2),
        ("break round-trip 1", 2),
    ] {
        assert_eq!(alone.run_inside(line).code, code, "{line}");
    }
}

#[test]
fn a_round_trip_and_a_slow_link_lengthen_the_probes_of_both_ends() {
    let (place, _up) = begin(2);
    for (words, ms) in [("round-trip 2 --by 40ms", 40), ("slow-link 1 2 --by 30ms", 70)] {
        faults(&place, &format!("break {words}"));
        for (node, other) in [(1, 2), (2, 1)] {
            eventually(&format!("node {node} measures {ms} ms"), SOON, || {
                let measured = status(&place.api(node))?["members"][other - 1]["round_trip_ms"].as_u64()?;
                (measured >= ms).then_some(())
            });
        }
    }
}
