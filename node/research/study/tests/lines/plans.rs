//! Planned batteries behind lines.

use phrases::{Says as _, phrase};

use super::{SHARING, TARIFF, battery, of, run, warnings};
use crate::certified::{self, FIRST};
use crate::folder::{column, community, meters};

/// Energy is cheap at 10:00, and dear from 10:45 on.
const RATES: &str = "[[variant]]\nname = 'rates'\ntariff = [{ name = 'standard', sell = '0 ct', at = [\
    { from = '10:00', until = '10:15', buy = '20 ct' }, { from = '10:45', until = '12:00', buy = '50 ct' }] }]\n";

#[test]
fn a_planned_car_makes_up_trimmed_charging_and_own_use_gets_advice() {
    let lane = "[[line]]\nname = 'root'\n[[line]]\nname = 'lane'\nparent = 'root'\nmembers = ['A']\nimport = '1600 W'\n";
    let trip = "initial = '0 Wh'\ntrips = [{ from = '11:00', until = '12:00', energy = '1 kWh' }]";
    for (control, charged, unserved) in [
        ("own-bill", [400, 400, 200, 0, 0], 0.0),
        ("community", [400, 400, 200, 0, 0], 0.0),
        ("own-use", [0, 0, 0, 1_000, 0], 600.0),
    ] {
        let car = battery("car", &format!("control = '{control}'\n{trip}"));
        let study = run(&[&[(0, 0); 5]], &format!("{lane}{car}{SHARING}"));
        assert_eq!(
            of(&study, 1, "quarters", "charged_wh"),
            charged.map(f64::from),
            "{control}"
        );
        assert_eq!(of(&study, 1, "variants", "unserved_wh"), [unserved]);
        assert_eq!(
            warnings(&study).contains("control = \"own-bill\""),
            unserved > 0.0
        );
    }
}

#[test]
fn a_stationary_battery_makes_up_only_until_its_plan_discharges() {
    let terms = format!(
        "[[line]]\nname = 'root'\nimport = '800 W'\n{}{RATES}",
        battery("store", "control = 'own-bill'")
    );
    let study = run(&[&[&[(0, 0); 3][..], &[(190, 0); 5]].concat()], &terms);
    assert_eq!(
        of(&study, 2, "quarters", "stored_wh"),
        [200, 400, 600, 600, 570, 380, 190, 0].map(f64::from)
    );
}

#[test]
fn a_given_schedule_is_not_made_up() {
    let text = community(&["A"], TARIFF)
        + "[[line]]\nname = 'root'\nimport = '1 kW'\n"
        + &battery("store", "control = { schedule = 's.csv' }");
    let schedule = format!("epoch,member,energy_wh\n{FIRST},A,1000\n{},A,0\n", FIRST + 1);
    let (study, _) = certified::run(
        &text,
        &[("m.csv", meters(&[("A", &[(0, 0); 2])])), ("s.csv", schedule)],
    );
    assert_eq!(of(&study, 1, "quarters", "charged_wh"), [250.0, 0.0]);
}

const GENERATOR: &str = "[[line]]\nname = 'root'\nimport = '2 kW'\nexport = '0 W'\n";
const EVENING: [&[(i64, i64)]; 3] = [&[(0, 0); 3], &[(100, 0), (100, 0), (1_000, 0)], &[(0, 0); 3]];

#[test]
fn community_prepares_for_the_roots_whole_flow_although_darkness_is_cheaper() {
    let store = battery("store", "control = 'community'").replace("100 %", "90 %");
    // Under the last two, the battery's owner can't sell to B, and its own schedule gives lower bills.
    let fixed = "[sharing]\nkey = 'fixed'\nprice = '20 ct'\nshares = { C = '100 %' }";
    for trading in [
        SHARING,
        fixed,
        "[[ppa]]\nseller = 'A'\nbuyer = 'C'\nprice = '20 ct'",
    ] {
        let study = run(&EVENING, &format!("{GENERATOR}{store}{trading}"));
        assert_eq!(
            column(&study, "variants", "unserved_wh"),
            ["500", "0"],
            "{trading}"
        );
        assert!(!warnings(&study).contains("depart"), "{trading}");
    }
    assert!(warnings(&run(&EVENING, &format!("{GENERATOR}{store}"))).says(phrase!("nobody trades")));
}

#[test]
fn each_limit_of_a_sweep_gets_its_own_plan() {
    let store = battery("store", "control = 'community'");
    let sweep = "[sweep]\n'line.root.import' = ['4 kW', '3 kW', '1 kW']";
    let study = run(&EVENING, &format!("{GENERATOR}{store}{SHARING}{sweep}"));
    assert_eq!(
        column(&study, "variants", "discharged_wh")[1..],
        ["0", "250", "300"]
    );
}

#[test]
fn community_keeps_room_for_the_surplus_that_the_root_cannot_export() {
    let terms = format!(
        "[[line]]\nname = 'root'\nexport = '4 kW'\n{}{SHARING}",
        battery("store", "control = 'community'")
    );
    let study = run(&[&[(0, 0); 3], &[(0, 1_000), (0, 2_000), (1_000, 0)]], &terms);
    assert_eq!(column(&study, "variants", "curtailed_wh"), ["1000", "0"]);
}
