//! Browser tests of a node's web page and the simulator's (`tests/browser/browser*.py`), and of a study's
//! report (`tests/browser/report.py`).

use std::process::Command;

use phrases::phrase;

use crate::cli::up::UpDirectory;
use crate::common::{Output, Plan, binary, gridseal, python};

/// Runs a script in `tests/browser`. It fails without playwright, or without Chromium on the PATH.
#[track_caller]
pub fn walk(script: &str, arguments: &[&str]) {
    let script = format!("{}/tests/browser/{script}", env!("CARGO_MANIFEST_DIR"));
    let walked = Command::new(python())
        .envs([crate::common::time_zone()])
        .arg(script)
        .args(arguments)
        .output();
    let walked = walked.expect("Python runs");
    assert!(
        walked.status.success(),
        "{}",
        String::from_utf8_lossy(&walked.stderr)
    );
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_a_reader_steps_through_the_simulators_action_logs() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().display().to_string();
    walk("browser_logs.py", &[env!("CARGO_BIN_EXE_gridseal-sim"), &path]);
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_a_newcomer_finds_the_lesson_and_breaks_the_cluster() {
    lesson(3);
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_a_newcomer_finds_the_lesson_and_breaks_five_nodes() {
    lesson(5);
}

fn lesson(nodes: u64) {
    let place = UpDirectory::with_nodes(nodes);
    let mut up = place.start(&["--demo-epochs", "4"]);
    up.until(phrase!("Ctrl-C stops the nodes"));
    let (url, genesis) = (
        format!("http://{}", place.api(1)),
        place.path("data/genesis.json"),
    );
    walk("browser.py", &[&url, &genesis.display().to_string()]);
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_a_newcomer_trades_and_sees_the_nodes_differ_and_agree() {
    trade(3);
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_a_newcomer_trades_and_sees_five_nodes_differ_and_agree() {
    trade(5);
}

fn trade(nodes: u64) {
    let place = UpDirectory::with_nodes(nodes);
    let mut up = place.start(&["--demo-epochs", "60"]);
    up.until(phrase!("Ctrl-C stops the nodes"));
    walk("browser_trade.py", &[&format!("http://{}", place.api(1))]);
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_the_page_follows_pools_corrections_and_the_loss_of_its_own_node() {
    let place = UpDirectory::new();
    let directory = place.path("").display().to_string();
    let url = format!("http://{}", place.api(1));
    let program = binary().display().to_string();
    walk("browser_changes.py", &[&program, &directory, &url]);
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_the_page_verifies_proofs_with_and_without_salts() {
    let cluster = Plan::nodes(1).rules(5).start();
    cluster.wait_until_rules_are_known();
    walk("browser_proofs.py", &[&format!("http://{}", cluster.api(1))]);
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_the_page_warns_of_a_bill_that_is_not_final() {
    let cluster = Plan::nodes(1).start();
    walk("browser_bill.py", &[&format!("http://{}", cluster.api(1))]);
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_a_seller_reorders_its_ppas_and_downloads_an_invoice_that_verifies() {
    let cluster = Plan::nodes(1).start();
    let [folder, proof, page, genesis] = ["", "roof.proof.json", "roof.invoice.html", "data/genesis.json"]
        .map(|name| cluster.path(name).display().to_string());
    walk(
        "browser_merit.py",
        &[&format!("http://{}", cluster.api(1)), &folder],
    );
    let Output { code, stderr, .. } = gridseal(&["verify", &proof, &page, "--strict", "--genesis", &genesis]);
    assert_eq!(code, 0, "{stderr}");
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_the_page_shows_the_market_and_what_a_cut_does_to_it() {
    let place = UpDirectory::new();
    let mut up = place.start(&["--market"]);
    up.until(phrase!("Ctrl-C stops the nodes"));
    walk("browser_market.py", &[&format!("http://{}", place.api(1))]);
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn live_trading_shows_a_cut_and_the_recovery() {
    let place = UpDirectory::new();
    let mut up = place.start(&["--demo-epochs", "60"]);
    up.until(phrase!("Ctrl-C stops the nodes"));
    walk("browser_live.py", &[&format!("http://{}", place.api(1))]);
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_report_of_a_study_opens_anywhere() {
    let folder = tempfile::tempdir().expect("a folder");
    for name in ["street", "island"] {
        let example = folder.path().join(name).display().to_string();
        assert_eq!(gridseal(&["study", "--example", &example]).code, 0);
        let Output { code, stderr, .. } = gridseal(&["study", &format!("{example}/community.toml")]);
        assert_eq!(code, 0, "{stderr}");
        walk("report.py", &[&format!("{example}/results/report.html")]);
    }
}
