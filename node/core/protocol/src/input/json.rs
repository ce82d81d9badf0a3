//! Request JSON, with every number kept as it was written.
//!
//! No value passes through floating point on its way to the ledger: `2.4999999999999999999` is not 2.5, and
//! an integer above 2^53 stays exact. A number remains text until [`super::parse`] rounds it, once. A query
//! string is parsed into the same tree ([`super::query`]), which is why strings may hold numbers.
//!
//! Nesting is limited to [`MAX_DEPTH`], duplicate names are refused, and syntax errors report line and
//! column. The syntax is serde_json's, without extensions.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, Visitor};
use serde_json::value::RawValue;

/// The maximum nesting depth of objects and arrays.
pub const MAX_DEPTH: usize = 16;

/// A JSON value as the client sent it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Json {
    /// A null value, treated as absent.
    Null,
    /// A boolean.
    Flag(bool),
    /// A number, exactly as written.
    Number(String),
    /// A string.
    Text(String),
    /// An array.
    List(Vec<Json>),
    /// An object.
    Object(BTreeMap<String, Json>),
}

/// Why a body is invalid JSON, with line and column where they are known.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Malformed(pub String);

impl Json {
    /// Parses one JSON value.
    pub fn parse(bytes: &[u8]) -> Result<Json, Malformed> {
        let text = std::str::from_utf8(bytes)
            .map_err(|error| Malformed(format!("not UTF-8 from byte {}", error.valid_up_to())))?;
        // Windows tools write a byte order mark.
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        // Check the syntax of the whole body first, so that an error has its line and column in the body, not
        // in a fragment.
        let raw: &RawValue = serde_json::from_str(text).map_err(|error| Malformed(error.to_string()))?;
        Json::build(raw.get(), 0)
    }

    fn build(raw: &str, depth: usize) -> Result<Json, Malformed> {
        let first = raw.bytes().next().unwrap_or(b'n');
        if depth >= MAX_DEPTH && matches!(first, b'[' | b'{') {
            return Err(Malformed(format!("nested more than {MAX_DEPTH} deep")));
        }
        Ok(match first {
            b'{' => {
                let fields: Fields<'_> = serde_json::from_str(raw).map_err(without_position)?;
                let fields = fields.0.into_iter();
                Json::Object(
                    fields
                        .map(|(name, value)| Ok((name.into_owned(), Json::build(value.get(), depth + 1)?)))
                        .collect::<Result<_, _>>()?,
                )
            }
            b'[' => {
                let items: Vec<&RawValue> = serde_json::from_str(raw).map_err(without_position)?;
                let items = items.into_iter().map(|value| Json::build(value.get(), depth + 1));
                Json::List(items.collect::<Result<_, _>>()?)
            }
            b'"' => Json::Text(serde_json::from_str(raw).map_err(without_position)?),
            b't' => Json::Flag(true),
            b'f' => Json::Flag(false),
            b'n' => Json::Null,
            _ => Json::Number(raw.to_owned()),
        })
    }

    /// The string, if the value is one.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Json::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The items of a list, or of a query string's `a[0]=x&a[1]=y`.
    pub fn items(&self) -> Option<Vec<&Json>> {
        match self {
            Json::List(items) => Some(items.iter().collect()),
            Json::Object(fields) => (0..fields.len()).map(|i| fields.get(&i.to_string())).collect(),
            _ => None,
        }
    }

    /// The name of the value's type, for error messages.
    pub fn kind(&self) -> &'static str {
        match self {
            Json::Null => "null",
            Json::Flag(_) => "a boolean",
            Json::Number(_) => "a number",
            Json::Text(_) => "a string",
            Json::List(_) => "a list",
            Json::Object(_) => "an object",
        }
    }

    /// Formats the value for an error message, truncating it if it is long.
    pub fn excerpt(&self) -> String {
        const LONGEST: usize = 40;
        let text = self.to_string();
        match text.char_indices().nth(LONGEST) {
            Some((cut, _)) => format!("{}…", &text[..cut]),
            None => text,
        }
    }
}

/// Formats the value as JSON, with numbers as they were written and names in byte order.
impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Json::Null => f.write_str("null"),
            Json::Flag(flag) => flag.fmt(f),
            Json::Number(number) => f.write_str(number),
            Json::Text(text) => f.write_str(&quoted(text)),
            Json::List(items) => {
                f.write_str("[")?;
                for (i, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", if i == 0 { "" } else { "," })?;
                }
                f.write_str("]")
            }
            Json::Object(fields) => {
                f.write_str("{")?;
                for (i, (name, value)) in fields.iter().enumerate() {
                    write!(f, "{}{}:{value}", if i == 0 { "" } else { "," }, quoted(name))?;
                }
                f.write_str("}")
            }
        }
    }
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Strips the line and column, which would mislead: the syntax was already checked, so the error refers to a
/// fragment.
fn without_position(error: serde_json::Error) -> Malformed {
    let message = error.to_string();
    let end = message.rfind(" at line ").unwrap_or(message.len());
    Malformed(message[..end].to_owned())
}

struct Fields<'a>(BTreeMap<Cow<'a, str>, &'a RawValue>);

impl<'de> Deserialize<'de> for Fields<'de> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct Reader;
        impl<'de> Visitor<'de> for Reader {
            type Value = Fields<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut fields = BTreeMap::new();
                while let Some((Name(name), value)) = map.next_entry()? {
                    if fields.contains_key(&name) {
                        return Err(A::Error::custom(format_args!(
                            "the name {} appears twice in one object",
                            quoted(&name)
                        )));
                    }
                    fields.insert(name, value);
                }
                Ok(Fields(fields))
            }
        }
        from.deserialize_map(Reader)
    }
}

#[derive(serde::Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    fn parse(text: &str) -> Result<Json, String> {
        Json::parse(text.as_bytes()).map_err(|error| error.0)
    }

    #[test]
    fn a_byte_order_mark_is_skipped() {
        assert_eq!(parse("\u{feff}[]"), Ok(Json::List(Vec::new())));
    }

    #[test]
    fn numbers_stay_as_written() {
        for number in [
            "2.4999999999999999999999999",
            "-0",
            "1e400",
            "9007199254740993",
            "0.5E-1",
        ] {
            assert_eq!(parse(number), Ok(Json::Number(number.to_owned())));
        }
    }

    #[test]
    fn display_keeps_values_and_sorts_names() {
        let text = r#"{"a":[1,-2.50,{"b":null}],"ä\n":"x\"y","t":true,"f":false}"#;
        let sorted = r#"{"a":[1,-2.50,{"b":null}],"f":false,"t":true,"ä\n":"x\"y"}"#;
        assert_eq!(parse(text).map(|json| json.to_string()).as_deref(), Ok(sorted));
    }

    #[test]
    fn malformed_json_is_refused_with_its_position() {
        for (text, part) in [
            ("{\"a\":1,\n \"b\":}", phrase!("line 2 column")),
            ("", "EOF"),
            ("{} x", phrase!("trailing characters at line 1 column 4")),
            ("01", "column"),
            ("NaN", "column"),
            (r#"{"a":1,"a":2}"#, phrase!("the name \"a\" appears twice")),
            (
                r#"{"x":{"a":1,"\u0061":2}}"#,
                phrase!("the name \"a\" appears twice"),
            ),
            (r#""\ud800""#, phrase!("hex escape")),
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.says(part), "{text}: {error}");
        }
        assert!(
            Json::parse(b"\"\xff\"")
                .expect_err("not UTF-8")
                .0
                .says(phrase!("byte 1"))
        );
    }

    #[test]
    fn excessive_nesting_is_refused() {
        let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        assert!(parse(&nested(MAX_DEPTH)).is_ok());
        assert!(parse(&nested(MAX_DEPTH + 1)).is_err());
        assert!(parse(&nested(1_000_000)).is_err());
        assert!(parse(&"{\"a\":".repeat(100_000)).is_err());
    }

    #[test]
    fn long_values_are_cut_between_characters() {
        let long = Json::Text("ä".repeat(1000));
        assert_eq!(long.excerpt().chars().count(), 41);
    }
}
