//! A market's clearings survive a failover, the archive, a restart and a recovery, and can be audited.

use std::fs;

use ledger::Role;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use crate::common::cluster::SOON;
use crate::common::parties::{Parties, Party};
use crate::common::{Output, eventually};

const KEY: &str = "../coop/work.key";
/// The number of consecutive epochs with orders.
const BOOKS: u64 = 8;

/// Makes a signed call through the party's node. Returns the response, or the error message.
fn try_call(party: &Party, action: &str, body: Value) -> Result<Value, String> {
    fs::write(party.dir.join("body.json"), body.to_string()).expect("written");
    let output = party.run(&["call", action, "@body.json", "--key", KEY, "--node", &party.api]);
    if output.code != 0 {
        return Err(output.stderr);
    }
    Ok(output.parse().json)
}

#[track_caller]
fn call(party: &Party, action: &str, body: Value) -> Value {
    try_call(party, action, body).expect(action)
}

/// Has `s` offer and `b` bid 1,000 Wh in each epoch, which clears at 0.15.
fn order(party: &Party, epochs: std::ops::Range<u64>) -> Result<Value, String> {
    let lists = epochs.flat_map(|epoch| {
        [("s", "offer", 100_000), ("b", "bid", 200_000)].map(|(asset, side, price)| {
            let orders = json!([{"side": side, "energy": 1000, "price": price}]);
            json!({"marketId": "m", "assetId": asset, "epoch": epoch, "revision": 1, "orders": orders})
        })
    });
    try_call(party, "market.setOrdersMany", lists.collect())
}

fn feed_in(party: &Party, epoch: u64, wh: i64) {
    call(
        party,
        "balancing.setSettlement",
        json!({"meterId": "s", "epoch": epoch, "drawn": -wh, "label": "l"}),
    );
    eventually("the epoch has ended", SOON, || {
        try_call(party, "balancing.sealEpoch", json!({"epoch": epoch})).ok()
    });
}

fn start(parties: &mut Parties) {
    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);
}

/// What a node reports of the auctions.
#[derive(Debug, PartialEq)]
struct Results {
    fills: Value,
    proof: Value,
    book: Value,
}

fn verify(party: &Party, response: &Value) -> Output {
    fs::write(party.dir.join("proof.json"), response.to_string()).expect("written");
    party.run(&["verify", "proof.json", "--genesis", "data/genesis.json"])
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_clearings_last_and_a_recovery_voids_open_books() {
    let mut parties = Parties::found_with(
        "[archive]\nafter_epochs = 2\ncorrectable_seals = 0\n",
        &["--epoch-seconds=1"],
    );
    start(&mut parties);
    let key = parties.all[0].key("work.key");
    for role in [Role::Operator, Role::Metering, Role::Auditor] {
        parties.grant(&key, role, "*");
    }
    let coop = &parties.all[0];
    let terms = json!({
        "marketId": "m", "gate": 0, "horizon": 3000, "max_energy": 1000,
        "min_price": 0, "max_price": 400_000, "imbalance_buy": 450_000, "imbalance_sell": 0,
    });
    call(coop, "market.open", terms);
    call(
        coop,
        "asset.upsertMany",
        json!([{"assetId": "s"}, {"assetId": "b"}]),
    );
    call(
        coop,
        "market.admit",
        json!({"marketId": "m", "assets": ["s", "b"]}),
    );
    let error = coop
        .run(&[
            "call",
            "market.admit",
            "marketId=m",
            r#"assets=["s"]"#,
            "--key",
            KEY,
        ])
        .stderr;
    assert!(error.says(phrase!("write a list as assets:=")), "{error}");
    let first = eventually("orders arrive before their gate", SOON, || {
        let first = call(coop, "market.get", json!({"marketId": "m"}))["open"][2]["epoch"].as_u64()?;
        // An archive group begins at an even epoch.
        let first = first.next_multiple_of(2);
        order(coop, first..first + BOOKS).ok().map(|_| first)
    });
    let of = |epoch: u64| json!({"marketId": "m", "assetId": "s", "epoch": epoch});

    // No client writes, so only the next leader's entries can clear the books.
    let leader = eventually("a leader", SOON, || {
        call(coop, "cluster.status", json!({}))["leader"].as_u64()
    }) as usize;
    parties.all[leader - 1].kill9();
    let survivor = &parties.all[leader % 3];
    eventually("the last book clears", SOON, || {
        survivor
            .read(&key, "market.clearing", &of(first + BOOKS - 1))
            .is_ok()
            .then_some(())
    });
    let clearings = call(survivor, "market.clearings", json!({"marketId": "m"}));
    assert_ne!(
        clearings[0]["block"],
        clearings[BOOKS as usize - 1]["block"],
        "an idle tick cleared them all"
    );
    parties.all[leader - 1].spawn();
    parties.all[leader - 1].wait_ready();

    // The first epochs are archived with nothing but their clearings, and one of them then gets a value.
    let coop = &parties.all[0];
    let await_files_other_than = |earlier: Option<&str>| {
        eventually("a new archive file of these epochs", SOON, || {
            let files = fs::read_dir(coop.dir.join("data/node-1/disk/archive")).ok()?;
            let mut names = files
                .flatten()
                .map(|file| file.file_name().to_string_lossy().into_owned());
            names
                .find(|name| name.contains(&format!("{}-seals", first + 1)) && Some(name.as_str()) != earlier)
        })
    };
    let with_clearings = await_files_other_than(None);
    feed_in(coop, first, 600);
    await_files_other_than(Some(&with_clearings));
    let results = |party: &Party| Results {
        fills: call(
            party,
            "market.fills",
            json!({"marketId": "m", "assetId": "s", "to": first + 1}),
        ),
        proof: call(party, "market.clearing", of(first)),
        book: call(party, "market.book", json!({"marketId": "m", "epoch": first + 1})),
    };
    let before = results(coop);
    let Results { fills, proof, book } = &before;
    assert_eq!(
        [&fills[1]["imbalance_payment"], &book["orders"][1]["payment"]],
        [180_000, 150_000]
    );
    let Output { code, stdout, stderr } = verify(coop, proof);
    assert!(
        code == 0 && stdout.says(phrase!("s sold 1000 Wh for 0.150000")),
        "{stdout}{stderr}"
    );
    let with_since = "verify proof.json --genesis data/genesis.json --since proof.json";
    let Output { code, stderr, .. } = coop.run(&Vec::from_iter(with_since.split(' ')));
    assert!(
        code == 2 && stderr.says(phrase!("--since applies to a bill")),
        "{stderr}"
    );
    for path in ["/price", "/proof/clearing/terms/k", "/proof/member/fill/payment"] {
        let mut forged = proof.clone();
        *forged.pointer_mut(path).expect("a field") = json!(1);
        assert_eq!(verify(coop, &forged).code, 1, "{path}");
    }

    let assert_due = |party: &Party, due: [(&str, &str); 2]| {
        for (asset, due) in due {
            // This waits for the newest seal's certificate.
            call(
                party,
                "balancing.proof",
                json!({"assetId": asset, "epoch": first}),
            );
            let (from, to) = (format!("--from={first}"), format!("--to={}", first + 1));
            let draft = party.ok(&["bill", asset, &from, &to, "--draft", "--key", KEY]);
            assert!(
                draft.contains(&format!(": {due} ")) && draft.says(phrase!("NOT FINAL")),
                "{draft}"
            );
        }
    };
    assert_due(coop, [("s", "0.33"), ("m", "-0.63")]);

    let audit = |party: &Party, source: &str, value: &str| -> Value {
        party
            .ok(&["audit", "--json", source, value])
            .parse()
            .expect("JSON")
    };
    assert_eq!(audit(coop, "--key", KEY)["withheld_from"], Value::Null);
    let open = first + 2000;
    let placed = order(coop, open..open + 1).expect("accepted");
    let report = audit(coop, "--key", KEY);
    assert_eq!([&report["clearings"], &report["seals"]], [BOOKS, 2]);
    assert_eq!(report["withheld_from"], placed["index"]);
    assert!(report["index"].as_u64() < placed["index"].as_u64(), "{report}");
    let Output { stdout, stderr, .. } = coop.run(&["log", "-n", "999", "--key", KEY]);
    assert_eq!(json!(stdout.times_said(phrase!(" cleared "))), BOOKS, "{stdout}");
    let first_order = &placed["index"];
    assert!(
        stderr.says(phrase!("from {first_order} on are withheld", first_order)),
        "{stderr}"
    );

    coop.ok(&["member", "snapshot", "--id", "1"]);
    parties.all.iter_mut().for_each(Party::kill9);
    start(&mut parties);
    for party in &parties.all {
        assert_eq!(results(party), before);
        assert_eq!(call(party, "market.orders", of(open))["revision"], 1);
    }

    parties.all[0].ok(&["backup", "backup"]);
    parties.all.iter_mut().for_each(Party::kill9);
    let [coop, factory, grid] = &parties.all;
    assert!(audit(coop, "--from", "backup")["index"].as_u64() >= placed["index"].as_u64());
    let recover = [
        "recover",
        "--from",
        "backup",
        "--yes",
        "--signed",
        "data/recovery.json",
    ];
    assert!(coop.ok(&recover[..4]).says(phrase!("become void")));
    factory.ok(&["recover", "--sign", "../coop/data/recovery.json", "--yes"]);
    coop.ok(&recover);
    for party in [factory, grid] {
        let generation = "data/generation.json";
        fs::copy(coop.dir.join(generation), party.dir.join(generation)).expect("copied");
        fs::remove_dir_all(party.dir.join(format!("data/node-{}/disk", party.id))).expect("removed");
    }
    start(&mut parties);
    let grid = &parties.all[2];
    assert_eq!(results(grid), before);
    assert_eq!(call(grid, "market.orders", of(open))["state"], "void");
    assert_eq!(audit(grid, "--key", KEY)["recoveries"], 1);
    // The actors recompute a correction of an archived epoch, or it would get no certificate.
    feed_in(grid, first, 1000);
    assert_due(grid, [("s", "0.15"), ("m", "-0.45")]);
}
