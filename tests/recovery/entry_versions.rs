//! A recovered cluster remembers which entry versions its members read, so a node that is still down holds no
//! request back.

use ledger::log::entry::NEWEST;
use phrases::phrase;

use super::*;
use crate::common::Plan;

fn await_record(cluster: &Cluster, node: u64) {
    let record = cluster.path(&format!("data/node-{node}/disk/upgraded/entries-{NEWEST}"));
    eventually("the node knows what all members read", SOON, || {
        record.exists().then_some(())
    });
}

#[test]
fn the_first_price_change_after_recoveries_waits_for_no_dead_node() {
    let mut cluster = Plan::nodes(3).start();
    let ppa = "ppa add sun --seller roof --buyer shop --energy 2kWh --price 20ct --from 2020-01-01";
    assert_says(cli(&cluster, ppa), 0, &[]);
    await_record(&cluster, 1);
    let backup = cluster.path("backup").display().to_string();
    assert_says(run(&cluster, &["backup", &backup, "--id", "1"]), 0, &[]);

    kill_all(&mut cluster);
    for node in cluster.ids() {
        remove(&cluster, &format!("data/node-{node}/disk"));
    }
    assert_says(
        run(&cluster, &["recover", "--from", &backup, "--yes"]),
        0,
        &[phrase!("Generation 1")],
    );
    start(&mut cluster, &[1, 2]);

    // Node 2 has an empty disk and never meets node 3, so it can learn this only from node 1. It is the next
    // recovery's source.
    await_record(&cluster, 2);
    cluster.kill9(1);
    cluster.kill9(2);
    remove(&cluster, "data/node-1/disk");
    assert_says(
        run(&cluster, &["recover", "--yes"]),
        0,
        &[phrase!("Generation 2")],
    );
    start(&mut cluster, &[1, 2]);

    assert_says(
        cli(&cluster, "ppa change sun --price 18ct --from 2031-06-01"),
        0,
        &[],
    );
    assert_says(cli(&cluster, "ppa list"), 0, &["18 ct"]);
}

fn cli(cluster: &Cluster, command: &str) -> Output {
    cluster.cli(&Vec::from_iter(command.split(' ')))
}

#[test]
fn a_founder_that_has_never_run_holds_no_price_change_back() {
    let mut cluster = Plan::nodes(3).prepare();
    start(&mut cluster, &[1, 2]);

    let ppa = "ppa add sun --seller roof --buyer shop --energy 2kWh --price 20ct --from 2020-01-01";
    assert_says(cli(&cluster, ppa), 0, &[]);
    assert_says(
        cli(&cluster, "ppa change sun --price 18ct --from 2031-06-01"),
        0,
        &[],
    );
    assert!(
        !cluster
            .path(&format!("data/node-1/disk/upgraded/entries-{NEWEST}"))
            .exists()
    );
}
