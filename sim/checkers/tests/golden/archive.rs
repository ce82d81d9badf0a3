//! The `archive` checker: files that a ledger refers to.

use std::collections::BTreeMap;

use bytes::Bytes;
use checkers::storage::archive;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::answers::book;
use crate::market::cleared_then_metered;
use crate::wal::Files;

/// The archive file name for this content.
fn name(content: &[u8]) -> String {
    format!(
        "0000000000009-seals-{}.parquet",
        hex::encode(&Sha256::digest(content)[..8])
    )
}

fn disk(files: &[(&str, &[u8])]) -> Files {
    let disk = Files::default();
    for (name, content) in files {
        disk.put(&format!("archive/{name}"), content);
    }
    disk
}

#[test]
fn referenced_files_must_match_their_names_and_recorded_digests() {
    let (own, other) = (name(b"own"), name(b"other"));
    let digest = |content: &[u8]| -> [u8; 32] { Sha256::digest(content).into() };
    let needed = BTreeMap::from([(own.clone(), digest(b"own"))]);
    let violations = |content: &[u8]| archive::at_rest(7, &disk(&[(&own, content)]), &needed);
    assert_eq!(violations(b"own"), [""; 0]);
    for wrong in [&b"owm"[..], b"ow", b"own ", b""] {
        let messages = violations(wrong);
        assert!(
            messages.len() == 1 && messages[0].says(phrase!("of n7 is corrupt")),
            "{messages:?}"
        );
    }
    // Unreferenced files are ignored, and missing ones are left to the retention checker.
    assert_eq!(archive::at_rest(7, &disk(&[(&other, b"?")]), &needed), [""; 0]);
    // The ledger recorded a digest that differs from the file it wrote.
    let needed = BTreeMap::from([(own.clone(), digest(b"other"))]);
    let messages = archive::at_rest(7, &disk(&[(&own, b"own")]), &needed);
    assert!(
        messages.len() == 1 && messages[0].says(phrase!("ledger of n7 records digest")),
        "{messages:?}"
    );
}

#[test]
fn the_late_file_of_an_epoch_archived_with_only_clearings_starts_at_the_first_statement() {
    let book = cleared_then_metered();
    let first = &book.oracle.statements[0];
    let content = Bytes::new();
    let files = BTreeMap::from([("0000000000002-late-statements-0.parquet", &content)]);
    let violations = |energy: u64| {
        let row = json!({
            "from": "s", "to": first.to, "epoch": 2, "energy_wh": energy, "co2eq_g": first.co2, "kind": "metered", "label": "x", "meter": "s",
        });
        archive::tables(&files, &book, |_| Ok(vec![row.clone()]))
    };
    assert_eq!(violations(800), [""; 0]);
    assert_eq!(violations(801).len(), 1);
}

#[test]
fn archived_tables_must_match_the_log() {
    let book = book();
    let violations = |name: &str, rows: &Value| {
        let content = Bytes::from(rows.to_string());
        let files = BTreeMap::from([(name, &content)]);
        let read = |content: &Bytes| serde_json::from_slice(content).map_err(|error| error.to_string());
        archive::tables(&files, &book, read).len()
    };
    let (production, seller) = ("production1", "seller1");
    // The epoch's statements before the late value arrived.
    let statements = json!([
        {"from": production, "to": seller, "epoch": 1337, "energy_wh": 500, "co2eq_g": 70, "kind": "metered", "label": "virtual_1", "meter": production},
        {"from": seller, "to": "bigbalancer", "epoch": 1337, "energy_wh": 500, "co2eq_g": 70, "kind": "residual"},
        {"from": seller, "to": "buyer1", "epoch": 1337, "energy_wh": 200, "co2eq_g": 28, "kind": "contract", "contract_id": "ppa1", "value_micro": 50_000},
        {"from": "bigbalancer", "to": seller, "epoch": 1337, "energy_wh": 200, "co2eq_g": 28, "kind": "counter", "contract_id": "ppa1"},
    ]);
    let seals = json!([{
        "asset": seller, "epoch": 1337, "version": 0, "watermark": 4, "residual_wh": 500, "position_wh": 500, "energy_in_wh": 700,
        "energy_out_wh": 700, "co2_in_g": 98, "co2_out_g": 98, "upstream_from": "bigbalancer", "upstream_to": "bigbalancer",
        "digest": hex::encode(book.versions(seller, 1337)[0]),
    }]);
    let (all, later) = (
        statements.clone(),
        json!(statements.as_array().expect("rows")[2..]),
    );
    let supplement = "0000000001337-late-statements-0.parquet";
    assert_eq!(violations(supplement, &later), 0);
    assert_eq!(violations(supplement, &json!([])), 0);
    assert_eq!(violations(supplement, &all), 1, "it repeats its group's rows");
    assert_eq!(violations("0000000001337-statements-0.parquet", &later), 1);
    let group = "0000000001337-0000000001338-statements-0.parquet";
    assert_eq!(violations(group, &all), 1, "its last epoch is missing");
    for (name, correct) in [
        ("0000000001337-statements-0.parquet", statements),
        ("0000000001337-seals-0.parquet", seals),
    ] {
        assert_eq!(violations(name, &correct), 0, "{name}");
        assert_eq!(violations(name, &json!([])), 1, "{name} is empty");
        assert_eq!(violations(name, &json!("none")), 1, "{name} can't be read");
        for (position, row) in correct.as_array().expect("rows").iter().enumerate() {
            for field in row.as_object().expect("fields").keys() {
                let mut wrong = correct.clone();
                wrong[position][field] = json!("another");
                assert_eq!(violations(name, &wrong), 1, "{name}: {field} of {position}");
            }
        }
        let mut twice = correct.clone();
        twice.as_array_mut().expect("rows").insert(0, correct[0].clone());
        let expected = usize::from(name.contains("statements"));
        assert_eq!(violations(name, &twice), expected, "{name}: a row too many");
    }
}
