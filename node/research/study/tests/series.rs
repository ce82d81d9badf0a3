//! Prices and CO2 intensities from files.

use phrases::{Says as _, phrase};
use study::Study;

use crate::folder::{self, column, community, meters};

/// Ann uses 1 kWh in each of the eight quarter-hours from 1 June 2026 10:00 UTC.
fn run(tariff: &str, unit: &str, rest: &str, file: &str) -> Result<Study, String> {
    let series = format!("[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'price'\nunit = '{unit}'\n");
    let text = community(&["Ann"], tariff) + &series + rest;
    let values = meters(&[("Ann", &[(1_000, 0); 8])]);
    folder::study(&text, &[("m.csv", &values), ("p.csv", file)]).map(|(study, _)| study)
}

const SPOT: &str = "buy = { series = 'spot' }";
const HOURLY: &str =
    "start,price,co2\n2026-06-01T10:00Z,100.01,200\n2026-06-01T11:00Z,-20.5,100\n2026-06-01T12:00Z,7,0\n";

#[test]
fn an_hourly_price_holds_for_four_quarter_hours() {
    let study = run(
        "buy = { series = 'spot', times = '119 %', plus = '3 ct' }",
        "EUR/MWh",
        "",
        HOURLY,
    )
    .expect("it runs");
    assert_eq!(
        column(&study, "quarters", "buy_price"),
        [["0.149012"; 4], ["0.005605"; 4]].concat()
    );
    assert_eq!(study.variants[0].1.accounts[0].bill, 4 * (149_012 + 5_605));
}

#[test]
fn six_decimals_and_zeros_are_read_exactly() {
    let file = "start,end,price\n2026-06-01 10:00,2026-06-01 11:00,0\n2026-06-01 11:00,2026-06-01 11:15,-0.000001\n\
                2026-06-01 11:15,2026-06-01 12:00,0.123457\n";
    let prices = column(
        &run(SPOT, "EUR/kWh", "layout.time_zone = 'UTC'", file).expect("it runs"),
        "quarters",
        "buy_price",
    );
    assert_eq!(
        prices,
        [&["0.000000"; 4][..], &["-0.000001"], &["0.123457"; 3]].concat()
    );
}

#[test]
fn one_draft_asks_for_the_zone_and_the_stamp_of_prices() {
    let file = HOURLY
        .replace('Z', "")
        .replace("start", "time")
        .replace("2026-06-01T10:00", "2026-06-01T09:00,1,1\n2026-06-01T10:00");

    let error = run(SPOT, "EUR/MWh", "", &file).err().expect("a question");
    let heading = phrase!("these lines:\n");
    assert!(error.says(heading), "{error}");
    let (_, draft) = error.split_once(heading).expect(&error);
    let keys = draft
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split("  #").next());
    assert_eq!(Vec::from_iter(keys), ["time_zone = \"?\"", "stamp = \"?\""]);

    let study = run(
        SPOT,
        "EUR/MWh",
        "layout = { time_zone = 'UTC', stamp = 'start' }",
        &file,
    )
    .expect("it runs");
    assert_eq!(column(&study, "quarters", "buy_price")[0], "0.100010");
    assert_eq!(study.values.warnings(), [""; 0]);
}

#[test]
fn cents_in_any_spelling_contradict_whole_euros() {
    let study_with = |heading: &str, unit: &str| {
        let series =
            format!("[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = '{heading}'\nunit = '{unit}'\n");
        let values = meters(&[("Ann", &[(1_000, 0); 8])]);
        let prices = HOURLY.replace("price", heading);
        let files = [("m.csv", values.as_str()), ("p.csv", &prices)];
        folder::study(&(community(&["Ann"], SPOT) + &series), &files)
            .map(|(study, _)| study.variants[0].1.accounts[0].bill)
    };

    for heading in [
        "Hinta (snt/kWh)",
        "Prix (centimes/kWh)",
        "Prix [centimes d’euro/kWh]",
        "Precio (céntimos/kWh)",
        "Prijs (€ct/kWh)",
        "Price (cent EUR/kWh)",
        "Preis in Cent",
        "price_ct",
        "priceCents",
        "price_ctkwh",
        "Price (0.01 EUR/kWh)",
        "Ár (eurócent/kWh)",
    ] {
        let error = study_with(heading, "EUR/kWh").expect_err(heading);
        assert!(
            error.contains("unit = \"ct/kWh\"") || error.contains("unit = \"ct/kwh\""),
            "{error}"
        );
        assert_eq!(
            study_with(heading, "ct/kWh"),
            Ok(4 * (1_000_100 - 205_000)),
            "{heading}"
        );
    }
    for heading in [
        "Hinta (€/kWh)",
        "Price/kWh",
        "Central price",
        "Price CT",
        "Price CT (EUR/kWh)",
        "Price GR (EUR/kWh)",
        "Hal price",
        "Hinta (euroa/kWh)",
        "Price (net/kWh)",
    ] {
        assert_eq!(
            study_with(heading, "EUR/kWh"),
            Ok(400 * (1_000_100 - 205_000)),
            "{heading}"
        );
    }
}

#[test]
fn local_times_with_a_clock_change_and_decimal_commas_are_read() {
    let text = community(&["Ann"], SPOT).replace("UTC", "Europe/Berlin")
        + "[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'Preis [ct/kWh]'\nunit = 'ct/kWh'\nlayout = { stamp = 'start', time_zone = 'Europe/Berlin' }";
    // The first hour of each file, in Unix time, and its hours on the clock.
    for (first, day, hours) in [
        (1_792_882_800, "25.10.2026", [1, 2, 2, 3]),
        (1_774_738_800, "29.03.2026", [0, 1, 3, 4]),
    ] {
        let rows = hours.iter().zip(["1,5", "-2,25", "3", "4,75"]);
        let rows: Vec<String> = rows
            .map(|(hour, price)| format!("{day};{hour:02}:00;{price}\n"))
            .collect();
        let prices = format!("Datum;Uhrzeit;Preis [ct/kWh]\n{}", rows.concat());
        let row = |hour: i64| {
            format!(
                "Ann,{},{}\n",
                jiff::Timestamp::from_second(first + hour * 3_600).expect("a time"),
                hour + 1
            )
        };
        let values = format!(
            "meter,start,consumption (kWh)\n{}",
            [0, 1, 2, 3].map(row).concat()
        );
        let (study, _) = folder::study(&text, &[("m.csv", &values), ("p.csv", &prices)]).expect("it runs");
        assert_eq!(
            study.variants[0].1.accounts[0].bill,
            15_000 - 45_000 + 90_000 + 190_000,
            "{day}"
        );
    }
}

#[test]
fn a_gap_or_a_bad_row_is_an_error_with_file_and_line() {
    for (rows, words) in [
        (
            "08:00Z,1 09:00Z,1 11:00Z,1 12:00Z,1",
            phrase!("p.csv: line 4: \"price\" has no value from 1 June 2026 10:00 to 1 June 2026 11:00"),
        ),
        (
            "08:00Z,1 09:00Z,1 10:00Z,1",
            phrase!("p.csv: line 4: \"price\" has no value from 1 June 2026 11:00"),
        ),
        (
            "09:00Z,1 10:00Z,1 11:00Z, 12:00Z,1",
            phrase!("p.csv: line 5: \"price\" has no value from 1 June 2026 11:00"),
        ),
        (
            "09:00Z,1 10:00Z,1 11:00Z,1 11:00Z,2 12:00Z,1",
            phrase!("p.csv: line 5"),
        ),
        ("08:00Z,1 09:00Z,1 10:00Z,1x2 11:00Z,1", phrase!("p.csv: line 4")),
    ] {
        let rows: Vec<String> = rows.split(' ').map(|row| format!("2026-06-01T{row}\n")).collect();
        let error = run(SPOT, "ct/kWh", "", &format!("start,price\n{}", rows.concat()))
            .err()
            .expect("refused");
        assert!(error.says(words), "{words}: {error}");
    }
}

#[test]
fn names_units_and_currencies_are_checked() {
    for (tariff, unit, rest, words) in [
        (
            "buy = { series = 'spit' }",
            "EUR/MWh",
            "",
            phrase!("line 6: unknown series \"spit\"; expected one of spot"),
        ),
        (SPOT, "USD/MWh", "", phrase!("line 13: \"USD/MWh\" is in USD")),
        (SPOT, "SEK/MWh", "", phrase!("line 13: \"SEK/MWh\" is invalid")),
        (SPOT, "g/kWh", "", phrase!("is used as a price")),
        (
            "buy = { series = 'spot', plus = '1 p' }",
            "EUR/MWh",
            "",
            phrase!("is in GBP"),
        ),
        (
            SPOT,
            "EUR/MWh",
            "[[variant]]\nname = 'v'\nseries = []",
            phrase!("the same in every variant"),
        ),
    ] {
        let error = run(tariff, unit, rest, HOURLY).err().expect("refused");
        assert!(error.says(words), "{words}: {error}");
    }
    let error = run(SPOT, "EUR/MWh", "", &HOURLY.replace("price", "cost"))
        .err()
        .expect("refused");
    assert!(error.contains("p.csv") && error.contains("\"price\""), "{error}");
}

#[test]
fn variants_and_sweeps_use_series() {
    let rest = "[[series]]\nname = 'mix'\npath = 'p.csv'\ncolumn = 'co2'\nunit = 'g/kWh'\n\
                [[variant]]\nname = 'v'\ngrid_co2 = { series = 'mix' }\n[sweep]\n'tariff.standard.buy.plus' = ['0 ct', '1 ct']";
    let study = run(SPOT, "EUR/MWh", rest, HOURLY).expect("it runs");
    assert_eq!(column(&study, "variants", "co2_g"), ["", "1200", "1200"]);
    assert_eq!(
        column(&study, "variants", "saving"),
        ["0.000000", "0.000000", "-0.080000"]
    );
    assert_eq!(column(&study, "variants", "saving_by_trading"), ["0.000000"; 3]);
    assert_eq!(
        column(&study, "quarters", "grid_co2_g_per_kwh")[11..13],
        ["200", "100"]
    );
}

/// Returns a file with a row for each of these quarter-hours since 1 June 2026 00:00 UTC, whose price is that
/// number.
fn numbered(heading: &str, offset: i8, quarters: impl Iterator<Item = i64>) -> String {
    quarters.fold(format!("{heading},price\n"), |file, quarter| {
        let time = jiff::Timestamp::from_second(1_780_272_000 + quarter * 900).expect("a time");
        file + &format!(
            "{},{quarter}\n",
            time.display_with_offset(jiff::tz::offset(offset))
        )
    })
}

fn cents(rest: &str, file: &str) -> Result<i64, String> {
    run(SPOT, "ct/kWh", rest, file).map(|study| study.variants[0].1.accounts[0].bill / 10_000)
}

#[test]
fn prices_are_not_shifted_because_they_begin_at_one_o_clock() {
    let file = numbered("time", 1, (0..96).step_by(4));
    assert!(
        cents("", &file)
            .expect_err("a question")
            .contains("stamp = \"start\"")
    );
    assert_eq!(cents("layout.stamp = 'start'", &file), Ok(4 * (40 + 44)));
}

#[test]
fn the_interval_of_a_series_may_change_but_a_gap_stays_an_error() {
    let lasting = |minutes: u32| {
        format!(
            "layout.accepted = ['values last {minutes} minutes where the rows are regularly that far apart']"
        )
    };
    for (first, end) in [(0, 96), (-960, 48), (-8_000, 400)] {
        let file = numbered("start", 0, (first..44).step_by(4).chain(44..end));
        let billed = cents(&lasting(60), &file).or_else(|_| cents(&lasting(15), &file));
        assert_eq!(billed, Ok(4 * 40 + 44 + 45 + 46 + 47), "{first}");
    }
    let file = numbered("start", 0, (0..44).chain((44..96).step_by(2)));
    assert_eq!(cents(&lasting(30), &file), Ok(40 + 41 + 42 + 43 + 2 * (44 + 46)));
    let file = numbered("start", 0, (0..41).chain(44..96));
    assert!(
        cents("", &file)
            .expect_err("a gap")
            .says(phrase!("no value from 1 June 2026 10:15"))
    );
}

#[test]
fn a_unit_that_contradicts_the_heading_is_refused() {
    for heading in [
        "Price (EUR/MWh)",
        "price_eur_per_mwh",
        "DE [€/MWh]",
        "price per MWh",
    ] {
        let series =
            format!("[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = '{heading}'\nunit = 'ct/kWh'");
        let files = [
            ("m.csv", &*meters(&[("Ann", &[(1, 0); 8])])),
            ("p.csv", &*HOURLY.replace("price", heading)),
        ];
        folder::refused(
            &(community(&["Ann"], SPOT) + &series),
            &files,
            &[phrase!("contradicts"), "/mwh"],
        );
    }
}

/// Ann's bill in cents, in a community whose clock is UTC.
fn billed(currency: &str, (column, unit): (&str, &str), file: &str) -> Result<i64, String> {
    let series = format!("[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = '{column}'\nunit = '{unit}'");
    let text = format!("currency = '{currency}'\n{}{series}", community(&["Ann"], SPOT));
    let values = meters(&[("Ann", &[(1_000, 0); 8])]);
    folder::study(&text, &[("m.csv", &values), ("p.csv", file)])
        .map(|(study, _)| study.variants[0].1.accounts[0].bill / 10_000)
}

/// A day of rows, with `<` and `>` for the hours of the start and the end. The price `#` is ten times the
/// start.
fn export(heading: &str, row: &str) -> String {
    (0..23).fold(format!("{heading}\n"), |file, hour| {
        let row = row
            .replace('<', &format!("{hour:02}"))
            .replace('>', &format!("{:02}", hour + 1));
        file + &row.replace('#', &(10 * hour).to_string()) + "\n"
    })
}

#[test]
fn prices_without_a_heading_need_a_stamp() {
    let file = export("", "2026-06-01T<:00:00Z,>:00,London,#");
    let asked = billed("EUR", ("column 4", "EUR/MWh"), &file).expect_err("a question");
    assert!(asked.contains("stamp = \"start\""), "{asked}");

    let series = "[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'column 4'\nunit = 'EUR/MWh'\nlayout.stamp = 'start'";
    let values = meters(&[("Ann", &[(1_000, 0); 8])]);
    let files = [("m.csv", values.as_str()), ("p.csv", &file)];
    let (study, _) = folder::study(&(community(&["Ann"], SPOT) + series), &files).expect("a study");
    assert_eq!(study.variants[0].1.accounts[0].bill / 10_000, 4 * 21);
}

#[test]
fn exports_of_prices_are_read_in_their_own_zone() {
    for (column, heading, row, hour) in [
        (
            "Day-ahead Price (EUR/MWh)",
            "MTU (CET/CEST),Area,Sequence,@,Intraday Period (CET/CEST)",
            "01/06/2026 <:00:00 - 01/06/2026 >:00:00,\"BZN|AT\",Without Sequence,#.00,",
            12,
        ),
        (
            "Price [EUR/MWh]",
            "MTU (UTC),@,Currency,BZN|AT",
            "01.06.2026 <:00 - 01.06.2026 >:00,#.00,EUR",
            10,
        ),
        (
            "Price",
            "MTU (EET/EEST),Sequence,@",
            "01/06/2026 <:00 - >:00,Sequence 1,#\n01/06/2026 <:00 - >:00,Sequence 2,7",
            13,
        ),
        (
            "Belgien [€/MWh] Originalauflösungen",
            "Datum von;Datum bis;@",
            "01.06.2026 <:00;01.06.2026 >:00;#,00",
            12,
        ),
        (
            "Germany/Luxembourg [€/MWh]",
            "Date;Start;End;@;Poland [€/MWh]",
            "Jun 1, 2026;<:00;>:00;#.00;-",
            12,
        ),
        (
            "Day Ahead Auktion (DE-LU)",
            "Datum (MEZ),Last,@\n,Leistung (MW),\"Preis (EUR/MWh, EUR/tCO2)\"",
            "2026-06-01T<:00+02:00,5,#",
            12,
        ),
        (
            "FI",
            "Elspot Prices in EUR/MWh;;;\n;Hours;SYS;@",
            "01-06-2026;<\u{a0}-\u{a0}>;1,5;#,00",
            12,
        ),
        (
            "NO1 Price (EUR)",
            "Delivery Start (CET);Delivery End (CET);@",
            "01.06.2026 <:00:00;01.06.2026 >:00:00;#",
            12,
        ),
        (
            "Price",
            "MTU,@",
            "01.06.2026 <:00 - 01.06.2026 >:00 (CET/CEST),#",
            12,
        ),
        (
            "Price",
            "MTU (CET),@",
            "01.06.2026 <:00 - 01.06.2026 >:00 (CET),#",
            12,
        ),
        ("Price", "MTU,@", "01.06.2026 <:00 - 01.06.2026 >:00 (CEST),#", 12),
        ("Price", "MTU,@", "01.06.2026 <:00 - 01.06.2026 >:00 (UTC),#", 10),
        ("price", "start,@,unit", "2026-06-01T<:00Z,#,EUR/MWh", 10),
    ] {
        let file = export(&heading.replace('@', column), row);
        assert_eq!(
            billed("EUR", (column, "EUR/MWh"), &file),
            Ok(4 * (2 * hour + 1)),
            "{heading}"
        );
        for (currency, unit) in [("EUR", "ct/kWh"), ("SEK", "SEK/MWh")]
            .into_iter()
            .filter(|_| file.contains("/MWh"))
        {
            assert!(
                billed(currency, (column, unit), &file)
                    .expect_err(heading)
                    .says(phrase!("contradicts"))
            );
        }
    }
    let column = "Agile Export price (p/kWh)";
    let file = export(
        &format!("Period from,Period to,{column}"),
        "01/06/2026 <:00,01/06/2026 <:30,#\n01/06/2026 <:30,01/06/2026 >:00,-1",
    );
    assert_eq!(billed("GBP", (column, "p/kWh"), &file), Ok(2 * (110 + 120) - 4));
}

#[test]
fn only_invalid_rows_within_the_study_stop_it() {
    let file = numbered("start", 0, (0..96).step_by(4));
    let outside = file.replace(",8\n", ",8x\n") + &"2026-06-01T01:00:00Z,99\n".repeat(30);
    assert_eq!(cents("", &outside), Ok(4 * (40 + 44)));
    assert!(
        cents("", &(outside + "2026-06-01T11:00:00Z,99\n"))
            .expect_err("two prices")
            .says(phrase!("line 56"))
    );
}

#[test]
fn a_currency_at_the_end_of_a_word_counts() {
    let file = export("start,SpotPriceDKK", "2026-06-01T<:00Z,#");
    assert_eq!(billed("DKK", ("SpotPriceDKK", "DKK/MWh"), &file), Ok(84));
    let error = billed("EUR", ("SpotPriceDKK", "EUR/MWh"), &file).expect_err("crowns");
    assert!(error.says(phrase!("from DKK to EUR")), "{error}");
}

#[test]
fn local_signs_and_any_code_name_a_currency() {
    for (sign, code) in [
        ("TL", "TRY"),
        ("TRY", "TRY"),
        ("Kč", "CZK"),
        ("zł", "PLN"),
        ("lei", "RON"),
        ("kr", "SEK"),
        ("R$", "BRL"),
        ("zar", "ZAR"),
    ] {
        let column = format!("PTF ({sign}/MWh)");
        let file = export(&format!("start,{column}"), "2026-06-01T<:00Z,#");
        assert_eq!(billed(code, (&column, &format!("{code}/MWh")), &file), Ok(84));
        let error = billed("EUR", (&column, "EUR/MWh"), &file).expect_err(sign);
        assert!(error.contains(code) && error.says(phrase!("convert")), "{error}");
        assert!(
            billed(code, (&column, "ct/MWh"), &file)
                .expect_err(sign)
                .says(phrase!("contradicts"))
        );
    }
    for column in ["FR", "Price (LV)", "all hours"] {
        let file = export(&format!("start,{column}"), "2026-06-01T<:00Z,#");
        assert_eq!(billed("EUR", (column, "EUR/MWh"), &file), Ok(84));
    }
}

#[test]
fn aemo_names_ends_in_its_market_time() {
    let file = export("REGION,SETTLEMENTDATE,RRP", "VIC1,2026/06/01 >:00:00,#");
    assert_eq!(billed("AUD", ("RRP", "AUD/MWh"), &file), Ok(4 * (20 + 21)));
}

#[test]
fn one_of_several_areas_must_be_chosen() {
    let file = export(
        "start,Area,price",
        "2026-06-01T<:00Z,A1,1\n2026-06-01T<:00Z,B2,#\n2026-06-01T<:00Z,C3,2",
    );
    for layout in ["", "layout.registers = { A1 = 'ignore' }"] {
        let error = cents(layout, &file).expect_err("a question");
        assert!(
            error.contains("Area") && error.says(phrase!("\"C3\" = \"ignore\"")),
            "{error}"
        );
    }
    assert_eq!(
        cents("layout.registers = { A1 = 'ignore', C3 = 'ignore' }", &file),
        Ok(840)
    );
}

#[test]
fn a_column_that_is_not_found_is_explained() {
    for (file, cause) in [
        (&*HOURLY.replace("price", "Price"), "column = \"Price\""),
        (&HOURLY.replace("price", "spot"), phrase!("\"spot\", \"co2\"")),
        (&HOURLY.replace("Z,", "Z,$"), "\"$100.01\""),
        (";1;2;3\nprice;7,5;8,5;9,5\n", phrase!("across a row")),
        ("start,price\n", phrase!("no values")),
        ("", phrase!("is empty")),
    ] {
        let error = cents("", file).expect_err(cause);
        assert!(error.says(cause), "{error}");
    }
}

#[test]
fn a_mark_that_may_separate_thousands_is_refused_in_terms() {
    for (rest, remedy) in [
        (
            "[[ppa]]\nat_most = '1,500 Wh'",
            phrase!("\"1500 Wh\" or \"1.50 Wh\""),
        ),
        (
            "[[ppa]]\nat_most = '1.234 Wh'",
            phrase!("\"1234 Wh\" or \"1.2340 Wh\""),
        ),
        ("[sweep]\n'ppa.at_most' = ['2,500 kWh']", "\"2500 kWh\""),
        ("[sharing]\nprice = '1,200 EUR/MWh'", "\"1200 EUR/MWh\""),
    ] {
        let error = cents(rest, HOURLY).expect_err(rest);
        assert!(error.says(remedy) && error.says(phrase!("line 15")), "{error}");
    }
    for price in ["24,125 ct", "241.25 EUR/MWh", "0,24125 EUR"] {
        let study = run(&format!("buy = '{price}'"), "ct/kWh", "", HOURLY).expect(price);
        assert_eq!(study.variants[0].1.accounts[0].bill, 8 * 241_250);
    }
}
