//! The `archive` checker: files that a ledger refers to, and stops caused by a missing file.

use std::collections::BTreeMap;

use bytes::Bytes;
use checkers::oracle::digest::hex;
use checkers::storage::archive;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::answers::book;
use crate::wal::Files;

/// The name that belongs to a content.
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
fn what_a_ledger_refers_to_is_what_it_has_noted_in_the_end() {
    let (own, other) = (name(b"own"), name(b"other"));
    let noted = |content: &[u8]| -> [u8; 32] { Sha256::digest(content).into() };
    let needed = BTreeMap::from([(own.clone(), noted(b"own"))]);
    let complaints = |content: &[u8]| archive::at_rest(7, &disk(&[(&own, content)]), &needed);
    assert_eq!(complaints(b"own"), [""; 0]);
    for wrong in [&b"owm"[..], b"ow", b"own ", b""] {
        let told = complaints(wrong);
        assert!(
            told.len() == 1 && told[0].contains("of n7 is corrupt"),
            "{told:?}"
        );
    }
    // What nobody refers to is nobody's concern, and what is not there is upkeep's.
    assert_eq!(archive::at_rest(7, &disk(&[(&other, b"?")]), &needed), [""; 0]);
    // A ledger that has noted something else than it wrote.
    let needed = BTreeMap::from([(own.clone(), noted(b"other"))]);
    let told = archive::at_rest(7, &disk(&[(&own, b"own")]), &needed);
    assert!(
        told.len() == 1 && told[0].contains("ledger of n7 records digest"),
        "{told:?}"
    );
}

#[test]
fn a_process_that_stops_for_want_of_a_file_says_which() {
    let why = "disk fault: applying 7: archive/0-seals-1.parquet is missing, and no other member gave it (node 1: no such file)";
    assert_eq!(archive::wanting(why), Some("0-seals-1.parquet"));
    assert_eq!(
        archive::wanting("disk fault: archive/0.draft: no space left"),
        None
    );
    assert_eq!(
        archive::wanting("archive/0-seals-1.parquet is damaged"),
        None,
        "nobody was asked"
    );
}

#[test]
fn tables_tell_what_the_log_says() {
    let book = book();
    let complaints = |name: &str, rows: &Value| {
        let content = Bytes::from(rows.to_string());
        let files = BTreeMap::from([(name, &content)]);
        let read = |content: &Bytes| serde_json::from_slice(content).map_err(|error| error.to_string());
        archive::tables(&files, &book, read).len()
    };
    let (production, seller) = ("production1", "seller1");
    // As much of the epoch as there was before something came late.
    let statements = json!([
        {"from": production, "to": seller, "epoch": 1337, "energy_wh": 500, "co2eq_g": 70, "kind": "metered", "label": "virtual_1", "meter": production},
        {"from": seller, "to": "bigbalancer", "epoch": 1337, "energy_wh": 500, "co2eq_g": 70, "kind": "residual"},
        {"from": seller, "to": "buyer1", "epoch": 1337, "energy_wh": 200, "co2eq_g": 28, "kind": "contract", "contract_id": "ppa1", "value_micro": 50_000},
        {"from": "bigbalancer", "to": seller, "epoch": 1337, "energy_wh": 200, "co2eq_g": 28, "kind": "counter", "contract_id": "ppa1"},
    ]);
    let seals = json!([{
        "asset": seller, "epoch": 1337, "version": 0, "watermark": 4, "residual_wh": 500, "position_wh": 500, "energy_in_wh": 700,
        "energy_out_wh": 700, "co2_in_g": 98, "co2_out_g": 98, "upstream_from": "bigbalancer", "upstream_to": "bigbalancer",
        "digest": hex(&book.versions(seller, 1337)[0]),
    }]);
    let (all, later) = (
        statements.clone(),
        json!(statements.as_array().expect("rows")[2..]),
    );
    let supplement = "0000000001337-late-statements-0.parquet";
    assert_eq!(complaints(supplement, &later), 0);
    assert_eq!(complaints(supplement, &json!([])), 0);
    assert_eq!(complaints(supplement, &all), 1, "it repeats its group's rows");
    assert_eq!(complaints("0000000001337-statements-0.parquet", &later), 1);
    let group = "0000000001337-0000000001338-statements-0.parquet";
    assert_eq!(complaints(group, &all), 1, "its last epoch is missing");
    for (name, right) in [
        ("0000000001337-statements-0.parquet", statements),
        ("0000000001337-seals-0.parquet", seals),
    ] {
        assert_eq!(complaints(name, &right), 0, "{name}");
        assert_eq!(complaints(name, &json!([])), 1, "{name} is empty");
        assert_eq!(complaints(name, &json!("none")), 1, "{name} can't be read");
        for (place, row) in right.as_array().expect("rows").iter().enumerate() {
            for field in row.as_object().expect("fields").keys() {
                let mut wrong = right.clone();
                wrong[place][field] = json!("another");
                assert_eq!(complaints(name, &wrong), 1, "{name}: {field} of {place}");
            }
        }
        let mut twice = right.clone();
        twice.as_array_mut().expect("rows").insert(0, right[0].clone());
        let expected = usize::from(name.contains("statements"));
        assert_eq!(complaints(name, &twice), expected, "{name}: a row too many");
    }
}
