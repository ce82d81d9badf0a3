//! From rules 5 on, readings and marked totals never book the same energy, and readings after a long gap are
//! estimates.

use crate::common::{Cluster, script};
use ledger::model::estimate::Estimates;
use ledger::model::flow::Flow;
use ledger::state::rules_version::NEWEST;
use ledger::{Action, AssetId, Epoch, GramsCo2, Ledger, Refusal, Settlement, Timestamp, Wh};
use proptest::prelude::*;

const QUARTER: u64 = 900_000;

fn meter() -> AssetId {
    "m".parse().expect("an id")
}

fn cluster(rules: u32) -> Cluster {
    let mut cluster = Cluster::with_rules(rules);
    cluster.now = 96 * QUARTER;
    cluster
}

fn code(cluster: &mut Cluster, action: Action) -> &'static str {
    cluster.act(action).refusal().map_or("done", Refusal::code)
}

fn reading(time: u64, value: i64, stage: bool) -> Action {
    Action::UpdateReading {
        meter: meter(),
        time: Some(Timestamp::ZERO.plus(time)),
        reading: Wh::new(value).expect("small"),
        stage,
    }
}

/// Sends a reading. If totals cover it, continues as the refusal says.
fn read(cluster: &mut Cluster, time: u64, value: i64) -> &'static str {
    let outcome = cluster.act(reading(time, value, false));
    if let Some(&Refusal::CoveredByTotals { time, reading, .. }) = outcome.refusal() {
        let (meter, time) = (meter(), Some(time));
        assert_eq!(
            code(cluster, Action::ExchangeMeter { meter, time, reading }),
            "done"
        );
    }
    outcome.refusal().map_or("done", Refusal::code)
}

fn set(cluster: &mut Cluster, epoch: u64, values: &[(&str, i64, Option<Flow>)]) -> &'static str {
    let rows = values.iter().map(|&(label, drawn, flow)| {
        let total = Settlement {
            meter: meter(),
            epoch: Epoch::new(epoch).expect("small"),
            consumption: Wh::new(drawn).expect("small"),
            label: label.parse().expect("a label"),
            co2eq: GramsCo2::ZERO,
            autoseal: None,
        };
        (total, flow)
    });
    let (totals, flows) = rows.unzip();
    code(cluster, Action::SetMarkedTotals { totals, flows })
}

/// The energy that the meter drew, less what it fed in.
fn drawn(cluster: &Cluster) -> i64 {
    let signed = cluster
        .booked
        .iter()
        .map(|s| s.energy.get() * if s.to == meter() { 1 } else { -1 });
    signed.sum()
}

fn estimated(cluster: &Cluster) -> Vec<u64> {
    let journal = |epoch: u64| cluster.booked.iter().filter(move |s| s.epoch.get() == epoch);
    (0..96)
        .filter(|epoch| Estimates::of(&meter(), journal(*epoch)).any())
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    /// The meter measures `slots`, two in each epoch, around the change of tariff at epoch 24. Every source
    /// tells the truth.
    #[test]
    fn no_watt_hour_is_booked_twice_in_any_order(
        slots in prop::collection::vec(prop_oneof![Just(0i64), 0..3i64, 0..900i64], 20),
        steps in prop::collection::vec((any::<bool>(), 0..20usize), 1..16),
        rule in prop::sample::select(vec!["from=a", "to=b", "from=a to=b"]),
    ) {
        let mut cluster = cluster(NEWEST);
        cluster.act(script::parse(&format!("rule m {rule}")).expect("an action"));
        let (sign, flow) = if rule == "to=b" { (-1, Flow::FedIn) } else { (1, Flow::Drawn) };
        let (mut is_booked, mut imported, mut last) = ([false; 20], [false; 10], None);
        for (is_reading, slot) in steps {
            let epoch = slot / 2;
            let (new, result) = if is_reading {
                let from = last.unwrap_or(slot).min(slot);
                last = last.max(Some(slot));
                (from..slot, read(&mut cluster, (40 + slot as u64) * QUARTER / 2, slots[..slot].iter().sum()))
            } else {
                let own = 2 * epoch..2 * epoch + 2;
                let total = sign * slots[own.clone()].iter().sum::<i64>();
                let result = set(&mut cluster, 20 + epoch as u64, &[("file", total, Some(flow))]);
                let is_repeated = std::mem::replace(&mut imported[epoch], result == "done");
                (if is_repeated { 0..0 } else { own }, result)
            };
            // Exactly the steps that would repeat a slot are refused.
            prop_assert_eq!(result != "done", is_booked[new.clone()].contains(&true), "{}", result);
            if result == "done" {
                is_booked[new].fill(true);
            }
            let once: i64 = slots.iter().zip(is_booked).map(|(energy, counts)| energy * i64::from(counts)).sum();
            prop_assert_eq!(sign * drawn(&cluster), once);
            cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
        }
    }
}

#[test]
fn only_marked_totals_of_the_same_direction_conflict() {
    for (value, flow, conflicts) in [
        (7, None, false),
        (-7, Some(Flow::FedIn), false),
        (0, Some(Flow::FedIn), false),
        (0, Some(Flow::Drawn), true),
        (-7, Some(Flow::Net), true),
    ] {
        let mut cluster = cluster(NEWEST);
        read(&mut cluster, 0, 0);
        read(&mut cluster, QUARTER, 100);
        let results = [
            set(&mut cluster, 0, &[("file", value, flow)]),
            set(&mut cluster, 1, &[("file", value, flow)]),
            read(&mut cluster, 2 * QUARTER, 200),
        ];
        let expected = match conflicts {
            true => (["covered_by_readings", "done", "covered_by_totals"], 100 + value),
            false => (["done"; 3], 200 + 2 * value),
        };
        assert_eq!((results, drawn(&cluster)), expected, "{value} {flow:?}");
    }
}

#[test]
fn readings_are_replaced_in_the_same_batch_or_beforehand() {
    let mut cluster = cluster(NEWEST);
    let flow = Some(Flow::Drawn);
    read(&mut cluster, 0, 0);
    read(&mut cluster, 2 * QUARTER, 100);
    assert_eq!(
        set(&mut cluster, 0, &[("file", 80, flow), ("virtual_2", 0, None)]),
        "done"
    );
    assert_eq!(set(&mut cluster, 1, &[("virtual_2", 0, flow)]), "done");
    assert_eq!(set(&mut cluster, 1, &[("file", 20, flow)]), "done");
    assert_eq!(drawn(&cluster), 100);
}

#[test]
fn totals_wait_for_the_rest_of_a_reading_in_stages() {
    let mut cluster = cluster(NEWEST);
    let total = [("file", 5, Some(Flow::Drawn))];
    read(&mut cluster, 0, 0);
    cluster.act(reading(QUARTER, 50, true));
    assert_eq!(set(&mut cluster, 2, &total), "covered_by_readings");
    read(&mut cluster, 2 * QUARTER, 100);
    assert_eq!(set(&mut cluster, 2, &total), "done");
    assert_eq!(estimated(&cluster), [0, 1]);
}

#[test]
fn a_mark_needs_rules_5_and_the_right_sign() {
    assert_eq!(
        set(&mut cluster(4), 0, &[("file", 5, Some(Flow::Drawn))]),
        "rules_too_old"
    );
    assert_eq!(
        set(&mut cluster(NEWEST), 0, &[("file", 5, Some(Flow::FedIn))]),
        "out_of_range"
    );
}

#[test]
fn energy_spread_over_a_long_gap_is_an_estimate_until_a_total_corrects_it() {
    let [old, mut new] = [4, NEWEST].map(|rules| {
        let mut cluster = cluster(rules);
        // After a short gap and a long one, a reading completes epoch 8. Then the register stands still.
        for (half_epochs, value) in [(0, 0), (8, 400), (17, 850), (20, 1000), (60, 1000)] {
            read(&mut cluster, half_epochs * QUARTER / 2, value);
        }
        cluster
    });
    assert_eq!((estimated(&old), drawn(&old)), (vec![], 1000));
    assert_eq!((estimated(&new), drawn(&new)), (vec![4, 5, 6, 7, 8], 1000));
    set(&mut new, 5, &[("virtual_2", 90, None)]);
    assert_eq!(estimated(&new), [4, 6, 7, 8]);
}
