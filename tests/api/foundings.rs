//! Founds a cluster on three hosts in each documented way, with default options, and calls every route as a
//! stranger and as a neighbour.
//!
//! The hosts are addresses in a network namespace of the test's own.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use config::{Cluster, SHIPPED, Tls};
use gridseal_client::{ApiRequest, Client, Connector};
use local_cluster::{NodeProcess, NodeSpec};
use protocol::request::ALL;
use protocol::spec::Spec;
use regex::Regex;
use serde_json::{Map, Value, json};
use server::base::seams::{Clock as _, SystemClock};

use crate::common::{Output, binary, gridseal_in};

const HOSTS: [&str; 3] = ["192.0.2.1", "192.0.2.2", "192.0.2.3"];
/// This variable is set inside the namespace.
const INSIDE: &str = "GRIDSEAL_TEST_NAMESPACE";

const NAME: &str = "flat-okafor";
/// The flat's watt-hours, and the price of its PPA in millionths.
const FIGURES: &str = r"\b(987654|432100)\b";

/// The actions that the reference lists for anybody, without those that need a signature.
const PUBLIC: [&str; 8] = [
    "access.publicKey",
    "access.settings",
    "cluster.dialOuts",
    "cluster.genesis",
    "cluster.status",
    "cluster.unlinked",
    "cluster.voters",
    "settlement.retrieve",
];

/// A founded cluster's folders.
struct Founded {
    /// Each node's, in the order of their ids.
    nodes: [PathBuf; 3],
    /// Those of the admins who must sign a grant.
    admins: Vec<PathBuf>,
}

#[track_caller]
fn run(folder: &Path, line: &str) -> String {
    let Output { code, stdout, stderr } = gridseal_in(folder, &Vec::from_iter(line.split(' ')));
    assert_eq!(code, 0, "{line}: {stdout}{stderr}");
    stdout
}

fn by_one_operator(folder: &Path, mut file: String) -> Founded {
    for (id, host) in (1..).zip(HOSTS) {
        file = file.replace(&format!("node{id}.example.org"), host);
    }
    fs::write(folder.join("cluster.toml"), file).expect("written");
    run(folder, "keys init");

    Founded {
        nodes: HOSTS.map(|_| folder.to_owned()),
        admins: vec![folder.to_owned()],
    }
}

fn by_the_guide(folder: &Path) -> Founded {
    let guide = include_str!("../../docs/guides/operating.md");
    let (_, example) = guide.split_once("```toml\n").expect("a cluster file");
    let (file, _) = example.split_once("```").expect("its end");
    by_one_operator(folder, file.to_owned())
}

fn from_the_built_in_file(folder: &Path) -> Founded {
    let mut file = SHIPPED.replace("development = true", "development = false");
    for (place, host) in HOSTS.iter().enumerate() {
        for port in [3000, 4000] {
            file = file.replace(&format!("127.0.0.1:{}", port + place), &format!("{host}:{port}"));
        }
    }
    by_one_operator(folder, file)
}

fn from_cards(folder: &Path) -> Founded {
    const NAMES: [&str; 3] = ["coop", "factory", "grid"];

    let nodes = NAMES.map(|name| folder.join(name));
    for ((party, name), host) in nodes.iter().zip(NAMES).zip(HOSTS) {
        fs::create_dir(party).expect("a folder");
        let card = run(party, &format!("keys card --name {name} --host {host}"));
        fs::write(party.with_extension("card"), card).expect("written");
    }
    for party in &nodes {
        run(party, "keys genesis ../coop.card ../factory.card ../grid.card");
    }

    let admins = nodes[..2].to_vec();
    Founded { nodes, admins }
}

fn start(founded: &Founded) -> Vec<NodeProcess> {
    let mut processes = Vec::new();
    for (id, folder) in (1..).zip(&founded.nodes) {
        let file = folder.join("cluster.toml");
        let log = folder.join(format!("node-{id}.log"));
        let spec = NodeSpec::new(Path::new(&binary()), id, Some(&file), &folder.join("data"), log);
        processes.push(spec.spawn(&[]).expect("the node starts"));
    }
    run(&founded.nodes[0], "status --wait");
    processes
}

/// Makes the key `NAME.key` with these roles, and returns a token of it.
fn appoint(founded: &Founded, name: &str, roles: &str, scope: &str) -> String {
    let home = &founded.nodes[0];
    let public = run(home, &format!("keys new {name}.key"));
    for admin in &founded.admins {
        run(
            admin,
            &format!("role grant {roles} --to={} --on {scope}", public.trim()),
        );
    }
    run(home, &format!("token --key {name}.key")).trim().to_owned()
}

/// Trades in this epoch, between the roof and the flat, and the neighbour's own asset.
fn trade(home: &Path, epoch: u64) {
    for line in [
        format!("ppa add sun --seller roof --buyer {NAME} --energy 5kWh --price 43.21ct --from {epoch}"),
        format!("book roof --fed-in 3kWh --at {epoch}"),
        format!("book next-door --drawn 1kWh --at {epoch}"),
        format!("book {NAME} --drawn 987654Wh --at {epoch} --seal"),
        format!("bill {NAME} --at {epoch} --wait"),
    ] {
        run(home, &format!("{line} --key work.key"));
    }
}

/// Requests that aim at the flat: one with the required parameters, and one with all that can name it.
fn requests(spec: &Spec, epoch: u64) -> [Value; 2] {
    let values = json!({
        "assetId": NAME, "meterId": NAME, "assets": [NAME], "community": NAME, "marketId": NAME, "contractId": "sun",
        "epoch": epoch, "epochs": [epoch], "from": epoch, "to": epoch, "chunk": 0,
    });

    let mut required = Map::new();
    let mut all = Map::new();
    for parameter in spec.params {
        let Some(value) = values.get(parameter.name) else {
            continue;
        };
        all.insert(parameter.name.to_owned(), value.clone());
        if parameter.required {
            required.insert(parameter.name.to_owned(), value.clone());
        }
    }
    [required, all].map(Value::Object)
}

/// The actions that serve a caller, and those of them that reveal something of the flat.
#[derive(Default)]
struct Survey {
    served: BTreeSet<&'static str>,
    revealing: BTreeSet<&'static str>,
}

async fn survey(client: &Client, epoch: u64) -> Survey {
    let figures = Regex::new(FIGURES).expect("an expression");
    let mut survey = Survey::default();
    for spec in ALL {
        for parameters in requests(spec, epoch) {
            let response = client.call(0, &ApiRequest::new(spec.name, &parameters)).await;
            let response = response.expect(spec.name);
            let text = response.body.to_string();

            if response.is_ok() {
                survey.served.insert(spec.name);
            }
            // A refusal may repeat the name that the caller has sent.
            let tells_name = text.contains(NAME) && !parameters.to_string().contains(NAME);
            if tells_name || figures.is_match(&text) {
                survey.revealing.insert(spec.name);
            }
        }
    }
    survey
}

async fn assert_private(way: &str, founded: &Founded) {
    let home = &founded.nodes[0];
    let owner = appoint(founded, "work", "operator,metering,auditor", "*");
    let neighbour = appoint(founded, "neighbour", "operator,metering,auditor", "next-door");
    let epoch = SystemClock.now().get() / 900_000 - 200;
    trade(home, epoch);

    let file = home.join("cluster.toml");
    let mut connector = Connector::default();
    if let Some(ca) = Tls::read(&file).expect("valid").ca {
        connector = connector.with_ca_file(&ca).expect("certificates");
    }
    let api = Cluster::read(&file).expect("valid").nodes.remove(1).api;
    let client = || connector.client([api.clone()], Duration::from_secs(30));

    // The search must be able to find something.
    let own = survey(&client().with_token(owner), epoch).await;
    for action in [
        "asset.find",
        "balancing.journal",
        "contract.list",
        "balancing.bill",
    ] {
        assert!(own.revealing.contains(action), "{way}: {action}");
    }
    assert!(own.served.contains("audit.log"), "{way}");

    let neighbours = survey(&client().with_token(neighbour), epoch).await;
    assert_eq!(neighbours.revealing, BTreeSet::new(), "{way}");
    assert!(!neighbours.served.contains("audit.log"), "{way}");

    let strangers = survey(&client(), epoch).await;
    assert_eq!(strangers.revealing, BTreeSet::new(), "{way}");
    assert!(
        strangers.served.is_subset(&PUBLIC.into()),
        "{way}: {:?}",
        strangers.served
    );

    for (path, status) in [
        ("/api/events", 401),
        ("/api/break", 403),
        ("/api/live", 403),
        ("/api/relay", 403),
        ("/metrics", 200),
    ] {
        let response = client().send(0, &ApiRequest::get(path)).await;
        let response = response.expect("a path").expect("a response");
        assert_eq!(response.status, status, "{way}: {path}");
        assert!(
            !String::from_utf8_lossy(&response.body).contains(NAME),
            "{way}: {path}"
        );
    }
}

/// Runs the current test again, in a new namespace that has the hosts' addresses.
fn repeat_in_namespace() {
    let test = std::thread::current().name().expect("the test's name").to_owned();
    let output = Command::new("unshare")
        .args(["--net", "sh", "-c"])
        .arg(r#"ip link set lo up && ip address add 192.0.2.1/24 dev lo && exec "$0" --ignored --exact "$1""#)
        .arg(std::env::current_exe().expect("this program"))
        .arg(test)
        .env(INSIDE, "1")
        .output();

    let output = Output::from(output.expect("unshare runs"));
    assert!(
        output.code == 0 && output.stdout.contains("1 passed"),
        "{}",
        output.text()
    );
}

#[tokio::test]
#[ignore = "needs root: run by `.ci/release sim`"]
async fn root_no_founding_shows_a_flat_to_a_stranger_or_a_neighbour() {
    type Founding = fn(&Path) -> Founded;
    const WAYS: [(&str, Founding); 3] = [
        ("by the guide", by_the_guide),
        ("from the built-in file", from_the_built_in_file),
        ("from cards", from_cards),
    ];

    if std::env::var_os(INSIDE).is_none() {
        return repeat_in_namespace();
    }
    for (way, found) in WAYS {
        let folder = tempfile::tempdir().expect("a directory");
        let founded = found(folder.path());
        let _nodes = start(&founded);
        assert_private(way, &founded).await;
    }
}
