//! Plain text stays on loopback, unless it is accepted. The addresses of other hosts are reserved for
//! documentation, and nothing here connects to them.

use std::fs;
use std::path::Path;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::common::cluster::SOON;
use crate::common::{Cluster, Output, Plan, eventually, gridseal_in};

const REMOTE_NODE: &str = "[[node]]\nid = 1\napi = '192.0.2.1:3000'\npeer = '192.0.2.1:4000'\n";

fn folder_with(file: &str, text: &str) -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    fs::write(dir.path().join(file), text).expect("written");
    dir
}

fn run(dir: &Path, line: &str) -> Output {
    gridseal_in(dir, &Vec::from_iter(line.split(' ')))
}

/// Asserts that a command has stopped for `plain-text`, as often as given, and returns what it has said.
#[track_caller]
fn assert_stops(output: Output, causes: usize) -> String {
    let Output { code, stderr, .. } = output;
    assert_eq!(
        (code, stderr.matches("plain-text: ").count()),
        (1, causes),
        "{stderr}"
    );
    stderr
}

fn edit(file: &Path, change: impl FnOnce(String) -> String) {
    let text = fs::read_to_string(file).expect("the file");
    fs::write(file, change(text)).expect("written");
}

/// A node that listens for clients on all addresses, and its port. As a client's address, 0.0.0.0 means this
/// machine, but doesn't count as loopback.
fn listening_everywhere(accept: &str) -> (Cluster, String) {
    let cluster = Plan::nodes(1).prepare();
    let everywhere = cluster.api(1).replace("127.0.0.1", "0.0.0.0");
    edit(Path::new(&cluster.file()), |text| {
        let text = text.replace("id = 1\n", &format!("id = 1\nbind_api = '{everywhere}'\n"));
        format!("accept = ['open-development', {accept}]\n{text}")
    });
    (cluster, everywhere)
}

#[test]
fn no_cluster_is_founded_or_started_with_tls_off_between_hosts() {
    let dir = folder_with("cluster.toml", &format!("{REMOTE_NODE}[tls]\npeers = 'off'\n"));
    let dir = dir.path();
    assert_stops(run(dir, "keys init"), 1);
    assert_stops(run(dir, "up --no-demo"), 2);
    assert!(!dir.join("data").exists());

    // As a release without these checks has left it.
    let file = dir.join("cluster.toml");
    edit(&file, |text| format!("accept = ['plain-text']\n{text}"));
    assert_eq!(run(dir, "keys init").code, 0);
    edit(&file, |text| text.replace("accept = ['plain-text']\n", ""));
    let said = assert_stops(run(dir, "node"), 2);
    assert!(said.find("keys certificates") < said.find("`accept"), "{said}");

    assert_eq!(run(dir, "keys certificates").code, 0);
    assert_stops(run(dir, "node --peer-tls off"), 1);
    fs::remove_file(dir.join("data/node-1/https.key")).expect("the certificate");
    let said = assert_stops(run(dir, "node"), 1);
    assert!(said.contains("keys certificates --renew --id 1"), "{said}");
}

#[test]
fn a_party_without_a_certificate_is_told_to_renew_its_card() {
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path();
    let card = run(
        dir,
        "keys card --name coop --api 192.0.2.1:3000 --peer 192.0.2.1:4000",
    );
    fs::write(dir.join("coop.card"), card.stdout).expect("written");
    assert_eq!(run(dir, "keys genesis coop.card --zone UTC").code, 0);

    assert!(assert_stops(run(dir, "node"), 1).says(phrase!("--host and --renew")));
    let Output { code, stderr, .. } = run(dir, "keys certificates");
    assert!(code == 2 && stderr.contains("keys card"), "{stderr}");
}

#[test]
fn a_node_gets_a_certificate_that_is_renewed_while_it_runs_and_listed_by_a_backup() {
    let (mut cluster, _) = listening_everywhere("");
    let dir = cluster.path("");
    assert_stops(run(&dir, "node"), 1);

    let made = run(&dir, "keys certificates").stdout;
    assert!(made.contains("data/node-1/https.key"), "{made}");
    assert!(
        run(&dir, "keys certificates")
            .stdout
            .says(phrase!("Nothing has changed"))
    );
    cluster.spawn(1);
    assert_eq!(run(&dir, "status --wait").code, 0);

    fs::copy(dir.join("certificates.pem"), dir.join("before.pem")).expect("copied");
    assert_eq!(run(&dir, "keys certificates --renew").code, 0);
    let with_old_bundle = format!(
        "call cluster.status --node https://{} --ca before.pem",
        cluster.api(1)
    );
    eventually("the node serves the new certificate", SOON, || {
        run(&dir, &with_old_bundle)
            .stderr
            .says(phrase!("not trusted"))
            .then_some(())
    });

    let backup = run(&dir, "backup copy --json");
    let manifest: Value = serde_json::from_str(&backup.stdout).expect(&backup.stderr);
    let private = manifest["private_files"].as_array().expect("a list");
    assert!(private.contains(&json!("data/node-1/https.key")), "{manifest}");
    let read = |name: &str| fs::read_to_string(dir.join(name)).expect(name);
    assert_eq!(read("copy/certificates.pem"), read("certificates.pem"));
}

#[test]
fn a_token_goes_to_another_host_in_plain_text_only_if_that_is_accepted() {
    let (mut cluster, everywhere) = listening_everywhere("'plain-text'");
    let dir = cluster.path("");
    cluster.spawn(1);
    assert_eq!(run(&dir, "status --wait").code, 0);
    let call = |options: &str| run(&dir, &format!("call asset.find --key data/admin.key {options}"));

    assert_stops(call(&format!("--node {everywhere}")), 1);
    assert_stops(
        run(&dir, &format!("status --node {everywhere} --token secret")),
        1,
    );
    assert_eq!(run(&dir, &format!("status --node {everywhere}")).code, 0);
    assert_eq!(call(&format!("--node {everywhere} --accept plain-text")).code, 0);
    assert_eq!(
        call(&format!("--node {everywhere} --node {}", cluster.api(1))).code,
        0
    );

    let remote = format!("[[node]]\nid = 1\napi = '{everywhere}'\npeer = '192.0.2.1:4000'\n");
    fs::write(dir.join("remote.toml"), &remote).expect("written");
    assert_stops(call("--cluster remote.toml"), 1);
    fs::write(
        dir.join("remote.toml"),
        format!("accept = ['plain-text']\n{remote}"),
    )
    .expect("written");
    assert_eq!(call("--cluster remote.toml").code, 0);
}

#[test]
fn the_forwarder_sends_its_password_in_plain_text_only_on_loopback_or_if_that_is_accepted() {
    const METER: &str = "[[meter]]\nid = 'roof'\ntopic = 't'\nunit = 'kWh'\nmax_kw = 9\nregisters = [{ direction = 'fed-in' }]\n";

    for (top, url, options, stops) in [
        ("", "mqtt://192.0.2.9", "", true),
        ("", "mqtt://[2001:db8::9]", " --dry-run", true),
        ("", "mqtt://localhost", " --dry-run", false),
        ("", "mqtts://192.0.2.9", " --dry-run", false),
        ("", "mqtt://192.0.2.9", " --dry-run --accept plain-text", false),
        ("accept = ['plain-text']", "mqtt://192.0.2.9", " --dry-run", false),
    ] {
        let broker = format!("[mqtt]\nurl = '{url}'\nusername = 'site'\npassword_file = 'absent'\n");
        let dir = folder_with("forward.toml", &format!("{top}\n{broker}{METER}"));
        // The cluster's operator can't accept it for the site.
        let cluster_file = format!("accept = ['plain-text']\n{REMOTE_NODE}");
        fs::write(dir.path().join("cluster.toml"), cluster_file).expect("written");

        let output = run(dir.path(), &format!("forward{options}"));
        if stops {
            assert!(assert_stops(output, 1).contains("mqtts://"));
        } else {
            // Past the check, the missing file ends it before it connects.
            assert!(
                output.code == 2 && output.stderr.contains("absent"),
                "{url}: {}",
                output.stderr
            );
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_no_way_of_founding_lets_a_name_a_value_or_a_token_be_read_between_hosts() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/network/foundings.py");
    let mut python = std::process::Command::new(crate::common::python());
    let status = python.args(["-B", script]).arg(crate::common::binary()).status();
    assert!(status.expect("Python runs").success());
}
