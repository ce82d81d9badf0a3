//! Features in combination, on cases that can be computed by hand.

use ledger::state::rules_version::NEWEST;
use phrases::{Says as _, phrase};
use study::Study;

use crate::certified::{FIRST, certify};
use crate::folder::{self, column, community, meters, refused};

const FLAT: &str = "buy = '30 ct'\nsell = '8 ct'";
const CHEAP_FIRST: &str =
    "buy = '30 ct'\nsell = '8 ct'\nat = [{ from = '10:00', until = '10:15', buy = '20 ct' }]";
const SHARING: &str = "[sharing]\nkey = 'dynamic'\nprice = '12 ct'\n";
const BATTERY: &str = "[[battery]]\nname = 'b'\nmembers = ['A']\ncapacity = '1 kWh'\npower = '4 kW'\nefficiency = '100 %'\ncontrol = 'community'\n";
const NAMES: [&str; 13] = ["A", "B", "C", "D", "E", "F", "G", "H", "I", "J", "K", "L", "M"];

/// Runs members with these net loads. `rest` follows the keys of the last member.
fn run(tariff: &str, loads: &[&[i64]], rest: &str) -> Study {
    let flows: Vec<Vec<_>> = loads
        .iter()
        .map(|net| net.iter().map(|net| (*net.max(&0), -net.min(&0))).collect())
        .collect();
    let values: Vec<_> = NAMES.into_iter().zip(flows.iter().map(Vec::as_slice)).collect();
    let prices = "start,price\n2026-06-01T10:00Z,7\n2026-06-01T10:15Z,7\n";
    let text = community(&NAMES[..loads.len()], tariff) + rest;
    folder::study(&text, &[("m.csv", &meters(&values)), ("p.csv", prices)])
        .expect("it runs")
        .0
}

fn last(study: &Study, name: &str) -> String {
    column(study, "variants", name).pop().expect("a row")
}

fn warnings(study: &Study) -> String {
    study.assess().expect("assessed").warnings().join("\n")
}

#[test]
fn a_car_saves_nothing_on_a_flat_tariff_and_another_final_charge_is_pointed_out() {
    let car = BATTERY.replace("1 kWh", "50 kWh")
        + "trips = [{ from = '08:00', until = '17:00', energy = '8 kWh' }]\n";
    // The study ends during a trip, with a return, while charging, and with a full battery.
    for length in [96, 124, 126, 180] {
        let study = run(FLAT, &[&vec![100; length]], &car);
        assert_eq!([last(&study, "saving"), warnings(&study)], ["0.000000", ""]);
    }
    let study = run(
        FLAT,
        &[&[100; 180]],
        &(car + "[[variant]]\nname = 'small'\nbattery = [{ name = 'b', capacity = '20 kWh' }]"),
    );
    assert!(warnings(&study).says_first(phrase!("small: cars end with another charge")));
}

#[test]
fn community_batteries_are_planned_for_each_coalition_or_the_figures_are_left_out() {
    let terms = format!("{BATTERY}{SHARING}[fairness]\nshapley = 'exact'");
    let study = run(CHEAP_FIRST, &[&[0, 0], &[0, 1_000]], &terms);
    assert_eq!(
        column(&study, "members", "shapley")[2..],
        ["-0.050000", "0.250000"]
    );
    let figures = [
        "coalitions_better_alone",
        "worst_coalition",
        "worst_coalition_gain",
    ];
    assert_eq!(figures.map(|name| last(&study, name)), ["1", "A", "0.080000"]);
    let notes = run(CHEAP_FIRST, &[&[0, 1_000][..]; 13], &terms)
        .assess()
        .expect("assessed")
        .notes()
        .concat();
    assert!(
        notes.says(phrase!("figures are left out")) && notes.omits(phrase!("better alone")),
        "{notes}"
    );
}

#[test]
fn a_firm_sellers_shortfall_does_not_block_sharing() {
    let ppa = "[[ppa]]\nseller = 'A'\nbuyer = 'B'\ndelivery = 'firm'\nat_most = '1 kWh'\nprice = '10 ct'\n";
    let study = run(
        FLAT,
        &[&[0], &[1_000], &[-1_000], &[1_000]],
        &format!("{ppa}{SHARING}"),
    );
    assert_eq!(
        ["from_grid_wh", "to_grid_wh", "bill"].map(|name| last(&study, name)),
        ["1000", "0", "0.300000"]
    );

    // A ledger would take it from the surplus, unless the sharing has a pool of its own.
    let out = tempfile::tempdir().expect("a folder");
    certify([NEWEST; 2], &study, FIRST..FIRST + 1, out.path()).expect("sealed as in the study");
}

#[test]
fn a_community_battery_charges_only_for_loads_that_it_can_reach() {
    let ppa = "[[ppa]]\nseller = 'A'\nbuyer = 'B'\nprice = '7 ct'\n";
    let spot = "[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'price'\nunit = 'ct/kWh'";
    let owner =
        |terms: &str| format!("{SHARING}[[variant]]\nname = 'v'\nmember = [{{ name = 'A', {terms} }}]");
    for (terms, charged) in [
        (SHARING.to_owned(), "1000"),
        (owner("from = '2026-07-01'"), "0"),
        (owner("participation = '10 %'"), "0"),
        (format!("{ppa}delivery = 'cfd'\nindex = 'spot'\n{spot}"), "0"),
        (format!("{ppa}at_most = '300 Wh'"), "300"),
        (format!("{ppa}valid_from = '2026-07-01'"), "0"),
        (ppa.replace('B', "C"), "0"),
        (
            SHARING.replace("dynamic", "fixed") + "shares = { C = '100 %' }",
            "0",
        ),
    ] {
        let study = run(
            CHEAP_FIRST,
            &[&[0, 0], &[0, 1_000], &[0, 0]],
            &format!("{BATTERY}{terms}"),
        );
        assert_eq!(last(&study, "charged_wh"), charged, "{terms}");
    }
    let mut need = [0; 98];
    (need[1], need[97]) = (1_000, 400);
    let study = run(
        CHEAP_FIRST,
        &[&[0; 98], &need],
        &(BATTERY.to_owned() + &owner("from = '2026-06-02'")),
    );
    assert_eq!(last(&study, "saving"), "0.040000");
}

#[test]
fn an_empty_battery_has_no_gap_and_prices_that_defeat_the_optimiser_are_pointed_out() {
    let empty = BATTERY.replace("1 kWh", "0 kWh").replace("100 %", "90 %") + SHARING;
    let study = run("buy = '30 ct'\nsell = '-10 ct'", &[&[-1_000; 4], &[0; 4]], &empty);
    assert_eq!([last(&study, "battery_gap"), warnings(&study)], ["0.000000", ""]);
    let study = run(
        "buy = '30 ct'\nsell = '40 ct'",
        &[&[0; 4]],
        &BATTERY.replace("community", "own-bill"),
    );
    assert!(warnings(&study).says(phrase!("may not be optimal")));
}

#[test]
fn equal_sellers_take_turns_with_the_remainder_and_are_paid_for_their_energy() {
    for (length, sold) in [(96, [320; 3]), (1, [3, 4, 3])] {
        let roof = vec![-500; length];
        let study = run(FLAT, &[&roof, &roof, &roof, &vec![10; length]], SHARING);
        for (account, sold) in study.variants[1].1.accounts.iter().zip(sold) {
            assert_eq!((account.sold, account.received), (sold, sold * 120));
        }
    }
}

#[test]
fn a_variant_drops_blocks_and_a_sweep_adds_random_bids() {
    let rest = "[market]\nkind = 'uniform'\n[[variant]]\nname = 'v'\nsharing = false\nmarket = false\n[sweep]\n'market.bids.random' = [1, 2]";
    let study = run(FLAT, &[&[-1_000], &[1_000]], &format!("{SHARING}{rest}"));
    assert_eq!(
        column(&study, "variants", "from_community_wh"),
        ["0", "1000", "1000", "0"]
    );
}

#[test]
fn misleading_terms_are_refused_with_what_to_write() {
    let flat = community(&["A"], FLAT) + SHARING;
    for (text, words) in [
        (
            community(&["A"], CHEAP_FIRST).replace("time_zone = 'UTC'", ""),
            phrase!("no `time_zone`"),
        ),
        (
            flat.clone() + "[[variant]]\nname = 'v'\nsharing = {}",
            phrase!("write sharing = false"),
        ),
        (flat.replace("'30 ct'", "0.3"), phrase!("write \"30 ct\"")),
        (
            flat.replace("'12 ct'", "['12 ct']"),
            phrase!("or \"30 %\" (in `price`)"),
        ),
        (
            flat.replace("price = '12 ct'", "[sharing.price]\nseries = 's'"),
            phrase!("unknown series \"s\""),
        ),
    ] {
        refused(&text, &[], &[words]);
    }
}
