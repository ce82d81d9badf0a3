//! A site is cut off, and its forwarder and broker are killed.

use std::ops::Range;

use phrases::{Says as _, phrase};
use serde_json::json;

use super::broker::Broker;
use super::{Forwarder, bill, command, has_estimates, meter, one_sided_bill, trading};
use crate::common::cluster::SOON;
use crate::common::eventually;
use crate::common::parties::Party;

const UNREACHABLE: &str = "waiting_values{reason=\"unreachable\"}";

/// Waits until the ledger has this much energy of a meter.
#[track_caller]
fn wait_for_sum(grid: &Party, meter: &str, epochs: Range<u64>, expected: i64) {
    let key = grid.key("work.key");
    let drawn = |epoch| {
        let journal = grid
            .read(
                &key,
                "balancing.journal",
                &json!({"assetId": meter, "epoch": epoch}),
            )
            .body;
        let rows = journal["statements"].as_array()?.iter();
        rows.map(|row| Some(row["energy"].as_i64()? * if row["to"] == meter { 1 } else { -1 }))
            .sum::<Option<i64>>()
    };
    eventually(&format!("{meter} has {expected} Wh"), SOON, || {
        epochs
            .clone()
            .map(drawn)
            .sum::<Option<i64>>()
            .filter(|sum| *sum == expected)
    });
}

/// The pair `calm` has the same readings as `cut`, and an undisturbed forwarder.
#[test]
#[ignore = "needs Mosquitto: run by `.ci/run`"]
fn external_bills_after_an_outage_equal_those_of_an_undisturbed_site() {
    let ((mut parties, network), mut broker) = (trading(900, &["calm", "cut"]), Broker::start());
    let first = parties.all[0].now().get() / 900_000 - 30;
    let site = broker.table() + &meter("coop/cut", true);
    let others = ["coop/calm", "factory/calm", "factory/cut"].map(|id| meter(id, true));
    let calm = Forwarder::start(&parties.all[1], &(broker.table() + &others.concat()));
    // There are two readings in an epoch. The roof's power rises, and overtakes the plant's.
    let publish = |broker: &Broker, numbers: Range<u64>| {
        for (n, name) in numbers.flat_map(|n| [(n, "calm"), (n, "cut")]) {
            for (party, wh) in [("coop", 10 * n * n), ("factory", 150 * n)] {
                broker.publish(
                    &format!("{party}/{name}"),
                    &json!({"t": first * 900 + n * 450, "wh": 70_000 + wh}).to_string(),
                    0,
                );
            }
        }
    };
    let forwarder = Forwarder::start(&parties.all[0], &site);
    publish(&broker, 0..3);
    forwarder.wait_for("booked_total", 1);
    let second = command(&parties.all[0], &site).output().expect("it runs");
    assert!(
        second.status.code() == Some(2)
            && String::from_utf8_lossy(&second.stderr).says(phrase!("another forwarder")),
        "{second:?}"
    );

    network.cut_off_coop();
    publish(&broker, 3..8);
    forwarder.wait_for("readings_total", 8);
    // Readings are counted before they are saved, and with QoS 0 none is sent again. Those of waiting totals
    // are on disk.
    forwarder.wait_for(UNREACHABLE, 2);
    drop(forwarder);
    publish(&broker, 8..13);
    let forwarder = Forwarder::start(&parties.all[0], &site);
    publish(&broker, 13..17);
    forwarder.wait_for(UNREACHABLE, 7);
    network.proxy.heal();
    parties.all[0].wait_ready();

    let [coop, factory, grid] = &parties.all;
    for (meter, sum) in [
        ("coop/cut", -2_560),
        ("coop/calm", -2_560),
        ("factory/cut", 2_400),
        ("factory/calm", 2_400),
    ] {
        wait_for_sum(grid, meter, first..first + 8, sum);
    }
    for (party, prefix) in [(coop, "coop"), (factory, "factory")] {
        let [calm, cut] = ["calm", "cut"].map(|name| {
            let mut bill = bill(party, &format!("{prefix}/{name}"), first..first + 8);
            assert!(
                bill["contracts"][0]["energyKwh"] == "1.840" && !has_estimates(&bill),
                "{bill}"
            );
            (bill["reference"], bill["asOfBlock"]) = Default::default();
            bill.to_string().replace(name, "")
        });
        assert_eq!(cut, calm);
    }

    // The broker saves its queue when it stops. When it is killed, it loses the messages since then.
    drop((forwarder, calm));
    publish(&broker, 17..19);
    broker.stop();
    broker.restart();
    publish(&broker, 19..22);
    broker.restart();
    publish(&broker, 22..25);
    let _forwarder = Forwarder::start(coop, &site);
    wait_for_sum(grid, "coop/cut", first..first + 12, -5_760);
    for (epochs, kwh, is_estimate) in [
        (8..9, "0.680", false),
        (9..11, "1.600", true),
        (11..12, "0.920", false),
    ] {
        let bill = one_sided_bill(coop, "coop/cut", first + epochs.start..first + epochs.end);
        assert!(
            bill["fedInKwh"] == kwh && has_estimates(&bill) == is_estimate,
            "{bill}"
        );
    }
}

#[test]
#[ignore = "needs Mosquitto: run by `.ci/run`"]
fn external_queued_readings_without_a_time_keep_their_sum_as_estimates() {
    let (mut parties, network) = trading(1, &["roof"]);
    let mut broker = Broker::saving_every_message();
    for party in &parties.all[..2] {
        party.ok(&[
            "call",
            "access.setSealPolicy",
            "auto:=true",
            "grace_epochs=0",
            "correction_epochs=9000",
            "--key",
            "data/admin.key",
        ]);
    }
    let epoch = || jiff::Timestamp::now().as_second().unsigned_abs();
    let site = format!(
        "epoch_seconds = 1\n{}{}",
        broker.table(),
        meter("coop/roof", false)
    );
    let (forwarder, first) = (Forwarder::start(&parties.all[0], &site), epoch());

    network.cut_off_coop();
    broker.publish("coop/roof", "5000", 1);
    broker.publish("coop/roof", "5010", 1);
    forwarder.wait_for(UNREACHABLE, 1);
    drop(forwarder);
    // These are more than the broker sends at once.
    for wh in 5_011..5_060 {
        broker.publish("coop/roof", &wh.to_string(), 1);
    }
    // Mosquitto acknowledges a message before it saves it, so this may lose the last one.
    broker.restart();
    broker.publish("coop/roof", "5060", 1);
    // A bill covers whole epochs, so the outage must include some.
    let published = epoch();
    let restarted = eventually("two epochs have begun", SOON, || {
        Some(epoch()).filter(|now| *now >= published + 2)
    });
    let forwarder = Forwarder::start(&parties.all[0], &site);
    forwarder.wait_for("readings_total", 50);
    let end = epoch() + 5;
    network.proxy.heal();
    parties.all.iter_mut().for_each(Party::wait_ready);

    let [coop, _, grid] = &parties.all;
    wait_for_sum(grid, "coop/roof", first..end, -60);
    eventually("the period has ended", SOON, || {
        (coop.now().get() / 1000 > end).then_some(())
    });
    assert_eq!(one_sided_bill(coop, "coop/roof", first..end)["fedInKwh"], "0.060");
    // The queue's energy is spread over the outage, and not booked at its arrival.
    let outage = one_sided_bill(coop, "coop/roof", first..restarted);
    assert!(
        has_estimates(&outage) && outage["fedInKwh"].as_str() > Some("0.011"),
        "{outage}"
    );
}
