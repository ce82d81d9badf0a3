//! Random faults on real processes.

use std::io::{BufRead as _, BufReader};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use phrases::{Says as _, phrase};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::{Value, json};

use super::{chaos, folder_with, simulator, wrap_node};

/// The pauses of a report, which name their node and length.
fn pauses(report: &Value) -> Vec<&str> {
    let fault_log = report["story"].as_array().expect("a list");
    fault_log
        .iter()
        .filter_map(|line| line[1].as_str())
        .filter(|line| line.says(phrase!("pauses")))
        .collect()
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_failed_run_leaves_a_file_that_injects_the_same_faults() {
    let folder = folder_with("");
    wrap_node(folder.path(), "echo 'panicked at the request of a test'");
    let failed = chaos(
        folder.path(),
        "--nodes 1 --clients 1 --minutes 0.15 --seed 3 --faults stop --gridseal 1=wrapper --html run.html",
        1,
    );

    assert_eq!(failed["violations"][0]["checker"], "panic");
    assert_eq!(failed["counts"]["stops"], pauses(&failed).len());
    for (field, value) in [
        ("seed", json!(3)),
        ("ok", json!(false)),
        ("trace", json!(null)),
        ("faults", json!(["stop"])),
        ("unavailable", json!({})),
        ("saved", json!("failed-chaos-3.toml")),
    ] {
        assert_eq!(failed.get(field), Some(&value), "{field}");
    }
    for counter in ["operations", "looks", "leaders seen", "entries replayed"] {
        assert!(failed["counts"][counter].as_u64() > Some(0), "{counter}");
    }
    assert!(folder.path().join("run.html").exists());

    std::fs::remove_dir_all(failed["kept"].as_str().expect("a path")).expect("the kept data");
    let repeated = chaos(folder.path(), "failed-chaos-3.toml", 0);
    assert_eq!(pauses(&repeated["report"]), pauses(&failed));
}

#[test]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_ctrl_c_leaves_no_process_mount_or_namespace() {
    let folder = folder_with("");
    let mut run = simulator(folder.path())
        .args(["chaos", "--nodes", "3", "--faults", "stop,netns,powercut,fsync"])
        .env("TMPDIR", folder.path())
        .stdout(Stdio::piped())
        .process_group(0)
        .spawn()
        .expect("the simulator starts");
    let pid = run.id();
    let traces = || {
        let listings = [
            "cat /proc/[0-9]*/cmdline",
            "cat /proc/mounts",
            "ip netns",
            "ip link",
            "nft list tables",
            "ls",
        ];
        let names = [
            format!("gridseal-chaos-{pid}"),
            format!("gsc{pid}"),
            format!("gsb{pid}"),
        ];
        listings.map(|listing| {
            let output = Command::new("sh")
                .args(["-c", listing])
                .current_dir(&folder)
                .output()
                .expect("a shell");
            names
                .iter()
                .any(|name| String::from_utf8_lossy(&output.stdout).contains(name))
        })
    };

    let mut lines = BufReader::new(run.stdout.take().expect("a pipe")).lines();
    assert!(lines.any(|line| line.expect("text").says(phrase!("sync of"))));
    let before = traces();

    kill_process_group(Pid::from_child(&run), Signal::INT).expect("a signal");
    assert_eq!(run.wait().expect("an exit").code(), Some(2));
    assert_eq!([before, traces()], [[true; 6], [false; 6]]);
}
