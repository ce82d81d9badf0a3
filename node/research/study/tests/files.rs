//! Realistic meter files: duplicate downloads, gaps, and ids that differ from those in the community file.

use phrases::{Only, Says as _, phrase};
use study::Study;

use crate::folder::{column, community, refused, study};

const COMMUNITY: &str = r#"
name = "Two"
time_zone = "Europe/Vienna"
files = [{ path = "*.csv" }]

[[tariff]]
name = "standard"
buy = "20 ct"
sell = "6 ct"
grid = "10 ct"
grid_community = "4 ct"

[[member]]
name = "Anna"
meters = ["571313174000000001"]

[[member]]
name = "Ben"
meters = ["571313174000000002"]

[sharing]
key = "dynamic"
price = "12 ct"
"#;

/// Hours of 11 June 2026, as one meter has them.
fn meter(id: &str, hours: &[(u32, &str)]) -> String {
    let rows = hours.iter().map(|(hour, value)| {
        let until = hour + 1;
        format!("{id};11-06-2026 {hour:02}:00:00;11-06-2026 {until:02}:00:00;{value};KWH;Målt\n")
    });
    let heading = "MålepunktsID;Fra_dato;Til_dato;Mængde;Måleenhed;Kvalitet\n".to_owned();
    rows.fold(heading, |text, row| text + &row)
}

fn used(study: &Study) -> Vec<i64> {
    let accounts = &study.variants[0].1.accounts;
    accounts.iter().map(|account| account.used).collect()
}

/// [`COMMUNITY`] with what the files of [`meter`] leave open.
fn with_layout() -> String {
    let layout = "layout = { flow = 'drawn', dates = 'day-first', time_zone = 'Europe/Vienna' }";
    COMMUNITY.replace("\"*.csv\"", &format!("'*.csv', {layout}"))
}

#[test]
fn the_same_download_counts_once_and_a_conflicting_one_is_refused() {
    let anna = meter("571313174000000001", &[(9, "0,848"), (10, "1,140")]);
    let more = meter("571313174000000001", &[(10, "1,140"), (11, "0,400")]);
    let ben = meter("571313174000000002", &[(9, "0,4"), (10, "0,4"), (11, "0,4")]);
    let files = [
        ("anna.csv", &*anna),
        ("anna (1).csv", &*anna),
        ("anna-more.csv", &*more),
        ("ben.csv", &*ben),
    ];
    let (study, _) = study(&with_layout(), &files).expect("it runs");
    assert_eq!(used(&study), [2_388, 1_200]);
    assert_eq!(study.values.missing, [""; 0]);

    let other = anna.replace("1,140", "1,240");
    refused(
        &with_layout(),
        &[("anna.csv", &anna), ("anna (1).csv", &other), ("ben.csv", &ben)],
        &[
            "anna.csv",
            "anna (1).csv",
            phrase!("differ"),
            "571313174000000001",
            phrase!("11 June 2026 10:00"),
            "310 Wh",
            phrase!("the other 285"),
        ],
    );
}

#[test]
fn hours_without_values_are_named() {
    let anna = meter("571313174000000001", &[(9, "0,8"), (13, "0,4")]);
    let ben = meter(
        "571313174000000002",
        &[(9, "0,4"), (10, "0,4"), (11, "0,4"), (12, "0,4"), (13, "0,4")],
    );
    let accepting = format!("accept = ['missing-values']{}", with_layout());
    let (study, folder) = study(&accepting, &[("anna.csv", &anna), ("ben.csv", &ben)]).expect("it runs");
    assert_eq!(
        study.values.missing,
        [Only(phrase!(
            "Anna: 12 quarter-hours missing, 11 June 10:00–13:00, counted as 0"
        ))]
    );
    study.write(folder.path()).expect("written");
    let report = std::fs::read_to_string(folder.path().join("report.html")).expect("the report");
    assert!(report.says(phrase!("\"missing\":[\"Anna: 12 quarter-hours")));
}

#[test]
fn a_month_without_sun_is_no_gap() {
    let month = |day: &str, fed_in: &str| {
        format!(
            "Datum;Zeit;Verbrauch [kWh];Einspeisung [kWh]\n{day};12:00;0,4;{fed_in}\n{day};12:15;0,4;{fed_in}\n"
        )
    };
    let (winter, spring) = (month("31.12.2026", "0"), month("01.01.2027", "0,2"));
    let community = COMMUNITY
        .split("[[member]]\nname = \"Ben\"")
        .next()
        .expect("Anna's part");
    let community = community.replace(
        "*.csv\" }",
        "*.csv\", layout = { meter = \"571313174000000001\", stamp = \"start\", counter = false, time_zone = \"Europe/Vienna\" } }",
    );
    let community = format!("accept = ['missing-values']{community}");
    let (study, _) = study(&community, &[("12.csv", &winter), ("1.csv", &spring)]).expect("it runs");
    assert_eq!(
        study.values.missing,
        [Only(phrase!(
            "Anna: 94 quarter-hours missing, 31 December 2026 12:30 – 1 January 2027 12:00, counted as 0"
        ))]
    );
}

#[test]
fn members_without_values_stop_the_study() {
    let anna = meter("571313174000000001", &[(9, "0,8")]);
    let ben = meter("571313174000000002", &[(9, "0,4")]);
    let excel = ben.replace("571313174000000002", "5,71313E+17");
    refused(
        &with_layout(),
        &[("anna.csv", &anna), ("ben.csv", &excel)],
        &[
            phrase!("community.toml: line 19: "),
            phrase!("Ben's meter 571313174000000002"),
            phrase!("ids from the files: 5,71313E+17"),
        ],
    );
    let ben = ben.replace("-2026 ", "-2025 ");
    refused(
        &with_layout(),
        &[("anna.csv", &anna), ("ben.csv", &ben)],
        &[
            phrase!("overlap with no other"),
            phrase!("11 June 2025 09:00"),
            phrase!("11 June 2026 09:00"),
        ],
    );
}

#[test]
fn errors_suggest_valid_toml() {
    let price = |wrong: &str| COMMUNITY.replace("price = \"12 ct\"", wrong);
    refused(
        &price("price = 12"),
        &[],
        &[phrase!("line 23: 12 has no unit: write \"12 ct\"")],
    );
    let buy = COMMUNITY.replace("\"20 ct\"", "20.5");
    refused(
        &buy,
        &[],
        &[phrase!("line 8: 20.5 has no unit: write \"20.5 ct\"")],
    );
    refused(
        COMMUNITY,
        &[(
            "two.csv",
            "Datum;Zeit;Abc (kWh);Xyz (kWh)\n01.06.2026;00:00;0,1;0\n01.06.2026;00:15;0,2;0\n",
        )],
        &[
            phrase!("Abc (kWh) could be drawn or fed in: set in the file's `layout` these lines:\n"),
            "flow = \"?\"",
            "# 0.300 kWh\n",
            "\nstamp = \"?\"",
        ],
    );
}

/// PVGIS counts in UTC, whatever clock the community goes by.
#[test]
fn a_file_whose_clock_is_known_keeps_it() {
    let community = "name = \"Roof\"\ntime_zone = \"Europe/Berlin\"\nfiles = [{ path = \"roof.csv\" }]\n\
                     [[tariff]]\nname = \"standard\"\nbuy = \"20 ct\"\n[[member]]\nname = \"roof\"\n";
    let roof = "time,P,G(i)\n20190601:0010,0.0,0.0\n20190601:0110,400.0,9.0\n";
    let (study, _folder) = study(community, &[("roof.csv", roof)]).expect("it runs");
    assert_eq!(study.values.epochs(), 1_732_608..1_732_616);
}

#[test]
fn a_study_needs_a_layout_that_settles_every_point() {
    let file = [(
        "m.csv",
        "Zeit;Verbrauch (W)\n0h00 2026-152;400\n0h30 2026-152;800\n0h45 2026-152;0\n",
    )];
    let terms = |layout: &str| {
        let entry = format!("'m.csv', layout = {{ time_format = '%Hh%M %Y-%j', {layout} }}");
        community(&["m"], "buy = '24 ct'").replace("'m.csv'", &entry)
    };
    refused(
        &terms("hold = false"),
        &file,
        &[phrase!("it would be a guess"), "stamp = \"?\""],
    );
    assert_eq!(
        used(&study(&terms("hold = true"), &file).expect("it runs").0),
        [400]
    );
}

#[test]
fn a_study_that_allows_guesses_records_each_in_its_report_and_manifest() {
    let files = [
        (
            "m.csv",
            "start,Delivered (Wh)\n2026-06-01T10:00Z,90\n2026-06-01T10:15Z,50\n",
        ),
        ("p.csv", "start,price\n2026-06-01 10:00,80\n2026-06-01 11:00,70\n"),
    ];
    let terms = community(&["m"], "buy = { series = 'spot' }")
        + "[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'price'\nunit = 'EUR/MWh'\n";
    refused(&terms, &files, &["flow = \"?\""]);
    refused(
        &format!("guess = true\nno_guess = true\n{terms}"),
        &files,
        &["flow = \"?\""],
    );

    let (study, folder) = study(&format!("guess = true\n{terms}"), &files).expect("it runs");
    let out = folder.path().join("out");
    study.write(&out).expect("written");

    for name in ["report.html", "manifest.json"] {
        let text = std::fs::read_to_string(out.join(name)).expect(name);
        assert!(
            text.says(phrase!("m.csv: assumed that Delivered (Wh) is drawn")),
            "{name}"
        );
        assert!(
            text.says(phrase!("p.csv: assumed that times are those of UTC")),
            "{name}"
        );
    }
}

#[test]
fn two_entries_for_one_path_keep_their_own_layout_files() {
    let entries = "{ path = 'm.csv', layout = 'A.toml' }, { path = 'm.csv', layout = 'B.toml' }";
    let text = community(&["A", "B"], "buy = '30 ct'").replace("{ path = 'm.csv' }", entries);
    let values = "start,consumption (Wh)\n2026-06-01T10:00Z,5\n2026-06-01T10:15Z,7\n";
    let files = [
        ("m.csv", values),
        ("A.toml", "meter = 'A'"),
        ("B.toml", "meter = 'B'"),
    ];

    let (study, _) = study(&text, &files).expect("it runs");
    assert_eq!(column(&study, "members", "used_wh"), ["12", "12"]);
}
