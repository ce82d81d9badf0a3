//! No command falls back silently to a default that can't be undone, and what a new user expects to work
//! does.

use std::fs;
use std::path::Path;
use std::process::Command;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::bill::assert_says;
use super::up::UpDirectory;
use crate::common::http::Request;
use crate::common::{Output, Plan, gridseal, gridseal_in};

/// Runs a command line that must succeed in this directory, and returns its standard error.
#[track_caller]
fn notes(directory: &Path, line: &str) -> String {
    let Output { code, stderr, .. } = gridseal_in(directory, &Vec::from_iter(line.split(' ')));
    assert_eq!(code, 0, "{line}: {stderr}");
    stderr
}

#[test]
fn founding_names_what_is_fixed_and_warns_of_each_default() {
    for (epoch, length) in [
        ("", phrase!("lasts 1 hour")),
        ("epoch_ms = 900_000\n", phrase!("lasts 15 minutes")),
    ] {
        for (development, kind) in [
            ("# development = true\n", phrase!("a production cluster")),
            ("development = false\n", phrase!("a production cluster")),
            ("development = true\n", phrase!("a development cluster")),
        ] {
            let dir = tempfile::tempdir().expect("a directory");
            let text =
                format!("{epoch}{development}[[node]]\nid = 1\napi = 'localhost:1'\npeer = 'localhost:2'\n");
            fs::write(dir.path().join("cluster.toml"), text).expect("written");
            let said = notes(dir.path(), "keys init");
            assert!(
                [length, kind, phrase!("keeps its whole log")]
                    .iter()
                    .all(|part| said.says(part)),
                "{said}"
            );
            assert_eq!(
                said.says(phrase!("never import meter files")),
                epoch.is_empty(),
                "{said}"
            );
            let warned =
                ["epoch_ms", "development"].map(|key| said.says(phrase!("doesn't state {key}", key)));
            assert_eq!(warned, [epoch.is_empty(), development.starts_with('#')], "{said}");
            assert_eq!(notes(dir.path(), "keys init"), "", "nothing is founded again");
        }
    }
}

#[test]
fn founding_tells_of_a_missing_cluster_file_and_of_another_clusters_files() {
    let dir = tempfile::tempdir().expect("a directory");
    let said = notes(dir.path(), "keys init --keep-log");
    assert!(
        said.says(phrase!("no cluster.toml")) && said.says(phrase!("keeps its whole log")),
        "{said}"
    );
    assert!(said.omits(phrase!("had keys")), "{said}");

    assert!(notes(dir.path(), "keys init --no-log").says(phrase!("this one keeps its log")));
    assert!(notes(dir.path(), "keys init --no-log --data small").says(phrase!("keeps no log")));

    let genesis = dir.path().join("data/genesis.json");
    fs::remove_file(&genesis).expect("the genesis");
    assert!(notes(dir.path(), "keys init").says(phrase!("had keys but no genesis.json")));
    fs::remove_file(&genesis).expect("the genesis");
    fs::create_dir_all(dir.path().join("data/node-2/disk/log")).expect("a directory");
    assert_says(
        gridseal_in(dir.path(), &["keys", "init"]),
        2,
        &[phrase!("a node's ledger but no genesis.json")],
    );
    assert!(!genesis.exists());
}

#[test]
fn a_joint_founding_names_what_is_fixed_and_overwrites_no_key() {
    let dir = tempfile::tempdir().expect("a directory");
    let run = |line: &str| gridseal_in(dir.path(), &Vec::from_iter(line.split(' ')));
    let card = run("keys card --name coop --api a:1 --peer a:2").stdout;
    fs::write(dir.path().join("coop.card"), card).expect("written");
    notes(dir.path(), "keys new --id 1");
    let other = dir.path().join("data/node-1/node.key");
    let before = fs::read(&other).expect("a key");
    assert_says(run("keys genesis coop.card"), 2, &[phrase!("holds another key")]);
    assert_eq!(fs::read(&other).expect("a key"), before);

    fs::remove_file(other).expect("a key");
    let said = notes(dir.path(), "keys genesis coop.card");
    let parts = [
        phrase!("lasts 15 minutes"),
        "production",
        phrase!("keeps its whole log"),
        phrase!("is the default"),
    ];
    assert!(parts.iter().all(|part| said.says(part)), "{said}");
    let said = notes(
        dir.path(),
        "keys genesis coop.card --epoch-minutes 30 --no-log --data b --cluster b.toml",
    );
    assert!(
        said.says(phrase!("30 minutes")) && said.says(phrase!("no log")) && !said.contains("warning"),
        "{said}"
    );
}

#[test]
fn renewing_a_key_keeps_every_earlier_one() {
    let dir = tempfile::tempdir().expect("a directory");
    let read = |name: &str| fs::read(dir.path().join("data/node-2").join(name)).expect(name);
    notes(dir.path(), "keys new --id 2");
    let (mut keys, mut said) = (Vec::new(), String::new());
    for _ in 0..12 {
        keys.push(read("node.key"));
        said = notes(dir.path(), "keys renew --id 2");
    }
    let names = (1..12)
        .map(|number| format!("node.old-{number}"))
        .chain(["node.old".to_owned()]);
    assert_eq!(Vec::from_iter(names.map(|name| read(&name))), keys);
    assert!(!keys.contains(&read("node.key")));
    assert!(
        said.contains("node.old data/node-2/node.old-11 data/node-2/node.old-10 "),
        "{said}"
    );
}

#[test]
fn the_demonstration_stays_out_of_a_users_ledger_unless_it_is_asked_for() {
    let place = UpDirectory::with_nodes(1);
    let ask = |action: &str, body| Request::post(&place.api(1), action, &body).outcome().ok();
    let start = |more: &[&str]| {
        let mut up = place.start(more);
        up.until(phrase!("Ctrl-C stops the nodes"));
        up
    };
    assert_says(
        place.up(&["--no-demo", "--once"]),
        0,
        &[
            phrase!("An epoch lasts 15 minutes"),
            phrase!("a development cluster"),
        ],
    );
    // The demonstration has an asset of this name too.
    let up = start(&["--no-demo"]);
    ask(
        "balancing.setSettlement",
        json!({"meterId": "grid", "epoch": 7, "drawn": 500, "label": "meter"}),
    );
    let assets = ask("asset.find", json!({}));
    place.kill(up);

    let up = start(&["--demo-epochs", "1"]);
    assert_eq!(ask("asset.find", json!({})), assets);
    let said = fs::read_to_string(place.path("up.errors")).expect("its standard error");
    assert!(
        said.says(phrase!("left out")) && said.says(phrase!("epoch 7")) && said.contains("--demo"),
        "{said}"
    );
    assert!(said.omits(phrase!("can't be changed later")), "{said}");
    place.kill(up);

    assert_says(
        place.up(&["--demo-epochs", "1", "--once", "--demo"]),
        0,
        &[phrase!("170 meter values booked")],
    );
    assert_says(
        place.up(&["--demo-epochs", "1", "--once"]),
        0,
        &[phrase!("Already booked")],
    );
}

#[test]
fn call_sends_no_likely_slip_unless_it_is_accepted() {
    let cluster = Plan::nodes(1).start();
    let call = |line: &str| notes(&cluster.path(""), &format!("call {line}"));
    let causes = |line: &str| {
        let line = format!("call {line} --json");
        let Output { code, stdout, .. } = gridseal_in(&cluster.path(""), &Vec::from_iter(line.split(' ')));
        assert_eq!(code, 1, "{line}");
        let output: Value = serde_json::from_str(&stdout).expect("JSON");
        let causes = output["causes"].as_array().expect("causes").iter();
        Value::from_iter(causes.map(|cause| json!([cause["name"], cause["parameter"]])))
    };

    let set = "balancing.setSettlement meterId=cafe label=meter";
    let fraction = format!("{set} epoch=7 drawn=1.5");
    assert_eq!(causes(&fraction), json!([["doubtful-unit", "drawn"]]));
    call(&format!("{fraction} --accept doubtful-unit"));
    let journal = cluster.ok(1, "balancing.journal", &json!({"assetId": "cafe", "epoch": 7}));
    assert_eq!(journal["statements"][0]["energy"], 2);
    assert_eq!(call(&format!("{set} epoch=last drawn=2Wh")), "");
    for epoch in ["6000000", "2141-01-01T00:00"] {
        assert!(call(&format!("{set} epoch={epoch} drawn=500")).says(phrase!("years ahead")));
    }
    let add = "contract.add assetId=shed partnerId=cafe direction=to energy=6kWh valid_from=7";
    assert_eq!(causes(add), json!([["no-price", null]]));
    assert_eq!(
        causes(&format!("{add} price=20 --accept no-price").replace("6kWh", "6")),
        json!([["doubtful-unit", "energy"], ["doubtful-unit", "price"]])
    );
    assert_eq!(
        cluster.ok(1, "contract.list", &json!({"assetId": "shed"})),
        json!([])
    );
    // A contract also gets a note if it overlaps another, or delivers more than its buyer needs.
    let add = add.replace("cafe", "bakery delivery=matched");
    assert_eq!(call(&format!("{add} price=150000")), "");
}

#[test]
fn a_forwarder_warns_once_of_its_default_epoch_length() {
    let cluster = Plan::nodes(1).start();
    let meter =
        "[[meter]]\nid = 'm'\ntopic = 'm'\nunit = 'Wh'\nmax_kw = 100\nregisters = [{ direction = 'drawn' }]";
    for (top, warns) in [
        ("", true),
        ("", false),
        ("data = 'b'\nepoch_seconds = 900\n", false),
    ] {
        fs::write(cluster.path("forward.toml"), format!("{top}{meter}")).expect("written");
        let said = gridseal_in(&cluster.path(""), &["forward"]).stderr;
        assert!(said.says(phrase!("recording 1 register")), "{said}");
        assert_eq!(
            said.says(phrase!("doesn't state `epoch_seconds`")),
            warns,
            "{said}"
        );
    }
}

#[test]
fn a_community_is_warned_of_its_default_currency_before_it_is_fixed() {
    let cluster = Plan::nodes(1).start();
    let file = "name = 'street'\ntime_zone = 'UTC'\n[operation]\nfrom = '2024-03-31'\nuntil = '2024-04-01'\n\
                [[tariff]]\nname = 't'\nbuy = '30 ct'\nsell = '5 ct'\n[sharing]\nkey = 'dynamic'\nprice = '10 ct'\n\
                [[member]]\nname = 'Ann'\nid = '1'\nmeters = [{ id = 'm', direction = 'fed-in' }]\n\
                [[member]]\nname = 'Ben'\nid = '2'\nmeters = [{ id = 'n', direction = 'drawn' }]\n";
    for (top, line, warns) in [
        ("currency = 'EUR'\n", "plan", false),
        ("", "plan", true),
        ("", "apply", true),
        ("", "bill --month 2024-03", true),
        (
            "currency = 'EUR'\n",
            "bill --month 2024-03 --final --allow-missing",
            false,
        ),
        ("", "bill --month 2024-04", false),
    ] {
        fs::write(cluster.path("community.toml"), format!("{top}{file}")).expect("written");
        let said = notes(&cluster.path(""), &format!("community {line}"));
        assert_eq!(
            said.says(phrase!("doesn't state `currency`")),
            warns,
            "{line}: {said}"
        );
    }
}

#[test]
fn seal_and_bill_take_the_last_epoch() {
    let cluster = Plan::nodes(1).start();
    let run = |line: &str| cluster.cli(&Vec::from_iter(line.split(' ')));
    let last = || jiff::Timestamp::now().as_millisecond() / 900_000 - 1;
    let first = last();
    notes(
        &cluster.path(""),
        &format!("call balancing.setSettlement meterId=ann epoch={first} drawn=600 label=meter"),
    );
    assert_says(
        run(&format!("seal --from {first} --to last")),
        0,
        &[phrase!("1 of")],
    );
    assert_says(run("seal --from last --to last"), 0, &[phrase!("0 of 1 epochs")]);
    notes(
        &cluster.path(""),
        "bill ann --from last --to last --wait --out ann",
    );
    let proof = fs::read(cluster.path("ann.proof.json")).expect("the proof");
    let period = &serde_json::from_slice::<serde_json::Value>(&proof).expect("JSON")["period"];
    assert_eq!(period["first"], period["last"]);
    assert!((first..=last()).any(|epoch| period["last"] == epoch), "{period}");
}

#[test]
fn a_shell_completes_commands_options_and_actions() {
    let script = gridseal(&["completions", "bash"]).stdout;
    let dir = tempfile::tempdir().expect("a directory");
    fs::write(dir.path().join("script"), script).expect("written");
    for (before, word, completed) in [
        ("gridseal", "reco", "recover"),
        ("gridseal keys", "ren", "renew"),
        ("gridseal bill", "--fr", "--from"),
        ("gridseal call", "contract.pro", "contract.propose"),
    ] {
        let (position, previous) = (
            before.split(' ').count(),
            before.rsplit(' ').next().expect("a word"),
        );
        let complete = format!(
            "source ./script; COMP_WORDS=({before} {word}); COMP_CWORD={position}; _gridseal gridseal {word} {previous}; echo ${{COMPREPLY[*]}}"
        );
        let output = Command::new("bash")
            .args(["-c", &complete])
            .current_dir(dir.path())
            .output();
        assert_eq!(
            String::from_utf8_lossy(&output.expect("bash runs").stdout).trim(),
            completed
        );
    }
    assert_says(
        gridseal(&["completions", "zsh"]),
        0,
        &[phrase!("#compdef gridseal")],
    );
    assert_says(
        gridseal(&["completions", "fish"]),
        0,
        &[phrase!("complete -c gridseal")],
    );
    assert_says(gridseal(&["completions", "csh"]), 2, &["bash"]);
}
