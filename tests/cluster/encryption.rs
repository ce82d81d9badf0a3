//! TLS between real nodes, and HTTPS.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use gridseal_client::stream::StreamClient;
use gridseal_client::{ApiRequest, Connector, Error};
use serde_json::{Value, json};

use super::membership::{add_voter, epoch, lead, make_key, member};
use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::parties::Parties;
use crate::common::{Cluster, Output, Plan, StopOnDrop, eventually, gridseal};

use phrases::{Only, Says as _, phrase};

fn peers(mode: &str) -> String {
    format!("[tls]\npeers = \"{mode}\"\n")
}

#[track_caller]
fn wait_for_notices(cluster: &Cluster, id: u64, expected: &[&str]) {
    eventually(&format!("node {id} has the notices {expected:?}"), SOON, || {
        let notices = cluster.status(id)?["notices"].as_array()?.clone();
        let starts = notices
            .iter()
            .filter_map(|notice| notice.as_str()?.split(';').next());
        starts.eq(expected.iter().copied().map(Only)).then_some(())
    });
}

#[track_caller]
fn wait_for_log(cluster: &Cluster, id: u64, line: &str) {
    eventually(&format!("node {id} logs {line:?}"), SOON, || {
        cluster.log(id).says(line).then_some(())
    });
}

#[test]
fn a_cluster_turns_tls_on_node_by_node_under_writes() {
    let mut cluster = Plan::nodes(3).start();
    let (apis, stopped) = ([1, 2, 3].map(|id| cluster.api(id)), AtomicBool::new(false));
    let write = || {
        let body = json!({"meterId": "steady", "epoch": 500, "consumption": 1, "label": "l"});
        let (mut booked, mut nodes) = (0u64, apis.iter().cycle());
        while !stopped.load(Ordering::Relaxed) {
            eventually("a write is acknowledged", SOON, || {
                let request = Request::post(nodes.next()?, "balancing.addSettlement", &body);
                let request = request
                    .key(format!("write {booked}"))
                    .within(Duration::from_secs(5));
                request.send().filter(|response| response.is_ok())
            });
            booked += 1;
        }
        booked
    };
    let booked = std::thread::scope(|scope| {
        let (writer, stop) = (scope.spawn(write), StopOnDrop(&stopped));
        let mut epochs = 1..;
        for mode in ["preferred", "required"] {
            cluster.set_options(&peers(mode));
            for (id, plain) in [(1, Some("2, 3")), (2, Some("3")), (3, None)] {
                assert!(cluster.terminate(id).success());
                cluster.restart(id);
                epoch(&cluster, &[id], epochs.next().expect("endless"));
                let plain = plain.filter(|_| mode == "preferred");
                let notice = plain.map(|ids| phrase!("peers that still connect in plain text: {ids}", ids));
                wait_for_notices(&cluster, 1, notice.as_slice());
            }
        }
        drop(stop);
        writer.join().expect("every write is acknowledged")
    });
    cluster.certified(&[1, 2, 3], 6);
    let balance = cluster.ok(
        3,
        "balancing.balance",
        &json!({"assetId": "steady", "epoch": 500}),
    );
    assert_eq!(balance["in"], booked, "{balance}");

    cluster.set_options(&peers("off"));
    cluster.terminate(3);
    cluster.spawn(3);
    wait_for_log(&cluster, 3, phrase!("requires TLS, which node 3 doesn't offer"));
    wait_for_log(
        &cluster,
        1,
        phrase!("node 3 doesn't offer TLS, which this node requires"),
    );
    epoch(&cluster, &[1, 2], 7);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_keys_are_replaced_and_nodes_join_and_leave_under_tls() {
    // With two voters, any node that is locked out stops the cluster.
    let mut cluster = Plan::nodes(2).options(&peers("required")).start();
    // Node 1 gets its new key while it runs, and node 2 is restarted too early.
    let key = make_key(&cluster, "renew", "1");
    member(&cluster, &["key", "--id", "1", "--key", &key]);
    epoch(&cluster, &[1, 2], 1);
    // It also renews twice, and the first new key is never registered.
    make_key(&cluster, "renew", "2");
    let key = make_key(&cluster, "renew", "2");
    cluster.terminate(2);
    cluster.restart(2);
    member(&cluster, &["key", "--id", "2", "--key", &key]);
    cluster.terminate(1);
    cluster.restart(1);
    epoch(&cluster, &[1, 2], 2);

    // The new nodes know only the genesis, whose keys are all revoked. Node 4 doesn't know its leader at all.
    add_voter(&mut cluster, 3);
    lead(&cluster, "3");
    add_voter(&mut cluster, 4);
    epoch(&cluster, &[4], 3);

    // Node 2 misses its removal.
    cluster.kill9(2);
    member(&cluster, &["remove", "--id", "2"]);
    cluster.spawn(2);
    wait_for_log(&cluster, 2, phrase!("this node was removed from the cluster"));
    wait_for_log(
        &cluster,
        2,
        phrase!("refused: node 2 was removed from the cluster"),
    );
    let applied = cluster.status(2).expect("it runs")["applied"].clone();
    member(&cluster, &["remove", "--id", "3"]);
    epoch(&cluster, &[1, 4], 4);
    assert_eq!(cluster.status(2).expect("it runs")["applied"], applied);

    // A key that nobody holds is registered by mistake. Pinning another one lets the cluster correct that.
    let lost = make_key(&cluster, "new", "9");
    lead(&cluster, "1");
    member(&cluster, &["key", "--id", "4", "--key", &lost]);
    wait_for_log(&cluster, 1, phrase!("which is revoked"));
    let key = make_key(&cluster, "renew", "4");
    let text = fs::read_to_string(cluster.file()).expect("the cluster file");
    let pinned = text.replace("id = 4\n", &format!("id = 4\npublic_key = \"{key}\"\n"));
    fs::write(cluster.file(), pinned).expect("the cluster file");
    cluster.terminate(1);
    cluster.restart(1);
    member(&cluster, &["key", "--id", "4", "--key", &key]);
    epoch(&cluster, &[1, 4], 5);

    let secret = fs::read_to_string(cluster.path("data/node-1/node.key")).expect("a key file");
    let secret = secret.split_whitespace().last().expect("a key");
    assert!(cluster.ids().iter().all(|id| !cluster.log(*id).contains(secret)));
}

#[test]
fn a_jointly_founded_cluster_checks_node_keys_whatever_its_files_say() {
    let mut parties = Parties::start(&peers("off"));
    let [first, second, third] = &mut parties.all;
    let id = third.id.to_string();
    third.kill9();
    let Output { code, stderr, .. } = third.run(&["node", "--id", &id, "--peer-tls", "preferred"]);
    assert!(
        code == 2 && stderr.says(phrase!("always requires TLS")),
        "{code} {stderr}"
    );
    third.ok(&["keys", "renew", "--id", &id]);
    fs::remove_file(third.dir.join(format!("data/node-{id}/node.old"))).expect("the registered key");
    third.spawn();
    eventually("the others refuse the key", SOON, || {
        let logs = first.log() + &second.log();
        logs.says(phrase!("doesn't know as registered")).then_some(())
    });
}

/// Writes `NAME.pem` and `NAME.key`, self-signed for this host.
fn certificate(cluster: &Cluster, name: &str, host: &str) {
    certificate_for_years(cluster, name, host, [1975, 4096]);
}

fn certificate_for_years(cluster: &Cluster, name: &str, host: &str, years: [i32; 2]) {
    let mut params = rcgen::CertificateParams::new([host.to_owned()]).expect("a host");
    [params.not_before, params.not_after] = years.map(|year| rcgen::date_time_ymd(year, 1, 1));
    let secret = rcgen::KeyPair::generate().expect("a key");
    let made = params.self_signed(&secret).expect("a certificate");
    let key = cluster.path(&format!("{name}.key"));
    fs::write(cluster.path(&format!("{name}.pem")), made.pem()).expect("a file");
    fs::write(&key, secret.serialize_pem()).expect("a file");
    fs::set_permissions(key, Permissions::from_mode(0o600)).expect("its mode");
}

#[test]
fn commands_and_nodes_reach_an_api_that_serves_https() {
    let mut cluster = Plan::nodes(2).prepare();
    certificate(&cluster, "api", "127.0.0.1");
    cluster.set_options("[tls]\nca = \"api.pem\"\n");
    let text = fs::read_to_string(cluster.file()).expect("the cluster file");
    let https = "https_cert = \"api.pem\"\nhttps_key = \"api.key\"\napi = \"https://";
    fs::write(cluster.file(), text.replace("api = \"", https)).expect("the cluster file");
    cluster.spawn(1);
    cluster.spawn(2);
    let nodes: Value = eventually("each node reaches the other", SOON, || {
        let nodes: Value = serde_json::from_str(&cluster.cli(&["call", "cluster.nodes"]).stdout).ok()?;
        nodes["nodes"][1]["status"]["leader"].is_u64().then_some(nodes)
    });
    let (url, ca) = (format!("https://{}", cluster.api(2)), cluster.path("api.pem"));
    assert_eq!(nodes["nodes"][1]["api"], url);

    let call =
        |node: &str, more: &[&str]| gridseal(&[&["call", "asset.find", "--node", node], more].concat());
    let trusting = ["--ca", ca.to_str().expect("UTF-8")];
    assert_eq!(call(&url, &trusting).code, 0);
    for (node, more, code, message) in [
        (url.clone(), &[][..], 2, phrase!("issuer is not trusted")),
        (
            url.replace("127.0.0.1", "localhost"),
            &trusting,
            2,
            phrase!("not valid for name"),
        ),
        (
            url.clone(),
            &["--ca", &cluster.file()],
            2,
            phrase!("expected certificates in PEM format"),
        ),
        (cluster.api(2), &[], 1, phrase!("this port serves HTTPS")),
    ] {
        // A node that stalls during the first handshake is reported as unavailable.
        let Output {
            code: found,
            stdout,
            stderr,
        } = eventually("the node answers in time", SOON, || {
            Some(call(&node, more)).filter(|output| output.code != 3)
        });
        assert!(
            found == code && (stdout + &stderr).says(message),
            "{node}: {found} {stderr}"
        );
    }

    let connector = Connector::default().with_ca_file(&ca).expect("a certificate");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let settlement = |n: u64| ledger::Settlement {
        meter: format!("meter-{n}").as_str().try_into().expect("an id"),
        epoch: ledger::Epoch::new(7).expect("an epoch"),
        consumption: ledger::Wh::new(5).expect("an energy"),
        label: "l".try_into().expect("a label"),
        co2eq: ledger::GramsCo2::ZERO,
        autoseal: None,
    };
    let streamed = runtime.block_on(async {
        let stream = StreamClient::connect_with(&connector, &url).await?;
        stream.settle((0..3_000).map(settlement).collect(), None).await
    });
    streamed.expect("a response");
    let Output { code, stdout, stderr } =
        cluster.cli(&["call", "balancing.balance", "assetId=meter-2999", "epoch:=7"]);
    assert!(
        code == 0 && stdout.contains(r#""meter": "meter-2999""#),
        "{stdout}{stderr}"
    );
}

/// A running node that serves HTTPS with a certificate of its own, and a connector that trusts it.
fn cluster_with_own_certificate() -> (Cluster, Connector) {
    let mut cluster = Plan::nodes(1).prepare();
    certificate(&cluster, "api", "127.0.0.1");
    cluster.set_options("[tls]\nca = \"api.pem\"\n");
    let text = fs::read_to_string(cluster.file()).expect("the cluster file");
    let https = "https_cert = \"api.pem\"\nhttps_key = \"api.key\"\napi = \"https://";
    fs::write(cluster.file(), text.replace("api = \"", https)).expect("the cluster file");

    cluster.spawn(1);
    eventually("the node answers", SOON, || {
        (cluster.cli(&["call", "asset.find"]).code == 0).then_some(())
    });

    let connector = Connector::default().with_ca_file(&cluster.path("api.pem"));
    (cluster, connector.expect("a certificate"))
}

#[test]
fn clients_of_two_clusters_in_one_process_share_neither_trust_nor_plain_text() {
    let (first, strict) = cluster_with_own_certificate();
    let (second, lenient) = cluster_with_own_certificate();
    let lenient = lenient.with_plain_text();
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let url = |cluster: &Cluster| format!("https://{}", cluster.api(1));
    let health = ApiRequest::get("/healthz");

    for (connector, own, other) in [(&strict, &first, &second), (&lenient, &second, &first)] {
        let client = connector.client([url(own), url(other)], SOON);
        eventually("the client reaches its own cluster", SOON, || {
            let sent = runtime
                .block_on(client.send(0, &health))
                .expect("a valid request");
            sent.ok().filter(|response| response.is_ok())
        });
        eventually("it refuses the other's certificate", SOON, || {
            let sent = runtime
                .block_on(client.send(1, &health))
                .expect("a valid request");
            let why = sent.expect_err("an untrusted node");
            why.says(phrase!("issuer is not trusted")).then_some(())
        });
    }

    // As a client's address, 0.0.0.0 leads to this host, but counts as another.
    let send_token = |connector: &Connector, cluster: &Cluster| {
        let address = cluster.api(1).replace("127.0.0.1", "0.0.0.0");
        let client = connector.client([address], SOON).with_token("a-token");
        runtime.block_on(client.request(0, &health))
    };
    let response = eventually("the token is sent", SOON, || {
        send_token(&lenient, &second)
            .expect("plain text is accepted")
            .ok()
    });
    assert_eq!(response.code(), "https_required");
    let withheld = send_token(&strict, &first);
    assert!(matches!(withheld, Err(Error::Impossible(_))), "{withheld:?}");
}

#[test]
fn a_node_with_unusable_certificate_files_does_not_start() {
    let cluster = Plan::nodes(1).prepare();
    for name in ["api", "other", "open"] {
        certificate(&cluster, name, "127.0.0.1");
    }
    fs::set_permissions(cluster.path("open.key"), Permissions::from_mode(0o644)).expect("its mode");
    fs::write(cluster.path("empty.key"), "").expect("a file");
    fs::set_permissions(cluster.path("empty.key"), Permissions::from_mode(0o600)).expect("its mode");
    let refused = |files: &[&str], message: &str| {
        let mut arguments = ["node", "--id", "1", "--until-stdin-ends", "--data"]
            .map(str::to_owned)
            .to_vec();
        arguments.push(cluster.data());
        for (flag, name) in ["--https-cert", "--https-key"].iter().zip(files) {
            arguments.push(format!("{flag}={}", cluster.path(name).display()));
        }
        let Output { code, stderr, .. } =
            cluster.cli(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
        assert!(code == 2 && stderr.says(message), "{files:?}: {code} {stderr}");
    };
    refused(
        &["api.pem", "api.key"],
        phrase!("its address must be api = \"https://127.0.0.1:"),
    );
    let text = fs::read_to_string(cluster.file()).expect("the cluster file");
    fs::write(cluster.file(), text.replace("api = \"", "api = \"https://")).expect("the cluster file");
    refused(&[], phrase!("has an https:// address but no certificate"));
    refused(&["none.pem", "api.key"], phrase!("none.pem: No such file"));
    refused(&["api.pem", "none.key"], phrase!("none.key: No such file"));
    refused(
        &["api.key", "api.pem"],
        phrase!("api.key: expected certificates in PEM format"),
    );
    refused(
        &["api.pem", "empty.key"],
        phrase!("empty.key: expected an unencrypted private key"),
    );
    refused(
        &["api.pem", "other.key"],
        phrase!("other.key: this is not the key of the first certificate"),
    );
    refused(
        &["open.pem", "open.key"],
        phrase!("open.key: all users can access this key (mode 644)"),
    );
}

#[test]
fn sighup_reloads_the_certificate_unless_the_new_one_is_unusable() {
    let mut cluster = Plan::nodes(1).prepare();
    certificate(&cluster, "api", "127.0.0.1");
    cluster.set_options("[tls]\nca = \"api.pem\"\n");
    let text = fs::read_to_string(cluster.file()).expect("the cluster file");
    let https = "https_cert = \"api.pem\"\nhttps_key = \"api.key\"\napi = \"https://";
    fs::write(cluster.file(), text.replace("api = \"", https)).expect("the cluster file");
    cluster.spawn(1);
    let status = || serde_json::from_str::<Value>(&cluster.cli(&["call", "cluster.status"]).stdout).ok();
    let expires = eventually("the expiry is known", SOON, || {
        status()?["host"]["certificate_expires"].as_u64()
    });
    assert_eq!(expires, 67_090_118_400_000, "the start of 4096");
    let hang_up = |line: &str| {
        rustix::process::kill_process(cluster.pid(1), rustix::process::Signal::HUP).expect("it runs");
        eventually(line, SOON, || cluster.log(1).says(line).then_some(()));
    };

    fs::write(cluster.path("api.key"), "").expect("a file");
    hang_up(phrase!("the previous one stays in use"));
    let trusted = fs::read_to_string(cluster.path("api.pem")).expect("a file");
    for (host, years, why) in [
        ("127.0.0.1", [2000, 2001], phrase!("expired at 2001-01-01")),
        ("127.0.0.1", [3000, 3001], phrase!("not valid before 3000-01-01")),
        ("example.org", [2000, 3000], phrase!("doesn't name the host")),
    ] {
        certificate_for_years(&cluster, "api", host, years);
        hang_up(why);
    }
    certificate_for_years(&cluster, "issuer", "issuer", [2000, 2002]);
    certificate(&cluster, "api", "127.0.0.1");
    let chain = ["api.pem", "issuer.pem"].map(|name| fs::read_to_string(cluster.path(name)).expect("a file"));
    fs::write(cluster.path("api.pem"), chain.concat()).expect("a file");
    hang_up(phrase!("issuer's certificate expired at 2002-01-01"));
    fs::write(cluster.path("api.pem"), trusted).expect("a file");
    assert!(status().is_some());
    certificate(&cluster, "api", "127.0.0.1");
    assert!(status().is_none(), "the client trusts only the new certificate");
    hang_up(phrase!("reloaded the HTTPS certificate"));
    assert!(status().is_some());
}
