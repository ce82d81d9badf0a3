//! The amounts booked between two meter readings add up to their difference, even across archived epochs.

use crate::common::{Cluster, attestation, node_key, script};
use ledger::model::reading::Reading;
use ledger::{Body, Entry, Ledger, Outcome, Statement};
use loggen::Archiving;

const QUARTER: u64 = 900_000;
const DAY: u64 = 96 * QUARTER;

/// A cluster at the end of January 1970.
fn cluster() -> Cluster {
    let mut cluster = Cluster::newest();
    cluster.now = 31 * DAY;
    cluster
}

fn act(cluster: &mut Cluster, line: &str) -> Outcome {
    cluster.act(script::parse(line).expect("an action"))
}

fn read(cluster: &mut Cluster, line: &str) -> (Reading, bool) {
    match act(cluster, line) {
        Outcome::Reading {
            reading, processed, ..
        } => (reading, processed),
        other => panic!("{line}: {other:?}"),
    }
}

fn sum(statements: &[Statement]) -> i128 {
    statements.iter().map(|statement| statement.energy.wide()).sum()
}

#[test]
fn two_readings_a_month_apart_book_their_difference() {
    let mut cluster = cluster();
    act(&mut cluster, "rule flat from=house");
    let (first, processed) = read(&mut cluster, "read flat 1000000 at=450000");
    assert!(processed && first.consumption.get() == 0);
    assert_eq!(cluster.booked, []);

    let (second, processed) = read(&mut cluster, &format!("read flat 1250001 at={}", 30 * DAY));
    assert!(processed);
    assert_eq!(second.consumption.get(), 250_001);
    assert_eq!(second.by_day.get() + second.by_night.get(), 250_001);
    assert_eq!(second.co2eq.get(), 95_000);
    assert_eq!(sum(&cluster.booked), 250_001);
    // After such a gap, each epoch's part is followed by the mark of an estimate.
    assert_eq!(cluster.booked.len(), 2 * 30 * 96);
    let co2: i128 = cluster
        .booked
        .iter()
        .map(|statement| statement.co2eq.wide())
        .sum();
    assert_eq!(co2, 95_000);
    assert!(
        cluster
            .booked
            .iter()
            .all(|statement| statement.from.as_str() == "house")
    );
    let by_day = cluster
        .booked
        .iter()
        .filter(|statement| statement.label() == "virtual_1");
    assert_eq!(
        by_day.map(|statement| statement.energy.wide()).sum::<i128>(),
        second.by_day.wide()
    );
    // Spread evenly: half a quarter-hour, then whole ones.
    let energies: Vec<i64> = cluster
        .booked
        .iter()
        .step_by(2)
        .map(|statement| statement.energy.get())
        .collect();
    assert!(energies[0] < 50 && energies[1..].iter().all(|energy| (86..=88).contains(energy)));
}

#[test]
fn a_stale_or_lower_reading_changes_nothing() {
    let mut cluster = cluster();
    read(&mut cluster, &format!("read m 500 at={DAY}"));
    read(&mut cluster, &format!("read m 700 at={}", 2 * DAY));
    let booked = cluster.booked.len();
    for line in [
        format!("read m 700 at={}", 2 * DAY),
        format!("read m 900 at={}", 2 * DAY - 1),
        format!("read m 699 at={}", 3 * DAY),
    ] {
        let (last, processed) = read(&mut cluster, &line);
        assert_eq!(
            (last.reading.get(), last.consumption.get(), processed),
            (700, 0, false),
            "{line}"
        );
    }
    for (line, code) in [
        (format!("read m 900 at={}", 32 * DAY + 1), "out_of_range"),
        ("read m -1".to_owned(), "out_of_range"),
        ("read eaf_generic_balancegroup 5".to_owned(), "root_is_no_meter"),
    ] {
        assert_eq!(
            act(&mut cluster, &line).refusal().map(ledger::Refusal::code),
            Some(code),
            "{line}"
        );
    }
    assert_eq!(cluster.booked.len(), booked);
    // A reading without a time gets the ledger's time.
    let (last, processed) = read(&mut cluster, "read m 700");
    assert_eq!((last.time.get(), processed), (31 * DAY, true));
}

#[test]
fn the_register_of_a_pure_producer_is_booked_as_feed_in() {
    let mut cluster = cluster();
    act(&mut cluster, "rule pv to=house");
    read(&mut cluster, "read pv 0 at=0");
    let (last, _) = read(&mut cluster, "read pv 10 at=900000");
    assert_eq!(last.co2eq.get(), 0);
    assert_eq!(script::show_statement(&cluster.booked[0]), "pv → house 10");
}

#[test]
fn a_snapshot_of_rules_2_stores_the_last_reading_only_once_there_is_one() {
    let mut cluster = Cluster::with_rules(2);
    act(&mut cluster, "settle m 1 5");
    assert_eq!(cluster.ledger.snapshot()[0], 4);
    read(&mut cluster, "read m 500 at=0");
    assert_eq!(cluster.ledger.snapshot()[0], 5);
    assert_last_reading_is_restored(&cluster);
}

#[test]
fn the_last_reading_survives_a_snapshot() {
    let mut cluster = cluster();
    read(&mut cluster, "read m 500 at=0");
    assert_last_reading_is_restored(&cluster);
}

fn assert_last_reading_is_restored(cluster: &Cluster) {
    let snapshot = cluster.ledger.snapshot();
    let restored = Ledger::restore(&snapshot).expect("our own");
    let meter = "m".parse().expect("an id");
    assert!(restored.last_reading(&meter).is_some());
    assert_eq!(restored.last_reading(&meter), cluster.ledger.last_reading(&meter));
    assert_eq!(restored.snapshot(), snapshot);
}

/// Another meter's epochs are sealed and archived.
#[test]
fn a_reading_loads_the_archived_epochs_that_it_spans() {
    let mut cluster = cluster();
    for epoch in 0..9 {
        act(&mut cluster, &format!("settle other {epoch} 5"));
        act(&mut cluster, &format!("epoch {epoch}"));
        let header = cluster.ledger.head().expect("a block").header.clone();
        let attestations = (1..=3).map(|node| attestation(node, &node_key(node), &header));
        let attestations = attestations.collect();
        cluster.apply(Body::Attestations { attestations });
    }
    let before = cluster.log.len();
    read(&mut cluster, "read m 100 at=900000");
    read(&mut cluster, &format!("read m 160 at={}", 7 * QUARTER));
    let mut archiving = Archiving::default();
    for (index, bytes) in &cluster.log[..before] {
        archiving.apply(*index, bytes);
    }
    while archiving.evict() {}
    assert_eq!(archiving.ledger.archived_epochs().count(), 9);
    // A node applies several entries at once, and the epochs that the second reading needs depend on the
    // first.
    let entries: Vec<Entry> = cluster.log[before..]
        .iter()
        .map(|(_, bytes)| Entry::decode(bytes).expect("an entry"))
        .collect();
    let needed: Vec<u64> = archiving
        .ledger
        .needs_of_all(&entries)
        .into_iter()
        .map(|epoch| epoch.get())
        .collect();
    assert_eq!(needed, (1..7).collect::<Vec<_>>());
    for (index, bytes) in &cluster.log[before..] {
        archiving.apply(*index, bytes);
    }
    assert_eq!(archiving.ledger.state(), cluster.ledger.state());
    // Six parts, each with the mark of an estimate.
    assert_eq!(sum(&cluster.booked[cluster.booked.len() - 12..]), 60);
}
