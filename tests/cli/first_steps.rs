//! What a newcomer tries first: units, an action's help, a different number of nodes, and the notes on likely
//! mistakes.

use local_cluster::{NodeAddresses, cluster_file};
use phrases::{Says as _, phrase};
use serde_json::json;

use super::up::UpDirectory;
use crate::common::{Output, Plan, gridseal, program};

#[test]
fn call_takes_units_and_notes_lost_fractions_and_uncovered_epochs() {
    let cluster = Plan::nodes(1).start();
    let run = |line: &str| cluster.cli(&line.split(' ').collect::<Vec<_>>());
    let call = |line: &str| {
        let output = run(&format!("call {line}"));
        assert_eq!(output.code, 0, "{line}: {}", output.stderr);
        output.parse()
    };
    let add = "contract.add assetId=roof partnerId=ann direction=to delivery=matched energy=5kWh price=20ct";
    let added = call(add);
    let contract = added.json;
    assert_eq!(
        json!([contract["energy"], contract["price"], added.stderr]),
        json!([5000, 200_000, ""])
    );

    let epoch_ms = call("cluster.genesis").json["epoch_ms"]
        .as_i64()
        .expect("a length");
    let last = || jiff::Timestamp::now().as_millisecond() / epoch_ms - 1;
    let earliest = last();
    let set = "balancing.setSettlement label=meter";
    let output = call(&format!("{set} meterId=roof epoch=last drawn=-1.5kWh"));
    let booked = output.json;
    let epoch = booked["statements"][0]["epoch"].as_i64().expect("an epoch");
    assert!((earliest..=last()).contains(&epoch), "{booked}");
    assert_eq!(
        json!([booked["statements"][0]["energy"], output.stderr]),
        json!([1500, ""])
    );

    let Output { code, stderr, .. } = run(&format!("call {set} meterId=ann epoch=last drawn=20ct"));
    assert!(
        code == 2 && stderr.says(phrase!("expected an energy")),
        "{stderr}"
    );
    let notes = run(&format!("call {set} meterId=ann epoch={epoch} drawn=0.4")).stderr;
    assert!(
        notes.says(phrase!("rounded to 0")) && notes.contains("drawn=0.4kWh"),
        "{notes}"
    );
    let rows =
        [0.0, -0.2, 0.5].map(|wh| json!({"meterId": "bob", "epoch": 1, "consumption": wh, "label": "l"}));
    let file = cluster.path("rows.json");
    std::fs::write(&file, json!(rows).to_string()).expect("it is written");
    let notes = cluster
        .cli(&[
            "call",
            "balancing.addSettlements",
            &format!("@{}", file.display()),
        ])
        .stderr;
    assert!(notes.says(phrase!("in 1 of 3 items")), "{notes}");

    call(&format!("balancing.sealEpoch epoch={epoch}"));
    let notes = call(add).stderr;
    assert!(
        notes.says(phrase!("doesn't cover epoch {epoch} ", epoch)),
        "{notes}"
    );
    let dated = format!("{add} valid_from={epoch} valid_until={epoch}");
    assert_eq!(call(&dated.replace("=ann", "=ben")).stderr, "");
    let start = proofs::epoch_text::start(epoch.unsigned_abs(), epoch_ms.unsigned_abs());
    let (older, notes) = (
        contract["contractId"].as_str().expect("an id"),
        call(&dated).stderr,
    );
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
        let Output { code, stderr, .. } = run(&format!("{add} epoch=last {option} once"));
        assert!(code == 2 && stderr.says(phrase!("another epoch")), "{stderr}");
        suggested.extend(stderr.split_whitespace().next_back().map(str::to_owned));
    }
    assert!(!run("call asset.find").stdout.contains("\"ann\""));

    let fixed = format!("{add} {} --idempotency-key once", suggested[0]);
    let Output {
        code,
        stdout: booked,
        stderr,
    } = run(&fixed);
    assert_eq!(code, 0, "{stderr}");
    assert_eq!(run(&fixed).stdout, booked);
    let Output { code, stderr, .. } = run("call contract.list epoch=last --idempotency-key once");
    assert_eq!(code, 0, "{stderr}");
}

#[test]
fn the_description_of_an_action_calls_the_program_by_its_path() {
    let mut uninstalled = program();
    uninstalled
        .env("PATH", "")
        .args(["call", "market.clearing", "--help"]);
    let help = Output::from(uninstalled.output().expect("the binary runs")).stdout;
    assert!(
        help.contains("/gridseal") && !help.contains("`gridseal"),
        "{help}"
    );
}

#[test]
fn the_help_of_an_action_lists_its_parameters_without_a_cluster() {
    let Output { code, stdout, stderr } = gridseal(&["call", "contract.add", "assetId=roof", "--help"]);
    assert_eq!(code, 0, "{stderr}");
    let (required, optional) = stdout.split_once("Optional:").expect("two lists");
    assert!(
        required.contains("direction=to|from") && required.contains("energy=ENERGY"),
        "{stdout}"
    );
    assert!(
        optional.contains("price=PRICE") && optional.contains("20ct"),
        "{stdout}"
    );
    assert!(gridseal(&["call", "--help"]).stdout.contains("--idempotency-key"));
    let Output { code, stderr, .. } = gridseal(&["call", "contract.ad", "-h"]);
    assert!(
        code == 2 && stderr.says(phrase!("did you mean contract.add?")),
        "{stderr}"
    );
}

#[test]
fn call_without_an_action_lists_each_on_a_line() {
    let Output { code, stdout, .. } = gridseal(&["call"]);
    let names = stdout.lines().filter_map(|line| line.split(' ').next());
    assert!(
        code == 0 && names.eq(protocol::request::ALL.iter().map(|spec| spec.name)),
        "{stdout}"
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
    let Output { code, stderr, .. } = up(5);
    assert!(code == 0 && !stderr.contains("voters"), "{stderr}");
    let Output { code, stderr, .. } = up(6);
    assert!(
        code == 2 && stderr.contains("--data DIR") && stderr.contains("member add"),
        "{stderr}"
    );
    let said = up(3).stderr;
    assert!(
        said.says(phrase!("has 5 voters")) && said.contains("4, 5") && said.contains("--cluster"),
        "{said}"
    );

    // Three of five nodes can seal, but a certificate needs four.
    let mut running = place.start(&["--no-demo"]);
    running.until(phrase!("Ctrl-C stops the nodes"));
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
        run("call balancing.setSettlement meterId=ann epoch=7 drawn=600 label=meter").code,
        0
    );
    let said = run(bill).stderr;
    assert!(
        said.contains("gridseal seal") && !said.contains("signatures"),
        "{said}"
    );
    assert_eq!(run("seal --from 7 --to 7").code, 0);
    let Output { code, stderr, .. } = run(bill);
    assert!(
        code == 1 && stderr.contains("signatures") && !stderr.contains("gridseal seal"),
        "{stderr}"
    );
}
