//! What the command says about a file, and saved layouts.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::quantities::Metered;
use super::{DAY, Node, table, without_zone, write};
use crate::common::{Output, gridseal};

#[test]
fn a_dry_run_says_what_a_file_means_and_asks_where_it_could_mean_two_things() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).expect("written");
        path.to_str().expect("a name").to_owned()
    };
    let day = file("day.csv", DAY);
    let Output { code, stdout, stderr } = gridseal(&["import", "--dry-run", "--json", &day]);
    assert_eq!(code, 0, "{stderr}");
    assert!(
        stderr.says(phrase!(
            "day.csv: quarter-hours of Europe/Vienna, kWh drawn, 1 meter"
        )),
        "{stderr}"
    );
    let values: Vec<Value> = stdout
        .lines()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect();
    let value = |epoch: u64, drawn: i64| json!({"meterId": "AT0020000000000000000000000099902", "epoch": epoch, "drawn": drawn, "label": "Verbrauch", "estimated": false});
    assert_eq!(values, [value(1_978_072, 100), value(1_978_073, 250)]);

    let unclear = file(
        "use.csv",
        "time,use (kWh)\n2026-06-01 00:00,0.1\n2026-06-01 00:15,0.2\n",
    );
    let Output { code, stderr, .. } = gridseal(&["import", "--dry-run", &unclear]);
    assert!(
        code == 2 && stderr.contains("\ntime_zone = \"?\"") && stderr.contains("\nstamp = \"?\""),
        "{stderr}"
    );
    let Output { code, stderr, .. } = gridseal(&[
        "import",
        "--dry-run",
        "--time-zone",
        "UTC",
        "--stamp",
        "start",
        "--counter=false",
        &unclear,
    ]);
    assert_eq!(code, 0, "{stderr}");

    let bad = file(
        "bad.csv",
        &format!(
            "{DAY}{}",
            DAY.lines()
                .last()
                .expect("a row")
                .replace("00:15;00:30;0,25", "00:30;00:45;kaputt")
        ),
    );
    let Output { code, stdout, stderr } = gridseal(&["import", "--dry-run", "--json", &bad]);
    assert!(
        code == 2 && stdout.is_empty() && stderr.says(phrase!("bad.csv: line 4: \"kaputt\"")),
        "{stderr}"
    );
    let Output { code, stdout, .. } = gridseal(&["import", "--dry-run", "--json", "--skip-bad", &bad]);
    assert_eq!((code, stdout.lines().count()), (0, 2));
    assert!(stderr.contains("--skip-bad"), "{stderr}");

    let row = DAY.lines().last().expect("a row").replace("0,25", "0,75") + "\n";
    let many = file("many.csv", &format!("{DAY}{}", row.repeat(6)));
    let Output { code, stderr, .. } = gridseal(&["import", "--dry-run", &many]);
    assert!(
        code == 2 && stderr.says(phrase!("5 more")) && !stderr.contains("--skip-bad"),
        "{stderr}"
    );
}

#[test]
fn an_import_and_its_dry_run_total_overlapping_files_once() {
    let total = phrase!("In total, 9 kWh were drawn and 0.75 kWh fed in.");
    let headings = "Bezug (kWh);Einspeisung (kWh)";
    let first = without_zone(&table(headings, &["3,0;0,5", "1,0;0,0"]));
    let corrected = without_zone(&table(headings, &["3,0;0,5", "2,0;0,0", "4,0;0,25"]));
    let options = [
        "--meter",
        "mill",
        "--zone",
        "-06:00",
        "--accept",
        "conflicting-files",
    ];

    let folder = tempfile::tempdir().expect("a folder");
    let paths =
        [("a.csv", &first), ("b.csv", &corrected)].map(|(name, text)| write(folder.path(), name, text));
    let paths = paths.each_ref().map(String::as_str);
    for files in [&paths[..], &paths[1..]] {
        let Output { code, stdout, stderr } =
            gridseal(&[&["import", "--dry-run"], &options[..], files].concat());
        assert_eq!((code, stdout.as_str()), (0, ""), "{stderr}");
        // The series' total, and its mean power in the first hours of the local day.
        assert!(stderr.says(total) && stderr.contains("9.000  12.00"), "{stderr}");
    }

    let node = Node::start();
    let notes = node.import(&options, &[&first, &corrected]).notes;
    assert!(notes.says(total), "{notes}");

    let out = node
        .command("import --clear mill --from 2025-03-04T00:00 --to 2025-03-04T01:00 --zone UTC-6")
        .stdout;
    assert_eq!(node.metered("mill", 7 * 4), Metered::only_drawn(0));
    assert!(out.says_first(phrase!("Cleared")), "{out}");
}

#[test]
fn a_plain_import_says_what_it_booked_and_what_it_left_out() {
    let node = Node::start();
    let file = |kwh: &str| table("Bezug (kWh);Blindarbeit (kvarh)", &[&format!("{kwh};0,1")]);
    node.import(&["--meter", "mill"], &[&file("0,400")]);

    let notes = node.import(&["--meter", "mill"], &[&file("0,300")]).notes;
    // A slow import also shows its progress.
    let lines = Vec::from_iter(notes.lines().filter(|line| !line.contains('%')));
    let [summary, left_out, total] = lines[..] else {
        panic!("{notes}");
    };
    assert!(summary.says(phrase!("kWh drawn, 1 meter")), "{notes}");
    assert!(left_out.says(phrase!("not taken: Blindarbeit")), "{notes}");
    assert!(total.says(phrase!("0.3 kWh were drawn")), "{notes}");

    let path = write(&node.0.path("files"), "mill.csv", &file("0,300"));
    let explained = gridseal(&["import", "--dry-run", &path]).stderr;
    assert!(explained.says(phrase!("evident from the rows")), "{explained}");
}

#[test]
fn an_exchanged_meter_is_booked_under_its_old_id_by_the_printed_layout() {
    let node = Node::start();
    let file = table("Zählpunkt;Bezug (kWh)", &["K200;0,400"]);
    let Output { code, stderr, .. } = node.run(&["--meter", "K100"], &[&file]);
    assert_eq!(code, 2, "{stderr}");

    let (_, line) = stderr.split_once("--layout FILE with ").expect(&stderr);
    let layout = write(&node.0.path("files"), "exchange.toml", line);
    node.import(&["--meter", "K100", "--layout", &layout], &[&file]);
    assert_eq!(node.metered("K100", 0), Metered::only_drawn(400));
}

#[test]
fn a_dry_run_shortens_its_table_but_not_its_total() {
    let row = |meter| format!("flat{meter},2025-07-01T10:00Z,2025-07-01T10:15Z,{meter}\n");
    let text = format!(
        "meter,start,end,drawn (Wh)\n{}",
        String::from_iter((1..=30).map(row))
    );
    let folder = tempfile::tempdir().expect("a folder");

    let notes = gridseal(&["import", "--dry-run", &write(folder.path(), "a.csv", &text)]).stderr;
    assert_eq!(notes.matches("flat").count(), 20, "{notes}");
    assert!(
        notes.says(phrase!("the first 20 series")) && notes.says(phrase!("0.465 kWh were drawn")),
        "{notes}"
    );
}

#[test]
fn what_is_missing_or_too_much_is_named() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("june.csv");
    let row = |meter: &str, from: &str, until: &str, value: &str| {
        format!("AT002000000000000000000000009990{meter};01.06.2026;{from};{until};{value}\n")
    };
    let heading = DAY.lines().next().expect("a heading");
    let rows = [
        row("2", "00:00", "00:15", "0,1"),
        row("2", "01:00", "01:15", "8350"),
        row("3", "00:00", "00:15", "0,1"),
        row("3", "00:15", "00:30", "0,1"),
    ];
    std::fs::write(&file, format!("{heading}\n{}", rows.concat())).expect("written");
    let import = |options: &[&str]| {
        let Output { code, stderr, .. } =
            gridseal(&[&["import", "--dry-run", file.to_str().expect("a name")], options].concat());
        assert_eq!(code, 0, "{stderr}");
        stderr
    };
    let said = import(&["--accept", "impossible-value"]);
    for line in [
        phrase!("9902: 3 quarter-hours missing, 1 June 00:15–01:00\n"),
        phrase!("9903: 3 quarter-hours missing, 1 June 00:30–01:15\n"),
        phrase!(
            "9902: 8 350 000 Wh at 1 June 2026 01:00 is more than a fuse of 63 A lets through in a quarter-hour (10 867 Wh)\n"
        ),
    ] {
        assert!(said.says(line), "{line}: {said}");
    }
    assert!(!import(&["--fuse", "50000"]).contains("fuse"));
}

#[test]
fn text_from_a_file_sends_no_commands_to_the_terminal() {
    let folder = tempfile::tempdir().expect("a folder");
    let rows = ["A\u{1b}[7mB\u{9b};20,25;3", "A\u{1b}[7mB\u{9b};20,25;3"];
    let text = table("Zählpunkt;Verbrauch kWh;\u{1b}[31m Temperatur", &rows);
    let file = write(folder.path(), "a\u{1b}[2J.csv", &text);
    let missing = file.replace(".csv", ".txt");
    for (path, expected) in [(&file, 0), (&missing, 2)] {
        let Output { code, stdout, stderr } = gridseal(&["import", "--dry-run", "--json", path]);
        assert!(code == expected && stderr.contains("a\\u001b[2J"), "{stderr}");
        assert!(!(stdout + &stderr).contains(['\u{1b}', '\u{9b}']), "{stderr}");
    }
}

#[test]
fn the_summary_names_both_years_and_what_was_skipped() {
    let folder = tempfile::tempdir().expect("a folder");
    let text = "Von (Europe/Vienna);Bis;Verbrauch (kWh);Blindarbeit (kvarh)\n30.03.2023 12:00;30.03.2023 12:15;0,100;0,5\n\
                30.03.2025 12:00;30.03.2025 12:15;0,200;0,5\n";
    let Output { code, stderr, .. } =
        gridseal(&["import", "--dry-run", &write(folder.path(), "a.csv", text)]);
    assert!(
        code == 0 && stderr.says(phrase!("30 Mar 2023 to 30 Mar 2025")),
        "{stderr}"
    );
    assert!(stderr.says(phrase!("not taken: Blindarbeit")), "{stderr}");
}

#[test]
fn a_saved_layout_serves_strict_imports_and_studies() {
    let folder = tempfile::tempdir().expect("a folder");
    let [day, layout, community] =
        ["day.csv", "layout.toml", "c.toml"].map(|name| folder.path().join(name).display().to_string());
    let run = |arguments: &[&str], expected, words: &str| {
        let Output { code, stdout, stderr } = gridseal(arguments);
        assert!(
            code == expected && format!("{stdout}{stderr}").says(words),
            "{arguments:?}: {stdout}{stderr}"
        );
    };
    let terms = "name = 'c'\nfiles = [{ path = 'day.csv' }]\ntariff = [{ name = 't', buy = '100 ct' }]\n\
             member = [{ name = 'a', meters = ['AT0020000000000000000000000099902'] }]";
    std::fs::write(&day, DAY).expect("written");
    std::fs::write(&community, terms).expect("written");
    run(&["import", "--dry-run", "--strict", &day], 2, "--save-layout");
    run(&["study", "--strict", &community], 2, "--save-layout");
    run(
        &["import", "--save-layout", &community, &day],
        2,
        phrase!("was not changed"),
    );
    // The total in kWh, and the mean power of the first hours.
    run(&["import", "--save-layout", &layout, &day], 0, "0.350  0.70");
    let strict = ["import", "--dry-run", "--strict", "--layout", &layout, &day];
    run(&strict, 0, phrase!("2 values"));
    std::fs::write(
        &community,
        terms.replace(".csv'", ".csv', layout = 'layout.toml'"),
    )
    .expect("written");
    run(&["study", "--strict", &community], 0, "0.35");
    std::fs::write(&day, DAY.replace("kWh", "kW")).expect("written");
    run(&strict, 2, phrase!("changed shape"));
    run(&["study", &community], 2, phrase!("changed shape"));
}

#[test]
fn a_saved_layout_leaves_its_guesses_open() {
    let folder = tempfile::tempdir().expect("a folder");
    let (day, layout) = (
        write(folder.path(), "day.csv", &without_zone(DAY)),
        folder.path().join("layout.toml").display().to_string(),
    );
    let run = |options: &[&str], expected, words: &str| {
        let Output { code, stdout, stderr } = gridseal(&[&["import", &day], options].concat());
        assert!(
            code == expected && format!("{stdout}{stderr}").says(words),
            "{options:?}: {stdout}{stderr}"
        );
    };
    run(&["--dry-run"], 2, phrase!("0.350 kWh at stake: use --time-zone"));
    run(
        &["--dry-run"],
        2,
        phrase!("if the guesses below are right: quarter-hours of Europe/Vienna"),
    );
    assert_eq!(gridseal(&["import", "--dry-run", "--json", &day]).stdout, "");
    run(&["--save-layout", &layout], 0, phrase!("open points (1)"));
    run(
        &["--dry-run", "--layout", &layout],
        2,
        phrase!("\"time_zone\" is still \"?\""),
    );
    let saved = std::fs::read_to_string(&layout).expect("saved");
    write(
        folder.path(),
        "layout.toml",
        &saved.replace("\"?\"", "'Europe/Lisbon'"),
    );
    run(
        &["--dry-run", "--layout", &layout],
        0,
        phrase!("quarter-hours of Europe/Lisbon"),
    );
}

#[test]
fn a_counter_continues_across_the_files_of_an_import_and_a_study() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = |hour: i64| {
        let row = |at: i64| {
            format!(
                "2026-06-01T0{hour}:{:02}:00Z,{}\n",
                5 * at,
                700_000 + 1_200 * hour + 100 * at
            )
        };
        let text = format!("Time,Import (Wh)\n{}", String::from_iter((0..12).map(row)));
        write(folder.path(), &format!("{hour}.csv"), &text)
    };
    let options = [
        "import",
        "--dry-run",
        "--json",
        "--no-guess",
        "--counter",
        "--max-kw=2",
        "--meter=m",
    ];
    let Output { code, stdout, stderr } = gridseal(&[&options[..], &[&file(2), &file(1)]].concat());
    assert_eq!(
        (
            code,
            stdout.matches("\"drawn\":300,").count(),
            stdout.lines().count()
        ),
        (0, 7, 8),
        "{stdout}{stderr}"
    );
    let layout = "counter = true\nmeter = 'm'";
    let reading =
        study::MeterTable::read(&[folder.path().join("*.csv")], layout, None, false).expect("two files");
    assert_eq!(reading.table.used.iter().sum::<i64>(), 2_300);
}
