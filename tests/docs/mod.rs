//! The README and the pages under `docs/` are correct: every example runs and prints what the page shows,
//! every command exists with its options, every link resolves, an index lists every page, and every action
//! of the API is listed.
//!
//! A code block's info string decides how it is tested:
//!
//! | block | |
//! |---|---|
//! | `sh`, `python` | is run, in the order of the page, in a folder with a running cluster, as after `gridseal up` |
//! | `sh drill` | is run likewise, in a folder with a cluster file, where nothing runs yet |
//! | `text` after one | is what it prints; `…` stands for anything, on a line of its own for any number of lines |
//! | `toml` | is read as a cluster's or a forwarder's file, or merged into a small community and studied |
//! | `toml NAME` | is also first written to that file |
//! | `sh slow` | is run only by the Python package's `slow_experiment.py` |
//! | `sh not-run` | takes too long, or changes the machine: its commands are only run with their options and `--help` |
//!
//! Inline commands such as `gridseal status` are run with `--help` too. Words in capitals are placeholders.
//! Every `sh` block must also be safe to paste into zsh.

mod billing_guides;
mod cluster_file;
mod cluster_guides;
mod command;
mod command_reference;
mod expected;
mod hosts;
mod page;
mod research_guides;
#[cfg(target_os = "linux")]
mod routers;
mod shell;
mod toml_examples;
mod zsh;

use std::collections::BTreeSet;
use std::path::Path;

use crate::common::cluster::SOON;
use crate::common::{Cluster, Plan, eventually};
use page::Page;
use serde_json::{Value, json};
use shell::Shell;

/// The pages whose examples run the simulator.
const SIMULATOR_PAGES: [&str; 4] = [
    "docs/simulator.md",
    "docs/guides/latency.md",
    "docs/guides/outages.md",
    "docs/guides/searching.md",
];

/// The step of `docs/start.md` at which the reader stops the README's cluster, and starts a larger one.
const FIVE_NODES: &str = "## 5. Cut off two of five nodes";

/// Archives early, in groups of two epochs, for the notebooks.
const OPTIONS: &str = "[archive]\nafter_epochs = 2\ncorrectable_seals = 0\n";

#[test]
#[ignore = "needs curl and Python: run by `.ci/run`"]
fn external_every_example_runs_and_prints_what_the_page_shows() {
    let cluster = Plan::nodes(3).options(OPTIONS).start();
    let shell = Shell::new(&cluster);
    for name in [
        "concepts",
        "reference/api",
        "guides/nodes",
        "guides/latency",
        "guides/outages",
        "guides/searching",
    ] {
        shell.run(&Page::read(&format!("docs/{name}.md")));
    }
    archive(&cluster);
    shell.run(&Page::read("docs/internals/formats.md"));
    shell.run(&Page::read("docs/guides/programs.md"));
    shell.run(&Page::read("docs/study.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn the_readme_and_the_first_tutorial_end_with_a_verified_bill() {
    Shell::new(&Plan::nodes(3).prepare()).run_beside_up(&first_steps());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_ppa_is_corrected_repriced_reordered_and_ended() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/ppas.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn two_meter_files_become_a_bill_despite_a_wrong_import() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/own-files.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn five_nodes_wait_for_the_fourth_signature() {
    let (_, steps) = Page::read("docs/start.md").split_at(FIVE_NODES);
    Shell::new(&Plan::nodes(5).prepare()).run_beside_up(&steps);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_meters_messages_become_a_verified_bill() {
    // The guide continues in the cluster that has the README's trade.
    let (trade, _) = Page::read("README.md").split_at("## Simulate a partition");
    let guide = trade.followed_by(&Page::read("docs/guides/forwarding.md"));
    Shell::new(&Plan::nodes(1).start()).run(&guide);
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_fault_tutorial_runs_on_the_simulator_and_a_real_cluster() {
    Shell::new(&Plan::nodes(3).prepare()).run_beside_up(&Page::read("docs/simulator.md"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_readme_and_the_tutorials_work_in_a_row_in_one_directory() {
    let mut joined = first_steps();
    for name in [
        "concepts",
        "ppas",
        "guides/other-ppas",
        "own-files",
        "simulator",
        "study",
        "guides/communities",
    ] {
        joined = joined.followed_by(&Page::read(&format!("docs/{name}.md")));
    }
    Shell::new(&Plan::nodes(3).prepare()).run_beside_up(&joined);
}

/// The README, and the steps of the first tutorial that continue in its cluster.
fn first_steps() -> Page {
    let (steps, _) = Page::read("docs/start.md").split_at(FIVE_NODES);
    Page::read("README.md").followed_by(&steps)
}

/// Has a few epochs with a contract archived.
fn archive(cluster: &Cluster) {
    let sun = json!({"contractId": "shed", "assetId": "shed", "partnerId": "barn", "direction": "to", "energy": 60});
    cluster.ok(1, "contract.add", &sun);
    cluster.ok(
        1,
        "asset.upsert",
        &json!({"assetId": "shed", "balancerule": {"to": "farm"}}),
    );
    for epoch in 1_900_000..1_900_006 {
        let settlement = json!({"meterId": "shed", "epoch": epoch, "consumption": 100, "label": "solar"});
        cluster.ok(1, "balancing.addSettlement", &settlement);
        cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch}));
    }
    let files = cluster.path("data/node-1/disk/archive");
    eventually("node 1 has archived an epoch with a contract", SOON, || {
        let names = std::fs::read_dir(&files).ok()?.filter_map(Result::ok);
        let mut names = names.map(|file| file.file_name().to_string_lossy().into_owned());
        names.find(|name| name.contains("1900001-seals") && name.ends_with(".parquet"))
    });
}

#[test]
fn every_command_exists_with_its_options() {
    let mut tried = BTreeSet::new();
    for page in Page::all() {
        for command in page.commands() {
            if tried.insert(command.to_string())
                && let Err(error) = command.exists()
            {
                panic!("{}: `{command}`: {error}", page.name);
            }
        }
    }
}

#[test]
fn every_link_leads_somewhere() {
    let pages = Page::all();
    for page in &pages {
        for link in page.links() {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = match path {
                "" => page.path(),
                path => page.path().parent().expect("a folder").join(path),
            };
            assert!(
                target.exists(),
                "{} links to {link}, which isn't there",
                page.name
            );
            if !anchor.is_empty() {
                let anchors = Page::at(&target).anchors();
                assert!(
                    anchors.contains(anchor),
                    "{} links to {link}; there are {anchors:?}",
                    page.name
                );
            }
        }
    }
}

#[test]
fn an_index_links_every_page() {
    let mut missing = Vec::new();
    for page in Page::all() {
        let Some(name) = page.name.strip_prefix("docs/") else {
            continue;
        };

        // A folder's index lists its pages, and the manual's lists the folders' indexes.
        let (index, link) = match name.split_once('/') {
            None if name == "README.md" => continue,
            None | Some((_, "README.md")) => ("docs/README.md".to_owned(), name),
            Some((folder, file)) => (format!("docs/{folder}/README.md"), file),
        };
        if !Page::read(&index).links().contains(&link) {
            missing.push(format!("{index} doesn't link {link}"));
        }
    }

    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn every_action_of_the_api_has_its_line() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let document =
        std::fs::read_to_string(root.join("node/core/server/src/api/openapi.json")).expect("the document");
    let document: Value = serde_json::from_str(&document).expect("JSON");
    let paths = document["paths"].as_object().expect("paths").keys();
    let actions: BTreeSet<String> = paths
        .filter_map(|path| path.strip_prefix("/api/")?.split_once('/'))
        .map(|(service, action)| format!("{service}.{action}"))
        .collect();
    assert!(actions.len() > 30, "{actions:?}");
    let page = Page::read("docs/reference/api.md");
    let missing: Vec<&String> = actions
        .iter()
        .filter(|action| !page.text.contains(&format!("`{action}`")))
        .collect();
    assert!(
        missing.is_empty(),
        "docs/reference/api.md doesn't name {missing:?}"
    );
}
