//! What a newcomer tries first: units, an action's help, a different number of nodes, and the notes on likely
//! mistakes.

use local_cluster::{NodeAddresses, cluster_file};
use serde_json::{Value, json};

use super::up::UpDirectory;
use crate::common::{Plan, gridseal};

#[test]
fn call_takes_units_and_notes_lost_fractions_and_uncovered_epochs() {
    let cluster = Plan::nodes(1).start();
    let run = |line: &str| cluster.cli(&line.split(' ').collect::<Vec<_>>());
    let call = |line: &str| {
        let (code, out, notes) = run(&format!("call {line}"));
        assert_eq!(code, 0, "{line}: {notes}");
        (serde_json::from_str::<Value>(&out).expect("JSON"), notes)
    };
    let add = "contract.add assetId=roof partnerId=ann direction=to delivery=matched energy=5kWh price=20ct";
    let (contract, notes) = call(add);
    assert_eq!(
        json!([contract["energy"], contract["price"], notes]),
        json!([5000, 200_000, ""])
    );

    let epoch_ms = call("cluster.genesis").0["epoch_ms"].as_i64().expect("a length");
    let last = || jiff::Timestamp::now().as_millisecond() / epoch_ms - 1;
    let earliest = last();
    let set = "balancing.setSettlement label=meter";
    let (booked, notes) = call(&format!("{set} meterId=roof epoch=last drawn=-1.5kWh"));
    let epoch = booked["statements"][0]["epoch"].as_i64().expect("an epoch");
    assert!((earliest..=last()).contains(&epoch), "{booked}");
    assert_eq!(
        json!([booked["statements"][0]["energy"], notes]),
        json!([1500, ""])
    );

    let (code, _, error) = run(&format!("call {set} meterId=ann epoch=last drawn=20ct"));
    assert!(code == 2 && error.contains("expected an energy"), "{error}");
    let (_, notes) = call(&format!("{set} meterId=ann epoch={epoch} drawn=0.4"));
    assert!(
        notes.contains("rounded to 0") && notes.contains("drawn=0.4kWh"),
        "{notes}"
    );
    let rows =
        [0.0, -0.2, 0.5].map(|wh| json!({"meterId": "bob", "epoch": 1, "consumption": wh, "label": "l"}));
    let file = cluster.path("rows.json");
    std::fs::write(&file, json!(rows).to_string()).expect("it is written");
    let (_, _, notes) = cluster.cli(&[
        "call",
        "balancing.addSettlements",
        &format!("@{}", file.display()),
    ]);
    assert!(notes.contains("in 1 of 3 items"), "{notes}");

    call(&format!("balancing.sealEpoch epoch={epoch}"));
    let (_, notes) = call(add);
    assert!(
        notes.contains(&format!("doesn't cover epoch {epoch} ")),
        "{notes}"
    );
    let dated = format!("{add} valid_from={epoch} valid_until={epoch}");
    assert_eq!(call(&dated.replace("=ann", "=ben")).1, "");
    let start = proofs::epoch_text::start(epoch.unsigned_abs(), epoch_ms.unsigned_abs());
    let (older, notes) = (contract["contractId"].as_str().expect("an id"), call(&dated).1);
    assert!(
        notes.contains(&format!("contract.cancel contractId={older} valid_from={start}")),
        "{notes}"
    );
}

#[test]
fn a_write_with_an_idempotency_key_needs_a_fixed_epoch() {
    let cluster = Plan::nodes(1).start();
    let run = |line: &str| cluster.cli(&line.split(' ').collect::<Vec<_>>());
    let add = "call balancing.addSettlement meterId=ann consumption=1kWh label=last";
    let mut suggested = Vec::new();
    for option in ["--idempotency-key", "--key"] {
        let (code, _, error) = run(&format!("{add} epoch=last {option} once"));
        assert!(code == 2 && error.contains("another epoch"), "{error}");
        suggested.extend(error.split_whitespace().next_back().map(str::to_owned));
    }
    assert!(!run("call asset.find").1.contains("\"ann\""));

    let fixed = format!("{add} {} --idempotency-key once", suggested[0]);
    let (code, booked, error) = run(&fixed);
    assert_eq!(code, 0, "{error}");
    assert_eq!(run(&fixed).1, booked);
    let (code, _, error) = run("call contract.list epoch=last --idempotency-key once");
    assert_eq!(code, 0, "{error}");
}

#[test]
fn the_help_of_an_action_lists_its_parameters_without_a_cluster() {
    let (code, help, error) = gridseal(&["call", "contract.add", "assetId=roof", "--help"]);
    assert_eq!(code, 0, "{error}");
    let (required, optional) = help.split_once("Optional:").expect("two lists");
    assert!(
        required.contains("direction=to|from") && required.contains("energy=ENERGY"),
        "{help}"
    );
    assert!(
        optional.contains("price=PRICE") && optional.contains("20ct"),
        "{help}"
    );
    assert!(gridseal(&["call", "--help"]).1.contains("--idempotency-key"));
    let (code, _, error) = gridseal(&["call", "contract.ad", "-h"]);
    assert!(
        code == 2 && error.contains("did you mean contract.add?"),
        "{error}"
    );
}

#[test]
fn call_without_an_action_lists_each_on_a_line() {
    let (code, list, _) = gridseal(&["call"]);
    let names = list.lines().filter_map(|line| line.split(' ').next());
    assert!(
        code == 0 && names.eq(protocol::request::ALL.iter().map(|spec| spec.name)),
        "{list}"
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_missing_and_additional_nodes_are_explained() {
    let place = UpDirectory::new();
    let file = place.path("cluster.toml").display().to_string();
    let nodes = [1, 2, 3, 4, 5, 6].map(|id| NodeAddresses::free(id).expect("free ports"));
    let up = |count: usize| {
        std::fs::write(&file, cluster_file(900_000, true, &nodes[..count])).expect("it is written");
        place.up(&["--no-demo", "--once"])
    };
    let (code, _, said) = up(5);
    assert!(code == 0 && !said.contains("voters"), "{said}");
    let (code, _, said) = up(6);
    assert!(
        code == 2 && said.contains("--data DIR") && said.contains("member add"),
        "{said}"
    );
    let (_, _, said) = up(3);
    assert!(
        said.contains("has 5 voters") && said.contains("4, 5") && said.contains("--cluster"),
        "{said}"
    );

    // Three of five nodes can seal, but a certificate needs four.
    let mut running = place.start(&["--no-demo"]);
    running.until("Ctrl-C stops the nodes");
    let run = |line: &str| {
        gridseal(
            &line
                .split(' ')
                .chain(["--cluster", file.as_str()])
                .collect::<Vec<_>>(),
        )
    };
    let bill = "bill ann --from 7 --to 7 --strict";
    assert_eq!(
        run("call balancing.setSettlement meterId=ann epoch=7 drawn=600 label=meter").0,
        0
    );
    let (_, _, said) = run(bill);
    assert!(
        said.contains("gridseal seal") && !said.contains("signatures"),
        "{said}"
    );
    assert_eq!(run("seal --from 7 --to 7").0, 0);
    let (code, _, said) = run(bill);
    assert!(
        code == 1 && said.contains("signatures") && !said.contains("gridseal seal"),
        "{said}"
    );
}
