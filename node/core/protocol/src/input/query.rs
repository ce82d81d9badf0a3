//! Parses query strings and forms as EAF's clients write them: `a[b]=c` is an object, `a[]=x` a list.
//!
//! All values are strings here; [`super::parse`] reads the numbers in them. Depth and number of values are
//! limited, and duplicate names and invalid escapes are refused.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

use super::json::{Json, MAX_DEPTH};

/// The media type of a form.
pub const FORM: &str = "application/x-www-form-urlencoded";
const MAX_VALUES: usize = 1000;

/// Why a query is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{name}: {message}")]
pub struct Malformed {
    /// The name of the invalid parameter, as far as it could be parsed.
    pub name: String,
    /// What is wrong with it.
    pub message: &'static str,
}

/// Parses a query string or a form into its fields.
pub fn parse(query: &str) -> Result<BTreeMap<String, Json>, Malformed> {
    let mut root = BTreeMap::new();
    for (count, pair) in query.split('&').filter(|pair| !pair.is_empty()).enumerate() {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let raw = name;
        let fail = |message| Malformed {
            name: raw.chars().take(80).collect(),
            message,
        };
        if count >= MAX_VALUES {
            return Err(fail("there are more than 1000 values"));
        }
        let name = unescape(name).ok_or_else(|| fail("the name has an invalid escape"))?;
        let value = unescape(value)
            .ok_or_else(|| fail("the value has an invalid escape, or isn't UTF-8 (ä is %C3%A4)"))?;
        let path = path(&name).ok_or_else(|| fail("brackets don't match: expected name[part][part]"))?;
        if path.len() > MAX_DEPTH {
            return Err(fail("nested too deep"));
        }
        insert(&mut root, &path, value).map_err(fail)?;
    }
    Ok(root)
}

/// Splits `a[b][c]` into its parts.
fn path(name: &str) -> Option<Vec<&str>> {
    let Some(open) = name.find('[') else {
        return (!name.is_empty()).then(|| vec![name]);
    };
    let (first, mut rest) = name.split_at(open);
    if first.is_empty() {
        return None;
    }
    let mut parts = vec![first];
    while !rest.is_empty() {
        let (part, after) = rest.strip_prefix('[')?.split_once(']')?;
        if part.contains('[') {
            return None;
        }
        parts.push(part);
        rest = after;
    }
    Some(parts)
}

fn insert(into: &mut BTreeMap<String, Json>, path: &[&str], value: String) -> Result<(), &'static str> {
    let Some((part, rest)) = path.split_first() else {
        return Err("the name is empty");
    };
    let part = match *part {
        // `a[]` appends to the list.
        "" => into.len().to_string(),
        part => part.to_owned(),
    };
    if rest.is_empty() {
        return match into.insert(part, Json::Text(value)) {
            None => Ok(()),
            Some(_) => Err("it is given twice"),
        };
    }
    match into.entry(part).or_insert_with(|| Json::Object(BTreeMap::new())) {
        Json::Object(inner) => insert(inner, rest, value),
        _ => Err("it is given twice"),
    }
}

/// `+` is a space, `%41` a byte. `None` for an invalid escape or invalid UTF-8.
fn unescape(text: &str) -> Option<String> {
    // The decoder would pass an invalid escape through.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    let is_valid = text.split('%').skip(1).all(is_escape);
    let text = is_valid.then(|| text.replace('+', " "))?;
    Some(percent_decode_str(&text).decode_utf8().ok()?.into_owned())
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    fn json(query: &str) -> String {
        match parse(query) {
            Ok(fields) => Json::Object(fields).to_string(),
            Err(error) => format!("{}: {}", error.name, error.message),
        }
    }

    #[test]
    fn queries_become_trees() {
        for (query, tree) in [
            ("", "{}"),
            ("a=1&b=x+y%21", r#"{"a":"1","b":"x y!"}"#),
            ("a=%2B%2541%c3%A4", r#"{"a":"+%41ä"}"#),
            ("a", r#"{"a":""}"#),
            ("a==", r#"{"a":"="}"#),
            (
                "balancerule[to]=x&balancerule[from]=y",
                r#"{"balancerule":{"from":"y","to":"x"}}"#,
            ),
            (
                "q[$or][0][balancerule.to]=a",
                r#"{"q":{"$or":{"0":{"balancerule.to":"a"}}}}"#,
            ),
            ("q%5Ba%5D=b", r#"{"q":{"a":"b"}}"#),
            ("l[]=a&l[]=b", r#"{"l":{"0":"a","1":"b"}}"#),
        ] {
            assert_eq!(json(query), tree, "{query}");
        }
    }

    #[test]
    fn broken_queries_are_refused() {
        for (query, part) in [
            ("a=%", phrase!("invalid escape")),
            ("a=%4", phrase!("invalid escape")),
            ("a=%%41", phrase!("invalid escape")),
            ("a=%zz", phrase!("invalid escape")),
            ("a=%ff", phrase!("invalid escape")),
            ("%e4=1", phrase!("invalid escape")),
            ("a[b=1", phrase!("brackets")),
            ("[a]=1", phrase!("brackets")),
            ("a]b[=1", phrase!("brackets")),
            ("a[b]c=1", phrase!("brackets")),
            ("=1", phrase!("brackets")),
            ("a=1&a=2", "twice"),
            ("a=1&a[b]=2", "twice"),
            ("a[b]=2&a=1", "twice"),
        ] {
            assert!(json(query).says(part), "{query}: {}", json(query));
        }
        assert!(json(&format!("a{}=1", "[b]".repeat(50))).says(phrase!("too deep")));
        assert!(json(&"a=1&".repeat(2000)).contains("twice"));
        let many: String = (0..2000).map(|i| format!("a{i}=1&")).collect();
        assert!(json(&many).says(phrase!("more than 1000")));
    }
}
