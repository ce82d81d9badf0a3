//! Lost disks, restored copies, backups and recovery must never fork the history. Tested with real processes.

mod backups;
mod certified;
mod copies;
mod data_directory;
mod entry_versions;
mod generations;
#[cfg(target_os = "linux")]
mod interruptions;
mod losses;
mod lost_disks;
mod requests;
mod rolling_backup;
mod sources;

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::path::Path;

use crate::common::cluster::SOON;
use crate::common::{Cluster, Output, copy, eventually, gridseal};
use phrases::Says as _;
use serde_json::{Value, json};

/// Books a value for the meter `roof`, seals its epoch, and returns the proof once it has its signatures.
fn seal(cluster: &Cluster, nodes: &[u64], epoch: u64, wh: u64) -> Value {
    let value = json!({"meterId": "roof", "epoch": epoch, "consumption": wh, "label": "solar"});
    cluster.settle_and_seal(nodes, &value);
    // A linearizable read: that node has the block from here on.
    proof(cluster, nodes[0], epoch);
    cluster.certified(nodes, 1);
    proof(cluster, nodes[0], epoch)
}

fn proof(cluster: &Cluster, node: u64, epoch: u64) -> Value {
    let of = json!({"assetId": "roof", "epoch": epoch});
    cluster.persist(&[node], "balancing.proof", &of, "proof").ok()
}

/// Runs `gridseal verify` on a file with these proofs, against the genesis.
fn verify(cluster: &Cluster, proofs: &[&Value], more: &[&str]) -> Output {
    let file = cluster.path("proofs.ndjson");
    let lines: Vec<String> = proofs.iter().map(ToString::to_string).collect();
    std::fs::write(&file, lines.join("\n")).expect("the file");
    let (file, genesis) = (
        file.display().to_string(),
        format!("{}/genesis.json", cluster.data()),
    );
    gridseal(&[&["verify", &file, "--genesis", &genesis], more].concat())
}

/// Runs a command on the cluster's data directory.
fn run(cluster: &Cluster, arguments: &[&str]) -> Output {
    cluster.cli(&[arguments, &["--data", &cluster.data()]].concat())
}

#[track_caller]
fn assert_says(output: Output, expected_code: i32, words: &[&str]) {
    let code = output.code;
    let text = output.text();
    assert!(
        code == expected_code && words.iter().all(|words| text.says(words)),
        "expected exit code {expected_code} and {words:?}, got {code}:\n{text}"
    );
}

/// Like [`assert_says`], but the words must be on standard error.
#[track_caller]
fn assert_stderr_says(output: Output, expected_code: i32, words: &[&str]) {
    let without_stdout = Output {
        stdout: String::new(),
        ..output
    };
    assert_says(without_stdout, expected_code, words);
}

fn kill_all(cluster: &mut Cluster) {
    cluster.ids().into_iter().for_each(|id| cluster.kill9(id));
}

fn start(cluster: &mut Cluster, nodes: &[u64]) {
    nodes.iter().for_each(|id| cluster.spawn(*id));
    nodes.iter().for_each(|id| cluster.wait_ready(*id));
}

/// Waits until the node's process has ended with a failure, and has logged these words.
#[track_caller]
fn assert_stops(cluster: &mut Cluster, node: u64, words: &str) {
    let status = cluster.wait_exit(node);
    let log = cluster.log(node);
    assert!(
        !status.success() && log.says(words),
        "node {node}: {status}\n{log}"
    );
}

fn remove(cluster: &Cluster, path: &str) {
    std::fs::remove_dir_all(cluster.path(path)).expect("a directory");
}

/// Replaces the directory `path` by a copy of `from`.
fn restore(cluster: &Cluster, from: &str, path: &str) {
    remove(cluster, path);
    copy(&cluster.path(from), &cluster.path(path));
}

fn notices(cluster: &Cluster, node: u64) -> String {
    eventually("the node answers", SOON, || cluster.status(node))["notices"].to_string()
}

/// The lines of a node's event stream, from the event with this id on.
fn events(cluster: &Cluster, node: u64, after: Option<&str>) -> impl Iterator<Item = String> + use<> {
    let mut stream = TcpStream::connect(cluster.api(node)).expect("the node listens");
    stream.set_read_timeout(Some(SOON)).expect("a timeout");
    let last = after
        .map(|id| format!("last-event-id: {id}\r\n"))
        .unwrap_or_default();
    write!(stream, "GET /api/events HTTP/1.0\r\n{last}\r\n").expect("the request");
    BufReader::new(stream)
        .lines()
        .map(|line| line.expect("an event in time"))
}

fn event_id(cluster: &Cluster, node: u64) -> String {
    let id = events(cluster, node, None).find_map(|line| Some(line.strip_prefix("id: ")?.to_owned()));
    id.expect("an id")
}

/// Whether a listener that resumes from this id hears of a gap before it hears of a statement.
fn gets_gap(cluster: &Cluster, node: u64, id: &str) -> bool {
    let is_news = |line: &String| line == "event: gap" || line == "event: statement";
    events(cluster, node, Some(id)).find(is_news).expect("an event") == "event: gap"
}
