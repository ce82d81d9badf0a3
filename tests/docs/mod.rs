//! The README and the pages under `docs/` are correct: every example runs and prints what the page shows,
//! every command exists with its options, every link resolves, the index lists every page, and every action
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
//! | `sh not-run` | takes too long, or changes the machine: its commands are only run with their options and `--help` |
//!
//! Inline commands such as `gridseal status` are run with `--help` too. Words in capitals are placeholders.
//! Every `sh` block must also be safe to paste into zsh.

mod cluster_file;
mod command;
mod command_reference;
mod expected;
mod hosts;
mod page;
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

/// The part of `docs/guides/hosts.md` that follows the founding.
#[cfg(target_os = "linux")]
const CUSTOMERS: &str = "## Customers";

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
fn a_spot_price_with_a_floor_and_a_cap_is_invoiced() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/other-ppas.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn three_neighbours_are_billed_for_two_months_with_a_correction() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/bills.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_seller_invoices_two_buyers_and_corrects_a_price() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/seller-invoices.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_bill_is_verified_and_the_log_audited() {
    Shell::new(&Plan::nodes(1).prepare()).run_beside_up(&Page::read("docs/guides/verifying.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn a_period_is_sealed_by_hand_and_automatically() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/sealing.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn old_files_are_imported_with_consent_and_sealed_once() {
    Shell::new(&Plan::nodes(3).prepare()).run_drill(&Page::read("docs/guides/yearly-bills.md"));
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
#[ignore = "long: run by `.ci/run`"]
fn gate_the_drill_of_backup_and_recovery_runs() {
    Shell::new(&Plan::nodes(3).prepare()).run_drill(&Page::read("docs/guides/backup.md"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long: run by `.ci/run`"]
fn gate_two_lost_hosts_are_restored_and_an_earlier_bill_verifies() {
    let (founding, _) = Page::read("docs/guides/hosts.md").split_at(CUSTOMERS);
    let (_, trade) = Page::read("docs/guides/parties.md").split_at("## 2. Grant roles");
    let drill = Page::read("docs/guides/lost-hosts.md");

    let guides = hosts::on_one_machine(&founding.followed_by(&drill));
    let (mut before, mut after) = guides.split_at("```sh drill\non coop; gridseal backup");
    before.text += "```sh drill\ncd $top\n```\n";
    // The new hosts don't have the key that the trade has made the default.
    after.text.insert_str(0, "```sh drill\nunset GRIDSEAL_KEY\n```\n");
    after.text += "```text\n…\nsun …sold …3.500 …1.400000\n…\n```\n";
    Shell::new(&Plan::nodes(1).prepare()).run_drill(&before.followed_by(&trade).followed_by(&after));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn three_parties_get_from_nothing_to_a_verified_bill() {
    // Only its free ports and its folder are used.
    Shell::new(&Plan::nodes(3).prepare()).run_drill(&Page::read("docs/guides/parties.md"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long: run by `.ci/run`"]
fn gate_hosts_found_join_replace_and_renew_and_then_verify_a_bill() {
    let (founding, customers) = Page::read("docs/guides/hosts.md").split_at(CUSTOMERS);
    let pages = founding
        .followed_by(&Page::read("docs/guides/joining.md"))
        .followed_by(&customers)
        .followed_by(&Page::read("docs/guides/renewing.md"));
    let mut guide = hosts::on_one_machine(&pages);
    // The other guide continues with one folder for each party, in which the grid operator has its new host.
    guide.text += "```sh drill\ncd $top && mv grid lost && ln -s grid2 grid\n```\n";
    let parties = Page::read("docs/guides/parties.md")
        .text
        .replace("nodes [1, 2, 3]", "nodes [1, 2, 4, 5]");
    guide.text += parties
        .split_once("## 2. Grant roles")
        .expect("its second step")
        .1;
    Shell::new(&Plan::nodes(1).prepare()).run_drill(&guide);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn three_parties_trade_and_verify_their_bills() {
    Shell::new(&Plan::nodes(3).prepare()).run_drill(&Page::read("docs/guides/trading.md"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_example_community_gets_from_its_study_to_verified_invoices() {
    Shell::new(&Plan::nodes(1).start()).run(&Page::read("docs/guides/communities.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn the_guide_to_lines_shows_what_its_studies_print() {
    Shell::new(&Plan::nodes(1).prepare()).run_offline(&Page::read("docs/guides/lines.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn the_guide_to_markets_shows_what_its_auctions_save() {
    Shell::new(&Plan::nodes(1).prepare()).run_offline(&Page::read("docs/guides/markets.md"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn the_guide_to_merit_order_shows_what_its_study_delivers() {
    Shell::new(&Plan::nodes(1).prepare()).run_offline(&Page::read("docs/guides/merit-order.md"));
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
fn the_index_links_every_page() {
    let index = Page::read("docs/README.md");
    let links = index.links();
    let pages = Page::all();
    let missing: Vec<&str> = pages
        .iter()
        .filter_map(|page| page.name.strip_prefix("docs/"))
        .filter(|name| *name != "README.md" && !links.contains(name))
        .collect();
    assert!(missing.is_empty(), "docs/README.md doesn't link {missing:?}");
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
