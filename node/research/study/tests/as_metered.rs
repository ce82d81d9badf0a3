//! A flexible load under `on-arrival` is no different from its meter among its owner's.

use std::fmt::Write as _;

use loggen::Rng;
use serde_json::Value;
use study::{FrameColumn, Study};
use test_size::quick_or_full;

use crate::folder::{self, meters};

const STEPS: usize = 24;
const NAMES: [&str; 4] = ["A", "B", "C", "D"];
/// The columns that, as documented, count a flexible load as a battery.
const OF_BATTERIES: [&str; 7] = [
    "used_wh",
    "own_use_wh",
    "charged_wh",
    "discharged_wh",
    "stored_wh",
    "shifted_wh",
    "saving_by_shifting",
];

/// Returns a town's meter file. The first three members have a pump.
fn draw_meters(rng: &mut Rng) -> String {
    let mut values = Vec::new();
    for (place, name) in NAMES.into_iter().enumerate() {
        let peak = if place == 3 { 2_500 } else { rng.pick(&[0, 900]) };
        let own = (0..STEPS).map(|_| (rng.between(0, 300), rng.between(0, 1) * rng.between(0, peak)));
        values.push((name.to_owned(), Vec::from_iter(own)));
        if place < 3 {
            let pump = (0..STEPS).map(|_| (rng.between(0, 1) * rng.between(0, 700), 0));
            values.push((format!("{name} pump"), Vec::from_iter(pump)));
        }
    }
    meters(&Vec::from_iter(
        values.iter().map(|(name, own)| (name.as_str(), own.as_slice())),
    ))
}

/// Returns the blocks of a town's trading, lines and other batteries.
fn draw_terms(rng: &mut Rng, seed: u64) -> String {
    let mut text = "[results]\nmatching = true\nmember_quarters = true\n".to_owned();
    let is_island = seed % 3 == 2;
    for buyer in &NAMES[..rng.pick(&[0, 2, 3])] {
        let firm = if is_island {
            ""
        } else {
            "delivery = 'firm'\nat_most = '200 Wh'"
        };
        let terms = rng.pick(&[
            "",
            "share = '30 %'",
            "delivery = 'as_available'\nshare = '20 %'",
            firm,
        ]);
        let _ = writeln!(
            text,
            "[[ppa]]\nseller = 'D'\nbuyer = '{buyer}'\nprice = '15 ct'\n{terms}"
        );
    }
    if rng.chance(50) || !text.contains("[[ppa]]") {
        text += "[sharing]\nkey = 'dynamic'\nprice = '12 ct'\n";
    }

    if !seed.is_multiple_of(3) {
        let limit = if is_island { 0 } else { rng.between(1, 5) };
        let _ = writeln!(
            text,
            "[[line]]\nname = 'root'\nimport = '{limit} kW'\nexport = '{limit} kW'\nbatteries_first = {}\n\
             [[line]]\nname = 'lane'\nparent = 'root'\nmembers = ['A', 'B']\nimport = '{} kW'",
            rng.chance(30),
            rng.between(1, 4)
        );
    }

    let sizes = "capacity = '2 kWh'\npower = '3 kW'\nefficiency = '90 %'";
    let trip = "feeds_back = true\ninitial = '2 kWh'\ntrips = [{ from = '13:00', until = '14:00', energy = '1 kWh' }]";
    for (name, rest) in [("home", "shared = true"), ("car", trip)] {
        if rng.chance(60) {
            let owner = rng.pick(&NAMES);
            let control = rng.pick(&["own-use", "own-bill", "community"]);
            let _ = writeln!(
                text,
                "[[battery]]\nname = '{name}'\nmembers = ['{owner}']\n{sizes}\ncontrol = '{control}'\n{rest}"
            );
        }
    }
    text
}

/// Returns the tables' columns by name, and the report's charts.
fn results(members: &str, terms: &str, values: &str) -> (Vec<(String, String)>, Value, Study) {
    let text = format!(
        "name = 't'\ntime_zone = 'UTC'\ngrid_co2 = '400 g/kWh'\nfiles = [{{ path = 'm.csv' }}]\nmember = [{members}]\n\
         [[tariff]]\nname = 't'\nbuy = '30 ct'\nsell = '8 ct'\nat = [{{ from = '11:00', until = '12:00', buy = '20 ct' }}]\n{terms}"
    );
    let (study, folder) =
        folder::study(&text, &[("m.csv", values)]).unwrap_or_else(|error| panic!("{error}\n{text}"));
    study.write(folder.path()).expect("written");

    let mut columns = Vec::new();
    for table in [
        "variants",
        "members",
        "quarters",
        "flows",
        "member_quarters",
        "line_quarters",
    ] {
        if table == "line_quarters" && !terms.contains("[[line]]") {
            continue;
        }
        let mut reader = csv::Reader::from_path(folder.path().join(format!("{table}.csv"))).expect(table);
        let headings = reader.headers().expect("headings").clone();
        let rows = Vec::from_iter(reader.records().map(|row| row.expect("a row")));
        for (place, name) in headings
            .iter()
            .enumerate()
            .filter(|(_, name)| !OF_BATTERIES.contains(name))
        {
            let cells = Vec::from_iter(rows.iter().map(|row| &row[place]));
            columns.push((format!("{table}.{name}"), cells.join(" ")));
        }
    }

    let page = std::fs::read_to_string(folder.path().join("report.html")).expect("the report");
    let (_, data) = page.split_once("id=\"data\">").expect("the data");
    let mut data: Value =
        serde_json::from_str(data.split_once("</script>").expect("its end").0).expect("JSON");
    (columns, data["charts"].take(), study)
}

fn total(study: &Study, name: &str) -> i64 {
    let frames = study.assess().expect("assessed").frames().expect("built");
    match frames[0].columns.iter().find(|(own, _)| *own == name) {
        Some((_, FrameColumn::Whole(values))) => values.iter().sum(),
        _ => 0,
    }
}

#[test]
fn a_load_on_arrival_gives_the_results_of_its_meter_among_the_members_own() {
    let member = |name: &str| match name {
        "D" => "{ name = 'D' },".to_owned(),
        _ => format!("{{ name = '{name}', meters = ['{name}', '{name} pump'] }},"),
    };
    let with_pumps = NAMES.map(member).concat();
    let without_pumps = NAMES.map(|name| format!("{{ name = '{name}' }},")).concat();

    let mut towns_with_cuts = 0;
    for seed in 0..quick_or_full(12, 300) {
        let rng = &mut Rng(seed);
        let values = draw_meters(rng);
        let terms = draw_terms(rng, seed);
        let tanks = format!(
            "[[battery]]\nname = 'tank'\nmembers = ['A', 'B', 'C']\nserves = '{{member}} pump'\ncapacity = '{} Wh'\npower = '3 kW'\n\
             control = 'on-arrival'\nshared = {}\n",
            rng.between(1, 3_000),
            rng.chance(50)
        );

        let (rigid_columns, rigid_charts, rigid) = results(&with_pumps, &terms, &values);
        let (columns, charts, served) = results(&without_pumps, &(terms + &tanks), &values);
        assert_eq!(columns.len(), rigid_columns.len(), "seed {seed}");
        for (own, expected) in columns.iter().zip(&rigid_columns) {
            assert_eq!(own, expected, "seed {seed}");
        }
        for variant in 0..2 {
            for chart in ["days", "day", "flows", "members"] {
                assert!(!charts[variant][chart].is_null(), "{chart}");
                assert_eq!(
                    charts[variant][chart], rigid_charts[variant][chart],
                    "seed {seed}, {chart}"
                );
            }
            for map in ["unserved", "curtailed"] {
                assert_eq!(
                    charts[variant]["lines"][map], rigid_charts[variant]["lines"][map],
                    "seed {seed}"
                );
            }
        }
        assert_eq!(total(&served, "shifted_wh"), 0, "seed {seed}");
        assert!(
            total(&served, "used_wh") < total(&rigid, "used_wh"),
            "seed {seed}"
        );
        towns_with_cuts += u32::from(total(&served, "unserved_wh") > 0);
    }
    assert!(towns_with_cuts >= 6, "{towns_with_cuts}");
}
