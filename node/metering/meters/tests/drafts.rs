//! A draft shows a file as it is, asks only what matters, and its answers are obeyed.

use meters::Layout;
use phrases::{Only, Says as _, phrase};

use crate::support::{answer, clock, guessing, load, quarters, read, read_or_draft, save, try_read};

const BERLIN: &str = "time_zone = 'Europe/Berlin'\n";
const SURE: &str = "time_zone = 'Europe/Berlin'\nno_guess = true\n";
/// The sum of `load` over a day.
const USED: i64 = 36_000;
const ALL_NEGATIVE: &str = "accepted.'Usage (Wh) is fed in, since all its numbers are negative'";

fn table(heading: &str, cells: impl Fn(usize) -> String) -> Vec<u8> {
    format!("Start;{heading}\n{}", quarters(96, cells)).into_bytes()
}

/// A day of negative consumption. With `has_positive`, its last 332 Wh are replaced by +1.
fn negative(heading: &str, has_positive: bool) -> Vec<u8> {
    table(heading, |at| {
        if has_positive && at == 95 { 1 } else { -load(at) }.to_string()
    })
}

#[track_caller]
fn draft(file: &[u8], layout: &str) -> String {
    let result = read_or_draft("a.csv", file, layout).map(|read| read.summary.notes());
    result.expect_err("a question")
}

#[track_caller]
fn refusal(file: &[u8], layout: &str) -> String {
    let layout = guessing(layout);
    let result = layout.read_or_draft("a.csv", file, || Ok(file), &mut |_| ());
    result
        .map(|report| report.notes())
        .expect_err("refused")
        .to_string()
}

fn open_lines(draft: &str) -> Vec<&str> {
    draft.lines().filter(|line| line.contains("\"?\"")).collect()
}

#[test]
fn a_denied_guess_stops_the_reader_and_says_what_to_write() {
    for base in [BERLIN, SURE, "time_zone = 'UTC'\nflow = 'drawn'\n"] {
        for has_positive in [false, true] {
            let (file, denied) = (
                negative("Usage (Wh)", has_positive),
                format!("{base}{ALL_NEGATIVE} = false\n"),
            );
            let message = refusal(&file, &denied);
            assert!(
                message.says_first(phrase!("the layout denies"))
                    && message.ends_with("inverted = [\"Usage (Wh)\"]"),
                "{message}"
            );
            save("a.csv", &file, &denied).expect_err("it is denied");
            let drawn = USED - 332 * i64::from(has_positive);
            let corrected = format!("{denied}inverted = ['Usage (Wh)']");
            assert_eq!(read("a.csv", &file, &corrected).totals().0, drawn);
            let accepted = format!("{base}{ALL_NEGATIVE} = true");
            assert_eq!(read("a.csv", &file, &accepted).totals().1, drawn);
        }
    }
    let mut file = table("Usage (Wh)", |at| load(at).to_string());
    file.extend(b"later;500\n");
    let denied = format!("{BERLIN}accepted.'rows without a time have no further energy' = false");
    assert!(refusal(&file, &denied).says_last(phrase!("use a file in which these rows have their times")));
}

#[test]
fn a_denial_outlives_drafts_and_saved_layouts() {
    let (file, denied) = (negative("Usage (Wh)", false), format!("{ALL_NEGATIVE} = false\n"));
    let completed = answer(&draft(&file, &denied), &[]);
    assert!(refusal(&file, &completed).says_first(phrase!("the layout denies")));
    let positive = table("Usage (Wh)", |at| load(at).to_string());
    let saved = save("a.csv", &positive, &format!("{BERLIN}{denied}")).expect("saved");
    assert!(
        refusal(&file, &saved).says_first(phrase!("the layout denies")),
        "{saved}"
    );
}

#[test]
fn a_draft_shows_signs() {
    let with_code = table("ac_output", |at| {
        if at == 7 { -65_535 } else { load(at) }.to_string()
    });
    for (file, figures) in [
        (
            with_code,
            phrase!("numbers from -65535 to 520 that add up to -29867.000"),
        ),
        (
            negative("Channel (Wh)", false),
            phrase!("-36.000 kWh, in numbers from -520 to -240"),
        ),
        (
            negative("Channel (W)", true),
            phrase!("0.000 kWh and -8.917 kWh, in numbers from -520 to 1"),
        ),
    ] {
        let draft = draft(&file, SURE);
        assert!(draft.says(figures), "{draft}");
    }
}

#[test]
fn consumption_that_is_nearly_always_negative_is_a_question_on_its_own_line() {
    for name in ["Usage (Wh)", "Channel (Wh)"] {
        for has_positive in [false, true] {
            let file = negative(name, has_positive);
            let draft = draft(&file, SURE);
            assert!(
                matches!(open_lines(&draft)[..], [line] if line.starts_with(&format!("columns.\"{name}\"")) && line.contains("negative = \"?\"")),
                "{draft}"
            );
            let (bulk, rest) = if has_positive { (USED - 332, 1) } else { (USED, 0) };
            for (flow, totals) in [("'drawn'", (bulk, rest)), ("'fed-in'", (rest, bulk))] {
                let layout = answer(&draft, &[(name, flow), ("negative", flow)]);
                let read = read("a.csv", &file, &layout);
                assert_eq!(
                    (read.totals(), read.summary.guesses().count()),
                    (totals, 0),
                    "{layout}"
                );
            }
        }
    }
    let error = Layout::from_toml("columns.a = { negative = true }").expect_err("no direction");
    assert_eq!(
        error.message(),
        Only(phrase!(r#""a": `negative` is "drawn" or "fed-in""#))
    );
}

#[test]
fn a_stated_flow_does_not_settle_numbers_that_are_nearly_all_negative() {
    let file = negative("Usage (Wh)", true);
    let saved = save("a.csv", &table("Usage (Wh)", |at| load(at).to_string()), BERLIN).expect("saved");
    for layout in [
        format!("{BERLIN}columns.'Usage (Wh)' = {{ flow = 'drawn' }}"),
        saved,
    ] {
        let layout = format!("no_guess = true\n{layout}");
        let completed = answer(&draft(&file, &layout), &[("negative", "'drawn'")]);
        let read = try_read("a.csv", &file, &completed).expect(&completed);
        assert_eq!(read.totals(), (USED - 332, 1));
        assert!(draft(&negative("Usage (Wh)", false), &layout).contains("negative = \"?\""));
    }
    let net = table("Usage (Wh)", |at| {
        if at < 24 { load(at) } else { -load(at) }.to_string()
    });
    assert_eq!(read("a.csv", &net, SURE).totals(), (USED / 4, USED / 4 * 3));
}

#[test]
fn negative_consumption_in_typed_rows_and_in_rows_of_days_is_a_guess_too() {
    let line = |at| format!("{0};Import;{1}\n{0};Export;-7\n", clock(at), -load(at));
    let typed = format!("Start;Type;Value (Wh)\n{}", (0..96).map(line).collect::<String>());
    let times: String = (0..96).map(|at| format!(";{}", &clock(at)[11..])).collect();
    let values: String = (0..96).map(|at| format!(";{}", -load(at))).collect();
    let days = format!("Date{times}\n01.06.2026{values}\n");
    for (file, layout, name, fed_in) in [
        (typed, "", "Value (Wh)", 96 * 7),
        (days, "unit = 'Wh'\nflow = 'drawn'\n", "00:00", 0),
    ] {
        let (layout, option) = (format!("{SURE}{layout}"), format!("inverted = [\"{name}\"]"));
        assert!(draft(file.as_bytes(), &layout).contains(&option));
        assert_eq!(
            read("a.csv", file.as_bytes(), &(layout + &option)).totals(),
            (USED, fed_in)
        );
    }
}

#[test]
fn other_measurements_are_one_comment_and_unknown_units_are_questions() {
    let known = [
        "Vpv1(V)",
        "Ipv1(A)",
        "PV string 2 (A)",
        "Uac L1 [V]",
        "Iac L1 [A]",
        "Phase W voltage (V)",
        "Fac(Hz)",
        "Inverter 10 kW frequency (Hz)",
        "Inverter (\u{2103})",
        "Heat sink (\u{b0}C)",
        "Inverter runtime (h)",
        "Battery to grid (V)",
        "Energy L[Vars]",
        "Upv_V",
        "Iac A",
        "Riso (kOhm)",
    ];
    let open = ["Output (W)", "Insulation (xyz)", "PV string"];
    let cells = |at| {
        (1..=19)
            .map(|column| {
                format!(
                    "{}.5;",
                    load(at + column) + 7 * i64::try_from(column).expect("small")
                )
            })
            .collect::<String>()
            + "1"
    };
    let file = table(&[&open[..], &known, &["Inverter No."]].concat().join(";"), cells);
    let draft = draft(&file, SURE);
    let names: Vec<_> = open_lines(&draft)
        .iter()
        .filter_map(|line| line.split('"').nth(1))
        .collect();
    assert_eq!(names, open, "{draft}");
    let ignored = known.join(", ");
    let comment = phrase!(
        "# Ignored, since they measure something else: {ignored}\n",
        ignored
    );
    assert!(draft.says(comment) && !draft.contains("Inverter No."), "{draft}");
    let read = read("a.csv", &file, &answer(&draft, &[("Output (W)", "'fed-in'")]));
    assert_eq!(read.totals(), (0, (USED + 96 * 7 + 48) / 4));
}

#[test]
fn a_unit_may_stand_above_below_or_beside_a_measurement() {
    for (heading, rest) in [
        ("Start;Export;Uac;Iac\n;Wh;V;A", "230.1;4.2"),
        ("Unit;Wh;V;A\nStart;Export;PV 1;PV 2", "230.1;4.2"),
        ("Start;Export (Wh);PV 1;PV 2", "230.1 V;4.2 A"),
    ] {
        let file = format!("{heading}\n{}", quarters(96, |at| format!("{};{rest}", load(at))));
        let layout = format!("{SURE}decimal = 'point'");
        assert_eq!(
            read("a.csv", file.as_bytes(), &layout).totals(),
            (0, USED),
            "{heading}"
        );
    }
}

#[test]
fn letters_that_name_flats_are_no_units() {
    for names in ["Flat (A);Flat (B)", "Flat (IV);Flat (V)", "Flat A;Flat B"] {
        let file = table(names, |at| format!("{};{}", load(at), load(at + 3)));
        let read = read("a.csv", &file, &format!("{BERLIN}unit = 'Wh'\nflow = 'drawn'"));
        assert_eq!(
            (read.totals(), read.meters().len()),
            ((2 * USED, 0), 2),
            "{names}"
        );
    }
}

#[test]
fn watt_seconds_are_a_unit_and_a_wind_speed_is_none() {
    for (heading, suffix, layout) in [
        ("Import [Ws]", "", ""),
        ("Import_Ws", "", ""),
        ("Import\n;Ws", "", ""),
        ("Import", " Ws", ""),
        ("Import;Unit", ";Ws", ""),
        ("Import", "", "unit = 'Ws'"),
    ] {
        let file = table(heading, |at| format!("{}{suffix}", 3_600 * load(at)));
        let read = read("a.csv", &file, &format!("{SURE}{layout}"));
        assert_eq!(
            (read.totals(), &*read.values[0].label),
            ((USED, 0), "Import"),
            "{heading}"
        );
    }
    for name in ["Ws", "WS", "Ws (m/s)", "ws_100"] {
        let file = table(&format!("PV (W);{name}"), |at| {
            format!("{};{}", 4 * load(at), at % 9)
        });
        assert_eq!(read("a.csv", &file, BERLIN).totals(), (0, USED), "{name}");
    }
}

#[test]
fn the_number_of_an_inverter_may_tell_meters_apart() {
    let line = |at: usize| format!("{};{};{}\n", clock(at / 2), 1 + at % 2, load(at / 2 + at % 2));
    let file = format!(
        "Start;Inverter No.;Yield (Wh)\n{}",
        (0..192).map(line).collect::<String>()
    );
    let layout = answer(&draft(file.as_bytes(), SURE), &[("Inverter No.", "'meter'")]);
    assert_eq!(
        read("a.csv", file.as_bytes(), &layout).meters(),
        [("1", -USED), ("2", -USED)]
    );
}
