//! The command line against real nodes: `call`, `status`, `keys`, and error messages.

use std::time::Duration;

use crate::common::cluster::SOON;
use crate::common::{Cluster, JsonOutput, Output, Plan, Stopwatch, eventually, gridseal};
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error} in {text:?}"))
}

fn call(cluster: &Cluster, arguments: &[&str]) -> JsonOutput {
    let mut all = vec!["call"];
    all.extend(arguments);
    let Output { code, stdout, stderr } = cluster.cli(&all);
    let json = if stdout.is_empty() {
        Value::Null
    } else {
        parse(&stdout)
    };
    JsonOutput { code, json, stderr }
}

#[test]
fn call_reaches_any_action_and_tells_refusals_from_silence() {
    let mut cluster = Plan::nodes(3).start();
    let JsonOutput { code, stderr, .. } =
        call(&cluster, &["asset.upsert", "assetId=pv", "balancerule.to=house"]);
    assert_eq!(code, 0, "{stderr}");
    let settlement = [
        "balancing.addSettlement",
        "meterId=pv",
        "epoch=5",
        "consumption=3",
        "label=virtual_1",
    ];
    let JsonOutput { code, json, .. } = call(&cluster, &settlement);
    assert_eq!((code, &json["statement"]["energy"]), (0, &json!(3)), "{json}");

    // The same key is the same write.
    let keyed: Vec<&str> = settlement.iter().copied().chain(["--key", "k7"]).collect();
    let (first, again) = (call(&cluster, &keyed).json, call(&cluster, &keyed).json);
    assert_eq!(first["statement"]["id"], again["statement"]["id"]);

    // A batch from a file.
    let file = cluster.path("readings.ndjson");
    std::fs::write(
        &file,
        "{\"meterId\":\"pv\",\"epoch\":6,\"consumption\":1,\"label\":\"l\"}\n".repeat(4),
    )
    .expect("write");
    let JsonOutput { code, json, stderr } = call(
        &cluster,
        &["balancing.addSettlements", &format!("@{}", file.display())],
    );
    assert_eq!((code, &json["accepted"]), (0, &json!(4)), "{stderr}");

    // That there is nothing is an answer, too.
    let nothing = cluster
        .cli(&["call", "metering.lastReading", "meterId=pv"])
        .stdout;
    assert_eq!(nothing, "null\n");

    // A refusal is printed, and is exit code 1; a wrong command line is 2.
    let JsonOutput { code, json, stderr } = call(&cluster, &["balancing.seal", "assetId=nobody", "epoch=1"]);
    assert_eq!((code, &json["error"]["code"]), (1, &json!("unknown_asset")));
    assert!(stderr.contains("404 unknown_asset"), "{stderr}");
    assert_eq!(call(&cluster, &["balancing.seal", "epoch"]).code, 2);
    assert_eq!(call(&cluster, &["seal"]).code, 2);

    // With the first node of the list down, the next is asked; with all of them down, that is said.
    cluster.kill9(1);
    let JsonOutput { code, json, stderr } = call(&cluster, &["balancing.journal", "assetId=pv", "epoch=5"]);
    assert_eq!(
        (code, json["statements"].as_array().map(Vec::len)),
        (0, Some(2)),
        "{stderr}"
    );
    for id in [2, 3] {
        cluster.kill9(id);
    }
    let JsonOutput { code, stderr, .. } = call(
        &cluster,
        &["balancing.journal", "assetId=pv", "epoch=5", "--patience", "1"],
    );
    assert!(code == 3 && stderr.says(phrase!("no answer")), "{code} {stderr}");
}

#[test]
fn status_shows_every_node_and_says_who_is_silent() {
    let mut cluster = Plan::nodes(3).start();
    cluster.ok(
        1,
        "balancing.addSettlement",
        &json!({"meterId": "m", "epoch": 1, "consumption": 1, "label": "l"}),
    );
    cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": 1}));
    cluster.certified(&[1, 2, 3], 1);
    // Notes may report elections.
    let table = eventually("no election is under way", SOON, || {
        let table = cluster.status_shows(0, &[]);
        let lines = table.lines().filter(|line| !line.starts_with("Note:"));
        let table = Vec::from_iter(lines).join("\n");
        (table.omits(phrase!("isn't ready")) && table.omits(phrase!("no leader"))).then_some(table)
    });
    // There are two tables with an empty line between them, and the last line shows the time.
    assert_eq!(table.lines().count(), 10, "{table}");
    assert_eq!(
        table.matches("leader").count(),
        2,
        "one leads, and the head has a column: {table}"
    );
    assert_eq!(table.matches("certified").count(), 3, "{table}");

    cluster.kill9(3);
    let Output { code, stdout, stderr } = cluster.cli(&["status", "--json"]);
    assert_eq!(code, 3, "{stderr}");
    let list = parse(&stdout);
    assert_eq!(list.as_array().map(Vec::len), Some(3));
    assert!(
        list[2]["error"].is_string() && list[0]["status"]["applied"].is_u64(),
        "{list}"
    );
    assert_eq!(list[0]["newest_block"]["count"], 1, "{list}");
}

#[test]
fn a_node_refuses_to_start_with_what_does_not_fit_and_says_where() {
    let cluster = Plan::nodes(1).prepare();
    let start = |file: &str| gridseal(&["node", "--id", "1", "--cluster", file, "--data", &cluster.data()]);
    let altered = |from: &str, to: &str| {
        let text = std::fs::read_to_string(cluster.file()).expect("the cluster file");
        let file = cluster.path("altered.toml");
        std::fs::write(&file, text.replace(from, to)).expect("write");
        file.display().to_string()
    };
    let Output { code, stderr, .. } = start(&altered("epoch_ms = 900000", "epoch_ms = 3600000"));
    assert!(
        code == 2
            && stderr.says(phrase!("epoch_ms is 3600000"))
            && stderr.says(phrase!("genesis.json says 900000")),
        "{stderr}"
    );
    let Output { code, stderr, .. } = start(&altered("epoch_ms = 900000", "epoch_ms = \"soon\""));
    assert!(
        code == 2 && stderr.contains("altered.toml:1: epoch_ms"),
        "{stderr}"
    );
    let node = |id: &str| {
        let (file, data) = (cluster.file(), cluster.data());
        gridseal(&["node", "--id", id, "--cluster", &file, "--data", &data])
    };
    let Output { code, stderr, .. } = node("7");
    assert!(
        code == 2 && stderr.says(phrase!("no node 7 in ")),
        "{code} {stderr}"
    );

    use std::os::unix::fs::PermissionsExt as _;
    let key = cluster.path("data/node-1/node.key");
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o644)).expect("chmod");
    let Output { code, stderr, .. } = start(&cluster.file());
    assert!(code == 2 && stderr.says(phrase!("chmod 600")), "{stderr}");
    let secret = std::fs::read_to_string(&key).expect("the key");
    let secret = secret.split_whitespace().nth(1).expect("the seed");
    assert!(!stderr.contains(secret), "a secret in a message");
}

#[test]
fn a_second_process_of_a_node_is_refused_with_the_remedy() {
    let cluster = Plan::nodes(1).start();
    let Output { code, stderr, .. } = cluster.cli(&["node", "--id", "1", "--data", &cluster.data()]);
    assert!(
        code == 2 && stderr.says(phrase!("stop it first")),
        "{code} {stderr}"
    );
}

#[test]
fn without_a_cluster_that_is_said_at_once_and_a_read_never_took_effect() {
    let cluster = Plan::nodes(2).prepare();
    let watch = Stopwatch::start();
    for command in [
        &["call", "balancing.seal", "assetId=a", "epoch=1"][..],
        &["member", "--data", &cluster.data(), "remove", "--id", "1"],
        &["keys", "voters"],
    ] {
        let Output { code, stderr, .. } = cluster.cli(command);
        assert!(
            code == 3 && stderr.says(phrase!("is the cluster up?")),
            "{code} {stderr}"
        );
    }
    // One call would go on trying for 20 s.
    assert!(watch.elapsed() < Duration::from_secs(15), "{:?}", watch.elapsed());

    let ask = |action: &str| cluster.cli(&["call", action, "assetId=a", "epoch=1", "--patience", "0"]);
    let Output { code, stderr, .. } = ask("balancing.seal");
    // No node accepted a connection, so the write was never sent.
    assert!(code == 3 && !stderr.contains("effect"), "{code} {stderr}");
    let Output { code, stderr, .. } = ask("balancing.journal");
    assert!(code == 3 && !stderr.contains("effect"), "{code} {stderr}");
}

#[test]
fn what_is_no_proof_is_another_thing_than_a_proof_that_fails() {
    let cluster = Plan::nodes(1).prepare();
    let file = cluster.path("proof.json");
    for (content, expected) in [("", 2), ("proof", 2), ("{}", 1)] {
        std::fs::write(&file, content).expect("write");
        let (file, genesis) = (file.display().to_string(), cluster.path("data/genesis.json"));
        let Output { code, stderr, .. } =
            gridseal(&["verify", &file, "--genesis", &genesis.display().to_string()]);
        assert_eq!(code, expected, "{content:?}: {stderr}");
    }
}

#[test]
fn keys_are_made_once_and_shown_in_public_only() {
    let cluster = Plan::nodes(2).prepare();
    let show = |more: &[&str]| {
        let mut all = vec!["keys", "show", "--data"];
        let data = cluster.data();
        all.push(&data);
        all.extend(more);
        let Output { code, stdout, stderr } = gridseal(&all);
        assert_eq!(code, 0, "{stderr}");
        stdout
    };
    let (before, all) = (show(&[]), parse(&show(&["--json"])));
    assert_eq!(all["nodes"].as_array().map(Vec::len), Some(2));
    let jwks = parse(&show(&["--jwks"]));
    assert_eq!(jwks["keys"][0]["kty"], "OKP");
    assert!(jwks["keys"][0].get("d").is_none(), "no secret part");
    cluster.init_keys();
    assert_eq!(show(&[]), before, "a second init changes nothing");
}

#[test]
fn help_is_there_for_every_command() {
    for command in ["up", "node", "call", "status", "verify", "keys", "member"] {
        let Output { code, stdout, .. } = gridseal(&[command, "--help"]);
        assert_eq!(code, 0, "{command}");
        assert!(stdout.len() > 300, "{command}: {stdout}");
    }
    let Output { code, stdout, .. } = gridseal(&["--help"]);
    assert!(code == 0 && stdout.says(phrase!("Exit codes")), "{stdout}");
}

#[test]
fn whoever_stops_reading_is_no_error() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_gridseal"))
        .args(["bench", "--list"])
        .stdout(writer)
        .stderr(std::process::Stdio::piped())
        .output()
        .expect("the binary runs");
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {error}", output.status);
    assert_eq!(error, "");
}
