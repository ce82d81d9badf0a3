//! `gridseal bill`, and `gridseal verify` of its proof with nothing but the genesis.

use std::ops::RangeInclusive;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, eventually, gridseal};

/// 2026-11-01 00:00 in Berlin.
const NOVEMBER: u64 = 1_992_764;

#[track_caller]
pub(super) fn assert_says(output: Output, expected: i32, parts: &[&str]) {
    let code = output.code;
    let all = output.text().split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        code == expected && parts.iter().all(|part| all.says(part)),
        "expected {expected} and {parts:?}, got {code}: {all}"
    );
}

pub(super) fn path(cluster: &Cluster, name: &str) -> String {
    cluster.path(name).display().to_string()
}

pub(super) fn admin(cluster: &Cluster, arguments: &[&str]) -> Output {
    cluster.cli(&[arguments, &["--data", &cluster.data()]].concat())
}

fn bill(cluster: &Cluster, month: &str, out: &str, more: &[&str]) -> Output {
    let arguments = [
        "bill",
        "ann",
        "--month",
        month,
        "--zone",
        "Europe/Berlin",
        "--out",
        &path(cluster, out),
    ];
    // These tests keep several versions of a month in one folder.
    let since: &[&str] = if more.contains(&"--since") {
        &[]
    } else {
        &["--since", "none"]
    };
    cluster.cli(&[&arguments, since, more].concat())
}

pub(super) fn verify(cluster: &Cluster, names: &[&str]) -> Output {
    let files: Vec<String> = ["data/genesis.json"]
        .iter()
        .chain(names)
        .map(|name| path(cluster, name))
        .collect();
    gridseal(
        &["verify", "--genesis"]
            .into_iter()
            .chain(files.iter().map(String::as_str))
            .collect::<Vec<_>>(),
    )
}

/// The house sells to Ann at 0.25 per kWh, in these epochs.
fn add_contract(cluster: &Cluster, epochs: RangeInclusive<u64>) {
    let terms = json!({"contractId": "sun", "assetId": "house", "partnerId": "ann", "direction": "to", "delivery": "matched",
        "energy": 5000, "price": 250_000, "valid_from": epochs.start(), "valid_until": epochs.end()});
    cluster.persist(&[1], "contract.add", &terms, "sun").ok();
}

/// The house feeds in 1,000 Wh in each of these epochs, and Ann draws this much.
fn trade(cluster: &Cluster, nodes: &[u64], epochs: &[u64], drawn: i64) {
    let values = epochs.iter().flat_map(|epoch| {
        [("house", -1000), ("ann", drawn)]
            .map(|(meter, drawn)| json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "grid"}))
    });
    let key = format!("{} {drawn}", epochs[0]);
    cluster
        .persist(nodes, "balancing.setSettlements", &values.collect(), &key)
        .ok();
    let sealed = cluster
        .persist(
            nodes,
            "balancing.sealEpochs",
            &json!({"epochs": epochs}),
            &format!("seal {key}"),
        )
        .ok();
    assert_eq!(sealed.as_array().map(Vec::len), Some(epochs.len()));
    cluster.certified(nodes, 1);
}

pub(super) fn renew_key(cluster: &mut Cluster, node: u64) {
    let id = node.to_string();
    let jwk = gridseal(&["keys", "renew", "--id", &id, "--data", &cluster.data(), "--json"]).stdout;
    let jwk: Value = serde_json::from_str(&jwk).expect("a JWK");
    assert_says(
        admin(
            cluster,
            &[
                "member",
                "key",
                "--id",
                &id,
                "--key",
                jwk["x"].as_str().expect("x"),
            ],
        ),
        0,
        &[],
    );
    cluster.kill9(node);
    cluster.restart(node);
}

fn wait_linked(cluster: &Cluster, node: u64) {
    eventually("the nodes endorse the voters", SOON, || {
        (cluster.try_call(node, "cluster.unlinked", &json!({}))?.body["voters"] == json!([])).then_some(())
    });
}

pub(super) fn wait_archived(cluster: &Cluster, node: u64, name: &str) {
    eventually(&format!("node {node} has an archive file {name}"), SOON, || {
        let files = std::fs::read_dir(cluster.path(&format!("data/node-{node}/disk/archive"))).ok()?;
        files
            .flatten()
            .find(|file| file.file_name().to_string_lossy().contains(name))
    });
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_bill_verifies_with_the_genesis_after_members_and_keys_have_changed() {
    let mut cluster = Plan::nodes(3).options("[archive]\nafter_epochs = 0\n").start();
    add_contract(&cluster, NOVEMBER - 1..=NOVEMBER + 2880);
    for (change, epoch) in [("suspend", NOVEMBER + 20), ("activate", NOVEMBER + 2879)] {
        let request = json!({"contractId": "sun", "valid_from": epoch});
        cluster
            .persist(&[1], &format!("contract.{change}"), &request, change)
            .ok();
    }
    // The first of these is in October.
    trade(
        &cluster,
        &[1, 2, 3],
        &(NOVEMBER - 1..NOVEMBER + 20).collect::<Vec<_>>(),
        1500,
    );
    let (key, peer) = (cluster.join(4), cluster.peer(4));
    assert_says(
        admin(
            &cluster,
            &["member", "add", "--id", "4", "--peer", &peer, "--key", &key],
        ),
        0,
        &[],
    );
    cluster.restart(4);
    assert_says(admin(&cluster, &["member", "promote", "--id", "4"]), 0, &[]);
    wait_linked(&cluster, 4);
    assert_says(admin(&cluster, &["member", "remove", "--id", "1"]), 0, &[]);
    cluster.unlist(1);
    wait_linked(&cluster, 4);
    renew_key(&mut cluster, 2);
    wait_linked(&cluster, 4);
    // Neither of the two that remain has a key of the genesis.
    cluster.kill9(3);
    trade(&cluster, &[2, 4], &[NOVEMBER + 2879, NOVEMBER + 2880], 600);
    wait_archived(&cluster, 2, "statements");

    // 20 × 1 kWh and 0.6 kWh.
    let november = [
        phrase!("2026-11-01 00:00+01:00 to 2026-12-01 00:00+01:00 (Europe/Berlin) Covers 21 of 2880 epochs"),
        phrase!("ann grid 30.600 0.000"),
        phrase!("sun bought house 20.600 0.250000 5.150000"),
        phrase!("2026-11-01 05:00+01:00 2026-11-30 23:45+01:00 1992784 to 1995642 not covered"),
        phrase!("Amount due: 5.15"),
    ];
    assert_says(bill(&cluster, "2026-11", "nov", &[]), 0, &november);
    let all = [
        "nov.txt",
        "nov.proof.json",
        "nov.csv",
        "nov.html",
        "nov.invoice.html",
    ];
    assert_says(
        verify(&cluster, &all),
        0,
        &[
            &november[..],
            &[phrase!("nov.html is this bill"), phrase!("VALID: ")],
        ]
        .concat(),
    );
    let query = "/api/balancing/bill?assetId=ann&month=2026-11&zone=Europe/Berlin&format=html";
    let page = Request::get(&cluster.api(4), query).send().expect("a response");
    let read = |name: &str| std::fs::read_to_string(cluster.path(name)).expect("a file");
    assert_eq!(
        (page.header("content-type"), page.body.as_str()),
        (Some("text/html; charset=utf-8"), Some(&*read("nov.html")))
    );
    std::fs::write(
        cluster.path("changed.csv"),
        read("nov.csv").replace("5.15", "5.16"),
    )
    .expect("a file");
    assert_says(
        verify(&cluster, &["nov.proof.json", "changed.csv"]),
        1,
        &[phrase!("is not the bill of this proof")],
    );

    // A correction of an archived epoch takes back 0.8 kWh; December has 0.6 kWh.
    trade(&cluster, &[2, 4], &[NOVEMBER + 3], 200);
    wait_archived(&cluster, 2, &format!("000000{}-", NOVEMBER - 1));
    assert_says(
        bill(&cluster, "2026-11", "nov", &[]),
        2,
        &[phrase!("exists with other contents")],
    );
    let since = ["--since", &path(&cluster, "nov.proof.json")];
    let december = [
        phrase!("sun bought house -0.800 0.250000 -0.200000"),
        phrase!("1992767 changed"),
        phrase!("with corrections: -0.05"),
    ];
    assert_says(bill(&cluster, "2026-12", "dec", &since), 0, &december);
    assert_says(
        verify(&cluster, &["dec.proof.json"]),
        0,
        &[phrase!("add --since")],
    );
    let [nov, dec, genesis] =
        ["nov.proof.json", "dec.proof.json", "data/genesis.json"].map(|name| path(&cluster, name));
    for (proof, earlier, code) in [(&dec, &nov, 0), (&dec, &dec, 1), (&nov, &nov, 1)] {
        assert_says(
            gridseal(&["verify", proof, "--since", earlier, "--genesis", &genesis]),
            code,
            &[],
        );
    }
    assert_says(
        verify(&cluster, &["dec.proof.json", "dec.csv", "dec.invoice.html"]),
        0,
        &[&december[..], &[phrase!("VALID: ")]].concat(),
    );
    assert_says(
        bill(&cluster, "2026-11", "again", &since),
        0,
        &["4.950000", phrase!("beyond the earlier bill: -0.20")],
    );
}

#[test]
fn an_admin_links_what_the_nodes_cannot_and_a_recovery_links_its_members() {
    let mut cluster = Plan::nodes(1).start();
    add_contract(&cluster, NOVEMBER..=NOVEMBER + 2);
    trade(&cluster, &[1], &[NOVEMBER + 1, NOVEMBER + 2], 0);
    trade(&cluster, &[1], &[NOVEMBER], 400);
    let both = cluster.ok(
        1,
        "balancing.bill",
        &json!({"assetId": "ann", "month": "2026-10"}),
    );
    assert_eq!(
        (&both["bill"]["due"], &both["proof"]["endorsements"]),
        (&json!("0.100000"), &json!([]))
    );
    std::fs::write(cluster.path("both.json"), both.to_string()).expect("a file");
    assert_says(verify(&cluster, &["both.json"]), 0, &[phrase!("VALID: ")]);
    assert_says(
        bill(&cluster, "2026-13", "none", &[]),
        2,
        &["month", phrase!("such as 2026-11")],
    );
    assert_says(
        cluster.cli(&["bill", "nobody", "--month", "2026-11"]),
        1,
        &["unknown_asset"],
    );

    renew_key(&mut cluster, 1);
    assert_says(
        bill(&cluster, "2026-11", "unbound", &["--accept", "unconfirmed"]),
        0,
        &[phrase!("accepted unconfirmed: the signers")],
    );
    assert_says(bill(&cluster, "2026-11", "strict", &[]), 1, &["member endorse"]);
    assert_says(
        verify(&cluster, &["unbound.proof.json"]),
        1,
        &["--allow-unconfirmed"],
    );
    let [proof, genesis] = ["unbound.proof.json", "data/genesis.json"].map(|name| path(&cluster, name));
    assert_says(
        gridseal(&["verify", &proof, "--genesis", &genesis, "--allow-unconfirmed"]),
        0,
        &[
            phrase!("1992764 the contracts' terms are not bound"),
            "UNCONFIRMED",
        ],
    );
    trade(&cluster, &[1], &[NOVEMBER + 1], 400);
    assert_says(
        bill(&cluster, "2026-11", "unlinked", &["--accept", "unconfirmed"]),
        0,
        &[phrase!("accepted unconfirmed: the signers")],
    );
    assert_says(bill(&cluster, "2026-11", "strict", &[]), 1, &["member endorse"]);
    assert_says(verify(&cluster, &["unlinked.proof.json"]), 1, &["member endorse"]);
    assert_says(
        admin(&cluster, &["member", "endorse"]),
        0,
        &[phrase!("node 1"), phrase!("are linked to the genesis")],
    );

    let backup = path(&cluster, "backup");
    assert_says(admin(&cluster, &["backup", &backup]), 0, &[]);
    trade(&cluster, &[1], &[NOVEMBER + 2], 1000);
    assert_says(bill(&cluster, "2026-11", "lost", &[]), 0, &[]);
    assert_says(
        verify(&cluster, &["lost.proof.json"]),
        0,
        &[phrase!("Amount due: 0.45"), phrase!("VALID: ")],
    );
    cluster.kill9(1);
    assert_says(
        admin(
            &cluster,
            &["recover", "--from", &backup, "--yes", "--accept=lost-actions"],
        ),
        0,
        &[],
    );
    cluster.restart(1);
    trade(&cluster, &[1], &[NOVEMBER + 2], 200);
    assert_says(
        bill(
            &cluster,
            "2026-11",
            "new",
            &["--since", &path(&cluster, "lost.proof.json")],
        ),
        0,
        &[],
    );
    let expected = [
        "0.250000 0.250000",
        phrase!("beyond the earlier bill: -0.20"),
        phrase!("generation 1"),
        phrase!("VALID: "),
    ];
    assert_says(verify(&cluster, &["new.proof.json", "new.html"]), 0, &expected);
}

#[test]
fn a_second_correction_is_pointed_out_and_can_be_billed_once() {
    let cluster = Plan::nodes(1).start();
    add_contract(&cluster, NOVEMBER..=NOVEMBER);
    let [nov, dec, rest, genesis] = [
        "nov.proof.json",
        "dec.proof.json",
        "rest.proof.json",
        "data/genesis.json",
    ]
    .map(|name| path(&cluster, name));
    trade(&cluster, &[1], &[NOVEMBER], 200);
    assert_says(bill(&cluster, "2026-11", "nov", &[]), 0, &[phrase!("due: 0.05")]);
    trade(&cluster, &[1], &[NOVEMBER], 400);
    assert_says(
        bill(&cluster, "2026-12", "dec", &["--since", &nov]),
        0,
        &[phrase!("with corrections: 0.05")],
    );
    trade(&cluster, &[1], &[NOVEMBER], 1000);
    let warning = [
        phrase!("with corrections: 0.00"),
        phrase!("the month 2026-11 has changed by 0.15"),
        "bill ann --month 2026-11 --zone Europe/Berlin",
        phrase!("compared back to 2026-11-01"),
    ];
    assert_says(
        bill(&cluster, "2027-01", "jan", &["--since", &dec, "--draft"]),
        0,
        &warning,
    );
    // 1 kWh costs 0.25, of which 0.10 are billed.
    let due = [phrase!("beyond the earlier bill: 0.15")];
    assert_says(bill(&cluster, "2026-11", "rest", &["--since", &dec]), 0, &due);
    assert_says(
        gridseal(&["verify", &rest, "--since", &dec, "--genesis", &genesis]),
        0,
        &due,
    );
}

#[test]
fn a_meter_with_a_gap_is_named_and_a_value_of_zero_is_no_gap() {
    let cluster = Plan::nodes(1).start();
    cluster.ok(
        1,
        "asset.upsert",
        &json!({"assetId": "pump", "balancerule": {"from": "ann"}}),
    );
    for (epoch, drawn) in [(NOVEMBER, 3000), (NOVEMBER + 2, 0)] {
        let value = json!({"meterId": "pump", "epoch": epoch, "drawn": drawn, "label": "grid"});
        cluster.ok(1, "balancing.setSettlement", &value);
    }
    trade(&cluster, &[1], &[NOVEMBER, NOVEMBER + 1, NOVEMBER + 2], 400);
    let warning = [phrase!(
        "Note: meter pump has no value in 1 of 3 sealed epochs, first at 2026-11-01 00:15+01:00."
    )];
    // Without a PPA, no gap can change the amount.
    assert_says(bill(&cluster, "2026-11", "nov", &[]), 0, &[phrase!("due: 0.00")]);
    assert_says(verify(&cluster, &["nov.proof.json"]), 0, &warning);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_strict_bill_verifies_or_names_the_nodes_that_are_down() {
    let mut cluster = Plan::nodes(5).start();
    add_contract(&cluster, NOVEMBER..=NOVEMBER);
    trade(&cluster, &[1, 2, 3, 4, 5], &[NOVEMBER], 400);
    // Each node asks other voters to sign, which makes no other bill.
    for node in [1, 3] {
        let (api, out) = (cluster.api(node), path(&cluster, "nov"));
        assert_says(
            gridseal(&[
                "bill", "ann", "--month", "2026-10", "--wait", "--node", &api, "--out", &out,
            ]),
            0,
            &[],
        );
        assert_says(
            verify(&cluster, &["nov.proof.json", "nov.invoice.html"]),
            0,
            &[phrase!("nov.invoice.html is this bill")],
        );
    }
    let page = std::fs::read_to_string(cluster.path("nov.invoice.html")).expect("a file");
    std::fs::write(
        cluster.path("changed.html"),
        page.replace("ann owes 0.10 to house", "ann owes 0.70 to house"),
    )
    .expect("a file");
    assert_says(
        verify(&cluster, &["nov.proof.json", "changed.html"]),
        1,
        &[phrase!("is not the bill of this proof")],
    );
    assert_says(
        verify(&cluster, &["nov.invoice.html"]),
        2,
        &[phrase!("together with its NAME.proof.json")],
    );

    // Three of five nodes serve a bill, but it takes four to confirm it.
    cluster.kill9(4);
    cluster.kill9(5);
    let down = phrase!("nodes 4 and 5, which are down");
    for demand in [&[][..], &["--wait", "--timeout", "1"]] {
        assert_says(bill(&cluster, "2026-11", "strict", demand), 1, &[down]);
        assert!(!cluster.path("strict.proof.json").exists());
    }
    let lax = bill(
        &cluster,
        "2026-11",
        "lax",
        &["--format", "invoice", "--accept", "unconfirmed"],
    );
    assert!(
        lax.stdout.omits(phrase!("this release")) && lax.stderr.omits(phrase!("this release")),
        "{lax:?}"
    );
    assert_says(
        lax,
        0,
        &[phrase!("accepted unconfirmed"), phrase!("NOT CONFIRMED")],
    );

    cluster.restart(4);
    assert_says(
        bill(&cluster, "2026-11", "strict", &["--strict", "--wait"]),
        0,
        &[],
    );
    assert_says(
        verify(&cluster, &["strict.proof.json", "strict.invoice.html"]),
        0,
        &[phrase!("VALID: ")],
    );

    // What a sent bill has accepted stops no later one, which repeats it.
    let since = ["--wait", "--since", &path(&cluster, "lax.proof.json")];
    assert_says(
        bill(&cluster, "2026-12", "dec", &since),
        0,
        &[phrase!("no quorum of voters confirmed the earlier bill")],
    );
}
