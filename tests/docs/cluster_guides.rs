//! The guides to founding, changing and recovering a cluster.

#[cfg(target_os = "linux")]
use super::hosts;
use super::page::Page;
use super::shell::Shell;
use crate::common::Plan;

const LABORATORY: &str = "docs/guides/laboratory.md";

/// The part of `docs/guides/hosts.md` that follows the founding.
#[cfg(target_os = "linux")]
const CUSTOMERS: &str = "## Customers";

/// The part of `docs/guides/backup.md` that follows the drill on one machine.
#[cfg(target_os = "linux")]
const LOST_HOSTS: &str = "## Recover a jointly founded cluster";

/// The part of `docs/guides/backup.md` that follows the drill on three hosts.
#[cfg(target_os = "linux")]
pub(super) const LOST_SERVER: &str = "## Recover homes that have lost their server";

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's GNU tools")]
fn three_parties_get_from_nothing_to_a_verified_bill() {
    // Only its free ports and its folder are used.
    Shell::new(&Plan::nodes(3).prepare()).run_drill(&Page::read("docs/guides/parties.md"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_market_trades_on_while_a_node_joins_and_a_follower_is_cut_off() {
    Shell::new(&Plan::nodes(5).prepare()).run_drill(&Page::read(LABORATORY));
}

#[test]
fn the_laboratory_needs_no_raw_calls_and_no_other_programs() {
    let page = Page::read(LABORATORY);
    let examples = page.blocks().into_iter().filter(|block| block.language == "sh");
    let script = String::from_iter(examples.map(|block| block.body));

    let words = Vec::from_iter(script.split(|c: char| !c.is_alphanumeric()));
    assert!(words.contains(&"gridseal"), "{script}");
    for word in ["call", "curl", "json", "sleep", "date", "kill", "pkill", "rm"] {
        assert!(!words.contains(&word), "{LABORATORY} uses `{word}`");
    }

    // A request in JSON would need quotes.
    assert!(!script.contains(['"', '\'']), "{script}");
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long: run by `.ci/run`"]
fn gate_hosts_found_join_replace_and_renew_and_then_verify_a_bill() {
    let (founding, customers) = Page::read("docs/guides/hosts.md").split_at(CUSTOMERS);
    let (joining, renewing) = Page::read("docs/guides/nodes.md").split_at("### Renew a card");
    let pages = founding
        .followed_by(&joining)
        .followed_by(&customers)
        .followed_by(&renewing);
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
#[cfg(target_os = "linux")]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_drill_of_backup_and_recovery_runs() {
    let (drill, _) = Page::read("docs/guides/backup.md").split_at(LOST_HOSTS);
    Shell::new(&Plan::nodes(3).prepare()).run_drill(&drill);
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long: run by `.ci/run`"]
fn gate_two_lost_hosts_are_restored_and_an_earlier_bill_verifies() {
    let (founding, _) = Page::read("docs/guides/hosts.md").split_at(CUSTOMERS);
    let (_, trade) = Page::read("docs/guides/parties.md").split_at("## 2. Grant roles");
    let (_, recoveries) = Page::read("docs/guides/backup.md").split_at(LOST_HOSTS);
    let (drill, _) = recoveries.split_at(LOST_SERVER);

    let guides = hosts::on_one_machine(&founding.followed_by(&drill));
    let (mut before, mut after) = guides.split_at("```sh drill\non coop; gridseal backup");
    before.text += "```sh drill\ncd $top\n```\n";
    // The new hosts don't have the key that the trade has made the default.
    after.text.insert_str(0, "```sh drill\nunset GRIDSEAL_KEY\n```\n");
    after.text += "```text\n…\nsun …sold …3.500 …1.400000\n…\n```\n";
    Shell::new(&Plan::nodes(1).prepare()).run_drill(&before.followed_by(&trade).followed_by(&after));
}
