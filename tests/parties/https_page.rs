//! The web page of a jointly founded cluster, over HTTPS.

use std::fs;

use config::Cluster;
use jiff::{SignedDuration, Timestamp};

use super::hosts::{Running, with_card};
use crate::api::browser::walk;
use crate::common::parties::Party;

#[track_caller]
fn run(party: &Party, line: &str) -> String {
    party.ok(&Vec::from_iter(line.split(' ')))
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_a_seller_and_a_buyer_open_a_pool_and_a_bill_over_https() {
    let dir = tempfile::tempdir().expect("a directory");
    let parties =
        [("coop", 1), ("factory", 2), ("grid", 3)].map(|(name, id)| with_card(dir.path(), name, id));
    for party in &parties {
        run(party, "keys genesis ../coop.card ../factory.card ../grid.card");
    }
    let _nodes = parties.each_ref().map(|party| Running::start(party, &[]));
    let [coop, _, grid] = &parties;
    run(coop, "status --wait");

    for name in ["work", "ann"] {
        let public = run(coop, &format!("keys new {name}.key"));
        fs::write(dir.path().join(format!("{name}.pub")), public).expect("written");
    }
    for admin in [coop, grid] {
        run(admin, "role grant operator --to ../work.pub --on coop/");
        run(admin, "role grant metering --to ../work.pub --on coop/");
        run(admin, "role grant reader --to ../ann.pub --on coop/ann");
    }

    let day = (Timestamp::now() - SignedDuration::from_hours(48)).strftime("%F");
    let mut values = format!("meter,start,Consumption (kWh),Feed-in (kWh)\ncoop/roof,{day}T12:00Z,0,10\n");
    for (id, buyer, percent) in [("a", "ann", 20), ("b", "ben", 30), ("c", "carl", 50)] {
        let terms = format!("--delivery shared --share {percent}% --energy 10kWh --price 20ct");
        let dates = format!("--from {day}T12:00 --until {day}T12:15");
        run(
            coop,
            &format!("ppa add {id} --seller coop/roof --buyer coop/{buyer} {terms} {dates} --key work.key"),
        );
        values += &format!("coop/{buyer},{day}T12:00Z,5,0\n");
    }
    fs::write(coop.dir.join("values.csv"), values).expect("written");
    run(coop, "import values.csv --step-minutes 15 --key work.key");
    run(
        coop,
        &format!("bill coop/ann --at {day}T12:00 --wait --key ann.key"),
    );

    let file = Cluster::read(&coop.dir.join("cluster.toml")).expect("valid");
    let url = &file.node(coop.id).expect("listed").api;
    let [seller, buyer] = ["work", "ann"].map(|name| run(coop, &format!("token --key {name}.key")));
    let folder = coop.dir.display().to_string();
    walk("browser_https.py", &[url, seller.trim(), buyer.trim(), &folder]);
    run(
        coop,
        "verify ann.proof.json ann.invoice.html --genesis data/genesis.json",
    );
}
