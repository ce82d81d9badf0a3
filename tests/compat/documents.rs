//! What an earlier build handed to its users still verifies offline: cards, proofs, bills and certified study
//! results.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};

use super::differences::assert_unchanged;
use super::parties::{relocate, run_json};
use super::{extract, fixtures, fixtures_since};
use crate::common::Output;
use crate::common::parties::Party;

/// Runs a check in a copy of each fixture's documents.
fn with_documents(check: impl Fn(&Party)) {
    with_archives(&fixtures("documents.tar.gz"), check);
}

fn with_archives(archives: &[PathBuf], check: impl Fn(&Party)) {
    for archive in archives {
        let dir = tempfile::tempdir().expect("a temporary directory");
        extract(archive, dir.path());
        check(&Party::new(dir.path().to_owned(), 0));
    }
}

fn read(user: &Party, file: &str) -> String {
    fs::read_to_string(user.dir.join(file)).expect(file)
}

#[track_caller]
fn verify(user: &Party, arguments: &str, expected_code: i32) -> Value {
    let line = format!("verify --json {arguments}");
    let Output { code, stdout, stderr } = user.run(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, expected_code, "{line}: {stdout}{stderr}");
    serde_json::from_str(&stdout).expect("JSON")
}

#[test]
fn cards_give_the_same_genesis_and_fingerprint() {
    with_documents(|user| {
        let out = user.ok(&["keys", "genesis", "grid.card", "coop.card", "factory.card"]);
        let fingerprint = format!("Fingerprint: {}", read(user, "fingerprint.txt"));
        assert!(out.contains(&fingerprint), "{fingerprint} is not in: {out}");
        assert_eq!(read(user, "data/genesis.json"), read(user, "genesis.json"));
    });
}

#[test]
fn cards_with_hosts_give_the_same_genesis_and_certificates() {
    with_archives(&fixtures_since([0, 7, 0], "documents.tar.gz"), |user| {
        let out = user.ok(&["keys", "genesis", "hosts/named.card", "hosts/numbered.card"]);
        let fingerprint = format!("Fingerprint: {}", read(user, "hosts/fingerprint.txt"));
        assert!(out.contains(&fingerprint), "{fingerprint} is not in: {out}");
        assert_eq!(read(user, "data/genesis.json"), read(user, "hosts/genesis.json"));
        assert_eq!(
            read(user, "certificates.pem"),
            read(user, "hosts/certificates.pem")
        );
    });
}

#[test]
fn a_cluster_file_remembers_its_last_accepted_card() {
    with_archives(&fixtures_since([0, 8, 0], "documents.tar.gz"), |user| {
        let customers = [Party::new(user.dir.join("customer"), 1)];
        relocate(&customers);
        let [customer] = &customers;
        let Output { code, stdout, stderr } = customer.run(&["member", "add", "older.card", "--id", "1"]);
        assert!(code == 1 && stderr.contains("--allow-older"), "{stdout}{stderr}");
        assert_unchanged(
            "the older card",
            &json!({"node": 1, "checked": false, "missing_admins": null}),
            &run_json(customer, "member add older.card --id 1 --allow-older --json"),
        );
    });
}

#[test]
fn invoices_and_bills_with_versions_verify() {
    with_archives(&fixtures_since([0, 7, 0], "documents.tar.gz"), |user| {
        // Accepted causes take a later format than versions do.
        let proof: Value = serde_json::from_str(&read(user, "repriced.proof.json")).expect("JSON");
        let format = match proof.get("accepted") {
            Some(_) => "gridseal-bill/6",
            None => "gridseal-bill/5",
        };
        assert_eq!(proof["format"], format);

        for (name, since) in [
            ("first", ""),
            ("corrected", " --since first.proof.json"),
            ("versions", ""),
            ("repriced", " --since versions.proof.json"),
        ] {
            let files =
                ["proof.json", "invoice.html", "txt", "csv", "html"].map(|kind| format!("{name}.{kind}"));
            let verdict = verify(
                user,
                &format!("{}{since} --genesis genesis.json", files.join(" ")),
                0,
            );
            assert_eq!(verdict["confirmed"], true, "{name}: {verdict}");
        }
        verify(user, "versions.proof.json printed.html --genesis genesis.json", 0);
        verify(user, "repriced.proof.json printed.html --genesis genesis.json", 1);
        let unfinished =
            "unfinished/bill.proof.json unfinished/bill.invoice.html --genesis unfinished/genesis.json";
        assert_eq!(verify(user, unfinished, 1)["final"], false);
    });
}

#[test]
fn a_sellers_invoices_verify_with_either_partys_proof() {
    with_archives(&fixtures_since([0, 10, 0], "invoice.tar.gz"), |user| {
        for number in [1, 2] {
            for proof in [
                format!("{number}.proof.json"),
                format!("own-{number}.proof.json.gz"),
            ] {
                verify(
                    user,
                    &format!("{proof} {number}.html --strict --genesis genesis.json"),
                    0,
                );
            }
        }

        // The first invoice is changed by a cent.
        let page = read(user, "1.html");
        assert!(page.contains("0.20"), "{page}");
        fs::write(user.dir.join("1.html"), page.replace("0.20", "0.21")).expect("the page is written");
        verify(user, "1.proof.json 1.html --genesis genesis.json", 1);
    });
}

#[test]
fn an_invoice_for_a_share_verifies_with_proofs_whose_zone_is_an_offset() {
    with_archives(&fixtures_since([0, 12, 0], "invoice.tar.gz"), |user| {
        assert!(read(user, "3.proof.json").contains("Etc/GMT-1"));
        for proof in ["3.proof.json", "own-3.proof.json.gz"] {
            verify(
                user,
                &format!("{proof} 3.html --strict --genesis genesis.json"),
                0,
            );
        }
    });
}

#[test]
fn bills_verify_with_their_documents() {
    with_documents(|user| {
        for files in [
            "first.proof.json first.txt first.csv first.html",
            "corrected.proof.json corrected.txt corrected.csv corrected.html --since first.proof.json",
            "corrected.proof.json corrected.json",
            "response.json",
        ] {
            let verdict = verify(user, &format!("{files} --genesis genesis.json"), 0);
            assert_eq!(verdict["confirmed"], true, "{files}: {verdict}");
        }
        verify(user, "first.proof.json corrected.html --genesis genesis.json", 1);
    });
}

#[test]
fn a_bill_with_caveats_fails_only_because_it_is_not_final() {
    with_documents(|user| {
        // Release 0.2.0 had no caveats.
        if !user.dir.join("unfinished").exists() {
            return;
        }
        let files = ["proof.json", "txt", "csv", "html"].map(|kind| format!("unfinished/bill.{kind}"));
        let arguments = format!("{} --genesis unfinished/genesis.json", files.join(" "));
        assert_eq!(verify(user, &arguments, 1)["final"], false);
    });
}

#[test]
fn a_proof_from_after_a_recovery_exposes_the_abandoned_one() {
    with_documents(|user| {
        verify(user, "abandoned.json --genesis genesis.json", 0);
        verify(user, "recovered.json --genesis genesis.json", 0);
        let verdict = verify(user, "abandoned.json recovered.json --genesis genesis.json", 1);
        assert!(verdict.to_string().contains("ABANDONED"), "{verdict}");
    });
}

#[test]
fn certified_results_verify() {
    with_documents(|user| {
        let arguments = "study/results --inputs study --genesis study/genesis.json";
        assert_eq!(verify(user, arguments, 0)["certified"], true);
        verify(user, "study/results --genesis genesis.json", 1);
    });
}
