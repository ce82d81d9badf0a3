//! `battery_gap` bounds what the control `community` misses, or else it is empty and the study warns.
//!
//! The towns are so small that all schedules of whole blocks of energy can be billed.

use std::fmt::Write as _;

use loggen::Rng;
use phrases::{Says as _, phrase};
use study::Study;

use crate::folder::{self, column, meters};

const NAMES: [&str; 3] = ["ann", "bob", "cyd"];
const STEPS: u32 = 3;
/// The capacity of the two batteries. Every load is a multiple of it.
const BLOCK_WH: i64 = 500;
/// A schedule is a number whose bits say after which steps the battery is full.
const SCHEDULES: u32 = 1 << STEPS;
/// What rounding each member's bill in each step can add, in millionths.
const ROUNDING: i64 = 20;

const SHARING: &str = "sharing = { key = 'dynamic', price = '12 ct' }";
const AUCTION: &str = "market = { kind = 'uniform' }";
const PPA: &str = "[[ppa]]\nseller = 'ann'\nbuyer = 'bob'\nprice = '15 ct'\nat_most = '500 Wh'";

/// Where a town differs from one in which everybody shares everything at the same prices.
#[derive(Clone, Copy, Debug, Default)]
struct Terms {
    /// Replaces [`SHARING`].
    trading: Option<&'static str>,
    /// Further keys of both tariffs, and of the second alone.
    tariffs: &'static str,
    second_tariff: &'static str,
    /// Further keys of the member without a battery.
    member: &'static str,
    /// Further keys of [`PPA`], if there is one.
    ppa: Option<&'static str>,
    /// Words of the warning, or `None` if there is a gap.
    reason: Option<&'static str>,
}

fn all_terms() -> Vec<Terms> {
    let plain = Terms::default();
    let trading = |trading, reason| Terms {
        trading: Some(trading),
        reason,
        ..plain
    };
    let tariffs = |tariffs, reason| Terms {
        tariffs,
        reason,
        ..plain
    };
    let second_tariff = |second_tariff, reason| Terms {
        second_tariff,
        reason,
        ..plain
    };
    let member = |member, reason| Terms {
        member,
        reason,
        ..plain
    };
    let ppa = |ppa, reason| Terms {
        ppa: Some(ppa),
        reason,
        ..plain
    };
    let market = Some(phrase!("the market"));

    vec![
        plain,
        trading(AUCTION, None),
        trading(
            "sharing = { key = 'dynamic', price = 'supply-demand', first = [['cyd']] }",
            None,
        ),
        trading(
            "sharing = { key = 'dynamic', price = 'bill-sharing-period', vat = true }",
            None,
        ),
        trading(
            "sharing = { key = 'fixed', price = '9 ct', shares = { bob = '50 %' } }",
            Some(phrase!("fixed key")),
        ),
        trading("market = { kind = 'pay-as-bid' }", market),
        trading("market = { kind = 'uniform', bids = { random = 1 } }", market),
        trading("market = { kind = 'uniform', forecast = 'yesterday' }", market),
        tariffs("vat = '20 %'\nmonthly_community = '3 EUR'", None),
        tariffs("grid = '9 ct'\ngrid_community = '0 ct'", None),
        tariffs("grid = '9 ct'", Some(phrase!("grid fee"))),
        second_tariff("monthly = '5 EUR'", None),
        second_tariff("vat = '50 %'", Some(phrase!("tariffs differ"))),
        second_tariff("grid_community = '7 ct'", Some(phrase!("grid fee"))),
        member("participation = '0 %'", Some("`participation`")),
        member("from = '2026-06-02'", Some(phrase!("dates"))),
        ppa("", None),
        ppa("delivery = 'as_available'", None),
        ppa("delivery = 'firm'", Some(phrase!("firm agreement"))),
        ppa("grid_community = '7 ct'", Some(phrase!("grid fee"))),
        Terms {
            trading: Some(AUCTION),
            ..ppa("delivery = 'as_available'", None)
        },
        Terms {
            trading: Some(""),
            ..ppa("", Some(phrase!("only through agreements")))
        },
        Terms {
            tariffs: "vat = '50 %'",
            ..ppa("vat = true", Some("VAT"))
        },
        Terms {
            tariffs: "vat = '50 %'",
            ..trading(
                "sharing = { key = 'dynamic', price = '20 ct', vat = true }",
                Some("VAT"),
            )
        },
    ]
}

fn schedule_file(schedule: u32) -> String {
    let stored_after = |step: u32| i64::from(schedule >> step & 1) * BLOCK_WH;
    let mut text = "time,member,energy_wh\n".to_owned();
    for step in 0..STEPS {
        let energy = stored_after(step) - step.checked_sub(1).map_or(0, stored_after);
        for owner in &NAMES[..2] {
            let _ = writeln!(text, "2026-06-01T10:{:02}Z,{owner},{energy}", 15 * step);
        }
    }
    text
}

/// Runs a random town as planned, and then with every pair of schedules.
fn run(terms: Terms, rng: &mut Rng) -> Study {
    let [first, second, third] = [(); 3].map(|()| rng.between(15, 45));
    let prices = format!(
        "buy = '{first} ct'\nsell = '{} ct'\n{}\n\
         at = [{{ from = '10:15', until = '10:30', buy = '{second} ct' }}, {{ from = '10:30', until = '10:45', buy = '{third} ct' }}]",
        rng.between(0, 12),
        terms.tariffs
    );
    let mut text = format!(
        "name = 't'\ntime_zone = 'UTC'\nfiles = [{{ path = 'm.csv', layout = {{ counter = false }} }}]\n{}\n\
         [[tariff]]\nname = 'one'\n{prices}\n[[tariff]]\nname = 'two'\n{prices}\n{}\n\
         [[member]]\nname = 'ann'\n[[member]]\nname = 'bob'\ntariff = 'two'\n[[member]]\nname = 'cyd'\n{}\n",
        terms.trading.unwrap_or(SHARING),
        terms.second_tariff,
        terms.member
    );
    if let Some(keys) = terms.ppa {
        let _ = writeln!(text, "{PPA}\n{keys}");
    }
    for owner in &NAMES[..2] {
        let _ = writeln!(
            text,
            "[[battery]]\nname = '{owner}'\nmembers = ['{owner}']\ncapacity = '{BLOCK_WH} Wh'\npower = '4 kW'\nefficiency = '100 %'\ncontrol = 'community'"
        );
    }
    for pair in 0..SCHEDULES * SCHEDULES {
        let (ann, bob) = (pair / SCHEDULES, pair % SCHEDULES);
        let _ = writeln!(
            text,
            "[[variant]]\nname = 'v{pair}'\nbattery = [{{ name = 'ann', control = {{ schedule = '{ann}.csv' }} }}, {{ name = 'bob', control = {{ schedule = '{bob}.csv' }} }}]"
        );
    }

    let loads = NAMES.map(|_| {
        let nets = (0..STEPS).map(|_| rng.between(-2, 2) * BLOCK_WH);
        Vec::from_iter(nets.map(|net| (net.max(0), (-net).max(0))))
    });
    let values = meters(&Vec::from_iter(
        NAMES.into_iter().zip(loads.iter().map(Vec::as_slice)),
    ));
    let schedules = Vec::from_iter((0..SCHEDULES).map(|one| (format!("{one}.csv"), schedule_file(one))));
    let mut files = vec![("m.csv", values.as_str())];
    files.extend(
        schedules
            .iter()
            .map(|(name, text)| (name.as_str(), text.as_str())),
    );
    folder::study(&text, &files)
        .unwrap_or_else(|error| panic!("{terms:?}: {error}"))
        .0
}

/// Returns the millionths that the best schedules save beyond the plan.
fn missed(study: &Study) -> i64 {
    let bill = |variant: usize| {
        let accounts = study.variants[variant].1.accounts.iter();
        accounts.map(|account| account.bill).sum::<i64>()
    };
    bill(1) - (2..study.variants.len()).map(bill).min().expect("schedules")
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_gap_is_never_below_what_a_better_schedule_saves_and_its_absence_has_a_reason() {
    check_towns(2);
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn a_gap_is_a_bound_in_many_towns() {
    check_towns(25);
}

fn check_towns(seeds: u64) {
    let mut plans_that_miss = 0;
    for (index, terms) in (0..).zip(all_terms()) {
        for seed in 0..seeds {
            let study = run(terms, &mut Rng(100 * index + seed));
            let gap = column(&study, "variants", "battery_gap").swap_remove(1);
            let warnings = study.assess().expect("assessed").warnings_of(1..2);
            let doubt = warnings
                .iter()
                .find(|warning| warning.says(phrase!("may not be optimal")));
            let context = format!("{terms:?}, seed {seed}: gap {gap:?}, {warnings:?}");

            if let Some(reason) = terms.reason {
                assert!(
                    gap.is_empty() && doubt.is_some_and(|doubt| doubt.says(reason)),
                    "{context}"
                );
                plans_that_miss += u32::from(missed(&study) > ROUNDING);
            } else {
                let gap = (gap.parse::<f64>().expect(&context) * 1e6).round() as i64;
                assert!(missed(&study) <= gap + ROUNDING && doubt.is_none(), "{context}");
            }
        }
    }
    // Otherwise these schedules would be no match for the planner.
    assert!(plans_that_miss > 3, "{plans_that_miss}");
}

#[test]
fn variants_that_share_a_plan_have_their_own_gap() {
    let values = meters(&[("ann", &[(0, 900), (0, 0)]), ("bob", &[(0, 0), (900, 0)])]);
    let text = folder::community(&NAMES[..2], "buy = '30 ct'\nsell = '5 ct'\nvat = '20 %'")
        + "[[battery]]\nname = 'b'\nmembers = ['ann']\ncapacity = '1 kWh'\npower = '4 kW'\nefficiency = '100 %'\ncontrol = 'community'\n\
           [sharing]\nkey = 'dynamic'\nprice = '12 ct'\n[sweep]\n'sharing.vat' = [false, true]";
    let (study, _) = folder::study(&text, &[("m.csv", &values)]).expect("it runs");
    assert_eq!(column(&study, "variants", "battery_gap"), ["", "0.000000", ""]);
}
