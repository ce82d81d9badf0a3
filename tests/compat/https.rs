//! Serves HTTPS with the `https.key` that `https.sh` had an earlier build write for an operator's node.
//!
//! Its certificate lasts two years, so the node and its clients run on the day of the recording.

use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::UNIX_EPOCH;

use local_cluster::NodeSpec;

use super::fixtures_since;
use super::market::with_copy;
use crate::common::parties::Party;
use crate::common::{Output, binary, program};

/// 2024-06-02T12:00Z, the time that `common.sh` sets.
const RECORDED_AT_S: i64 = 1_717_329_600;

/// The variables that set a program's wall clock to the time of the recording.
fn clock_of_the_recording() -> Vec<(String, OsString)> {
    let mut faketime = Command::new("faketime");
    let library = succeeds(faketime.args(["-m", "-f", "+0", "printenv", "LD_PRELOAD"]));
    let now_s = UNIX_EPOCH.elapsed().expect("the time").as_secs().cast_signed();
    let offset_s = format!("{:+}", RECORDED_AT_S - now_s);

    let variables = [
        ("LD_PRELOAD", library.trim()),
        ("FAKETIME", offset_s.as_str()),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        // A killed node would leave its shared memory behind.
        ("FAKETIME_DISABLE_SHM", "1"),
    ];
    Vec::from(variables.map(|(name, value)| (name.to_owned(), value.into())))
}

#[track_caller]
fn succeeds(command: &mut Command) -> String {
    let Output { code, stdout, stderr } = command.output().expect("the program runs").into();
    assert_eq!(code, 0, "{command:?}: {stdout}{stderr}");
    stdout
}

fn serves_https(node: &Party) {
    let file = node.dir.join("cluster.toml");
    let text = fs::read_to_string(&file).expect("the cluster file");
    fs::write(&file, text.replace("127.0.0.1:23000", &node.api)).expect("the cluster file");

    let clock = clock_of_the_recording();
    let spec = NodeSpec::new(
        Path::new(&binary()),
        node.id,
        Some(&file),
        &node.dir.join("data"),
        node.dir.join("node.log"),
    );
    let _process = spec.spawn(&clock).expect("the node starts");

    // Both clients trust only the recorded certificate.
    let client = |mut command: Command, line: &str| {
        command.envs(clock.clone()).current_dir(&node.dir);
        succeeds(command.args(line.split(' ')))
    };
    client(program(), "status --wait");
    client(program(), "call asset.upsert assetId=roof --key data/admin.key");
    let metrics = client(
        Command::new("curl"),
        &format!(
            "--fail --noproxy * --cacert certificates.pem https://{}/metrics",
            node.api
        ),
    );
    assert!(metrics.contains("gridseal_"), "{metrics}");
}

#[test]
#[ignore = "needs faketime and curl: run by `.ci/run`"]
fn external_an_operators_node_serves_https_with_its_stored_key() {
    for archive in fixtures_since([0, 13, 0], "https.tar.gz") {
        with_copy(&archive, |[node]| serves_https(node));
    }
}
