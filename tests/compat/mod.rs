//! Backward compatibility: the data of earlier builds opens, and their clients get the same responses.
//!
//! Each directory beside this file is a fixture, named after a build or after the feature that its format added:
//!
//! - `data.tar.gz`: the data directory of a cluster that used every feature, and in `said.jsonl` its nodes' responses for
//!   every journal, seal and proof. Made by [`generate`].
//! - `client.txt`: a recorded client. [`recording`] describes the format.
//! - `differences.txt`: intended differences from the recorded responses, with reasons.
//! - `paths.rs`: the public Rust paths of its libraries, which must still compile. Made by `paths.py`.
//!
//! Before changing the stored format, extend [`generate`] to cover what no fixture has yet, and add a fixture of the current format:
//!
//! ```sh
//! KEEP=NAME cargo test compat:: -- --ignored
//! ```
//!
//! If there is a `client.txt`, its requests are recorded again: add new ones without responses. GRIDSEAL_BINARY selects the
//! binary of another build. `.ci/upgrade` tests what this can't: two builds in one cluster.

mod adopted;
mod differences;
mod generate;
mod imported;
mod paths;
mod recording;
mod send;
mod shape;
mod stored;

use std::path::{Path, PathBuf};

use crate::common::{Cluster, Plan};
use differences::Differences;
use recording::Recording;

/// The fixtures' directories.
fn builds() -> Vec<PathBuf> {
    let here = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compat");
    let mut builds: Vec<PathBuf> = std::fs::read_dir(here)
        .expect("tests/compat")
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.is_dir())
        .collect();
    builds.sort();
    assert!(!builds.is_empty(), "there is no fixture");
    builds
}

#[test]
fn what_was_stored_opens_whole_and_goes_on() {
    for build in builds() {
        stored::opens(&build.join("data.tar.gz"));
    }
}

/// A new cluster under rules 1, as recorded clients expect it. It archives nothing: some answers say what is archived, which depends on timing.
fn node_for_clients() -> Cluster {
    let cluster = Plan::nodes(1)
        .rules(1)
        .options("[archive]\nafter_epochs = 100_000_000\n")
        .start();
    cluster.wait_until_rules_are_known();
    cluster
}

#[test]
fn recorded_clients_get_the_answers_they_know() {
    let recorded = |build: &PathBuf| build.join("client.txt").exists();
    for build in builds().into_iter().filter(recorded) {
        let recording = Recording::read(&build.join("client.txt"));
        let allowed = Differences::read(&build.join("differences.txt"));
        let cluster = node_for_clients();
        let mut found = Vec::new();
        for step in &recording.steps {
            let today = send::send(&cluster, step);
            found.extend(differences::between(step, &today));
        }
        allowed.judge(&found);
    }
}

/// Creates and returns the directory of the fixture that KEEP names.
fn new_fixture() -> PathBuf {
    let name = std::env::var("KEEP").expect("KEEP=NAME names the directory in tests/compat");
    let directory = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/compat")
        .join(name);
    std::fs::create_dir_all(&directory).expect("the directory");
    directory
}

#[test]
#[ignore = "writes a fixture; see this file's header"]
fn keep_data() {
    generate::fixture(&new_fixture().join("data.tar.gz"));
}

#[test]
#[ignore = "writes a fixture; see this file's header"]
fn keep_client() {
    let path = new_fixture().join("client.txt");
    if !path.exists() {
        return;
    }
    let mut recording = Recording::read(&path);
    let cluster = node_for_clients();
    for step in &mut recording.steps {
        step.answer = send::send(&cluster, step);
    }
    recording.write(&path);
}
