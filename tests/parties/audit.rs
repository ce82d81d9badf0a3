//! The kept log survives purges and snapshots, and an audit notices what was changed in it.

use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::TcpListener;

use ledger::crypto::jws::base64url_decode;
use ledger::state::archive::EvictionPolicy;
use ledger::{Action, Body, Entry, Genesis, Wh};
use phrases::{Says as _, phrase};
use raft::Payload;
use serde_json::{Value, json};
use server::audit::record::{self, Record};
use server::audit::replay::{AuditError, Replay, Report};

use super::{book_and_await_proof, clerk};
use crate::common::cluster::SOON;
use crate::common::parties::Parties;
use crate::common::{Output, Plan, eventually};

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_node_that_caught_up_from_a_snapshot_has_the_whole_log() {
    let mut parties = Parties::start("[log]\nkeep_entries = 0\n");
    let key = clerk(&parties);
    parties.all[2].kill9();
    let [coop, factory, grid] = &mut parties.all;
    let proofs = [10, 11, 12].map(|epoch| book_and_await_proof(coop, &key, epoch, 40));
    coop.ok(&["member", "snapshot", "--id", "1"]);
    factory.ok(&["member", "snapshot", "--id", "2"]);
    // A leader keeps what a follower lacks until it steps down.
    for id in ["1", "2"] {
        eventually("a transfer", SOON, || {
            (coop.run(&["member", "lead", "--id", id]).code == 0).then_some(())
        });
    }
    grid.spawn();
    grid.wait_ready();
    grid.ok(&["backup", "backup"]);

    let report: Value =
        serde_json::from_str(&grid.ok(&["audit", "--from", "backup", "--json"])).expect("JSON");
    assert_eq!([&report["seals"], &report["certified"]], [120, 3], "{report}");
    assert_eq!(report["newest"][0], proofs[2]["header"]["index"]);
    let online: Value =
        serde_json::from_str(&coop.ok(&["audit", "--json", "--key", "clerk.key"])).expect("JSON");
    assert_eq!(online["newest"], report["newest"]);

    let files = fs::read_dir(grid.dir.join("backup/archive")).expect("the attachments");
    let chunk = files
        .map(|entry| entry.expect("an entry").path())
        .find(|path| path.extension() == Some("gz".as_ref()));
    fs::write(chunk.expect("a full chunk"), "other").expect("written");
    let Output { code, stderr, .. } = grid.run(&["audit", "--from", "backup"]);
    assert!(code == 1 && stderr.contains("log-00000000"), "{stderr}");
}

type Log = Vec<(u64, Record)>;

/// Evicts every sealed epoch at once, so that late values come back from the scratch file.
fn audit(genesis: &Genesis, log: Log, newest: (u64, ledger::Digest)) -> Result<Report, AuditError> {
    let eager = EvictionPolicy {
        after_epochs: 0,
        keep_seals: 0,
        keep_statements: 0,
    };
    let mut replay = Replay::new(genesis.clone(), tempfile::tempfile().expect("a file"), eager);
    log.into_iter()
        .try_for_each(|(index, record)| replay.apply(index, record))?;
    replay.finish(&[newest])
}

#[track_caller]
fn assert_mismatch(result: Result<Report, AuditError>, words: &str) {
    assert!(
        matches!(&result, Err(AuditError::Mismatch(what)) if what.says(words)),
        "{words}: {result:?}"
    );
}

fn entry(record: &Record) -> Option<Entry> {
    match record {
        Record::Entry(Payload::App(bytes)) => Entry::decode(bytes).ok(),
        _ => None,
    }
}

#[test]
fn a_changed_log_fails_the_audit() {
    let parties = Parties::start("");
    let (key, coop) = (clerk(&parties), &parties.all[0]);
    // The second round is late, and leads to corrections.
    for epoch in [10, 10, 11] {
        book_and_await_proof(coop, &key, epoch, 2);
    }
    let chunk = coop.read(&key, "audit.log", &json!({"chunk": 0})).ok();
    let log = record::unpack(&base64url_decode(chunk["content"].as_str().expect("text")).expect("base64url"))
        .expect("records");
    let (genesis, newest) = (
        coop.genesis(),
        serde_json::from_value(chunk["certified"].clone()).expect("a block"),
    );
    assert_eq!(
        audit(&genesis, log.clone(), newest).expect("the true log").seals,
        6
    );

    let books = |entry: Entry| matches!(&entry.body, Body::Envelopes { envelopes } if matches!(envelopes[0].action, Action::Settle { .. }));
    let place = log
        .iter()
        .position(|(_, record)| entry(record).is_some_and(books))
        .expect("settlements");
    let mut altered = entry(&log[place].1).expect("an entry");
    if let Body::Envelopes { envelopes } = &mut altered.body
        && let Action::Settle { settlements } = &mut envelopes[0].action
    {
        settlements[0].consumption = Wh::ZERO;
    }
    let with = |payload| {
        let mut log = log.clone();
        log[place].1 = Record::Entry(payload);
        log
    };
    for (changed, expected) in [
        (
            with(Payload::App(altered.encode().into())),
            phrase!("a quorum, signed"),
        ),
        (with(Payload::Blank), phrase!("a quorum, signed")),
        (
            with(Payload::Membership(vec![[1].into()])),
            phrase!("no admin action allows"),
        ),
        (log[..place].to_vec(), phrase!("is missing")),
        ([&log[..], &log[place..]].concat(), phrase!("out of order")),
    ] {
        assert_mismatch(audit(&genesis, changed, newest), expected);
    }
    let foreign = Genesis {
        epoch_ms: 1,
        ..genesis
    };
    assert_mismatch(audit(&foreign, log, newest), phrase!("another cluster"));
}

/// The address of a mock node that answers every request with `body`.
fn mock_node(body: &Value) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    let body = body.to_string();
    let response = format!(
        "HTTP/1.1 200 OK\r\ngridseal-now: 1\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            if client.read_exact(&mut [0]).is_ok() && client.write_all(response.as_bytes()).is_ok() {
                // Closing with unread data would reset the connection.
                let _ = io::copy(&mut client, &mut io::sink());
            }
        }
    });
    address
}

#[test]
fn a_log_that_one_node_cuts_short_fails_the_audit() {
    let cluster = Plan::nodes(1).keeping_log().start();
    let data = cluster.data();
    let seal = |epoch: usize| {
        cluster.settle_and_seal(
            &[1],
            &json!({"meterId": "roof", "epoch": epoch, "consumption": 5, "label": "l"}),
        );
        cluster.certified(&[1], epoch);
    };
    let audit = |chunk: &Value| {
        let (mock, honest) = (mock_node(chunk), cluster.api(1));
        cluster.cli(&["audit", "--data", &data, "--node", &mock, "--node", &honest])
    };
    seal(1);
    let mut chunk = cluster.ok(1, "audit.log", &json!({"chunk": 0}));
    assert_eq!(audit(&chunk).code, 0);
    seal(2);
    for withheld_from in [Value::Null, json!(1000)] {
        chunk["withheld_from"] = withheld_from;
        let Output { code, stdout, stderr } = audit(&chunk);
        assert!(
            code == 1 && stderr.says(phrase!("but one is certified")),
            "{stdout}{stderr}"
        );
    }

    // With a market it may withhold entries, but can't overstate what was audited.
    let market = json!({"marketId": "m", "gate": 0, "horizon": 3, "max_energy": 1000, "min_price": 0,
        "max_price": 400_000, "imbalance_buy": 450_000, "imbalance_sell": 0});
    cluster.ok(1, "market.open", &market);
    let mut chunk = cluster.ok(1, "audit.log", &json!({"chunk": 0}));
    chunk["withheld_from"] = json!(999_999);
    let content = chunk["content"]
        .as_str()
        .and_then(ledger::crypto::jws::base64url_decode);
    let records = record::unpack(&content.expect("base64url")).expect("a chunk");
    let next = records.last().expect("a record").0 + 1;
    let Output { stdout, stderr, .. } = audit(&chunk);
    assert!(
        stdout.says(phrase!("Not audited: the entries from {next} on", next)),
        "{stdout}{stderr}"
    );
}
