//! Commands that sign, on a production cluster that one party founded.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use config::identity;
use serde_json::{Value, json};

use super::study::{NEIGHBOURS, neighbours};
use crate::common::{Cluster, Output, Plan, gridseal};

use phrases::{Only, Says as _, phrase};

const DAY: &str = "\
Zählpunkt;Datum;Zeit von;Zeit bis;Verbrauch [kWh]
AT0020000000000000000000000099902;01.06.2020;00:00;00:15;0,1
AT0020000000000000000000000099902;01.06.2020;00:15;00:30;0,25
";
const METER: &str = "AT0020000000000000000000000099902";

fn production() -> Cluster {
    Plan::nodes(1).in_production().start()
}

fn file(cluster: &Cluster, name: &str) -> String {
    cluster.path(name).display().to_string()
}

/// Runs a command, given as words, with the key of this name.
fn run(cluster: &Cluster, key: &str, command: &str) -> Output {
    let key = file(cluster, &format!("data/{key}.key"));
    cluster.cli(&command.split(' ').chain(["--key", &key]).collect::<Vec<_>>())
}

#[track_caller]
fn ok(cluster: &Cluster, key: &str, command: &str) -> String {
    let Output { code, stdout, stderr } = run(cluster, key, command);
    assert_eq!(code, 0, "{command}: {stdout}{stderr}");
    stdout
}

#[track_caller]
fn call(cluster: &Cluster, key: &str, arguments: &str) -> Value {
    serde_json::from_str(&ok(cluster, key, &format!("call {arguments}"))).expect("JSON")
}

fn grant(cluster: &Cluster, name: &str, role: &str, scope: &str) {
    let path = cluster.path(&format!("data/{name}.key"));
    let key = identity::ensure_key(&path, &mut identity::os_entropy).expect("a key");
    let key = identity::key_x(&identity::public(&key));
    call(
        cluster,
        "admin",
        &format!("access.grant key={key} role={role} scope={scope}"),
    );
}

#[test]
#[ignore = "needs Python: run by `.ci/run`"]
fn external_an_independent_implementation_reproduces_the_signing_vectors() {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let arguments = [
        tests.join("clients/signing.py"),
        tests.join("vectors/signing/actions.json"),
    ];
    let output = Command::new(crate::common::python())
        .args(arguments)
        .output()
        .expect("Python runs");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

#[test]
fn signed_writes_get_the_responses_of_unsigned_ones() {
    let (signed, unsigned) = (production(), Plan::nodes(1).start());
    let batch = |name: &str, items: Value| {
        std::fs::write(signed.path(name), items.to_string()).expect("written");
        format!("@{}", file(&signed, name))
    };
    let value = batch(
        "v.json",
        json!([{"meterId": " m", "epoch": 5, "drawn": 7, "label": "x"}]),
    );
    let contracts = batch(
        "c.json",
        json!([{"assetId": "a", "partnerId": "b", "direction": "to", "energy": 1000, "price": 0}]),
    );
    fn shape(value: &Value) -> Value {
        match value {
            Value::Object(fields) => fields
                .iter()
                .map(|(name, value)| (name.clone(), shape(value)))
                .collect(),
            Value::Array(items) => items.iter().map(shape).collect(),
            _ => Value::Null,
        }
    }
    for arguments in [
        "contract.add assetId=m partnerId=b direction=to energy=5Wh price=0",
        &format!("contract.addMany {contracts}"),
        &format!("balancing.setSettlements {value}"),
        "balancing.addSettlement meterId=m epoch=6 consumption=2 label=x",
        "balancing.sealEpoch epoch=5 brief=true",
        "balancing.sealEpochs epochs:=[5,6]",
        "balancing.seal assetId=m epoch=6",
        "balancing.seal assetId=m epoch=soon",
    ] {
        let command = format!("call {arguments}");
        let ours = run(&signed, "gateway", &command);
        let theirs = unsigned.cli(&command.split(' ').collect::<Vec<_>>());
        let [ours, theirs] = [ours, theirs].map(|Output { code, stdout, stderr }| {
            (code, shape(&serde_json::from_str(&stdout).expect(&stderr)))
        });
        assert_eq!(ours, theirs, "{arguments}");
    }

    let Output { code, stderr, .. } = signed.cli(&["call", "asset.upsert", "assetId=a"]);
    assert!(code == 1 && stderr.contains("--key FILE"), "{stderr}");
    let Output { code, stderr, .. } = run(&signed, "missing", "call asset.upsert assetId=a");
    assert!(code == 2 && stderr.contains("missing.key"), "{stderr}");
    let foreign = format!("call asset.upsert assetId=a --node {}", unsigned.api(1));
    let Output { code, stderr, .. } = run(&signed, "gateway", &foreign);
    assert!(
        code == 2 && stderr.says(phrase!("belongs to cluster")),
        "{stderr}"
    );
    let inherited = crate::common::program()
        .args([
            "call",
            "asset.upsert",
            "assetId=a",
            "--key",
            "once",
            "--node",
            &signed.api(1),
        ])
        .env("GRIDSEAL_KEY", signed.path("data/gateway.key"))
        .output();
    assert!(inherited.expect("it runs").status.success());
    let Output { code, stderr, .. } = run(
        &signed,
        "gateway",
        "call asset.upsert assetId=b --idempotency-key once",
    );
    assert!(code == 1 && stderr.contains("nonce_reused"), "{stderr}");
}

/// Forwards to a node. `change` gets each piece of a response and whether it answers an envelope; false drops
/// the connection.
fn relay(node: String, change: impl Fn(&mut [u8], bool) -> bool + Send + Sync + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    fn copy(mut from: &TcpStream, mut to: &TcpStream, look: impl Fn(&mut [u8]) -> bool) {
        let mut piece = vec![0; 1 << 16];
        while let Ok(length @ 1..) = from.read(&mut piece) {
            if !look(&mut piece[..length]) || to.write_all(&piece[..length]).is_err() {
                break;
            }
        }
        drop(to.shutdown(Shutdown::Both));
    }
    let change = Arc::new(change);
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (node, change) = (TcpStream::connect(&node).expect("the node"), Arc::clone(&change));
            std::thread::spawn(move || {
                let submitted = AtomicBool::new(false);
                let watch = |piece: &mut [u8]| {
                    submitted.fetch_or(piece.starts_with(b"POST /api/envelope/"), Ordering::SeqCst);
                    true
                };
                std::thread::scope(|scope| {
                    scope.spawn(|| copy(&client, &node, watch));
                    copy(&node, &client, |piece| {
                        change(piece, submitted.load(Ordering::SeqCst))
                    });
                });
            });
        }
    });
    address
}

#[test]
fn a_lost_response_and_a_stale_time_are_retried_and_act_once() {
    let cluster = production();
    let counts = Arc::new([AtomicUsize::new(0), AtomicUsize::new(0)]);
    let (lost, stale) = (Arc::clone(&counts), Arc::clone(&counts));
    let losing = relay(cluster.api(1), move |_, submitted| {
        lost[0].fetch_add(usize::from(submitted), Ordering::SeqCst);
        !submitted
    });
    let behind = relay(cluster.api(1), move |piece, submitted| {
        const NOW: &[u8] = b"gridseal-now: ";
        if let Some(place) = piece
            .windows(NOW.len())
            .position(|name| name == NOW)
            .filter(|_| !submitted)
        {
            piece[place + NOW.len()..][..2].copy_from_slice(b"10");
            stale[1].fetch_add(1, Ordering::SeqCst);
        }
        true
    });
    let book = "balancing.addSettlement meterId=m epoch=1 label=x";
    call(
        &cluster,
        "gateway",
        &format!("{book} consumption=5 --node {losing} --node {}", cluster.api(1)),
    );
    call(
        &cluster,
        "gateway",
        &format!("{book} consumption=6 --node {behind}"),
    );
    assert_eq!([0, 1].map(|relay| counts[relay].load(Ordering::SeqCst)), [1, 1]);
    let journal = call(&cluster, "gateway", "balancing.journal assetId=m epoch=1");
    let statements = journal["statements"].as_array().expect("a list");
    assert_eq!(
        Vec::from_iter(statements.iter().map(|statement| &statement["energy"])),
        [5, 6]
    );
}

#[test]
fn a_contract_is_confirmed_and_old_values_wait_for_the_buyer() {
    let cluster = production();
    grant(&cluster, "seller", "operator", METER);
    grant(&cluster, "buyer", "operator", "shop");
    grant(&cluster, "meter", "metering", "AT*");
    call(&cluster, "buyer", "asset.upsert assetId=shop");
    let terms = format!(
        "assetId={METER} partnerId=shop direction=to delivery=shared share=0.07 energy=2000 price=400000"
    );
    let offer = call(
        &cluster,
        "seller",
        &format!("contract.propose contractId=ppa {terms} notice=96 valid_from=0"),
    );
    let digest = offer["terms"].as_str().expect("a digest");
    assert_eq!(
        ok(&cluster, "seller", "pending"),
        Only(phrase!("Nothing waits for this key.\n"))
    );
    let listed = ok(&cluster, "buyer", "pending");
    assert!(
        listed.says(phrase!("at 0.40 per kWh")) && listed.contains(&format!("approve ppa --terms {digest}")),
        "{listed}"
    );
    let Output { code, stderr, .. } = run(&cluster, "seller", "approve ppa");
    assert!(code == 1 && stderr.contains("needs_both_sides"), "{stderr}");
    let Output { code, stderr, .. } = run(
        &cluster,
        "buyer",
        &format!("approve ppa --terms {}", "0".repeat(64)),
    );
    assert!(code == 1 && stderr.says(phrase!("other terms")), "{stderr}");
    assert!(ok(&cluster, "buyer", "approve ppa --dry-run").says(phrase!("Not signed")));
    let confirmed = ok(&cluster, "buyer", &format!("approve ppa --terms {digest}"));
    assert!(confirmed.says(phrase!("Signed, and in effect")), "{confirmed}");

    std::fs::write(cluster.path("day.csv"), DAY).expect("written");
    let import = format!("import {} --zone Europe/Vienna", file(&cluster, "day.csv"));
    let Output { code, stderr, .. } = run(&cluster, "meter", &format!("{import} --seal"));
    assert!(code == 1 && stderr.says(phrase!("`operator` on `*`")), "{stderr}");
    let Output { code, stdout, stderr } = run(&cluster, "meter", &import);
    assert!(
        code == 1
            && stdout.is_empty()
            && stderr.says(phrase!("2 values were not booked"))
            && stderr.contains("`shop`"),
        "{stdout}{stderr}"
    );
    let waiting = call(&cluster, "meter", "access.pending signed=true");
    let approve = format!(
        "approve {}",
        waiting["actions"][0]["digest"].as_str().expect("a digest")
    );
    assert!(stderr.contains(&approve) && ok(&cluster, "buyer", "pending").contains(&approve));
    let first = ok(&cluster, "buyer", &approve);
    assert!(
        first.says(phrase!("You may not read"))
            && !first.contains("250 Wh")
            && first.says(phrase!("not in effect")),
        "{first}"
    );
    let second = ok(&cluster, "seller", &approve);
    assert!(
        second.contains("250 Wh") && second.says(phrase!("Signed, and in effect")),
        "{second}"
    );
    assert_eq!(run(&cluster, "seller", &approve).code, 1);
    let sealed = ok(&cluster, "gateway", &format!("{import} --seal"));
    assert!(
        sealed.says(phrase!(
            "0 values are new, 0 changed, 2 were known, 2 epochs sealed"
        )),
        "{sealed}"
    );
}

#[test]
fn a_study_is_certified_with_a_key() {
    let cluster = production();
    grant(&cluster, "study", "operator", "*");
    grant(&cluster, "study", "metering", "*");
    std::fs::write(cluster.path("neighbours.toml"), NEIGHBOURS).expect("written");
    std::fs::write(cluster.path("meters.csv"), neighbours()).expect("written");
    let (community, key) = (
        file(&cluster, "neighbours.toml"),
        file(&cluster, "data/study.key"),
    );
    let certify = ["study", &community, "--certify", &cluster.file(), "--key", &key];
    let Output { code, stderr, .. } = gridseal(&certify[..4]);
    assert!(code == 1 && stderr.contains("--key FILE"), "{stderr}");
    let Output { code, stdout, stderr } = gridseal(&certify);
    assert!(code == 0 && stdout.contains("Certified"), "{stdout}{stderr}");
}
