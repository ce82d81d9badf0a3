//! Files in the layouts of real portals, with made-up values. Beside each, `NAME.expected` lists what it
//! means.

use phrases::{Only, Says as _, phrase};

use crate::support::{JUNE, Read, clock, guessing, kwh, load, path, quarters, question, read, surplus};

fn bytes(file: &str) -> Vec<u8> {
    std::fs::read(path("tests/cases").join(file)).expect("the case is in the repository")
}

#[track_caller]
fn check(file: &str, layout: &str) -> Read {
    let read = read(file, &bytes(file), layout);
    let (found, expected) = read.and_expected(&path("tests/cases").join(file));
    // A carried remainder may move a watt-hour between quarter-hours.
    let slack = u64::from(read.summary.rounded);
    let is_close = found
        .values()
        .zip(expected.values())
        .all(|(a, b)| a.abs_diff(*b) <= slack);
    assert!(
        found.keys().eq(expected.keys()) && is_close,
        "{file}: {found:?} instead of {expected:?}, {:?}",
        read.summary.notes()
    );
    read
}

#[test]
fn portals_are_read_without_options() {
    for file in [
        "wiener-netze.csv",
        "netz-noe.csv",
        "fluvius.csv",
        "enedis.csv",
        "datadis.csv",
        "nem12.csv",
        "green-button.xml",
        "lastgang.txt",
        "homewizard.csv",
        "opsd-household.csv",
        "pvgis.csv",
        "monday.csv",
        "monday-and-more.csv",
    ] {
        check(&format!("portals/{file}"), "");
    }
    check(
        "portals/simbench-LoadProfile.csv",
        "peak_kw = '3'\n[columns]\n'G0-A_pload' = 'ignore'",
    );
}

#[test]
fn files_that_were_misread_or_refused() {
    let berlin = "time_zone = 'Europe/Berlin'";
    let hint = String::from_utf8(bytes("misread/hint-counts-power-and-energy.toml")).expect("text");
    for (file, layout) in [
        ("row-type-ignored.csv", "unit = 'kWh'"),
        ("counter-direction-not-asked.csv", berlin),
        ("drawn-columns-dropped.csv", "unit = 'kWh'"),
        ("lieferung-overrules-verbrauch.csv", ""),
        ("hint-counts-power-and-energy.csv", ""),
        (
            "hint-counts-power-and-energy.csv",
            &format!("unit = 'kWh'\ntime_zone = 'Europe/Ljubljana'\n{hint}"),
        ),
        (
            "row-number.csv",
            "flow = 'drawn'\nunit = 'kWh'\ntime_zone = 'Europe/Berlin'",
        ),
        ("title-block-taken-for-heading.xlsx", ""),
        (
            "idle-counter-read-as-amounts.csv",
            "time_zone = 'Europe/Amsterdam'\nstamp = 'start'",
        ),
        ("id-in-first-row-only.xlsx", "flow = 'drawn'"),
        ("eda-community-report.xlsx", ""),
        ("from-to-in-one-cell.xlsx", ""),
        ("same-rows-twice.csv", "stamp = 'start'"),
        ("clock-change-rows.csv", berlin),
        ("hours-beside-quarters.csv", "time_zone = 'America/Chicago'"),
        ("no-table-found.csv", "time_zone = 'Europe/Helsinki'"),
        ("unit-in-cells.csv", berlin),
    ] {
        check(&format!("misread/{file}"), layout);
    }
}

#[test]
fn stamps_in_utc_that_start_after_midnight_are_asked_about() {
    let file = "misread/start-or-end-guessed.csv";
    assert_eq!(question(file, &bytes(file), "").1, "--stamp start or --stamp end");
    check(file, "stamp = 'start'");
}

#[test]
fn half_watt_hours_do_not_drift() {
    let read = check("misread/rounding-drifts.csv", "time_zone = 'Europe/Dublin'");
    assert_eq!(read.totals(), (1_752, 0));
}

#[test]
fn a_member_joins_a_community_after_a_thousand_rows() {
    let heading = "BeginDate;EndDate;Restnetzbezug (1-1:1.9.0 P.01);Status;Gemeinschaftsnutzung;Status;Restnetzlieferung (1-1:2.9.0 P.01);Status;\
        gemessene Gesamterzeugung (1-1:2.9.0 G.01);Status;tatsächliche Deckung durch EG (1-1:2.9.0 G.03);Status;\
        gemessener Gesamtverbrauch (1-1:1.9.0 G.01);Status;Unit\n";
    let rows = quarters(1_008, |at| {
        let (end, whole, share) = (clock(at + 1), kwh(load(at)), kwh(load(at) / 4));
        match at {
            ..1_000 => format!("{end};{whole};gemessen;0;berechnet;;;;;;;;;kWh"),
            _ => format!(
                "{end};{};berechnet;{share};berechnet;;;;;{share};berechnet;{whole};gemessen;kWh",
                kwh(load(at) / 4 * 3)
            ),
        }
    });
    for layout in [
        "time_zone = 'Europe/Vienna'",
        "time_zone = 'Europe/Vienna'\nflow = 'drawn'",
    ] {
        let read = read("a.csv", format!("{heading}{rows}").as_bytes(), layout);
        assert!(read.flows(false).into_values().eq((0..1_008).map(load)));
        read.assert_notes(phrase!("Restnetzbezug (1-1:1.9.0 P.01) (taken only where"));
    }
}

#[test]
fn values_begin_after_a_thousand_rows() {
    let late = |at: usize, value: i64| if at < 1_000 { String::new() } else { kwh(value) };
    let rows = quarters(1_008, |at| format!("{};{};;", clock(at + 1), late(at, load(at))));
    let one = read(
        "a.csv",
        format!("Zeit von;Zeit bis;AT0099990000000000000000000011111 - Verbrauch [kWh];;\n{rows}").as_bytes(),
        "",
    );
    assert_eq!((one.totals(), one.values[0].epoch), ((3_000, 0), JUNE + 1_000));
    let rows = quarters(1_008, |at| {
        format!(
            "{};{};{}",
            kwh(load(at)),
            kwh(load(at) + 8),
            late(at, surplus(at))
        )
    });
    let three = read(
        "c.csv",
        format!("Messzeitpunkt;Anna (kWh);Ben (kWh);Cleo (kWh)\n{rows}").as_bytes(),
        "flow = 'drawn'",
    );
    assert_eq!(
        three.meters(),
        [("Anna", 378_000), ("Ben", 386_064), ("Cleo", 960)]
    );
}

#[test]
fn obis_codes_tell_totals_from_tariffs_and_counters_from_amounts() {
    let tariffs = "Zeitstempel;Zählerstand 1.8.0 (kWh);Zählerstand 1.8.1 (kWh);Zählerstand 1.8.2 (kWh)\n\
        01.06.2026 00:00;1000,00;600,00;400,00\n01.06.2026 00:15;1000,25;600,00;400,25\n01.06.2026 00:30;1000,50;600,00;400,50\n";
    let read_tariffs = read("c.csv", tariffs.as_bytes(), "");
    assert_eq!((read_tariffs.totals(), read_tariffs.values.len()), ((500, 0), 2));
    read_tariffs.assert_notes(phrase!(
        "Zählerstand 1.8.2 (kWh) (counted in Zählerstand 1.8.0 (kWh))"
    ));
    let counter = "Zeitstempel;1-0:1.8.0 (kWh)\n01.06.2026 00:00;1000,00\n01.06.2026 00:15;1000,25\n01.06.2026 00:30;1000,50\n";
    assert!(
        read("c.csv", counter.as_bytes(), "")
            .flows(false)
            .into_values()
            .eq([250, 250])
    );
}

#[test]
fn the_summary_names_the_step_and_the_days_of_the_file() {
    let years = "Von;Bis;Verbrauch (kWh)\n30.03.2023 12:00;30.03.2023 12:15;0,100\n30.03.2025 12:00;30.03.2025 12:15;0,200\n";
    assert_eq!(
        read("a.csv", years.as_bytes(), "").summary.to_string(),
        Only(phrase!(
            "quarter-hours of Europe/Berlin, kWh drawn, 1 meter (a, after the file), 30 Mar 2023 to 30 Mar 2025, 2 values"
        ))
    );
    let day = format!(
        "100,NEM12,202503130400,MDP,RET\n200,4000000001,E1,1,E1,N1,9001,kWh,30,\n300,20250312,{}A,,,20250313040000,\n900\n",
        "0.200,".repeat(48)
    );
    let said = read("b.csv", day.as_bytes(), "").summary.to_string();
    assert!(
        said.says_last(phrase!("UTC+10, kWh drawn, 1 meter, 12 Mar 2025, 96 values")),
        "{said}"
    );
}

#[test]
fn every_known_layout_reads_its_sample() {
    let files = std::fs::read_dir(path("layouts"))
        .expect("the folder")
        .map(|entry| entry.expect("an entry").path());
    let layouts: Vec<_> = files
        .filter(|file| file.extension().is_some_and(|extension| extension == "toml"))
        .collect();
    assert!(layouts.len() >= 16);
    for file in layouts {
        let name = file.file_stem().expect("a name").to_string_lossy();
        let layout = std::fs::read_to_string(&file).expect("text");
        let sample = std::fs::read(file.with_extension("csv")).expect("a sample");
        // These layouts name no time zone.
        let is_anywhere = matches!(
            &*name,
            "sce-solar" | "sma-webui" | "sbfspot" | "victron-vrm-kwh" | "load-profile-generator"
        );
        let zone = if is_anywhere {
            "time_zone = 'Europe/Berlin'\n"
        } else {
            ""
        };
        for options in [zone.to_owned(), format!("{zone}{layout}")] {
            let read = read(&format!("{name}.csv"), &sample, &options);
            let (found, expected) = read.and_expected(&file);
            assert_eq!(found, expected, "{name}: {:?}", read.summary.notes());
            read.assert_notes(phrase!("known layout {name}", name));
            let mut strict = guessing(&options);
            strict.strict = true;
            crate::support::read_by("a.csv", &sample, &strict).expect(&name);
        }
    }
}
