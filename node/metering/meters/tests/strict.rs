//! Strict reading. That a saved layout reproduces its own file is checked by `support::read`.

use meters::Layout;
use phrases::{Says as _, phrase};

use crate::support::{JUNE, Read, kwh, load, path, quarters, read, read_by, save, surplus};

fn strictly(file: &str, layout: &str) -> Result<Read, String> {
    let mut layout = Layout::from_toml(layout).map_err(|error| error.to_string())?;
    layout.allow_guesses();
    layout.strict = true;
    read_by("a.csv", file.as_bytes(), &layout).map_err(|error| error.to_string())
}

#[track_caller]
fn assert_refused(file: &str, layout: &str, words: &str) {
    let error = strictly(file, layout).err().expect(words);
    assert!(error.says(words), "{words}: {error}");
}

fn june() -> (String, String) {
    let file = format!(
        "Zeit;Bezug (kWh);Einspeisung (kWh)\n{}",
        quarters(8, |at| kwh(load(at)) + ";")
    );
    let layout = save("a.csv", file.as_bytes(), "").expect("saved");
    (file, layout)
}

#[test]
fn a_saved_layout_replaces_the_guesses_and_can_be_corrected() {
    let (file, layout) = june();
    // Without its first row, the file looks as if it named ends.
    let later = file.replace("01.06.2026 00:00;0,412;\n", "");
    let read = strictly(&later, &layout).expect("read");
    assert_eq!((read.values[0].epoch, read.values[0].drawn), (JUNE + 1, 388));
    assert_eq!(read.summary.assumed, []);
    let corrected = layout
        .replace("\"start\"", "\"end\"")
        .replace("\"drawn\"", "\"fed-in\"");
    let read = strictly(&later, &corrected).expect("read");
    assert_eq!((read.values[0].epoch, read.values[0].drawn), (JUNE, -388));
    assert_refused(&file, &layout.replace("stamp", "stump"), "stump");
}

#[test]
fn a_file_of_another_shape_is_refused() {
    let (file, layout) = june();
    let with = |rows: String| format!("Zeit;Bezug (kWh);Einspeisung (kWh)\n{rows}");
    for (changed, words) in [
        (
            file.replace("Bezug (kWh)", "Bezug (Wh)"),
            phrase!("\"Bezug (Wh)\" is new"),
        ),
        (
            file.replace(";Einspeisung (kWh)", ""),
            phrase!("\"Einspeisung (kWh)\" is missing"),
        ),
        (
            file.replace(";\n", ";0,1\n"),
            phrase!("Einspeisung (kWh) has values"),
        ),
        (file.replace(";\n", ";;0,1\n"), phrase!("column 4 has values")),
        (
            file.replace(";0,", ";1."),
            phrase!("1.412 could be a fraction or thousands"),
        ),
        (file.replace(";0,", "Z;0,"), phrase!("now have an offset")),
        (
            file.split_inclusive('\n').step_by(2).collect(),
            phrase!("1800 seconds"),
        ),
        (
            with(quarters(12, |at| format!("{},5", 9_000 + at))),
            phrase!("like a counter"),
        ),
    ] {
        assert_refused(&changed, &layout, words);
    }
    let rows = |register: &str| quarters(8, |at| format!("{register};{}", kwh(load(at))));
    let file = format!("Zeit;Richtung;Wert (kWh)\n{}", rows("Bezug"));
    let layout = save("a.csv", file.as_bytes(), "").expect("saved");
    assert_refused(
        &(file + &rows("Einspeisung")),
        &layout,
        phrase!("\"Einspeisung\" are new"),
    );
}

#[test]
fn a_fallback_is_never_added_to_its_total() {
    let file = |extra: i64| {
        let row = |at| {
            [load(at) + surplus(at), load(at) + extra, surplus(at)]
                .map(kwh)
                .join(";")
        };
        format!(
            "Zeit;Bezug (kWh);Bezug HT (kWh);Bezug NT (kWh)\n{}",
            quarters(8, row)
        )
    };
    let layout = save("a.csv", file(0).as_bytes(), "").expect("saved");
    assert_eq!(strictly(&file(500), &layout).expect("read").totals(), (3_960, 0));
}

#[test]
fn other_layouts_must_leave_nothing_to_guess() {
    let (file, _) = june();
    assert_refused(&file, "", "--save-layout");
    let columns = "counter = false\ncolumns = { Zeit = 'start', '*(kWh)' = {} }";
    assert_refused(&file, columns, "Europe/Berlin");
    assert_eq!(
        strictly(&file, &format!("time_zone = 'UTC'\n{columns}"))
            .expect("read")
            .totals(),
        (3_000, 0)
    );
    let known = std::fs::read_to_string(path("layouts/esb-networks.csv")).expect("a sample");
    let (heading, rows) = known.split_once('\n').expect("rows");
    assert_refused(
        &format!("{heading},Other (kWh)\n{}", rows.replace('\n', ",0.5\n")),
        "",
        "Other (kWh)",
    );
}

#[test]
fn a_pattern_names_meters_or_says_that_it_adds_up() {
    let file = |headings: &str| {
        format!(
            "start;{headings}\n{}",
            quarters(8, |at| format!("{};{}", load(at), surplus(at)))
        )
    };
    let layout = "time_zone = 'UTC'\ncounter = false\n\
                  columns = { start = 'start', '*_load_Wh' = {}, '*_pv_Wh' = {}, 'load *' = {} }";
    for (headings, meters) in [
        ("A_load_Wh;B_load_Wh", vec![("A", 3_000), ("B", 960)]),
        (
            "H1_load_Wh;Old_Mühle_LOAD_Wh",
            vec![("H1", 3_000), ("Old_Mühle", 960)],
        ),
        (
            "Export_load_Wh;Import_pv_Wh",
            vec![("Export", 3_000), ("Import", -960)],
        ),
        ("HT_load_Wh;NT_load_Wh", vec![("a", 3_960)]),
        ("my_load_Wh;my_pv_Wh", vec![("a", 2_040)]),
    ] {
        assert_eq!(read("a.csv", file(headings).as_bytes(), layout).meters(), meters);
        assert_eq!(strictly(&file(headings), layout).expect("read").meters(), meters);
    }
    let one = strictly(&file("A_load_Wh;B_load_Wh"), &format!("meter = 'm'\n{layout}"));
    assert_eq!(one.expect("read").meters(), [("m", 3_960)]);
    for headings in ["load Anna (Wh);load Ben (Wh)", "H1_a_load_Wh;H1_b_load_Wh"] {
        read("a.csv", file(headings).as_bytes(), layout).assert_notes(phrase!("add up to one meter"));
        assert_refused(&file(headings), layout, phrase!("add up to one meter"));
    }
}

#[test]
fn a_known_layout_accepts_no_change_of_step() {
    for unit in ["kW", "kWh"] {
        let row = |at: usize| {
            format!(
                "10000000042,70000042,1.0,Active Import Interval ({unit}),17-02-2025 {:02}:{:02}\n",
                at / 2,
                at % 2 * 30
            )
        };
        let rows: String = (1..30).chain((30..48).step_by(2)).map(row).collect();
        let file = format!("MPRN,Meter Serial Number,Read Value,Read Type,Read Date and End Time\n{rows}");
        assert_refused(&file, "", phrase!("from 30 to 60 minutes"));
        assert_eq!(
            strictly(&file, "step_minutes = 30").expect("read").values.len(),
            2 * 38
        );
    }
}
