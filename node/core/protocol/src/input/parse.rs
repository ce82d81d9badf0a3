//! Parsers from request values to validated types. An error names the field, the value received and what was
//! expected.
//!
//! A parser is a function from [`Json`] to a value. Numbers may always be sent as strings, as EAF's clients
//! and query strings do. Fractions are rounded only here, half away from zero and without floating point.
//! `null` means not given, and so does the `undefined` that JavaScript writes into a query.

use std::fmt::Display;
use std::ops::RangeInclusive;

use ledger::base::units::{DecimalError, EPOCHS, MAX_FIGURE, MAX_SETTLEMENT, round_decimal};
use ledger::model::asset::AssetId;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{ContractId, WHOLE_SHARE};
use ledger::{Digest, Epoch, GramsCo2, Label, MicroCurrency, PublicKey, Scope, Wh};

use super::error::InputError;
use super::json::Json;

/// The highest epoch number.
pub const LAST_EPOCH: i64 = EPOCHS.cast_signed() - 1;

/// A parse error, which describes the expected input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ParseError {
    /// The value has the wrong type or format.
    Expected(String),
    /// The value must be a number within these bounds.
    Range(String),
    /// A part of the value is invalid.
    Within {
        /// The path of the part, to be appended to the field's name.
        part: String,
        /// An excerpt of the part.
        got: String,
        /// What is wrong with it.
        invalid: Box<ParseError>,
    },
}

fn expected<T>(what: impl Display) -> Result<T, ParseError> {
    Err(ParseError::Expected(what.to_string()))
}

impl ParseError {
    pub(super) fn expectation(&self) -> &str {
        match self {
            ParseError::Expected(what) | ParseError::Range(what) => what,
            ParseError::Within { invalid, .. } => invalid.expectation(),
        }
    }

    /// Appends a hint to the error.
    pub fn and(self, help: &str) -> ParseError {
        match self {
            ParseError::Expected(what) => ParseError::Expected(what + help),
            ParseError::Range(what) => ParseError::Range(what + help),
            within => within,
        }
    }

    /// The same error, located in `part` of the parameter, which is `value`.
    pub fn within(self, part: String, value: &Json) -> ParseError {
        let got = value.excerpt();
        let invalid = Box::new(self);
        ParseError::Within { part, got, invalid }
    }

    pub(crate) fn into_input_error(self, field: String, got: &Json) -> InputError {
        self.at(field, got.excerpt())
    }

    fn at(self, field: String, got: String) -> InputError {
        match self {
            ParseError::Expected(expected) => InputError::Invalid { field, got, expected },
            ParseError::Range(expected) => InputError::OutOfRange { field, got, expected },
            ParseError::Within { part, got, invalid } => invalid.at(field + &part, got),
        }
    }
}

/// Parses a short text without control characters.
pub fn text(json: &Json) -> Result<String, ParseError> {
    const WHAT: &str = "a string of at most 256 characters, none of them a control character";
    match json {
        Json::Text(text) if text.chars().count() <= 256 && !text.chars().any(char::is_control) => {
            Ok(text.clone())
        }
        _ => expected(WHAT),
    }
}

/// Any string; the caller limits its length.
pub fn string(json: &Json) -> Result<String, ParseError> {
    match json {
        Json::Text(text) => Ok(text.clone()),
        _ => expected("a string"),
    }
}

/// Parses a boolean.
pub fn flag(json: &Json) -> Result<bool, ParseError> {
    match json {
        Json::Flag(flag) => Ok(*flag),
        Json::Text(text) if text == "true" => Ok(true),
        Json::Text(text) if text == "false" => Ok(false),
        _ => expected("true or false"),
    }
}

const ID: &str = "a string of 1 to 128 characters, none of them a control character";

/// Parses an asset's id.
pub fn asset(json: &Json) -> Result<AssetId, ParseError> {
    named(json, ID)
}

/// Parses a contract's id.
pub fn contract(json: &Json) -> Result<ContractId, ParseError> {
    named(json, ID)
}

/// Parses a settlement's label.
pub fn label(json: &Json) -> Result<Label, ParseError> {
    named(json, format_args!("{ID}, not starting with a dot"))
}

/// Parses a name. Meter ids are often numeric, and some clients send them as JSON numbers; all digits are
/// preserved.
fn named<T: for<'a> TryFrom<&'a str, Error: Display>>(
    json: &Json,
    what: impl Display,
) -> Result<T, ParseError> {
    match json {
        Json::Number(text) if !text.bytes().all(|b| b.is_ascii_digit()) => {
            expected(format_args!("{what}, or a whole number with all its digits"))
        }
        Json::Text(text) | Json::Number(text) => match T::try_from(text.as_str()) {
            Ok(name) => Ok(name),
            Err(error) => expected(format_args!("{what}; {error}")),
        },
        _ => expected(what),
    }
}

fn number(json: &Json) -> Option<&str> {
    match json {
        Json::Number(text) | Json::Text(text) => Some(text),
        _ => None,
    }
}

/// Parses an integer within bounds. Accepts `5.0` but not `5.5`.
pub fn whole(min: i64, max: i64) -> impl Fn(&Json) -> Result<i64, ParseError> {
    move |json| {
        let what = || format!("a whole number from {min} to {max}");
        let Some(text) = number(json) else {
            return expected(what());
        };
        let (integer, fraction) = text.split_once('.').unwrap_or((text, "0"));
        let digits = integer.strip_prefix('-').unwrap_or(integer);
        let is_whole = !digits.is_empty()
            && digits.bytes().all(|b| b.is_ascii_digit())
            && !fraction.is_empty()
            && fraction.bytes().all(|b| b == b'0');
        if !is_whole {
            return expected(what());
        }
        match integer.parse::<i64>() {
            Ok(value) if (min..=max).contains(&value) => Ok(value),
            _ => Err(ParseError::Range(what())),
        }
    }
}

/// Parses a number within bounds and rounds it to an integer, halves away from zero.
pub fn rounded(min: i64, max: i64) -> impl Fn(&Json) -> Result<i64, ParseError> {
    move |json| {
        let what = || format!("a number from {min} to {max}");
        let Some(text) = number(json) else {
            return expected(what());
        };
        match round_decimal(text) {
            Ok(value) if (min..=max).contains(&value) => Ok(value),
            Ok(_) | Err(DecimalError::TooLarge { .. }) => Err(ParseError::Range(what())),
            // Show the syntax to a client that sent a localized number or a unit, such as 1.234,5 or 500 Wh.
            Err(DecimalError::Malformed { .. }) if text.contains(|c: char| c.is_numeric()) => {
                expected(what() + ", written like -1234.5")
            }
            Err(DecimalError::Malformed { .. }) => expected(what()),
        }
    }
}

/// Parses an epoch's number.
pub fn epoch(json: &Json) -> Result<Epoch, ParseError> {
    let value = whole(0, LAST_EPOCH)(json)?;
    Epoch::new(value.unsigned_abs()).or_else(expected)
}

/// Parses a settlement's amount. A representable amount beyond the settlement limit is left for the ledger to
/// refuse.
fn settled(json: &Json) -> Result<i64, ParseError> {
    rounded(-MAX_FIGURE, MAX_FIGURE)(json).or_else(|_| rounded(-MAX_SETTLEMENT, MAX_SETTLEMENT)(json))
}

/// Parses a settlement's watt-hours.
pub(crate) fn signed_energy(json: &Json) -> Result<Wh, ParseError> {
    Wh::new(settled(json)?).or_else(expected)
}

/// Parses a settlement's grams of CO2 equivalent.
pub fn co2(json: &Json) -> Result<GramsCo2, ParseError> {
    GramsCo2::new(settled(json)?).or_else(expected)
}

/// Whether a number is non-zero and less than 1 in magnitude.
fn is_fraction(text: &str) -> bool {
    let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
    mantissa.bytes().any(|b| matches!(b, b'1'..=b'9'))
        && text.parse().is_ok_and(|number: f64| number.abs() < 1.0)
}

/// Parses a share and returns it in millionths.
pub fn share(json: &Json) -> Result<u32, ParseError> {
    const WHAT: &str = "a number above 0 and at most 1, with up to six decimals: 0.25 is a quarter";
    millionths(1..=WHOLE_SHARE, WHAT)(json)
}

/// Parses a decimal number and returns it in millionths, which must be within `range`.
pub fn millionths<T: TryFrom<i64> + PartialOrd>(
    range: RangeInclusive<T>,
    what: &'static str,
) -> impl Fn(&Json) -> Result<T, ParseError> {
    move |json| {
        let Some(text) = number(json) else {
            return expected(what);
        };
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let millionths = exponent
            .parse::<i32>()
            .ok()
            .and_then(|exponent| round_decimal(&format!("{mantissa}e{}", exponent.saturating_add(6))).ok());
        match millionths.map(T::try_from) {
            Some(Ok(value)) if range.contains(&value) => Ok(value),
            Some(_) => Err(ParseError::Range(what.to_owned())),
            None => expected(what),
        }
    }
}

/// Parses non-negative watt-hours. A client that sends 0.2 means kWh or MWh, and must not get a contract that
/// delivers nothing.
pub fn energy(json: &Json) -> Result<Wh, ParseError> {
    match rounded(0, MAX_FIGURE)(json)? {
        0 if number(json).is_some_and(is_fraction) => {
            expected("watt-hours, at least 1, or 0: 0.2 kWh are 200")
        }
        energy => Wh::new(energy).or_else(expected),
    }
}

/// Parses signed millionths of the currency. A client that sends 0.12 or 5e-05 means whole units, and must
/// not get a price of 0.
pub fn money(json: &Json) -> Result<MicroCurrency, ParseError> {
    if number(json).is_some_and(is_fraction) {
        return expected("whole millionths of the currency: 0.12 are 120000");
    }
    MicroCurrency::new(rounded(-MAX_FIGURE, MAX_FIGURE)(json)?).or_else(expected)
}

/// Parses a page size, clamping it to `limit`.
pub fn page(limit: usize) -> impl Fn(&Json) -> Result<usize, ParseError> {
    move |json| {
        // Many languages write large numbers as `1e+21`. Such a value is clamped anyway, so its precision is
        // irrelevant.
        let is_huge = || {
            number(json)
                .filter(|text| text.starts_with(|first: char| first.is_ascii_digit()))
                .and_then(|text| text.parse::<f64>().ok())
                .is_some_and(|value| value > MAX_FIGURE as f64)
        };
        match whole(1, i64::MAX)(json) {
            Ok(value) => Ok(usize::try_from(value).unwrap_or(usize::MAX).min(limit)),
            Err(_) if is_huge() => Ok(limit),
            Err(_) => Err(ParseError::Expected(format!("a whole number from 1 to {limit}"))),
        }
    }
}

/// Parses one of the values in `all`, as `spell` names them.
pub fn word<T: Copy>(
    all: &'static [T],
    spell: fn(T) -> &'static str,
) -> impl Fn(&Json) -> Result<T, ParseError> {
    move |json| {
        if let Some(word) = all.iter().find(|word| json.as_text() == Some(spell(**word))) {
            return Ok(*word);
        }
        let words: Vec<_> = all.iter().map(|word| format!("`{}`", spell(*word))).collect();
        expected(format_args!("one of {}", words.join(", ")))
    }
}

/// Parses a balancing rule: `{from?, to?}`. Ignores the `updated` timestamp that EAF's pages add.
pub fn rule(json: &Json) -> Result<Rule, ParseError> {
    const WHAT: &str = "an object {from?, to?} of asset ids";
    let Json::Object(fields) = json else {
        return expected(WHAT);
    };
    let mut rule = Rule::default();
    for (name, value) in fields {
        let side = match name.as_str() {
            "from" => &mut rule.from,
            "to" => &mut rule.to,
            "updated" => continue,
            _ => {
                let part = format!(".{}", name.chars().take(80).collect::<String>());
                return Err(ParseError::Expected(WHAT.to_owned()).within(part, value));
            }
        };
        if *value != Json::Null {
            *side = Some(asset(value).map_err(|invalid| invalid.within(format!(".{name}"), value))?);
        }
    }
    Ok(rule)
}

/// Parses a list, using `read` for each element. Also accepts a query's `a[0]=x&a[1]=y`.
pub fn list<T>(
    what: &'static str,
    read: impl Fn(&Json) -> Result<T, ParseError>,
) -> impl Fn(&Json) -> Result<Vec<T>, ParseError> {
    move |json| {
        let Some(items) = json.items() else {
            return expected(what);
        };
        let read = |(i, item)| read(item).map_err(|invalid| invalid.within(format!("[{i}]"), item));
        items.into_iter().enumerate().map(read).collect()
    }
}

/// Parses the names of accepted causes: a list, or a single name.
pub fn causes(names: &'static [&'static str]) -> impl Fn(&Json) -> Result<Vec<&'static str>, ParseError> {
    move |json| {
        let name = word(names, |name| name);
        match json {
            Json::Text(_) => Ok(vec![name(json)?]),
            _ => list("a list of the names of causes", name)(json),
        }
    }
}

/// Parses a public key in hexadecimal (64 digits) or base64url (43 characters, the `x` of its JWK).
pub fn public_key(json: &Json) -> Result<PublicKey, ParseError> {
    let text = string(json).unwrap_or_default();
    let bytes =
        ledger::crypto::jws::base64url_decode(&text).and_then(|bytes| <[u8; 32]>::try_from(bytes).ok());
    match PublicKey::parse(&text).or_else(|| bytes.map(PublicKey)) {
        Some(key) => Ok(key),
        None => expected("an Ed25519 public key: 64 hexadecimal digits, or 43 characters of base64url"),
    }
}

/// Parses a digest in hexadecimal.
pub fn digest(json: &Json) -> Result<Digest, ParseError> {
    let bytes = hex::decode(json.as_text().unwrap_or_default()).unwrap_or_default();
    bytes
        .try_into()
        .map(Digest)
        .or_else(|_| expected("a digest: 64 hexadecimal digits"))
}

/// Parses the assets that a grant applies to.
pub fn scope(json: &Json) -> Result<Scope, ParseError> {
    const WHAT: &str = "an asset's id, a prefix such as `coop/` or `meter-*`, or `*` for every asset";
    let text = match json {
        Json::Text(text) => text.clone(),
        number => named::<AssetId>(number, WHAT)?.to_string(),
    };
    text.parse()
        .or_else(|error| expected(format_args!("{WHAT}; {error}")))
}
