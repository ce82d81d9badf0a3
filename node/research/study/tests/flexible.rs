//! Flexible loads: a case that a linear program has solved, the laws of generated ones, and what is refused.

use std::fmt::Write as _;

use phrases::{Says as _, phrase};
use study::{MeterTable, Source, Study};
use test_size::quick_or_full;

use crate::folder::{self, column, community, meters, refused};

const SHARING: &str = "[sharing]\nkey = 'dynamic'\nprice = '15 ct'\n";
const TANK: &str =
    "[[battery]]\nname = 'tank'\nmembers = ['house']\nserves = 'pump'\ncapacity = '1 kWh'\npower = '4 kW'\n";
const PUMP: [(i64, i64); 8] = [(400, 0); 8];

/// A tariff with these cents in the quarter-hours from 10:00 on.
fn tariff(cents: &[i64]) -> String {
    let time = |quarter: usize| format!("{}:{:02}", 10 + quarter / 4, quarter % 4 * 15);
    let mut text = "buy = '30 ct'\nsell = '8 ct'\nat = [".to_owned();
    for (quarter, price) in cents.iter().enumerate() {
        let _ = write!(
            text,
            "{{ from = '{}', until = '{}', buy = '{price} ct' }}, ",
            time(quarter),
            time(quarter + 1)
        );
    }
    text + "]"
}

fn terms(control: &str, rest: &str) -> String {
    let head = community(&["house", "roof"], &tariff(&[40, 40, 30, 30, 30, 40, 20, 25]));
    format!("{head}{TANK}control = {control}\n{rest}")
}

fn values(pump: &[(i64, i64)]) -> String {
    let roof = [0, 0, 0, 1_200, 1_200, 0, 0, 0].map(|made| (0, made));
    meters(&[("house", &[(100, 0); 8]), ("roof", &roof), ("pump", pump)])
}

fn bills(study: &Study) -> Vec<i64> {
    let bill = |(_, outcome): &(_, study::Outcome)| outcome.accounts.iter().map(|account| account.bill).sum();
    study.variants.iter().map(bill).collect()
}

fn whole(study: &Study, table: &str, name: &str) -> Vec<i64> {
    column(study, table, name)
        .iter()
        .map(|cell| cell.parse().expect("a number"))
        .collect()
}

#[test]
fn the_bills_are_those_of_a_linear_program() {
    for (control, rest, bill, saved) in [
        ("'on-arrival'", SHARING, 863_000, "0.000000"),
        ("'own-bill'", "", 883_000, "0.200000"),
        ("'community'", SHARING, 483_000, "0.380000"),
    ] {
        let (study, _folder) =
            folder::study(&terms(control, rest), &[("m.csv", &values(&PUMP))]).expect("it runs");

        assert_eq!(bills(&study), [1_083_000, bill], "{control}");
        assert_eq!(
            column(&study, "variants", "saving_by_shifting"),
            ["0.000000", saved]
        );
        assert_eq!(whole(&study, "variants", "charged_wh"), [3_200; 2]);
        let drawn = whole(&study, "quarters", "charged_wh");
        let shifted: i64 = drawn[8..].iter().map(|drawn| (drawn - 400).max(0)).sum();
        assert_eq!(whole(&study, "members", "shifted_wh"), [0, 0, shifted, 0]);
        assert_eq!(study.values.warnings(), [""; 0]);
        assert_eq!(study.assess().expect("assessed").warnings(), [""; 0]);
    }
}

#[test]
fn a_table_in_memory_gives_the_same_bills() {
    let (_, folder) =
        folder::study(&terms("'community'", SHARING), &[("m.csv", &values(&PUMP))]).expect("it runs");
    let mut source = Source::read(&folder.path().join("community.toml")).expect("readable");
    source.meters = Some(
        MeterTable::read(&[folder.path().join("m.csv")], "", None, false)
            .expect("readable")
            .table,
    );

    let study = source.run(|_, _| Ok(())).expect("it runs");
    assert_eq!(bills(&study), [1_083_000, 483_000]);
    assert_eq!(study.values.warnings(), [""; 0]);
}

#[test]
fn behind_a_line_a_load_is_postponed_unless_it_runs_as_metered() {
    let line = "[[line]]\nname = 'root'\nimport = '400 W'\n";
    let (study, _folder) =
        folder::study(&terms("'own-use'", line), &[("m.csv", &values(&PUMP))]).expect("it runs");

    // The line carries only the house, so the baseline's pump runs only in the roof's two quarter-hours.
    assert_eq!(whole(&study, "quarters", "stored_wh")[..8], [1_000; 8]);
    assert_eq!(whole(&study, "variants", "shifted_wh")[0], 0);
    let unserved = whole(&study, "variants", "unserved_wh");
    assert_eq!(unserved[0], 6 * 400);
    assert!(unserved[1] < unserved[0], "{unserved:?}");

    let warnings = study.assess().expect("assessed").warnings().join("\n");
    let expected = phrase!("as agreed: `saving_by_shifting` compares bills with different unserved energy");
    assert!(warnings.says(expected), "{warnings}");
}

#[test]
fn a_score_counts_a_load_when_it_is_drawn() {
    // The sun shines in the second hour, and the pump was metered in the first.
    let hours = |first, second| [[first; 4], [second; 4]].concat();
    let values = meters(&[
        ("house", &[(100, 0); 8]),
        ("roof", &hours((0, 0), (0, 1_000))),
        ("pump", &hours((200, 0), (0, 0))),
    ]);
    let text = community(&["house", "roof"], "buy = '30 ct'\nsell = '8 ct'")
        + TANK
        + "control = 'community'\n[[ppa]]\nseller = 'roof'\nbuyer = 'house'\nprice = '15 ct'\n\
           [[variant]]\nname = 'metered'\nbattery = [{ name = 'tank', control = 'on-arrival' }]";
    let (study, _folder) = folder::study(&text, &[("m.csv", &values)]).expect("it runs");

    assert_eq!(
        column(&study, "variants", "matching_hourly")[1..],
        ["0.750000", "0.250000"]
    );
    assert_eq!(whole(&study, "variants", "used_wh"), [800; 3]);
}

/// Two houses whose pumps were metered before the sun shines for two quarter-hours. Feeding in earns least in
/// the first of those.
fn halves(members: &str, rest: &str) -> Study {
    let idle = [(0, 0); 3];
    let values = meters(&[
        ("roof", &[(0, 0), (0, 1_000), (0, 1_000)]),
        ("farm", &idle),
        ("cottage", &idle),
        ("shop", &[(0, 0), (1_000, 0), (0, 0)]),
        ("farm pump", &[(800, 0), (0, 0), (0, 0)]),
        ("cottage pump", &[(100, 0), (0, 0), (0, 0)]),
    ]);
    let text = format!(
        "name = 't'\ntime_zone = 'UTC'\nfiles = [{{ path = 'm.csv' }}]\n\
         member = [{{ name = 'roof' }}, {{ name = 'shop' }}, {{ name = 'farm', {members} }}, {{ name = 'cottage', {members} }}]\n\
         [[tariff]]\nname = 't'\nbuy = '30 ct'\nsell = '8 ct'\nat = [{{ from = '10:15', until = '10:30', sell = '5 ct' }}]\n\
         [[ppa]]\nname = 'farm'\nseller = 'roof'\nbuyer = 'farm'\nprice = '15 ct'\nshare = '50 %'\n\
         [[ppa]]\nseller = 'roof'\nbuyer = 'cottage'\nprice = '15 ct'\nshare = '50 %'\n\
         [[battery]]\nname = 'tank'\nmembers = ['farm', 'cottage']\nserves = '{{member}} pump'\ncapacity = '1 kWh'\npower = '4 kW'\n\
         control = 'community'\n{rest}"
    );
    folder::study(&text, &[("m.csv", &values)]).expect("it runs").0
}

#[test]
fn each_buyer_is_planned_for_its_own_share_in_each_variant() {
    let study = halves("tariff = 't'", "[sweep]\n'ppa.farm.share' = ['50 %', '40 %']");

    assert_eq!(
        whole(&study, "quarters", "charged_wh")[3..],
        [0, 600, 300, 0, 500, 400]
    );
    assert_eq!(column(&study, "variants", "battery_gap"), [""; 3]);
}

#[test]
fn an_owner_who_shares_leaves_the_other_owners_their_turns() {
    let rest = format!(
        "[[battery]]\nname = 'shop'\nmembers = ['shop']\ncapacity = '100 Wh'\npower = '1 kW'\nefficiency = '90 %'\n\
         control = 'community'\n{SHARING}\n[sweep]\n'member.roof.participation' = ['0 %']"
    );
    let study = halves("participation = '0 %'", &rest);

    assert_eq!(whole(&study, "quarters", "charged_wh")[3..], [0, 600, 300]);
}

#[test]
fn sharing_among_other_members_is_a_rival_of_the_buyers() {
    let study = halves("participation = '0 %'", SHARING);

    // The shop gets all of the first sunny quarter-hour that the farm can do without.
    assert_eq!(whole(&study, "quarters", "charged_wh")[5], 600);
    assert_eq!(whole(&study, "variants", "from_grid_wh")[1], 300);
}

#[test]
fn a_sellers_battery_serves_each_buyer_only_up_to_its_agreement() {
    let values = meters(&[
        ("roof", &[(0, 2_000), (0, 0), (0, 0)]),
        ("farm", &[(0, 0), (900, 0), (0, 0)]),
        ("shop", &[(0, 0), (0, 0), (400, 0)]),
    ]);
    let text = community(&["roof", "farm", "shop"], "buy = '30 ct'\nsell = '8 ct'")
        + "[[ppa]]\nseller = 'roof'\nbuyer = 'farm'\nprice = '15 ct'\nat_most = '300 Wh'\n\
           [[ppa]]\nseller = 'roof'\nbuyer = 'shop'\nprice = '15 ct'\n\
           [[battery]]\nname = 'b'\nmembers = ['roof']\ncapacity = '2 kWh'\npower = '8 kW'\nefficiency = '80 %'\ncontrol = 'community'";
    let (study, _folder) = folder::study(&text, &[("m.csv", &values)]).expect("it runs");

    assert_eq!(
        column(&study, "quarters", "discharged_wh")[3..],
        ["0", "300", "400"]
    );
}

#[test]
fn generated_loads_keep_their_laws() {
    const STEPS: usize = 16;
    const CONTROLS: [&str; 4] = ["on-arrival", "own-use", "own-bill", "community"];
    for seed in 0..quick_or_full(12_u64, 300) {
        let mut state = seed << 32;
        let mut below = |end: i64| {
            state += 1;
            (allocation::splitmix64(state) % end.unsigned_abs()).cast_signed()
        };
        let capacity = below(4) * below(700);
        let power = 1 + below(900);
        let cents = Vec::from_iter((0..STEPS).map(|_| 8 + below(40)));
        let homes =
            [(); 2].map(|()| Vec::from_iter((0..STEPS).map(|_| (below(300), below(2) * below(1_500)))));
        let mut pumps = [(); 3].map(|()| Vec::from_iter((0..STEPS).map(|_| (below(power + 1), 0))));
        if seed % 3 == 0 {
            // Equal loads are planned as one.
            pumps[1] = pumps[0].clone();
        }

        let file = meters(&[
            ("a", &homes[0]),
            ("b", &homes[1]),
            ("a pump", &pumps[0]),
            ("b pump", &pumps[1]),
            ("boiler", &pumps[2]),
        ]);
        let sizes = format!(
            "capacity = '{capacity} Wh'\npower = '{} W'\ncontrol = 'on-arrival'",
            4 * power
        );
        let mut text = community(&["a", "b"], &tariff(&cents))
            + &format!(
                "[[battery]]\nname = 'pumps'\nmembers = ['*']\nserves = '{{member}} pump'\n{sizes}\n\
                 [[battery]]\nname = 'boiler'\nmembers = ['b']\nserves = 'boiler'\n{sizes}\n[results]\nmember_quarters = true\n"
            );
        for control in &CONTROLS[1..] {
            let _ = writeln!(
                text,
                "[[variant]]\nname = '{control}'\nbattery = [{{ name = 'pumps', control = '{control}' }}, {{ name = 'boiler', control = '{control}' }}]"
            );
        }
        text += "sharing = { key = 'dynamic', price = '15 ct' }";
        let (study, _folder) = folder::study(&text, &[("m.csv", &file)]).expect("it runs");

        let charged = whole(&study, "member_quarters", "charged_wh");
        for (variant, rows) in charged.chunks(2 * STEPS).enumerate() {
            for (member, loads) in [(0, &pumps[..1]), (1, &pumps[1..])] {
                let count: i64 = loads.iter().map(|_| 1).sum();
                let mut postponed = 0;
                for step in 0..STEPS {
                    let drawn = rows[2 * step + member];
                    postponed += loads.iter().map(|load| load[step].0).sum::<i64>() - drawn;
                    let limit = if variant < 2 { 0 } else { count * capacity };
                    assert!((0..=limit).contains(&postponed), "seed {seed}, variant {variant}");
                    assert!(drawn <= count * power, "seed {seed}, variant {variant}");
                }
                assert_eq!(postponed, 0, "seed {seed}, variant {variant}");
            }
        }

        assert!(
            study
                .savings(&study.variants[3].1)
                .iter()
                .all(|saving| *saving >= 0),
            "seed {seed}"
        );
        let bills = bills(&study);
        assert!(bills[4] <= bills[3], "seed {seed}: {bills:?}");
        let gap = column(&study, "variants", "battery_gap").pop().expect("a row");
        assert!(!gap.starts_with('-'), "seed {seed}: {gap}");
    }
}

#[test]
fn a_load_that_the_baseline_could_not_draw_as_metered_is_refused() {
    let good = terms("'own-bill'", "");
    for (text, words) in [
        (
            good.clone() + "efficiency = '90 %'",
            &[phrase!("`efficiency` can't be combined with `serves`")][..],
        ),
        (good.clone() + "initial = '0 Wh'", &[phrase!("`initial` can't")]),
        (
            good.replace("serves = 'pump'", ""),
            &[phrase!("`efficiency` is missing")],
        ),
        (
            good.replace("'pump'", "'pmup'"),
            &[phrase!("no values for the meter pmup"), "pump"],
        ),
        (
            good.replace("'pump'", "'roof'"),
            &[phrase!("also belongs to a member")],
        ),
        (
            good.replace("['house']", "['*']"),
            &[phrase!("served twice"), phrase!("{member} pump")],
        ),
        (
            good.replace("4 kW'", "1 kW'"),
            &["400 Wh", phrase!("1 June 2026 10:00"), phrase!("at least 1600 W")],
        ),
        (
            good.clone() + "[[variant]]\nname = 'v'\nbattery = false",
            &[phrase!("the same in every variant"), "on-arrival"],
        ),
    ] {
        refused(&text, &[("m.csv", &values(&PUMP))], words);
    }

    let mut feeding = PUMP;
    feeding[2] = (0, 5);
    refused(
        &good,
        &[("m.csv", &values(&feeding))],
        &[phrase!("pump feeds in at 1 June 2026 10:30")],
    );

    let idle = String::from_iter((0..8).map(|step| format!("{},house,0\n", 1_780_308_000 / 900 + step)));
    refused(
        &terms("{ schedule = 's.csv' }", ""),
        &[
            ("m.csv", &values(&PUMP)),
            ("s.csv", &format!("epoch,member,energy_wh\n{idle}")),
        ],
        &[
            phrase!("s.csv: line 4"),
            phrase!("needs 400 Wh"),
            phrase!("only 200 Wh"),
        ],
    );
}
