//! Rules 3: what only the metering party decides, and consent to its old values.

use ledger::Timestamp;
use ledger::model::allowance::Allowance;

use super::*;

fn register(at: u64, reading: i64) -> (AssetId, Option<Timestamp>, Wh) {
    (
        id("b/flat"),
        Timestamp::new(at * 900_000).ok(),
        Wh::new(reading).expect("small"),
    )
}

fn read(cluster: &mut Cluster, at: u64, reading: i64) {
    let (meter, time, reading) = register(at, reading);
    assert_eq!(
        act(
            cluster,
            METERING,
            &Action::UpdateReading {
                meter,
                time,
                reading,
                stage: false
            }
        ),
        "done"
    );
}

fn drawn(cluster: &Cluster, at: u64) -> i64 {
    let statements = cluster
        .booked
        .iter()
        .filter(|statement| statement.epoch == epoch(at));
    statements
        .map(|statement| statement.energy.get() * if statement.to == id("b/flat") { 1 } else { -1 })
        .sum()
}

#[test]
fn only_the_metering_party_changes_the_direction_of_a_meter() {
    let cluster = &mut parties(NEWEST);
    read(cluster, NOW, 0);
    assert_eq!(
        act(cluster, BUYER, &rule("b/flat", Some("b/group"), None)),
        "from 0"
    );
    read(cluster, NOW + 1, 4000);
    act(
        cluster,
        METERING,
        &Action::Settle {
            settlements: values(NOW, &[("b/flat", 5)]),
        },
    );
    let turn = Action::SetMeterDirection {
        meter: id("b/flat"),
        fed_in: true,
    };
    assert_eq!(
        [BUYER, METERING].map(|signer| act(cluster, signer, &turn)),
        ["missing_role", "done"]
    );
    read(cluster, NOW + 2, 4700);
    assert_eq!([drawn(cluster, NOW), drawn(cluster, NOW + 1)], [4005, -700]);
    assert_eq!(act(&mut parties(2), METERING, &turn), "rules_too_old");
}

#[test]
fn readings_continue_after_an_exchange() {
    let cluster = &mut parties(NEWEST);
    let exchange = |at| {
        let (meter, time, reading) = register(at, 0);
        Action::ExchangeMeter { meter, time, reading }
    };
    assert_eq!(act(cluster, METERING, &exchange(NOW)), "no_reading");
    read(cluster, NOW, 8_000_000);
    read(cluster, NOW + 1, 8_001_000);
    assert_eq!(
        [NOW, NOW + 1].map(|at| act(cluster, METERING, &exchange(at))),
        ["out_of_range", "done"]
    );
    read(cluster, NOW + 2, 2000);
    assert_eq!([drawn(cluster, NOW), drawn(cluster, NOW + 1)], [1000, 2000]);
    let last = cluster.ledger.last_reading(&id("b/flat")).expect("a reading");
    assert_eq!(last.by_day.get() + last.by_night.get(), 3000);
}

#[test]
fn an_allowance_covers_its_epochs_and_sums_once_and_for_thirty_days() {
    let (cluster, mut allowance) = (&mut protected(), Allowance::empty(id("b/flat"), epoch(5)));
    (5..8).for_each(|at| allowance.include(epoch(at), 0, 100));
    let request = Action::AllowValues {
        allowances: vec![allowance],
    };
    let envelope = cluster.signed(&key(METERING), request);
    let Outcome::Pending { action: alias, .. } = cluster.submit(envelope) else {
        panic!("an allowance needs consent");
    };
    let cosign = Action::Cosign { action: alias };
    assert_eq!(
        [THIRD, SELLER, BUYER].map(|signer| act(cluster, signer, &cosign)),
        ["missing_role", r#"waits for ["b/flat"] or 2 admins"#, "done"]
    );
    let books = |cluster: &mut Cluster, at, value| {
        act(
            cluster,
            METERING,
            &Action::SetTotals {
                totals: values(at, &[value]),
            },
        ) == "done"
    };
    for (at, value, expected) in [
        (4, ("b/flat", 100), false),
        (8, ("b/flat", 100), false),
        (5, ("a/roof", 100), false),
        (5, ("b/flat", -1), false),
        (5, ("b/flat", 100), true),
        (6, ("b/flat", 201), false),
        (6, ("b/flat", 100), true),
    ] {
        assert_eq!(books(cluster, at, value), expected, "{at} {value:?}");
    }
    cluster.now += 30 * 86_400_000 + 1;
    assert!(!books(cluster, 7, ("b/flat", 100)));
}
