//! Studies with lines, on cases that can be computed by hand. The laws of one step are tested beside its
//! function.

mod agents;
mod errors;
mod laws;
mod plans;

use loggen::Rng;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};
use study::Study;
use test_size::quick_or_full;

use crate::certified;
use crate::folder::{self, column, community, meters};

const TARIFF: &str = "buy = '30 ct'\nsell = '10 ct'";
const ISLAND: &str = "[[line]]\nname = 'root'\nimport = '0 W'\nexport = '0 W'\n";
const SHARING: &str = "[sharing]\nkey = 'dynamic'\nprice = '20 ct'\n";
const QUARTERS: &str = "[results]\nmember_quarters = true\n";
/// A sunny quarter-hour and a dark one.
const VILLAGE: [&[(i64, i64)]; 3] = [
    &[(0, 2_000), (200, 0)],
    &[(600, 0), (1_200, 0)],
    &[(200, 0), (400, 0)],
];

/// Runs a study of the members A, B and so on.
fn run(values: &[&[(i64, i64)]], terms: &str) -> Study {
    let names = &["A", "B", "C"][..values.len()];
    let values = meters(&Vec::from_iter(names.iter().copied().zip(values.iter().copied())));
    let text = format!("grid_co2 = '1000 g/kWh'\n{}{terms}", community(names, TARIFF));
    let study = folder::study(&text, &[("m.csv", &values)]);
    study.unwrap_or_else(|error| panic!("{error}\n{text}")).0
}

/// Returns a lossless battery of A's that can fill up in one quarter-hour.
fn battery(name: &str, rest: &str) -> String {
    format!(
        "[[battery]]\nname = '{name}'\nmembers = ['A']\ncapacity = '1 kWh'\npower = '4 kW'\nefficiency = '100 %'\n{rest}\n"
    )
}

fn village(rest: &str) -> Study {
    let store = battery("store", "control = 'own-use'\nshared = true");
    run(&VILLAGE, &format!("{ISLAND}{store}{rest}"))
}

/// Returns a column's numbers in the rows of the variant with this index.
fn of(study: &Study, variant: usize, table: &str, name: &str) -> Vec<f64> {
    let rows = column(study, table, "variant")
        .into_iter()
        .zip(column(study, table, name));
    let own = rows.filter(|(of, _)| *of == study.variants[variant].0.name);
    own.map(|(_, cell)| cell.parse().expect("a number")).collect()
}

fn warnings(study: &Study) -> String {
    study.assess().expect("assessed").warnings().join("\n")
}

#[test]
fn members_behind_a_full_feeder_export_the_same_fraction() {
    let lines = "[[line]]\nname = 'lane'\nparent = 'feeder'\nmembers = ['A']\nexport = '4 kW'\n\
                 [[line]]\nname = 'feeder'\nexport = '12 kW'\n";
    let study = run(&[&[(0, 4_000)], &[(0, 3_000)], &[(0, 1_000)]], lines);
    assert_eq!(column(&study, "members", "to_grid_wh"), ["1000", "1500", "500"]);
    assert_eq!(column(&study, "members", "curtailed_wh"), ["3000", "1500", "500"]);
    assert_eq!(column(&study, "members", "produced_wh"), ["4000", "3000", "1000"]);
    assert_eq!(column(&study, "line_quarters", "line"), ["feeder", "lane"]);
    assert_eq!(column(&study, "line_quarters", "flow_wh"), ["-3000", "-1000"]);
    assert_eq!(of(&study, 0, "variants", "self_consumption"), [0.0]);
}

#[test]
fn only_a_shared_battery_serves_the_neighbours_on_an_island() {
    let unshared = "[[variant]]\nname = 'unshared'\nbattery = [{ name = 'store', shared = false }]";
    let study = village(&format!("{QUARTERS}{unshared}"));
    let quarters = |variant, name| of(&study, variant, "member_quarters", name);
    assert_eq!(quarters(1, "stored_wh"), [1_000, 0, 0, 0, 0, 0].map(f64::from));
    assert_eq!(quarters(1, "curtailed_wh"), [200, 0, 0, 0, 0, 0].map(f64::from));
    assert_eq!(quarters(1, "unserved_wh"), [0, 0, 0, 0, 600, 200].map(f64::from));
    assert_eq!(
        quarters(2, "unserved_wh"),
        [0, 0, 0, 0, 1_200, 400].map(f64::from)
    );
    assert_eq!(of(&study, 1, "members", "unserved_hours"), [0.0, 0.25, 0.25]);
    assert_eq!(column(&study, "variants", "unserved_wh"), ["1800", "800", "1600"]);
    assert_eq!(of(&study, 1, "quarters", "unserved_wh"), [0.0, 800.0]);
}

#[test]
fn darkness_is_neither_self_sufficiency_nor_a_silent_saving_and_emits_nothing() {
    let generator = "[[variant]]\nname = 'generator'\nline = [{ name = 'root', import = '4 kW', batteries_first = true }]";
    let study = village(&format!("{SHARING}{generator}"));
    assert_eq!(column(&study, "variants", "used_wh"), ["2600"; 3]);
    assert_eq!(column(&study, "variants", "produced_wh"), ["2000"; 3]);
    assert_eq!(
        of(&study, 1, "members", "self_sufficiency"),
        [1.0, 0.666_667, 0.666_667]
    );
    assert_eq!(of(&study, 1, "variants", "self_consumption"), [0.9]);
    assert_eq!(of(&study, 1, "variants", "co2_g"), [0.0]);
    // The generator supplies what was unserved, at a price, and covers no more by members.
    assert_eq!(of(&study, 2, "variants", "co2_g"), [800.0]);
    assert_eq!(
        of(&study, 2, "variants", "self_sufficiency"),
        of(&study, 1, "variants", "self_sufficiency")
    );
    assert!(of(&study, 2, "variants", "saving") < of(&study, 1, "variants", "saving"));
    assert!(warnings(&study).says(phrase!(
        "as agreed, generator: `saving` compares bills with different unserved"
    )));
    let folder = tempfile::tempdir().expect("a folder");
    study.write(folder.path()).expect("written");
    let page = std::fs::read_to_string(folder.path().join("report.html")).expect("the report");
    let (_, data) = page.split_once("id=\"data\">").expect("the data");
    let data: Value = serde_json::from_str(data.split_once("</script>").expect("its end").0).expect("JSON");
    assert_eq!(data["agreed"], 1);
    assert_eq!(data["headline"], 2, "the variant that saves most is darker");
    let unserved = &data["charts"][1]["lines"]["unserved"];
    assert_eq!(
        [&unserved["members"], &unserved["wh"]],
        [&json!([1, 2]), &json!([[0, 600], [0, 200]])]
    );
    assert_eq!(data["charts"][1]["days"]["unserved"], json!([0.8]));
    assert_eq!(data["charts"][1]["day"]["unserved"], json!([0.0, 0.8]));
    assert!(data["charts"][2]["days"]["unserved"].is_null());
    let root = &data["charts"][2]["lines"]["lines"][0];
    assert_eq!(
        [&root["import"], &root["peak_import"], &root["full_hours"]],
        [4.0, 3.2, 0.25]
    );
    // A later study without lines leaves none of their tables behind.
    run(&VILLAGE, SHARING).write(folder.path()).expect("written");
    assert!(!folder.path().join("line_quarters.csv").exists());
}

#[test]
fn the_same_unserved_energy_needs_no_warning() {
    assert_eq!(warnings(&run(&VILLAGE, &format!("{ISLAND}{SHARING}"))), "");
    let without_lines = run(&VILLAGE, &battery("store", "control = 'own-use'\nshared = true"));
    assert!(warnings(&without_lines).says(phrase!("`shared` has no effect")));
}

#[test]
fn curtailed_energy_earns_nothing_under_any_contract() {
    let values = meters(&[("A", &[(0, 1_000)]), ("B", &[(100, 0)])]);
    let prices = "start,price\n2026-06-01T10:00:00Z,5\n2026-06-01T10:15:00Z,6\n";
    for (delivery, received) in [
        ("'as_available'", 0.06),
        ("'as_available'\nshare = '50 %'", 0.03),
        ("'firm'\nshare = '100 %'", 0.06),
        ("'cfd'\nindex = 'spot'", 0.045),
    ] {
        let text = community(&["A", "B"], TARIFF)
            + "[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'price'\nunit = 'ct/kWh'\n\
               [[line]]\nname = 'root'\nexport = '800 W'\n\
               [[ppa]]\nseller = 'A'\nbuyer = 'B'\nprice = '20 ct'\ndelivery = "
            + delivery;
        let (study, _) = folder::study(&text, &[("m.csv", &values), ("p.csv", prices)]).expect("it runs");
        assert_eq!(
            study.variants[1].1.accounts[0].received as f64 / 1e6,
            received,
            "{delivery}"
        );
    }
}

#[test]
fn unserved_energy_matches_no_contracted_production() {
    // B gets 1,000 Wh on paper, but its line carries only 250.
    let terms = "[[line]]\nname = 'root'\n[[line]]\nname = 'lane'\nparent = 'root'\nmembers = ['B']\nimport = '1 kW'\n\
                 [[ppa]]\nseller = 'A'\nbuyer = 'B'\nprice = '20 ct'\ndelivery = 'as_available'";
    let study = run(&[&[(0, 1_000)], &[(1_000, 0)]], terms);
    for name in ["matching_hourly", "matching_period", "self_sufficiency"] {
        assert_eq!(of(&study, 1, "variants", name), [0.25], "{name}");
    }
}

#[test]
fn batteries_first_spares_the_generator_and_a_sweep_varies_the_lines() {
    let store = battery("store", "control = 'own-use'\nshared = true");
    let terms = format!(
        "{ISLAND}{store}[sweep]\n'line.root.batteries_first' = [false, true]\n'line.root.import' = ['4 kW', false]"
    );
    let study = run(&VILLAGE, &terms);
    let flows = [1, 2, 3, 4].map(|variant| of(&study, variant, "line_quarters", "flow_wh")[1]);
    assert_eq!(flows, [1_000.0, 1_600.0, 800.0, 800.0]);
}

#[test]
fn a_variant_can_add_lines_or_remove_them() {
    let added = run(
        &VILLAGE,
        "[[variant]]\nname = 'island'\nline = [{ name = 'root', import = '0 W' }]",
    );
    assert_eq!(column(&added, "variants", "unserved_wh"), ["0", "1800"]);
    let removed = run(
        &VILLAGE,
        &format!("{ISLAND}[[variant]]\nname = 'grid'\nline = false"),
    );
    assert_eq!(column(&removed, "variants", "unserved_wh"), ["1800", "0"]);
    assert_eq!(of(&removed, 1, "variants", "saving_by_trading"), [0.0]);
}

#[test]
fn a_battery_takes_exactly_the_energy_assigned() {
    // 100 Wh would store as much as 101, and leave 1 Wh to be curtailed.
    let store = battery("store", "control = 'own-use'").replace("100 %", "95 %");
    let study = run(&[&[(0, 101)]], &format!("{ISLAND}{store}"));
    let figures = ["charged_wh", "stored_wh", "curtailed_wh"].map(|name| of(&study, 1, "variants", name)[0]);
    assert_eq!(figures, [101.0, 95.0, 0.0]);
}

#[test]
fn a_members_batteries_give_way_in_the_order_of_the_file() {
    // Planning puts `own-use` first. The lossy battery shows in the total which one has charged.
    let first = battery("first", "control = 'community'\nshared = true").replace("100 %", "50 %");
    let second = battery("second", "control = 'own-use'\nshared = true");
    let study = run(&[&[(0, 0)], &[(0, 600)]], &format!("{ISLAND}{first}{second}"));
    assert_eq!(of(&study, 1, "variants", "stored_wh"), [300.0]);
}

#[test]
fn a_schedule_is_followed_as_far_as_possible_with_a_warning_and_no_gap() {
    let store = battery("store", "control = 'community'");
    let line = "[[line]]\nname = 'root'\n[[line]]\nname = 'lane'\nparent = 'root'\nmembers = ['A']\nimport = '1 kW'\n";
    let study = run(
        &[&[(0, 0), (0, 0)], &[(0, 1_000), (1_000, 0)]],
        &format!("{line}{store}{SHARING}"),
    );
    assert_eq!(of(&study, 1, "quarters", "charged_wh"), [250.0, 0.0]);
    assert_eq!(of(&study, 1, "quarters", "discharged_wh"), [0.0, 250.0]);
    assert!(warnings(&study).says(phrase!("depart from their schedules by 1500 Wh")));
    let frames = study.assess().expect("assessed").frames().expect("frames");
    assert!(frames[0].columns.iter().all(|(name, _)| *name != "battery_gap"));
    assert!(frames.iter().any(|frame| frame.name == "line_quarters"));
}

#[test]
fn a_car_postpones_charging_and_what_its_trip_needs_is_cut_first() {
    let car = "[[battery]]\nname = 'car'\nmembers = ['A']\ncapacity = '4 kWh'\npower = '4 kW'\nefficiency = '100 %'\n\
               control = 'on-arrival'\ninitial = '0 Wh'\ntrips = [{ from = '10:30', until = '10:45', energy = '1 kWh' }]\n";
    let line = "[[line]]\nname = 'root'\nimport = '2 kW'\n";
    let own_use = "[[variant]]\nname = 'own use'\nbattery = [{ name = 'car', control = 'own-use' }]";
    let study = run(&[&[(300, 0); 4]], &format!("{line}{car}{own_use}"));
    // Of the 800 Wh that are missing before the trip, 600 are charged elsewhere.
    assert_eq!(
        of(&study, 1, "quarters", "charged_wh"),
        [200, 800, 0, 200].map(f64::from)
    );
    assert_eq!(
        of(&study, 1, "quarters", "unserved_wh"),
        [0, 600, 0, 0].map(f64::from)
    );
    assert_eq!(
        of(&study, 1, "quarters", "from_grid_wh"),
        [500, 500, 300, 500].map(f64::from)
    );
    // No trip needs the charge that `own-use` aims at for the end of the study.
    assert_eq!(of(&study, 2, "quarters", "unserved_wh")[2..], [0.0; 2]);
    let epoch = study.values.first + 1;
    let replay = study::Replay::new(study.into(), 1, epoch..epoch + 1).expect("a replay");
    assert_eq!(replay.net_draw(epoch, 0), (500, 300));
}

#[test]
fn behind_a_root_with_a_limit_of_zero_the_communitys_figures_follow_its_flow() {
    // The supplier resells 800 Wh of A's 2,000 in the sun, and 1,800 are needed in the dark.
    for (limits, expected) in [
        ("import = '0 W'\nexport = '0 W'", [0.0, 0.0, 0.307_692, 0.4]),
        ("import = '0 W'", [0.0, 0.0, 0.307_692, 0.4]),
        ("import = '2 kW'\nexport = '0 W'", [500.0, 500.0, 0.307_692, 0.4]),
        ("import = '2 kW'", [1_300.0, 800.0, 0.0, 0.0]),
    ] {
        let study = run(&VILLAGE, &format!("[[line]]\nname = 'root'\n{limits}"));
        let names = ["co2_g", "peak_wh", "self_sufficiency", "self_consumption"];
        assert_eq!(
            names.map(|name| of(&study, 0, "variants", name)[0]),
            expected,
            "{limits}"
        );
    }
}

#[test]
fn one_root_limit_of_zero_makes_all_variants_follow_the_net_flow() {
    // A's surplus covers the others' 800 Wh in the first quarter-hour, although nobody trades.
    for (export, expected) in [("0 W", "1800"), ("8 W", "2600")] {
        let variant = |limit: &str| {
            format!("[[variant]]\nname = '{limit}'\nline = [{{ name = 'root', export = '{limit}' }}]\n")
        };
        let sweep = format!("[[line]]\nname = 'root'\n[sweep]\n'line.root.export' = ['4 W', '{export}']");
        for terms in [variant("4 W") + &variant(export), sweep] {
            let study = run(&VILLAGE, &terms);
            assert_eq!(column(&study, "variants", "co2_g"), [expected; 3], "{terms}");
            let sufficiency = column(&study, "variants", "self_sufficiency");
            assert!(sufficiency.iter().all(|own| *own == sufficiency[0]), "{terms}");
        }
    }
}

#[test]
fn the_net_flow_is_the_roots_flow_under_any_terms() {
    for seed in 0..quick_or_full(2, 8) {
        let (text, files) = certified::draw(&mut Rng(seed), certified::LENGTH);
        let text = text
            .lines()
            .filter(|line| !line.starts_with("grid_co2"))
            .collect::<Vec<_>>()
            .join("\n");
        let text = format!(
            "grid_co2 = '1000 g/kWh'\n{text}\n[[line]]\nname = 'root'\nimport = '2 kW'\nexport = '0 W'"
        );
        let (study, _folder) = certified::run(&text, &files);

        let total = |table: &str, name: &str| -> i64 {
            let cells = column(&study, table, name);
            cells
                .iter()
                .map(|cell| cell.parse::<i64>().expect("a number"))
                .sum()
        };
        assert_eq!(
            total("variants", "co2_g"),
            total("line_quarters", "flow_wh"),
            "{text}"
        );
    }
}
