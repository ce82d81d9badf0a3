//! The cluster is restored from a backup, or replaced by another.

use std::fs;
use std::io::Write as _;
use std::ops::RangeInclusive;
use std::process::Stdio;

use ledger::Role;
use local_cluster::read_log;
use phrases::{Says as _, phrase};
use serde_json::json;

use super::held::run;
use super::{Forwarder, bill, command, meter, one_sided_bill, trading, work};
use crate::common::cluster::SOON;
use crate::common::parties::{Parties, Party};
use crate::common::{Output, copy, eventually};

/// Recovers the cluster from the directory `backup` of `coop`.
fn recover(parties: &mut Parties) {
    parties.all.iter_mut().for_each(Party::kill9);

    let [coop, factory, grid] = &parties.all;
    let recover = ["recover", "--from", "backup", "--yes", "--accept=lost-actions"];
    coop.ok(&recover);
    factory.ok(&[
        "recover",
        "--sign",
        "../coop/data/recovery.json",
        "--yes",
        "--accept=lost-actions",
    ]);
    coop.ok(&[&recover[..], &["--signed", "data/recovery.json"]].concat());
    for party in [factory, grid] {
        let file = "data/generation.json";
        fs::copy(coop.dir.join(file), party.dir.join(file)).expect("the generation");
        fs::remove_dir_all(party.dir.join(format!("data/node-{}/disk", party.id))).expect("the old disk");
    }

    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_running_forwarder_restores_the_bill_after_three_lost_days() {
    let (mut parties, _network) = trading(900, &["roof"]);
    let [coop, factory, grid] = &parties.all;
    let first = coop.now().get() / 900_000 - 300;
    let mut forwarder = Forwarder::spawn(grid, &(meter("coop/roof", true) + &meter("factory/roof", true)));
    let mut input = forwarder.process.0.stdin.take().expect("a pipe");
    let mut report = |numbers: RangeInclusive<u64>| {
        for n in numbers.filter(|n| !(40..45).contains(n)) {
            for (id, wh) in [("coop/roof", n * n + n), ("factory/roof", 251 * n)] {
                writeln!(
                    input,
                    "{id} {}",
                    json!({"t": (first + n) * 900, "wh": 70_000 + wh})
                )
                .expect("it reads");
            }
        }
    };
    let figures = |factory: &Party| {
        let bill = bill(factory, "factory/roof", first..first + 292);
        json!({"drawnKwh": bill["drawnKwh"], "contracts": bill["contracts"], "remarks": bill["remarks"]})
    };

    report(0..=4);
    forwarder.wait_for("booked_total", 2 * 4);
    let correction = format!("meterId=factory/roof epoch={first} label=drawn drawn=1 flow=drawn");
    work(grid, &format!("call balancing.setSettlement {correction}"));
    coop.ok(&["backup", "backup"]);
    report(5..=292);
    forwarder.wait_for("booked_total", 2 * 292);
    let without_loss = figures(factory);
    assert_eq!(without_loss["drawnKwh"], "73.042");

    recover(&mut parties);
    report(293..=293);
    eventually("the forwarder has sent totals again", SOON, || {
        read_log(&forwarder.log)
            .says(phrase!("total(s) again"))
            .then_some(())
    });
    // On a busy machine, a failed round leaves the rest to the next.
    eventually("the bill is as before", SOON, || {
        (figures(&parties.all[1]) == without_loss).then_some(())
    });
    assert!(
        forwarder
            .metric("resent_total")
            .is_some_and(|count| count <= 2 * 288)
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_resent_totals_wait_for_a_lost_role_and_a_lost_consent() {
    let (mut parties, _network) = trading(900, &["roof"]);
    let [coop, _, grid] = &parties.all;
    let recent = coop.now().get() / 900_000 - 20;
    let old = recent - 100 * 96;
    let config = ["coop/roof", "factory/roof", "new"]
        .map(|id| meter(id, true))
        .concat();
    let release = |parties: &Parties, log: &str| {
        let [coop, factory, grid] = &parties.all;
        parties.grant(&grid.key("work.key"), Role::Metering, "new");
        let digest = &log.split_once("gridseal approve ").expect(log).1[..64];
        for party in [coop, factory] {
            work(party, &format!("approve {digest}"));
        }

        let Output { code, stderr, .. } = run(grid, &config, &[]);
        assert_eq!(code, 0, "{stderr}");
        stderr
    };

    coop.ok(&["backup", "backup"]);
    let readings = [
        ("coop/roof", old, 1_000),
        ("coop/roof", old + 3, 1_600),
        ("factory/roof", recent, 50),
        ("factory/roof", recent + 1, 80),
        ("new", recent, 10),
        ("new", recent + 1, 15),
    ];
    release(&parties, &run(grid, &config, &readings).stderr);

    recover(&mut parties);
    let [coop, _, grid] = &parties.all;
    let Output { code, stderr, .. } = run(grid, &config, &[]);
    assert_eq!(code, 1, "{stderr}");
    let since = jiff::Timestamp::from_second((old * 900).cast_signed()).expect("a time");
    for part in [
        phrase!("sent 1 total(s) again, of those kept from {since} on", since),
        phrase!("3 total(s) of coop/roof wait"),
        phrase!("1 total(s) of new wait"),
    ] {
        assert!(stderr.says(part), "{part} in {stderr}");
    }

    let log = release(&parties, &stderr);
    assert!(log.says(phrase!("sent 4 total(s) again")), "{log}");
    assert_eq!(
        one_sided_bill(coop, "coop/roof", old..old + 3)["fedInKwh"],
        "0.600"
    );
}

#[test]
fn a_folder_that_moves_to_another_cluster_warns_and_delivers_only_new_totals() {
    let (trial, _network) = trading(900, &[]);
    let config = meter("coop/roof", true);
    let first = trial.all[0].now().get() / 900_000 - 20;
    let readings = [("coop/roof", first, 1_000), ("coop/roof", first + 1, 1_250)];
    assert_eq!(run(&trial.all[2], &config, &readings).code, 0);

    let (production, _network) = trading(900, &[]);
    let [coop, _, grid] = &production.all;
    copy(
        &trial.all[2].dir.join("forward-data"),
        &grid.dir.join("forward-data"),
    );
    let Output { code, stderr, .. } = run(grid, &config, &[("coop/roof", first + 2, 1_290)]);
    assert!(code == 0 && stderr.says(phrase!("another cluster")), "{stderr}");
    assert_eq!(
        one_sided_bill(coop, "coop/roof", first..first + 2)["fedInKwh"],
        "0.040"
    );
}

#[test]
fn a_run_with_nothing_to_deliver_succeeds_during_an_outage() {
    let (mut parties, _network) = trading(900, &[]);
    let config = meter("coop/roof", true);
    let first = parties.all[0].now().get() / 900_000 - 20;
    let readings = [("coop/roof", first, 1_000), ("coop/roof", first + 1, 1_250)];
    assert_eq!(run(&parties.all[2], &config, &readings).code, 0);

    parties.all.iter_mut().for_each(Party::kill9);
    let output = command(&parties.all[2], &config)
        .args(["--timeout", "1"])
        .stdin(Stdio::null())
        .output()
        .expect("it runs");
    let log = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && log.says(phrase!("only a later run")),
        "{log}"
    );
}
