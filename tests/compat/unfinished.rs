//! Continues the work that `unfinished.sh` had an earlier build leave under way.

use std::fs::{self, File};
use std::process::{Command, Stdio};

use local_cluster::free_address;
use serde_json::{Value, json};

use super::differences::assert_unchanged;
use super::parties::{FIRST, check_responses, relocate, run, run_json, start};
use super::{extract, fixtures, recorded};
use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::parties::Party;
use crate::common::{Output, eventually};
use crate::forward::Process;

/// Runs a check in a copy of each fixture. The two nodes share a folder, and aren't started.
fn with_nodes(check: impl Fn(&mut [Party; 2])) {
    for archive in fixtures("unfinished.tar.gz") {
        let dir = tempfile::tempdir().expect("a temporary directory");
        extract(&archive, dir.path());
        let mut nodes = [1, 2].map(|id| Party::new(dir.path().to_owned(), id));
        relocate(&nodes);
        check(&mut nodes);
    }
}

/// Seals these epochs, and returns the period of the asset's final bill for them.
fn bill(node: &Party, asset: &str, first: u64, last: u64) -> Value {
    let period = format!("--from {first} --to {last}");
    run(node, &format!("seal {period}"));
    let line = format!("bill {asset} {period} --wait --timeout 60 --format json");
    run_json(node, &line)["period"].take()
}

#[test]
fn a_deferred_contract_spares_protected_orders_and_applies_after_them() {
    with_nodes(|nodes| {
        // Without a majority the ledger's time stands still, so the pending actions in the snapshot have not
        // expired.
        let [node, _] = nodes;
        node.spawn();
        eventually("node 1 has loaded its snapshot", SOON, || {
            let genesis = Request::post(&node.api, "cluster.genesis", &json!({}));
            genesis.send().filter(|response| response.is_ok())
        });
        check_responses(node, node, "pending.jsonl");
        node.kill9();

        start(nodes);
        let [node, _] = &*nodes;
        for (building, member, protected) in [("mall", "shop", FIRST + 2), ("house", "flat", FIRST + 20)] {
            let clearing = format!("marketId=fair epoch={protected}");
            eventually("the book is cleared", SOON, || {
                (run_json(node, &format!("call market.book {clearing}"))["volume"] == 500).then_some(())
            });
            for (epoch, expected) in [(protected, 0), (protected + 1, 500)] {
                for (meter, drawn) in [("wind", -900), ("roof", -500), (member, 500)] {
                    let value = format!("meterId={meter} epoch={epoch} drawn={drawn} label=day");
                    run(node, &format!("call balancing.setSettlement {value}"));
                }
                run(node, &format!("seal --from {epoch} --to {epoch}"));
                let journal = run_json(
                    node,
                    &format!("call balancing.journal assetId={building} epoch={epoch}"),
                );
                let statements = journal["statements"].as_array().expect("statements").iter();
                let bought: u64 = statements
                    .filter(|statement| statement["contractId"] == building)
                    .map(|statement| statement["energy"].as_u64().expect("energy"))
                    .sum();
                assert_eq!(bought, expected, "{journal}");
            }
            let fills = run_json(
                node,
                &format!("call market.fills marketId=fair assetId={member} from={protected} to={protected}"),
            );
            assert_unchanged(member, &json!([{"bought": 500, "imbalance": 0}]), &fills);
        }
        run(node, "audit");
    });
}

#[test]
fn a_half_booked_reading_is_completed_without_booking_energy_twice() {
    with_nodes(|nodes| {
        start(nodes);
        for node in &*nodes {
            check_responses(node, node, "said.jsonl");
        }
        let ([node, _], last) = (&*nodes, FIRST - 2);
        for meter in ["pump", "well"] {
            // No stage has reached this epoch, but the rest of the reading will.
            let total = format!(
                "call --json balancing.setSettlement meterId={meter} epoch={last} drawn=100 label=day flow=drawn"
            );
            let Output { code, stdout, stderr } = node.run(&total.split(' ').collect::<Vec<_>>());
            assert_eq!(code, 1, "{stdout}{stderr}");
            let refusal: Value = serde_json::from_str(&stdout).expect("JSON");
            assert_eq!(refusal["error"]["code"], "covered_by_readings", "{refusal}");

            let time = (last + 1) * 900_000;
            let reading = run_json(
                node,
                &format!("call metering.updateReading meterId={meter} time={time} reading=5000"),
            );
            // This includes the stages that the earlier build booked.
            assert_eq!(reading["consumption"], 4_000, "{reading}");
        }
        for meter in ["pump", "well"] {
            let remarks = json!([{"remark": "estimated", "first": last - 39, "last": last}]);
            let expected = json!({"drawnKwh": "4.000", "remarks": remarks});
            assert_unchanged(meter, &expected, &bill(node, meter, last - 39, last));
        }
        run(node, "audit");
    });
}

/// Starts the nodes, and returns the forwarder's command and the address of its metrics.
fn prepare_forwarder(nodes: &mut [Party; 2]) -> (impl Fn() -> Command + use<>, String) {
    start(nodes);
    super::forward::state_limits(&nodes[0]);
    let (dir, metrics) = (nodes[0].dir.clone(), free_address().expect("a free port"));
    let file = dir.join("forward.toml");
    let text = fs::read_to_string(&file).expect("the forwarder's file");
    let text = text.replace("127.0.86.1:23000", &nodes[0].api);
    fs::write(file, text.replace("127.0.86.1:23001", &metrics)).expect("written");
    let command = move || {
        let mut command = crate::common::program();
        command.args(["forward", "--key", "meters.key"]).current_dir(&dir);
        command
    };
    (command, metrics)
}

/// The digests of the actions that await the bakery's consent.
fn requests(node: &Party) -> Vec<Value> {
    let pending = run_json(node, "pending --json --key work.key");
    let actions = pending["actions"].as_array().expect("actions");
    actions.iter().map(|action| action["digest"].clone()).collect()
}

#[test]
fn a_forwarder_keeps_its_metrics() {
    with_nodes(|nodes| {
        let (command, address) = prepare_forwarder(nodes);
        let forwarder = command().stdin(Stdio::null()).stderr(Stdio::null()).spawn();
        let _forwarder = Process(forwarder.expect("it starts"));
        let recorded = fs::read_to_string(nodes[0].dir.join("metrics.txt")).expect("the metrics");
        let page = eventually("the totals wait, and the broker has failed", SOON, || {
            let page = Request::get(&address, "/metrics").send()?.body;
            let page = page.as_str()?;
            (page.contains("reason=\"consent\"} 3") && page.contains("kind=\"broker\""))
                .then(|| page.to_owned())
        });
        // Samples that depend on timing were recorded without their values.
        for line in recorded.lines() {
            let is_same = |current: &str| current == line || current.split(' ').next() == Some(line);
            assert!(page.lines().any(is_same), "{line} is not in:\n{page}");
        }
    });
}

#[test]
fn a_forwarder_remembers_its_request_for_consent() {
    for folder in ["site", "restarted"] {
        with_nodes(|nodes| {
            let (command, _) = prepare_forwarder(nodes);
            let [node, _] = &*nodes;
            let forward = |input: Stdio, code: i32| {
                let output = command().arg("--stdin").stdin(input).output();
                let output = output.expect("the binary runs");
                assert_eq!(output.status.code(), Some(code), "{folder}: {output:?}");
            };
            let (site, kept) = (node.dir.join("site"), node.dir.join("kept"));
            crate::common::copy(&node.dir.join(folder), &kept);

            // The request has expired by now, and the forwarder repeats it.
            forward(Stdio::null(), 1);
            let [first] = requests(node).try_into().expect("one request");
            let earlier = recorded(&node.dir.join("pending.jsonl"));
            let has_same_name = earlier.iter().any(|call| call.body["digest"] == first);
            let is_salted = earlier
                .iter()
                .any(|call| call.response["actions"][0]["salt"].is_string());
            assert_eq!(has_same_name, !is_salted, "{first}");

            // Another total needs a new request. If the name is the same, only the earlier build's record
            // tells the forwarder which one to withdraw.
            if has_same_name {
                fs::remove_dir_all(&site).expect("the folder");
                fs::rename(kept, site).expect("the folder");
            }
            forward(
                File::open(node.dir.join("later.txt")).expect("a message").into(),
                1,
            );
            let [second] = requests(node).try_into().expect("one request");
            assert_ne!(second, first);

            let digest = second.as_str().expect("a digest");
            for key in ["work.key", "miller.key"] {
                run(node, &format!("approve {digest} --key {key}"));
            }
            forward(Stdio::null(), 0);
            let bill = bill(node, "mill", FIRST - 200, FIRST - 197);
            assert_eq!(bill["fedInKwh"], "1.000", "{bill}");
        });
    }
}
