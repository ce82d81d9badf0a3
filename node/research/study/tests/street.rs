//! A three-member community whose results can be checked by hand.

use phrases::{Only, Says as _, phrase};
use study::BASELINE;

use crate::folder;

const COMMUNITY: &str = r#"
name = "Three houses"
time_zone = "Europe/Vienna"
grid_co2 = "400 g/kWh"
files = [{ path = "meters.csv", layout = { counter = false, stamp = "start" } }]

[[tariff]]
name = "standard"
buy = "20 ct"
sell = "6 ct"
grid = "10 ct"
grid_community = "4 ct"

[[member]]
name = "Roof"
meters = ["AT0020000000000000000000000000001"]

[[member]]
name = "Anna"
meters = ["AT0020000000000000000000000000002"]

[[member]]
name = "Ben"
meters = ["AT0020000000000000000000000000003"]

[sharing]
key = "dynamic"
price = "12 ct"

[[variant]]
name = "half each"
sharing = { key = "fixed", shares = { Anna = "50 %", Ben = "50 %" } }

[[variant]]
name = "Anna's agreement"
ppa = [{ seller = "Roof", buyer = "Anna", price = "10 ct", at_most = "1 kWh" }]
"#;

/// Two quarter-hours at noon: 3 kWh from the roof, Anna needs 1.5 kWh and Ben 0.5; then nothing from the
/// roof.
const METERS: &str = "\
Datum;Zeit;AT0020000000000000000000000000001 Einspeisung [kWh];AT0020000000000000000000000000002 Verbrauch [kWh];AT0020000000000000000000000000003 Verbrauch [kWh]
01.06.2026;12:00;1,5;1,5;0,5
01.06.2026;12:15;0;1,0;0,4
";

#[test]
fn each_way_of_trading_gives_its_own_bills() {
    let (study, folder) = folder::study(COMMUNITY, &[("meters.csv", METERS)]).expect("it runs");
    let names: Vec<&str> = study
        .variants
        .iter()
        .map(|(variant, _)| variant.name.as_str())
        .collect();
    assert_eq!(names, [BASELINE, "as agreed", "half each", "Anna's agreement"]);
    let bought = |place: usize| {
        study.variants[place]
            .1
            .accounts
            .iter()
            .map(|account| account.bought)
            .collect::<Vec<_>>()
    };
    // 1,500 Wh for a need of 2,000: three quarters of each.
    assert_eq!(bought(0), [0, 0, 0]);
    assert_eq!(bought(1), [0, 1_125, 375]);
    assert_eq!(bought(2), [0, 750, 500]);
    assert_eq!(bought(3), [0, 1_250, 250]);
    let bills = |place: usize| {
        study.variants[place]
            .1
            .accounts
            .iter()
            .map(|account| account.bill)
            .collect::<Vec<_>>()
    };
    // 2.5 kWh at 30 ct, and 1.5 kWh sold at 6.
    assert_eq!(bills(0), [-90_000, 750_000, 270_000]);
    // Of Anna's 2.5 kWh 1.125 cost 16 ct; the roof gets 12.
    assert_eq!(bills(1), [-180_000, 592_500, 217_500]);
    let saved: i64 = study.savings(&study.variants[1].1).iter().sum();
    assert_eq!(saved, 90_000 + 157_500 + 52_500);

    let results = folder.path().join("results");
    study.write(&results).expect("written");
    let variants = std::fs::read_to_string(results.join("variants.csv")).expect("there");
    assert!(
        variants
            .lines()
            .nth(2)
            .is_some_and(|line| line.says_first(phrase!("as agreed,3400,1500,0,1500,1500,1900,0,760,"))),
        "{variants}"
    );
    for table in ["variants", "members", "quarters", "flows"] {
        assert!(
            std::fs::metadata(results.join(table).with_extension("parquet"))
                .is_ok_and(|file| file.len() > 100)
        );
    }
}

#[test]
fn errors_name_the_line_and_the_remedy() {
    for (right, wrong, words) in [
        (
            "\"6 ct\"",
            "\"6 apples\"",
            &[
                phrase!("community.toml: line 10: \"6 apples\""),
                phrase!("is invalid; expected a value such as \"24.5 ct\""),
            ][..],
        ),
        (
            "buyer = \"Anna\"",
            "buyer = \"anna\"",
            &[
                phrase!("line 36: Anna's agreement"),
                phrase!("unknown member \"anna\"; did you mean \"Anna\"?"),
            ],
        ),
        (
            "Ben = \"50 %\"",
            "Ben = \"60 %\"",
            &[phrase!("line 32: half each"), "110 %"],
        ),
        (
            "name = \"half each\"\n",
            "name = \"half each\"\nmember = [{ name = \"Cleo\" }]\n",
            &[phrase!("line 32: \"Cleo\": the members and their meters")],
        ),
        (
            "key = \"dynamic\"",
            "kee = \"dynamic\"",
            &[phrase!("line 27: unknown field `kee`"), "`key`"],
        ),
        (
            "price = \"12 ct\"",
            "price = \"fair\"",
            &[phrase!("line 28: "), "mid-market, supply-demand, bill-sharing"],
        ),
        (
            ", stamp = \"start\"",
            "",
            &[
                phrase!("meters.csv: line 1: Datum could be"),
                phrase!("set in the file's `layout` stamp = "),
                "stamp = \"?\"  # \"start\" or \"end\"",
            ],
        ),
        (
            "meters.csv",
            "meter.csv",
            &[phrase!("line 5: no file matches"), "meter.csv"],
        ),
    ] {
        folder::refused(
            &COMMUNITY.replacen(right, wrong, 1),
            &[("meters.csv", METERS)],
            words,
        );
    }
}

#[test]
fn a_sweep_runs_through_prices_and_keys() {
    let sweep = "[sweep]\n\"sharing.price\" = { from = 8, to = 12, step = 2, unit = \"ct\" }\n";
    let base = COMMUNITY.split("[[variant]]").next().expect("the community");
    let (study, _) = folder::study(&format!("{base}{sweep}"), &[("meters.csv", METERS)]).expect("it runs");
    let names: Vec<&str> = study
        .variants
        .iter()
        .map(|(variant, _)| variant.name.as_str())
        .collect();
    assert_eq!(
        names,
        [
            Only(BASELINE),
            Only(phrase!("as agreed, price 8 ct")),
            Only(phrase!("as agreed, price 10 ct")),
            Only(phrase!("as agreed, price 12 ct"))
        ]
    );
    let roof: Vec<i64> = study
        .variants
        .iter()
        .map(|(_, outcome)| outcome.accounts[0].received)
        .collect();
    assert_eq!(roof, [0, 120_000, 150_000, 180_000]);
}

#[test]
fn random_agreements_depend_only_on_their_seed() {
    let described = COMMUNITY.split("[[variant]]").next().unwrap_or_default();
    let text = format!(
        "{described}[random_ppa]\ncount = 1\nprice = \"8 ct\"\nprice_to = \"16 ct\"\n\
         [sweep]\n\"random_ppa.seed\" = {{ from = 1, to = 8 }}\n"
    );
    let books = || {
        let (study, _folder) = folder::study(&text, &[("meters.csv", METERS)]).expect("it runs");
        let book = |(variant, _): &(study::Variant, _)| match &variant.community.ppa[..] {
            [] => None,
            [ppa] => Some((ppa.seller.clone(), ppa.buyer.clone(), ppa.price)),
            more => panic!("{more:?}"),
        };
        study.variants.iter().map(book).collect::<Vec<_>>()
    };
    let drawn = books();
    assert_eq!(
        (drawn.len(), &drawn[0]),
        (9, &None),
        "nothing is drawn where nobody trades"
    );
    assert_eq!(drawn, books(), "a seed always gives the same");
    let of = |buyer: &str| drawn.iter().flatten().filter(|(_, own, _)| own == buyer).count();
    assert_eq!(of("Anna") + of("Ben"), 8, "only the roof has something to sell");
    assert!(of("Anna") > 0 && of("Ben") > 0, "{drawn:?}");
    let error = folder::study(&text.replace("count = 1", "count = 3"), &[("meters.csv", METERS)]);
    let error = error.err().expect("there are two pairs").to_string();
    assert!(error.says(phrase!("there are 2 pairs")), "{error}");
}
