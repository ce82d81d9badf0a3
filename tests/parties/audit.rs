//! The kept log survives purges and snapshots, and an audit notices what was changed in it.

use std::fs;

use gridseal::audit::record::{self, Record};
use gridseal::audit::replay::{AuditError, Replay, Report};
use ledger::crypto::jws::base64url_decode;
use ledger::state::archive::EvictionPolicy;
use ledger::{Action, Body, Entry, Genesis, Wh};
use raft::Payload;
use serde_json::{Value, json};

use super::{book_and_await_proof, clerk};
use crate::common::cluster::SOON;
use crate::common::eventually;
use crate::common::parties::Parties;

#[test]
fn a_node_that_caught_up_from_a_snapshot_has_the_whole_log() {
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
            (coop.run(&["member", "lead", "--id", id]).0 == 0).then_some(())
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
    let (code, _, error) = grid.run(&["audit", "--from", "backup"]);
    assert!(code == 1 && error.contains("log-00000000"), "{error}");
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
        (with(Payload::App(altered.encode().into())), "a quorum, signed"),
        (with(Payload::Blank), "a quorum, signed"),
        (
            with(Payload::Membership(vec![[1].into()])),
            "no admin action allows",
        ),
        (log[..place].to_vec(), "is missing"),
        ([&log[..], &log[place..]].concat(), "out of order"),
    ] {
        let error = audit(&genesis, changed, newest).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
    let foreign = Genesis {
        epoch_ms: 1,
        ..genesis
    };
    assert!(audit(&foreign, log, newest).is_err_and(|error| error.to_string().contains("another cluster")));
}
