//! Tests how scenario files with a trade are read and written.

use super::RunSpec;
use super::settings::NodeSettings;
use crate::support::rng::Rng;

const EXAMPLE: &str = include_str!("../../scenarios/ppa-partition.toml");

#[test]
fn a_trade_has_the_newest_rules_and_default_settings_unless_it_says_otherwise() {
    let case = RunSpec::parse("s.toml", EXAMPLE).unwrap();
    assert_eq!(
        (case.rules, case.settings, case.clients),
        (Some(5), NodeSettings::Default, 0)
    );

    let case = RunSpec::parse("s.toml", &format!("rules = 4\nsettings = 'drawn'\n{EXAMPLE}")).unwrap();
    assert_eq!((case.rules, case.settings), (Some(4), NodeSettings::Drawn));
    assert_eq!(RunSpec::parse("s.toml", &case.to_toml()), Ok(case));

    for text in [EXAMPLE, "title = 't'\nsettings = 'default'"] {
        assert!(
            super::parse("s.toml", text)
                .unwrap_err()
                .what
                .contains("can't hold")
        );
    }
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
        ("nodes = 3", "clients = 2", 2, "remove `clients`"),
        ("nodes = 3", "parties = true", 2, "remove `parties`"),
        ("nodes = 3", "rules = 2", 2, "rules 3 or later"),
        (
            "nodes = 3",
            "settings = 'real'",
            2,
            "`default`, `drawn`, `archiving`",
        ),
        ("nodes = 3", "nodes = 2", 7, "from 1 to 2"),
        ("12s", "11m", 3, "at most `10m`"),
        ("nodes = 3", "trade_from = '4s'", 5, "`duration = \"13s\"`"),
        ("wh = 700", "wh = [700]", 6, "an earlier meter has 8"),
        ("wh = 700", "wh = 0.7", 6, "whole watt-hours"),
        ("bakery", "laundry", 7, "is taken"),
        ("bakery", "final-checks", 7, "is taken"),
        ("bakery", "bakery ", 7, "write \"bakery\""),
        (
            "buyer = \"laundry",
            "buyer = \"luandry",
            10,
            "did you mean \"laundry\"?",
        ),
        ("buyer = \"laundry", "buyer = \"roof", 10, "two meters"),
        ("\"1kWh\"", "1", 10, "with a unit"),
        ("\"20ct\"", "0.2", 10, "such as \"20ct\""),
        (
            "\"20ct\"",
            "'20ct', energy_total = '2kWh'",
            10,
            "order of sealing",
        ),
        ("\"bake\"", "'wash@2'", 11, "marks the versions"),
        ("from_epoch = 5, ", "", 14, "expected 1 to 8"),
        ("from_epoch = 5", "from_epoch = 0", 14, "expected 1 to 8"),
        ("\"5s\"", "'12s'", 14, "before `duration`"),
        ("\"24ct\"", "'24ct', end = true", 14, "does one thing"),
        ("[\"bake\"", "['wash'", 15, "each PPA once"),
        ("[\"bake\"", "['sun'", 15, "the file has wash and bake"),
        (
            reordering,
            "from_epoch = 4, ppa = 'wash', end = true",
            15,
            "at least 5",
        ),
        ("to bakery", "to bakry", 24, "did you mean \"roof to bakery\"?"),
        ("0.86", "86ct", 25, "such as `0.96`"),
    ] {
        let error = RunSpec::parse("s.toml", &EXAMPLE.replacen(right, wrong, 1)).expect_err(wrong);
        assert!(
            error.line == line && error.what.contains(suggestion),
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
    assert!(parse(200, "102s").unwrap_err().what.contains("at most 100"));
    assert!(parse(201, "2s").unwrap_err().what.contains("at most 200"));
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
