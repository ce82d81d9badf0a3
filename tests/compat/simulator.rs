//! Runs the scenario of `simulator.sh` again, whose program calls `/sim/site` and `/sim/exchange`.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::differences::assert_unchanged;
use super::{extract, fixtures, shape};

/// The status and the normalized body of each response. An exchange has the nodes' responses as text, which
/// is parsed too.
fn responses(dir: &Path) -> Vec<Value> {
    let text = fs::read_to_string(dir.join("responses.jsonl")).expect("the responses");
    let normalize = |line: &str| {
        let mut response = shape::of(line);
        let results = response.pointer_mut("/1/results").and_then(Value::as_array_mut);
        for result in results.into_iter().flatten() {
            result["body"] = shape::of(result["body"].as_str().expect("a node's response"));
        }
        response
    };
    text.lines().map(normalize).collect()
}

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_a_simulated_program_gets_the_responses_it_knows() {
    for archive in fixtures("simulator.tar.gz") {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let dir = dir.path();
        extract(&archive, dir);
        let recorded = responses(dir);
        fs::remove_file(dir.join("responses.jsonl")).expect("the recording");
        let output = Command::new(env!("CARGO_BIN_EXE_gridseal-sim"))
            .args(["scenario", "scenario.toml"])
            .current_dir(dir)
            .output()
            .expect("the simulator starts");
        assert!(output.status.success(), "{output:?}");

        let requests = fs::read_to_string(dir.join("requests.txt")).expect("the requests");
        let current = responses(dir);
        assert_eq!([recorded.len(), current.len()], [requests.lines().count(); 2]);
        for (request, (recorded, current)) in requests.lines().zip(recorded.iter().zip(&current)) {
            assert_unchanged(request, recorded, current);
        }
    }
}
