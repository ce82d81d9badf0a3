//! Replays the baseline: the requests and commands that the user docs show, with the last release's
//! responses.
//!
//! Each file in `baseline` is a [recorded client](super::recording) that gets a new node. A response may gain
//! fields, and its words for people may change. Any other difference breaks a program that follows the docs.
//! If users gain from that, change the recorded line, and give the upgrade step in the changelog.
//!
//! A quick run replays one file, and GRIDSEAL_FULL_TESTS=1 all of them.
//!
//! To cover something new, add its requests without responses, and run the ignored test
//! `compat::keep_clients`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use regex::Regex;
use serde_json::Value;

use super::differences;
use super::recording::{Answer, Recording, Step};
use super::send::send;
use crate::common::cluster::SOON;
use crate::common::{Cluster, Plan, eventually};

const BASELINE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/compat/baseline");
const API_PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/api.md");

/// The actions that the baseline calls only to be refused. To succeed they need a kept log, or a signature, a
/// digest or a cleared book, which differ between runs.
const ONLY_REFUSED: [&str; 6] = [
    "access.withdraw",
    "audit.log",
    "balancing.decodeSeal",
    "cluster.order",
    "envelope.submit",
    "market.clearing",
];

fn baseline() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(BASELINE).expect(BASELINE);
    let mut files = Vec::from_iter(entries.map(|entry| entry.expect("an entry").path()));
    files.sort();
    assert!(!files.is_empty(), "the baseline has no files");
    files
}

/// A new cluster that archives nothing: some responses say what is archived, which depends on timing.
fn new_node() -> Cluster {
    let cluster = Plan::nodes(1)
        .options("[archive]\nafter_epochs = 100_000_000\n")
        .start();
    cluster.wait_until_rules_are_known();
    eventually("the host is measured", SOON, || {
        cluster.status(1)?["host"]["disk_free_bytes"].as_u64()
    });
    cluster
}

/// Where the status or the code differs, the bodies aren't compared.
fn differences_from_recorded(step: &Step, current: &Answer) -> Vec<String> {
    let recorded = &step.answer;
    if recorded.head != current.head {
        return vec![format!("was {}, and is {}", recorded.head, current.head)];
    }

    let recorded_body = with_sorted_documents(&recorded.body);
    let current_body = with_sorted_documents(&current.body);
    differences::between("body", &recorded_body, &current_body)
}

/// `community apply` records documents concurrently, so only the versions of one document have a fixed order.
fn with_sorted_documents(body: &Value) -> Value {
    let mut body = body.clone();
    if let Some(Value::Array(documents)) = body.get_mut("documents") {
        documents.sort_by(|a, b| a["name"].as_str().cmp(&b["name"].as_str()));
    }
    body
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's memory figures")]
fn recorded_clients_get_the_responses_they_know() {
    let one_file = vec![Path::new(BASELINE).join("ppas.txt")];
    let mut report = Vec::new();
    for file in test_size::quick_or_full(one_file, baseline()) {
        let cluster = new_node();
        for step in Recording::read(&file).steps {
            let current = send(&cluster, &step);
            for difference in differences_from_recorded(&step, &current) {
                report.push(format!("{} [{}]: {difference}", file.display(), step.name));
            }
        }
    }
    assert!(report.is_empty(), "\n{}", report.join("\n"));
}

/// The actions in the tables of the API's reference that list them.
fn documented_actions() -> BTreeSet<String> {
    let page = std::fs::read_to_string(API_PAGE).expect(API_PAGE);
    let action = Regex::new(r"`([a-z]+\.[a-zA-Z0-9]+)`").expect("a pattern");

    let mut actions = BTreeSet::new();
    for heading in ["\n## Actions\n", "\n## Markets\n"] {
        let (_, rest) = page.split_once(heading).expect(heading);
        let section = rest.lines().take_while(|line| !line.starts_with("## "));
        for row in section.filter(|line| line.starts_with('|')) {
            actions.extend(action.captures_iter(row).map(|found| found[1].to_owned()));
        }
    }
    actions
}

/// The action that a step calls over HTTP or with `gridseal call`.
fn called_action(step: &Step) -> Option<String> {
    if step.target.ends_with("--help") {
        return None;
    }
    if let Some(arguments) = step.target.strip_prefix("call ") {
        let mut words = arguments.split(' ');
        return words.find(|word| !word.starts_with('-')).map(str::to_owned);
    }

    let path = step.target.strip_prefix("/api/")?.split('?').next()?;
    Some(path.replace('/', "."))
}

#[test]
fn the_baseline_calls_every_documented_action() {
    let mut called = BTreeSet::new();
    let mut succeeded = BTreeSet::new();
    for step in baseline().iter().flat_map(|file| Recording::read(file).steps) {
        let Some(action) = called_action(&step) else {
            continue;
        };
        if step.answer.head.starts_with("200 ") || step.answer.head == "exit 0" {
            succeeded.insert(action.clone());
        }
        called.insert(action);
    }

    let documented = documented_actions();
    let never_called = Vec::from_iter(documented.difference(&called));
    assert!(never_called.is_empty(), "no step calls {never_called:?}");
    assert_eq!(Vec::from_iter(documented.difference(&succeeded)), ONLY_REFUSED);
}

/// Replaces the recorded responses with those of the tested binary.
pub(crate) fn record() {
    for file in baseline() {
        let mut recording = Recording::read(&file);
        let cluster = new_node();
        for step in &mut recording.steps {
            step.answer = send(&cluster, step);
        }
        recording.write(&file);
    }
}
