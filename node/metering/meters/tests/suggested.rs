//! A suggested layout is either right or a template with open choices. The files imitate exports of energy
//! monitors.

use crate::support::{DRAWN, FED_IN, IGNORE, kwh, load, quarters, question, read, read_as_chosen, surplus};

const VIENNA: &str = "time_zone = 'Europe/Vienna'";

/// Sixteen quarter-hours, in which `load` sums to 6,000 Wh and `surplus` to 1,920 Wh.
fn table<const N: usize>(heading: &str, watt_hours: impl Fn(usize) -> [i64; N]) -> Vec<u8> {
    format!(
        "{heading}\n{}",
        quarters(16, |at| watt_hours(at).map(kwh).join(";"))
    )
    .into_bytes()
}

#[test]
fn an_inverter_log_counts_its_yield_once() {
    let log = |time: &str| {
        let rows = quarters(17, |at| {
            let (watts, today) = (4 * load(at), (0..at).map(load).sum::<i64>());
            let (input, total) = (watts * 52 / 100, kwh(4_783_638 + today));
            format!(
                "Roof;SB 3000TL-21;2130000001;{input};{input};{watts};0;0;{};{watts};96,1;{};{total};Ok",
                2 * input,
                kwh(today)
            )
        });
        format!(
            "sep=;\nVersion CSV1|Tool SBFspot3.9.7 (Linux)|Linebreaks LF|Delimiter semicolon|Decimalpoint comma|Precision 3\n\n\
             ;;;;Watt;Watt;Watt;Watt;Watt;Watt;Watt;%;kWh;kWh;Status\n\
             {time};DeviceName;DeviceType;Serial;Pdc1;Pdc2;Pac1;Pac2;Pac3;PdcTot;PacTot;Efficiency;EToday;ETotal;Condition\n{rows}"
        )
    };
    let known = read("a.csv", log("dd.MM.yyyy HH:mm").as_bytes(), VIENNA);
    assert_eq!(known.meters(), [("2130000001", -6_000)]);
    // With a heading that the known layout does not have, the user chooses.
    let mut choices = [
        "Pac1",
        "Pac2",
        "Pac3",
        "PacTot",
        "Pdc1",
        "Pdc2",
        "PdcTot",
        "Efficiency",
        "EToday",
    ]
    .map(|name| (name, IGNORE))
    .to_vec();
    choices.push(("ETotal", "{ flow = 'fed-in', unit = 'kWh', counter = true }"));
    assert_eq!(
        read_as_chosen("a.csv", log("Time").as_bytes(), VIENNA, &choices).totals(),
        (0, 6_000)
    );
}

#[test]
fn flows_between_the_grid_and_a_battery_are_metered_electricity() {
    let flows = |at: usize| [surplus(at) + 120, 50, load(at), 30, surplus(at), 90, 70, 10];
    let names = "timestamp;Solar Yield (delta);Grid to battery;Grid to consumers;PV to battery;PV to grid;PV to consumers;\
        Battery to consumers;Battery to grid";
    let known = table(
        &format!("{names}\nEurope/Vienna (+02:00){}", ";kWh".repeat(8)),
        flows,
    );
    assert_eq!(read("a.csv", &known, VIENNA).totals(), (6_800, 2_080));
    let renamed = table(&names.replace("consumers", "house"), flows);
    let choices = [
        ("Solar Yield (delta)", IGNORE),
        ("Grid to battery", DRAWN),
        ("Grid to house", DRAWN),
        ("PV to grid", FED_IN),
        ("PV to house", IGNORE),
        ("Battery to grid", FED_IN),
    ];
    let layout = format!("{VIENNA}\nunit = 'kWh'");
    assert_eq!(
        read_as_chosen("a.csv", &renamed, &layout, &choices).totals(),
        (6_800, 2_080)
    );
}

#[test]
fn a_system_log_is_not_split_into_meters() {
    let names = [
        "Grid L1 (kW)",
        "AC Consumption L1 (kW)",
        "PV - AC-coupled on output L1 (kW)",
        "PV - DC-coupled (kW)",
    ];
    let log = table(&format!("timestamp;{}", names.join(";")), |at| {
        [
            4 * load(at),
            4 * load(at) + 3 * surplus(at),
            surplus(at),
            2 * surplus(at),
        ]
    });
    let choices: Vec<_> = names.into_iter().zip([DRAWN, IGNORE, IGNORE, IGNORE]).collect();
    assert_eq!(
        read_as_chosen("a.csv", &log, VIENNA, &choices).meters(),
        [("a", 6_000)]
    );
}

#[test]
fn a_plant_is_not_added_to_its_inverters() {
    let names = ["System Production (kWh)", "Inv1 Eac (kWh)", "Inv2 Eac (kWh)"];
    let file = table(&format!("Time;{}", names.join(";")), |at| {
        [load(at), load(at) / 4, load(at) / 4 * 3]
    });
    let choices: Vec<_> = names.into_iter().zip([FED_IN, IGNORE, IGNORE]).collect();
    assert_eq!(
        read_as_chosen("a.csv", &file, VIENNA, &choices).totals(),
        (0, 6_000)
    );
}

#[test]
fn mains_are_not_added_to_their_circuits() {
    for last in ["Vue-Dryer (kWhs)", "Vue-Solar/Generation-Roof (kWhs)"] {
        let names = [
            "Vue-Mains_A (kWhs)",
            "Vue-Mains_B (kWhs)",
            "Vue-Oven (kWhs)",
            last,
        ];
        let file = table(
            &format!("Time Bucket (Europe/Vienna);{}", names.join(";")),
            |at| [load(at) / 4, load(at) / 4 * 3, load(at) / 8, surplus(at) / 4],
        );
        assert!(question("a.csv", &file, VIENNA).1.starts_with("--layout"));
        let choices: Vec<_> = names.into_iter().zip([DRAWN, DRAWN, IGNORE, IGNORE]).collect();
        assert_eq!(
            read_as_chosen("a.csv", &file, VIENNA, &choices).meters(),
            [("a", 6_000)]
        );
    }
}

#[test]
fn a_wallbox_may_be_behind_the_meter_or_beside_it() {
    let file = |wallbox: &str| {
        table(&format!("Zeit;Verbrauch (kWh);{wallbox}"), |at| {
            [load(at), load(at) / 4]
        })
    };
    let plain = "Wallbox (kWh)";
    let behind = read_as_chosen(
        "a.csv",
        &file(plain),
        "",
        &[("Verbrauch (kWh)", DRAWN), (plain, IGNORE)],
    );
    assert_eq!(behind.totals(), (6_000, 0));
    let named = "Verbrauch Wallbox (kWh)";
    let beside = read_as_chosen(
        "a.csv",
        &file(named),
        "",
        &[("Verbrauch (kWh)", DRAWN), (named, DRAWN)],
    );
    assert_eq!(beside.totals(), (7_500, 0));
}

fn typed(heading: &str, types: &[&str]) -> Vec<u8> {
    let rows = types
        .iter()
        .map(|kind| quarters(16, |at| format!("{kind};{}", kwh(load(at)))));
    format!("Start;{heading}\n{}", rows.collect::<String>()).into_bytes()
}

#[test]
fn hot_water_may_be_a_controlled_load() {
    for column in ["Type", "Register"] {
        let heading = format!("{column};Consumption (kWh)");
        let file = typed(&heading, &["General", "Hot Water"]);
        let both = read_as_chosen("a.csv", &file, VIENNA, &[("Hot Water", "'drawn'")]);
        assert_eq!(both.totals(), (12_000, 0));
        let media = typed(&heading, &["Electricity", "Hot Water"]);
        assert_eq!(read("a.csv", &media, VIENNA).totals(), (6_000, 0));
    }
}

#[test]
fn a_customers_equipment_does_not_hide_its_values() {
    let one = typed("Category;Consumption (kWh)", &["Solar battery"]);
    assert_eq!(read("a.csv", &one, VIENNA).totals(), (6_000, 0));
    let two = typed(
        "Meter ID;Category;Consumption (kWh)",
        &["A;Solar battery", "B;Residential"],
    );
    assert_eq!(read("a.csv", &two, VIENNA).meters(), [("A", 6_000), ("B", 6_000)]);
    let beside = typed("Type;Value (kWh)", &["Import", "Solar battery"]);
    assert_eq!(read("a.csv", &beside, VIENNA).totals(), (6_000, 0));
    let only = typed("Type;Value (kWh)", &["Battery discharge"]);
    let chosen = read_as_chosen("a.csv", &only, VIENNA, &[("Battery discharge", "'fed-in'")]);
    assert_eq!(chosen.totals(), (0, 6_000));
}
