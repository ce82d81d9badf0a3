//! What keeps incomplete or misread values out of a community's invoices, and what its documents state for
//! the books.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::bill::assert_says;
use super::invoices::{bill, edit, read, run, verify};
use crate::common::{Cluster, Output, Plan};

const DAYS: [&str; 2] = ["2024-09-30", "2024-10-01"];
const FILE: &str = "name = 'elm'\ntime_zone = 'UTC'\nfiles = [{ path = 'm-*.csv', layout = 'layout.toml' }]\n\
    [operation]\nfrom = '2024-09-30'\nuntil = '2024-10-01'\n\
    [[tariff]]\nname = 't'\nbuy = '30 ct'\n[sharing]\nkey = 'dynamic'\nprice = '20 ct'\n\
    [[member]]\nid = 'm1'\nname = 'Rita'\nmeters = ['R']\n[[member]]\nid = 'm2'\nname = 'Finn'\nmeters = ['F']\n";
const FLAT: &str = "[{ id = 'F', direction = 'drawn' }]";
/// The edits that state what a final run needs.
const STATED: [(&str, &str); 3] = [
    ("['R']", "[{ id = 'R', direction = 'both' }]"),
    ("['F']", FLAT),
    ("time_zone", "currency = 'EUR'\ntime_zone"),
];

/// Writes a meter file with a value for each quarter-hour of these days.
fn write(cluster: &Cluster, [name, meter, heading]: [&str; 3], days: &[&str], value: impl Fn(i32) -> String) {
    let mut text = format!("meter,start,{heading} (Wh)\n");
    for (day, quarter) in days
        .iter()
        .flat_map(|day| (0..96).map(move |quarter| (day, quarter)))
    {
        text += &format!(
            "{meter},{day}T{:02}:{:02}Z,{}\n",
            quarter / 4,
            quarter % 4 * 15,
            value(quarter)
        );
    }
    fs::write(cluster.path(name), text).expect("written");
}

/// One value in ten quarter-hours around noon, and another in the rest.
fn noon(noon: &'static str, other: &'static str) -> impl Fn(i32) -> String {
    move |quarter| if (44..54).contains(&quarter) { noon } else { other }.to_owned()
}

#[track_caller]
fn apply(cluster: &Cluster, edits: &[(&str, &str)]) {
    for (from, to) in edits {
        edit(cluster, "community.toml", from, to);
    }
    assert_says(run(cluster, "community apply"), 0, &[]);
}

#[track_caller]
fn import(cluster: &Cluster, files: &str) -> String {
    let Output { code, stderr, .. } = run(cluster, format!("community import {files}").trim());
    assert_eq!(code, 0, "{stderr}");
    stderr
}

/// Finn buys 10 kWh a day from Rita, once the files are imported.
fn elm(edits: &[(&str, &str)]) -> Cluster {
    let cluster = Plan::nodes(1).start();
    fs::write(cluster.path("community.toml"), FILE).expect("written");
    write(
        &cluster,
        ["m-flat.csv", "F", "Consumption"],
        &DAYS,
        noon("1000", "100"),
    );
    write(
        &cluster,
        ["m-load.csv", "R", "Consumption"],
        &DAYS,
        noon("50", "100"),
    );
    write(&cluster, ["m-roof.csv", "R", "Feed-in"], &DAYS, noon("9000", "0"));
    write(
        &cluster,
        ["other.csv", "R", "Verbrauch (Wh),Eigendeckung"],
        &DAYS,
        noon("60,50", "200,0"),
    );
    assert_says(
        run(
            &cluster,
            "import --save-layout layout.toml m-flat.csv m-roof.csv other.csv",
        ),
        0,
        &[],
    );
    apply(&cluster, edits);
    cluster
}

/// Checks that a month's final run stops at exactly these causes, and returns them.
#[track_caller]
fn stops(cluster: &Cluster, month: &str, names: &[&str]) -> Value {
    let Output { code, stdout, stderr } = bill(cluster, &format!("{month} --final --json"));
    assert_eq!(code, 1, "{stderr}");
    let causes = serde_json::from_str::<Value>(&stdout).expect(&stderr)["causes"].take();
    let found = causes
        .as_array()
        .expect("a list")
        .iter()
        .map(|cause| &cause["name"]);
    assert_eq!(json!(Vec::from_iter(found)), json!(names), "{stderr}");
    assert!(!cluster.path(&format!("invoices/{month}")).exists());
    causes
}

#[test]
fn a_roof_whose_feed_in_was_never_imported_stops_the_run() {
    let cluster = elm(&[]);
    assert_says(
        run(&cluster, "community plan"),
        0,
        &[phrase!(r#"# Rita meters = [{ id = "R", direction = "?" }]"#)],
    );
    import(&cluster, "m-flat.csv m-load.csv");
    let unstated = stops(
        &cluster,
        "2024-09",
        &["unstated-direction", "unstated-direction", "unstated-currency"],
    );
    assert_eq!(
        unstated[0]["remedies"][0]["commands"],
        json!([["community", "plan"]])
    );
    assert_says(bill(&cluster, "2024-09"), 0, &[phrase!("This is a draft")]);

    apply(&cluster, &STATED);
    apply(&cluster, &[("'both'", "'drawn'")]);
    stops(&cluster, "2024-09", &["no-feed-in"]);
    apply(
        &cluster,
        &[("'R', direction = 'drawn'", "'R', direction = 'both'")],
    );
    assert_eq!(
        stops(&cluster, "2024-09", &["missing-values"])[0]["direction"],
        "fed-in"
    );

    import(&cluster, "m-roof.csv");
    assert_says(
        bill(&cluster, "2024-09 --final"),
        0,
        &[phrase!("m2 10.000 0.000 0.00 2.00")],
    );
    let mode = |name: &str| fs::metadata(cluster.path(name)).expect(name).permissions().mode() & 0o777;
    assert_eq!(mode("invoices/2024-09"), 0o700);
    for name in [
        "amounts.csv",
        "2024-09-0001-m1.html",
        "2024-09-0001-m1.proof.json",
    ] {
        assert_eq!(mode(&format!("invoices/2024-09/{name}")), 0o600);
    }
}

#[test]
fn the_lines_that_plan_prints_change_no_billed_month() {
    let cluster = elm(&[
        STATED[2],
        (
            "['F']",
            "[{ id = 'F', from = '2024-09-01 06:15', until = '2024-10-05' }]",
        ),
    ]);
    import(&cluster, "");
    assert_says(
        bill(&cluster, "2024-09 --final --accept unstated-direction"),
        0,
        &[],
    );

    let plan = run(&cluster, "community plan").stdout;
    let mut lines = plan.lines().filter(|line| line.starts_with("  meters = "));
    let file = read(&cluster, "community.toml");
    for old in file.lines().filter(|line| line.starts_with("meters = ")) {
        edit(&cluster, "community.toml", old, lines.next().expect(&plan));
    }
    let flat =
        phrase!(r#"{ id = "F", direction = "drawn", from = "2024-09-01 06:15", until = "2024-10-05" }"#);
    assert!(
        plan.contains(r#"{ id = "R", direction = "both" }"#) && plan.says(flat),
        "{plan}"
    );

    let plan = run(&cluster, "community plan").stdout;
    assert!(
        plan.omits(phrase!("what was billed")) && !plan.contains("meters = "),
        "{plan}"
    );
    apply(&cluster, &[]);
    assert_says(bill(&cluster, "2024-09"), 0, &[phrase!("was billed earlier")]);
    assert_says(
        bill(&cluster, "2024-10 --final"),
        0,
        &[phrase!("m2 10.000 0.000 0.00 2.00")],
    );
}

#[test]
fn a_forgotten_new_meter_stops_the_run() {
    let old = "{ id = 'F', direction = 'drawn', until = '2024-09-30 12:00' }";
    let cluster = elm(&STATED);
    write(
        &cluster,
        ["m-new.csv", "N", "Consumption"],
        &DAYS[1..],
        noon("1000", "100"),
    );
    write(
        &cluster,
        ["m-flat.csv", "F", "Consumption"],
        &DAYS[..1],
        noon("1000", "100"),
    );
    apply(&cluster, &[(FLAT, &format!("[{old}]"))]);
    import(&cluster, "");
    stops(&cluster, "2024-09", &["missing-meter", "unassigned-values"]);
    apply(&cluster, &[(" 12:00", "")]);
    assert_says(bill(&cluster, "2024-09 --final"), 0, &[]);

    let causes = stops(&cluster, "2024-10", &["missing-meter", "unlisted-meter"]);
    assert_eq!(
        json!([causes[0]["day"], causes[1]["meter"]]),
        json!(["2024-10-01", "N"])
    );
    let new = "until = '2024-09-30' }, { id = 'N', direction = 'drawn', from = '2024-10-01' }";
    apply(&cluster, &[("until = '2024-09-30' }", new)]);
    import(&cluster, "");
    assert_says(
        bill(&cluster, "2024-10 --final"),
        0,
        &[phrase!("m2 10.000 0.000 0.00 2.00")],
    );
    stops(&cluster, "2024-11", &["no-members"]);
}

#[test]
fn another_allocation_stops_the_run_and_is_recorded_if_accepted() {
    let cluster = elm(&STATED);
    let flat = ["m-flat.csv", "F", "Verbrauch (Wh),Eigendeckung"];
    write(&cluster, flat, &DAYS, noon("1000,500", "100,0"));
    import(&cluster, "");
    let cause = &stops(&cluster, "2024-09", &["allocation-differs"])[0];
    assert_eq!(
        json!([cause["member"], cause["stated_wh"], cause["billed_wh"]]),
        json!(["m2", 5000, 10_000])
    );

    assert_says(
        bill(
            &cluster,
            "2024-09 --final --accept allocation-differs --accept doubtful-vat",
        ),
        0,
        &[],
    );
    assert_says(
        verify(&cluster, "invoices/2024-09"),
        0,
        &[phrase!("the amounts: allocation-differs.")],
    );
    assert_says(bill(&cluster, "2024-09"), 0, &[phrase!("was billed earlier")]);

    write(&cluster, flat, &DAYS, noon("1000,1000", "100,0"));
    assert_says(bill(&cluster, "2024-10 --final"), 0, &[]);
    let runs = &cluster.ok(1, "community.runs", &json!({"community": "elm/community"}))["runs"];
    assert_eq!(
        json!([runs[0]["accepted"], runs[1]["accepted"]]),
        json!([["allocation-differs"], []])
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_doubtful_terms_and_files_stop_the_run() {
    let cluster = elm(&STATED);
    import(&cluster, "");
    for (right, wrong, cause) in [
        ("20 ct", "20 EUR", "suspect-price"),
        (
            "[sharing]",
            "monthly_community = '1.000 EUR'\n[sharing]",
            "ambiguous-number",
        ),
        (
            "[sharing]",
            "monthly_community = '3 EUR'\nvat = '20 %'\n[sharing]",
            "doubtful-vat",
        ),
        ("[sharing]", "vat_seller = '13 %'\n[sharing]", "doubtful-vat"),
        ("'Rita'", "'Rita'\ntax_id = 'X1'", "doubtful-vat"),
        (
            "'layout.toml' }",
            "'layout.toml' }, { path = 'absent.csv' }, { path = 'other.csv' }",
            "unread-file",
        ),
    ] {
        apply(&cluster, &[(right, wrong)]);
        stops(&cluster, "2024-09", &[cause]);
        edit(&cluster, "community.toml", wrong, right);
    }

    apply(&cluster, &[]);
    assert_says(
        run(&cluster, "import --clear elm/meter/F --month 2024-09"),
        0,
        &[],
    );
    stops(&cluster, "2024-09", &["cleared-values"]);
    import(&cluster, "m-flat.csv");
    assert_says(
        bill(&cluster, "2024-09 --final"),
        0,
        &[phrase!("m2 10.000 0.000 0.00 2.00")],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_direction_is_expected_if_it_is_declared_or_has_been_seen() {
    let cluster = elm(&STATED[1..]);
    import(&cluster, "m-flat.csv m-load.csv");
    // The same energy under a second label is no second direction.
    import(
        &cluster,
        "other.csv --layout layout.toml --replace-label Consumption",
    );
    let final_run = || bill(&cluster, "2024-09 --final --json").parse();
    let mut gap = json!({"name": "missing-values", "meter": "R", "member": "m1", "days": [{"day": "2024-09-30", "epochs": 96}]});
    apply(&cluster, &[("'R'", "{ id = 'R', registers = 2 }")]);
    final_run().assert_stopped_by(&[gap.clone()]);

    gap["direction"] = json!("fed-in");
    apply(&cluster, &[("registers = 2", "direction = 'both'")]);
    final_run().assert_stopped_by(&[gap]);

    apply(&cluster, &[("both", "fed-in")]);
    assert_says(
        bill(&cluster, "2024-09 --final"),
        1,
        &[phrase!("contrary to their meter's `direction`: meter R")],
    );
    assert_says(
        bill(&cluster, "2024-09 --final --allow-missing"),
        1,
        &["contrary"],
    );
    assert_says(
        run(&cluster, "community import"),
        2,
        &[phrase!("but 100 Wh drawn")],
    );

    apply(&cluster, &[(", direction = 'fed-in'", "")]);
    write(
        &cluster,
        ["m-roof.csv", "R", "Feed-in"],
        &DAYS[..1],
        noon("9000", "0"),
    );
    import(&cluster, "m-roof.csv");
    assert_says(
        bill(&cluster, "2024-09 --final --accept unstated-direction"),
        0,
        &[phrase!("m2 10.000 0.000 0.00 2.00")],
    );
    assert_says(
        bill(&cluster, "2024-10 --final"),
        1,
        &[phrase!("lacks fed-in values on 2024-10-01 (96 quarter-hours)")],
    );
    let compared = [
        phrase!("m2 0.000 0.000 0.00 0.00 10.000 0.000 2.00"),
        phrase!("m1 fed in 0.000 kWh a day (before: 90.000)"),
    ];
    assert_says(bill(&cluster, "2024-10"), 0, &compared);
    // A month of zeros is complete.
    write(
        &cluster,
        ["m-roof.csv", "R", "Feed-in"],
        &DAYS[1..],
        noon("0", "0"),
    );
    import(&cluster, "m-roof.csv");
    apply(&cluster, &[("'R' }", "'R', direction = 'both' }")]);
    assert_says(
        bill(&cluster, "2024-10 --final"),
        0,
        &[phrase!("fed in nothing: R.")],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_doubtful_files_stop_an_import_or_give_a_warning() {
    // A default currency would be a warning too.
    let cluster = elm(&[("'elm'", "'elm'\ncurrency = 'EUR'")]);
    import(&cluster, "");
    let fix = ["m-fix.csv", "F", "Consumption"];
    write(&cluster, fix, &DAYS, |quarter| {
        (2000 - (quarter - 48).abs() * 90).max(0).to_string()
    });
    assert_says(
        run(&cluster, "community import m-fix.csv"),
        2,
        &[phrase!("meter F is read as drawn"), "solar"],
    );
    write(&cluster, fix, &DAYS[..1], noon("3000", "100"));
    assert_says(
        run(&cluster, "community import"),
        1,
        &[phrase!(
            "conflicting-files: m-fix.csv and m-flat.csv differ in 10 values"
        )],
    );
    edit(
        &cluster,
        "community.toml",
        "}]",
        "}, { path = 'm-fix.csv', layout = 'layout.toml' }]",
    );
    import(&cluster, "");
    let notes = import(&cluster, "m-fix.csv m-roof.csv");
    assert!(!notes.contains("missing"), "{notes}");

    for (values, differs) in [("3000,500", true), ("3000,3000", false)] {
        write(
            &cluster,
            ["m-fix.csv", "F", "Verbrauch (Wh),Eigendeckung"],
            &DAYS,
            noon(values, "100,0"),
        );
        let Output { code, stderr, .. } = bill(&cluster, "2024-09");
        let says = [
            "allocation-differs",
            phrase!("m2 5.000 kWh from the community, and this run 30.000"),
        ]
        .map(|words| stderr.says(words));
        assert_eq!((code, says), (0, [differs; 2]), "{stderr}");
    }
    apply(&cluster, &[("['F']", "['F']\nfrom = '2024-10-01'")]);
    assert_says(
        bill(&cluster, "2024-09"),
        0,
        &[phrase!("unassigned-values: meter F has energy on 2024-09-30")],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_declared_direction_does_not_hide_doubtful_values() {
    let cluster = elm(&[
        ("['R']", "[{ id = 'R', direction = 'net' }]"),
        ("['F']", "[{ id = 'F', direction = 'drawn' }]"),
    ]);
    write(&cluster, ["m-flat.csv", "F", "Feed-in"], &DAYS, noon("0", "0"));
    let notes = import(&cluster, "m-flat.csv m-load.csv");
    assert!(!notes.contains("solar"), "{notes}");
    assert_says(
        bill(&cluster, "2024-09"),
        0,
        &[phrase!("no-consumption: meter F of m2")],
    );

    write(&cluster, ["m-sun.csv", "R", "Consumption"], &DAYS, |quarter| {
        (2000 - (quarter - 48).abs() * 90).max(0).to_string()
    });
    apply(&cluster, &[("'net'", "'both'")]);
    let notes = import(&cluster, "m-roof.csv m-sun.csv");
    assert!(
        notes.says(phrase!("warning: energy of meter R is read as drawn")),
        "{notes}"
    );

    fs::rename(cluster.path("m-load.csv"), cluster.path("load.csv")).expect("renamed");
    assert_says(bill(&cluster, "2024-09"), 0, &["solar-consumption"]);
    fs::rename(cluster.path("load.csv"), cluster.path("m-load.csv")).expect("renamed");
}

#[test]
fn a_digit_does_not_make_a_name_a_code() {
    let cluster = elm(&[]);
    for (name, code) in [
        ("Huber2", 2),
        ("anna84@example.org", 2),
        ("山田101", 2),
        ("House_01", 0),
        ("AT0042", 0),
        ("m3", 0),
    ] {
        let text = format!("{FILE}[[member]]\nname = '{name}'\n");
        fs::write(cluster.path("community.toml"), text).expect("written");
        assert_says(run(&cluster, "community apply"), code, &[name]);
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_documents_state_each_vat_rate_and_what_they_amend() {
    let rates = "vat = '20 %'\nvat_community = '10 %'\nmonthly_community = '30 EUR'\n[sharing]\nvat = true";
    let cluster = elm(&[
        ("[sharing]", rates),
        ("['R']", "['R']\ntax_id = 'X1'"),
        STATED[0],
        STATED[1],
        (
            "[operation]",
            "[operation]\nissuer = { iban = 'GB82WEST12345698765432', vat_note = 'Reduced rate.' }",
        ),
    ]);
    import(&cluster, "");
    assert_says(
        bill(&cluster, "2024-09"),
        0,
        &[phrase!("charges VAT to: m1, m2."), phrase!("paid no VAT: m1.")],
    );
    apply(
        &cluster,
        &[
            ("[sharing]", "vat_seller = '13 %'\n[sharing]"),
            ("[operation]", "[operation]\ninvoice_prefix = 'E/'"),
        ],
    );
    assert_says(
        bill(&cluster, "2024-09 --final"),
        0,
        &[phrase!("m2 10.000 0.000 0.00 3.30")],
    );
    let rita = "invoices/2024-09/E_2024-09-0001-m1";
    assert!(read(&cluster, &format!("{rita}.html")).contains("Reduced rate."));
    assert_says(
        verify(&cluster, &format!("{rita}.html {rita}.proof.json")),
        0,
        &[
            phrase!("Credit note E/2024-09-0001"),
            phrase!("Meter: R"),
            phrase!("VAT of 10 % on 1.00 0.10 VAT of 13 % on your sales of -2.00 -0.26 Total -1.16"),
            "quarter-hour 0.500 0.500 Total 9.100 90.000",
            phrase!("NOT PROVED, so check before paying, the issuer and its account: elm, IBAN: GB82"),
        ],
    );

    // It was Nora who lived there.
    edit(
        &cluster,
        "community.toml",
        FLAT,
        &format!(
            "{FLAT}\nuntil = '2024-09-29'\n[[member]]\nname = 'Nora'\nmeters = {FLAT}\nfrom = '2024-09-30'"
        ),
    );
    assert_says(
        run(&cluster, "community apply"),
        2,
        &[phrase!("can't erase them: Nora.")],
    );
    apply(&cluster, &[("'Nora'", "'Nora'\nid = 'm3'")]);
    assert_says(
        bill(&cluster, "2024-10 --final"),
        0,
        &[phrase!("another tenant's time: m2.")],
    );
    let lines = read(&cluster, "invoices/2024-10/lines.csv").replace('"', "");
    for row in [
        "Finn,EUR,correction,2024-09,E/2024-09-0002,F,2024-09-30,2024-09-30,shared_bought,,,,10,-2.00,-0.20,-2.20",
        "Finn,EUR,correction,2024-09,E/2024-09-0002,,2024-09-30,2024-09-30,monthly_fee,,,30,10,-1.00,-0.10,-1.10",
        "Nora,EUR,correction,2024-09,,F,2024-09-30,2024-09-30,shared_bought,,10.000,0.2,10,2.00,0.20,2.20",
    ] {
        assert!(lines.contains(row), "{row} is not in: {lines}");
    }
    assert_says(
        verify(&cluster, "invoices/2024-10"),
        0,
        &[phrase!("the whole run")],
    );
}

#[test]
fn a_run_that_a_recovery_has_lost_is_explained() {
    let mut cluster = elm(&[]);
    fs::create_dir_all(cluster.path("invoices/2024-09")).expect("the folder of the sent invoices");
    assert_says(
        bill(&cluster, "2024-09 --final"),
        2,
        &[phrase!("hasn't billed that month")],
    );

    cluster.kill9(1);
    assert_says(
        cluster.cli(&["recover", "--yes", "--data", &cluster.data()]),
        0,
        &[phrase!("withdrawn")],
    );
    cluster.restart(1);
    assert_says(
        bill(&cluster, "2024-09 --final"),
        2,
        &["recovered", phrase!("same invoice numbers")],
    );
}

#[test]
fn a_partner_that_occurs_only_in_a_correction_has_its_name() {
    let agreement =
        "[[ppa]]\nseller = 'Rita'\nbuyer = 'Finn'\nprice = '10 ct'\nvalid_until = '2024-09-30'\n[sharing]";
    let cluster = elm(&STATED);
    apply(&cluster, &[("[sharing]", agreement)]);
    import(&cluster, "");
    assert_says(bill(&cluster, "2024-09 --final"), 0, &[]);
    apply(&cluster, &[("10 ct", "12 ct")]);
    assert_says(bill(&cluster, "2024-10 --final"), 0, &[]);
    let page = read(&cluster, "invoices/2024-10/2024-10-0002-m2.html");
    assert!(page.says(phrase!("Electricity from Rita, 30 Sep")), "{page}");
    assert_says(
        verify(&cluster, "invoices/2024-10"),
        0,
        &[phrase!("the whole run")],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_further_communities_have_their_own_numbers_and_decimals() {
    let cluster = elm(&[
        ("20 ct", "2513.17 ct"),
        ("30 ct", "3000 ct"),
        (
            "['F']",
            "['F']\n[[member]]\nid = 'm3'\nname = 'Supporter'\nmeters = []",
        ),
        STATED[0],
        STATED[1],
    ]);
    for (from, to, id, total) in [
        ("'elm'", "'oak'\ncurrency = 'JPY'", "oak", "251 JPY"),
        (
            "'oak'\ncurrency = 'JPY'",
            "'ash'\ncurrency = 'KWD'",
            "ash",
            "251.317 KWD",
        ),
    ] {
        apply(&cluster, &[(from, to)]);
        import(&cluster, "");
        assert_says(
            bill(&cluster, &format!("2024-09 --final --out {id}")),
            0,
            &[phrase!("3 invoices")],
        );
        assert_says(
            verify(&cluster, &format!("{id}/2024-09/{id}-2024-09-0002-m2.proof.json")),
            0,
            &[phrase!("You pay {total}.", total)],
        );
    }
    assert_says(run(&cluster, "study community.toml"), 0, &[]);
}

#[test]
fn a_currency_without_known_decimals_is_not_applied() {
    let cluster = elm(&[]);
    edit(&cluster, "community.toml", "'elm'", "'elm'\ncurrency = 'Yen'");
    assert_says(
        run(&cluster, "community apply"),
        2,
        &[phrase!("the currency \"Yen\" is unknown")],
    );
}

#[test]
fn an_empty_list_does_not_drop_the_meter_that_it_once_stood_for() {
    let cluster = elm(&[("'Finn'", "'F'")]);
    edit(&cluster, "community.toml", "['F']", "[]");
    assert_says(
        run(&cluster, "community apply"),
        2,
        &[phrase!("of their own name: F.")],
    );
    let ended = "[{ id = 'F', until = '2000-01-01' }]";
    apply(&cluster, &[("[]", ended)]);
    apply(&cluster, &[(ended, "[]")]);
}
