//! Every column, row and sheet with numbers is taken, or listed as skipped, or asked about.

use phrases::{Says as _, phrase};

use crate::support::{
    DRAWN, FED_IN, JUNE, clock, kwh, load, quarters, question, read, read_as_chosen, read_as_suggested,
    surplus, try_read, workbook,
};

const VIENNA: &str = "time_zone = 'Europe/Vienna'";

fn table(heading: &str, cells: impl Fn(usize) -> String) -> Vec<u8> {
    format!("{heading}\n{}", quarters(8, cells)).into_bytes()
}

#[test]
fn rows_of_other_media_are_skipped_in_any_language() {
    for (column, power, other) in [
        ("Sparte", "Strom", "Erdgas"),
        ("Fuel", "Electricity", "Gas"),
        ("Énergie", "Électricité", "Gaz"),
        ("X", "Elektra", "Water"),
        ("Medium", "Strom", "Fernwärme"),
    ] {
        // The other medium comes after the first thousand rows.
        let rows = [(1_008, "A1", power), (8, "B2", other)]
            .map(|(count, id, kind)| quarters(count, |at| format!("{id};{kind};{}", kwh(load(at)))));
        let read = read(
            "a.csv",
            format!("Start;Meter ID;{column};Verbrauch (kWh)\n{}", rows.concat()).as_bytes(),
            VIENNA,
        );
        assert_eq!(read.meters(), [("A1", 378_000)], "{other}");
        read.assert_notes(phrase!("{other} (gas, water or heat)", other));
    }
}

#[test]
fn a_type_of_row_may_be_a_direction_or_unknown() {
    let rows = |kinds: [&str; 3]| {
        let values = [load, surplus, load].into_iter().zip(kinds);
        let rows = values.map(|(value, kind)| quarters(8, |at| format!("{kind};{}", kwh(value(at)))));
        format!("Start;Soort;Verbruik (kWh)\n{}", rows.collect::<String>()).into_bytes()
    };
    assert_eq!(
        read("a.csv", &rows(["Stroom", "Teruglevering", "Gas"]), "").totals(),
        (3_000, 960)
    );
    let unknown = rows(["Stroom", "Zon", "Gas"]);
    assert!(question("a.csv", &unknown, "").0.contains("\"Zon\""));
    assert_eq!(
        read("a.csv", &unknown, "registers = { Zon = 'fed-in' }").totals(),
        (3_000, 960)
    );
}

#[test]
fn gas_in_kilowatt_hours_is_not_electricity() {
    let both = |at| {
        format!(
            "540000000000000003;Afname;{};m³\n{};540000000000000003;Afname;{};kWh",
            kwh(load(at)),
            clock(at),
            kwh(load(at) * 11)
        )
    };
    let read_both = read("a.csv", &table("Van;EAN;Register;Volume;Eenheid", both), "");
    assert_eq!(read_both.totals(), (0, 0));
    let plain = String::from_utf8(table("Beginn;Verbrauch (kWh)", |at| kwh(load(at)))).expect("text");
    let sheets = read("a.xls", &workbook(&[("Strom", &plain), ("Gas", &plain)]), "");
    assert_eq!(sheets.totals(), (3_000, 0));
    sheets.assert_notes(phrase!("sheet Gas (gas, water or heat)"));
    assert_eq!(
        read(
            "a.csv",
            format!("Sparte;Gas\n{plain}\nSparte;Strom\n{plain}").as_bytes(),
            ""
        )
        .totals(),
        (3_000, 0)
    );
    assert_eq!(
        read_as_suggested("a.csv", format!("Gasverbrauch 2026\n{plain}").as_bytes(), "").totals(),
        (3_000, 0)
    );
}

#[test]
fn a_column_that_may_be_electricity_is_asked_about() {
    let two = |at| format!("{};{}", kwh(load(at)), kwh(load(at + 3)));
    let unknown = table("Beginn;Verbrauch;Nebengebäude", two);
    assert_eq!(
        read_as_chosen(
            "a.csv",
            &unknown,
            "unit = 'kWh'",
            &[
                ("Verbrauch", DRAWN),
                ("Nebengebäude", "{ flow = 'drawn', meter = 'Nebengebäude' }")
            ]
        )
        .meters(),
        [("Nebengebäude", 3_000), ("a", 3_000)]
    );
    assert_eq!(
        read(
            "a.csv",
            &unknown,
            "unit = 'kWh'\ncolumns = { 'Nebengebäude' = 'ignore' }"
        )
        .totals(),
        (3_000, 0)
    );
    let in_turn = |at: usize| {
        if at < 4 {
            format!("{};0", kwh(load(at)))
        } else {
            format!("0;{}", kwh(load(at)))
        }
    };
    let feed_in = table("Beginn;Verbrauch (kWh);Abgabe", in_turn);
    assert_eq!(
        read_as_chosen(
            "a.csv",
            &feed_in,
            "unit = 'kWh'",
            &[("Verbrauch (kWh)", DRAWN), ("Abgabe", FED_IN)]
        )
        .totals(),
        (1_560, 1_440)
    );
    for (heading, note) in [
        ("Belegung", phrase!("Belegung (its heading names no energy")),
        ("Temp", phrase!("Temp (not energy")),
        ("Preis", phrase!("Preis (price or cost")),
        ("Spot (ct/kWh)", phrase!("Spot (ct/kWh) (price or cost")),
        ("Blindarbeit", phrase!("Blindarbeit (reactive")),
    ] {
        let read = read(
            "a.csv",
            &table(&format!("Beginn;Verbrauch (kWh);{heading}"), two),
            "",
        );
        assert_eq!(read.totals(), (3_000, 0));
        read.assert_notes(note);
    }
    // Beside both directions it is a part of them, unless it is larger.
    let three = |factor: i64| {
        table("Beginn;Bezug (kWh);Einspeisung (kWh);Halle (kWh)", move |at| {
            format!(
                "{};{};{}",
                kwh(load(at)),
                kwh(surplus(at)),
                kwh(load(at) * factor / 2)
            )
        })
    };
    assert_eq!(read("a.csv", &three(1), "").totals(), (3_000, 960));
    let choices = [
        ("Bezug (kWh)", DRAWN),
        ("Einspeisung (kWh)", FED_IN),
        ("Halle (kWh)", DRAWN),
    ];
    assert_eq!(
        read_as_chosen("a.csv", &three(8), "", &choices).totals(),
        (15_000, 960)
    );
}

#[test]
fn the_counterpart_of_a_fed_in_column_is_drawn() {
    let cells = |at| format!("0;{};0;{}", kwh(load(at)), kwh(surplus(at)));
    for heading in [
        "Stroom 1;Stroom 2;Stroom 1 teruglevering;Stroom 2 teruglevering",
        "Electricity (low tariff);Electricity (high tariff);Electricity exported (low tariff);Electricity exported (high tariff)",
        "Lieferung NT;Lieferung HT;Rücklieferung NT;Rücklieferung HT",
    ] {
        let read = read(
            "a.csv",
            &table(&format!("Start;{heading}"), cells),
            &format!("{VIENNA}\nunit = 'kWh'"),
        );
        assert_eq!(read.totals(), (3_000, 960), "{heading}");
        read.assert_notes(phrase!("is drawn, since"));
    }
}

#[test]
fn cells_may_have_units_and_placeholders() {
    let cell = |at: usize| match at {
        0 => "n.v.".to_owned(),
        1 => "388Wh".to_owned(),
        2 => "=\"0,240\"".to_owned(),
        3 => "2,080 kW".to_owned(),
        _ => format!("{} kWh", kwh(load(at))),
    };
    let read = read("a.csv", &table("Beginn;Verbrauch (kWh)", cell), "");
    assert!(read.flows(false).into_values().eq((1..8).map(load)));
}

#[test]
fn a_row_number_is_no_energy() {
    let read = read(
        "a.csv",
        &table("Beginn;Energy step;Sum [kWh]", |at| {
            format!("{at};{}", kwh(load(at)))
        }),
        &format!("{VIENNA}\nflow = 'drawn'\nunit = 'kWh'"),
    );
    assert_eq!(read.totals(), (3_000, 0));
    read.assert_notes(phrase!("Energy step (row number)"));
}

#[test]
fn ids_and_dates_may_be_written_only_where_they_change() {
    let row = |at: usize| {
        let id = match at {
            0 => "A1",
            100 => "B2",
            _ => "",
        };
        let stamp = clock(at % 100 + 1);
        let (date, time) = stamp.split_once(' ').expect("two parts");
        format!(
            "{id};{};{time};{}\n",
            if at.is_multiple_of(100) { date } else { "" },
            kwh(load(at % 100))
        )
    };
    let read = read(
        "a.csv",
        format!(
            "Zählpunkt;Datum;bis;Verbrauch (kWh)\n{}",
            (0..200).map(row).collect::<String>()
        )
        .as_bytes(),
        "",
    );
    assert_eq!(read.meters(), [("A1", 37_560), ("B2", 37_560)]);
    assert_eq!(read.summary.covered.time(), JUNE..JUNE + 100);
}

#[test]
fn rows_among_the_values_do_not_end_the_table_or_vanish() {
    let rows = quarters(8, |at| kwh(load(at)));
    let with = |line: &str| {
        format!(
            "Beginn;Verbrauch (kWh)\n{}",
            rows.replace("01.06.2026 01:00", &format!("{line}\n01.06.2026 01:00"))
        )
    };
    for line in [
        "Zählerwechsel;siehe Brief",
        "Summe 01.06.2026;1,560",
        "Maximum;0,520",
    ] {
        assert_eq!(
            read("a.csv", with(line).as_bytes(), "").totals(),
            (3_000, 0),
            "{line}"
        );
    }
    let damaged = try_read("a.csv", with("O1.06.2026 00:50;0,1").as_bytes(), "").expect("readable");
    assert_eq!(damaged.summary.problems[0].line, 6);
    let split = "start,consumption (kWh)\n2026-06-01 00:00,0,412\n2026-06-01 00:15,0,388\n";
    let error = try_read("a.csv", split.as_bytes(), VIENNA)
        .err()
        .expect("refused");
    assert!(
        error.to_string().says(phrase!("more cells than the heading")),
        "{error}"
    );
}

#[test]
fn a_sheet_that_cannot_be_read_is_listed_or_stops_the_import() {
    let values = format!("Beginn;Verbrauch (kWh)\n{}", quarters(32, |at| kwh(load(at))));
    let listed = read(
        "a.xls",
        &workbook(&[("Werte", &values), ("Tarif", "Grundpreis;12,5\nArbeitspreis;0,3")]),
        "",
    );
    listed.assert_notes(phrase!("of sheet Tarif (no values by date and time)"));
    let without_heading = quarters(32, |at| kwh(load(at))).replace("01.06.", "02.06.");
    let error = try_read("a.xls", &workbook(&[("1", &values), ("2", &without_heading)]), "")
        .err()
        .expect("refused");
    assert!(error.to_string().says(phrase!("no heading")), "{error}");
}

#[test]
fn a_heading_may_have_several_rows() {
    let four = |at| format!("{};{};{};0", kwh(load(at)), kwh(surplus(at)), kwh(load(at) * 2));
    for heading in [
        ";Anna;;Ben;\nBeginn;Bezug (kWh);Einspeisung (kWh);Bezug (kWh);Einspeisung (kWh)",
        "Haushalt;Anna;Anna;Ben;Ben\nBeginn;Bezug (kWh);Einspeisung (kWh);Bezug (kWh);Einspeisung (kWh)",
        ";Anna;;Ben;\nBeginn;Bezug;Einspeisung;Bezug;Einspeisung\n;kWh;kWh;kWh;kWh",
        "Beginn;Anna;;Ben;\n;Bezug (kWh);Einspeisung (kWh);Bezug (kWh);Einspeisung (kWh)",
    ] {
        assert_eq!(
            read("a.csv", &table(heading, four), "").meters(),
            [("Anna", 2_040), ("Ben", 6_000)],
            "{heading}"
        );
    }
    let tariffs = |at| format!("{};0;0;{}", kwh(load(at)), kwh(surplus(at)));
    for heading in [
        ";Bezug;;Einspeisung;\nBeginn;HT (kWh);NT (kWh);HT (kWh);NT (kWh)",
        "Beginn;Bezug HT;Bezug NT;Einspeisung HT;Einspeisung NT\n;kWh;kWh;kWh;kWh",
        "Einheit;kWh;kWh;kWh;kWh\nBeginn;Bezug HT;Bezug NT;Einspeisung HT;Einspeisung NT",
        "Beginn;Bezug HT (kWh);Bezug NT (kWh);Einspeisung HT (kWh);Einspeisung NT (kWh)\nSumme;3;0;0;0,96",
    ] {
        assert_eq!(
            read("a.csv", &table(heading, tariffs), "").totals(),
            (3_000, 960),
            "{heading}"
        );
    }
    let inverter =
        ";SN: 2000000001;SN: 2000000001\n;Gesamtertrag;Leistung\n;Counter;Analog\ndd.MM.yyyy HH:mm:ss;kWh;kW";
    let counter = |at| {
        format!(
            "{};{}",
            kwh(7_310_000 + (0..at).map(load).sum::<i64>()),
            kwh(load(at) * 4)
        )
    };
    assert_eq!(
        read("a.csv", &table(inverter, counter), VIENNA).totals(),
        (0, 2_668)
    );
}

#[test]
fn sheets_are_houses_or_months_or_directions() {
    let sheet = |heading: &str, factor: i64| {
        format!(
            "Beginn;{heading} (kWh)\n{}",
            quarters(8, |at| kwh(load(at) * factor))
        )
    };
    let (one, two, three) = (
        sheet("Verbrauch", 1),
        sheet("Verbrauch", 2),
        sheet("Verbrauch", 3),
    );
    let houses = read(
        "a.xls",
        &workbook(&[
            ("Info", "Unsere Straße"),
            ("Haus 1", &one),
            ("Haus 2", &two),
            ("Jan", &one),
            ("Summe", &three),
        ]),
        "",
    );
    assert_eq!(
        houses.meters(),
        [("Haus 1", 3_000), ("Haus 2", 6_000), ("Jan", 3_000)]
    );
    houses.assert_notes(phrase!("each sheet is a meter"));
    let july = one.replace(".06.", ".07.");
    assert_eq!(
        read("a.xls", &workbook(&[("Jun", &one), ("Jul", &july)]), "").meters(),
        [("a", 6_000)]
    );
    let (drawn, fed_in) = (sheet("Wert", 2), sheet("Wert", 1));
    assert_eq!(
        read(
            "a.xls",
            &workbook(&[("Bezug", &drawn), ("Einspeisung", &fed_in)]),
            VIENNA
        )
        .meters(),
        [("a", 3_000)]
    );
    let both = workbook(&[
        ("Anna Bezug", &drawn),
        ("Anna Einspeisung", &fed_in),
        ("Ben Bezug", &drawn),
    ]);
    assert_eq!(
        read("a.xls", &both, VIENNA).meters(),
        [("Anna", 3_000), ("Ben", 6_000)]
    );
}

#[test]
fn a_title_block_with_dates_is_no_table() {
    let values = quarters(8, |at| kwh(load(at)));
    for title in [
        "Kunde;Muster\nVon;01.06.2026 00:00\nBis;01.06.2026 02:00\nAnzahl;8",
        "Bericht;Beginn;Anzahl\nMonat;01.06.2026 00:00;8",
    ] {
        assert_eq!(
            read(
                "a.csv",
                format!("{title}\n\nBeginn;Verbrauch (kWh)\n{values}").as_bytes(),
                ""
            )
            .totals(),
            (3_000, 0),
            "{title}"
        );
    }
}

#[test]
fn words_in_addresses_and_tariffs_do_not_hide_rows() {
    for (heading, texts) in [
        ("Service Address", ["1 Water St", "2 Gas Lane"]),
        ("Rate Type", ["Fixed price", "Night rate"]),
        ("Customer type", ["PV", "Flat"]),
        ("Meter ID", ["Haus am Wasser", "Heat pump"]),
    ] {
        let text = table(&format!("Start;{heading};Usage (kWh)"), |at| {
            format!("{};{}", texts[at / 4], kwh(load(at)))
        });
        assert_eq!(read("a.csv", &text, VIENNA).totals(), (3_000, 0), "{heading}");
    }
}

#[test]
fn the_period_of_the_download_may_be_in_every_row() {
    let row = |at: usize| {
        format!(
            "01234567890123;01.06.2026 00:00;02.06.2026 00:00;W;{};{}\n",
            clock(at + 1),
            load(at) * 4
        )
    };
    let text = format!(
        "Identifiant PRM;Date de début;Date de fin;Unité;Horodate;Valeur\n{}",
        (0..8).map(row).collect::<String>()
    );
    let read = read("a.csv", text.as_bytes(), "");
    assert_eq!(
        (read.totals(), read.summary.covered.time()),
        ((3_000, 0), JUNE..JUNE + 8)
    );
}

#[test]
fn a_known_layout_does_not_hide_a_direction_that_it_lacks() {
    let row = |at: usize| {
        format!(
            "{};{};{}\n",
            clock(at + 1).replace(' ', ";"),
            kwh(load(at) * 4),
            kwh(surplus(at) * 4)
        )
    };
    let text = format!(
        "Data;Hora;Consumo medido na IC (kW);Injeção registada (kW)\n{}",
        (0..8).map(row).collect::<String>()
    );
    assert_eq!(
        read_as_suggested("a.csv", text.as_bytes(), "").totals(),
        (3_000, 960)
    );
}
