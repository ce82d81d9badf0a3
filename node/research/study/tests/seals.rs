//! A study's quantities equal those that the ledger seals.

use loggen::Rng;
use std::fmt::Write as _;
use test_size::quick_or_full;

use ledger::model::statement::{Kind, Statement};

use crate::random::{EPOCH, traded};

#[allow(dead_code, unused_imports, reason = "the ledger's tests use all of it")]
#[path = "../../../core/ledger/tests/common/mod.rs"]
pub mod common;

use common::{Cluster, script};

const ROOT: &str = "eaf_generic_balancegroup";
const DELIVERIES: [&str; 3] = ["matched", "as_available", "firm"];

/// A community for the study, and the same as a script for the ledger.
struct Drawn {
    members: Vec<(u64, u64)>,
    described: String,
    script: String,
    /// By agreement.
    sellers: Vec<usize>,
}

/// As a smart meter has two registers, each member has two assets: what he feeds in goes to the group.
fn draw(rng: &mut Rng) -> Drawn {
    let count = usize::try_from(2 + rng.below(6)).expect("few");
    let amount = |rng: &mut Rng| if rng.below(3) == 0 { 0 } else { rng.below(3_000) };
    let members: Vec<(u64, u64)> = (0..count).map(|_| (amount(rng), amount(rng))).collect();
    let (mut described, mut script) = (String::new(), String::new());
    // Writing to a text never fails.
    for (place, (used, made)) in members.iter().enumerate() {
        let own_use = used.min(made);
        let (needs, offers) = (used - own_use, made - own_use);
        let co2 = (needs * 380 + 500) / 1_000;
        let _ = writeln!(
            script,
            "rule in{place} from={ROOT} to=group\nrule out{place} from={ROOT} to=group"
        );
        let _ = writeln!(
            script,
            "total in{place} {EPOCH} {needs} co2={co2}\ntotal out{place} {EPOCH} -{offers}"
        );
    }
    let agreements = usize::try_from(rng.below(4)).expect("few");
    let mut sellers = Vec::new();
    for number in 0..agreements {
        let seller = usize::try_from(rng.below(count as u64)).expect("few");
        let buyer = (seller + 1 + usize::try_from(rng.below(count as u64 - 1)).expect("few")) % count;
        let delivery = DELIVERIES[usize::try_from(rng.below(3)).expect("few")];
        let (price, max) = (rng.below(300_000), rng.below(2_000));
        let _ = writeln!(
            described,
            "[[ppa]]\nseller = 'm_{seller}'\nbuyer = 'm_{buyer}'\nprice = '{} EUR'\nat_most = '{max} Wh'\ndelivery = '{delivery}'",
            price as f64 / 1e6
        );
        sellers.push(seller);
        let _ = writeln!(
            script,
            "contract ppa{number} out{seller}->in{buyer} {max} {delivery} price={price}"
        );
    }
    let first: Vec<usize> = (0..count).filter(|_| rng.below(3) == 0).collect();
    let names: Vec<String> = first.iter().map(|place| format!("'m_{place}'")).collect();
    let by_key = rng.below(2) == 0;
    let _ = writeln!(
        described,
        "[sharing]\nprice = '12 ct'\nfirst = [[{}]]",
        names.join(", ")
    );
    let mut shares = Vec::new();
    for place in 0..count {
        // A study serves its PPAs, which have priority 0, before it shares.
        let priority = if first.contains(&place) { 1 } else { 2 };
        let share = 1_000_000 / count as u64 - rng.below(2) * rng.below(50_000);
        let words = if by_key {
            format!("share={share}")
        } else {
            String::new()
        };
        shares.push(format!("m_{place} = '{share}/1000000'"));
        let _ = writeln!(
            script,
            "contract pool{place} group->in{place} 1000000000 shared prio={priority} {words}"
        );
    }
    let _ = match by_key {
        true => writeln!(described, "key = 'fixed'\nshares = {{ {} }}", shares.join(", ")),
        false => writeln!(described, "key = 'dynamic'"),
    };
    let _ = writeln!(script, "epoch {EPOCH}");
    Drawn {
        members,
        described,
        script,
        sellers,
    }
}

/// What the ledger has booked: energy, CO2 and value of all statements that `of` counts, with its sign.
fn sum(booked: &[Statement], of: impl Fn(&Statement) -> i64) -> (i64, i64, i64) {
    booked.iter().fold((0, 0, 0), |sums, statement| {
        let sign = of(statement) * if statement.back { -1 } else { 1 };
        let value = if sign == 0 {
            0
        } else {
            statement.value().unwrap_or_default().get()
        };
        (
            sums.0 + sign * statement.energy.get(),
            sums.1 + sign * statement.co2eq.get(),
            sums.2 + value,
        )
    })
}

#[test]
fn a_study_matches_what_the_ledger_seals() {
    let mut compared = 0;
    for seed in 0..quick_or_full(20, 400) {
        let drawn = draw(&mut Rng(seed));
        let mut cluster = Cluster::newest();
        for line in drawn.script.lines() {
            cluster.act(script::parse(line).unwrap_or_else(|| panic!("no action: {line}")));
        }
        let outcome = traded(&drawn.members, &drawn.described);
        let case = || {
            format!(
                "seed {seed}: {:?}\n{}\n{}",
                drawn.members, drawn.described, drawn.script
            )
        };
        let contract = |id: String| {
            let is_it = |statement: &Statement| match &statement.kind {
                Kind::Contract { contract, .. } => i64::from(contract.as_str() == id),
                _ => 0,
            };
            sum(&cluster.booked, is_it)
        };
        let mut left: Vec<i64> = drawn
            .members
            .iter()
            .map(|(used, made)| made.saturating_sub(*used).cast_signed())
            .collect();
        for (number, seller) in drawn.sellers.iter().enumerate() {
            let (energy, _, value) = contract(format!("ppa{number}"));
            let traded = outcome.agreements[number];
            assert_eq!(
                (traded.energy, traded.value),
                (energy, value),
                "agreement {number}, {}",
                case()
            );
            left[*seller] -= energy;
        }
        for (place, account) in outcome.accounts.iter().enumerate() {
            let inward = |asset: String| {
                move |statement: &Statement| {
                    i64::from(statement.to.as_str() == asset) - i64::from(statement.from.as_str() == asset)
                }
            };
            let bought = sum(&cluster.booked, |statement| match &statement.kind {
                Kind::Contract { .. } => i64::from(statement.to.as_str() == format!("in{place}")),
                _ => 0,
            });
            // A firm seller's shortfall reduces this group's surplus. Such a study is certified with a
            // separate pool.
            if left.iter().all(|left| *left >= 0) {
                assert_eq!(account.bought, bought.0, "bought by {place}, {}", case());
                let (_, co2, _) = sum(&cluster.booked, inward(format!("in{place}")));
                assert_eq!(account.co2, co2, "CO2 of {place}, {}", case());
                compared += 1;
            }
        }
        let total = |of: fn(&study::Account) -> i64| outcome.accounts.iter().map(of).sum::<i64>();
        let (to_grid, ..) = sum(&cluster.booked, |statement| {
            i64::from(statement.to.as_str() == ROOT) - i64::from(statement.from.as_str() == ROOT)
        });
        assert_eq!(
            total(|account| account.to_grid - account.from_grid),
            to_grid,
            "with the grid, {}",
            case()
        );
        assert_eq!(
            total(|account| account.bought),
            total(|account| account.sold),
            "{}",
            case()
        );
        assert_eq!(
            total(|account| account.paid),
            total(|account| account.received),
            "{}",
            case()
        );
    }
    assert!(compared > quick_or_full(50, 1_000), "{compared} accounts of CO2");
}
