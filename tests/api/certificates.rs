//! Certificates pass the offline verifier and a third-party JOSE library; altered ones are refused.

use std::time::Duration;

use crate::common::cluster::SOON;
use crate::common::{Cluster, Output, Plan, Stopwatch, eventually, gridseal};
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

/// A cluster with a sealed and certified epoch 1, the proof of one of its seals, and the trusted keys in a
/// file.
fn proved() -> (Cluster, Value, String) {
    let cluster = Plan::nodes(3).start();
    cluster.ok(
        1,
        "asset.upsert",
        &json!({"assetId": "pv", "balancerule": {"to": "house"}}),
    );
    cluster.ok(
        2,
        "asset.upsert",
        &json!({"assetId": "house", "balancerule": {"from": "grid", "to": "grid"}}),
    );
    let contract = json!({"contractId": "k", "assetId": "house", "partnerId": "neighbour", "direction": "to", "energy": 60});
    cluster.ok(3, "contract.add", &contract);
    cluster.ok(
        1,
        "balancing.addSettlement",
        &json!({"meterId": "pv", "epoch": 1, "consumption": 100, "label": "l"}),
    );
    cluster.ok(2, "balancing.sealEpoch", &json!({"epoch": 1}));
    // At once: it waits for the signatures, for five seconds.
    let proof = eventually("a certificate", SOON, || {
        let asked = Stopwatch::start();
        let proof = cluster.ok(3, "balancing.proof", &json!({"assetId": "house", "epoch": 1}));
        let is_certified = proof["certificate"]["signatures"][1].is_object();
        assert!(
            is_certified || asked.elapsed() >= Duration::from_secs(5),
            "{proof}"
        );
        is_certified.then_some(proof)
    });
    let Output {
        code,
        stdout: keys,
        stderr,
    } = gridseal(&["keys", "show", "--jwks", "--data", &cluster.data()]);
    assert_eq!(code, 0, "{stderr}");
    let file = cluster.path("keys.json");
    std::fs::write(&file, keys).expect("the keys");
    let file = file.display().to_string();
    (cluster, proof, file)
}

fn verify(cluster: &Cluster, proof: &Value, keys: &str) -> Output {
    let file = cluster.path("proof.json");
    std::fs::write(&file, proof.to_string()).expect("the proof");
    gridseal(&["verify", &file.display().to_string(), "--keys", keys])
}

#[test]
fn a_proof_holds_and_every_alteration_of_it_is_found() {
    let (cluster, proof, keys) = proved();
    let Output { code, stdout, stderr } = verify(&cluster, &proof, &keys);
    assert_eq!(code, 0, "{stderr}");
    assert!(
        stdout.says_first(phrase!("VALID: version 0 of the seal of house for epoch 1")),
        "{stdout}"
    );
    let genesis = format!("{}/genesis.json", cluster.data());
    let file = cluster.path("proof.json").display().to_string();
    assert_eq!(gridseal(&["verify", &file, "--genesis", &genesis]).code, 0);

    // Whatever is changed, and the part that must be blamed.
    type Alter = fn(&mut Value);
    let flip = |text: &Value| {
        let text = text.as_str().expect("a string");
        let last = if text.ends_with('0') { '1' } else { '0' };
        json!(format!("{}{last}", &text[..text.len() - 1]))
    };
    let cases: [(&str, Alter, &str); 16] = [
        ("energy", |proof| proof["seal"]["energy_in"] = json!(161), "path"),
        ("epoch", |proof| proof["seal"]["epoch"] = json!(2), "path"),
        ("asset", |proof| proof["seal"]["asset"] = json!("pv"), "path"),
        (
            "a contract's booking",
            |proof| proof["seal"]["contracts"][0]["energy"] = json!(61),
            "path",
        ),
        (
            "a contract left out",
            |proof| proof["seal"]["contracts"] = json!([]),
            "path",
        ),
        (
            "leaf index",
            |proof| proof["path"]["leaf_index"] = json!(3),
            "path",
        ),
        (
            "path left out",
            |proof| proof["path"]["hashes"] = json!([]),
            "path",
        ),
        (
            "salt",
            |proof| proof["path"]["salt"] = json!("00".repeat(16)),
            "path",
        ),
        ("count", |proof| proof["header"]["count"] = json!(1), "path"),
        ("index", |proof| proof["header"]["index"] = json!(1), "payload"),
        (
            "payload",
            |proof| proof["certificate"]["payload"] = json!("e30"),
            "payload",
        ),
        (
            "voters left out",
            |proof| proof["voters"][0] = json!([]),
            "voters",
        ),
        (
            "one signature only",
            |proof| {
                let first = proof["certificate"]["signatures"][0].clone();
                proof["certificate"]["signatures"] = json!([first]);
            },
            phrase!("are needed"),
        ),
        (
            "one signature twice",
            |proof| {
                let first = proof["certificate"]["signatures"][0].clone();
                proof["certificate"]["signatures"] = json!([first, first]);
            },
            "twice",
        ),
        (
            "signatures exchanged",
            |proof| {
                let other = proof["certificate"]["signatures"][1]["signature"].clone();
                proof["certificate"]["signatures"][0]["signature"] = other;
            },
            phrase!("signature 0"),
        ),
        (
            "another typ",
            |proof| {
                let header = ledger::crypto::jws::base64url(br#"{"alg":"EdDSA","kid":"k","typ":"JWT"}"#);
                proof["certificate"]["signatures"][0]["protected"] = json!(header);
            },
            phrase!("signature 0"),
        ),
    ];
    for (what, alter, blamed) in cases {
        let mut altered = proof.clone();
        alter(&mut altered);
        assert_ne!(altered, proof, "{what}: nothing was altered");
        let Output { code, stderr, .. } = verify(&cluster, &altered, &keys);
        assert_eq!(code, 1, "{what}: {stderr}");
        assert!(stderr.says(blamed), "{what} is blamed on {stderr}");
    }
    for field in ["cluster", "previous", "root", "state", "voters"] {
        let mut altered = proof.clone();
        altered["header"][field] = flip(&proof["header"][field]);
        let Output { code, stderr, .. } = verify(&cluster, &altered, &keys);
        assert_eq!(code, 1, "header.{field}: {stderr}");
    }
    // An unknown member could hide something: refused as well.
    let mut more = proof.clone();
    more["seal"]["remark"] = json!("trust me");
    assert_eq!(verify(&cluster, &more, &keys).code, 1);
}

#[test]
fn only_keys_on_the_verifiers_own_list_count() {
    let (cluster, proof, keys) = proved();
    let mut list: Value = serde_json::from_str(&std::fs::read_to_string(&keys).expect("keys")).expect("JSON");
    // Another cluster's keys: nobody who signed is on the list.
    let other = Plan::nodes(3).prepare();
    let foreign = gridseal(&["keys", "show", "--jwks", "--data", &other.data()]).stdout;
    std::fs::write(&keys, &foreign).expect("write");
    let Output { code, stderr, .. } = verify(&cluster, &proof, &keys);
    assert!(
        code == 1 && stderr.says(phrase!("not on your list")),
        "{code} {stderr}"
    );
    // A node on the list that did not vote: such a list would let any one of its nodes vote alone.
    let mut longer = list.clone();
    let mut stranger = serde_json::from_str::<Value>(&foreign).expect("JSON")["keys"][0].clone();
    stranger["node"] = json!(9);
    longer["keys"].as_array_mut().expect("keys").push(stranger);
    std::fs::write(&keys, longer.to_string()).expect("write");
    let Output { code, stderr, .. } = verify(&cluster, &proof, &keys);
    assert!(
        code == 1 && stderr.says(phrase!("your list also has {9}")),
        "{code} {stderr}"
    );
    // One voter missing from the list.
    list["keys"].as_array_mut().expect("keys").pop();
    std::fs::write(&keys, list.to_string()).expect("write");
    let Output { code, stderr, .. } = verify(&cluster, &proof, &keys);
    assert!(code == 1 && stderr.says(phrase!("node 3")), "{code} {stderr}");
    // A file that is no list is the caller's mistake.
    std::fs::write(&keys, "{}").expect("write");
    assert_eq!(verify(&cluster, &proof, &keys).code, 2);
    assert_eq!(gridseal(&["verify", "/no/such/file", "--keys", &keys]).code, 2);
}

#[test]
fn a_proof_of_another_cluster_with_the_same_keys_does_not_hold_for_a_genesis() {
    let (cluster, proof, _) = proved();
    let file = cluster.path("proof.json").display().to_string();
    std::fs::write(&file, proof.to_string()).expect("the proof");
    // Keys that are there are kept, so this is a new cluster of the old nodes.
    let twin = cluster.path("twin").display().to_string();
    for node in 1..=3 {
        std::fs::create_dir_all(format!("{twin}/node-{node}")).expect("a directory");
        let [from, to] = [&cluster.data(), &twin].map(|data| format!("{data}/node-{node}/node.key"));
        std::fs::copy(from, to).expect("a key");
    }
    let Output { code, stderr, .. } = cluster.cli(&["keys", "init", "--data", &twin]);
    assert_eq!(code, 0, "{stderr}");
    let jwks = |data: &str| gridseal(&["keys", "show", "--jwks", "--data", data]).stdout;
    assert_eq!(jwks(&twin), jwks(&cluster.data()));
    let genesis = format!("{twin}/genesis.json");
    let Output { code, stderr, .. } = gridseal(&["verify", &file, "--genesis", &genesis]);
    assert_eq!(code, 1, "{stderr}");
    let genesis = std::fs::read_to_string(&genesis).expect("the genesis");
    let renewed: Value = serde_json::from_str(&genesis).expect("JSON");
    for id in [&proof["header"]["cluster"], &renewed["cluster"]] {
        assert!(stderr.contains(id.as_str().expect("an id")), "{id}: {stderr}");
    }
}

#[test]
#[ignore = "needs Python: run by `.ci/run`"]
fn external_a_foreign_jose_library_accepts_each_signature_and_no_altered_one() {
    let (cluster, proof, keys) = proved();
    let balance = eventually("node 1 has signed the seal", SOON, || {
        let balance = cluster.ok(1, "balancing.balance", &json!({"assetId": "house", "epoch": 1}));
        balance["seal"].is_string().then_some(balance)
    });
    let output = std::process::Command::new(crate::common::python())
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/clients/foreign_jose.py"
        ))
        .args([keys, proof.to_string(), balance.to_string()])
        .output()
        .expect("Python runs");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// RFC 8037, appendix A.4. `foreign_jose.py` checks the same vector with the foreign library.
#[test]
fn the_vector_of_rfc_8037_holds() {
    let token = "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc.\
                 hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg";
    let x = ledger::crypto::jws::base64url_decode("11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo")
        .expect("base64url");
    let (input, signature) = token.rsplit_once('.').expect("three parts");
    let signature = ledger::crypto::jws::base64url_decode(signature).expect("base64url");

    let ours = ledger::PublicKey(x.try_into().expect("32 bytes"));
    let bytes: [u8; 64] = signature.try_into().expect("64 bytes");
    assert!(ours.verify(input.as_bytes(), &ledger::Signature(bytes)));
    assert!(!ours.verify(&input.as_bytes()[1..], &ledger::Signature(bytes)));
}
