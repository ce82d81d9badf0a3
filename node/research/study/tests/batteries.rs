//! Batteries and electric cars, on cases that can be computed by hand.

use phrases::{Says as _, phrase};
use study::Study;

use crate::folder::{self, column, community, meters, refused};

const TARIFF: &str = "buy = '30 ct'\nsell = '10 ct'";
const SHARING: &str = "[sharing]\nkey = 'dynamic'\nprice = '20 ct'\n";
/// 10:00 to 11:00. `a` first has a surplus and then a need; `b` has a need at the end.
const A: [(i64, i64); 4] = [(0, 1_000), (0, 1_000), (1_000, 0), (0, 0)];
const B: [(i64, i64); 4] = [(0, 0), (0, 0), (0, 0), (1_000, 0)];

/// Returns a community in which `a` has a battery of 2 kWh that takes 1 kWh in a quarter-hour.
fn text(tariff: &str, efficiency: u8, control: &str, rest: &str) -> String {
    community(&["a", "b"], tariff)
        + &format!(
            "[[battery]]\nname = 'home'\nmembers = ['a*']\ncapacity = '2 kWh'\npower = '4 kW'\nefficiency = '{efficiency} %'\n\
             control = {control}\n{rest}"
        )
}

fn values() -> String {
    meters(&[("a", &A), ("b", &B)])
}

fn run(text: &str, values: &str) -> Study {
    folder::study(text, &[("m.csv", values)]).expect("it runs").0
}

fn numbers(study: &Study, table: &str, name: &str) -> Vec<f64> {
    let cells = column(study, table, name);
    cells
        .iter()
        .filter(|cell| !cell.is_empty())
        .map(|cell| cell.parse().expect("a number"))
        .collect()
}

#[test]
fn own_use_stores_the_surplus_and_loses_energy_both_ways() {
    let study = run(
        &text(TARIFF, 80, "'own-use'", "[results]\nmember_quarters = true"),
        &values(),
    );
    assert_eq!(
        numbers(&study, "quarters", "stored_wh"),
        [800.0, 1_600.0, 350.0, 350.0]
    );
    assert_eq!(column(&study, "members", "charged_wh"), ["", "", "2000", "0"]);
    assert_eq!(column(&study, "variants", "discharged_wh"), ["", "1000"]);
    assert_eq!(column(&study, "variants", "used_wh"), ["2000", "2000"]);
    assert_eq!(column(&study, "variants", "produced_wh"), ["2000", "2000"]);
    assert_eq!(
        numbers(&study, "members", "self_sufficiency"),
        [0.0, 0.0, 1.0, 0.0]
    );
    assert_eq!(numbers(&study, "variants", "self_consumption"), [0.0, 1.0]);
    assert_eq!(
        column(&study, "member_quarters", "stored_wh")[8..],
        ["800", "0", "1600", "0", "350", "0", "350", "0"]
    );
    // 30 ct less to pay, and 20 ct less for feeding in.
    assert_eq!(study.savings(&study.variants[1].1), [100_000, 0]);
    assert!(
        !study
            .assess()
            .expect("assessed")
            .notes()
            .concat()
            .contains("future")
    );
}

#[test]
fn a_sweep_separates_the_saving_by_batteries_from_that_by_trading() {
    let sweep = "[sweep]\n'battery.home.capacity' = ['0 kWh', '1 kWh', '2 kWh']";
    let study = run(
        &text(TARIFF, 100, "'community'", &format!("{SHARING}{sweep}")),
        &values(),
    );
    // Each kWh that is stored saves 20 ct. Alone, `a` has a use for only one.
    assert_eq!(numbers(&study, "variants", "saving"), [0.0, 0.0, 0.2, 0.4]);
    assert_eq!(
        numbers(&study, "variants", "saving_by_trading"),
        [0.0, 0.0, 0.0, 0.2]
    );
    assert_eq!(numbers(&study, "variants", "battery_gap"), [0.0; 3]);
    assert!(
        study
            .assess()
            .expect("assessed")
            .notes()
            .concat()
            .contains("future")
    );
}

#[test]
fn a_community_battery_keeps_nothing_for_a_member_who_has_left() {
    let variant = "[[variant]]\nname = 'left'\nmember = [{ name = 'b', until = '2026-05-31' }]";
    let study = run(
        &text(TARIFF, 100, "'community'", &format!("{SHARING}{variant}")),
        &values(),
    );
    assert_eq!(numbers(&study, "variants", "saving"), [0.0, 0.4, 0.2]);
    assert_eq!(numbers(&study, "variants", "charged_wh"), [2_000.0, 1_000.0]);
}

#[test]
fn energy_charged_from_the_grid_is_not_ones_own() {
    let tariff = "buy = '30 ct'\nat = [{ from = '10:00', until = '10:30', buy = '10 ct' }]";
    let text = "grid_co2 = '100 g/kWh'\n".to_owned() + &text(tariff, 80, "'own-bill'", "");
    let study = run(
        &text,
        &meters(&[("a", &[(0, 0), (0, 0), (640, 0), (0, 0)]), ("b", &B)]),
    );
    // 1 kWh for 10 ct replaces 640 Wh for 19.2 ct.
    assert_eq!(study.savings(&study.variants[1].1), [92_000, 0]);
    assert_eq!(numbers(&study, "members", "self_sufficiency"), [0.0; 4]);
    assert_eq!(column(&study, "members", "co2_g"), ["64", "100", "100", "100"]);
}

#[test]
fn an_initial_charge_lowers_the_bill_and_is_nobodys_production() {
    let values = meters(&[("a", &[(250, 0); 4]), ("b", &[(0, 0); 4])]);
    for control in ["'own-use'", "'own-bill'", "'community'"] {
        let rest = format!("initial = '1 kWh'\n{SHARING}");
        let study = run(&text(TARIFF, 50, control, &rest), &values);

        assert_eq!(numbers(&study, "variants", "bill"), [0.3, 0.15], "{control}");
        assert_eq!(numbers(&study, "variants", "self_sufficiency"), [0.0; 2]);
        let notes = study.assess().expect("assessed").notes();
        assert!(notes.concat().says(phrase!("hold at the start")), "{notes:?}");
    }

    // The battery delivers 500 Wh from its initial charge, and 250 Wh from the roof.
    let values = meters(&[("a", &[(0, 1_000), (1_000, 0)]), ("b", &[(0, 0); 2])]);
    let study = run(&text(TARIFF, 50, "'own-use'", "initial = '1 kWh'"), &values);
    assert_eq!(numbers(&study, "variants", "self_sufficiency"), [0.0, 0.25]);
}

#[test]
fn a_battery_with_an_empty_list_of_trips_is_a_car() {
    let values = meters(&[("a", &[(250, 0); 4]), ("b", &[(0, 0); 4])]);
    let study = run(
        &text(TARIFF, 100, "'own-use'", "initial = '1 kWh'\ntrips = []"),
        &values,
    );

    assert_eq!(numbers(&study, "variants", "bill"), [0.6; 2]);
    let warnings = study.assess().expect("assessed").warnings();
    assert!(warnings.concat().says(phrase!("makes a battery a car")));
}

const TRIP: &str = "trips = [{ from = '10:30', until = '10:45', days = 'mon', energy = '1 kWh' }]\n";

#[test]
fn a_car_is_charged_for_its_trip_and_feeds_back_only_if_told() {
    let tariff = "buy = '30 ct'\nat = [{ from = '10:15', until = '10:30', buy = '10 ct' }]";
    let rest = format!("{TRIP}initial = '0 kWh'\n[sweep]\n'battery.home.feeds_back' = [false, true]");
    let values = meters(&[("a", &[(0, 0), (0, 0), (0, 0), (500, 0)]), ("b", &B)]);
    let study = run(
        &text(tariff, 100, "'own-bill'", &rest).replace("4 kW", "8 kW"),
        &values,
    );
    // The baseline charges on arrival, and every control ends with its charge.
    let stored = [
        [2_000, 2_000, 1_000, 2_000],
        [0, 2_000, 1_000, 2_000],
        [0, 2_000, 1_000, 2_000],
    ];
    assert_eq!(
        numbers(&study, "quarters", "stored_wh"),
        stored.concat().into_iter().map(f64::from).collect::<Vec<_>>()
    );
    let bills = study.variants.iter().map(|(_, outcome)| outcome.accounts[0].bill);
    assert_eq!(bills.collect::<Vec<_>>(), [1_050_000, 650_000, 650_000]);

    // A full car covers an early need only if it may.
    let values = meters(&[("a", &[(500, 0), (0, 0), (0, 0), (0, 0)]), ("b", &B)]);
    let study = run(
        &text(tariff, 100, "'own-bill'", &rest.replace("0 kWh", "2 kWh")),
        &values,
    );
    assert_eq!(numbers(&study, "variants", "saving"), [0.0, 0.0, 0.1]);
}

#[test]
fn trips_follow_local_time_and_weekdays_and_count_as_use() {
    // The study begins on Monday at 12:00 in Vienna, during Sunday's trip.
    let trips = "initial = '0 kWh'\ntrips = [{ from = '20:00', until = '12:15', days = 'sun', energy = '2 kWh' }, \
                 { from = '12:45', until = '13:00', days = 'mon', energy = '1 kWh' }, \
                 { from = '12:15', until = '12:30', days = 'tue', energy = '1 kWh' }]";
    let values = meters(&[("a", &[(0, 0), (0, 1_000), (0, 0), (0, 0)]), ("b", &B)]);
    let study = run(
        &text(TARIFF, 100, "'on-arrival'", trips).replace("UTC", "Europe/Vienna"),
        &values,
    );
    assert_eq!(
        column(&study, "quarters", "stored_wh")[4..],
        ["0", "1000", "2000", "1000"]
    );
    assert_eq!(numbers(&study, "members", "self_sufficiency")[2], 0.5);
}

#[test]
fn impossible_batteries_are_refused() {
    let (good, values) = (text(TARIFF, 90, "'own-use'", ""), values());
    let car = good.clone() + TRIP;
    for (text, words) in [
        (
            good.replace("90 %", "0 %"),
            &[phrase!("line 13"), phrase!("from 1 % to 100 %")][..],
        ),
        (good.replace("4 kW", "4 kWh"), &[phrase!("line 16"), "\"5 kW\""]),
        (
            good.replace("a*", "c*"),
            &[phrase!("line 14"), phrase!("no member matches")],
        ),
        (good.replace("own-use", "best"), &[phrase!("line 18"), "own-bill"]),
        (good.clone() + "feeds_back = true", &[phrase!("add `trips`")]),
        (
            good.clone() + "initial = '3 kWh'",
            &[phrase!("at most the `capacity` of 2000 Wh")],
        ),
        (
            car.replace("10:30", "10:20"),
            &[phrase!("line 19"), "quarter-hour"],
        ),
        (car.replace("energy", "buy"), &[phrase!("a trip has no `buy`")]),
        (
            car.replace("4 kW", "1 kW") + "initial = '0 Wh'",
            &[
                phrase!("1 June 2026 10:30"),
                phrase!("needs 1000 Wh"),
                phrase!("at most 450 Wh"),
            ],
        ),
        (
            car.replace(
                "kWh' }]",
                "kWh' }, { from = '10:00', until = '11:00', energy = '0 Wh' }]",
            ),
            &[phrase!("after the previous one")],
        ),
    ] {
        refused(&text, &[("m.csv", &values)], words);
    }
}

const SCHEDULE: &str = "time,member,energy_wh\n2026-06-01T12:00+02:00,a,1000\n2026-06-01T10:15Z,a,0\n2026-06-01T10:30Z,a,-400\n\
                        2026-06-01T10:45Z,a,-600\n";

#[test]
fn a_schedule_is_followed_or_refused_with_its_line() {
    let (text, values) = (text(TARIFF, 100, "{ schedule = 's.csv' }", ""), values());
    let (study, _) = folder::study(&text, &[("m.csv", &values), ("s.csv", SCHEDULE)]).expect("it runs");
    assert_eq!(
        numbers(&study, "quarters", "stored_wh"),
        [1_000.0, 1_000.0, 600.0, 0.0]
    );
    for (from, to, words) in [
        ("-600", "-601", [phrase!("s.csv: line 5"), phrase!("only 600 Wh")]),
        ("1000", "1001", [phrase!("s.csv: line 2"), phrase!("power limit")]),
        (
            "-400",
            "-0.4",
            [phrase!("s.csv: line 4"), phrase!("whole watt-hours")],
        ),
        ("10:15Z", "10:15", [phrase!("s.csv: line 3"), "offset"]),
        (
            "10:15Z",
            "10:00Z",
            [phrase!("s.csv: line 3"), phrase!("in line 2")],
        ),
        (
            "10:15Z",
            "09:15Z",
            [phrase!("s.csv: line 4"), phrase!("no row for 1 June 2026 10:15")],
        ),
        (
            "a,0",
            "c,0",
            [phrase!("s.csv: line 3"), phrase!("unknown member")],
        ),
        (",a,", ",b,", ["s.csv", phrase!("no rows for a")]),
        ("energy_wh", "kwh", [phrase!("s.csv: line 1"), "energy_wh"]),
    ] {
        refused(
            &text,
            &[("m.csv", &values), ("s.csv", &SCHEDULE.replace(from, to))],
            &words,
        );
    }
}

#[test]
fn a_schedule_is_read_from_parquet_with_nullable_columns() {
    let run = |amounts: [Option<i64>; 4]| {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("s.parquet");
        let schema =
            "message t { required int64 epoch; optional binary member (UTF8); optional int64 energy_wh; }";
        let file = std::fs::File::create(&path).expect("created");
        let mut writer = gridseal_table::Writer::new(schema, Vec::new(), &[], file).expect("a schema");
        let written = writer.group(|group| {
            group.longs((1_780_308_000 / 900..).take(4))?;
            group.optional_texts((0..4).map(|_| Some("a".into())))?;
            group.optional_longs(amounts.into_iter())
        });
        written.and_then(|()| writer.finish()).expect("written");
        let control = format!("{{ schedule = '{}' }}", path.display());
        folder::study(&text(TARIFF, 100, &control, ""), &[("m.csv", &values())]).map(|(study, _)| study)
    };
    let study = run([700, 0, -400, 0].map(Some)).expect("it runs");
    assert_eq!(
        numbers(&study, "quarters", "stored_wh"),
        [700.0, 700.0, 300.0, 300.0]
    );
    for (last, words) in [
        (Some(-301), phrase!("s.parquet: row 4")),
        (None, phrase!("row 4: an empty cell is invalid")),
    ] {
        let error = run([Some(700), Some(0), Some(-400), last])
            .err()
            .expect("refused");
        assert!(error.says(words), "{error}");
    }
}

#[test]
fn a_community_battery_plans_with_the_share_of_an_agreement() {
    // The farm produces 10 kWh in each of the first two quarter-hours.
    let values = meters(&[
        ("Farm", &[(0, 5_000), (0, 5_000), (0, 0), (0, 0)]),
        ("Dairy", &[(500, 0); 4]),
    ]);
    let terms = community(&["Dairy", "Farm"], "buy = '30 ct'\nsell = '8 ct'")
        + "scale_production = '200 %'
        [[ppa]]\nname = 'sun'\nseller = 'Farm'\nbuyer = 'Dairy'\nprice = '10 ct'\ndelivery = 'as_available'
        [[battery]]\nname = 'b'\nmembers = ['Dairy']\ncapacity = '5 kWh'\npower = '20 kW'\nefficiency = '100 %'\ncontrol = 'community'
        [sweep]\n'ppa.sun.share' = ['100 %', '10 %', '7 %']";
    let (study, _folder) = folder::study(&terms, &[("m.csv", &values)]).expect("it runs");

    // The dairy needs 2,000 Wh, and its battery lets it use all that it has contracted.
    let from_grid = study
        .variants
        .iter()
        .map(|(_, outcome)| outcome.accounts[0].from_grid);
    assert_eq!(Vec::from_iter(from_grid), [2_000, 0, 0, 600]);
}

#[test]
fn a_community_battery_plans_against_what_other_agreements_leave() {
    let values = meters(&[
        ("Roof", &[(0, 1_000), (0, 1_000), (0, 1_000), (0, 0)]),
        ("Flat", &[(0, 0), (0, 0), (0, 0), (4_000, 0)]),
        ("Shop", &[(1_000, 0), (0, 0), (0, 0), (0, 0)]),
    ]);
    // An agreement for all that is available leaves the battery nothing, but only if it comes first.
    for (priority, delivery, charged) in [
        (1, "matched", [0.0, 1_000.0, 1_000.0, 0.0]),
        (3, "matched", [0.0, 1_000.0, 1_000.0, 0.0]),
        (3, "as_available", [0.0, 1_000.0, 1_000.0, 0.0]),
        (1, "as_available", [0.0; 4]),
    ] {
        let terms = community(&["Roof", "Flat", "Shop"], "buy = '30 ct'\nsell = '4 ct'")
            + &format!(
                "[[ppa]]\nseller = 'Roof'\nbuyer = 'Flat'\nprice = '15 ct'\npriority = 2
                [[ppa]]\nseller = 'Roof'\nbuyer = 'Shop'\nprice = '15 ct'\npriority = {priority}\ndelivery = '{delivery}'
                [[battery]]\nname = 'b'\nmembers = ['Flat']\ncapacity = '3 kWh'\npower = '12 kW'\nefficiency = '90 %'\ncontrol = 'community'"
            );
        let study = run(&terms, &values);

        assert_eq!(
            numbers(&study, "quarters", "charged_wh"),
            charged,
            "{priority} {delivery}"
        );
        assert_eq!(column(&study, "variants", "battery_gap"), ["", ""]);
    }
}

#[test]
fn a_plan_that_may_not_be_optimal_costs_no_more_than_an_idle_battery_or_own_bill() {
    // The plan stores `a`'s energy at the members' mean feed-in price, though `a` would get 28 ct for it.
    let values = meters(&[
        ("a", &[(0, 1_000), (0, 0)]),
        ("b", &[(0, 0), (600, 0)]),
        ("c", &[(0, 9_000), (0, 0)]),
    ]);
    let rest = format!(
        "{SHARING}[[tariff]]\nname = 'new'\nbuy = '30 ct'\nsell = '7 ct'\n[[member]]\nname = 'c'\ntariff = 'new'\n\
         [[variant]]\nname = 'idle'\nbattery = false\n\
         [[variant]]\nname = 'own'\nbattery = [{{ name = 'home', control = 'own-bill' }}]\n"
    );

    for (sell, is_idle) in [("28 ct", true), ("8 ct", false)] {
        let tariff = format!("buy = '30 ct'\nsell = '{sell}'");
        let study = run(&text(&tariff, 90, "'community'", &rest), &values);
        let [_, planned, idle, own] = numbers(&study, "variants", "bill")[..] else {
            panic!("four variants");
        };
        assert!(
            planned <= idle && planned <= own,
            "{sell}: {planned} {idle} {own}"
        );
        assert_eq!(planned == idle, is_idle, "{sell}");
    }
}
