//! Rules 4: what one key can make the nodes hold is bounded, and sealing frees it.

use ledger::{Limit, Timestamp};

use super::*;

/// One value with the label `m` in a new epoch.
const FIRST_VALUE: u64 = 2560 + 128 + 257;

fn values(meter: &str, epochs: impl IntoIterator<Item = u64>) -> Action {
    let value = |number| Settlement {
        meter: id(meter),
        epoch: epoch(number),
        consumption: Wh::new(1).expect("small"),
        label: "m".parse().expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    };
    Action::Settle {
        settlements: epochs.into_iter().map(value).collect(),
    }
}

fn seal(number: u64) -> Action {
    Action::SealEpoch {
        epoch: epoch(number),
        under: None,
    }
}

fn by_admins(cluster: &mut Cluster, action: &Action) -> String {
    act(cluster, ADMINS[0], action);
    act(cluster, ADMINS[1], action)
}

fn set(cluster: &mut Cluster, holder: Option<u8>, limit: Limit, value: u64) -> String {
    let (key, limits) = (holder.map(|seed| public(&key(seed))), [(limit, value)].into());
    by_admins(
        cluster,
        &Action::SetLimits {
            key,
            reset: false,
            limits,
        },
    )
}

fn held(cluster: &Cluster, holder: u8) -> (u64, u64) {
    let usage = cluster.ledger.usage(&public(&key(holder)));
    (usage.stored, usage.unsealed)
}

#[test]
fn the_horizon_begins_when_rules_3_are_left_and_the_admins_move_it() {
    let (cluster, last) = (&mut parties(3), NOW + 31 * 96);
    let far = values("b/flat", [NOW, last + 1]);
    assert_eq!(act(cluster, METERING, &far), "done");
    assert_eq!(set(cluster, None, Limit::HorizonEpochs, 0), "rules_too_old");
    cluster.adopt(NEWEST);
    assert_eq!(by_admins(cluster, &Action::AdoptRules { rules: NEWEST }), "done");
    assert_eq!(act(cluster, METERING, &far), "beyond_horizon");
    assert_eq!(held(cluster, METERING), (0, 0));
    assert_eq!(act(cluster, METERING, &values("b/flat", [last])), "done");
    assert_eq!(set(cluster, None, Limit::HorizonEpochs, 0), "done");
    assert_eq!(
        act(cluster, METERING, &values("b/flat", [NOW + 1])),
        "beyond_horizon"
    );
    assert_eq!(set(cluster, Some(METERING), Limit::HorizonEpochs, 9999), "done");
    assert_eq!(act(cluster, METERING, &far), "done");
    assert_eq!(set(cluster, Some(77), Limit::HorizonEpochs, 1), "unknown_key");
    assert_eq!(set(cluster, None, Limit::RequestsPerSecond, 0), "out_of_range");
}

#[test]
fn a_refused_envelope_succeeds_once_its_keys_epochs_are_sealed() {
    let cluster = &mut parties(NEWEST);
    set(cluster, Some(METERING), Limit::MemoryBytes, 2 * FIRST_VALUE);
    assert_eq!(act(cluster, METERING, &values("b/flat", [NOW - 9, NOW])), "done");
    assert_eq!(held(cluster, METERING), (0, 2 * FIRST_VALUE));
    // Only the older epoch is due.
    assert_eq!(
        act(cluster, METERING, &values("b/flat", [NOW - 8, NOW - 7])),
        "over_budget"
    );
    let envelope = cluster.signed(&key(METERING), values("b/flat", [NOW - 8]));
    let foreseen = cluster
        .ledger
        .check_budget(&envelope.signer, &envelope.action)
        .unwrap_err();
    assert_eq!(foreseen.code(), "budget_busy");
    assert_eq!(cluster.submit(envelope.clone()).refusal(), Some(&foreseen));
    assert_eq!(act(cluster, BUYER, &rule("b/other", None, None)), "from 0");
    act(cluster, NODE, &seal(NOW - 9));
    assert_eq!(cluster.submit(envelope).refusal(), None);
}

#[test]
fn corrections_cannot_grow_an_epoch_for_ever() {
    let cluster = &mut parties(NEWEST);
    set(cluster, None, Limit::MemoryBytes, 10_000);
    let rounds = (0..20).take_while(|_| {
        act(cluster, NODE, &seal(NOW - 9));
        act(cluster, METERING, &values("b/flat", [NOW - 9])) == "done"
    });
    assert_eq!(rounds.count() as u64, 1 + (10_000 - FIRST_VALUE) / (128 + 512));
}

#[test]
fn a_reading_is_charged_for_each_epoch_and_old_epochs_keep_a_fixed_charge() {
    let cluster = &mut parties(NEWEST);
    set(cluster, None, Limit::MemoryBytes, 100_000);
    for (number, expected) in [(0, "done"), (NOW, "over_budget"), (1, "done")] {
        let reading = Action::UpdateReading {
            meter: id("b/flat"),
            time: Some(Timestamp::ZERO.plus(number * 900_000)),
            reading: Wh::new(number.cast_signed()).expect("small"),
            stage: false,
        };
        assert_eq!(act(cluster, METERING, &reading), expected);
    }
    act(cluster, NODE, &seal(0));
    assert_eq!(held(cluster, METERING), (512, 0));
}

#[test]
fn fresh_keys_bring_no_fresh_budget() {
    let cluster = &mut parties(NEWEST);
    let budget = held(cluster, BUYER).0 + 4096;
    set(cluster, Some(BUYER), Limit::MemoryBytes, budget);
    let reader = |seed| grant(seed, Role::Reader, "b/");
    assert_eq!(act(cluster, BUYER, &Action::Grant { grant: reader(50) }), "done");
    let envelope = cluster.signed(&key(50), rule("b/more", None, None));
    assert!(cluster.submit(envelope.clone()).refusal().is_some());
    assert_eq!(cluster.ledger.remembered(&envelope.id()), None);
    let (old, new) = (public(&key(BUYER)), Some(public(&key(60))));
    by_admins(cluster, &Action::ReplaceKey { old, new });
    assert_eq!(
        act(cluster, 60, &Action::Grant { grant: reader(51) }),
        "over_budget"
    );
    assert_eq!(act(cluster, 60, &Action::Revoke { grant: reader(50) }), "done");
    assert_eq!(act(cluster, 60, &Action::Grant { grant: reader(51) }), "done");
}

#[test]
fn the_outcome_budget_recovers_by_the_retry_time_in_the_refusal() {
    let cluster = &mut parties(NEWEST);
    set(cluster, Some(METERING), Limit::OutcomeBytes, 900);
    let value = values("b/flat", [NOW]);
    assert_eq!(
        [(); 3].map(|()| act(cluster, METERING, &value)),
        ["done", "done", "budget_busy"]
    );
    let refusal = cluster
        .ledger
        .check_budget(&public(&key(METERING)), &value)
        .unwrap_err();
    assert_eq!(refusal.retry_after_seconds(), Some(2 * 512 - 900 + 1));
    cluster.now += 125_000;
    assert_eq!(act(cluster, METERING, &value), "done");
}
