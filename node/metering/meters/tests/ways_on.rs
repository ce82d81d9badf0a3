//! Options that contradict a file, and the lines of a layout that get past a refusal.

use meters::Layout;
use phrases::{Says as _, phrase};

use crate::support::{
    JUNE, Read, answer, clock, kwh, load, quarters, question, read, read_as_suggested, read_by,
    read_or_draft, save, surplus, try_read, workbook,
};

const SURE: &str = "no_guess = true\ntime_zone = 'Europe/Vienna'\ncounter = false\n";

/// A day with 36 kWh, and these cells before and after each value.
fn day(heading: &str, before: &str, after: &str) -> Vec<u8> {
    let rows = quarters(96, |at| format!("{before}{}{after}", kwh(load(at))));
    format!("{heading}\n{rows}").into_bytes()
}

fn with_meter_flag(file: &[u8], layout: &str) -> Result<Read, String> {
    let mut layout = Layout::from_toml(layout).expect("a layout");
    layout.options.meter = Some("old".to_owned());
    layout.has_meter_flag = true;
    read_by("a.csv", file, &layout).map_err(|error| error.to_string())
}

const NEM12: &[u8] = include_bytes!("cases/portals/nem12.csv");

#[test]
fn only_a_line_of_a_layout_turns_a_stated_direction() {
    let days = format!(
        "Date;{}\n01.06.2026;{}\n",
        Vec::from_iter((1..=96).map(|number| format!("Export {number} (kWh)"))).join(";"),
        Vec::from_iter((0..96).map(|at| kwh(load(at)))).join(";")
    );
    for file in [
        day("start;production (kWh)", "", ""),
        day("OBIS-Code;1-1:2.29.0\n\nstart;Wert (kWh)", "", ""),
        day("start;Register;Wert (kWh)", "Einspeisung;", ""),
        day("start;Export T1 (kWh);Export T2 (kWh)", "", ";0"),
        days.into_bytes(),
    ] {
        let accepted = "accepted = ['columns like Export 1 (kWh) are the intervals of a day']";
        let agreeing = format!("{SURE}{accepted}\nflow = 'fed-in'");
        assert_eq!(read("a.csv", &file, &agreeing).totals(), (0, 36_000));

        let opposite = format!("{SURE}{accepted}\nflow = 'drawn'");
        let (finding, _) = question("a.csv", &file, &opposite);
        assert!(
            finding.says(phrase!("as fed in, but the options say drawn")),
            "{finding}"
        );
        assert_eq!(read_as_suggested("a.csv", &file, &opposite).totals(), (36_000, 0));
    }
}

#[test]
fn the_flow_option_settles_a_doubtful_heading_but_yields_to_a_columns_line() {
    let file = day("start;Delivered (kWh)", "", "");
    let flag = format!("{SURE}flow = 'fed-in'\n");
    assert_eq!(read("a.csv", &file, &flag).totals(), (0, 36_000));
    let line = flag + "columns.'Delivered (kWh)' = { flow = 'drawn' }";
    assert_eq!(read("a.csv", &file, &line).totals(), (36_000, 0));
}

#[test]
fn a_saved_direction_stays_and_no_option_turns_it() {
    let file = day("start;production (kWh)", "", "");
    let table = "[[table]]\nheadings = ['start', 'production (kWh)']\nlocal_times = true\nstep_seconds = [900]\n\
                 read.columns.'production (kWh)' = { flow = 'drawn', unit = 'kWh' }";
    let earlier = try_read("a.csv", &file, &format!("{SURE}flow = 'drawn'\n{table}"));
    assert_eq!(earlier.expect("as it was saved").totals(), (36_000, 0));

    let saved = save("a.csv", &file, SURE).expect("saved");
    let (finding, _) = question("a.csv", &file, &format!("flow = 'drawn'\n{saved}"));
    assert!(finding.says(phrase!("but the options say drawn")), "{finding}");
}

#[test]
fn a_standard_formats_direction_contradicts_the_option_too() {
    let values = ["0.5"; 48].join(",");
    let file = format!(
        "100,NEM12,202606020000,A,B\n200,4001234567,E1,1,E1,N1,M1,kWh,30,\n300,20260601,{values},A,,,20260602000000,\n900\n"
    );
    assert_eq!(
        read("a.csv", file.as_bytes(), "flow = 'drawn'").totals(),
        (24_000, 0)
    );
    let turned = read_as_suggested("a.csv", file.as_bytes(), "flow = 'fed-in'");
    assert_eq!(turned.totals(), (0, 24_000));
}

#[test]
fn the_meter_flag_replaces_no_id_but_the_printed_layout_does() {
    for file in [
        day("start;meter;consumption (kWh)", "K200;", ""),
        day("Zählpunkt;40123456\n\nstart;consumption (kWh)", "", ""),
        day("start;consumption 40123456 (kWh)", "", ""),
        NEM12.to_vec(),
    ] {
        let own = read("a.csv", &file, SURE);
        let [(id, balance)] = own.meters()[..] else {
            panic!("{:?}", own.meters());
        };
        let same = format!("{SURE}meter = '{id}'");
        assert_eq!(read("a.csv", &file, &same).meters(), [(id, balance)]);

        let refusal = with_meter_flag(&file, SURE).err().expect("refused");
        let (_, line) = refusal.split_once("--layout FILE with ").expect(&refusal);
        let layout = format!("{SURE}{line}");
        let with_flag = with_meter_flag(&file, &layout).expect("renamed");
        assert_eq!(with_flag.meters(), [("old", balance)]);
        assert_eq!(read("a.csv", &file, &layout).meters(), [("old", balance)]);
    }
}

#[test]
fn a_layouts_meter_replaces_a_titles_id_and_is_never_ignored() {
    let layout = format!("{SURE}meter = 'old'");
    let titled = day("Zählpunkt;40123456\n\nstart;consumption (kWh)", "", "");
    assert_eq!(read("a.csv", &titled, &layout).meters(), [("old", 36_000)]);

    // The meter is exchanged at noon.
    let rows = quarters(96, |at| format!("{};{}", ["old", "new"][at / 48], kwh(load(at))));
    let file = format!("start;meter;consumption (kWh)\n{rows}");
    let renamed = read_as_suggested("a.csv", file.as_bytes(), &layout);
    assert_eq!(renamed.meters(), [("old", 36_000)]);
}

#[test]
fn the_reader_asks_whether_a_rows_time_or_its_schedule_counts() {
    let rows = quarters(96, |at| {
        let hour = at / 4 * 4;
        format!(
            "{};{};{}",
            ["0,2", "0,3"][at / 4 % 2],
            clock(hour),
            clock(hour + 4)
        )
    });
    let file = format!("time;import (kWh);valid_from;valid_to\n{rows}");
    let draft = read_or_draft("a.csv", file.as_bytes(), SURE)
        .err()
        .expect("a draft");
    let layout = answer(&draft, &[("time", "'start'")]);
    assert_eq!(read("a.csv", file.as_bytes(), &layout).totals(), (24_000, 0));

    // Neither the same time in UTC nor that of storing a row is a rival.
    let rows = quarters(96, |at| {
        let stored = format!("03.06.2026 {:02}:{:02}:{:02}", at / 6, at * 7 % 60, at * at % 60);
        format!("{};{};{stored};{}", clock(at + 1), clock(at + 8), kwh(load(at)))
    });
    let file = format!("from;to;time;stored;import (kWh)\n{rows}");
    assert_eq!(read("a.csv", file.as_bytes(), SURE).totals(), (36_000, 0));
}

#[test]
fn a_layout_names_the_columns_of_a_days_intervals() {
    let headings = Vec::from_iter((1..=96).map(|number| format!("ea{number}"))).join(";");
    let values = Vec::from_iter((0..96).map(|at| kwh(load(at)))).join(";");
    let file = |days: usize| {
        let rows = (1..=days).map(|day| format!("{day:02}.06.2026;{values};36;7\n"));
        format!("date;{headings};sum;code\n{}", String::from_iter(rows)).into_bytes()
    };
    let options = format!("{SURE}unit = 'kWh'\nflow = 'drawn'\n");
    let line = r#"intervals = ["ea1", "ea96"]"#;
    for days in [2, 10] {
        let file = file(days);
        let refusal = Layout::from_toml(&options)
            .expect("a layout")
            .read_or_draft("a.csv", &file[..], || Ok(&file[..]), &mut |_| ())
            .expect_err("refused");
        assert!(refusal.to_string().contains(line), "{refusal}");

        let read = read("a.csv", &file, &format!("{options}{line}"));
        assert_eq!(read.totals(), (36_000 * i64::try_from(days).expect("small"), 0));
        assert_eq!((read.values[1].epoch, read.values[1].drawn), (JUNE + 1, load(1)));
    }

    for wrong in ["['ea1', 'ea60']", "['ea96', 'ea1']", "['ea1', 'eb96']"] {
        let layout = format!("{options}intervals = {wrong}");
        assert!(try_read("a.csv", &file(2), &layout).is_err(), "{wrong}");
    }
}

#[test]
fn columns_of_reactive_energy_are_never_suggested_as_intervals() {
    let headings = Vec::from_iter((1..=48).map(|number| format!("kVArh_{number}"))).join(";");
    let file = format!("date;{headings}\n01.06.2026;{}\n", ["0,5"; 48].join(";"));
    let refusal = try_read("a.csv", file.as_bytes(), SURE).err().expect("refused");
    assert!(!refusal.to_string().contains("intervals = "), "{refusal}");
}

#[test]
fn a_layout_names_the_column_of_period_numbers() {
    let rows = (0..96).map(|at| format!("01.06.2026;{};{}\n", at + 1, kwh(load(at))));
    let file = format!("date;qx;consumption (kWh)\n{}", String::from_iter(rows));
    let refusal = try_read("a.csv", file.as_bytes(), SURE).err().expect("refused");
    assert!(refusal.to_string().contains("\"period\""), "{refusal}");

    let read = read("a.csv", file.as_bytes(), &format!("{SURE}columns.qx = 'period'"));
    assert_eq!(read.totals(), (36_000, 0));
    assert_eq!((read.values[1].epoch, read.values[1].drawn), (JUNE + 1, load(1)));
}

#[test]
fn an_error_names_its_sheet_and_a_layout_chooses_sheets() {
    let days = (1..=30).map(|day| format!("{day:02}.06.2026;{}\n", 7 + day % 3));
    let values = format!("Date;consumption (kWh)\n{}", String::from_iter(days));
    let classes = (0..12).map(|size| format!("{size};{};class {size};{}\n", size + 1, size % 3));
    let classes = format!("From (kWh);To (kWh);Class;Winter\n{}", String::from_iter(classes));
    let file = workbook(&[("Values", &values), ("Classes", &classes)]);

    let refusal = try_read("a.xls", &file, SURE).err().expect("refused").to_string();
    assert!(
        refusal.says_first(phrase!("sheet \"Classes\", line 2")),
        "{refusal}"
    );
    let (_, line) = refusal.split_once("a layout with ").expect(&refusal);
    for line in [line, "sheets = ['val*']"] {
        let chosen = read("a.xls", &file, &format!("{SURE}{line}"));
        assert_eq!(chosen.totals(), (240_000, 0));
        assert_eq!(chosen.summary.skipped_names(), ["sheet Classes"]);
    }

    let misspelled = try_read("a.xls", &file, "sheets = ['Values', 'Vaules']").err();
    let refusal = misspelled.expect("refused").to_string();
    assert!(
        refusal.says(phrase!("no sheet is called \"Vaules\"")),
        "{refusal}"
    );

    let broken = values.replace("02.06.2026;9", "02.06.2026;9x9");
    let file = workbook(&[("Notes", "none"), ("Values", &broken)]);
    let problems = try_read("a.xls", &file, SURE).expect("read").summary.problems;
    assert!(
        problems[0].reason.says_first(phrase!("sheet \"Values\"")),
        "{problems:?}"
    );
}

#[test]
fn several_price_areas_get_their_remedy_under_any_heading() {
    for (heading, areas) in [
        ("Name", ["UPLAND", "COAST", "DELTA"]),
        ("Meter", ["UPLAND", "COAST", "DELTA"]),
        ("Status", ["UPLAND", "COAST", "DELTA"]),
        ("Register", ["UPLAND", "COAST", "DELTA"]),
        ("Price zone", ["1", "2", "3"]),
    ] {
        let row = |at: usize| {
            format!(
                "{};{};{}\n",
                clock(at / 3),
                areas[at % 3],
                40 + at % 3 * 10 + at / 3 % 7
            )
        };
        let file = format!("start;{heading};Price\n{}", String::from_iter((0..96).map(row)));
        let prices = |layout: &str| {
            let layout = Layout::from_toml(&format!(
                "{SURE}{}",
                layout.replace("}, registers", "}\nregisters")
            ));
            let layout = layout.expect("a layout").into_series("Price", &(JUNE..JUNE + 32));
            read_by("a.csv", file.as_bytes(), &layout).map_err(|error| error.to_string())
        };
        let without = |line: &str, area: &str| line.replace(&format!("\"{area}\" = \"ignore\","), "");

        let refusal = prices("").err().expect(heading);
        let (_, line) = refusal.split_once("--layout FILE with ").expect(&refusal);
        let line = without(line, areas[1]);
        let chosen = prices(&line).expect(&line);
        assert_eq!(
            (chosen.values.len(), chosen.values[0].drawn),
            (32, 50_000_000),
            "{heading}"
        );

        let two_left = without(&line, areas[0].min(areas[2]));
        let refusal = prices(&two_left).err().expect(&two_left);
        assert!(refusal.contains("registers = "), "{heading}: {refusal}");
    }
}

#[test]
fn volts_ohms_and_a_constant_code_are_no_question() {
    for heading in [
        "Volts",
        "Grid volts",
        "Battery Volts",
        "Battery voltage",
        "PV1 (Volts)",
        "Ohms",
        "Riso (kohm)",
    ] {
        let rows = quarters(96, |at| format!("{};{},5", kwh(load(at)), 230 + at % 5));
        let file = format!("start;consumption (kWh);{heading}\n{rows}");
        assert_eq!(read("a.csv", file.as_bytes(), SURE).totals(), (36_000, 0));
    }

    let layout = format!("{SURE}flow = 'drawn'");
    let coded = day("start;Artikel;Menge (kWh)", "4012345000019;", "");
    assert_eq!(read("a.csv", &coded, &layout).totals(), (36_000, 0));
    let constant_load = day("start;Pump;Menge (kWh)", "400;", "");
    assert!(try_read("a.csv", &constant_load, &layout).is_err());
}

#[test]
fn the_flags_of_a_column_that_is_left_out_are_no_question() {
    let rows = quarters(96, |at| {
        format!("{};G;0,11{};{}", kwh(load(at)), at % 7, ["G", "F"][at / 48])
    });
    let file = format!("start;Verbrauch (kWh);Qualität;Restnetzbezug (kWh);Qualität EG\n{rows}");
    let read = read("a.csv", file.as_bytes(), SURE);
    assert_eq!((read.totals(), read.summary.estimated), ((36_000, 0), 0));

    let with_gap = file.replacen(&kwh(load(2)), "", 1);
    let (finding, _) = question("a.csv", with_gap.as_bytes(), SURE);
    assert!(finding.contains("Qualität EG"), "{finding}");
}

#[test]
fn headings_that_are_expected_meters_need_only_the_layouts_flow() {
    for names in [["Anna", "Ben"], ["Heat pump consumption", "Bakery"]] {
        let rows = quarters(96, |at| format!("{0};{0}", kwh(load(at))));
        let file = format!("start;{}\n{rows}", names.join(";"));
        let mut layout = Layout::from_toml(&format!("{SURE}unit = 'kWh'\nflow = 'drawn'")).expect("a layout");
        assert!(read_by("a.csv", file.as_bytes(), &layout).is_err());

        layout.expected_meters = names.map(str::to_owned).into();
        let read = read_by("a.csv", file.as_bytes(), &layout).expect("no question");
        let expected = Vec::from_iter(layout.expected_meters.iter().map(|name| (name.as_str(), 36_000)));
        assert_eq!(read.meters(), expected);

        layout.options.flow = None;
        assert!(read_by("a.csv", file.as_bytes(), &layout).is_err());
    }
}

#[test]
fn a_drafts_totals_are_those_of_the_likely_reading() {
    let rows = quarters(96, |at| kwh(load(at)));
    let heading = "Zeit;Verbrauch (kWh)";
    let mut today_wh = 0;
    let restarting = String::from_iter((0..=288).map(|at| {
        today_wh = if at % 96 == 0 { 0 } else { today_wh + surplus(at) };
        format!("{};{}\n", clock(at), kwh(today_wh))
    }));
    for file in [
        format!("{heading}\n{rows}{rows}").into_bytes(),
        workbook(&[
            ("Sheet1", &format!("{heading}\n{rows}")),
            (
                "Sheet2",
                &format!("{heading}\n{}", rows.replace("01.06", "02.06")),
            ),
        ]),
        format!("Zeit;Zählerstand Einspeisung (kWh)\n{restarting}").into_bytes(),
    ] {
        let (drawn_wh, fed_in_wh) = try_read("a.csv", &file, "").expect("a likely reading").totals();
        let total = format!("(kWh): {} kWh", kwh(drawn_wh + fed_in_wh).replace(',', "."));
        let draft = read_or_draft("a.csv", &file, "no_guess = true")
            .err()
            .expect("a draft");
        assert!(draft.contains(&total), "{total}\n{draft}");
    }
}

#[test]
fn only_what_was_left_out_unasked_is_notable() {
    let file = day("start;consumption (kWh);Voltage;Note", "", ";230;7");
    let read = read("a.csv", &file, &format!("{SURE}columns.Note = 'ignore'"));
    assert_eq!(
        read.summary.notable(),
        [phrase!("not taken: Voltage (not energy)")]
    );
    assert!(read.summary.notes().len() > 1);
}
