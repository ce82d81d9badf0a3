//! A table of trades as a way of trading.

use loggen::Rng;
use phrases::{Says as _, phrase};
use study::Study;
use test_size::quick_or_full;

use crate::folder::{self, column, community, meters};

const TARIFF: &str =
    "buy = '30 ct'\nsell = '6 ct'\ngrid_community = '2 ct'\nimbalance_buy = '50 ct'\nimbalance_sell = '1 ct'";
const HEAD: &str = "time,seller,buyer,energy_wh,price";

/// The roof has 1 kWh, and a and b need 600 Wh each. `rest` follows the keys of b, and `@` is the time.
fn run(rest: &str, table: &str) -> Result<Study, String> {
    run_with_top("", rest, table)
}

/// Like [`run`], with `top` at the start of the community file.
fn run_with_top(top: &str, rest: &str, table: &str) -> Result<Study, String> {
    let text = top.to_owned() + &community(&["roof", "a", "b"], TARIFF) + rest + "\n[trades]\nfile = 't.csv'";
    let values = meters(&[("roof", &[(0, 1_000)]), ("a", &[(600, 0)]), ("b", &[(600, 0)])]);
    let table = table.replace('@', "2026-06-01T10:00Z");
    folder::study(&text, &[("m.csv", &values), ("t.csv", &table)]).map(|(study, _)| study)
}

fn bills(study: &Study) -> Vec<i64> {
    study.variants[1]
        .1
        .accounts
        .iter()
        .map(|account| account.bill)
        .collect()
}

#[test]
fn trades_are_billed_with_their_fees_and_the_rest_is_shared() {
    let table = format!("{HEAD},fee\n@,roof,a,600,0.10,0.05\n@,roof,b,100,0.20,\n");
    let study = run("[sharing]\nkey = 'dynamic'\nprice = '15 ct'", &table).expect("it runs");
    assert_eq!(
        bills(&study),
        [-60_000 - 20_000 - 45_000, 90_000, 22_000 + 51_000 + 60_000]
    );
    assert_eq!(column(&study, "variants", "trades_wh"), ["", "700"]);
    assert_eq!(column(&study, "flows", "to")[3..6], ["a", "b", "community"]);
    assert_eq!(column(&study, "flows", "energy_wh")[3..6], ["600", "100", "300"]);
}

#[test]
fn what_the_meters_do_not_back_is_imbalance_but_a_resale_is_not() {
    let study = run("", &format!("{HEAD}\n@,roof,a,1200,0.10\n")).expect("it runs");
    assert_eq!(bills(&study), [-120_000 + 100_000, 144_000 - 6_000, 180_000]);
    assert_eq!(column(&study, "variants", "imbalance_wh"), ["", "800"]);
    assert_eq!(column(&study, "variants", "covered_by_members_wh"), ["0", "600"]);
    let study = run("", &format!("{HEAD}\n@,roof,a,1000,0.10\n@,a,b,400,0.20\n")).expect("it runs");
    assert_eq!(bills(&study), [-100_000, 120_000 - 80_000, 88_000 + 60_000]);
}

#[test]
fn a_row_may_belong_to_one_variant() {
    let table = format!("{HEAD},variant\n@,roof,a,100,0.1,\n@,roof,b,20,0.1,v\n");
    let study = run(
        "[[variant]]\nname = 'v'\n[[variant]]\nname = 'w'\ntrades = false",
        &table,
    )
    .expect("it runs");
    assert_eq!(column(&study, "variants", "trades_wh"), ["", "100", "120", ""]);
}

#[test]
fn bad_tables_are_refused_with_the_line() {
    for (rest, rows, words) in [
        ("", "\n@,roof,c,1,0.1", phrase!("line 2: unknown member \"c\"")),
        ("", "\n@,a,a,1,0.1", phrase!("line 2: \"a\" is both")),
        ("", "\n@,roof,a,-1,0.1", phrase!("whole watt-hours from 0")),
        ("", "\n@,roof,a,1,NaN", phrase!("expected a price")),
        ("", ",fee\n@,roof,a,1,0.1,x", "`fee`"),
        ("", ",rounding_wh\n@,roof,a,1,0.1,2", phrase!("expected -1 to 1")),
        (
            "",
            ",Fee (EUR/kWh)\n@,roof,a,1,0.1,0",
            phrase!("the column `fee`?"),
        ),
        ("", ",variant\n@,roof,a,1,0.1,x", phrase!("unknown variant")),
        (
            "[[variant]]\nname = 'w'",
            ",variant\n@,roof,a,1,0.1,v",
            phrase!("save it again"),
        ),
        (
            "",
            "\n2025-06-01T10:00Z,roof,a,1,0.1",
            phrase!("no trade falls within"),
        ),
        ("", "\n@,roof,a,1e10,1e6", phrase!("too large to add up")),
        (
            "from = '2026-07-01'",
            "\n@,roof,b,1,0.1",
            phrase!("line 2: b is no member"),
        ),
        ("[market]\nkind = 'uniform'", "", "market = false"),
    ] {
        let error = run(rest, &format!("{HEAD}{rows}")).err().expect(words);
        assert!(error.says(words), "{words}: {error}");
    }
}

#[test]
fn a_damaged_table_is_refused_or_conserves_energy_and_money() {
    let (mut rng, mut accepted) = (Rng(1), 0);
    for _ in 0..quick_or_full(60, 200) {
        let mut table = format!("{HEAD},fee\n@,roof,a,600,0.10,0.05\n@,a,b,100,0.20,\n");
        let at = rng.below(table.len() as u64) as usize;
        table.replace_range(
            at..=at,
            ["", ",", "-", "e9", "99999", "\"", "\n"][rng.below(7) as usize],
        );
        if let Ok(study) = run_with_top("accept = ['suspect-price']\n", "", &table) {
            let all = study::indicators::sum(&study.variants[1].1.accounts);
            assert_eq!(
                (all.paid, all.from_grid - all.to_grid),
                (all.received, 200),
                "{table}"
            );
            accepted += 1;
        }
    }
    assert!(quick_or_full(3..57, 10..190).contains(&accepted), "{accepted}");
}

#[test]
fn a_zone_in_the_title_wins() {
    let table = |zone: &str| format!("Time zone,{zone}\n{HEAD}\n01.06.2026 13:00,roof,a,600,0.1\n");
    let study = run("", &table("Europe/Helsinki")).expect("it runs");
    assert_eq!(column(&study, "variants", "trades_wh"), ["", "600"]);
    let error = run("", &table("CET")).err().expect("summer time is unclear");
    assert!(error.says(phrase!("line 3")), "{error}");
}

#[test]
fn hourly_rows_get_a_warning() {
    let text = community(&["a", "b"], TARIFF) + "\n[trades]\nfile = 't.csv'";
    let values = meters(&[("a", &[(0, 100); 24]), ("b", &[(100, 0); 24])]);
    let hourly = (10..16).fold(HEAD.to_owned(), |table, hour| {
        format!("{table}\n2026-06-01T{hour}:00Z,a,b,400,0.1")
    });
    for (table, warns) in [(hourly.replace("11:00", "11:15"), false), (hourly, true)] {
        let (study, _) = folder::study(&text, &[("m.csv", &values), ("t.csv", &table)]).expect("it runs");
        let warnings = study.assess().expect("assessed").warnings().concat();
        assert_eq!(warnings.says(phrase!("whole hours")), warns, "{warnings}");
    }
}
