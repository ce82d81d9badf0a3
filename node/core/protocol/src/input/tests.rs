//! Parsers of single parameters.

use ledger::base::units::MAX_FIGURE;
use ledger::{AssetId, Epoch, MicroCurrency, PublicKey, Wh};
use proptest::{prop_assert, prop_assert_eq, proptest};

use super::Json;
use super::parse::*;

fn read<T>(reader: impl Fn(&Json) -> Result<T, ParseError>, text: &str) -> Result<T, ParseError> {
    reader(&Json::parse(text.as_bytes()).expect("the test's JSON"))
}

#[test]
fn a_fractional_price_is_refused_instead_of_rounded_to_zero() {
    for text in ["0.12", "\"0.12\"", "-0.5", "\".9\"", "5e-05", "1E-400"] {
        assert!(
            matches!(read(money, text), Err(ParseError::Expected(_))),
            "{text}"
        );
    }
    for (text, price) in [("0", 0), ("0.0", 0), ("120000", 120_000), ("10.4", 10)] {
        assert_eq!(read(money, text).map(MicroCurrency::get), Ok(price), "{text}");
    }
}

#[test]
fn numbers_may_be_sent_as_strings() {
    for (text, value) in [
        ("1337", 1337),
        ("\"1337\"", 1337),
        ("1337.0", 1337),
        ("0", 0),
        ("\"00012\"", 12),
    ] {
        assert_eq!(read(epoch, text).map(Epoch::get), Ok(value), "{text}");
    }
    for text in [
        "13.37", "\"abc\"", "\"\"", "null", "true", "[1]", "{}", "1e3", "\" 1\"", "\"1,5\"", "\"+1\"",
    ] {
        assert!(
            matches!(read(epoch, text), Err(ParseError::Expected(_))),
            "{text}"
        );
    }
    for text in ["-1", "1099511627776", "99999999999999999999999", "\"-5\""] {
        assert!(matches!(read(epoch, text), Err(ParseError::Range(_))), "{text}");
    }
}

#[test]
fn a_localized_number_gets_a_syntax_hint() {
    for text in ["1.234,5", "1,5", "1 234", "12 kWh", "1'000"] {
        let Err(ParseError::Expected(expected)) = signed_energy(&Json::Text(text.to_owned())) else {
            panic!("{text} was taken")
        };
        assert!(expected.contains("1234.5"), "{text}: {expected}");
    }
}

#[test]
fn figures_are_rounded_once_and_exactly() {
    for (text, value) in [
        ("2.5", 3),
        ("-2.5", -3),
        ("\"-2.5\"", -3),
        ("2.4999999999999999999999", 2),
        ("1e3", 1000),
        ("9007199254740991", MAX_FIGURE),
    ] {
        assert_eq!(read(signed_energy, text).map(Wh::get), Ok(value), "{text}");
    }
    for text in ["9007199254740992", "-1e16", "1e400"] {
        assert!(
            matches!(read(signed_energy, text), Err(ParseError::Range(_))),
            "{text}"
        );
    }
    for text in ["\"NaN\"", "\"\"", "null", "false", "[]"] {
        assert!(
            matches!(read(signed_energy, text), Err(ParseError::Expected(_))),
            "{text}"
        );
    }
    assert!(matches!(read(energy, "-1"), Err(ParseError::Range(_))));
    // A contract's non-zero amount must not be rounded to 0.
    for (text, value) in [("0", 0), ("\"0.00\"", 0), ("0.5", 1), ("7.4", 7)] {
        assert_eq!(read(energy, text).map(Wh::get), Ok(value), "{text}");
    }
    for text in ["0.4", "-0.4", "\"2e-3\""] {
        assert!(
            matches!(read(energy, text), Err(ParseError::Expected(_))),
            "{text}"
        );
    }
}

proptest! {
    #[test]
    fn a_share_round_trips(millionths in 1u32..=1_000_000) {
        let sent = serde_json::json!(f64::from(millionths) / 1e6).to_string();
        prop_assert_eq!(read(share, &sent), Ok(millionths), "{}", sent);
    }

    #[test]
    fn a_parsed_share_is_always_in_range(text in "[-+0-9.eE]{0,12}|\\PC{0,12}") {
        let read = share(&Json::Text(text));
        prop_assert!(read.is_err() || read.is_ok_and(|share| (1..=1_000_000).contains(&share)));
    }
}

#[test]
fn names_are_strings_within_bounds() {
    assert!(read(asset, "\"a\"").is_ok() && read(asset, "7").is_ok());
    for text in ["\"\"", "7.0", "-7", "null", "\"a\\u0000\"", "{}"] {
        assert!(
            matches!(read(asset, text), Err(ParseError::Expected(_))),
            "{text}"
        );
    }
    assert!(read(asset, &format!("\"{}\"", "ä".repeat(128))).is_ok());
    assert!(read(asset, &format!("\"{}\"", "ä".repeat(129))).is_err());
    assert!(read(label, "\"virtual_1\"").is_ok() && read(label, "\".end\"").is_err());
}

#[test]
fn an_invalid_rule_is_reported_with_its_field() {
    let good = read(rule, r#"{"to":"x","from":null,"updated":1766563200000}"#).expect("a rule");
    assert_eq!(
        (good.to.as_ref().map(AssetId::as_str), good.from),
        (Some("x"), None)
    );
    for (text, part) in [
        (r#"{"to":7.5}"#, ".to"),
        (r#"{"from":""}"#, ".from"),
        (r#"{"via":"x"}"#, ".via"),
    ] {
        let Err(ParseError::Within { part: at, .. }) = read(rule, text) else {
            panic!("{text} was taken")
        };
        assert_eq!(at, part);
    }
    assert!(matches!(read(rule, "\"x\""), Err(ParseError::Expected(_))));
}

#[test]
fn lists_come_from_json_and_from_queries() {
    let names = |text| read(list("a list of ids", asset), text).map(|ids| ids.len());
    assert_eq!(names(r#"["a","b"]"#), Ok(2));
    assert_eq!(names(r#"{"0":"a","1":"b"}"#), Ok(2));
    assert!(names(r#"{"0":"a","2":"b"}"#).is_err());
    // A form's fields are sorted as text, so index 10 comes before 2.
    let numbered: Vec<String> = (0..12).map(|n| format!(r#""{n}":"a{n}""#)).collect();
    let read = read(
        list("a list of ids", asset),
        &format!("{{{}}}", numbered.join(",")),
    );
    let expected: Vec<String> = (0..12).map(|n| format!("a{n}")).collect();
    assert_eq!(
        read.map(|ids| ids.iter().map(ToString::to_string).collect()),
        Ok(expected)
    );
    assert!(matches!(names(r#"["a",""]"#), Err(ParseError::Within { part, .. }) if part == "[1]"));
}

#[test]
fn pages_are_clamped() {
    assert_eq!(read(page(50), "7"), Ok(7));
    for text in [
        "1000000000",
        "99999999999999999999999",
        "\"9223372036854775808.0\"",
        "1e+16",
        "\"1e+21\"",
    ] {
        assert_eq!(read(page(50), text), Ok(50), "{text}");
    }
    for text in [
        "0",
        "-1",
        "-99999999999999999999999",
        "\"0000000000000000000000\"",
        "-1e+21",
        "1e-21",
        "\"inf\"",
        "1.5",
    ] {
        assert!(read(page(50), text).is_err(), "{text}");
    }
}

#[test]
fn keys_parse_from_hexadecimal_and_base64url() {
    let key = PublicKey([7; 32]);
    assert_eq!(read(public_key, &format!("\"{key}\"")), Ok(key));
    assert_eq!(
        read(
            public_key,
            &format!("\"{}\"", ledger::crypto::jws::base64url(&key.0))
        ),
        Ok(key)
    );
    assert!(read(public_key, "\"07\"").is_err());
}
