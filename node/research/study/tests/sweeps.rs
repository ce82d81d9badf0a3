//! Sweeps and variants change what they name, or are refused.

use loggen::Rng;
use phrases::phrase;
use study::{MeterValues, Study};
use test_size::quick_or_full;

use crate::folder::{self, column, community, meters};

const SHARING: &str = "[sharing]\nkey = 'dynamic'\nprice = '12 ct'\n";
const PPAS: &str = "[[ppa]]\nname = 'roof.east'\nseller = 'A'\nbuyer = 'B'\nprice = '10 ct'\n\
                    [[ppa]]\nseller = 'A'\nbuyer = 'C'\nprice = '10 ct'\n";

/// A feeds in 1 kWh, B needs 0.5 and C 0.6.
fn files(rest: &str) -> (String, String) {
    let values = meters(&[
        ("A", &[(0, 500); 2]),
        ("B", &[(250, 0); 2]),
        ("C", &[(300, 0); 2]),
    ]);
    (
        community(&["A", "B", "C"], "buy = '24 ct'\nsell = '8 ct'") + rest,
        values,
    )
}

fn study(rest: &str) -> Study {
    let (community, values) = files(rest);
    folder::study(&community, &[("m.csv", &values)])
        .expect("it runs")
        .0
}

#[track_caller]
fn refused(rest: &str, words: &[&str]) {
    let (community, values) = files(rest);
    folder::refused(&community, &[("m.csv", &values)], words);
}

/// The names of all variants but the baseline, each with a member's bill.
fn bills(study: &Study, member: usize) -> Vec<(&str, i64)> {
    let variants = study.variants.iter().skip(1);
    variants
        .map(|(variant, outcome)| (&*variant.name, outcome.accounts[member].bill))
        .collect()
}

#[test]
fn a_path_reaches_into_a_tariff() {
    for path in [
        "'tariff.standard.buy'",
        "'tariff.buy'",
        "'tariff.*.buy'",
        "tariff.standard.buy",
    ] {
        let study = study(&format!("{SHARING}[sweep]\n{path} = ['20 ct', '40 ct']"));
        assert_eq!(
            column(&study, "variants", "bill"),
            ["0.184000", "0.020000", "0.040000"],
            "{path}"
        );
    }
    let study = study(&format!(
        "{SHARING}[sweep]\n'tariff.standard.grid_community' = ['1 ct', '5 ct']"
    ));
    assert_eq!(
        column(&study, "variants", "bill"),
        ["0.184000", "0.034000", "0.074000"]
    );
}

#[test]
fn tariffs_are_swept_where_nobody_trades() {
    let study = study("[sweep]\n'tariff.standard.buy' = ['20 ct', '40 ct']");
    assert_eq!(
        bills(&study, 1),
        [
            ("as agreed, buy 20 ct", 100_000),
            ("as agreed, buy 40 ct", 200_000)
        ]
    );
}

#[test]
fn a_path_reaches_into_agreements_by_name_or_all_at_once() {
    let paid = |path: &str| {
        let study = study(&format!("{PPAS}[sweep]\n'{path}' = ['20 ct']"));
        let prices = study.variants[1].0.community.ppa.iter().map(|ppa| ppa.price.0);
        prices.collect::<Vec<_>>()
    };
    assert_eq!(paid("ppa.roof.east.price"), [200_000, 100_000]);
    assert_eq!(paid("ppa.*.price"), [200_000, 200_000]);
    refused(
        &format!("{PPAS}[sweep]\n'ppa.price' = ['20 ct']"),
        &[phrase!("there are 2 `ppa` blocks"), "`ppa.*.`", "roof.east"],
    );
}

#[test]
fn a_variant_without_the_block_runs_once() {
    let variant = "[[variant]]\nname = 'none'\nppa = []\n";
    let study = study(&format!(
        "{PPAS}{variant}[sweep]\n'ppa.roof.east.price' = ['8 ct', '9 ct']"
    ));
    assert_eq!(
        bills(&study, 1),
        [
            ("as agreed, price 8 ct", 40_000),
            ("as agreed, price 9 ct", 45_000),
            ("none", 120_000)
        ]
    );
}

#[test]
fn a_sweep_may_add_sharing_and_tells_equal_keys_apart() {
    let sweep = "[sweep]\n'sharing.key' = ['dynamic']\n'sharing.price' = ['9 ct']\n'ppa.*.price' = ['8 ct']";
    let study = study(&format!("{PPAS}{sweep}"));
    assert_eq!(
        study.variants[1].0.name,
        "as agreed, ppa.*.price 8 ct, key dynamic, price 9 ct"
    );
}

#[test]
fn a_path_that_changes_nothing_is_an_error() {
    for (line, words) in [
        (
            "'tariff.night.buy' = ['1 ct']",
            phrase!("line 18: sweep tariff.night.buy: the path matches nothing: no `tariff` has that name"),
        ),
        ("'tariff.standard.bye' = ['1 ct']", phrase!("unknown field `bye`")),
        ("'tariff.standard.at.buy' = ['1 ct']", phrase!("matches nothing")),
        (
            "'tariff.sell' = ['1 ct']\ntariff.sell = ['2 ct']",
            phrase!("swept twice"),
        ),
        ("'ppa.wind.price' = ['1 ct']", phrase!("matches nothing")),
        ("'random_ppa.seed' = [1]", phrase!("matches nothing")),
        (
            "'sharing.price.x' = ['1 ct']",
            phrase!("`price` is a single value"),
        ),
        ("'sharing.shares.D' = ['1 %']", phrase!("unknown member \"D\"")),
        ("'time_zone' = ['UTC']", phrase!("a path must start with one of")),
        (
            "'files.path' = ['n.csv']",
            phrase!("a path must start with one of"),
        ),
        (
            "'member.A.meters' = [['B']]",
            phrase!("the same in every variant"),
        ),
        (
            "'member' = [[{ name = 'A' }]]",
            phrase!("the same in every variant"),
        ),
        (
            "'sharing.price' = { from = 1, to = 5, stepp = 2, unit = 'ct' }",
            phrase!("no `stepp`"),
        ),
        (
            "'sharing.price' = { from = 1, to = nan, unit = 'ct' }",
            phrase!("a list, or"),
        ),
    ] {
        refused(&format!("{SHARING}[sweep]\n{line}"), &[words]);
    }
}

#[test]
fn names_show_the_decimals_that_were_written() {
    let names = |range: &str| {
        let study = study(&format!(
            "{SHARING}[sweep]\n'sharing.price' = {{ {range}, unit = 'ct' }}"
        ));
        let names = bills(&study, 0)
            .into_iter()
            .map(|(name, _)| name.replace("as agreed, price ", ""));
        names.collect::<Vec<_>>().join(", ")
    };
    assert_eq!(
        names("from = 8.1, to = 8.4, step = 0.1"),
        "8.1 ct, 8.2 ct, 8.3 ct, 8.4 ct"
    );
    assert_eq!(
        names("from = -0.9, to = 0.3, step = 0.3"),
        "-0.9 ct, -0.6 ct, -0.3 ct, 0 ct, 0.3 ct"
    );
}

#[test]
fn the_saving_by_trading_leaves_out_changed_tariffs() {
    let cheap = "[[variant]]\nname = 'cheap'\ntariff = [{ name = 'standard', buy = '14 ct' }]\n";
    let alone = study(cheap);
    assert_eq!(column(&alone, "variants", "saving"), ["0.000000", "0.110000"]);
    assert_eq!(
        column(&alone, "variants", "saving_by_trading"),
        ["0.000000", "0.000000"]
    );
    let shared = study(&format!("{SHARING}{cheap}"));
    assert_eq!(
        column(&shared, "variants", "saving_by_trading"),
        ["0.000000", "0.160000", "0.060000"]
    );
    assert_eq!(column(&shared, "members", "saving_by_trading")[6], "0.040000");
    assert!(shared.assess().expect("figures").tariffs_differ());
    assert!(!study(SHARING).assess().expect("figures").tariffs_differ());
}

#[test]
fn any_path_changes_the_community_or_is_refused() {
    let starts = ["sharing", "tariff", "ppa", "member", "random_ppa", "name", ""];
    let words = [
        "*",
        "standard",
        "roof.east",
        "roof",
        "A",
        "at",
        "shares",
        "price",
        "buy",
        "name",
        "ä",
        "",
    ];
    let mut accepted = 0;
    for seed in 0..quick_or_full(400, 1_000) {
        let mut rng = Rng(seed);
        let mut path = starts[rng.below(7) as usize].to_owned();
        for _ in 0..rng.below(4) {
            path = format!("{path}.{}", words[rng.below(12) as usize]);
        }
        let (text, _) = files(&format!("{SHARING}{PPAS}[sweep]\n'{path}' = ['1 ct', '2 ct']"));
        if let Ok(study) = Study::compare(&text, MeterValues::new(0, vec![vec![(1, 0)]; 3])) {
            let [one, other] = [1, 2].map(|place| format!("{:?}", study.variants[place].0.community));
            assert_ne!(one, other, "{path}");
            accepted += 1;
        }
    }
    assert!(accepted > 0);
}

#[test]
fn progress_counts_every_variant() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/example/community.toml");
    let mut calls = Vec::new();
    let record = |done, total| {
        calls.push((done, total));
        Ok(())
    };
    let source = study::Source::read(file.as_ref()).expect("the example");
    source.run(record).expect("it runs");
    assert_eq!(calls, [(1, 4), (2, 4), (3, 4), (4, 4)]);
}
