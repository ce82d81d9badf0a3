//! Tests how scenario files with a trade are read and written.

use phrases::{Says as _, phrase};

use super::RunSpec;
use super::settings::NodeSettings;
use crate::support::rng::Rng;

const EXAMPLE: &str = include_str!("../../scenarios/ppa-partition.toml");

#[test]
fn a_ppa_without_an_id_gets_one_that_no_other_has() {
    let terms = "seller = 'pv', buyer = 'ann', energy = '1kWh', price = '9ct'";
    let text = format!(
        "title = 't'
        meter = [{{ name = 'pv', node = 1, wh = -5 }}, {{ name = 'ann', node = 1, wh = 5 }}]
        ppa = [{{ {terms} }}, {{ {terms} }}, {{ {terms} }}, {{ id = 'ppa-2', {terms} }}]"
    );

    let trade = RunSpec::parse("s.toml", &text).unwrap().trade.unwrap();
    let ids = Vec::from_iter(trade.ppas.iter().map(|ppa| ppa.id.as_str()));
    assert_eq!(ids, ["ppa-1", "ppa-3", "ppa-4", "ppa-2"]);
}

#[test]
fn a_trade_has_the_newest_rules_and_default_settings_unless_it_says_otherwise() {
    let case = RunSpec::parse("s.toml", EXAMPLE).unwrap();
    assert_eq!(
        (case.rules, case.settings, case.clients),
        (6, NodeSettings::Default, 0)
    );

    let case = RunSpec::parse("s.toml", &format!("rules = 4\nsettings = 'drawn'\n{EXAMPLE}")).unwrap();
    assert_eq!((case.rules, case.settings), (4, NodeSettings::Drawn));
    assert_eq!(RunSpec::parse("s.toml", &case.to_toml()), Ok(case));
}

#[test]
fn a_price_is_read_as_on_the_command_line() {
    let case = RunSpec::parse("s.toml", EXAMPLE).unwrap();
    for price in ["200EUR/MWh", "0.2 GBP/kWh", "20 ct/kWh"] {
        let text = EXAMPLE.replace("20ct", price);
        assert_ne!(text, EXAMPLE);
        assert_eq!(RunSpec::parse("s.toml", &text).unwrap(), case);
    }
}

#[test]
fn test_writes_follow_the_expectation_unless_the_key_is_given_and_outlast_shrinking() {
    let without_limit = EXAMPLE.replace("writes resume within", "node 2 answers within");
    for (key, text, expected) in [
        ("", EXAMPLE, true),
        ("test_writes = false", EXAMPLE, false),
        ("", &without_limit, false),
        ("test_writes = true", &without_limit, true),
    ] {
        let mut case = RunSpec::parse("s.toml", &format!("{key}\n{text}")).unwrap();
        case.expect.clear();

        let shrunk = RunSpec::parse("s.toml", &case.to_toml()).unwrap();
        assert_eq!(shrunk.trade.unwrap().has_test_writes(), expected, "{key}");
    }
}

#[test]
fn a_mistake_gets_its_line_and_a_suggestion() {
    let reordering = r#"from_epoch = 7, order = ["bake", "wash"]"#;
    for (right, wrong, line, suggestion) in [
        ("nodes = 3", "clients = 2", 2, phrase!("remove `clients`")),
        ("nodes = 3", "parties = true", 2, phrase!("remove `parties`")),
        ("nodes = 3", "rules = 2", 2, phrase!("rules 3 or later")),
        (
            "nodes = 3",
            "settings = 'real'",
            2,
            "`default`, `drawn`, `archiving`",
        ),
        ("nodes = 3", "nodes = 2", 7, phrase!("from 1 to 2")),
        ("12s", "11m", 3, phrase!("at most `10m`")),
        ("nodes = 3", "trade_from = '4s'", 5, "`duration = \"13s\"`"),
        ("wh = 700", "wh = [700]", 6, phrase!("an earlier meter has 8")),
        ("wh = 700", "wh = 0.7", 6, phrase!("whole watt-hours")),
        ("bakery", "laundry", 7, phrase!("is taken")),
        ("bakery", "final-checks", 7, phrase!("is taken")),
        ("bakery", "bakery ", 7, phrase!("write \"bakery\"")),
        (
            "buyer = \"laundry",
            "buyer = \"luandry",
            10,
            phrase!("did you mean \"laundry\"?"),
        ),
        ("buyer = \"laundry", "buyer = \"roof", 10, phrase!("two meters")),
        ("\"1kWh\"", "1", 10, phrase!("with a unit")),
        ("\"20ct\"", "0.2", 10, phrase!("such as \"20ct\"")),
        (
            "\"20ct\"",
            "'20ct', energy_total = 2",
            10,
            phrase!("`energy_total` is 2"),
        ),
        ("\"bake\"", "'wash@2'", 11, phrase!("marks the versions")),
        ("from_epoch = 5, ", "", 14, phrase!("expected 1 to 8")),
        ("from_epoch = 5", "from_epoch = 0", 14, phrase!("expected 1 to 8")),
        ("\"5s\"", "'12s'", 14, phrase!("before `duration`")),
        ("\"24ct\"", "'24ct', end = true", 14, phrase!("does one thing")),
        ("[\"bake\"", "['wash'", 15, phrase!("each PPA once")),
        ("[\"bake\"", "['sun'", 15, phrase!("the file has wash and bake")),
        (
            reordering,
            "from_epoch = 4, ppa = 'wash', end = true",
            15,
            phrase!("at least 5"),
        ),
        (
            "to bakery",
            "to bakry",
            24,
            phrase!("did you mean \"roof to bakery\"?"),
        ),
        ("0.86", "much", 25, phrase!("such as `0.96`")),
    ] {
        let error = RunSpec::parse("s.toml", &EXAMPLE.replacen(right, wrong, 1)).expect_err(wrong);
        assert!(
            error.line == line && error.what.says(suggestion),
            "{wrong}: {error}"
        );
    }
}

#[test]
fn the_limits_allow_200_meters_and_ppas_for_100_epochs() {
    let parse = |count: u64, duration: &str| {
        let entries = String::from_iter((0..count).map(|n| {
            let next = (n + 1) % count;
            format!("[[meter]]\nname = 'm{n}'\nnode = 1\nwh = 5\n[[ppa]]\nid = 'p{n}'\nseller = 'm{n}'\nbuyer = 'm{next}'\nenergy = '1Wh'\nprice = '1ct'\n")
        }));
        RunSpec::parse(
            "s.toml",
            &format!("title = 't'\nduration = '{duration}'\n{entries}"),
        )
    };

    assert_eq!(parse(200, "101s").unwrap().trade.unwrap().epochs, 100);
    assert!(parse(200, "102s").unwrap_err().what.says(phrase!("at most 100")));
    assert!(parse(201, "2s").unwrap_err().what.says(phrase!("at most 200")));
}

#[test]
fn a_mutated_file_is_refused_or_written_back_unchanged() {
    let rng = &mut Rng::new(1);
    let pieces = [
        "",
        "0",
        "9",
        "-",
        ".",
        ".5",
        " ",
        "ü",
        "\\\"",
        "@",
        "[]",
        "999999999999999999",
    ];
    let lists = EXAMPLE.find("meter").unwrap()..EXAMPLE.len();

    let mut accepted = 0;
    for _ in 0..500 {
        let position = lists.start + rng.index(lists.len());
        let mut text = EXAMPLE.to_owned();
        text.replace_range(position..position + rng.index(2), pieces[rng.index(pieces.len())]);
        if let Ok(case) = RunSpec::parse("s.toml", &text) {
            assert_eq!(RunSpec::parse("s.toml", &case.to_toml()), Ok(case), "{text}");
            accepted += 1;
        }
    }
    assert!(accepted > 20, "{accepted}");
}

const LESSON: &str = include_str!("../../scenarios/lesson.toml");

#[test]
fn upstreams_and_wrong_nodes_are_checked_and_written_back() {
    let with_wrong = LESSON.replace("fault = [", "fault = [{ at = '2s', do = 'wrong', node = 3 },");
    let case = RunSpec::parse("s.toml", &with_wrong).unwrap();
    assert_eq!(Vec::from_iter(case.corrupt.keys()), [&3]);
    assert_eq!(RunSpec::parse("s.toml", &case.to_toml()), Ok(case));

    for (right, wrong, suggestion) in [
        (
            "upstream = \"bigbalancer",
            "upstream = \"bigbalancr",
            phrase!("did you mean"),
        ),
        (
            "upstream = \"bigbalancer",
            "upstream = \"production1",
            phrase!("its own upstream"),
        ),
        (
            "upstream = \"bigbalancer",
            "upstream = \"seller1",
            phrase!("its own upstream"),
        ),
        (", wh = -500", "", phrase!("`wh` is missing")),
        (", node = 2", "", phrase!("`node` is missing")),
        (", node = 2, wh = -500", "", phrase!("no meter has values")),
        ("-500", "'-500Wh'", phrase!("without quotes")),
        ("-500", "'hydro.csv'", phrase!("add `day = ")),
        ("-500", "-500, series = 'a'", phrase!("describe a meter file")),
        ("\"2800ms\"", "'12:00'", phrase!("add `day = ")),
        ("nodes = 3", "day = 2025-07-01", phrase!("needs a `time_zone`")),
        (
            "nodes = 3",
            "day = 2025-07-01\ntime_zone = 'Vienna'",
            phrase!("unknown time zone"),
        ),
        (
            "nodes = 3",
            "day = 2025-07-01\ntime_zone = 'UTC'",
            "`duration = \"97s\"`",
        ),
        (
            "'wrong', node = 3",
            "'wrong', node = 'leader'",
            phrase!("needs a node id"),
        ),
        ("'wrong', node = 3", "'wrong', nodes = [3, 3]", phrase!("already")),
    ] {
        let error = RunSpec::parse("s.toml", &with_wrong.replacen(right, wrong, 1)).expect_err(wrong);
        assert!(error.what.says(suggestion), "{wrong}: {error}");
    }
}

#[test]
fn a_ppa_without_deliveries_gets_the_reason_that_applies() {
    for (seller, buyer, terms, reason) in [
        ("[5, 0]", "[5, 5]", "energy = '1Wh'", phrase!("pv never feeds in")),
        (
            "[-5, 0]",
            "[0, -5]",
            "energy = '1Wh'",
            phrase!("ann never draws energy, which"),
        ),
        (
            "[-5, 0]",
            "[0, 5]",
            "energy = '1Wh'",
            phrase!("while pv offers some"),
        ),
        (
            "[-5, 0]",
            "[5, 5]",
            "energy = '0Wh'",
            phrase!("is 0 in every epoch"),
        ),
        (
            "[-5, 0]",
            "[0, 0]",
            "energy = '1Wh', delivery = 'as_available'",
            phrase!("other PPAs"),
        ),
    ] {
        let text = format!(
            "title = 't'
            meter = [{{ name = 'pv' }}, {{ name = 'panel', upstream = 'pv', node = 1, wh = {seller} }}, {{ name = 'ann', node = 1, wh = {buyer} }}]
            ppa = [{{ id = 'sun', seller = 'pv', buyer = 'ann', price = '1ct', {terms} }}]"
        );
        let why = RunSpec::parse("s.toml", &text)
            .unwrap()
            .trade
            .unwrap()
            .why_nothing(0);
        assert!(why.says(reason), "{text}: {why}");
    }
}

/// Reads a scenario of a day in Vienna whose meter has the file `m.csv` and these further fields.
fn with_file(day: &str, file: &str, fields: &str, keys: &str) -> Result<RunSpec, String> {
    let folder = tempfile::tempdir().unwrap();
    let scenario = format!(
        "title = 't'\nday = {day}\ntime_zone = 'Europe/Vienna'\n{keys}
        meter = [{{ name = 'm', node = 1, wh = 'm.csv', {fields} }}, {{ name = 'ann' }}]
        ppa = [{{ id = 'p', seller = 'm', buyer = 'ann', energy = '1kWh', price = '1ct' }}]"
    );
    for (name, text) in [
        ("s.toml", &*scenario),
        ("m.csv", file),
        ("unit.toml", "unit = 'Wh'"),
    ] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    RunSpec::load(&folder.path().join("s.toml"), None, &[]).map_err(|error| error.what)
}

fn values(case: RunSpec) -> Vec<i64> {
    case.trade.unwrap().meters.remove(0).values.unwrap().wh
}

/// A file with a row for each of these hours of 1 July 2025, in which `{}` stands for a varying number that
/// is divisible by four.
fn hourly(headings: &str, rows: &[&str], hours: impl Iterator<Item = u64>) -> String {
    let mut text = format!("start,{headings}\n");
    for hour in hours {
        for row in rows {
            let cells = row.replace("{}", &(400 + hour * 7 % 10 * 40).to_string());
            text += &format!("2025-07-01 {hour:02}:00,{cells}\n");
        }
    }
    text
}

#[test]
fn only_a_plants_night_may_be_missing() {
    let read = |heading, hours: Vec<u64>| {
        with_file("2025-07-01", &hourly(heading, &["{}"], hours.into_iter()), "", "")
    };

    let plant = read("production (Wh)", (6..20).collect()).unwrap();
    assert!(
        plant
            .trade
            .as_ref()
            .unwrap()
            .sources
            .notes
            .concat()
            .says(phrase!("40 quarter-hours missing"))
    );
    let wh = values(plant);
    assert_eq!(
        (wh.len(), &wh[23..25], &wh[79..81]),
        (96, &[0, -120][..], &[-130, 0][..])
    );

    for (heading, hours, time) in [
        ("consumption (Wh)", Vec::from_iter(6..20), "1 July 00:00–06:00"),
        (
            "production (Wh)",
            (6..9).chain(10..20).collect(),
            phrase!("4 quarter-hours missing, 1 July 09:00–10:00"),
        ),
        ("production (Wh)", (0..20).collect(), "1 July 20:00"),
        ("production (Wh)", (4..11).collect(), "1 July 11:00"),
        ("production (Wh)", (10..14).collect(), "1 July 00:00–10:00"),
    ] {
        let error = read(heading, hours).unwrap_err();
        assert!(error.says(time), "{error}");
    }

    let other_day = with_file("2025-07-02", &hourly("production (Wh)", &["{}"], 6..20), "", "");
    assert!(other_day.unwrap_err().says(phrase!("96 quarter-hours missing")));
}

/// A file with a row for each of these minutes after the start of 1 July 2025.
fn by_minute(heading: &str, minutes: impl Iterator<Item = u64>) -> String {
    let mut text = format!("start,{heading} (Wh)\n");
    for minute in minutes {
        let day = 1 + minute / 1440;
        let time = format!("{:02}:{:02}", minute / 60 % 24, minute % 60);
        text += &format!("2025-07-0{day} {time},{}\n", 100 + minute * 7 % 90);
    }
    text
}

#[test]
fn a_row_that_is_missing_within_a_quarter_hour_is_an_error() {
    for missing in [720, 725, 730] {
        let minutes = (0..1440).step_by(5).filter(|minute| *minute != missing);
        let error = with_file("2025-07-01", &by_minute("consumption", minutes), "", "").unwrap_err();
        assert!(
            error.says(phrase!("within the quarter-hour from 1 July 2025 12:00")),
            "{error}"
        );
    }
}

#[test]
fn rows_may_be_missing_on_another_day_and_at_a_plants_dusk_and_dawn() {
    let minutes = || (0..2880).step_by(5);

    let load = by_minute("consumption", minutes().filter(|minute| *minute != 1440 + 725));
    assert_eq!(values(with_file("2025-07-01", &load, "", "").unwrap())[48], 405);

    let daylight = minutes().filter(|minute| (365..1180).contains(&(minute % 1440)));
    let plant = by_minute("production", daylight);
    assert_eq!(values(with_file("2025-07-01", &plant, "", "").unwrap())[24], -305);
}

#[test]
fn a_meter_chooses_its_series_and_answers_the_readers_questions() {
    let meters = hourly("meter,consumption (Wh)", &["A,{}", "B,1{}"], 0..24);
    let columns = hourly("import (Wh),export (Wh)", &["{},40"], 0..24);
    let no_unit = hourly("consumption", &["{}"], 0..24);

    for (file, fields, first_wh) in [
        (&meters, "series = 'B'", 350),
        (&columns, "", 90),
        (&columns, "series = 'export'", -10),
        (&no_unit, "layout = { unit = 'kWh' }", 100_000),
        (&no_unit, "layout = 'unit.toml'", 100),
    ] {
        assert_eq!(
            values(with_file("2025-07-01", file, fields, "").unwrap())[0],
            first_wh,
            "{fields}"
        );
    }
    for (file, fields, advice) in [
        (&meters, "", phrase!("`series`: \"A\", \"B\"")),
        (&meters, "series = 'C'", phrase!("no series \"C\"")),
        (&no_unit, "", "`layout`"),
        (&no_unit, "layout = 'none.toml'", phrase!("can't read")),
        (
            &no_unit,
            "layout = { unit = 'MWh' }, series = 5",
            phrase!("expected a string"),
        ),
        (&columns.replace("05:00,", "05:00,x"), "", phrase!("line 7")),
    ] {
        let error = with_file("2025-07-01", file, fields, "").unwrap_err();
        assert!(error.says(advice), "{fields}: {error}");
    }
}

#[test]
fn times_of_day_follow_the_clock_when_it_changes_and_a_saved_case_needs_no_file() {
    let keys = "fault = [{ at = '12:00', do = 'kill', node = 2, for = '90m' }, { at = '13:00 to 14:15', do = 'cut', node = 3 }]
        change = [{ at = '11:00', node = 1, from_epoch = '12:00', ppa = 'p', end = true }]";

    for (day, midnight, epochs) in [
        ("2025-03-30", "2025-03-29T23:00Z", 92),
        ("2025-07-01", "2025-06-30T22:00Z", 96),
        ("2025-10-26", "2025-10-25T22:00Z", 100),
    ] {
        let midnight: jiff::Timestamp = midnight.parse().unwrap();
        let wh = |quarter: i64| 10 + quarter * 7 % 10;
        let row = |quarter| {
            format!(
                "{},{}\n",
                midnight + jiff::SignedDuration::from_mins(15 * quarter),
                wh(quarter)
            )
        };
        let file = format!(
            "start,consumption (Wh)\n{}",
            String::from_iter((-1..110).map(row))
        );
        let mut case = with_file(day, &file, "", keys).unwrap();

        let noon_ms = (epochs - 48) * 1_000;
        let times = Vec::from_iter(case.steps.iter().map(|(at_ms, _)| at_ms - noon_ms));
        assert_eq!(
            (times, case.duration_ms),
            (vec![0, 4_000, 6_000, 9_000], (epochs + 1) * 1_000)
        );
        let trade = case.trade.as_mut().unwrap();
        assert_eq!(
            (trade.changes[0].at_ms, trade.changes[0].from_epoch),
            (noon_ms - 4_000, epochs - 47)
        );

        assert_eq!(std::mem::take(&mut trade.sources).files.len(), 1);
        assert_eq!(RunSpec::parse("saved.toml", &case.to_toml()).as_ref(), Ok(&case));
        assert_eq!(values(case), Vec::from_iter((0..epochs.cast_signed()).map(wh)));
    }
}

#[test]
fn a_pool_is_saved_as_it_was_read_and_nothing_splits_or_overbooks_it() {
    let parse = |first: &str, second: &str, rest: &str| {
        let terms = "seller = 'pv', buyer = 'ann', energy = '1kWh', price = '9ct', delivery = 'shared'";
        let text = format!(
            "meter = [{{ name = 'pv', node = 1, wh = -5 }}, {{ name = 'ann', node = 1, wh = 5 }}]
            ppa = [{{ {terms}{first} }}, {{ {terms}{second} }}]\n{rest}"
        );
        RunSpec::parse("s.toml", &text)
    };
    let case = parse(", share = '33.3333%'", ", share = '66.6667%'", "").unwrap();
    assert_eq!(RunSpec::parse("s.toml", &case.to_toml()), Ok(case));

    let order = "change = [{ at = '1s', node = 1, from_epoch = 2, order = ['ppa-2'] }]";
    for (first, second, rest, expected) in [
        (", share = '60%'", "", "", phrase!("two pools")),
        ("", ", share = '60%'", "", phrase!("two pools")),
        (
            ", share = '60%'",
            ", share = '41%'",
            "",
            phrase!("add up to 101 %"),
        ),
        (", share = 0.6", "", "", phrase!("such as 60%")),
        ("", "", order, phrase!("would split the pool")),
    ] {
        let mistake = parse(first, second, rest).unwrap_err().what;
        assert!(mistake.says(expected), "{mistake}");
    }
}

#[test]
fn a_lifetime_cap_needs_rules_6() {
    let capped = EXAMPLE.replacen("\"20ct\"", "'20ct', energy_total = '2kWh'", 1);
    let trade = RunSpec::parse("s.toml", &capped).unwrap().trade.unwrap();
    assert_eq!(trade.ppas[0].total_wh, Some(2000));

    assert!(RunSpec::parse("s.toml", &format!("rules = 5\n{capped}")).is_err());
}
